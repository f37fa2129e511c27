#include "slipringd/config/secrets.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "control/secret_file.h"
#include "slipringd/api/api.h"
#include "slipringd/client_tls.h"
#include "slipringd/config/keyfile.h"

enum status
secrets_native(const struct config *config, struct serve_config *serve, struct error *error)
{
	if (!*config->native_shared_key_file)
		return STATUS_OK;
	return keyfile_read("native.shared_key_file", config->native_shared_key_file, serve->shared_key, error);
}

/* One line, without what ends it. Blank lines around it are none, but blanks in it may be meant. */
static enum status
read_password(const char *name, const char *path, char *password, size_t size, struct error *error)
{
	char *text, *line;
	size_t len;

	if (!*path)
		return STATUS_OK;
	text = secret_file_read(name, path, true, error);
	if (!text)
		return error->status;
	line = text + strspn(text, "\n");
	len = strcspn(line, "\n");
	if (len == 0 || len >= size || line[len + strspn(line + len, " \t\n")] != '\0') {
		secret_file_free(text);
		return error_set(error, STATUS_INVALID, "%s %s: must hold one line of 1 to %zu characters", name, path, size - 1);
	}
	memcpy(password, line, len);
	password[len] = '\0';
	secret_file_free(text);
	return STATUS_OK;
}

enum status
secrets_resp(const struct config *config, struct serve_config *serve, struct error *error)
{
	return read_password("resp.password_file", config->resp_password_file, serve->resp_password,
	    sizeof serve->resp_password, error);
}

enum status
secrets_memcached(const struct config *config, struct serve_config *serve, struct error *error)
{
	const char *path = config->memcached_password_file;

	if (read_password("memcached.password_file", path, serve->memcached_password, sizeof serve->memcached_password,
	    error) != STATUS_OK)
		return error->status;
	if (*serve->memcached_password && !strchr(serve->memcached_password, ':'))
		return error_set(error, STATUS_INVALID, "memcached.password_file %s: must hold USER:PASSWORD", path);
	return STATUS_OK;
}

/* One pair of keys in 256 (envelope.h, key tag). */
static bool
is_mistaken_for(const uint8_t a[AEAD_CLUSTER_KEY_LEN], const uint8_t b[AEAD_CLUSTER_KEY_LEN])
{
	return aead_key_tag(a) == aead_key_tag(b) && memcmp(a, b, AEAD_CLUSTER_KEY_LEN) != 0;
}

enum status
secrets_cluster(const struct config *config, struct cluster_config *cluster, struct error *error)
{
	const char *files[] = { config->cluster_key_file, config->cluster_previous_key_file };

	cluster->insecure = config->cluster_insecure;
	for (int i = 0; i < 2 && !cluster->insecure; i++)
		if (*files[i] && keyfile_read(i ? "cluster.previous_key_file" : "cluster.key_file", files[i],
		    cluster->keys[cluster->key_count++], error) != STATUS_OK)
			return error->status;
	if (cluster->key_count == 2 && is_mistaken_for(cluster->keys[0], cluster->keys[1]))
		return error_set(error, STATUS_INVALID,
		    "cluster.previous_key_file %s: this key has the same one-byte key id as the key in "
		    "cluster.key_file; generate a different new key", files[1]);
	return STATUS_OK;
}

static void
tell(struct problems *problems, enum status status, const struct error *error)
{
	if (status != STATUS_OK)
		problems_add(problems, false, "%s", error->text);
}

static void
check_control(const struct config *config, struct problems *problems)
{
	struct error errors[SECURITY_FILES];
	uint32_t count = api_security_check(config, errors);

	for (uint32_t i = 0; i < count; i++)
		problems_add(problems, false, "%s", errors[i].text);
}

/* Each of the cluster's two keys by itself, as the first that is wrong would hide the other; then both together. */
static void
check_cluster(const struct config *config, struct problems *problems)
{
	static struct cluster_config cluster;
	struct config alone[2] = { *config, *config };
	struct error error;
	bool good = true;

	*alone[0].cluster_previous_key_file = *alone[1].cluster_key_file = '\0';
	for (int i = 0; i < 2; i++) {
		enum status status = secrets_cluster(&alone[i], &cluster, &error);

		tell(problems, status, &error);
		good &= status == STATUS_OK;
		cluster.key_count = 0;
	}
	if (good)
		tell(problems, secrets_cluster(config, &cluster, &error), &error);
	explicit_bzero(&cluster, sizeof cluster);
}

static void
check_client_tls(const struct config *config, struct problems *problems)
{
	char text[CLIENT_TLS_TEXT_SIZE];
	struct error error;
	struct tls_credentials *credentials = client_tls_load(config, NULL, &error);

	if (!credentials)
		problems_add(problems, false, "%s", error.text);
	else if (client_tls_judge(tls_credentials_validity(credentials), time(NULL), text) != CERTIFICATE_VALID)
		problems_add(problems, true, "%s", text);
	tls_credentials_release(credentials);
}

void
secrets_check(const struct config *config, struct problems *problems)
{
	static struct serve_config serve;
	struct error error;

	tell(problems, secrets_native(config, &serve, &error), &error);
	tell(problems, secrets_resp(config, &serve, &error), &error);
	tell(problems, secrets_memcached(config, &serve, &error), &error);
	explicit_bzero(&serve, sizeof serve);
	if (config->cluster_enabled && !(config->generates_key && access(config->cluster_key_file, F_OK) != 0))
		check_cluster(config, problems);
	check_control(config, problems);
	if (config_has_tls(config))
		check_client_tls(config, problems);
}
