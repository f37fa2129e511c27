#include "slipringd/core/replication_status.h"

#include <stdio.h>
#include <string.h>

#include "cluster/sync.h"
#include "ring/mapping.h"

struct slots_name
replication_status_slots(uint64_t count)
{
	struct slots_name name = { "all keys" };

	if (!mapping_has_one_slot())
		snprintf(name.text, sizeof name.text, "%llu slots", (unsigned long long)count);
	return name;
}

enum replication_status
replication_status_of(const struct cluster_view *cluster)
{
	if (cluster->replication_factor < 2)
		return REPLICATION_STATUS_NONE; /* temporary replicas of moving slots do not count */
	return cluster->copied ? REPLICATION_STATUS_KEPT : REPLICATION_STATUS_WAITING;
}

const char *
replication_status_name(enum replication_status status)
{
	static const char *const names[] = { "none", "kept", "waiting" };

	return status <= REPLICATION_STATUS_WAITING ? names[status] : "unknown";
}

bool
replication_status_awaits_disks(const struct cluster_view *cluster, const struct census *census)
{
	if (!cluster->has_disks || census->dormant > 0 || cluster->awaits_table || cluster->is_disputed)
		return cluster->has_disks;
	for (uint32_t i = 0; i < RING_MEMBERS_MAX; i++)
		if (census->synced[i] > 0)
			return false;
	return census->under_replicated > census->vacant;
}

/* Whether the member owns slots, or soon will again. */
static bool
is_owner(const struct cluster_member_view *member)
{
	return !member->witness && (member->state == PEER_ALIVE || member->state == PEER_SUSPECTED);
}

/* The live data nodes. */
static uint32_t
count_owners(const struct cluster_view *cluster)
{
	uint32_t owners = 0;

	for (uint16_t i = 0; i < cluster->count; i++)
		owners += is_owner(&cluster->members[i]);
	return owners;
}

/* Returns a witness in this state, or NULL. */
static const struct cluster_member_view *
find_witness(const struct cluster_view *cluster, uint8_t state)
{
	for (uint16_t i = 0; i < cluster->count; i++)
		if (cluster->members[i].witness && cluster->members[i].state == state)
			return &cluster->members[i];
	return NULL;
}

/* Advice for a cluster of only one or two nodes. */
static void
advise_growth(const struct cluster_view *cluster, uint32_t owners, char text[ADVICE_TEXT_SIZE])
{
	int used = snprintf(text, ADVICE_TEXT_SIZE,
	    "each key has one copy, although replication_factor is %u, so writes are refused unless their level is "
	    "one: replication needs %d nodes that own keys, and there %s %u. ",
	    cluster->replication_factor, SYNC_OWNERS_MIN, owners == 1 ? "is" : "are", owners);

	snprintf(text + used, ADVICE_TEXT_SIZE - (size_t)used, "%s",
	    find_witness(cluster, PEER_ALIVE) ? "Add a node: with the witness, two are enough"
	    : owners == 1                     ? "Add nodes: two, or one and a witness (slipringd --witness)"
					      : "Add a node, or a witness (slipringd --witness)");
}

static bool
advise_waiting(const struct cluster_view *cluster, char text[ADVICE_TEXT_SIZE])
{
	const uint32_t owners = count_owners(cluster);
	const uint32_t enough = find_witness(cluster, PEER_ALIVE) ? SYNC_OWNERS_MIN - 1 : SYNC_OWNERS_MIN;

	if (owners < enough)
		advise_growth(cluster, owners, text);
	else
		snprintf(text, ADVICE_TEXT_SIZE, "each key has one copy until the next epoch, which is due");
	return owners < enough;
}

/* Returns a member in this state that is not a witness, or NULL. */
static const struct cluster_member_view *
find_node(const struct cluster_view *cluster, uint8_t state)
{
	for (uint16_t i = 0; i < cluster->count; i++)
		if (cluster->members[i].state == state && !cluster->members[i].witness)
			return &cluster->members[i];
	return NULL;
}

static const char *
describe_death(const struct cluster_member_view *member)
{
	return member->was_stopped ? "stopped" : "dead";
}

const struct cluster_member_view *
replication_status_awaited(const struct cluster_view *cluster)
{
	for (uint16_t i = 0; i < cluster->count; i++)
		if (cluster->members[i].awaited_ns != 0)
			return &cluster->members[i];
	return NULL;
}

static void
advise_awaited(const struct cluster_member_view *member, const char *lacking, unsigned wanted,
    char text[ADVICE_TEXT_SIZE])
{
	const unsigned long long seconds = (member->awaited_ns + NS_PER_SEC - 1) / NS_PER_SEC;

	snprintf(text, ADVICE_TEXT_SIZE,
	    "%s have fewer than %u copies, as %s is stopped. The cluster waits another %llu min %llu s for its "
	    "restart. If it will not return, run `slipring dismiss %s`",
	    lacking, wanted, member->id, seconds / 60, seconds % 60, member->id);
}

