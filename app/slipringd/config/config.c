#include "slipringd/config/config.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "log/format.h"
#include "machine/user_dirs.h"
#include "slipringd/config/defaults.h"
#include "slipringd/config/foreign_flags.h"
#include "slipringd/config/limits.h"
#include "slipringd/config/redis_conf.h"

/* SCHEMA path of a variable's or flag's name: lower case, "__" to ".", "-" to "_". */
static void
path_of(const char *name, bool variable, char *path, size_t size)
{
	size_t at = 0;

	for (; *name && at + 1 < size; name++) {
		bool dot = variable && name[0] == '_' && name[1] == '_';

		path[at++] = dot ? '.' : *name == '-' ? '_' : (char)tolower((unsigned char)*name);
		name += dot;
	}
	path[at] = '\0';
}

/* A path that was cut short could name another file. */
static void
set_file(struct config *config, const char *source, const char *path, struct problems *problems)
{
	if (strlen(path) < sizeof config->file)
		memcpy(config->file, path, strlen(path) + 1);
	else
		problems_add(problems, false, "%s: the path has %zu bytes, and at most %zu are allowed; use a shorter "
		    "one, such as a symbolic link", source, strlen(path), sizeof config->file - 1);
}

/* Sets a key from one text of the environment or a flag. */
static void
override(const struct schema *schema, struct config *config, uint32_t index, enum source source,
    const char *text, struct problems *problems)
{
	char place[PLACE_SIZE];
	struct why why;

	config->origins[index] = (struct origin){ source, 0, 0 };
	if (schema_set_text(schema, index, config, text, &why))
		return;
	config_place(config, schema, index, place, sizeof place);
	schema_problem(schema, index, place, &why, problems);
}

/* Whether NAME=VALUE, without our prefix, is for another program, or no key. */
static bool
is_other_variable(const char *variable)
{
	static const char *const patterns[] = {
		/* The daemon, the command line, the container and the libraries. */
		"@(CONFIG|PROFILES|SERVICE_USER|HOST|PORT|CONTROL|TOKEN|ROOT|?(SENTINEL_)PASSWORD|LIBRARY)=*",
		/* The lab, the tests and the build. */
		"@(LAB|BUILD|BEFORE|IMAGE|PURE|ARM64)=*", "@(LAB|TEST)_*",
		/* Kubernetes sets these for each Service, such as SLIPRING_RESP_PORT for one named slipring-resp. */
		"?(*([!=])_)SERVICE_@(HOST|PORT|PORT_*([!=]))=*", "?(*([!=])_)PORT=@(tcp|udp|sctp)://*",
		"?(*([!=])_)PORT_+([0-9])_@(TCP|UDP|SCTP)?(_PROTO|_PORT|_ADDR)=*",
	};
	char start[256]; /* the value may be long, and only its scheme counts */

	snprintf(start, sizeof start, "%s", variable);
	for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
		if (fnmatch(patterns[i], start, FNM_EXTMATCH) == 0)
			return true;
	return false;
}

/* Also finds a key whose group is followed by one underscore, and that lacks its last words: resp_password. */
static const char *
suggest_variable(const struct schema *schema, const char *path)
{
	const char *near = strcmp(path, "requirepass") == 0 ? "resp.password_file" : schema_suggest(schema, path);
	char dotted[2 * SCHEMA_PATH_SIZE], *underscore;

	snprintf(dotted, sizeof dotted, "%s", path);
	if (near || !(underscore = strchr(dotted, '_')))
		return near;
	*underscore = '.';
	return schema_suggest(schema, dotted);
}

/* A mistyped setting may be a protection, so it is an error. Any other name may belong to somebody else. */
static void
unknown_variable(const struct schema *schema, const char *name, const char *path, struct problems *problems)
{
	const char *near = suggest_variable(schema, path);
	const bool is_mistyped = near || strchr(path, '.');
	char meant[2 * SCHEMA_PATH_SIZE] = "";

	if (near)
		config_environment_name(near, meant, sizeof meant);
	problems_add(problems, !is_mistyped, "environment: SLIPRING_%s is not a setting%s%s%s", name,
	    near ? "; did you mean " : "", meant, near ? "?" : is_mistyped ? "; --help lists them" : " and is ignored");
}

