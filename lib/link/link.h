/*
 * link.h - messages between nodes: acknowledged, of any length up to 1 MiB, delivered at most once, in any order.
 *
 * Purpose: carries messages of up to LINK_MESSAGE_MAX bytes between two processes, each identified by its node id and
 *   boot id.
 * Sending: messages that are posted between two steps share segments. A segment has a number. The sender keeps it and
 *   sends it again until the peer acknowledges it. Every packet to a peer also acknowledges what arrived from it.
 * Receiving: a short message is handed over as soon as its segment arrives. A long message fills several segments. It
 *   is handed over when its last segment has arrived and so have all segments with lower numbers.
 * Bundles: a packet costs both nodes about as much as its data. So consecutive segments share one packet, with one seal
 *   and one acknowledgement, if the peer accepts that. The caller cuts such a packet into datagrams (parts.h). A lost
 *   datagram loses its whole bundle. So bundles shrink after losses (window.h), and retransmissions are single packets.
 * Generations: when the sender gives up, it starts a new generation of segment numbers. A receiver that gave up refuses
 *   the rest of the generation (LINK_REFUSED). So no message is delivered twice, and nobody waits for one that was
 *   given up.
 * Giving up: the sender gives a peer's messages up when the peer is dead or has left, was restarted, refuses the
 *   generation, or has not acknowledged a segment for LINK_GIVE_UP_NS. Such a message was delivered once or never.
 * Lost packets: a segment counts as lost when three that were sent later are acknowledged, or when 9/8 of a round trip
 *   have passed since a later one was (RFC 9002 6.1, after RFC 6675 and RFC 8985). Where packets overtake each other,
 *   both limits grow. If no acknowledgement comes at all, a timeout sends one segment again (window.h).
 * Memory: taken at init. All peers and both directions share one pool of segments. A peer may hold at most as many as
 *   are free for all others (Choudhury and Hahne, "Dynamic queue length thresholds", 1998), so that a slow one does not
 *   take all. Long messages are reassembled in buffers of two sizes, at most one for each peer at a time.
 * Parts: link.c (peers, posting, timers), send.c (segments out, losses), receive.c (segments in, long messages),
 *   path.c (how long a packet may be), window.h (how much may be in flight), envelope.h (encryption), parts.h.
 * Threads: none. One caller at a time, which passes the time in and carries out the actions in `step`.
 * Invariants (link_check): 1. every segment is either free or held. 2. a peer's counts match its rings.
 *   3. oldest <= next <= oldest + LINK_WINDOW. 4. the heap orders peers by their next deadline.
 * Bounds: LINK_WINDOW segments in flight to a peer, and as many buffered from it.
 */
#ifndef LINK_LINK_H
#define LINK_LINK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "link/envelope.h"
#include "link/window.h"
#include "proto/peer/link.h"
#include "proto/peer/peer.h"

/*
 * This must cover the second that it takes to declare a node Dead, a process that is stopped for a second, and several
 * retransmission timeouts (WINDOW_RTO_MAX_NS).
 */
#define LINK_GIVE_UP_NS (2 * NS_PER_SEC)
/* An acknowledgement waits this long for a packet to piggyback on, usually the reply. */
#define LINK_ACK_DELAY_NS (1 * NS_PER_MS)
/* The delay before another attempt to find a reassembly buffer for a segment. */
#define LINK_STALL_NS (1 * NS_PER_MS)
/* The time between two probes for longer packets. */
#define LINK_PROBE_NS (1 * NS_PER_SEC)

enum {
	LINK_BYTES_DEFAULT = 16 << 20,
	/*
	 * Acknowledge after this many long segments, unless the last one has LINK_ACK_LATER. RFC 5681 says 2, but here
	 * a packet costs as much as a kilobyte of data.
	 */
	LINK_ACK_EVERY = 4,
	LINK_ACK_COUNT = 32, /* or after this many of any length: an eighth of the window */
	LINK_TURN = 32,      /* segments to one peer before the next has its turn; a socket sends them in one call */
	LINK_BUNDLE_MESSAGES_MAX = 4 * LINK_MESSAGES_MAX, /* each is an action of the receiver's step */
	LINK_SMALL_SIZE = 32 << 10, /* bytes of a small reassembly buffer */
};

struct link_segment {
	uint64_t tags[LINK_MESSAGES_MAX]; /* of the messages that end here; first, so that the rest is beside `data` */
	uint64_t sequence;
	uint64_t order;         /* transmissions are numbered; this is the last one, or the last one of its bundle */
	uint64_t sent_ns, first_ns;
	uint64_t owner;         /* id of the node it is for */
	uint32_t next;          /* in a list */
	uint16_t len;           /* bytes of data */
	uint8_t transmissions;
	uint8_t count;          /* of tags */
	bool acknowledged, lost;
	uint8_t data[];         /* link.segment_size */
};

