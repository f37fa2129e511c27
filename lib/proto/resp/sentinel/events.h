/*
 * events.h - subscriptions at the Sentinel port, and the events that a change of the view sends to them.
 *
 * Purpose: these subscriptions are apart from the node's pub/sub. So they hear no application, PUBLISH neither reaches
 *   nor counts them, and a stranger's patterns cost the publishers nothing.
 * Events: +switch-master when the master has another address. +slave for a replica that is new, and for each one after
 *   a switch. +sdown when a replica is no longer in sync, and -sdown when it is again. +sentinel for another node that
 *   is new or has a new address, and +sdown and -sdown when it stops running and when it is back.
 * Threads: the connection's worker. Memory: the names of a connection stand in one piece of its resp_memory.
 * Bounds: SENTINEL_NAMES_SIZE bytes for the names of a connection.
 */
#ifndef PROTO_RESP_SENTINEL_EVENTS_H
#define PROTO_RESP_SENTINEL_EVENTS_H

#include "proto/resp/sentinel/view.h"

enum {
	SENTINEL_NAMES_SIZE = 2048,
	SENTINEL_EVENTS_MAX = 1 + 3 * RING_OWNERS_MAX,
	SENTINEL_EVENT_SIZE = 3 * SENTINEL_ADDRESS_SIZE + SENTINEL_NAME_MAX + 32,
};

struct sentinel_events {
	uint32_t count;
	struct sentinel_event {
		const char *channel;
		char text[SENTINEL_EVENT_SIZE];
	} list[SENTINEL_EVENTS_MAX];
};

/* SUBSCRIBE, PSUBSCRIBE, UNSUBSCRIBE and PUNSUBSCRIBE. */
void sentinel_change_subscriptions(struct resp_compose *c, const struct resp_args *args);
/* Whether a connection to the Sentinel port has a subscription. */
bool sentinel_listens(const struct stream_state *state);

void sentinel_find_events(const char *service, const struct sentinel_view *before, const struct sentinel_view *after,
    struct sentinel_events *events);
/* Finds the events of another Sentinel, and updates *known, which the caller keeps for it. That is 0 at first. */
void sentinel_find_events_of(const char *service, const struct sentinel_node *master, const struct sentinel_node *other,
    uint32_t *known, struct sentinel_events *events);
/* Appends a message for each of the connection's subscriptions that an event matches. False: memory is short. */
bool sentinel_tell(const struct stream_state *state, const struct sentinel_events *events, struct blocks *blocks,
    struct outq *queue);

#endif
