/*
 * record.h - a command as the slow log and MONITOR show it: who sent it when, and its arguments, cut as in Redis.
 *
 * Format, little-endian:
 *    0 u64 id   8 u64 date in ms   16 u64 duration in us   24 the client's address   40 u16 its port   42 u16 database
 *   44 u8 length of the client's name   45 u8 arguments   46 the name, then each argument behind its length in a byte
 * Threads: any. Memory: by value.
 */
#ifndef INSIGHT_RECORD_H
#define INSIGHT_RECORD_H

#include "base/bytes.h"

enum {
	RECORD_ARGS_MAX = 32,
	RECORD_ARG_KEPT = 128,
	RECORD_ARG_MAX = RECORD_ARG_KEPT + 32, /* with the note that it was cut */
	RECORD_NAME_MAX = 128,
	RECORD_SIZE = 46 + RECORD_NAME_MAX + RECORD_ARGS_MAX * (1 + RECORD_ARG_MAX),
	/* A byte takes four characters at most, and each argument has quotes and a blank. */
	RECORD_QUOTED_SIZE = RECORD_ARGS_MAX * (4 * RECORD_ARG_MAX + 3),
};

struct command_record {
	uint64_t id, date_ms, duration_us;
	uint8_t ip[16];
	uint16_t port, database;
	uint8_t name_len, count;
	uint8_t lens[RECORD_ARGS_MAX];
	uint8_t name[RECORD_NAME_MAX];
	uint8_t args[RECORD_ARGS_MAX][RECORD_ARG_MAX];
};

static inline struct view
record_arg(const struct command_record *record, uint32_t index)
{
	return view_of(record->args[index], record->lens[index]);
}

/* Begins a record without arguments, id and duration. */
void record_begin(struct command_record *record, uint64_t date_ms, const uint8_t ip[16], uint16_t port,
    struct view name);
/* `left` counts the arguments from this one on. Without data, only the length is kept. Returns false when full. */
bool record_add(struct command_record *record, struct view arg, uint32_t left);

/* Returns the encoded record. */
struct view record_encode(const struct command_record *record, uint8_t bytes[RECORD_SIZE]);
/* Returns false at the end, or if the record is malformed (in->failed). */
bool record_read(struct reader *in, struct command_record *record);

/* Writes bytes in double quotes as printable ASCII, with the escapes that redis-cli reads. */
void record_quote(struct writer *out, struct view bytes);

#endif
