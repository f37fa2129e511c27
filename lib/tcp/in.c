/*
 * Received bytes in order. They are offered where they stand in the frame as long as the connection has one
 * frame and nothing unread; else, and when the application leaves some, they are in one block that grows.
 *
 * Many clients write all their requests before they read a reply. Once as many replies wait for such a client as may, nothing more
 * is executed, and what it still writes is kept: were our window to close, both would wait for ever. Requests are mostly
 * smaller than their replies, so this takes less memory than to execute them. They stand behind the block, in a queue (`rest`), and
 * come to it part by part as it is read.
 */
#include <string.h>

#include "base/check.h"
#include "tcp/state.h"

static struct tcp_offer *
offer_of(const struct tcp *tcp, const struct tcp_conn *conn)
{
	return conn->offer ? (struct tcp_offer *)&tcp->offers[conn->offer - 1] : NULL;
}

uint32_t
tcp_in_rest(const struct tcp_conn *conn)
{
	return conn_in(conn) && conn->in->rest ? conn->in->rest->len : 0;
}

uint32_t
tcp_in_unread(const struct tcp *tcp, const struct tcp_conn *conn)
{
	if (conn->offer)
		return offer_of(tcp, conn)->len;
	return conn_in(conn) ? conn->in->len : 0;
}

struct view
tcp_in_view(const struct tcp *tcp, const struct tcp_conn *conn)
{
	if (conn->offer)
		return view_of(offer_of(tcp, conn)->data, offer_of(tcp, conn)->len);
	if (conn_in(conn))
		return view_of(conn->in->bytes + conn->in->start, conn->in->len);
	return view_of(NULL, 0);
}

/* The frame is let go. */
static void
close_offer(struct tcp *tcp, struct tcp_conn *conn)
{
	struct tcp_offer *offer = offer_of(tcp, conn);

	offer->pkt->disposition = PKT_DONE;
	offer->pkt = NULL;
	offer->len = 0;
	conn->offer = 0;
}

/* Room for `more` bytes behind the unread ones. */
static bool
grow(struct tcp *tcp, struct tcp_conn *conn, uint32_t more)
{
	struct tcp_in *in = conn->in, *larger;
	uint32_t need = (in ? in->len : 0) + more + (uint32_t)sizeof *in;
	uint32_t size;

	if (in && in->start + need <= in->size)
		return true;
	if (in && need <= in->size) {
		memmove(in->bytes, in->bytes + in->start, in->len);
		in->start = 0;
		return true;
	}
	if (need > BLOCK_MAX)
		return false;
	size = blocks_rounded(need);
	larger = blocks_take(&tcp->blocks, size);
	if (!larger)
		return false;
	*larger = (struct tcp_in){ .size = size };
	if (in) {
		*larger = *in;
		larger->size = size;
		larger->start = 0;
		memcpy(larger->bytes, in->bytes + in->start, in->len);
		blocks_give(&tcp->blocks, in, in->size);
	}
	conn->in = larger;
	conn->flags |= CONN_COLD;
	return true;
}

/* The block goes when nothing is in it and nothing was asked for. */
static void
shrink(struct tcp *tcp, struct tcp_conn *conn)
{
	struct tcp_in *in = conn_in(conn);

	if (!in || in->len || in->rest || in->wanted || conn_is(conn, CONN_ROOM))
		return;
	blocks_give(&tcp->blocks, in, in->size);
	conn->in = NULL;
}

/* So many unread bytes stand in one block at most, unless they came at once. */
static uint32_t
block_limit(const struct tcp *tcp, const struct tcp_conn *conn)
{
	uint32_t limit = tcp->config.input_max;

	/* One whose application waits for more bytes than the window would hold is offered those and half a window: a long command, of which
	 * it knows no more than that it is not whole, would come in steps of what is beyond them. Two segments and a step of the scale at least, or
	 * 3.8.6.2.2 keeps closed what must open by less. */
	if (conn_in(conn) && conn->in->wanted > tcp_in_unread(tcp, conn))
		limit = most(limit, conn->in->wanted + most(limit / 2, 2u * conn->mss + (1u << TCP_RCV_SHIFT)));
	return least(limit, BLOCK_MAX - (uint32_t)sizeof *conn->in);
}

