#include "proto/resp/insight/script_calls.h"

#include <stdio.h>

enum { MARK = 2, HEAD_LEN = 5 };

/* --- at the owner ----------------------------------------------------------------------------- */

void
script_calls_begin(struct script_calls *calls, bool keeps_records)
{
	while (calls->verb_count > 0)
		calls->counts[calls->verbs[--calls->verb_count]] = 0;
	calls->script = calls->total = calls->len = calls->left_out = 0;
	calls->keeps_records = keeps_records;
}

static void __attribute__((noinline))
add_record(struct script_calls *calls, uint32_t database, const struct view *args, uint32_t count)
{
	static const uint8_t no_address[16];
	struct command_record record;

	CHECK(calls->len + RECORD_SIZE <= sizeof calls->records);
	record_begin(&record, 0, no_address, 0, view_text(SCRIPT_CALLER));
	record.id = calls->script;
	record.database = (uint16_t)database;
	for (uint32_t i = 0; i < count && record_add(&record, args[i], count - i);)
		i++;
	calls->len += record_encode(&record, calls->records + calls->len).len;
}

void
script_calls_add(struct script_calls *calls, enum resp_verb verb, const struct resp_args *args, uint32_t database)
{
	calls->total++;
	if (calls->counts[verb]++ == 0)
		calls->verbs[calls->verb_count++] = verb;
	if (!calls->keeps_records)
		return;
	if (calls->len > SCRIPT_CALLS_LEN_MAX)
		calls->left_out++;
	else
		add_record(calls, database, args->at, args->count);
}

void
script_calls_prepend(struct script_calls *calls, struct writer *out, uint8_t *reply, int64_t room)
{
	const size_t reply_len = (size_t)(out->at - reply);
	char text[40];
	const struct view note =
	    view_of(text, (uint32_t)snprintf(text, sizeof text, "... (%u more calls)", calls->left_out));

	if (calls->left_out > 0)
		add_record(calls, 0, &note, 1);
	if (HEAD_LEN + calls->len > room || !writer_take(out, HEAD_LEN + calls->len))
		return;
	memmove(out->at - reply_len, reply, reply_len);
	reply[0] = MARK;
	store_le32(reply + 1, calls->len);
	memcpy(reply + HEAD_LEN, calls->records, calls->len);
}

void
script_calls_count(const struct script_calls *calls, struct command_stats *stats, uint64_t ns)
{
	for (const uint16_t *verb = calls->verbs; verb < calls->verbs + calls->verb_count; verb++)
		durations_add_many(&stats->commands[*verb].durations, ns / calls->total, calls->counts[*verb]);
}

/* --- at the connection ------------------------------------------------------------------------ */

struct view
script_calls_take(struct view *reply)
{
	struct view records;

	if (reply->len < HEAD_LEN || reply->data[0] != MARK || load_le32(reply->data + 1) > reply->len - HEAD_LEN)
		return view_text("");
	records = view_of(reply->data + HEAD_LEN, load_le32(reply->data + 1));
	*reply = view_after(*reply, HEAD_LEN + records.len);
	return records;
}

void
script_calls_show(const struct stream_reply *reply, struct view *records, uint32_t script)
{
	struct reader in = reader_of(records->data, records->len);
	struct command_record record;

	while (record_read(&in, &record) && record.id <= script) {
		record.date_ms = now_date_of(reply->now, reply->now->wall_ms);
		insight_show(reply->facts->meter.node, reply->facts->worker, &record);
		*records = view_after(*records, records->len - (uint32_t)reader_left(&in));
	}
}
