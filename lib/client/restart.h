/*
 * restart.h - finds the writes that no boot of a restarted node has executed.
 *
 * Purpose: an idle lane keeps its cookie across a restart of its node. If the first datagram of its next write is lost,
 *   the retry meets the new boot, and the earlier boot seems to have had a chance to execute the write. The node's
 *   uptime decides: if the new boot was running at the first send, it has refused every send for its stale cookie.
 * How: a sealed challenge has the uptime. Otherwise the lane sends only probes until one is answered with it. That
 *   costs one round trip after a restart, and only if a write is in doubt.
 * Threads: the handle's. Memory: none of its own.
 */
#ifndef CLIENT_RESTART_H
#define CLIENT_RESTART_H

#include <stdint.h>

struct lane;
struct pending;

enum { RESTART_PROBES_MAX = 4 }; /* then the lane goes on without the uptime */

/* The operation is being sent by the lane's path; pending->clean is up to date. */
void restart_note_send(const struct lane *lane, struct pending *pending, uint64_t now_ns);
/*
 * The direct path has got the cookie of another boot. The earlier boot last answered at heard_ns. On a sealed path,
 * started_ns is as for restart_learn().
 */
void restart_notice(struct lane *lane, uint64_t heard_ns, uint64_t started_ns, uint64_t now_ns);
/* The new boot has been running at least since started_ns; UINT64_MAX: not known. The lane sends operations again. */
void restart_learn(struct lane *lane, uint64_t started_ns, uint64_t now_ns);

#endif
