/*
 * sha1.h - SHA-1, by which Redis clients name scripts and cluster nodes. It protects nothing (leaf: Nettle).
 *
 * Threads: any. Memory: the caller's. The client library does not link it.
 */
#ifndef SEAL_SHA1_H
#define SEAL_SHA1_H

#include "base/view.h"

enum { SEAL_SHA1_LEN = 20 };

void seal_sha1(struct view bytes, uint8_t digest[SEAL_SHA1_LEN]);

#endif
