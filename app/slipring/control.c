#include "control.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"
#include "machine/trust.h"

enum { TIMEOUT_MS = 5000, PORT = 7480, PATH_SIZE = 1024, TOKEN_SIZE = 512 };

struct control {
	CURL *curl;
	char socket[108], url[PATH_SIZE]; /* url: up to the path */
	char token[TOKEN_SIZE];           /* "Authorization: Bearer ..." */
	char error[CURL_ERROR_SIZE];
	CURLcode failed;                  /* the last transfer; else CURLE_OK */
};

/* --- where ------------------------------------------------------------------------------ */

static bool
is_socket(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && S_ISSOCK(st.st_mode);
}

/* A path, or a URL without a path. */
static int
at_place(struct cli *cli, struct control *control, const char *where)
{
	bool clear = strncmp(where, "http://", 7) == 0;
	size_t len = strlen(where);

	if (clear && (cli->ca_file || cli->cert_file))
		return cli_fail(cli, EXIT_USAGE, "%s: --ca and --cert are for https://", where);
	if (clear || strncmp(where, "https://", 8) == 0) {
		while (len > 0 && where[len - 1] == '/')
			len--;
		snprintf(control->url, sizeof control->url, "%.*s", (int)len, where);
		return EXIT_OK;
	}
	if (len >= sizeof control->socket)
		return cli_fail(cli, EXIT_USAGE, "%s: too long for a socket's path", where);
	if (!is_socket(where))
		return cli_fail(cli, errno == EACCES ? EXIT_USAGE : EXIT_UNREACHABLE,
		    "%s: no such socket, and not a URL that begins with http:// or https://", where);
	memcpy(control->socket, where, len + 1);
	snprintf(control->url, sizeof control->url, "http://localhost");
	return EXIT_OK;
}

static bool
is_this_machine(const char *host)
{
	struct in_addr address;

	return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
	    (inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == 127);
}

/*
 * Its socket, or TCP: with TLS, which slipringd demands of an address that others reach, so that no token travels
 * in clear text. Where control.insecure is set a URL must say http://.
 */
static int
at_host(struct cli *cli, struct control *control)
{
	char path[PATH_SIZE], place[PATH_SIZE], url[PATH_SIZE + 8];

	local_socket_path(cli->host, path, sizeof path);
	if (!strchr(cli->host, '/') && is_socket(path))
		return at_place(cli, control, path);
	cli_print_place(place, sizeof place, cli->host, PORT);
	snprintf(url, sizeof url, "http%s://%s", is_this_machine(cli->host) && !cli->ca_file && !cli->cert_file ? "" : "s", place);
	return at_place(cli, control, url);
}

bool
control_find_socket(const struct cli *cli, char *path, size_t size)
{
	const char *host = cli->host ? cli->host : getenv("SLIPRING_HOST");
	struct local_nodes nodes;

	if (cli->control_at) {
		snprintf(path, size, "%s", cli->control_at);
	} else if (host && host[0]) {
		local_socket_path(host, path, size);
	} else {
		local_nodes_find(&nodes);
		local_socket_path(nodes.meant[0] ? nodes.meant : "n1", path, size);
	}
	return is_socket(path);
}

int
control_ask_for_name(const struct cli *cli, const struct local_nodes *nodes)
{
	/* Nodes with --port-offset may have their sockets before n1 has. */
	const char *first = nodes->running[0];
	const bool awaits_n1 = cli->wait && first[0] == 'n' && strspn(first + 1, "0123456789") == strlen(first + 1);
	char names[200] = "";

	for (int i = 0; i < nodes->count; i++)
		snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", i ? ", " : "", nodes->running[i]);
	return cli_fail(cli, nodes->meant[0] || awaits_n1 ? EXIT_UNREACHABLE : EXIT_USAGE,
	    "no node named, and n1 is not running: use -H with one that is: %s", names);
}

bool
control_is_meant(const struct cli *cli)
{
	const char *host = getenv("SLIPRING_HOST"), *where = getenv("SLIPRING_CONTROL");
	char path[PATH_SIZE];

	if (cli->control_at)
		return true;
	if (cli->host || (host && host[0]) || cli->port || cli->key_file)
		return false;
	return (where && where[0]) || control_find_socket(cli, path, sizeof path);
}

