/*
 * logins.h - logs failed logins with their source, at most once a second for each protocol.
 *
 * What the client has sent is never logged, because it may be a password with a typing error.
 * Threads: any.
 */
#ifndef SLIPRINGD_LOGINS_H
#define SLIPRINGD_LOGINS_H

#include "proto/login.h"

login_report logins_report;
/* The control plane has no counters of a worker, so its failed logins are counted here. */
uint64_t logins_failed_over_http(void);

#endif
