/*
 * change_kind.h - the kinds of change that a leader sends to its replicas (proto/peer/change.h).
 *
 * The numbers are part of the wire format and never change.
 */
#ifndef BASE_CHANGE_KIND_H
#define BASE_CHANGE_KIND_H

#include <stdbool.h>

enum change_kind {
	CHANGE_NOTHING = 0, /* never sent: a write that replicas do not need */
	CHANGE_SET = 1,     /* the key has this value */
	CHANGE_DELETE = 2,  /* the key was deleted */
	/* 3 is reserved: no release sends it, but some would read it as a flush. */
	CHANGE_FLUSH_SLOTS = 4, /* flushes lower versions in the struct slot_set that the key holds */
	/* No key. The outcome of a numbered write (base/outcome.h); the write's change, if any, is the next record. */
	CHANGE_OUTCOME = 5,
	/* For anti-entropy; changes nothing. The version is a digest of the value, or 0 if the key is missing. */
	CHANGE_COMPARE = 6,
	CHANGE_CAS = 7,     /* no key: the version is the CAS value that a client gave the item of the next record */
	CHANGE_FLUSH_LATER = 8, /* the slots of the key are to be flushed at the expiry; 0: never (store/deadline.h) */
	CHANGE_NUMBERS = 9,     /* no change, and skipped like an unknown kind (proto/peer/write_numbers.h) */
	CHANGE_REPLY = 10,      /* no key: the value is the reply that belongs to the next record, an outcome */
	CHANGE_PATCH = 32,      /* a SET whose value is a patch (base/patch.h) of the key's previous one */
};

/* Whether it gives a key a value. */
static inline bool
change_is_store(unsigned kind)
{
	return kind == CHANGE_SET || kind == CHANGE_PATCH;
}

/* Whether it gives a key a value, or removes it. */
static inline bool
change_is_write(unsigned kind)
{
	return change_is_store(kind) || kind == CHANGE_DELETE;
}

/* The key of a flush, immediate or delayed, is a struct slot_set. */
static inline bool
change_is_flush(unsigned kind)
{
	return kind == CHANGE_FLUSH_SLOTS || kind == CHANGE_FLUSH_LATER;
}

#endif
