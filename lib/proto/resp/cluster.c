/*
 * cluster.c - the CLUSTER commands. The ring's partitions are Redis Cluster's slots.
 *
 * A Redis node is either a master or a replica, and clients keep one role for each address and port. Here a node leads
 * some slots and is a replica of others. So the slot map names it by one port as a leader, and by another as a replica
 * (role.h). With one port for both, redis-py takes most nodes for replicas and leaves them out of a SCAN.
 */
#include <stdio.h>

#include "base/check.h"
#include "proto/resp/delegate/eval.h"
#include "proto/resp/resp.h"
#include "proto/resp/commands/ring_text.h"
#include "proto/resp/commands/role.h"
#include "ring/in_sync.h"
#include "ring/slot.h"

void
resp_id_of(const char *name, char id[RESP_ID_SIZE])
{
	uint8_t digest[RESP_SHA1_LEN];

	seal_sha1(view_text(name), digest);
	resp_digest_text(digest, id);
	id[RESP_DIGEST_LEN] = 0;
}

const char *
resp_endpoint(const struct stream_node *node, char buffer[RESP_HOST_SIZE])
{
	if (node->host)
		return node->host;
	resp_host(node->ip, buffer);
	return buffer;
}

/*
 * The member's host name, or NULL. A name is shown beside the address, as in a Redis with cluster-announce-hostname and
 * cluster-preferred-endpoint-type hostname. A host that is an address replaces it, like cluster-announce-ip.
 */
static const char *
hostname_of(const struct stream_node *node)
{
	if (!node->host)
		return NULL;
	for (const char *at = node->host; *at; at++)
		if ((*at < '0' || *at > '9') && *at != '.')
			return strchr(node->host, ':') ? NULL : node->host;
	return NULL;
}

static const char *
ip_of(const struct stream_node *node, char buffer[RESP_HOST_SIZE])
{
	if (!hostname_of(node))
		return resp_endpoint(node, buffer);
	resp_host(node->ip, buffer);
	return buffer;
}

/* Returns the position of the slot's first owner that is not dead, or RING_NOBODY. */
static uint16_t
owner_of(const struct ring_snapshot *ring, uint16_t slot)
{
	for (unsigned n = 0; n < RING_OWNERS_MAX; n++) {
		uint16_t position = ring_owner(&ring->table, slot, n);

		if (position != RING_NOBODY && ring->topology.members[position].state != RING_DEAD)
			return position;
	}
	return RING_NOBODY;
}

const struct stream_node *
resp_elsewhere(const struct stream_facts *facts, uint16_t slot, bool replica_answers)
{
	uint16_t owner;

	if (!facts->ring || facts->condition == NODE_NO_MAJORITY || facts->condition == NODE_DISPUTED)
		return NULL;
	if (replica_answers && facts->self != RING_NOBODY && ring_owns(&facts->ring->table, slot, facts->self))
		return NULL;
	owner = owner_of(facts->ring, slot);
	if (owner == RING_NOBODY || owner == facts->self)
		return NULL;
	return stream_port(facts, &facts->nodes[owner]) != 0 ? &facts->nodes[owner] : NULL;
}

bool
resp_is_cluster(const struct stream_facts *facts)
{
	return !facts->standalone && (facts->ring || facts->redirect || facts->condition != NODE_SERVING);
}

enum resp_reply_code
resp_condition_error(const struct stream_facts *facts)
{
	static const enum resp_reply_code errors[] = { [NODE_NOT_JOINED] = RESP_REPLY_NOT_JOINED,
		[NODE_LEFT] = RESP_REPLY_HAS_LEFT, [NODE_NO_MAJORITY] = RESP_REPLY_NO_MAJORITY,
		[NODE_DISPUTED] = RESP_REPLY_DISPUTED };

	CHECK(facts->condition != NODE_SERVING);
	return errors[facts->condition];
}

bool
resp_refuse_without_cluster(struct resp_parse *p)
{
	if (!p->pass->facts->standalone || strcmp(p->command->group, "cluster") != 0)
		return false;
	resp_refuse(p, RESP_REPLY_NO_CLUSTER);
	return true;
}

/* --- members ---------------- ------------------------------------------------------- */

/* Clients see the members by position. A node without a table appears as a cluster of one. */
static uint32_t
member_count(const struct stream_facts *facts)
{
	return facts->ring ? facts->ring->topology.count : 1;
}

