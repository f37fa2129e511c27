#include "forward/broadcast.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/mutation.h"
#include "ring/table.h"

static struct message_ring *
local_ring(const struct broadcast *broadcast)
{
	return broadcast->broker->rings[ORIGIN_LOCAL];
}

static struct message_ring *
remote_ring(const struct broadcast *broadcast)
{
	return broadcast->broker->rings[ORIGIN_REMOTE];
}

bool
broadcast_init(struct broadcast *broadcast, struct broker *broker, uint64_t boot, uint32_t mutation)
{
	*broadcast = (struct broadcast){ .broker = broker, .boot = boot, .mutation = mutation, .due_ns = UINT64_MAX };
	if (!broker)
		return true;
	message_ring_join(local_ring(broadcast), MESSAGE_READER_CORE);
	/* The second half is where broadcast_members() builds the new list. */
	broadcast->peers = calloc(RING_MEMBERS_MAX, 2 * sizeof *broadcast->peers);
	return broadcast->peers != NULL;
}

static void
drop_crate(struct broadcast_peer *peer)
{
	crate_let_go(peer->in.crate);
	peer->in.crate = NULL;
	peer->in.awaits_room = false;
}

void
broadcast_deinit(struct broadcast *broadcast)
{
	for (uint32_t i = 0; i < broadcast->peer_count; i++)
		drop_crate(&broadcast->peers[i]);
	free(broadcast->peers);
}

/* --- members ---------------------------------------------------------------------------------- */

static int
compare_id(const void *id, const void *peer)
{
	const uint64_t a = *(const uint64_t *)id, b = ((const struct broadcast_peer *)peer)->id;

	return (a > b) - (a < b);
}

static struct broadcast_peer *
peer_of(const struct broadcast *broadcast, uint64_t id)
{
	if (!broadcast->broker)
		return NULL;
	return bsearch(&id, broadcast->peers, broadcast->peer_count, sizeof *broadcast->peers, compare_id);
}

/* The peer will not get what has been published so far. */
static void
drop_backlog(struct broadcast *broadcast, struct broadcast_peer *peer)
{
	peer->out.acked = peer->out.sent = broadcast->end;
	peer->out.is_wanted = false;
	peer->out.has_news = broadcast->end > 0 || broadcast->losses[LOSS_ANY] + broadcast->losses[LOSS_KEYSPACE] > 0;
	if (peer->out.has_news)
		broadcast->due_ns = 0;
}

void
broadcast_members(struct broadcast *broadcast, const uint64_t *ids, uint32_t count)
{
	struct broadcast_peer *peers;

	if (!broadcast->broker)
		return;
	peers = broadcast->peers + RING_MEMBERS_MAX;
	for (uint32_t i = 0; i < count; i++) {
		struct broadcast_peer *known = peer_of(broadcast, ids[i]);

		CHECK(i == 0 || ids[i - 1] < ids[i]);
		peers[i] = known ? *known : (struct broadcast_peer){ .id = ids[i] };
		if (known)
			known->in.crate = NULL; /* the copy has it */
		else
			drop_backlog(broadcast, &peers[i]);
	}
	for (uint32_t i = 0; i < broadcast->peer_count; i++)
		drop_crate(&broadcast->peers[i]);
	memcpy(broadcast->peers, peers, count * sizeof *peers);
	broadcast->next = broadcast->peer_count = count;
	if (broadcast->end > 0 || broadcast->events != 0) /* a member that has gone may have held the ring */
		broadcast->due_ns = 0;
}

void
broadcast_restarted(struct broadcast *broadcast, uint64_t id)
{
	struct broadcast_peer *peer = peer_of(broadcast, id);

	if (!peer)
		return;
	drop_backlog(broadcast, peer);
	peer->out.due_ns = 0;
	peer->out.is_silent = false;
	peer->events.known = peer->events.due_ns = 0;
	broadcast->due_ns = 0;
}

/* --- receiving -------------------------------------------------------------------------------- */

static void
report_loss(struct broadcast *broadcast, enum message_loss loss)
{
	if (!MUTATED(broadcast, GAP_IGNORED))
		message_ring_lose(remote_ring(broadcast), loss);
	broadcast->wake |= remote_ring(broadcast)->readers;
}

