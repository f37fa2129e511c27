/*
 * secret_file.h - reads the files that secure a node.
 *
 * Purpose: passwords, tokens, keys and certificates into memory, with one wording of what may
 *   be wrong with them; a secret may be read by its owner and by a group of this process, and
 *   written by its owner only. The text is UTF-8 with LF, however the file was saved (base/textfile.h).
 * Threads: main thread at start. Memory: the caller gives the text back.
 * Bounds: SECRET_FILE_MAX bytes, or more for a users file, certificates and their keys; no NUL among them.
 */
#ifndef CONTROL_SECRET_FILE_H
#define CONTROL_SECRET_FILE_H

#include <stdbool.h>

#include "base/status.h"

enum { SECRET_FILE_MAX = 64 * 1024, SECRET_FILE_USERS_MAX = 1 << 20, SECRET_FILE_PEM_MAX = 4 << 20 };

/* The file's text, NUL-ended, or NULL and *error, which names `key`. secret: others may not read it. */
char *secret_file_read(const char *key, const char *path, bool secret, struct error *error) MUST_USE;
/* The same for a users file. Its hashes have no salt, so they are secret too. */
char *secret_file_read_users(const char *key, const char *path, struct error *error) MUST_USE;
/* The same for PEM files. These name a binary format as such, and complete a key (tls/key.h) if there are certificates. */
char *secret_file_read_certificates(const char *key, const char *path, struct error *error) MUST_USE;
char *secret_file_read_key(const char *key, const char *path, const char *certificates, struct error *error) MUST_USE;
/* Overwrites and frees; NULL is nothing. */
void secret_file_free(char *text);

#endif
