/*
 * access.h - applies the users file to callers of the control plane's routes that show or change keys or clients.
 *
 * A caller whose token or certificate has the name of a user has that user's rights, within its scope. Any other one
 *   with scope admin is an operator, as is a caller on the Unix socket, and has all rights. The rest are strangers.
 * Threads: the HTTP thread. Memory: none.
 */
#ifndef SLIPRINGD_API_ACCESS_H
#define SLIPRINGD_API_ACCESS_H

#include "control/http.h"
#include "slipringd/api/cache.h"
#include "slipringd/api/view.h"

/* If these return false, the reply is a refusal. */
bool api_allows_op(const struct api_view *view, const struct http_request *request, const struct cache_op *op,
    struct http_reply *reply);
/* For every route. Those with keys need api_allows_op() for each. */
bool api_allows_route(const struct api_view *view, const struct http_request *request, struct http_reply *reply);

#endif
