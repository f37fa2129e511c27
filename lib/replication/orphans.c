/*
 * Keeps the list of changes in doubt short. A takeover replicates these keys again, and if the next epoch interrupts
 * it, its records join the list. So the list would grow with every epoch. Reading it would take ever longer, until the
 * core's rounds miss their leases and cause the next epoch by themselves.
 */
#include "replication/state.h"

#include <string.h>

/* With a pause of PAUSE_NS for this many names, reports take a small part of the core's time. */
enum { PAUSE_NAMES = 2048, PAUSES_MAX = 48 };
#define PAUSE_NS (10 * NS_PER_MS)

/* Removes the records whose names are in the list already. Flushes stay. Returns how many it has read. */
static uint32_t
drop_duplicates(struct replication *repl, struct repl_batch *batch)
{
	struct seen *seen = &repl->orphans_seen;
	struct reader in = reader_of(batch->bytes, batch->len);
	const uint8_t *from = batch->bytes;
	struct change change;
	uint32_t len = 0, count = 0;

	for (; change_next(&in, &change); from = in.at, count++) {
		if (!change_is_flush(change.kind)) {
			uint64_t name[CHANGE_OUTCOME_NAME_WORDS];
			uint64_t digest = store_digest(repl->config.store, change_name(&change, batch->doubted, name));

			if (seen_has(seen, repl->epoch, digest))
				continue;
			seen_add(seen, repl->epoch, digest);
			repl->orphan_names++;
		}
		memmove(batch->bytes + len, from, (size_t)(in.at - from));
		len += (uint32_t)(in.at - from);
	}
	batch->len = len;
	return count;
}

void
orphans_begin_compacting(struct replication *repl)
{
	seen_clear(&repl->orphans_seen);
	repl->orphan_names = 0;
	for (struct repl_batch *batch = repl->orphans.first; batch; batch = batch->next)
		batch->is_compacted = false;
	orphans_compact(repl);
}

bool
orphans_compact(struct replication *repl)
{
	struct repl_list all = repl->orphans;
	struct repl_batch *batch;
	uint32_t count = 0;
	bool is_done = true;

	repl->orphans = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		const bool is_due = !batch->is_compacted && count < REPL_SLICE_NAMES;

		if (is_due && batch->out == 0) /* else a worker is reading it */
			count += drop_duplicates(repl, batch);
		batch->is_compacted |= is_due;
		is_done &= batch->is_compacted;
		if (is_due && batch->out == 0 && batch->len == 0)
			repl_batch_give(repl, batch);
		else
			repl_list_add(&repl->orphans, batch);
	}
	if (is_done)
		seen_clear(&repl->orphans_seen);
	return is_done;
}

uint64_t
orphans_pause_ns(const struct replication *repl)
{
	const uint64_t pauses = repl->orphan_names / PAUSE_NAMES;

	return (pauses < PAUSES_MAX ? pauses : PAUSES_MAX) * PAUSE_NS;
}