struct link_list {
	uint32_t first, last, count; /* indexes of segments; first is LINK_NONE when empty */
};

enum { LINK_NONE = 0xffffffff };

/* A reassembly buffer for a long message. */
struct link_buffer {
	uint8_t *data;
	uint32_t size;
	uint32_t next; /* in a list */
};

/* Lengths of the UDP payloads on the way to a peer. */
struct link_path {
	uint64_t probe_ns;   /* no probe is sent before this time */
	uint16_t packet_max; /* new segments fit into packets of this length */
	uint16_t limit;      /* the peer's own; 0: it has not sent it */
	uint16_t route_max;  /* by this node's route to the peer; 0: that sets no limit */
	uint16_t probed_len; /* of the peer's last probe */
	bool reply_due;      /* to that probe */
};

/* The state for one process instance of another node. */
struct link_peer {
	uint64_t id, boot;   /* id 0: the entry is unused */
	uint64_t due_ns;     /* UINT64_MAX: never */
	uint64_t bulk_ns;    /* last progress, in either direction, while more data waited; or the last link_pause() */
	uint32_t heap_at;    /* index + 1; 0: not in the heap */
	uint32_t attached_at;
	uint32_t ready_next; /* in the list of peers with something to send */
	bool ready;
	/* sending */
	bool accepts_runs;   /* its last packet had LINK_ACCEPTS_RUNS */
	bool accepts_bundles; /* likewise */
	bool full;           /* more would have been sent if the window had allowed it */
	uint32_t generation;
	uint32_t held;       /* segments, both directions */
	uint64_t oldest, next; /* segments oldest to next - 1 were sent and are not all acknowledged */
	uint32_t in_flight, lost; /* of these segments: in flight; to be retransmitted */
	uint64_t lost_from;  /* no segment before this one is lost */
	uint64_t order, order_acknowledged; /* the last transmission, and the last acknowledged one */
	uint64_t timer_ns;   /* timeout; 0: nothing is in flight */
	uint64_t loss_ns;    /* the next segment counts as lost then; 0: none */
	uint64_t resumed_ns;/* last link_pause(); LINK_GIVE_UP_NS counts from no earlier than this */
	uint64_t pace_ns;    /* pacing sends nothing until then; 0: it does not wait */
	struct window window;
	struct link_path path;
	struct link_list queue; /* not sent yet */
	/* receiving */
	bool closed;         /* the rest of this generation is refused */
	bool away;           /* the caller reported the peer as unreachable */
	bool ack_now;
	uint32_t ack_count, ack_long;
	uint32_t generation_in; /* 0: nothing has arrived */
	uint32_t stamp_in;
	uint32_t buffer;     /* reassembly buffer of its long message, or LINK_NONE */
	uint32_t total, filled;
	uint32_t held_in;    /* segments of long messages that wait for earlier ones */
	uint64_t arrived;    /* this segment and all before it have arrived */
	uint64_t ahead[LINK_WORDS_MAX]; /* bit sequence % LINK_WINDOW: a later segment that has arrived, too */
	uint32_t ahead_count;
	uint64_t arrived_ns; /* when the last segment arrived */
	uint64_t ack_ns;     /* acknowledge then; 0: there is nothing to acknowledge */
	uint64_t stall_ns;   /* look for a buffer again then; 0: none is needed */
	uint64_t expiry_ns;  /* when to check whether the sender has gone silent; 0: nothing is held */
	/* Rings of segments by sequence % LINK_WINDOW. out[] has indexes; in[] has indexes + 1, or 0 for none. */
	uint32_t out[LINK_WINDOW], in[LINK_WINDOW];
};

struct link_counters {
	uint64_t messages_out, messages_in, messages_lost;
	uint64_t busy;           /* messages refused because the peer held too much memory */
	uint64_t segments_out;   /* first transmissions */
	uint64_t bundled;        /* those of them that have shared a packet */
	uint64_t retransmitted, spurious; /* later ones, and those of segments that had arrived after all */
	uint64_t timeouts, probes, resets;
	uint64_t segments_in, duplicates, acks_out, acks_in;
	uint64_t out_of_window, no_memory, stalled, stale, refused, malformed;
};

enum link_action_kind {
	LINK_SEND = 1, /* data: a sealed packet for peer number `peer`; part_len: as in struct cluster_action */
	/*
	 * data: a message from process `boot` of node `id`. It is valid until the next link_begin(), and no longer than
	 * the packet.
	 */
	LINK_ARRIVED,
	LINK_LOST,     /* the message posted to node `id` with `tag` will not be acknowledged */
};

