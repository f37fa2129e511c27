/* Lists the protected keys for a peer that reconciles (reconcile.h). */
#include "replication/state.h"

#include <string.h>

#include "store/protection.h"

/* A list of names is copied behind the room for its answer, which is not longer. */
enum { NAMES_AT = LINK_MESSAGE_MAX / 2 };

void
reconcile_forget(struct replication *repl, struct repl_peer *peer)
{
	if (peer->reconcile.answer && peer->reconcile.is_answer_done) /* otherwise the job's return frees it */
		repl_read_give(repl, peer->reconcile.answer);
	peer->reconcile = (struct reconcile_peer){ 0 };
	reconcile_restart(repl);
}

void
reconcile_on_table(struct replication *repl, uint16_t self)
{
	reconcile_restart(repl);
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++)
		reconcile_forget(repl, peer);
	reconcile_news_on_table(repl, self);
}

uint64_t
reconcile_deadline(const struct replication *repl, uint64_t deadline)
{
	if (repl->reconcile.step == RECONCILE_ASKING)
		deadline = now_earlier(deadline, repl->reconcile.due_ns);
	return now_earlier(deadline, repl->reconcile_news.due_ns);
}

/* The peer repeats a question that gets no answer. */
static void
start_listing(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	const bool is_named = record->flags & REPL_NAMED;
	struct slot_set slots = repl->synced;
	struct repl_mail *mail;

	if (peer->reconcile.answer || record->stream >= repl->config.worker_count || record->upto >= EVICTION_COUNT ||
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
	mail->job.without_trees = record->flags & REPL_NO_TREES;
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
	if (record->kind == REPL_LIST)
		start_listing(repl, peer, record);
	else
		reconcile_on_names(repl, now, peer, record);
}

bool
reconcile_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	const struct repl_mail *answer = peer->reconcile.answer;

	if (!answer || !peer->reconcile.is_answer_done)
		return reconcile_post_question(repl, now, peer, post);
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
