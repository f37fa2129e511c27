#include "slipringd/config/redis_directives.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct directive;

struct taking {
	struct redis_settings *settings;
	const struct directive *directive;
	const char *const *words;
	uint32_t count;
	struct why *why;
};

struct directive {
	const char *name; /* a pattern of fnmatch() */
	enum directive_fate (*take)(const struct taking *taking);
	const char *text; /* for `take` */
	enum config_key key;
	bool takes_many;  /* words */
};

static enum directive_fate
put(const struct taking *taking, const char *text)
{
	if (strlen(text) >= VALUE_TEXT_SIZE) {
		value_refuse(taking->why, "its value has more than %d bytes", VALUE_TEXT_SIZE - 1);
		return DIRECTIVE_REFUSED;
	}
	redis_settings_set(taking->settings, taking->directive->key, text);
	return DIRECTIVE_TAKEN;
}

static enum directive_fate
refuse_value(const struct taking *taking, const char *wanted)
{
	value_refuse(taking->why, "'%.40s' is not %s", taking->words[0], wanted);
	return DIRECTIVE_REFUSED;
}

static bool
is(const struct taking *taking, const char *word)
{
	return strcasecmp(taking->words[0], word) == 0;
}

static bool
read_number(const char *text, uint64_t *number, const char **end)
{
	const size_t len = strspn(text, "0123456789");

	*number = strtoull(text, NULL, 10);
	*end = text + len;
	return len > 0 && len <= 18;
}

/* --- one directive for one setting ------------------------------------------------------------ */

static enum directive_fate
take_text(const struct taking *taking)
{
	return put(taking, taking->words[0]);
}

/* `text` is the unit. */
static enum directive_fate
take_duration(const struct taking *taking)
{
	const char *end;
	uint64_t number;
	char text[32];

	if (taking->directive->key == CONFIG_resp_slow_log_time && taking->words[0][0] == '-')
		return put(taking, "86400s"); /* a negative time turns the slow log off */
	if (!read_number(taking->words[0], &number, &end) || *end)
		return refuse_value(taking, "a whole number");
	snprintf(text, sizeof text, "%llu%s", (unsigned long long)number, taking->directive->text);
	return put(taking, text);
}

/* `text` has pairs like "theirs=ours", with a blank behind each. Theirs is a pattern. */
static enum directive_fate
take_choice(const struct taking *taking)
{
	char theirs[32], ours[32];
	int len;

	for (const char *at = taking->directive->text; sscanf(at, "%31[^=]=%31s %n", theirs, ours, &len) == 2;
	    at += len)
		if (fnmatch(theirs, taking->words[0], FNM_CASEFOLD) == 0)
			return put(taking, ours);
	return refuse_value(taking, "one of its values");
}

/* In Redis, 1m is a million and 1mb is 2^20. */
static bool
read_size(const char *text, uint64_t *bytes)
{
	static const char *const units[] = { "", "b", "k", "kb", "m", "mb", "g", "gb" };
	static const uint64_t factors[] = { 1, 1, 1000, 1 << 10, 1000000, 1 << 20, 1000000000, 1 << 30 };
	const char *unit;
	const bool is_number = read_number(text, bytes, &unit);

	for (size_t i = 0; is_number && i < sizeof units / sizeof *units; i++)
		if (strcasecmp(unit, units[i]) == 0)
			return !__builtin_mul_overflow(*bytes, factors[i], bytes);
	return false;
}

/* A node needs a limit, so none becomes half of the memory. */
static enum directive_fate
take_memory(const struct taking *taking)
{
	uint64_t bytes;
	char text[32];

	if (!read_size(taking->words[0], &bytes))
		return refuse_value(taking, "a size such as 512mb or 4gb");
	snprintf(text, sizeof text, bytes % (1 << 20) == 0 ? "%lluM" : "%llu",
	    (unsigned long long)(bytes % (1 << 20) == 0 ? bytes >> 20 : bytes));
	taking->settings->keeps_keys = true;
	return put(taking, bytes == 0 ? "50%" : text);
}

