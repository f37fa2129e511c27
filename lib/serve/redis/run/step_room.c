#include "serve/redis/run/step_room.h"

#include "base/mutation.h"
#include "proto/peer/feature.h"
#include "store/reservation.h"

static bool
asks_owners(const struct serve *serve)
{
	return serve->copied && !MUTATED(&serve->config, ROOM_AT_LEADER_ONLY);
}

static bool
has_old_ticket(const struct step_room *room, const struct serve *serve)
{
	return room->has_ticket && shard_ticket(serve->shard)->epoch != serve->ring->snapshot.topology.epoch;
}

/* A client that sends a large value removes nothing, even if the old value was larger. */
bool
step_room_begin(struct step_room *room, const struct attempt *attempt, const struct now *now)
{
	CHECK(!room->has_ticket && !room->has_own);
	*room = (struct step_room){ .begun_ns = now->mono_ns, .progress_ns = now->mono_ns };
	if (!write_set_need(attempt->writes, &room->need, &room->is_removal))
		return false;
	room->is_removal &= attempt->request->value.len <= VALUE_LEN_MAX;
	return true;
}

void
step_room_end(struct step_room *room, struct serve *serve, bool is_used)
{
	struct room_ticket *ticket = shard_ticket(serve->shard);

	if (room->has_own)
		shard_unreserve(serve->shard, RESERVATION_OWN);
	if (room->has_ticket) {
		ticket->written = is_used ? shard_written(serve->shard) : 0;
		ticket->closed = ticket->asked;
		serve->core_calls++;
	}
	room->has_ticket = room->has_own = room->is_granted = room->is_late = false;
}

/* Returns false while the previous write still has its room. */
static bool
take_ticket(struct step_room *room, struct serve *serve)
{
	struct room_ticket *ticket = shard_ticket(serve->shard);

	if (ticket->released != ticket->asked)
		return false;
	CHECK(ticket->closed == ticket->asked && ticket->verdict == ROOM_PENDING);
	ticket->need = room->need;
	ticket->epoch = serve->ring->snapshot.topology.epoch;
	ticket->asked++;
	serve->core_calls++;
	return room->has_ticket = true;
}

static bool
may_wait(struct step_room *room, const struct serve *serve, const struct now *now)
{
	const uint64_t progress = store_progress(serve->config.store)->any;
	const uint64_t most_ms = room->is_removal ? STEP_ROOM_REMOVAL_MS : STEP_ROOM_WAIT_MAX_MS;

	if (progress != room->progress)
		room->progress_ns = now->mono_ns;
	room->progress = progress;
	return now->mono_ns < room->progress_ns + STEP_ROOM_WAIT_MS * NS_PER_MS &&
	    now->mono_ns < room->begun_ns + most_ms * NS_PER_MS;
}

enum step_room_state
step_room_tick(struct step_room *room, struct attempt *attempt, const struct now *now)
{
	struct serve *serve = attempt->serve;
	enum room_verdict verdict = ROOM_PENDING;

	if (!asks_owners(serve)) {
		room->has_own = true;
		verdict = shard_reserve(serve->shard, now, RESERVATION_OWN, &room->need, RESERVER_LEADER);
	} else if (has_old_ticket(room, serve)) {
		step_room_end(room, serve, false);
		return STEP_ROOM_WORKS;
	} else if (room->has_ticket) {
		verdict = shard_ticket(serve->shard)->verdict;
	} else if (take_ticket(room, serve)) {
		return STEP_ROOM_WORKS; /* the next round tells the core */
	}
	if (verdict == ROOM_PENDING && may_wait(room, serve, now))
		return room->has_own ? STEP_ROOM_WORKS : STEP_ROOM_WAITS;
	if (verdict != ROOM_GRANTED)
		step_room_end(room, serve, false);
	room->is_granted = verdict == ROOM_GRANTED;
	room->is_late = verdict == ROOM_PENDING && !room->is_removal;
	if (room->is_granted || !room->is_removal)
		write_set_note_verdict(attempt->writes, verdict);
	return STEP_ROOM_IS_OVER;
}

bool
step_room_is_void(const struct step_room *room, const struct serve *serve)
{
	return room->is_granted && has_old_ticket(room, serve);
}
