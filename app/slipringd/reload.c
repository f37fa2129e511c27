#include "slipringd/reload.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "slipringd/api/api.h"
#include "slipringd/client_tls.h"
#include "slipringd/config/compared.h"
#include "slipringd/config/compose.h"
#include "slipringd/config/secrets.h"
#include "slipringd/live.h"
#include "slipringd/log.h"
#include "slipringd/users.h"

enum { LIST_SIZE = 1024, WATCH_PERIOD_MS = 1000 };

void
reload_init(struct reload *reload, const struct config *config, struct node *node, struct security *security)
{
	reload->node = node;
	reload->security = security;
	pthread_mutex_init(&reload->mutex, NULL);
	reload->config = *config;
	live_publish(node, config);
}

/* Returns NULL without a users file. */
static struct acl *
acl_of(const struct reload *reload)
{
	return reload->node ? node_config(reload->node)->serve.acl : NULL;
}

static void
tell_core(struct reload *reload, const struct config *config)
{
	struct core_settings *core = &reload->core;

	core->write_level = (enum level)config->cluster_write_consistency;
	core->memory_mib = (uint32_t)(config->memory >> 20);
	core->min_feature_level = (uint8_t)config->cluster_min_feature_level;
	core->compared = compared_settings(config, users_digest(acl_of(reload)));
	if (node_core(reload->node) && !core_set(node_core(reload->node), core))
		log_error("reload: no memory for the cluster's keys and level; the former ones stay in use");
}

/* The other nodes learn this node's `memory` from its heartbeats. */
static void
adopt_client_changes(struct reload *reload)
{
	const uint64_t memory = reload->config.memory;

	live_adopt(reload->node, &reload->config);
	if (reload->config.memory != memory)
		tell_core(reload, &reload->config);
}

void
reload_config(struct reload *reload, struct config *config)
{
	pthread_mutex_lock(&reload->mutex);
	adopt_client_changes(reload);
	*config = reload->config;
	pthread_mutex_unlock(&reload->mutex);
}

/* --- steps that may fail ------------------------------------------------------------------- */

static bool
add_error(struct problems *problems, const struct error *error)
{
	problems_add(problems, false, "%s", error->text);
	return false;
}

/* Builds the next configuration: the current one, plus the changed settings that can be applied at run time. */
static bool
merge_live_settings(const struct reload *reload, const struct config *read, struct config *next,
    struct config_changes *changes, struct problems *problems)
{
	const struct schema schema = config_schema((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));

	*next = reload->config;
	config_compare(next, read, changes);
	/* A certificate can be renewed, but clear text does not become TLS, or the reverse. */
	if (!*next->control_tls_cert != !*read->control_tls_cert) {
		config_defer(changes, CONFIG_control_tls_cert);
		config_defer(changes, CONFIG_control_tls_key);
	}
	if (!*next->tls_cert != !*read->tls_cert) {
		config_defer(changes, CONFIG_tls_cert);
		config_defer(changes, CONFIG_tls_key);
	}
	/* The authorities may be all that guards a port which the start has bound to a public address. */
	if (!*next->tls_client_ca != !*read->tls_client_ca)
		config_defer(changes, CONFIG_tls_client_ca);
	/* The same holds for the clients' secrets. */
	if (!*next->resp_password_file != !*read->resp_password_file)
		config_defer(changes, CONFIG_resp_password_file);
	if (!*next->memcached_password_file != !*read->memcached_password_file)
		config_defer(changes, CONFIG_memcached_password_file);
	if (!*next->auth_users_file != !*read->auth_users_file) {
		config_defer(changes, CONFIG_auth_users_file);
		config_defer(changes, CONFIG_auth_certificate_users);
	}
	if (!*next->native_shared_key_file != !*read->native_shared_key_file)
		config_defer(changes, CONFIG_native_shared_key_file);
	if (!*next->native_user_keys_file != !*read->native_user_keys_file)
		config_defer(changes, CONFIG_native_user_keys_file);
	for (uint32_t i = 0; i < changes->live.count; i++)
		config_take(next, read, (enum config_key)changes->live.keys[i]);
	config_verify(&schema, next, problems);
	return problems->errors == 0;
}

/* A certificate that clients would reject does not replace one that they accept. */
static enum status
read_client_tls(const struct reload *reload, const struct config *next, const struct cluster_config *cluster,
    struct tls_credentials **credentials, struct error *error)
{
	char text[CLIENT_TLS_TEXT_SIZE];

