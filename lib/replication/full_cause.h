/*
 * full_cause.h - why an owner gets a full resync, although it has items of the slots.
 *
 * Purpose: the owner logs the cause. A leader sends its own cause in REPL_CLEAR, so the values must not change.
 * Threads: any. Memory: none.
 */
#ifndef REPLICATION_FULL_CAUSE_H
#define REPLICATION_FULL_CAUSE_H

enum full_cause {
	FULL_NO_CAUSE = 0, /* the owner is new in these slots, or has started without a log */
	/* of a leader or of the owner */
	FULL_OVERFLOW = 1,
	FULL_FLUSH = 2,
	FULL_IN_DOUBT = 3,
	FULL_UNRECORDED = 4,
	FULL_LEADER_CAUSES,
	/* of the owner */
	FULL_OTHER_EPOCH = FULL_LEADER_CAUSES,
	FULL_INCOMPLETE,
	FULL_CRASH,
	FULL_NO_NOTE,
	FULL_BAD_NOTE,
	FULL_OTHER_LOG,
	FULL_SETTINGS,
	FULL_CLOCK,
	FULL_CAUSES
};

/* Completes "This node gets a full resync, because". */
const char *full_cause_text(enum full_cause cause);

#endif
