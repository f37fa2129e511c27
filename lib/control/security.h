/*
 * security.h - what secures the control plane over TCP, read and checked before anything starts.
 *
 * Threads: main thread at start and at the end; read-only between, but for tokens and certificates: security_reload() leaves
 *   new ones, and the server's thread takes them before it looks at a token, or has a new connection (security_tokens, tls_renew).
 * Memory: the files' texts and one or two lists of tokens, overwritten when given back; certificates for as long as a connection has them.
 */
#ifndef CONTROL_SECURITY_H
#define CONTROL_SECURITY_H

#include "control/tokens.h"

enum { SECURITY_FILES = 4 };

struct security {
	struct tokens *tokens;               /* the server's thread's */
	struct tokens *_Atomic tokens_next;  /* to be taken; NULL: none */
	char *cert, *key, *client_ca; /* PEM, or NULL; of the start */
	struct https_credentials *tls;  /* the server's thread's: of the last reload; NULL: there was none */
	struct https_credentials *_Atomic tls_next; /* to be taken; NULL: none */
};

/* Names of files; "" for none. cert and key come together; client_ca only with them. */
struct security_files {
	const char *tokens, *cert, *key, *client_ca;
};

/* NULL and *error when a file is missing, readable by others where secret, or not what it should be. */
struct security *security_load(const struct security_files *files, struct error *error) MUST_USE;
/* The same for a look before a start: keeps nothing, and no file's mistake hides another's. Returns errors filled. */
uint32_t security_check(const struct security_files *files, struct error errors[SECURITY_FILES]) MUST_USE;
/*
 * Reads the files again: tokens hold from the next request on, and certificate, key and authority from the next connection on, if there were any at the start. When a file is not what it should
 * be, *error says so and all that was read before stays. One call at a time, from any thread.
 */
enum status security_reload(struct security *security, const struct security_files *files, struct error *error) MUST_USE;
/* The list in force, until the next call. */
const struct tokens *security_tokens(struct security *security);
void security_free(struct security *security); /* NULL is nothing */

#endif
