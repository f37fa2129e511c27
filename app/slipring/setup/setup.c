/*
 * slipring setup: writes the configuration, the secrets and the certificates of a production cluster.
 *
 *   authority/    the originals of the cluster's secrets; no node gets the authority's key
 *   clients/      passwords, keys and the authority's certificate, for programs and operators
 *   nodes/HOST/   a node's /etc/slipring
 *   prometheus/   a configuration that scrapes all nodes, with the alerts
 *
 * A second run only adds what is missing. That is how a node is added, and how a certificate is renewed.
 */
#include <gnutls/gnutls.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "slipring/setup/certificates.h"
#include "slipring/setup/hosts.h"

/* With the placeholders @NODE_ID@, @HOST@, @NAMES@ and @SEEDS@. */
static const char template_slipring_yaml[] = {
#embed "slipring.yaml" suffix(, 0)
};
static const char template_prometheus_yml[] = {
#embed "prometheus.yml" suffix(, 0)
};
static const char template_alerts_yml[] = {
#embed "../../../doc/examples/alerts.yml" suffix(, 0)
};

enum { SECRET_LEN = 32, SECRET_SIZE = 2 * SECRET_LEN + 1, NAME_SIZE = 2 * HOST_SIZE };

enum secret { CLUSTER_KEY, ADMIN_KEY, ADMIN_PASSWORD, ADMIN_TOKEN, APP_KEY, APP_PASSWORD, METRICS_TOKEN, SECRETS };

static const char *const secret_files[SECRETS] = {
	[CLUSTER_KEY] = "authority/cluster.key",
	[ADMIN_KEY] = "clients/admin.key",
	[ADMIN_PASSWORD] = "clients/admin.password",
	[ADMIN_TOKEN] = "clients/admin.token",
	[APP_KEY] = "clients/app.key",
	[APP_PASSWORD] = "clients/app.password",
	[METRICS_TOKEN] = "prometheus/slipring/metrics.token",
};

struct setup {
	struct folder folder;
	struct hosts hosts;
	/* Once a node has its files, a missing secret is an error: a new one would not match those files. */
	bool is_new;
	char secrets[SECRETS][SECRET_SIZE];
	char authority[SMALL_TEXT_SIZE], authority_key[SMALL_TEXT_SIZE];
};

/* --- secrets ---------------------------------------------------------------------------------- */

static void
obtain_secret(struct setup *setup, enum secret secret)
{
	const char *name = secret_files[secret];
	char hex[SECRET_SIZE], text[SMALL_TEXT_SIZE], *word;
	uint8_t bytes[SECRET_LEN];

	randombytes_buf(bytes, sizeof bytes);
	snprintf(text, sizeof text, "%s\n", sodium_bin2hex(hex, sizeof hex, bytes, sizeof bytes));
	if (setup->is_new)
		folder_add(&setup->folder, name, text);
	if (!folder_read(&setup->folder, name, text))
		return;
	word = text + strspn(text, " \t\r\n");
	word[strcspn(word, " \t\r\n")] = '\0';
	if (!*word || strlen(word) >= SECRET_SIZE)
		folder_fail(&setup->folder, name, "it must have one word of at most 64 characters");
	else
		memcpy(setup->secrets[secret], word, strlen(word) + 1);
}

/* `result` is that of the call which has made the text. */
static void
add_pem(struct folder *folder, const char *name, int result, const char *pem)
{
	char why[256];

	if (result == 0) {
		folder_add(folder, name, pem);
	} else if (!folder_has(folder, name)) {
		snprintf(why, sizeof why, "cannot be made from its key, authority/ca.key and authority/ca.pem: %s",
		    gnutls_strerror(result));
		folder_fail(folder, name, why);
	}
}

