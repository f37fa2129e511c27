/*
 * persistence.h - the node's data directory: loading it, the thread that writes the log, and the last save.
 *
 * Order: persistence_open() before the node's clock starts, persistence_start() when the workers exist but do not run
 *   yet, persistence_stop() when they have ended, and then persistence_close().
 * Threads: main. It owns all shards while it loads, and during the last save. In between, the thread "log" runs the
 *   recorder (log/recorder.h). That takes the mailbox which the control core has in a cluster.
 */
#ifndef SLIPRINGD_PERSISTENCE_H
#define SLIPRINGD_PERSISTENCE_H

#include "slipringd/config/config.h"
#include "slipringd/worker/worker.h"

struct persistence;

enum { PERSISTENCE_PATH_SIZE = 224 };

/* The node's data directory. */
void persistence_path(const struct config *config, char path[PERSISTENCE_PATH_SIZE]);
/* For a node without persistence that is about to serve: marks the log of earlier runs, if any, as outdated. */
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

/* Loads the log, and starts the thread. SIGTERM and SIGINT end the loading with an error. */
enum status persistence_start(struct persistence *persistence, struct store *store, struct worker *const *workers,
    struct error *error) MUST_USE ON_MAIN;
/* Ends the thread, and writes what is missing on the disk. Does nothing if the start has failed. */
void persistence_stop(struct persistence *persistence) ON_MAIN;
/* Whether persistence_stop() could not write the data. */
bool persistence_has_lost_data(const struct persistence *persistence);

#endif
