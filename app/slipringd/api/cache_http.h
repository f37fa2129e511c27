/*
 * cache_http.h - translates /v1/cache requests into cache jobs and their results into replies; private to the control
 *   plane.
 *
 * Threads: handlers run on the HTTP thread; replies are filled on the cache's thread.
 * Memory: one allocation per request for its operations, freed when the reply is filled.
 */
#ifndef SLIPRINGD_API_CACHE_HTTP_H
#define SLIPRINGD_API_CACHE_HTTP_H

#include "control/http.h"
#include "slipringd/api/cache.h"
#include "slipringd/api/view.h"

enum { API_BATCH_MAX = 256 };

/* The view must be recent, because replies report the key's replica count from it. */
void api_cache_get(
    struct cache *cache, const struct api_view *view, const struct http_request *request, struct http_reply *reply);
void api_cache_put(
    struct cache *cache, const struct api_view *view, const struct http_request *request, struct http_reply *reply);
void api_cache_delete(
    struct cache *cache, const struct api_view *view, const struct http_request *request, struct http_reply *reply);
void api_collection_get(
    struct cache *cache, const struct api_view *view, const struct http_request *request, struct http_reply *reply);
void api_collection_put(
    struct cache *cache, const struct api_view *view, const struct http_request *request, struct http_reply *reply);
/* For the three batch routes. */
void api_cache_batch(
    struct cache *cache, const struct api_view *view, const struct http_request *request, struct http_reply *reply);

/* Adds REQUEST_DURABLE to *flags if the header Slipring-Durable asks for it. False: the reply is a refusal. */
bool api_read_durable(const struct http_request *request, struct http_reply *reply, uint32_t *flags);

/* Convert an enum op_status or CACHE_TIMEOUT into a stable code, and into an HTTP error. */
const char *api_status_name(int status);
void api_refuse_status(struct http_reply *reply, int status);

#endif
