#include "slipringd/client_tls.h"

#include <sys/stat.h>
#include <time.h>
#include <xxhash.h>

#include "control/secret_file.h"
#include "seal/aead.h"
#include "seal/seal.h"
#include "slipringd/log.h"
#include "sock/address.h"

enum {
	DAY_S = 86400,
	WARNING_MAX_S = 30 * DAY_S,
	WARNING_SHARE = 10, /* of its lifetime, so that a certificate of one day is not always about to expire */
};

_Static_assert((int)TLS_SECRET_LEN == (int)AEAD_CLUSTER_KEY_LEN, "the cluster key is the secret of tickets");

/* Drawn once, so that tickets stay valid across a reload. */
static const uint8_t *
own_secret(void)
{
	static uint8_t secret[TLS_SECRET_LEN];
	static bool is_drawn;

	if (!is_drawn) {
		CHECK(seal_start());
		seal_random(secret, sizeof secret);
		is_drawn = true;
	}
	return secret;
}

static bool
read_pem(struct tls_pem *pem, struct error *error)
{
	if (*pem->path)
		pem->text = secret_file_read_certificates(pem->setting, pem->path, error);
	return !*pem->path || pem->text;
}

struct tls_credentials *
client_tls_load(const struct config *config, const uint8_t *cluster_key, struct error *error)
{
	struct tls_sources sources = { .cert = { "tls.cert", config->tls_cert, NULL },
		.key = { "tls.key", config->tls_key, NULL },
		.client_ca = { "tls.client_ca", config->tls_client_ca, NULL },
		.versions = (enum tls_versions)config->tls_versions };
	struct tls_credentials *credentials = NULL;

	memcpy(sources.secret, cluster_key ? cluster_key : own_secret(), sizeof sources.secret);
	if (read_pem(&sources.cert, error))
		sources.key.text = secret_file_read_key("tls.key", config->tls_key, sources.cert.text, error);
	if (sources.key.text && read_pem(&sources.client_ca, error))
		credentials = tls_credentials_load(&sources, error);
	secret_file_free(sources.cert.text);
	secret_file_free(sources.key.text);
	secret_file_free(sources.client_ca.text);
	explicit_bzero(sources.secret, sizeof sources.secret);
	return credentials;
}

uint64_t
client_tls_stamp(const struct config *config)
{
	const char *const paths[] = { config->tls_cert, config->tls_key, config->tls_client_ca };
	uint64_t stamp = 0;

	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
		struct stat file;

		if (stat(paths[i], &file) == 0) {
			const uint64_t facts[] = { file.st_ino, file.st_ctim.tv_sec, file.st_ctim.tv_nsec };

			stamp = XXH3_64bits_withSeed(facts, sizeof facts, stamp);
		}
	}
	return stamp;
}

enum certificate_state
client_tls_judge(struct tls_validity validity, int64_t now_s, char text[CLIENT_TLS_TEXT_SIZE])
{
	const int64_t share_s = (validity.until_s - validity.from_s) / WARNING_SHARE;
	const time_t moment = now_s < validity.from_s ? validity.from_s : validity.until_s;
	char date[32] = "";
	struct tm parts;

	if (gmtime_r(&moment, &parts))
		strftime(date, sizeof date, "%F %T UTC", &parts);
	if (now_s < validity.from_s) {
		snprintf(text, CLIENT_TLS_TEXT_SIZE, "The certificate in tls.cert is not valid before %s, so clients "
		    "reject it. Check this machine's clock.", date);
		return CERTIFICATE_INVALID;
	}
	if (now_s > validity.until_s) {
		snprintf(text, CLIENT_TLS_TEXT_SIZE, "The certificate in tls.cert expired on %s, so clients reject it. "
		    "Renew it, and reload the node.", date);
		return CERTIFICATE_INVALID;
	}
	if (validity.until_s - now_s < (share_s < WARNING_MAX_S ? share_s : WARNING_MAX_S)) {
		snprintf(text, CLIENT_TLS_TEXT_SIZE, "The certificate in tls.cert expires on %s. Renew it, and reload "
		    "the node.", date);
		return CERTIFICATE_EXPIRING;
	}
	if (validity.forbids_signing) {
		snprintf(text, CLIENT_TLS_TEXT_SIZE, "The key usage of the certificate in tls.cert lacks "
		    "digitalSignature, so strict clients such as Java's reject it. Issue one with that usage.");
		return CERTIFICATE_MISISSUED;
	}
	snprintf(text, CLIENT_TLS_TEXT_SIZE, "The certificate in tls.cert is valid until %s.", date);
	return CERTIFICATE_VALID;
}

void
client_tls_log(struct tls_validity validity)
{
	static const enum log_level levels[] = { [CERTIFICATE_VALID] = LOG_LEVEL_INFO,
		[CERTIFICATE_EXPIRING] = LOG_LEVEL_WARN, [CERTIFICATE_MISISSUED] = LOG_LEVEL_WARN,
		[CERTIFICATE_INVALID] = LOG_LEVEL_ERROR };
	char text[CLIENT_TLS_TEXT_SIZE];
	enum certificate_state state = client_tls_judge(validity, time(NULL), text);

	log_write(levels[state], "%s", text);
}

void
client_tls_report(enum tls_trouble trouble, const struct endpoint *peer, const char *cause)
{
	static struct log_limit limits[TLS_TROUBLE_COUNT] = { [0 ... TLS_TROUBLE_COUNT - 1] = LOG_LIMIT(1000) };
	char address[SOCK_ADDRESS_TEXT_SIZE];

	sock_ip_print(peer->ip, peer->port, address);
	log_limited(&limits[trouble], LOG_LEVEL_WARN, "TLS: closed the connection from %s to port %u: %s", address,
	    peer->local_port, cause);
}
