/*
 * report.h - executes OP_INSIGHT, by which a control plane asks each node for its part of the cluster's picture.
 *
 * Request: `client_flags` is an enum hot_list, or an INSIGHT_ topic.
 * Response: its value is a report (insight/hot.h), the newest records (insight/record.h) that fit into a page, or
 *   lines of statistics (serve/stats.h).
 * Threads: any worker. Memory: the burst's scratch.
 */
#ifndef SERVE_INSIGHT_REPORT_H
#define SERVE_INSIGHT_REPORT_H

#include "serve/state.h"

void report_execute(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

#endif
