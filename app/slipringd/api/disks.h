/*
 * disks.h - the control plane's part in persistence: its state in /cluster/status, and who may give its two orders.
 *
 * Threads: the HTTP thread. The view must have been taken. Memory: results are the caller's.
 */
#ifndef SLIPRINGD_API_DISKS_H
#define SLIPRINGD_API_DISKS_H

#include "control/http.h"
#include "slipringd/api/view.h"

json_t *api_disks_status(const struct api_view *view);
/* For POST /cluster/stop and /cluster/recover. False: refused. */
bool api_disks_may_stop(const struct api_view *view, struct http_reply *reply);
bool api_disks_may_recover(const struct api_view *view, struct http_reply *reply);
/* The same for /cluster/keep. Sets *id to the number of the history. */
bool api_disks_may_keep(const struct api_view *view, const char *history, uint64_t *id, struct http_reply *reply);

#endif
