/*
 * serve.h - execution of requests, whatever protocol they came in.
 *
 * Purpose: route each request (this worker, another worker, another node),
 *   look up a whole burst at once, execute in order, and hand what
 *   cannot be answered here to a mail (base/mail.h).
 * Threads: one struct serve a worker, on its lcore only.
 * Memory: all taken at creation; items by shard_take.
 */
#ifndef SERVE_SERVE_H
#define SERVE_SERVE_H

#include "base/counters.h"
#include "base/mail.h"
#include "base/now.h"
#include "base/roles.h"
#include "base/pkt.h"
#include "base/status.h"
#include "base/turn.h"
#include "proto/level.h"
#include "proto/request.h"
#include "proto/stream.h"
#include "proto/stream_facts.h"
#include "proto/native/topology.h"
#include "ring/lineage.h"
#include "ring/slot.h"
#include "ring/table.h"
#include "serve/secrets.h"
#include "store/store.h"

struct serve;
struct relays;
struct replica_reads;
struct step_board;

/* Sources that share their first `bits` of 128; IPv4 a.b.c.d/n is mapped: bits = 96 + n. */
struct serve_prefix {
	uint8_t ip[16];
	uint8_t bits;
};

enum { SERVE_PREFIXES_MAX = 16, SERVE_NAME_SIZE = 64 };

/* What workers must know of the cluster. Whole before it is published, never written after; read under RCU. */
struct serve_ring {
	struct ring_snapshot snapshot;
	uint16_t self;  /* this node's position in snapshot.topology.members; RING_NOBODY: it is not there */
	uint32_t epoch; /* what native frames carry: low 32 bits of the topology's */
	uint64_t serial; /* counts the tables that this node has published, from 1 */
	bool copied;    /* as in snapshot.table */
	bool leased;    /* answers need a lease even without copies */
	bool unfinished; /* this node leads slots, too, that are not in `own` yet */
	bool dormant;   /* some slots are (ring/in_sync.h) */
	bool frozen;    /* likewise */
	bool strict;    /* there are slots in `scant` */
	bool lacks_nodes; /* all are, because the cluster is too small for its replication factor */
	uint8_t write_level; /* enum level of writes that name none */
	struct lineage lineage; /* whose writes this node remembers */
	struct slot_set own; /* slots that this node owns: 2 KiB, which stay in the cache where 32 of the table do not */
	struct slot_set scant; /* slots with too few replicas in sync for such writes (level.h) */
	struct stream_node nodes[RING_MEMBERS_MAX]; /* by position in snapshot.topology.members */
	char names[RING_MEMBERS_MAX][SERVE_NAME_SIZE];
	char hosts[RING_MEMBERS_MAX][STREAM_HOST_SIZE];
	struct ring_text *ring_text; /* what CLUSTER SLOTS and the like answer; NULL: RESP is not served, or there was no memory */
	uint32_t topology_len;
	uint8_t topology[TOPOLOGY_SIZE_MAX]; /* rule 2: what TOPOLOGY answers */
};

static inline bool
serve_ring_needs_lease(const struct serve_ring *ring)
{
	return ring && (ring->copied || ring->leased);
}

/* Sets `self`, `own` and what follows from the in-sync sets of a whole snapshot. Any thread, before it is published. */
void serve_ring_own(struct serve_ring *ring, uint64_t id);
/*
 * In which slots writes are refused that name no level (level.h). The core, before it publishes a table; `before`: the one in force, or NULL. write: the level
 * of the configuration; LEVEL_DEFAULT: quorum where each key is to be on three nodes or more, else one. A cluster that is too small for its factor then takes no writes.
 */
void serve_ring_level(const struct serve_ring *before, struct serve_ring *ring, enum level write);