/* An address behind a dash may be missing, but a node fails without one of its addresses. So those are left out. */
static enum directive_fate
take_addresses(const struct taking *taking)
{
	char text[2 * VALUE_TEXT_SIZE] = "";
	size_t len = 0;

	for (uint32_t i = 0; i < taking->count && len < VALUE_TEXT_SIZE; i++) {
		const char *word = taking->words[i];

		if (*word == '-' && (len > 0 || i + 1 < taking->count))
			continue;
		word += *word == '-';
		word = strcmp(word, "*") == 0 ? "0.0.0.0" : strcmp(word, "::*") == 0 ? "::" :
		    strcmp(word, "localhost") == 0 ? "127.0.0.1" : word;
		len += (size_t)snprintf(text + len, VALUE_TEXT_SIZE, "%s%s", len > 0 ? "," : "", word);
	}
	return put(taking, text);
}

/* Connecting takes the right to write. 0 leaves the mode to the umask, which usually gives that only to the owner. */
static enum directive_fate
take_socket_mode(const struct taking *taking)
{
	char *end;
	const unsigned long mode = strtoul(taking->words[0], &end, 8);

	if (*end || end == taking->words[0] || mode > 0777)
		return refuse_value(taking, "an octal mode such as 700");
	return put(taking, (mode & 022) == 022 ? "all" : mode & 020 ? "group" : "owner");
}

/* One value has all versions, with blanks between them. Those below 1.2 are never spoken. */
static enum directive_fate
take_tls_versions(const struct taking *taking)
{
	const bool has_2 = strcasestr(taking->words[0], "TLSv1.2"), has_3 = strcasestr(taking->words[0], "TLSv1.3");

	if (!has_2 && !has_3 && !is(taking, ""))
		return refuse_value(taking, "a list with TLSv1.2 or TLSv1.3");
	return put(taking, has_2 == has_3 ? "all" : has_2 ? "1.2" : "1.3");
}

/* --- directives that are joined --------------------------------------------------------------- */

static enum directive_fate
take_port(const struct taking *taking)
{
	taking->settings->has_no_port = is(taking, "0");
	return taking->settings->has_no_port ? DIRECTIVE_TAKEN : take_text(taking);
}

static enum directive_fate
take_password(const struct taking *taking)
{
	const char *password = taking->words[0];

	if (strlen(password) > LOGIN_PASSWORD_MAX || strchr(password, '\n')) {
		value_refuse(taking->why, "a password is one line of at most %d bytes", LOGIN_PASSWORD_MAX);
		return DIRECTIVE_REFUSED;
	}
	memcpy(taking->settings->password, password, strlen(password) + 1);
	return DIRECTIVE_TAKEN;
}

static enum directive_fate
take_protected_mode(const struct taking *taking)
{
	taking->settings->is_unprotected = is(taking, "no");
	if (is(taking, "yes"))
		return put(taking, "false");
	return is(taking, "no") ? DIRECTIVE_TAKEN : refuse_value(taking, "yes or no");
}

static enum directive_fate
take_appendonly(const struct taking *taking)
{
	taking->settings->has_persistence = true;
	taking->settings->appends = is(taking, "yes");
	return is(taking, "yes") || is(taking, "no") ? DIRECTIVE_TAKEN : refuse_value(taking, "yes or no");
}

static enum directive_fate
take_appendfsync(const struct taking *taking)
{
	taking->settings->syncs_always = is(taking, "always");
	return is(taking, "always") || is(taking, "everysec") || is(taking, "no") ? DIRECTIVE_TAKEN :
	    refuse_value(taking, "always, everysec or no");
}