static struct stream_node
member(const struct stream_facts *facts, uint32_t position)
{
	struct stream_node node = { .name = facts->node_name, .port = facts->resp_port,
		.tls_port = facts->resp_tls_port };

	if (facts->ring)
		return facts->nodes[position];
	memcpy(node.ip, facts->client ? facts->client->ip : facts->ip, sizeof node.ip);
	return node;
}

static uint8_t
state_of(const struct stream_facts *facts, uint32_t position)
{
	return facts->ring ? stream_member_state(facts, position) : (uint8_t)RING_ALIVE;
}

static bool
is_self(const struct stream_facts *facts, uint32_t position)
{
	return !facts->ring || facts->self == position;
}

/* A node that takes no part in its cluster names no owners, so that clients ask another node for the map. */
static uint16_t
owner(const struct stream_facts *facts, uint16_t slot)
{
	if (facts->condition != NODE_SERVING)
		return RING_NOBODY;
	return facts->ring ? owner_of(facts->ring, slot) : 0;
}

static unsigned long long
epoch_of(const struct stream_facts *facts)
{
	if (facts->ring)
		return facts->ring->topology.epoch;
	return facts->condition == NODE_SERVING ? 1 : 0;
}

/* Whether clients can be directed to a member. */
static bool
is_shown(const struct stream_facts *facts, uint32_t position)
{
	const struct stream_node node = member(facts, position);

	return state_of(facts, position) != RING_LEFT && stream_port(facts, &node) != 0;
}

/* --- ranges of slots ---------------------------------------------------------------- */

enum { NODE_TEXT_SIZE = 144, NO_RANGE = UINT16_MAX };

/* The replicas that clients may read a slot from: positions in ascending order. Unused entries are 0. */
struct replicas {
	uint16_t count;
	uint16_t at[RING_OWNERS_MAX];
};

static struct replicas
replicas_of(const struct stream_facts *facts, uint16_t slot, uint16_t leader)
{
	struct replicas replicas = { 0 };

	if (!facts->ring || !facts->ring->table.copied || leader == RING_NOBODY)
		return replicas;
	for (unsigned n = 0; n < RING_OWNERS_MAX; n++) {
		uint16_t position = ring_owner(&facts->ring->table, slot, n), i;

		if (position == RING_NOBODY || position == leader || !(facts->ring->table.synced[slot] >> n & 1))
			continue;
		if (stream_replica_port(facts, &facts->nodes[position]) == 0 ||
		    state_of(facts, position) == RING_DEAD || state_of(facts, position) == RING_LEFT)
			continue;
		for (i = replicas.count++; i > 0 && replicas.at[i - 1] > position; i--)
			replicas.at[i] = replicas.at[i - 1];
		replicas.at[i] = position;
	}
	return replicas;
}

/*
 * Ranges of slots with the same leader, in a block, as there may be one for each slot. It also keeps each node's id and
 * its entries in CLUSTER SLOTS, so that they are composed once.
 */
struct ranges {
	uint32_t count;
	uint16_t first[SLOT_COUNT], last[SLOT_COUNT], owner[SLOT_COUNT];
	uint16_t next[SLOT_COUNT];           /* next range of the same owner, or NO_RANGE */
	uint16_t first_of[RING_MEMBERS_MAX]; /* by position */
	uint16_t count_of[RING_MEMBERS_MAX];
	uint16_t node_len[RING_MEMBERS_MAX][ROLE_COUNT]; /* 0: not composed yet */
	char nodes[RING_MEMBERS_MAX][ROLE_COUNT][NODE_TEXT_SIZE];
	char ids[RING_MEMBERS_MAX][ROLE_COUNT][RESP_ID_SIZE];
};

