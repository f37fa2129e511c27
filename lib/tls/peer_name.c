#include "tls/peer_name.h"

#include <gnutls/x509.h>
#include <string.h>

bool
tls_peer_common_name(gnutls_session_t session, char *name, size_t size)
{
	unsigned count = 0;
	const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &count);
	gnutls_x509_crt_t certificate;
	bool named;

	if (!chain || !count || gnutls_x509_crt_init(&certificate) < 0)
		return false;
	named = gnutls_x509_crt_import(certificate, &chain[0], GNUTLS_X509_FMT_DER) == 0 &&
	    gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &size) == 0;
	gnutls_x509_crt_deinit(certificate);
	return named && strlen(name) == size;
}