/* Pairs of seconds and changes. A node saves after any change, so the shortest time counts. */
static enum directive_fate
take_save(const struct taking *taking)
{
	uint64_t *save_s = &taking->settings->save_s, number;
	const char *end;

	taking->settings->has_persistence = true;
	if (taking->count == 0 || (taking->count == 1 && is(taking, ""))) {
		*save_s = 0;
		return DIRECTIVE_TAKEN;
	}
	for (uint32_t i = 0; i < taking->count; i++) {
		if (taking->count % 2 != 0 || !read_number(taking->words[i], &number, &end) || *end) {
			value_refuse(taking->why, "it takes pairs of seconds and changes, or \"\"");
			return DIRECTIVE_REFUSED;
		}
		number = number < 1 ? 1 : number < 86400 ? number : 86400;
		if (i % 2 == 0 && (*save_s == 0 || number < *save_s))
			*save_s = number;
	}
	return DIRECTIVE_TAKEN;
}

static enum directive_fate
take_auth_clients(const struct taking *taking)
{
	taking->settings->needs_certificates = is(taking, "yes");
	taking->settings->spares_certificates = !is(taking, "yes");
	if (is(taking, "yes") || is(taking, "no"))
		return DIRECTIVE_TAKEN;
	value_refuse(taking->why, "no client is asked for a certificate; with yes, all are");
	return is(taking, "optional") ? DIRECTIVE_DROPPED : refuse_value(taking, "yes, no or optional");
}

/* --- directives without a setting ------------------------------------------------------------- */

static enum directive_fate
ignore(const struct taking *taking)
{
	(void)taking;
	return DIRECTIVE_NEEDLESS;
}

static enum directive_fate
drop(const struct taking *taking)
{
	value_refuse(taking->why, "%s", taking->directive->text);
	return DIRECTIVE_DROPPED;
}

static enum directive_fate
refuse(const struct taking *taking)
{
	drop(taking);
	return DIRECTIVE_REFUSED;
}

static enum directive_fate
refuse_yes(const struct taking *taking)
{
	return is(taking, "no") ? DIRECTIVE_NEEDLESS : refuse(taking);
}

static enum directive_fate
refuse_nonzero(const struct taking *taking)
{
	return is(taking, "0") ? DIRECTIVE_NEEDLESS : refuse(taking);
}

static enum directive_fate
refuse_stock_yes(const struct taking *taking)
{
	return refuse_yes(taking) == DIRECTIVE_NEEDLESS ? DIRECTIVE_NEEDLESS : DIRECTIVE_STOCK;
}

static enum directive_fate
take_databases(const struct taking *taking)
{
	return strtoul(taking->words[0], NULL, 10) == DATABASE_COUNT ? DIRECTIVE_NEEDLESS : drop(taking);
}

/* A node has no such files, but must not overlook those of Redis. */
static enum directive_fate
take_file_name(const struct taking *taking)
{
	struct redis_files *files = &taking->settings->files;
	const char *directive = taking->directive->name;
	char *name = strcmp(directive, "dbfilename") == 0 ? files->dump :
	    strcmp(directive, "appendfilename") == 0 ? files->log : files->log_folder;

	if (snprintf(name, sizeof files->dump, "%s", taking->words[0]) >= (int)sizeof files->dump)
		return refuse_value(taking, "a name of at most 63 bytes");
	return DIRECTIVE_NEEDLESS;
}

/* A limit below the node's own would not hold. */
static enum directive_fate
take_string_limit(const struct taking *taking)
{
	uint64_t bytes;

	return read_size(taking->words[0], &bytes) && bytes >= STRING_LEN_MAX ? drop(taking) : refuse(taking);
}

static const char replicates[] = "copies are those of a cluster: --join and cluster.replication_factor. "
    "slipring migrate follows a Redis";

