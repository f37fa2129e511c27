#include "serve/insight/report.h"

#include "serve/log_wait.h"
#include "serve/stats.h"

_Static_assert((int)HOT_REPORT_SIZE <= (int)KEYS_WIDE_MAX && (int)RECORD_SIZE <= (int)KEYS_WIDE_MAX, "they fit a page");

static bool
is_connected(const void *facts, const struct sketch_entry *entry)
{
	struct hot_client client;

	return hot_read_client(entry, &client) && stream_client_lives(facts, client.id);
}

static void
write_slow_log(struct slow_log *log, struct writer *out)
{
	uint64_t position = SLOW_LOG_NEWEST;
	struct command_record record;
	uint8_t room[RECORD_SIZE];

	while (slow_log_previous(log, &position, &record)) {
		const struct view bytes = record_encode(&record, room);

		if (bytes.len > writer_left(out))
			return;
		writer_bytes(out, bytes.data, bytes.len);
	}
}

void
report_execute(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	uint8_t *page = serve->scratch + serve->scratch_used;
	struct writer out;

	if (request->client_flags >= HOT_LISTS &&
	    (request->client_flags < INSIGHT_SLOW_LOG || request->client_flags >= INSIGHT_TOPIC_END)) {
		respond(response, OP_STATUS_BAD_REQUEST);
		return;
	}
	respond(response,
	    SCRATCH_SIZE - serve->scratch_used < KEYS_WIDE_MAX ? OP_STATUS_BUSY_REPLY_SPACE : OP_STATUS_OK);
	if (response->status != OP_STATUS_OK)
		return;
	out = writer_of(page, KEYS_WIDE_MAX);
	if (request->client_flags == INSIGHT_SLOW_LOG)
		write_slow_log(serve->insight->slow_log, &out);
	else if (request->client_flags == INSIGHT_PREPARE_STOP)
		writer_text(&out, log_wait_prepare_stop(serve, now));
	else if (request->client_flags > INSIGHT_SLOW_LOG)
		stats_report(serve, now, request->client_flags, &out);
	else
		hot_report(serve->insight->hot, serve->config.worker_count, now->mono_ns, request->client_flags,
		    request->client_flags == HOT_CLIENTS ? is_connected : NULL, &serve->facts.facts, &out);
	response->value = view_of(page, (uint32_t)(out.at - page));
	serve->scratch_used += response->value.len;
}
