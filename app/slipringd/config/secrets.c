#include "slipringd/config/secrets.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "control/secret_file.h"
#include "slipringd/api/api.h"
#include "slipringd/client_tls.h"
#include "slipringd/config/keyfile.h"
#include "slipringd/config/user_keys.h"
#include "slipringd/config/users_file.h"

/*
 * The one or two lines of a password file, without what ends them. Blank lines are none, but blanks within a line may
 * be meant. False: the text has another form.
 */
static bool
take_lines(char *text, char lines[SECRETS_TEXT_SIZE])
{
	size_t at = 0, count = 0;
	bool has_comment = false;
	char *rest;

	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
		if (count > 0 && line[strspn(line, " \t")] == '\0')
			continue;
		if (++count > LOGIN_SECRETS_MAX || strlen(line) > LOGIN_PASSWORD_MAX)
			return false;
		has_comment |= line[strspn(line, " \t")] == '#' || line[strspn(line, " \t")] == '\0';
		at += (size_t)sprintf(lines + at, "%s%s", at ? "\n" : "", line);
	}
	/* Beside another line, a comment or a line of blanks would become a password that anyone can guess. */
	return count == 1 || (count > 1 && !has_comment);
}

static enum status
read_passwords(const char *name, const char *path, char lines[SECRETS_TEXT_SIZE], struct error *error)
{
	char *text;
	bool good;

	if (!*path)
		return STATUS_OK;
	text = secret_file_read(name, path, true, error);
	if (!text)
		return error->status;
	good = take_lines(text, lines);
	secret_file_free(text);
	return good ? STATUS_OK : error_set(error, STATUS_INVALID, "%s %s: must hold one line of 1 to %d characters, "
	    "or two while a password is replaced, of which none begins with #", name, path, LOGIN_PASSWORD_MAX);
}

static enum status
read_native(const struct config *config, struct serve_secrets *secrets, struct error *error)
{
	uint8_t keys[LOGIN_SECRETS_MAX][KEYFILE_KEY_LEN];
	uint32_t count = 0;
	enum status status = !*config->native_shared_key_file ? STATUS_OK :
	    keyfile_read_some("native.shared_key_file", config->native_shared_key_file, keys, LOGIN_SECRETS_MAX, &count,
	    error);

	CHECK(seal_start());
	for (secrets->key_count = 0; secrets->key_count < count; secrets->key_count++)
		seal_tag_key(&secrets->tag_keys[secrets->key_count], keys[secrets->key_count]);
	if (status == STATUS_OK && config_has_native_keys(config) &&
	    !(secrets->keyring = user_keys_read(config->native_user_keys_file, keys[0], count, error)))
		status = error->status;
	explicit_bzero(keys, sizeof keys);
	return status;
}

static enum status
read_resp(const struct config *config, struct serve_secrets *secrets, struct error *error)
{
	snprintf(secrets->resp, sizeof secrets->resp, "%s", config->resp_password);
	return read_passwords("resp.password_file", config->resp_password_file, secrets->resp, error);
}

static enum status
read_memcached(const struct config *config, struct serve_secrets *secrets, struct error *error)
{
	const char *path = config->memcached_password_file;

	if (read_passwords("memcached.password_file", path, secrets->memcached, error) != STATUS_OK)
		return error->status;
	for (const char *line = secrets->memcached; *line; line += strcspn(line, "\n"), line += *line == '\n')
		if (line[strcspn(line, ":\n")] != ':')
			return error_set(error, STATUS_INVALID, "memcached.password_file %s: must hold USER:PASSWORD",
			    path);
	return STATUS_OK;
}

enum status
secrets_clients(const struct config *config, struct serve_secrets *secrets, struct error *error)
{
	memset(secrets, 0, sizeof *secrets);
	if (read_resp(config, secrets, error) != STATUS_OK || read_memcached(config, secrets, error) != STATUS_OK)
		return error->status;
	return read_native(config, secrets, error); /* last, because it allocates */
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
	struct serve_secrets clients = { .key_count = 0 };
	struct error error;

	tell(problems, read_native(config, &clients, &error), &error);
	tell(problems, read_resp(config, &clients, &error), &error);
	tell(problems, read_memcached(config, &clients, &error), &error);
	keyring_destroy(clients.keyring);
	explicit_bzero(&clients, sizeof clients);
	if (config_has_users(config))
		acl_users_free(users_file_read(config, problems));
	if (config->cluster_enabled && !(config->generates_key && access(config->cluster_key_file, F_OK) != 0))
		check_cluster(config, problems);
	check_control(config, problems);
	if (config_has_tls(config))
		check_client_tls(config, problems);
}
