/*
 * json.h - keys, values and durations in JSON; private to the control plane.
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_API_JSON_H
#define SLIPRINGD_API_JSON_H

#include <jansson.h>

#include "base/durations.h"
#include "base/limits.h"
#include "base/view.h"
#include "control/http.h"

/* A member that is a text where the bytes are UTF-8, else base64, and another that says which. */
void api_set_bytes(json_t *object, const char *name, const char *encoding_name, struct view bytes);
/* {count, mean_us, p50_us, p99_us, p999_us}: percentiles are bounds (durations.h), 0 when there was nothing. */
json_t *api_durations_json(const struct durations *durations);
/* Digits only, up to max. */
bool api_parse_number(const char *text, uint64_t max, uint64_t *number);

/* The key in a request's path, 1..len_max bytes into room for one more; false: refused with bad_key. */
bool api_path_key(const struct http_request *request, struct http_reply *reply, uint8_t *room, uint32_t len_max,
    struct view *key);

#endif
