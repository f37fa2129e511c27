#include "proto/resp/database.h"

#include "proto/resp/keys.h"

enum { KEPT_KEYS_SIZE = 1024 }; /* a piece up to this size stays with its connection */

/* --- SELECT ----------------------------------------------------------------------------------- */

enum resp_reply_code
resp_database_of(const struct database_rules *rules, int64_t number, uint8_t *database)
{
	if (number < INT32_MIN || number > INT32_MAX)
		return RESP_REPLY_NOT_INT32;
	if (number == rules->alias)
		number = 0;
	if (number < 0 || number >= DATABASE_COUNT)
		return RESP_REPLY_BAD_DB;
	*database = (uint8_t)number;
	return RESP_REPLY_OK;
}

enum resp_reply_code
resp_select(const struct database_rules *rules, struct view argument, uint8_t *database)
{
	int64_t number;

	if (!resp_number(argument, &number))
		return RESP_REPLY_NOT_INTEGER;
	return resp_database_of(rules, number, database);
}

void
resp_parse_select(struct resp_parse *p)
{
	resp_refuse(p, resp_select(&p->pass->facts->databases, p->args.at[1], &p->state->database));
}

uint8_t
resp_database_after(const struct database_rules *rules, struct view commands, uint8_t database)
{
	struct resp_args args;
	struct resp_hole hole;

	for (; resp_read(commands, NULL, &args, &hole) == RESP_WHOLE;
	    commands = view_after(commands, args.text.len))
		if (args.count == 2 && resp_is(args.at[0], "select"))
			resp_select(rules, args.at[1], &database);
	return database;
}

/* --- keys ------------------------------------------------------------------------------------- */

bool
resp_names_empty_key(const struct resp_command *command, const struct resp_args *args, bool is_whole)
{
	struct resp_keys keys;
	struct view key;

	if (!resp_has_keys(command))
		return false;
	if (!is_whole || resp_has_one_key(command))
		return command->first == 1 && args->held > 1 && args->at[1].len == 0;
	for (keys = resp_keys_of(command, args); resp_keys_next(&keys, &key);)
		if (key.len == 0)
			return true;
	return false;
}

void
resp_trim_keys(struct resp_memory *memory, struct blocks *blocks)
{
	if (memory && memory->keys.size > KEPT_KEYS_SIZE)
		resp_piece_give(&memory->keys, blocks);
}

/* The bytes of a request's key with its prefix; 0: it needs none. A SET has got it before its large value came. */
static inline uint32_t
room_for(const struct request *request)
{
	if (!key_needs_prefix(request->database, request->key) || key_is_reserved(request->key))
		return 0;
	return op_has_key(request->op) || (request->op == OP_KEYS && request->database != 0) ?
	    DATABASE_PREFIX_LEN + request->key.len : 0;
}

static inline uint8_t *
add_prefix(struct request *request, uint8_t *room)
{
	const uint32_t len = room_for(request);

	if (len > 0)
		request->key = key_in_database(room, request->database, request->key);
	return room + len;
}

/* Parsers have changed the connection's state for commands that now do not run, so it cannot go on. */
static void
refuse_pass(struct stream_pass *pass)
{
	pass->requests[0] = (struct request){ .op = OP_NONE, .local = RESP_REPLY_NO_BLOCK };
	pass->count = 1;
	pass->close = true;
	pass->more = pass->body = false;
	pass->wanted = 0;
}

void
resp_prefix_keys(struct stream_pass *pass)
{
	const bool has_body = pass->body && !pass->body_room;
	uint32_t len = has_body ? room_for(&pass->body_request) : 0;
	struct resp_memory *memory;
	uint8_t *room;

	for (uint32_t i = 0; i < pass->count; i++)
		len += room_for(&pass->requests[i]);
	if (len == 0)
		return;
	memory = resp_memory(resp_state(pass->state), pass->blocks);
	if (!memory || !resp_piece_reserve(&memory->keys, pass->blocks, len)) {
		refuse_pass(pass);
		return;
	}
	room = memory->keys.bytes;
	for (uint32_t i = 0; i < pass->count; i++)
		room = add_prefix(&pass->requests[i], room);
	if (has_body)
		add_prefix(&pass->body_request, room);
	pass->settle = true;
	if (memory->keys.size > KEPT_KEYS_SIZE && !pass->body && !pass->close) {
		pass->more = true; /* the next pass gives the piece back */
		pass->wanted = 0;
	}
}
