/*
 * shortfall.h - whether the cluster keeps less than the settings of one of its nodes promise.
 *
 * Threads: the control plane's. Memory: the result is the caller's.
 */
#ifndef SLIPRINGD_API_SHORTFALL_H
#define SLIPRINGD_API_SHORTFALL_H

#include "slipringd/api/view.h"

/* A sentence that names the setting, or null. */
json_t *api_shortfall(const struct api_view *view);

#endif
