/*
 * input.h - reads the lengths, numbers and strings of the RDB format (format.h), from memory or from a stream of bytes.
 *
 * Faults are sticky: after the first, all functions return zeros and empty strings.
 * Threads: one. Memory: a workspace, or else malloc. A buffer grows only as bytes arrive, whatever length they claim.
 * Bounds: a string of more than RDB_STRING_MAX bytes is passed over, and reads as an empty one.
 */
#ifndef RDB_INPUT_H
#define RDB_INPUT_H

#include "base/limits.h"
#include "collection/workspace.h"
#include "rdb/format.h"

enum rdb_fault {
	RDB_SOUND,
	RDB_TRUNCATED,
	RDB_MALFORMED,
	RDB_UNKNOWN, /* a form, an opcode or a version */
	RDB_STOPPED, /* by a lack of memory, or by the workspace's fault */
};

enum { RDB_DECIMAL_SIZE = 20, RDB_STRING_MAX = STRING_LEN_MAX + 1024 /* the longest element, in a container */ };

struct rdb_buffer {
	uint8_t *bytes;
	size_t size;
};

struct rdb_input {
	const uint8_t *at, *end;
	/*
	 * Makes more bytes follow those from `at` to `end`, which it may move. Returns false at the end.
	 * NULL: all bytes are there, and strings are borrowed from them.
	 */
	bool (*refill)(struct rdb_input *input);
	struct workspace *space; /* may be NULL */
	enum rdb_fault fault;
	const char *problem;     /* with RDB_MALFORMED: what is wrong */
	uint64_t passed_len;     /* of the last string that was too long; the caller clears this */
	/* private */
	uint64_t crc;
	const uint8_t *summed;   /* the CRC covers the bytes up to here */
	struct rdb_buffer compressed;
};

static inline bool
rdb_is_sound(const struct rdb_input *input)
{
	return input->fault == RDB_SOUND;
}

/* These two return false. */
bool rdb_fail(struct rdb_input *input, enum rdb_fault fault);
bool rdb_malformed(struct rdb_input *input, const char *problem);

/* Calls `refill` once. Returns false at the end, which is no fault. */
bool rdb_refill(struct rdb_input *input);
/* Of the bytes that were read since its first call. */
uint64_t rdb_input_crc(struct rdb_input *input);

/* Keeps the buffer's contents. Returns false after a fault. */
bool rdb_reserve(struct rdb_input *input, struct rdb_buffer *buffer, size_t size);
void rdb_release(const struct rdb_input *input, struct rdb_buffer *buffer);

/* At most 16 bytes, which last until the next call. Never NULL. */
const uint8_t *rdb_read_fixed(struct rdb_input *input, uint32_t len);
uint64_t rdb_read_length(struct rdb_input *input);
/* The view lasts until the buffer is used again. */
struct view rdb_read_string(struct rdb_input *input, struct rdb_buffer *buffer);

struct view rdb_decimal(int64_t number, uint8_t room[RDB_DECIMAL_SIZE]);
/* A little-endian number of 1 to 8 bytes. */
int64_t rdb_signed(const uint8_t *bytes, uint32_t len);

#endif
