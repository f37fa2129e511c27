/*
 * database.h - the query parameter `database` of the routes that read, write and list keys.
 *
 * Threads: the control plane's. Memory: none.
 */
#ifndef SLIPRINGD_API_DATABASE_H
#define SLIPRINGD_API_DATABASE_H

#include "control/http.h"
#include "slipringd/api/cache.h"
#include "slipringd/api/view.h"

/* Sets *database, by default to 0. False: the reply is a refusal. */
bool api_read_database(const struct http_request *request, struct http_reply *reply, uint8_t *database);
/* Whether clients can use the database, so that a key may be stored there. False: the reply is a refusal. */
bool api_require_database(const struct api_view *view, uint8_t database, bool writes, struct http_reply *reply);

#endif
