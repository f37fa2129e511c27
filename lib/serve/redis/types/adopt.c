/* adopt.c - the commands by which a restore finishes a string in which it has gathered parts or pieces. */
#include "serve/decimal.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/reply.h"
#include "serve/redis/types/hash_expiry.h"
#include "serve/redis/types/stream.h"

enum { TAIL_ARGUMENTS = 8 };

static ON_WORKER struct view
load_source(struct call *call, struct view tail)
{
	const int64_t len = call_count(call, 3);
	const struct found found = call_find_typed(call, 1, TYPE_STRING);
	const struct string string = call_string(call, &found);
	struct writer out;

	if (string.len != len)
		call_fail(call, "-NOPIECES the string has another length: it was evicted, or has changed or expired");
	out = workspace_writer(&call->space, string.len + tail.len);
	if (out.failed)
		return view_text("");
	string_read(&string, 0, string.len, writer_take(&out, string.len));
	writer_bytes(&out, tail.data, tail.len);
	return view_of(out.at - string.len - tail.len, string.len + tail.len);
}

/* A field that has expired is left out. */
static ON_WORKER void
adopt_field(struct call *call, struct view name, struct view value, uint64_t date_ms)
{
	struct collection *hash = call_open(call, 2, TYPE_HASH);

	if (date_ms > FIELD_DATE_MAX)
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (call_has_failed(call) || (date_ms != 0 && date_ms <= call->space.source->date_ms))
		return;
	collection_put_field(hash, name, value);
	hash_set_date(call, hash, name, date_ms);
}

static ON_WORKER void
adopt_entry(struct call *call, struct xid id, struct view text)
{
	struct stream_key key;

	if (!stream_open(call, 2, &key) || !xid_is_below(xstream_top_id(&key.stream), id))
		call_fail(call, "-NOPIECES the stream does not end in front of this entry");
	if (!workspace_charge(&call->space, text.len / 16) || text.len == 0 || !hash_is_canonical(text))
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (text.len > OVERFLOW_LEN_MAX)
		workspace_fail(&call->space, FAULT_TOO_LARGE);
	if (call_has_failed(call))
		return;
	xstream_begin_change(&key.stream);
	xstream_add_text(&key.stream, id, text, hash_count(text));
	stream_store_and_wake(call, &key);
}

static ON_WORKER void
adopt_with_tail(struct call *call)
{
	const struct view bytes = load_source(call, call->args[4]);
	uint64_t first, second;

	if (!decimal_parse(call->args[5], &first) || !decimal_parse(call->args[6], &second)) {
		call_refuse(call, RESP_REPLY_NOT_INTEGER);
		return;
	}
	if (call_is(call, 7, "set"))
		collection_put(call_open(call, 2, TYPE_SET), bytes, 1);
	else if (call_is(call, 7, "stream"))
		adopt_entry(call, (struct xid){ first, second }, bytes);
	else if (call_is(call, 7, "hash") && second <= bytes.len)
		adopt_field(call, view_after(bytes, (uint32_t)second), view_of(bytes.data, (uint32_t)second), first);
	else
		call_refuse(call, RESP_REPLY_SYNTAX);
}

/* SLIPRING.ADOPT source destination length [score | field date | tail first second type]. The source stays. */
void
handle_adopt(struct call *call)
{
	if (call->count == TAIL_ARGUMENTS) {
		adopt_with_tail(call);
	} else if (call->count == 6) {
		const uint64_t date_ms = (uint64_t)call_count(call, 5);

		adopt_field(call, call->args[4], load_source(call, view_text("")), date_ms);
	} else if (call->count <= 5) {
		const double score = call->count == 5 ? call_score(call, 4, NULL) : 0;
		const struct view bytes = load_source(call, view_text(""));
		struct collection *collection = call_open(call, 2, call->count == 5 ? TYPE_SORTED_SET : TYPE_LIST);

		if (call->count == 5)
			collection_put(collection, bytes, score);
		else
			collection_insert(collection, collection->count, bytes);
	} else {
		call_refuse(call, RESP_REPLY_SYNTAX);
	}
	reply_ok(call);
}

/* SLIPRING.FLAGS key flags */
void
handle_flags(struct call *call)
{
	const struct found found = call_find_typed(call, 1, TYPE_STRING);
	const uint32_t flags = call_string_flags(call, 2);
	const struct request set =
	    { .op = OP_SET, .options = REQUEST_KEEP_TTL, .value = found.value, .client_flags = flags };
	struct string string = call_string(call, &found);

	if (!found.exists)
		call_fail(call, "-NOPIECES the string was evicted, or has expired");
	tree_set_string_flags(&string.head, flags);
	if (found.is_paged)
		call_write_string(call, call->database, 1, &string, set);
	else
		call_write(call, 1, set);
	reply_ok(call);
}
