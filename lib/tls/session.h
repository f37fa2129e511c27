/*
 * session.h - the server's side of one TLS connection, without any I/O.
 *
 * Purpose: the handshake and the records, by GnuTLS. There is no renegotiation, and no early data, which could replay
 *   a command.
 * How: GnuTLS is given whole records only. So an incomplete one stays with the transport, which limits its memory and
 *   its time.
 * Threads: one at a time: a handshake thread until the session is open, and then the connection's worker.
 * Memory: malloc, about 12 KB while it is open.
 */
#ifndef TLS_SESSION_H
#define TLS_SESSION_H

#include "base/outq.h"
#include "tls/credentials.h"

enum {
	TLS_PLAINTEXT_MAX = 16384, /* of one record */
	TLS_HEADER_LEN = 5,
	TLS_RECORD_MAX = TLS_HEADER_LEN + TLS_PLAINTEXT_MAX + 2048, /* RFC 5246 6.2.3 */
	TLS_CAUSE_SIZE = 200,
};

enum tls_status {
	TLS_SHAKING,
	TLS_OPEN,
	TLS_NOTIFIED, /* the client has sent close_notify or user_canceled. Records can still be written */
	TLS_FAILED,   /* an alert has been written, if that was possible */
};

/* The length of the record that `bytes` begin with; TLS_HEADER_LEN while its header is incomplete; 0: it is none. */
uint32_t tls_record_len(struct view bytes);

struct tls_session;

/* Takes over one hold of the credentials, also if it fails. NULL: no memory. */
struct tls_session *tls_session_create(struct tls_credentials *credentials) MUST_USE;
/* Does nothing for NULL. */
void tls_session_destroy(struct tls_session *session);
enum tls_status tls_session_status(const struct tls_session *session);
bool tls_session_is_resumed(const struct tls_session *session);
/* Once it is open: the common name of the client's verified certificate, or NULL. */
const char *tls_session_peer_name(const struct tls_session *session);
/* After TLS_FAILED: what went wrong, for the log. */
void tls_session_cause(const struct tls_session *session, char text[TLS_CAUSE_SIZE]);

/* Continues the handshake with whole records. Returns how many bytes it has read; the rest follows the handshake. */
uint32_t tls_session_shake(struct tls_session *session, struct view records);
/* What the last call has answered. It is valid until the next one, or tls_session_attach(). */
struct view tls_session_flight(const struct tls_session *session);

/* After the handshake: records are appended to this queue. */
void tls_session_attach(struct tls_session *session, struct blocks *blocks, struct outq *out);
/* Whether tls_session_read() would get anywhere with this input. */
bool tls_session_can_read(const struct tls_session *session, struct view input);
/* Reads at most one record, and moves *input past it. Returns the bytes stored at `to`, which may be 0. */
uint32_t tls_session_read(struct tls_session *session, struct view *input, uint8_t *to, uint32_t max);
/* Writes one record. Returns how much of the plaintext it took; 0: no memory, and the session is unusable. */
uint32_t tls_session_write(struct tls_session *session, struct view plaintext);
/* Writes close_notify. */
void tls_session_close(struct tls_session *session);

#endif
