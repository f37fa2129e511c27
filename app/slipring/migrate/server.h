/*
 * server.h - a Redis, Valkey or Slipring, alone or as a cluster: its nodes, their slots, and waiting for them.
 *
 * Errors: functions return EXIT_OK, or what to exit with after complaining.
 * Threads: one. Memory: malloc. Nodes are never forgotten, so pointers to them last.
 */
#ifndef SLIPRING_MIGRATE_SERVER_H
#define SLIPRING_MIGRATE_SERVER_H

#include "base/limits.h"
#include "slipring/migrate/info.h"
#include "slipring/migrate/sentinel.h"

enum { SERVER_NODES_MAX = 4096, RUN_ID_SIZE = 48 };

struct server_node {
	struct place place;
	char name[PLACE_TEXT_SIZE];
	struct conn conn;
	uint64_t database; /* that the connection has selected */
	bool is_primary;   /* it has slots */
	bool is_mute;      /* it has not told its evictions */
	uint64_t evicted;  /* at server_begin_evictions() */
	char run_id[RUN_ID_SIZE];
};

struct server {
	struct cli *cli;
	const char *role; /* "the source" */
	struct address address;
	struct chore chore;
	struct sentinel *sentinel; /* unless NULL: it names the only node to ask, instead of the address */
	bool waits_for_ever;
	bool may_deny;    /* a denied command only ends a check (batch.h) */
	const char *restart_problem; /* unless NULL: a primary that has restarted is refused with this text */
	bool is_cluster;  /* otherwise one node answers for all keys */
	bool is_slipring;
	bool hides_keys;  /* a Slipring lists only the keys that the user may read */
	uint64_t alias;   /* a Slipring's second number for database 0, or 0 */
	uint64_t layout;  /* changes with the slots' nodes */
	uint64_t upsets;  /* counts restarts of nodes, and changes of a Slipring cluster: data may have been lost */
	struct server_node *nodes[SERVER_NODES_MAX];
	uint32_t node_count;
	struct server_node *of_slot[SLOT_COUNT];
	/* private */
	struct server_node *guide; /* that was last asked for the slots */
	uint64_t epoch;
	uint64_t failing_since_ns; /* 0: it works */
	bool has_complained;
};

/* Whether the options have chosen this database. */
static inline bool
server_covers(const struct server *server, uint64_t database)
{
	return !server->cli->has_one_database || database == server->cli->database;
}

/* Does not wait: a server that is down at the start is an error. */
int server_open(struct server *server, struct cli *cli, const char *role, const struct address *address);
void server_close(struct server *server);

/* Asks for the slots again. Returns false if no node says. */
bool server_refresh(struct server *server);
struct server_node *server_node_at(struct server *server, struct view host, uint16_t port);
/* Opens the node's connection unless it is open. */
bool server_connect(struct server *server, struct server_node *node);
/* Likewise, and selects a database. Then *reply is an error only if the node has refused that. */
bool server_select(struct server *server, struct server_node *node, uint64_t database, struct token *reply);

/* Whether an error means that the command should be repeated later. */
bool server_asks_to_wait(const struct token *reply);
/* After a failure at a node: pauses, and refreshes. Fails if the server has not worked for a minute. */
int server_recover(struct server *server, const struct server_node *node, const char *problem);
/* Ends a series of failures. */
void server_works(struct server *server);

/* Asks for a section of INFO. After a failure, the node's connection has the problem. */
bool server_info(struct server *server, struct server_node *node, const char *section, struct view *info);
/* The keys that the answering nodes have evicted since the beginning. To count the last moments, it waits a little. */
void server_begin_evictions(struct server *server);
uint64_t server_count_evictions(struct server *server, bool waits);
/* Fails if a listing would leave out other users' keys, unless the options ask for that. */
int server_require_all_keys(const struct server *server);

#endif
