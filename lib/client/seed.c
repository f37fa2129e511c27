/*
 * The hosts that a handle was opened with. While no node answers, their names are looked up
 * again from time to time. A name that leads elsewhere by now makes one more node to ask: what is
 * in flight goes by way of it, as when a node of a cluster is down, and its topology takes
 * the place of the old one.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/now.h"
#include "client/handle.h"

enum {
	HOST_LEN_MAX = HOST_SIZE - 1,
	LOOK_GAP_MS = 2000, /* between two times that names are looked up */
	LOOK_MS = 10,       /* between two looks whether a name server has answered */
};

static bool
bad(struct slipring *handle, enum slipring_status status, const char *what, const char *host)
{
	handle->ready = handle_fail(handle, status, what, host);
	return false;
}

/*
 * Splits ":7411" off, and the brackets that an IPv6 address has before one (RFC 3986 3.2.2). Without them
 * an address with several colons is all address. 0: it is no port.
 */
static uint32_t
take_port(char *host, uint32_t otherwise)
{
	char *colon = strrchr(host, ':'), *end;
	unsigned long port;

	if (host[0] == '[') {
		char *bracket = strchr(host, ']');

		if (!bracket || (bracket[1] && bracket[1] != ':'))
			return 0;
		colon = bracket[1] ? bracket + 1 : NULL;
		memmove(host, host + 1, (size_t)(bracket - host));
		bracket[-1] = '\0';
	} else if (colon != strchr(host, ':')) {
		colon = NULL;
	}
	if (!colon)
		return otherwise;
	*colon = '\0';
	port = strtoul(colon + 1, &end, 10);
	return end == colon + 1 || *end || port > UINT16_MAX ? 0 : (uint32_t)port;
}

/* One host of the list; one that does not resolve is left out, and why stays in handle's error. */
static bool
add_host(struct slipring *handle, const char *text, size_t len)
{
	struct seed *seed = &handle->seeds[handle->seed_count];
	struct node_address address;
	char why[HOST_SIZE];
	uint32_t port;
	bool named;

	if (len == 0 || len > HOST_LEN_MAX || handle->seed_count == SEEDS_MAX)
		return bad(handle, SLIPRING_BAD_ARGUMENT, len == 0 || len > HOST_LEN_MAX ?
		    "no host, or a name that is too long" : "more than 16 hosts", "");
	memcpy(seed->host, text, len);
	seed->host[len] = '\0';
	port = take_port(seed->host, handle->options.port);
	if (port == 0 || seed->host[0] == '\0')
		return bad(handle, SLIPRING_BAD_ARGUMENT, "\"%s\" is not host or host:port", seed->host);
	seed->port = (uint16_t)port;
	handle->seed_count++;
	if (lookup_now(seed->host, &address, &named, why))
		handle_fail(handle, SLIPRING_NO_HOST, "cannot resolve \"%s\": %s", seed->host, why);
	else if (!(handle->nodes[handle->node_count] = node_create(strdup(seed->host), &address, seed->port)))
		return bad(handle, SLIPRING_NO_MEMORY, "no memory for a host", "");
	else
		handle->node_count++;
	handle->named |= named;
	return true;
}

bool
seed_nodes(struct slipring *handle, const char *hosts)
{
	const char *at = hosts ? hosts : "";

	handle->nodes = calloc(SEEDS_MAX, sizeof(struct node *));
	if (!handle->nodes)
		return bad(handle, SLIPRING_NO_MEMORY, "no memory for hosts", "");
	for (;;) {
		size_t len = strcspn(at, ",");

		if (!add_host(handle, at, len))
			return false;
		if (!at[len])
			break;
		at += len + 1;
	}
	if (handle->node_count == 0) {
		handle->ready = SLIPRING_NO_HOST;
		return false;
	}
	handle->error[0] = '\0';
	return true;
}

void
seed_close(struct slipring *handle)
{
	struct node_address address;
	char why[HOST_SIZE];

	/* In a child of fork(), the parent's resolver thread may hold a lookup's lock for ever. */
	for (uint32_t i = 0; i < handle->seed_count && handle_is_ours(handle); i++)
		if (handle->seeds[i].lookup)
			lookup_finish(handle->seeds[i].lookup, &address, why);
}

/* --- names that lead elsewhere ------------------------------------------------------------- */

/* Nodes that the name led to before, and that no topology knows: they need not be kept. */
static void
forget_former(struct slipring *handle, const struct seed *seed)
{
	for (uint32_t i = handle->member_count; i < handle->node_count; i++) {
		struct node *node = handle->nodes[i];

		if (node != handle->home && node->id == 0 && node->first_port == seed->port && strcmp(node->name, seed->host) == 0) {
			node->known = false;
			handle->crowded = true;
		}
	}
}

static struct node *
add_node(struct slipring *handle, const struct seed *seed, const struct node_address *address)
{
	struct node **nodes = realloc(handle->nodes, (handle->node_count + 1) * sizeof *nodes), *node;

	if (!nodes)
		return NULL;
	handle->nodes = nodes;
	node = node_create(strdup(seed->host), address, seed->port);
	if (node)
		nodes[handle->node_count++] = node;
	return node;
}

/* The node where the name leads to is worth asking, new or not. */
static void
try_node(struct slipring *handle, const struct seed *seed, const struct node_address *address, uint64_t now_ns)
{
	struct node *node = NULL;

	for (uint32_t i = 0; i < handle->node_count && !node; i++)
		if (node_stands_at(handle->nodes[i], address, seed->port))
			node = handle->nodes[i];
	if (node == handle->home)
		return; /* it is being asked all the time */
	if (!node) {
		forget_former(handle, seed);
		node = add_node(handle, seed, address);
	}
	if (!node)
		return;
	node->known = true;
	node_heard(node);
	handle_want_topology(handle, node);
	handle->refresh.next_ns = now_ns;
}

static bool
is_looking(const struct slipring *handle)
{
	for (uint32_t i = 0; i < handle->seed_count; i++)
		if (handle->seeds[i].lookup)
			return true;
	return false;
}

void
seed_step(struct slipring *handle, uint64_t now_ns)
{
	struct node_address address;
	char why[HOST_SIZE];

	if (!handle->lost)
		return;
	if (!is_looking(handle)) {
		handle->lost = !node_any_up(handle);
		if (!handle->lost || now_ns < handle->look_ns)
			return;
		handle->look_ns = now_ns + LOOK_GAP_MS * NS_PER_MS;
		for (uint32_t i = 0; i < handle->seed_count; i++)
			handle->seeds[i].lookup = lookup_start(handle->seeds[i].host);
	}
	for (uint32_t i = 0; i < handle->seed_count; i++) {
		struct seed *seed = &handle->seeds[i];

		if (!seed->lookup || !lookup_is_done(seed->lookup))
			continue;
		if (!lookup_finish(seed->lookup, &address, why))
			try_node(handle, seed, &address, now_ns);
		seed->lookup = NULL;
	}
}

uint64_t
seed_deadline(const struct slipring *handle, uint64_t now_ns)
{
	if (!handle->lost)
		return UINT64_MAX;
	return is_looking(handle) ? now_ns + LOOK_MS * NS_PER_MS : handle->look_ns;
}