static void
obtain_authority(struct setup *setup)
{
	struct folder *folder = &setup->folder;
	char pem[PEM_SIZE];

	if (setup->is_new && !folder_has(folder, "authority/ca.pem"))
		add_pem(folder, "authority/ca.key", certificates_make_key(pem), pem);
	if (folder_read(folder, "authority/ca.key", setup->authority_key) && setup->is_new)
		add_pem(folder, "authority/ca.pem", certificates_make_authority(setup->authority_key, pem), pem);
	folder_read(folder, "authority/ca.pem", setup->authority);
}

/* --- a node's files --------------------------------------------------------------------------- */

static const char *
node_file(const struct host *host, const char *file, char name[NAME_SIZE])
{
	snprintf(name, NAME_SIZE, "nodes/%s/%s", host->name, file);
	return name;
}

static void
add_certificate(struct setup *setup, const struct host *host)
{
	char key_name[NAME_SIZE], name[NAME_SIZE], key[SMALL_TEXT_SIZE], pem[PEM_SIZE];
	struct folder *folder = &setup->folder;

	node_file(host, "node.key", key_name);
	if (folder_has(folder, node_file(host, "node.pem", name))) {
		if (!folder_has(folder, key_name))
			folder_fail(folder, key_name, "it is missing; delete node.pem too, and both are made again");
		return;
	}
	add_pem(folder, key_name, certificates_make_key(pem), pem);
	if (folder_read(folder, key_name, key))
		add_pem(folder, name, certificates_issue(setup->authority, setup->authority_key, key, host->names, pem),
		    pem);
}

static const char *
hash_password(const char *password, char text[2 * crypto_hash_sha256_BYTES + 1])
{
	uint8_t hash[crypto_hash_sha256_BYTES];

	crypto_hash_sha256(hash, (const uint8_t *)password, strlen(password));
	return sodium_bin2hex(text, 2 * sizeof hash + 1, hash, sizeof hash);
}

static void
add_secrets(struct setup *setup, const struct host *host)
{
	char text[1024], name[NAME_SIZE], admin[2 * crypto_hash_sha256_BYTES + 1], app[sizeof admin];
	struct folder *folder = &setup->folder;

	snprintf(text, sizeof text, "%s\n", setup->secrets[CLUSTER_KEY]);
	folder_add(folder, node_file(host, "cluster.key", name), text);
	snprintf(text, sizeof text, "%s\n", setup->secrets[ADMIN_KEY]);
	folder_add(folder, node_file(host, "native.key", name), text);
	snprintf(text, sizeof text, "app %s\n", setup->secrets[APP_KEY]);
	folder_add(folder, node_file(host, "native-users.keys", name), text);
	snprintf(text, sizeof text, "admin admin %s\nprometheus metrics %s\n", setup->secrets[ADMIN_TOKEN],
	    setup->secrets[METRICS_TOKEN]);
	folder_add(folder, node_file(host, "tokens", name), text);
	/* Not -@dangerous: frameworks use FLUSHDB, KEYS and INFO. Some also use these three reads of @admin. */
	snprintf(text, sizeof text, "user default off\nuser admin on #%s ~* &* +@all\n"
	    "user app on #%s ~* &* +@all -@admin +client|list +config|get +role\n",
	    hash_password(setup->secrets[ADMIN_PASSWORD], admin), hash_password(setup->secrets[APP_PASSWORD], app));
	folder_add(folder, node_file(host, "users.acl", name), text);
}

/* Prints the value of the placeholder that the text begins with, and returns its length; 0: it is no placeholder. */
static size_t
fill_placeholder(const struct hosts *hosts, uint32_t index, const char *text, FILE *out)
{
	const struct host *list = hosts->list;

	if (strncmp(text, "@NODE_ID@", 9) == 0) {
		fprintf(out, "n%u", index + 1);
	} else if (strncmp(text, "@HOST@", 6) == 0) {
		fputs(list[index].name, out);
	} else if (strncmp(text, "@SEEDS@", 7) == 0) {
		fprintf(out, "\"%s\", \"%s\", \"%s\"", list[0].name, list[1].name, list[2].name);
	} else if (strncmp(text, "@NAMES@", 7) == 0) {
		fputc('"', out);
		for (const char *at = list[index].names; *at; at++)
			fputs(*at == ',' ? "\", \"" : (char[]){ *at, '\0' }, out);
		fputc('"', out);
	} else {
		return 0;
	}
	return strcspn(text + 1, "@") + 2;
}

