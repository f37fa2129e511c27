#include "slipringd/config/redis_conf.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/textfile.h"
#include "slipringd/config/redis_directives.h"

static const char password_path[] = "/etc/slipring/redis.password", users_path[] = "/etc/slipring/users.acl";

struct conversion {
	const char *name;
	FILE *notes;
	uint32_t line, known, needless, refused;
	bool has_save, has_users;
	struct redis_settings settings;
	struct config config;
};

/* --- lines ------------------------------------------------------------------------------------ */

/* Takes the character that stands behind a backslash, in double quotes. */
static char
take_escape(char **at)
{
	static const char letters[] = "nrtba", meanings[] = "\n\r\t\b\a";
	const char letter = *(*at)++, *known = strchr(letters, letter);
	const char digits[3] = { (*at)[0], (char)((*at)[0] ? (*at)[1] : 0), 0 };

	if (letter != 'x' || !isxdigit((unsigned char)digits[0]) || !isxdigit((unsigned char)digits[1]))
		return (char)(known ? meanings[known - letters] : letter);
	*at += 2;
	return (char)strtoul(digits, NULL, 16);
}

/* Unquotes a word in place. Returns the position behind it, or NULL if a quote is not closed. */
static char *
take_word(char *at)
{
	char *to = at, quote = 0, c;

	while ((c = *at) != '\0' && (quote || !isspace((unsigned char)c))) {
		at++;
		if (c == quote || (!quote && (c == '"' || c == '\'')))
			quote = (char)(quote ? 0 : c);
		else if (c == '\\' && quote == '"' && *at)
			*to++ = take_escape(&at);
		else
			*to++ = (char)(c == '\\' && quote && *at == quote ? *at++ : c);
	}
	at += c != '\0';
	*to = '\0';
	return quote ? NULL : at;
}

static void
note(struct conversion *conversion, bool is_refused, const char *directive, const char *why)
{
	conversion->refused += is_refused;
	fprintf(conversion->notes, "%s:%u: %s: ", conversion->name, conversion->line,
	    is_refused ? "refused" : "not carried over");
	for (size_t i = 0; directive[i] && i < SCHEMA_PATH_SIZE; i++)
		fputc(isprint((unsigned char)directive[i]) ? directive[i] : '?', conversion->notes);
	fprintf(conversion->notes, ": %s\n", why);
}

/* For what no single line has caused. */
static void
refuse(struct conversion *conversion, const char *what, const char *why)
{
	conversion->refused++;
	fprintf(conversion->notes, "%s: refused: %s%s%s\n", conversion->name, what, *what ? ": " : "", why);
}

static void
take_line(struct conversion *conversion, char *at)
{
	const char *words[1 + DIRECTIVE_WORDS_MAX];
	enum directive_fate fate;
	uint32_t count = 0;
	struct why why;
	bool is_user;

	while (at && *(at += strspn(at, " \t\r\v\f")) && (count > 0 || *at != '#') && count <= DIRECTIVE_WORDS_MAX) {
		words[count++] = at;
		at = take_word(at);
	}
	if (count == 0)
		return;
	if (!at) {
		note(conversion, true, count > 1 ? words[0] : "this line", "a quote is not closed");
		return;
	}
	fate = redis_settings_take(&conversion->settings, words[0], words + 1, count - 1, &why);
	conversion->known += fate != DIRECTIVE_UNKNOWN;
	conversion->needless += fate == DIRECTIVE_NEEDLESS;
	conversion->has_save |= strcasecmp(words[0], "save") == 0;
	is_user = strcasecmp(words[0], "user") == 0; /* the YAML names a file for these, so they cannot get lost */
	conversion->has_users |= is_user;
	/* An unknown directive may be a mistyped restriction. Redis does not start with one either. */
	if (fate != DIRECTIVE_TAKEN && fate != DIRECTIVE_NEEDLESS)
		note(conversion, (fate == DIRECTIVE_REFUSED && !is_user) || fate == DIRECTIVE_UNKNOWN, words[0],
		    why.text);
}

