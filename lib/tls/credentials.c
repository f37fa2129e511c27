#include "tls/credentials.h"

#include <gnutls/crypto.h>
#include <gnutls/x509.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
	TICKET_KEY_LEN = 64,
	NAMED_AUTHORITIES_MAX = 100, /* their names go into one message, and Java accepts none over 32 KiB */
};

/* Only suites with forward secrecy and authenticated encryption. Finite-field groups are too slow. */
#define PRIORITIES "NORMAL:%SERVER_PRECEDENCE:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2" \
    ":-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:-KX-ALL:+ECDHE-ECDSA:+ECDHE-RSA" \
    ":-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1:+GROUP-SECP521R1:-SIGN-RSA-SHA1:-SIGN-ECDSA-SHA1"

struct tls_credentials {
	_Atomic uint32_t holders;
	gnutls_certificate_credentials_t certificates;
	gnutls_priority_t priorities;
	struct tls_validity validity;
	bool verifies_clients, names_authorities;
	uint8_t ticket_key[TICKET_KEY_LEN];
};

static gnutls_datum_t
datum_of(const struct tls_pem *pem)
{
	return (gnutls_datum_t){ (unsigned char *)pem->text, (unsigned)strlen(pem->text) };
}

static enum status
refuse(const struct tls_pem *pem, const char *why, struct error *error)
{
	return error_set(error, STATUS_INVALID, "%s %s: %s", pem->setting, pem->path, why);
}

static enum status
refuse_certificates(const struct tls_pem *pem, int result, struct error *error)
{
	if (!strstr(pem->text, "-----BEGIN CERTIFICATE-----"))
		return refuse(pem, "it has no certificate in PEM format (-----BEGIN CERTIFICATE-----)", error);
	return error_set(error, STATUS_INVALID, "%s %s: a certificate is damaged or incomplete (%s)", pem->setting,
	    pem->path, gnutls_strerror(result));
}

static enum status
check_chain(const struct tls_pem *pem, struct error *error)
{
	const gnutls_datum_t text = datum_of(pem);
	gnutls_x509_crt_t *chain;
	unsigned count;
	int result = gnutls_x509_crt_list_import2(&chain, &count, &text, GNUTLS_X509_FMT_PEM, 0);

	if (result < 0)
		return refuse_certificates(pem, result, error);
	for (unsigned i = 0; i < count; i++)
		gnutls_x509_crt_deinit(chain[i]);
	gnutls_free(chain);
	return STATUS_OK;
}

/* Of the chain as it is sent: GnuTLS has dropped certificates of the file that do not belong to it. */
static bool
read_validity(struct tls_credentials *credentials)
{
	struct tls_validity *validity = &credentials->validity;
	gnutls_x509_crt_t *chain;
	unsigned count, usage;
	bool good = true;

	if (gnutls_certificate_get_x509_crt(credentials->certificates, 0, &chain, &count) < 0)
		return false;
	*validity = (struct tls_validity){ .until_s = INT64_MAX,
		.forbids_signing = gnutls_x509_crt_get_key_usage(chain[0], &usage, NULL) >= 0 &&
		    !(usage & GNUTLS_KEY_DIGITAL_SIGNATURE) };
	for (unsigned i = 0; i < count; i++) {
		int64_t from_s = gnutls_x509_crt_get_activation_time(chain[i]);
		int64_t until_s = gnutls_x509_crt_get_expiration_time(chain[i]);

		good &= from_s != -1 && until_s != -1;
		validity->from_s = from_s > validity->from_s ? from_s : validity->from_s;
		validity->until_s = until_s < validity->until_s ? until_s : validity->until_s;
		gnutls_x509_crt_deinit(chain[i]);
	}
	gnutls_free(chain);
	return good;
}

static enum status
load_key(struct tls_credentials *credentials, const struct tls_sources *sources, struct error *error)
{
	const gnutls_datum_t cert = datum_of(&sources->cert), key = datum_of(&sources->key);
	const struct tls_pem *pem = &sources->key;
	int result = gnutls_certificate_set_x509_key_mem(credentials->certificates, &cert, &key, GNUTLS_X509_FMT_PEM);

	if (result >= 0)
		return STATUS_OK;
	if (result == GNUTLS_E_CERTIFICATE_KEY_MISMATCH)
		return error_set(error, STATUS_INVALID, "%s %s: this is not the key of the first certificate in %s %s",
		    pem->setting, pem->path, sources->cert.setting, sources->cert.path);
	if (!strstr(pem->text, "PRIVATE KEY-----"))
		return refuse(pem, "it has no private key in PEM format (-----BEGIN PRIVATE KEY-----)", error);
	if (strstr(pem->text, "BEGIN ENCRYPTED") || strstr(pem->text, ",ENCRYPTED"))
		return refuse(pem, "the key has a passphrase; remove it with `openssl pkey -in OLD -out NEW`", error);
	return error_set(error, STATUS_INVALID, "%s %s: the key is damaged or of an unsupported kind (%s)",
	    pem->setting, pem->path, gnutls_strerror(result));
}

