/*
 * copies.h - copies of keys on several nodes, as the control plane tells them; private to it.
 *
 * Threads: the HTTP thread. Memory: bodies are the caller's; the view has been taken.
 */
#ifndef SLIPRINGD_API_REPLICATION_H
#define SLIPRINGD_API_REPLICATION_H

#include "slipringd/api/view.h"

/* The member `copies` of /cluster/status. */
json_t *api_replication_status(const struct api_view *view);

/* Whether this node may answer for the keys that it leads. */
bool api_replication_has_lease(const struct api_view *view);

/* Name of a member by its number, which is in hexadecimal digits when membership has forgotten it. */
void api_replication_node_name(const struct api_view *view, uint64_t id, char name[PEER_ID_MAX + 1]);

/* Whether an owner of a slot leads it, and whether it has everything of it. */
bool api_replication_is_leader(const struct api_view *view, uint16_t slot, unsigned n);
bool api_replication_is_in_sync(const struct api_view *view, uint16_t slot, unsigned n);

#endif
