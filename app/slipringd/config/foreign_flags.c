#include "slipringd/config/foreign_flags.h"

#include <string.h>

#include "slipringd/config/ports.h"

/* The value follows the letter at once, or as the next argument. */
static int
take_memcached_flag(struct redis_settings *settings, int argc, char *const *argv, struct problems *problems)
{
	const char letter = argv[0][1], *value = argv[0][2] ? argv[0] + 2 : argc > 1 ? argv[1] : NULL;
	char text[VALUE_TEXT_SIZE];
	struct why why;

	if (strcmp(argv[0], "-M") == 0) {
		redis_settings_set(settings, CONFIG_eviction, "none");
		return 1;
	}
	if (letter == 'v' && !argv[0][1 + strspn(argv[0] + 1, "v")]) {
		redis_settings_set(settings, CONFIG_log_level, argv[0][2] ? "debug" : "info");
		return 1;
	}
	if (!letter || !strchr("mpltPI", letter))
		return 0;
	if (!value) {
		problems_add(problems, false, "%s: a value must follow", argv[0]);
		return 1;
	}
	snprintf(text, sizeof text, "%s%s", value, letter == 'm' && !value[strspn(value, "0123456789")] ? "M" : "");
	if (letter != 'l')
		redis_settings_set(settings,
		    letter == 'm' ? CONFIG_memory : letter == 'p' ? CONFIG_memcached_port :
		    letter == 'P' ? CONFIG_pid_file : letter == 'I' ? CONFIG_memcached_max_item_size : CONFIG_workers,
		    text);
	else if (redis_settings_take(settings, "bind", &value, 1, &why) != DIRECTIVE_TAKEN)
		problems_add(problems, false, "-l: %s", why.text);
	return argv[0][2] ? 1 : 2;
}

/* A further value may be a negative number, or an address that may be missing. */
static bool
is_value(const char *argument)
{
	return argument[0] != '-' || (argument[1] && strchr("0123456789:*", argument[1]));
}

/* As in Redis, one argument may have all values of `save` and `bind`. */
static uint32_t
split_words(char *text, const char *words[DIRECTIVE_WORDS_MAX])
{
	uint32_t count = 0;

	for (char *rest, *word = strtok_r(text, " ", &rest); word && count < DIRECTIVE_WORDS_MAX;
	    word = strtok_r(NULL, " ", &rest))
		words[count++] = word;
	return count;
}

/* Our own --bind has one value, with commas. */
static bool
is_own_bind(const char *const *words, uint32_t count)
{
	return count == 0 || (count == 1 && !strpbrk(words[0], " *") && strcmp(words[0], "localhost") != 0);
}

static int
take_redis_flag(struct redis_settings *settings, int argc, char *const *argv, struct problems *problems)
{
	const size_t name_len = strcspn(argv[0] + 2, "=");
	const char *words[DIRECTIVE_WORDS_MAX];
	char name[SCHEMA_PATH_SIZE], joined[VALUE_TEXT_SIZE];
	enum directive_fate fate;
	uint32_t count = 0;
	struct why why;
	int used = 1;

	snprintf(name, sizeof name, "%.*s", (int)name_len, argv[0] + 2);
	if (!directive_is_known(name) || strcmp(name, "user") == 0)
		return 0;
	if (argv[0][2 + name_len] == '=')
		words[count++] = argv[0] + 3 + name_len;
	else if (argc > 1 && directive_has_password(name))
		words[count++] = argv[used++];
	while (used < argc && count < DIRECTIVE_WORDS_MAX && is_value(argv[used]))
		words[count++] = argv[used++];
	if (strcmp(name, "bind") == 0 && is_own_bind(words, count))
		return 0;
	if (count == 1 && (strcmp(name, "save") == 0 || strcmp(name, "bind") == 0)) {
		snprintf(joined, sizeof joined, "%s", words[0]);
		count = split_words(joined, words);
	}
	fate = redis_settings_take(settings, name, words, count, &why);
	if (fate != DIRECTIVE_TAKEN && fate != DIRECTIVE_NEEDLESS)
		problems_add(problems, fate == DIRECTIVE_DROPPED, "--%s%s: %s", name,
		    fate == DIRECTIVE_DROPPED ? " is ignored" : "", why.text);
	return used;
}

int
foreign_flag_take(struct redis_settings *settings, int argc, char *const *argv, struct problems *problems)
{
	if (argv[0][0] != '-')
		return 0;
	return (argv[0][1] == '-' ? take_redis_flag : take_memcached_flag)(settings, argc, argv, problems);
}

struct view
foreign_flag_password(const char *previous, const char *argument)
{
	const size_t len = strcspn(argument, "=");
	char name[SCHEMA_PATH_SIZE];

	if (strncmp(previous, "--", 2) == 0 && directive_has_password(previous + 2))
		return view_text(argument);
	snprintf(name, sizeof name, "%.*s", (int)len, argument);
	return view_text(strncmp(name, "--", 2) == 0 && directive_has_password(name + 2) && argument[len] ?
	    argument + len + 1 : "");
}

/* The flag adds to the user's list. It is common beside a password, and then means nothing, as in Redis. */
static void
leave_resp_open(struct config *config)
{
	struct texts *open = &config->auth_open;

	if (config_has_resp_password(config) || config->auth_required || ports_is_left_open(config, "resp") ||
	    open->count == VALUE_LIST_MAX)
		return;
	snprintf(open->values[open->count++], sizeof open->values[0], "resp");
	config->origins[CONFIG_auth_open] = (struct origin){ SOURCE_FLAG, 0, 0 };
}

void
foreign_flags_apply(struct redis_settings *settings, const struct schema *schema, struct config *config,
    struct problems *problems)
{
	char place[PLACE_SIZE];
	struct why why;

	if (!redis_settings_finish(settings, &why))
		problems_add(problems, false, "--%s", why.text);
	if (settings->keeps_keys && config->origins[CONFIG_eviction].source == SOURCE_DEFAULT)
		redis_settings_set(settings, CONFIG_eviction, "none");
	if (*settings->password && config->origins[CONFIG_resp_password_file].source == SOURCE_FLAG)
		problems_add(problems, false, "--requirepass: --resp.password-file gives a password too; use only one");
	if (*settings->password) {
		memcpy(config->resp_password, settings->password, sizeof config->resp_password);
		redis_settings_set(settings, CONFIG_resp_password_file, "");
	}
	if (*settings->password && config->auth_open.count == 0) /* it guards the Sentinel port too */
		redis_settings_set(settings, CONFIG_auth_required, "true");
	config->redis_files = settings->files;
	for (uint32_t key = 0; key < CONFIG_KEY_COUNT; key++) {
		if (!settings->is_set[key] || config->origins[key].source == SOURCE_FLAG)
			continue;
		config->origins[key] = (struct origin){ SOURCE_FLAG, 0, 0 };
		config->is_exact_port[key] =
		    key == CONFIG_resp_port || key == CONFIG_resp_tls_port || key == CONFIG_memcached_port;
		config_place(config, schema, key, place, sizeof place);
		if (!schema_set_text(schema, key, config, settings->values[key], &why))
			schema_problem(schema, key, place, &why, problems);
	}
	if (settings->is_unprotected)
		leave_resp_open(config);
	if (settings->needs_certificates && *config->tls_cert && !*config->tls_client_ca)
		problems_add(problems, false, "--tls-auth-clients yes: give the authority that signs the clients' "
		    "certificates with --tls-ca-cert-file");
	explicit_bzero(settings->password, sizeof settings->password);
}
