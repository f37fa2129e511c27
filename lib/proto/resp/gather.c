#include "proto/resp/gather.h"

#include "base/long_text.h"
#include "base/relief.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/insight/pause.h"
#include "proto/resp/writing.h"
#include "proto/resp/length.h"
#include "pubsub/broker.h"

enum {
	ROOM_MIN = 16 << 10, /* a shorter rest of an argument comes through the input */
	LINE_END_LEN = 2,
};

/* --- memory ----------------------------------------------------------------------------------- */

/* Only a connection that can be woken may wait. */
static bool
may_wait(const struct resp_parse *p)
{
	return long_text_may_wait(&p->state->memory->gather.wait, p->pass->facts->texts, p->pass->now) &&
	    p->pass->facts->pubsub;
}

static enum resp_reply_code
lengthen(struct resp_parse *p, struct resp_piece *piece, uint64_t size)
{
	if (size > p->pass->facts->text_len_max)
		return size > RESP_TEXT_MAX ? RESP_REPLY_TEXT_TOO_LONG : RESP_REPLY_TEXT_NO_MEMORY;
	if (!resp_piece_lengthen(piece, p->pass, size, false) && may_wait(p)) {
		p->retry = p->pass->is_held = p->pass->lacks_memory = true;
		return RESP_REPLY_TEXT_NO_MEMORY;
	}
	p->state->memory->gather.wait = (struct long_text_wait){ 0 };
	return piece->text && size <= piece->size ? RESP_REPLY_COMPOSED : RESP_REPLY_TEXT_NO_MEMORY;
}

enum resp_reply_code
resp_make_room(struct resp_parse *p, struct resp_piece *piece, uint64_t size)
{
	if (size > BLOCK_MAX || piece->text ||
	    (size > piece->size && p->pass->facts->texts && !relief_allows_keeping(p->pass->blocks, (uint32_t)size)))
		return lengthen(p, piece, size);
	return resp_piece_reserve(piece, p->pass->blocks, size) ? RESP_REPLY_COMPOSED : RESP_REPLY_NO_BLOCK;
}

static struct resp_piece *
piece_of(const struct resp_parse *p)
{
	return p->state->mode & RESP_MODE_MULTI ? &p->state->memory->queue : &p->state->memory->gather.piece;
}

static struct view
gathered(const struct resp_parse *p)
{
	const struct resp_piece *piece = piece_of(p);

	return view_after(view_of(piece->bytes, piece->len), p->state->memory->gather.start);
}

/* The piece is long from the beginning, so that it never moves. */
static enum resp_reply_code
make_room(struct resp_parse *p, uint32_t len)
{
	return lengthen(p, piece_of(p), (uint64_t)piece_of(p)->len + len);
}

static void
take_input(struct resp_parse *p, uint32_t len)
{
	struct resp_piece *piece = piece_of(p);

	memcpy(piece->bytes + piece->len, p->pass->input.data + p->pass->consumed, len);
	piece->len += len;
	p->pass->consumed += len;
}

/* --- beginning -------------------------------------------------------------------------------- */

static enum resp_reply_code
judge_length(const struct resp_parse *p, uint64_t before, uint32_t len, struct view key)
{
	enum resp_reply_code refusal = resp_length_refusal(p->command, len);
	const uint64_t size = before + len + LINE_END_LEN;

	if (refusal == RESP_REPLY_COMPOSED)
		refusal = resp_room_refusal(p->pass->facts, p->command, key, len);
	if (refusal != RESP_REPLY_COMPOSED || size <= p->pass->facts->text_len_max)
		return refusal;
	return size > RESP_TEXT_MAX ? RESP_REPLY_TEXT_TOO_LONG : RESP_REPLY_TEXT_NO_MEMORY;
}

static enum resp_reply_code
judge_hole(const struct resp_parse *p, const struct resp_hole *hole, struct view key)
{
	const enum resp_reply_code refusal = judge_length(p, hole->arg_at, hole->arg_len, key);

	return refusal != RESP_REPLY_COMPOSED || resp_memory(p->state, p->pass->blocks) ? refusal : RESP_REPLY_NO_BLOCK;
}

/* An item has no head. */
static bool
begin(struct resp_parse *p, struct resp_hole *hole, enum resp_reply_code refusal, uint32_t head_len, uint32_t args)
{
	struct resp_gather *gather;

	p->retry = false;
	if (refusal == RESP_REPLY_COMPOSED)
		refusal = make_room(p, hole->arg_at);
	if (refusal != RESP_REPLY_COMPOSED) {
		hole->error = (uint16_t)refusal;
		return p->retry;
	}
	gather = &p->state->memory->gather;
	gather->verb = p->command->verb;
	gather->start = piece_of(p)->len;
	gather->bytes_left = head_len;
	gather->args_left = args;
	gather->is_item = head_len == 0;
	return true;
}

