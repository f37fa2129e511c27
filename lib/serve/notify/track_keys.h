/*
 * track_keys.h - which keys a request has read, so that they are tracked (track.h), and which it has written.
 *
 * How: by the request's operation, by the places of keys in delegated commands, or by what a script's owner reports.
 * Threads: the worker's lcore. Memory: none of its own.
 */
#ifndef SERVE_NOTIFY_TRACK_KEYS_H
#define SERVE_NOTIFY_TRACK_KEYS_H

#include "serve/state.h"

/* The reply was just composed, and its values were read in round `since` or later. */
void track_keys_of_reply(struct serve *serve, struct tracker *tracker, const struct stream_reply *reply,
    uint64_t since) ON_WORKER;
/* Tracks the keys that another node's requests read. Call it before they run. */
void track_foreign(struct serve *serve, const struct request *requests, uint32_t count) ON_WORKER;
/* The same for a key that a script has just read. */
void track_remote_read(struct serve *serve, struct view name) ON_WORKER;

#endif