/* The first that matches counts. */
static const struct directive directives[] = {
	{ "aclfile", take_text, NULL, CONFIG_auth_users_file, false },
	{ "appenddirname", take_file_name, NULL, 0, false },
	{ "appendfilename", take_file_name, NULL, 0, false },
	{ "appendfsync", take_appendfsync, NULL, 0, false },
	{ "appendonly", take_appendonly, NULL, 0, false },
	{ "bind", take_addresses, NULL, CONFIG_sockets_bind, true },
	{ "dbfilename", take_file_name, NULL, 0, false },
	{ "dir", take_text, NULL, CONFIG_state_dir, false },
	{ "latency-monitor-threshold", take_duration, "ms", CONFIG_resp_latency_time, false },
	{ "logfile", take_text, NULL, CONFIG_log_file, false },
	{ "loglevel", take_choice, "debug=debug verbose=info notice=info warning=warn nothing=error ",
	    CONFIG_log_level, false },
	{ "maxclients", take_text, NULL, CONFIG_tcp_connections, false },
	{ "maxmemory", take_memory, NULL, CONFIG_memory, false },
	{ "maxmemory-policy", take_choice, "allkeys-*=all volatile-*=volatile noeviction=none ",
	    CONFIG_eviction, false },
	{ "notify-keyspace-events", take_text, NULL, CONFIG_resp_notify_keyspace_events, false },
	{ "pidfile", take_text, NULL, CONFIG_pid_file, false },
	{ "port", take_port, NULL, CONFIG_resp_port, false },
	{ "protected-mode", take_protected_mode, NULL, CONFIG_sockets_insecure, false },
	{ "requirepass", take_password, NULL, 0, false },
	{ "save", take_save, NULL, 0, true },
	{ "slowlog-log-slower-than", take_duration, "us", CONFIG_resp_slow_log_time, false },
	{ "slowlog-max-len", take_text, NULL, CONFIG_resp_slow_log_length, false },
	{ "tcp-keepalive", take_duration, "s", CONFIG_tcp_keepalive, false },
	{ "timeout", take_duration, "s", CONFIG_tcp_idle_timeout, false },
	{ "tls-auth-clients", take_auth_clients, NULL, 0, false },
	{ "tls-ca-cert-file", take_text, NULL, CONFIG_tls_client_ca, false },
	{ "tls-cert-file", take_text, NULL, CONFIG_tls_cert, false },
	{ "tls-key-file", take_text, NULL, CONFIG_tls_key, false },
	{ "tls-port", take_text, NULL, CONFIG_resp_tls_port, false },
	{ "tls-protocols", take_tls_versions, NULL, CONFIG_tls_versions, false },
	{ "unixsocket", take_text, NULL, CONFIG_resp_socket, false },
	{ "unixsocketperm", take_socket_mode, NULL, CONFIG_sockets_unix_access, false },
#define OTHER(name, take, text) { name, take, text, 0, true }
	OTHER("cluster-enabled", refuse_yes, "a cluster is formed by --join. For cluster clients, set resp.cluster"),
	OTHER("daemonize", refuse_stock_yes, "a node stays in the foreground; use its systemd unit"),
	OTHER("include", refuse, "join the files with cat first"),
	OTHER("loadmodule", refuse, "a node has no modules"),
	OTHER("min-*-to-write", refuse_nonzero, "a cluster refuses writes by cluster.write_consistency, with "
	    "cluster.replication_factor copies"),
	OTHER("proto-max-bulk-len", take_string_limit, "a string has at most 64 MiB, and that cannot be changed"),
	OTHER("rename-command", refuse, "forbid commands in auth.users_file instead"),
	OTHER("replicaof", refuse, replicates),
	OTHER("slaveof", refuse, replicates),
	OTHER("stop-writes-on-bgsave-error", refuse_stock_yes, "a node refuses writes only while its log fails; set "
	    "persistence.mode to batch or always for that"),
	OTHER("tls-ca-cert-dir", refuse, "put the authorities into one file, for tls.client_ca"),
	OTHER("tls-cipher*", refuse, "the ciphers are fixed: ECDHE with AES-GCM or ChaCha20-Poly1305"),
	OTHER("tls-key-file-pass", refuse, "decrypt the key, for tls.key, and let only the node read it"),
	OTHER("user", refuse, "put these lines into the file of auth.users_file"),
	OTHER("client-output-buffer-limit", drop, "see resp.subscriber_memory and tcp.memory"),
	OTHER("databases", take_databases, "a node has 16"),
	OTHER("io-threads", drop, "see the setting workers"),
#undef OTHER
};

