/*
 * key.h - completes a private key that GnuTLS cannot read as it is.
 *
 * Purpose: the public point of an EC key is optional (RFC 5915), and Java's keytool leaves it out. GnuTLS 3.7 requires
 *   it. The certificate has the same point.
 * Threads: any.
 */
#ifndef TLS_KEY_H
#define TLS_KEY_H

#include <stdbool.h>

enum { TLS_KEY_TEXT_SIZE = 1024 };

/* Both texts are PEM. True if the key is such a one; `complete` then has it with the point of the first certificate. */
bool tls_key_complete(const char *certificates, const char *key, char complete[TLS_KEY_TEXT_SIZE]);

#endif
