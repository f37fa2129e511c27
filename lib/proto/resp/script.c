/* script.c - executes known scripts of locks and counters without Lua, where that cannot run them (delegate/eval.h). */
#include "proto/resp/atomic.h"
#include "proto/resp/commands/hash_operation.h"
#include "proto/resp/resp.h"

/* A time to live from an argument, as an expiry; SET refuses one that has passed. */
static bool
ttl_argument(struct resp_parse *p, struct view arg, bool seconds, bool sets, uint64_t *expiry_ms)
{
	int64_t number;

	if (sets && resp_number(arg, &number) && number <= 0) {
		resp_refuse(p, RESP_REPLY_SCRIPT_EXPIRY);
		return false;
	}
	if (!resp_number(arg, &number) || (seconds && __builtin_mul_overflow(number, 1000, &number)) ||
	    __builtin_add_overflow(number, (int64_t)p->pass->now->wall_ms, &number)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
		return false;
	}
	*expiry_ms = resp_expiry_at(p, number);
	return true;
}

/* One key's renewal. */
static void
ask_renewal(struct resp_parse *p, enum resp_action action, const struct view *argv)
{
	bool adds = action == RESP_SCRIPT_EXTEND && argv[2].len == 1 && argv[2].data[0] == '0';
	struct request *request;
	uint64_t expiry_ms;
	int64_t more;

	if (adds && !resp_number(argv[1], &more)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
		return;
	}
	if (adds)
		expiry_ms = (uint64_t)more;
	else if (!ttl_argument(p, argv[1], action == RESP_SCRIPT_EXPIRE, false, &expiry_ms))
		return;
	request = resp_key_request(p, OP_TOUCH, p->args.at[3]);
	if (!request)
		return;
	request->expiry_ms = expiry_ms;
	request->value = argv[0];
	request->options = REQUEST_COMPARE | REQUEST_PAST;
	if (action == RESP_SCRIPT_EXTEND)
		request->options |= REQUEST_TTL_SOME | (adds ? REQUEST_TTL_ADD : 0);
}

static void
ask_set(struct resp_parse *p, bool seconds, const struct view *argv, uint32_t flags, uint32_t options)
{
	struct request *request;
	uint64_t expiry_ms;

	if (!ttl_argument(p, argv[1], seconds, true, &expiry_ms))
		return;
	request = resp_key_request(p, OP_SET, p->args.at[3]);
	if (!request)
		return;
	request->flags = flags;
	request->options = options;
	request->value = argv[0];
	request->expiry_ms = expiry_ms;
}

static bool
keys_are_good(struct resp_parse *p, uint32_t keys)
{
	for (uint32_t i = 0; i < keys; i++) {
		if (!resp_is_key(p->args.at[3 + i])) {
			resp_refuse(p, resp_key_error(p->args.at[3 + i]));
			return false;
		}
	}
	return true;
}

/* That every key is missing, or ours. */
static void
ask_guards(struct resp_parse *p, uint32_t keys, bool ours, const struct view *argv, uint8_t part)
{
	for (uint32_t i = 0; i < keys; i++) {
		struct request *request = resp_key_request(p, OP_GUARD, p->args.at[3 + i]);

		request->initial = part;
		request->options = ours ? REQUEST_COMPARE : 0;
		request->value = ours ? argv[0] : view_of(NULL, 0);
	}
}

static void
ask_sets(struct resp_parse *p, uint32_t keys, const struct view *argv, uint64_t expiry_ms, uint8_t part)
{
	for (uint32_t i = 0; i < keys; i++) {
		struct request *request = resp_key_request(p, OP_SET, p->args.at[3 + i]);

		request->initial = part;
		request->value = argv[0];
		request->expiry_ms = expiry_ms;
	}
}

enum { GUARDS_FIRST, SETS_THEN };

