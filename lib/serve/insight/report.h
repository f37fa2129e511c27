/*
 * report.h - executes OP_INSIGHT, by which a control plane asks each node for its part of the cluster's picture.
 *
 * Request: `client_flags` is an enum hot_list, or INSIGHT_SLOW_LOG.
 * Response: its value is a report (insight/hot.h), or the newest records (insight/record.h) that fit into a page.
 * Threads: any worker. Memory: the burst's scratch.
 */
#ifndef SERVE_INSIGHT_REPORT_H
#define SERVE_INSIGHT_REPORT_H

#include "serve/state.h"

void report_execute(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

#endif
