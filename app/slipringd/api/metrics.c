#include "slipringd/api/metrics.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/release.h"
#include "control/exposition.h"
#include "proto/operation.h"
#include "proto/relay.h"
#include "slipringd/api/body.h"
#include "slipringd/api/replication.h"
#include "slipringd/api/process.h"
#include "slipringd/core/replication_status.h"

enum { NAME_SIZE = 80, LABEL_SIZE = 16 };

struct metrics {
	struct exposition e;
	const struct api_config *config;
	uint32_t workers;
	char labels[WORKER_MAX][LABEL_SIZE]; /* "0", "1", ... */
};

#define WORKER_LABELS(m, i) ((const char *const []){ "worker", (m)->labels[i], NULL })

static const struct counters *
counters_of(const struct metrics *m, uint32_t worker)
{
	return node_counters(m->config->node, worker);
}

/* Told with labels by put_counters_of_cluster(). */
static bool
is_labelled(int counter)
{
	return counter >= COUNTER_CLUSTER_PACKETS_IN && counter <= COUNTER_CLUSTER_REPLAYED;
}

/* What the control core counts, of which a node has one at most. */
static void
put_core(struct metrics *m)
{
	const struct counters *counters = node_core_counters(m->config->node);
	char name[NAME_SIZE];

	for (int c = 0; counters && c < COUNTER_COUNT; c++) {
		if (!counter_is_core(c) || counter_is_cycles(c) || is_labelled(c))
			continue;
		snprintf(name, sizeof name, "slipring_%s_total", counter_name(c));
		exposition_family(&m->e, name, "counter", counter_text(c));
		exposition_integer(&m->e, counter_read(counters, c), NULL);
	}
	if (!counters)
		return;
	exposition_family(&m->e, "slipring_core_busy_seconds_total", "counter", "Seconds that the control core worked");
	exposition_real(&m->e, (double)counter_read(counters, COUNTER_CORE_BUSY_CYCLES) / (double)io_cycles_hz(), NULL);
	exposition_family(&m->e, "slipring_core_round_duration_seconds", "histogram",
	    "Duration of the control core's rounds that found work, in seconds");
	exposition_durations(&m->e, &counters->rounds, NULL);
	exposition_family(&m->e, "slipring_forward_duration_seconds", "histogram",
	    "Seconds until other nodes had answered the forwarded operations of a request");
	exposition_durations(&m->e, &counters->forwarded, NULL);
}

/* Cycles depend on the machine: time is told in seconds instead. */
static void
put_counters(struct metrics *m)
{
	char name[NAME_SIZE];

	for (int c = 0; c < COUNTER_COUNT; c++) {
		if (counter_is_cycles(c) || counter_is_core(c))
			continue;
		snprintf(name, sizeof name, "slipring_%s_total", counter_name(c));
		exposition_family(&m->e, name, "counter", counter_text(c));
		for (uint32_t i = 0; i < m->workers; i++)
			exposition_integer(&m->e, counter_read(counters_of(m, i), c), WORKER_LABELS(m, i));
	}
}

static void
put_replica_read_ratio(struct metrics *m)
{
	uint64_t answered = 0, all = 0;

	for (uint32_t i = 0; i < m->workers; i++) {
		answered += counter_read(counters_of(m, i), COUNTER_REPLICA_READS);
		for (int c = COUNTER_REPLICA_READS; c <= COUNTER_FORWARDED_READS_IN_ORDER; c++)
			all += counter_read(counters_of(m, i), c);
	}
	exposition_family(&m->e, "slipring_replica_read_ratio", "gauge",
	    "Share of the reads of other leaders' keys that this node has answered itself since its start");
	exposition_real(&m->e, all > 0 ? (double)answered / (double)all : 0, NULL);
}

static void
put_drops(struct metrics *m)
{
	exposition_family(&m->e, "slipring_dropped_frames_total", "counter",
	    "Frames dropped, by reason (doc/reference/DROPS.md explains each)");
	for (uint32_t i = 0; i < m->workers; i++)
		for (int d = DROP_NONE + 1; d < DROP_COUNT; d++)
			exposition_integer(&m->e, drop_read(counters_of(m, i), d),
			    (const char *const []){ "worker", m->labels[i], "reason", drop_name(d), NULL });
}