/* The key of an MSET's value stands before it. */
static struct view
key_of_hole(const struct resp_parse *p, const struct resp_hole *hole)
{
	const uint32_t key = p->command->step == 2 ? hole->arg - 1 : 1;

	return key < p->args.held ? p->args.at[key] : view_of(NULL, 0);
}

/* Whatever else is wrong with the command is found when it is whole, as in Redis. */
bool
resp_gather_begin(struct resp_parse *p, struct resp_hole *hole)
{
	enum resp_reply_code refusal = p->args.held > 0 ? resp_objection_to_head(p) : RESP_REPLY_UNKNOWN;
	const uint8_t *head_end;

	if (!p->command || refusal == RESP_REPLY_DENIED)
		return false;
	head_end = memchr(p->args.text.data, '\r', hole->consumed);
	refusal = judge_hole(p, hole, key_of_hole(p, hole));
	if (refusal == RESP_REPLY_COMPOSED && p->args.count > RESP_LONG_ARGS_MAX)
		refusal = RESP_REPLY_TEXT_TOO_LONG;
	p->retry = refusal == RESP_REPLY_COMPOSED && p->pass->count > 0; /* it has passes of its own */
	return p->retry ||
	    begin(p, hole, refusal, (uint32_t)(head_end + LINE_END_LEN - p->args.text.data), p->args.count);
}

bool
resp_gather_message(struct resp_parse *p, const struct resp_hole *cut)
{
	struct resp_hole hole = *cut;

	if (hole.arg_len <= BROKER_INLINE_MAX || hole.arg != 2 || p->args.count != 3 || p->args.held != 2 ||
	    (p->state->mode & RESP_MODE_MULTI) || resp_objection_to_head(p) != RESP_REPLY_COMPOSED ||
	    !(p->command->flags & RESP_FLAG_PUBLISH))
		return false;
	hole.consumed = hole.arg_at;
	return resp_gather_begin(p, &hole);
}

bool
resp_gather_item(struct resp_parse *p, struct resp_hole *hole)
{
	return begin(p, hole, judge_hole(p, hole, p->args.at[0]), 0, 2);
}

/* Whatever is wrong with such a command shows in its first words, or else when it has become an array. */
bool
resp_gather_inline(struct resp_parse *p, struct resp_hole *hole)
{
	const enum resp_reply_code objection = resp_objection_to_head(p);
	struct resp_piece *piece;
	struct writer out;

	if (objection == RESP_REPLY_UNKNOWN || objection == RESP_REPLY_UNKNOWN_SUB || objection == RESP_REPLY_NO_AUTH ||
	    objection == RESP_REPLY_DENIED || !(p->state->mode & RESP_MODE_KNOWN) || !p->command ||
	    !resp_memory(p->state, p->pass->blocks))
		return false;
	hole->arg_at = (uint32_t)resp_single_len(&p->args);
	p->retry = p->pass->count > 0;
	if (p->retry || !begin(p, hole, RESP_REPLY_COMPOSED, 1, 0) || p->retry)
		return p->retry;
	piece = piece_of(p);
	out = writer_of(piece->bytes + piece->len, hole->arg_at);
	resp_write_words(&out, &p->args, &p->state->memory->words);
	CHECK(!out.failed);
	piece->len = (uint32_t)(out.at - piece->bytes);
	p->state->memory->gather.bytes_left = 0;
	p->pass->consumed = p->at + hole->consumed;
	return true;
}

bool
resp_awaits_rest_of_text(const struct stream_state *state)
{
	const struct resp_memory *memory = resp_state_of(state)->memory;

	return memory && (memory->queue.text || memory->gather.piece.text);
}

/* --- ending ----------------------------------------------------------------------------------- */

/* Requests may refer to the gathered bytes, so those stay as the connection's text until the next pass. */
static void
end(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;

	if (p->state->mode & RESP_MODE_MULTI) {
		memory->queue.len = memory->gather.start;
	} else {
		memory->text = memory->gather.piece;
		memory->text_at = memory->text.len;
		memory->gather.piece = (struct resp_piece){ 0 };
	}
	memory->gather.verb = RESP_NONE;
	p->pass->settle = p->pass->more = true;
}

