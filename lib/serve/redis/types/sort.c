/* sort.c - SORT and SORT_RO, on a list, a set or a sorted set. Texts are compared byte by byte. */
#include "collection/order.h"
#include "ring/slot.h"
#include "serve/floats.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

enum { WORK_PER_SORTED = 96 };

/* "front*back->field" names a key for each element, and a field of it. */
struct pattern {
	enum { PATTERN_NOTHING, PATTERN_ITSELF, PATTERN_KEY, PATTERN_FIELD } names;
	struct view front, back, field;
};

struct sort {
	struct pattern by, *gets;
	uint32_t get_count;
	uint32_t destination; /* its argument, or 0 */
	int64_t offset, limit;
	bool is_descending, is_alphabetic, keeps_order;
};

struct sorted {
	struct element text; /* first, for struct ordered; it decides among equal numbers */
	struct view member;
};

/* --- patterns --------------------------------------------------------------------------------- */

/* A hash tag in front of the star decides the slot of all keys. */
static bool
stays_in_scope(const struct call *call, struct view front)
{
	return serve_has_all_keys(call->attempt->serve) ||
	    (slot_hashed_part(front).len < front.len && slot_of_key(front) == slot_of_key(call->args[1]));
}

static struct pattern
parse_pattern(struct call *call, uint32_t arg, const char *option)
{
	const struct view text = call->args[arg];
	const uint8_t *star = workspace_charge(&call->space, text.len) ? memchr(text.data, '*', text.len) : NULL;
	const uint8_t *arrow;
	struct pattern pattern = { .names = PATTERN_KEY };

	if (!star)
		return (struct pattern){ .names = view_equal(text, view_text("#")) ? PATTERN_ITSELF : PATTERN_NOTHING };
	pattern.front = view_of(text.data, (uint32_t)(star - text.data));
	pattern.back = view_after(text, pattern.front.len + 1);
	arrow = memmem(pattern.back.data, pattern.back.len, "->", 2);
	if (arrow && arrow + 2 < text.data + text.len) {
		pattern.names = PATTERN_FIELD;
		pattern.field = view_after(text, (uint32_t)(arrow + 2 - text.data));
		pattern.back.len = (uint32_t)(arrow - pattern.back.data);
	}
	if (!stays_in_scope(call, pattern.front))
		call_fail_naming(call,
		    "-ERR % option of SORT denied: its keys may be in other slots; begin the pattern with "
		    "the hash tag of the sorted key, as in {user1}:weight:*, or use the setting writers: one",
		    view_text(option), view_text(""));
	return pattern;
}

/* The opened hash is given back, because there may be one for each element. Its bytes are in items, unless loaded. */
static ON_WORKER bool
read_field(struct call *call, const struct found *found, struct view name, struct view *value)
{
	const struct writer region = call->space.region;
	struct collection hash;
	struct element field = { 0 };
	bool exists;

	if (found->is_paged)
		collection_init_paged(&hash, &call->space, TYPE_HASH, &found->head);
	else
		collection_init(&hash, &call->space, TYPE_HASH, found->value, false);
	exists = collection_find_field(&hash, name, &field);
	*value = exists ? element_bytes(&field) : view_text("");
	if (!call_has_failed(call) && !element_overflow(&field))
		call->space.region = region;
	return exists;
}

static ON_WORKER bool
read_string(struct call *call, const struct found *found, struct view *value)
{
	const struct string string = call_string(call, found);
	uint8_t *copy = found->is_paged ? workspace_take(&call->space, string.len, 1) : NULL;

	if (copy)
		string_read(&string, 0, string.len, copy);
	*value = copy ? view_of(copy, string.len) : found->value;
	return !call_has_failed(call);
}

/* Returns false if the pattern names nothing for this member, or a key of another type. */
static ON_WORKER bool
look_up(struct call *call, const struct pattern *pattern, struct view member, struct view *value)
{
	uint8_t room[STORED_KEY_LEN_MAX];
	struct writer name = writer_of(room, sizeof room);
	struct found found;

	*value = member;
	if (pattern->names == PATTERN_NOTHING || pattern->names == PATTERN_ITSELF)
		return pattern->names == PATTERN_ITSELF;
	writer_bytes(&name, pattern->front.data, pattern->front.len);
	writer_bytes(&name, member.data, member.len);
	writer_bytes(&name, pattern->back.data, pattern->back.len);
	if (name.failed || !workspace_charge(&call->space, (uint64_t)(name.at - room)))
		return false;
	found = call_find_named(call, view_of(room, (uint32_t)(name.at - room)));
	if (!found.exists || found.type != (pattern->names == PATTERN_FIELD ? TYPE_HASH : TYPE_STRING))
		return false;
	return found.type == TYPE_HASH ? read_field(call, &found, pattern->field, value) :
	    read_string(call, &found, value);
}

/* --- the command ------------------------------------------------------------------------------ */

