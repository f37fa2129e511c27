/*
 * lookup.h - resolves host names without blocking the caller.
 *
 * Purpose: getaddrinfo(3) can take half a minute when a name server does not answer, and cannot be cancelled. So while
 *   operations run, a separate thread resolves the name, and the handle polls for the result. A numeric address needs
 *   no thread, and its result is ready at once.
 * Threads: the handle's. The resolver thread touches only its struct lookup.
 * Memory: both threads hold a reference to the lookup, and the last one to release it frees it.
 */
#ifndef CLIENT_LOOKUP_H
#define CLIENT_LOOKUP_H

#include <stdbool.h>
#include <stdint.h>

#include "client/node.h"

enum { HOST_SIZE = 256 };

struct lookup;

/*
 * Resolves a host in the caller's thread, without a timeout. On success it returns NULL, and *address is the first IPv4
 * address, or else the first address. On failure it returns `why`, filled with the reason. *named is set if the host is
 * a name rather than a numeric address.
 */
const char *lookup_now(const char *host, struct node_address *address, bool *named, char why[HOST_SIZE]);

/* Starts to resolve a host in another thread. Returns NULL if there is no memory. */
struct lookup *lookup_start(const char *host);
/* Whether the result is ready. */
bool lookup_is_done(struct lookup *lookup);
/* Ends a lookup, finished or not, and returns its result as lookup_now() does. */
const char *lookup_finish(struct lookup *lookup, struct node_address *address, char why[HOST_SIZE]);

#endif