/* Keys of several workers: the guards are a pass of their own, and others may come between. */
static void
ask_all_apart(struct resp_parse *p, uint32_t keys, bool ours, const struct view *argv, uint64_t expiry_ms)
{
	struct resp_memory *memory = p->state->memory;

	if (memory->phase == GUARDS_FIRST) {
		memory->total = 2 * keys;
		memory->phase = SETS_THEN;
		ask_guards(p, keys, ours, argv, RESP_PART);
		p->stop = true;
	} else if (memory->failed) {
		resp_refuse(p, memory->refused);
		resp_went_on(p);
	} else {
		ask_sets(p, keys, argv, expiry_ms, RESP_PART);
		resp_went_on(p);
	}
}

/* Guards for all keys, then their SETs: all or none. */
static void
ask_all(struct resp_parse *p, uint32_t keys, bool ours, const struct view *argv)
{
	enum resp_span span = resp_span_of_keys(p, 3, 1, keys);
	uint32_t first = p->pass->count;
	uint64_t expiry_ms;

	if (keys == 0) {
		resp_refuse(p, RESP_REPLY_ZERO);
	} else if (2 * keys > FRAME_OPS_MAX) {
		resp_refuse(p, RESP_REPLY_SCRIPT_ARGS);
	} else if (keys_are_good(p, keys) && ttl_argument(p, argv[1], false, true, &expiry_ms)) {
		if (p->replayed && p->state->memory->going != RESP_NONE) {
			ask_all_apart(p, keys, ours, argv, expiry_ms);
		} else if (resp_refuse_span(p, span, KIND_CONDITIONAL)) {
			return;
		} else if (!resp_has_one_owner(span)) {
			resp_go_on(p);
		} else if (resp_room(p, 2 * keys)) {
			ask_guards(p, keys, ours, argv, 0);
			ask_sets(p, keys, argv, expiry_ms, 0);
			for (uint32_t i = 0; i < keys; i++)
				p->pass->requests[first + i].length = 2 * keys - i - 1;
			if (keys > 1)
				resp_join(p, first);
		}
	}
}

/* A guard, and the SET that depends on it. */
static void
ask_swap(struct resp_parse *p, enum resp_action action, const struct view *argv)
{
	uint64_t expiry_ms = 0;

	if (!keys_are_good(p, 1) ||
	    (action != RESP_SCRIPT_SWAP && !ttl_argument(p, argv[2], action == RESP_SCRIPT_SWAP_S, true, &expiry_ms)) ||
	    !resp_room(p, 2))
		return;
	ask_guards(p, 1, true, argv, 0);
	p->pass->requests[p->pass->count - 1].length = 1;
	ask_sets(p, 1, &argv[1], expiry_ms, 0);
}

static void
ask_deletes(struct resp_parse *p, uint32_t keys, const struct view *argv)
{
	enum resp_span span = resp_span_of_keys(p, 3, 1, keys);

	if (keys == 0) {
		resp_refuse(p, RESP_REPLY_ZERO);
		return;
	}
	if (resp_refuse_span(p, span, KIND_PLAIN) || !resp_room(p, keys))
		return;
	for (uint32_t i = 0; i < keys; i++) {
		struct request *request = resp_request(p, OP_DELETE);

		request->key = p->args.at[3 + i];
		request->options = REQUEST_COMPARE;
		request->value = argv[0];
	}
	if (span == SPAN_ATOMIC)
		resp_join(p, p->pass->count - keys);
}

/* INCRBY, or INCRBY of a key that is there. */
static void
ask_count(struct resp_parse *p, bool present, const struct view *argv)
{
	struct request *request;
	int64_t delta;

	if (!resp_number(argv[0], &delta)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
		return;
	}
	request = resp_key_request(p, OP_INCR, p->args.at[3]);
	if (!request)
		return;
	request->options = REQUEST_SIGNED;
	request->flags = present ? REQUEST_REPLACE : 0;
	request->delta = (uint64_t)delta;
}

/* Adds to a number, whose time begins under the condition that `options` are. */
static void
ask_hit(struct resp_parse *p, int64_t delta, struct view ttl, bool seconds, uint32_t options)
{
	uint64_t expiry_ms;
	struct request *request;

	if (!ttl_argument(p, ttl, seconds, false, &expiry_ms))
		return;
	request = resp_key_request(p, OP_INCR, p->args.at[3]);
	if (!request)
		return;
	request->options = REQUEST_SIGNED | options;
	request->delta = (uint64_t)delta;
	request->expiry_ms = expiry_ms;
}

