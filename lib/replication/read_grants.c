/* Both ends of the grants that let replicas answer reads of the default level (read_grants.h). */
#include "replication/state.h"

#include <stdlib.h>
#include <string.h>

#include "proto/request.h"
#include "store/absences.h"

#define ASK_MIN_NS (4 * NS_PER_MS)
#define ASK_MAX_NS NS_PER_SEC
#define ROUND_TRIP_MAX_NS (500 * NS_PER_MS) /* a slower answer says too little about the peer's clock */
#define REVOKE_REPEAT_NS (20 * NS_PER_MS)
#define PRUNE_PAUSE_NS NS_PER_SEC           /* after a gap, because another one would waste the walk */

static bool
is_enabled(const struct replication *repl)
{
	return repl->config.replica_reads && readers_are_allowed(repl);
}

/* --- as a replica ----------------------------------------------------------------------------- */

static void
drop_grant(struct replication *repl, struct repl_peer *peer)
{
	atomic_store_explicit(&reads_leader(repl, peer)->granted_ns, 0, memory_order_release);
	read_grants_ask_soon(peer);
}

void
read_grants_ask_soon(struct repl_peer *peer)
{
	peer->asker.ask_ns = 0;
	peer->asker.pause_ns = ASK_MIN_NS;
}

/* A peer that leads nothing is asked too, because its clock matters once it leads. */
static bool
post_question(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	struct read_grant_asker *asker = &peer->asker;

	if (!asker->must_confirm && (now.mono_ns < asker->ask_ns || !is_enabled(repl)))
		return false;
	asker->must_confirm = false;
	asker->pause_ns = asker->pause_ns > 0 && peer->ready && peer->leads ? asker->pause_ns : ASK_MAX_NS;
	asker->ask_ns = now.mono_ns + asker->pause_ns;
	asker->pause_ns = now_earlier(2 * asker->pause_ns, ASK_MAX_NS);
	post_record(repl, peer, &(struct repl_record){ .kind = REPL_MAY_READ, .epoch = repl->epoch,
	    .flags = is_enabled(repl) ? REPL_GRANT : 0, .run = asker->generation, .message = peer->streams_in_doubt,
	    .upto = now.mono_ns + 1 }, post);
	return true;
}

/* Returns the margin. */
static uint64_t
note_offset(struct read_grant_asker *asker, int64_t offset_ms)
{
	const uint64_t distance_ms = (uint64_t)llabs(offset_ms);

	if (!asker->has_offset || offset_ms < asker->offset_min_ms)
		asker->offset_min_ms = offset_ms;
	if (!asker->has_offset || offset_ms > asker->offset_max_ms)
		asker->offset_max_ms = offset_ms;
	asker->has_offset = true;
	return READ_MARGIN_MS + (distance_ms < EXPIRY_LEEWAY_MAX_MS ? distance_ms : EXPIRY_LEEWAY_MAX_MS) +
	    (uint64_t)(asker->offset_max_ms - asker->offset_min_ms);
}

static void
take_answer(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	struct read_grant_asker *asker = &peer->asker;
	struct replica_leader *leader = reads_leader(repl, peer);
	const uint64_t asked_ns = record->upto - 1;

	if (record->run > asker->generation) {
		asker->generation = record->run;
		drop_grant(repl, peer);
	}
	asker->must_confirm |= record->upto == 0;
	if (record->upto == 0 || now.mono_ns - asked_ns > ROUND_TRIP_MAX_NS || record->wall_ms > EXPIRY_MS_MAX)
		return;
	atomic_store_explicit(&leader->margin_ms, note_offset(asker, (int64_t)(record->wall_ms - now.wall_ms)),
	    memory_order_relaxed);
	if (!(record->flags & REPL_GRANT) || record->epoch != repl->epoch || record->run != asker->generation ||
	    !is_enabled(repl))
		return;
	atomic_store_explicit(&leader->granted_ns, asked_ns + READ_GRANT_NS, memory_order_release);
	asker->ask_ns = asked_ns + ASK_MAX_NS;
	asker->pause_ns = ASK_MAX_NS / 8;
}

