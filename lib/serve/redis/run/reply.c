#include "serve/redis/run/reply.h"

#include "base/shortest.h"
#include "proto/resp/writing.h"
#include "serve/decimal.h"
#include "serve/floats.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"

enum {
	WORK_PER_PIECE = 8,
	WORK_PER_DECIMAL = 400,
	WORK_PER_LISTED = 32,       /* about the least for an element of a range */
	RANGE_LEN_MAX = 1024 << 10, /* by an estimate; a longer range comes in parts */
	WRITTEN_LEN_MAX = 512 << 10, /* of a reply whose rest may come in parts */
	RANGE_OVERHEAD = 16,        /* of an element */
};

/* Whether `len` more bytes may be written. The test of the writer ends loops whose replies have no bound. */
static bool
admit(struct call *call, uint32_t len)
{
	if (call->out.failed)
		workspace_fail(&call->space, FAULT_CALLER);
	return workspace_charge(&call->space, (uint64_t)len + WORK_PER_PIECE);
}

static void
put_head(struct call *call, char type, int64_t number)
{
	if (admit(call, 0))
		resp_write_head(&call->out, type, number);
}

void
reply_ok(struct call *call)
{
	if (admit(call, 0))
		writer_text(&call->out, "+OK\r\n");
}

void
reply_status(struct call *call, const char *text)
{
	if (!admit(call, 0))
		return;
	writer_u8(&call->out, '+');
	writer_text(&call->out, text);
	writer_text(&call->out, "\r\n");
}

void
reply_insert(struct call *call, uint8_t *at, struct view bytes)
{
	const size_t len = (size_t)(call->out.at - at);

	if (!admit(call, (uint32_t)len / 8) || !writer_take(&call->out, bytes.len))
		return;
	memmove(at + bytes.len, at, len);
	memcpy(at, bytes.data, bytes.len);
}

void
reply_integer(struct call *call, int64_t number)
{
	put_head(call, ':', number);
}

void
reply_array(struct call *call, int64_t count)
{
	put_head(call, '*', count);
}

void
reply_set(struct call *call, int64_t count)
{
	put_head(call, call->resp3 ? '~' : '*', count);
}

void
reply_map(struct call *call, int64_t count)
{
	put_head(call, call->resp3 ? '%' : '*', call->resp3 ? count : 2 * count);
}

void
reply_bulk(struct call *call, struct view bytes)
{
	if (admit(call, bytes.len))
		resp_write_bulk(&call->out, bytes);
}

void
reply_string(struct call *call, const struct string *string, uint32_t from, uint32_t len)
{
	uint8_t *to;

	if (string->flat) {
		reply_bulk(call, view_of(string->flat + from, len));
		return;
	}
	put_head(call, '$', len);
	if ((to = writer_take(&call->out, len)) != NULL)
		string_read(string, from, len, to);
	writer_text(&call->out, "\r\n");
}

void
reply_content(struct call *call, const struct element *content)
{
	const struct overflow *overflow = element_overflow(content);

	if (!overflow) {
		CHECK(content->member.data || content->member.len == 0);
		reply_bulk(call, content->member);
	} else if (admit(call, 0)) {
		resp_write_head(&call->out, '$', overflow->len);
		overflow_read(overflow, 0, overflow->len, &call->out);
		writer_text(&call->out, "\r\n");
	}
}

static inline void
write_number(struct writer *out, struct view text, bool as_double)
{
	if (as_double) {
		writer_u8(out, ',');
		writer_bytes(out, text.data, text.len);
		writer_text(out, "\r\n");
	} else {
		resp_write_bulk(out, text);
	}
}

uint32_t
reply_write_score(struct writer *out, double score, bool as_double)
{
	char room[SHORTEST_LEN_MAX];
	struct view text = view_of(room, shortest_compose(score, room));

	write_number(out, text, as_double);
	return (uint32_t)score_work(text) + WORK_PER_PIECE;
}