/* by_replicas: the slots of a range also have the same replicas. */
static void
find_ranges(const struct stream_facts *facts, bool by_replicas, struct ranges *ranges)
{
	uint32_t members = member_count(facts);
	struct replicas replicas = { 0 }, before = { 0 };

	ranges->count = 0;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++, before = replicas) {
		uint16_t position = owner(facts, (uint16_t)slot);

		if (by_replicas)
			replicas = replicas_of(facts, (uint16_t)slot, position);
		if (ranges->count == 0 || ranges->owner[ranges->count - 1] != position ||
		    memcmp(&replicas, &before, sizeof replicas) != 0) {
			ranges->first[ranges->count] = (uint16_t)slot;
			ranges->owner[ranges->count++] = position;
		}
		ranges->last[ranges->count - 1] = (uint16_t)slot;
	}
	for (uint32_t i = 0; i < members; i++) {
		ranges->first_of[i] = NO_RANGE;
		ranges->count_of[i] = ranges->node_len[i][ROLE_MASTER] = ranges->node_len[i][ROLE_REPLICA] = 0;
		for (enum role role = 0; role < ROLE_COUNT; role++)
			resp_id_in_role(facts, member(facts, i).name, role, ranges->ids[i][role]);
	}
	for (uint32_t i = ranges->count; i-- > 0;) {
		uint16_t position = ranges->owner[i];

		if (position == RING_NOBODY)
			continue;
		ranges->next[i] = ranges->first_of[position];
		ranges->first_of[position] = (uint16_t)i;
		ranges->count_of[position]++;
	}
}

/* If memory is short, composes the error reply and returns NULL. */
static struct ranges *
take_ranges(struct resp_compose *c, bool by_replicas)
{
	struct ranges *ranges = blocks_take(c->reply->blocks, sizeof *ranges);

	if (ranges)
		find_ranges(c->reply->facts, by_replicas, ranges);
	else
		resp_reply(c, RESP_REPLY_NO_BLOCK);
	return ranges;
}

static void
give_ranges(struct resp_compose *c, struct ranges *ranges)
{
	blocks_give(c->reply->blocks, ranges, sizeof *ranges);
}

/* Appends the reply that was composed in advance for this table. Returns false if there is none. */
static bool
put_ready(struct resp_compose *c, enum ring_text_part part)
{
	struct ring_text *text = c->reply->facts->ring_text;
	struct view bytes;

	if (!text || c->reply->facts->condition != NODE_SERVING)
		return false;
	bytes = text->parts[(c->reply->facts->tls ? RING_TEXT_TLS : 0) + part + c->resp3];
	if (text->must_copy || !resp_refer(&c->out, bytes, &text->pins))
		resp_put(&c->out, bytes.data, bytes.len);
	return true;
}

/* --- the commands ------------------------------------------------------------------- */

/* A member's `host` is not part of the cached text: with room for it, struct ranges would need a larger block. */
static void
put_node_of_slots(struct resp_compose *c, struct ranges *ranges, uint32_t position, enum role role)
{
	struct stream_node node = member(c->reply->facts, position);
	char *text = ranges->nodes[position][role];
	uint16_t *len = &ranges->node_len[position][role];

	if (*len == 0) {
		uint16_t port = (role == ROLE_MASTER ? stream_port : stream_replica_port)(c->reply->facts, &node);
		bool named = hostname_of(&node) != NULL;
		char ip[RESP_HOST_SIZE], id[RESP_ID_SIZE];
		size_t at = 0;

		resp_host(node.ip, ip);
		memcpy(id, ranges->ids[position][role], sizeof id);
		if (!node.host)
			at = (size_t)snprintf(text, NODE_TEXT_SIZE, "*4\r\n$%zu\r\n%s\r\n", strlen(ip), ip);
		at += (size_t)snprintf(text + at, NODE_TEXT_SIZE - at, ":%u\r\n$40\r\n%s\r\n%c%d\r\n", port, id,
		    c->resp3 ? '%' : '*', c->resp3 ? named : 2 * named);
		if (named)
			at += (size_t)snprintf(text + at, NODE_TEXT_SIZE - at, "$2\r\nip\r\n$%zu\r\n%s\r\n",
			    strlen(ip), ip);
		*len = (uint16_t)at;
	}
	if (node.host) {
		resp_array(&c->out, 4);
		resp_bulk_text(&c->out, node.host);
	}
	resp_put(&c->out, text, *len);
}

static void
put_range(struct resp_compose *c, struct ranges *ranges, uint32_t index)
{
	struct replicas replicas = replicas_of(c->reply->facts, ranges->first[index], ranges->owner[index]);

	resp_array(&c->out, 3u + replicas.count);
	resp_integer(&c->out, ranges->first[index]);
	resp_integer(&c->out, ranges->last[index]);
	put_node_of_slots(c, ranges, ranges->owner[index], ROLE_MASTER);
	for (uint32_t i = 0; i < replicas.count; i++)
		put_node_of_slots(c, ranges, replicas.at[i], ROLE_REPLICA);
}

