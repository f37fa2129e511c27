/*
 * replicas.h - a key's current replica count, for the replies of /v1/cache; private to the control plane.
 *
 * Purpose: a client that writes a key learns whether all replicas have it. The count comes from this node's topology,
 *   which is at most 100 ms old.
 * Threads: api_replicas_of() runs on the HTTP thread, the rest on any thread that holds the struct.
 * Memory: `missing` holds a reference until api_replicas_free().
 */
#ifndef SLIPRINGD_API_REPLICAS_H
#define SLIPRINGD_API_REPLICAS_H

#include "control/http.h"
#include "slipringd/api/view.h"

struct api_replicas {
	unsigned effective; /* in-sync owners, or 0 if there is no topology yet */
	json_t *missing;    /* names of the other owners; empty without replication */
};

struct api_replicas api_replicas_of(const struct api_view *view, struct view key);
void api_replicas_free(struct api_replicas *replicas);

/* Adds both as headers, for replies whose body is a value. */
void api_replicas_add_headers(struct http_reply *reply, const struct api_replicas *replicas);
/* Adds both as members of a JSON object. */
void api_replicas_add_json(json_t *object, const struct api_replicas *replicas);

#endif