static void
ask_counter(struct resp_parse *p, uint8_t number, const struct view *argv)
{
	uint32_t by = number & RESP_COUNT_BY, when = number & RESP_COUNT_IF;
	int64_t delta = 1;

	if (by && !resp_number(argv[by - 1], &delta))
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	else
		ask_hit(p, delta, argv[by == 1], number & RESP_COUNT_SECONDS, when == RESP_COUNT_IF_FIRST ? REQUEST_FIRST :
		    when == RESP_COUNT_IF_NONE ? REQUEST_TTL_NONE : 0);
}

static void
ask_entry(struct resp_parse *p, const struct view *argv)
{
	const struct view fields[] = { view_text("absexp"), argv[0], view_text("sldexp"), argv[1], view_text("data"), argv[3] };
	struct request *request;
	uint64_t expiry_ms = 0;

	if (!view_equal(argv[2], view_text("-1")) && !ttl_argument(p, argv[2], true, false, &expiry_ms))
		return;
	request = resp_hash_request(p, OP_HSET, p->args.at[3], fields, sizeof fields / sizeof *fields);
	if (request)
		request->expiry_ms = expiry_ms;
}

static void
ask(struct resp_parse *p, uint8_t number, uint32_t keys, const struct view *argv)
{
	enum resp_action action = resp_script(number)->action;

	switch (action) {
	case RESP_SCRIPT_UNKNOWN:
		break;
	case RESP_SCRIPT_DELETE:
	case RESP_SCRIPT_DELETE_TELL:
	case RESP_SCRIPT_DELETE_ALL:
		if (keys_are_good(p, keys))
			ask_deletes(p, keys, argv);
		break;
	case RESP_SCRIPT_SWAP:
	case RESP_SCRIPT_SWAP_MS:
	case RESP_SCRIPT_SWAP_S:
		ask_swap(p, action, argv);
		break;
	case RESP_SCRIPT_PEXPIRE:
	case RESP_SCRIPT_EXPIRE:
	case RESP_SCRIPT_EXTEND:
		ask_renewal(p, action, argv);
		break;
	case RESP_SCRIPT_ACQUIRE_ALL:
	case RESP_SCRIPT_EXTEND_ALL:
		ask_all(p, keys, action == RESP_SCRIPT_EXTEND_ALL, argv);
		break;
	case RESP_SCRIPT_ACQUIRE:
	case RESP_SCRIPT_ACQUIRE_S:
		ask_set(p, action == RESP_SCRIPT_ACQUIRE_S, argv, REQUEST_ADD, 0);
		break;
	case RESP_SCRIPT_OBTAIN:
		ask_set(p, false, argv, 0, REQUEST_COMPARE);
		break;
	case RESP_SCRIPT_LOCK:
		ask_set(p, false, argv, view_equal(argv[2], view_text("yes")) ? 0 : REQUEST_REPLACE, REQUEST_COMPARE);
		break;
	case RESP_SCRIPT_TELL:
		resp_key_request(p, OP_GET, p->args.at[3]);
		break;
	case RESP_SCRIPT_INCRBY:
	case RESP_SCRIPT_INCRBY_PRESENT:
		ask_count(p, action == RESP_SCRIPT_INCRBY_PRESENT, argv);
		break;
	case RESP_SCRIPT_ENTRY:
		ask_entry(p, argv);
		break;
	case RESP_SCRIPT_COUNT:
		ask_counter(p, number, argv);
		break;
	case RESP_SCRIPT_COUNT_ANEW:
		ask_hit(p, 1, argv[0], false, REQUEST_TTL_NONE | REQUEST_ANEW);
		break;
	case RESP_SCRIPT_HIT:
	case RESP_SCRIPT_HIT_ANEW:
		ask_hit(p, 1, argv[1], false, (resp_is(argv[0], "1") ? 0 : REQUEST_TTL_NONE) |
		    (action == RESP_SCRIPT_HIT_ANEW ? REQUEST_ANEW : 0));
		break;
	}
}

