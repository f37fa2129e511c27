/*
 * replication.h - the state of replication as the control plane reports it; private to the control plane.
 *
 * Threads: the HTTP thread. Memory: the caller owns the JSON results. Call api_view_take() first.
 */
#ifndef SLIPRINGD_API_REPLICATION_H
#define SLIPRINGD_API_REPLICATION_H

#include "slipringd/api/view.h"

/* The member `copies` of /cluster/status. */
json_t *api_replication_status(const struct api_view *view);

/* Whether this node holds a lease, and so may serve the keys that it leads. */
bool api_replication_has_lease(const struct api_view *view);

/* Writes the name of a member, or its id in hexadecimal if it is not in the topology. */
void api_replication_node_name(const struct api_view *view, uint64_t id, char name[PEER_ID_MAX + 1]);

/* Whether owner n of a slot is its leader, and whether it is in sync. */
bool api_replication_is_leader(const struct api_view *view, uint16_t slot, unsigned n);
bool api_replication_is_in_sync(const struct api_view *view, uint16_t slot, unsigned n);

#endif