/* No pattern may match a mistyped flag of our own, such as --tls-client-ca. */
static const char *const needless[] = {
	"acl-pubsub-default", "acllog-max-len", "active*", "always-show-logo", "aof-*",
	"array-*", "auto-aof-*", "busy-reply-threshold", "cluster-config-file",
	"cluster-node-timeout", "commandlog-*", "crash-*", "disable-thp", "dynamic-hz",
	"enable-debug-command", "enable-module-command", "enable-protected-configs", "*-max-listpack-*",
	"*-max-ziplist-*", "hll-sparse-max-bytes", "hz", "ignore-warnings", "io-threads-do-reads", "jemalloc-bg-thread",
	"latency-tracking*", "lazyfree-*", "lfu-*", "list-compress-depth", "locale-collate", "lua-time-limit",
	"masterauth", "masteruser", "maxmemory-eviction-tenacity", "maxmemory-samples", "min-*-max-lag",
	"no-appendfsync-on-rewrite", "oom-score-adj*", "primaryauth", "primaryuser", "proc-title-template", "rdb*",
	"repl-*", "replica-*", "set-max-intset-entries", "set-proc-title", "slave-*", "stream-node-max-*", "supervised",
	"tcp-backlog", "tls-client-cert-file", "tls-client-key-file*", "tls-cluster", "tls-dh-params-file",
	"tls-prefer-server-ciphers", "tls-replication", "tls-session-*",
};

static const struct directive *
find_directive(const char *name)
{
	static const struct directive nothing = { "", ignore, NULL, 0, true };

	for (size_t i = 0; i < sizeof directives / sizeof *directives; i++)
		if (fnmatch(directives[i].name, name, FNM_CASEFOLD) == 0)
			return &directives[i];
	for (size_t i = 0; i < sizeof needless / sizeof *needless; i++)
		if (fnmatch(needless[i], name, FNM_CASEFOLD) == 0)
			return &nothing;
	return NULL;
}

bool
directive_is_known(const char *name)
{
	return find_directive(name) != NULL;
}

bool
directive_has_password(const char *name)
{
	return fnmatch("@(requirepass|masterauth|primaryauth|tls-*-file-pass)", name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

enum directive_fate
redis_settings_take(struct redis_settings *settings, const char *name, const char *const *words, uint32_t count,
    struct why *why)
{
	const struct directive *directive = find_directive(name);

	if (!directive) {
		value_refuse(why, "a node has nothing like it");
		return DIRECTIVE_UNKNOWN;
	}
	if ((count == 0 && directive->take != take_save) || (count > 1 && !directive->takes_many)) {
		value_refuse(why, count == 0 ? "a value must follow" : "it takes one value");
		return DIRECTIVE_REFUSED;
	}
	return directive->take(&(struct taking){ settings, directive, words, count, why });
}

void
redis_settings_set(struct redis_settings *settings, enum config_key key, const char *text)
{
	settings->is_set[key] = true;
	snprintf(settings->values[key], VALUE_TEXT_SIZE, "%s", text);
}

bool
redis_settings_finish(struct redis_settings *settings, struct why *why)
{
	char interval[32];

	snprintf(interval, sizeof interval, "%llus", (unsigned long long)settings->save_s);
	if (settings->has_persistence)
		redis_settings_set(settings, CONFIG_persistence_mode, !settings->appends ?
		    settings->save_s > 0 ? "snapshot" : "off" : settings->syncs_always ? "always" : "batch");
	if (settings->save_s > 0 && !settings->appends)
		redis_settings_set(settings, CONFIG_persistence_snapshot_interval, interval);
	settings->keeps_keys = !settings->is_set[CONFIG_eviction] &&
	    (settings->keeps_keys || settings->appends || settings->save_s > 0);
	if (settings->spares_certificates)
		settings->is_set[CONFIG_tls_client_ca] = false;
	if (settings->has_no_port && settings->is_set[CONFIG_resp_tls_port])
		redis_settings_set(settings, CONFIG_tls_only, "true");
	return !settings->has_no_port || settings->is_set[CONFIG_resp_tls_port] ||
	    value_refuse(why, "port 0 needs tls-port; a node cannot serve Redis clients on a Unix socket alone");
}
