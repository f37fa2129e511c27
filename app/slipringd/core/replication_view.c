/* Reports the state of replication to the log and to other threads. */
#include <stdio.h>

#include "slipringd/core/replication_status.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"

#define WAITING_GRACE_NS (10 * NS_PER_SEC) /* shorter waits, as when nodes start, are not logged */
#define LOG_INTERVAL_NS (15 * NS_PER_SEC)     /* average time between two lines about the replication state */
#define LOG_BURST_NS (3 * LOG_INTERVAL_NS)        /* allows a short burst of lines */

/* A rate limit (token bucket) for lines about the replication state. */
static bool
take_log_token(struct core_replication_logged *logged, uint64_t now_ns)
{
	if (logged->due_ns > now_ns + LOG_BURST_NS)
		return false;
	logged->due_ns = (logged->due_ns > now_ns ? logged->due_ns : now_ns) + LOG_INTERVAL_NS;
	return true;
}

/* Reduces the cluster's view to the states whose changes are logged. */
static enum core_replication_state
state_of(const struct cluster_view *cluster, const struct census *census)
{
	switch (replication_status_of(cluster)) {
	case REPLICATION_STATUS_WAITING:
		return CORE_REPLICATION_WAITING;
	case REPLICATION_STATUS_KEPT:
		return census->under_replicated > 0 ? CORE_REPLICATION_DEGRADED : CORE_REPLICATION_COMPLETE;
	default:
		return CORE_REPLICATION_OFF;
	}
}

static void
log_transition(enum core_replication_state before, enum core_replication_state state,
    const struct cluster_view *cluster, const struct census *census)
{
	char advice[ADVICE_TEXT_SIZE];
	bool urgent = replication_status_advice(cluster, census, advice);

	switch (state) {
	case CORE_REPLICATION_OFF:
		log_info("replication: off from now on, as replication_factor is 1");
		break;
	case CORE_REPLICATION_WAITING:
		log_warn("replication: %s", advice);
		break;
	case CORE_REPLICATION_COMPLETE:
		log_info("replication: complete, each key is on %u nodes", cluster->replication_factor);
		break;
	case CORE_REPLICATION_DEGRADED:
		if (before < CORE_REPLICATION_DEGRADED)
			log_info("replication: the cluster keeps %u copies of each key. %s",
			    cluster->replication_factor, advice);
		else
			log_write(urgent ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "replication: %s", advice);
	}
}

/* Logs a change of the replication state. It depends only on the topology, so all nodes log the same. */
static void
log_state(struct core *core, const struct cluster_view *cluster)
{
	struct core_replication_logged *logged = &core->replication_logged;
	const struct census *census = &core->window.view.census;
	enum core_replication_state state = state_of(cluster, census);
	uint64_t now_ns = core->now.mono_ns;

	if (core->window.view.census_epoch != cluster->epoch)
		return; /* this topology has not been published to the workers yet */
	if (cluster->epoch == 0 || state == logged->state || replication_status_awaits_disks(cluster, census)) {
		logged->since_ns = now_ns;
		return;
	}
	if (state == CORE_REPLICATION_COMPLETE && core->window.view.copies.doubt.id != 0)
		return;
	if ((state == CORE_REPLICATION_WAITING && now_ns < logged->since_ns + WAITING_GRACE_NS) ||
	    !take_log_token(logged, now_ns))
		return;
	log_transition(logged->state, state, cluster, census);
	logged->state = state;
}

/* Warns once when the slots of a stopped node would have moved if it had died. */
static void
log_awaited(struct core *core, const struct cluster_view *cluster)
{
	const struct cluster_member_view *member = replication_status_awaited(cluster);
	const struct cluster_config *config = &core->cluster.config;
	char advice[ADVICE_TEXT_SIZE];

	if (!member || member->boot == core->replication_logged.awaited_boot ||
	    member->awaited_ns + config->dead_delay_ns > config->restart_delay_ns)
		return;
	core->replication_logged.awaited_boot = member->boot;
	replication_status_advice(cluster, &core->window.view.census, advice);
	if (advice[0])
		log_warn("replication: %s", advice);
}

/* Logs when slots start and finish moving to new owners. */
static void
log_moves(struct core *core)
{
	uint32_t moving = core->window.view.census.moving;

	if ((moving > 0) == core->replication_logged.moving)
		return;
	core->replication_logged.moving = moving > 0;
	if (moving > 0)
		log_info("cluster: %s are moving to other nodes. Their former owners keep them until the new "
			 "ones have all keys",
		    replication_status_slots(moving).text);
	else
		log_info("cluster: all slots are with their new owners");
}

static void
log_emptied(struct core *core, const struct cluster_view *cluster)
{
	uint64_t emptied = cluster->slots_emptied - core->replication_logged.emptied;

	if (emptied == 0)
		return;
	core->replication_logged.emptied = cluster->slots_emptied;
	log_warn("replication: %llu slots are empty now: %s", (unsigned long long)emptied, cluster->has_disks ?
	    "no disk is known to have their last writes" : "all nodes that had their keys have died or restarted");
}