void
resp_run_known_script(struct resp_parse *p, uint8_t number, uint32_t keys)
{
	const struct resp_script *script = resp_script(number);
	const struct resp_args *args = &p->args;
	uint32_t first = p->pass->count;

	if (script->action != RESP_SCRIPT_TELL && resp_is_read_only_script(p->command))
		resp_refuse(p, RESP_REPLY_SCRIPT_READONLY);
	else if (args->count > args->held || (script->keys > 0 && keys != script->keys) ||
	    args->count - 3 - keys < script->args)
		resp_refuse(p, RESP_REPLY_SCRIPT_ARGS);
	else
		ask(p, number, keys, args->at + 3 + keys);
	/* The number goes with the requests, because the cache may lose the script before they are answered. */
	for (uint32_t i = first; i < p->pass->count; i++)
		p->pass->requests[i].handle = number;
	if (p->state->memory)
		p->state->memory->script = number;
}

/* The time that a key has left. */
static void
compose_left(struct resp_compose *c, const struct response *response, bool seconds)
{
	uint64_t expiry = response->expiry_ms, now = c->reply->now->wall_ms;

	if (response->status != OP_STATUS_OK || (expiry != 0 && expiry <= now))
		resp_integer(&c->out, -2);
	else if (expiry == 0)
		resp_integer(&c->out, -1);
	else
		resp_integer(&c->out, (int64_t)(seconds ? (expiry - now + 500) / 1000 : expiry - now));
}

static void
compose_tell(struct resp_compose *c, const struct response *response)
{
	if (resp_string_failed(c, response))
		return;
	resp_array(&c->out, 2);
	if (response->status == OP_STATUS_OK)
		resp_value(c, response);
	else
		resp_null(c);
	compose_left(c, response, false);
}

static void
compose_counter(struct resp_compose *c, uint8_t number, const struct resp_run *run)
{
	uint32_t tells = number & RESP_COUNT ? number & RESP_COUNT_TELLS : RESP_COUNT_TELLS_MS;

	if (tells && run->responses->status == OP_STATUS_OK)
		resp_array(&c->out, 2);
	resp_compose_number(c, run);
	if (tells && run->responses->status == OP_STATUS_OK)
		compose_left(c, run->responses, tells == RESP_COUNT_TELLS_S);
}

void
resp_compose_eval(struct resp_compose *c, const struct resp_run *run)
{
	const struct resp_script *script = resp_script((uint8_t)run->requests->handle);
	const struct response *response = run->responses;
	uint32_t done = 0;

	for (uint32_t i = 0; i < run->count; i++)
		done += response[i].status == OP_STATUS_OK;
	if (run->part && c->state->memory->going != RESP_NONE) {
		c->state->memory->failed = done != run->count;
		c->state->memory->refused = (uint16_t)resp_guards_refusal(run, RESP_REPLY_ZERO);
		return;
	}
	if (script->action == RESP_SCRIPT_ENTRY) {
		resp_compose_hash_operation(c, run);
		return;
	}
	if (script->action >= RESP_SCRIPT_COUNT) {
		compose_counter(c, (uint8_t)run->requests->handle, run);
		return;
	}
	if ((script->action == RESP_SCRIPT_INCRBY || script->action == RESP_SCRIPT_INCRBY_PRESENT) &&
	    response->status != OP_STATUS_NOT_FOUND) {
		resp_compose_number(c, run);
		return;
	}
	if (resp_any_failed(c, run))
		return;
	switch (script->action) {
	case RESP_SCRIPT_DELETE_TELL:
		resp_integer(&c->out, response->status == OP_STATUS_NOT_FOUND ? -1 : (int64_t)done);
		break;
	case RESP_SCRIPT_DELETE_ALL:
		resp_integer(&c->out, done);
		break;
	case RESP_SCRIPT_EXTEND_ALL:
	case RESP_SCRIPT_ACQUIRE_ALL:
		resp_integer(&c->out, done == run->count ? run->part ? done : done / 2 : 0);
		break;
	case RESP_SCRIPT_TELL:
		compose_tell(c, response);
		break;
	default:
		resp_reply(c, done ? script->done : script->otherwise);
		break;
	}
}