	*credentials = client_tls_load(next, cluster->key_count ? cluster->keys[0] : NULL, error);
	if (!*credentials)
		return error->status;
	if (client_tls_judge(tls_handshakers_validity(reload->handshakers), time(NULL), text) != CERTIFICATE_INVALID &&
	    client_tls_judge(tls_credentials_validity(*credentials), time(NULL), text) == CERTIFICATE_INVALID)
		return error_set(error, STATUS_INVALID, "tls.cert %s: %s", next->tls_cert, text);
	return STATUS_OK;
}

static void
renew_client_tls(const struct reload *reload, struct tls_credentials *credentials)
{
	tls_handshakers_renew(reload->handshakers, tls_credentials_hold(credentials));
	client_tls_log(tls_credentials_validity(credentials));
}

/* Secret files are read even if their paths are unchanged, because their contents may have changed. */
static bool
read_secrets(const struct reload *reload, const struct config *next, struct core_settings *core,
    struct serve_secrets *clients, struct problems *problems)
{
	struct cluster_config cluster = { .key_count = 0 };
	struct tls_credentials *credentials = NULL;
	struct error error;
	enum status status = reload->node ? secrets_clients(next, clients, &error) : STATUS_OK;

	if (status == STATUS_OK && next->cluster_enabled)
		status = secrets_cluster(next, &cluster, &error);
	core->key_count = cluster.key_count;
	memcpy(core->keys, cluster.keys, sizeof core->keys);
	if (status == STATUS_OK && reload->handshakers)
		status = read_client_tls(reload, next, &cluster, &credentials, &error);
	explicit_bzero(&cluster, sizeof cluster);
	/* This is the last step that can fail, and it changes nothing if it does. */
	if (status == STATUS_OK)
		status = api_reload(next, reload->security, &error);
	if (status == STATUS_OK && credentials)
		renew_client_tls(reload, credentials);
	tls_credentials_release(credentials);
	return status == STATUS_OK || add_error(problems, &error);
}

/* --- steps that cannot fail ---------------------------------------------------------------- */

static void
apply_to_node(struct reload *reload, struct config *next, struct core_settings *core,
    struct config_changes *changes)
{
	if (next->memory != reload->config.memory && !store_resize(node_store(reload->node), next->memory)) {
		config_take(next, &reload->config, CONFIG_memory);
		config_defer(changes, CONFIG_memory);
	}
	node_reload(reload->node, compose_read_level(next), next->resp_non_atomic, config_keyspace_events(next));
	reload->core = *core;
	tell_core(reload, next);
}

static void
apply_settings(struct reload *reload, struct config *next, struct core_settings *core, struct config_changes *changes)
{
	if (next->log_level != reload->config.log_level)
		log_level_set((enum log_level)next->log_level);
	if (reload->node)
		apply_to_node(reload, next, core, changes);
	else
		reload->rekey(reload->context, core);
	reload->config = *next;
	live_publish(reload->node, next);
}

/* --- the whole reload ---------------------------------------------------------------------- */

static void
log_result(
    const struct reload *reload, bool good, const struct config_changes *changes, const struct problems *problems)
{
	const char *file = *reload->config.file ? reload->config.file : "no file";
	char text[LIST_SIZE];

	for (uint32_t i = 0; i < problems->count; i++)
		log_write(
		    problems->list[i].warning ? LOG_LEVEL_WARN : LOG_LEVEL_ERROR, "reload: %s", problems->list[i].text);
	if (!good) {
		log_error("reload: nothing was changed");
		return;
	}
	config_list_print(&changes->live, text, sizeof text);
	log_info("reload: read %s, and the files of passwords, keys, tokens and certificates; settings changed: %s",
	    file, text);
	config_list_print(&changes->restart, text, sizeof text);
	if (changes->restart.count > 0)
		log_warn("reload: these settings differ and need a rolling restart: %s", text);
}

static bool
read_and_apply(struct reload *reload, struct config_changes *changes, struct problems *problems)
{
	struct config *read = calloc(2, sizeof *read), *next = read + 1;
	struct core_settings core = { .key_count = 0 };
	struct serve_secrets clients = { .keyring = NULL };
	struct acl_users *users = NULL;
	enum config_action action;
	bool good = false;

	if (read) {
		config_load(read, reload->argc, reload->argv, environ, &action, problems);
		good = problems->errors == 0 && merge_live_settings(reload, read, next, changes, problems) &&
		       (!acl_of(reload) || (users = users_read_again(acl_of(reload), next, problems)) != NULL) &&
		       read_secrets(reload, next, &core, &clients, problems);
	} else {
		problems_add(problems, false, "no memory to read the configuration again");
	}
	if (good && reload->node)
		node_reload_secrets(reload->node, &clients);
	else
		keyring_destroy(clients.keyring);
	if (good && users)
		users_replace(acl_of(reload), users, next);
	else
		acl_users_free(users);
	if (good)
		apply_settings(reload, next, &core, changes);
	explicit_bzero(&core, sizeof core);
	explicit_bzero(&clients, sizeof clients);
	free(read);
	return good;
}

