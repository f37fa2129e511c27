/*
 * monitor.h - the command MONITOR, and its lines. serve/insight/monitor.h delivers them.
 *
 * Threads: the connection's worker. Memory: the caller's.
 */
#ifndef PROTO_RESP_INSIGHT_MONITOR_H
#define PROTO_RESP_INSIGHT_MONITOR_H

#include "proto/resp/resp.h"

enum { RESP_MONITOR_LINE_SIZE = RECORD_QUOTED_SIZE + 128 };

static inline bool
resp_is_monitor(const struct stream_state *state)
{
	return resp_state_of(state)->shown & RESP_SHOWN_MONITORS;
}

/* A simple string with its line end. */
struct view resp_monitor_line(const struct command_record *record, uint8_t room[RESP_MONITOR_LINE_SIZE]);

#endif
