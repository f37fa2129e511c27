#include "serve/insight/monitor.h"

#include "proto/resp/insight/monitor.h"
#include "serve/state.h"

/* A worker must keep up with all that a burst of its own can write. */
enum { RECORDS_PER_ROUND = 2 * BURST_REQUESTS_MAX };

static struct notice_queue *
queue_of(struct serve *serve, const struct facts_client *monitor)
{
	return &serve->notices.queues[monitor - serve->facts.table];
}

void
monitor_set(struct serve *serve, uint32_t connection, bool is_monitor)
{
	struct facts_client *entry = &serve->facts.table[connection], **link = &serve->monitors.first;

	if (entry->is_monitor == is_monitor)
		return;
	entry->is_monitor = is_monitor;
	for (uint32_t i = 0; !*link && i < serve->config.worker_count; i++)
		serve->monitors.at[i] = event_ring_end(&serve->insight->monitored[i]);
	while (*link && *link != entry)
		link = &(*link)->next_monitor;
	CHECK(is_monitor == !*link);
	*link = is_monitor ? entry : entry->next_monitor;
	entry->next_monitor = NULL;
	serve->insight->monitors += is_monitor ? 1 : UINT32_MAX;
	serve->monitors.is_behind &= serve->monitors.first != NULL;
}

static ON_WORKER void
close_monitor(struct serve *serve, struct facts_client *monitor)
{
	if (!queue_of(serve, monitor)->is_lost)
		refusal_note(&serve->facts.facts.refusals, "MONITOR", &monitor->client.peer,
		    "too many unread commands; the connection is closed", REMEDY_NONE);
	notices_lose(serve, queue_of(serve, monitor), COUNTER_MONITORS_CLOSED);
}

static ON_WORKER void
deliver(struct serve *serve, const struct event_entry *event)
{
	struct reader in = reader_of(event->words, event->len);
	uint8_t room[RESP_MONITOR_LINE_SIZE];
	struct command_record record;
	struct view line;

	CHECK(record_read(&in, &record));
	line = resp_monitor_line(&record, room);
	for (struct facts_client *monitor = serve->monitors.first; monitor; monitor = monitor->next_monitor) {
		struct notice_queue *queue = queue_of(serve, monitor);
		bool is_queued;

		if (queue->pending.len + line.len > MONITOR_QUEUE_MAX)
			close_monitor(serve, monitor);
		if (queue->is_lost)
			continue;
		notices_begin(&serve->notices, queue);
		is_queued = outq_put(serve->streams.blocks, &queue->pending, line.data, line.len);
		notices_end(serve, queue, COUNTER_MONITORS_CLOSED, !is_queued);
	}
}

void
monitor_round(struct serve *serve)
{
	struct monitors *monitors = &serve->monitors;
	struct event_entry event;

	monitors->is_behind = false;
	for (uint32_t worker = 0; worker < serve->config.worker_count; worker++) {
		enum event_found found = EVENT_ENTRY;

		for (uint32_t left = RECORDS_PER_ROUND; left > 0 && found == EVENT_ENTRY; left--) {
			found = event_ring_next(&serve->insight->monitored[worker], &monitors->at[worker], &event);
			if (found == EVENT_ENTRY)
				deliver(serve, &event);
		}
		monitors->is_behind |= found == EVENT_ENTRY;
		for (struct facts_client *monitor = monitors->first; monitor && found == EVENT_LOST;
		    monitor = monitor->next_monitor)
			close_monitor(serve, monitor);
	}
}

void
monitor_show(struct serve *serve, const struct now *now, const struct endpoint *peer, const struct request *requests,
    uint32_t count)
{
	struct command_record record;

	for (const struct request *request = requests; request < requests + count; request++) {
		if (request->op == OP_PART || (!op_has_key(request->op) && request->op != OP_FLUSH))
			continue;
		record_begin(&record, now_date_of(now, now->wall_ms), peer->ip, peer->port, view_text(""));
		record_add(&record, view_text(op_name(request->op)), 1);
		if (op_has_key(request->op))
			record_add(&record, request->key, 1);
		if ((request->op == OP_SET || request->op == OP_APPEND || request->op == OP_PREPEND) &&
		    request->value.data)
			record_add(&record, request->value, 1);
		insight_show(serve->insight, serve->config.worker, &record);
	}
}
