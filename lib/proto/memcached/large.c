#include "proto/memcached/large.h"

#include "base/blocks.h"
#include "base/check.h"
#include "proto/memcached/refusal.h"
#include "proto/memcached/session.h"
#include "proto/part.h"

struct large_reply {
	struct large_reply *next;
	struct outq behind;
	struct part_rest rest;
	uint8_t key[KEY_LEN_MAX];
};

static void
give_text(struct memcached_large *large)
{
	if (large->text)
		long_text_give(large->text);
	large->text = NULL;
}

static void
drop_reply(struct memcached_large *large, struct blocks *blocks)
{
	struct large_reply *first = large->replies;

	large->replies = first->next;
	outq_clear(blocks, &first->behind);
	blocks_give(blocks, first, sizeof *first);
}

void
memcached_large_release(struct memcached_large *large, struct blocks *blocks)
{
	give_text(large);
	while (large->replies)
		drop_reply(large, blocks);
}

/* --- parsing ---------------------------------------------------------------------------------- */

void
memcached_large_allow(struct stream_pass *pass)
{
	for (struct request *request = pass->requests; request < pass->requests + pass->count; request++) {
		if (request->op == OP_APPEND || request->op == OP_PREPEND) {
			request->flags |= REQUEST_MAY_PAGE;
			request->delta = memcached_value_len_max(pass->facts);
		} else if (request->flags & REQUEST_FLAT) {
			request->flags |= REQUEST_MAY_PAGE;
			pass->settle = true;
		}
	}
}

void
memcached_large_begin(struct memcached_session *session, struct stream_pass *pass)
{
	struct memcached_large *large = &session->held->large;
	const struct view key = pass->body_request.key;

	CHECK(large->stage == LARGE_NONE && pass->body_len > VALUE_LEN_MAX && key.len <= KEY_LEN_MAX);
	*large = (struct memcached_large){ .stage = LARGE_ARRIVES, .request = pass->body_request };
	large->request.key.data = memcpy(large->key, key.data, key.len);
	large->request.value.len = pass->body_len;
	large->request.text_at = MEMCACHED_HELD;
	pass->body = false;
	pass->body_len = 0;
	pass->more = true;
}

/* Returns false if the connection must wait for memory. */
static bool
make_room(struct memcached_large *large, struct stream_pass *pass, uint32_t size)
{
	const struct stream_facts *facts = pass->facts;
	const bool may_fit = large->request.value.len <= facts->text_len_max;

	if (may_fit && (large->text ? long_text_grow(large->text, size, false) :
	    (large->text = long_text_take(facts->texts, size, false)) != NULL)) {
		large->wait = (struct long_text_wait){ 0 };
		return true;
	}
	if (may_fit && long_text_may_wait(&large->wait, facts->texts, pass->now) && facts->pubsub) {
		pass->is_held = pass->lacks_memory = pass->more = true;
		return false;
	}
	memcached_refuse(memcached_client_of(facts), op_name(large->request.op), MEMCACHED_LIMIT_TEXT);
	give_text(large);
	large->is_refused = true;
	return true;
}

static void
gather(struct memcached_large *large, struct stream_pass *pass)
{
	const uint32_t left = large->request.value.len - large->filled;
	const uint32_t most = pass->input.len > 0 ? pass->input.len : long_text_room(large->filled);
	const uint32_t len = left < most ? left : most;

	if (!large->is_refused && !make_room(large, pass, large->filled + len))
		return;
	if (pass->input.len > 0) {
		if (large->text)
			memcpy(large->text->bytes + large->filled, pass->input.data, len);
		large->filled += pass->consumed = len;
		pass->more = true;
	} else if (large->text) {
		pass->body = true;
		pass->body_room = large->text->bytes + large->filled;
		large->filled += pass->body_len = len;
	}
}

static void
stand_alone(struct stream_pass *pass)
{
	pass->count = 1;
	pass->settle = pass->more = true;
}

