/* server.c - commands about the node: INFO, TIME, WAIT and DEBUG. */
#include <stdio.h>

#include "acl/acl.h"
#include "proto/resp/commands/config.h"
#include "proto/resp/insight/figures.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/commands/role.h"
#include "proto/resp/script_cache.h"
#include "proto/rights.h"

/* --- INFO --------------------------------------------------------------------------- */

struct info {
	struct resp_out out;
	const struct stream_facts *facts;
	const struct now *now;
	uint32_t totals; /* lines of total() so far */
	bool resets;     /* these become the baseline */
};

static uint64_t
sum(const struct stream_facts *facts, enum counter counter)
{
	return counters_sum(facts->counters, facts->worker_count, counter);
}

static void
line(struct info *info, const char *name, uint64_t number)
{
	resp_format(&info->out, "%s:%llu\r\n", name, (unsigned long long)number);
}

/* A line that CONFIG RESETSTAT sets to 0. Only stats() has such lines, and always the same ones. */
static void
total(struct info *info, const char *name, uint64_t number)
{
	_Atomic uint64_t *at_reset;

	CHECK(info->totals < BASELINE_TOTALS_MAX);
	at_reset = &info->facts->meter.node->baseline.totals[info->totals++];
	if (info->resets)
		*at_reset = number;
	line(info, name, baseline_since(number, *at_reset));
}

/* Two lines; the second one as people read bytes: 1.50M. */
static void
line_bytes(struct info *info, const char *name, uint64_t bytes)
{
	static const char units[] = "BKMGTP";
	double shown = (double)bytes;
	uint32_t unit = 0;

	while (shown >= 1024 && unit + 2 < sizeof units) {
		shown /= 1024;
		unit++;
	}
	line(info, name, bytes);
	resp_format(&info->out, "%s_human:%.*f%c\r\n", name, unit > 0 ? 2 : 0, shown, units[unit]);
}

static void
line_text(struct info *info, const char *name, const char *text)
{
	resp_format(&info->out, "%s:%s\r\n", name, text);
}

static uint64_t
uptime_s(const struct info *info)
{
	uint64_t start = info->facts->start_wall_ms;

	return info->now->wall_ms > start ? (info->now->wall_ms - start) / MS_PER_SEC : 0;
}

/* Clients notice a restart by this line. Like Redis' it has 40 hexadecimal digits. */
static void
line_run_id(struct info *info)
{
	const struct stream_facts *facts = info->facts;
	char process[128], id[RESP_ID_SIZE];

	snprintf(process, sizeof process, "%u %llu %llu %s", facts->boot, (unsigned long long)facts->start_wall_ms,
	    (unsigned long long)facts->process_id, facts->node_name);
	resp_id_of(process, id);
	line_text(info, "run_id", id);
}

static void
server(struct info *info)
{
	line_text(info, "redis_version", RESP_REDIS_VERSION);
	line_text(info, "slipring_version", info->facts->version);
	line_text(info, "redis_mode", resp_is_cluster(info->facts) ? "cluster" : "standalone");
	line_text(info, "os", "Linux");
	line(info, "arch_bits", 64);
	line(info, "process_id", info->facts->process_id);
	line_run_id(info);
	if (info->facts->ring) /* slipring migrate notices by this line that a member has failed or restarted */
		line(info, "slipring_epoch", info->facts->ring->topology.epoch);
	if (info->facts->databases.alias != 0)
		line(info, "slipring_database_alias", info->facts->databases.alias);
	if (!acl_allows_all_keys(stream_user(info->facts), ACL_READ)) /* an export would be incomplete */
		line(info, "slipring_hides_keys", 1);
	line(info, "tcp_port", info->facts->resp_port ? info->facts->resp_port : info->facts->resp_tls_port);
	line(info, "server_time_usec", now_date_of(info->now, info->now->wall_ms) * 1000);
	line(info, "uptime_in_seconds", uptime_s(info));
	line(info, "uptime_in_days", uptime_s(info) / 86400);
	line(info, "io_threads_active", info->facts->worker_count);
}

