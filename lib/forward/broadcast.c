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

void
broadcast_deinit(struct broadcast *broadcast)
{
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
		const struct broadcast_peer *known = peer_of(broadcast, ids[i]);

		CHECK(i == 0 || ids[i - 1] < ids[i]);
		peers[i] = known ? *known : (struct broadcast_peer){ .id = ids[i] };
		if (!known)
			drop_backlog(broadcast, &peers[i]);
	}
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
take_records(struct broadcast *broadcast, struct broadcast_peer *peer, const struct broadcast_record *batch)
{
	const uint64_t known = MUTATED(broadcast, BATCH_TAKEN_TWICE) ? 0 : peer->in.expected - batch->position;
	struct view records;

	if (known >= batch->records.len)
		return;
	records = view_of(batch->records.data + known, batch->records.len - (uint32_t)known);
	if (!message_records_are_valid(records))
		report_loss(broadcast, LOSS_ANY);
	else if (!message_ring_append_all(remote_ring(broadcast), records, MESSAGE_BACKLOG_MAX))
		return; /* it will be sent again */
	peer->in.expected = batch->position + batch->records.len;
	broadcast->wake |= remote_ring(broadcast)->readers;
}

static void
receive_batch(struct broadcast *broadcast, struct broadcast_peer *peer, const struct broadcast_record *batch)
{
	if (batch->boot != peer->in.boot) {
		memset(&peer->in, 0, sizeof peer->in);
		peer->in.boot = batch->boot;
	}
	if (batch->position > peer->in.expected) {
		report_loss(broadcast, LOSS_ANY);
		peer->in.expected = batch->position;
	}
	for (uint32_t loss = 0; loss < LOSS_KINDS; loss++) {
		if ((int32_t)(batch->losses[loss] - peer->in.losses[loss]) <= 0)
			continue;
		peer->in.losses[loss] = batch->losses[loss];
		report_loss(broadcast, loss);
	}
	take_records(broadcast, peer, batch);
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
	if (ack->position >= peer->out.sent)
		peer->out.acked = peer->out.sent;
	if (peer->out.due_ns == 0 || ack->number != peer->out.number)
		return;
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
	if (record->what == BROADCAST_BATCH)
		receive_batch(broadcast, peer, record);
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

static void
check_silence(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer)
{
	if (peer->out.due_ns != 0 && peer->out.due_ns <= now.mono_ns) {
		peer->out.is_silent = peer->out.has_news = true;
		peer->out.due_ns = 0;
	}
	if (peer->out.is_silent && broadcast->end - peer->out.acked > MESSAGE_BACKLOG_PAUSE &&
	    !MUTATED(broadcast, SILENT_MEMBER_AWAITED))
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
	broadcast->has_room = message_ring_has_room(remote_ring(broadcast), MESSAGE_BACKLOG_PAUSE);
	broadcast->due_ns = UINT64_MAX;
	broadcast->next = 0;
}

static bool
make_ack(struct broadcast *broadcast, struct now now, struct broadcast_peer *peer, struct broadcast_record *record)
{
	if (!peer->in.owes_ack || (!broadcast->has_room && now.mono_ns < peer->in.told_ns + BROADCAST_FULL_NS))
		return false;
	*record = (struct broadcast_record){ .what = BROADCAST_ACK, .is_full = !broadcast->has_room,
		.boot = peer->in.boot, .number = peer->in.number, .position = peer->in.expected };
	peer->in.owes_ack = !broadcast->has_room;
	peer->in.told_ns = broadcast->has_room ? 0 : now.mono_ns;
	return true;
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
			broadcast_compose(&record, broadcast->head);
			*post = (struct broadcast_post){ peer->id, view_of(broadcast->head, BROADCAST_HEAD_LEN),
				record.records };
			return true;
		}
		if (peer->out.due_ns != 0)
			broadcast->due_ns = now_earlier(broadcast->due_ns, peer->out.due_ns);
		if (peer->events.known < broadcast->events)
			broadcast->due_ns = now_earlier(broadcast->due_ns, peer->events.due_ns);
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
