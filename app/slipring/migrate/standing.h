/*
 * standing.h - whether a node of the source still gets the clients' writes, by its INFO replication.
 *
 * Purpose: a node that gets no writes looks the same whether the writers have stopped or have gone elsewhere.
 * How: a replica must hear from its primary, which pings every 10 s. A link that merely says "up" may have been dead
 *   for a minute. A primary must not have lost a replica that was promoted.
 * Threads: one. Memory: by value.
 */
#ifndef SLIPRING_MIGRATE_STANDING_H
#define SLIPRING_MIGRATE_STANDING_H

#include "slipring/migrate/server.h"

enum { REPLICATION_ID_LEN = 40, STANDING_REPLICAS_MAX = 16 };

/* All zero at first. */
struct standing {
	bool is_replica;
	bool was_promoted;          /* and neither a cluster nor a Sentinel has said so */
	struct place primary, peer; /* the node's primary, or the node itself; the latter as a number, if known */
	char id[REPLICATION_ID_LEN + 1]; /* of the node's history; "": the node does not say */
	uint64_t offset;
	uint64_t asked_ns;
	uint64_t current_ns;        /* the offset covers all that clients have written before this time */
	char doubt[DOUBT_SIZE];     /* or "" */
	/* private */
	bool is_linked;
	struct known_replica {
		struct place place; /* port 0: none */
		bool is_present, is_suspect;
		uint64_t asked_ns;
	} replicas[STANDING_REPLICAS_MAX];
};

/* Returns false if the node does not answer, which is also a doubt. */
bool standing_update(struct standing *standing, struct server *source, struct server_node *node);

#endif