/* Clients take an empty map for a cluster without keys. After an error they ask another node. */
static bool
refuse_map(struct resp_compose *c)
{
	char error[160];

	if (c->reply->facts->condition == NODE_SERVING)
		return false;
	/* redis-py 4.3 strips the prefix, and then gives up unless it finds the same word in the rest. */
	snprintf(error, sizeof error, "%s (no slot map during CLUSTERDOWN)",
	    resp_reply_text(resp_condition_error(c->reply->facts)));
	refusal_count(&c->reply->facts->refusals, resp_busy_cause(resp_condition_error(c->reply->facts)));
	resp_error(c, error);
	return true;
}

void
resp_compose_cluster_slots(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	struct ranges *ranges;
	uint32_t shown = 0;

	(void)run;
	if (refuse_map(c) || put_ready(c, RING_TEXT_SLOTS) || !(ranges = take_ranges(c, true)))
		return;
	for (uint32_t i = 0; i < member_count(facts); i++)
		shown += is_shown(facts, i) ? ranges->count_of[i] : 0;
	resp_array(&c->out, shown);
	for (uint32_t i = 0; i < ranges->count; i++)
		if (ranges->owner[i] != RING_NOBODY && is_shown(facts, ranges->owner[i]))
			put_range(c, ranges, i);
	give_ranges(c, ranges);
}

static void
put_node_of_shard(struct resp_compose *c, const struct ranges *ranges, uint32_t position, enum role role)
{
	const struct stream_facts *facts = c->reply->facts;
	struct stream_node node = member(facts, position);
	const char *hostname = hostname_of(&node);
	const uint16_t port = role == ROLE_MASTER ? node.port : node.replica_port;
	const uint16_t tls_port = role == ROLE_MASTER ? node.tls_port : node.tls_replica_port;
	char buffer[RESP_HOST_SIZE];

	resp_map(c, 6u + (hostname != NULL) + (port != 0) + (tls_port != 0));
	resp_bulk_text(&c->out, "id");
	resp_bulk_text(&c->out, ranges->ids[position][role]);
	if (port != 0) {
		resp_bulk_text(&c->out, "port");
		resp_integer(&c->out, port);
	}
	if (tls_port != 0) {
		resp_bulk_text(&c->out, "tls-port");
		resp_integer(&c->out, tls_port);
	}
	resp_bulk_text(&c->out, "ip");
	resp_bulk_text(&c->out, ip_of(&node, buffer));
	resp_bulk_text(&c->out, "endpoint");
	resp_bulk_text(&c->out, resp_endpoint(&node, buffer));
	if (hostname) {
		resp_bulk_text(&c->out, "hostname");
		resp_bulk_text(&c->out, hostname);
	}
	resp_bulk_text(&c->out, "role");
	resp_bulk_text(&c->out, role == ROLE_MASTER ? "master" : "replica");
	resp_bulk_text(&c->out, "replication-offset");
	resp_integer(&c->out, (int64_t)resp_replication_offset(facts));
	resp_bulk_text(&c->out, "health");
	resp_bulk_text(&c->out, state_of(facts, position) == RING_DEAD ? "failed" : "online");
}

/* Without a limit, the reply would grow with the square of the number of nodes. */
enum { SHARD_REPLICAS_MAX = 15 };

/* Finds the nodes that are replicas of any of a leader's slots, and returns their number. */
static uint32_t
find_shard_replicas(const struct stream_facts *facts, const struct ranges *ranges, uint16_t leader,
    uint16_t found[SHARD_REPLICAS_MAX])
{
	bool seen[RING_MEMBERS_MAX] = { false };
	uint32_t count = 0;

	for (uint32_t i = ranges->first_of[leader]; i != NO_RANGE; i = ranges->next[i]) {
		for (uint16_t slot = ranges->first[i]; slot <= ranges->last[i] && count < SHARD_REPLICAS_MAX; slot++) {
			struct replicas replicas = replicas_of(facts, slot, leader);

			for (uint32_t k = 0; k < replicas.count && count < SHARD_REPLICAS_MAX; k++) {
				if (!seen[replicas.at[k]])
					found[count++] = replicas.at[k];
				seen[replicas.at[k]] = true;
			}
		}
	}
	return count;
}

