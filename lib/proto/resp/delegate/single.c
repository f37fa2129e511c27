#include "proto/resp/delegate/single.h"

#include "base/check.h"
#include "proto/part.h"
#include "proto/resp/keys.h"

enum {
	SINGLES_PER_PASS = 16,
	JOINED_BYTES_MAX = 64 << 10, /* of the rewritten commands of one pass */
	HEAD_LEN_MAX = 16,           /* of an array or an argument, with the line end behind that */
	NAME_LEN_MAX = 24,
};

bool
resp_ends_with_single(const struct stream_pass *pass)
{
	return pass->count > 0 && pass->requests[pass->count - 1].local == RESP_REPLY_SINGLE;
}

static struct view
read_line(struct reader *in)
{
	const uint8_t *start = in->at;
	uint32_t len = 0;

	while (reader_u8(in) != '\r' && !in->failed)
		len++;
	reader_u8(in);
	return view_of(start, len);
}

static bool
may_be_followed(const struct resp_command *command)
{
	return command->verb != RESP_SCRIPT_LOAD && !(command->flags & RESP_FLAG_BLOCKING);
}

/* Only the name is looked at. If the command turns out to be malformed, it gets an error, which does no harm. */
bool
resp_single_follows(const struct stream_pass *pass, struct view text, uint32_t at)
{
	const uint32_t left = text.len - at, most = 2 * HEAD_LEN_MAX + NAME_LEN_MAX;
	struct reader in = reader_of(text.data + at, left < most ? left : most);
	const struct resp_command *command, *container;
	struct view name;

	if (!resp_ends_with_single(pass) || pass->count >= SINGLES_PER_PASS ||
	    !may_be_followed(resp_command(pass->requests[pass->count - 1].verb)) || reader_u8(&in) != '*')
		return false;
	read_line(&in);
	read_line(&in);
	name = read_line(&in);
	command = in.failed ? NULL : resp_command_find(&name, 1, &container);
	return command && !(command->flags & RESP_FLAG_BLOCKING) &&
	    ((command->flags & (RESP_FLAG_SCRIPT | RESP_FLAG_HANDLED)) || command->parse == resp_parse_expire);
}

uint64_t
resp_single_len(const struct resp_args *args)
{
	return (uint64_t)args->text.len + (args->is_inline ? args->count + 1 : 1) * HEAD_LEN_MAX;
}

/* The piece must not move under the pass's earlier commands. */
static bool
has_room(struct resp_parse *p, uint64_t len)
{
	const struct resp_memory *memory = p->state->memory;

	if (resp_ends_with_single(p->pass))
		p->retry = memory && memory->expanded.len > 0 && len > memory->expanded.size - memory->expanded.len;
	else if (p->replayed) /* a transaction that was not delegated must not count as one step */
		p->retry = p->pass->count > 0;
	else
		resp_delegation_has_room(p);
	return !p->retry;
}

/* The first command that needs the piece makes room for those that may follow it. */
static bool
reserve(struct resp_parse *p, uint64_t len)
{
	struct resp_memory *memory = resp_memory(p->state, p->pass->blocks);
	bool is_followed = p->replayed || p->at + p->args.text.len < p->pass->input.len;

	if (!memory)
		return false;
	p->pass->more = true; /* the next pass gives the piece back */
	if (memory->expanded.len > 0) {
		CHECK(resp_ends_with_single(p->pass));
		return true;
	}
	if (is_followed && len < JOINED_BYTES_MAX)
		len = len * SINGLES_PER_PASS < JOINED_BYTES_MAX ? len * SINGLES_PER_PASS : JOINED_BYTES_MAX;
	return resp_piece_reserve(&memory->expanded, p->pass->blocks, len);
}

bool
resp_single_admit(struct resp_parse *p, uint64_t len)
{
	if (!has_room(p, len))
		return false;
	if (len == 0 || reserve(p, len))
		return true;
	resp_refuse(p, RESP_REPLY_NO_BLOCK);
	return false;
}

void
resp_delegate_single(struct resp_parse *p, const struct resp_survey *survey, struct view text)
{
	struct resp_keys keys = resp_keys_of(p->command, &p->args);
	struct view key = view_of(NULL, 0);
	struct request *request;

	CHECK(survey->keys == 0 || resp_keys_next(&keys, &key));
	request = resp_delegate(p, survey, key, text);
	request->local = RESP_REPLY_SINGLE;
	request->handle |= PARTS_ALLOWED | (p->command->flags & RESP_FLAG_HANDLED ? PARTS_OF_ONE_COMMAND : 0);
	p->pass->settle = p->may_be_long = true;
}

void
resp_parse_nested_single(struct resp_parse *p)
{
	if (!resp_room(p, FRAME_OPS_MAX)) /* earlier replies are composed before this one is written */
		return;
	resp_request(p, OP_COMMAND)->value = p->args.text;
	p->stop = true;
}
