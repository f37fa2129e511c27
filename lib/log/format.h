/*
 * format.h - the files of a data directory: the manifest, and segments of blocks. See doc/reference/FORMATS.md.
 *
 * Purpose: the daemon and `slipring data` share these parsers.
 * How: a block holds whole records (proto/peer/change.h). Blocks are numbered without gaps, and a segment is named by
 *   the number of its first block. The manifest says which segments are the log.
 * Versions: unlike on the wire, an unknown version, flag or kind of record is an error. Skipping it could bring back a
 *   value that it had replaced.
 * Threads: any. Memory: borrowed. Pure.
 */
#ifndef LOG_FORMAT_H
#define LOG_FORMAT_H

#include "base/bytes.h"
#include "proto/peer/change.h"
#include "ring/slot.h"
#include "store/flush.h"

#define LOG_FITTED_NAME "fitted" /* exists if the data fits the default budget that leaves room for peaks */
#define LOG_MANIFEST_NAME "manifest"
#define LOG_SEGMENT_SUFFIX ".log"

enum {
	LOG_VERSION = 1,
	LOG_VERSION_CLUSTER = 2,   /* of the manifest; its blocks have more kinds of record */
	LOG_HEADER_LEN = 72,
	LOG_MANIFEST_LEN = 112,
	LOG_MANIFEST_CLUSTER_LEN = LOG_MANIFEST_LEN + sizeof(struct slot_set),
	LOG_PAGE_LEN = 4096,       /* the block after a sync starts a new page, so that no synced page is rewritten */
	LOG_BODY_WANT = 256 << 10, /* a block ends with the record that reaches this length */
	LOG_BODY_MAX = LOG_BODY_WANT + CHANGE_LEN_MAX,
	LOG_BLOCK_MAX = LOG_HEADER_LEN + LOG_BODY_MAX,
	LOG_NAME_SIZE = 32,
	LOG_NUMBER_DIGITS = 20,
};

/* What a node knew when it wrote a block or the manifest. The newest stamp counts for the whole log. */
struct log_stamp {
	uint64_t wall_ms;   /* the clock of expiries and versions (base/now.h) */
	int64_t stepped_ms;
	struct flush flush; /* which versions are flushed, now or later */
};

struct log_block {
	uint64_t number;
	uint64_t synced; /* the blocks up to this one were on the disk when this block was written */
	struct log_stamp stamp;
	struct view body;
	bool more;      /* it counts only together with the next block */
	bool has_flush; /* result of log_block_parse(): among its records */
};

/* Records that only the log of a cluster node has. They begin like changes, which skip them. */
enum log_record_kind {
	LOG_SLOT_STATES = 64, /* proto/slot_state.h */
	LOG_CLEAR = 65,       /* a struct slot_set whose items, fences and deadlines are gone; first in its block */
};

struct log_record {
	uint8_t kind;     /* enum change_kind or enum log_record_kind */
	struct view body; /* what follows the header */
};

/* Where a block is, or would be. */
struct log_place {
	uint64_t segment, offset, number;
};

enum log_manifest_flag {
	LOG_STOPPED = 1,  /* the node has stopped cleanly, so the log has its last write */
	LOG_OUTDATED = 2, /* the node has served without this log, so it must not be loaded */
	LOG_LACKS_BASES = 4, /* a repair has cut off the values that some patches need; a checkpoint ends that */
};

struct log_manifest {
	uint64_t disk_id;       /* random; seeds the checksums of blocks */
	struct log_place first; /* segment 0: there is no log */
	uint64_t last_segment;
	uint64_t synced;        /* the blocks up to this one are on the disk */
	uint64_t expired_below; /* items with an expiry in earlier blocks have expired, because the date went back */
	uint64_t saved_ms;      /* date of the last checkpoint */
	struct log_stamp stamp;
	uint16_t flags;         /* enum log_manifest_flag */
	bool of_cluster;        /* the node is a member of one */
	bool has_one_slot;      /* then: all keys have slot 0 (ring/mapping.h) */
	struct slot_set cancelled; /* then: these slots of a snapshot are unusable, whatever it says */
};

enum log_parsed {
	LOG_PARSED,
	LOG_GARBLED, /* too short, or the checksum is wrong */
	LOG_UNKNOWN, /* intact, but a later release has written it */
};

/* Fills the header in front of block->body, which must start at bytes + LOG_HEADER_LEN. */
void log_block_seal(uint8_t *bytes, const struct log_block *block, uint64_t disk_id);
/* The length of the block that starts with this header, or 0 if it cannot be one. Checks no checksum. */
uint32_t log_block_len(struct view bytes);
/* Checks the block at the start of `bytes`, with all its records. */
enum log_parsed log_block_parse(struct view bytes, uint64_t disk_id, struct log_block *block);

/* Returns the next record of a block's body. False: there is none, or it is malformed (in->failed). */
bool log_record_next(struct reader *in, struct log_record *record);
/* The record must fit. Write its body in between. */
uint8_t *log_record_begin(struct writer *out, enum log_record_kind kind);
void log_record_end(const struct writer *out, uint8_t *record);

/* Returns the length. */
uint32_t log_manifest_compose(const struct log_manifest *manifest, uint8_t bytes[LOG_MANIFEST_CLUSTER_LEN]);
enum log_parsed log_manifest_parse(struct view bytes, struct log_manifest *manifest);

/* "00000000000000000001.log". Returns `name`. */
const char *log_segment_name(uint64_t segment, char name[LOG_NAME_SIZE]);
/* The inverse; 0 if this is not the name of a segment. */
uint64_t log_segment_of(const char *name);

static inline uint64_t
log_page_up(uint64_t offset)
{
	return (offset + LOG_PAGE_LEN - 1) / LOG_PAGE_LEN * LOG_PAGE_LEN;
}

#endif
