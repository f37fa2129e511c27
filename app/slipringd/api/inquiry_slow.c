/* inquiry_slow.c - GET /v1/slow. */
#include "slipringd/api/inquiry.h"

#include "proto/stream_text.h"

static bool
begin_slow(struct findings *findings, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	(void)view;
	(void)request;
	(void)reply;
	json_object_set_new(findings->object, "commands", json_array());
	return true;
}

static bool
needs_quotes(struct view arg)
{
	for (uint32_t i = 0; i < arg.len; i++)
		if (arg.data[i] <= ' ' || arg.data[i] > '~' || arg.data[i] == '"' || arg.data[i] == '\'')
			return true;
	return arg.len == 0;
}

static json_t *
command_text(const struct command_record *record)
{
	char text[RECORD_QUOTED_SIZE];
	struct writer out = writer_of(text, sizeof text);

	for (uint32_t i = 0; i < record->count; i++) {
		if (i > 0)
			writer_u8(&out, ' ');
		if (needs_quotes(record_arg(record, i)))
			record_quote(&out, record_arg(record, i));
		else
			writer_bytes(&out, record->args[i], record->lens[i]);
	}
	return json_stringn(text, (size_t)(out.at - (uint8_t *)text));
}

static double
time_of(const json_t *entry)
{
	return json_number_value(json_object_get(entry, "time_ms"));
}

static void
end_slow(struct findings *findings)
{
	inquiry_rank(findings, "commands", time_of);
}

static bool
take_records(struct findings *findings, const char *node, uint32_t topic, struct view page)
{
	struct reader in = reader_of(page.data, page.len);
	struct command_record record;
	char address[RESP_ADDRESS_SIZE];

	(void)topic;
	for (uint64_t count = 0; count < findings->limit && record_read(&in, &record); count++)
		json_array_append_new(json_object_get(findings->object, "commands"),
		    json_pack("{s:s, s:I, s:I, s:I, s:o, s:i, s:s, s:o}", "node_id", node, "id", (json_int_t)record.id,
		    "time_ms", (json_int_t)record.date_ms, "duration_us", (json_int_t)record.duration_us,
		    "command", command_text(&record), "database", record.database,
		    "addr", resp_address(record.ip, record.port, address),
		    "name", inquiry_text(view_of(record.name, record.name_len))));
	end_slow(findings);
	return !in.failed;
}

const struct inquiry_kind inquiry_slow = {
	OP_INSIGHT, INSIGHT_SLOW_LOG, 1, 10, 10000, begin_slow, take_records, end_slow
};
