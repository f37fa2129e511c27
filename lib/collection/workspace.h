/*
 * workspace.h - the memory and time of one command on collections.
 *
 * Purpose: a fault is sticky. After it every operation of collection.h does nothing, so a command needs no checks
 *   between its steps, and its loops end early. The caller discards the command's result then.
 * Threads: one worker. Memory: the caller's region. Nothing is freed before the command ends.
 */
#ifndef COLLECTION_WORKSPACE_H
#define COLLECTION_WORKSPACE_H

#include "base/allowance.h"
#include "base/bytes.h"

enum workspace_fault {
	FAULT_NONE,
	FAULT_WORK,      /* the allowance has ended */
	FAULT_MEMORY,    /* the region is used up */
	FAULT_TOO_LONG,  /* a collection that may not get pages would exceed COLLECTION_SIZE_MAX */
	FAULT_TOO_LARGE, /* a limit of paged.h or tree.h */
	FAULT_TOO_MANY,  /* elements */
	FAULT_LONG_NAME, /* of a stream's group or consumer */
	FAULT_LEVEL,     /* a limit that feature level 11 lifts */
	FAULT_MISSING,   /* a page, so the collection counts as evicted */
	FAULT_DAMAGED,   /* a value has a collection's header, but not its contents */
	FAULT_CALLER,    /* the caller knows the reason */
};

struct page_source;

struct workspace {
	struct writer region; /* aligned for any type */
	struct allowance *allowance;
	uint64_t seed;        /* keeps clients from choosing members that all collide */
	uint64_t seed_of_ids; /* of large collections; differs for each command */
	struct page_source *source;
	enum workspace_fault fault;
};

static inline void
workspace_fail(struct workspace *space, enum workspace_fault fault)
{
	if (space->fault == FAULT_NONE)
		space->fault = fault;
}

/* Pays for work before it is done, and may pause. Returns false after any fault. */
static inline bool
workspace_charge(struct workspace *space, uint64_t work)
{
	if (space->fault != FAULT_NONE)
		return false;
	space->allowance->left -= (int64_t)work;
	if (allowance_holds(space->allowance))
		return true;
	space->fault = FAULT_WORK;
	return false;
}

/* Pays for a large piece of work that needs no pages. If this returns true, workspace_end_apart() must follow it. */
static inline bool
workspace_begin_apart(struct workspace *space, uint64_t work)
{
	if (!workspace_charge(space, work))
		return false;
	allowance_set_apart(space->allowance, true);
	return true;
}

static inline void
workspace_end_apart(struct workspace *space)
{
	allowance_set_apart(space->allowance, false);
}

/* An array with undefined contents. Returns NULL after any fault. */
static inline void *
workspace_take(struct workspace *space, uint32_t count, uint32_t size)
{
	uint8_t *array = writer_take(&space->region, ((uint64_t)count * size + 7) & ~7ull);

	if (!array)
		workspace_fail(space, FAULT_MEMORY);
	return space->fault == FAULT_NONE ? array : NULL;
}

/* A writer of `len` new bytes. After a fault it has failed, and points to NULL. */
static inline struct writer
workspace_writer(struct workspace *space, uint32_t len)
{
	uint8_t *room = workspace_take(space, len, 1);

	return room ? writer_of(room, len) : (struct writer){ .failed = true };
}

#endif