/* --- as the leader ---------------------------------------------------------------------------- */

/* The slots in which the peer may read once they are pruned. */
static struct slot_set
find_readable(const struct replication *repl, const struct repl_peer *peer)
{
	struct slot_set slots = peer->wanted;

	slot_set_remove_all(&slots, &peer->missing);
	slot_set_keep_all(&slots, &repl->own);
	slot_set_remove_all(&slots, &repl->frozen);
	return slots;
}

static struct slot_set
find_unpruned(const struct replication *repl, const struct repl_peer *peer)
{
	struct slot_set slots = find_readable(repl, peer);

	slot_set_remove_all(&slots, &peer->holder.pruned);
	return slots;
}

/* Workers record their evictions only in the slots that their own table gives them. */
static bool
may_grant(const struct replication *repl)
{
	return is_enabled(repl) && repl_is_ready(repl) && repl->own_seen == repl->own_changes;
}

static bool
is_pruned(const struct replication *repl, const struct repl_peer *peer)
{
	const struct slot_set unpruned = find_unpruned(repl, peer);

	return !slot_set_any(&unpruned) || MUTATED(&repl->config, GRANTED_UNPRUNED);
}

static void
end_revocation(struct replication *repl, struct repl_peer *peer)
{
	if (peer->holder.revoke_ns == 0)
		return;
	repl->read_grants.revoking--;
	peer->holder.revoke_ns = peer->holder.end_ns = 0;
}

static void
take_question(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	if (record->run == repl->read_grants.generation)
		end_revocation(repl, peer);
	peer->holder.stamp = record->upto;
	peer->holder.is_wanted = (record->flags & REPL_GRANT) && record->epoch == repl->epoch;
	/* The peer drops commit points that arrive under another table, and an idle stream does not repeat them. */
	for (uint32_t w = 0; peer->synced && w < repl->config.worker_count; w++)
		if (record->message >> w & 1)
			peer->out[w].commit_sent = 0;
}

static bool
post_answer(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	struct read_grant_holder *holder = &peer->holder;
	struct repl_record record = { .kind = REPL_READ_GRANT, .epoch = repl->epoch, .wall_ms = now.wall_ms,
		.run = repl->read_grants.generation };

	if (holder->revoke_ns != 0 && now.mono_ns >= holder->revoke_ns) {
		holder->revoke_ns = now.mono_ns + REVOKE_REPEAT_NS;
	} else if (holder->stamp != 0) {
		record.upto = holder->stamp;
		holder->stamp = 0;
	} else {
		return false;
	}
	if (record.upto != 0 && holder->is_wanted && holder->revoke_ns == 0 && may_grant(repl) &&
	    is_pruned(repl, peer)) {
		record.flags = REPL_GRANT;
		holder->end_ns = now.mono_ns + READ_GRANT_NS * 8 / 5; /* as for leases, clocks may be off by 20 % */
	}
	post_record(repl, peer, &record, post);
	return true;
}

static void
revoke_grants(struct replication *repl)
{
	struct read_grants *grants = &repl->read_grants;

	grants->generation++;
	grants->pruned_for = 0;
	grants->has_new_gap = true;
	reconcile_stop_pruning(repl);
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++) {
		memset(&peer->holder.pruned, 0, sizeof peer->holder.pruned);
		if (peer->holder.end_ns == 0 || peer->holder.revoke_ns != 0)
			continue;
		peer->holder.revoke_ns = 1;
		grants->revoking++;
	}
}

bool
read_grants_hold_commits(struct replication *repl, uint32_t worker)
{
	struct read_grants *grants = &repl->read_grants;
	const uint64_t gaps = store_absence_gaps(repl->config.store, worker);

	if (__builtin_expect(gaps != grants->gaps[worker], 0) && !MUTATED(&repl->config, GAP_NOT_REVOKED)) {
		grants->gaps[worker] = gaps;
		revoke_grants(repl);
	}
	return grants->revoking > 0;
}

