/*
 * insight.h - what the workers of a node share so that an operator can find hot keys, slow commands and bad clients.
 *
 * Purpose: all of it is always on. serve/insight and proto/resp/insight fill it, and answer from it.
 * Durations: a command's duration is the time of its execution, without waiting. Otherwise the commands that wait
 *   behind a slow one would push that one out of the slow log. proto/resp/insight/account.h says how it is measured.
 * Threads: see each part. The other fields are atomic.
 * Memory: allocated by insight_create(), and mapped on first use.
 */
#ifndef INSIGHT_INSIGHT_H
#define INSIGHT_INSIGHT_H

#include <stdatomic.h>

#include "base/event_ring.h"
#include "insight/baseline.h"
#include "insight/hot.h"
#include "insight/slow_log.h"
#include "insight/spikes.h"

/* What CONFIG SET changes. The daemon copies these from its configuration, and back (slipringd/live.h). */
enum live_setting {
	LIVE_SLOW_US,       /* negative: no command is logged */
	LIVE_SLOW_COUNT,
	LIVE_SPIKE_MS,      /* 0: no event is recorded */
	LIVE_MEMORY,        /* bytes; 0: not known */
	LIVE_LOG_LEVEL,     /* in the order of the setting log_level */
	LIVE_KEEPS_LEVEL_10, /* 1: a single node stores only what release 0.4.0 can read. Clients cannot set it */
	LIVE_SETTINGS,
};

/* Each includes the one before it. */
enum pause_mode { PAUSE_NONE, PAUSE_WRITES, PAUSE_ALL, PAUSE_MODES };

/* What an OP_INSIGHT asks for in its `client_flags`, besides an enum hot_list. The number travels between nodes. */
enum {
	INSIGHT_SLOW_LOG = 16, INSIGHT_NODE_STATS, INSIGHT_WORKER_PLACES, INSIGHT_WORKER_LOADS, INSIGHT_STATS_END,
	INSIGHT_PREPARE_STOP = INSIGHT_STATS_END, /* from feature level 11 on */
	INSIGHT_TOPIC_END,
};
/* Likewise, what an OP_CLIENTS does. */
enum clients_action { CLIENTS_LIST_REDIS = 0, CLIENTS_LIST = 1, CLIENTS_KILL = 2, CLIENTS_UNBLOCK = 3 };

struct insight {
	uint32_t worker_count;
	_Atomic int64_t settings[LIVE_SETTINGS];
	_Atomic uint32_t set_by_client;              /* a bit for each setting that the daemon has yet to copy */
	_Atomic uint32_t monitors;                   /* connections that have sent MONITOR */
	_Atomic uint32_t paused;                     /* connections that wait for the end of a pause */
	_Atomic uint32_t departed; /* connections that were sent away, and whose sockets are still open */
	_Atomic uint64_t paused_until_ns[PAUSE_MODES];
	/* by worker */
	struct hot *hot;
	struct command_stats *stats;
	struct event_ring *monitored;                /* encoded records of the commands of the worker's clients */
	/* under their own locks */
	struct slow_log *slow_log;
	struct spikes spikes;
	struct baseline baseline;
};

/* A worker's view of the node's insight, renewed for each burst with connections. All zero: nothing is measured. */
struct insight_meter {
	struct insight *node;
	struct command_stats *stats;   /* the worker's own */
	uint64_t (*read_clock)(void);  /* mono_ns; NULL: every duration is 0 */
	uint64_t notable_ns;           /* a command of this duration needs a record */
	uint64_t share_ns;             /* the burst's time for each request that is not timed by itself */
	uint8_t pause;                 /* enum pause_mode */
};

/* Returns NULL if memory is short. */
struct insight *insight_create(uint32_t worker_count);
void insight_destroy(struct insight *insight);

static inline int64_t
insight_setting(const struct insight *insight, enum live_setting setting)
{
	return atomic_load_explicit(&insight->settings[setting], memory_order_relaxed);
}

void insight_set(struct insight *insight, enum live_setting setting, int64_t value);

static inline uint64_t
meter_clock(const struct insight_meter *meter)
{
	return meter->read_clock ? meter->read_clock() : 0;
}

static inline bool
meter_has_monitors(const struct insight_meter *meter)
{
	return meter->notable_ns == 0 && meter->node && meter->node->monitors > 0;
}

/* The clock may be corrected by a little at any time. */
static inline uint64_t
meter_since(const struct insight_meter *meter, uint64_t began_ns)
{
	const uint64_t now_ns = meter_clock(meter);

	return now_ns > began_ns ? now_ns - began_ns : 0;
}

/* Sets `notable_ns` and `pause`. */
void meter_renew(struct insight_meter *meter, uint64_t now_ns);
enum pause_mode insight_pause(const struct insight *insight, uint64_t now_ns);
/* As in Redis, a pause is never shortened by another one. */
void insight_pause_until(struct insight *insight, enum pause_mode mode, uint64_t until_ns);
void insight_unpause(struct insight *insight);

/* Of all workers, since the last CONFIG RESETSTAT. */
static inline struct command_figures
insight_command(struct insight *insight, uint32_t verb)
{
	return baseline_command(&insight->baseline, verb,
	    command_stats_sum(insight->stats, insight->worker_count, verb));
}

/* Records an event if it was long enough. */
void insight_note_spike(struct insight *insight, const struct now *now, enum spike_event event, uint64_t ns);
/* Adds a command to the slow log if it was slow enough. */
void insight_note_slow(struct insight *insight, struct command_record *record);
/* Shows a command of one of the worker's clients to the monitors, if there are any. */
void insight_show(struct insight *insight, uint32_t worker, const struct command_record *record);

#endif
