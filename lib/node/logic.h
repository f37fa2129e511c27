/*
 * logic.h - a node's logic above the libraries: the round of the control core.
 *
 * Purpose: joins membership (lib/cluster), replication (lib/replication), and forwarding, tracking and pub/sub
 *   (lib/forward). It publishes their results to the workers: the table, the commit points and the lease. The daemon,
 *   the simulator and the loopback node all run this code. They differ only in how they carry out its actions.
 * How: packets, commands and mails are events that go in. A round is a sequence of steps (round.c), and each step
 *   returns one action. The caller has the clock, the network, the mailboxes, the disk and the log:
 *
 *	node_logic_begin(logic, now);
 *	while (node_logic_next(logic, &action))
 *		carry_out(&action);
 *	if (!logic->busy)
 *		sleep_until(node_logic_deadline(logic, now));
 *
 *   Workers run between any two steps, and any amount of time may pass there. The simulator stalls the core at these
 *   places.
 * Threads: the control core's, which is a thread or worker 0 (host.h). Other threads use only the first three fields.
 * Memory: node_logic_init() takes it all, NODE_TABLES tables of 400 KiB among it. The exception is the text that Redis
 *   clients get for a table, up to 3 MB each (proto/resp/commands/ring_text.h). Pure.
 * Invariants: 1. a table that workers may see is written again only after a grace period. 2. workers get a commit
 *   point or a lease only after the table under which it was reached (publish.c).
 * Bounds: mailboxes must have room for every mail that exists.
 */
#ifndef NODE_LOGIC_H
#define NODE_LOGIC_H

#include <stdatomic.h>

#include "cluster/cluster.h"
#include "replication/replication.h"
#include "forward/broadcast.h"
#include "forward/forward.h"
#include "forward/watch.h"
#include "node/departure.h"
#include "node/survey.h"
#include "serve/serve.h"

enum {
	NODE_TABLES = 4,        /* the current table, and those that readers may still hold */
	NODE_TEXTS = 8,         /* texts of these tables, and those that connections are still sending */
	NODE_MAILS_BURST = 128, /* mails in one action */
};

/* The votes on their way to the disk. The core fills it when `saved` equals `wanted`; another thread then saves it. */
struct node_votes {
	uint8_t *bytes;         /* room for CLUSTER_VOTES_LEN_MAX */
	uint32_t len;
	struct cluster_memo memo; /* must be on the disk too */
	_Atomic uint64_t wanted, saved;
};

struct node_logic_config {
	struct cluster *cluster;         /* initialized; only node_logic_event() and rounds step it from now on */
	struct cluster_actions *actions; /* receives the result of each step of the cluster */
	struct store *store;
	struct relays *relays;           /* of the workers; NULL: there is neither tracking nor pub/sub */
	struct counters *counters;       /* the core's own */
	enum level write_level;          /* of writes that name none; LEVEL_DEFAULT: by the replication factor */
	bool replica_reads;              /* replicas answer reads of the default level (serve/replica_read.h) */
	bool cards_know_items;           /* network cards read large values by DMA (store_config.share) */
	bool hosted;                     /* worker 0 runs the rounds, so its mails need no mailbox */
	uint64_t changes_bytes;          /* replication_config.memory */
	uint32_t backlog_bytes;          /* replication_config.backlog */
	/* With a log, else NULL. Its thread wakes the core when it raises a commit point or the journal's `safe`. */
	struct persistence_state *persistence;
	const _Atomic uint64_t *logged;  /* recorder_config.commits */
	struct node_votes *votes;
};

