#include "serve/redis/run/call.h"

#include "serve/floats.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/direct.h"
#include "serve/redis/run/limits.h"
#include "store/queues.h"

enum { NAMED_LEN_MAX = 512 };

void
call_fail(struct call *call, const char *error)
{
	if (!call_has_failed(call))
		call->error = error;
	workspace_fail(&call->space, FAULT_CALLER);
}

void
call_fail_naming(struct call *call, const char *error, struct view first, struct view second)
{
	char *text = workspace_take(&call->space, (uint32_t)strlen(error) + 2 * NAMED_LEN_MAX + 1, 1), *at = text;

	for (; text && *error; error++) {
		if (*error != '%') {
			*at++ = *error;
			continue;
		}
		for (uint32_t i = 0; i < first.len && i < NAMED_LEN_MAX && first.data[i] != 0; i++)
			*at++ = (char)(first.data[i] == '\r' || first.data[i] == '\n' ? ' ' : first.data[i]);
		first = second;
		second.len = 0;
	}
	if (text) {
		*at = 0;
		call_fail(call, text);
	}
}

void
call_refuse(struct call *call, enum resp_reply_code code)
{
	const char *error = resp_reply_text(code);

	if (!call_has_failed(call) && !call->direct && limits_end_at_refusal(call->attempt, code))
		call_abort(call, OP_STATUS_OVER_LIMIT);
	else if (error[0] == '%')
		call_fail_naming(call, error + 1, view_text(resp_command(call->verb)->name), view_of(NULL, 0));
	else
		call_fail(call, error);
}

void
call_abort(struct call *call, enum op_status status)
{
	call->status = status;
	workspace_fail(&call->space, FAULT_CALLER);
}

/* --- arguments -------------------------------------------------------------------------------- */

static struct view
argument(const struct call *call, uint32_t arg)
{
	CHECK(arg < call->count);
	return call->args[arg];
}

bool
call_is(const struct call *call, uint32_t arg, const char *word)
{
	return arg < call->count && resp_is(call->args[arg], word);
}

int64_t
call_at_least(struct call *call, uint32_t arg, int64_t least, const char *error)
{
	int64_t number;

	if (resp_number(argument(call, arg), &number) && number >= least)
		return number;
	call_fail(call, error);
	return least;
}

int64_t
call_integer(struct call *call, uint32_t arg)
{
	int64_t number = call_at_least(call, arg, INT64_MIN, resp_reply_text(RESP_REPLY_NOT_INTEGER));

	return call_has_failed(call) ? 0 : number;
}

int64_t
call_count(struct call *call, uint32_t arg)
{
	return call_at_least(call, arg, 0, "-ERR value is out of range, must be positive");
}

double
call_score(struct call *call, uint32_t arg, const char *error)
{
	struct view text = argument(call, arg);
	double score;

	if (workspace_charge(&call->space, (uint64_t)score_work(text)) && score_parse(text, &score))
		return score;
	call_fail(call, error ? error : resp_reply_text(RESP_REPLY_NOT_FLOAT));
	return 0;
}

/* --- keys ------------------------------------------------------------------------------------- */

/* The key that an argument names in a database. */
static struct view
key_at(struct call *call, uint32_t arg, uint8_t database)
{
	const struct view name = argument(call, arg);
	uint8_t *room;

	if (call->direct) /* it has only that key */
		return call->attempt->request->key;
	if (!resp_is_key(name))
		call_refuse(call, resp_key_error(name));
	if (!key_needs_prefix(database, name) || call_has_failed(call))
		return name;
	room = workspace_take(&call->space, DATABASE_PREFIX_LEN + name.len, 1);
	return room ? key_in_database(room, database, name) : name;
}

/* Returns false after a failure. */
static ON_WORKER bool
execute(struct call *call, struct request *request, enum keyspace_event event, struct response *response)
{
	struct keyspace *keyspace = &call->attempt->serve->keyspace;

	if (call_has_failed(call))
		return false;
	CHECK(!call->direct);
	request->verb = (uint16_t)call->verb;
	keyspace->named = event;
	call->attempt->kept = (uint32_t)(call->space.region.at - call->attempt->workspace);
	call->status = attempt_request(call->attempt, request, response);
	call->attempt->kept = 0;
	keyspace->named = KEY_EVENT_NONE;
	if (call->status != OP_STATUS_OK)
		workspace_fail(&call->space, FAULT_CALLER);
	return call->status == OP_STATUS_OK;
}

static ON_WORKER void
find(struct call *call, struct view key, struct found *found)
{
	const struct item *item = call->direct ? call->direct->found : NULL;

	if (!call->direct && !call_has_failed(call) &&
	    (call->status = attempt_find(call->attempt, key, &item)) != OP_STATUS_OK)
		workspace_fail(&call->space, FAULT_CALLER);
	if (item && (found->is_paged = call->direct ? call->direct->has_pages : item_is_head(item)))
		found->head = storage_head(&call->space, key, item_value(item));
	if (!item || call_has_failed(call) ||
	    (found->is_paged && tree_is_spent(&found->head, call->space.source->date_ms))) {
		*found = (struct found){ .value = view_text("") };
		return;
	}
	found->exists = true;
	found->client_flags = item_client_flags(item);
	found->expiry_ms = item_expiry_ms(item);
	found->version = item->version;
	found->value = item_value(item);
	found->type = found->is_paged ? type_of_flags(found->client_flags) : type_of(found->client_flags, found->value);
}

