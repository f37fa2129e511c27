/* Logs what becomes of the slots that wait for disks, and whether persistence is in effect. */
#include "slipringd/core/state.h"
#include "slipringd/log.h"
#include "slipringd/persistence/status.h"

#define SETTLE_NS (2 * NS_PER_SEC) /* nodes that start together pass through shorter waits, which are not logged */

static enum persistence_mode
mode_of(const struct core *core)
{
	return core->logic.config.persistence ? core->logic.config.persistence->mode : PERSISTENCE_OFF;
}

static void
log_dormant(struct core *core, const struct core_view *view)
{
	struct core_persistence_logged *logged = &core->persistence_logged;
	char advice[ADVICE_TEXT_SIZE];
	uint64_t hash = persistence_status_dormant(view, cluster_topology(&core->cluster), advice);

	if (view->census.dormant > 0 && logged->dormant == 0)
		log_info("persistence: %u slots are dormant: no running node serves them until a disk is chosen",
		    view->census.dormant);
	if (view->census.dormant < logged->dormant)
		log_info("persistence: %u slots have woken, and %u are still dormant",
		    logged->dormant - view->census.dormant, view->census.dormant);
	logged->dormant = view->census.dormant;
	if (hash != logged->advice_hash) {
		logged->advice_hash = hash;
		logged->advice_ns = hash != 0 ? core->now.mono_ns + SETTLE_NS : 0;
	}
	if (logged->advice_ns == 0 || core->now.mono_ns < logged->advice_ns || cluster_is_stopped(&core->cluster))
		return;
	logged->advice_ns = 0;
	log_warn("persistence: %s", advice);
}

/* The count in a process's first table is of earlier rollbacks. */
static void
log_rollbacks(struct core_persistence_logged *logged, const struct cluster_view *cluster)
{
	if (logged->has_table && cluster->rollbacks > logged->rollbacks)
		log_warn("persistence: %llu slots were rolled back to the newest state on a disk. Their last writes "
		    "may be lost, and deleted keys may have returned",
		    (unsigned long long)(cluster->rollbacks - logged->rollbacks));
	logged->rollbacks = cluster->rollbacks;
	logged->has_table = true;
}

static void
log_disks(struct core *core, const struct cluster_view *cluster)
{
	struct core_persistence_logged *logged = &core->persistence_logged;
	char advice[ADVICE_TEXT_SIZE];

	persistence_status_diskless(cluster, mode_of(core), advice);
	if (advice[0] && !logged->diskless)
		log_warn("persistence: %s", advice);
	if (cluster->has_disks && !logged->has_disks)
		log_info("persistence: in effect for the cluster");
	logged->diskless = advice[0] != '\0';
	logged->has_disks = cluster->has_disks;
}

void
core_persistence_log(struct core *core)
{
	const struct core_view *view = &core->window.view;

	if (view->cluster.epoch == 0)
		return;
	log_rollbacks(&core->persistence_logged, &view->cluster);
	if (view->census_epoch != view->cluster.epoch)
		return;
	log_disks(core, &view->cluster);
	log_dormant(core, view);
}