/* --- settings --------------------------------------------------------------------------------- */

static void
add_default(struct conversion *conversion, bool is_given, const char *directive, const char *first, const char *second)
{
	struct why why;

	if (!is_given)
		redis_settings_take(&conversion->settings, directive, (const char *[]){ first, second },
		    second ? 2 : 1, &why);
}

/* Otherwise Redis' protected mode serves only this machine, as a node does by default. */
static bool
is_for_others(const struct conversion *conversion)
{
	const struct redis_settings *settings = &conversion->settings;

	return *settings->password || conversion->has_users || settings->is_set[CONFIG_auth_users_file] ||
	    settings->is_unprotected;
}

/* The YAML names files for the secrets, so that no node starts without them. */
static void
finish_settings(struct conversion *conversion)
{
	struct redis_settings *settings = &conversion->settings;
	struct why why;

	add_default(conversion, settings->is_set[CONFIG_sockets_bind] || !is_for_others(conversion), "bind", "*", NULL);
	add_default(conversion, settings->is_set[CONFIG_memory], "maxmemory", "0", NULL);
	add_default(conversion, settings->is_set[CONFIG_eviction], "maxmemory-policy", "noeviction", NULL);
	add_default(conversion, conversion->has_save, "save", "60", "1");
	if (!redis_settings_finish(settings, &why))
		refuse(conversion, "", why.text);
	if (settings->needs_certificates && settings->is_set[CONFIG_tls_cert] &&
	    !settings->is_set[CONFIG_tls_client_ca])
		refuse(conversion, "tls-auth-clients yes", "it needs tls-ca-cert-file");
	if (conversion->has_users && settings->is_set[CONFIG_auth_users_file])
		refuse(conversion, "user", "there is an aclfile too; move these lines into it");
	if (settings->is_unprotected && !*settings->password)
		redis_settings_set(settings, CONFIG_auth_open, "resp");
	if (strcmp(settings->values[CONFIG_memory], "50%") == 0)
		fprintf(conversion->notes, "%s: a node needs a limit, so memory is half of the machine's\n",
		    conversion->name);
	if (*settings->password) {
		redis_settings_set(settings, CONFIG_resp_password_file, password_path);
		fprintf(conversion->notes, "%s: not carried over: the password of requirepass. Write it into %s, which "
		    "only the node's user may read\n", conversion->name, password_path);
	}
	if (settings->is_set[CONFIG_pid_file]) { /* Redis still runs while its keys are copied */
		settings->is_set[CONFIG_pid_file] = false;
		fprintf(conversion->notes, "%s: not carried over: pidfile, which is Redis' own file. If you need one, "
		    "set pid_file\n", conversion->name);
	}
	if (conversion->has_users)
		redis_settings_set(settings, CONFIG_auth_users_file, users_path);
	if (conversion->needless > 0)
		fprintf(conversion->notes, "%s: other lines only tune what a node does not have (%u)\n",
		    conversion->name, conversion->needless);
}

/* Sets `value` to the setting as YAML, which can have only UTF-8. */
static bool
convert_value(struct conversion *conversion, uint32_t key, char value[CONFIG_VALUE_SIZE], struct why *why)
{
	const struct schema schema = config_schema(1ull << 40);
	const char *text = conversion->settings.values[key];
	json_t *string = json_string(text);

	json_decref(string);
	if (!string)
		return value_refuse(why, "its value is not UTF-8");
	if (!schema_set_text(&schema, key, &conversion->config, text, why))
		return false;
	if (key == CONFIG_memory) /* a percentage is of the node's machine */
		snprintf(value, CONFIG_VALUE_SIZE, "%s", text);
	else
		schema_print_value(&schema.keys[key], &conversion->config, value, CONFIG_VALUE_SIZE);
	return true;
}

