/*
 * step_room.h - a long step (long_step.h) that is a large write waits here until all its owners have room for it.
 *
 * How: the step has run, so its size is known, and its write set is still private. With replicas the worker asks its
 *   core with a ticket (store/reservation.h), and again under each new table. Otherwise it reserves by itself.
 * Removals, such as a trim that copies what stays, take their turn too. But they go on whatever the answer is.
 * Threads: the owner. Memory: the caller's; all zero at first.
 * Bounds: the wait ends when no large write of this node has made progress for STEP_ROOM_WAIT_MS.
 */
#ifndef SERVE_REDIS_RUN_STEP_ROOM_H
#define SERVE_REDIS_RUN_STEP_ROOM_H

#include "serve/redis/run/attempt.h"

enum { STEP_ROOM_WAIT_MS = 5000, STEP_ROOM_WAIT_MAX_MS = 30000, STEP_ROOM_REMOVAL_MS = 1000 };

struct step_room {
	struct room_need need;
	uint64_t begun_ns, progress_ns, progress;
	bool is_removal;
	bool has_ticket, has_own; /* that step_room_end() must give back */
	bool is_granted, is_late;
};

enum step_room_state {
	STEP_ROOM_WORKS,  /* call again at once */
	STEP_ROOM_WAITS,  /* for the core, which wakes the worker */
	STEP_ROOM_IS_OVER /* the write set has its verdict, unless the wait `is_late` */
};

/* Returns false if the attempt's weighed write set needs no reservation. */
bool step_room_begin(struct step_room *room, const struct attempt *attempt, const struct now *now);
/* While the set is paused. */
enum step_room_state step_room_tick(struct step_room *room, struct attempt *attempt, const struct now *now) ON_WORKER;
/* Whether the room was granted under an earlier table, which may have had other owners. */
bool step_room_is_void(const struct step_room *room, const struct serve *serve);
/* `is_used`: the set may have been staged, so the owners keep its room until the commit. */
void step_room_end(struct step_room *room, struct serve *serve, bool is_used) ON_WORKER;

#endif
