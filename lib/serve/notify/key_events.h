/*
 * key_events.h - the keyspace events of one write, as Redis would report the command behind it.
 *
 * Threads: any. Memory: none.
 */
#ifndef SERVE_NOTIFY_KEY_EVENTS_H
#define SERVE_NOTIFY_KEY_EVENTS_H

#include "proto/request.h"
#include "pubsub/keyspace.h"
#include "store/item.h"

enum { KEY_EVENTS_MAX = 3 };

struct key_write {
	const struct request *request;
	const struct item *before, *after; /* NULL: the key was or is missing */
	enum op_status status;
	enum keyspace_event named;         /* 0, or the event of the command that the write is a part of */
};

/* Whether it is that of a key which has gone elsewhere. The event with the next number is that of its arrival. */
static inline bool
key_event_leaves(enum keyspace_event event)
{
	return event == KEY_EVENT_RENAME_FROM || event == KEY_EVENT_MOVE_FROM;
}

/* Returns how many there are. */
uint32_t key_events_of(const struct key_write *write, enum keyspace_event events[KEY_EVENTS_MAX]);

#endif
