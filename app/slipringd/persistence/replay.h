/*
 * replay.h - runs the replay of the log (log/replay.h), and reports its progress and its result.
 *
 * Threads: main reads the log, and loaders.h owns the shards. Nobody else reads these, so there are no RCU readers.
 */
#ifndef SLIPRINGD_REPLAY_H
#define SLIPRINGD_REPLAY_H

#include "log/startup.h"
#include "slipringd/worker/worker.h"

/* In a cluster, damage is no failure. It sets startup->damaged and *error. */
enum status replay_log(struct log_startup *startup, struct store *store, struct worker *const *workers,
    struct error *error) MUST_USE ON_MAIN;
/* Appends to the error of a damaged log what the operator can do. */
void replay_advise(const struct log_reader *reader, struct error *error);

#endif