/* The queue behind the block goes when it is empty. */
static void
shrink_rest(struct tcp *tcp, struct tcp_in *in)
{
	if (!in->rest || in->rest->len)
		return;
	blocks_give(&tcp->blocks, in->rest, sizeof *in->rest);
	in->rest = NULL;
}

static bool
append_to_rest(struct tcp *tcp, struct tcp_in *in, const uint8_t *data, uint32_t len)
{
	bool done;

	if (!in->rest) {
		in->rest = blocks_take(&tcp->blocks, sizeof *in->rest);
		if (!in->rest)
			return false;
		*in->rest = (struct outq){ 0 };
	}
	done = outq_put(&tcp->blocks, in->rest, data, len);
	shrink_rest(tcp, in);
	return done;
}

static bool
append(struct tcp *tcp, struct tcp_conn *conn, const uint8_t *data, uint32_t len)
{
	struct tcp_in *in = conn_in(conn);

	if (len == 0)
		return true;
	if (in && (in->rest || (in->len && in->len + len > block_limit(tcp, conn))))
		return append_to_rest(tcp, in, data, len);
	if (!grow(tcp, conn, len))
		return false;
	in = conn->in;
	memcpy(in->bytes + in->start + in->len, data, len);
	in->len += len;
	return true;
}

bool
tcp_in_settle(struct tcp *tcp, struct tcp_conn *conn)
{
	struct tcp_offer *offer = offer_of(tcp, conn);

	if (!offer)
		return true;
	if (!append(tcp, conn, offer->data, offer->len))
		return false;
	close_offer(tcp, conn);
	return true;
}

/* What goes straight to where the application wants it. */
static uint32_t
fill_room(struct tcp_conn *conn, const uint8_t *data, uint32_t len)
{
	struct tcp_in *in = conn_in(conn);
	uint32_t part;

	if (!conn_is(conn, CONN_ROOM))
		return 0;
	part = least(len, in->room_len - in->filled);
	if (part)
		memcpy(in->room + in->filled, data, part);
	in->filled += part;
	return part;
}

bool
tcp_in_take(struct tcp *tcp, struct tcp_conn *conn, struct tcp_segment *segment, const uint8_t *data, uint32_t len)
{
	uint32_t room = conn_is(conn, CONN_ROOM) ? least(len, conn->in->room_len - conn->in->filled) : 0;
	bool unread = conn->offer || (conn_in(conn) && conn->in->len);

	if (len > room && (!segment || unread || tcp->offer_count == TCP_OFFERS_MAX)) {
		/* Memory first: either all of the bytes are taken or none. */
		if (!tcp_in_settle(tcp, conn) || !append(tcp, conn, data + room, len - room))
			return false;
		fill_room(conn, data, room);
		return true;
	}
	fill_room(conn, data, room);
	if (len > room) {
		tcp->offers[tcp->offer_count++] = (struct tcp_offer){ segment->pkt, data + room, len - room, conn_index(tcp, conn) };
		conn->offer = (uint8_t)tcp->offer_count;
	}
	return true;
}

void
tcp_in_consume(struct tcp *tcp, struct tcp_conn *conn, uint32_t len)
{
	struct tcp_offer *offer = offer_of(tcp, conn);

	if (offer) {
		offer->data += len;
		offer->len -= len;
		if (offer->len == 0)
			close_offer(tcp, conn);
	} else if (len) {
		conn->in->start += len;
		conn->in->len -= len;
		if (conn->in->len == 0)
			conn->in->start = 0;
	}
}

/* The first bytes of the queue behind the block. */
static void
move_rest(struct tcp *tcp, struct tcp_in *in, uint8_t *to, uint32_t len)
{
	outq_read(in->rest, 0, to, len);
	outq_drop(&tcp->blocks, in->rest, len);
	shrink_rest(tcp, in);
}

