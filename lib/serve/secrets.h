/*
 * secrets.h - the passwords and keys with which clients log in.
 *
 * Threads: immutable once published. Workers read them under RCU, and a reload replaces them as a whole.
 * Memory: the publisher's.
 */
#ifndef SERVE_SECRETS_H
#define SERVE_SECRETS_H

#include "proto/login.h"
#include "seal/seal.h"
#include "serve/keyring.h"

enum { SECRETS_TEXT_SIZE = LOGIN_SECRETS_MAX * (LOGIN_PASSWORD_MAX + 1) };

struct serve_secrets {
	uint32_t key_count;
	struct seal_key tag_keys[LOGIN_SECRETS_MAX]; /* of signed native frames */
	struct keyring *keyring; /* of sealed ones. NULL: there are no keys, which a reload does not change */
	/* The lines of proto/login.h. Empty: the protocol asks for no password. */
	char resp[SECRETS_TEXT_SIZE], memcached[SECRETS_TEXT_SIZE];
};

#endif
