#include "slipringd/api/body.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/release.h"
#include "slipringd/api/cluster.h"
#include "slipringd/api/json.h"
#include "slipringd/api/process.h"
#include "slipringd/busy.h"
#include "slipringd/clock.h"
#include "slipringd/core/replication_status.h"
#include "slipringd/facts.h"

static uint32_t
worker_count(const struct api_config *config)
{
	return node_config(config->node)->io.worker_count;
}

uint32_t
api_stalled(const struct api_config *config)
{
	return atomic_load_explicit(&config->condition->stalled, memory_order_relaxed);
}

uint32_t
api_deaf(const struct api_config *config)
{
	return atomic_load_explicit(&config->condition->deaf, memory_order_relaxed);
}

static json_t *
workers_array(const struct api_config *config, uint32_t bits)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < worker_count(config); i++)
		if (bits >> i & 1)
			json_array_append_new(list, json_integer(i));
	return list;
}

json_t *
api_body_health(const struct api_config *config, bool *healthy)
{
	uint32_t stalled = api_stalled(config), deaf = api_deaf(config);

	*healthy = stalled == 0 && deaf == 0;
	return json_pack("{s:s, s:s, s:o, s:o}", "status", stalled ? "stalled" : deaf ? "deaf" : "ok", "node",
	    config->config->node_id, "stalled_workers", workers_array(config, stalled), "deaf_workers",
	    workers_array(config, deaf));
}

json_t *
api_unready_reasons(const struct api_view *view)
{
	const struct api_config *config = view->config;
	uint32_t stalled = api_stalled(config), deaf = api_deaf(config);
	json_t *reasons = json_array();
	char resyncing[ADVICE_TEXT_SIZE];
	struct links_report links;
	const char *unready;

	unready = api_cluster_unready(view);
	if (!unready && view->core && replication_status_unready(&view->now.readiness, resyncing))
		unready = resyncing;
	if (unready)
		json_array_append_new(reasons, json_string(unready));
	if (atomic_load_explicit(&config->condition->stopping, memory_order_relaxed))
		json_array_append_new(reasons, json_sprintf("stopping, TCP connections left: %u",
		    atomic_load_explicit(&config->condition->connections, memory_order_relaxed)));
	node_links(config->node, &links);
	for (uint32_t i = 0; i < links.count; i++)
		if (links.list[i].is_active && !links.list[i].is_up)
			json_array_append_new(reasons, json_sprintf("interface %s: link down", links.list[i].interface));
	for (uint32_t i = 0; i < worker_count(config); i++) {
		if (stalled >> i & 1)
			json_array_append_new(reasons, json_sprintf("worker %u does not poll", i));
		if (deaf >> i & 1)
			json_array_append_new(reasons, json_sprintf("worker %u has a stalled receive queue", i));
	}
	return reasons;
}

json_t *
api_links(const struct api_config *config)
{
	json_t *array = json_array();
	struct links_report links;

	node_links(config->node, &links);
	for (uint32_t i = 0; i < links.count; i++)
		json_array_append_new(array, json_pack("{s:s, s:s, s:b}", "interface", links.list[i].interface, "link",
		    links.list[i].is_up ? "up" : "down", "active", links.list[i].is_active));
	return array;
}

json_t *
api_body_ready(struct api_view *view, bool *ready)
{
	const struct api_config *config = view->config;
	json_t *reasons;

	api_view_take(view);
	reasons = api_unready_reasons(view);
	*ready = json_array_size(reasons) == 0;
	return json_pack("{s:s, s:s, s:o}", "status", *ready ? "ready" : "unready", "node", config->config->node_id,
	    "reasons", reasons);
}

/* --- statistics ------------------------------------------------------------------ */

static void
add_counters(struct counters *sum, const struct counters *one)
{
	for (int i = 0; i < COUNTER_COUNT; i++)
		sum->values[i] += counter_read(one, i);
	for (int i = 0; i < DROP_COUNT; i++)
		sum->drops[i] += drop_read(one, i);
	for (int i = 0; i < BUSY_CAUSE_COUNT; i++)
		sum->refusals[i] += counters_refusals(&one, 1, i);
}

