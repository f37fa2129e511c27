/*
 * state.h - what the files of the control core share; nobody else includes this.
 *
 * Parts: the logic is in lib/node. These files carry out its actions: core.c (thread and loop), receive.c (packets
 *   in), step.c (after a step of the cluster), net.c (packets out, neighbours), view.c (what other threads see),
 *   replication_view.c and forwarding_view.c (log lines and counters), floor.c (the epoch on disk), halt.c (waiting
 *   before the node stops), settings.c (what changes without a restart).
 * Threads: the core's own, but for what view.c guards with `mutex` and the atomics.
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

/* What other threads see; all but `waiting` under the mutex. */
struct core_window {
	pthread_mutex_t mutex;
	struct core_view view;
	const struct serve_ring *ring; /* NULL: none yet */
	struct ring_presence presence; /* of its members */
	struct core_event events[CORE_EVENTS];
	uint64_t sequence; /* of the last event */
	struct core_command commands[CORE_COMMANDS];
	uint32_t command_count;
	_Atomic uint32_t waiting; /* commands: looked at without the mutex */
};

/* What the log was told of copies (replication_view.c). */
enum core_replication_state { CORE_REPLICATION_OFF = 0, CORE_REPLICATION_WAITING, CORE_REPLICATION_DEGRADED, CORE_REPLICATION_COMPLETE };
struct core_replication_logged {
	enum core_replication_state state;
	uint64_t since_ns; /* it was so until then */
	uint64_t due_ns;   /* lines so far are paid for until then */
	uint64_t emptied, differences, leases, filled, filled_ns;
	enum readiness readiness;
	uint64_t restored, without_data;
	bool strict;       /* writes are refused in some slots */
	bool moving;       /* slots go from one node to another */
};

struct core {
	struct cluster cluster; /* the core's; first, as parts of it have cache lines of their own */
	struct node_logic logic;
	/* set once */
	struct core_config config;
	struct peer_io *io;
	struct mailbox *mailbox; /* mails for other nodes, and those of the core that come home */
	struct core_host host;   /* on_worker */
	struct counters *counters;
	pthread_t thread; /* but on_worker */
	/* the core's */
	struct cluster_actions actions;
	struct now now;
	struct neighbours neighbours;
	struct halt_poll halt_poll;
	struct mailbox *mailboxes[MAIL_HOMES]; /* of the workers */
	struct resolver *resolver;  /* main's; NULL: no seed was given by name */
	uint32_t pending_event_count;
	bool started;          /* set once */
	bool view_dirty;
	bool factor_mismatch_logged; /* that the table has another replication factor than this node's configuration */
	uint64_t boots_digest; /* of the members whose lives the workers know */
	uint64_t view_ns;      /* next refresh */
	uint64_t joining_log_ns;      /* joining: when the log is told so; 0: not yet set */
	uint64_t floor;        /* on disk */
	uint64_t partial_logged, partial_log_ns; /* partial flushes that the log has; when it may get the next line */
	struct core_replication_logged replication_logged;
	struct core_event pending_events[CORE_PENDING_EVENTS_MAX];
	struct core_window window;
	/* shared */
	_Atomic uint32_t phase; /* enum core_phase */
	_Atomic uint32_t absent; /* bit i: no live member is at seed i's address */
	atomic_bool stop;
	_Atomic uint32_t ticks; /* counts refreshes of the view, which shows that rounds are running */
	struct core_settings *_Atomic settings; /* new ones, for the core to take; NULL: none */
};

/* Each of these files calls only those below it: core.c, receive.c, step.c, net.c. */

/* receive.c: reads the packets of other nodes that wait. True: there were some. */
bool core_receive(struct core *core) ON_CORE;

/* step.c: carries out what a step of the cluster has left in core->actions. */
void core_apply_actions(struct core *core) ON_CORE;

/* net.c */
enum { MAPPED = 12 }; /* an IPv4 address starts there in 16 bytes */
/* Sends a packet that a step wants sent. */
void core_net_send(struct core *core, const struct cluster_action *action) ON_CORE;
/* An ARP frame that a worker passed on. */
void core_net_arp(struct core *core, const struct peer_frame *frame) ON_CORE;
/* Sends a frame that was held until its neighbour's address became known. NULL: none was. */
void core_net_release(struct core *core, struct peer_frame *frame) ON_CORE;
void core_net_tick(struct core *core) ON_CORE;
/* Tells the workers whose packets are known. */
void core_net_publish_boots(struct core *core) ON_CORE;

/* settings.c */
/* Takes new settings, if there are any. */
void core_settings_take(struct core *core) ON_CORE;
void core_settings_deinit(struct core *core);

/* replication_view.c */
void core_replication_view(struct core *core, struct core_view *view) ON_CORE;
/* This leader reports a replica that acknowledges nothing. */
void core_replication_log_silent(const struct core *core, uint64_t id) ON_CORE;
/* Writes to the log what has changed since the last time. */
void core_replication_log(struct core *core) ON_CORE;

/* forwarding_view.c */
void core_forwarding_log(struct core *core) ON_CORE;
void core_forwarding_count(struct core *core);

/* view.c */
void core_view_init(struct core *core);
void core_view_deinit(struct core *core);
/* Takes in something to be told: an event, and a log line. */
void core_view_add_event(struct core *core, const struct cluster_action *action) ON_CORE;
void core_view_epoch(struct core *core) ON_CORE;
/* Shows other threads how things are, when it is time or something happened; never waits. */
void core_view_tick(struct core *core) ON_CORE;
/* The next command that somebody gave; false: none. */
bool core_view_command(struct core *core, struct core_command *command) ON_CORE;

#endif
