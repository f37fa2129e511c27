#include "proto/resp/atomic.h"

#include "proto/level.h"
#include "proto/step.h"
#include "ring/slot.h"

/* The span of a key and of the command's first one. *first_slot begins as SLOT_COUNT. */
static enum resp_span
span_with_first(const struct stream_facts *facts, uint16_t *first_slot, struct view key)
{
	uint16_t slot = slot_of_key(key);

	if (*first_slot == SLOT_COUNT)
		*first_slot = slot;
	if (slot == *first_slot)
		return SPAN_ATOMIC;
	if (facts->clustered || slot_worker(slot, facts->worker_count) != slot_worker(*first_slot, facts->worker_count))
		return SPAN_WORKERS;
	return SPAN_SLOTS;
}

enum resp_span
resp_span_of_keys(const struct resp_parse *p, uint32_t first, uint32_t stride, uint32_t count)
{
	enum resp_span span = SPAN_ATOMIC;
	uint16_t first_slot = SLOT_COUNT;
	struct resp_walk walk;
	struct view arg;

	if (count < 2 || p->pass->facts->one_writer)
		return SPAN_ATOMIC;
	walk = resp_walk_from(&p->args, first);
	for (uint32_t i = 0; i < count * stride && span != SPAN_WORKERS && resp_walk_next(&walk, &arg); i++)
		if (i % stride == 0)
			span = resp_span_max(span, span_with_first(p->pass->facts, &first_slot, arg));
	return span;
}

static enum resp_span
span_of_request(const struct stream_facts *facts, uint16_t *first_slot, const struct request *request)
{
	if (request->op == OP_NONE && request->local == RESP_REPLY_CROSS_SLOT)
		return SPAN_WORKERS;
	if (request->op == OP_NONE)
		return request->local == RESP_REPLY_NOT_ATOMIC ? SPAN_PASSES : SPAN_ATOMIC;
	if (request->op == OP_FLUSH && !facts->clustered) /* no hash tag would help there */
		return facts->one_writer ? SPAN_ATOMIC : SPAN_WORKERS;
	if (!op_has_key(request->op) || request->value.len > VALUE_LEN_MAX) /* it may need a long step */
		return SPAN_PASSES;
	return facts->one_writer ? SPAN_ATOMIC : span_with_first(facts, first_slot, request->key);
}

enum resp_span
resp_span_of_pass(const struct resp_parse *p)
{
	enum resp_span span = SPAN_ATOMIC;
	uint16_t first_slot = SLOT_COUNT;

	for (uint32_t i = 0; i < p->pass->count && span != SPAN_WORKERS; i++)
		span = resp_span_max(span, span_of_request(p->pass->facts, &first_slot, &p->pass->requests[i]));
	return span;
}

bool
resp_exceeds_message(const struct resp_parse *p, uint32_t len)
{
	return p->pass->facts->clustered && len > VALUE_LEN_MAX;
}

enum resp_reply_code
resp_span_refusal(const struct resp_parse *p, enum resp_span span, enum resp_kind kind)
{
	enum non_atomic allowed = p->pass->facts->non_atomic;

	if (span == SPAN_ATOMIC || allowed == NON_ATOMIC_ALL || (allowed == NON_ATOMIC_PLAIN && kind == KIND_PLAIN))
		return RESP_REPLY_COMPOSED;
	return span == SPAN_PASSES ? RESP_REPLY_NOT_ATOMIC : RESP_REPLY_CROSS_SLOT;
}

bool
resp_refuse_span(struct resp_parse *p, enum resp_span span, enum resp_kind kind)
{
	enum resp_reply_code code = resp_span_refusal(p, span, kind);

	if (code != RESP_REPLY_COMPOSED)
		resp_refuse(p, code);
	return code != RESP_REPLY_COMPOSED;
}

/* Reads of level one may be stale. An MGET may have that level unless the setting forbids it, but no transaction. */
static bool
must_avoid_replicas(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	if (p->command->verb == RESP_EXEC)
		return facts->reads_replicas;
	return facts->non_atomic == NON_ATOMIC_NONE && (facts->reads_replicas || (p->state->mode & RESP_MODE_READONLY));
}

bool
resp_reads_at_replicas(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	return facts->clustered && facts->reads_replicas && (p->command->flags & RESP_FLAG_READ) &&
	    !must_avoid_replicas(p);
}

void
resp_join(struct resp_parse *p, uint32_t first)
{
	struct stream_pass *pass = p->pass;

	step_join(pass->requests + first, pass->count - first);
	if (pass->count - first < 2 || !must_avoid_replicas(p))
		return;
	for (uint32_t i = first; i < pass->count; i++)
		if (op_is_read(pass->requests[i].op))
			pass->requests[i].flags |= level_flags(LEVEL_QUORUM);
}
