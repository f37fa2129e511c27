/*
 * script_text.h - recognizes the scripts that run although resp.scripts is off.
 *
 * Purpose: locks and rate limiters keep working, and yet no client's code runs. What runs is a text of script.def that
 *   does the same.
 * Threads: any. Memory: none. Pure.
 */
#ifndef PROTO_RESP_SCRIPT_TEXT_H
#define PROTO_RESP_SCRIPT_TEXT_H

#include "base/view.h"

enum { SCRIPT_OWN_SIZE = 512 };

/* Writes the node's own text for a client's script, and returns its length. Returns 0 for an unknown script. */
uint32_t script_own_text(struct view text, char own[SCRIPT_OWN_SIZE]);

#endif
