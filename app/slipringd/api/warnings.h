/*
 * warnings.h - what works, but probably not as intended: `warnings` in GET /cluster/status.
 *
 * Purpose: finds nodes with less memory than their peers. Slots are shared out by weight and not by memory, so such a
 *   node evicts keys while the others still have room. It also reports a disk that cannot be written, a store or a
 *   replica that is full of protected keys, and settings that differ between nodes.
 * Threads: the control plane's, after api_view_take(). Memory: the caller owns the result.
 * Bounds: a node learns the memory and settings of others from their heartbeats. It says nothing about those of older
 *   releases, nor about those that it does not watch in a cluster of more than 17.
 */
#ifndef SLIPRINGD_API_WARNINGS_H
#define SLIPRINGD_API_WARNINGS_H

#include <jansson.h>

#include "slipringd/api/view.h"

/* Returns an array of sentences. Each names a problem and its fix. */
json_t *api_warnings(const struct api_view *view);

#endif
