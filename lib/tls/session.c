#include "tls/session.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "tls/peer_name.h"

enum {
	TYPE_FIRST = 20, /* change_cipher_spec */
	TYPE_ALERT = 21,
	TYPE_LAST = 23,  /* application_data */
	VERSION_MAJOR = 3,
	PEER_NAME_SIZE = 129,
	/*
	 * Of a client's handshake, and later of consecutive records without plaintext. GnuTLS collects a message of
	 * up to 16 MiB before it applies its own limit.
	 */
	OVERHEAD_MAX = 64 << 10,
};

struct tls_session {
	gnutls_session_t gnutls;
	struct tls_credentials *credentials;
	enum tls_status status;
	int failure;       /* GnuTLS' error */
	int alert;         /* the client's, if that is the error */
	unsigned flaws;    /* of the client's certificate: gnutls_certificate_status_t */
	uint32_t overhead; /* bytes that count against OVERHEAD_MAX */
	bool has_rest;     /* GnuTLS has plaintext of the last record, for which there was no room */
	struct view input; /* what GnuTLS may read during a call */
	struct blocks *blocks;
	struct outq *out;  /* NULL: GnuTLS writes to `flight` */
	uint8_t *flight;
	uint32_t flight_len;
	char peer_name[PEER_NAME_SIZE]; /* empty: none */
};

uint32_t
tls_record_len(struct view bytes)
{
	uint32_t len;

	if (bytes.len > 0 && (bytes.data[0] < TYPE_FIRST || bytes.data[0] > TYPE_LAST))
		return 0;
	if (bytes.len < TLS_HEADER_LEN)
		return TLS_HEADER_LEN;
	len = TLS_HEADER_LEN + load_be16(bytes.data + 3);
	return bytes.data[1] == VERSION_MAJOR && len <= TLS_RECORD_MAX ? len : 0;
}

/* --- GnuTLS' callbacks -------------------------------------------------------------------------- */

static ssize_t
pull(gnutls_transport_ptr_t context, void *to, size_t max)
{
	struct tls_session *session = context;
	uint32_t len = max < session->input.len ? (uint32_t)max : session->input.len;

	if (len == 0) {
		gnutls_transport_set_errno(session->gnutls, EAGAIN);
		return -1;
	}
	memcpy(to, session->input.data, len);
	session->input = view_after(session->input, len);
	return len;
}

static bool
add_to_flight(struct tls_session *session, const void *data, uint32_t len)
{
	uint8_t *flight = realloc(session->flight, session->flight_len + len);

	if (!flight)
		return false;
	memcpy(flight + session->flight_len, data, len);
	session->flight = flight;
	session->flight_len += len;
	return true;
}

static ssize_t
push(gnutls_transport_ptr_t context, const void *data, size_t size)
{
	struct tls_session *session = context;
	uint32_t len = (uint32_t)size;

	if (session->out ? outq_put(session->blocks, session->out, data, len) : add_to_flight(session, data, len))
		return len;
	gnutls_transport_set_errno(session->gnutls, ENOMEM);
	return -1;
}

/* The certificate must be signed by a trusted authority, valid now, and meant for clients. */
static int
verify_client(gnutls_session_t gnutls)
{
	struct tls_session *session = gnutls_transport_get_ptr(gnutls);
	char purpose[] = GNUTLS_KP_TLS_WWW_CLIENT;
	gnutls_typed_vdata_st wanted = { GNUTLS_DT_KEY_PURPOSE_OID, (unsigned char *)purpose, 0 };
	int result = gnutls_certificate_verify_peers(gnutls, &wanted, 1, &session->flaws);

	return result < 0 ? result : session->flaws != 0 ? GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR : 0;
}

/* --- life and failure --------------------------------------------------------------------------- */

struct tls_session *
tls_session_create(struct tls_credentials *credentials)
{
	struct tls_session *session = calloc(1, sizeof *session);

	if (!session) {
		tls_credentials_release(credentials);
		return NULL;
	}
	session->credentials = credentials;
	if (gnutls_init(&session->gnutls, GNUTLS_SERVER | GNUTLS_NONBLOCK) < 0)
		session->gnutls = NULL; /* it has freed what it points to */
	if (!session->gnutls || tls_credentials_apply(credentials, session->gnutls) < 0) {
		tls_session_destroy(session);
		return NULL;
	}
	gnutls_transport_set_ptr(session->gnutls, session);
	gnutls_transport_set_pull_function(session->gnutls, pull);
	gnutls_transport_set_push_function(session->gnutls, push);
	gnutls_handshake_set_timeout(session->gnutls, 0); /* the filter has the time limit */
	if (tls_credentials_verify_clients(credentials))
		gnutls_session_set_verify_function(session->gnutls, verify_client);
	return session;
}

