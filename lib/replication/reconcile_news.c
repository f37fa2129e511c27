/*
 * What members tell each other about reconciliations (reconcile.h): their policies and their progress. Any member may
 * be asked for the cluster's status, so these records also pass between members that share no slot.
 */
#include "replication/state.h"

#include <string.h>

#include "proto/peer/feature.h"
#include "store/protection.h"

#define ASK_NS (20 * NS_PER_MS)
#define ASK_AGAIN_NS (100 * NS_PER_MS)

static uint16_t
member_count(const struct replication *repl)
{
	return repl->replicated ? repl->ring->topology.count : 0;
}

static bool
is_awaited(const struct reconcile_member *member)
{
	return member->counts && (!member->is_heard || member->is_reconciling);
}

/* A node in sync that protects nothing has the weakest policy, so no node reconciles. */
static bool
must_ask(const struct replication *repl, uint16_t self)
{
	const bool is_member = self != RING_NOBODY && repl->ring->topology.members[self].state != RING_LEFT;

	return repl->replicated &&
	    (store_eviction(repl->config.store) != EVICTION_ALL || (is_member && !slot_set_any(&repl->synced)));
}

void
reconcile_news_on_table(struct replication *repl, uint16_t self)
{
	const struct ring_table *table = &repl->ring->table;
	struct reconcile_news *news = &repl->reconcile_news;

	memset(news->members, 0, member_count(repl) * sizeof *news->members);
	news->due_ns = UINT64_MAX;
	if (!must_ask(repl, self))
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(table, slot); n++)
			if (ring_is_synced(table, slot, n))
				news->members[ring_owner(table, slot, n)].counts = ring_owner(table, slot, n) != self;
	news->due_ns = 0;
}

static struct reconcile_member *
find_member(struct replication *repl, uint64_t id)
{
	const uint16_t position = repl->replicated ? ring_find_id(&repl->ring->topology, id) : RING_NOBODY;

	return position == RING_NOBODY ? NULL : &repl->reconcile_news.members[position];
}

/* A restarted member still counts, because the table does not change with it. */
void
reconcile_news_forget(struct replication *repl, uint64_t id)
{
	struct reconcile_member *member = find_member(repl, id);

	if (!member || !member->counts)
		return;
	*member = (struct reconcile_member){ .counts = true };
	repl->reconcile_news.due_ns = 0;
}

bool
reconcile_find_goal(const struct replication *repl, uint8_t *goal)
{
	bool is_known = true;

	*goal = repl->replicated ? (uint8_t)store_eviction(repl->config.store) : EVICTION_ALL;
	for (uint16_t i = 0; i < member_count(repl); i++) {
		const struct reconcile_member *member = &repl->reconcile_news.members[i];

		is_known &= !member->counts || member->is_heard;
		if (member->counts && member->is_heard && !eviction_covers(member->policy, *goal))
			*goal = member->policy;
	}
	if (*goal == EVICTION_AUTO && repl->ring->feature_level < FEATURE_RELEASE_0_5)
		*goal = EVICTION_ALL;
	return is_known;
}

static bool
is_below_goal(const struct replication *repl)
{
	uint8_t goal;

	reconcile_find_goal(repl, &goal);
	return !eviction_covers(repl->reconcile.complete_under, goal);
}

static bool
lacks_room(const struct replication *repl)
{
	return repl->fullness.is_full || repl->fullness.has_full_peer;
}

struct replication_doubt
replication_find_doubt(const struct replication *repl)
{
	if (is_below_goal(repl))
		return (struct replication_doubt){ repl->config.self, repl->reconcile.checked, true, lacks_room(repl) };
	for (uint16_t i = 0; i < member_count(repl); i++) {
		const struct reconcile_member *member = &repl->reconcile_news.members[i];

		if (is_awaited(member) && !MUTATED(&repl->config, DOUBT_UNTOLD))
			return (struct replication_doubt){ repl->ring->topology.members[i].id, member->checked,
				member->is_heard, member->lacks_room };
	}
	return (struct replication_doubt){ 0 };
}

void
reconcile_news_on_record(struct replication *repl, uint64_t from, const struct repl_record *record)
{
	struct reconcile_member *member = find_member(repl, from);

	if (!member || !repl->named || record->epoch != repl->epoch || record->message > EVICTION_NONE)
		return;
	member->is_heard = true;
	member->is_reconciling = record->flags & REPL_RECONCILES;
	member->lacks_room = record->flags & REPL_FULL;
	member->has_asked |= record->flags & REPL_ASKS;
	member->policy = record->flags & REPL_AUTO ? EVICTION_AUTO : (uint8_t)record->message;
	member->checked = record->upto;
	repl->reconcile_news.due_ns = 0;
}

static void
post_state(struct replication *repl, uint64_t to, bool asks, struct replication_post *post)
{
	const enum eviction_policy policy = store_eviction(repl->config.store);

	repl->posting = (struct repl_posting){ .kind = REPL_PROTECTION };
	repl_record_compose(&(struct repl_record){ .kind = REPL_PROTECTION, .epoch = repl->epoch,
	    .flags = (asks ? REPL_ASKS : 0) | (is_below_goal(repl) ? REPL_RECONCILES : 0) |
		(lacks_room(repl) ? REPL_FULL : 0) | (policy == EVICTION_AUTO ? REPL_AUTO : 0),
	    .message = policy == EVICTION_AUTO ? EVICTION_ALL : policy, .upto = repl->reconcile.checked },
	    repl->scratch);
	*post = (struct replication_post){ .member = to, .head = view_of(repl->scratch, REPL_HEAD_LEN) };
}

bool
reconcile_news_post(struct replication *repl, struct now now, struct replication_post *post)
{
	uint64_t due_ns = UINT64_MAX;

	if (now.mono_ns < repl->reconcile_news.due_ns)
		return false;
	for (uint16_t i = 0; repl->named && i < member_count(repl); i++) {
		struct reconcile_member *member = &repl->reconcile_news.members[i];
		const bool asks = is_awaited(member) && now.mono_ns >= member->ask_ns;

		if (asks)
			member->ask_ns = now.mono_ns + (member->ask_ns == 0 ? ASK_NS : ASK_AGAIN_NS);
		if (asks || member->has_asked) {
			member->has_asked = false;
			post_state(repl, repl->ring->topology.members[i].id, asks, post);
			return true;
		}
		if (is_awaited(member))
			due_ns = now_earlier(due_ns, member->ask_ns);
	}
	repl->reconcile_news.due_ns = due_ns;
	return false;
}