/* A shard has all slots of one leader, whatever their replicas: clients index shards by their masters. */
static void
put_shard(struct resp_compose *c, const struct ranges *ranges, uint32_t position)
{
	uint16_t replicas[SHARD_REPLICAS_MAX];
	uint32_t replica_count = find_shard_replicas(c->reply->facts, ranges, (uint16_t)position, replicas);

	resp_map(c, 2);
	resp_bulk_text(&c->out, "slots");
	resp_array(&c->out, 2 * ranges->count_of[position]);
	for (uint32_t i = ranges->first_of[position]; i != NO_RANGE; i = ranges->next[i]) {
		resp_integer(&c->out, ranges->first[i]);
		resp_integer(&c->out, ranges->last[i]);
	}
	resp_bulk_text(&c->out, "nodes");
	resp_array(&c->out, 1 + replica_count);
	put_node_of_shard(c, ranges, position, ROLE_MASTER);
	for (uint32_t i = 0; i < replica_count; i++)
		put_node_of_shard(c, ranges, replicas[i], ROLE_REPLICA);
}

void
resp_compose_cluster_shards(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	struct ranges *ranges;
	uint32_t count = 0;

	(void)run;
	if (refuse_map(c) || put_ready(c, RING_TEXT_SHARDS) || !(ranges = take_ranges(c, false)))
		return;
	for (uint32_t i = 0; i < member_count(facts); i++)
		count += is_shown(facts, i);
	resp_array(&c->out, count);
	for (uint32_t i = 0; i < member_count(facts); i++)
		if (is_shown(facts, i))
			put_shard(c, ranges, i);
	give_ranges(c, ranges);
}

/* Redis' cluster bus port is the client port plus 10000. Nothing listens there. */
static void
put_node_fields(struct resp_out *out, const struct stream_facts *facts, uint16_t position, enum role role)
{
	struct stream_node node = member(facts, position);
	uint8_t state = state_of(facts, position);
	uint16_t port = (role == ROLE_MASTER ? stream_port : stream_replica_port)(facts, &node);
	const char *hostname = hostname_of(&node);
	char buffer[RESP_HOST_SIZE], id[RESP_ID_SIZE], master[RESP_ID_SIZE] = "-";

	resp_id_in_role(facts, node.name, role, id);
	if (role == ROLE_REPLICA)
		resp_id_of(member(facts, resp_master_of(facts, position)).name, master);
	resp_format(out, "%s %s:%u@%u%s%s ", id, ip_of(&node, buffer), port, port + 10000u, hostname ? "," : "",
	    hostname ? hostname : "");
	resp_format(out, "%s%s%s %s 0 0 %llu %s", is_self(facts, position) && resp_role(facts) == role ? "myself," : "",
	    role == ROLE_MASTER ? "master" : "slave",
	    state == RING_DEAD ? ",fail" : state == RING_SUSPECTED ? ",fail?" : "", master, epoch_of(facts),
	    state == RING_DEAD ? "disconnected" : "connected");
}

static void
put_master_line(struct resp_out *out, const struct stream_facts *facts, const struct ranges *ranges, uint16_t position)
{
	put_node_fields(out, facts, position, ROLE_MASTER);
	for (uint32_t i = ranges->first_of[position]; i != NO_RANGE; i = ranges->next[i])
		resp_format(out, ranges->first[i] == ranges->last[i] ? " %u" : " %u-%u", ranges->first[i],
		    ranges->last[i]);
	resp_text(out, "\n");
}

void
resp_compose_cluster_nodes(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	struct outq queue = { 0 };
	struct ranges *ranges;
	struct resp_out text;

	(void)run;
	if (put_ready(c, resp_role(facts) == ROLE_REPLICA ? RING_TEXT_REPLICA_NODES : RING_TEXT_NODES) ||
	    !(ranges = take_ranges(c, false)))
		return;
	resp_out_begin(&text, c->reply->blocks, &queue);
	for (uint16_t i = 0; i < (uint16_t)member_count(facts); i++) {
		if (is_shown(facts, i))
			put_master_line(&text, facts, ranges, i);
		if (resp_master_of(facts, i) == RING_NOBODY)
			continue;
		put_node_fields(&text, facts, i, ROLE_REPLICA);
		resp_text(&text, "\n");
	}
	give_ranges(c, ranges);
	resp_verbatim(c, &text);
}

