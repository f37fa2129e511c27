#include "proto/resp/commands/role.h"

#include <stdio.h>

static bool
has_both_roles(const struct stream_facts *facts, uint16_t position)
{
	const uint8_t state = facts->ring->topology.members[position].state;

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

enum role
resp_role(const struct stream_facts *facts)
{
	return facts->is_second_port && resp_master_of(facts, facts->self) != RING_NOBODY ? ROLE_REPLICA : ROLE_MASTER;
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

void
resp_put_replication(struct resp_out *out, const struct stream_facts *facts)
{
	const unsigned long long offset = resp_replication_offset(facts);
	const uint16_t replica = resp_replica_of(facts, facts->self);
	char host[RESP_HOST_SIZE];

	if (resp_role(facts) == ROLE_REPLICA) {
		const struct stream_node *master = &facts->nodes[resp_master_of(facts, facts->self)];

		resp_format(out, "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\n", resp_endpoint(master, host),
		    stream_port(facts, master));
		resp_format(out, "master_link_status:%s\r\nslave_repl_offset:%llu\r\nslave_read_only:0\r\n"
		    "connected_slaves:0\r\n", facts->condition == NODE_SERVING ? "up" : "down", offset);
	} else {
		resp_format(out, "role:master\r\nconnected_slaves:%d\r\n", replica != RING_NOBODY);
		if (replica != RING_NOBODY)
			resp_format(out, "slave0:ip=%s,port=%u,state=online,offset=%llu,lag=0\r\n",
			    resp_endpoint(&facts->nodes[replica], host),
			    stream_replica_port(facts, &facts->nodes[replica]), offset);
	}
	resp_format(out, "master_repl_offset:%llu\r\n", offset);
}

static void
put_digits(struct resp_out *out, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof text, "%llu", (unsigned long long)number);
	resp_bulk_text(out, text);
}

void
resp_compose_role(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	const uint64_t offset = resp_replication_offset(facts);
	const uint16_t replica = resp_replica_of(facts, facts->self);
	char host[RESP_HOST_SIZE];

	(void)run;
	if (resp_role(facts) == ROLE_REPLICA) {
		const struct stream_node *master = &facts->nodes[resp_master_of(facts, facts->self)];

		resp_array(&c->out, 5);
		resp_bulk_text(&c->out, "slave");
		resp_bulk_text(&c->out, resp_endpoint(master, host));
		resp_integer(&c->out, stream_port(facts, master));
		resp_bulk_text(&c->out, facts->condition == NODE_SERVING ? "connected" : "connect");
		resp_integer(&c->out, (int64_t)offset);
		return;
	}
	resp_array(&c->out, 3);
	resp_bulk_text(&c->out, "master");
	resp_integer(&c->out, (int64_t)offset);
	resp_array(&c->out, replica != RING_NOBODY);
	if (replica == RING_NOBODY)
		return;
	resp_array(&c->out, 3);
	resp_bulk_text(&c->out, resp_endpoint(&facts->nodes[replica], host));
	put_digits(&c->out, stream_replica_port(facts, &facts->nodes[replica]));
	put_digits(&c->out, offset);
}
