/*
 * replicas.h - how many copies a key has now, for answers of the cache; private to the control plane.
 *
 * Purpose: whoever writes a key learns whether all its replicas have it. By the table that this node knows, at most a tenth of a second old.
 * Threads: api_replicas_of() the HTTP thread; the rest any that has the struct.
 * Memory: `missing` is a reference, until api_replicas_free().
 */
#ifndef SLIPRINGD_API_REPLICAS_H
#define SLIPRINGD_API_REPLICAS_H

#include "control/http.h"
#include "slipringd/api/view.h"

struct api_replicas {
	unsigned effective; /* owners in sync; 0: there is no table */
	json_t *missing;    /* array of names: the other owners, where there are copies */
};

struct api_replicas api_replicas_of(const struct api_view *view, struct view key);
void api_replicas_free(struct api_replicas *replicas);

/* As headers, for answers whose body is a value. */
void api_replicas_add_headers(struct http_reply *reply, const struct api_replicas *replicas);
/* As members of a JSON object. */
void api_replicas_add_json(json_t *object, const struct api_replicas *replicas);

#endif
