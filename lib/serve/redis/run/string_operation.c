#include "serve/redis/run/string_operation.h"

#include "serve/redis/pages/string.h"

static bool
changes_part(const struct request *request)
{
	return request->op == OP_SETRANGE || request_extends_large_string(request);
}

static bool
makes_large(const struct request *request, const struct item *old)
{
	const uint64_t offset = request->op == OP_SETRANGE ? request->offset : old ? old->value_len : 0;

	if (!changes_part(request))
		return request->op == OP_SET && request->value.len > VALUE_LEN_MAX;
	if (old && item_is_string_head(old))
		return true;
	return offset + request->value.len > VALUE_LEN_MAX && (!old || serve_type_of(old) == TYPE_STRING);
}

bool
string_needs_pages(struct serve *serve, const struct now *now, const struct request *request)
{
	return makes_large(request,
	    changes_part(request) ? shard_find(serve->shard, now, request->key, request->digest) : NULL);
}

static ON_WORKER struct string
open_item(struct workspace *space, struct view key, const struct item *item)
{
	struct tree_head head;

	if (!item || !item_is_string_head(item))
		return string_of_value(space, item ? item_value(item) : view_of(NULL, 0));
	head = storage_head(space, key, item_value(item));
	return string_of_head(space, &head);
}

static ON_WORKER void
store_head(struct attempt *attempt, struct request set, const struct string *string, struct response *response)
{
	uint8_t room[TREE_HEAD_LEN_MAX];

	if (!attempt_is_sound(attempt, string->space, response))
		return;
	set.op = OP_SET;
	set.value = tree_head_write(room, &string->head);
	set.client_flags = STRING_HEAD_FLAGS;
	attempt_write(attempt, &set, response);
}

static bool
is_refused(const struct request *set, const struct item *old)
{
	if (!old && (set->flags & (REQUEST_REPLACE | REQUEST_CAS)))
		return true;
	if (!old)
		return request_extends_large_string(set) && !(set->options & REQUEST_CREATE_EMPTY);
	if ((set->flags & REQUEST_CAS) && !item_is_known_as(old, set->version)) /* see write_meta_set_stale() */
		return !(set->options & REQUEST_STALE) || set->version == 0 || set->version > item_cas(old);
	return (set->flags & REQUEST_ADD) || ((set->options & REQUEST_OLD) && serve_type_of(old) != TYPE_STRING);
}

static ON_WORKER void
set_whole(struct attempt *attempt, struct workspace *space, struct request set, struct response *response)
{
	struct string string = string_of_value(space, view_of(NULL, 0));

	if (set.value.len > STRING_LEN_MAX || !string_may_have_flags(set.client_flags) ||
	    (set.client_flags != 0 && !space->source->has_level_11)) {
		respond(response, OP_STATUS_TOO_LARGE);
		return;
	}
	string_prepare(&string, set.key, set.value.len, set.value.len);
	string_write(&string, 0, set.value);
	tree_set_string_flags(&string.head, set.client_flags);
	store_head(attempt, set, &string, response);
}

/* A short string has had the flags in its item. Earlier releases lose them when it grows. */
static uint32_t
flags_after_change(const struct string *string, const struct request *request, const struct item *old)
{
	const uint32_t flags = old ? item_client_flags(old) : request->client_flags;

	if (!string->flat)
		return string->head.string_flags;
	return string->space->source->has_level_11 && string_may_have_flags(flags) ? flags : 0;
}

/* A retry finds the length in `number`, which the deduplication table keeps. */
static ON_WORKER void
change_part(struct attempt *attempt, struct string string, struct request request, const struct item *old,
    struct response *response)
{
	struct keyspace *keyspace = &attempt->serve->keyspace;
	const enum keyspace_event named = keyspace->named;
	const bool extends = request.op != OP_SETRANGE;
	const uint32_t offset = extends ? string.len : request.offset;
	const uint32_t flags = flags_after_change(&string, &request, old);
	const uint64_t end = (uint64_t)offset + request.value.len;

	if (end > STRING_LEN_MAX || (extends && request.delta != 0 && end > request.delta)) {
		respond(response, OP_STATUS_TOO_LARGE);
		return;
	}
	if (request.op == OP_PREPEND) {
		string = string_prepend(&string, request.key, request.value);
	} else {
		string_prepare(&string, request.key, end > string.len ? (uint32_t)end : string.len, request.value.len);
		string_write(&string, offset, request.value);
	}
	tree_set_string_flags(&string.head, flags);
	if (named == KEY_EVENT_NONE)
		keyspace->named = extends ? KEY_EVENT_APPEND : KEY_EVENT_SETRANGE;
	request.options = REQUEST_KEEP_TTL | (request.options & REQUEST_NEW_CAS);
	store_head(attempt, request, &string, response);
	keyspace->named = named;
	if (response->status == OP_STATUS_OK)
		response->number = response->total_len = string.len;
}

/* The ordinary code finds the objection too, and needs no value for that. */
static ON_WORKER void
refuse(struct attempt *attempt, struct request request, struct response *response)
{
	request.value.len = 0;
	attempt_write(attempt, &request, response);
}

/* The ordinary code compares with the head. */
static ON_WORKER void
write_beside(struct attempt *attempt, const struct string *old, struct request request, const struct item *head,
    struct response *response)
{
	if ((request.options & REQUEST_COMPARE) && request.op != OP_SET)
		request.value = view_of(item_value(head).data, string_equals(old, request.value) ? head->value_len : 0);
	if (attempt_is_sound(attempt, old->space, response))
		attempt_write(attempt, &request, response);
}

bool
string_operation_write(struct attempt *attempt, const struct request *request, struct response *response)
{
	const bool uses_old =
	    changes_part(request) || request->op == OP_GAT || (request->options & (REQUEST_OLD | REQUEST_COMPARE));
	const struct item *old;
	struct workspace space;
	struct string string;

	if (!uses_old && request->value.len <= VALUE_LEN_MAX)
		return false;
	old = shard_find(attempt->serve->shard, attempt->now, request->key, request->digest);
	if (!makes_large(request, old) && !(old && item_is_string_head(old)))
		return false;
	space = attempt_workspace(attempt);
	string = open_item(&space, request->key, uses_old ? old : NULL);
	if (!attempt_is_sound(attempt, &space, response))
		return true;
	if (makes_large(request, old) && is_refused(request, old))
		refuse(attempt, *request, response);
	else if (changes_part(request))
		change_part(attempt, string, *request, old, response);
	else if (makes_large(request, old))
		set_whole(attempt, &space, *request, response);
	else
		write_beside(attempt, &string, *request, old, response);
	return true;
}
