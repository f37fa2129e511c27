#include "serve/redis/pages/hash.h"

#include "serve/decimal.h"
#include "serve/write.h"

/* These return whether they have changed the hash. */

static bool
set_fields(struct paged *hash, const struct request *request, struct response *response)
{
	struct view rest = request->value;
	struct paged_element field = { 0 }, present;
	bool has_changed = false;

	while (hash->pages.space->fault == FAULT_NONE && hash_next(&rest, &field.element.member, &field.value)) {
		if ((request->flags & REQUEST_ADD) && paged_find(hash, field.element.member, &present))
			continue;
		response->number += paged_put(hash, &field);
		has_changed = true;
	}
	return has_changed;
}

static bool
delete_fields(struct paged *hash, const struct request *request, struct response *response)
{
	struct view rest = request->value, name;

	while (hash->pages.space->fault == FAULT_NONE && hash_next_string(&rest, &name))
		response->number += paged_remove(hash, name);
	return response->number > 0;
}

static bool
add_to_field(struct paged *hash, const struct request *request, struct response *response)
{
	char text[DECIMAL_LEN_MAX + 1];
	struct paged_element field;
	int64_t number = 0;

	if (paged_find(hash, request->value, &field) && !decimal_parse_signed(field.value, &number)) {
		respond(response, OP_STATUS_NOT_A_NUMBER);
	} else if (__builtin_add_overflow(number, (int64_t)request->delta, &number)) {
		respond(response, OP_STATUS_BAD_RANGE);
	} else {
		paged_put(hash, &(struct paged_element){ .element.member = request->value,
		    .value = view_of(text, decimal_compose_signed(number, text)) });
		response->number = (uint64_t)number;
	}
	return response->status == OP_STATUS_OK;
}

static ON_WORKER struct paged *
open_hash(struct workspace *space, const struct item *old)
{
	struct tree_head head;

	if (!old || !item_is_head(old))
		return paged_create(space, TYPE_HASH, old ? item_value(old) : view_of(NULL, 0));
	head = storage_head(space, item_key(old), item_value(old));
	return paged_open(space, TYPE_HASH, &head);
}

static ON_WORKER void
store_hash(struct attempt *attempt, const struct request *request, struct paged *hash, uint64_t expiry_ms,
    struct response *response)
{
	const struct now *now = attempt->storage.now;
	const uint64_t number = response->number;
	uint8_t room[TREE_HEAD_LEN];
	const struct view value = storage_write(hash, request->key, room);
	struct item *head = attempt_is_sound(attempt, hash->pages.space, response) ?
	    write_take(attempt->serve, now, request->key, value.len, response) : NULL;

	if (!head)
		return;
	item_set_client_flags(head, type_head_flags(TYPE_HASH));
	item_set_expiry_ms(head, expiry_ms);
	memcpy(item_value_room(head), value.data, value.len);
	write_publish(attempt->serve, now, head, request->digest, response);
	response->number = number;
}

void
paged_write_hash(struct attempt *attempt, const struct request *request, struct item *old, struct response *response)
{
	struct workspace space = attempt_workspace(attempt);
	struct paged *hash = open_hash(&space, old);
	bool has_changed;

	respond(response, OP_STATUS_OK);
	has_changed = hash && (request->op == OP_HSET ? set_fields : request->op == OP_HDEL ? delete_fields :
	    add_to_field)(hash, request, response);
	if (!attempt_is_sound(attempt, &space, response) || !has_changed)
		return;
	if (paged_count(hash) == 0)
		shard_remove(attempt->serve->shard, old, request->digest);
	else
		store_hash(attempt, request, hash,
		    request->expiry_ms != 0 || !old ? request->expiry_ms : item_expiry_ms(old), response);
}
