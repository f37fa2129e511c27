/*
 * state.h - the state of the control core; private to its files.
 *
 * Parts: the logic is in lib/node. These files execute its actions: core.c (thread and loop), receive.c (packets in),
 *   step.c (after a step of the cluster), net.c (packets out, neighbours), view.c (state for other threads),
 *   replication_view.c and forwarding_view.c (log lines and counters), floor.c (the epoch on disk), halt.c (the
 *   graceful stop), settings.c (settings that change at run time), stalls.c (threads that have stopped).
 * Threads: only the core's, except for the atomics and the fields that view.c guards with `mutex`.
 */
#ifndef SLIPRINGD_CORE_STATE_H
#define SLIPRINGD_CORE_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "net/neighbour.h"
#include "node/logic.h"
#include "slipringd/core/core.h"
#include "slipringd/core/halt_poll.h"
#include "slipringd/core/node.h"

enum {
	CORE_PENDING_EVENTS_MAX = 256, /* events that wait for the mutex */
	CORE_BURST = 32,
};

/* The state that other threads read. The mutex guards everything except `waiting`. */
struct core_window {
	pthread_mutex_t mutex;
	struct core_view view;
	const struct serve_ring *ring; /* NULL: none yet */
	struct ring_presence presence; /* of its members */
	struct core_event events[CORE_EVENTS];
	uint64_t sequence; /* of the last event */
	struct core_command commands[CORE_COMMANDS];
	uint32_t command_count;
	_Atomic uint32_t waiting; /* pending commands; read without the mutex */
};

/* The replication state and counters that were last logged (replication_view.c). */
enum core_replication_state {
	CORE_REPLICATION_OFF = 0,
	CORE_REPLICATION_WAITING,
	CORE_REPLICATION_DEGRADED,
	CORE_REPLICATION_COMPLETE
};
struct core_replication_logged {
	uint64_t reconciled;
	bool is_reconciling;
	enum core_replication_state state;
	uint64_t since_ns; /* when `state` last matched the cluster */
	uint64_t due_ns;   /* rate limit: the lines so far have used the budget up to this time */
	uint64_t emptied, differences, leases, resyncs, resyncs_ns, aborted;
	enum readiness readiness;
	uint64_t restored, without_data, cleared, awaited_boot;
	bool has_kept;     /* a partial resync has followed its start */
	bool strict;       /* writes are refused in some slots */
	bool moving;       /* slots are moving between nodes */
};

/* What was last logged of the cluster's disks (persistence_view.c). */
struct core_persistence_logged {
	uint64_t rollbacks;
	uint64_t advice_hash, advice_ns; /* of the current advice; when to log it, or 0 */
	uint32_t dormant;
	bool has_table, has_disks, diskless;
};

/* A thread that packets between nodes pass (stalls.c). */
struct core_helper {
	const uint64_t *rounds;
	struct mailbox *mailbox;
	uint64_t rounds_seen;
	uint64_t woken_ns; /* the first attempt to wake it since its last round; 0: none */
};

struct core_stalls {
	struct core_helper helpers[1 + REPLICATION_THREADS_MAX];
	uint64_t check_ns; /* of the next check */
	uint32_t count;
	bool found;
};

/* The pass over the members' routes (routes.c). */
struct core_routes {
	uint64_t digest;   /* of the members when it began */
	uint64_t again_ns; /* when the next one begins */
	uint16_t next;     /* position among the members */
};

