/*
 * hosts.h - the hosts that a handle was opened with, and where they are. A handle shares them with its copies.
 *
 * Purpose: the only place that resolves names. getaddrinfo(3) can take half a minute when a name server does not
 *   answer, and cannot be cancelled. So while operations run, a separate thread resolves each name, and the handles
 *   poll for the result. A name keeps its addresses when a lookup fails. The handles add the nodes that they have met.
 * Threads: any, and any child of fork().
 * Memory: each handle and each resolver thread holds a reference, and the last one frees it.
 */
#ifndef CLIENT_HOSTS_H
#define CLIENT_HOSTS_H

#include <stdbool.h>
#include <stdint.h>

#include "client/node.h"
#include "client/slipring.h"

enum {
	HOST_SIZE = 256,
	HOSTS_MAX = 16,
	HOST_ADDRESSES_MAX = 16, /* of one name; they lead to the other nodes */
	HOSTS_MET_MAX = 32,
	SEEDS_MAX = HOSTS_MAX * HOST_ADDRESSES_MAX + HOSTS_MET_MAX,
};

struct hosts;

/* Where a node may be. */
struct seed {
	const char *name; /* the host, if it stands for this node alone, and else NULL; it lives as long as the hosts */
	struct node_address address;
	uint16_t port;
	bool is_down;     /* a handle has found it silent */
	bool is_met;      /* a handle has told of it */
	bool is_dual;     /* its name has addresses of both families */
};

struct hosts_state {
	uint32_t generation;  /* changes with each lookup that ends, and with the nodes that were met; never 0 */
	bool is_asking;       /* a lookup is running */
	bool is_complete;     /* each name has been looked up at least once */
	uint64_t asked_ns;    /* when the last lookup began */
	uint64_t answered_ns; /* the oldest end of a name's last lookup; UINT64_MAX: there are only addresses */
};

/* Parses "n1,n2:7411", and resolves no name. Returns NULL with the handle's `ready` and error set. */
struct hosts *hosts_create(struct slipring *handle, const char *text);
struct hosts *hosts_hold(struct hosts *hosts);
/* NULL is allowed. */
void hosts_release(struct hosts *hosts);

/* Resolves all names in the caller's thread, without a timeout. */
void hosts_resolve(struct hosts *hosts);
/* Begins to resolve each name that nobody is resolving, unless its last lookup has ended less than gap_ns ago. */
void hosts_ask(struct hosts *hosts, uint64_t now_ns, uint64_t gap_ns);
struct hosts_state hosts_state(struct hosts *hosts);
/* Lists the hosts' addresses in the order given, and then the nodes that were met. Returns their number. */
uint32_t hosts_seeds(struct hosts *hosts, struct seed seeds[SEEDS_MAX]);
/* Replaces the nodes that were met. */
void hosts_tell(struct hosts *hosts, const struct seed *met, uint32_t count);
/* Sets the handle's error to the reason why the last host has no address, and returns NO_HOST. */
enum slipring_status hosts_explain(struct hosts *hosts, struct slipring *handle);

#endif
