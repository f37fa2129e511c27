/* TLS by GnuTLS through libmicrohttpd: what is checked before the start, and the client's name. */
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "control/server.h"
#include "tls/peer_name.h"

static gnutls_datum_t
datum(const char *text)
{
	return (gnutls_datum_t){ (unsigned char *)(uintptr_t)text, (unsigned)strlen(text) };
}

static enum status
load(gnutls_certificate_credentials_t credentials, const struct security *security, struct error *error)
{
	gnutls_datum_t cert = datum(security->cert), key = datum(security->key), ca;
	int result = gnutls_certificate_set_x509_key_mem(credentials, &cert, &key, GNUTLS_X509_FMT_PEM);

	if (result < 0)
		return error_set(error, STATUS_INVALID, "control.tls_cert and control.tls_key: %s", gnutls_strerror(result));
	if (!security->client_ca)
		return STATUS_OK;
	ca = datum(security->client_ca);
	result = gnutls_certificate_set_x509_trust_mem(credentials, &ca, GNUTLS_X509_FMT_PEM);
	if (result <= 0)
		return error_set(error, STATUS_INVALID, "control.tls_client_ca: %s",
		    result < 0 ? gnutls_strerror(result) : "no certificate in it");
	return STATUS_OK;
}

struct https_credentials {
	gnutls_certificate_credentials_t credentials;
	uint32_t users; /* connections that have them */
};

void
tls_free(struct https_credentials *tls)
{
	if (!tls)
		return;
	gnutls_certificate_free_credentials(tls->credentials);
	free(tls);
}

struct https_credentials *
tls_load(const struct security *security, struct error *error)
{
	struct https_credentials *tls = calloc(1, sizeof *tls);

	if (!tls || gnutls_certificate_allocate_credentials(&tls->credentials) < 0) {
		error_set(error, STATUS_NO_MEMORY, "no memory for TLS");
		free(tls);
		return NULL;
	}
	if (load(tls->credentials, security, error) == STATUS_OK)
		return tls;
	tls_free(tls);
	return NULL;
}

enum status
tls_check(const struct security *security, struct error *error)
{
	struct https_credentials *tls = tls_load(security, error);

	tls_free(tls);
	return tls ? STATUS_OK : error->status;
}

/* libmicrohttpd gives each connection what it was started with, and has no call to change that; but the handshake has not begun yet. */
struct https_credentials *
tls_renew(struct security *security, struct MHD_Connection *connection)
{
	struct https_credentials *next = atomic_exchange(&security->tls_next, NULL);
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);

	if (next) {
		if (security->tls && security->tls->users == 0)
			tls_free(security->tls); /* else with its last connection */
		security->tls = next;
	}
	if (!security->tls || !info || !info->tls_session ||
	    gnutls_credentials_set(info->tls_session, GNUTLS_CRD_CERTIFICATE, security->tls->credentials) < 0)
		return NULL;
	security->tls->users++;
	return security->tls;
}

void
tls_leave(const struct security *security, struct https_credentials *tls)
{
	if (tls && --tls->users == 0 && tls != security->tls)
		tls_free(tls);
}

/* Signed by the authority, in its time, and meant for clients. */
static bool
is_verified(gnutls_session_t session)
{
	char purpose[] = GNUTLS_KP_TLS_WWW_CLIENT;
	gnutls_typed_vdata_st wanted = { GNUTLS_DT_KEY_PURPOSE_OID, (unsigned char *)purpose, 0 };
	unsigned flaws = 1;

	return gnutls_certificate_verify_peers(session, &wanted, 1, &flaws) == GNUTLS_E_SUCCESS && flaws == 0;
}

bool
tls_peer_name(struct MHD_Connection *connection, char *name, size_t size)
{
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);

	return info && is_verified(info->tls_session) && tls_peer_common_name(info->tls_session, name, size);
}