static void
take_part(struct now now, struct broadcast_peer *peer, const struct broadcast_record *part)
{
	struct crate *crate = peer->in.crate;

	if (!crate || part->position != peer->in.expected || !part->has_offset || part->offset != peer->in.filled ||
	    part->records.len > crate->payload.len - peer->in.filled)
		return;
	memcpy(crate->room + peer->in.filled, part->records.data, part->records.len);
	peer->in.filled += part->records.len;
	peer->in.crate_ns = now.mono_ns + BROADCAST_CRATE_NS;
}

/* Returns whether the record has been dealt with. Otherwise it will be sent again. */
static bool
take_large(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer, const struct message *message)
{
	struct message_ring *ring = remote_ring(broadcast);
	const uint32_t len = load_le32(message->payload.data);

	peer->in.crate_ns = now.mono_ns + BROADCAST_CRATE_NS;
	if (peer->in.crate) {
		if (peer->in.filled < peer->in.crate->payload.len ||
		    !message_ring_append_crate(ring, message, peer->in.crate, MESSAGE_BACKLOG_MAX))
			return false;
		peer->in.crate = NULL;
		return true;
	}
	peer->in.awaits_room = false;
	if (!broker_has_audience(broadcast->broker, message) || MUTATED(broadcast, CRATE_NOT_FETCHED))
		return true;
	peer->in.awaits_room = !crate_pool_admits(&ring->crates, true);
	if (peer->in.awaits_room)
		return false;
	peer->in.filled = 0;
	peer->in.crate = len <= STRING_LEN_MAX ? crate_create(&ring->crates, len) : NULL;
	if (!peer->in.crate)
		report_loss(broadcast, LOSS_ANY);
	return !peer->in.crate;
}

/* Whether the records are one with a crate. */
static bool
read_large(struct view records, struct message *message)
{
	struct reader in = reader_of(records.data, records.len);

	return message_read_any(&in, message) == PAYLOAD_CRATE && reader_left(&in) == 0;
}

static void
take_records(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer,
    const struct broadcast_record *batch)
{
	const uint64_t known = MUTATED(broadcast, BATCH_TAKEN_TWICE) ? 0 : peer->in.expected - batch->position;
	struct message message;
	struct view records;

	if (known >= batch->records.len)
		return;
	records = view_of(batch->records.data + known, batch->records.len - (uint32_t)known);
	if (read_large(records, &message)) {
		if (!take_large(broadcast, now, peer, &message))
			return;
	} else if (!message_records_are_valid(records)) {
		report_loss(broadcast, LOSS_ANY);
	} else if (!message_ring_append_all(remote_ring(broadcast), records, NULL, MESSAGE_BACKLOG_MAX)) {
		return; /* it will be sent again */
	}
	drop_crate(peer);
	peer->in.expected = batch->position + batch->records.len;
	broadcast->wake |= remote_ring(broadcast)->readers;
}

static void
receive_batch(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer,
    const struct broadcast_record *batch)
{
	if (batch->boot != peer->in.boot) {
		drop_crate(peer);
		memset(&peer->in, 0, sizeof peer->in);
		peer->in.boot = batch->boot;
	}
	if (batch->position > peer->in.expected) {
		report_loss(broadcast, LOSS_ANY);
		drop_crate(peer);
		peer->in.expected = batch->position;
	}
	for (uint32_t loss = 0; loss < LOSS_KINDS; loss++) {
		if ((int32_t)(batch->losses[loss] - peer->in.losses[loss]) <= 0)
			continue;
		peer->in.losses[loss] = batch->losses[loss];
		report_loss(broadcast, loss);
	}
	if (batch->what == BROADCAST_PART)
		take_part(now, peer, batch);
	else
		take_records(broadcast, now, peer, batch);
	peer->in.number = batch->number;
	peer->in.owes_ack = true;
}

static void
receive_ack(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer,
    const struct broadcast_record *ack)
{
	if (ack->boot != broadcast->boot)
		return;
	/* Only the end of a batch is sure to be the beginning of a record. */
	if (ack->position >= peer->out.sent) {
		peer->out.acked = peer->out.sent;
		peer->out.is_wanted = false;
	}
	if (peer->out.due_ns == 0 || ack->number != peer->out.number)
		return;
	peer->out.is_wanted = ack->has_offset && ack->position == peer->out.acked;
	peer->out.offset = ack->offset;
	peer->out.is_silent = false;
	peer->out.due_ns = ack->is_full ? now.mono_ns + BROADCAST_SILENT_NS : 0;
}

