/*
 * awaited.h - what all workers of a node know of the keys that waiters (waiters.h) want.
 *
 * Announcing: a key's leader publishes a MESSAGE_READY when the key is created or a stream gets an entry, if a waiter
 *   on any node has looked for the key within AWAITED_MS.
 * Serving first: on a single node, a write to a key that has waiters ends its pass, and its reply is held until they
 *   have had their tries. So neither the writer nor anybody whom it tells can take the element back. A client that does
 *   not read gets no try, so a reply is held for at most AWAITED_HOLD_MS after the announcement.
 * Threads: any worker. Memory: the broker's buckets, by hash of a key's name. So any answer may be about another key.
 */
#ifndef PUBSUB_AWAITED_H
#define PUBSUB_AWAITED_H

#include "base/database.h"
#include "base/now.h"
#include "pubsub/pubsub.h"

enum { WAITER_POLL_MS = 500, AWAITED_MS = 4 * WAITER_POLL_MS, AWAITED_HOLD_MS = 100 };

static inline uint32_t
awaited_hash(const struct pubsub *pubsub, struct view key)
{
	return pubsub_name(pubsub, CHANNEL_PLAIN, key_name(key)).hash;
}

static inline struct awaited *
awaited_bucket(const struct pubsub *pubsub, uint32_t hash)
{
	return &pubsub->broker->awaited[hash % AWAITED_BUCKETS];
}

/* At the key's leader, when a waiter has found the key empty. */
void awaited_renew(const struct pubsub *pubsub, const struct now *now, struct view key);
bool awaited_lately(const struct pubsub *pubsub, const struct now *now, struct view key);
/* Tells the waiters of all nodes that a key has become a collection, unless the ring is crowded. */
void awaited_announce(struct pubsub *pubsub, const struct now *now, struct view key, uint8_t type);
/* The same for a change of a stream, if a waiter has found nothing there lately, and since the last announcement. */
void awaited_announce_entry(struct pubsub *pubsub, const struct now *now, struct view key, uint8_t type);

/* Whether a connection of this node waits to pop from the key. */
bool awaited_has_waiters(const struct pubsub *pubsub, struct view key);
/* Whether the reply to a write of the key must still be held. */
bool awaited_is_unserved(const struct pubsub *pubsub, const struct now *now, struct view key);

#endif
