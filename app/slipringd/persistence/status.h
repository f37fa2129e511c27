/*
 * status.h - what an operator must know of the disks: a load's progress, dormant slots, and members without a disk.
 *
 * Purpose: the log, `slipring status`, `slipring recover` and the live page give the same answer. cluster/dormant.h has
 *   the rules that it describes.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_PERSISTENCE_STATUS_H
#define SLIPRINGD_PERSISTENCE_STATUS_H

#include "proto/persistence.h"
#include "slipringd/core/core.h"
#include "slipringd/core/replication_status.h"

/* Whether the member at a position of `topology` is a candidate of dormant slots, and is not heard. */
bool persistence_status_is_awaited(const struct core_view *view, const struct ring_topology *topology,
    uint16_t position);
/* The time until dormant slots stop waiting for such members. */
uint64_t persistence_status_wait_ms(const struct core_view *view);
/* Whether this node hears more than half of the members. Without them no slot wakes, whatever the operator orders. */
bool persistence_status_has_majority(const struct cluster_view *cluster);
/* A running data node without persistence, or NULL. */
const struct cluster_member_view *persistence_status_find_diskless(const struct cluster_view *cluster);

/*
 * These write what is the matter and what to do, or an empty text. `topology` is that of the view's census, and `mode`
 * is this node's. The first one returns a hash of the text without its countdown, or 0.
 */
uint64_t persistence_status_dormant(const struct core_view *view, const struct ring_topology *topology,
    char text[ADVICE_TEXT_SIZE]);
void persistence_status_diskless(const struct cluster_view *cluster, enum persistence_mode mode,
    char text[ADVICE_TEXT_SIZE]);

enum { LOADING_TEXT_SIZE = 80 };

/* Writes "24 % of 310.5 MB, about 3 s left", and returns the fraction that is loaded. */
double persistence_status_loading(const struct persistence_state *state, char text[LOADING_TEXT_SIZE]);

#endif
