/*
 * broadcast.h - sends the messages that are published on this node to all other nodes, and receives theirs.
 *
 * Purpose: every node hears of every message, so subscriptions need neither registration nor failover.
 * Sending: the core reads the local ring (pubsub/broker.h), with a position for each member. The link may reorder, so
 *   one batch is in flight to a member. Without an acknowledgement in BROADCAST_SILENT_NS the member is *silent*, and
 *   gets only empty batches until it answers. Publishers wait for a member that answers. A silent one loses its backlog
 *   as soon as they would have to.
 * Receiving: a batch goes into the remote ring, without the part that has arrived before. A batch that begins behind
 *   the expected position reveals a gap, and the workers close their subscribers. So a member that has lost its
 *   backlog, or has joined or restarted, gets a batch at once, even an empty one.
 *   While the remote ring is half full, acknowledgements say so, and are repeated to show that this node is alive.
 * Crates: a member is only told of a large message. If it has listeners, it asks for the payload, which comes in parts
 *   (proto/peer/broadcast.h). While its pool of crates is full, it answers as for a full ring.
 * Keyspace events: those that a client has asked for (broker.client_events) are sent to each member until it has
 *   acknowledged them, so also to one that joins or restarts later.
 * Not covered: the messages that a node had not sent when it died.
 * Threads: none of its own; the control core's. Memory: allocated by broadcast_init. Pure.
 * Bounds: BROADCAST_BATCH_LEN bytes or one message a batch, and the broker's inline_max a part.
 *   A cluster in which nobody publishes sends nothing.
 */
#ifndef FORWARD_BROADCAST_H
#define FORWARD_BROADCAST_H

#include "base/now.h"
#include "proto/peer/broadcast.h"
#include "pubsub/broker.h"

enum { BROADCAST_BATCH_LEN = 128 << 10 };

#define BROADCAST_SILENT_NS (250 * NS_PER_MS)
#define BROADCAST_FULL_NS (BROADCAST_SILENT_NS / 5) /* between acknowledgements that say "full" */
#define BROADCAST_CRATE_NS (8 * BROADCAST_SILENT_NS) /* between the parts of a crate */
#define BROADCAST_LOOK_NS NS_PER_MS                 /* workers do not say when they have made room */
/* For the link. It differs from the tags of watch.c, of replication and of calls. Timeouts find lost messages. */
#define BROADCAST_TAG (1ull << 61)

struct broadcast_peer {
	uint64_t id;
	struct {
		uint64_t acked, sent; /* positions in the local ring */
		uint64_t number;      /* of the last batch */
		uint64_t due_ns;      /* when that one counts as unanswered; 0: none is in flight */
		uint32_t offset;      /* with is_wanted: the member has so much of the crate at `acked` */
		bool is_wanted;
		bool is_silent;
		bool has_news;        /* a gap or a loss to reveal */
	} out;
	struct {
		uint64_t boot, expected, number;
		uint64_t told_ns;     /* when it was last told that the ring is full */
		uint32_t losses[LOSS_KINDS];
		struct crate *crate; /* of the record at `expected`, which is arriving */
		uint64_t crate_ns;   /* when it is given up */
		uint32_t filled;
		bool awaits_room;     /* for such a crate */
		bool owes_ack;
	} in;
	struct {
		uint64_t known;       /* the member has this value, or a newer one */
		uint64_t due_ns;      /* when it may be sent again */
		bool owes_ack;
	} events;
};

struct broadcast {
	struct broker *broker;        /* NULL: the node has no pub/sub */
	uint64_t boot;
	uint32_t mutation;            /* base/mutation.h */
	struct broadcast_peer *peers; /* sorted by id */
	uint32_t peer_count;
	uint32_t next;                /* peers before this one have nothing more to be sent in this round */
	uint64_t end;                 /* of the local ring, in this round */
	uint32_t losses[LOSS_KINDS];  /* likewise */
	uint64_t events;              /* the broker's client_events, likewise */
	uint64_t due_ns;              /* when there is work without a new message; UINT64_MAX: never */
	bool has_room;                /* in the remote ring, in this round */
	uint32_t wake;                /* a bit for each worker that has something new; the caller clears it */
	uint8_t head[BROADCAST_HEAD_LEN_MAX];
};

struct broadcast_post {
	uint64_t member;
	struct view head, body;
};

/* Before the workers run. `boot` differs between process instances. Returns false if memory is short. */
bool broadcast_init(struct broadcast *broadcast, struct broker *broker, uint64_t boot, uint32_t mutation);
void broadcast_deinit(struct broadcast *broadcast);

/* The other nodes that may have subscribers, in ascending order. Call it before the workers get their first table. */
void broadcast_members(struct broadcast *broadcast, const uint64_t *ids, uint32_t count);
void broadcast_restarted(struct broadcast *broadcast, uint64_t id);
void broadcast_message(struct broadcast *broadcast, struct now now, uint64_t from,
    const struct broadcast_record *record);

/* Call once a round. Then send each message that broadcast_post() returns, until it returns false. */
void broadcast_tick(struct broadcast *broadcast, struct now now);
bool broadcast_post(struct broadcast *broadcast, struct now now, struct broadcast_post *post);
/* The member of the last message is known to be dead. A message that the link had no room for just counts as lost. */
void broadcast_unreachable(struct broadcast *broadcast);

#endif
