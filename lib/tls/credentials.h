/*
 * credentials.h - what a handshake needs: certificate, key, trusted authorities, cipher suites and the key of tickets.
 *
 * Purpose: checks the PEM texts once, with errors that name the setting and the file.
 * Threads: immutable once loaded. Any thread may hold and release them.
 * Memory: malloc. They are freed when the last holder releases them, so a reload leaves open sessions alone.
 */
#ifndef TLS_CREDENTIALS_H
#define TLS_CREDENTIALS_H

#include <gnutls/gnutls.h>
#include <stdint.h>

#include "base/status.h"

enum { TLS_SECRET_LEN = 32 };

struct tls_pem {
	const char *setting, *path; /* for errors */
	char *text;                 /* NULL: not configured */
};

enum tls_versions { TLS_VERSIONS_ALL = 0, TLS_ONLY_1_2, TLS_ONLY_1_3 };

struct tls_sources {
	enum tls_versions versions;
	struct tls_pem cert, key;
	struct tls_pem client_ca; /* if there is one, each client needs a certificate of it */
	/* Nodes with the same secret and the same client_ca accept each other's tickets. */
	uint8_t secret[TLS_SECRET_LEN];
};

/* When all certificates of a chain are valid, in seconds since 1970. */
struct tls_validity {
	int64_t from_s, until_s;
	bool forbids_signing; /* by the key usage of the first one, although every handshake is signed */
};

struct tls_credentials;

/* The caller is their first holder. An expired certificate is not an error here. */
struct tls_credentials *tls_credentials_load(const struct tls_sources *sources, struct error *error) MUST_USE;
struct tls_credentials *tls_credentials_hold(struct tls_credentials *credentials);
/* Does nothing for NULL. */
void tls_credentials_release(struct tls_credentials *credentials);

struct tls_validity tls_credentials_validity(const struct tls_credentials *credentials);
bool tls_credentials_verify_clients(const struct tls_credentials *credentials);
/* Configures a new session, which must not outlive them. Returns GnuTLS' result. */
int tls_credentials_apply(const struct tls_credentials *credentials, gnutls_session_t session);

#endif
