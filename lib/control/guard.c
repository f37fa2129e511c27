/* Who may pass: the Host a request names, the caller, the caller's scope, the body's length. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "control/server.h"

enum { HOST_SIZE = 256 };

static const struct verdict fine;

struct tally {
	const char *name;
	int count;
};

static enum MHD_Result
count_header(void *context, enum MHD_ValueKind kind, const char *name, const char *value)
{
	struct tally *tally = context;

	(void)kind;
	(void)value;
	tally->count += strcasecmp(name, tally->name) == 0;
	return MHD_YES;
}

/* A header field that came twice could mean one thing to us and another to a proxy. */
static int
times_given(struct MHD_Connection *connection, const char *name)
{
	struct tally tally = { name, 0 };

	MHD_get_connection_values(connection, MHD_HEADER_KIND, count_header, &tally);
	return tally.count;
}

/* --- Host ----------------------------------------------------------------------------- */

/* Cuts "name:port" and "[address]:port" down to the name; false when the port is no number. */
static bool
cut_port(char *host)
{
	char *name_end = host[0] == '[' ? strchr(host, ']') : host + strcspn(host, ":");

	if (!name_end)
		return false;
	char *port = host[0] == '[' ? name_end + 1 : name_end;
	if (*port && (*port != ':' || port[1 + strspn(port + 1, "0123456789")]))
		return false;
	*name_end = '\0';
	if (host[0] == '[')
		memmove(host, host + 1, strlen(host));
	return *host;
}

static bool
is_address(const char *host)
{
	uint8_t address[16];

	return inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
}

/*
 * A name of somebody else's that resolves to us is how a web page reaches a service on
 * its visitor's machine (DNS rebinding); an address cannot be rebound.
 */
static bool
is_ours(const struct http_config *config, const char *host)
{
	if (is_address(host) || strcasecmp(host, "localhost") == 0)
		return true;
	for (uint32_t i = 0; i < config->host_count; i++)
		if (strcasecmp(config->hosts[i], host) == 0)
			return true;
	return false;
}

struct verdict
guard_host(const struct http *http, struct MHD_Connection *connection, bool tcp)
{
	const char *given = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
	char host[HOST_SIZE];

	if (!given || times_given(connection, "Host") != 1 || strlen(given) >= sizeof host)
		return (struct verdict){ REFUSAL_BAD_HOST, "exactly one Host header is required" };
	memcpy(host, given, strlen(given) + 1);
	if (!cut_port(host))
		return (struct verdict){ REFUSAL_BAD_HOST, "Host must be a name or address, with an optional port" };
	if (tcp && !is_ours(&http->config, host))
		return (struct verdict){ REFUSAL_UNKNOWN_HOST,
			"Host is not this node's name or address; add other names to control.host_names" };
	return fine;
}

/* --- the caller ------------------------------------------------------------------------ */

/* The kernel says who opened the socket: its owner, or root. */
static struct verdict
by_unix(struct MHD_Connection *connection, struct identity *who)
{
	int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	struct ucred peer;
	socklen_t len = sizeof peer;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 || (peer.uid != 0 && peer.uid != geteuid()))
		return (struct verdict){ REFUSAL_FORBIDDEN, "only this socket's owner and root may use it" };
	*who = (struct identity){ .by = "unix", .scope = SCOPE_ADMIN };
	snprintf(who->name, sizeof who->name, "uid:%u", (unsigned)peer.uid);
	return fine;
}

static void
take_on(struct identity *who, const struct token *token)
{
	*who = (struct identity){ .by = token->certificate ? "certificate" : "token", .scope = token->scope };
	memcpy(who->name, token->name, sizeof who->name);
}

static struct verdict
by_bearer(const struct http *http, struct MHD_Connection *connection, const char *given, struct identity *who)
{
	const struct token *token;

	if (times_given(connection, "Authorization") != 1 || strncasecmp(given, "Bearer ", 7) != 0)
		return (struct verdict){ REFUSAL_BAD_TOKEN, "Authorization must be one Bearer token" };
	token = tokens_find(security_tokens(http->config.security), given + 7 + strspn(given + 7, " "));
	if (!token)
		return (struct verdict){ REFUSAL_BAD_TOKEN, "no such token" };
	take_on(who, token);
	return fine;
}

