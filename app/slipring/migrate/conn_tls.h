/*
 * conn_tls.h - the client's side of TLS, on a socket that does not block.
 *
 * Threads: one. Memory: malloc.
 */
#ifndef SLIPRING_MIGRATE_CONN_TLS_H
#define SLIPRING_MIGRATE_CONN_TLS_H

#include <sys/types.h>

#include "slipring/migrate/conn.h"

/* These two fail the connection. */
bool conn_tls_open(struct conn *conn, const struct address *address, const char *host);
/* Sets *events to what the socket must be ready for before the next call, or to 0 if the server is verified. */
bool conn_tls_shake(struct conn *conn, const struct address *address, const char *host, short *events);
void conn_tls_close(struct conn_tls *tls);

/* Like recv() and send(). A send that must wait is repeated with the same bytes. */
ssize_t conn_tls_receive(struct conn_tls *tls, uint8_t *bytes, size_t len);
ssize_t conn_tls_send(struct conn_tls *tls, const uint8_t *bytes, size_t len);

#endif
