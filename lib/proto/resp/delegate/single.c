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

/* Reads of hashes come in deep pipelines. Their owner keeps a reply that exceeds its share out of the mail. */
static uint8_t
shares_of(const struct resp_command *command)
{
	return (command->flags & RESP_FLAG_BRIEF) || (command->type == TYPE_HASH && resp_reads_one_collection(command)) ?
	    SHARES_OF_BRIEF : SHARES_OF_OTHER;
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
	if (resp_reads_one_collection(p->command) && survey->keys == 1 && text.len <= VALUE_LEN_MAX)
		request->flags = REQUEST_AS_READ;
	p->reply_shares += shares_of(p->command);
	p->pass->settle = p->may_be_long = true;
	return request;
}

/* The text may come from another node. The caller refuses whatever is malformed. */
const struct resp_command *
resp_read_single(struct resp_args *args, const struct request *request, const struct delegation *delegation)
{
	const struct resp_command *command, *container;
	struct resp_hole hole;

	if (!delegation->is_one_command || delegation->watched.len > 0 ||
	    resp_read(delegation->commands, NULL, args, &hole) != RESP_WHOLE || args->is_inline ||
	    args->count == 0 || args->text.len != delegation->commands.len)
		return NULL;
	/* The verb does not travel between nodes. */
	command = request->verb < RESP_VERB_COUNT ? resp_command(request->verb) : NULL;
	if (!command || !resp_command_has_name(command, args->at[0]))
		command = resp_command_find(args->at, args->held, &container);
	return command && (command->flags & RESP_FLAG_HANDLED) && resp_command_arity(command, args->count) &&
	    args->longest <= VALUE_LEN_MAX ? command : NULL;
}
