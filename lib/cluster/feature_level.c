/*
 * The cluster's feature level and its minimum (proto/peer/feature.h).
 *
 * This release cannot run beside nodes below FEATURE_FLOOR. Nodes of that level refuse some data, and take FLUSHDB for
 * FLUSHALL, until the floor is the minimum. So in a cluster with a lower minimum, a node neither votes nor serves. It
 * ends if it meets a node below the floor. Otherwise it raises the minimum, and serves when the others echo that.
 */
#include "cluster/authority_state.h"
#include "cluster/cluster_state.h"

#define TOO_OLD_PAUSE_NS (10 * NS_PER_SEC)

/* A dead member counts while it owns slots, because it may return and lead them without a change of table. */
static uint8_t
lowest_level(const struct cluster *c, uint8_t if_unknown)
{
	const struct ring_topology *ring = cluster_topology(c);
	uint8_t level = members_lowest_level(&c->members);

	if (level > c->config.feature_level) /* this node has left */
		level = c->config.feature_level;
	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(&c->members, ring->members[i].id);
		uint8_t announced = member ? member->record.feature_level : if_unknown;

		if (ring_state_owns(ring->members[i].state) && announced < level)
			level = announced;
	}
	return level;
}

uint8_t
cluster_feature_level(const struct cluster *c)
{
	return lowest_level(c, FEATURE_NONE);
}

uint8_t
cluster_known_feature_level(const struct cluster *c)
{
	return lowest_level(c, UINT8_MAX);
}

/* A cluster of one does not raise its minimum, so it follows the setting, as a single node does. */
uint8_t
cluster_stored_level(const struct cluster *c)
{
	const uint8_t minimum = c->authority.levels.minimum, wanted = c->config.min_feature_level;

	return cluster_topology(c)->count == 1 && wanted > minimum && cluster_feature_level(c) >= wanted ? wanted :
	    minimum;
}

/* --- the floor -------------------------------------------------------------------------------- */

/*
 * Nodes below the floor would store a higher minimum for good, and then ignore each other. So this node must know all
 * that its peers know of the members. The dead do not count, or an old record on a disk would block the start.
 */
static bool
may_raise_to_floor(const struct cluster *c)
{
	const struct ring_topology *ring = cluster_topology(c);

	if (ring->epoch == 0) /* the founder sets the minimum */
		return false;
	if (MUTATED(&c->config, FLOOR_TOLD_EARLY))
		return true;
	if (c->now_ns < c->authority.start_ns + c->config.found_delay_ns ||
	    !authority_sees_majority(&c->authority, &c->members))
		return false;
	for (uint16_t i = 0; i < c->members.count; i++) {
		const struct member *member = members_at(&c->members, i);

		if (member != c->self && member->watched && member_live(member) &&
		    member->table_digest != c->members.digest)
			return false;
	}
	return (MUTATED(&c->config, FLOOR_COUNTS_DEAD) ? cluster_feature_level(c) :
	    members_lowest_level(&c->members)) >= FEATURE_FLOOR;
}

/* Later releases need not echo, because they never serve below the floor. */
static bool
owes_echo(const struct member *member)
{
	return member->record.state < PEER_DEAD && member->record.feature_level == FEATURE_FLOOR &&
	    member->minimum_level < FEATURE_FLOOR;
}

/*
 * A node that learns the minimum before it knows any member waits for nobody: every packet that tells of this process
 * then has the minimum too.
 */
static void
note_floor(struct cluster *c)
{
	if (c->has_floor || c->authority.levels.minimum < FEATURE_FLOOR)
		return;
	for (uint16_t i = 0; i < c->members.count; i++)
		if (members_at(&c->members, i) != c->self && owes_echo(members_at(&c->members, i)))
			return;
	c->has_floor = true;
	c->clients_learned++;
}

/* In a large cluster, most members send this node no heartbeats. */
static void
ask_for_echoes(struct cluster *c)
{
	if (c->now_ns < c->echo_ns)
		return;
	c->echo_ns = c->now_ns + c->config.heartbeat_ns;
	for (uint16_t i = 0, asked = 0; i < c->members.count && asked < CLUSTER_PACKETS_MAX / 4; i++) {
		const struct member *member = members_at(&c->members, i);

		if (member != c->self && owes_echo(member)) {
			join_send(c, &member->record.address, member->record.boot);
			asked++;
		}
	}
}

