/*
 * send_away.h - with Sentinel, ends the Redis connections whose clients should ask for the master again.
 *
 * Purpose: several clients ask again only after a disconnect. There are three occasions.
 * A node that becomes the leader or a replica ends them, as Sentinel does with a Redis. Some clients read a role only
 *   once, and CLIENT LIST at the master should show all who write. sentinel.h has the timing.
 * A detached node (detached.h) ends all of them. A later connection ends after a refused command, so INFO still works.
 *   The Sentinel port answers nobody then, because a leader that is cut off would name itself for ever.
 * A node that stops ends them while its Sentinel port still answers. Clients would otherwise ask a node that is gone,
 *   and redis-py tries that one again for many seconds.
 * How: the connection ends as if its client had sent a FIN between two commands, so no reply is lost. From then on,
 *   CLIENT LIST, INFO and PUBSUB leave it out.
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_NOTIFY_SEND_AWAY_H
#define SERVE_NOTIFY_SEND_AWAY_H

#include "serve/state.h"

/* Does nothing without Sentinel, or for a connection of another protocol. */
void send_away(struct serve *serve, uint32_t connection) ON_WORKER;

/* Once a burst, after detached_round(). */
void send_away_round(struct serve *serve, const struct now *now) ON_WORKER;
/* Returns false if nothing more may happen in this turn. */
bool send_away_begin_turn(struct serve *serve, struct turn *turn) ON_WORKER;
void send_away_end_pass(struct serve *serve, const struct turn *turn) ON_WORKER;
void send_away_close(struct serve *serve, uint32_t connection);

#endif
