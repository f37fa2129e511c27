/*
 * writer.h - appends blocks to a log, syncs them, and keeps the manifest and the segment files in step.
 *
 * Attached or detached: while the writer is *attached*, its blocks continue the manifest's log. A *detached* writer
 *   builds another log beside that one, which counts only from log_writer_publish() on.
 * Changing files: no block waits for that. A new segment is written at once, because a reader goes on into the segment
 *   after the manifest's last one (reader.h). The next background sync then does the *chores*: it syncs the former
 *   segment and the new name, replaces the manifest, and removes a segment that is left over.
 * Errors: after any failure the caller must call log_writer_detach(). Nothing is retried in the same file, because the
 *   kernel may have dropped its pages.
 * Threads: the disk's user. Memory: none. Pure.
 * Invariants: 1. The manifest names only files that exist, also after a power loss.
 *   2. The manifest's segments are synced, but for its last. At most one more follows that.
 *   3. No file that a manifest on the disk may lead to is removed.
 */
#ifndef LOG_WRITER_H
#define LOG_WRITER_H

#include "log/disk.h"
#include "log/format.h"

/* What a background sync does after that of the open segment. */
struct log_chores {
	struct log_disk *disk;
	struct log_file former;       /* the segment before the open one; closed if it is synced */
	struct log_manifest manifest;
	bool has_manifest;
	uint64_t leftover;            /* a segment to remove; 0: none */
};

struct log_writer {
	struct log_disk *disk;
	struct log_manifest manifest; /* the last one that was written successfully */
	struct log_file file;         /* the segment of `at`; closed if none is being written */
	struct log_place at;          /* of the next block */
	uint64_t synced;              /* the blocks up to this one are on the disk */
	uint64_t syncing;             /* ... will be, when the background sync ends */
	uint64_t syncs_ended;
	struct log_chores waiting;    /* for the next background sync */
	struct log_chores running;    /* the background thread reads these while is_syncing */
	struct log_stamp stamp;       /* the newest one */
	uint64_t bytes;               /* ever appended, with the gaps after syncs */
	uint64_t detached_from;       /* the first segment of a detached log; 0: there is none */
	uint64_t keep_from, keep_upto; /* segments that invariant 3 protects */
	uint64_t unnamed;             /* ... and one after the manifest's last; 0: there is none */
	bool attached, is_syncing;
	bool starts_page;             /* the next block follows a sync */
	bool has_leftovers;           /* segments outside the log may exist */
};

/* The writer starts detached. `end` is that of the log that `manifest` describes (log_find_end). */
void log_writer_init(struct log_writer *writer, struct log_disk *disk, const struct log_manifest *manifest,
    struct log_place end);
/* Closes the segment, and abandons a detached log. */
void log_writer_detach(struct log_writer *writer);

/* Replaces the manifest. The functions below call it themselves. */
enum status log_writer_set_manifest(struct log_writer *writer, const struct log_manifest *manifest,
    struct error *error) MUST_USE;
/* Cuts the torn tail off, syncs what stays, and attaches. Starts a log if there is none. */
enum status log_writer_attach(struct log_writer *writer, const struct log_stamp *stamp, struct error *error) MUST_USE;
/* Whether the last change of files is on the disk. The next two functions require that. */
bool log_writer_is_settled(const struct log_writer *writer);
/* Continues in a new segment. A writer without an open segment begins a detached log. */
enum status log_writer_roll(struct log_writer *writer, const struct log_stamp *stamp, struct error *error) MUST_USE;
/* Has the next background sync drop the segments of an attached log before `first`. */
void log_writer_begin_publish(struct log_writer *writer, uint64_t first, const struct log_stamp *stamp);
/*
 * Syncs, and makes the blocks from segment `first` on the whole log; 0 keeps the log's beginning. The writer is
 * attached afterwards. `flags`: enum log_manifest_flag.
 */
enum status log_writer_publish(struct log_writer *writer, uint64_t first, const struct log_stamp *stamp, uint16_t flags,
    struct error *error) MUST_USE;

/* `bytes` has LOG_HEADER_LEN free bytes, and then the body. No sync or roll may follow a block with `more`. */
enum status log_writer_append(struct log_writer *writer, uint8_t *bytes, uint32_t body_len, bool more,
    const struct log_stamp *stamp, struct error *error) MUST_USE;

bool log_writer_has_chores(const struct log_writer *writer);
/* Starts a background sync, unless one is running, or everything is synced and there are no chores. */
void log_writer_begin_sync(struct log_writer *writer);
/* Raises `synced` if the background sync has ended. */
enum status log_writer_poll_sync(struct log_writer *writer, struct error *error) MUST_USE;
/* Returns when all blocks are synced and the chores are done. */
enum status log_writer_sync(struct log_writer *writer, struct error *error) MUST_USE;

/*
 * Removes one segment that is not part of any log, or clears has_leftovers. Removing a large file takes its time, so
 * an attached writer makes it a chore.
 */
void log_writer_trim(struct log_writer *writer);

#endif