/* An old packet proves nothing. A HELLO without the sender's boot gets a fresh answer, and changes nothing there. */
static void
meet_below_floor(struct arrival *arrival, const struct peer_section *first)
{
	struct cluster *c = arrival->c;
	struct reader in = reader_of(first->body.data, first->body.len);
	const struct member *member = members_find(&c->members, arrival->header.sender);
	struct peer_record record;

	if (!arrival->for_us) {
		join_send(c, &arrival->from, 0);
		return;
	}
	if (!member && first->type == PEER_HELLO && peer_record_parse(&in, &record) &&
	    ring_member_id(record.id, record.id_len) == arrival->header.sender)
		member = members_add(&c->members, &record, c->now_ns); /* for its name */
	if (!member)
		return;
	c->refused = true;
	news_conflict(c, CLUSTER_BELOW_FLOOR, member, &arrival->from);
}

/* --- the minimum ------------------------------------------------------------------------------ */

void
levels_adopt(struct cluster *c, const struct peer_levels *told)
{
	struct peer_levels *levels = &c->authority.levels;

	if (told->minimum <= levels->minimum && told->founder <= levels->founder)
		return;
	levels->minimum = told->minimum > levels->minimum ? told->minimum : levels->minimum;
	levels->founder = told->founder > levels->founder ? told->founder : levels->founder;
	c->authority.changes += c->config.disk != 0;
	c->clients_learned++;
	note_floor(c);
}

/*
 * The setting waits for the last member, so it cuts off no node that waits for its upgrade. A cluster of one waits too,
 * because it may be a restarted node that its cluster has not found yet.
 */
static bool
may_raise_to_setting(const struct cluster *c)
{
	const uint8_t wanted = c->config.min_feature_level;

	return wanted > c->authority.levels.minimum && wanted <= c->authority.levels.own &&
	    cluster_topology(c)->count > 1 && cluster_feature_level(c) >= wanted;
}

void
levels_tick(struct cluster *c)
{
	if (c->has_floor) {
		if (may_raise_to_setting(c))
			levels_adopt(c, &(struct peer_levels){ .minimum = c->config.min_feature_level });
		return;
	}
	if (c->authority.levels.minimum < FEATURE_FLOOR && may_raise_to_floor(c))
		levels_adopt(c, &(struct peer_levels){ .minimum = FEATURE_FLOOR });
	note_floor(c);
	if (!c->has_floor && c->authority.levels.minimum >= FEATURE_FLOOR)
		ask_for_echoes(c);
}

/* The sender gets no answer, because it would report any refusal as a duplicate node id. */
bool
levels_admit(struct arrival *arrival, struct reader in)
{
	struct cluster *c = arrival->c;
	const struct peer_levels *levels = &c->authority.levels;
	const uint8_t least = authority_is_below_floor(&c->authority) ? (uint8_t)FEATURE_FLOOR : levels->minimum;
	struct peer_section first = {};
	struct cluster_action *news;

	if (peer_section_next(&in, &first) && first.type == PEER_LINK) /* such a header has no levels */
		return !arrival->member || arrival->member->record.feature_level >= least;
	if (arrival->header.levels.own >= least)
		return true;
	/* A full packet has no room for the whole level. */
	if (arrival->header.levels.own == PEER_HEADER_LEVEL_MAX && arrival->member &&
	    arrival->member->record.feature_level >= least)
		return true;
	if (least > levels->minimum) {
		meet_below_floor(arrival, &first);
	} else if (c->now_ns >= c->too_old_ns && (news = action_add(c, CLUSTER_NEWS)) != NULL) {
		news->news = CLUSTER_TOO_OLD;
		news->id = arrival->header.sender;
		news->to = arrival->from;
		c->too_old_ns = c->now_ns + TOO_OLD_PAUSE_NS;
	}
	return false;
}
