/*
 * refusals.h - logs the limits that clients meet, at most once a second for each limit.
 *
 * Keys and arguments are never logged.
 * Threads: any.
 */
#ifndef SLIPRINGD_REFUSALS_H
#define SLIPRINGD_REFUSALS_H

#include "base/refusal.h"

refusal_report refusals_report;

#endif