enum node_action_kind {
	NODE_NOTHING = 0,
	NODE_READ_PACKETS,  /* pass the packets that wait to node_logic_event(), control packets first */
	NODE_READ_COMMANDS, /* pass the operator's commands to node_logic_event() */
	NODE_READ_MAIL,     /* pass the mails in the core's mailbox to node_logic_take() */
	NODE_STEPPED,       /* the cluster has made a step: continue as after node_logic_event() */
	NODE_SEND_MAIL,     /* put `mails` into mailbox `to` */
	NODE_RUN_MAIL,      /* have worker 0 run `mails` now (host_run) */
	NODE_SILENT,        /* this leader has reported that replica `member` acknowledges nothing */
	NODE_FLUSH_PACKETS, /* the packets of this round must leave now, because the next step can take milliseconds */
	NODE_PUBLISHED,     /* a table, commit point, lease or message was published: wake the workers in `wake` */
	NODE_SAVE_VOTES,    /* wake the thread that saves config.votes, which wakes the core when it is done */
	NODE_WAKE_LOG,
};

/* An action is valid until the next step. */
struct node_action {
	enum node_action_kind kind;
	struct mail *const *mails;
	uint32_t count, to;
	uint64_t member;
	uint32_t wake;             /* bit w: worker w */
	bool new_table, new_epoch; /* NODE_PUBLISHED; a table can change without a new epoch */
};

/* How a node stops. With replicas, others lead its slots and it stays their owner. Without, others get its slots. */
enum node_halt {
	HALT_NONE = 0,
	HALT_WANTED,        /* any thread stores this; rounds store all later states */
	HALT_WITH_CLUSTER,  /* the operator has stopped the cluster, and other nodes may not know it yet */
	HALT_RESYNCS,       /* it stays in the in-sync sets until a resync has finished */
	HALT_UNDER_WAY,     /* other nodes are taking over the lead */
	HALT_DRAINS,        /* other nodes are getting its slots */
	HALT_DONE,          /* the process may end in this state and in the following ones */
	HALT_EXPIRED,       /* nobody took over the lead in time */
	HALT_DRAINED,
	HALT_DRAIN_EXPIRED, /* nobody took its slots in time */
	HALT_ALONE,         /* there is no other node */
	HALT_ON_DISK,       /* it stays the owner of keys that no other node has, or the whole cluster stops */
};

/* The state that workers read (struct serve_config). Only publish.c writes it. */
struct node_published {
	_Alignas(64) const struct serve_ring *_Atomic table; /* NULL: there is none yet */
	_Atomic uint64_t lease_ns;                           /* workers may answer reads until this time */
	_Atomic uint8_t condition;                           /* enum node_condition */
	_Alignas(64) _Atomic uint64_t commit[WORKER_MAX];    /* a worker may commit its writes up to this one */
};

struct node_table {
	struct serve_ring *ring;
	bool used;
	uint64_t stamp; /* a table that was replaced is free once reclaim_completed() > stamp */
};

/* What this node tells the voters in the current epoch (disks.c). */
struct node_reports {
	uint8_t *bytes; /* the slot states */
	uint32_t len;
	uint32_t unsent; /* bit n: voter n could not be sent the report */
	uint8_t flags;   /* enum repl_report_flag; 0: there is nothing to tell */
	uint8_t orders;
	uint64_t epoch, due_ns, pause_ns, orders_end_ns;
};

/* Syncs of all members' logs (cluster_sync.c). */
struct cluster_sync {
	uint64_t epoch;
	uint64_t ticket, due_ns;  /* the one that is being served, or 0; when to ask the members again */
	bool has_requests, wakes_log;
	struct cluster_sync_member {
		uint64_t run, own_ticket; /* its last request; this node's sync that answers it, or 0 */
		bool is_awaited;
	} members[RING_MEMBERS_MAX];
};