/*
 * A success would tell the operator that the node is protected. The other changes are not held back, because one of
 * them may revoke a password.
 */
static bool
check_access_is_applied(const struct config_changes *changes, struct problems *problems)
{
	struct config_list waiting = {};
	char text[LIST_SIZE];

	for (uint32_t i = 0; i < changes->restart.count; i++)
		if (config_restricts_access((enum config_key)changes->restart.keys[i]))
			waiting.keys[waiting.count++] = changes->restart.keys[i];
	if (waiting.count == 0)
		return true;
	config_list_print(&waiting, text, sizeof text);
	problems_add(problems, false, "the node cannot change whom it admits while it runs. Restart it to apply %s. "
	    "What a reload can change has taken effect", text);
	log_error("reload: these restrictions have not changed, and need a restart: %s", text);
	return false;
}

bool
reload_run(struct reload *reload, struct config_changes *changes, struct problems *problems)
{
	bool good;

	*problems = (struct problems){ .count = 0 };
	*changes = (struct config_changes){ .live.count = 0 };
	pthread_mutex_lock(&reload->mutex);
	adopt_client_changes(reload);
	good = read_and_apply(reload, changes, problems);
	log_result(reload, good, changes, problems);
	good = good && check_access_is_applied(changes, problems);
	pthread_mutex_unlock(&reload->mutex);
	return good;
}

/* --- ACL LOAD ------------------------------------------------------------------------------ */

/* Nothing else is reloaded, because the client is no operator. */
static void
load_users(struct reload *reload, struct error *error)
{
	struct problems problems = { .count = 0 };
	struct acl_users *users = users_read_again(acl_of(reload), &reload->config, &problems);

	for (uint32_t i = 0; i < problems.count; i++) {
		log_write(problems.list[i].warning ? LOG_LEVEL_WARN : LOG_LEVEL_ERROR, "ACL LOAD: %s",
		    problems.list[i].text);
		if (!problems.list[i].warning)
			error_set(error, STATUS_INVALID, "%s", problems.list[i].text);
	}
	if (!users)
		return;
	users_replace(acl_of(reload), users, &reload->config);
	tell_core(reload, &reload->config);
}

void
reload_answer_loads(struct reload *reload)
{
	struct acl *acl = acl_of(reload);
	const uint64_t asked = acl ? acl->loads.asked : 0;
	struct error error = { STATUS_OK, "" };

	if (!acl || asked == acl->loads.done)
		return;
	pthread_mutex_lock(&reload->mutex);
	load_users(reload, &error);
	pthread_mutex_unlock(&reload->mutex);
	spin_lock(&acl->loads.lock);
	acl->loads.error = error;
	spin_unlock(&acl->loads.lock);
	acl->loads.done = asked;
}

/* --- tls.watch ----------------------------------------------------------------------------- */

/* Nothing else is reloaded, because the operator may be in the middle of another change. */
static void
reload_client_tls(const struct reload *reload)
{
	const struct config *config = &reload->config;
	struct cluster_config cluster = { .key_count = 0 };
	struct tls_credentials *credentials = NULL;
	struct error error;

	if ((!config->cluster_enabled || secrets_cluster(config, &cluster, &error) == STATUS_OK) &&
	    read_client_tls(reload, config, &cluster, &credentials, &error) == STATUS_OK)
		renew_client_tls(reload, credentials);
	else
		log_error("tls.watch: the former certificate stays in use: %s", error.text);
	tls_credentials_release(credentials);
	explicit_bzero(&cluster, sizeof cluster);
}

void
reload_watch(struct reload *reload, uint64_t now_ms)
{
	if (now_ms < reload->watch_due_ms)
		return;
	reload->watch_due_ms = now_ms + WATCH_PERIOD_MS;
	pthread_mutex_lock(&reload->mutex);
	adopt_client_changes(reload);
	if (reload->handshakers && reload->config.tls_watch) {
		const uint64_t stamp = client_tls_stamp(&reload->config);

		/* The files are replaced one after another, so they must have been left alone for a period. */
		if (stamp != reload->read_stamp && stamp == reload->seen_stamp) {
			reload->read_stamp = stamp;
			reload_client_tls(reload);
		}
		reload->seen_stamp = stamp;
	}
	pthread_mutex_unlock(&reload->mutex);
}
