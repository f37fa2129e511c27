/* string.c - commands on values: GET, SET and their kin, counters, ranges, several keys at once. */
#include "proto/large_string.h"
#include "proto/resp/atomic.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/length.h"
#include "proto/resp/refusal.h"

/* --- expiries ----------------------------------------------------------------------- */

uint64_t
resp_expiry_at(const struct resp_parse *p, int64_t ms)
{
	return ms <= (int64_t)p->pass->now->wall_ms ? 1 : expiry_at(ms);
}

static enum resp_reply_code
read_expiry(const struct now *now, struct view arg, bool seconds, bool absolute, uint64_t *expiry_ms)
{
	int64_t number;

	if (!resp_number(arg, &number))
		return RESP_REPLY_NOT_INTEGER;
	if (number <= 0 || (seconds && number > INT64_MAX / 1000) ||
	    (seconds && (number *= 1000, false)) ||
	    (!absolute && __builtin_add_overflow(number, (int64_t)now->wall_ms, &number)))
		return RESP_REPLY_BAD_EXPIRY;
	*expiry_ms = expiry_at(absolute ? now_of_date(now, number) : number);
	return RESP_REPLY_COMPOSED;
}

static bool
is_accepted(struct resp_parse *p, enum resp_reply_code refusal)
{
	if (refusal != RESP_REPLY_COMPOSED)
		resp_refuse(p, refusal);
	return refusal == RESP_REPLY_COMPOSED;
}

bool
resp_expiry(struct resp_parse *p, struct view arg, bool seconds, bool absolute, uint64_t *expiry_ms)
{
	return is_accepted(p, read_expiry(p->pass->now, arg, seconds, absolute, expiry_ms));
}

/* One of EX PX EXAT PXAT, with what it says of the number behind it. */
static bool
is_expiry_word(struct view word, bool *seconds, bool *absolute)
{
	*seconds = resp_is(word, "ex") || resp_is(word, "exat");
	*absolute = resp_is(word, "exat") || resp_is(word, "pxat");
	return *seconds || *absolute || resp_is(word, "px");
}

enum resp_reply_code
resp_read_set_options(const struct now *now, const struct view *args, uint32_t count, bool getex,
    struct resp_set_options *options)
{
	bool seconds = false, absolute = false, was_seconds = false, was_absolute = false;
	struct view expiry = view_of(NULL, 0);

	for (uint32_t i = 0; i < count; i++) {
		bool has_expiry = expiry.data != NULL;

		if (!getex && resp_is(args[i], "nx") && !options->xx && !options->equal.data) {
			options->nx = true;
		} else if (!getex && resp_is(args[i], "xx") && !options->nx && !options->equal.data) {
			options->xx = true;
		} else if (!getex && resp_is(args[i], "ifeq") && i + 1 < count && !options->nx && !options->xx && !options->equal.data) {
			options->equal = args[++i];
		} else if (!getex && resp_is(args[i], "get")) {
			options->get = true;
		} else if (!getex && resp_is(args[i], "keepttl") && !has_expiry) {
			options->keep_ttl = true;
		} else if (getex && resp_is(args[i], "persist") && !has_expiry) {
			options->persist = true;
		} else if (is_expiry_word(args[i], &seconds, &absolute) && i + 1 < count && !options->keep_ttl &&
		    !options->persist && (!has_expiry || (seconds == was_seconds && absolute == was_absolute))) {
			expiry = args[++i];
			was_seconds = seconds;
			was_absolute = absolute;
		} else {
			return RESP_REPLY_SYNTAX;
		}
	}
	options->has_expiry = expiry.data != NULL;
	return options->has_expiry ? read_expiry(now, expiry, was_seconds, was_absolute, &options->expiry_ms) :
	    RESP_REPLY_COMPOSED;
}

bool
resp_set_options(struct resp_parse *p, const struct view *args, uint32_t count, bool getex,
    struct resp_set_options *options)
{
	return is_accepted(p, resp_read_set_options(p->pass->now, args, count, getex, options));
}