static void
log_restored(struct core *core)
{
	uint64_t count = core->cluster.authority.slots_restored - core->replication_logged.restored;

	if (count == 0)
		return;
	core->replication_logged.restored += count;
	log_warn("replication: %llu slots lost their last in-sync node. Eligible replicas lead them now, and have "
		 "every acknowledged write",
	    (unsigned long long)count);
}

static void
log_without_data(struct core *core, const struct replication_view *copies)
{
	uint64_t count = copies->counters.slots_without_data - core->replication_logged.without_data;

	if (count == 0)
		return;
	core->replication_logged.without_data += count;
	log_error("replication: the cluster lists this node as in sync in %llu slots whose data it does not have. It "
		  "leaves them to the other in-sync nodes and asks for a resync; a slot without another one starts "
		  "empty. Please report this",
	    (unsigned long long)count);
}

static const char *
name_of(const struct core *core, uint64_t id)
{
	const struct member *member = members_find(&core->cluster.members, id);

	return member ? member->record.id : "a node that is gone";
}

static void
log_reconciliation(struct core *core, const struct replication_view *copies)
{
	const bool is_reconciling = copies->doubt.id == core->cluster.self->id && copies->doubt.checked > 0;
	bool *was_reconciling = &core->replication_logged.is_reconciling;

	if (is_reconciling && !*was_reconciling) {
		log_info("replication: comparing the protected keys with the other owners, after earlier evictions");
		*was_reconciling = true;
	} else if (copies->doubt.id != core->cluster.self->id) {
		/* The count lacks the keys that arrived because another replica had asked for them first. */
		if (copies->reconciled > core->replication_logged.reconciled)
			log_info("replication: this node lacked at least %llu protected keys, "
			    "which now are as on their leaders",
			    (unsigned long long)(copies->reconciled - core->replication_logged.reconciled));
		core->replication_logged.reconciled = copies->reconciled;
		*was_reconciling = false;
	}
}

static void
log_differences(struct core *core, const struct replication_view *copies)
{
	uint64_t count = copies->counters.differences - core->replication_logged.differences;

	if (count == 0)
		return;
	core->replication_logged.differences = copies->counters.differences;
	log_warn("replication: replicas differed from this node in %llu keys, which were sent again; the last "
		 "one was on %s. This should not happen: please report it",
	    (unsigned long long)count, name_of(core, copies->counters.last_differing));
}

/* Logs the resyncs that this node has completed as a leader. */
static void
log_resyncs(struct core *core, const struct replication_view *copies)
{
	static struct log_limit limit = LOG_LIMIT(5000);

	for (uint16_t i = 0; core->replication_logged.resyncs != copies->counters.resyncs_done && i < copies->count;
	     i++) {
		const struct replication_replica *replica = &copies->replicas[i];

		if (replica->last.number > 0 &&
		    replica->last.begun_ns + replica->last.took_ns > core->replication_logged.resyncs_ns)
			log_limited(&limit, LOG_LEVEL_INFO,
			    "replication: %s finished a %s resync of %s from this node: %.1f MB in %.2f s",
			    name_of(core, replica->id), replica->last.partial ? "partial" : "full",
			    replication_status_slots(replica->last.slots).text,
			    (double)replica->last.bytes / 1e6, (double)replica->last.took_ns / NS_PER_SEC);
	}
	core->replication_logged.resyncs = copies->counters.resyncs_done;
	core->replication_logged.resyncs_ns = core->now.mono_ns;
}

/* Logs how the resyncs of this node begin, if it has items of their slots. */
static void
log_own_resyncs(struct core *core, const struct replication_counters *counters)
{
	static struct log_limit limit = LOG_LIMIT(5000);
	struct core_replication_logged *logged = &core->replication_logged;

	if (counters->resyncs_kept > 0 && !logged->has_kept)
		log_info("replication: this node keeps the items that it has loaded, and gets the keys that it has "
		    "missed");
	if (counters->resyncs_cleared != logged->cleared)
		log_limited(&limit, LOG_LEVEL_INFO, "replication: this node gets a full resync from %s, because %s",
		    name_of(core, counters->last_clearer), full_cause_text((enum full_cause)counters->last_cause));
	logged->has_kept = counters->resyncs_kept > 0;
	logged->cleared = counters->resyncs_cleared;
}

static void
log_no_room(struct core *core, const struct replication_view *copies)
{
	static struct log_limit limit = LOG_LIMIT(60000);

	if (core->replication_logged.aborted == copies->counters.resyncs_aborted)
		return;
	core->replication_logged.aborted = copies->counters.resyncs_aborted;
	for (uint16_t i = 0; i < copies->count; i++)
		if (copies->replicas[i].has_no_room)
			log_limited(&limit, LOG_LEVEL_WARN, "replication: " REPLICATION_STATUS_NO_ROOM,
			    name_of(core, copies->replicas[i].id));
}

