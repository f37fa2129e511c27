#include "control/openapi.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "control/http.h"

static bool
is_in(uint64_t set, int refusal)
{
	return set >> refusal & 1;
}

/* An error that the route may answer: by its status, among others of the same one. */
static void
add_error(json_t *responses, const struct refusal *refusal)
{
	char status[12];

	snprintf(status, sizeof status, "%u", refusal->status);
	json_t *response = json_object_get(responses, status);
	const char *text = json_string_value(json_object_get(response, "description"));

	if (!response) {
		response = json_pack("{s:s, s:[], s:{s:{s:{s:s}}}}", "description", "", "x-codes", "content", "application/json",
		    "schema", "$ref", "#/components/schemas/Error");
		json_object_set_new(responses, status, response);
	}
	json_object_set_new(response, "description", json_sprintf("%s%s%s: %s", text ? text : "", text ? "; " : "", refusal->code,
	    refusal->text));
	json_array_append_new(json_object_get(response, "x-codes"), json_string(refusal->code));
}

/* The reply's members; all of them are always there. */
static json_t *
members(enum route_id route)
{
	json_t *properties = json_object(), *required = json_array();

	for (uint32_t i = 0; i < field_count; i++) {
		if (fields[i].route != route)
			continue;
		int len = (int)strcspn(fields[i].type, "?");
		json_t *schema = json_pack("{s:s%, s:s}", "type", fields[i].type, (size_t)len, "description", fields[i].text);

		if (fields[i].type[len])
			json_object_set_new(schema, "nullable", json_true());
		if (strcmp(fields[i].type, "array") == 0)
			json_object_set_new(schema, "items", json_object());
		json_object_set_new(properties, fields[i].name, schema);
		json_array_append_new(required, json_string(fields[i].name));
	}
	return json_pack("{s:s, s:o, s:o}", "type", "object", "properties", properties, "required", required);
}

static json_t *
success_response(enum route_id id)
{
	const struct route *route = &routes[id];
	json_t *content;

	if (route->reply == REPLY_TEXT)
		content = json_pack("{s:{s:{s:s}}}", "text/plain", "schema", "type", "string");
	else if (route->reply == REPLY_FILE)
		content = json_pack("{s:{s:{s:s}}}", "*/*", "schema", "type", "string");
	else if (route->reply == REPLY_EVENTS)
		content = json_pack("{s:{s:o}}", "text/event-stream", "schema", members(id));
	else if (route->reply == REPLY_BYTES)
		content = json_pack("{s:{s:{s:s, s:s}}, s:{s:o}}", "application/octet-stream", "schema", "type", "string", "format",
		    "binary", "application/json", "schema", members(id));
	else if (route->reply == REPLY_LIST)
		content = json_pack("{s:{s:{s:s, s:o}}}", "application/json", "schema", "type", "array", "items", members(id));
	else
		content = json_pack("{s:{s:o}}", "application/json", "schema", members(id));
	return json_pack("{s:s, s:o}", "description", route->text, "content", content);
}

static json_t *
responses(enum route_id id)
{
	const struct route *route = &routes[id];
	json_t *object = json_object();

	for (const char *at = route->statuses; *at; at += strspn(at, " ")) {
		json_object_setn_new(object, at, 3, success_response(id));
		at += 3;
	}
	for (int i = 1; i < REFUSAL_COUNT; i++)
		if (is_in(route_refusals(route), i))
			add_error(object, &refusals[i]);
	return object;
}

static json_t *
parameter_list(enum route_id route)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < parameter_count; i++)
		if (parameters[i].route == route)
			json_array_append_new(list, json_pack("{s:s, s:s, s:b, s:s, s:{s:s}}", "in", parameters[i].where, "name",
			    parameters[i].name, "required", parameters[i].required, "description", parameters[i].text,
			    "schema", "type", "string"));
	return list;
}

static json_t *
operation(enum route_id id)
{
	const struct route *route = &routes[id];
	json_t *object = json_pack("{s:s, s:s, s:o, s:o}", "summary", route->text, "x-scope", scope_name(route->scope),
	    "parameters", parameter_list(id), "responses", responses(id));

	if (route->scope == SCOPE_NONE)
		json_object_set_new(object, "security", json_array());
	if (route->body_max)
		json_object_set_new(object, "requestBody", json_pack("{s:b, s:{s:{s:{s:s, s:i}}}}", "required", 1, "content",
		    strcmp(route->method, "POST") == 0 ? "application/json" : "*/*", "schema", "type",
		    strcmp(route->method, "POST") == 0 ? "object" : "string", "maxLength", (int)route->body_max));
	return object;
}

