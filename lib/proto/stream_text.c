#include "proto/stream_text.h"

#include <stdio.h>

/* The longest run of two or more zero groups, or the first of several, is written as "::" (RFC 5952 4.2). */
static void
print_ipv6(const uint8_t ip[16], char host[RESP_HOST_SIZE])
{
	size_t gap = 8, gap_len = 1, len = 0;

	for (size_t i = 0, run = 0; i < 8; i++) {
		run = ip[2 * i] == 0 && ip[2 * i + 1] == 0 ? run + 1 : 0;
		if (run > gap_len) {
			gap = i + 1 - run;
			gap_len = run;
		}
	}
	for (size_t i = 0; i < 8; i++) {
		if (i == gap)
			len += (size_t)snprintf(host + len, RESP_HOST_SIZE - len, "::");
		else if (i < gap || i >= gap + gap_len)
			len += (size_t)snprintf(host + len, RESP_HOST_SIZE - len, "%s%x",
			    i == 0 || i == gap + gap_len ? "" : ":", (unsigned)(ip[2 * i] << 8 | ip[2 * i + 1]));
	}
}

void
resp_host(const uint8_t ip[16], char host[RESP_HOST_SIZE])
{
	if (endpoint_is_mapped(ip))
		snprintf(host, RESP_HOST_SIZE, "%u.%u.%u.%u", ip[12], ip[13], ip[14], ip[15]);
	else
		print_ipv6(ip, host);
}

const char *
resp_address(const uint8_t ip[16], uint16_t port, char text[RESP_ADDRESS_SIZE])
{
	char host[RESP_HOST_SIZE];

	resp_host(ip, host);
	snprintf(text, RESP_ADDRESS_SIZE, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
	return text;
}

static unsigned long long
seconds_since(const struct now *now, uint64_t then_ns)
{
	return now->mono_ns > then_ns ? (now->mono_ns - then_ns) / NS_PER_SEC : 0;
}

uint32_t
stream_describe_client(const struct stream_client *client, const struct now *now, const char *name,
    char line[STREAM_LINE_SIZE])
{
	char peer[RESP_ADDRESS_SIZE], own[RESP_ADDRESS_SIZE];

	return (uint32_t)snprintf(line, STREAM_LINE_SIZE, "id=%llu addr=%s laddr=%s name=%s age=%llu idle=%llu",
	    (unsigned long long)client->id, resp_address(client->peer.ip, client->peer.port, peer),
	    resp_address(client->ip, client->peer.local_port, own), name, seconds_since(now, client->opened_ns),
	    seconds_since(now, client->heard_ns));
}