static void
put_score(struct call *call, double score, bool as_double)
{
	if (admit(call, 0))
		workspace_charge(&call->space, reply_write_score(&call->out, score, as_double) - WORK_PER_PIECE);
}

void
reply_score(struct call *call, double score)
{
	put_score(call, score, call->resp3);
}

void
reply_score_text(struct call *call, double score)
{
	put_score(call, score, false);
}

void
reply_decimal(struct call *call, double number)
{
	char room[FLOAT_LEN_MAX];

	if (admit(call, WORK_PER_DECIMAL))
		write_number(&call->out, view_of(room, float_compose(number, room)), call->resp3);
}

void
reply_null(struct call *call)
{
	if (admit(call, 0))
		writer_text(&call->out, call->resp3 ? "_\r\n" : "$-1\r\n");
}

void
reply_null_array(struct call *call)
{
	if (admit(call, 0))
		writer_text(&call->out, call->resp3 ? "_\r\n" : "*-1\r\n");
}

void
reply_elements_head(struct call *call, int64_t count, enum reply_form form)
{
	reply_array(call, form == FORM_FLAT ? 2 * count : count);
}

uint32_t
reply_write_element(struct writer *out, const struct element *element, enum reply_form form, bool resp3)
{
	if (form == FORM_PAIRS)
		resp_write_head(out, '*', 2);
	resp_write_bulk(out, element->member);
	return element->member.len + (form == FORM_PAIRS ? 2 : 1) * WORK_PER_PIECE +
	    (form != FORM_MEMBERS ? reply_write_score(out, element->score, resp3) : 0);
}

void
reply_element(struct call *call, const struct element *element, enum reply_form form)
{
	if (element_overflow(element))
		reply_content(call, element);
	else if (admit(call, 0))
		workspace_charge(&call->space,
		    reply_write_element(&call->out, element, form, call->resp3) - WORK_PER_PIECE);
}

/* --- ranges ----------------------------------------------------------------------------------- */

/* Whether the step is this command alone, and changes nothing. For an OP_GET see hash_read.h. */
static bool
may_have_parts(const struct call *call)
{
	const struct attempt *attempt = call->attempt;

	return !call_has_failed(call) && (attempt->request->op == OP_GET ||
	    (attempt->request->op == OP_QUERY && attempt->delegation.is_one_command));
}

/* Whether an element, of which `content` is the largest part, and the rest behind it should come in parts. */
static inline bool
begins_parts(const struct call *call, const struct element *content, uint32_t name_len)
{
	const uint64_t len = (uint64_t)(call->out.at - call->attempt->out_start) + name_len + content->member.len;

	return __builtin_expect(element_overflow(content) || len > WRITTEN_LEN_MAX, 0) && may_have_parts(call);
}

static struct long_range
range_of(const struct call *call, const struct paged *paged, struct ranks ranks, enum reply_form form)
{
	return (struct long_range){ paged->pages.head, paged->type, ranks, .resp3 = call->resp3, .form = (uint8_t)form,
		.date_ms = paged->date_ms };
}

bool
reply_leave_to_parts(struct call *call, const struct long_range *range)
{
	struct attempt *attempt = call->attempt;

	if (!may_have_parts(call))
		return false;
	if (call->direct) /* only an attempt has parts */
		workspace_fail(&call->space, FAULT_CALLER);
	else if (!long_reply_begin_range(attempt, range))
		call_abort(call, OP_STATUS_BUSY_LONG_REPLIES);
	return true;
}

/* Only a stored collection that the step does not change has a snapshot. Returns whether the range comes in parts. */
static ON_WORKER bool
leave_to_parts(struct call *call, const struct paged *paged, struct ranks ranks, bool backwards, enum reply_form form)
{
	struct long_range range;

	if (!paged || !paged->pages.is_stored)
		return false;
	range = range_of(call, paged, ranks, form);
	range.backwards = backwards;
	return reply_leave_to_parts(call, &range);
}

