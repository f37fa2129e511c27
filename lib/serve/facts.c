#include "serve/facts.h"

#include <stdlib.h>

#include "serve/condition.h"
#include "proto/resp/resp.h"
#include "serve/redis/run/step_board.h"
#include "serve/redis/pages/storage.h"
#include "serve/state.h"
#include "store/protection.h"
#include "store/reservation.h"

static bool
resize_store(const struct stream_facts *facts, uint64_t memory_bytes)
{
	const struct serve *serve = (const void *)((const char *)facts - offsetof(struct serve, facts.facts));

	return store_resize(serve->config.store, memory_bytes);
}

/*
 * The pool has room for the longest text, so that one stalled upload cannot keep another from finishing. A node of a
 * cluster also holds the texts of other nodes, so a tight memory limit does not allow that.
 */
static void
init_texts(struct facts *facts, const struct serve_config *config)
{
	const uint64_t memory = config->resp_step_memory;
	const uint32_t longest = memory != 0 && memory < STRING_LEN_MAX ? (uint32_t)memory + VALUE_LEN_MAX : RESP_TEXT_MAX;

	facts->texts = (struct long_texts){ config->steps ? &config->steps->texts : &facts->own_pool,
		.limit = memory / 2 > longest ? memory / 2 : longest };
	if (config->ring && facts->texts.limit > store_overhead_max(config->store) / 2)
		facts->texts.limit = store_overhead_max(config->store) / 2;
	facts->facts.texts = &facts->texts;
	facts->facts.text_len_max = longest;
}

bool
facts_init(struct facts *facts, const struct serve_config *config, struct insight *insight)
{
	struct stream_facts *f = &facts->facts;

	*facts = (struct facts){ 0 };
	facts->table = calloc(config->connections_max, sizeof *facts->table); /* pages come with their first use */
	f->version = config->version;
	f->node_name = config->node_name ? config->node_name : "";
	f->start_wall_ms = config->start_wall_ms;
	f->process_id = config->process_id;
	f->worker = config->worker;
	f->worker_count = config->worker_count;
	f->connections_max = config->connections_max * config->worker_count;
	f->clients_max = f->connections_max - config->descriptors_lacking;
	f->resp_port = config->resp_port;
	f->resp_tls_port = config->resp_tls_port;
	f->memcached_port = config->memcached_port;
	f->standalone = config->resp_standalone;
	f->first_port_redirects = config->resp_redirect;
	f->sentinel_name = config->sentinel_name;
	f->sentinel_needs_login = config->sentinel_needs_login;
	f->failover = config->failover;
	f->client_host = config->client_host;
	f->clustered = config->ring != NULL;
	f->boot = config->boot;
	f->eviction = store_eviction(config->store);
	f->databases.alias = (uint16_t)config->resp_database;
	f->usage = config->usage;
	f->persistence = config->persistence;
	f->own_counters = config->counters;
	f->report_login = config->report_login;
	f->refusals = (struct refusal_log){ config->report_refusal, config->counters };
	f->acl = config->acl;
	init_texts(facts, config);
	f->scripts = config->scripts;
	f->scripts_off = config->resp_scripts_off;
	f->ids = config->relays ? (const uint64_t *const *)config->relays->ids : NULL;
	f->self = RING_NOBODY;
	f->resize = resize_store;
	f->idle_timeout_s = config->idle_timeout_s;
	f->meter = (struct insight_meter){ .node = insight, .stats = &insight->stats[config->worker],
		.read_clock = config->read_clock };
	memcpy(f->ip, config->ip, sizeof f->ip);
	for (uint32_t i = 0; i < config->worker_count; i++)
		f->counters[i] = config->all_counters[i];
	return facts->table || config->connections_max == 0;
}

void
facts_deinit(struct facts *facts)
{
	long_texts_tick(&facts->texts, NULL);
	free(facts->table);
}

/* --- sums ------------------------------------------------------------------------------------ */

