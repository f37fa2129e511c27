/* What other threads see of the cluster, and what they ask of it. The core never waits for them. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/factor.h"
#include "slipringd/core/event_log.h"
#include "slipringd/core/seeds.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"

#define VIEW_NS (100 * NS_PER_MS)
#define STOP_UNSEEN_NS (3 * NS_PER_SEC)

static const char *const phase_names[] = { "joining", "member", "draining", "leaving", "left", "refused" };

const char *
core_phase_name(enum core_phase phase)
{
	return phase <= CORE_REFUSED ? phase_names[phase] : "unknown";
}

void
core_view_init(struct core *core)
{
	CHECK(pthread_mutex_init(&core->window.mutex, NULL) == 0);
	core->view_dirty = true;
	role_core_begin(); /* its thread has not begun */
	core_view_tick(core);
}

void
core_view_deinit(struct core *core)
{
	pthread_mutex_destroy(&core->window.mutex);
}

/* --- news ------------------------------------------------------------------------------------ */

/* Somebody is where the configuration expects another node: an address was mixed up, or a name. */
static void
tell_misnamed(struct core *core, const struct core_event *e)
{
	const struct cluster_config *config = &core->cluster.config;

	for (uint8_t i = 0; i < config->seed_count; i++) {
		const char *expected = core->config.seed_ids[i];
		char address[PEER_TEXT_SIZE];

		if (!expected[0] || strcmp(expected, e->id) == 0 || !peer_address_equal(&config->seeds[i], &e->address))
			continue;
		peer_text_print(&e->address, address);
		counter_add(core->counters, COUNTER_CLUSTER_SEEDS_MISNAMED, 1);
		log_warn("cluster: the node at %s is %s, but cluster.seed_nodes calls it %s", address, e->id, expected);
	}
}

/* The newest are lost when nobody could be shown the former ones for long. */
static struct core_event *
event_add(struct core *core)
{
	struct core_event *event = &core->pending_events[core->pending_event_count < CORE_PENDING_EVENTS_MAX ? core->pending_event_count++ : CORE_PENDING_EVENTS_MAX - 1];

	memset(event, 0, sizeof *event);
	event->wall_ms = now_date_of(&core->now, core->now.wall_ms);
	event->epoch = cluster_topology(&core->cluster)->epoch;
	core->view_dirty = true;
	return event;
}

void
core_view_add_event(struct core *core, const struct cluster_action *action)
{
	struct core_event *event = event_add(core);

	event_log_convert(event, &core->cluster, action);
	event_log_write(&core->config.cluster, event);
	if (event->news == CLUSTER_WEAKER)
		event_log_weaker(&core->cluster, event);
	event_log_check_address(&core->config, event);
	if ((event->news == CLUSTER_STATE && event->state_before == 0) || event->news == CLUSTER_RESTARTED)
		tell_misnamed(core, event);
}

/* Fewer nodes than copies are wanted of each key: that is as it is, and somebody should know. */
static void
tell_owners(const struct ring_snapshot *ring)
{
	uint32_t owners = ring->table.owner_count;

	if (owners < ring->topology.replication)
		log_warn("cluster: replication_factor is %u, and %u node%s slots: each key has %u owner%s", ring->topology.replication,
		    owners, owners == 1 ? " owns" : "s own", owners, owners == 1 ? "" : "s");
}

/* Once, until both are the same again. */
static void
tell_replication(struct core *core)
{
	uint8_t here = core->config.cluster.replication, table = cluster_topology(&core->cluster)->replication;

	if (here == FACTOR_AUTO)
		return;
	if (here != table && !core->factor_mismatch_logged)
		log_warn(
		    "cluster: replication_factor is %u in this node's configuration and %u in the table, which uses "
		    "the value of most nodes", here, table);
	core->factor_mismatch_logged = here != table;
}

void
core_view_epoch(struct core *core)
{
	event_log_write(&core->config.cluster, event_add(core));
	tell_replication(core);
	tell_owners(&node_logic_table(&core->logic)->snapshot);
}

/* --- showing --------------------------------------------------------------------------------- */

static enum core_phase
phase_of(const struct core *core)
{
	const struct cluster *c = &core->cluster;

	if (c->refused)
		return CORE_REFUSED;
	if (c->left || core->logic.over)
		return CORE_LEFT;
	if (c->standing == PEER_LEAVING || c->standing == PEER_LEFT)
		return c->leave_at_ns ? CORE_LEAVING : CORE_DRAINING;
	return ring_is_owner(cluster_topology(c), c->self->id) ? CORE_MEMBER : CORE_JOINING;
}

