/*
 * logic.h - a node's logic above the libraries: the round of the control core.
 *
 * Purpose: joins membership (lib/cluster), replication (lib/replication), forwarding and client tracking (lib/forward).
 *   It publishes their results to the workers: the table, the commit points and the lease. The daemon, the simulator
 *   and the loopback node all run this code. They differ only in how they carry out its actions.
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
 * Threads: the control core's, which is a thread or worker 0 (host.h). Other threads use only `published` and `halt`.
 * Memory: node_logic_init() takes it all, NODE_TABLES tables of 400 KiB among it. The exception is the text that Redis
 *   clients get for a table, up to 3 MB each (proto/resp/ring_text.h). Pure.
 * Invariants: 1. a table that workers may see is written again only after a grace period. 2. workers get a commit
 *   point or a lease only after the table under which it was reached (publish.c).
 * Bounds: mailboxes must have room for every mail that exists.
 */
#ifndef NODE_LOGIC_H
#define NODE_LOGIC_H

#include <stdatomic.h>

#include "cluster/cluster.h"
#include "replication/replication.h"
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

struct node_logic_config {
	struct cluster *cluster;         /* initialized; only node_logic_event() and rounds step it from now on */
	struct cluster_actions *actions; /* receives the result of each step of the cluster */
	struct store *store;
	struct relays *relays;           /* of the workers; NULL: no client caches keys */
	struct counters *counters;       /* the core's own */
	enum level write_level;          /* of writes that name none; LEVEL_DEFAULT: by the replication factor */
	bool cards_know_items;           /* network cards read large values by DMA (store_config.share) */
	bool hosted;                     /* worker 0 runs the rounds, so its mails need no mailbox */
	uint64_t changes_bytes;          /* replication_config.memory */
	uint32_t backlog_bytes;          /* replication_config.backlog */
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
	NODE_PUBLISHED,     /* a table, commit point or lease was published: wake the workers in `wake` */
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
	HALT_RESYNCS,       /* it stays in the in-sync sets until a resync has finished */
	HALT_UNDER_WAY,     /* other nodes are taking over the lead */
	HALT_DRAINS,        /* other nodes are getting its slots */
	HALT_DONE,          /* the process may end in this state and in the following ones */
	HALT_EXPIRED,       /* nobody took over the lead in time */
	HALT_DRAINED,
	HALT_DRAIN_EXPIRED, /* nobody took its slots in time */
	HALT_ALONE,         /* there is no other node */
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

struct node_logic {
	/* shared with other threads */
	struct node_published published;
	_Alignas(64) _Atomic uint8_t halt; /* enum node_halt */
	/* set by the caller, on the core */
	bool linked;                     /* the network is up; until then the cluster's timers do not start */
	const struct serve_ring *pinned; /* a table that others read outside RCU, and that must stay; or NULL */
	/* read by the caller, on the core */
	struct node_logic_config config;
	struct now now;                  /* of the round */
	bool busy;                       /* the round has found work, so the next one should follow at once */
	bool over;                       /* the node has left or was refused, and the cluster is not stepped any more */
	struct forward forward;
	struct replication replication;
	struct watch watch;
	struct node_survey survey;       /* as of the last node_logic_survey() */
	struct departure departure;      /* once the node is asked to stop */
	/* the round */
	uint8_t step;                    /* the next one (round.c) */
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
	uint64_t clients_learned;        /* the cluster's count when the table was last built */
	bool table_dirty;                /* something has happened that may change the table */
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
 * stores cluster_epoch_floor() before it sends the packets in config.actions. It may also log the events there.
 */
bool node_logic_event(struct node_logic *logic, const struct cluster_event *event) ON_CORE;
/* A mail for the core. Worker 0 calls this in place of mailing when it is the host, also between rounds. */
void node_logic_take(struct node_logic *logic, struct now now, struct mail *mail) ON_CORE;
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
