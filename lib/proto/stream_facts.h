/*
 * stream_facts.h - what a pass may need to know of its connection and its node: for INFO, CLIENT, CLUSTER, AUTH.
 *
 * Purpose: protocols over streams know neither the store, nor the cluster, nor TCP. Whoever runs them fills this once,
 *   keeps what moves up to date, and hands it to every pass.
 * Threads: the owner lcore reads. The ring and `nodes` are read under RCU and do not change during a pass; counters are
 *   other workers' too, read relaxed.
 * Memory: the caller's. Names are NUL-terminated.
 */
#ifndef PROTO_STREAM_FACTS_H
#define PROTO_STREAM_FACTS_H

#include "base/counters.h"
#include "base/endpoint.h"
#include "base/eviction_policy.h"
#include "base/limits.h"
#include "base/prng.h"
#include "base/refusal.h"
#include "insight/insight.h"
#include "proto/condition.h"
#include "proto/login.h"
#include "proto/persistence.h"
#include "ring/in_sync.h"
#include "ring/presence.h"
#include "ring/table.h"

struct acl;
struct collected;
struct long_texts;
struct outq;
struct pubsub;
struct resp_gaps;
struct ring_text;
struct script_cache;
struct stream_state;
struct subscriber;
struct tracking;
struct waiter;
struct waiters;
struct writer;

/* Who a connection is, on a node with a users file (proto/rights.h). All zero: a client that has shown no secret. */
struct stream_login {
	uint64_t user, certified; /* ids: of its user, and of the one that its certificate names */
	uint64_t rights_digest;   /* of its user, at the login or the last reload */
	uint64_t proven;          /* id of the user whose password it has shown at an open Sentinel port */
};

/* A connection, as CLIENT LIST tells of it. */
struct stream_client {
	const struct stream_client *next; /* another connection of this worker */
	uint64_t id;                      /* not 0; no other connection of this process has had it */
	uint64_t opened_ns, heard_ns;     /* mono_ns: of its first turn, and when it last sent something */
	struct endpoint peer;
	uint8_t ip[16];                   /* ours, that it came to */
	uint8_t service;                  /* enum service */
	const struct stream_state *state; /* its protocol's */
	const struct tracking *tracking;  /* what it wants to be told; NULL: nobody can be told anything */
	const struct subscriber *subscriber; /* its subscriptions; NULL without pub/sub */
	struct waiter *waiter;            /* its blocking pop; NULL without pub/sub */
	struct stream_login *login;
	const struct outq *out, *wire;    /* the replies that it has not taken (base/turn.h) */
	uint32_t input_len;               /* unread bytes */
	uint64_t commands, bytes_in, bytes_out; /* since it was opened */
	uint16_t last_verb;               /* of its last request */
	uint8_t last_op;
	bool is_killed;                   /* it executes nothing more, and is not listed */
};

enum { STREAM_HOST_SIZE = 128, SENTINEL_NAME_MAX = 63 };

/* How clients reach a member of the ring over RESP. */
struct stream_node {
	const char *name; /* node id */
	const char *host; /* the name or address that clients are given instead of `ip`; NULL: none */
	uint8_t ip[16];   /* all zero: not known */
	uint16_t port;    /* 0: it does not serve RESP, or that is not known */
	uint16_t replica_port; /* where it is listed as a replica (proto/resp/cluster.c); 0: it is not listed as one */
	uint16_t tls_port, tls_replica_port; /* the same for clients that use TLS */
	uint16_t sentinel_port, tls_sentinel_port; /* 0: it has none */
	uint8_t presence; /* enum presence. A table does not say who runs, and cannot change without a majority */
	uint64_t down_ns; /* mono_ns since which it does not run, or with one slot is an owner out of sync; or 0 */
};

/* SENTINEL FAILOVER. A worker makes the first transition, and the control core the others. */
enum failover_state { FAILOVER_NONE, FAILOVER_ASKED, FAILOVER_RUNNING };

/* Figures of all shards together (store/figure.def). */
struct stream_store_figures {
	uint64_t items, item_bytes, active_bytes, table_bytes, budget_bytes;
	uint64_t evictions, expired_reclaimed, total_items;
};

/* What the process has used. Workers may not ask the kernel, so another thread does from time to time. */
struct stream_usage {
	_Atomic uint64_t user_us, system_us;
	_Atomic uint64_t resident_bytes; /* with huge pages */
	_Atomic uint64_t peak_bytes;     /* of items and tables */
	_Atomic uint64_t machine_bytes;
	_Atomic uint64_t http_logins_failed; /* counted by the control plane */
};