struct serve_config {
	uint32_t worker, worker_count;
	struct store *store;
	struct counters *counters;                    /* this worker's */
	const struct counters *all_counters[WORKER_MAX]; /* of every worker, for STATS */
	const struct counters *core_counters;         /* the control core's; NULL: there is none */
	uint64_t start_wall_ms;
	uint16_t native_port;                         /* of worker 0; worker i listens on + i */
	uint32_t epoch;                               /* of the single node; with a ring, the ring's */
	const struct serve_ring *_Atomic *ring;       /* NULL: single node; *ring NULL: no topology yet */
	const _Atomic uint8_t *condition;             /* enum node_condition; NULL: only `ring` decides it */
	uint8_t cookie_secret[16];                    /* the same on all workers; random per boot */
	uint16_t refer_min;                           /* so long values are referred to by native replies, rather than copied; 0: none */
	uint16_t boot;                                /* boot id in cookies: native_boot_id() */
	bool require_auth;
	bool require_sealed;                          /* needs require_auth */
	uint32_t item_len_max;                        /* of the values of memcached clients; 0: VALUE_LEN_MAX */
	bool notes_reads;                             /* items remember when they were read; needs store_config.extra_all */
	const struct serve_secrets *secrets;          /* NULL: none */
	struct acl *acl;                              /* of the node; NULL: it has no users file */
	login_report *report_login;                   /* is told of failed logins; NULL: nobody is */
	struct serve_prefix memcached_allow[SERVE_PREFIXES_MAX]; /* who may speak memcached over UDP */
	uint32_t memcached_allow_count;               /* 0: nobody */
	struct serve_prefix test_networks[SERVE_PREFIXES_MAX]; /* whose frames without client and cookie are executed */
	uint32_t test_network_count;                  /* 0: nobody's */
	/* streams */
	uint32_t connections_max;                     /* indexes of connections are below it; 0: none are served */
	uint32_t descriptors_lacking;                 /* connections of all workers beyond the limit of open files */
	const char *node_name;                        /* node id; NULL: none */
	uint64_t process_id;
	uint8_t ip[16];                               /* of the node, as clients reach it */
	uint16_t resp_port, memcached_port;           /* 0: not served */
	bool resp_redirect;                           /* another node's key is answered with MOVED */
	bool sockets_forward;                         /* clients of sockets beside a card get no MOVED */
	bool resp_standalone;                         /* resp.cluster: off or sentinel */
	const char *sentinel_name;                    /* not NULL: the second ports are Sentinel's */
	bool sentinel_needs_login;
	_Atomic uint8_t *failover;                    /* as in stream_facts */
	const char *client_host;                      /* by which Sentinel names a single node; NULL: its address */
	uint8_t resp_non_atomic;                      /* enum non_atomic */
	uint16_t resp_cluster_port;                   /* has the opposite of resp_redirect; 0: none */
	uint16_t resp_tls_port, resp_tls_cluster_port; /* the same two for TLS; 0: none */
	uint32_t resp_database;                       /* a second number for database 0 */
	uint64_t resp_work_limit_ns;                  /* of one step; 0: the default (redis/run/attempt.h) */
	uint64_t resp_step_memory;                    /* of the node's large step (redis/run/long_step.h) */
	uint32_t attempt_work;                        /* for tests: a step with more is a long one; 0: ATTEMPT_WORK */
	struct step_board *steps;                     /* of the node; NULL: every step runs within one round */
	uint32_t resp_subscriber_bytes;               /* unread by one subscriber; 0: the default (notify/notices.h) */
	refusal_report *report_refusal;               /* is told of refusals for a limit; NULL: nobody is */
	uint32_t page_size;                           /* of large collections; 0: the default (collection/pages.h) */
	bool resp_scripts_off;                        /* no Lua runs here */
	uint32_t keyspace_events;                     /* enum keyspace_flag */
	bool times_scripts;                           /* CPU time counts as work, and ends slices; not in simulators */
	uint64_t (*read_clock)(void);                 /* mono_ns, to time commands; NULL: they take no time */
	uint32_t idle_timeout_s;                      /* of connections, for CONFIG GET */
	const struct stream_usage *usage;             /* of the process; NULL: not known */
	struct script_cache *scripts;                 /* of the node, for RESP; NULL: none are kept */
	struct relays *relays;                        /* of the node (relay.h); NULL: there is neither tracking nor pub/sub */
	const struct stream_protocol *protocols[SERVICE_ASK]; /* what is spoken over streams, by service; NULL: nothing */
	const char *version;                          /* text of the release */
	const _Atomic uint32_t *unlinked;             /* bit i: worker i's port has no link; NULL: nobody looks */
	uint32_t mutation;                            /* enum mutation; 0 but in the simulator */
	const char *worker_facts, *socket_facts;      /* more lines of STATS' groups "workers" and "sockets"; NULL: none */
	/*
	 * Copies. The core publishes a table before it commits writes in slots that the table takes from this node, and before the lease of that table.
	 * `commit` points into an array with the commit points of all workers: answers also wait for others' flushes.
	 */
	const _Atomic uint64_t *commit;               /* the control core says up to which write this worker's shard may commit; NULL: no replicas ever. The store can stage */
	const struct replica_reads *replica;          /* what this node may answer as a replica (proto/replica.h); NULL: nothing */
	bool replica_reads;                           /* ... also at the default level (replica_read.h) */
	bool read_repair;                             /* a leader asks its replicas for keys that it may have evicted (repair.h) */
	uint8_t read_level;                           /* enum level of reads that name none; LEVEL_DEFAULT is quorum */
	const _Atomic uint64_t *lease_ns;             /* until then (mono_ns) what was read may be answered, in a table with copies; NULL: always */
	struct persistence_state *persistence;        /* NULL: no log. A single node's recorder sets `commit` */
	uint32_t commit_delay;                        /* for tests: writes are committed so many rounds later (commit_wait.h); 0: at once. The store can stage */
};

struct serve *serve_create(const struct serve_config *config, struct error *error) MUST_USE ON_MAIN;
void serve_destroy(struct serve *serve) ON_MAIN;
/* Any thread. The former secrets are read until a grace period has passed. */
void serve_reload_secrets(struct serve *serve, const struct serve_secrets *secrets);

