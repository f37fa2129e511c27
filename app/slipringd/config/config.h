/*
 * config.h - what slipringd was told to do, and by whom.
 *
 * Purpose: one struct from defaults, then the YAML file, then the environment,
 *   then flags; each later source overrides the earlier. Mistakes are gathered,
 *   not just the first told.
 * Threads: main thread at start; afterwards read-only.
 * Memory: by value.
 * Invariants: 1. config_load() left no error => every field is within the
 *   bounds of config.def and config_verify()'s rules hold.
 */
#ifndef SLIPRINGD_CONFIG_CONFIG_H
#define SLIPRINGD_CONFIG_CONFIG_H

#include <stdio.h>

#include "base/eviction_policy.h"
#include "proto/login.h"
#include "proto/persistence.h"
#include "ring/table.h"
#include "slipringd/config/schema.h"

#define FIELD_TEXT(name) char name[VALUE_TEXT_SIZE]
#define FIELD_NAME(name) char name[VALUE_NAME_SIZE]
#define FIELD_CHOICE(name) uint32_t name
#define FIELD_BOOL(name) bool name
#define FIELD_NUMBER(name) uint32_t name
#define FIELD_SIZE(name) uint64_t name
#define FIELD_DURATION(name) uint64_t name
#define FIELD_NUMBERS(name) struct numbers name
#define FIELD_TEXTS(name) struct texts name
#define FIELD_IPV4_PREFIX(name) struct ipv4_prefix name
#define FIELD_PREFIXES(name) struct prefixes name
#define FIELD_MAC(name) uint8_t name[6]

enum config_key {
#define KEY(field, path, kind, preset, min, max, more, applied, help) CONFIG_##field,
#include "slipringd/config/config.def"
#undef KEY
	CONFIG_KEY_COUNT
};

/* Values of choices, in config.def's order; log_level's are enum log_level, tls.versions' enum tls_versions. */
enum config_log_format { LOG_FORMAT_TEXT = 0, LOG_FORMAT_JSON };
enum config_idle { IDLE_BUSY = 0, IDLE_ADAPTIVE };
enum config_core { CORE_AUTO = 0, CORE_THREAD, CORE_WORKER };
enum config_resp_cluster { RESP_FORWARD = 0, RESP_REDIRECT, RESP_OFF, RESP_SENTINEL };
enum config_writers { WRITERS_AUTO = 0, WRITERS_ONE, WRITERS_ALL };
enum config_table { TABLE_AUTO = 0, TABLE_RTE_HASH, TABLE_COMPACT };
enum config_on_rollback { ROLLBACK_KEEP = 0, ROLLBACK_EMPTY };
enum config_unix_access { ACCESS_OWNER = 0, ACCESS_GROUP, ACCESS_ALL };
enum config_huge_pages { HUGE_PAGES_AUTO = 0, HUGE_PAGES_YES, HUGE_PAGES_NO };

/* The names that Redis' flags give its files. An empty one has Redis' default. */
struct redis_files {
	char dump[64], log[64], log_folder[64];
};

struct config {
#define KEY(field, path, kind, preset, min, max, more, applied, help) FIELD_##kind(field);
#include "slipringd/config/config.def"
#undef KEY
	struct origin origins[CONFIG_KEY_COUNT];
	char file[VALUE_TEXT_SIZE]; /* the YAML file read, or "" */
	char resp_password[LOGIN_PASSWORD_MAX + 1]; /* of --requirepass; it is no setting, so nothing prints it */
	struct redis_files redis_files;
	bool is_exact_port[CONFIG_KEY_COUNT]; /* given by a flag of Redis or memcached, so port_offset leaves it alone */
	/* Defaults that config_derive() has chosen. */
	bool binds_by_default; /* to loopback; a machine without IPv6 does without ::1 */
	bool run_dir_is_users, state_dir_is_users; /* machine/user_dirs.h */
	bool generates_key;    /* cluster.key_file is created if it is missing */
};

enum config_action {
	CONFIG_RUN = 0,
	CONFIG_CHECK,    /* --check-config */
	CONFIG_MACHINE,  /* --check-machine */
	CONFIG_PRINT,    /* --print-config */
	CONFIG_PLAN,     /* --print-plan: as JSON, what a start would take of the machine */
	CONFIG_CONVERT,  /* --convert-redis-conf: `file` is a redis.conf */
	CONFIG_HELP,
	CONFIG_VERSION,
	CONFIG_MANUAL,   /* --dump-config-scd: source of slipring.yaml(5) */
	CONFIG_HTTP,     /* --dump-http-md: doc/reference/HTTP.md */
};

