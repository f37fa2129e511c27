/*
 * Flushes in doubt, as this node reports them to leaders. A leader repeats each reported flush, so their number would
 *   grow with every table. But only the last flush of a slot matters, and most flushes cover all slots of a leader. So
 *   the report keeps one version for each slot and scope, which leaves few records.
 */
#include "replication/state.h"

#include <string.h>

void
flushes_restrict(const struct change *change, const struct slot_set *led)
{
	struct slot_set slots;

	memcpy(&slots, change->key.data, sizeof slots);
	slot_set_keep_all(&slots, led);
	memcpy((void *)(uintptr_t)change->key.data, &slots, sizeof slots); /* the bytes are a batch's own copy */
}

bool
flushes_is_orphan(const struct replication *repl, const struct change *change, uint16_t from)
{
	struct slot_set slots;

	if (MUTATED(&repl->config, FLUSH_LEFT_UNEQUAL))
		return false;
	memcpy(&slots, change->key.data, sizeof slots);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(&slots, (uint16_t)slot) && repl_leader(repl, (uint16_t)slot) != from)
			return true;
	return false;
}

/*
 * No takeover waits for a node that is out of sync, so the leader may since have acknowledged writes below the version
 * of such a flush. Repeating it in a later takeover would delete them. The node's resync removes its fence instead.
 */
void
flushes_on_table(struct replication *repl)
{
	for (uint16_t slot = 0; slot < SLOT_COUNT && !MUTATED(&repl->config, STALE_FLUSH_REPEATED); slot++)
		if (!slot_set_has(&repl->synced, slot) && !slot_set_has(&repl->eligible, slot))
			repl->lapsed[slot] = repl->epoch;
}

static void
raise_flush_version(const struct replication *repl, const struct repl_batch *batch, const struct change *flush)
{
	struct slot_set slots;

	memcpy(&slots, flush->key.data, sizeof slots); /* in a message it is not aligned */
	for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
		for (uint64_t left = slots.bits[word]; left != 0; left &= left - 1) {
			const uint32_t slot = word * 64 + (uint32_t)__builtin_ctzll(left);

			if (repl->lapsed[slot] <= batch->epoch && flush->version > repl->flushed_below[slot])
				repl->flushed_below[slot] = flush->version;
		}
}

/*
 * Sets flushed_below to the highest version of each slot among the orphans' flushes of one scope. Returns the scopes of
 * all their flushes, as bits. The array is all zero between messages.
 */
static uint32_t
collect_flushes(const struct replication *repl, uint8_t scope)
{
	uint32_t scopes = 0;

	for (const struct repl_batch *batch = repl->orphans.first; batch; batch = batch->next) {
		struct reader in = reader_of(batch->bytes, batch->lacks_flushes ? 0 : batch->len);
		struct change change;

		while (change_next(&in, &change)) {
			if (change.kind != CHANGE_FLUSH_SLOTS)
				continue;
			scopes |= 1u << change.scope;
			if (change.scope == scope)
				raise_flush_version(repl, batch, &change);
		}
	}
	return scopes;
}

/* One record names all slots whose deadline may be uncommitted. As with keys, the new leader's state counts. */
static void
compose_deadlines(const struct replication *repl, struct writer *out)
{
	struct slot_set all = { { 0 } }, some;
	struct change record = { .kind = CHANGE_FLUSH_LATER, .key = view_of((const uint8_t *)&all, sizeof all) };

	for (const struct repl_batch *batch = repl->orphans.first; batch; batch = batch->next) {
		struct reader in = reader_of(batch->bytes, batch->lacks_flushes ? 0 : batch->len);
		struct change change;

		while (change_next(&in, &change)) {
			if (change.kind != CHANGE_FLUSH_LATER)
				continue;
			memcpy(&some, change.key.data, sizeof some);
			slot_set_add_all(&all, &some);
			record.version = change.version > record.version ? change.version : record.version;
		}
	}
	if (slot_set_any(&all))
		change_compose(out, &record);
}

static void
compose_collected(const struct replication *repl, uint8_t scope, struct writer *out)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct change flush = { .kind = CHANGE_FLUSH_SLOTS, .version = repl->flushed_below[slot],
			.scope = MUTATED(&repl->config, TAKEOVER_FLUSHES_ALL) ? SCOPE_ALL : scope };
		struct slot_set slots;

		if (flush.version == 0)
			continue;
		memset(&slots, 0, sizeof slots);
		flush.key = view_of((const uint8_t *)&slots, sizeof slots);
		for (uint32_t other = slot; other < SLOT_COUNT; other++)
			if (repl->flushed_below[other] == flush.version) {
				slot_set_add(&slots, (uint16_t)other);
				repl->flushed_below[other] = 0;
			}
		change_compose(out, &flush);
	}
}

void
flushes_compose(const struct replication *repl, struct writer *out)
{
	uint32_t scopes = 1u << SCOPE_ALL; /* the first look finds the others */

	compose_deadlines(repl, out);
	for (uint8_t scope = SCOPE_ALL; scope < (uint8_t)SCOPE_COUNT; scope++) {
		if (scopes >> scope & 1)
			scopes = collect_flushes(repl, scope);
		if (scopes >> scope & 1)
			compose_collected(repl, scope, out);
	}
}