/* Which commands may run although they cannot be atomic; in the order of the setting resp.non_atomic. */
enum non_atomic { NON_ATOMIC_COMMANDS = 0, NON_ATOMIC_PLAIN, NON_ATOMIC_NONE };

/* What SELECT accepts. */
struct database_rules {
	uint16_t alias;    /* resp.database: clients know database 0 by this number too */
};

/* The number by which clients are told of a database. */
static inline uint32_t
database_number(const struct database_rules *rules, uint8_t database)
{
	return database == 0 ? rules->alias : database;
}

struct stream_facts {
	/* the node; set once */
	const char *version;    /* of the release */
	const char *node_name;  /* node id */
	login_report *report_login; /* NULL: failed logins are only counted */
	struct refusal_log refusals;
	uint64_t start_wall_ms;
	uint64_t process_id;
	uint64_t token_seed;    /* differs between processes */
	uint16_t boot;          /* boot id */
	uint64_t memory_bytes;  /* the store's budget */
	enum eviction_policy eviction;
	bool may_be_full;       /* a key's owner may refuse writes for its protected keys; follows the store */
	uint32_t worker, worker_count;
	bool clustered;         /* also before it has a table */
	bool one_writer;        /* one worker owns all keys that exist */
	uint32_t connections_max;    /* of the node */
	uint32_t clients_max;        /* as many of these as the limit of open files allows */
	uint16_t resp_port, memcached_port; /* 0: not served */
	uint16_t resp_tls_port; /* likewise */
	uint8_t ip[16];         /* of the node, as clients reach it */
	struct database_rules databases;
	const struct stream_usage *usage; /* NULL: not known */
	const struct persistence_state *persistence; /* NULL: it is off */
	bool standalone;        /* Redis clients get the answers of a Redis without cluster support */
	bool first_port_redirects; /* resp.cluster is `redirect` */
	const char *sentinel_name; /* resp.sentinel_name; NULL unless resp.cluster is `sentinel` */
	bool sentinel_needs_login;
	_Atomic uint8_t *failover; /* enum failover_state; NULL: the node is not in a cluster */
	const char *client_host; /* by which Sentinel names a single node; NULL: its address */
	const struct counters *counters[WORKER_MAX]; /* of every worker */
	struct counters *own_counters; /* this worker's, for what a parser refuses; or NULL */
	struct acl *acl;              /* of the node; NULL: it has no users file */
	struct script_cache *scripts; /* of the node */
	bool scripts_off;       /* only the node's own scripts run (resp/script_text.h) */
	struct pubsub *pubsub;  /* of this worker; NULL: there is none */
	struct waiters *waiters; /* likewise */
	struct long_texts *texts; /* likewise */
	uint32_t text_len_max;    /* of a command or transaction that needs one */
	uint32_t item_len_max;    /* of the values of memcached clients; 0: VALUE_LEN_MAX */
	/* Sets the store's budget (store_resize). NULL: that is not possible. */
	bool (*resize)(const struct stream_facts *facts, uint64_t memory_bytes);
	uint32_t idle_timeout_s;  /* of connections; 0: none */
	struct insight_meter meter;
	/* settings that any thread may change */
	_Atomic uint8_t non_atomic;  /* enum non_atomic */
	_Atomic bool reads_replicas; /* reads that name no level have level one */
	_Atomic uint32_t keyspace_events; /* enum keyspace_flag */
	/* what moves */
	uint32_t connections;        /* of the node */
	uint64_t connections_total;  /* ever accepted */
	uint32_t tracking_clients;   /* connections of the node whose clients cache */
	uint64_t operations_per_second; /* of the node, lately */
	struct stream_store_figures store;
	enum node_condition condition;
	const struct ring_snapshot *ring; /* NULL: a single node, or one that has no table yet */
	const struct stream_node *nodes;  /* by position among the ring's members; NULL without a ring */
	uint16_t self;                    /* this node's position there; RING_NOBODY: not there yet */
	struct ring_text *ring_text;      /* answers that tell of the whole ring; NULL: they are composed each time */
	const uint64_t *const *ids;       /* of every worker, by index of connection: its id, or 0. NULL: not known */
	/* this pass's connection */
	const char *password; /* the lines (proto/login.h) that AUTH and SASL accept; NULL: no login is needed */
	bool redirect;    /* another node's key is answered with MOVED, and listings cover only this node's slots */
	bool is_second_port; /* if it redirects, it does so for a key of which this node is a replica too */
	bool is_sentinel; /* it has come to the Sentinel port */
	bool tls;         /* a Redis client that uses TLS, and so is directed to TLS ports */
	const struct stream_client *client;
	const struct stream_client *clients; /* list of this worker's */
	struct tracking *tracking;           /* as in client */
	/* in the slots that this node leads, or with one slot all that it has; counted only for INFO */
	uint64_t led_keys[DATABASE_COUNT], led_keys_expiring[DATABASE_COUNT];
};