static void
read_environment(const struct schema *schema, struct config *config, char *const *environment,
    struct problems *problems)
{
	static const char prefix[] = "SLIPRING_";
	char name[2 * SCHEMA_PATH_SIZE], path[2 * SCHEMA_PATH_SIZE];

	for (; *environment; environment++) {
		const char *variable = *environment + sizeof prefix - 1, *value = strchr(*environment, '=');

		if (strncmp(*environment, prefix, sizeof prefix - 1) != 0 || !value || is_other_variable(variable))
			continue;
		snprintf(name, sizeof name, "%.*s", (int)(value - variable), variable);
		path_of(name, true, path, sizeof path);
		int index = schema_find(schema, path);
		if (index >= 0)
			override(schema, config, (uint32_t)index, SOURCE_ENVIRONMENT, value + 1, problems);
		else
			unknown_variable(schema, name, path, problems);
	}
}

/* A flag in parts: --name, --name=value, --no-name. */
struct flag {
	const char *text;  /* as given */
	char name[2 * SCHEMA_PATH_SIZE]; /* without dashes and value */
	char path[2 * SCHEMA_PATH_SIZE];
	const char *value; /* behind "=", or NULL */
};

static void
split_flag(const char *text, struct flag *flag)
{
	const char *name = text + 2, *equals = strchr(name, '=');

	flag->text = text;
	flag->value = equals ? equals + 1 : NULL;
	snprintf(flag->name, sizeof flag->name, "%.*s", equals ? (int)(equals - name) : (int)strlen(name), name);
	path_of(flag->name, false, flag->path, sizeof flag->path);
}

/* Shorter names for what people type most. */
static const struct {
	const char *name;
	enum config_key key;
} short_flags[] = {
	{ "bind", CONFIG_sockets_bind },
	{ "join", CONFIG_cluster_seed_nodes },
	{ "advertise-addr", CONFIG_cluster_gossip_addr },
	{ "gossip-interval", CONFIG_cluster_gossip_interval },
	{ "witness", CONFIG_cluster_witness },
};

static int
find_flag(const struct schema *schema, const struct flag *flag)
{
	for (size_t i = 0; i < sizeof short_flags / sizeof *short_flags; i++)
		if (strcmp(flag->name, short_flags[i].name) == 0)
			return short_flags[i].key;
	return schema_find(schema, flag->path);
}

/* --join adds a seed to those of earlier ones, and who joins wants to be in a cluster. */
static void
join(const struct schema *schema, struct config *config, const char *value, struct problems *problems)
{
	struct texts before = { .count = 0 }, *seeds = &config->cluster_seed_nodes;

	if (config->origins[CONFIG_cluster_seed_nodes].source == SOURCE_FLAG)
		before = *seeds;
	override(schema, config, CONFIG_cluster_seed_nodes, SOURCE_FLAG, value, problems);
	if (config->origins[CONFIG_cluster_enabled].source != SOURCE_FLAG)
		override(schema, config, CONFIG_cluster_enabled, SOURCE_FLAG, "true", problems);
	for (uint32_t i = 0; i < seeds->count && before.count < VALUE_LIST_MAX; i++)
		memcpy(before.values[before.count++], seeds->values[i], sizeof before.values[0]);
	*seeds = before;
}

static bool
is_bool_word(const char *text)
{
	struct why why;
	bool flag;

	return text && value_bool_parse(text, &flag, &why);
}

static void
unknown_flag(const struct schema *schema, const struct flag *flag, struct problems *problems)
{
	const char *near = schema_suggest(schema, flag->path);
	char meant[2 * SCHEMA_PATH_SIZE] = "";

	if (near)
		config_flag_name(near, meant, sizeof meant);
	problems_add(problems, false, "--%s: unknown flag%s%s%s", flag->name,
	    near ? "; did you mean " : "; --help lists them", meant, near ? "?" : "");
}