static void
clients(struct info *info)
{
	const struct broker *broker = info->facts->pubsub ? info->facts->pubsub->broker : NULL;
	const struct insight *insight = info->facts->meter.node;

	line(info, "connected_clients", info->facts->connections);
	line(info, "maxclients", info->facts->clients_max);
	line(info, "blocked_clients", (broker ? broker->blocked : 0) + insight->paused);
	line(info, "tracking_clients", info->facts->tracking_clients);
	line(info, "pubsub_clients", broker ? broker->subscribers : 0);
	line(info, "watching_clients", command_stats_watching(insight->stats, insight->worker_count));
}

static const struct stream_usage *
usage_of(const struct info *info)
{
	static const struct stream_usage unknown;

	return info->facts->usage ? info->facts->usage : &unknown;
}

static void
memory(struct info *info)
{
	const struct stream_store_figures *store = &info->facts->store;
	uint64_t used = store->active_bytes + store->table_bytes, needed = store->item_bytes + store->table_bytes;
	uint64_t peak = usage_of(info)->peak_bytes;

	line_bytes(info, "used_memory", used);
	line_bytes(info, "used_memory_rss", usage_of(info)->resident_bytes);
	line_bytes(info, "used_memory_peak", peak > used ? peak : used);
	line(info, "used_memory_dataset", store->item_bytes);
	line(info, "used_memory_overhead", store->table_bytes);
	line_bytes(info, "total_system_memory", usage_of(info)->machine_bytes);
	line_bytes(info, "used_memory_lua", 0);
	line(info, "number_of_cached_scripts", script_cache_count(info->facts->scripts));
	line_bytes(info, "maxmemory", resp_maxmemory(info->facts));
	line_text(info, "maxmemory_policy", resp_maxmemory_policy(info->facts));
	/* Of the allocator's pages. The process also has packet buffers, which are no waste. */
	resp_format(&info->out, "mem_fragmentation_ratio:%.2f\r\n",
	    needed > 0 && used > needed ? (double)used / (double)needed : 1.0);
	line(info, "mem_fragmentation_bytes", used > needed ? used - needed : 0);
	line_text(info, "mem_allocator", "jemalloc");
}

static void
cpu(struct info *info)
{
	uint64_t system_us = usage_of(info)->system_us, user_us = usage_of(info)->user_us;

	resp_format(&info->out, "used_cpu_sys:%.6f\r\nused_cpu_user:%.6f\r\n", (double)system_us / 1e6,
	    (double)user_us / 1e6);
	line_text(info, "used_cpu_sys_children", "0.000000");
	line_text(info, "used_cpu_user_children", "0.000000");
}

static uint64_t
count_changes(const struct stream_facts *facts)
{
	return facts->store.total_items + sum(facts, COUNTER_DELETE_HITS) + sum(facts, COUNTER_CMD_FLUSH);
}

/* A checkpoint is both of Redis' background jobs: a save, and with a log also its rewrite. */
static void
persistence(struct info *info)
{
	static const struct persistence_state off;
	const struct persistence_state *state = info->facts->persistence ? info->facts->persistence : &off;
	const char *checkpoint_status = state->checkpoint_failed ? "err" : "ok";
	bool logs = persistence_logs_changes(state), running = state->checkpointing;

	/* From BGSAVE's reply on, though the recorder may not have seen the ticket yet. */
	running |= state->tickets[PERSISTENCE_CHECKPOINT].asked > state->tickets[PERSISTENCE_CHECKPOINT].done &&
	    state->tickets[PERSISTENCE_CHECKPOINT].asked > state->tickets[PERSISTENCE_CHECKPOINT].refused;
	line(info, "loading", 0);
	line(info, "async_loading", 0);
	line(info, "rdb_bgsave_in_progress", running);
	line(info, "aof_enabled", logs);
	line(info, "aof_rewrite_in_progress", logs && running);
	line(info, "rdb_changes_since_last_save", state != &off ? state->unsaved : count_changes(info->facts));
	if (state == &off)
		return;
	line(info, "rdb_last_save_time", resp_last_save_s(info->facts, info->now));
	line_text(info, "rdb_last_bgsave_status", checkpoint_status);
	line(info, "rdb_saves", state->checkpoints);
	if (!logs)
		return;
	line_text(info, "aof_last_bgrewrite_status", checkpoint_status);
	line_text(info, "aof_last_write_status", persistence_is_unwritable(state) ? "err" : "ok");
	line(info, "aof_current_size", state->log_bytes);
}

