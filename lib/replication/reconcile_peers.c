/* What nodes tell each other for a reconciliation (reconcile.h): their policies, their progress, and their keys. */
#include "replication/state.h"

#include <string.h>

#include "proto/peer/feature.h"
#include "store/protection.h"

#define ASK_NS (20 * NS_PER_MS)
#define ASK_AGAIN_NS (100 * NS_PER_MS)

/* A list of names is copied behind the room for its answer, which is not longer. */
enum { NAMES_AT = LINK_MESSAGE_MAX / 2 };

/* A member of an earlier release would never answer. */
static bool
takes_part(const struct replication *repl)
{
	return store_eviction(repl->config.store) != EVICTION_ALL && repl->replicated &&
	    repl->ring->feature_level >= FEATURE_RELEASE_0_4;
}

static bool
is_awaited(const struct repl_peer *peer)
{
	return peer->reconcile.counts && (!peer->reconcile.is_heard || peer->reconcile.is_reconciling);
}

/* A restarted peer still counts, because the table does not change with it. */
void
reconcile_forget(struct replication *repl, struct repl_peer *peer)
{
	if (peer->reconcile.answer && peer->reconcile.is_answer_done) /* otherwise the job's return frees it */
		repl_read_give(repl, peer->reconcile.answer);
	peer->reconcile = (struct reconcile_peer){ .counts = peer->reconcile.counts };
	reconcile_restart(repl);
}

void
reconcile_on_table(struct replication *repl)
{
	reconcile_restart(repl);
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++) {
		reconcile_forget(repl, peer);
		peer->reconcile.counts = takes_part(repl) && slot_set_any(&peer->synced_slots);
	}
}

bool
reconcile_find_goal(const struct replication *repl, uint8_t *goal)
{
	bool is_known = true;

	*goal = takes_part(repl) ? (uint8_t)store_eviction(repl->config.store) : EVICTION_ALL;
	for (const struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++) {
		is_known &= !peer->reconcile.counts || peer->reconcile.is_heard;
		if (peer->reconcile.counts && peer->reconcile.is_heard && peer->reconcile.policy < *goal)
			*goal = peer->reconcile.policy;
	}
	return is_known;
}

static bool
is_below_goal(const struct replication *repl)
{
	uint8_t goal;

	reconcile_find_goal(repl, &goal);
	return repl->reconcile.complete_under < goal;
}

struct replication_doubt
replication_find_doubt(const struct replication *repl)
{
	const bool lacks_room = repl->fullness.is_full || repl->fullness.has_full_peer;

	if (is_below_goal(repl))
		return (struct replication_doubt){ repl->config.self, repl->reconcile.checked, true, lacks_room };
	for (const struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++)
		if (is_awaited(peer) && !MUTATED(&repl->config, DOUBT_UNTOLD))
			return (struct replication_doubt){ peer->id, peer->reconcile.checked, peer->reconcile.is_heard,
				lacks_room };
	return (struct replication_doubt){ 0 };
}

uint64_t
reconcile_deadline(const struct replication *repl, uint64_t deadline)
{
	if (repl->reconcile.step == RECONCILE_ASKING)
		deadline = now_earlier(deadline, repl->reconcile.due_ns);
	for (const struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++)
		if (is_awaited(peer))
			deadline = now_earlier(deadline, peer->reconcile.ask_ns);
	return deadline;
}

/* --- messages --------------------------------------------------------------------------------- */

/* The peer repeats a question that gets no answer. */
static void
start_listing(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	const bool is_named = record->flags & REPL_NAMED;
	struct slot_set slots = repl->synced;
	struct repl_mail *mail;

	if (peer->reconcile.answer || record->stream >= repl->config.worker_count || record->upto > EVICTION_NONE ||
	    (is_named ? record->body.len - 1 >= NAMES_AT : record->body.len != sizeof slots))
		return;
	if (!is_named)
		memcpy(&slots, record->body.data, sizeof slots);
	mail = slot_set_covers(&repl->synced, &slots) ? repl_read_take(repl, REPL_JOB_PROTECTED) : NULL;
	if (!mail)
		return;
	if (is_named)
		mail->job.changes =
		    view_of(memcpy(mail->job.out + NAMES_AT, record->body.data, record->body.len), record->body.len);
	mail->slots = slots;
	mail->asker = peer->id;
	mail->question = record->run;
	mail->job.policy = (uint8_t)record->upto;
	mail->job.cursor = record->message;
	mail->job.out_size = NAMES_AT;
	mail->job.out_want = RECONCILE_PAGE_LEN;
	peer->reconcile.answer = mail;
	peer->reconcile.is_answer_done = false;
	repl_mail_send(repl, mail, record->stream);
}

void
reconcile_on_listed(struct replication *repl, struct repl_mail *mail)
{
	struct repl_peer *peer = repl_peer_of(repl, mail->asker);

	if (peer && peer->reconcile.answer == mail)
		peer->reconcile.is_answer_done = true;
	else
		repl_read_give(repl, mail);
}

void
reconcile_on_record(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	if (record->kind == REPL_LIST) {
		start_listing(repl, peer, record);
	} else if (record->kind == REPL_LISTED) {
		reconcile_on_names(repl, now, peer, record);
	} else if (record->message <= EVICTION_NONE) {
		peer->reconcile.is_heard = true;
		peer->reconcile.is_reconciling = record->flags & REPL_RECONCILES;
		peer->reconcile.has_asked |= record->flags & REPL_ASKS;
		peer->reconcile.policy = (uint8_t)record->message;
		peer->reconcile.checked = record->upto;
	}
}

static bool
post_state(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	const bool asks = is_awaited(peer) && now.mono_ns >= peer->reconcile.ask_ns;

	if (!asks && !peer->reconcile.has_asked)
		return false;
	if (asks)
		peer->reconcile.ask_ns = now.mono_ns + (peer->reconcile.ask_ns == 0 ? ASK_NS : ASK_AGAIN_NS);
	peer->reconcile.has_asked = false;
	post_record(repl, peer, &(struct repl_record){ .kind = REPL_PROTECTION, .epoch = repl->epoch,
	    .flags = (asks ? REPL_ASKS : 0) | (is_below_goal(repl) ? REPL_RECONCILES : 0),
	    .message = store_eviction(repl->config.store), .upto = repl->reconcile.checked }, post);
	return true;
}

bool
reconcile_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	const struct repl_mail *answer = peer->reconcile.answer;

	if (!answer || !peer->reconcile.is_answer_done)
		return post_state(repl, now, peer, post) || reconcile_post_question(repl, now, peer, post);
	post_record(repl, peer, &(struct repl_record){ .kind = REPL_LISTED, .epoch = repl->epoch,
	    .run = answer->question, .message = answer->job.cursor, .upto = repl->config.worker_count,
	    .body = view_of(answer->job.out, answer->job.out_len) }, post);
	return true;
}

void
reconcile_on_answer_posted(struct replication *repl, struct repl_peer *peer)
{
	repl_read_give(repl, peer->reconcile.answer);
	peer->reconcile.answer = NULL;
}
