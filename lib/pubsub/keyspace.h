/*
 * keyspace.h - the events of keyspace notifications, and the letters by which a setting selects them, as in Redis.
 *
 * Threads: any. Memory: none.
 */
#ifndef PUBSUB_KEYSPACE_H
#define PUBSUB_KEYSPACE_H

#include <stdbool.h>

#include "base/view.h"

/* In the order of their letters in keyspace.c. */
enum keyspace_flag {
	KEYSPACE_NEVER = 0,
	KEYSPACE_GENERIC = 1 << 0,
	KEYSPACE_STRING = 1 << 1,
	KEYSPACE_LIST = 1 << 2,
	KEYSPACE_SET = 1 << 3,
	KEYSPACE_HASH = 1 << 4,
	KEYSPACE_SORTED_SET = 1 << 5,
	KEYSPACE_EXPIRED = 1 << 6,
	KEYSPACE_EVICTED = 1 << 7,
	KEYSPACE_STREAM = 1 << 8,
	KEYSPACE_MODULE = 1 << 9,
	KEYSPACE_ALL = (1 << 10) - 1,
	KEYSPACE_NEW = 1 << 10,
	KEYSPACE_BY_KEY = 1 << 11,   /* publish to __keyspace@0__:key */
	KEYSPACE_BY_EVENT = 1 << 12, /* publish to __keyevent@0__:event */
};

enum keyspace_event {
	KEY_EVENT_NONE,
#define KEY_EVENT(suffix, name, class) KEY_EVENT_##suffix,
#include "pubsub/key_event.def"
#undef KEY_EVENT
	KEY_EVENTS,
};

enum { KEYSPACE_TEXT_SIZE = 16 };

/* Returns false if a letter is not known. */
bool keyspace_flags_parse(struct view text, uint32_t *flags);
void keyspace_flags_print(uint32_t flags, char text[KEYSPACE_TEXT_SIZE]);

const char *keyspace_event_name(enum keyspace_event event);
bool keyspace_event_is_selected(enum keyspace_event event, uint32_t flags);

#endif