/* An action for the caller to carry out. Fields that the kind does not name are not set. */
struct link_action {
	enum link_action_kind kind;
	uint32_t peer;
	uint64_t id;
	struct view data;
	union {
		uint64_t boot, tag;
		uint16_t part_len;
	};
};

enum { LINK_ACTIONS_MAX = 256 };

/*
 * The resources that a call may use, and the actions that it returns. Before link_receive() and link_send() the caller
 * sets actions_max and empties the list. link_send() also needs packets, an envelope to seal them with, and the header
 * that all packets of this node begin with (the link fills in to_boot).
 */
struct link_step {
	uint32_t actions_max; /* up to LINK_ACTIONS_MAX */
	uint32_t action_count;
	uint32_t packets_left;
	uint8_t (*packets)[UDP_PAYLOAD_MAX]; /* the next free one; a longer packet takes several */
	struct envelope *envelope;
	struct peer_header header;
	struct link_action actions[LINK_ACTIONS_MAX];
};

struct link {
	struct link_peer *peers;    /* by the number that the caller gave them */
	uint8_t *segments;          /* each is a struct link_segment with its data */
	struct link_buffer *buffers;
	uint8_t *buffer_bytes;
	uint32_t peers_max, segments_max, buffer_count, small_count;
	uint32_t segment_size;      /* room for the data of a segment */
	uint16_t packet_max;        /* this node's limit for UDP payloads */
	bool accepts_runs;          /* set by the caller: this node's packets have LINK_ACCEPTS_RUNS */
	bool accepts_bundles;       /* likewise; without it, this node sends none either */
	uint32_t segments_fresh;    /* segments from this index on were never used */
	uint32_t free, free_count;  /* list of free segments that were used before; number of all free ones */
	uint32_t small_free, large_free, spent; /* lists of buffers; spent: delivered in the last step */
	uint32_t generation;        /* the last one given out */
	uint16_t *heap, *attached;
	uint32_t heap_count, attached_count;
	uint32_t ready_first, ready_last; /* indexes of peers */
	struct link_list losing;    /* segments whose messages are being reported as lost */
	uint64_t now_ns;
	uint32_t mutation;          /* mutation.h */
	struct link_counters counters;
	struct link_step step;
};

/*
 * False: no memory. `bytes` are for segments of the standard length, and as much again for buffers. With a larger
 * packet_max (LINK_PACKET_MIN to LINK_PACKET_MAX) there are as many segments, because a peer may need short ones.
 */
bool link_init(struct link *link, uint16_t peers_max, uint64_t bytes, uint16_t packet_max, uint32_t mutation);
void link_deinit(struct link *link);

/* Assigns a number below peers_max to process `boot` of node `id`. The number's previous peer is forgotten first. */
struct link_peer *link_replace(struct link *link, uint32_t number, uint64_t id, uint64_t boot);

/* Returns the peer for process `boot` of node `id`, which has this number from now on. */
static inline struct link_peer *
link_peer_of(struct link *link, uint32_t number, uint64_t id, uint64_t boot)
{
	struct link_peer *peer = &link->peers[number];

	return peer->id == id && peer->boot == boot ? peer : link_replace(link, number, id, boot);
}

/* Forgets a process that has ended. Messages to it are reported as lost. */
void link_forget(struct link *link, struct link_peer *peer);
/* Sets whether the peer is unreachable, in which case messages to it are lost. Call it whenever that may change. */
void link_away(struct link *link, struct link_peer *peer, bool away);

/* Sets path.route_max, for the segments that are made from now on. Returns whether it has changed. */
bool link_set_route(const struct link *link, struct link_peer *peer, uint16_t packet_max);

/* Queues a message: head, then body, both copied. False: the link has no memory left for this peer. */
bool link_post(struct link *link, uint64_t now_ns, struct link_peer *peer, struct view head, struct view body,
    uint64_t tag);

/* A step begins. Messages that earlier steps handed over may be overwritten from now on. */
void link_begin(struct link *link, uint64_t now_ns);
/* This process was stopped for a while. No peer is given up because of that time. */
void link_pause(struct link *link);
/* Reads the body of a PEER_LINK section from this peer. */
void link_receive(struct link *link, struct link_peer *peer, struct view section);
/* The step ends: runs timers, sends packets that may leave, and reports lost messages. */
void link_send(struct link *link);
/* Returns when link_send() next has work. If it has work now, the result is not later than the current time. */
uint64_t link_deadline(const struct link *link);

/* Whether link_send() has left packets for the next step. */
static inline bool
link_has_ready(const struct link *link)
{
	return link->ready_first != LINK_NONE;
}

void link_check(const struct link *link);

#endif