bool
memcached_large_takes_pass(struct memcached_session *session, struct stream_pass *pass)
{
	struct memcached_large *large = &session->held->large;

	if (large->replies) {
		pass->requests[0] = (struct request){ .op = OP_PART };
		part_ask(&large->replies->rest, pass->requests);
		stand_alone(pass);
	} else if (large->stage == LARGE_DELETES) {
		pass->requests[0] = (struct request){ .op = OP_DELETE, .key = large->request.key };
		stand_alone(pass);
	} else if (large->stage != LARGE_ARRIVES) {
		return false;
	} else if (large->filled < large->request.value.len) {
		gather(large, pass);
	} else {
		pass->body_done = true;
		pass->body_request = large->request;
		pass->body_value = large->text ? view_of(large->text->bytes, large->filled) : view_of(NULL, 0);
		return false;
	}
	return true;
}

void
memcached_large_end(struct memcached_session *session, struct stream_pass *pass, uint8_t no_memory)
{
	struct memcached_large *large = &session->held->large;
	struct request *request = pass->requests;

	large->stage = LARGE_IS_STORED;
	request->text = large->text;
	if (request->op == OP_NONE) { /* it was malformed, and changes nothing */
		request->value = view_of(NULL, 0);
		large->is_refused = false;
	} else if (large->is_refused) {
		request->op = OP_NONE;
		request->local = no_memory;
	}
	stand_alone(pass);
}

/* --- composing -------------------------------------------------------------------------------- */

void
memcached_large_put(struct memcached_stream *out, const struct request *request, const struct response *response)
{
	struct large_reply *reply = memcached_stream_flush(out) && memcached_session_hold(out->session, out->blocks) ?
	    blocks_take(out->blocks, sizeof *reply) : NULL, **end;

	out->full |= !reply;
	if (!reply)
		return;
	*reply = (struct large_reply){ .rest = { .key = view_of(reply->key, request->key.len),
		.handle = response->number, .left = response->total_len } };
	memcpy(reply->key, request->key.data, request->key.len);
	for (end = &out->session->held->large.replies; *end;)
		end = &(*end)->next;
	*end = reply;
	out->out = &reply->behind;
}

static bool
compose_part(struct memcached_large *large, struct stream_reply *reply)
{
	const struct response *response = reply->responses;
	struct large_reply *first = large->replies;
	uint8_t gathered[MEMCACHED_STREAM_GATHER];
	struct memcached_stream out = memcached_stream_of_outq(reply->blocks, reply->out, gathered);
	const enum part_result result = part_take(&first->rest, response);

	if (result == PART_LOST) { /* the client has been told the length */
		memcached_refuse(memcached_client_of(reply->facts), "get", MEMCACHED_LIMIT_PARTS);
		reply->is_broken = true;
	}
	if (result != PART_TAKEN)
		return result == PART_AGAIN;
	memcached_stream_value(&out, response->value, response->pins);
	if (!memcached_stream_flush(&out))
		return false;
	if (first->rest.left == 0) {
		outq_splice(reply->out, &first->behind);
		drop_reply(large, reply->blocks);
	}
	return true;
}

/* As for a short value: a set that might not have replaced the old value leaves it. */
static bool
leaves_stale_value(const struct memcached_large *large, const struct stream_reply *reply)
{
	const enum op_status status = reply->responses->status;
	const bool has_failed = large->is_refused || (reply->requests->op == OP_SET &&
	    (status == OP_STATUS_OUT_OF_MEMORY || status == OP_STATUS_OVER_LIMIT || status == OP_STATUS_TOO_LARGE));

	return has_failed && large->request.op == OP_SET && !(large->request.flags & (REQUEST_ADD | REQUEST_CAS)) &&
	    stream_refusal_deletes(reply->facts);
}

bool
memcached_large_compose(struct stream_reply *reply, bool (*compose)(struct stream_reply *reply))
{
	struct memcached_large *large = &memcached_session_of(reply->state)->held->large;

	if (large->replies) {
		reply->first = reply->count; /* it is no command */
		return compose_part(large, reply);
	}
	if (large->stage == LARGE_DELETES) {
		reply->first = reply->count;
		large->stage = LARGE_NONE;
		return true;
	}
	if (large->stage == LARGE_IS_STORED && reply->requests->text_at == MEMCACHED_HELD) { /* not an earlier pass */
		reply->goes_on = leaves_stale_value(large, reply);
		large->stage = reply->goes_on ? LARGE_DELETES : LARGE_NONE;
	}
	return compose(reply);
}