/* A browser shows its certificate for any page that has it send something here. Programs name no Origin. */
static bool
is_foreign_page(struct MHD_Connection *connection)
{
	const char *origin = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Origin");
	const char *host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");

	return origin && (strncasecmp(origin, "https://", 8) != 0 || strcasecmp(origin + 8, host) != 0);
}

/* With a client CA every caller needs a certificate; a token, where given, says what it may do. */
static struct verdict
by_tcp(const struct http *http, struct MHD_Connection *connection, struct identity *who)
{
	const char *given = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Authorization");
	const struct token *token = NULL;
	char name[TOKEN_NAME_SIZE];

	if (http->config.security->client_ca) {
		if (!tls_peer_name(connection, name, sizeof name))
			return (struct verdict){ REFUSAL_NO_CERTIFICATE,
				"a client certificate signed by the configured CA is required" };
		token = tokens_certificate(security_tokens(http->config.security), name);
	}
	if (given)
		return by_bearer(http, connection, given, who);
	if (token && is_foreign_page(connection))
		return (struct verdict){ REFUSAL_FOREIGN_ORIGIN,
			"a cross-origin request cannot authenticate with a client certificate; send a token" };
	if (token) {
		take_on(who, token);
		return fine;
	}
	if (http->config.security->client_ca)
		return (struct verdict){ REFUSAL_FORBIDDEN, "the tokens file gives this certificate no scope" };
	return (struct verdict){ REFUSAL_UNAUTHENTICATED, "a bearer token is needed" };
}

bool
guard_peer(struct MHD_Connection *connection, struct endpoint *peer)
{
	const struct sockaddr *from =
	    MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
	const struct sockaddr_in *four = (const void *)from;
	const struct sockaddr_in6 *six = (const void *)from;

	if (from->sa_family != AF_INET && from->sa_family != AF_INET6)
		return false;
	*peer = (struct endpoint){ .port = ntohs(from->sa_family == AF_INET ? four->sin_port : six->sin6_port) };
	if (from->sa_family == AF_INET)
		endpoint_map_ipv4(peer->ip, (const uint8_t *)&four->sin_addr);
	else
		memcpy(peer->ip, &six->sin6_addr, sizeof peer->ip);
	return true;
}

static void
report_login(const struct http *http, struct MHD_Connection *connection)
{
	struct endpoint peer;

	if (guard_peer(connection, &peer))
		http->config.report_login(LOGIN_HTTP, &peer);
}

struct verdict
guard_caller(const struct http *http, struct MHD_Connection *connection, bool tcp, enum control_scope wanted,
    struct identity *who)
{
	struct verdict verdict;

	*who = (struct identity){ .by = "nobody", .scope = SCOPE_NONE };
	if (wanted == SCOPE_NONE)
		return fine;
	verdict = tcp ? by_tcp(http, connection, who) : by_unix(connection, who);
	if (http->config.report_login &&
	    (verdict.refusal == REFUSAL_BAD_TOKEN || verdict.refusal == REFUSAL_NO_CERTIFICATE))
		report_login(http, connection);
	if (!verdict.refusal && who->scope < wanted)
		return (struct verdict){ REFUSAL_FORBIDDEN, wanted == SCOPE_ADMIN ? "this needs scope admin" :
			wanted == SCOPE_WRITE ? "this needs scope write" : "this needs scope read" };
	return verdict;
}

/* --- the body --------------------------------------------------------------------------- */

struct verdict
guard_length(struct MHD_Connection *connection, uint32_t body_max)
{
	const char *length = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Content-Length");

	if (length && times_given(connection, "Content-Length") + times_given(connection, "Transfer-Encoding") != 1)
		return (struct verdict){ REFUSAL_BAD_LENGTH,
		    "only one Content-Length or Transfer-Encoding header is allowed" };
	if (length && strtoull(length, NULL, 10) > body_max)
		return (struct verdict){ REFUSAL_TOO_LARGE, "the body is too long for this path" };
	return fine;
}