static json_t *
paths(void)
{
	json_t *object = json_object();

	for (int i = 0; i < ROUTE_COUNT; i++) {
		json_t *path = json_object_get(object, routes[i].path);
		char method[16];
		size_t n = 0;

		for (; routes[i].method[n] && n < sizeof method - 1; n++)
			method[n] = (char)tolower((unsigned char)routes[i].method[n]);
		method[n] = '\0';
		if (!path) {
			path = json_object();
			json_object_set_new(object, routes[i].path, path);
		}
		json_object_set_new(path, method, operation((enum route_id)i));
	}
	return object;
}

json_t *
openapi_document(const char *version)
{
	json_t *error = json_pack("{s:s, s:{s:{s:s, s:s}, s:{s:s, s:s}}, s:[s, s]}", "type", "object", "properties",
	    "code", "type", "string", "description", "stable error code", "error", "type", "string", "description",
	    "human-readable message", "required", "code", "error");
	json_t *bearer = json_pack("{s:s, s:s}", "type", "http", "scheme", "bearer");

	return json_pack("{s:s, s:{s:s, s:s}, s:o, s:{s:{s:o}, s:{s:o}}, s:[{s:[]}]}", "openapi", "3.0.3", "info", "title",
	    "Slipring control plane", "version", version, "paths", paths(), "components", "schemas", "Error", error,
	    "securitySchemes", "bearer", bearer, "security", "bearer");
}

/* --- YAML -------------------------------------------------------------------------------- */

/* Mappings as blocks; keys, scalars and lists as JSON, which is YAML too (YAML 1.2, 1.3). */
static void
print_yaml(json_t *value, int depth, FILE *out)
{
	const char *key;
	json_t *member;

	if (!json_is_object(value) || json_object_size(value) == 0) {
		fputc(' ', out);
		json_dumpf(value, out, JSON_COMPACT | JSON_ENCODE_ANY);
		fputc('\n', out);
		return;
	}
	if (depth > 0)
		fputc('\n', out);
	json_object_foreach(value, key, member) {
		fprintf(out, "%*s\"%s\":", 2 * depth, "", key); /* of routes and fields: nothing to escape */
		print_yaml(member, depth + 1, out);
	}
}

char *
openapi_yaml(const char *version, size_t *len)
{
	json_t *document = openapi_document(version);
	char *text = NULL;
	FILE *out = document ? open_memstream(&text, len) : NULL;

	if (out) {
		print_yaml(document, 0, out);
		if (fclose(out) != 0) {
			free(text);
			text = NULL;
		}
	}
	json_decref(document);
	return text;
}

/* --- doc/reference/HTTP.md -------------------------------------------------------------------------- */

/* "Errors: 400 bad_key; 503 busy, changed." They are in the order of their statuses. */
static void
print_refusals(uint64_t set, FILE *out)
{
	unsigned before = 0;

	for (int i = 1; i < REFUSAL_COUNT; i++) {
		if (!is_in(set, i))
			continue;
		if (refusals[i].status == before)
			fprintf(out, ", %s", refusals[i].code);
		else
			fprintf(out, "%s %u %s", before ? ";" : " Errors:", refusals[i].status, refusals[i].code);
		before = refusals[i].status;
	}
	fputs(before ? ".\n" : "\n", out);
}

static void
print_route(enum route_id id, FILE *out)
{
	const struct route *route = &routes[id];
	bool headed = false;

	fprintf(out, "\n## %s %s\n\n%s\n\nScope: %s. Answers %s", route->method, route->path, route->text,
	    scope_name(route->scope), route->reply == REPLY_TEXT ? "text" :
	    route->reply == REPLY_FILE ? "a file" :
	    route->reply == REPLY_BYTES ? "bytes, or a JSON object" :
	    route->reply == REPLY_EVENTS ? "server-sent events, each a JSON object" :
	    route->reply == REPLY_LIST ? "a JSON list of objects" : "a JSON object");
	if (route->body_max)
		fprintf(out, "; takes a body of at most %u bytes", route->body_max);
	fprintf(out, ". Status: %s.", route->statuses);
	print_refusals(route->refusals, out);
	for (uint32_t i = 0; i < parameter_count; i++) {
		if (parameters[i].route != id)
			continue;
		fprintf(out, "%s| `%s` | %s%s | %s |\n", headed ? "" : "\n| parameter | where | meaning |\n|---|---|---|\n",
		    parameters[i].name, parameters[i].where, parameters[i].required ? ", required" : "", parameters[i].text);
		headed = true;
	}
	headed = false;
	for (uint32_t i = 0; i < field_count; i++) {
		if (fields[i].route != id)
			continue;
		int len = (int)strcspn(fields[i].type, "?");

		fprintf(out, "%s| `%s` | %.*s%s | %s |\n", headed ? "" : "\n| member | type | meaning |\n|---|---|---|\n",
		    fields[i].name, len, fields[i].type, fields[i].type[len] ? " or null" : "", fields[i].text);
		headed = true;
	}
}