static void
sum_counters(struct facts *facts, uint64_t now_ns)
{
	struct stream_facts *f = &facts->facts;
	const struct counters *const *all = (const struct counters *const *)f->counters;
	uint64_t done = counters_sum(all, f->worker_count, COUNTER_COMMANDS), passed_ns = now_ns - facts->summed_ns;
	const uint32_t departed = f->meter.node->departed, open = (uint32_t)counters_open(all, f->worker_count);

	f->connections = open > departed ? open - departed : 0;
	f->connections_total = counters_sum(all, f->worker_count, COUNTER_TCP_ACCEPTED);
	if (facts->summed_ns != 0 && passed_ns > 0)
		f->operations_per_second = (done - facts->operations) * MS_PER_SEC / (passed_ns / NS_PER_MS + 1);
	facts->operations = done;
	facts->summed_ns = now_ns;
}

static void
sum_store(struct stream_facts *f, struct store *store)
{
	struct shard_stats sum;

	store_stats(store, &sum);
	f->memory_bytes = sum.budget_bytes;
	f->store = (struct stream_store_figures){ .items = sum.items, .item_bytes = sum.item_bytes,
		.active_bytes = sum.active_bytes, .table_bytes = sum.table_bytes, .budget_bytes = sum.budget_bytes,
		.evictions = sum.evictions, .expired_reclaimed = sum.expired_reclaimed, .total_items = sum.total_items };
}

static void
sum_tracking(struct stream_facts *f, const struct relays *relays)
{
	f->tracking_clients = 0;
	for (uint32_t i = 0; relays && i < relays->worker_count; i++)
		f->tracking_clients += __atomic_load_n(&relays->tracking[i], __ATOMIC_RELAXED);
}

/* A node knows only its own fullness. Under EVICTION_AUTO that is rare enough to be worth the look. */
static bool
may_be_full(const struct serve *serve)
{
	const enum eviction_policy policy = serve->facts.facts.eviction;

	if (policy != EVICTION_AUTO)
		return policy != EVICTION_ALL;
	return serve->facts.facts.clustered || store_fullness(serve->config.store) != FULLNESS_NONE;
}

void
facts_refresh(struct serve *serve, const struct now *now)
{
	struct facts *facts = &serve->facts;

	facts->facts.condition = serve_condition(serve);
	facts->facts.may_be_full = may_be_full(serve);
	if (serve->config.item_len_max > VALUE_LEN_MAX)
		facts->facts.item_len_max = storage_has_level_11(serve) ? serve->config.item_len_max : 0;
	facts->facts.ring = serve->ring ? &serve->ring->snapshot : NULL;
	facts->facts.nodes = serve->ring ? serve->ring->nodes : NULL;
	facts->facts.self = serve->ring ? serve->ring->self : RING_NOBODY;
	facts->facts.ring_text = serve->ring ? serve->ring->ring_text : NULL;
	facts->facts.clients = facts->first ? &facts->first->client : NULL;
	meter_renew(&facts->facts.meter, now->mono_ns);
	if (now->mono_ns < facts->due_ns)
		return;
	facts->due_ns = now->mono_ns + FACTS_PERIOD_NS;
	sum_counters(facts, now->mono_ns);
	sum_store(&facts->facts, serve->config.store);
	sum_tracking(&facts->facts, serve->config.relays);
}

void
facts_count_keys(struct serve *serve)
{
	/* With one slot a replica counts its copies, as in Redis. Otherwise the counts of all nodes add up. */
	const struct slot_set *led = serve->ring && !mapping_has_one_slot() ? &serve->ring->own : NULL;

	for (uint8_t database = 0; database < (uint8_t)DATABASE_COUNT; database++) {
		struct store_keys count = { 0, 0 };

		if (condition_refusal(serve) == OP_STATUS_OK)
			count = store_count_keys(serve->config.store, database, led);
		serve->facts.facts.led_keys[database] = count.keys;
		serve->facts.facts.led_keys_expiring[database] = count.expiring;
	}
}

/* --- connections ----------------------------------------------------------------------------- */

/* Told by an id: the worker, and the index there (stream_client_worker). */
static uint64_t
new_id(struct facts *facts, uint32_t index)
{
	const struct stream_facts *f = &facts->facts;

	return (facts->opened++ * (f->connections_max / f->worker_count) + index) * f->worker_count + f->worker + 1;
}

