#include "tls/key.h"

#include <gnutls/x509.h>
#include <stdint.h>
#include <string.h>

enum { SCALAR_MAX = 66 }; /* of P-521 */

static gnutls_datum_t
datum_of(const char *text)
{
	return (gnutls_datum_t){ (unsigned char *)(uintptr_t)text, (unsigned)strlen(text) };
}

/*
 * ECPrivateKey begins with its version 1 and an octet string, alone and inside PKCS #8. A wrong find does no harm,
 * because GnuTLS checks the key against the certificate when both are loaded.
 */
static bool
find_scalar(const gnutls_datum_t *der, gnutls_datum_t *scalar)
{
	static const unsigned char start[] = { 0x02, 0x01, 0x01, 0x04 };
	unsigned char *found = memmem(der->data, der->size, start, sizeof start);
	const size_t left = found ? der->size - (size_t)(found - der->data) - sizeof start : 0;

	if (left == 0 || found[sizeof start] > SCALAR_MAX || found[sizeof start] >= left)
		return false;
	*scalar = (gnutls_datum_t){ found + sizeof start + 1, found[sizeof start] };
	return true;
}

static bool
join(gnutls_x509_privkey_t key, const gnutls_datum_t *certificates, const gnutls_datum_t *scalar)
{
	gnutls_datum_t x = { NULL, 0 }, y = { NULL, 0 };
	gnutls_x509_crt_t certificate;
	gnutls_ecc_curve_t curve;
	bool good;

	if (gnutls_x509_crt_init(&certificate) < 0)
		return false;
	good = gnutls_x509_crt_import(certificate, certificates, GNUTLS_X509_FMT_PEM) >= 0 &&
	    gnutls_x509_crt_get_pk_algorithm(certificate, NULL) == GNUTLS_PK_ECDSA &&
	    gnutls_x509_crt_get_pk_ecc_raw(certificate, &curve, &x, &y) >= 0 &&
	    gnutls_x509_privkey_import_ecc_raw(key, curve, &x, &y, scalar) >= 0;
	gnutls_free(x.data);
	gnutls_free(y.data);
	gnutls_x509_crt_deinit(certificate);
	return good;
}

static bool
is_readable(const gnutls_datum_t *text)
{
	gnutls_x509_privkey_t key;
	bool good;

	if (gnutls_x509_privkey_init(&key) < 0)
		return false;
	good = gnutls_x509_privkey_import2(key, text, GNUTLS_X509_FMT_PEM, NULL, 0) >= 0;
	gnutls_x509_privkey_deinit(key);
	return good;
}

bool
tls_key_complete(const char *certificates, const char *key, char complete[TLS_KEY_TEXT_SIZE])
{
	const gnutls_datum_t chain = datum_of(certificates), text = datum_of(key);
	gnutls_datum_t der, scalar;
	gnutls_x509_privkey_t joined;
	size_t size = TLS_KEY_TEXT_SIZE;
	bool good = false;

	if (is_readable(&text) || (gnutls_pem_base64_decode2("PRIVATE KEY", &text, &der) < 0 &&
	    gnutls_pem_base64_decode2("EC PRIVATE KEY", &text, &der) < 0))
		return false;
	if (find_scalar(&der, &scalar) && gnutls_x509_privkey_init(&joined) >= 0) {
		good = join(joined, &chain, &scalar) &&
		    gnutls_x509_privkey_export(joined, GNUTLS_X509_FMT_PEM, complete, &size) >= 0;
		gnutls_x509_privkey_deinit(joined);
	}
	explicit_bzero(der.data, der.size);
	gnutls_free(der.data);
	return good;
}