static void
print_limits(FILE *out)
{
	fprintf(out, "| limit | value |\n|---|---|\n");
	fprintf(out, "| connections on the UNIX socket | %d |\n", HTTP_UNIX_MAX);
	fprintf(out, "| connections on TCP: in total, per address | %d, %d |\n",
	    HTTP_TCP_MAX, HTTP_TCP_PER_ADDRESS_MAX);
	fprintf(out, "| bytes of request line and header fields | about %d |\n", HTTP_CONNECTION_BYTES);
	fprintf(out, "| idle timeout in seconds | %d |\n", HTTP_IDLE_S);
	fprintf(out, "| seconds from connecting, or from the last reply, to the end of the next reply | %d |\n",
	    HTTP_DEADLINE_S);
}

void
openapi_reference(FILE *out)
{
	fprintf(out,
	    "# The control plane over HTTP\n\n"
	    "<!-- Generated by `make reference` from the tables in lib/control, like /openapi.json. -->\n\n"
	    "The node serves HTTP/1.1 on the UNIX socket `run_dir/node_id.sock`, and on TCP if `control.listen`\n"
	    "is set. Paths are matched without decoding. Every `GET` path also answers `HEAD`.\n"
	    "`GET /openapi.json` returns this reference as OpenAPI.\n"
	    "A browser finds [the live page](../operate/MONITORING.md#the-live-page) at `/`.\n"
	    "[Certificates](../operate/CERTIFICATES.md) sets up TLS.\n\n"
	    "**Authorization.** Each path requires a scope: none, metrics, read, write or admin. Each includes the one\n"
	    "before. Scope metrics shows figures and the cluster's state, but no key or value.\n"
	    "On the UNIX socket (mode 0600; the kernel identifies the caller), its owner and root have scope admin.\n"
	    "Over TCP a caller sends `Authorization: Bearer TOKEN`. `control.tokens_file` has one line per caller:\n"
	    "`NAME SCOPE TOKEN`. With `control.tls_client_ca` every caller also needs a client certificate\n"
	    "signed by that CA. The line `NAME SCOPE -` authorizes the certificate with the common name NAME\n"
	    "without a token. A browser presents its certificate on behalf of any page, so a request with a\n"
	    "foreign `Origin` still needs a token. The file is read at startup and on SIGHUP.\n\n"
	    "**Errors** are `{\"code\": \"forbidden\", \"error\": \"this needs scope admin\"}`. The code is stable;\n"
	    "the text is for people. A request that is not valid HTTP/1.1 gets a plain error page instead, and\n"
	    "/metrics counts it by its status, too. Each path lists the errors that are specific to it.\n\n"
	    "| status | code | meaning | returned by |\n"
	    "|---|---|---|---|\n");
	for (int i = 1; i < REFUSAL_COUNT; i++)
		fprintf(out, "| %u | `%s` | %s | %s |\n", refusals[i].status, refusals[i].code, refusals[i].text,
		    is_in(route_refusals(&routes[ROUTE_HEALTHZ]), i) ? "any path" :
		    is_in(route_refusals(&routes[ROUTE_STATS]), i) ? "any path with a scope" : "");
	fprintf(out,
	    "\n"
	    "**Host.** Over TCP the request's `Host` must be an address, `localhost`, the node's name or one of\n"
	    "`control.host_names`. This prevents DNS rebinding attacks.\n\n"
	    "**Limits.**\n\n");
	print_limits(out);
	fprintf(out,
	    "\n"
	    "At the connection limit, a new connection replaces the one that was idle longest. If all\n"
	    "connections have requests in progress, new ones get 503 `busy`. Paths that need no scope, such as\n"
	    "`/healthz`, are still answered.\n");
	for (int i = 0; i < ROUTE_COUNT; i++)
		print_route((enum route_id)i, out);
}