/* Any thread, once the node stops: with Sentinel, clients are to move to another node now (notify/send_away.h). */
void serve_send_clients_away(struct serve *serve);

/* Passes of connections in a burst; twice the turns of a round, as a turn may have more than one. */
enum { BURST_PASSES_MAX = 2 * BURST_MAX };

/* One burst's way through serve; arrays are the caller's, sized BURST_MAX and BURST_REQUESTS_MAX. */
struct burst {
	struct now now;
	uint64_t ran_ns;          /* the clock after serve_run: values were read before. Set by the caller before serve_compose */
	struct datagram datagrams[BURST_MAX];
	uint32_t datagram_count;
	struct turn *turns;       /* of connections (tcp_turns), all with the same blocks */
	uint32_t turn_count;
	struct connection resumed[4 * BURST_MAX]; /* those that are to have a turn again (tcp_resume); the caller empties it */
	uint32_t resumed_count;
	struct connection resets[BURST_MAX];      /* those that are to be reset (tcp_abort); likewise */
	uint32_t reset_count;
	struct datagram passes[BURST_PASSES_MAX]; /* stand for a pass where a frame names its datagram; without pkt */
	uint32_t pass_count;
	struct frame frames[BURST_MAX + BURST_PASSES_MAX];
	uint32_t frame_count;
	struct request *requests;
	struct response *responses;
	uint32_t request_count;
	struct spares spares;
	struct pkt no_packet;     /* of the mails with an ask, which are never answered in one */
	struct reply *replies; /* BURST_MAX + SPARE_MAX */
	uint32_t reply_count;
	struct mail *answered[BURST_MAX]; /* mails come home with other nodes' response frames */
	uint32_t answered_count;
	uint32_t timed_count;
	uint64_t timed[BURST_MAX]; /* stamps of requests that were answered, for timing_count() */
	struct outbox outbox;
};

/*
 * Makes the datagram by which a mail from the mailbox joins the burst: `spare` is
 * a fresh packet to answer in place (one of burst->spares, taken by the caller).
 */
void serve_accept(struct mail *mail, struct pkt *spare, struct datagram *datagram) ON_WORKER;

/*
 * Starts a burst: of *burst the caller has set now, datagrams, turns, spares, the arrays, and
 * answered and resumed by serve_home; frames, requests, replies and outbox start empty here. Parses every
 * datagram into frames and requests, then every turn; drops and refuses what cannot be.
 */
void serve_parse(struct serve *serve, struct burst *burst) ON_WORKER;
/* Executes the burst's requests in order, one response each; then asks for what waits to be asked for; fills the outbox. */
void serve_run(struct serve *serve, struct burst *burst) ON_WORKER;
/*
 * Composes replies: in place, in spares, into an ask, or to a connection's output; turns
 * are then ready for tcp_apply. Decides every
 * datagram's pkt that no reply uses (PKT_DONE). Mails that go on to the control
 * core, or home because they are done, join the outbox; a mail of this worker
 * that came home by itself is released at once.
 */
void serve_compose(struct serve *serve, struct burst *burst) ON_WORKER;

/*
 * A mail of this worker came home (mail->done): it is free again; but the response frames of
 * other nodes that it has (mail->answered) are first sent with the burst that follows. At most
 * BURST_MAX of them before it. A mail that asked on behalf of a connection may resume it.
 */
void serve_home(struct serve *serve, struct burst *burst, struct mail *mail) ON_WORKER;
/* A mail with a copy of a datagram, for the worker's own mail; NULL: none is free. It comes home as all do. */
struct mail *serve_mail(struct serve *serve, const struct datagram *datagram) ON_WORKER;
/* Changes these settings of struct serve_config. Any thread. */
void serve_reload(struct serve *serve, enum level read_level, enum non_atomic non_atomic);
void serve_reload_keyspace(struct serve *serve, uint32_t flags);
/* Replaces serve_config.worker_facts, because the worker has changed its port. */
void serve_set_worker_facts(struct serve *serve, const char *facts) ON_WORKER;
/* The threads that have new messages to read, a bit for each reader of pubsub/message_ring.h. The caller wakes them. */
uint32_t serve_take_wakes(struct serve *serve) ON_WORKER;
/* A number that changes when the control core, or the recorder of a log, has something to do for this worker. */
uint64_t serve_news(struct serve *serve) ON_WORKER;
/* Whether writes or answers wait to be committed (commit_wait.h), or for their turn (budget.h). */
bool serve_waits(const struct serve *serve) ON_WORKER;
/* Whether clients may have to be told what other workers change (track.h): the worker should not sleep for long. */
bool serve_is_watching(const struct serve *serve) ON_WORKER;
/* The worker should run a round after so long, for example because a field of a hash expires. */
uint64_t serve_due_in_ms(const struct serve *serve, const struct now *now) ON_WORKER;
/* Background: uploads that timed out, shard_tick. True: there is more to do, so this is no time to sleep. */
bool serve_tick(struct serve *serve, const struct now *now, uint32_t steps) ON_WORKER;

#endif