static void
put_refusals(struct metrics *m)
{
	exposition_family(&m->e, "slipring_refusals_total", "counter",
	    "Errors that told clients to try again, by cause (doc/reference/REFUSALS.md explains each)");
	for (int cause = 0; cause < BUSY_CAUSE_COUNT; cause++) {
		uint64_t sum = 0;

		for (uint32_t i = 0; i < m->workers; i++)
			sum += counters_refusals((const struct counters *[]){ counters_of(m, i) }, 1, cause);
		exposition_integer(&m->e, sum, (const char *const []){ "cause", busy_cause_name(cause), NULL });
	}
}

static void
put_busy(struct metrics *m)
{
	double hz = (double)io_cycles_hz();

	exposition_family(&m->e, "slipring_worker_busy_seconds_total", "counter",
	    "Seconds that the worker was busy, excluding idle polling");
	for (uint32_t i = 0; i < m->workers; i++)
		exposition_real(&m->e, (double)counter_read(counters_of(m, i), COUNTER_BUSY_CYCLES) / hz,
		    WORKER_LABELS(m, i));
	exposition_family(&m->e, "slipring_worker_round_duration_seconds", "histogram",
	    "Seconds that a worker took for a burst of requests, from receiving them to sending the replies");
	for (uint32_t i = 0; i < m->workers; i++)
		exposition_durations(&m->e, &counters_of(m, i)->rounds, WORKER_LABELS(m, i));
	exposition_family(&m->e, "slipring_worker_busy_ratio", "gauge",
	    "Fraction of the last few seconds that the worker was busy, from 0 to 1");
	for (uint32_t i = 0; i < m->workers; i++)
		exposition_real(&m->e, api_busy_ratio(m->config, i), WORKER_LABELS(m, i));
	exposition_family(&m->e, "slipring_worker_stalled", "gauge",
	    "1 while the worker has stopped polling its card, otherwise 0");
	for (uint32_t i = 0; i < m->workers; i++)
		exposition_integer(&m->e, api_stalled(m->config) >> i & 1, WORKER_LABELS(m, i));
	exposition_family(&m->e, "slipring_worker_deaf", "gauge",
	    "1 while the worker's receive queue is stalled (its card gets frames, but it gets none), otherwise 0");
	for (uint32_t i = 0; i < m->workers; i++)
		exposition_integer(&m->e, api_deaf(m->config) >> i & 1, WORKER_LABELS(m, i));
	exposition_family(&m->e, "slipring_port_link_up", "gauge",
	    "1 while the worker's network card has a link, otherwise 0");
	for (uint32_t i = 0; i < m->workers; i++)
		exposition_integer(&m->e, !(node_unlinked(m->config->node) >> i & 1), WORKER_LABELS(m, i));
}

/* --- the store and the ports -------------------------------------------------------------- */

static void
put_store(struct metrics *m)
{
	struct store *store = node_store(m->config->node);
	struct shard_stats stats[WORKER_MAX];
	uint32_t count = store_shard_count(store);

	for (uint32_t i = 0; i < count; i++)
		shard_stats(store_shard(store, i), &stats[i]);
#define FIGURE(name, metric, type, text) \
	exposition_family(&m->e, "slipring_store_" metric, type, text); \
	for (uint32_t i = 0; i < count; i++) \
		exposition_integer(&m->e, stats[i].name, WORKER_LABELS(m, i));
#include "store/figure.def"
#undef FIGURE
}

static void
put_ports(struct metrics *m)
{
	struct port_info info[WORKER_MAX] = { 0 };

	for (uint32_t i = 0; i < m->workers; i++)
		node_port_info(m->config->node, i, &info[i]);
#define FIGURE(name, metric, type, text) \
	exposition_family(&m->e, "slipring_port_" metric, type, text); \
	for (uint32_t i = 0; i < m->workers; i++) \
		exposition_integer(&m->e, info[i].name, WORKER_LABELS(m, i));
	FIGURE(rx_missed, "rx_missed_frames_total", "counter",
	    "Frames that the card dropped because the worker was too slow to take them")
	FIGURE(rx_nombuf, "rx_nombuf_frames_total", "counter", "Frames dropped because there was no free packet buffer")
	FIGURE(tx_errors, "tx_errors_total", "counter", "Frames that the card failed to send")
	FIGURE(buffers, "buffers", "gauge", "Packet buffers in the worker's pool")
	FIGURE(buffers_free, "buffers_free", "gauge", "Packet buffers that are free")
#undef FIGURE
}

