#include "slipringd/core/peer_text.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/endpoint.h"

static bool
parse_port(const char *text, uint16_t *port, struct why *why)
{
	uint64_t number;

	if (!value_number_parse(text, &number, why))
		return false;
	if (number < 1 || number > UINT16_MAX)
		return value_refuse(why, "port %.20s is not 1..65535", text);
	*port = (uint16_t)number;
	return true;
}

/* Not a wildcard and not multicast. Not link-local IPv6 either: such an address means nothing without an interface. */
static bool
is_one_machine(const uint8_t ip[16])
{
	static const uint8_t any[16];

	if (endpoint_is_mapped(ip))
		return ip[12] != 0 && ip[12] < 224;
	return memcmp(ip, any, sizeof any) != 0 && ip[0] != 0xff && !(ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80);
}

/* Copies the host. Returns what follows it, which is "" or ":port"; NULL: the text does not begin with a host. */
static const char *
take_host(const char *text, char host[PEER_HOST_MAX + 1])
{
	bool bracket = *text == '[', ipv6 = bracket || strchr(text, ':') != strrchr(text, ':');
	const char *start = text + bracket, *end = start + strcspn(start, ipv6 ? "]" : ":");
	struct in6_addr ip;

	if (end == start || !peer_host_is_valid(view_of(start, (uint32_t)(end - start))))
		return NULL;
	memcpy(host, start, (size_t)(end - start));
	host[end - start] = '\0';
	if (ipv6 && (inet_pton(AF_INET6, host, &ip) != 1 || bracket != (*end == ']')))
		return NULL;
	end += bracket;
	return *end == '\0' || *end == ':' ? end : NULL;
}

bool
peer_text_parse(const char *text, uint16_t port_default, struct peer_text *peer, struct why *why)
{
	const char *at = strchr(text, '@'), *rest;
	char name[VALUE_NAME_SIZE] = "";

	memset(peer, 0, sizeof *peer);
	peer->port = port_default;
	if (at) {
		if ((size_t)(at - text) >= sizeof name)
			return value_refuse(
			    why, "'%.40s': the node id before @ is longer than %zu characters", text, sizeof name - 1);
		memcpy(name, text, (size_t)(at - text));
		if (!value_name_parse(name, peer->id, why))
			return false;
	}
	rest = take_host(at ? at + 1 : text, peer->host);
	if (!rest)
		return value_refuse(why, "'%.40s' is not a node such as cache1, 10.9.0.1:7946, [fd00::1]:7946 or "
		    "n1@10.9.0.1:7946", text);
	return !*rest || parse_port(rest + 1, &peer->port, why);
}

bool
peer_text_host(const char *text, uint16_t port_default, struct peer_text *peer, struct why *why)
{
	uint8_t ip[16];

	if (!peer_text_parse(text, port_default, peer, why))
		return false;
	/* Digits and dots alone are a mistyped address. */
	if (!*peer->id && (sock_ip_parse(peer->host, ip) ? is_one_machine(ip) :
	    peer->host[strspn(peer->host, "0123456789.")] != '\0'))
		return true;
	return value_refuse(why, "'%.40s' is not the name or address of one machine, such as cache1, 10.9.0.1 or "
	    "fd00::1", text);
}

bool
peer_text_bare_host(const char *text, char host[PEER_HOST_MAX + 1], struct why *why)
{
	struct peer_text peer;

	if (!peer_text_host(text, 0, &peer, why))
		return false;
	if (peer.port != 0)
		return value_refuse(why, "'%.40s' has a port; give only the host, and set resp.port", text);
	memcpy(host, peer.host, sizeof peer.host);
	return true;
}

bool
peer_text_address(const char *text, uint16_t port_default, struct peer_address *address, struct why *why)
{
	struct peer_text peer;

	if (!peer_text_parse(text, port_default, &peer, why))
		return false;
	if (*peer.id || !sock_ip_parse(peer.host, address->ip) || !is_one_machine(address->ip))
		return value_refuse(why, "'%.40s' is not the address of one node, such as 10.9.0.1:%u or [fd00::1]:%u",
		    text, port_default, port_default);
	address->port = peer.port;
	return true;
}

void
peer_text_print_ip(const uint8_t ip[16], char text[PEER_TEXT_SIZE])
{
	bool ipv4 = endpoint_is_mapped(ip);

	inet_ntop(ipv4 ? AF_INET : AF_INET6, ip + (ipv4 ? 12 : 0), text, PEER_TEXT_SIZE);
}

void
peer_text_print(const struct peer_address *address, char text[PEER_TEXT_SIZE])
{
	sock_ip_print(address->ip, address->port, text);
}