const char *
control_place(const struct cli *cli)
{
	return cli->control->socket[0] ? cli->control->socket : cli->control->url;
}

static int
find_place(struct cli *cli, struct control *control)
{
	const char *where = cli->control_at ? cli->control_at : getenv("SLIPRING_CONTROL");
	const char *host = cli->host ? cli->host : getenv("SLIPRING_HOST");
	char path[PATH_SIZE];
	struct local_nodes nodes;

	if (where && where[0] && (cli->control_at || !cli->host))
		return at_place(cli, control, where);
	if (host && host[0]) {
		cli->host = host;
		return cli_split_port(cli) ? at_host(cli, control) : EXIT_USAGE;
	}
	local_nodes_find(&nodes);
	if (nodes.is_choice_open)
		return control_ask_for_name(cli, &nodes);
	if (control_find_socket(cli, path, sizeof path))
		return at_place(cli, control, path);
	if (cli->wait)
		return cli_fail(cli, EXIT_UNREACHABLE, "no node has a control socket in %s", local_run_dir());
	return cli_fail(cli, EXIT_USAGE, "no node named: use -H NODE for the one whose socket is %s/NODE.sock, or "
	    "--control SOCKET|URL", local_run_dir());
}

/* The first word of the file, or $SLIPRING_TOKEN. */
static int
find_token(struct cli *cli, struct control *control)
{
	char text[SMALL_TEXT_SIZE];
	const char *given = getenv("SLIPRING_TOKEN"), *word = given ? given : "";
	int len = (int)strlen(word);

	if (cli->token_file) {
		if (!small_text_read(cli, "--token-file", cli->token_file, text))
			return EXIT_USAGE;
		word = text + strspn(text, " \t\r\n");
		len = (int)strcspn(word, " \t\r\n");
	}
	if (len > 0)
		snprintf(control->token, sizeof control->token, "Authorization: Bearer %.*s", len, word);
	explicit_bzero(text, sizeof text);
	return EXIT_OK;
}

int
control_open(struct cli *cli)
{
	struct control *control = cli->control_memory ? cli->control_memory : cli_alloc(cli, sizeof *control);
	int code;

	cli->control_memory = memset(control, 0, sizeof *control);
	code = find_place(cli, control);
	if (code == EXIT_OK)
		code = find_token(cli, control);
	if (code != EXIT_OK)
		return code;
	control->curl = curl_easy_init();
	if (!control->curl)
		return cli_fail(cli, EXIT_REFUSED, "out of memory");
	cli->control = control;
	return EXIT_OK;
}

int
control_open_beside_cache(struct cli *cli)
{
	const char *where = getenv("SLIPRING_CONTROL");
	char socket[256];

	if (!cli->control_at && cli->host_implied && where && where[0])
		cli->control_at = where;
	if (!cli->control_at && !control_find_socket(cli, socket, sizeof socket) &&
	    (strchr(cli->host, ',') || cli->options.port != SLIPRING_PORT))
		return cli_fail(cli, EXIT_USAGE, "%s does not follow from a port or a list of hosts",
		    cli->command->way == WAY_BOTH ? "--control is needed: the control plane's address" : "its address");
	return control_open(cli);
}

void
control_close(struct cli *cli)
{
	if (cli->control)
		curl_easy_cleanup(cli->control->curl);
	cli->control = NULL;
}

/* --- one transfer ------------------------------------------------------------------------ */

static size_t
gather(char *data, size_t size, size_t count, void *context)
{
	struct control_answer *answer = context;
	size_t len = size * count;
	char *text = realloc(answer->text, answer->len + len + 1);

	if (!text)
		return 0;
	memcpy(text + answer->len, data, len);
	answer->text = text;
	answer->len += len;
	answer->text[answer->len] = '\0';
	return len;
}