static void
put_links(struct metrics *m)
{
	struct links_report links;

	node_links(m->config->node, &links);
#define FIGURE(name, metric, text) \
	exposition_family(&m->e, "slipring_interface_" metric, "gauge", text); \
	for (uint32_t i = 0; i < links.count; i++) \
		exposition_integer(&m->e, links.list[i].name, \
		    (const char *const []){ "interface", links.list[i].interface, NULL });
	FIGURE(is_up, "link_up", "1 while the interface has a link, otherwise 0; also for the spare")
	FIGURE(is_active, "active", "1 while the node uses the interface, 0 while the interface is the spare")
#undef FIGURE
	exposition_family(&m->e, "slipring_interface_switches_total", "counter",
	    "Times that the spare port has taken over");
	exposition_integer(&m->e, links.switches, NULL);
}

/* --- the process --------------------------------------------------------------------------- */

static void
put_gauge(struct metrics *m, const char *name, uint64_t value, const char *help)
{
	exposition_family(&m->e, name, "gauge", help);
	exposition_integer(&m->e, value, NULL);
}

/* Of all workers together. An operation appears when it was first timed; get and set are always there. */
static void
put_clients(struct metrics *m)
{
	const struct counters *all[WORKER_MAX];

	for (uint32_t i = 0; i < m->workers; i++)
		all[i] = counters_of(m, i);
	put_gauge(m, "slipring_connected_clients", counters_open(all, m->workers),
	    "TCP connections of Redis and memcached clients that are open");
	exposition_family(&m->e, "slipring_command_duration_seconds", "histogram",
	    "Seconds from a request's arrival to its answer, including the wait for other nodes; sampled");
	for (unsigned op = 0; op < OP_NUMBERS; op++) {
		struct durations sum = { 0 };

		for (uint32_t i = 0; i < m->workers; i++)
			durations_merge(&sum, &all[i]->commands[op]);
		if (op == OP_GET || op == OP_SET || durations_count(&sum) > 0)
			exposition_durations(&m->e, &sum, (const char *const []){ "command", op_name(op), NULL });
	}
}

static void
put_subscriptions(struct metrics *m, const struct relays *relays)
{
	static const char *const kinds[CHANNEL_KINDS] = { "channel", "pattern", "sharded" };
	static const struct broker unused;
	const struct broker *broker = relays ? relays->broker : &unused;

	put_gauge(m, "slipring_pubsub_subscribers", broker->subscribers, "Connections that have a subscription");
	put_gauge(m, "slipring_blocked_clients", broker->blocked, "Connections in a blocking pop");
	exposition_family(&m->e, "slipring_pubsub_channels", "gauge", "Different names that have subscribers here");
	for (uint32_t kind = 0; kind < CHANNEL_KINDS; kind++)
		exposition_integer(&m->e, broker->names[kind], (const char *const []){ "kind", kinds[kind], NULL });
}

static void
put_total(struct metrics *m, const char *name, uint64_t value, const char *help)
{
	exposition_family(&m->e, name, "counter", help);
	exposition_integer(&m->e, value, NULL);
}

static void
put_certificate(struct metrics *m, struct tls_handshakers *handshakers)
{
	const int64_t until_s = handshakers ? tls_handshakers_validity(handshakers).until_s : -1;

	if (until_s >= 0)
		put_gauge(m, "slipring_tls_certificate_expiry_seconds", (uint64_t)until_s,
		    "When the certificate in tls.cert expires, in seconds since 1970");
}

