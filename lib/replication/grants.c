/* An owner's side of reservations (reserve.h). */
#include "replication/state.h"

#define LAPSE_NS (2 * NS_PER_SEC) /* renewals queue behind the write itself on the link */
#define POLL_NS (200 * NS_PER_US)
#define QUEUED_POLL_NS (10 * NS_PER_MS)

/* Entries are taken from the front, so the loops over them are short. */
static struct repl_grant *
end_of(struct replication *repl)
{
	return repl->room.grants + repl->room.grant_count;
}

static bool
is_open(const struct repl_grant *grant)
{
	return grant->leader != 0 && !grant->has_ended;
}

/* --- requests --------------------------------------------------------------------------------- */

void
grants_release(struct replication *repl, uint64_t leader, uint8_t stream, uint64_t run)
{
	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++)
		grant->has_ended |= grant->leader == leader && grant->stream == stream && grant->run <= run;
}

/* Without a free entry nothing happens, and the leader asks again. */
void
grants_ask(struct replication *repl, struct now now, uint64_t leader, uint8_t stream, uint64_t run,
    const struct room_need *need)
{
	struct repl_grant *unused = repl->room.grants;

	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++) {
		if (!is_open(grant) || grant->leader != leader || grant->run != run)
			continue;
		grant->lapse_ns = now.mono_ns + LAPSE_NS;
		grant->is_answer_due = need && grant->verdict != ROOM_PENDING;
		return;
	}
	while (unused < end_of(repl) && unused->leader != 0)
		unused++;
	if (!need || unused == repl->room.grants + RESERVATION_OWN)
		return;
	*unused = (struct repl_grant){ .need = *need, .leader = leader, .run = run, .stream = stream,
		.order = ++repl->room.arrivals, .lapse_ns = now.mono_ns + LAPSE_NS };
	repl->room.grant_count += unused == end_of(repl);
}

/* A worker has one reservation at a time, so each request also ends those before it. */
void
grants_on_record(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	uint64_t *ended = &peer->room.ended_runs[record->stream];
	struct room_need need;

	if (record->run <= *ended)
		return;
	*ended = record->run - (record->kind == REPL_RESERVE);
	grants_release(repl, peer->id, record->stream, *ended);
	if (record->kind == REPL_RESERVE)
		grants_ask(repl, now, peer->id, record->stream, record->run,
		    repl_need_parse(record->body, &need) && slot_set_has(&peer->led, need.slot) ? &need : NULL);
}

void
grants_forget(struct replication *repl, struct repl_peer *peer, bool all)
{
	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++)
		grant->has_ended |= grant->leader == peer->id && (all || !slot_set_has(&peer->led, grant->need.slot));
	if (all)
		peer->room = (struct repl_peer_room){ 0 };
}

/* --- making the room -------------------------------------------------------------------------- */

/* Gives the oldest waiting grant its turn, if this node can buffer that write too. One write always gets a turn. */
static bool
give_turn(struct replication *repl)
{
	struct repl_grant *oldest = NULL;
	uint64_t bytes = 0;

	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++) {
		if (!is_open(grant) || grant->leader == repl->config.self || grant->verdict == ROOM_REFUSED)
			continue;
		if (grant->has_turn)
			bytes += grant->need.record_bytes;
		else if (!oldest || grant->order < oldest->order)
			oldest = grant;
	}
	if (!oldest || (bytes > 0 && bytes + oldest->need.record_bytes > store_buffer_bytes(repl->config.store)))
		return false;
	oldest->poll_ns = 0;
	return oldest->has_turn = true;
}

static void
send_job(struct replication *repl, struct now now, struct repl_grant *grant)
{
	struct repl_mail *mail = repl_mail_take(repl, REPL_JOB_RESERVE);

	if (!mail)
		return;
	mail->job.reservation = (uint8_t)(grant - repl->room.grants);
	mail->job.need = grant->has_ended ? NULL : &grant->need;
	mail->job.reserver = grant->leader == repl->config.self ? RESERVER_LEADER :
	    grant->has_turn ? RESERVER_REPLICA : RESERVER_QUEUED;
	grant->poll_ns = now.mono_ns + (mail->job.reserver == RESERVER_QUEUED ? QUEUED_POLL_NS : POLL_NS);
	grant->is_with_worker = true;
	repl_mail_send(repl, mail, slot_worker(grant->need.slot, repl->config.worker_count));
}

void
grants_on_job(struct replication *repl, struct repl_mail *mail)
{
	struct repl_grant *grant = &repl->room.grants[mail->job.reservation];

	CHECK(grant->is_with_worker);
	grant->is_with_worker = false;
	grant->verdict = mail->job.verdict;
	grant->is_answer_due = grant->verdict != ROOM_PENDING;
	if (!mail->job.need)
		*grant = (struct repl_grant){ 0 };
	while (repl->room.grant_count > 0 && end_of(repl)[-1].leader == 0)
		repl->room.grant_count--;
	repl_mail_give(repl, mail);
}

/* Ended grants go to their workers first, so that no write is refused for their room. */
void
grants_tick(struct replication *repl, struct now now)
{
	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++) {
		if (is_open(grant) && grant->is_answer_due && grant->leader == repl->config.self) {
			grant->is_answer_due = false;
			reserve_on_answer(repl, now, grant->leader, grant->stream, grant->run,
			    grant->verdict == ROOM_GRANTED);
		}
		grant->has_ended |= is_open(grant) && now.mono_ns > grant->lapse_ns;
		if (grant->has_ended && !grant->is_with_worker)
			send_job(repl, now, grant);
	}
	while (give_turn(repl))
		continue;
	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++)
		if (is_open(grant) && grant->verdict == ROOM_PENDING && !grant->is_with_worker &&
		    now.mono_ns >= grant->poll_ns)
			send_job(repl, now, grant);
}

bool
grants_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post)
{
	for (struct repl_grant *grant = repl->room.grants; grant < end_of(repl); grant++) {
		if (!is_open(grant) || !grant->is_answer_due || grant->leader != peer->id)
			continue;
		grant->is_answer_due = false;
		post_record(repl, peer, &(struct repl_record){ .kind = REPL_RESERVED, .stream = grant->stream,
		    .epoch = repl->epoch, .run = grant->run, .message = grant->verdict }, post);
		return true;
	}
	return false;
}