/* Without a control core its durations are those of nothing. */
static json_t *
durations_object(const struct api_config *config)
{
	static const struct counters none;
	const struct counters *core = node_core_counters(config->node);
	struct durations rounds = { 0 };

	for (uint32_t i = 0; i < worker_count(config); i++)
		durations_merge(&rounds, &node_counters(config->node, i)->rounds);
	if (!core)
		core = &none;
	return json_pack("{s:o, s:o, s:o}", "worker_round", api_durations_json(&rounds), "core_round",
	    api_durations_json(&core->rounds), "forward", api_durations_json(&core->forwarded));
}

static json_t *
counters_object(const struct counters *counters)
{
	json_t *object = json_object();

	for (int i = 0; i < COUNTER_COUNT; i++)
		json_object_set_new(object, counter_name(i), json_integer((json_int_t)counter_read(counters, i)));
	return object;
}

static json_t *
drops_object(const struct counters *counters)
{
	json_t *object = json_object();

	for (int i = DROP_NONE + 1; i < DROP_COUNT; i++)
		json_object_set_new(object, drop_name(i), json_integer((json_int_t)drop_read(counters, i)));
	return object;
}

static json_t *
refusals_object(const struct counters *sum)
{
	json_t *object = json_object();

	for (int i = 0; i < BUSY_CAUSE_COUNT; i++)
		json_object_set_new(object, busy_cause_name(i), json_integer((json_int_t)sum->refusals[i]));
	return object;
}

static json_t *
store_object(const struct node *node)
{
	json_t *object = json_object();
	struct shard_stats sum;

	store_stats(node_store(node), &sum);
#define FIGURE(name, metric, type, text) json_object_set_new(object, #name, json_integer((json_int_t)sum.name));
#include "store/figure.def"
#undef FIGURE
	return object;
}

static json_int_t
uptime_seconds(const struct api_config *config)
{
	return (json_int_t)((clock_ms() - node_config(config->node)->started_ms) / MS_PER_SEC);
}

json_t *
api_body_stats(const struct api_config *config)
{
	struct counters sum = { 0 };
	json_t *workers = json_array();

	for (uint32_t i = 0; i < worker_count(config); i++) {
		const struct counters *counters = node_counters(config->node, i);

		add_counters(&sum, counters);
		json_array_append_new(workers, json_pack("{s:i, s:o, s:o}", "worker", (int)i, "counters",
		    counters_object(counters), "drops", drops_object(counters)));
	}
	if (node_core_counters(config->node))
		add_counters(&sum, node_core_counters(config->node));
	return json_pack("{s:s, s:s, s:I, s:o, s:o, s:o, s:o, s:o, s:o}", "node", config->config->node_id,
	    "version", SLIPRING_VERSION,
	    "uptime_seconds", uptime_seconds(config), "counters", counters_object(&sum), "drops", drops_object(&sum),
	    "store", store_object(config->node), "durations", durations_object(config), "workers", workers,
	    "refusals", refusals_object(&sum));
}

/* --- workers ----------------------------------------------------------------------- */

double
api_busy_ratio(const struct api_config *config, uint32_t worker)
{
	return (double)atomic_load_explicit(&config->condition->busy[worker], memory_order_relaxed) / BUSY_ALL;
}

static json_t *
worker_object(const struct api_config *config, uint32_t worker)
{
	static const enum counter shown[] = { COUNTER_POLLS, COUNTER_POLLS_BUSY, COUNTER_SLEEPS, COUNTER_RX_FRAMES,
		COUNTER_TX_FRAMES };
	const struct counters *counters = node_counters(config->node, worker);
	struct facts_worker facts;
	struct port_info port;

	node_port_info(config->node, worker, &port);
	facts_worker(node_config(config->node), &port, worker, &facts);
	json_t *object = json_pack("{s:i, s:i, s:s, s:i, s:i, s:i, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:f, s:I, s:I, s:I}",
	    "worker", (int)worker, "lcore", (int)facts.lcore, "cpus", facts.cpus, "numa", facts.numa, "port",
	    (int)facts.port, "queue", (int)facts.queue, "interface", facts.interface, "device", facts.device,
	    "driver", facts.driver, "large_values", facts.large_values, "mac", facts.mac, "link",
	    node_unlinked(config->node) >> worker & 1 ? "down" : "up", "cycles_hz",
	    (json_int_t)facts.cycles_hz, "busy_ratio", api_busy_ratio(config, worker),
	    "rx_missed", (json_int_t)port.rx_missed, "rx_nombuf", (json_int_t)port.rx_nombuf, "tx_errors",
	    (json_int_t)port.tx_errors);
	for (size_t i = 0; i < sizeof shown / sizeof *shown; i++)
		json_object_set_new(object, counter_name(shown[i]),
		    json_integer((json_int_t)counter_read(counters, shown[i])));
	return object;
}

