/*
 * state.h - what the files of the control core share; nobody else includes this.
 *
 * Parts: core.c (thread and loop), receive.c (packets in), step.c (what the cluster wants done), net.c (packets out,
 *   neighbours), ring.c (tables for the workers), text.c (what Redis clients are told of them), view.c (what other threads see),
 *   copying.c (copies of slots), copying_view.c (what is told of them), watching.c (keys that clients cache),
 *   floor.c (the epoch on disk), halt.c (before the node stops), settings.c (what changes without a restart).
 * Threads: the core's own, but for what view.c guards with `mutex` and the atomics.
 */
#ifndef SLIPRINGD_CORE_STATE_H
#define SLIPRINGD_CORE_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "copies/copies.h"
#include "forward/watch.h"
#include "net/neighbour.h"
#include "serve/serve.h"
#include "slipringd/core/calls.h"
#include "slipringd/core/core.h"
#include "slipringd/core/node.h"

enum {
	CORE_RINGS = 4,    /* tables: the one in force, and what readers may still hold */
	CORE_TEXTS = 8,    /* answers about rings: those of the tables, and what connections still send */
	CORE_NEWS_MAX = 256, /* events that wait for the mutex */
	CORE_BURST = 32,
};

/* A node that stops. With copies others lead its slots before it is gone, and it stays their owner; else they get its slots. */
enum core_halt { HALT_NONE = 0, HALT_WANTED, HALT_UNDER_WAY, HALT_DRAINS, HALT_DONE, HALT_DRAINED, HALT_ALONE /* there is nobody else */ };

struct core_table {
	struct serve_ring *ring;
	bool used;
	uint64_t stamp; /* used and not in force: free once reclaim_completed() > stamp */
};

/* What other threads see; all but `waiting` under the mutex. */
struct core_window {
	pthread_mutex_t mutex;
	struct core_view view;
	const struct serve_ring *ring; /* NULL: none yet */
	struct core_event events[CORE_EVENTS];
	uint64_t sequence; /* of the last event */
	struct core_command commands[CORE_COMMANDS];
	uint32_t command_count;
	_Atomic uint32_t waiting; /* commands: looked at without the mutex */
};

/* What the log was told of copies (copying_view.c). */
enum core_copying_news { CORE_COPIES_OFF = 0, CORE_COPIES_WAIT, CORE_COPIES_SCANT, CORE_COPIES_FULL };
struct core_copying_told {
	enum core_copying_news news;
	uint64_t since_ns; /* it was so until then */
	uint64_t due_ns;   /* lines so far are paid for until then */
	uint64_t emptied, differences, leases, filled, filled_ns;
	bool strict;       /* writes are refused in some slots */
	bool moving;       /* slots go from one node to another */
};

struct core {
	struct cluster cluster; /* the core's; first, as parts of it have cache lines of their own */
	/* set once */
	struct core_config config;
	struct peer_io *io;
	struct mailbox *mailbox; /* mails for other nodes, and those of the core that come home */
	const struct serve_ring *_Atomic *published;
	struct counters *counters;
	pthread_t thread; /* but on_worker */
	/* the core's */
	struct cluster_actions actions;
	struct now now;
	struct neighbours neighbours;
	struct calls *calls;
	struct copies copies;
	struct watch watch;
	struct mailbox *mailboxes[MAIL_HOMES]; /* of the workers */
	uint64_t own_published; /* copies.own_changes, as workers know them */
	uint64_t reported_epoch;
	struct resolver *resolver;  /* main's; NULL: no seed was given by name */
	struct core_table tables[CORE_RINGS];
	struct ring_text *texts[CORE_TEXTS];
	void *scratch;         /* of ring_build() */
	int32_t in_force;      /* position in tables; -1: none */
	uint32_t news_count;
	bool started;          /* set once */
	bool ring_dirty, view_dirty;
	bool begun;            /* there was a link: the others can be spoken to */
	bool over;             /* refused or left: the cluster is not stepped any more */
	bool replication_told; /* that the table has another replication factor than this node's configuration */
	uint64_t lives_digest; /* of the members whose lives the workers know */
	uint64_t view_ns;      /* next refresh */
	uint64_t told_ns;      /* joining: when the log is told so; 0: not yet set */
	uint64_t floor;        /* on disk */
	struct core_copying_told copying_told;
	struct core_event news[CORE_NEWS_MAX];
	struct core_window window;
	/* shared */
	_Atomic uint64_t lease_ns; /* until then workers may answer what they have read */
	_Atomic uint32_t phase; /* enum core_phase */
	_Atomic uint32_t absent; /* bit i: no live member is at seed i's address */
	atomic_bool stop;
	atomic_bool keeps;     /* cluster_keeps() */
	_Atomic uint8_t halt;  /* enum core_halt: main asks, the core answers */
	struct core_settings *_Atomic settings; /* new ones, for the core to take; NULL: none */
};

