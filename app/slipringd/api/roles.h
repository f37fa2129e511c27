/*
 * roles.h - the leader, replicas and spares of a cluster with `writers: one`; private to the control plane.
 *
 * Threads: the HTTP thread. Memory: the caller owns the result. Call api_view_take() first.
 */
#ifndef SLIPRINGD_API_ROLES_H
#define SLIPRINGD_API_ROLES_H

#include "slipringd/api/view.h"

/* The member `roles` of /cluster/status and /cluster/ring. It is null unless all keys have one slot. */
json_t *api_roles(const struct api_view *view);
/* Why the lead cannot go to the member with this id, or with 0 to any member. NULL: it can. */
const char *api_roles_objection(const struct api_view *view, uint64_t id);

#endif