struct core {
	struct cluster cluster; /* first, because parts of it are aligned to cache lines */
	struct node_logic logic;
	/* set once */
	struct core_config config;
	struct peer_io *io;
	struct sender *sender;   /* NULL: worker 0 sends */
	struct replication_threads *threads; /* NULL: there are none */
	struct mailbox *mailbox; /* mails for other nodes, and the core's own when they return */
	struct core_host host;   /* on_worker */
	struct counters *counters;
	pthread_t thread; /* unused with on_worker */
	/* the core's */
	struct cluster_actions actions;
	struct now now;
	struct neighbours neighbours;
	struct halt_poll halt_poll;
	struct core_stalls stalls;
	struct core_routes routes;
	struct mailbox *mailboxes[MAIL_HOMES]; /* of the workers */
	struct resolver *resolver;  /* owned by the main thread; NULL if no seed was given by name */
	uint32_t pending_event_count;
	uint16_t fragment_id;  /* of the last packet that was sent in fragments */
	bool view_dirty;
	bool factor_mismatch_logged; /* the topology's replication factor differs from the configured one */
	uint64_t boots_digest; /* of the members whose boot ids the workers have */
	uint64_t view_ns;      /* next refresh */
	uint64_t joining_log_ns;      /* when to log the next warning while joining; 0: not set yet */
	struct cluster_memo memo; /* on disk */
	uint64_t partial_logged, partial_log_ns; /* partial flushes logged so far; earliest next line */
	struct core_replication_logged replication_logged;
	struct core_persistence_logged persistence_logged;
	uint64_t stop_ns; /* with `stop_unseen`: when the process ends anyway; 0: the cluster has not stopped */
	struct core_event pending_events[CORE_PENDING_EVENTS_MAX];
	struct core_window window;
	/* shared */
	_Atomic uint32_t phase; /* enum core_phase */
	_Atomic uint32_t absent; /* bit i: no live member is at seed i's address */
	atomic_bool stop;
	atomic_bool cluster_stopped, has_yielded;
	atomic_bool stop_unseen; /* this node was ordered to stop the cluster, and no view has shown the outcome yet */
	bool started; /* set once */
	_Atomic uint32_t ticks; /* counts refreshes of the view, which shows that rounds are running */
	struct core_settings *_Atomic settings; /* new settings for the core to apply, or NULL */
};

/* Each of these files calls only those below it: core.c, receive.c, step.c, net.c, stalls.c. */

/* receive.c: handles waiting packets from other nodes. Returns whether there were any. */
bool core_receive(struct core *core) ON_CORE;

/* step.c: executes the actions that a step of the cluster has left in core->actions. */
void core_apply_actions(struct core *core) ON_CORE;

/* net.c */
enum { MAPPED = 12 }; /* offset of the IPv4 address in an IPv4-mapped IPv6 address */
/* Sends the packets of the CLUSTER_SEND actions in core->actions. */
void core_net_send(struct core *core) ON_CORE;
/* Handles an ARP frame that a worker passed on. */
void core_net_arp(struct core *core, const struct peer_frame *frame) ON_CORE;
/* Sends a frame that was held until its neighbour's MAC address became known. Does nothing for NULL. */
void core_net_release(struct core *core, struct peer_frame *frame) ON_CORE;
void core_net_tick(struct core *core) ON_CORE;
/* Publishes the members' boot ids, by which the workers recognize their packets. */
void core_net_publish_boots(struct core *core) ON_CORE;

/* routes.c: only on a node with sockets. */
void core_routes_tick(struct core *core) ON_CORE;

/* stalls.c */
void core_stalls_init(struct core *core);
/* Whether worker 0 or a replication thread has stopped, so that this node must send nothing. */
bool core_stalls_found(struct core *core) ON_CORE;

/* settings.c */
/* Applies new settings, if there are any. */
void core_settings_take(struct core *core) ON_CORE;
void core_settings_deinit(struct core *core);

/* replication_view.c */
void core_replication_view(struct core *core, struct core_view *view) ON_CORE;
/* Logs that this leader is reporting an unresponsive replica. */
void core_replication_log_silent(const struct core *core, uint64_t id) ON_CORE;
/* Logs what has changed since the last call. */
void core_replication_log(struct core *core) ON_CORE;

/* persistence_view.c */
void core_persistence_log(struct core *core) ON_CORE;

/* forwarding_view.c */
void core_forwarding_log(struct core *core) ON_CORE;
void core_forwarding_count(struct core *core);

/* view.c */
void core_view_init(struct core *core);
void core_view_deinit(struct core *core);
/* Records a cluster event for other threads, and logs it. */
void core_view_add_event(struct core *core, const struct cluster_action *action) ON_CORE;
void core_view_epoch(struct core *core) ON_CORE;
/* Refreshes the view for other threads when it is due or something has changed. Never blocks. */
void core_view_tick(struct core *core) ON_CORE;
/* Takes the next pending command. Returns false if there is none. */
bool core_view_command(struct core *core, struct core_command *command) ON_CORE;

#endif