static void
receive_events(struct broadcast_peer *peer, const struct broadcast_record *record)
{
	peer->events.known = record->position;
	peer->events.owes_ack |= record->what == BROADCAST_EVENTS;
}

void
broadcast_message(struct broadcast *broadcast, struct now now, uint64_t from, const struct broadcast_record *record)
{
	const bool is_events = record->what == BROADCAST_EVENTS || record->what == BROADCAST_EVENTS_ACK;
	struct broadcast_peer *peer = peer_of(broadcast, from);

	if (broadcast->broker && is_events && broker_merge_events(broadcast->broker, record->position))
		broadcast->wake = (1u << broadcast->broker->worker_count) - 1;
	if (!peer)
		return; /* it tries again, and this node may have the table with it by then */
	if (record->what == BROADCAST_BATCH || record->what == BROADCAST_PART)
		receive_batch(broadcast, now, peer, record);
	else if (record->what == BROADCAST_ACK)
		receive_ack(broadcast, now, peer, record);
	else if (is_events)
		receive_events(peer, record);
	broadcast->due_ns = 0;
}

/* --- rounds ----------------------------------------------------------------------------------- */

/* Returns whether there are new losses. */
static bool
see_ring(struct broadcast *broadcast)
{
	bool has_losses = false;

	broadcast->end = message_ring_end(local_ring(broadcast));
	for (uint32_t loss = 0; loss < LOSS_KINDS; loss++) {
		const uint32_t count = local_ring(broadcast)->losses[loss];

		has_losses |= count != broadcast->losses[loss];
		broadcast->losses[loss] = count;
	}
	return has_losses;
}

static bool
holds_up_publishers(const struct broadcast *broadcast, const struct broadcast_peer *peer)
{
	const struct message_ring *ring = local_ring(broadcast);

	return broadcast->end - peer->out.acked > MESSAGE_BACKLOG_PAUSE ||
	    (broadcast->end > peer->out.acked && ring->first_crate && ring->crates.bytes > ring->crates.limit);
}

static void
check_silence(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer)
{
	if (peer->in.crate && peer->in.crate_ns <= now.mono_ns)
		drop_crate(peer);
	if (peer->out.due_ns != 0 && peer->out.due_ns <= now.mono_ns) {
		peer->out.is_silent = peer->out.has_news = true;
		peer->out.due_ns = 0;
	}
	if (peer->out.is_silent && holds_up_publishers(broadcast, peer) && !MUTATED(broadcast, SILENT_MEMBER_AWAITED))
		drop_backlog(broadcast, peer);
}

void
broadcast_tick(struct broadcast *broadcast, struct now now)
{
	const uint64_t before = broadcast->end, events_before = broadcast->events;
	uint64_t oldest;
	bool has_losses;

	if (!broadcast->broker)
		return;
	has_losses = see_ring(broadcast);
	broadcast->events = broadcast->broker->client_events;
	if (!has_losses && broadcast->end == before && broadcast->events == events_before &&
	    now.mono_ns < broadcast->due_ns)
		return;
	oldest = broadcast->end;
	for (struct broadcast_peer *peer = broadcast->peers; peer < broadcast->peers + broadcast->peer_count; peer++) {
		check_silence(broadcast, now, peer);
		peer->out.has_news |= has_losses;
		oldest = peer->out.acked < oldest ? peer->out.acked : oldest;
	}
	message_ring_advance(local_ring(broadcast), MESSAGE_READER_CORE, oldest);
	message_ring_release(local_ring(broadcast));
	broadcast->has_room = message_ring_has_room(remote_ring(broadcast), MESSAGE_BACKLOG_PAUSE);
	broadcast->due_ns = UINT64_MAX;
	broadcast->next = 0;
}

