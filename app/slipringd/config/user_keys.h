/*
 * user_keys.h - reads native.user_keys_file.
 *
 * Format: each line is "USER KEY" with a key of 64 hex digits, a comment behind '#', or blank. A user may have several
 *   keys. The file is a secret (control/secret_file.h) of at most 1 MiB.
 * Threads: the main thread.
 */
#ifndef SLIPRINGD_CONFIG_USER_KEYS_H
#define SLIPRINGD_CONFIG_USER_KEYS_H

#include "base/status.h"
#include "serve/keyring.h"

/* Returns a keyring with the file's keys and `shared_count` shared ones, or NULL. An empty path is no file. */
struct keyring *user_keys_read(const char *path, const uint8_t *shared, uint32_t shared_count,
    struct error *error) MUST_USE;

#endif