json_t *
api_body_workers(const struct api_config *config)
{
	json_t *array = json_array();

	for (uint32_t i = 0; i < worker_count(config); i++)
		json_array_append_new(array, worker_object(config, i));
	return array;
}

/* --- sockets ------------------------------------------------------------------------- */

static void
add_socket(json_t *array, const char *protocol, const char *local, const char *service, const char *detail)
{
	json_array_append_new(array, json_pack("{s:s, s:s, s:s, s:s}", "protocol", protocol, "local", local,
	    "service", service, "detail", detail));
}

json_t *
api_body_sockets(const struct api_config *config)
{
	struct facts_socket sockets[FACTS_SOCKETS_MAX];
	uint32_t count = facts_sockets(node_config(config->node), sockets);
	json_t *array = json_array();

	for (uint32_t i = 0; i < count; i++)
		add_socket(array, sockets[i].protocol, sockets[i].local, sockets[i].service, sockets[i].detail);
	add_socket(array, "unix", config->config->control_socket, "control", "HTTP");
	if (*config->config->control_listen)
		add_socket(array, "tcp", config->config->control_listen, "control",
		    *config->config->control_tls_cert ? "HTTPS" : "HTTP");
	return array;
}

/* --- the configuration --------------------------------------------------------------------- */

json_t *
api_body_config(const struct api_config *config)
{
	const struct schema schema = config_schema(0);
	struct config *now = malloc(sizeof *now);
	json_t *array = json_array();
	char value[CONFIG_VALUE_SIZE], place[PLACE_SIZE];

	if (!now)
		return array;
	*now = *config->config;
	if (config->reload)
		config->reload->show(config->reload->context, now);
	for (uint32_t i = 0; i < schema.count; i++) {
		schema_print_value(&schema.keys[i], now, value, sizeof value);
		config_place(now, &schema, i, place, sizeof place);
		json_array_append_new(array, json_pack("{s:s, s:s, s:s}", "key", schema.keys[i].path, "value", value, "origin",
		    place));
	}
	free(now);
	return array;
}

/* --- the process --------------------------------------------------------------------------- */

static json_t *
arguments_list(void)
{
	json_t *array = json_array();
	char text[4096];
	size_t len = process_arguments(text, sizeof text);

	for (size_t at = 0; at < len; at += strlen(text + at) + 1)
		json_array_append_new(array, json_string_nocheck(text + at));
	return array;
}

static json_t *
process_object(void)
{
	struct process_figures p;

	process_figures(&p);
	return json_pack("{s:f, s:I, s:I, s:I, s:I, s:I, s:I}", "cpu_seconds", p.cpu_seconds, "resident_bytes",
	    (json_int_t)p.resident_bytes, "virtual_bytes", (json_int_t)p.virtual_bytes, "open_fds", (json_int_t)p.open_fds,
	    "max_fds", (json_int_t)p.max_fds, "threads", (json_int_t)p.threads, "start_seconds", (json_int_t)p.start_seconds);
}

static json_t *
http_object(const struct http_figures *http)
{
	json_t *requests = json_object();
	char status[16];

	for (int i = 0; i < HTTP_STATUS_MAX; i++) {
		if (!http->by_status[i])
			continue;
		snprintf(status, sizeof status, "%d", i);
		json_object_set_new(requests, status, json_integer((json_int_t)http->by_status[i]));
	}
	return json_pack("{s:o, s:i, s:I, s:o}", "requests", requests, "connections", (int)http->connections, "overdue",
	    (json_int_t)http->overdue, "durations", api_durations_json(&http->durations));
}

json_t *
api_body_debug(struct api_view *view, const struct http_figures *http)
{
	api_view_take(view);
	return json_pack("{s:o, s:s, s:I, s:o, s:o}", "cmdline", arguments_list(), "version", SLIPRING_VERSION, "era",
	    (json_int_t)view->now.cluster.epoch, "process", process_object(), "http", http_object(http));
}
