/*
 * floor.h - the highest epoch this node knows of, kept over a restart.
 *
 * Purpose: a cluster that was wholly down must not give an epoch's number twice. One small
 *   file a node, replaced as a whole: after kill -9 or a power cut it holds the former
 *   number or the new one.
 * Mapping: the number is followed by " writers=one" if all keys have one slot (ring/mapping.h). Otherwise a majority of
 *   the seeds that restarts with the other setting would found an empty cluster beside the one that has the keys.
 *   Earlier releases refuse such a file too.
 * Second line: the rest of struct cluster_memo. Releases before 0.5.0 neither read nor write it, so a file without it
 *   is that of an inherited cluster (cluster/factor.h).
 * Threads: main thread at start, then the control core. Memory: none.
 */
#ifndef SLIPRINGD_CORE_FLOOR_H
#define SLIPRINGD_CORE_FLOOR_H

#include <stdint.h>

#include "base/status.h"
#include "cluster/cluster.h"

/* All zero when there is no file yet. An error when what is there cannot be read, is malformed, or has the
 * other mapping. */
enum status floor_read(const char *path, struct cluster_memo *memo, struct error *error) MUST_USE;
/* On disk when it returns STATUS_OK. */
enum status floor_write(const char *path, const struct cluster_memo *memo, struct error *error) MUST_USE;

#endif
