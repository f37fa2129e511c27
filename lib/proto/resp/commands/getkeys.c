/* getkeys.c - COMMAND GETKEYS and GETKEYSANDFLAGS. A key's flags follow from the rights that it needs. */
#include "proto/resp/access/needs.h"
#include "proto/resp/keys.h"

enum { SKIPPED = 2 }; /* the arguments before the command that is described */

/* What a write does to the data of a key. */
static const char *
name_change(const struct resp_command *command, bool is_first)
{
	if (command->flags & RESP_FLAG_MOVES)
		return is_first ? "delete" : command->verb == RESP_RENAME ? "update" : "insert";
	switch (command->verb) {
	case RESP_APPEND: case RESP_SETNX: case RESP_MSETNX: case RESP_HSETNX: case RESP_SADD: case RESP_LINSERT:
	case RESP_LPUSH: case RESP_LPUSHX: case RESP_RPUSH: case RESP_RPUSHX: case RESP_PFADD: case RESP_PFMERGE:
	case RESP_XGROUP_CREATE: case RESP_XGROUP_CREATECONSUMER:
		return "insert";
	case RESP_DEL: case RESP_UNLINK: case RESP_DELEX: case RESP_DELIFEQ: case RESP_GETDEL: case RESP_HDEL:
	case RESP_HGETDEL: case RESP_LPOP: case RESP_RPOP: case RESP_LMPOP: case RESP_LREM: case RESP_LTRIM:
	case RESP_SPOP: case RESP_SREM: case RESP_ZMPOP: case RESP_ZPOPMAX: case RESP_ZPOPMIN: case RESP_ZREM:
	case RESP_ZREMRANGEBYLEX: case RESP_ZREMRANGEBYRANK: case RESP_ZREMRANGEBYSCORE: case RESP_XAUTOCLAIM:
	case RESP_XDEL: case RESP_XTRIM: case RESP_XGROUP_DELCONSUMER: case RESP_XGROUP_DESTROY:
		return "delete";
	default:
		return command->flags & RESP_FLAG_BLOCKING ? "delete" : "update";
	}
}

/* Whether a write that returns no data removes the key, overwrites it, or changes what it has. */
static const char *
name_blind_write(const struct resp_command *command, const struct resp_args *args)
{
	switch (command->verb) {
	case RESP_DEL: case RESP_UNLINK:
		return "RM";
	case RESP_DELEX:
		return args->count == SKIPPED + 2 ? "RM" : "RW";
	case RESP_SET: case RESP_SETEX: case RESP_PSETEX: case RESP_SETNX: case RESP_MSET: case RESP_MSETEX:
	case RESP_MSETNX: case RESP_COPY: case RESP_RENAME: case RESP_RENAMENX: case RESP_RESTORE:
	case RESP_RESTORE_ASKING:
		return "OW";
	default:
		return command->flags & (RESP_FLAG_STORES | RESP_FLAG_STORE_OPTION) ? "OW" : "RW";
	}
}

static void
put_key_with_flags(struct resp_compose *c, const struct resp_command *command, const struct resp_args *args,
    struct view key, bool is_first)
{
	const enum acl_access access = resp_key_access(command, args, SKIPPED, is_first);
	const bool reads = access & ACL_READ, writes = access & ACL_WRITE;

	resp_array(&c->out, 2);
	resp_bulk(&c->out, key);
	resp_set(c, 1u + reads + writes);
	resp_simple(&c->out, !writes ? "RO" : reads ? "RW" : name_blind_write(command, args));
	if (reads)
		resp_simple(&c->out, "access");
	if (writes)
		resp_simple(&c->out, name_change(command, is_first));
}

static enum resp_reply_code
find_refusal(const struct resp_command *command, const struct resp_args *args)
{
	if (!command)
		return RESP_REPLY_BAD_COMMAND;
	if (!resp_has_keys(command))
		return RESP_REPLY_NO_KEYS;
	return resp_command_arity(command, args->count - SKIPPED) ? RESP_REPLY_COMPOSED : RESP_REPLY_BAD_ARGUMENTS;
}

void
resp_compose_command_getkeys(struct resp_compose *c, const struct resp_run *run)
{
	const struct resp_command *command, *container;
	enum resp_reply_code refusal;
	struct resp_key_places places;
	struct resp_args args;
	struct resp_walk walk;
	uint32_t count = 0;
	struct view arg;

	resp_args_of(c, run, &args);
	command = resp_command_find(args.at + SKIPPED, args.held - SKIPPED, &container);
	refusal = find_refusal(command, &args);
	if (refusal != RESP_REPLY_COMPOSED) {
		resp_reply(c, refusal);
		return;
	}
	places = resp_key_places(command, &args, SKIPPED);
	for (uint32_t i = places.first; i < places.end; i += places.step)
		count += i != places.numkeys;
	if (count == 0) {
		resp_reply(c, command->flags & RESP_FLAG_SCRIPT ? RESP_REPLY_EMPTY : RESP_REPLY_BAD_KEY_COUNT);
		return;
	}
	resp_array(&c->out, count);
	walk = resp_walk_from(&args, SKIPPED);
	for (uint32_t i = 0; i < places.end && resp_walk_next(&walk, &arg); i++) {
		if (i < places.first || i == places.numkeys || (i - places.first) % places.step != 0)
			continue;
		if (run->command->verb == RESP_COMMAND_GETKEYS)
			resp_bulk(&c->out, arg);
		else
			put_key_with_flags(c, command, &args, arg, i == places.first);
	}
}
