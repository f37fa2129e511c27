/*
 * figures.h - the sections commandstats, errorstats and latencystats of INFO.
 *
 * Threads: any worker. Memory: the output's.
 */
#ifndef PROTO_RESP_INSIGHT_FIGURES_H
#define PROTO_RESP_INSIGHT_FIGURES_H

#include "proto/resp/resp.h"

void resp_put_command_stats(struct resp_out *out, struct insight *insight);
void resp_put_error_stats(struct resp_out *out, struct insight *insight);
void resp_put_latency_stats(struct resp_out *out, struct insight *insight);

#endif
