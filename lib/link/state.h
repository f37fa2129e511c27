/*
 * state.h - what the parts of the link share. Nobody else includes this.
 *
 * Threads: none. Memory: the link's.
 */
#ifndef LINK_STATE_H
#define LINK_STATE_H

#include "base/check.h"
#include "base/mutation.h"
#include "link/link.h"

/* The distance between segments that have room for `size` bytes of data. */
static inline size_t
segment_stride(uint32_t size)
{
	return sizeof(struct link_segment) + (size + 7) / 8 * 8;
}

static inline struct link_segment *
segment_at(const struct link *link, uint32_t index)
{
	return (struct link_segment *)(void *)(link->segments + index * segment_stride(link->segment_size));
}

static inline struct link_segment *
segment_out(const struct link *link, const struct link_peer *peer, uint64_t sequence)
{
	return segment_at(link, peer->out[sequence % LINK_WINDOW]);
}

/* Returns the number of actions that this call may still add. */
static inline uint32_t
link_room(const struct link *link)
{
	return link->step.actions_max - link->step.action_count;
}

/* Only when link_room() is not 0. */
static inline struct link_action *
link_action_add(struct link *link, enum link_action_kind kind)
{
	struct link_action *action = &link->step.actions[link->step.action_count++];

	action->kind = kind;
	return action;
}

/* Whether this peer may have `count` segments more. */
static inline bool
link_allowed(const struct link *link, const struct link_peer *peer, uint32_t count)
{
	return (uint64_t)peer->held + 2ull * count <= (uint64_t)link->free_count + 1;
}

/* link.c: segments, lists, who has something to send, what is due */
uint32_t link_take(struct link *link, struct link_peer *peer);
void link_give(struct link *link, struct link_peer *peer, uint32_t index);
void link_append(struct link *link, struct link_list *list, uint32_t index);
uint32_t link_remove_first(struct link *link, struct link_list *list);
void link_ready(struct link *link, struct link_peer *peer);

/* send.c */
/* Processes the peer's acknowledgement. Returns false if it is invalid. */
bool link_acknowledged(struct link *link, struct link_peer *peer, const struct link_header *header);
/* Sends what may leave now, until the peer's turn ends (LINK_TURN); true: there is more. */
bool link_flush(struct link *link, struct link_peer *peer);
/* Sends a packet without a segment, in which `body` follows the header. False: the step has no room for it. */
bool link_packet_send(struct link *link, struct link_peer *peer, uint8_t flags, struct view body);
void link_send_timers(struct link *link, struct link_peer *peer);
/* Gives up all that was posted and begins a new generation. */
void link_reset(struct link *link, struct link_peer *peer);

/* receive.c */
void link_segments_in(struct link *link, struct link_peer *peer, const struct link_header *header, struct reader *in);
void link_receive_timers(struct link *link, struct link_peer *peer);
/* Drops incomplete messages, and refuses further segments of this generation. */
void link_close(struct link *link, struct link_peer *peer);
/* Writes the acknowledgement for this peer into `header`. */
void link_ack_fill(struct link_peer *peer, uint64_t now_ns, struct link_header *header);
/* Frees the buffers of the messages that the last step delivered. */
void link_buffers_free(struct link *link);

/* path.c */
/* Returns to the packet length that needs no probe. */
void link_path_reset(const struct link *link, struct link_peer *peer);
/* Reads a probe or the reply to one. False: it is malformed. */
bool link_path_receive(struct link *link, struct link_peer *peer, uint8_t flags, struct reader *in);
/* Sends the reply and the probe that are due. False: the step has no room for them. */
bool link_path_send(struct link *link, struct link_peer *peer);

#endif
