/*
 * keyfile.h - reads a key that both sides share.
 *
 * Purpose: 64 hex digits in a secret file (control/secret_file.h); white space
 *   around them is skipped. A key that others can read is no secret, and refused.
 * Threads: main thread at start. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_KEYFILE_H
#define SLIPRINGD_CONFIG_KEYFILE_H

#include <stdint.h>

#include "base/status.h"

enum { KEYFILE_KEY_LEN = 32 };

/* name: of the configuration key that gave the path, for errors. */
enum status keyfile_read(const char *name, const char *path, uint8_t key[KEYFILE_KEY_LEN], struct error *error) MUST_USE;
/* The same for a file with up to `max` keys, each on a line of its own. */
enum status keyfile_read_some(const char *name, const char *path, uint8_t (*keys)[KEYFILE_KEY_LEN], uint32_t max,
    uint32_t *count, struct error *error) MUST_USE;

#endif
