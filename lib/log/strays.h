/*
 * strays.h - the large values of a log whose pages are in another slot than their key.
 *
 * Purpose: a node with one writer renames a large value without copying it, so the pages keep the slot of the former
 *   name. With several writers, each page must be loaded into the shard of its head. A checkpoint may have a page
 *   before its head, so the log is read once before the load.
 * Threads: one. Memory: malloc, about 64 bytes for each such value; the struct is all zero at first. Pure.
 */
#ifndef LOG_STRAYS_H
#define LOG_STRAYS_H

#include "base/view.h"

struct log_strays {
	void *root; /* of tsearch(); NULL: there are none */
};

/* Notes the heads among a block's records. The last head of a value counts. Returns false if memory is short. */
bool log_strays_note(struct log_strays *strays, struct view records);
/* Gives the records of their pages the slots of their heads, in place. */
void log_strays_route(const struct log_strays *strays, struct view records);
void log_strays_free(struct log_strays *strays);

#endif
