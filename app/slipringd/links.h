/*
 * links.h - watches the links of a node's ports, and chooses between the first port and its spare.
 *
 * Purpose: the node uses one *side* at a time, with one MAC address, so that any switch will do. When that side loses
 *   its link and the other has one, all threads change sides (worker/standby.h, core/sender.h). The node does not
 *   change back when the link returns, because each change loses the frames that are under way.
 * Rejected: DPDK's bonding driver. The drivers of kernel interfaces report a link whatever the cable does.
 * Threads: the main thread fills the struct in, and starts and stops the watcher. The watcher is a thread of its own,
 *   because the main thread also loads data, reloads files and hands keys over. Any thread may read the state.
 * Memory: by value.
 */
#ifndef SLIPRINGD_LINKS_H
#define SLIPRINGD_LINKS_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "io/io.h"

struct links {
	/* set before the first look */
	const struct io_config *io;
	struct port *ports[IO_SIDES][WORKER_MAX]; /* NULL without a card, or without a spare */
	_Atomic uint32_t *changes;                /* net_shared.link */
	/* written by links_look() */
	_Atomic uint32_t side;                    /* in use */
	_Atomic uint32_t down[IO_SIDES];          /* bit i: worker i's port has no link */
	_Atomic uint32_t unlinked;                /* down[side] */
	_Atomic uint64_t switches;
	/* the watcher */
	struct mailbox *const *workers;           /* woken for a change of sides */
	pthread_t thread;
	sem_t stop;
	bool is_watching;
	/* the main thread */
	bool has_logged_failure[IO_SIDES];
};

struct links_report {
	uint32_t count;
	uint64_t switches;
	struct {
		const char *interface; /* of the io_config */
		bool is_up, is_active;
	} list[WORKER_MAX];
};

/* Reads the links, logs what has changed, and changes sides if necessary. Only the watcher calls this while it runs. */
void links_look(struct links *links);
/* Starts the watcher. `workers` has the mailbox of each worker. */
enum status links_watch(struct links *links, struct mailbox *const *workers, struct error *error) MUST_USE ON_MAIN;
/* Does nothing if the watcher does not run. */
void links_stop(struct links *links) ON_MAIN;

/* Lists each interface once. */
void links_report(const struct links *links, struct links_report *report);
/*
 * Why the node has to end for a worker's card, or NULL. *interface names that card. A failed card is only logged while
 * the other side has a link.
 */
const char *links_failure(struct links *links, uint32_t worker, const char **interface) ON_MAIN;

#endif