/* The port of a member to which this connection's client is directed; 0: it has none for this client. */
static inline uint16_t
stream_port(const struct stream_facts *facts, const struct stream_node *node)
{
	return facts->tls ? node->tls_port : node->port;
}

static inline uint16_t
stream_replica_port(const struct stream_facts *facts, const struct stream_node *node)
{
	return facts->tls ? node->tls_replica_port : node->replica_port;
}

/* The enum ring_state of the member at a position, corrected by what membership has learnt since that table. */
static inline uint8_t
stream_member_state(const struct stream_facts *facts, uint32_t position)
{
	const uint8_t state = facts->ring->topology.members[position].state, presence = facts->nodes[position].presence;

	if (!ring_state_owns(state) || presence == PRESENCE_RUNNING || presence == PRESENCE_RESTARTED)
		return state;
	return presence == PRESENCE_SUSPECTED ? RING_SUSPECTED : RING_DEAD;
}

/* Whether owner n of a slot has all its keys, and its process is running. */
static inline bool
stream_is_in_sync(const struct stream_facts *facts, uint16_t slot, unsigned n)
{
	const struct ring_table *table = &facts->ring->table;

	return ring_has_all(table, slot, n) && facts->nodes[ring_owner(table, slot, n)].presence == PRESENCE_RUNNING;
}

/*
 * Whether this node may not get the cluster's messages, so that no connection may wait for any. Two nodes without
 * copies are an exception: either one has no majority whenever the other is down, and serves on.
 */
static inline bool
stream_is_detached(enum node_condition condition, const struct ring_snapshot *ring)
{
	uint32_t members = 0;

	if (condition != NODE_NO_MAJORITY || !ring || ring->table.copied)
		return condition != NODE_SERVING;
	for (uint32_t i = 0; i < ring->topology.count; i++)
		members += ring->topology.members[i].state != RING_LEFT;
	return members > 2;
}

static inline void
stream_count(const struct stream_facts *facts, enum counter counter)
{
	if (facts && facts->own_counters)
		counter_add(facts->own_counters, counter, 1);
}

static inline void
stream_login_failed(const struct stream_facts *facts, enum login_protocol protocol)
{
	stream_count(facts, protocol == LOGIN_RESP ? COUNTER_RESP_LOGINS_FAILED : COUNTER_MEMCACHED_LOGINS_FAILED);
	if (facts->report_login && facts->client)
		facts->report_login(protocol, &facts->client->peer);
}

/* Counts and reports that the client has met a limit. */
static inline void
stream_refuse(const struct stream_facts *facts, const char *command, const char *error, enum refusal_remedy remedy)
{
	if (facts && facts->client)
		refusal_note(&facts->refusals, command, &facts->client->peer, error, remedy);
}

/* Whether a SET that is refused for its size, or for memory, deletes the value that it would have replaced. */
static inline bool
stream_refusal_deletes(const struct stream_facts *facts)
{
	return !facts || eviction_takes_strings(facts->eviction);
}

/* Where the connection with an id is, if there is one: ids are given so that they tell. */
static inline uint32_t
stream_client_worker(const struct stream_facts *facts, uint64_t id)
{
	return (uint32_t)((id - 1) % facts->worker_count);
}

static inline uint32_t
stream_client_index(const struct stream_facts *facts, uint64_t id)
{
	return (uint32_t)((id - 1) / facts->worker_count % (facts->connections_max / facts->worker_count));
}

enum { STREAM_TOKEN_BITS = 40 };

/* Tells a connection from those of all nodes, but for chance. Never 0. */
static inline uint64_t
stream_client_token(const struct stream_facts *facts, uint64_t id)
{
	return prng_first(prng_first(facts->token_seed) ^ id) >> (64 - STREAM_TOKEN_BITS) | 1;
}

/* Whether a connection of this node is open. Any worker. */
static inline bool
stream_client_lives(const struct stream_facts *facts, uint64_t id)
{
	return id != 0 && facts->ids &&
	    __atomic_load_n(&facts->ids[stream_client_worker(facts, id)][stream_client_index(facts, id)], __ATOMIC_RELAXED) == id;
}

#endif