static uint32_t
subscribed_names(const struct stream_facts *facts, enum channel_kind kind)
{
	return facts->pubsub ? facts->pubsub->broker->names[kind] : 0;
}

static void
failed_logins(struct info *info)
{
	const struct stream_facts *facts = info->facts;
	uint64_t native = 0;

	for (uint32_t i = 0; i < facts->worker_count; i++)
		native += drop_read(facts->counters[i], DROP_NATIVE_AUTH);
	total(info, "acl_access_denied_auth", sum(facts, COUNTER_RESP_LOGINS_FAILED));
	total(info, "acl_access_denied_cmd", facts->acl ? facts->acl->log.totals[ACL_COMMAND] : 0);
	total(info, "acl_access_denied_key", facts->acl ? facts->acl->log.totals[ACL_KEY] : 0);
	total(info, "acl_access_denied_channel", facts->acl ? facts->acl->log.totals[ACL_CHANNEL] : 0);
	total(info, "acl_access_denied_db", facts->acl ? facts->acl->log.totals[ACL_DATABASE] : 0);
	total(info, "failed_logins_memcached", sum(facts, COUNTER_MEMCACHED_LOGINS_FAILED));
	total(info, "failed_logins_native", native);
	total(info, "failed_logins_http", facts->usage ? facts->usage->http_logins_failed : 0);
}

static void
stats(struct info *info)
{
	const struct stream_facts *facts = info->facts;

	total(info, "total_connections_received", facts->connections_total);
	total(info, "total_commands_processed", sum(facts, COUNTER_COMMANDS));
	line(info, "instantaneous_ops_per_sec", facts->operations_per_second);
	total(info, "total_net_input_bytes", sum(facts, COUNTER_RX_BYTES));
	total(info, "total_net_output_bytes", sum(facts, COUNTER_TX_BYTES));
	total(info, "rejected_connections", counters_rejected(facts->counters, facts->worker_count));
	total(info, "expired_subkeys", sum(facts, COUNTER_FIELDS_EXPIRED));
	total(info, "expired_keys", facts->store.expired_reclaimed);
	total(info, "evicted_keys", facts->store.evictions);
	total(info, "keyspace_hits", sum(facts, COUNTER_GET_HITS));
	total(info, "keyspace_misses", sum(facts, COUNTER_GET_MISSES));
	line(info, "pubsub_channels", subscribed_names(facts, CHANNEL_PLAIN));
	line(info, "pubsub_patterns", subscribed_names(facts, CHANNEL_PATTERN));
	line(info, "pubsubshard_channels", subscribed_names(facts, CHANNEL_SHARDED));
	line(info, "latest_fork_usec", 0);
	total(info, "total_error_replies", command_stats_error_replies(facts->meter.node->stats, facts->worker_count));
	failed_logins(info);
}

static void
replication(struct info *info)
{
	resp_put_replication(&info->out, info->facts);
}

static void
command_stats(struct info *info)
{
	resp_put_command_stats(&info->out, info->facts->meter.node);
}

static void
error_stats(struct info *info)
{
	resp_put_error_stats(&info->out, info->facts->meter.node);
}

static void
latency_stats(struct info *info)
{
	resp_put_latency_stats(&info->out, info->facts->meter.node);
}

static void
cluster(struct info *info)
{
	line(info, "cluster_enabled", resp_is_cluster(info->facts));
}

/* For tools that must ask every node, also where CLUSTER SLOTS is refused. */
static void
peers(struct info *info)
{
	const struct stream_facts *facts = info->facts;
	char host[RESP_HOST_SIZE];

	for (uint16_t i = 0; facts->ring && i < facts->ring->topology.count; i++)
		if (i != facts->self && ring_state_owns(facts->ring->topology.members[i].state) &&
		    stream_port(facts, &facts->nodes[i]) != 0)
			resp_format(&info->out, "peer%u:ip=%s,port=%u\r\n", i, resp_endpoint(&facts->nodes[i], host),
			    stream_port(facts, &facts->nodes[i]));
}