static void
add_configuration(struct setup *setup, uint32_t index)
{
	char name[NAME_SIZE], *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	for (const char *at = template_slipring_yaml; *at;) {
		const size_t filled = fill_placeholder(&setup->hosts, index, at, out);

		if (filled == 0)
			fputc(*at++, out);
		at += filled;
	}
	CHECK(fclose(out) == 0);
	folder_add(&setup->folder, node_file(&setup->hosts.list[index], "slipring.yaml", name), text);
	free(text);
}

static void
add_node(struct setup *setup, uint32_t index)
{
	const struct host *host = &setup->hosts.list[index];
	char name[NAME_SIZE], text[2 * HOST_SIZE];

	add_certificate(setup, host);
	add_secrets(setup, host);
	add_configuration(setup, index);
	snprintf(name, sizeof name, "prometheus/slipring/%s.target.yml", host->name);
	snprintf(text, sizeof text, "- targets: [\"%s:7480\"]\n  labels: {cluster: main}\n", host->name);
	folder_add(&setup->folder, name, text);
}

/* --- the command ------------------------------------------------------------------------------ */

static void
print_next_steps(const struct setup *setup)
{
	const char *path = setup->folder.path, *host = setup->hosts.list[0].name;

	printf("wrote %u file%s in %s, for %u nodes; files that were there are unchanged\n", setup->folder.written,
	    setup->folder.written == 1 ? "" : "s", path, setup->hosts.count);
	if (!setup->is_new)
		return;
	printf("\nKeep this folder private: it has all secrets, and you need it to add nodes and renew certificates.\n"
	    "Copy each folder of %s/nodes to its host, and run there as root:\n\n"
	    "  systemd-sysusers --inline 'u slipring - Slipring'\n"
	    "  install -o slipring -m 600 -D -t /etc/slipring %s/*\n"
	    "  systemctl enable --now slipring\n\n"
	    "Clients then connect to rediss://app:PASSWORD@%s, with app.password and ca.pem of %s/clients.\n"
	    "Transactions may use any keys, because of writers: one. Keep that with a network card too, whose default\n"
	    "is writers: all. That scales writes, but the keys of a transaction then need one hash tag.\n",
	    path, host, host, path);
}

int
command_setup(struct cli *cli, int argc, char **argv)
{
	struct setup *setup = cli_alloc(cli, sizeof *setup);
	struct folder *folder = &setup->folder;

	if (!*argv[0] || strlen(argv[0]) > PATH_MAX / 2)
		return cli_fail(cli, EXIT_USAGE, "the folder's path must have 1 to %d bytes", PATH_MAX / 2);
	CHECK(sodium_init() >= 0);
	*folder = (struct folder){ .cli = cli, .path = argv[0] };
	setup->is_new = !folder_has(folder, "nodes");
	if (!hosts_update(&setup->hosts, folder, argc - 1, argv + 1))
		return EXIT_USAGE;
	obtain_authority(setup);
	for (int secret = 0; secret < SECRETS; secret++)
		obtain_secret(setup, (enum secret)secret);
	folder_add(folder, "clients/ca.pem", setup->authority);
	folder_add(folder, "prometheus/slipring/ca.pem", setup->authority);
	folder_add(folder, "prometheus/slipring/alerts.yml", template_alerts_yml);
	folder_add(folder, "prometheus/prometheus.yml", template_prometheus_yml);
	for (uint32_t i = 0; i < setup->hosts.count; i++)
		add_node(setup, i);
	if (folder->has_failed)
		return EXIT_USAGE;
	if (cli->json)
		return json_print(json_pack("{s:i, s:i}", "nodes", setup->hosts.count, "written", folder->written));
	print_next_steps(setup);
	return EXIT_OK;
}
