#include "proto/resp/commands/role.h"

#include <stdio.h>

#include "proto/resp/sentinel/view.h"

static bool
has_both_roles(const struct stream_facts *facts, uint16_t position)
{
	const uint8_t state = stream_member_state(facts, position);

	return state != RING_DEAD && state != RING_LEFT && stream_replica_port(facts, &facts->nodes[position]) != 0;
}

static uint16_t
find_neighbour(const struct stream_facts *facts, uint16_t position, bool is_later)
{
	uint32_t count;

	if (!facts->ring || !facts->first_port_redirects || !facts->ring->table.copied || position == RING_NOBODY ||
	    !has_both_roles(facts, position))
		return RING_NOBODY;
	count = facts->ring->topology.count;
	for (uint32_t step = 1; step < count; step++) {
		const uint16_t other = (uint16_t)((position + (is_later ? step : count - step)) % count);

		if (has_both_roles(facts, other))
			return other;
	}
	return RING_NOBODY;
}

uint16_t
resp_master_of(const struct stream_facts *facts, uint16_t position)
{
	return find_neighbour(facts, position, false);
}

uint16_t
resp_replica_of(const struct stream_facts *facts, uint16_t position)
{
	return find_neighbour(facts, position, true);
}

/*
 * A node that has just started may have no table, or one in which its former process leads. It must not call itself a
 * master then: StackExchange.Redis chooses one of two masters, and may shun the other one for good.
 */
static bool
knows_leader(const struct stream_facts *facts)
{
	const uint16_t leader = facts->ring ? ring_executor(&facts->ring->table, 0) : RING_NOBODY;

	return leader != RING_NOBODY ? facts->nodes[leader].presence <= PRESENCE_SUSPECTED : !facts->clustered;
}

/* The master and the replicas of the address to which the client has connected. */
static void
find_relatives(const struct stream_facts *facts, struct sentinel_view *view)
{
	const uint16_t master = facts->is_second_port ? resp_master_of(facts, facts->self) : RING_NOBODY;
	const uint16_t replica = resp_replica_of(facts, facts->self);

	view->master.is_self = true;
	view->master.is_down = false;
	view->replica_count = 0;
	if (facts->sentinel_name) {
		sentinel_view_of(facts, facts->tls, view);
		if (view->master.is_self && !knows_leader(facts))
			view->master = (struct sentinel_node){ .host = "?", .is_down = true };
	} else if (master != RING_NOBODY) {
		sentinel_describe(&facts->nodes[master], stream_port(facts, &facts->nodes[master]), &view->master);
	} else if (replica != RING_NOBODY) {
		sentinel_describe(&facts->nodes[replica], stream_replica_port(facts, &facts->nodes[replica]),
		    &view->replicas[view->replica_count++]);
	}
}

static uint32_t
count_online(const struct sentinel_view *view)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < view->replica_count; i++)
		count += !view->replicas[i].is_down;
	return count;
}

/* A replica that is still in its resync must not look ready. A spare has no copy to wait for. */
static bool
is_linked(const struct stream_facts *facts, const struct sentinel_view *view)
{
	for (uint32_t i = 0; i < view->replica_count; i++)
		if (view->replicas[i].is_self && view->replicas[i].is_down)
			return false;
	return facts->condition == NODE_SERVING && !view->master.is_down;
}

enum role
resp_role(const struct stream_facts *facts)
{
	struct sentinel_view view;

	find_relatives(facts, &view);
	return view.master.is_self ? ROLE_MASTER : ROLE_REPLICA;
}

/* No node id has a blank. */
void
resp_id_in_role(const struct stream_facts *facts, const char *name, enum role role, char id[RESP_ID_SIZE])
{
	const bool has_own = role == ROLE_REPLICA && facts->first_port_redirects;
	char text[256];

	snprintf(text, sizeof text, "%s%s", name, has_own ? " replica" : "");
	resp_id_of(text, id);
}

uint64_t
resp_replication_offset(const struct stream_facts *facts)
{
	return facts->ring ? facts->ring->topology.epoch : 0;
}

/* A master that runs sends heartbeats all the time. */
static void
put_replica_lines(struct resp_out *out, const struct stream_facts *facts, const struct sentinel_view *view)
{
	const unsigned long long offset = resp_replication_offset(facts);
	const bool is_up = is_linked(facts, view);
	const bool is_resyncing = !is_up && !view->master.is_down && facts->condition == NODE_SERVING;

	resp_format(out, "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\n", view->master.host, view->master.port);
	resp_format(out, "master_link_status:%s\r\nmaster_last_io_seconds_ago:%d\r\nmaster_sync_in_progress:%d\r\n",
	    is_up ? "up" : "down", is_up ? 0 : -1, is_resyncing);
	resp_format(out, "slave_read_repl_offset:%llu\r\nslave_repl_offset:%llu\r\n", offset, offset);
	resp_format(out, "slave_priority:%u\r\nslave_read_only:0\r\nreplica_announced:1\r\nconnected_slaves:0\r\n",
	    (unsigned)SENTINEL_PRIORITY);
}

void
resp_put_replication(struct resp_out *out, const struct stream_facts *facts)
{
	const unsigned long long offset = resp_replication_offset(facts);
	struct sentinel_view view;

	find_relatives(facts, &view);
	if (view.master.is_self) {
		resp_format(out, "role:master\r\nconnected_slaves:%u\r\n", count_online(&view));
		for (uint32_t i = 0, number = 0; i < view.replica_count; i++)
			if (!view.replicas[i].is_down)
				resp_format(out, "slave%u:ip=%s,port=%u,state=online,offset=%llu,lag=0\r\n", number++,
				    view.replicas[i].host, view.replicas[i].port, offset);
	} else {
		put_replica_lines(out, facts, &view);
	}
	resp_format(out, "master_repl_offset:%llu\r\n", offset);
}

/* A write is answered when all owners in sync have it. Without a write, any slot stands for the cluster. */
uint32_t
resp_count_replicas(const struct resp_compose *c)
{
	const struct stream_facts *facts = c->reply->facts;
	const uint16_t slot = c->state->written ? c->state->written - 1 : 0;
	uint32_t count = 0;

	for (unsigned n = 1; facts->ring && n < ring_places(&facts->ring->table, slot); n++)
		count += stream_is_in_sync(facts, slot, n);
	return count;
}

void
resp_compose_role(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	const uint64_t offset = resp_replication_offset(facts);
	struct sentinel_view view;

	(void)run;
	find_relatives(facts, &view);
	if (!view.master.is_self) {
		resp_array(&c->out, 5);
		resp_bulk_text(&c->out, "slave");
		resp_bulk_text(&c->out, view.master.host);
		resp_integer(&c->out, view.master.port);
		resp_bulk_text(&c->out, is_linked(facts, &view) ? "connected" : "connect");
		resp_integer(&c->out, (int64_t)offset);
		return;
	}
	resp_array(&c->out, 3);
	resp_bulk_text(&c->out, "master");
	resp_integer(&c->out, (int64_t)offset);
	resp_array(&c->out, count_online(&view));
	for (uint32_t i = 0; i < view.replica_count; i++) {
		if (view.replicas[i].is_down)
			continue;
		resp_array(&c->out, 3);
		resp_bulk_text(&c->out, view.replicas[i].host);
		resp_bulk_number(&c->out, view.replicas[i].port);
		resp_bulk_number(&c->out, offset);
	}
}
