#include "serve/redis/pages/read.h"

#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "proto/flat.h"
#include "serve/redis/pages/string.h"
#include "store/reap.h"

/* Returns false if the field does not fit. One with overflow pages never does. */
static bool
add_field(struct writer *out, struct paged *hash, const struct paged_element *field, uint32_t bytes_per_work)
{
	const struct element value = paged_content(TYPE_HASH, field);
	uint8_t *at;

	out->failed |= element_overflow(&value) || field->whole;
	at = writer_take(out, paged_element_len(TYPE_HASH, field));
	if (!at || !workspace_charge(hash->pages.space, field->value.len / bytes_per_work))
		return false;
	hash_put_string(hash_put_string(at, field->element.member), field->value);
	return true;
}

static void
add_named(struct writer *out, struct paged *hash, struct view name)
{
	struct paged_element field;

	if (paged_find(hash, name, &field))
		add_field(out, hash, &field, 1);
}

/* Returns the cursor of a scan. */
static uint32_t
add_wanted(struct writer *out, struct paged *hash, const struct request *request)
{
	struct view names = request->value, name;
	struct paged_element field;
	struct paged_scan scan;

	if (request->client_flags == FLAT_FIELD)
		add_named(out, hash, request->value);
	while (request->client_flags == FLAT_FIELDS && !out->failed && hash_next_string(&names, &name))
		add_named(out, hash, name);
	if (request->client_flags == FLAT_HASH || request->client_flags == FLAT_SHORT_HASH)
		for (paged_walk(&scan.walk, hash, 0); !out->failed && paged_next(&scan.walk, false, &field);)
			add_field(out, hash, &field, 4);
	if (request->client_flags != FLAT_SCAN)
		return 0;
	for (paged_scan(&scan, hash, request->handle, request->delta); paged_scan_next(&scan, &field);)
		if (!add_field(out, hash, &field, 1))
			break;
	return (uint32_t)scan.cursor;
}

/* Sets the response's value and offset. Returns false if it would be too large. */
static bool
make_flat(struct paged *paged, const struct request *request, struct response *response)
{
	const enum flat_wish wish = request->client_flags;
	struct writer out;
	uint8_t *room;

	if (wish < FLAT_FIELD) {
		if (!flatten_fits(paged->type, &paged->pages.head))
			return false;
		response->value = flatten_all(paged);
		return true;
	}
	if ((wish == FLAT_HASH || wish == FLAT_SHORT_HASH) && paged->pages.head.flat_len > VALUE_LEN_MAX)
		return false;
	out = workspace_writer(paged->pages.space, VALUE_LEN_MAX);
	room = out.at;
	response->offset = add_wanted(&out, paged, request);
	response->value = view_of(room, (uint32_t)(out.at - room));
	return !out.failed;
}

/* Within a transaction or a script the collection may still change, so there a handler lists a large hash. */
static bool
comes_in_parts(const struct attempt *attempt, const struct request *request, const struct tree_head *head)
{
	return attempt->request == request && (request->client_flags == FLAT_IN_PARTS ||
	    (request->client_flags == FLAT_HASH && !flatten_fits(TYPE_HASH, head) && head->overflows == 0));
}

/* The shard does not know the pages of a collection that the running step has created. */
uint64_t
paged_bytes(const struct serve *serve, const struct item *item)
{
	const struct tree_head head = item_head(item);
	const uint64_t bytes = shard_tree_bytes(serve->shard, &head.name);

	return item->value_len + (bytes > head.flat_len ? bytes : head.flat_len);
}

void
paged_read(struct attempt *attempt, const struct request *request, struct response *response)
{
	const enum value_type type = type_of_flags(response->client_flags);
	const enum flat_wish wish = request->client_flags;
	struct workspace space = attempt_workspace(attempt);
	const struct tree_head head = storage_head(&space, request->key, response->value);
	const uint64_t date_ms = wish >= FLAT_FIELD ? space.source->date_ms : 0;
	struct paged *paged = paged_open(&space, type, &head);
	bool fits = true;

	if (paged && wish >= FLAT_FIELD && type != TYPE_HASH)
		return;
	if (paged)
		field_expiry_hide(paged, date_ms);
	if (paged && wish == FLAT_COUNT) {
		response->offset = paged->hidden;
		attempt_is_sound(attempt, &space, response);
		return;
	}
	if (paged && space.fault == FAULT_NONE && comes_in_parts(attempt, request, &head)) {
		const uint32_t count = type == TYPE_STRING ? string_of_head(&space, &head).len : paged_count(paged);

		if (long_reply_begin_range(attempt,
		    &(struct long_range){ head, type, { 0, count }, .is_flat = true, .date_ms = date_ms,
		    .is_backup = wish == FLAT_IN_PARTS }))
			long_reply_write_part(attempt, request, response);
		else
			respond(response, OP_STATUS_BUSY_LONG_REPLIES);
		attempt->lacks_page = response->status == OP_STATUS_NOT_FOUND && attempt->allowance.left >= 0;
		return;
	}
	if (paged)
		fits = make_flat(paged, request, response);
	if (!fits && flat_reader_of(request) != FLAT_NO_READER) {
		attempt->needs_handler = attempt_is_sound(attempt, &space, response);
		return;
	}
	if (!attempt_is_sound(attempt, &space, response) || (!fits && wish == FLAT_OR_HEAD))
		return;
	if (!fits) {
		respond(response, OP_STATUS_TOO_LARGE);
		return;
	}
	response->value = attempt_keep(attempt, response->value);
	response->pins = NULL;
	response->total_len = response->value.len;
	response->client_flags = flatten_flags(type, &head, date_ms);
}
