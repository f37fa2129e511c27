/*
 * port_search.h - finds a source port from which a lane's frames reach the lane's own worker.
 *
 * Purpose: a card chooses the worker by a hash of addresses and ports, whatever the destination port stands for. A
 *   write that arrives at another worker is copied and mailed to its owner.
 * How: the answer to a probe names the worker that received it. If that is another one, the lane opens further sockets,
 *   one at a time, and probes from each. Such a *scout* carries no operation. The first one that meets the right worker
 *   changes places with the direct path, whose former socket stays open for the answers that are on their way.
 *   Operations keep their client id and numbers, so the owner still executes each write at most once.
 * Bounds: a round takes one step for each scout, after it has sent its operations, and never waits for a scout. A lane
 *   looks again after SEARCH_REST_FRAMES frames, and when its node has restarted with another hash key.
 * Rejected: flow rules on the card. Cloud cards have none.
 * Threads: the handle's. Memory: a socket and a session for each scout.
 */
#ifndef CLIENT_PORT_SEARCH_H
#define CLIENT_PORT_SEARCH_H

#include <stdbool.h>
#include <stdint.h>

struct slipring;

enum {
	SEARCH_SCOUTS_MAX = 4,       /* of a handle */
	SEARCH_FIRST_FRAME = 3,      /* so a program that sends one request does not search */
	SEARCH_REST_FRAMES = 65536,  /* a spare port or a NAT may have changed the worker since */
	SEARCH_TRIES_PER_WORKER = 8, /* with an even hash, fewer than 1 in 2900 searches need more */
	SEARCH_ALIKE_MAX = 16,       /* scouts that all meet the same worker: the card does not hash ports */
	SEARCH_LOSSES_MAX = 8,
};

enum search_state {
	SEARCH_CHECKING, /* the direct path is probed when due_frame is reached */
	SEARCH_SCOUTING,
	SEARCH_DRAINING, /* lane.scout is the former direct path */
};

struct search {
	uint64_t due_frame; /* of lane.counter */
	uint64_t lost_ns;   /* when the last probe counts as lost; 0: none is under way */
	uint64_t drained;   /* the former path has carried only operations below this number */
	uint16_t tries, losses;
	uint8_t state;      /* enum search_state */
	bool has_varied;    /* a scout has met another worker than the direct path */
	bool has_cookie;    /* the scout's last probe had one */
};

/* Continues the searches of all lanes, and sets handle.searches if the next round has to do so too. */
void search_step(struct slipring *handle, uint64_t now_ns);

#endif