static void
put_persistence(struct metrics *m, const struct persistence_state *state)
{
	put_gauge(m, "slipring_persistence_failed",
	    state && (persistence_is_unwritable(state) || state->checkpoint_failed),
	    "1 while the disk fails, hangs or is full, or the last checkpoint or snapshot has failed, otherwise 0");
	if (!state)
		return;
	put_gauge(m, "slipring_persistence_log_bytes", state->log_bytes, "Bytes of the log or of the last snapshot");
	put_gauge(m, "slipring_persistence_last_checkpoint_seconds", state->saved_ms / MS_PER_SEC,
	    "Time of the last checkpoint or snapshot, in seconds since 1970-01-01 UTC; 0 if there was none");
	put_total(m, "slipring_persistence_written_bytes_total", state->written_bytes, "Bytes written to the log");
	put_total(m, "slipring_persistence_syncs_total", state->syncs, "Syncs of the log");
	put_total(m, "slipring_persistence_checkpoints_total", state->checkpoints,
	    "Finished checkpoints and snapshots");
	put_total(m, "slipring_persistence_errors_total", state->errors, "Failed writes and syncs of the log");
}

/* Named as Prometheus' own client libraries name them. */
static void
put_process(struct metrics *m)
{
	struct process_figures p;

	process_figures(&p);
	exposition_family(&m->e, "process_cpu_seconds_total", "counter",
	    "Seconds of CPU time that the process used, user and system");
	exposition_real(&m->e, p.cpu_seconds, NULL);
	put_gauge(m, "process_resident_memory_bytes", p.resident_bytes,
	    "Bytes of physical memory that the process uses, without huge pages");
	put_gauge(m, "process_virtual_memory_bytes", p.virtual_bytes, "Bytes of virtual memory of the process");
	put_gauge(m, "process_open_fds", p.open_fds, "File descriptors that are open");
	put_gauge(m, "process_max_fds", p.max_fds, "File descriptors that the process may open");
	put_gauge(m, "process_threads", p.threads, "Threads of the process");
	put_gauge(m, "process_start_time_seconds", p.start_seconds,
	    "Time when the process started, in seconds since 1970-01-01 UTC");
}

static void
put_http(struct metrics *m, const struct http_figures *http)
{
	char status[LABEL_SIZE];

	exposition_family(&m->e, "slipring_http_requests_total", "counter",
	    "HTTP requests to the control plane, by status code");
	for (int i = 0; i < HTTP_STATUS_MAX; i++) {
		if (http->by_status[i] == 0 && i != 200)
			continue;
		snprintf(status, sizeof status, "%d", i);
		exposition_integer(&m->e, http->by_status[i], (const char *const []){ "code", status, NULL });
	}
	put_total(m, "slipring_http_overdue_connections_total", http->overdue,
	    "HTTP connections closed because the client was too slow");
	put_total(m, "slipring_http_crowded_out_connections_total", http->crowded_out,
	    "Idle HTTP connections closed to make room for new ones");
	put_total(m, "slipring_http_limit_refusals_total", http->limit_refusals,
	    "HTTP requests that were refused for a limit, wholly or in part; the log names them");
	exposition_family(&m->e, "slipring_http_refusals_total", "counter",
	    "HTTP requests that were told to try again, wholly or in part, by cause (doc/reference/REFUSALS.md)");
	for (int i = 0; i < BUSY_CAUSE_COUNT; i++)
		exposition_integer(&m->e, http->refusals[i],
		    (const char *const []){ "cause", busy_cause_name(i), NULL });
	exposition_family(&m->e, "slipring_http_request_duration_seconds", "histogram",
	    "Seconds that an HTTP request took, from its header to the last byte of the reply");
	exposition_durations(&m->e, &http->durations, NULL);
	put_gauge(m, "slipring_http_connections", http->connections, "HTTP connections that are open");
}

/* --- the cluster --------------------------------------------------------------------------- */

/* "Alive" as a label's value. */
static void
state_label(uint8_t state, char text[LABEL_SIZE])
{
	snprintf(text, LABEL_SIZE, "%s", member_state_name(state));
	text[0] = (char)tolower((unsigned char)text[0]);
}

static void
put_members(struct metrics *m, const struct cluster_view *cluster)
{
	uint64_t counts[PEER_LEFT + 1] = { 0 };
	char state[LABEL_SIZE];

	for (uint16_t i = 0; i < cluster->count; i++)
		counts[cluster->members[i].state <= PEER_LEFT ? cluster->members[i].state : 0]++;
	exposition_family(&m->e, "slipring_cluster_members", "gauge",
	    "Nodes of the cluster by state, including this one");
	for (uint32_t s = PEER_JOINING; s <= PEER_LEFT; s++) {
		state_label(s, state);
		exposition_integer(&m->e, counts[s], (const char *const []){ "state", state, NULL });
	}
}