void
tls_session_destroy(struct tls_session *session)
{
	if (!session)
		return;
	if (session->gnutls)
		gnutls_deinit(session->gnutls);
	tls_credentials_release(session->credentials);
	free(session->flight);
	free(session);
}

enum tls_status
tls_session_status(const struct tls_session *session)
{
	return session->status;
}

bool
tls_session_is_resumed(const struct tls_session *session)
{
	return gnutls_session_is_resumed(session->gnutls) != 0;
}

static const struct flaw {
	unsigned status;
	gnutls_alert_description_t alert;
	const char *text;
} flaws[] = {
	{ GNUTLS_CERT_SIGNER_NOT_FOUND, GNUTLS_A_UNKNOWN_CA, "is not signed by an authority in tls.client_ca" },
	{ GNUTLS_CERT_EXPIRED, GNUTLS_A_CERTIFICATE_EXPIRED, "has expired, or that of its authority" },
	{ GNUTLS_CERT_NOT_ACTIVATED, GNUTLS_A_CERTIFICATE_EXPIRED, "is not valid yet; are the clocks right?" },
	{ GNUTLS_CERT_PURPOSE_MISMATCH, GNUTLS_A_UNSUPPORTED_CERTIFICATE, "lacks the extended key usage clientAuth" },
	{ GNUTLS_CERT_INSECURE_ALGORITHM, GNUTLS_A_BAD_CERTIFICATE, "has a weak key or signature" },
	{ ~0u, GNUTLS_A_BAD_CERTIFICATE, "is invalid" },
};

/* Returns NULL if the client's certificate is not the cause. */
static const struct flaw *
flaw_of(const struct tls_session *session)
{
	for (size_t i = 0; i < sizeof flaws / sizeof *flaws; i++)
		if (session->flaws & flaws[i].status)
			return &flaws[i];
	return NULL;
}

static void
fail(struct tls_session *session, int failure)
{
	const struct flaw *flaw = flaw_of(session);
	int level, alert = flaw ? (int)flaw->alert : gnutls_error_to_alert(failure, &level);

	session->status = TLS_FAILED;
	session->failure = failure;
	session->alert = (int)gnutls_alert_get(session->gnutls);
	if (failure != GNUTLS_E_FATAL_ALERT_RECEIVED && alert >= 0)
		gnutls_alert_send(session->gnutls, GNUTLS_AL_FATAL, (gnutls_alert_description_t)alert);
}

static const char *
failure_text(int failure)
{
	switch (failure) {
	case GNUTLS_E_NO_CERTIFICATE_FOUND:
	case GNUTLS_E_CERTIFICATE_REQUIRED:
		return "the client has sent no certificate, and tls.client_ca requires one";
	case GNUTLS_E_UNSUPPORTED_VERSION_PACKET:
		return "the client supports neither TLS 1.2 nor TLS 1.3";
	case GNUTLS_E_NO_CIPHER_SUITES:
		return "the client has no cipher suite with ECDHE and AES-GCM or ChaCha20 that suits tls.cert";
	case GNUTLS_E_HANDSHAKE_TOO_LARGE:
		return "the client has sent more than 64 KiB of handshake messages";
	case GNUTLS_E_RECEIVED_DISALLOWED_NAME: /* that check cannot be turned off or overridden */
		return "the client has asked for a server name with an underscore or another character that GnuTLS "
		    "refuses; give this node a name of letters, digits, dots and hyphens, such as redis-cache";
	case GNUTLS_E_REHANDSHAKE:
		return "the client has asked for a renegotiation, which is not supported";
	default:
		return gnutls_strerror(failure);
	}
}

void
tls_session_cause(const struct tls_session *session, char text[TLS_CAUSE_SIZE])
{
	const struct flaw *flaw = flaw_of(session);
	const char *alert = gnutls_alert_get_name((gnutls_alert_description_t)session->alert);

	if (flaw)
		snprintf(text, TLS_CAUSE_SIZE, "the client's certificate %s", flaw->text);
	else if (session->failure == GNUTLS_E_FATAL_ALERT_RECEIVED)
		snprintf(text, TLS_CAUSE_SIZE, "the client has sent the alert \"%s\"", alert ? alert : "unknown");
	else
		snprintf(text, TLS_CAUSE_SIZE, "%s", failure_text(session->failure));
}

/* --- the handshake ------------------------------------------------------------------------------ */

/* OpenSSL rejects a certificate with an alert in clear text, where TLS 1.3 expects an encrypted one. */
static void
note_clear_alert(struct tls_session *session, struct view read)
{
	static const uint8_t start[] = { TYPE_ALERT, VERSION_MAJOR, 3, 0, 2, GNUTLS_AL_FATAL };

	if (read.len <= sizeof start || memcmp(read.data + read.len - 1 - sizeof start, start, sizeof start) != 0)
		return;
	session->failure = GNUTLS_E_FATAL_ALERT_RECEIVED;
	session->alert = read.data[read.len - 1];
}