/* The cluster counts by itself; who reads counters finds the core's beside the workers'. */
static void
counters_copy(struct core *core)
{
	const struct cluster_counters *c = &core->cluster.counters;
	const struct replication_counters *copies = &core->logic.replication.counters;
	const struct counter_value figures[] = {
		{ COUNTER_CLUSTER_PACKETS_IN, c->packets_in }, { COUNTER_CLUSTER_PACKETS_OUT, c->packets_out },
		{ COUNTER_CLUSTER_BYTES_IN, c->bytes_in }, { COUNTER_CLUSTER_BYTES_OUT, c->bytes_out },
		{ COUNTER_CLUSTER_BAD_ENVELOPE, c->refused[ENVELOPE_MALFORMED] },
		{ COUNTER_CLUSTER_CLEAR_TEXT, c->refused[ENVELOPE_CLEAR] },
		{ COUNTER_CLUSTER_KEY_UNKNOWN, c->refused[ENVELOPE_KEY_UNKNOWN] },
		{ COUNTER_CLUSTER_FORGED, c->refused[ENVELOPE_FORGED] },
		{ COUNTER_CLUSTER_OTHER_WRITERS, c->refused[ENVELOPE_MAPPING] },
		{ COUNTER_CLUSTER_REPLAYED, c->refused[ENVELOPE_REPLAYED] },
		{ COUNTER_CLUSTER_MALFORMED, c->malformed }, { COUNTER_CLUSTER_FORMER_LIFE, c->former_life },
		{ COUNTER_CLUSTER_STRANGERS, c->unknown }, { COUNTER_CLUSTER_UNKNOWN_SECTIONS, c->unknown_sections },
		{ COUNTER_CLUSTER_CUT, c->cut + c->records_cut }, { COUNTER_CLUSTER_SUSPICIONS, c->suspicions },
		{ COUNTER_CLUSTER_CONVICTIONS, c->convictions }, { COUNTER_CLUSTER_REFUTATIONS, c->refutations },
		{ COUNTER_CLUSTER_PROBES, c->probes }, { COUNTER_CLUSTER_PAUSES, c->pauses },
		{ COUNTER_CLUSTER_DUPLICATES, c->duplicates }, { COUNTER_CLUSTER_FULL, c->full },
		{ COUNTER_CLUSTER_CHANGES, c->changes }, { COUNTER_CLUSTER_LEASES_EXPIRED, core->cluster.lease.expired },
		{ COUNTER_CLUSTER_SLOTS_EMPTIED, core->cluster.authority.slots_emptied },
		{ COUNTER_CLUSTER_SLOTS_RESTORED, core->cluster.authority.slots_restored },
		{ COUNTER_COPIES_SLOTS_WITHOUT_DATA, copies->slots_without_data },
		{ COUNTER_COPIES_PATCHES_IN, copies->patches_in }, { COUNTER_COPIES_PATCHES_MISSED, copies->misfits },
		{ COUNTER_COPIES_PATCHES_RESENT, copies->misfits_resent }, { COUNTER_COPIES_PRUNED, copies->pruned },
		{ COUNTER_COPIES_SCANT_WRITES, copies->under_replicated_writes }, { COUNTER_COPIES_MESSAGES_IN, copies->changes_in },
		{ COUNTER_COPIES_MESSAGES_OUT, copies->changes_out }, { COUNTER_COPIES_BYTES_IN, copies->bytes_in },
		{ COUNTER_COPIES_BYTES_OUT, copies->bytes_out }, { COUNTER_COPIES_REPEATED, copies->runs },
		{ COUNTER_COPIES_DROPPED, copies->dropped }, { COUNTER_COPIES_MALFORMED, copies->malformed },
		{ COUNTER_COPIES_TAKEOVERS, copies->takeovers }, { COUNTER_COPIES_FILLS, copies->resyncs },
		{ COUNTER_COPIES_FILLED, copies->resyncs_done }, { COUNTER_COPIES_FILLS_BROKEN, copies->resyncs_aborted },
		{ COUNTER_COPIES_FILLS_REFUSED, copies->resyncs_refused },
		{ COUNTER_COPIES_WARM_FILLS, copies->resyncs_kept },
		{ COUNTER_COPIES_FILLED_MISSED, copies->resyncs_partial }, { COUNTER_COPIES_COMPARED, copies->compared },
		{ COUNTER_COPIES_DIFFERENCES, copies->differences },
		{ COUNTER_COPIES_HOT_REPORTED, copies->hot_reported },
		{ COUNTER_COPIES_HOT_RESENT, copies->hot_resent },
	};

	counters_set(core->counters, figures, sizeof figures / sizeof figures[0]);
	core_forwarding_count(core);
}

/* Under the mutex. */
static ON_CORE void
show(struct core *core)
{
	struct core_window *window = &core->window;

	cluster_view(&core->cluster, core->now, &window->view.cluster);
	window->view.counters = core->cluster.counters;
	window->view.phase = phase_of(core);
	window->view.mono_ns = core->now.mono_ns;
	core_replication_view(core, &window->view);
	if (window->view.cluster.awaits_table) /* to the operator this is the same wait */
		window->view.census.dormant = SLOT_COUNT;
	window->ring = core->logic.pinned = node_logic_table(&core->logic);
	window->presence = core->logic.survey.presence;
	for (uint32_t i = 0; i < core->pending_event_count; i++) {
		struct core_event *event = &window->events[window->sequence++ % CORE_EVENTS];

		*event = core->pending_events[i];
		event->sequence = window->sequence;
	}
	core->pending_event_count = 0;
}