static void
note_id(struct serve *serve, uint32_t index, uint64_t id)
{
	if (serve->config.relays)
		__atomic_store_n(&serve->config.relays->ids[serve->config.worker][index], id, __ATOMIC_RELAXED);
}

static struct tracking *
tracking_of(const struct serve *serve, uint32_t index)
{
	return serve->tracks.trackers ? &serve->tracks.trackers[index].tracking : NULL;
}

static void
note_port(const struct serve_config *config, const struct turn *turn, struct facts_client *entry)
{
	const uint16_t port = turn->peer.local_port; /* 0: a Unix socket of a node without clear-text ports */
	bool second = port != 0 && (port == config->resp_cluster_port || port == config->resp_tls_cluster_port);

	entry->tls = port != 0 && (port == config->resp_tls_port || port == config->resp_tls_cluster_port);
	entry->is_sentinel = second && config->sentinel_name;
	second &= !entry->is_sentinel;
	entry->redirect = config->resp_redirect != second; /* one port redirects, and the other one forwards */
	if (config->sockets_forward && turn->peer.socket != ENDPOINT_CARD)
		entry->redirect = false;
	entry->is_second_port = second;
}

void
facts_open(struct serve *serve, const struct turn *turn, const struct stream_state *state)
{
	struct facts *facts = &serve->facts;
	struct facts_client *entry = &facts->table[turn->id.index];

	*entry = (struct facts_client){ .client = { .id = new_id(facts, turn->id.index), .opened_ns = turn->opened_ns, .heard_ns = turn->opened_ns,
		.peer = turn->peer, .service = turn->service, .state = state, .out = turn->out, .wire = turn->wire,
		.tracking = tracking_of(serve, turn->id.index), .login = &entry->login } };
	if (serve->pubsub.subscribers) {
		entry->client.subscriber = &serve->pubsub.subscribers[turn->id.index];
		entry->client.waiter = &serve->waiters.table[turn->id.index];
	}
	note_port(&serve->config, turn, entry);
	if (turn->id.index >= facts->index_end)
		facts->index_end = turn->id.index + 1;
	note_id(serve, turn->id.index, entry->client.id);
	memcpy(entry->client.ip, turn->local_ip ? turn->local_ip : facts->facts.ip, sizeof entry->client.ip);
	if (facts->first) {
		entry->client.next = &facts->first->client;
		facts->first->before = entry;
	}
	facts->first = entry;
	facts->facts.clients = &entry->client;
}

void
facts_close(struct serve *serve, uint32_t index)
{
	struct facts *facts = &serve->facts;
	struct facts_client *entry = &facts->table[index], *next = (struct facts_client *)(uintptr_t)entry->client.next;

	if (next)
		next->before = entry->before;
	if (entry->before)
		entry->before->client.next = entry->client.next;
	else
		facts->first = next;
	facts->facts.clients = facts->first ? &facts->first->client : NULL;
	note_id(serve, index, 0);
}

void
facts_hang_up(struct serve *serve, uint32_t index)
{
	note_id(serve, index, 0);
}

const struct stream_facts *
facts_visit(struct serve *serve, const struct turn *turn, const struct now *now)
{
	struct stream_facts *f = &serve->facts.facts;
	struct facts_client *entry = &serve->facts.table[turn->id.index];
	struct stream_client *client = &entry->client;
	const struct serve_secrets *secrets = serve->secrets;
	const char *password = client->service == SERVICE_RESP ? secrets->resp : secrets->memcached;

	f->password = *password ? password : NULL;
	f->client = client;
	f->redirect = entry->redirect;
	f->is_second_port = entry->is_second_port;
	f->is_sentinel = entry->is_sentinel;
	f->tls = entry->tls;
	f->tracking = tracking_of(serve, turn->id.index);
	if (turn->input.len > 0)
		client->heard_ns = now->mono_ns;
	client->input_len = turn->input.len - turn->consumed;
	return f;
}