static struct sort
parse_sort(struct call *call)
{
	struct sort sort = { .by.names = PATTERN_ITSELF, .limit = -1,
		.gets = workspace_take(&call->space, call->count / 2, sizeof *sort.gets) };

	for (uint32_t arg = 2; sort.gets && arg < call->count && workspace_charge(&call->space, 16); arg++) {
		const uint32_t left = call->count - arg - 1;

		if (call_is(call, arg, "asc") || call_is(call, arg, "desc")) {
			sort.is_descending = call_is(call, arg, "desc");
		} else if (call_is(call, arg, "alpha")) {
			sort.is_alphabetic = true;
		} else if (left >= 2 && call_is(call, arg, "limit")) {
			sort.offset = call_integer(call, ++arg);
			sort.limit = call_integer(call, ++arg);
		} else if (left >= 1 && call->verb == RESP_SORT && call_is(call, arg, "store")) {
			sort.destination = ++arg;
		} else if (left >= 1 && call_is(call, arg, "by")) {
			sort.by = parse_pattern(call, ++arg, "BY");
			sort.keeps_order |= sort.by.names == PATTERN_NOTHING || sort.by.names == PATTERN_ITSELF;
		} else if (left >= 1 && call_is(call, arg, "get")) {
			sort.gets[sort.get_count++] = parse_pattern(call, ++arg, "GET");
		} else {
			call_refuse(call, RESP_REPLY_SYNTAX);
		}
	}
	if (sort.gets && sort.get_count == 0)
		sort.gets[sort.get_count++].names = PATTERN_ITSELF;
	return sort;
}

/* An element without a weight counts as 0, or comes before all texts. */
static ON_WORKER struct ordered
weigh(struct call *call, const struct sort *sort, struct sorted *sorted)
{
	struct view weight;
	const bool exists = look_up(call, &sort->by, sorted->member, &weight);
	double number = 0;

	sorted->text.member = exists && sort->is_alphabetic ? weight : sorted->member;
	if (exists && !sort->is_alphabetic && workspace_charge(&call->space, (uint64_t)score_work(weight)) &&
	    !score_parse_weight(weight, &number))
		call_fail(call, "-ERR One or more scores can't be converted into double");
	workspace_charge(&call->space, sorted->text.member.len);
	return (struct ordered){ sort->is_alphabetic ? exists : order_number_of(number), &sorted->text };
}

/* The elements of a range, sorted unless they keep their order. NULL after a fault. */
static ON_WORKER struct ordered *
gather(struct call *call, const struct sort *sort, struct collection *source, struct ranks ranks)
{
	const uint32_t count = ranks.to - ranks.from;
	struct sorted *all = workspace_take(&call->space, count, sizeof *all);
	struct ordered *order = workspace_take(&call->space, count, (sort->keeps_order ? 1 : 2) * sizeof *order);
	struct collection_iterator range = collection_iterate(source, ranks, false);

	for (uint32_t i = 0; all && order && i < count && collection_next(&range, &all[i].text); i++) {
		all[i].member = all[i].text.member = element_bytes(&all[i].text);
		order[i] = sort->keeps_order ? (struct ordered){ 0, &all[i].text } : weigh(call, sort, &all[i]);
	}
	if (!sort->keeps_order && workspace_begin_apart(&call->space, (uint64_t)count * WORK_PER_SORTED)) {
		order_sort(order, order + count, count);
		workspace_end_apart(&call->space);
	}
	return call_has_failed(call) ? NULL : order;
}

/* Into the reply if `list` is NULL. */
static ON_WORKER void
put_values(struct call *call, const struct sort *sort, struct view member, struct collection *list)
{
	for (uint32_t i = 0; i < sort->get_count && !call_has_failed(call); i++) {
		struct view value;
		const bool exists = look_up(call, &sort->gets[i], member, &value);

		if (list)
			collection_add(list, (struct element){ exists ? value : view_text(""), .score = 1 });
		else if (exists)
			reply_bulk(call, value);
		else
			reply_null(call);
	}
}

/* SORT key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA] [STORE destination] */
void
handle_sort(struct call *call)
{
	struct sort sort = parse_sort(call);
	struct collection *source = call_open_any(call, 1, TRAIT_PACKED);
	const uint32_t total = source->count, first = (uint32_t)clamp(sort.offset, 0, total);
	const uint32_t count = sort.limit < 0 ? total - first : (uint32_t)clamp(sort.limit, 0, total - first);
	const bool has_ranks = type_has(source->type, TRAIT_RANKS);
	const struct ordered *order;
	struct collection *list;
	uint32_t from;

	/* A set has no order of its own, so a result that lasts gets one. */
	if (sort.keeps_order && !has_ranks && (sort.destination != 0 || call->attempt->is_in_script)) {
		sort.keeps_order = false;
		sort.is_alphabetic = true;
		sort.by.names = PATTERN_ITSELF;
	}
	sort.is_descending &= has_ranks || !sort.keeps_order;
	from = sort.is_descending ? total - first - count : first;
	if (sort.keeps_order && has_ranks)
		order = gather(call, &sort, source, (struct ranks){ from, from + count });
	else if ((order = gather(call, &sort, source, (struct ranks){ 0, total })) != NULL)
		order += from;
	list = sort.destination != 0 ? call_replace(call, sort.destination, TYPE_LIST) : NULL;
	(list ? reply_integer : reply_array)(call, (int64_t)count * sort.get_count);
	for (uint32_t i = 0; order && i < count && !call_has_failed(call); i++) {
		const void *sorted = order[sort.is_descending ? count - 1 - i : i].element;

		put_values(call, &sort, ((const struct sorted *)sorted)->member, list);
	}
}
