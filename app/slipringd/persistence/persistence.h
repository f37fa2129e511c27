/*
 * persistence.h - the node's data directory: loading it, the thread that writes the log, and the last save.
 *
 * Order: persistence_open() before the node's clock starts, persistence_start() when the workers exist but do not run
 *   yet, persistence_stop() when they have ended, and then persistence_close().
 * Threads: main. It controls the load, and owns all shards during the last save. In between, the thread "log" runs the
 *   recorder (log/recorder.h). In a cluster, one more thread saves the votes (votes_writer.h).
 */
#ifndef SLIPRINGD_PERSISTENCE_H
#define SLIPRINGD_PERSISTENCE_H

#include "node/logic.h"
#include "slipringd/config/config.h"
#include "slipringd/worker/worker.h"

struct persistence;

/* Marks the log of earlier runs, if any, as outdated. The next start with persistence sets it aside. */
enum status persistence_mark_outdated(const char *path, bool *marked, struct error *error) MUST_USE ON_MAIN;
/* The same with messages, for a node without persistence that is about to serve. */
enum status persistence_outdate(const char *path, struct error *error) MUST_USE ON_MAIN;

/* Locks the data directory and finds the end of its log. With persistence.mode off, *result is NULL. */
enum status persistence_open(const struct config *config, struct persistence **result,
    struct error *error) MUST_USE ON_MAIN;
void persistence_close(struct persistence *persistence) ON_MAIN;

/* The node's clock must not start before this wall_ms. */
uint64_t persistence_least_ms(const struct persistence *persistence);
/* For struct serve_config. */
struct persistence_state *persistence_state(struct persistence *persistence);
const _Atomic uint64_t *persistence_commit(const struct persistence *persistence, uint32_t worker);

/* In a cluster: gives the node its disk, and the core the means to use it. Call it before cluster_init(). */
void persistence_connect_core(struct persistence *persistence, struct cluster_config *cluster,
    struct node_logic_config *logic);
/* For warm restarts (replication/warm_restart.h). `replication` must live until persistence_stop(). */
void persistence_connect_replication(struct persistence *persistence, struct replication *replication);
/* Gives the cluster the votes that the last process has saved. */
enum status persistence_restore_votes(const struct persistence *persistence, struct cluster *cluster,
    struct error *error) MUST_USE;
/* Starts to save the votes. `core` is woken whenever the disk has made progress. Call it before persistence_start(). */
enum status persistence_start_votes(struct persistence *persistence, const char *floor_file, struct mailbox *core,
    struct error *error) MUST_USE ON_MAIN;
/* Removes a damaged log that this start has set aside, unless it may have what the cluster has lost since. */
void persistence_on_in_sync(struct persistence *persistence, bool has_lost_slots);
/* For NODE_SAVE_VOTES and NODE_WAKE_LOG. */
void persistence_save_votes(struct persistence *persistence);
void persistence_wake_log(struct persistence *persistence);

/* Loads the log, and starts the thread. SIGTERM and SIGINT end the loading with an error. */
enum status persistence_start(struct persistence *persistence, struct store *store, struct worker *const *workers,
    struct error *error) MUST_USE ON_MAIN;
/* Returns whether the disk answers (log/hang.h). Call it at least every LOG_HANG_LOOK_MS. */
bool persistence_watch(struct persistence *persistence);
/* Ends the thread, and writes what is missing on the disk. Does nothing if the start has failed. */
void persistence_stop(struct persistence *persistence) ON_MAIN;
/* Whether persistence_stop() could not write the data. */
bool persistence_has_lost_data(const struct persistence *persistence);

#endif
