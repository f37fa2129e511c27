/*
 * hyperloglog.c - PFADD, PFCOUNT and PFMERGE.
 *
 * Encoding: a string in the format of Redis (collection/hyperloglog.h). Redis' PFCOUNT writes its result into that
 *   string. A read changes nothing here, so the worker remembers recent counts instead.
 */
#include "collection/hyperloglog.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

enum { WORK_PER_ELEMENT = 16, WORK_PER_PASS = HLL_REGISTERS / 2 };

static const char damaged[] = "-INVALIDOBJ Corrupted HLL object detected";

/* A missing key is an empty one, and so is any key after a failure. */
static ON_WORKER struct found
find_hll(struct call *call, uint32_t arg)
{
	struct found found = call_find_typed(call, arg, TYPE_STRING);
	const enum hll_state state = found.exists ? hll_check(found.value) : HLL_SOUND;

	if (state != HLL_SOUND)
		call_fail(call, state == HLL_DAMAGED ? damaged :
		    "-WRONGTYPE Key is not a valid HyperLogLog string value.");
	else if (found.exists && !hll_is_dense(found.value))
		workspace_charge(&call->space, found.value.len);
	if (!found.exists || call_has_failed(call))
		found.value = hll_empty();
	return found;
}

static ON_WORKER void
store_hll(struct call *call, const struct found *old, struct view value)
{
	call_write(call, 1, (struct request){ .op = OP_SET, .value = value, .client_flags = old->client_flags,
	    .expiry_ms = old->expiry_ms });
}

/* PFADD key [element...] */
void
handle_pfadd(struct call *call)
{
	const struct found found = find_hll(call, 1);
	struct hll hll = { found.value, workspace_take(&call->space, HLL_DENSE_LEN, 1) };
	bool has_changed = !found.exists;

	for (uint32_t i = 2; i < call->count && workspace_charge(&call->space,
	    WORK_PER_ELEMENT + call->args[i].len / 4 + (hll_is_dense(hll.value) ? 0 : hll.value.len)); i++)
		has_changed |= hll_add(&hll, call->args[i]);
	if (has_changed)
		store_hll(call, &found, hll.value);
	reply_integer(call, has_changed);
}

/* The union of all keys. Returns NULL after a failure. */
static ON_WORKER uint8_t *
merge_keys(struct call *call, struct found *first, bool *has_dense)
{
	uint8_t *registers = workspace_take(&call->space, HLL_REGISTERS, 1);

	if (!registers || !workspace_charge(&call->space, WORK_PER_PASS))
		return NULL;
	memset(registers, 0, HLL_REGISTERS);
	for (uint32_t i = 1; i < call->count && !call_has_failed(call); i++) {
		const struct found found = find_hll(call, i);

		*has_dense |= hll_is_dense(found.value);
		if (i == 1)
			*first = found;
		if (workspace_charge(&call->space, found.value.len / 2))
			hll_merge(registers, found.value);
	}
	return call_has_failed(call) ? NULL : registers;
}

/* What a step has written itself has no version yet. */
static ON_WORKER int64_t
count_key(struct call *call)
{
	const struct found found = find_hll(call, 1);
	const uintptr_t address = (uintptr_t)found.value.data;
	struct known_count *known = &call->attempt->counts[prng_first(address) % KNOWN_COUNTS], fresh = { 0 };

	if (hll_stored_count(found.value) >= 0)
		return hll_stored_count(found.value);
	if (write_set_count(call->attempt->writes) > 0)
		known = &fresh;
	if ((known->value != address || known->version != found.version) &&
	    workspace_charge(&call->space, found.value.len))
		*known = (struct known_count){ address, found.version, hll_count(found.value) };
	return known->count;
}

/* PFCOUNT key... */
void
handle_pfcount(struct call *call)
{
	const uint8_t *registers;
	struct found first;
	bool has_dense = false;
	int64_t count = 0;

	if (call->count == 2)
		count = count_key(call);
	else if ((registers = merge_keys(call, &first, &has_dense)) != NULL)
		count = hll_count_registers(registers);
	if (count < 0)
		call_fail(call, damaged);
	reply_integer(call, count);
}

/* PFMERGE destination [source...] */
void
handle_pfmerge(struct call *call)
{
	uint8_t *room = workspace_take(&call->space, HLL_DENSE_LEN, 1);
	struct found first = { 0 };
	bool has_dense = false;
	const uint8_t *registers = merge_keys(call, &first, &has_dense);

	if (room && registers)
		store_hll(call, &first, hll_compose(registers, !has_dense, room));
	reply_ok(call);
}