static void
check_settings(struct conversion *conversion)
{
	char value[CONFIG_VALUE_SIZE];
	struct why why;

	for (uint32_t key = 0; key < CONFIG_KEY_COUNT; key++)
		if (conversion->settings.is_set[key] && !convert_value(conversion, key, value, &why))
			refuse(conversion, config_schema(0).keys[key].path, why.text);
}

static void
print_settings(struct conversion *conversion, FILE *yaml)
{
	const struct schema schema = config_schema(0);
	char value[CONFIG_VALUE_SIZE], group[SCHEMA_PATH_SIZE] = "";
	struct why why;

	for (uint32_t key = 0; key < CONFIG_KEY_COUNT; key++) {
		const char *path = schema.keys[key].path, *dot = strchr(path, '.');
		const size_t group_len = dot ? (size_t)(dot - path) + 1 : 0;

		if (!conversion->settings.is_set[key])
			continue;
		CHECK(convert_value(conversion, key, value, &why));
		if (dot && strncmp(group, path, group_len) != 0)
			fprintf(yaml, "%.*s:\n", (int)group_len - 1, path);
		snprintf(group, sizeof group, "%.*s", (int)group_len, path);
		fprintf(yaml, "%s%s: %s\n", dot ? "  " : "", path + group_len, value);
	}
}

enum redis_conf_result
redis_conf_convert(const char *name, char *text, FILE *yaml, FILE *notes)
{
	struct conversion *conversion = calloc(1, sizeof *conversion);
	enum redis_conf_result result = REDIS_CONF_NONE;
	bool has_lines = false;

	if (!conversion)
		abort();
	conversion->name = name;
	conversion->notes = notes;
	for (char *line; (line = strsep(&text, "\n")) != NULL;) {
		conversion->line++;
		has_lines |= !strchr("#", line[strspn(line, " \t\r")]);
		take_line(conversion, line);
	}
	if (conversion->known > 0 || !has_lines) {
		finish_settings(conversion);
		check_settings(conversion);
		result = conversion->refused > 0 ? REDIS_CONF_REFUSED : REDIS_CONF_CONVERTED;
	}
	if (result == REDIS_CONF_CONVERTED)
		print_settings(conversion, yaml);
	else
		fprintf(notes, "%s: %s\n", name, result == REDIS_CONF_NONE ? "no line has a directive of Redis" :
		    "nothing was converted. In a copy of the file, correct what is refused, or delete what you can do "
		    "without");
	explicit_bzero(conversion, sizeof *conversion);
	free(conversion);
	return result;
}

enum redis_conf_result
redis_conf_convert_file(const char *path, FILE *yaml, FILE *notes)
{
	FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
	char *bytes = file ? malloc(YAML_SIZE_MAX + 1 + TEXTFILE_ROOM(YAML_SIZE_MAX)) : NULL;
	size_t len = bytes ? fread(bytes, 1, YAML_SIZE_MAX + 1, file) : 0;
	const char *problem = !bytes || ferror(file) ? strerror(errno) : len > YAML_SIZE_MAX ? "longer than 1 MiB" :
	    textfile_whole(bytes, len, bytes + YAML_SIZE_MAX + 1, &len);
	const enum redis_conf_result result = problem ? REDIS_CONF_NONE :
	    redis_conf_convert(path, bytes + YAML_SIZE_MAX + 1, yaml, notes);

	if (problem)
		fprintf(notes, "%s: %s\n", path, problem);
	if (file && file != stdin)
		fclose(file);
	free(bytes); // NOLINT(clang-analyzer-unix.Stream): fopen() never returns stdin
	return result;
}

bool
redis_conf_is_one(const char *path)
{
	struct stat file;
	FILE *nowhere;
	bool is_conf;

	/* A pipe cannot be read a second time. */
	if (stat(path, &file) != 0 || !S_ISREG(file.st_mode) || !(nowhere = fopen("/dev/null", "we")))
		return false;
	is_conf = redis_conf_convert_file(path, nowhere, nowhere) != REDIS_CONF_NONE;
	fclose(nowhere);
	return is_conf;
}
