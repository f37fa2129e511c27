/*
 * recorder_state.h - what the files of the recorder share; private to lib/log.
 *
 * A function that does something to the log returns false if the disk has failed, and sets recorder->error.
 */
#ifndef LOG_RECORDER_STATE_H
#define LOG_RECORDER_STATE_H

#include "log/recorder.h"

struct log_stamp recorder_stamp(const struct recorder *recorder);
/* Whether there is a log or a snapshot to write to. Otherwise the functions that log only keep the slots' states. */
bool recorder_is_recording(const struct recorder *recorder);
/* Sets *out to room for one record. The open block is continued in another if it has `len_max` bytes. */
bool recorder_make_room(struct recorder *recorder, uint32_t len_max, struct writer *out) MUST_USE;
/* Adds what was written there to the open block. */
void recorder_put(struct recorder *recorder, const struct writer *out);
bool recorder_put_change(struct recorder *recorder, const struct change *change) MUST_USE;
/* Sets PATCH_NEEDS_BASE, if that is true of a worker's change that is logged next. */
void recorder_mark_patch(const struct recorder *recorder, uint32_t worker, struct change *change);
/* Logs a worker's writes up to `upto`, which must be the end of one of its rounds. They may stay in the open block. */
bool recorder_log_writes(struct recorder *recorder, uint32_t worker, uint64_t upto) MUST_USE;
/* The same for all that the worker has done, as far as its groups are whole. */
bool recorder_log_work(struct recorder *recorder, uint32_t worker) MUST_USE;
/* Writes the open block, if it has anything. */
bool recorder_end_block(struct recorder *recorder) MUST_USE;
/* `bytes` as in log_writer_append(). */
bool recorder_append(struct recorder *recorder, uint8_t *bytes, uint32_t body_len, bool more) MUST_USE;
/* Everything that is logged has been synced. */
void recorder_on_all_synced(struct recorder *recorder);
/* Closes the log, and lets a single node's workers commit by themselves. */
void recorder_release_workers(struct recorder *recorder);
/* Raises a ticket's counter, and wakes the workers for it. */
void recorder_answer(struct recorder *recorder, _Atomic uint64_t *counter, uint64_t ticket);
/* The number of writes that all workers have staged, and of the jobs in their journals. */
uint64_t recorder_count_writes(const struct recorder *recorder);
/* Has the caller send a worker its shard's `job`. */
void recorder_send_job(struct recorder *recorder, uint32_t worker);
bool recorder_is_any_away(const struct recorder *recorder);

/* The worker's part of a set of slots, which need not be aligned. */
struct slot_set jobs_own_part(const struct recorder *recorder, uint32_t worker, const void *bytes);
/* Logs that these slots have no items. */
bool jobs_log_cleared(struct recorder *recorder, const struct slot_set *slots) MUST_USE;
/* The last job up to number `count` that ends a group, or else the last one that is logged. */
uint64_t jobs_last_whole(const struct recorder *recorder, uint32_t worker, uint64_t count);
/* Logs a worker's jobs up to this one, each behind the writes before it. */
bool jobs_log(struct recorder *recorder, uint32_t worker, uint64_t upto) MUST_USE;
/* A worker has stopped in the middle of a group. Its shard is no state of those slots, so they are unusable. */
void jobs_give_up_group(struct recorder *recorder, uint32_t worker);
/* The last job that is as safe as it asks to be. `needs_sync`: none is before it is synced. */
uint64_t jobs_last_safe(const struct recorder *recorder, uint32_t worker, bool needs_sync);

/* Whether the store may show a flush that the log has not reached. Ask this after reading the store. */
bool flushes_are_early(const struct recorder *recorder);
/* Brings `whole` and `delayed_flush` up to date, before a group ends. */
void flushes_read(struct recorder *recorder);
/* The log has reached this staged flush, and takes the rest of its transaction into the same group. */
void flushes_pass(struct recorder *recorder, const struct store_change *flush);
struct flush flushes_for_stamp(const struct recorder *recorder);
bool flushes_log_fences(struct recorder *recorder) MUST_USE;

/* Has the shards list their evictions. False: there is no memory. */
bool evictions_begin(struct recorder *recorder) MUST_USE;
/* Logs a worker's evictions below a mark, or all so far. Call it before the writes and jobs that may follow them. */
bool evictions_log(struct recorder *recorder, uint32_t worker, uint64_t upto) MUST_USE;
bool evictions_log_all(struct recorder *recorder, uint32_t worker) MUST_USE;
/* Whether to log them although no write follows. */
bool evictions_are_due(const struct recorder *recorder, uint32_t worker);
/* Whether the log lacks so many that its items would not fit. A checkpoint cures that. */
bool evictions_are_missing(const struct recorder *recorder);
void evictions_on_checkpoint(struct recorder *recorder);

bool checkpoint_is_asked_for(const struct recorder *recorder);
/* Begins a checkpoint if one is due, and moves on to the walk. */
bool checkpoint_prepare(struct recorder *recorder) MUST_USE;
/* Logs a page that has come back, behind the writes that it shows. */
bool checkpoint_log_page(struct recorder *recorder, uint32_t worker) MUST_USE;
/* Asks for the next pages, or finishes. */
bool checkpoint_continue(struct recorder *recorder) MUST_USE;
/* Waits for the manifest of a checkpoint that is being published. */
bool checkpoint_await_end(struct recorder *recorder) MUST_USE;
/* After a disk error. */
void checkpoint_abandon(struct recorder *recorder);
/* Whether clients must wait, so that the checkpoint ends before the log has grown too long. */
bool checkpoint_is_behind(const struct recorder *recorder);

/* Begins a reload that the core has asked for, or takes its next step. */
bool reload_continue(struct recorder *recorder) MUST_USE;
/* Does nothing if none is running. */
void reload_end(struct recorder *recorder);

#endif