void
resp_compose_cluster_info(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	uint32_t assigned = 0, served = 0, suspected = 0, dead = 0, size = 0, replicas = 0;
	struct outq queue = { 0 };
	struct resp_out text;

	(void)run;
	for (uint32_t slot = 0; facts->condition == NODE_SERVING && slot < SLOT_COUNT; slot++) {
		assigned += facts->ring ? ring_owner(&facts->ring->table, (uint16_t)slot, 0) != RING_NOBODY : 1;
		served += owner(facts, (uint16_t)slot) != RING_NOBODY &&
		    !(facts->ring && ring_is_dormant(&facts->ring->table, (uint16_t)slot));
	}
	for (uint32_t i = 0; i < member_count(facts); i++) {
		suspected += state_of(facts, i) == RING_SUSPECTED;
		dead += state_of(facts, i) == RING_DEAD;
		size += ring_state_owns(state_of(facts, i));
		replicas += resp_master_of(facts, (uint16_t)i) != RING_NOBODY;
	}
	resp_out_begin(&text, c->reply->blocks, &queue);
	resp_format(&text,
	    "cluster_enabled:%d\r\ncluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n",
	    resp_is_cluster(facts), served == SLOT_COUNT ? "ok" : "fail", assigned, served);
	resp_format(&text, "cluster_slots_pfail:0\r\ncluster_slots_fail:%u\r\ncluster_nodes_suspected:%u\r\n"
	    "cluster_nodes_dead:%u\r\n", assigned - served, suspected, dead);
	resp_format(&text,
	    "cluster_known_nodes:%u\r\ncluster_size:%u\r\ncluster_current_epoch:%llu\r\ncluster_my_epoch:%llu\r\n",
	    member_count(facts) + replicas, size, epoch_of(facts), epoch_of(facts));
	resp_verbatim(c, &text);
}

void
resp_compose_cluster_myid(struct resp_compose *c, const struct resp_run *run)
{
	char id[RESP_ID_SIZE];

	(void)run;
	resp_id_in_role(c->reply->facts, c->reply->facts->node_name, resp_role(c->reply->facts), id);
	resp_bulk_text(&c->out, id);
}

void
resp_compose_cluster_keyslot(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	resp_integer(&c->out, slot_of_key(args.at[2]));
}

/* The position of the member that has this id in a role, or RING_NOBODY. */
static uint16_t
find_by_id(const struct stream_facts *facts, struct view wanted, enum role role)
{
	char id[RESP_ID_SIZE];

	for (uint16_t i = 0; i < (uint16_t)member_count(facts); i++) {
		resp_id_in_role(facts, member(facts, i).name, role, id);
		if (is_shown(facts, i) && view_equal(wanted, view_text(id)))
			return i;
	}
	return RING_NOBODY;
}

void
resp_parse_cluster_replicas(struct resp_parse *p)
{
	if (resp_refuse_without_cluster(p))
		return;
	if (find_by_id(p->pass->facts, p->args.at[2], ROLE_MASTER) != RING_NOBODY) {
		resp_refuse(p, RESP_REPLY_COMPOSED);
	} else if (find_by_id(p->pass->facts, p->args.at[2], ROLE_REPLICA) != RING_NOBODY) {
		resp_refuse(p, RESP_REPLY_NOT_MASTER);
	} else {
		resp_refuse(p, RESP_REPLY_UNKNOWN_NODE);
		p->pass->requests[p->pass->count - 1].length = 2;
	}
}

void
resp_compose_cluster_replicas(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	struct outq queue = { 0 };
	struct resp_args args;
	struct resp_out line;
	uint16_t replica;

	resp_args_of(c, run, &args);
	replica = resp_replica_of(facts, find_by_id(facts, args.at[2], ROLE_MASTER));
	resp_array(&c->out, replica != RING_NOBODY);
	if (replica == RING_NOBODY)
		return;
	resp_out_begin(&line, c->reply->blocks, &queue);
	put_node_fields(&line, facts, replica, ROLE_REPLICA);
	CHECK(queue.len == 0); /* a line is far shorter than the buffer */
	resp_bulk(&c->out, view_of(line.bytes, line.used));
}
