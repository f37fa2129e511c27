#include "proto/resp/commands/rename_large.h"

#include <stdio.h>

#include "proto/part.h"
#include "proto/resp/delegate/delegation.h"
#include "proto/resp/writing.h"

enum {
	FRAMING_LEN = 192, /* of a command, without its key and payload */
	WATCHED_LEN_MAX = 12 + STORED_KEY_LEN_MAX,
	VERSION_LEN = sizeof(uint64_t),
};

static struct writer
writer_behind(const struct resp_piece *piece)
{
	return writer_of(piece->bytes + piece->len, piece->size - piece->len);
}

static void
delegate(struct resp_parse *p, enum op op, struct view key, struct delegation delegation)
{
	struct request *request = resp_request(p, op);

	request->key = key;
	delegation.key_count = 1;
	delegation.rules = p->pass->facts->databases;
	delegation.is_one_command = true;
	delegation_store(request, &delegation);
}

void
rename_ask_payload(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct resp_piece *made = &memory->made;
	struct request *request;
	struct writer out;

	if (memory->rename.parts_left > 0) {
		request = resp_key_request(p, OP_PART, p->args.at[1]);
		request->handle = memory->rename.handle;
		request->offset = memory->rename.parts_left;
		return;
	}
	out = writer_behind(made);
	writer_text(&out, "*2\r\n$4\r\nDUMP\r\n");
	resp_write_bulk(&out, p->args.at[1]);
	CHECK(!out.failed); /* see RENAME_ASKING_LEN */
	delegate(p, OP_QUERY, p->args.at[1], (struct delegation){ .takes_parts = true,
	    .commands = view_of(made->bytes + made->len, (uint32_t)(out.at - made->bytes) - made->len) });
}

/* The reply to DUMP is a bulk string, and so it is an argument of RESTORE as it comes. */
static enum resp_reply_code
begin_command(struct resp_compose *c, const struct resp_run *run, uint64_t expiry_ms, uint32_t string_flags)
{
	const struct stream_pass pass = { .facts = c->reply->facts, .blocks = c->reply->blocks };
	struct resp_memory *memory = c->state->memory;
	struct resp_hole hole = { 0 };
	struct resp_args args;
	struct writer out;
	char date[24];
	uint32_t at = 0;
	uint64_t size;

	if (view_begins_with(run->responses->value, view_text("$-1")))
		return RESP_REPLY_NO_SUCH_KEY;
	if (resp_read_length(run->responses->value, &at, RESP_FROM_TEXT, &hole) != RESP_WHOLE ||
	    hole.arg_len > PAYLOAD_LEN_MAX)
		return RESP_REPLY_RENAME_TOO_LARGE;
	resp_args_of(c, run, &args);
	size = (uint64_t)memory->made.len + FRAMING_LEN + args.at[2].len + hole.arg_len + WATCHED_LEN_MAX;
	if (size > pass.facts->text_len_max || !resp_piece_lengthen(&memory->made, &pass, size, false))
		return RESP_REPLY_TEXT_NO_MEMORY;
	snprintf(date, sizeof date, "%llu", expiry_ms == 0 ? 0ull : now_date_of(c->reply->now, expiry_ms));
	out = writer_behind(&memory->made);
	resp_write_head(&out, '*', string_flags != 0 ? 8 : 6);
	resp_write_bulk(&out, view_text("RESTORE"));
	resp_write_bulk(&out, args.at[2]);
	resp_write_bulk(&out, view_text(date));
	memory->rename.command_at = memory->made.len;
	memory->made.len = (uint32_t)(out.at - memory->made.bytes);
	return RESP_REPLY_COUNT;
}

static void
write_options(struct writer *out, uint32_t string_flags)
{
	char number[16];

	writer_text(out, "$7\r\nREPLACE\r\n$6\r\nABSTTL\r\n");
	if (string_flags == 0)
		return;
	snprintf(number, sizeof number, "%u", string_flags);
	resp_write_bulk(out, view_text("SLIPRING.FLAGS"));
	resp_write_bulk(out, view_text(number));
}

enum resp_reply_code
rename_take_payload(struct resp_compose *c, const struct resp_run *run, uint64_t expiry_ms, uint32_t string_flags)
{
	const struct response *response = run->responses;
	struct resp_memory *memory = c->state->memory;
	enum resp_reply_code error = RESP_REPLY_COUNT;
	struct writer out;

	if (response->status != OP_STATUS_OK) /* its owner has dropped the reply */
		return RESP_REPLY_NO_SUCH_KEY;
	if (memory->rename.command_at == 0)
		error = begin_command(c, run, expiry_ms, string_flags);
	if (error != RESP_REPLY_COUNT)
		return error;
	memory->rename.handle = response->number;
	memory->rename.parts_left = response->offset;
	out = writer_behind(&memory->made);
	writer_bytes(&out, response->value.data, response->value.len);
	if (!response_has_parts(response))
		write_options(&out, string_flags);
	memory->made.len = (uint32_t)(out.at - memory->made.bytes);
	return out.failed || writer_left(&out) < WATCHED_LEN_MAX ? RESP_REPLY_FAILED : RESP_REPLY_COUNT;
}

void
rename_ask_restore(struct resp_parse *p, const uint64_t *version)
{
	const struct resp_memory *memory = p->state->memory;
	const struct view made = view_of(memory->made.bytes, memory->made.len);
	struct writer out = writer_behind(&memory->made);
	uint8_t room[STORED_KEY_LEN_MAX];
	const struct view key = key_in_database(room, p->state->database, p->args.at[2]);

	if (version) {
		writer_le64(&out, *version);
		writer_le32(&out, key.len);
		writer_bytes(&out, key.data, key.len);
	}
	CHECK(!out.failed);
	delegate(p, OP_COMMAND, p->args.at[2], (struct delegation){ view_after(made, memory->rename.command_at),
	    view_of(made.data + made.len, (uint32_t)(out.at - made.data) - made.len), .takes_version = true });
}

struct response
rename_take_restore(const struct response *response)
{
	struct response stored = *response;

	if (response->status != OP_STATUS_OK)
		return stored;
	if (response->value.len <= VERSION_LEN) {
		stored.status = OP_STATUS_OUTCOME_UNKNOWN;
		return stored;
	}
	stored.value.len -= VERSION_LEN;
	stored.version = load_le64(stored.value.data + stored.value.len);
	if (stored.value.data[0] == '-')
		stored.status = OP_STATUS_BAD_REQUEST;
	return stored;
}