/* By an estimate. A step that has a buffer for a whole reply begins without parts. */
static bool
is_long_range(const struct call *call, const struct paged *paged, struct ranks ranks)
{
	const struct tree_head *head = paged ? &paged->pages.head : NULL;

	/* An iterator would copy a large member, and the mean length says little about a large entry. */
	if (head && head->overflows > 0 && paged->type != TYPE_LIST)
		return ranks.to > ranks.from && call->out.at - call->attempt->out_start <= WRITTEN_LEN_MAX;
	return head && head->count > 0 && !call->attempt->long_reply &&
	    (ranks.to - ranks.from) * (head->flat_len / head->count + RANGE_OVERHEAD) > RANGE_LEN_MAX;
}

/* An attempt must write a long range, and should not have to repeat its beginning. */
static void
leave_to_attempt(struct call *call, struct ranks ranks)
{
	if (call->direct && (int64_t)(ranks.to - ranks.from) * WORK_PER_LISTED > call->space.allowance->left)
		workspace_fail(&call->space, FAULT_CALLER);
}

/* The estimate knows only the mean length. So a list's parts may also begin at a later element. */
void
reply_range(struct call *call, struct collection_iterator range, enum reply_form form)
{
	const struct paged *paged = range.collection->paged;
	const bool may_switch = paged && paged->type == TYPE_LIST;
	struct element element;

	leave_to_attempt(call, range.left);
	if (is_long_range(call, paged, range.left) && leave_to_parts(call, paged, range.left, range.backwards, form))
		return;
	for (struct ranks left = range.left; collection_next(&range, &element); left = range.left) {
		if (may_switch && begins_parts(call, &element, 0) &&
		    leave_to_parts(call, paged, left, range.backwards, form))
			return;
		reply_element(call, &element, form);
	}
}

void
reply_elements(struct call *call, struct collection_iterator iterator, enum reply_form form)
{
	reply_elements_head(call, iterator.left.to - iterator.left.from, form);
	reply_range(call, iterator, form);
}

void
reply_members(struct call *call, struct collection *set)
{
	reply_set(call, set->count);
	reply_range(call, collection_iterate_all(set), FORM_MEMBERS);
}

/* --- hashes ----------------------------------------------------------------------------------- */

static void
put_field(struct call *call, const struct element *name, const struct element *value, enum reply_form form)
{
	if (form != FORM_VALUES)
		reply_content(call, name);
	if (form != FORM_MEMBERS)
		reply_content(call, value);
}

static ON_WORKER void
leave_names_to_parts(struct call *call, const struct paged *hash, const struct view *names, uint32_t count,
    enum reply_form form)
{
	struct long_range range;
	uint32_t len = 0;
	uint8_t *at;

	for (uint32_t i = 0; i < count; i++)
		len += hash_string_size(names[i]);
	if (!workspace_charge(&call->space, len) || !(at = workspace_take(&call->space, len, 1)))
		return;
	range = range_of(call, hash, (struct ranks){ 0, len }, form);
	range.names = view_of(at, len);
	for (uint32_t i = 0; i < count; i++)
		at = hash_put_string(at, names[i]);
	reply_leave_to_parts(call, &range);
}

void
reply_fields(struct call *call, struct collection *hash, const struct view *names, uint32_t count, enum reply_form form)
{
	for (uint32_t i = 0; i < count && !call_has_failed(call); i++) {
		struct element value;
		const bool exists = collection_find_field(hash, names[i], &value);

		if (!exists || form == FORM_MEMBERS)
			value = (struct element){ 0 };
		if (hash->paged && begins_parts(call, &value, form == FORM_VALUES ? 0 : names[i].len)) {
			leave_names_to_parts(call, hash->paged, names + i, count - i, form);
			return;
		}
		if (exists)
			put_field(call, &(struct element){ .member = names[i] }, &value, form);
		else
			reply_null(call);
	}
}

static void
put_fields_head(struct call *call, uint32_t count, enum reply_form form)
{
	(form == FORM_FLAT ? reply_map : reply_array)(call, count);
}

