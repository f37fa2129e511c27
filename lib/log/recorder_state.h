/*
 * recorder_state.h - what recorder.c and checkpoint.c share; private to lib/log.
 *
 * A function that does something to the log returns false if the disk has failed, and sets recorder->error.
 */
#ifndef LOG_RECORDER_STATE_H
#define LOG_RECORDER_STATE_H

#include "log/recorder.h"

struct log_stamp recorder_stamp(const struct recorder *recorder);
/* Logs a worker's writes up to `upto`, which must be the end of one of its rounds. They may stay in the open block. */
bool recorder_log_changes(struct recorder *recorder, uint32_t worker, uint64_t upto) MUST_USE;
/* Writes the open block, if it has anything. */
bool recorder_end_block(struct recorder *recorder) MUST_USE;
/* `bytes` as in log_writer_append(). */
bool recorder_append(struct recorder *recorder, uint8_t *bytes, uint32_t body_len, bool more) MUST_USE;
/* Everything that is logged has been synced. */
void recorder_on_all_synced(struct recorder *recorder);
/* Closes the log, and lets the workers commit by themselves. */
void recorder_release_workers(struct recorder *recorder);
/* Raises a ticket's counter, and wakes the workers for it. */
void recorder_answer(struct recorder *recorder, _Atomic uint64_t *counter, uint64_t ticket);
/* The number of writes that all workers have staged. */
uint64_t recorder_count_writes(const struct recorder *recorder);

bool checkpoint_is_asked_for(const struct recorder *recorder);
/* Begins a checkpoint if one is due, and moves on to the walk. */
bool checkpoint_prepare(struct recorder *recorder) MUST_USE;
/* Logs a page that has come back, behind the writes that it shows. */
bool checkpoint_log_page(struct recorder *recorder, uint32_t worker) MUST_USE;
/* Asks for the next pages, or finishes. */
bool checkpoint_continue(struct recorder *recorder) MUST_USE;
/* After a disk error. */
void checkpoint_abandon(struct recorder *recorder);
/* Whether clients must wait, so that the checkpoint ends before the log has grown too long. */
bool checkpoint_is_behind(const struct recorder *recorder);

#endif
