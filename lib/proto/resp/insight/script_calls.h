/*
 * script_calls.h - the commands that the scripts of a step have called, for the statistics and for MONITOR.
 *
 * Purpose: a step may be aborted and run again, so its calls count only when it is committed. They count at the owner.
 *   But a monitor must see them behind their script, so their records return with the reply if the sender asks.
 * Format, directly in front of the reply, little-endian: a byte 2, u32 length, and records (insight/record.h). The id
 *   of a record is the number of its script within the step, from 1.
 * Threads: the owner or its step thread; script_calls_take() and _show() the connection's worker. Memory: the caller's.
 * Bounds: SCRIPT_CALLS_LEN_MAX bytes of records. One more record says how many calls are left out.
 */
#ifndef PROTO_RESP_INSIGHT_SCRIPT_CALLS_H
#define PROTO_RESP_INSIGHT_SCRIPT_CALLS_H

#include "proto/resp/resp.h"

enum { SCRIPT_CALLS_LEN_MAX = 32 << 10 };

/* The client's name in such a record. No client can have it, because of the blank. */
#define SCRIPT_CALLER "a script"

/* All zero at first. */
struct script_calls {
	uint32_t script;                 /* the number of the one that runs */
	uint32_t total, verb_count;
	uint32_t len, left_out;          /* of the records */
	bool keeps_records;
	uint16_t verbs[RESP_VERB_COUNT]; /* whose counts are not 0 */
	uint32_t counts[RESP_VERB_COUNT];
	uint8_t records[SCRIPT_CALLS_LEN_MAX + 2 * RECORD_SIZE];
};

void script_calls_begin(struct script_calls *calls, bool keeps_records);
/* `database` is the number by which clients know it. */
void script_calls_add(struct script_calls *calls, enum resp_verb verb, const struct resp_args *args, uint32_t database);
/* Puts the records in front of the reply that begins at `reply` and ends at out->at, if `room` bytes suffice. */
void script_calls_prepend(struct script_calls *calls, struct writer *out, uint8_t *reply, int64_t room);
/* The step has taken `ns`, of which each call gets an equal share. */
void script_calls_count(const struct script_calls *calls, struct command_stats *stats, uint64_t ns);

/* Takes the records off a reply. The result is empty if the reply has none. */
struct view script_calls_take(struct view *reply);
/* Shows the monitors the calls of the scripts up to this number, and takes them off the records. */
void script_calls_show(const struct stream_reply *reply, struct view *records, uint32_t script);

#endif
