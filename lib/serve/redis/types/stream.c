/*
 * stream.c - commands that add, remove and list the entries of a stream.
 *
 * Encodings: a counted tree of entries by id, and one of groups and their pending entries (collection/xstream.h).
 * The owner chooses ids and times, and replicas get the pages. So ids ascend whatever a new leader's clock is.
 */
#include "serve/redis/types/stream.h"

#include "collection/xstream_flat.h"

enum { TRIM_LIMIT_DEFAULT = 10000 };

/* --- trimming --------------------------------------------------------------------------------- */

struct trim {
	enum { TRIM_NONE, TRIM_MAXLEN, TRIM_MINID } by;
	bool is_approximate, has_limit;
	int64_t maxlen, limit;
	struct xid minid;
};

static int64_t
parse_not_negative(struct call *call, uint32_t arg, const char *error)
{
	const int64_t number = call_integer(call, arg);

	if (number < 0)
		call_fail(call, error);
	return number;
}

/* Returns how many arguments the option has, or 0 if there is none at `arg`. */
static uint32_t
parse_trim_option(struct call *call, uint32_t arg, struct trim *trim)
{
	const bool is_maxlen = call_is(call, arg, "maxlen");
	uint32_t threshold = arg + 1;

	if (arg + 1 < call->count && call_is(call, arg, "limit")) {
		trim->limit = parse_not_negative(call, arg + 1, "-ERR The LIMIT argument must be >= 0.");
		trim->has_limit = true;
		return 2;
	}
	if (arg + 1 >= call->count || (!is_maxlen && !call_is(call, arg, "minid")))
		return 0;
	if (trim->by != TRIM_NONE)
		call_fail(call, "-ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
	if (arg + 2 < call->count) {
		trim->is_approximate = stream_is_sign(call, threshold, '~');
		threshold += trim->is_approximate || stream_is_sign(call, threshold, '=');
	}
	trim->by = is_maxlen ? TRIM_MAXLEN : TRIM_MINID;
	if (is_maxlen)
		trim->maxlen = parse_not_negative(call, threshold, "-ERR The MAXLEN argument must be >= 0.");
	else
		trim->minid = stream_id_at(call, threshold);
	return threshold + 1 - arg;
}

static void
check_trim(struct call *call, const struct trim *trim)
{
	if (trim->limit != 0 && trim->by == TRIM_NONE)
		call_fail(call, "-ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
	if (call->verb == RESP_XTRIM && trim->by == TRIM_NONE)
		call_fail(call, "-ERR syntax error, XTRIM must be called with a trimming strategy");
	if (trim->has_limit && !trim->is_approximate)
		call_fail(call, "-ERR syntax error, LIMIT cannot be used without the special ~ option");
}

/* Returns how many entries it has removed. */
static uint32_t
apply_trim(struct xstream *stream, const struct trim *trim)
{
	const int64_t limit = trim->has_limit ? trim->limit : trim->is_approximate ? TRIM_LIMIT_DEFAULT : 0;
	int64_t excess = 0;

	if (trim->by == TRIM_MINID)
		excess = xstream_rank(stream, trim->minid);
	else if (trim->by == TRIM_MAXLEN && trim->maxlen >= 0)
		excess = xstream_count(stream) - trim->maxlen;
	return xstream_trim(stream, (uint32_t)clamp(excess, 0, limit > 0 ? limit : INT64_MAX), trim->is_approximate);
}

void
handle_xtrim(struct call *call)
{
	struct trim trim = { .by = TRIM_NONE };
	struct stream_key key;

	for (uint32_t i = 2, len; i < call->count && !call_has_failed(call); i += len)
		if ((len = parse_trim_option(call, i, &trim)) == 0)
			call_refuse(call, RESP_REPLY_SYNTAX);
	check_trim(call, &trim);
	stream_open(call, 1, &key);
	reply_integer(call, apply_trim(&key.stream, &trim));
	stream_store(call, &key);
}

/* --- adding ----------------------------------------------------------------------------------- */

struct addition_wish {
	struct trim trim;
	struct xid id;
	bool has_ms, has_sequence; /* otherwise the owner chooses it */
	bool must_exist;
	uint32_t fields;           /* the first argument behind the id */
};

static struct addition_wish
parse_addition(struct call *call)
{
	struct addition_wish wish = { .trim.by = TRIM_NONE };
	uint32_t i = 2;
	struct view id;

	for (uint32_t len = 1; len > 0 && i < call->count && !stream_is_sign(call, i, '*'); i += len) {
		wish.must_exist |= call_is(call, i, "nomkstream");
		len = call_is(call, i, "nomkstream") ? 1 : parse_trim_option(call, i, &wish.trim);
	}
	wish.fields = i + 1;
	wish.has_ms = i < call->count && !stream_is_sign(call, i, '*');
	id = wish.has_ms ? call->args[i] : view_text("");
	wish.has_sequence = wish.has_ms && !(id.len > 2 && memchr(id.data, '-', id.len) == id.data + id.len - 2 &&
	    id.data[id.len - 1] == '*' && stream_parse_id(view_of(id.data, id.len - 2), 0, &wish.id));
	if (wish.has_sequence)
		wish.id = stream_id_at(call, i);
	check_trim(call, &wish.trim);
	if (wish.fields + 2 > call->count || (call->count - wish.fields) % 2 != 0)
		call_fail(call, "-ERR wrong number of arguments for 'xadd' command");
	if (wish.has_sequence && xid_equal(wish.id, XID_MIN))
		call_fail(call, "-ERR The ID specified in XADD must be greater than 0-0");
	return wish;
}

static struct xid
choose_id(struct call *call, const struct addition_wish *wish, struct xid last)
{
	struct xid id = wish->id;

	if (xid_equal(last, XID_MAX))
		call_fail(call, "-ERR The stream has exhausted the last possible ID, unable to add more items");
	if (!wish->has_ms)
		id = xid_later((struct xid){ (uint64_t)stream_now(call), 0 }, xid_next(last));
	else if (!wish->has_sequence && id.ms == last.ms)
		id.sequence = last.sequence + 1;
	if (!xid_is_below(last, id))
		call_fail(call, "-ERR The ID specified in XADD is equal or smaller than the target stream top item");
	return id;
}

void
handle_xadd(struct call *call)
{
	const struct addition_wish wish = parse_addition(call);
	struct stream_key key;
	struct xid id;

	if (!stream_open(call, 1, &key) && (wish.must_exist || call_has_failed(call))) {
		reply_null(call);
		return;
	}
	xstream_begin_change(&key.stream);
	id = choose_id(call, &wish, xstream_last_id(&key.stream));
	xstream_add(&key.stream, id, call->args + wish.fields, (call->count - wish.fields) / 2, call->parsed->text);
	if (apply_trim(&key.stream, &wish.trim) > 0)
		call_add_event(call, KEY_EVENT_XTRIM);
	reply_id(call, id);
	stream_store_and_wake(call, &key);
}

void
handle_xload(struct call *call)
{
	struct stream_key key;

	stream_open(call, 1, &key);
	if (!xstream_load(&key.stream, key.collection, call->args[2]))
		call_fail(call, "-ERR this part of a stream does not follow the parts that the key has");
	reply_ok(call);
	stream_store_and_wake(call, &key);
}

/* --- other changes ---------------------------------------------------------------------------- */

void
handle_xdel(struct call *call)
{
	struct stream_key key;
	const struct xid *ids = stream_open(call, 1, &key) ? stream_ids_at(call, 2, call->count) : NULL;
	int64_t deleted = 0;

	for (uint32_t i = 0; ids && i < call->count - 2; i++)
		deleted += xstream_delete(&key.stream, ids[i]);
	reply_integer(call, deleted);
	stream_store(call, &key);
}

void
handle_xsetid(struct call *call)
{
	const struct xid id = stream_id_at(call, 2);
	struct xid max_deleted = XID_MIN;
	struct stream_key key;
	struct xstream *stream = &key.stream;
	int64_t added = -1;

	for (uint32_t i = 3; i < call->count && !call_has_failed(call); i += 2) {
		if (i + 1 < call->count && call_is(call, i, "entriesadded"))
			added = parse_not_negative(call, i + 1, "-ERR entries_added must be positive");
		else if (i + 1 < call->count && call_is(call, i, "maxdeletedid"))
			max_deleted = stream_id_at(call, i + 1);
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
		if (xid_is_below(id, max_deleted))
			call_fail(call, "-ERR The ID specified in XSETID is smaller than the provided "
			    "max_deleted_entry_id");
	}
	if (!stream_open(call, 1, &key))
		call_refuse(call, RESP_REPLY_NO_SUCH_KEY);
	if (xid_is_below(id, stream->max_deleted))
		call_fail(call, "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
	if (xid_is_below(id, xstream_top_id(stream)))
		call_fail(call, "-ERR The ID specified in XSETID is smaller than the target stream top item");
	if (added >= 0 && added < xstream_count(stream))
		call_fail(call, "-ERR The entries_added specified in XSETID is smaller than the target stream length");
	xstream_begin_change(stream);
	stream->last_id = id;
	if (added >= 0)
		stream->removed = (uint64_t)added - xstream_count(stream);
	if (!xid_equal(max_deleted, XID_MIN))
		stream->max_deleted = max_deleted;
	reply_ok(call);
	stream_store(call, &key);
}

/* --- reading ---------------------------------------------------------------------------------- */

void
handle_xlen(struct call *call)
{
	struct stream_key key;

	stream_open(call, 1, &key);
	reply_integer(call, xstream_count(&key.stream));
}

/* XRANGE, XREVRANGE. */
void
handle_xrange(struct call *call)
{
	const bool backwards = call->verb == RESP_XREVRANGE;
	const struct xid start = stream_start_at(call, 2 + backwards), end = stream_end_at(call, 3 - backwards);
	int64_t most = INT64_MAX;
	struct stream_key key;
	struct ranks ranks;
	uint32_t count;

	for (uint32_t i = 4; i < call->count && !call_has_failed(call); i += 2)
		if (i + 1 < call->count && call_is(call, i, "count"))
			most = call_integer(call, i + 1);
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
	if (stream_open(call, 1, &key) && most <= 0) {
		reply_null_array(call);
		return;
	}
	ranks = (struct ranks){ xstream_rank(&key.stream, start), xstream_rank_behind(&key.stream, end) };
	count = (uint32_t)clamp((int64_t)ranks.to - ranks.from, 0, most > 0 ? most : 0);
	ranks.from = backwards ? ranks.to - count : ranks.from;
	reply_last_entries(call, &key.stream, (struct ranks){ ranks.from, ranks.from + count }, backwards);
}
