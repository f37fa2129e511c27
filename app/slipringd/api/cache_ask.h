/*
 * cache_ask.h - operations of the control plane that do not fit a native frame; private to cache.c.
 *
 * Purpose: a native frame cannot carry a key of more than KEY_LEN_MAX bytes, which Redis clients may store. Operations
 *   on such keys, listings and whole values therefore travel as an ask of one request (proto/ask.h), like those of a
 *   connection. Workers and other nodes need no code of their own for that.
 * Threads: the cache's thread. Memory: an ask has copies of key and value, because it may outlive its operation.
 */
#ifndef SLIPRINGD_API_CACHE_ASK_H
#define SLIPRINGD_API_CACHE_ASK_H

#include "base/mail.h"
#include "proto/native/native.h"

/* Puts the request into an empty mail whose target is set. Its expiry is relative, as in a frame. False: no memory. */
bool cache_ask_compose(struct mail *mail, const struct request *request, const struct now *now);
/* Reads the result from a mail that has returned. The value is valid until cache_ask_release(). */
struct native_result cache_ask_result(const struct mail *mail, const struct now *now);
/* Frees the ask, and what holds its value: a pin on the item, or the control core's memory. */
void cache_ask_release(struct mail *mail);

#endif
