#include "control/route.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static_assert(REFUSAL_COUNT <= 64, "a set of them is 64 bits");

const struct refusal refusals[REFUSAL_COUNT] = {
#define REFUSAL(suffix, code, status, text) [REFUSAL_##suffix] = { code, status, text },
#include "control/refusals.def"
#undef REFUSAL
};

#define OF(suffix) (1ull << REFUSAL_##suffix)
#define OF_ANY (OF(BAD_HOST) | OF(BAD_LENGTH) | OF(BAD_METHOD) | OF(TOO_LARGE) | OF(UNKNOWN_HOST))
#define OF_SCOPED (OF(BAD_TOKEN) | OF(NO_CERTIFICATE) | OF(UNAUTHENTICATED) | OF(FORBIDDEN) | OF(FOREIGN_ORIGIN) | \
	OF(BUSY) | OF(LOADING))
#define OF_KEY (OF(BAD_KEY) | OF(UNSUPPORTED_CONSISTENCY) | OF(NOT_FOUND) | OF(UNEXPECTED) | OF(BUSY) | OF(CHANGED) | \
	OF(DISK_FAILED) | OF(NO_DATABASE) | OF(DENIED) | \
	OF(NO_QUORUM) | OF(NOT_ALL_IN_SYNC) | OF(NO_TOPOLOGY) | OF(OWNER_DEAD) | OF(STALE_EPOCH) | OF(OWNER_TIMEOUT) | OF(TIMEOUT) | OF(OUT_OF_MEMORY))
#define OF_BATCH (OF(BAD_REQUEST) | OF(UNSUPPORTED_CONSISTENCY) | OF(BUSY) | OF(NO_TOPOLOGY) | \
	OF(NO_DATABASE) | OF(OUT_OF_MEMORY) | OF(DENIED))
#define OF_SWEEP (OF(UNEXPECTED) | OF(BUSY) | OF(DISK_FAILED) | OF(NO_TOPOLOGY) | \
	OF(PARTIAL) | OF(TIMEOUT) | OF(OUT_OF_MEMORY) | OF(DENIED))

const struct route routes[ROUTE_COUNT] = {
#define ROUTE(suffix, method, path, scope, kind, body, statuses, refusals, text) \
	{ method, path, SCOPE_##scope, REPLY_##kind, body, statuses, refusals, text },
#include "control/routes.def"
#undef ROUTE
};

#define PARAMETER(suffix, where, name, required, text)
const struct field fields[] = {
#define FIELD(suffix, name, type, text) { ROUTE_##suffix, name, type, text },
#include "control/fields.def"
#undef FIELD
};
#undef PARAMETER
const uint32_t field_count = sizeof fields / sizeof *fields;

#define FIELD(suffix, name, type, text)
const struct parameter parameters[] = {
#define PARAMETER(suffix, where, name, required, text) { ROUTE_##suffix, where, name, required, text },
#include "control/fields.def"
#undef PARAMETER
};
#undef FIELD
const uint32_t parameter_count = sizeof parameters / sizeof *parameters;

static const char *const scopes[] = { "none", "metrics", "read", "write", "admin" };

const char *
scope_name(enum control_scope scope)
{
	return scopes[scope];
}

bool
scope_parse(const char *text, enum control_scope *scope)
{
	for (int i = SCOPE_METRICS; i <= SCOPE_ADMIN; i++) {
		if (strcmp(text, scopes[i]) != 0)
			continue;
		*scope = (enum control_scope)i;
		return true;
	}
	return false;
}

uint64_t
route_refusals(const struct route *route)
{
	return route->refusals | OF_ANY | (route->scope == SCOPE_NONE ? 0 : OF_SCOPED);
}

enum refusal_id
refusal_find(const char *code)
{
	for (int i = REFUSAL_NONE + 1; i < REFUSAL_COUNT; i++)
		if (strcmp(refusals[i].code, code) == 0)
			return (enum refusal_id)i;
	return REFUSAL_UNEXPECTED;
}

static bool
is_path(const struct route *route, const char *path, const char **tail)
{
	const char *brace = strchr(route->path, '{');
	size_t len = brace ? (size_t)(brace - route->path) : 0;

	*tail = NULL;
	if (!brace)
		return strcmp(route->path, path) == 0;
	*tail = path + len;
	return strncmp(route->path, path, len) == 0 && (path[len] || strcmp(brace, "{key}") == 0) &&
	    !strchr(path + len, '/');
}

enum route_id
route_find(const char *method, const char *path, const char **tail)
{
	enum route_id found = ROUTE_NOT_FOUND;

	if (strcmp(method, "HEAD") == 0)
		method = "GET";
	for (int i = 0; i < ROUTE_COUNT; i++) {
		if (!is_path(&routes[i], path, tail))
			continue;
		if (strcmp(routes[i].method, method) == 0)
			return (enum route_id)i;
		found = ROUTE_NOT_ALLOWED;
	}
	*tail = NULL;
	return found;
}

void
route_allowed(const char *path, char *text, uint32_t size)
{
	const char *tail;
	uint32_t at = 0;

	text[0] = '\0';
	for (int i = 0; i < ROUTE_COUNT && at < size; i++)
		if (is_path(&routes[i], path, &tail) && !strstr(text, routes[i].method))
			at += (uint32_t)snprintf(text + at, size - at, "%s%s%s", at ? ", " : "", routes[i].method,
			    strcmp(routes[i].method, "GET") == 0 ? ", HEAD" : "");
}