static void
require_type(struct call *call, struct found *found, enum value_type type)
{
	if (!found->exists || found->type == type)
		return;
	call_refuse(call, RESP_REPLY_WRONG_TYPE);
	*found = (struct found){ .value = view_text("") };
}

/* Few commands draw numbers, so the first draw pays for the seed. */
struct prng *
call_random(struct call *call)
{
	if (call->random.state == 0)
		call->random.state = prng_first(attempt_draw_seed(call->attempt));
	return &call->random;
}

struct found
call_find_in(struct call *call, uint8_t database, uint32_t arg)
{
	struct found found = { 0 };

	find(call, key_at(call, arg, database), &found);
	return found;
}

struct found
call_find(struct call *call, uint32_t arg)
{
	return call_find_in(call, call->database, arg);
}

/* Many keys would fill the workspace, so the key is not taken from there. */
struct found
call_find_named(struct call *call, struct view name)
{
	struct found found = { .value = view_text("") };
	uint8_t room[STORED_KEY_LEN_MAX];

	if (resp_is_key(name))
		find(call, key_in_database(room, call->database, name), &found);
	return found;
}

struct found
call_find_typed(struct call *call, uint32_t arg, enum value_type type)
{
	struct found found = call_find(call, arg);

	require_type(call, &found, type);
	return found;
}

/* As in call_find_named(), the key is not taken from the workspace. */
void
call_mark_queue(struct call *call, uint32_t arg)
{
	const struct serve *serve = call->attempt->serve;
	const struct view name = argument(call, arg);
	uint8_t room[STORED_KEY_LEN_MAX];

	if (resp_is_key(name))
		shard_mark_queue(serve->shard,
		    store_digest(serve->config.store, key_in_database(room, call->database, name)));
}

enum op_status
call_write_in(struct call *call, uint8_t database, uint32_t arg, struct request request)
{
	struct response response;

	request.key = key_at(call, arg, database);
	return execute(call, &request, call->event, &response) ? response.status : OP_STATUS_BAD_REQUEST;
}

bool
call_execute(struct call *call, uint32_t arg, struct request *request, struct response *response)
{
	request->key = key_at(call, arg, call->database);
	return execute(call, request, call->event, response);
}

enum op_status
call_write(struct call *call, uint32_t arg, struct request request)
{
	return call_write_in(call, call->database, arg, request);
}

enum op_status
call_write_paged(struct call *call, uint8_t database, uint32_t arg, struct paged *paged, struct request request)
{
	uint8_t head[TREE_HEAD_LEN_MAX];

	if (call_has_failed(call))
		return OP_STATUS_BAD_REQUEST;
	request.value = storage_write(paged, key_at(call, arg, database), head);
	return call_write_in(call, database, arg, request);
}

/* --- strings ---------------------------------------------------------------------------------- */

struct string
call_string(struct call *call, const struct found *found)
{
	return found->is_paged ? string_of_head(&call->space, &found->head) :
	    string_of_value(&call->space, found->value);
}

uint32_t
call_string_flags(struct call *call, uint32_t arg)
{
	const uint64_t flags = (uint64_t)call_count(call, arg);

	if (flags > UINT32_MAX || !string_may_have_flags((uint32_t)flags))
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (!call->space.source->has_level_11)
		call_fail(call, "-ERR below feature level 11, a string of more than 1 MiB cannot have memcached flags");
	return (uint32_t)flags;
}

void
call_prepare_string(struct call *call, uint32_t arg, struct string *string, uint32_t len, uint32_t bytes)
{
	string_prepare(string, key_at(call, arg, call->database), len, bytes);
}

enum op_status
call_write_string(struct call *call, uint8_t database, uint32_t arg, const struct string *string,
    struct request request)
{
	uint8_t head[TREE_HEAD_LEN_MAX];

	request.value = tree_head_write(head, &string->head);
	request.client_flags = STRING_HEAD_FLAGS;
	return call_write_in(call, database, arg, request);
}

enum op_status
call_copy_string(struct call *call, uint8_t database, uint32_t arg, const struct string *from, struct request request)
{
	const struct string copy = string_copy(from, key_at(call, arg, database));

	return call_write_string(call, database, arg, &copy, request);
}

/* --- collections ------------------------------------------------------------------------------ */

