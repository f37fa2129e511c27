/*
 * change_kind.h - what a write did to a key, as it is told to replicas (proto/peer/change.h).
 *
 * The numbers stand on the wire: they never change.
 */
#ifndef BASE_CHANGE_KIND_H
#define BASE_CHANGE_KIND_H

#include <stdbool.h>

enum change_kind {
	CHANGE_NOTHING = 0, /* never travels: a write that nobody has to be told of */
	CHANGE_SET = 1,     /* the key has this value */
	CHANGE_DELETE = 2,  /* the key is gone */
	CHANGE_FLUSH = 3,   /* no key: versions below its own are gone, in all slots that the leader has. Only earlier releases say so */
	CHANGE_FLUSH_SLOTS = 4, /* the same in the slots of a struct slot_set, which is the key */
	CHANGE_OUTCOME = 5, /* no key: what became of a numbered write (base/outcome.h), which the record behind it has made, if there is one */
	CHANGE_COMPARE = 6, /* changes nothing: what the key's value comes to. The version is a digest, 0: there is no such key */
	CHANGE_CAS = 7,     /* no key: the version is the CAS value that a client gave the item of the next record */
	CHANGE_FLUSH_LATER = 8, /* the slots of the key are to be flushed at the expiry; 0: never (store/deadline.h) */
};

/* Whether the key of such a change is a struct slot_set. */
static inline bool
change_names_slots(unsigned kind)
{
	return kind == CHANGE_FLUSH_SLOTS || kind == CHANGE_FLUSH_LATER;
}

#endif