/* Applies one key's flag; returns arguments used. A bool needs no value; --no-x is false. */
static int
key_flag(const struct schema *schema, struct config *config, struct flag *flag, const char *next,
    struct problems *problems)
{
	int index = find_flag(schema, flag), used = 1;
	const char *value = flag->value;

	if (strcmp(flag->name, "no-huge") == 0 && !value) {
		index = CONFIG_huge_pages;
		value = "no";
	} else if (index < 0 && !value && strncmp(flag->path, "no_", 3) == 0) {
		index = schema_find(schema, flag->path + 3);
		index = index >= 0 && schema->keys[index].kind == KIND_BOOL ? index : -1;
		value = "false";
	}
	if (index < 0) {
		unknown_flag(schema, flag, problems);
		return next && next[0] != '-' && !flag->value ? 2 : 1;
	}
	if (!value && schema->keys[index].kind == KIND_BOOL && !is_bool_word(next))
		value = "true";
	if (!value) {
		value = next;
		used = 2;
	}
	if (!value)
		problems_add(problems, false, "%s: a value must follow", flag->text);
	else if (strcmp(flag->name, "join") == 0)
		join(schema, config, value, problems);
	else
		override(schema, config, (uint32_t)index, SOURCE_FLAG, value, problems);
	return used;
}

static const struct {
	const char *name;
	enum config_action action;
} actions[] = {
	{ "check-config", CONFIG_CHECK },
	{ "check-machine", CONFIG_MACHINE },
	{ "print-config", CONFIG_PRINT },
	{ "print-plan", CONFIG_PLAN },
	{ "help", CONFIG_HELP },
	{ "version", CONFIG_VERSION },
	{ "dump-config-scd", CONFIG_MANUAL },
	{ "dump-http-md", CONFIG_HTTP },
};

static bool
action_flag(const struct flag *flag, enum config_action *action)
{
	for (size_t i = 0; i < sizeof actions / sizeof *actions; i++) {
		if (flag->value || strcmp(flag->name, actions[i].name) != 0)
			continue;
		*action = actions[i].action;
		return true;
	}
	return false;
}

static void
refuse_redis_conf(const char *path, struct problems *problems)
{
	problems_add(problems, false, "'%.120s': a node cannot start from Redis' file. This converts it for "
	    "--config: slipringd --convert-redis-conf %.120s >slipring.yaml", path, path);
}

static void
refuse_argument(const char *text, struct problems *problems)
{
	const size_t len = strlen(text);

	if (len > 5 && strcmp(text + len - 5, ".conf") == 0)
		refuse_redis_conf(text, problems);
	else
		problems_add(problems, false, "'%.80s': unexpected argument; a configuration file "
		    "is given as --config FILE", text);
}

/* Alone, -v asks for the version, as in Redis. Among other flags it is memcached's flag for a verbose log. */
static const char *
long_form(const char *argument, bool is_alone)
{
	if (strcmp(argument, "-V") == 0 || (is_alone && strcmp(argument, "-v") == 0))
		return "--version";
	return strcmp(argument, "-c") == 0 ? "--config" : strcmp(argument, "-h") == 0 ? "--help" : argument;
}

/* One pass looks for the file and the action only, the later one sets keys: flags override the file. */
static void
read_flags(const struct schema *schema, struct config *config, int argc, char *const *argv, bool set_keys,
    enum config_action *action, struct problems *problems)
{
	struct redis_settings foreign = { .keeps_keys = false };
	struct problems ignored = { 0 };