static void
put_flat_fields(struct call *call, struct view rest, enum reply_form form)
{
	const uint32_t count = form == FORM_FLAT ? hash_count_canonical(rest) : 0;
	struct view name, value;

	put_fields_head(call, count > 0 ? count : hash_count(rest), form);
	if (count > 0 && admit(call, rest.len)) /* the fields are stored as bulk strings */
		writer_bytes(&call->out, rest.data, rest.len);
	while (count == 0 && !call_has_failed(call) && hash_next(&rest, &name, &value))
		put_field(call, &(struct element){ .member = name }, &(struct element){ .member = value }, form);
}

void
reply_all_fields(struct call *call, const struct collection *collection, enum reply_form form)
{
	struct paged *hash = collection->paged;
	const struct ranks all = { 0, hash ? paged_count(hash) : 0 };
	const struct ranks walked = { 0, hash ? hash->pages.head.count : 0 }; /* expired fields cost work too */
	struct paged_element field;
	struct paged_walk walk;
	uint32_t count = 0;

	if (!hash) {
		put_flat_fields(call, collection->value, form);
		return;
	}
	put_fields_head(call, all.to, form);
	leave_to_attempt(call, walked);
	if (is_long_range(call, hash, walked) && leave_to_parts(call, hash, all, false, form))
		return;
	for (paged_walk(&walk, hash, 0); paged_next(&walk, false, &field); count++) {
		const struct element name = paged_member(&field), value = paged_content(TYPE_HASH, &field);

		put_field(call, &name, &value, form);
	}
	if (count != paged_count(hash))
		workspace_fail(&call->space, FAULT_DAMAGED);
}

/* --- streams ---------------------------------------------------------------------------------- */

static void
write_id(struct writer *out, struct xid id)
{
	char text[2 * DECIMAL_LEN_MAX + 1];
	const uint32_t len = decimal_compose(id.ms, text);

	text[len] = '-';
	resp_write_bulk(out, view_of(text, len + 1 + decimal_compose(id.sequence, text + len + 1)));
}

void
reply_id(struct call *call, struct xid id)
{
	if (admit(call, WORK_PER_LISTED))
		write_id(&call->out, id);
}

uint32_t
reply_write_entry(struct writer *out, struct xstream *stream, struct xstream_entry entry)
{
	const uint8_t *start = out->at;
	struct view name, value;

	resp_write_head(out, '*', 2);
	write_id(out, entry.id);
	resp_write_head(out, '*', 2 * (int64_t)entry.count);
	while (!entry.text && xstream_next_field(stream, &entry, &name, &value)) {
		resp_write_bulk(out, name);
		resp_write_bulk(out, value);
	}
	return (uint32_t)(out->at - start);
}

void
reply_entry(struct call *call, struct xstream *stream, struct xstream_entry entry)
{
	if (admit(call, 0))
		workspace_charge(&call->space, reply_write_entry(&call->out, stream, entry));
	if (entry.text)
		overflow_read(entry.text, 0, entry.text->len, &call->out);
}

static void
put_entries(struct call *call, struct xstream *stream, struct ranks ranks, bool backwards)
{
	struct xstream_entry entry;
	struct tree_place walk;

	leave_to_attempt(call, ranks);
	xstream_walk(&walk, stream, backwards ? ranks.to : ranks.from);
	for (uint32_t left = ranks.to - ranks.from; left > 0 && xstream_next(stream, &walk, backwards, &entry); left--)
		reply_entry(call, stream, entry);
}

void
reply_entries(struct call *call, struct xstream *stream, struct ranks ranks)
{
	reply_array(call, ranks.to - ranks.from);
	put_entries(call, stream, ranks, false);
}

void
reply_last_entries(struct call *call, struct xstream *stream, struct ranks ranks, bool backwards)
{
	reply_array(call, ranks.to - ranks.from);
	if (!is_long_range(call, stream->paged, ranks) ||
	    !leave_to_parts(call, stream->paged, ranks, backwards, FORM_MEMBERS))
		put_entries(call, stream, ranks, backwards);
}