/* Unread bytes that the new room is for go there. */
static void
move_to_room(struct tcp *tcp, struct tcp_conn *conn)
{
	struct view unread = tcp_in_view(tcp, conn);
	struct tcp_in *in = conn->in;

	tcp_in_consume(tcp, conn, fill_room(conn, unread.data, unread.len));
	if (in->rest && in->filled < in->room_len) {
		uint32_t part = least(in->rest->len, in->room_len - in->filled);

		move_rest(tcp, in, in->room + in->filled, part);
		in->filled += part;
	}
}

bool
tcp_in_refill(struct tcp *tcp, struct tcp_conn *conn, bool all_seen)
{
	uint32_t max = tcp->config.input_max, len, part;
	struct tcp_in *in = conn_in(conn);

	/* Half a block at a time: what is left in it is moved to its front before. */
	if (!in || !in->rest || (!all_seen && in->len >= max / 2))
		return true;
	len = all_seen ? most(in->wanted, in->len + max) : max;
	part = least(in->rest->len, least(len, BLOCK_MAX - (uint32_t)sizeof *in) - in->len);
	if (part == 0)
		return true;
	if (!grow(tcp, conn, part))
		return false;
	in = conn->in;
	move_rest(tcp, in, in->bytes + in->start + in->len, part);
	in->len += part;
	conn->flags |= CONN_NEWS;
	return true;
}

static void
end_room(struct tcp *tcp, struct tcp_conn *conn)
{
	if (!conn_is(conn, CONN_ROOM))
		return;
	tcp->room_count--;
	conn->flags &= ~CONN_ROOM;
	conn->streaming = false;
}

bool
tcp_in_set(struct tcp *tcp, struct tcp_conn *conn, uint32_t wanted, uint8_t *room, uint32_t room_len)
{
	bool keep = !room && conn_is(conn, CONN_ROOM) && conn->in->filled < conn->in->room_len;

	if (keep) { /* it is being filled; the turn was for something else */
		conn->in->wanted = least(wanted, BLOCK_MAX - (uint32_t)sizeof *conn->in);
		return true;
	}
	end_room(tcp, conn);
	if ((wanted || room) && !conn_in(conn) && !grow(tcp, conn, 0))
		return false;
	if (conn_in(conn)) {
		conn->in->wanted = least(wanted, BLOCK_MAX - (uint32_t)sizeof *conn->in);
		conn->in->room = room;
		conn->in->room_len = room ? room_len : 0;
		conn->in->filled = 0;
	}
	if (room) {
		conn->flags |= CONN_ROOM;
		tcp->room_count++;
		move_to_room(tcp, conn);
		if (conn->in->filled == room_len)
			conn->flags |= CONN_NEWS;
	}
	shrink(tcp, conn);
	return true;
}

void
tcp_in_clear(struct tcp *tcp, struct tcp_conn *conn)
{
	if (conn->offer)
		close_offer(tcp, conn);
	if (conn->in && conn->in->rest) {
		outq_clear(&tcp->blocks, conn->in->rest);
		shrink_rest(tcp, conn->in);
	}
	if (conn->in)
		blocks_give(&tcp->blocks, conn->in, conn->in->size);
	conn->in = NULL;
	end_room(tcp, conn);
}

/*
 * A large value is offered the rest of its room. But clients that send such values at the same time would overflow the
 * port's receive queue (incast), so they share what that queue holds.
 */
static uint32_t
widen_for_room(const struct tcp *tcp, const struct tcp_in *in, uint32_t space)
{
	uint32_t all = space + in->room_len - in->filled;

	return tcp->config.queue_bytes ? least(all, most(space, tcp->config.queue_bytes / tcp->room_count)) : all;
}

uint32_t
tcp_in_space(const struct tcp *tcp, const struct tcp_conn *conn)
{
	uint32_t limit, unread, space;

	if (!conn->offer && !conn_is(conn, CONN_COLD)) /* nothing is unread */
		return tcp->config.input_max;
	limit = block_limit(tcp, conn);
	unread = tcp_in_unread(tcp, conn) + tcp_in_rest(conn);
	space = limit > unread ? limit - unread : 0;
	if (conn_is(conn, CONN_ROOM))
		space = widen_for_room(tcp, conn->in, space);
	return conn_is(conn, CONN_OVER) && tcp_may_keep(tcp, conn) ? most(space, tcp->config.input_max) : space;
}
