#include "proto/resp/commands/config.h"

#include <stdio.h>

#include "proto/resp/commands/pubsub.h"
#include "pubsub/keyspace.h"

static uint64_t maxclients(const struct stream_facts *facts) { return facts->clients_max; }
static uint64_t port(const struct stream_facts *facts) { return facts->resp_port; }
static uint64_t tls_port(const struct stream_facts *facts) { return facts->resp_tls_port; }
static uint64_t idle_timeout(const struct stream_facts *facts) { return facts->idle_timeout_s; }
static const char *cluster_enabled(const struct stream_facts *facts) { return resp_is_cluster(facts) ? "yes" : "no"; }

/* The store follows a smaller budget only as fast as it evicts. */
uint64_t
resp_maxmemory(const struct stream_facts *facts)
{
	const int64_t bytes = insight_setting(facts->meter.node, LIVE_MEMORY);

	return bytes > 0 ? (uint64_t)bytes : facts->memory_bytes;
}

const char *
resp_maxmemory_policy(const struct stream_facts *facts)
{
	static const char *const names[] = { "allkeys-lfu", "volatile-lfu", "noeviction",
		[EVICTION_AUTO] = "allkeys-lfu" /* a client must not take a lock without an expiry for safe */ };

	return names[facts->eviction];
}

/* Some clients refuse a number that is not below this one. */
static uint64_t
databases(const struct stream_facts *facts)
{
	return facts->databases.alias < DATABASE_COUNT ? DATABASE_COUNT : facts->databases.alias + 1u;
}

static const char *
appendonly(const struct stream_facts *facts)
{
	return persistence_logs_changes(facts->persistence) ? "yes" : "no";
}

static const char *
log_level(const struct stream_facts *facts)
{
	static const char *const names[] = { "nothing", "warning", "notice", "debug" };

	return names[insight_setting(facts->meter.node, LIVE_LOG_LEVEL) % 4];
}

static void
print_keyspace_events(const struct stream_facts *facts, char *text)
{
	keyspace_flags_print(resp_keyspace_events(facts), text);
}

/* What clients and tools ask for, and what has a counterpart here. */
static const struct resp_setting settings[] = {
	{ .name = "appendfsync", .ours = "persistence.mode" },
	{ .name = "appendonly", .ours = "persistence.mode", .word = appendonly },
	{ .name = "bind", .ours = "bind" },
	{ .name = "busy-reply-threshold", .ours = "resp.work_limit" },
	{ .name = "client-output-buffer-limit", .ours = "resp.subscriber_memory" },
	{ .name = "cluster-enabled", .ours = "resp.cluster", .word = cluster_enabled },
	{ .name = "databases", .number = databases },
	{ .name = "dir", .ours = "state_dir" },
	{ .name = "io-threads", .ours = "workers", .text = "1" },
	{ .name = "latency-monitor-threshold", .kind = SETTING_NUMBER, .live = LIVE_SPIKE_MS },
	{ .name = "latency-tracking", .text = "yes" },
	{ .name = "latency-tracking-info-percentiles", .text = "50 99 99.9" },
	{ .name = "lfu-log-factor", .text = "0" },
	{ .name = "logfile", .ours = "log_file" },
	{ .name = "loglevel", .word = log_level, .kind = SETTING_LOG_LEVEL, .live = LIVE_LOG_LEVEL },
	{ .name = "lua-time-limit", .ours = "resp.work_limit" },
	{ .name = "maxclients", .ours = "tcp.connections", .number = maxclients },
	{ .name = "maxmemory", .number = resp_maxmemory, .kind = SETTING_MEMORY, .live = LIVE_MEMORY },
	{ .name = "maxmemory-clients", .ours = "tcp.memory" },
	{ .name = "maxmemory-policy", .ours = "eviction", .word = resp_maxmemory_policy },
	{ .name = "min-replicas-to-write", .ours = "cluster.write_consistency" },
	{ .name = "notify-keyspace-events", .print = print_keyspace_events, .kind = SETTING_EVENTS },
	{ .name = "port", .ours = "resp.port", .number = port },
	{ .name = "proto-max-bulk-len", .text = "67108864" },
	{ .name = "requirepass", .ours = "resp.password_file" },
	{ .name = "save", .ours = "persistence.mode", .text = "" },
	{ .name = "slowlog-log-slower-than", .kind = SETTING_NUMBER, .live = LIVE_SLOW_US, .least = -1 },
	{ .name = "slowlog-max-len", .kind = SETTING_NUMBER, .live = LIVE_SLOW_COUNT },
	{ .name = "tcp-keepalive", .ours = "tcp.keepalive" },
	{ .name = "timeout", .ours = "tcp.idle_timeout", .number = idle_timeout },
	{ .name = "tls-ca-cert-file", .ours = "tls.client_ca" },
	{ .name = "tls-cert-file", .ours = "tls.cert" },
	{ .name = "tls-key-file", .ours = "tls.key" },
	{ .name = "tls-port", .ours = "resp.tls_port", .number = tls_port },
	{ .name = "unixsocket", .ours = "resp.socket" },
};

enum { SETTINGS = sizeof settings / sizeof settings[0] };

const struct resp_setting *
resp_setting_find(struct view name)
{
	for (uint32_t i = 0; i < SETTINGS; i++)
		if (resp_is(name, settings[i].name))
			return &settings[i];
	return NULL;
}

const char *
resp_setting_value(const struct resp_setting *setting, const struct stream_facts *facts, char room[RESP_SETTING_SIZE])
{
	if (setting->kind == SETTING_NUMBER)
		snprintf(room, RESP_SETTING_SIZE, "%lld", (long long)insight_setting(facts->meter.node, setting->live));
	else if (setting->number)
		snprintf(room, RESP_SETTING_SIZE, "%llu", (unsigned long long)setting->number(facts));
	else if (setting->print)
		setting->print(facts, room);
	else
		return setting->word ? setting->word(facts) : setting->text;
	return room;
}

/* *name: as it was asked for, or the setting's own where that was a pattern. */
static bool
is_asked(const struct resp_setting *setting, const struct resp_args *args, struct glob_effort *effort,
    struct view *name)
{
	struct resp_walk walk = resp_walk_from(args, 2);
	struct view pattern;

	while (resp_walk_next(&walk, &pattern)) {
		if (!glob_matches(pattern, view_text(setting->name), true, effort))
			continue;
		*name = resp_is(pattern, setting->name) ? pattern : view_text(setting->name);
		return true;
	}
	return false;
}

void
resp_compose_config_get(struct resp_compose *c, const struct resp_run *run)
{
	struct glob_effort effort = { 0 };
	char rooms[SETTINGS][RESP_SETTING_SIZE];
	const char *values[SETTINGS];
	struct view names[SETTINGS];
	struct resp_args args;
	uint32_t count = 0;

	resp_args_of(c, run, &args);
	for (uint32_t i = 0; i < SETTINGS; i++) {
		values[count] = resp_setting_value(&settings[i], c->reply->facts, rooms[count]);
		count += values[count] && is_asked(&settings[i], &args, &effort, &names[count]);
	}
	if (effort.too_much) {
		resp_reply(c, RESP_REPLY_PATTERN_TOO_SLOW);
		return;
	}
	resp_map(c, count);
	for (uint32_t i = 0; i < count; i++) {
		resp_bulk(&c->out, names[i]);
		resp_bulk_text(&c->out, values[i]);
	}
}