/* Without `key`, the collection is never stored. */
static struct collection *
open_found(struct call *call, const struct view *key, enum value_type type, const struct found *found, bool counts)
{
	struct opened *opened = workspace_take(&call->space, 1, sizeof *opened);

	if (!opened) {
		call->attempt->nothing = collection_open(&call->space, type, view_of(NULL, 0));
		return &call->attempt->nothing;
	}
	if (found->is_paged)
		collection_init_paged(&opened->collection, &call->space, type, &found->head);
	else
		collection_init(&opened->collection, &call->space, type, found->value, counts);
	opened->collection.is_temporary = !key;
	if (key) {
		opened->key = *key;
		opened->expiry_ms = call->new_expiry_ms != 0 ? call->new_expiry_ms : found->expiry_ms;
		opened->len = found->is_paged ? 0 : found->value.len;
		opened->type = type;
		opened->event = call->event;
		opened->next_event = KEY_EVENT_NONE;
		opened->replaces = false;
		opened->next = NULL;
		*(call->opened ? &call->last_opened->next : &call->opened) = opened;
		call->last_opened = opened;
	}
	return &opened->collection;
}

static ON_WORKER struct collection *
open_key(struct call *call, uint32_t arg, enum value_type type, bool counts)
{
	const struct view key = key_at(call, arg, call->database);
	struct found found;

	find(call, key, &found);
	require_type(call, &found, type);
	return open_found(call, &key, type, &found, counts);
}

struct collection *
call_open(struct call *call, uint32_t arg, enum value_type type)
{
	return open_key(call, arg, type, true);
}

struct collection *
call_open_members(struct call *call, uint32_t arg, enum value_type type)
{
	return open_key(call, arg, type, false);
}

struct collection *
call_open_any(struct call *call, uint32_t arg, uint32_t traits)
{
	struct found found = call_find(call, arg);
	const enum value_type type = (type_facts(found.type)->traits & traits) == traits ? found.type : TYPE_SORTED_SET;

	require_type(call, &found, type);
	return open_found(call, NULL, type, &found, true);
}

struct collection *
call_open_found(struct call *call, const struct found *found)
{
	return open_found(call, NULL, found->type, found, false);
}

struct collection *
call_replace(struct call *call, uint32_t arg, enum value_type type)
{
	struct view key = key_at(call, arg, call->database);
	struct collection *collection = open_found(call, &key, type, &(struct found){ 0 }, true);

	collection->has_changed = true;
	if (collection != &call->attempt->nothing)
		call->last_opened->replaces = true;
	return collection;
}

void
call_add_event(struct call *call, enum keyspace_event event)
{
	if (!call_has_failed(call))
		call->last_opened->next_event = event;
}

void
call_set_event(struct call *call, enum keyspace_event event)
{
	if (!call_has_failed(call))
		call->last_opened->event = event;
}

struct collection *
call_temporary(struct call *call, enum value_type type)
{
	return open_found(call, NULL, type, &(struct found){ 0 }, true);
}

void
call_store(struct call *call)
{
	for (struct opened *opened = call->opened; opened; opened = opened->next) {
		struct collection *collection = &opened->collection;
		const int64_t work = collection->has_changed ? 2 * (int64_t)collection->value.len : 0;

		/* The merge and the store each pay for the value. If only the first could, it would be wasted. */
		if (work > call->space.allowance->left)
			workspace_charge(&call->space, (uint64_t)work);
		collection_apply(collection);
	}
	for (const struct opened *opened = call->opened; opened; opened = opened->next) {
		struct request request = { .op = OP_DELETE, .key = opened->key };
		/* An empty result is only a deletion, but a removal is reported before the deletion that it causes. */
		const enum keyspace_event event =
		    opened->replaces && opened->collection.count == 0 ? KEY_EVENT_NONE : opened->event;
		struct response response;
		uint8_t head[TREE_HEAD_LEN_MAX];
		struct view value;

		if (!opened->collection.has_changed || call_has_failed(call))
			continue;
		value = opened->collection.paged ? storage_write(opened->collection.paged, opened->key, head) :
		    opened->collection.value;
		if (opened->collection.count > 0) {
			request.op = OP_SET;
			request.value = value;
			request.client_flags = (opened->collection.paged ? type_head_flags : type_flags)(opened->type);
			request.expiry_ms = opened->expiry_ms;
		}
		/*
		 * A hash has paid for its rewrite when it was opened, like a string that APPEND rewrites. Work that has
		 * run out must stay below zero: that sign makes the step wait for its turn.
		 */
		if (type_has(opened->type, TRAIT_VALUES) && !call_has_failed(call))
			call->space.allowance->left += WORK_PER_REQUEST + (int64_t)(request.value.len < opened->len ?
			    request.value.len : opened->len);
		/* A write may fail only by aborting the step, because an earlier one cannot be undone otherwise. */
		if (execute(call, &request, event, &response) && response.status == OP_STATUS_TOO_LARGE)
			call_abort(call, OP_STATUS_OVER_LIMIT);
		if (opened->next_event != KEY_EVENT_NONE && !call_has_failed(call))
			keyspace_add(call->attempt->serve, opened->next_event, opened->key);
	}
}