static enum status
load_authorities(struct tls_credentials *credentials, const struct tls_pem *pem, struct error *error)
{
	const gnutls_datum_t text = datum_of(pem);
	int result = gnutls_certificate_set_x509_trust_mem(credentials->certificates, &text, GNUTLS_X509_FMT_PEM);

	credentials->verifies_clients = true;
	credentials->names_authorities = result <= NAMED_AUTHORITIES_MAX;
	return result > 0 ? STATUS_OK : refuse_certificates(pem, result, error);
}

/* A ticket stands for a verified client, so it must not outlive the authorities that verified it. */
static bool
derive_ticket_key(struct tls_credentials *credentials, const struct tls_sources *sources)
{
	static const char purpose[] = "slipring tls tickets v1";
	const char *authorities = sources->client_ca.text ? sources->client_ca.text : "";
	gnutls_hmac_hd_t hmac;
	bool good;

	if (gnutls_hmac_init(&hmac, GNUTLS_MAC_SHA512, sources->secret, sizeof sources->secret) < 0)
		return false;
	good = gnutls_hmac(hmac, purpose, sizeof purpose) == 0 &&
	    gnutls_hmac(hmac, authorities, strlen(authorities) + 1) == 0;
	gnutls_hmac_deinit(hmac, credentials->ticket_key);
	return good;
}

static enum status
load(struct tls_credentials *credentials, const struct tls_sources *sources, struct error *error)
{
	static const char *const without[] =
		{ [TLS_VERSIONS_ALL] = "", [TLS_ONLY_1_2] = ":-VERS-TLS1.3", [TLS_ONLY_1_3] = ":-VERS-TLS1.2" };
	char priorities[sizeof PRIORITIES + 64];

	if (gnutls_certificate_allocate_credentials(&credentials->certificates) < 0 ||
	    !derive_ticket_key(credentials, sources))
		return error_set(error, STATUS_UNAVAILABLE, "GnuTLS cannot be set up");
	if (check_chain(&sources->cert, error) != STATUS_OK || load_key(credentials, sources, error) != STATUS_OK)
		return error->status;
	if (!read_validity(credentials))
		return refuse(&sources->cert, "the dates of a certificate cannot be read", error);
	/* OpenSSL's servers and clients use such a certificate. Without this option, GnuTLS fails every handshake. */
	snprintf(priorities, sizeof priorities, "%s%s%s", PRIORITIES, without[sources->versions],
	    credentials->validity.forbids_signing ? ":%DEBUG_ALLOW_KEY_USAGE_VIOLATIONS" : "");
	if (gnutls_priority_init(&credentials->priorities, priorities, NULL) < 0)
		return error_set(error, STATUS_UNAVAILABLE, "GnuTLS cannot be set up; is TLS 1.2 or 1.3 allowed in "
		    "/etc/gnutls/config?");
	return sources->client_ca.text ? load_authorities(credentials, &sources->client_ca, error) : STATUS_OK;
}

struct tls_credentials *
tls_credentials_load(const struct tls_sources *sources, struct error *error)
{
	struct tls_credentials *credentials = calloc(1, sizeof *credentials);

	if (!credentials) {
		error_set(error, STATUS_NO_MEMORY, "no memory for TLS");
		return NULL;
	}
	atomic_init(&credentials->holders, 1);
	if (load(credentials, sources, error) == STATUS_OK)
		return credentials;
	tls_credentials_release(credentials);
	return NULL;
}

struct tls_credentials *
tls_credentials_hold(struct tls_credentials *credentials)
{
	atomic_fetch_add_explicit(&credentials->holders, 1, memory_order_relaxed);
	return credentials;
}

void
tls_credentials_release(struct tls_credentials *credentials)
{
	if (!credentials || atomic_fetch_sub_explicit(&credentials->holders, 1, memory_order_acq_rel) > 1)
		return;
	if (credentials->certificates)
		gnutls_certificate_free_credentials(credentials->certificates);
	if (credentials->priorities)
		gnutls_priority_deinit(credentials->priorities);
	explicit_bzero(credentials, sizeof *credentials);
	free(credentials);
}

struct tls_validity
tls_credentials_validity(const struct tls_credentials *credentials)
{
	return credentials->validity;
}

bool
tls_credentials_verify_clients(const struct tls_credentials *credentials)
{
	return credentials->verifies_clients;
}

int
tls_credentials_apply(const struct tls_credentials *credentials, gnutls_session_t session)
{
	const gnutls_datum_t ticket_key = { (unsigned char *)(uintptr_t)credentials->ticket_key, TICKET_KEY_LEN };
	int result = gnutls_priority_set(session, credentials->priorities);

	if (result >= 0)
		result = gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, credentials->certificates);
	gnutls_certificate_send_x509_rdn_sequence(session, !credentials->names_authorities); /* 1 leaves them out */
	if (credentials->verifies_clients)
		gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUIRE);
	return result < 0 ? result : gnutls_session_ticket_enable_server(session, &ticket_key);
}