/* Reads the arguments that are whole, and returns their number. */
static uint32_t
read_gathered(struct resp_parse *p)
{
	const struct view text = gathered(p);
	struct resp_hole hole = { 0 };
	uint32_t at = 0;

	if (!p->state->memory->gather.is_item)
		return resp_read(text, NULL, &p->args, &hole) == RESP_WHOLE ? p->args.count : hole.arg;
	p->args = (struct resp_args){ .text = text, .count = 2 };
	while (p->args.held < 2 &&
	    resp_read_bulk(text, &at, p->args.held, RESP_FROM_TEXT, &p->args, &hole) == RESP_WHOLE)
		;
	return p->args.held;
}

/* `left` bytes of the argument at hand, with its line end, are still to come. */
static void
refuse(struct resp_parse *p, enum resp_reply_code code, uint32_t left)
{
	const struct resp_gather gather = p->state->memory->gather;
	const struct resp_hole hole = { .error = (uint16_t)code, .arg = read_gathered(p), .skip_bytes = left,
		.arg_len = left > LINE_END_LEN ? left - LINE_END_LEN : 0, .skip_args = gather.args_left };

	end(p);
	p->at = p->pass->consumed;
	if (gather.is_item) {
		resp_long_refuse_item(p, &hole);
	} else if (!resp_long_refuse_gathered(p, &hole)) {
		p->command = NULL;
		resp_stop_refused(p, &hole);
	}
}

static void
finish(struct resp_parse *p)
{
	const bool is_item = p->state->memory->gather.is_item;

	read_gathered(p);
	if (!is_item && p->pass->facts->meter.pause != PAUSE_NONE && resp_must_pause(p)) {
		p->pass->is_held = p->pass->more = true;
		return;
	}
	end(p);
	if (is_item) {
		resp_long_take_item(p);
		return;
	}
	p->is_gathered = true;
	p->text_at = p->state->mode & RESP_MODE_MULTI ? 0 : RESP_IN_TEXT;
	resp_run_command(p);
	CHECK(!p->retry);
}

/* --- arguments -------------------------------------------------------------------------------- */

/* These two return false if the pass ends. */
static bool
take_length(struct resp_parse *p, struct resp_gather *gather)
{
	struct resp_hole hole = { 0 };
	uint32_t at = p->pass->consumed;
	const enum resp_found found = resp_read_length(p->pass->input, &at, RESP_FROM_TEXT, &hole);
	const uint32_t line_len = at - p->pass->consumed;
	enum resp_reply_code refusal;

	if (found != RESP_WHOLE) {
		if (found == RESP_BROKEN)
			resp_stop_broken(p, &hole);
		return false;
	}
	refusal = judge_length(p, (uint64_t)piece_of(p)->len + line_len, hole.arg_len, view_of(NULL, 0));
	if (refusal == RESP_REPLY_COMPOSED)
		refusal = make_room(p, line_len + LINE_END_LEN);
	if (p->retry)
		return false;
	gather->args_left--;
	if (refusal != RESP_REPLY_COMPOSED) {
		p->pass->consumed = at;
		refuse(p, refusal, hole.arg_len + LINE_END_LEN);
		return false;
	}
	take_input(p, line_len);
	gather->bytes_left = hole.arg_len + LINE_END_LEN;
	return true;
}

/* The line end has room in advance, so no refusal falls within it. */
static bool
take_bytes(struct resp_parse *p, struct resp_gather *gather)
{
	struct stream_pass *pass = p->pass;
	struct resp_piece *piece = piece_of(p);
	const uint32_t unread = pass->input.len - pass->consumed;
	const uint32_t most = unread > 0 ? unread : long_text_room(piece->len);
	const uint32_t len = gather->bytes_left < most ? gather->bytes_left : most, rest = gather->bytes_left - len;
	enum resp_reply_code refusal;

	if (unread == 0 && len < ROOM_MIN)
		return false;
	refusal = make_room(p, len + (rest <= LINE_END_LEN ? rest : 0));
	if (refusal != RESP_REPLY_COMPOSED) {
		if (!p->retry)
			refuse(p, refusal, gather->bytes_left);
		return false;
	}
	gather->bytes_left = rest;
	if (unread > 0) {
		take_input(p, len);
		return true;
	}
	pass->body = true;
	pass->body_room = piece->bytes + piece->len;
	pass->body_len = len;
	piece->len += len;
	return false;
}

void
resp_gather(struct resp_parse *p)
{
	struct resp_gather *gather = &p->state->memory->gather;

	p->command = resp_command(gather->verb);
	p->retry = false;
	p->text_at = 0;
	while (gather->bytes_left > 0 || gather->args_left > 0)
		if (!(gather->bytes_left > 0 ? take_bytes : take_length)(p, gather)) {
			p->pass->more |= p->retry;
			return;
		}
	finish(p);
}