	for (int i = 1; i < argc;) {
		const char *text = long_form(argv[i], argc == 2);
		const int foreign_count = text != argv[i] ? 0 :
		    foreign_flag_take(&foreign, argc - i, argv + i, set_keys ? problems : &ignored);
		const char *next = i + 1 < argc ? argv[i + 1] : NULL;
		struct flag flag;

		if (foreign_count > 0 || strncmp(text, "--", 2) != 0 || !text[2]) {
			if (set_keys && foreign_count == 0)
				refuse_argument(text, problems);
			i += foreign_count > 0 ? foreign_count : 1;
			continue;
		}
		split_flag(text, &flag);
		if (action_flag(&flag, action)) {
			i++;
		} else if (strcmp(flag.name, "config") == 0 || strcmp(flag.name, "convert-redis-conf") == 0) {
			const char *file = flag.value ? flag.value : next;

			if (file && strcmp(flag.name, "config") != 0)
				*action = CONFIG_CONVERT;
			if (file && !set_keys)
				set_file(config, "--config", file, problems);
			else if (!file && set_keys)
				problems_add(problems, false, "--%s: the name of a file must follow", flag.name);
			i += flag.value ? 1 : 2;
		} else {
			/* The same steps on a scratch copy, so that both passes see the same flags. */
			struct config scratch = { .file = "" };

			i += set_keys ? key_flag(schema, config, &flag, next, problems) :
			    key_flag(schema, &scratch, &flag, next, &ignored);
		}
	}
	if (set_keys)
		foreign_flags_apply(&foreign, schema, config, problems);
}

static const char *
find_variable(char *const *environment, const char *name)
{
	size_t len = strlen(name);

	for (; *environment; environment++)
		if (strncmp(*environment, name, len) == 0 && (*environment)[len] == '=')
			return *environment + len + 1;
	return NULL;
}

/* One systemd unit serves both kinds of node, so its user is only the default of those that can do without root. */
static void
adopt_service_user(struct config *config, char *const *environment)
{
	const char *user = find_variable(environment, "SLIPRING_SERVICE_USER");

	if (user && !*config->user && !config_has_card(config))
		snprintf(config->user, sizeof config->user, "%s", user);
}

void
config_data_path(const struct config *config, char path[CONFIG_DATA_PATH_SIZE])
{
	snprintf(path, CONFIG_DATA_PATH_SIZE, "%.80s/%s.data", config->state_dir, config->node_id);
}

static bool
has_data_file(const struct config *config, const char *name)
{
	char directory[CONFIG_DATA_PATH_SIZE], path[2 * CONFIG_DATA_PATH_SIZE];

	config_data_path(config, directory);
	snprintf(path, sizeof path, "%s/%s", directory, name);
	return access(path, F_OK) == 0;
}

static bool
loads_earlier_data(const struct config *config)
{
	return config->persistence_mode != PERSISTENCE_OFF && has_data_file(config, LOG_MANIFEST_NAME) &&
	    !has_data_file(config, LOG_FITTED_NAME);
}

void
config_load(struct config *config, int argc, char *const *argv, char *const *environment,
    enum config_action *action, struct problems *problems)
{
	uint64_t ram_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	const struct cgroup_limits limits = cgroup_limits_read("");
	struct schema schema = config_schema(limits_ram_bytes(&limits, ram_bytes));
	const char *variable = find_variable(environment, "SLIPRING_CONFIG");
	uint32_t errors_before = problems->errors;

	memset(config, 0, sizeof *config);
	*action = CONFIG_RUN;
	schema_defaults(&schema, config);
	read_flags(&schema, config, argc, argv, false, action, problems);
	if (*action == CONFIG_HELP || *action == CONFIG_VERSION || *action == CONFIG_MANUAL || *action == CONFIG_HTTP ||
	    *action == CONFIG_CONVERT)
		return;
	if (!*config->file && variable)
		set_file(config, "SLIPRING_CONFIG", variable, problems);
	if (!*config->file && access(default_config_file, F_OK) == 0)
		snprintf(config->file, sizeof config->file, "%s", default_config_file);
	if (problems->errors > errors_before)
		return;
	if (*config->file)
		schema_read_file(&schema, config->file, config, config->origins, problems);
	if (problems->errors > errors_before && redis_conf_is_one(config->file))
		refuse_redis_conf(config->file, problems);
	read_environment(&schema, config, environment, problems);
	read_flags(&schema, config, argc, argv, true, action, problems);
	adopt_service_user(config, environment);
	if (!problems->errors)
		config_derive(config, problems);
	limits_fit(&limits, config, loads_earlier_data(config), problems);
	schema.ram_bytes = ram_bytes; /* limits_fit has checked the budget against the cgroup */
	config_verify(&schema, config, problems);
}
