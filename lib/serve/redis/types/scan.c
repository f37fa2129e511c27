/* scan.c - SSCAN, ZSCAN, HSCAN. Of a flat collection they return all matches in one call, as Redis does. */
#include "serve/decimal.h"
#include "serve/redis/run/reply.h"

enum { WORK_PER_MATCH_STEP = 4, FOUND_MAX = PAGED_SCAN_LEN / 2 /* twice the shortest members */ };

static bool
matches(struct call *call, const struct resp_scan *scan, struct glob_effort *effort, struct view member)
{
	uint64_t steps = effort->steps;
	bool is_match = !scan->has_pattern || glob_selects(scan->pattern, member, effort);

	workspace_charge(&call->space, (effort->steps - steps) * WORK_PER_MATCH_STEP + member.len);
	if (effort->too_much)
		call_refuse(call, RESP_REPLY_PATTERN_TOO_SLOW);
	return is_match;
}

struct matches {
	struct element *elements;
	uint32_t count;
	uint64_t cursor;
};

static struct matches
find_matches(struct call *call, struct collection *collection, const struct resp_scan *scan)
{
	const uint32_t most = collection->paged ? FOUND_MAX : collection->count;
	struct matches found = { .elements = workspace_take(&call->space, most, sizeof *found.elements) };
	struct collection_iterator all = collection_iterate_all(collection);
	struct glob_effort effort = { 0 };
	struct paged_element next;
	struct paged_scan pages;

	if (!collection->paged) {
		while (found.elements && collection_next(&all, &found.elements[found.count]))
			found.count += matches(call, scan, &effort, found.elements[found.count].member);
		return found;
	}
	for (paged_scan(&pages, collection->paged, scan->cursor, (uint64_t)scan->count);
	    found.elements && found.count < most && paged_scan_next(&pages, &next) &&
	    paged_load_member(collection->paged, &next);)
		if (matches(call, scan, &effort, next.element.member))
			found.elements[found.count++] = next.element;
	found.cursor = pages.cursor;
	return found;
}

static void
reply_cursor(struct call *call, uint64_t number)
{
	char cursor[DECIMAL_LEN_MAX];

	reply_array(call, 2);
	reply_bulk(call, view_of(cursor, decimal_compose(number, cursor)));
}

static ON_WORKER void
reply_found_fields(struct call *call, struct collection *hash, struct matches found, enum reply_form form)
{
	struct view *names = workspace_take(&call->space, found.count, sizeof *names);

	for (uint32_t i = 0; names && i < found.count; i++)
		names[i] = found.elements[i].member;
	reply_elements_head(call, found.count, form);
	reply_fields(call, hash, names, found.count, form);
}

/* Redis checks the cursor first, then the key, and the options only if the key exists. */
void
handle_scan(struct call *call)
{
	const bool has_scores = type_has(call->type, TRAIT_SCORES);
	struct resp_scan scan = call->scan ? *call->scan : (struct resp_scan){ 0 };
	enum resp_reply_code refusal = call->scan ? RESP_REPLY_COMPOSED : resp_scan_options(call->parsed, 2, &scan);
	struct collection *collection;
	struct matches found;

	if (refusal == RESP_REPLY_BAD_CURSOR)
		call_refuse(call, refusal);
	collection = call_open(call, 1, call->type);
	if (scan.no_values && call->type != TYPE_HASH)
		refusal = RESP_REPLY_SYNTAX;
	if (collection->count > 0 && refusal != RESP_REPLY_COMPOSED)
		call_refuse(call, refusal);
	found = find_matches(call, collection, &scan);
	reply_cursor(call, found.cursor);
	if (call->type == TYPE_HASH) {
		reply_found_fields(call, collection, found, scan.no_values ? FORM_MEMBERS : FORM_FLAT);
		return;
	}
	reply_elements_head(call, found.count, has_scores ? FORM_FLAT : FORM_MEMBERS);
	for (uint32_t i = 0; i < found.count && !call_has_failed(call); i++) {
		reply_bulk(call, found.elements[i].member);
		if (has_scores)
			reply_score_text(call, found.elements[i].score);
	}
}
