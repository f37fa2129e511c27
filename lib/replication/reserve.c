/* The leader's side of a reservation (reserve.h). */
#include "replication/state.h"

#define REPEAT_NS (50 * NS_PER_MS)

static struct room_ticket *
ticket_of(const struct replication *repl, uint32_t worker)
{
	return shard_ticket(store_shard(repl->config.store, worker));
}

static void
tell_worker(struct replication *repl, uint32_t worker, enum room_verdict verdict)
{
	ticket_of(repl, worker)->verdict = (uint8_t)verdict;
	repl->wake |= 1u << worker;
}

/* The owners that have been asked. */
static uint32_t
count_asked(const struct repl_reserve *reserve)
{
	return reserve->run == 0 ? 0 : reserve->granted + (reserve->granted < reserve->count);
}

/* Asks an owner, or renews its grant. */
static void
ask(struct replication *repl, struct now now, uint32_t worker, uint32_t index)
{
	const struct repl_reserve *reserve = &repl->room.reserves[worker];
	struct repl_peer *peer = repl_peer_of(repl, reserve->owners[index]);

	if (reserve->owners[index] == repl->config.self)
		grants_ask(repl, now, repl->config.self, (uint8_t)worker, reserve->run,
		    index == reserve->granted ? &ticket_of(repl, worker)->need : NULL);
	else if (peer)
		peer->room.asks_due |= 1u << worker;
}

static void
release(struct replication *repl, uint32_t worker)
{
	struct repl_reserve *reserve = &repl->room.reserves[worker];

	for (uint32_t i = 0; i < count_asked(reserve); i++) {
		struct repl_peer *peer = repl_peer_of(repl, reserve->owners[i]);

		if (!peer)
			continue;
		peer->room.asks_due &= ~(1u << worker);
		peer->room.releases_due |= 1u << worker;
		peer->room.release_runs[worker] = reserve->run;
		peer->out[worker].notice_ns = 0; /* the commit point frees the replica's buffers */
	}
	grants_release(repl, repl->config.self, (uint8_t)worker, reserve->run);
	reserve->run = 0;
}

static void
begin(struct replication *repl, uint32_t worker, uint16_t slot)
{
	const struct ring_snapshot *ring = repl->ring;
	struct repl_reserve *reserve = &repl->room.reserves[worker];

	*reserve = (struct repl_reserve){ .ticket = ticket_of(repl, worker)->asked, .run = ++repl->run };
	for (unsigned rank = 0; rank < ring_places(&ring->table, slot); rank++) {
		const uint64_t id = ring->topology.members[ring_owner(&ring->table, slot, rank)].id;
		uint32_t at = reserve->count;

		if (!ring_is_synced(&ring->table, slot, rank))
			continue;
		for (reserve->count++; at > 0 && reserve->owners[at - 1] > id; at--)
			reserve->owners[at] = reserve->owners[at - 1];
		reserve->owners[at] = id;
	}
}

static void
follow_ticket(struct replication *repl, struct now now, uint32_t worker)
{
	struct repl_reserve *reserve = &repl->room.reserves[worker];
	struct room_ticket *ticket = ticket_of(repl, worker);
	const bool is_closed = ticket->closed == ticket->asked;

	if (is_closed && store_committed(repl->config.store, worker) >= ticket->written) {
		release(repl, worker);
		tell_worker(repl, worker, ROOM_PENDING);
		ticket->released = ticket->closed;
		return;
	}
	repl->room.tickets |= 1u << worker;
	if (!is_closed && ticket->epoch != repl->epoch)
		release(repl, worker);
	else if (!is_closed && reserve->ticket != ticket->asked)
		begin(repl, worker, ticket->need.slot);
	if (now.mono_ns < reserve->repeat_ns)
		return;
	reserve->repeat_ns = now.mono_ns + REPEAT_NS;
	for (uint32_t i = 0; i < count_asked(reserve); i++)
		ask(repl, now, worker, i);
}

void
reserve_tick(struct replication *repl, struct now now)
{
	repl->room.tickets = 0;
	for (uint32_t worker = 0; worker < repl->config.worker_count; worker++)
		if (ticket_of(repl, worker)->asked != ticket_of(repl, worker)->released)
			follow_ticket(repl, now, worker);
}

void
reserve_on_answer(struct replication *repl, struct now now, uint64_t owner, uint8_t worker, uint64_t run,
    bool is_granted)
{
	struct repl_reserve *reserve = &repl->room.reserves[worker];

	if (run == 0 || run != reserve->run || reserve->granted == reserve->count ||
	    reserve->owners[reserve->granted] != owner)
		return;
	if (!is_granted) {
		release(repl, worker);
		tell_worker(repl, worker, ROOM_REFUSED);
	} else if (++reserve->granted == reserve->count) {
		tell_worker(repl, worker, ROOM_GRANTED);
	} else {
		ask(repl, now, worker, reserve->granted);
	}
}

/* If the link refuses a message, a repetition or the grant's lapse makes up for it. */
bool
reserve_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post)
{
	uint32_t *due = peer->room.releases_due != 0 ? &peer->room.releases_due : &peer->room.asks_due;
	struct repl_record record = { .kind = REPL_RELEASE, .epoch = repl->epoch };
	const struct repl_reserve *reserve;

	if (*due == 0)
		return false;
	record.stream = (uint8_t)__builtin_ctz(*due);
	record.run = peer->room.release_runs[record.stream];
	*due &= *due - 1;
	reserve = &repl->room.reserves[record.stream];
	if (due == &peer->room.asks_due) {
		record.kind = REPL_RESERVE;
		record.run = reserve->run;
	}
	if (record.kind == REPL_RESERVE && reserve->granted < count_asked(reserve) &&
	    reserve->owners[reserve->granted] == peer->id) {
		struct writer out = writer_of(repl->scratch + REPL_HEAD_LEN, REPL_NEED_LEN);

		repl_need_compose(&out, &ticket_of(repl, record.stream)->need);
		record.body = view_of(repl->scratch + REPL_HEAD_LEN, REPL_NEED_LEN);
	}
	post_record(repl, peer, &record, post);
	return true;
}