struct node_logic { // NOLINT(clang-analyzer-optin.performance.Padding): one per node, in cache lines
	/* shared with other threads */
	struct node_published published;
	_Alignas(64) _Atomic uint8_t halt; /* enum node_halt */
	_Atomic uint8_t failover;          /* enum failover_state */
	/* results of a round, on the core */
	bool busy;                       /* the round has found work, so the next one should follow at once */
	bool over;                       /* the node has left or was refused, and the cluster is not stepped any more */
	/* set by the caller, on the core */
	bool linked;                     /* the network is up; until then the cluster's timers do not start */
	const struct serve_ring *pinned; /* a table that others read outside RCU, and that must stay; or NULL */
	/* read by the caller, on the core */
	struct node_logic_config config;
	struct now now;                  /* of the round */
	struct forward forward;
	struct replication replication;
	struct watch watch;
	struct broadcast broadcast;
	struct node_survey survey;       /* as of the last node_logic_survey() */
	struct departure departure;      /* once the node is asked to stop */
	uint64_t farewell_epoch;         /* 1 plus the epoch in which it has last said that it stops; or 0 */
	uint64_t stopped_ns;             /* since when the table says that the operator stops this process; or 0 */
	struct node_reports reports;
	struct cluster_sync cluster_sync;
	/* the round */
	uint8_t step;                    /* the next one (round.c) */
	uint8_t ticks;                   /* of the cluster in this round */
	bool table_dirty;                /* something has happened that may change the table */
	uint32_t outgoing_homes;         /* bit i: outgoing[i] is not empty */
	struct mail_line outgoing[MAIL_HOMES];
	struct mail *mails[NODE_MAILS_BURST]; /* of the last action */
	uint32_t hosted_count;           /* of them, worker 0 has just run these */
	uint32_t host_jobs_run;          /* how many of host_jobs have run in this round */
	struct mail_line host_jobs;      /* jobs of replication for worker 0, if it is the host */
	uint64_t reported_epoch;
	/* tables */
	struct node_table tables[NODE_TABLES];
	struct node_table *current;      /* NULL: none was published yet */
	struct ring_text *texts[NODE_TEXTS];
	void *scratch;                   /* for ring_build() */
	uint64_t own_published;          /* replication.own_changes in the current table */
	uint64_t outlasting_epoch;       /* the table of this epoch ends replication, and waits until */
	uint64_t outlasting_ns;          /* replicas answer no more reads */
	uint64_t clients_learned;        /* the cluster's count when the table was last built */
};

/* False: no memory. */
bool node_logic_init(struct node_logic *logic, const struct node_logic_config *config);
/* The workers have stopped. */
void node_logic_deinit(struct node_logic *logic);
/* Points a worker's configuration at what the core publishes. */
void node_logic_connect(const struct node_logic *logic, uint32_t worker, struct serve_config *config);

void node_logic_begin(struct node_logic *logic, struct now now) ON_CORE;
/* Runs the next step. False: the round is over, and there is no action. */
bool node_logic_next(struct node_logic *logic, struct node_action *action) ON_CORE;
/* When the next round is due if no event comes: mono_ns, or UINT64_MAX for never. */
uint64_t node_logic_deadline(const struct node_logic *logic, struct now now) ON_CORE;

/*
 * A packet or a command, when an action asks for them. If it returns true, the cluster has made a step, and the caller
 * sends the packets in config.actions. Without config.votes it stores cluster_epoch_floor() first. It may also log the
 * events there.
 */
bool node_logic_event(struct node_logic *logic, const struct cluster_event *event) ON_CORE;
/* A mail for the core. Worker 0 calls this in place of mailing when it is the host, also between rounds. */
void node_logic_take(struct node_logic *logic, struct now now, struct mail *mail) ON_CORE;
/* With a log: passes REPL_STOP_CLUSTER or REPL_ACCEPT_LOSS on to the voters, until it has had its effect. */
void node_logic_order(struct node_logic *logic, enum repl_report_flag order) ON_CORE;
/* Changes config.write_level. */
void node_logic_set_write_level(struct node_logic *logic, enum level level) ON_CORE;

/* Brings logic->survey up to date with the published table and with membership. */
const struct node_survey *node_logic_survey(struct node_logic *logic) ON_CORE;

/* The table that was published last, or NULL. For the core, which needs no RCU for it. */
static inline const struct serve_ring *
node_logic_table(const struct node_logic *logic)
{
	return logic->current ? logic->current->ring : NULL;
}

/* Whether workers and replication have the table of the newest epoch that this node knows. */
static inline bool
node_logic_is_current(const struct node_logic *logic)
{
	return logic->current &&
	    logic->current->ring->snapshot.topology.epoch == cluster_topology(logic->config.cluster)->epoch;
}

#endif