/* --- one value ---------------------------------------------------------------------- */

void
resp_set_request(struct request *request, enum resp_verb verb, const struct resp_set_options *options)
{
	request->op = OP_SET;
	request->flags = 0;
	if (options->nx || verb == RESP_SETNX)
		request->flags |= REQUEST_ADD;
	if (options->xx)
		request->flags |= REQUEST_REPLACE;
	request->options = 0;
	if (options->get || verb == RESP_GETSET)
		request->options |= REQUEST_OLD;
	if (options->keep_ttl)
		request->options |= REQUEST_KEEP_TTL;
	request->expiry_ms = options->has_expiry ? options->expiry_ms : 0;
}

/* With GET the old value is told even if the guard refuses, so it is read first. */
void
resp_set_if_equal(struct resp_parse *p, struct view equal)
{
	struct request set = p->pass->requests[--p->pass->count], *guard;

	if (set.options & REQUEST_OLD)
		resp_request(p, OP_GET)->key = set.key;
	guard = resp_request(p, OP_GUARD);
	guard->key = set.key;
	guard->value = equal;
	guard->options = REQUEST_COMPARE;
	guard->length = 1;
	set.options &= ~(uint32_t)REQUEST_OLD;
	*resp_request(p, OP_SET) = set;
}

void
resp_parse_get(struct resp_parse *p)
{
	resp_key_request(p, OP_GET, p->args.at[1]);
}

/* Only the owner can compare and store long values as one step. Returns whether the command goes there. */
static bool
delegates_comparison(struct resp_parse *p)
{
	if (!resp_is_long(&p->args) || (p->state->mode & RESP_MODE_NESTED))
		return false;
	resp_delegate_handled(p);
	return true;
}

/* SET, SETNX, SETEX, PSETEX, GETSET. */
void
resp_parse_set(struct resp_parse *p)
{
	enum resp_verb verb = p->command->verb;
	const struct view *args = p->args.at;
	struct resp_set_options options = { 0 };
	bool has_ttl = verb == RESP_SETEX || verb == RESP_PSETEX;
	struct request *request;

	if (has_ttl) {
		options.has_expiry = true;
		if (!resp_expiry(p, args[2], verb == RESP_SETEX, false, &options.expiry_ms))
			return;
	} else if (p->args.count > p->args.held) {
		resp_refuse(p, RESP_REPLY_SYNTAX);
		return;
	} else if (p->args.count > 3 && !resp_set_options(p, args + 3, p->args.count - 3, false, &options)) {
		return;
	}
	if (options.equal.data && (delegates_comparison(p) || !resp_room(p, RESP_IFEQ_REQUESTS)))
		return;
	request = resp_key_request(p, OP_SET, args[1]);
	if (!request)
		return;
	resp_set_request(request, verb, &options);
	request->value = args[has_ttl ? 3 : 2];
	if (options.equal.data)
		resp_set_if_equal(p, options.equal);
}

void
resp_compose_set(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = &run->responses[run->count - 1];

	if (resp_failed(c, response))
		return;
	if (run->count == RESP_IFEQ_REQUESTS && response->status == OP_STATUS_OK &&
	    run->requests[1].value.len <= VALUE_LEN_MAX)
		resp_bulk(&c->out, run->requests[1].value); /* the guard has found that this was there */
	else if (run->count == RESP_IFEQ_REQUESTS)
		resp_compose_value(c, run);
	else if (run->command->verb == RESP_SETNX)
		resp_integer(&c->out, response->status == OP_STATUS_OK);
	else if ((run->requests->options & REQUEST_OLD) && response->has_item)
		resp_value(c, response);
	else if ((run->requests->options & REQUEST_OLD) || response->status != OP_STATUS_OK)
		resp_null(c);
	else
		resp_simple(&c->out, "OK");
}

