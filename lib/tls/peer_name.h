/*
 * peer_name.h - the name in a client's certificate.
 */
#ifndef TLS_PEER_NAME_H
#define TLS_PEER_NAME_H

#include <gnutls/gnutls.h>
#include <stdbool.h>

/* The first common name. The caller verifies the certificate. False: there is none, it is too long, or it has a NUL. */
bool tls_peer_common_name(gnutls_session_t session, char *name, size_t size);

#endif