static inline bool
config_has_native_keys(const struct config *config)
{
	return *config->native_shared_key_file || *config->native_user_keys_file;
}

/* Whether Redis and memcached clients can use TLS. A witness may share the nodes' configuration. */
static inline bool
config_has_tls(const struct config *config)
{
	return *config->tls_cert && !config->cluster_witness;
}

static inline bool
config_has_resp_password(const struct config *config)
{
	return *config->resp_password_file || *config->resp_password;
}

/* The table; percentages are of ram_bytes. */
struct schema config_schema(uint64_t ram_bytes);

/*
 * Fills *config and *action. argv[0] is skipped; environment is NULL-ended as
 * environ(7). Without --config the file is $SLIPRING_CONFIG, else
 * default_config_file when it exists. Errors are in *problems.
 */
void config_load(struct config *config, int argc, char *const *argv, char *const *environment,
    enum config_action *action, struct problems *problems);

/* Whether the node takes a network card. A witness has none. */
bool config_has_card(const struct config *config);
/* Whether `interfaces` names different devices. */
bool config_has_several_interfaces(const struct config *config);
/* Lists each device of `interfaces` once, and then the spare. Returns their number. */
enum { CONFIG_DEVICES_MAX = VALUE_LIST_MAX + 1 };
uint32_t config_devices(const struct config *config, const char *devices[CONFIG_DEVICES_MAX]);
/* Whether all keys have slot 0 (ring/mapping.h). A single node keeps its slots, so its log suits either setting. */
static inline bool
config_has_one_slot(const struct config *config)
{
	return config->cluster_enabled && config->writers == WRITERS_ONE;
}
/* Whether Redis clients meet a Redis without cluster support. */
static inline bool
config_looks_standalone(const struct config *config)
{
	return config->resp_cluster == RESP_OFF || config->resp_cluster == RESP_SENTINEL;
}
/* Whether the node keeps files in state_dir. */
static inline bool
config_has_state(const struct config *config)
{
	return config->cluster_enabled || config->persistence_mode != PERSISTENCE_OFF;
}
/* Whether no address of sockets.bind can be reached from other machines. */
bool config_is_loopback(const struct config *config);
/* Whether other machines can reach the node, through its card or its sockets. */
static inline bool
config_is_exposed(const struct config *config)
{
	return config_has_card(config) || !config_is_loopback(config);
}
enum { CONFIG_DATA_PATH_SIZE = 224 };
/* The node's data directory. */
void config_data_path(const struct config *config, char path[CONFIG_DATA_PATH_SIZE]);
/* resp.notify_keyspace_events as enum keyspace_flag. */
uint32_t config_keyspace_events(const struct config *config);

/* Rules between keys; called by config_load. The port counts, sockets and lists fit together. */
void config_verify(const struct schema *schema, struct config *config, struct problems *problems);

/* Where a key's value was given: "FILE:3:10", "SLIPRING_WORKERS", "--workers", "default". */
void config_place(const struct config *config, const struct schema *schema, uint32_t index,
    char *text, size_t size);
/* SLIPRING_NATIVE__PORT and --native.port. */
void config_environment_name(const char *path, char *text, size_t size);
void config_flag_name(const char *path, char *text, size_t size);

/* Room for any value as schema_print_value prints it. */
enum { CONFIG_VALUE_SIZE = 4096 };

/* The effective configuration as YAML, each value with its origin as a comment. */
void config_print(const struct config *config, FILE *out);
void config_print_help(FILE *out);
/* scdoc source of slipring.yaml(5). */
void config_print_manual(FILE *out);

/* What `eviction` means in a mode of persistence. Nobody syncs each write of a value that may then be evicted. */
static inline enum eviction_policy
config_eviction_policy(uint32_t eviction, uint32_t persistence_mode)
{
	return eviction == EVICTION_AUTO && persistence_mode == PERSISTENCE_ALWAYS ? EVICTION_VOLATILE :
	    (enum eviction_policy)eviction;
}

#endif
