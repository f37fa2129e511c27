/*
 * reload.h - POST /config/reload: has the node read its configuration again, and tells what came of it.
 *
 * Threads: the HTTP server's. It reads some small files meanwhile, and waits for no other thread but one that does the same.
 * Memory: its own, until it returns.
 */
#ifndef SLIPRINGD_API_RELOAD_H
#define SLIPRINGD_API_RELOAD_H

#include "control/http.h"
#include "slipringd/api/api.h"

void api_reload_post(const struct api_config *config, const struct http_request *request, struct http_reply *reply);

#endif