uint32_t
tls_session_shake(struct tls_session *session, struct view records)
{
	uint32_t left;
	int result;

	CHECK(session->status == TLS_SHAKING);
	session->input = records;
	session->flight_len = 0;
	do { /* GnuTLS also asks for another call after a record that it skips */
		left = session->input.len;
		result = gnutls_handshake(session->gnutls);
	} while (result == GNUTLS_E_AGAIN && session->input.len > 0 && session->input.len < left);
	/* A ticket contains the client's certificate, which may have expired since. */
	if (result == 0 && tls_credentials_verify_clients(session->credentials) && tls_session_is_resumed(session))
		result = verify_client(session->gnutls);
	if (result == 0 && tls_credentials_verify_clients(session->credentials) &&
	    !tls_peer_common_name(session->gnutls, session->peer_name, sizeof session->peer_name))
		session->peer_name[0] = 0;
	session->overhead = result == 0 ? 0 : session->overhead + records.len;
	if (result == 0)
		session->status = TLS_OPEN;
	else if (session->overhead > OVERHEAD_MAX)
		fail(session, GNUTLS_E_HANDSHAKE_TOO_LARGE);
	else if (result != GNUTLS_E_AGAIN)
		fail(session, result);
	else if (session->input.len > 0)
		fail(session, GNUTLS_E_UNEXPECTED_PACKET); /* it would be offered the same bytes for ever */
	records.len -= session->input.len;
	if (result == GNUTLS_E_DECRYPTION_FAILED)
		note_clear_alert(session, records);
	return records.len;
}

const char *
tls_session_peer_name(const struct tls_session *session)
{
	return session->peer_name[0] ? session->peer_name : NULL;
}

struct view
tls_session_flight(const struct tls_session *session)
{
	return view_of(session->flight, session->flight_len);
}

/* --- records ------------------------------------------------------------------------------------ */

void
tls_session_attach(struct tls_session *session, struct blocks *blocks, struct outq *out)
{
	free(session->flight);
	session->flight = NULL;
	session->flight_len = 0;
	session->blocks = blocks;
	session->out = out;
}

bool
tls_session_can_read(const struct tls_session *session, struct view input)
{
	return session->status == TLS_OPEN && (session->has_rest || tls_record_len(input) <= input.len);
}

/* Java ends TLS 1.3 with this alert, before its close_notify. */
static bool
is_cancelled(const struct tls_session *session, ssize_t result)
{
	return (result == GNUTLS_E_WARNING_ALERT_RECEIVED || result == GNUTLS_E_FATAL_ALERT_RECEIVED) &&
	    gnutls_alert_get(session->gnutls) == GNUTLS_A_USER_CANCELED;
}

uint32_t
tls_session_read(struct tls_session *session, struct view *input, uint8_t *to, uint32_t max)
{
	const bool has_rest = session->has_rest;
	const uint32_t len = has_rest ? 0 : tls_record_len(*input);
	ssize_t result;

	CHECK(session->status == TLS_OPEN && max > 0 && len <= input->len);
	if (len == 0 && !has_rest) {
		fail(session, GNUTLS_E_UNEXPECTED_PACKET);
		return 0;
	}
	session->input = view_of(input->data, len);
	result = gnutls_record_recv(session->gnutls, to, max);
	*input = view_after(*input, len);
	session->has_rest = result == (ssize_t)max && gnutls_record_check_pending(session->gnutls) > 0;
	session->overhead = result > 0 ? 0 : session->overhead + len;
	if (result == 0 || is_cancelled(session, result))
		session->status = TLS_NOTIFIED;
	else if (session->overhead > OVERHEAD_MAX)
		fail(session, GNUTLS_E_HANDSHAKE_TOO_LARGE);
	else if (result < 0 && result != GNUTLS_E_AGAIN) /* that follows an empty record or a KeyUpdate */
		fail(session, (int)result);
	else if (session->input.len > 0 || (has_rest && result < 0))
		fail(session, GNUTLS_E_UNEXPECTED_PACKET); /* it has not read what it was given */
	return result > 0 ? (uint32_t)result : 0;
}

uint32_t
tls_session_write(struct tls_session *session, struct view plaintext)
{
	ssize_t sent = gnutls_record_send(session->gnutls, plaintext.data, plaintext.len);

	return sent > 0 ? (uint32_t)sent : 0;
}

void
tls_session_close(struct tls_session *session)
{
	gnutls_bye(session->gnutls, GNUTLS_SHUT_WR);
}