/* `slipring cluster stop` asks this node for the outcome, so the process stays until it has answered. */
static void
publish_stop(struct core *core)
{
	if (core->stop_ns == 0 && cluster_is_stopped(&core->cluster))
		core->stop_ns = core->now.mono_ns + STOP_UNSEEN_NS;
	if (core->stop_ns != 0 && (!core->stop_unseen || core->now.mono_ns >= core->stop_ns))
		core->cluster_stopped = true;
}

void
core_view_tick(struct core *core)
{
	if (!core->view_dirty && core->now.mono_ns < core->view_ns)
		return;
	counters_copy(core);
	publish_stop(core);
	core->has_yielded = cluster_has_yielded(&core->cluster);
	atomic_store_explicit(&core->phase, phase_of(core), memory_order_relaxed);
	atomic_fetch_add_explicit(&core->ticks, 1, memory_order_relaxed);
	atomic_store_explicit(&core->absent, core->resolver ? seeds_absent(&core->cluster) : 0, memory_order_relaxed);
	if (phase_of(core) == CORE_JOINING)
		event_log_joining(&core->cluster, core->config.seed_hosts, &core->joining_log_ns);
	if (pthread_mutex_trylock(&core->window.mutex) != 0) {
		core->view_dirty = true;
		return; /* somebody is copying: the next round */
	}
	show(core);
	pthread_mutex_unlock(&core->window.mutex);
	core_persistence_log(core);
	core_replication_log(core);
	core_forwarding_log(core);
	core->view_dirty = false;
	core->view_ns = core->now.mono_ns + VIEW_NS;
}

/* --- any thread ------------------------------------------------------------------------------ */

void
core_view(struct core *core, struct core_view *view)
{
	const struct core_view *shown = &core->window.view;
	size_t head = offsetof(struct cluster_view, members);

	pthread_mutex_lock(&core->window.mutex);
	memcpy(&view->cluster, &shown->cluster, head + shown->cluster.count * sizeof shown->cluster.members[0]);
	view->counters = shown->counters;
	if (shown->cluster.stopped)
		core->stop_unseen = false;
	view->phase = shown->phase;
	view->mono_ns = shown->mono_ns;
	view->census_epoch = shown->census_epoch;
	view->census = shown->census;
	view->readiness = shown->readiness;
	memcpy(&view->copies, &shown->copies, offsetof(struct replication_view, replicas) + shown->copies.count * sizeof shown->copies.replicas[0]);
	pthread_mutex_unlock(&core->window.mutex);
}

void
core_readiness(struct core *core, struct readiness_report *report)
{
	pthread_mutex_lock(&core->window.mutex);
	*report = core->window.view.readiness;
	pthread_mutex_unlock(&core->window.mutex);
}

bool
core_ring(struct core *core, struct ring_snapshot *snapshot)
{
	const struct serve_ring *ring;
	struct ring_presence presence;

	pthread_mutex_lock(&core->window.mutex);
	ring = core->window.ring;
	if (ring)
		*snapshot = ring->snapshot;
	presence = core->window.presence;
	pthread_mutex_unlock(&core->window.mutex);
	if (ring)
		census_drop_absent(&snapshot->table, &presence);
	return ring != NULL;
}

uint32_t
core_events(struct core *core, uint64_t *sequence, struct core_event *events, uint32_t n)
{
	const struct core_window *window = &core->window;
	uint32_t count = 0;

	pthread_mutex_lock(&core->window.mutex);
	if (window->sequence > CORE_EVENTS && *sequence < window->sequence - CORE_EVENTS)
		*sequence = window->sequence - CORE_EVENTS;
	for (; count < n && *sequence < window->sequence; ++*sequence)
		events[count++] = window->events[*sequence % CORE_EVENTS];
	pthread_mutex_unlock(&core->window.mutex);
	return count;
}

bool
core_command(struct core *core, const struct core_command *command)
{
	struct core_window *window = &core->window;
	bool room;

	pthread_mutex_lock(&window->mutex);
	room = window->command_count < CORE_COMMANDS;
	if (room && command->order == CORE_STOP_CLUSTER)
		core->stop_unseen = true;
	if (room)
		window->commands[window->command_count++] = *command;
	atomic_store_explicit(&window->waiting, window->command_count, memory_order_relaxed);
	pthread_mutex_unlock(&window->mutex);
	mailbox_kick(peer_io_bell(core->io));
	return room;
}

bool
core_view_command(struct core *core, struct core_command *command)
{
	struct core_window *window = &core->window;
	bool taken;

	if (!atomic_load_explicit(&window->waiting, memory_order_relaxed) || pthread_mutex_trylock(&window->mutex) != 0)
		return false;
	taken = window->command_count > 0;
	if (taken) {
		*command = window->commands[0];
		memmove(window->commands, window->commands + 1, --window->command_count * sizeof window->commands[0]);
	}
	atomic_store_explicit(&window->waiting, window->command_count, memory_order_relaxed);
	pthread_mutex_unlock(&window->mutex);
	return taken;
}