void
resp_compose_value(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;

	if (response->status == OP_STATUS_OK && !resp_is_collection(response))
		resp_value(c, response);
	else if (!resp_string_failed(c, response))
		resp_null(c);
}

void
resp_compose_getex(struct resp_compose *c, const struct resp_run *run)
{
	struct request complaint =
	    { .op = OP_NONE, .local = (uint16_t)run->requests->length, .text_at = run->requests->text_at };
	struct resp_run alone = { .command = run->command, .requests = &complaint, .responses = run->responses, .count = 1 };

	if (run->requests->length != 0 && run->responses->status == OP_STATUS_OK && !resp_is_collection(run->responses))
		resp_compose_reply(c, &alone);
	else
		resp_compose_value(c, run);
}

void
resp_parse_getdel(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_DELETE, p->args.at[1]);

	if (request)
		request->options = REQUEST_OLD;
}

void
resp_parse_delifeq(struct resp_parse *p)
{
	struct request *request = delegates_comparison(p) ? NULL : resp_key_request(p, OP_DELETE, p->args.at[1]);

	if (!request)
		return;
	request->options = REQUEST_COMPARE;
	request->value = p->args.at[2];
}

void
resp_parse_getex(struct resp_parse *p)
{
	struct resp_set_options options = { 0 };
	struct request *request;

	if (p->args.count > p->args.held) {
		resp_refuse(p, RESP_REPLY_SYNTAX);
		return;
	}
	if (!resp_set_options(p, p->args.at + 2, p->args.count - 2, true, &options)) {
		request = &p->pass->requests[p->pass->count - 1];
		if (request->local == RESP_REPLY_SYNTAX || !resp_is_key(p->args.at[1]))
			return;
		/* Redis looks for the key before it looks at the time: the complaint is for a key that is there. */
		request->op = OP_META;
		request->key = p->args.at[1];
		request->length = request->local;
		request->local = 0;
		return;
	}
	request = resp_key_request(p, options.has_expiry || options.persist ? OP_GAT : OP_GET, p->args.at[1]);
	if (!request)
		return;
	request->expiry_ms = options.expiry_ms;
	request->options = REQUEST_PAST;
}

/* --- counters ----------------------------------------------------------------------- */

/* INCR, DECR, INCRBY, DECRBY. */
void
resp_parse_count(struct resp_parse *p)
{
	enum resp_verb verb = p->command->verb;
	bool down = verb == RESP_DECR || verb == RESP_DECRBY;
	struct request *request;
	int64_t delta = 1;

	if (p->args.count == 3 && !resp_number(p->args.at[2], &delta)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
		return;
	}
	if (down && delta == INT64_MIN) {
		resp_refuse(p, RESP_REPLY_DECR_OVERFLOW);
		return;
	}
	request = resp_key_request(p, OP_INCR, p->args.at[1]);
	if (!request)
		return;
	request->options = REQUEST_SIGNED;
	request->delta = (uint64_t)(down ? -delta : delta);
}

void
resp_compose_number(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;

	if (response->status == OP_STATUS_BAD_RANGE)
		resp_reply(c, RESP_REPLY_OVERFLOW);
	else if (!resp_failed(c, response))
		resp_integer(&c->out, (int64_t)response->number);
}

void
resp_parse_incrbyfloat(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_INCR, p->args.at[1]);

	if (!request)
		return;
	request->options = REQUEST_FLOAT;
	request->value = p->args.at[2];
}

void
resp_compose_float(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;

	if (response->status == OP_STATUS_NOT_A_NUMBER)
		resp_reply(c, RESP_REPLY_NOT_FLOAT);
	else if (response->status == OP_STATUS_BAD_RANGE)
		resp_reply(c, RESP_REPLY_NOT_FINITE);
	else if (!resp_failed(c, response))
		resp_bulk(&c->out, response->value);
}

/* --- parts of a value --------------------------------------------------------------- */