static bool
has_lost_keys(const struct replication *repl)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		if (shard_has_lost(store_shard(repl->config.store, w)))
			return true;
	return false;
}

/* A page that was read before a gap may bring the peer a key that the walk has passed already. */
static bool
has_pages_under_way(const struct replication *repl, const struct repl_peer *peer)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		if (peer->out[w].read || peer->out[w].pages_out > 0)
			return true;
	return false;
}

static void
prune_next(struct replication *repl)
{
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++) {
		const struct slot_set unpruned = find_unpruned(repl, peer);

		if (peer->id == 0 || !slot_set_any(&unpruned))
			continue;
		if (!has_lost_keys(repl)) {
			slot_set_add_all(&peer->holder.pruned, &unpruned);
			continue;
		}
		if (!has_pages_under_way(repl, peer))
			reconcile_prune(repl, peer, &unpruned);
		return;
	}
	repl->read_grants.pruned_for = repl->own_changes + 1;
}

/* --- both ends -------------------------------------------------------------------------------- */

void
read_grants_on_record(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record)
{
	if (record->kind == REPL_MAY_READ)
		take_question(repl, peer, record);
	else
		take_answer(repl, now, peer, record);
}

bool
read_grants_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	return post_answer(repl, now, peer, post) || post_question(repl, now, peer, post);
}

/* A peer that is not in sync here any more may still hold a grant, but readers.h waits for such a peer. */
void
read_grants_on_table(struct replication *repl)
{
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++) {
		struct read_grant_holder *holder = &peer->holder;
		const struct slot_set readable = find_readable(repl, peer);

		drop_grant(repl, peer);
		holder->is_wanted = false;
		slot_set_keep_all(&holder->pruned, &readable);
		if (!is_enabled(repl))
			memset(&holder->pruned, 0, sizeof holder->pruned);
		if (peer->synced)
			continue;
		end_revocation(repl, peer);
		holder->end_ns = 0;
	}
}

void
read_grants_forget(struct replication *repl, struct repl_peer *peer)
{
	end_revocation(repl, peer);
	memset(&peer->asker, 0, sizeof peer->asker);
	memset(&peer->holder, 0, sizeof peer->holder);
	drop_grant(repl, peer);
	repl->read_grants.pruned_for = 0;
}

static bool
needs_pruning(const struct replication *repl)
{
	return repl->read_grants.pruned_for != repl->own_changes + 1 && is_enabled(repl);
}

void
read_grants_tick(struct replication *repl, struct now now)
{
	struct read_grants *grants = &repl->read_grants;

	if (grants->has_new_gap)
		grants->prune_ns = now.mono_ns + PRUNE_PAUSE_NS;
	grants->has_new_gap = false;
	for (uint16_t i = 0; grants->revoking > 0 && i < repl->peer_count; i++)
		if (now.mono_ns >= repl->peers[i].holder.end_ns)
			end_revocation(repl, &repl->peers[i]);
	if (needs_pruning(repl) && may_grant(repl) && now.mono_ns >= grants->prune_ns && reconcile_is_free(repl))
		prune_next(repl);
}

uint64_t
read_grants_deadline(const struct replication *repl, struct now now, uint64_t deadline)
{
	const uint64_t soon_ns = now.mono_ns + ASK_MIN_NS;

	if (repl->read_grants.revoking > 0 || (needs_pruning(repl) && reconcile_is_free(repl)))
		return now_earlier(deadline, soon_ns);
	for (uint16_t i = 0; is_enabled(repl) && i < repl->peer_count; i++)
		if (repl->peers[i].id != 0)
			deadline = now_earlier(deadline,
			    repl->peers[i].asker.ask_ns > soon_ns ? repl->peers[i].asker.ask_ns : soon_ns);
	return deadline;
}
