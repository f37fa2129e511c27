/*
 * reload.h - POST /config/reload: reloads the configuration and reports the result.
 *
 * Threads: the HTTP thread. It reads a few small files, and blocks only while another reload is running.
 * Memory: freed before the call returns.
 */
#ifndef SLIPRINGD_API_RELOAD_H
#define SLIPRINGD_API_RELOAD_H

#include "control/http.h"
#include "slipringd/api/api.h"

void api_reload_post(const struct api_config *config, const struct http_request *request, struct http_reply *reply);

#endif
