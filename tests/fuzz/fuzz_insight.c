/* What other nodes send about their keys, commands and clients. Each input goes to all three readers. */
#include "base/check.h"
#include "insight/client_line.h"
#include "insight/hot.h"
#include "insight/record.h"

static void
check_quoted(struct view text)
{
	uint8_t bytes[4 * RECORD_ARG_MAX + 2];
	struct writer out = writer_of(bytes, sizeof bytes);

	record_quote(&out, text);
	CHECK(!out.failed);
	for (const uint8_t *at = bytes; at < out.at; at++)
		CHECK(*at >= ' ' && *at <= '~');
}

static void
read_records(struct reader in)
{
	uint8_t bytes[RECORD_SIZE];
	struct command_record record;

	for (const uint8_t *at = in.at; record_read(&in, &record); at = in.at) {
		CHECK(view_equal(record_encode(&record, bytes), view_of(at, (uint32_t)(in.at - at))));
		for (uint32_t i = 0; i < record.count; i++)
			check_quoted(record_arg(&record, i));
	}
}

static void
read_report(struct reader in)
{
	struct sketch_entry entry;
	struct hot_client client;

	hot_read_total(&in);
	while (hot_read_entry(&in, &entry)) {
		check_quoted(sketch_name(&entry));
		if (hot_read_client(&entry, &client))
			check_quoted(client.name);
	}
}

/* The first line is the filter. A value of any bytes must stay one field. */
static void
read_lines(struct view lines)
{
	uint8_t bytes[CLIENT_FILTER_SIZE];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct view filter, line, name, value;

	client_filter_add(&out, "name", lines);
	line = view_of(bytes, (uint32_t)(out.at - bytes));
	CHECK(!out.failed && client_line_next(&line, &name, &value) && line.len == 0);
	client_lines_next(&lines, &filter);
	while (client_lines_next(&lines, &line))
		CHECK(client_filter_matches(filter, line) || filter.len > 0);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_records(reader_of(data, size));
	read_report(reader_of(data, size));
	read_lines(view_of(data, (uint32_t)size));
	return 0;
}