void
resp_parse_append(struct resp_parse *p)
{
	struct request *request = resp_key_request(p, OP_APPEND, p->args.at[1]);

	if (!request)
		return;
	request->options = REQUEST_CREATE_EMPTY;
	request->flags |= REQUEST_MAY_PAGE;
	request->value = p->args.at[2];
	p->pass->settle = true; /* a write of pages may have to wait */
}

void
resp_compose_append(struct resp_compose *c, const struct resp_run *run)
{
	if (run->responses->status == OP_STATUS_NOT_STORED) /* a missing key would have been made */
		resp_reply(c, RESP_REPLY_WRONG_TYPE);
	else if (!resp_failed(c, run->responses))
		resp_integer(&c->out, run->responses->total_len);
}

void
resp_compose_strlen(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_string_failed(c, run->responses))
		resp_integer(&c->out, run->responses->status == OP_STATUS_OK ? run->responses->total_len : 0);
}

void
resp_parse_getrange(struct resp_parse *p)
{
	struct request *request;
	int64_t first, last;

	if (!resp_number(p->args.at[2], &first) || !resp_number(p->args.at[3], &last))
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	else if ((request = resp_key_request(p, OP_GET, p->args.at[1])))
		request_want_bytes(request, first, last);
}

/* The owner has cut a large string already. */
void
resp_compose_getrange(struct resp_compose *c, const struct resp_run *run)
{
	struct response part = *run->responses;

	if (part.status != OP_STATUS_OK || resp_is_collection(&part)) {
		if (!resp_string_failed(c, &part))
			resp_bulk_text(&c->out, "");
		return;
	}
	if (part.total_len <= VALUE_LEN_MAX) {
		const struct byte_range range = request_bytes(run->requests, part.value.len);

		part.value = view_of(range.len > 0 ? part.value.data + range.from : NULL, range.len);
		part.client_flags = 0;
	}
	resp_value(c, &part);
}

void
resp_parse_setrange(struct resp_parse *p)
{
	struct view value = p->args.at[3];
	struct request *request;
	int64_t offset;

	if (!resp_number(p->args.at[2], &offset)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	} else if (offset < 0) {
		resp_refuse(p, RESP_REPLY_BAD_OFFSET);
	} else if (value.len == 0) {
		resp_key_request(p, OP_META, p->args.at[1]);
	} else if (offset > STRING_LEN_MAX - (int64_t)value.len) {
		resp_refuse(p, RESP_REPLY_TOO_LARGE);
	} else if ((request = resp_key_request(p, OP_SETRANGE, p->args.at[1]))) {
		request->offset = (uint32_t)offset;
		request->value = value;
		p->pass->settle = true; /* as for APPEND */
	}
}

void
resp_compose_setrange(struct resp_compose *c, const struct resp_run *run)
{
	resp_compose_strlen(c, run);
}

/* --- several keys ------------------------------------------------------------------- */

/* The operation for one key of a command of many. */
static enum op
op_of(enum resp_verb verb)
{
	switch (verb) {
	case RESP_DEL:
	case RESP_UNLINK:
		return OP_DELETE;
	case RESP_MSET:
		return OP_SET;
	case RESP_EXISTS:
	case RESP_WATCH:
		return OP_META;
	default: /* MGET, TOUCH */
		return OP_GET;
	}
}

void
resp_each_request(struct resp_parse *p, struct view key, struct view value, uint8_t part)
{
	struct request *request = resp_request(p, op_of(p->command->verb));

	request->key = key;
	request->value = value;
	request->initial = part;
	if (p->command->verb == RESP_TOUCH)
		request->flags = REQUEST_NO_VALUE;
}

/* Asks for as many keys as have room, from where the walk stands. */
static uint32_t
ask_keys(struct resp_parse *p, struct resp_walk *walk, uint8_t part)
{
	uint32_t asked = 0;
	struct view key;

	while (p->pass->count < FRAME_OPS_MAX && resp_walk_next(walk, &key)) {
		struct view value = { 0 };

		if (p->command->step == 2)
			resp_walk_next(walk, &value);
		resp_each_request(p, key, value, part);
		asked++;
	}
	return asked;
}