void
core_replication_log_silent(const struct core *core, uint64_t id)
{
	static struct log_limit limit = LOG_LIMIT(5000);

	if (id == core->cluster.self->id)
		return; /* its disk is the cause, and has its own message */
	log_limited(&limit, LOG_LEVEL_WARN,
	    "replication: %s has acknowledged no writes for %.1f s; asking the cluster to remove it from the in-sync "
	    "set",
	    name_of(core, id), (double)core->logic.replication.config.silent_ns / NS_PER_SEC);
}

static void
log_expired_lease(struct core *core, const struct cluster_view *cluster)
{
	static struct log_limit limit = LOG_LIMIT(30000);

	if (cluster->leases_expired == core->replication_logged.leases)
		return;
	core->replication_logged.leases = cluster->leases_expired;
	if (!cluster_needs_lease(&core->cluster))
		return;
	log_limited(&limit, LOG_LEVEL_WARN,
	    "replication: this node's lease expired, as too few nodes answered in time; until they do, it does not "
	    "serve the keys that it leads");
}

/* Lists the out-of-sync owners of the slots that refuse writes, e.g. "n2, n3". */
static void
name_missing(const struct serve_ring *ring, char *text, size_t size)
{
	const struct ring_table *table = &ring->snapshot.table;
	bool missing[RING_MEMBERS_MAX] = { false };
	size_t len = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; slot_set_has(&ring->scant, (uint16_t)slot) && n < ring_places(table, slot); n++)
			missing[ring_owner(table, (uint16_t)slot, n)] |= !ring_has_all(table, (uint16_t)slot, n);
	text[0] = '\0';
	for (uint32_t i = 0; i < ring->snapshot.topology.count && len < size; i++)
		if (missing[i])
			len += (size_t)snprintf(text + len, size - len, "%s%s", len > 0 ? ", " : "", ring->names[i]);
}

/* Logs when the topology starts or stops refusing writes for lack of in-sync replicas. */
static void
log_refused_writes(struct core *core)
{
	const struct serve_ring *ring = node_logic_table(&core->logic);
	char missing[256];

	if (!ring || ring->dormant || ring->strict == core->replication_logged.strict)
		return;
	core->replication_logged.strict = ring->strict;
	if (!ring->strict) {
		log_info("replication: writes are no longer refused for lack of replicas");
		return;
	}
	if (ring->lacks_nodes) {
		log_warn("replication: writes are refused, as replication_factor %u needs three nodes, or two and a "
		    "witness (slipringd --witness)", ring->snapshot.topology.replication);
		return;
	}
	name_missing(ring, missing, sizeof missing);
	log_warn(
	    "replication: writes to %s are refused, as level %s needs %u of %u replicas in sync. Missing: %s",
	    replication_status_slots(slot_set_count(&ring->scant)).text, level_name((enum level)ring->write_level),
	    level_wants((enum level)ring->write_level, ring->snapshot.topology.replication),
	    ring->snapshot.topology.replication, missing);
}

static void
log_readiness(struct core *core, const struct readiness_report *report)
{
	if (report->readiness == READINESS_READY && core->replication_logged.readiness == READINESS_RESYNCING)
		log_info("replication: this node is in sync, and now passes /readyz");
	core->replication_logged.readiness = report->readiness;
}

void
core_replication_log(struct core *core)
{
	const struct core_view *view = &core->window.view;

	log_state(core, &view->cluster);
	log_awaited(core, &view->cluster);
	log_moves(core);
	log_emptied(core, &view->cluster);
	log_restored(core);
	log_without_data(core, &view->copies);
	log_reconciliation(core, &view->copies);
	log_differences(core, &view->copies);
	log_resyncs(core, &view->copies);
	log_own_resyncs(core, &view->copies.counters);
	log_no_room(core, &view->copies);
	log_expired_lease(core, &view->cluster);
	log_refused_writes(core);
	log_readiness(core, &view->readiness);
}

void
core_replication_view(struct core *core, struct core_view *view)
{
	const struct serve_ring *ring = node_logic_table(&core->logic);
	const struct node_survey *survey = node_logic_survey(&core->logic);
	const struct replication_counters *counters = &core->logic.replication.counters;

	replication_view(&core->logic.replication, core->now, &view->copies);
	if (ring)
		replication_view_drop_absent(&view->copies, &ring->snapshot.topology, &survey->presence);
	view->census = survey->census;
	view->census_epoch = survey->epoch;
	view->readiness = (struct readiness_report){ .readiness = survey->readiness,
		.first_start = core->cluster.config.memo.floor == 0, .places = survey->stake.places,
		.lacking = survey->stake.lacking, .dormant = survey->census.dormant, .pages = counters->resync_pages_in,
		.bytes = counters->resync_bytes_in, .has_lost_slots = core->cluster.authority.has_seen_loss,
		.is_disputed = core->cluster.authority.is_disputed, .had_no_room = counters->resyncs_refused > 0,
		.is_in_sync = survey->readiness == READINESS_READY && survey->stake.held == survey->stake.places };
}
