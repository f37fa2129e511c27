/*
 * fetch.h - lists what the wanted collections (store/wanted.h) lack, so that the node fetches it from other owners.
 *
 * How: pages are asked for by their keys, like hot keys (replication/hot.h). A page is current or absent at every
 *   owner, so they may come in any order, and beside writes. The collections take turns, each with one walk through its
 *   trees (collection/gaps.h). Meanwhile the leader's requests for such a collection wait.
 * Threads: the worker's lcore. Memory: the walk is part of struct serve.
 * Bounds: one list looks at FETCH_STEPS pages, and names about FETCH_BYTES of them.
 */
#ifndef SERVE_REDIS_PAGES_FETCH_H
#define SERVE_REDIS_PAGES_FETCH_H

#include "serve/state.h"

enum { FETCH_STEPS = 2048, FETCH_BYTES = 256 << 10 };

/*
 * Writes entries of proto/peer/hot_key.h with HEAT_LACKING, until they have `len` bytes. Returns whether the next list
 * should follow soon.
 */
bool fetch_list(struct serve *serve, const struct now *now, struct writer *out, uint32_t len) ON_WORKER;
/*
 * A request has found pages missing. Returns true if they are being fetched, so that the request must wait. If the key
 * counted as evicted, a write would replace the collection at the owners that have all of it.
 */
bool fetch_is_awaited(struct serve *serve, const struct now *now, const struct tree_name *name) ON_WORKER;
/* The same before a request that returns the large string at its key, if there is one. */
bool fetch_awaits_string(struct serve *serve, const struct now *now, const struct request *request) ON_WORKER;

#endif