static bool
make_ack(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer, struct broadcast_record *record)
{
	const bool has_room = broadcast->has_room &&
	    (!peer->in.owes_ack || !peer->in.awaits_room || crate_pool_admits(&remote_ring(broadcast)->crates, true));

	if (!peer->in.owes_ack || (!has_room && now.mono_ns < peer->in.told_ns + BROADCAST_FULL_NS))
		return false;
	*record = (struct broadcast_record){ .what = BROADCAST_ACK, .is_full = !has_room,
		.has_offset = peer->in.crate != NULL, .offset = peer->in.filled,
		.boot = peer->in.boot, .number = peer->in.number, .position = peer->in.expected };
	peer->in.owes_ack = !has_room;
	peer->in.told_ns = has_room ? 0 : now.mono_ns;
	return true;
}

/* Makes a batch the next part of its crate, unless the member has them all. */
static void
make_part(const struct broadcast *broadcast, const struct broadcast_peer *peer, struct broadcast_record *batch)
{
	struct message message;
	struct view rest;

	if (!read_large(batch->records, &message) || peer->out.offset >= load_le32(message.payload.data))
		return;
	rest = view_after(message_ring_crate(local_ring(broadcast), batch->position)->payload, peer->out.offset);
	batch->what = BROADCAST_PART;
	batch->has_offset = true;
	batch->offset = peer->out.offset;
	batch->records =
	    view_of(rest.data, rest.len < broadcast->broker->inline_max ? rest.len : broadcast->broker->inline_max);
}

static bool
make_batch(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer, struct broadcast_record *record)
{
	if (peer->out.due_ns != 0 || (!peer->out.has_news && peer->out.acked == broadcast->end))
		return false;
	*record = (struct broadcast_record){ .what = BROADCAST_BATCH, .boot = broadcast->boot,
		.number = ++peer->out.number, .position = peer->out.acked };
	memcpy(record->losses, broadcast->losses, sizeof record->losses);
	if (!peer->out.is_silent) {
		record->records =
		    message_ring_records(local_ring(broadcast), peer->out.acked, broadcast->end, BROADCAST_BATCH_LEN);
		peer->out.sent = peer->out.acked + record->records.len;
		if (peer->out.is_wanted)
			make_part(broadcast, peer, record);
	}
	peer->out.has_news = false;
	peer->out.due_ns = now.mono_ns + BROADCAST_SILENT_NS;
	return true;
}

static bool
make_events(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer, struct broadcast_record *record)
{
	if (!peer->events.owes_ack && (peer->events.known >= broadcast->events || now.mono_ns < peer->events.due_ns))
		return false;
	*record = (struct broadcast_record){ .what = peer->events.owes_ack ? BROADCAST_EVENTS_ACK : BROADCAST_EVENTS,
		.position = broadcast->events };
	if (!peer->events.owes_ack)
		peer->events.due_ns = now.mono_ns + BROADCAST_SILENT_NS;
	peer->events.owes_ack = false;
	return true;
}

bool
broadcast_post(struct broadcast *broadcast, struct now now, struct broadcast_post *post)
{
	for (; broadcast->next < broadcast->peer_count; broadcast->next++) {
		struct broadcast_peer *peer = &broadcast->peers[broadcast->next];
		struct broadcast_record record;

		if (make_ack(broadcast, now, peer, &record) || make_batch(broadcast, now, peer, &record) ||
		    make_events(broadcast, now, peer, &record)) {
			*post = (struct broadcast_post){ peer->id, broadcast_compose(&record, broadcast->head),
				record.records };
			return true;
		}
		if (peer->out.due_ns != 0)
			broadcast->due_ns = now_earlier(broadcast->due_ns, peer->out.due_ns);
		if (peer->events.known < broadcast->events)
			broadcast->due_ns = now_earlier(broadcast->due_ns, peer->events.due_ns);
		if (peer->in.crate)
			broadcast->due_ns = now_earlier(broadcast->due_ns, peer->in.crate_ns);
		if (peer->in.owes_ack)
			broadcast->due_ns = now_earlier(broadcast->due_ns, now.mono_ns + BROADCAST_LOOK_NS);
	}
	return false;
}

void
broadcast_unreachable(struct broadcast *broadcast)
{
	struct broadcast_peer *peer = &broadcast->peers[broadcast->next];

	if (!peer->out.is_silent)
		broadcast->due_ns = 0; /* publishers may be waiting for it */
	peer->out.is_silent = true;
}
