#include "proto/resp/delegate/single.h"

/*
 * A pass has FRAME_OPS_MAX shares for the replies of its delegated commands. They bound the memory of long replies, and
 * let all short ones fit into one mail (MAIL_REPLY_MAX).
 */
enum { SHARES_OF_BRIEF = 1, SHARES_OF_OTHER = 4 };

enum {
	JOINED_COUNT = FRAME_OPS_MAX / SHARES_OF_OTHER,
	JOINED_BYTES_MAX = 64 << 10, /* of the rewritten commands of one pass */
	HEAD_LEN_MAX = 16,           /* of an array or an argument, with the line end behind that */
};

static uint8_t
shares_of(const struct resp_command *command)
{
	return command->flags & RESP_FLAG_BRIEF ? SHARES_OF_BRIEF : SHARES_OF_OTHER;
}

uint64_t
resp_single_len(const struct resp_args *args)
{
	return (uint64_t)args->text.len + (args->is_inline ? args->count + 1 : 1) * HEAD_LEN_MAX;
}

static bool
has_room(const struct resp_parse *p, uint64_t len)
{
	const struct resp_piece *piece = p->state->memory ? &p->state->memory->expanded : NULL;

	CHECK(!p->replayed || p->state->memory);
	/* The request names the version of its reply, which a queued HELLO changes only when it is composed. */
	for (uint32_t i = 0; p->replayed && p->state->memory->survey.splices && i < p->pass->count; i++)
		if (p->pass->requests[i].verb == RESP_HELLO)
			return false;
	/* The piece must not move under the pass's earlier commands. */
	if (piece && piece->len > 0 && len > piece->size - piece->len)
		return false;
	return p->reply_shares + shares_of(p->command) <= FRAME_OPS_MAX;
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
	if (memory->expanded.len > 0)
		return true;
	if (is_followed && len < JOINED_BYTES_MAX)
		len = len * JOINED_COUNT < JOINED_BYTES_MAX ? len * JOINED_COUNT : JOINED_BYTES_MAX;
	return resp_piece_demand(&memory->expanded, p->pass, len);
}

bool
resp_single_admit(struct resp_parse *p, uint64_t len)
{
	p->retry = !has_room(p, len);
	if (p->retry)
		return false;
	if (len == 0 || reserve(p, len))
		return true;
	resp_refuse(p, RESP_REPLY_NO_BLOCK);
	return false;
}

struct request *
resp_delegate_single(struct resp_parse *p, const struct resp_survey *survey, struct view key, struct view text)
{
	const uint32_t flags = p->command->flags;
	struct request *request = resp_delegate(p, survey, key,
	    (struct delegation){ .commands = text, .takes_parts = true,
	    .is_one_command = flags & RESP_FLAG_HANDLED,
	    .has_no_work_limit = flags & RESP_FLAG_HASH_WRITE });

	request->local = RESP_REPLY_SINGLE;
	p->reply_shares += shares_of(p->command);
	p->pass->settle = p->may_be_long = true;
	return request;
}

/* Reads need none of what resp_delegate() adds, and are too frequent to pay for it. */
struct request *
resp_delegate_read(struct resp_parse *p, struct view text)
{
	struct request *request = resp_request(p, OP_QUERY);

	request->key = p->args.at[1];
	request->local = RESP_REPLY_SINGLE;
	request->flags = REQUEST_AS_READ;
	delegation_store(request, &(struct delegation){ .commands = text, .key_count = 1,
	    .rules = p->pass->facts->databases, .resp3 = p->state->shown & RESP_SHOWN_3, .takes_parts = true,
	    .is_one_command = true });
	/* Reads of hashes come in deep pipelines. Their owner keeps a reply that exceeds its share out of the mail. */
	p->reply_shares += p->command->type == TYPE_HASH ? SHARES_OF_BRIEF : shares_of(p->command);
	p->pass->settle = p->may_be_long = true;
	return request;
}

/* This node's parser has read the text before, so nothing is checked. Returns false if it has many arguments. */
static inline bool
read_again(struct view text, struct resp_args *args)
{
	const uint32_t count = text.data[1] - '0';
	const uint8_t *at = text.data + 4;

	if (text.data[2] != '\r')
		return false;
	for (struct view *arg = args->at; arg < args->at + count; arg++) {
		uint32_t len = at[1] - '0';

		for (at += 2; *at != '\r'; at++)
			len = len * 10 + (*at - '0');
		arg->data = at + 2;
		arg->len = len;
		at += len + 4;
	}
	args->text = text;
	args->count = args->held = count;
	args->longest = 0;
	args->quoted = args->is_inline = false;
	return true;
}

/* The text may come from another node. The caller refuses whatever is malformed. */
static const struct resp_command * __attribute__((noinline))
read_checking(struct resp_args *args, const struct request *request)
{
	const struct delegation delegation = delegation_of(request);
	const struct resp_command *command, *container;
	struct resp_hole hole;

	if (!delegation.is_one_command || delegation.watched.len > 0 ||
	    resp_read(delegation.commands, NULL, args, &hole) != RESP_WHOLE || args->is_inline ||
	    args->count == 0 || args->text.len != delegation.commands.len)
		return NULL;
	command = resp_command_find(args->at, args->held, &container);
	return command && (command->flags & RESP_FLAG_HANDLED) && resp_command_arity(command, args->count) &&
	    args->longest <= VALUE_LEN_MAX ? command : NULL;
}

/* Neither `verb` nor `local` travels between nodes. A blocking command may have been rewritten. */
const struct resp_command *
resp_read_single(struct resp_args *args, const struct request *request)
{
	const struct resp_command *command =
	    request->local == RESP_REPLY_SINGLE && op_is_delegated(request->op) ? resp_command(request->verb) : NULL;

	if (command && (command->flags & (RESP_FLAG_HANDLED | RESP_FLAG_BLOCKING)) == RESP_FLAG_HANDLED &&
	    request->value.len <= VALUE_LEN_MAX && read_again(request->value, args))
		return command;
	return read_checking(args, request);
}
