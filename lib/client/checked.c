/* Checks a program's request before anything is sent, and translates it to a request of the protocol. */
#include "client/handle.h"
#include "proto/level.h"
#include "proto/native/rule.h"
#include "ring/slot.h"

_Static_assert((int)SLIPRING_ADD == (int)REQUEST_ADD && (int)SLIPRING_REPLACE == (int)REQUEST_REPLACE &&
    (int)SLIPRING_CAS == (int)REQUEST_CAS && (int)SLIPRING_CREATE == (int)REQUEST_CREATE,
    "modes are the protocol's flags");

/* slipring.h has every operation that programs may send, with its number. */
#define CHECK_PROGRAM(suffix) _Static_assert((int)SLIPRING_OP_##suffix == (int)OP_##suffix, "operations are the protocol's");
#define CHECK_CLIENT(suffix)
#define CHECK_NODE(suffix)
#define CHECK_NOBODY(suffix)
#define OPERATION(suffix, number, name, sender, ...) CHECK_##sender(suffix)
#include "proto/operation.def"
#undef OPERATION

_Static_assert((int)SLIPRING_LEVEL_ONE == (int)LEVEL_ONE && (int)SLIPRING_LEVEL_QUORUM == (int)LEVEL_QUORUM &&
    (int)SLIPRING_LEVEL_ALL == (int)LEVEL_ALL, "levels are the protocol's");
_Static_assert((int)SLIPRING_KEY_MAX == (int)KEY_LEN_MAX && (int)SLIPRING_VALUE_MAX == (int)VALUE_LEN_MAX, "limits are the node's");
_Static_assert((int)SLIPRING_WORKERS_MAX == (int)WORKER_MAX, "limits are the node's");

/* The modes an operation takes: the protocol's flags, but for those that the library sets by itself. */
static unsigned
modes(enum slipring_op op)
{
	return native_rule((uint8_t)op)->flags & ~(unsigned)(NATIVE_OP_RANGE | NATIVE_OP_SIGNED);
}

static enum slipring_status
check_key(struct slipring *handle, const struct slipring_request *from)
{
	if (!op_has_key((enum op)from->op))
		return SLIPRING_OK;
	if (!from->key || from->key_len == 0)
		return handle_fail(handle, SLIPRING_BAD_KEY, "the key is empty; keys have 1 to %d bytes", SLIPRING_KEY_MAX);
	if (from->key_len > SLIPRING_KEY_MAX)
		return handle_fail(handle, SLIPRING_BAD_KEY, "the key has %zu bytes; the limit is %d",
		    from->key_len, SLIPRING_KEY_MAX);
	return SLIPRING_OK;
}

static enum slipring_status
check_value(struct slipring *handle, const struct slipring_request *from)
{
	bool part = from->op != SLIPRING_OP_SET && (native_rule((uint8_t)from->op)->fields & NATIVE_VALUE);

	if (!from->value && from->value_len > 0)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "value is NULL with a length of %zu", from->value_len);
	if (part && from->value_len > SLIPRING_APPEND_MAX)
		return handle_fail(handle, SLIPRING_TOO_LARGE, "%zu bytes to add; one call adds at most %d",
		    from->value_len, SLIPRING_APPEND_MAX);
	if (from->value_len > SLIPRING_VALUE_MAX)
		return handle_fail(handle, SLIPRING_TOO_LARGE, "the value has %zu bytes; the limit is %d (1 MiB)",
		    from->value_len, SLIPRING_VALUE_MAX);
	return SLIPRING_OK;
}

static enum slipring_status
check_rest(struct slipring *handle, const struct slipring_request *from)
{
	unsigned mode = (unsigned)from->mode;

	if (!op_is_public((unsigned)from->op))
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "unknown operation number %d", (int)from->op);
	if ((mode & ~modes(from->op)) || (mode & (mode - 1)))
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "mode %u is not valid for operation %d",
		    mode, (int)from->op);
	if (mode == SLIPRING_CAS && from->version == 0)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "cas with version 0; versions of items are never 0");
	if (from->ttl_ms > SLIPRING_TTL_MS_MAX)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "a TTL of %llu ms; the limit is 100 years (%llu ms)",
		    (unsigned long long)from->ttl_ms, SLIPRING_TTL_MS_MAX);
	return SLIPRING_OK;
}

/* The flags for level and durability, for what has them. */
static uint32_t
guarantee_flags(const struct guarantees *guarantees, enum op op)
{
	if (!op_has_key(op))
		return 0;
	if (op_is_read(op))
		return level_flags((enum level)guarantees->read_level);
	return level_flags((enum level)guarantees->write_level) | (guarantees->durable ? REQUEST_DURABLE : 0);
}

enum slipring_status
slipring_levels(struct slipring *handle, enum slipring_level reads, enum slipring_level writes)
{
	if ((unsigned)reads > SLIPRING_LEVEL_ALL || (unsigned)writes > SLIPRING_LEVEL_ALL)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "levels %d and %d; the highest is %d", (int)reads, (int)writes, (int)SLIPRING_LEVEL_ALL);
	handle->guarantees.read_level = (uint8_t)reads;
	handle->guarantees.write_level = (uint8_t)writes;
	return SLIPRING_OK;
}

enum slipring_status
slipring_durable(struct slipring *handle, bool durable)
{
	handle->guarantees.durable = durable;
	return SLIPRING_OK;
}

/* For the operations that the protocol has under the same number. */
static enum slipring_status
check_plain(struct slipring *handle, const struct guarantees *guarantees, const struct slipring_request *from,
    struct request *to)
{
	enum slipring_status status = check_rest(handle, from);

	if (status == SLIPRING_OK)
		status = check_key(handle, from);
	if (status == SLIPRING_OK)
		status = check_value(handle, from);
	if (status != SLIPRING_OK)
		return status;
	*to = (struct request){ .op = (uint8_t)from->op,
		.flags = (uint32_t)((unsigned)from->mode | guarantee_flags(guarantees, (enum op)from->op)),
		.version = from->version, .expiry_ms = from->ttl_ms, .delta = from->delta,
		.initial = from->initial, .client_flags = from->flags };
	if (op_has_key(to->op)) {
		to->key = view_of(from->key, (uint32_t)from->key_len);
		to->slot = slot_of_key(to->key);
	}
	if (native_rule(to->op)->fields & NATIVE_VALUE)
		to->value = view_of(from->value, (uint32_t)from->value_len);
	return SLIPRING_OK;
}

enum slipring_status
request_check(struct slipring *handle, const struct guarantees *guarantees, const struct slipring_request *from,
    struct request *to)
{
	struct slipring_request incr;
	enum slipring_status status;

	if (from->op != SLIPRING_OP_INCRBY)
		return check_plain(handle, guarantees, from, to);
	if (from->mode != SLIPRING_PLAIN && from->mode != SLIPRING_REPLACE)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "mode %u is not valid for operation %d",
		    (unsigned)from->mode, (int)from->op);
	if (from->mode == SLIPRING_REPLACE && from->ttl_ms != 0)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "an incrby that creates no key takes no TTL");
	incr = *from;
	incr.op = SLIPRING_OP_INCR;
	incr.mode = from->mode == SLIPRING_PLAIN ? SLIPRING_CREATE : SLIPRING_PLAIN;
	incr.initial = 0;
	status = check_plain(handle, guarantees, &incr, to);
	to->options = REQUEST_SIGNED;
	return status;
}