static void
put_peers(struct metrics *m, const struct cluster_view *cluster)
{
	char state[LABEL_SIZE];

	exposition_family(&m->e, "slipring_peer_phi", "gauge",
	    "Failure detector's phi: a node is suspected above cluster.phi_threshold; 0 if others monitor it");
	for (uint16_t i = 0; i < cluster->count; i++)
		if (!cluster->members[i].self)
			exposition_real(&m->e, cluster->members[i].phi,
			    (const char *const []){ "peer", cluster->members[i].id, NULL });
	exposition_family(&m->e, "slipring_peer_state", "gauge",
	    "1 for the state that the node is in, 0 for the others");
	for (uint16_t i = 0; i < cluster->count; i++)
		for (uint8_t s = PEER_JOINING; s <= PEER_LEFT && !cluster->members[i].self; s++) {
			state_label(s, state);
			exposition_integer(&m->e, cluster->members[i].state == s,
			    (const char *const []){ "peer", cluster->members[i].id, "state", state, NULL });
		}
}

static void
put_directions(struct metrics *m, const char *name, const char *help, uint64_t in, uint64_t out)
{
	exposition_family(&m->e, name, "counter", help);
	exposition_integer(&m->e, in, (const char *const []){ "direction", "in", NULL });
	exposition_integer(&m->e, out, (const char *const []){ "direction", "out", NULL });
}

static void
put_counters_of_cluster(struct metrics *m, const struct cluster_counters *counters)
{
	put_directions(m, "slipring_cluster_packets_total", "Packets exchanged with other nodes",
	    counters->packets_in, counters->packets_out);
	put_directions(m, "slipring_cluster_bytes_total", "Bytes exchanged with other nodes", counters->bytes_in,
	    counters->bytes_out);
	exposition_family(&m->e, "slipring_cluster_refused_packets_total", "counter",
	    "Packets on the cluster's port that failed authentication, by reason");
	for (int v = ENVELOPE_OK + 1; v < ENVELOPE_VERDICT_COUNT; v++)
		exposition_integer(&m->e, counters->refused[v],
		    (const char *const []){ "reason", envelope_verdict_name((enum envelope_verdict)v), NULL });
}

/* One figure of each replica of the slots that this node leads. */
#define PUT_REPLICAS(m, view, name, put, value, help) \
	exposition_family(&(m)->e, name, "gauge", help); \
	for (uint16_t i = 0; i < (view)->now.copies.count; i++) { \
		const struct replication_replica *replica = &(view)->now.copies.replicas[i]; \
		char peer[PEER_ID_MAX + 1]; \
\
		api_replication_node_name(view, replica->id, peer); \
		put(&(m)->e, value, (const char *const []){ "peer", peer, NULL }); \
	}

static void
put_replicas(struct metrics *m, const struct api_view *view)
{
	PUT_REPLICAS(m, view, "slipring_replica_slots", exposition_integer, replica->synced,
	    "Hash slots that this node leads and in which the replica is in sync")
	PUT_REPLICAS(m, view, "slipring_replica_missing_slots", exposition_integer, replica->missing,
	    "Hash slots that this node leads and in which the replica still needs a resync")
	PUT_REPLICAS(m, view, "slipring_replica_lag_writes", exposition_integer, replica->lag,
	    "Writes that the replica has not acknowledged")
	PUT_REPLICAS(m, view, "slipring_replica_lag_seconds", exposition_real, (double)replica->lag_ns / NS_PER_SEC,
	    "Seconds since the replica's last acknowledgement while writes wait for it; 0 if none are waiting")
	PUT_REPLICAS(m, view, "slipring_replica_fill_ratio", exposition_real,
	    replica->missing ? (double)replica->permille / 1000 : 1,
	    "Progress of the replica's resync, from 0 to 1; 1 if it lacks no keys")
}

