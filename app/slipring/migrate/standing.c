#include "slipring/migrate/standing.h"

#include <stdio.h>

#include "slipring/clock.h"

enum {
	PRIMARY_SILENCE_S = 12,
	REPLICA_SILENCE_S = 2, /* a replica reports to its primary every second */
	REPLICA_PATIENCE_S = 2,
};

/* --- a replica -------------------------------------------------------------------------------- */

static void
take_replica(struct standing *standing, const struct server_node *node, struct view info)
{
	const bool was_linked = standing->is_linked;

	place_set(&standing->primary, info_value(info, "master_host"), info_value(info, "master_port"));
	standing->peer = standing->primary;
	standing->is_linked = info_says(info, "master_link_status", "up");
	if (was_linked && standing->is_linked && info_number(info, "master_repl_offset") > standing->offset)
		standing->current_ns = standing->asked_ns; /* the former question's */
	if (!standing->is_linked || info_number(info, "master_last_io_seconds_ago") > PRIMARY_SILENCE_S)
		snprintf(standing->doubt, DOUBT_SIZE, "the source, %s, is a replica that has no contact with its "
		    "primary, %s. Mend that link, or name the primary as the source", node->name,
		    place_shown(&standing->primary));
}

/* --- a primary -------------------------------------------------------------------------------- */

static void
note_present(struct standing *standing, const struct place *place)
{
	uint32_t found = STANDING_REPLICAS_MAX;

	for (uint32_t i = 0; i < STANDING_REPLICAS_MAX; i++)
		if (place_equal(&standing->replicas[i].place, place) ||
		    (found == STANDING_REPLICAS_MAX && standing->replicas[i].place.port == 0))
			found = i;
	if (found < STANDING_REPLICAS_MAX)
		standing->replicas[found] = (struct known_replica){ *place, .is_present = true };
}

/* A migration is listed too, with port 0. */
static void
list_replicas(struct standing *standing, struct view info)
{
	struct place place;
	uint64_t number;

	for (uint32_t i = 0; i < STANDING_REPLICAS_MAX; i++)
		standing->replicas[i].is_present = false;
	for (struct view row; info_next_row(&info, "slave", &number, &row);)
		if (place_set(&place, row_value(row, "ip"), row_value(row, "port")) &&
		    row_number(row, "lag") <= REPLICA_SILENCE_S)
			note_present(standing, &place);
}

/* A replica chooses the address under which it is listed, so it gets no password. */
static void
ask_absent(struct known_replica *replica, struct server *source)
{
	struct conn conn = { .patience_s = REPLICA_PATIENCE_S };
	struct address address = source->address;
	struct token info;
	bool answers;

	address.user = address.password = NULL;
	answers = conn_open(&conn, &address, &replica->place, &source->chore) &&
	    conn_ask(&conn, &info, "INFO replication");
	replica->is_suspect = answers ? !info_says(token_view(&info), "role", "slave") : conn.is_refused;
	replica->asked_ns = clock_ns();
	if (!answers && !conn.is_refused) {
		cli_warn("the replica %s has left the source, and cannot be asked whether it was promoted (%s). Make "
		    "sure that no client writes there", place_shown(&replica->place), conn.problem);
		*replica = (struct known_replica){ 0 };
	}
	conn_close(&conn);
}

static void
look_for_successor(struct standing *standing, struct server *source)
{
	for (uint32_t i = 0; i < STANDING_REPLICAS_MAX; i++) {
		struct known_replica *replica = &standing->replicas[i];

		if (replica->place.port != 0 && !replica->is_present && clock_ns() >= replica->asked_ns + NS_PER_SEC)
			ask_absent(replica, source);
		if (replica->is_suspect)
			snprintf(standing->doubt, DOUBT_SIZE, "the replica %s has left the source, and may be the new "
			    "primary. If so, make the source its replica, or begin again from there. Otherwise stop it",
			    place_shown(&replica->place));
	}
}

/* A cluster tells of its failovers, and its replicas come and go. */
static void
take_primary(struct standing *standing, struct server *source, const struct server_node *node, struct view info)
{
	standing->was_promoted |= standing->is_replica && !source->is_cluster && !source->sentinel;
	standing->is_linked = false;
	standing->primary = standing->peer = node->place;
	conn_find_peer(&node->conn, &standing->peer);
	if (info_says(info, "master_failover_state", "waiting-for-sync"))
		snprintf(standing->doubt, DOUBT_SIZE, "the source, %s, holds writes back for a FAILOVER", node->name);
	if (!source->is_cluster)
		list_replicas(standing, info);
}

bool
standing_update(struct standing *standing, struct server *source, struct server_node *node)
{
	const uint64_t asked_ns = clock_ns();
	struct view info, id;
	bool is_replica;

	standing->doubt[0] = '\0';
	if (!server_info(source, node, "replication", &info)) {
		snprintf(standing->doubt, DOUBT_SIZE, "the source, %s: %s", node->name, node->conn.problem);
		return false;
	}
	is_replica = info_says(info, "role", "slave");
	if (is_replica)
		take_replica(standing, node, info);
	else
		take_primary(standing, source, node, info);
	id = info_value(info, "master_replid");
	if (id.len == REPLICATION_ID_LEN)
		memcpy(standing->id, id.data, id.len);
	standing->is_replica = is_replica;
	standing->offset = info_number(info, "master_repl_offset");
	standing->asked_ns = asked_ns;
	if (!is_replica) {
		standing->current_ns = asked_ns;
		look_for_successor(standing, source);
	}
	return true;
}