static bool
advise_kept(const struct cluster_view *cluster, const struct census *census, char text[ADVICE_TEXT_SIZE])
{
	const struct cluster_member_view *dead = find_node(cluster, PEER_DEAD);
	const struct cluster_member_view *suspected = find_node(cluster, PEER_SUSPECTED);
	const struct cluster_member_view *awaited = replication_status_awaited(cluster);
	const struct slots_name lacking = replication_status_slots(census->under_replicated);
	unsigned wanted = cluster->replication_factor;
	const uint32_t owners = count_owners(cluster);

	if (replication_status_awaits_disks(cluster, census))
		snprintf(text, ADVICE_TEXT_SIZE, "%s have fewer than %u running copies, and wait for disks",
		    lacking.text, wanted);
	else if (owners < wanted && !awaited)
		snprintf(text, ADVICE_TEXT_SIZE,
		    "%s have fewer than %u copies: only %u of the nodes that own keys %s up. Start the others, "
		    "or add nodes",
		    lacking.text, wanted, owners, owners == 1 ? "is" : "are");
	else if (awaited)
		advise_awaited(awaited, lacking.text, wanted, text);
	else if (dead)
		snprintf(text, ADVICE_TEXT_SIZE,
		    "%s have fewer than %u copies, as %s is %s. They are resynced when it comes back, or on "
		    "other nodes after cluster.dead_delay",
		    lacking.text, wanted, dead->id, describe_death(dead));
	else if (suspected)
		snprintf(text, ADVICE_TEXT_SIZE, "%s have fewer than %u copies, and %s does not answer",
		    lacking.text, wanted, suspected->id);
	else
		snprintf(text, ADVICE_TEXT_SIZE, "%s have fewer than %u copies, and are being resynced",
		    lacking.text, wanted);
	if (wanted == 2 && census->alone > 0)
		snprintf(text + strlen(text), ADVICE_TEXT_SIZE - strlen(text),
		    ". Meanwhile their writes are acknowledged with one copy, unless their level forbids that");
	return owners < wanted;
}

/* Advice for two nodes whose witness is dead: neither has a majority without the other. */
static bool
advise_witness(const struct cluster_view *cluster, char text[ADVICE_TEXT_SIZE])
{
	const struct cluster_member_view *witness = find_witness(cluster, PEER_DEAD);
	const uint32_t owners = count_owners(cluster);

	if (!witness || owners >= SYNC_OWNERS_MIN || find_witness(cluster, PEER_ALIVE))
		return false;
	snprintf(text, ADVICE_TEXT_SIZE,
	    "the witness %s is %s. If a node dies before it is back, the cluster stops serving. Start it again",
	    witness->id, describe_death(witness));
	return true;
}

bool
replication_status_advice(const struct cluster_view *cluster, const struct census *census, char text[ADVICE_TEXT_SIZE])
{
	text[0] = '\0';
	if (replication_status_of(cluster) == REPLICATION_STATUS_WAITING)
		return advise_waiting(cluster, text);
	return replication_status_of(cluster) == REPLICATION_STATUS_KEPT &&
	       (census->under_replicated > 0 ? advise_kept(cluster, census, text) : advise_witness(cluster, text));
}

void
replication_status_doubt(const struct replication_doubt *doubt, const char *name, char text[ADVICE_TEXT_SIZE])
{
	if (!doubt->is_reconciling)
		snprintf(text, ADVICE_TEXT_SIZE, "%s has not confirmed yet that it has all protected keys", name);
	else
		snprintf(text, ADVICE_TEXT_SIZE, "%s may lack protected keys that were evicted under another "
		    "`eviction`, and is comparing its keys with the other owners; %llu so far%s", name,
		    (unsigned long long)doubt->checked, !doubt->lacks_room ? "" :
		    ". A node is full, so missing copies cannot be made: delete keys, or raise the memory setting");
}

static void
describe_resync(const struct readiness_report *report, char text[ADVICE_TEXT_SIZE])
{
	char lacking[48] = "this replica is";

	if (!mapping_has_one_slot())
		snprintf(lacking, sizeof lacking, "%u of %u slots are", report->lacking, report->places);
	snprintf(text, ADVICE_TEXT_SIZE, "resyncing: %s not in sync yet, %.1f MB received%s", lacking,
	    (double)report->bytes / 1e6, !report->had_no_room ? "" :
	    ". Protected keys have found no room on this node: delete keys, or raise its memory setting");
}

bool
replication_status_unready(const struct readiness_report *report, char text[ADVICE_TEXT_SIZE])
{
	if (report->is_disputed)
		snprintf(text, ADVICE_TEXT_SIZE, "disputed: the nodes have two histories; see slipring recover");
	else if (report->readiness == READINESS_JOINING)
		snprintf(text, ADVICE_TEXT_SIZE, "joining: the cluster has not admitted this process yet");
	else if (report->readiness == READINESS_RESYNCING && report->dormant > 0)
		snprintf(text, ADVICE_TEXT_SIZE, "dormant: %s wait for a disk; see slipring recover",
		    replication_status_slots(report->dormant).text);
	else if (report->readiness == READINESS_RESYNCING)
		describe_resync(report, text);
	return report->readiness != READINESS_READY || report->is_disputed;
}
