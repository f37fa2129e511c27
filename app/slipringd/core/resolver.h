/*
 * resolver.h - resolves a seed's name again while no member is at its address.
 *
 * Purpose: a seed that restarts elsewhere keeps its name but has a new address. A lookup can block for seconds, so
 *   neither the control core nor the main thread does it.
 * Threads: resolver_start() and resolver_stop() run on the main thread. `absent` and `on_moved` are called on the
 *   resolver's own thread.
 * Memory: by value, RESOLVER_NAMES_MAX names. A lookup that is still running RESOLVER_STOP_MS after the stop is
 *   abandoned with its memory, and makes no more callbacks.
 */
#ifndef SLIPRINGD_CORE_RESOLVER_H
#define SLIPRINGD_CORE_RESOLVER_H

#include "base/status.h"
#include "slipringd/core/peer_text.h"

enum {
	RESOLVER_NAMES_MAX = VALUE_LIST_MAX,
	RESOLVER_STEP_MS = 100,  /* before the first retry of a name; the wait then doubles */
	RESOLVER_STEPS_MAX = 20, /* the longest wait, in steps */
	RESOLVER_STOP_MS = 1000,
};

/* The wait that follows one of `steps`. */
static inline uint32_t
resolver_back_off(uint32_t steps)
{
	return steps < RESOLVER_STEPS_MAX / 2 ? 2 * steps : RESOLVER_STEPS_MAX;
}

/* Which address of a name is used. */
enum resolver_family {
	RESOLVER_IPV4_ONLY,  /* a node with a network card, or one that listens only on IPv4 addresses */
	RESOLVER_IPV6_ONLY,
	RESOLVER_IPV4_FIRST, /* IPv6 only if the name has no IPv4 address */
	RESOLVER_IPV6_FIRST,
};

struct resolver_name {
	char host[VALUE_ITEM_SIZE]; /* "": the seed was given by address */
	struct peer_address address; /* the last known address */
};

struct resolver_config {
	struct resolver_name names[RESOLVER_NAMES_MAX];
	uint32_t count;
	uint32_t step_ms;
	enum resolver_family family;
	/* Fills in ip, keeps the port; false: no answer. */
	bool (*lookup)(const char *host, enum resolver_family family, struct peer_address *address);
	/* Returns a mask in which bit i requests a new lookup of name i. */
	uint32_t (*absent)(void *context);
	/* Called when name i resolves to a new address. */
	void (*on_moved)(void *context, uint32_t i, const struct resolver_name *name);
	void *context;
};

struct resolver;

/* Sets *resolver to NULL if all seeds were given by address. */
enum status resolver_start(
    const struct resolver_config *config, struct resolver **resolver, struct error *error) MUST_USE;
void resolver_stop(struct resolver *resolver); /* does nothing for NULL */

/* Sets address->ip to a host's first address, by the system's resolver. Returns 0 or an error of getaddrinfo(3). */
int resolver_ask(const char *host, enum resolver_family family, struct peer_address *address);
bool resolver_lookup(const char *host, enum resolver_family family, struct peer_address *address);
/* Explains a failure of resolver_ask(). Call it at once: it may read errno. */
const char *resolver_strerror(int failed);

/* Why a node at `own` cannot be in a cluster with one at `other`, and how to fix that; NULL: it can. */
const char *resolver_conflict(enum resolver_family family, const struct peer_address *own,
    const struct peer_address *other);

/*
 * Gives an unresolved host a placeholder address in the discard prefix 100::/64 (RFC 6666). The address depends only on
 * the name, so all nodes that cannot resolve it count the same founders.
 */
void resolver_nowhere(const char *host, struct peer_address *address);
bool resolver_is_nowhere(const struct peer_address *address);

#endif