bool
resp_refuse_bad_key(struct resp_parse *p)
{
	struct resp_walk walk = resp_walk_from(&p->args, 1);
	struct view key, value;

	while (resp_walk_next(&walk, &key)) {
		if (!resp_is_key(key)) {
			resp_refuse(p, resp_key_error(key));
			return true;
		}
		if (p->command->step == 2)
			resp_walk_next(&walk, &value);
	}
	return false;
}

/* Only a delegated write is rolled back. That takes longer, and is worth it where a full node is no exception. */
static bool
wants_rollback(const struct resp_parse *p, uint32_t pairs)
{
	return pairs > 1 && p->pass->facts->may_be_full;
}

static void
begin_each(struct resp_parse *p, uint32_t step, uint32_t n)
{
	const bool is_long = n > FRAME_OPS_MAX || (n > 1 && resp_is_long(&p->args));
	struct resp_walk walk = resp_walk_from(&p->args, 1);
	enum resp_span span;

	if ((is_long || (step == 2 && wants_rollback(p, n))) && !resp_reads_at_replicas(p) && resp_delegate_command(p))
		return;
	span = resp_span_max(resp_span_of_keys(p, 1, step, n), is_long ? SPAN_PASSES : SPAN_ATOMIC);
	if (n > 1 && resp_refuse_span(p, resp_exceeds_message(p, p->args.text.len) ? SPAN_PASSES : span, KIND_PLAIN))
		return;
	if (n > FRAME_OPS_MAX) {
		resp_go_on(p);
	} else if (resp_room(p, n)) {
		ask_keys(p, &walk, 0);
		if (span == SPAN_ATOMIC)
			resp_join(p, p->pass->count - n);
	}
}

/* DEL, UNLINK, EXISTS, TOUCH, MGET, MSET: one request a key. */
void
resp_parse_each(struct resp_parse *p)
{
	uint32_t step = (uint32_t)p->command->step, n = (p->args.count - 1) / step;
	struct resp_memory *memory = p->state->memory;
	struct resp_walk walk;

	if (p->replayed && memory->going != RESP_NONE) {
		walk = (struct resp_walk){ &p->args, 1 + memory->next * step, memory->next_at };
		if (memory->next == 0)
			walk = resp_walk_from(&p->args, 1);
		memory->total = n;
		memory->next += ask_keys(p, &walk, RESP_PART);
		memory->next_at = walk.at;
		p->stop = true;
		if (memory->next == n)
			resp_went_on(p);
	} else if (step == 2 && p->args.count % 2 == 0) {
		resp_refuse(p, RESP_REPLY_ARITY);
	} else if (!resp_refuse_bad_key(p)) {
		begin_each(p, step, n);
	}
}

void
resp_compose_sum(struct resp_compose *c, const struct resp_run *run)
{
	uint64_t sum = 0;

	if (resp_any_failed(c, run))
		return;
	for (uint32_t i = 0; i < run->count; i++)
		sum += run->responses[i].status == OP_STATUS_OK;
	if (run->part)
		sum = c->state->memory->sum += sum;
	if (run->last)
		resp_integer(&c->out, (int64_t)sum);
}

/*
 * A client takes any element for a value or a miss, so a failure replaces the whole reply. If earlier parts have been
 * sent already, closing the connection is the only way left to report it.
 */
static bool
mget_failed(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (run->part && memory->failed)
		return true;
	for (uint32_t i = 0; i < run->count; i++) {
		enum resp_reply_code code = resp_error_of(run->responses[i].status);

		if (code == RESP_REPLY_COUNT)
			continue;
		if (run->first)
			resp_reply(c, code);
		else if (!c->out.muted)
			resp_break_reply(c, code);
		if (run->part)
			memory->failed = true;
		return true;
	}
	return false;
}