/* Each of these files calls only those below it: core.c, receive.c, step.c, net.c. */

/* receive.c: reads the packets of other nodes that wait. True: there were some. */
bool core_receive(struct core *core) ON_CORE;

/* step.c: passes one event to the cluster, and carries out the actions that come out. */
void core_step(struct core *core, const struct cluster_event *event) ON_CORE;
/* The second half of it, for a step that has just been made. */
void core_outcome(struct core *core) ON_CORE;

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
void core_net_lives(struct core *core) ON_CORE;

/* ring.c */
bool core_ring_init(struct core *core);
void core_ring_deinit(struct core *core);
/* Publishes a table when what it says has changed. True: it did, and calls wait to be posted to whom it names. */
bool core_ring_tick(struct core *core) ON_CORE;
/* A table is to be published as soon as workers have let go of former ones. */
bool core_ring_waits(const struct core *core);

/* copying.c */
bool core_copying_init(struct core *core);
/* A table is about to be published; then core_copying_own() are the slots that workers execute under it. `boots`: cluster_outcomes(). */
void core_copying_ring(struct core *core, const struct serve_ring *before, const struct serve_ring *ring, const uint16_t *boots) ON_CORE;
const struct slot_set *core_copying_own(struct core *core) ON_CORE;
/* Workers may execute more slots than the published table says. */
bool core_copying_has_news(const struct core *core);
/* No worker is in a round any more that began under an older table. */
void core_copying_settled(struct core *core) ON_CORE;
/* True: the action was about copies alone. */
bool core_copying_action(struct core *core, const struct cluster_action *action) ON_CORE;
/* Whether there was anything to post, to mail or to commit. */
bool core_copying_round(struct core *core) ON_CORE;

/* watching.c */
bool core_watching_init(struct core *core);
/* True: the action was about keys that clients cache, and nothing else. */
bool core_watching_action(struct core *core, const struct cluster_action *action) ON_CORE;
/* Whether there was anything to post. */
bool core_watching_round(struct core *core) ON_CORE;

/* halt.c */
/* Whether no other node is left to take its slots. */
bool core_halt_is_alone(const struct core *core);
/* When main has asked for it, has others lead this node's slots or own them, and says when they do. */
void core_halt_round(struct core *core) ON_CORE;

/* settings.c */
/* Takes new settings, if there are any. */
void core_settings_take(struct core *core) ON_CORE;
void core_settings_deinit(struct core *core);

/* copying_view.c */
void core_copying_view(const struct core *core, struct core_view *view) ON_CORE;
/* This leader reports a replica that acknowledges nothing. */
void core_copying_silent(const struct core *core, uint64_t id) ON_CORE;
/* Writes to the log what has changed since the last time. */
void core_copying_tell(struct core *core) ON_CORE;

/* text.c */
/* What CLUSTER SLOTS and the like answer of a table that is otherwise whole: what the one before had, if it says the same. */
void core_text_give(struct core *core, const struct serve_ring *before, struct serve_ring *ring) ON_CORE;
/* Frees answers that no table leads to and no connection sends any more. */
void core_text_sweep(struct core *core);

/* view.c */
void core_view_init(struct core *core);
void core_view_deinit(struct core *core);
/* Takes in something to be told: an event, and a log line. */
void core_view_news(struct core *core, const struct cluster_action *action) ON_CORE;
void core_view_epoch(struct core *core) ON_CORE;
/* Shows other threads how things are, when it is time or something happened; never waits. */
void core_view_tick(struct core *core) ON_CORE;
/* The next command that somebody gave; false: none. */
bool core_view_command(struct core *core, struct core_command *command) ON_CORE;

#endif