static void
prepare(struct cli *cli, const char *method, const char *path, struct curl_slist *fields)
{
	struct control *control = cli->control;
	const char *trusted = cli->ca_file ? cli->ca_file : trust_find_file();
	char url[2 * PATH_SIZE + 3 * RESP_KEY_LEN_MAX];

	curl_easy_reset(control->curl);
	snprintf(url, sizeof url, "%s%s", control->url, path);
	control->error[0] = '\0';
	curl_easy_setopt(control->curl, CURLOPT_URL, url);
	curl_easy_setopt(control->curl, CURLOPT_CUSTOMREQUEST, method);
	curl_easy_setopt(control->curl, CURLOPT_PATH_AS_IS, 1L);
	curl_easy_setopt(control->curl, CURLOPT_PROTOCOLS_STR, "http,https");
	curl_easy_setopt(control->curl, CURLOPT_PROXY, "");
	curl_easy_setopt(control->curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(control->curl, CURLOPT_ERRORBUFFER, control->error);
	curl_easy_setopt(control->curl, CURLOPT_HTTPHEADER, fields);
	if (control->socket[0])
		curl_easy_setopt(control->curl, CURLOPT_UNIX_SOCKET_PATH, control->socket);
	if (trusted)
		curl_easy_setopt(control->curl, CURLOPT_CAINFO, trusted);
	if (cli->cert_file) {
		curl_easy_setopt(control->curl, CURLOPT_SSLCERT, cli->cert_file);
		curl_easy_setopt(control->curl, CURLOPT_SSLKEY, cli->cert_key_file ? cli->cert_key_file : cli->cert_file);
	}
}

/* What may mend it. */
static const char *
advice(const struct cli *cli)
{
	const struct control *control = cli->control;
	CURLcode failed = control->failed;

	if (failed == CURLE_COULDNT_CONNECT && cli->port)
		return "; a port in --host is for the native protocol, use --control URL to give the control plane's "
		    "port";
	if (failed == CURLE_PEER_FAILED_VERIFICATION)
		return "; give the CA that signed its certificate with --ca FILE";
	if (failed == CURLE_SSL_CONNECT_ERROR)
		return "; if it does not use TLS, use --control http://..., which sends the token in clear text";
	if ((failed == CURLE_GOT_NOTHING || failed == CURLE_RECV_ERROR) && !control->socket[0] &&
	    strncmp(control->url, "http:", 5) == 0)
		return "; if it uses TLS, use --control https://...";
	return "";
}

int
control_unreached(const struct cli *cli)
{
	const struct control *control = cli->control;
	const char *why = control->error[0] ? control->error : curl_easy_strerror(control->failed);

	if (control->failed == CURLE_SSL_CERTPROBLEM || control->failed == CURLE_SSL_CACERT_BADFILE)
		return cli_fail(cli, EXIT_USAGE, "%s", why);
	if (control->failed == CURLE_COULDNT_CONNECT && control->socket[0]) /* curl would name port 80 of localhost */
		return cli_fail(cli, EXIT_UNREACHABLE,
		    "%s: cannot connect: the node has stopped, or this user may not open its socket", control->socket);
	return cli_fail(cli, EXIT_UNREACHABLE, "%s: %s%s", control_place(cli), why, advice(cli));
}

static struct curl_slist *
fields_of(const struct control *control, const char *const *headers)
{
	struct curl_slist *fields = curl_slist_append(NULL, "Accept: application/json, */*");

	if (control->token[0])
		fields = curl_slist_append(fields, control->token);
	for (; headers && *headers; headers++)
		fields = curl_slist_append(fields, *headers);
	return fields;
}

int
control_send(struct cli *cli, const struct control_request *request, struct control_answer *answer)
{
	struct curl_slist *fields = fields_of(cli->control, request->headers);
	const long timeout_ms =
	    cli->timeout_ms ? cli->timeout_ms : request->timeout_ms ? request->timeout_ms : TIMEOUT_MS;

	*answer = (struct control_answer){ 0 };
	prepare(cli, request->method, request->path, fields);
	if (request->body) {
		curl_easy_setopt(cli->control->curl, CURLOPT_POSTFIELDSIZE, (long)request->body_len);
		curl_easy_setopt(cli->control->curl, CURLOPT_POSTFIELDS, request->body);
	}
	curl_easy_setopt(cli->control->curl, CURLOPT_TIMEOUT_MS, timeout_ms);
	curl_easy_setopt(cli->control->curl, CURLOPT_WRITEFUNCTION, gather);
	curl_easy_setopt(cli->control->curl, CURLOPT_WRITEDATA, answer);
	cli->control->failed = curl_easy_perform(cli->control->curl);
	curl_slist_free_all(fields);
	if (cli->control->failed != CURLE_OK) {
		control_free(answer);
		return control_unreached(cli);
	}
	curl_easy_getinfo(cli->control->curl, CURLINFO_RESPONSE_CODE, &answer->status);
	cli->was_denied = answer->status == 401 || answer->status == 403;
	if (answer->text)
		answer->json = json_loadb(answer->text, answer->len, JSON_ALLOW_NUL, NULL);
	return EXIT_OK;
}

/* control_send() with a body of JSON, which it frees, or with none. */
static int
ask(struct cli *cli, const char *method, const char *path, json_t *body, struct control_answer *answer)
{
	static const char *const json_headers[] = { "Content-Type: application/json", NULL };
	struct control_request request = { .method = method, .path = path, .headers = body ? json_headers : NULL };
	char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
	int code;

	if (strcmp(method, "POST") == 0) {
		request.body = text ? text : "";
		request.body_len = strlen(request.body);
	}
	code = control_send(cli, &request, answer);
	json_decref(body);
	free(text);
	return code;
}

/* Says why the node refuses, as it says it. */
static int
complain(struct cli *cli, const struct control_answer *answer)
{
	const char *code = json_string_value(json_object_get(answer->json, "code"));
	const char *error = json_string_value(json_object_get(answer->json, "error"));
	int exit_code = code && strcmp(code, "not_found") == 0 ? EXIT_NO : EXIT_REFUSED;

	if (cli->json && json_is_object(answer->json) && !(cli->complaint && cli->complaint->hold)) {
		json_dumpf(answer->json, stdout, JSON_COMPACT);
		putchar('\n');
		return exit_code;
	}
	return cli_fail(cli, exit_code, "%s (%s, HTTP %ld)", error ? error : "the node refused the request",
	    code ? code : "no code",
	    answer->status);
}

int
control_require_success(struct cli *cli, struct control_answer *answer)
{
	int code;

	if (answer->status / 100 == 2)
		return EXIT_OK;
	code = complain(cli, answer);
	control_free(answer);
	return code;
}

int
control_ask(struct cli *cli, const char *method, const char *path, json_t *body, struct control_answer *answer)
{
	int code = ask(cli, method, path, body, answer);

	return code == EXIT_OK ? control_require_success(cli, answer) : code;
}

int
control_ask_allowing(struct cli *cli, const char *path, long status, struct control_answer *answer)
{
	int code = ask(cli, "GET", path, NULL, answer);

	return code == EXIT_OK && answer->status != status ? control_require_success(cli, answer) : code;
}

void
control_free(struct control_answer *answer)
{
	free(answer->text);
	json_decref(answer->json);
	*answer = (struct control_answer){ 0 };
}

/* --- lines as they come ------------------------------------------------------------------- */

struct lines {
	struct cli *cli;
	bool (*line)(void *context, const char *text);
	void *context;
	struct control_answer kept; /* the line that has begun, or an error's body */
	bool ended;
};

static size_t
split(char *data, size_t size, size_t count, void *context)
{
	struct lines *lines = context;
	long status = 0;
	char *newline;

	if (gather(data, size, count, &lines->kept) == 0)
		return 0;
	curl_easy_getinfo(lines->cli->control->curl, CURLINFO_RESPONSE_CODE, &status);
	while (status == 200 && !lines->ended && (newline = memchr(lines->kept.text, '\n', lines->kept.len))) {
		size_t used = (size_t)(newline + 1 - lines->kept.text);

		*newline = '\0';
		lines->ended = !lines->line(lines->context, lines->kept.text);
		memmove(lines->kept.text, newline + 1, lines->kept.len - used + 1);
		lines->kept.len -= used;
	}
	return lines->ended ? 0 : size * count;
}

/* Called several times a second: a signal ends the transfer. */
static int
look_up(void *context, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
	(void)context;
	(void)a;
	(void)b;
	(void)c;
	(void)d;
	return interrupted();
}

int
control_lines(struct cli *cli, const char *path, uint32_t idle_ms, bool (*line)(void *context, const char *text),
    void *context)
{
	struct lines lines = { .cli = cli, .line = line, .context = context };
	struct curl_slist *fields = fields_of(cli->control, NULL);
	int code = EXIT_OK;

	prepare(cli, "GET", path, fields);
	curl_easy_setopt(cli->control->curl, CURLOPT_WRITEFUNCTION, split);
	curl_easy_setopt(cli->control->curl, CURLOPT_WRITEDATA, &lines);
	curl_easy_setopt(cli->control->curl, CURLOPT_NOPROGRESS, 0L);
	curl_easy_setopt(cli->control->curl, CURLOPT_XFERINFOFUNCTION, look_up);
	curl_easy_setopt(cli->control->curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(cli->control->curl, CURLOPT_LOW_SPEED_TIME, (long)(idle_ms / 1000));
	cli->control->failed = curl_easy_perform(cli->control->curl);
	curl_slist_free_all(fields);
	curl_easy_getinfo(cli->control->curl, CURLINFO_RESPONSE_CODE, &lines.kept.status);
	if (cli->control->failed != CURLE_OK && !lines.ended && !interrupted()) {
		code = EXIT_UNREACHABLE;
	} else if (!lines.ended && lines.kept.status != 200 && lines.kept.text) {
		lines.kept.json = json_loadb(lines.kept.text, lines.kept.len, 0, NULL);
		code = complain(cli, &lines.kept);
	}
	control_free(&lines.kept);
	return code;
}

/* --- queries ------------------------------------------------------------------------------ */

/* Whatever the locale says of letters. */
static bool
is_plain(uint8_t byte)
{
	return (byte >= '0' && byte <= '9') || (byte >= 'A' && byte <= 'Z') || (byte >= 'a' && byte <= 'z');
}

bool
control_escape(char *path, size_t size, const void *value, size_t len)
{
	const uint8_t *bytes = value;
	size_t at = strlen(path);

	for (size_t i = 0; i < len; i++) {
		if (at + 4 > size)
			return false;
		if (is_plain(bytes[i]) || (bytes[i] && strchr("-._~", bytes[i])))
			path[at++] = (char)bytes[i];
		else
			at += (size_t)snprintf(path + at, size - at, "%%%02X", bytes[i]);
		path[at] = '\0';
	}
	return true;
}

bool
control_query(char *path, size_t size, const char *name, const void *value, size_t len)
{
	size_t at = strlen(path);

	if (at + strlen(name) + 3 > size)
		return false;
	snprintf(path + at, size - at, "%c%s=", strchr(path, '?') ? '&' : '?', name);
	return control_escape(path, size, value, len);
}

/* --- keys and items ----------------------------------------------------------------------- */

/* The first byte is always written as %XX: /v1/cache/keys is another path than that of the key "keys". */
bool
control_key_path(char *path, size_t size, const uint8_t *key, size_t key_len, const char *flag)
{
	if (key_len == 0)
		snprintf(path, size, "/v1/cache/");
	else
		snprintf(path, size, "/v1/cache/%%%02X", key[0]);
	return (key_len == 0 || control_escape(path, size, key + 1, key_len - 1)) &&
	    control_query(path, size, flag, "true", 4);
}

bool
control_item_value(const json_t *item, uint8_t *value, size_t *len)
{
	const json_t *text = json_object_get(item, "value");
	const char *encoding = json_string_value(json_object_get(item, "encoding"));
	size_t text_len = json_string_length(text);

	if (!json_is_string(text) || !encoding)
		return false;
	if (strcmp(encoding, "base64") == 0)
		return sodium_base642bin(value, text_len, json_string_value(text), text_len, NULL, len, NULL,
		    sodium_base64_VARIANT_ORIGINAL) == 0;
	memcpy(value, json_string_value(text), text_len);
	*len = text_len;
	return true;
}