static void
put_copies(struct metrics *m, const struct api_view *view)
{
	const struct cluster_view *cluster = &view->now.cluster;

	exposition_family(&m->e, "slipring_copies_state", "gauge",
	    "1 for the current replication state, 0 for the others: none (not configured), kept (active) or waiting "
	    "(slipring status shows why)");
	for (int state = REPLICATION_STATUS_NONE; state <= REPLICATION_STATUS_WAITING; state++)
		exposition_integer(&m->e, replication_status_of(cluster) == (enum replication_status)state,
		    (const char *const []){ "state", replication_status_name((enum replication_status)state), NULL });
	put_gauge(m, "slipring_copies_short_slots", view->now.census.under_replicated,
	    "Under-replicated hash slots: they have fewer complete copies than cluster.replication_factor");
	put_gauge(m, "slipring_copies_reconciling", view->now.copies.doubt.is_reconciling,
	    "1 while a node may lack protected keys that were evicted under another policy, otherwise 0");
	put_gauge(m, "slipring_copies_led_slots", view->now.copies.own, "Hash slots that this node leads");
	put_gauge(m, "slipring_copies_takeover_slots", view->now.copies.pending,
	    "Hash slots that this node is taking over as leader and does not serve yet");
	put_gauge(m, "slipring_copies_lease_held", api_replication_has_lease(view),
	    "1 while this node holds the lease for the keys that it leads, otherwise 0; 0 without replication");
	put_replicas(m, view);
}

static void
put_cluster(struct metrics *m, const struct api_view *view)
{
	const struct cluster_view *cluster = &view->now.cluster;

	put_gauge(m, "slipring_cluster_epoch", cluster->epoch,
	    "Number of the current topology, which assigns keys to nodes; 0 if there is none yet");
	put_gauge(m, "slipring_cluster_ring_size", cluster->ring_size,
	    "Sum of the weights (virtual_nodes) of all nodes that own keys");
	exposition_family(&m->e, "slipring_cluster_phase", "gauge",
	    "1 for the phase that this node is in (joining, member, draining and so on), 0 for the others");
	for (int phase = CORE_JOINING; phase <= CORE_REFUSED; phase++)
		exposition_integer(&m->e, view->now.phase == (enum core_phase)phase,
		    (const char *const []){ "phase", core_phase_name((enum core_phase)phase), NULL });
	put_members(m, cluster);
	put_peers(m, cluster);
	put_counters_of_cluster(m, &view->now.counters);
	put_copies(m, view);
	put_gauge(m, "slipring_cluster_persistent", cluster->has_disks,
	    "1 while persistence is in effect for the cluster, otherwise 0");
	put_gauge(m, "slipring_cluster_dormant_slots", view->now.census.dormant,
	    "Hash slots that nobody serves, because they wait for a node's disk");
	put_gauge(m, "slipring_cluster_rival_nodes", cluster->rival_count,
	    "Nodes that this one hears with another history of the cluster; at most 8 are counted");
	put_total(m, "slipring_cluster_slots_rolled_back_total", cluster->rollbacks,
	    "Hash slots that returned to the newest state on a disk, and may have lost writes; kept across restarts");
}

char *
api_metrics(struct api_view *view, const struct http_figures *http, size_t *len)
{
	const struct api_config *config = view->config;
	struct metrics m = { .config = config, .workers = node_config(config->node)->io.worker_count };
	bool ready;

	if (!exposition_open(&m.e))
		return NULL;
	for (uint32_t i = 0; i < WORKER_MAX; i++)
		snprintf(m.labels[i], sizeof m.labels[i], "%u", i);
	exposition_family(&m.e, "slipring_build_info", "gauge", "Always 1; the labels name the release and the node");
	exposition_integer(&m.e, 1,
	    (const char *const []){ "version", SLIPRING_VERSION, "node", config->config->node_id, NULL });
	put_counters(&m);
	put_core(&m);
	put_replica_read_ratio(&m);
	put_drops(&m);
	put_refusals(&m);
	put_busy(&m);
	put_clients(&m);
	put_subscriptions(&m, node_config(config->node)->serve.relays);
	put_store(&m);
	put_ports(&m);
	put_links(&m);
	put_persistence(&m, node_config(config->node)->serve.persistence);
	put_certificate(&m, node_config(config->node)->tls.filter.handshakers);
	put_process(&m);
	put_http(&m, http);
	json_decref(api_body_ready(view, &ready));
	put_gauge(&m, "slipring_ready", ready,
	    "1 while /readyz reports that this node is ready for clients, otherwise 0");
	api_view_take(view);
	if (view->core)
		put_cluster(&m, view);
	return exposition_close(&m.e, len);
}