void
resp_compose_mget(struct resp_compose *c, const struct resp_run *run)
{
	if (mget_failed(c, run))
		return;
	if (run->first)
		resp_array(&c->out, run->part ? c->state->memory->total : run->count);
	for (uint32_t i = 0; i < run->count; i++) {
		if (run->responses[i].status == OP_STATUS_OK && !resp_is_collection(&run->responses[i]))
			resp_value(c, &run->responses[i]);
		else
			resp_null(c);
	}
}

void
resp_compose_mset(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_any_failed(c, run) && run->last)
		resp_simple(&c->out, "OK");
}

/* --- MSETNX ------------------------------------------------------------------------- */

enum { GUARDS_FIRST, SETS_THEN };

/* Asks for as many pairs as have room: that the key is missing, or the value's SET. */
static void
ask_pairs(struct resp_parse *p, struct resp_walk *walk, enum op op, uint8_t part)
{
	struct view key, value;

	while (p->pass->count < FRAME_OPS_MAX && resp_walk_next(walk, &key) && resp_walk_next(walk, &value)) {
		struct request *request = resp_request(p, op);

		request->key = key;
		request->initial = part;
		if (op == OP_SET)
			request->value = value;
	}
}

/* Guards, then SETs. If they cannot be one step, the guards get passes of their own, and others may come between. */
static void
begin_msetnx(struct resp_parse *p, uint32_t pairs)
{
	enum resp_span span = resp_span_max(resp_span_of_keys(p, 1, 2, pairs),
	    2 * pairs > FRAME_OPS_MAX || resp_is_long(&p->args) ? SPAN_PASSES : SPAN_ATOMIC);
	struct resp_walk guards = resp_walk_from(&p->args, 1), sets = guards;
	uint32_t first = p->pass->count;

	if (((span == SPAN_PASSES || wants_rollback(p, pairs)) && resp_delegate_command(p)) ||
	    resp_refuse_span(p, span, KIND_CONDITIONAL))
		return;
	if (!resp_has_one_owner(span)) {
		resp_go_on(p);
	} else if (resp_room(p, 2 * pairs)) {
		ask_pairs(p, &guards, OP_GUARD, 0);
		ask_pairs(p, &sets, OP_SET, 0);
		for (uint32_t i = 0; i < pairs; i++)
			p->pass->requests[first + i].length = 2 * pairs - i - 1;
		resp_join(p, first);
	}
}

static void
continue_msetnx(struct resp_parse *p, struct resp_memory *memory)
{
	struct resp_walk walk = { &p->args, memory->next, memory->next_at };

	if (memory->failed) {
		resp_refuse(p, memory->refused);
		resp_went_on(p);
		return;
	}
	if (memory->next == 0)
		walk = resp_walk_from(&p->args, 1);
	memory->total = p->args.count - 1;
	ask_pairs(p, &walk, memory->phase == GUARDS_FIRST ? OP_GUARD : OP_SET, RESP_PART);
	memory->next = walk.index % p->args.count;
	memory->next_at = walk.at;
	p->stop = true;
	if (memory->next == 0 && memory->phase++ == SETS_THEN)
		resp_went_on(p);
}

void
resp_parse_msetnx(struct resp_parse *p)
{
	if (resp_goes_on(p))
		continue_msetnx(p, p->state->memory);
	else if (p->args.count % 2 == 0)
		resp_refuse(p, RESP_REPLY_ARITY);
	else if (!resp_refuse_bad_key(p))
		begin_msetnx(p, (p->args.count - 1) / 2);
}

void
resp_compose_msetnx(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	enum resp_reply_code refused = resp_guards_refusal(run, RESP_REPLY_ZERO);

	if (run->part && memory->done <= memory->total / 2) { /* guards */
		memory->failed = refused != RESP_REPLY_COUNT;
		memory->refused = (uint16_t)refused;
	} else if (!resp_any_failed(c, run) && run->last) {
		resp_integer(&c->out, refused == RESP_REPLY_COUNT);
	}
}
