/*
 * Groups: changes that a replica applies atomically, so that no new leader finds half a transaction.
 *
 * There are two kinds. One is the writes of a frame in one slot (shard_group). The other is the *tail*: the keys that a
 *   new leader restages. The tail completes or undoes transactions at the replicas. It must be atomic too, because the
 *   new leader may die as well.
 *
 * A message ends between two groups. A group that is too long for one message continues in the next (REPL_MORE), and
 *   the replica waits for its end. It acknowledges the arrival of these messages, and the stream's window follows that.
 *
 * A tail that a new table interrupts is *void*: none of it is sent. It has changed nothing here, and the next takeover
 *   restages the same keys.
 */
#include "replication/state.h"

bool
groups_is_joined(const struct replication *repl, uint32_t worker, uint64_t number, const struct store_change *change)
{
	if (MUTATED(&repl->config, GROUPS_CUT))
		return false;
	return change->joined || (number > repl->tail.from[worker] + 1 && number <= repl->tail.upto[worker]);
}

bool
groups_is_void(const struct replication *repl, uint32_t worker, uint64_t number, const struct store_change *change)
{
	const struct repl_tail *tail = &repl->tail;

	return (tail->is_void >> worker & 1) && number > tail->from[worker] && !change_is_flush(change->kind) &&
	    slot_set_has(&tail->slots, change->slot) && !MUTATED(&repl->config, HALF_TAIL_SENT);
}

/* Workers submit their writes at the end of a round, when all frames are complete. A tail may take several rounds. */
uint64_t
groups_last_sendable(const struct replication *repl, uint32_t worker)
{
	const struct repl_tail *tail = &repl->tail;
	uint64_t submitted = store_submitted(repl->config.store, worker);

	return (tail->open >> worker & 1) || submitted < tail->upto[worker] ? tail->from[worker] : submitted;
}

static uint32_t
workers_staging(const struct replication *repl)
{
	uint32_t workers = 0;

	for (const struct repl_batch *batch = repl->restage.first; batch; batch = batch->next)
		workers |= batch->staging;
	return workers;
}

/* Without replication, slots come to be executed without a takeover. */
void
groups_tail_interrupt(struct replication *repl)
{
	struct repl_tail *tail = &repl->tail;

	tail->is_void = repl->replicated ? tail->is_void | tail->open : 0;
	tail->open = 0;
	tail->begun = false;
}

void
groups_tail_begin(struct replication *repl)
{
	struct repl_tail *tail = &repl->tail;

	tail->begun = true;
	tail->is_void = 0; /* its writes were drained */
	tail->slots = repl->pending;
	durable_note_leading(repl, &repl->pending);
	tail->open = workers_staging(repl);
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		tail->from[w] = tail->upto[w] = store_submitted(repl->config.store, w);
}

void
groups_tail_staged(struct replication *repl, uint32_t worker, uint64_t written, bool stuck)
{
	struct repl_tail *tail = &repl->tail;

	if (!(tail->open >> worker & 1))
		return;
	tail->upto[worker] = written;
	if (stuck || !(workers_staging(repl) >> worker & 1))
		tail->open &= ~(1u << worker);
}

struct repl_batch *
groups_last_batch(const struct replication *repl, struct repl_batch *first)
{
	uint32_t mails = 0;

	for (struct repl_batch *batch = first; batch; batch = batch->next) {
		mails += (uint32_t)__builtin_popcount(batch->workers);
		/* No step is so long. A tail that is would never get its mails, so it is applied in parts. */
		batch->more &= mails < REPL_MAILS_MAX / 4 * 3;
		if (!batch->more)
			return repl->mails.out + mails <= repl->mails.count ? batch : NULL;
	}
	return NULL;
}
