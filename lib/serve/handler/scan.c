/* scan.c - SSCAN and ZSCAN. They return all matches in one call, as Redis does for small collections. */
#include "serve/handler/reply.h"

enum { WORK_PER_MATCH_STEP = 4 };

static bool
matches(struct call *call, const struct resp_scan *scan, struct glob_effort *effort, struct view member)
{
	uint64_t steps = effort->steps;
	bool is_match = !scan->has_pattern || view_equal(scan->pattern, view_text("*")) ||
	    glob_matches(scan->pattern, member, false, effort);

	workspace_charge(&call->space, (effort->steps - steps) * WORK_PER_MATCH_STEP + member.len);
	if (effort->too_much)
		call_refuse(call, RESP_REPLY_PATTERN_TOO_SLOW);
	return is_match;
}

/* Redis checks the cursor first, then the key, and the options only if the key exists. */
void
handle_scan(struct call *call)
{
	const bool has_scores = call->verb == RESP_ZSCAN;
	struct resp_scan scan;
	enum resp_reply_code refusal = resp_scan_options(call->parsed, 2, &scan);
	struct glob_effort effort = { 0 };
	struct collection *collection;
	struct collection_iterator all;
	struct element *found;
	uint32_t count = 0;

	if (refusal == RESP_REPLY_BAD_CURSOR)
		call_refuse(call, refusal);
	collection = call_open(call, 1, has_scores ? TYPE_SORTED_SET : TYPE_SET);
	if (collection->count > 0 && (refusal != RESP_REPLY_COMPOSED || scan.no_values))
		call_refuse(call, scan.no_values ? RESP_REPLY_SYNTAX : refusal);
	found = workspace_take(&call->space, collection->count, sizeof *found);
	for (all = collection_iterate_all(collection); found && collection_next(&all, &found[count]);)
		count += matches(call, &scan, &effort, found[count].member);
	reply_array(call, 2);
	reply_bulk(call, view_text("0"));
	reply_elements_head(call, count, has_scores ? FORM_FLAT : FORM_MEMBERS);
	for (uint32_t i = 0; i < count && !call_has_failed(call); i++) {
		reply_bulk(call, found[i].member);
		if (has_scores)
			reply_score_text(call, found[i].score);
	}
}