/* Tools add these numbers up over all nodes, so replicas' copies are left out. */
static void
keyspace(struct info *info)
{
	const struct stream_facts *facts = info->facts;

	for (uint8_t database = 0; database < (uint8_t)DATABASE_COUNT; database++)
		if (facts->led_keys[database] > 0 && (database == 0 || database != facts->databases.alias))
			resp_format(&info->out, "db%u:keys=%llu,expires=%llu,avg_ttl=0\r\n",
			    database_number(&facts->databases, database), (unsigned long long)facts->led_keys[database],
			    (unsigned long long)facts->led_keys_expiring[database]);
}

static const struct {
	const char *name, *title;
	void (*put)(struct info *);
	bool usual; /* without being asked for */
} sections[] = {
	{ "server", "Server", server, true }, { "clients", "Clients", clients, true },
	{ "memory", "Memory", memory, true }, { "persistence", "Persistence", persistence, true },
	{ "stats", "Stats", stats, true },
	{ "replication", "Replication", replication, true }, { "cpu", "CPU", cpu, true },
	{ "commandstats", "Commandstats", command_stats, false },
	{ "errorstats", "Errorstats", error_stats, true }, { "latencystats", "Latencystats", latency_stats, false },
	{ "cluster", "Cluster", cluster, true }, { "keyspace", "Keyspace", keyspace, true },
	{ "peers", "Peers", peers, false },
};

static bool
is_wanted(uint32_t section, const struct resp_args *args)
{
	if (args->count == 1)
		return sections[section].usual;
	for (uint32_t i = 1; i < args->held; i++) {
		if (resp_is(args->at[i], "all") || resp_is(args->at[i], "everything") ||
		    (resp_is(args->at[i], "default") && sections[section].usual) ||
		    resp_is(args->at[i], sections[section].name))
			return true;
	}
	return false;
}

void
resp_parse_info(struct resp_parse *p)
{
	resp_parse_alone(p);
	for (uint32_t i = 0; i < sizeof sections / sizeof sections[0]; i++)
		if (sections[i].put == keyspace && is_wanted(i, &p->args)) /* see stream_wants_key_count() */
			p->pass->requests[p->pass->count - 1].options = REQUEST_TALLY;
}

void
resp_compose_info(struct resp_compose *c, const struct resp_run *run)
{
	struct info info = { .facts = c->reply->facts, .now = c->reply->now };
	struct outq queue = { 0 };
	struct resp_args args;
	bool begun = false;

	resp_args_of(c, run, &args);
	resp_out_begin(&info.out, c->reply->blocks, &queue);
	for (uint32_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
		if (!is_wanted(i, &args))
			continue;
		resp_format(&info.out, "%s# %s\r\n", begun ? "\r\n" : "", sections[i].title);
		sections[i].put(&info);
		begun = true;
	}
	resp_verbatim(c, &info.out);
}

void
resp_compose_config_resetstat(struct resp_compose *c, const struct resp_run *run)
{
	struct info info = { .facts = c->reply->facts, .now = c->reply->now, .resets = true, .out.muted = true };
	struct insight *insight = info.facts->meter.node;

	(void)run;
	stats(&info);
	baseline_reset(&insight->baseline, insight->stats, insight->worker_count);
	resp_reply(c, RESP_REPLY_OK);
}

/* --- the rest ----------------------------------------------------------------------- */

void
resp_parse_debug(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_DEBUG_REFUSED);
}

void
resp_compose_time(struct resp_compose *c, const struct resp_run *run)
{
	uint64_t ms = now_date_of(c->reply->now, c->reply->now->wall_ms);
	char text[24];

	(void)run;
	resp_array(&c->out, 2);
	snprintf(text, sizeof text, "%llu", (unsigned long long)(ms / 1000));
	resp_bulk_text(&c->out, text);
	snprintf(text, sizeof text, "%llu", (unsigned long long)(ms % 1000 * 1000));
	resp_bulk_text(&c->out, text);
}

void
resp_parse_wait(struct resp_parse *p)
{
	int64_t replicas, timeout;

	if (!resp_number(p->args.at[1], &replicas))
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	else if (!resp_number(p->args.at[2], &timeout))
		resp_refuse(p, RESP_REPLY_BAD_TIMEOUT);
	else
		resp_refuse(p, timeout < 0 ? RESP_REPLY_NEGATIVE_TIMEOUT : RESP_REPLY_COMPOSED);
}

/* A write is answered when all nodes that are in sync have it, so there is nothing to wait for. */
void
resp_compose_wait(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_integer(&c->out, resp_count_replicas(c));
}
