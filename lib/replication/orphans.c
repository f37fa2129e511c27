/*
 * Keeps the list of changes in doubt short. A takeover replicates these keys again, and if the next epoch interrupts
 * it, its records join the list. So the list would grow with every epoch. Reading it would take ever longer, until the
 * core's rounds miss their leases and cause the next epoch by themselves.
 */
#include "replication/state.h"

#include <string.h>

#include "base/seen.h"

/* With a pause of PAUSE_NS for this many names, reports take a small part of the core's time. */
enum { PAUSE_NAMES = 2048, PAUSES_MAX = 48 };
#define PAUSE_NS (10 * NS_PER_MS)

/* Removes the records whose names are in the list already. Flushes stay. */
static void
drop_duplicates(const struct replication *repl, struct seen *seen, struct repl_batch *batch)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	const uint8_t *from = batch->bytes;
	struct change change;
	uint32_t len = 0;

	for (; change_next(&in, &change); from = in.at) {
		if (!change_is_flush(change.kind)) {
			uint64_t name[CHANGE_OUTCOME_NAME_WORDS];
			uint64_t digest = store_digest(repl->config.store, change_name(&change, batch->doubted, name));

			if (seen_has(seen, repl->epoch, digest))
				continue;
			seen_add(seen, repl->epoch, digest);
		}
		memmove(batch->bytes + len, from, (size_t)(in.at - from));
		len += (uint32_t)(in.at - from);
	}
	batch->len = len;
}

void
orphans_compact(struct replication *repl)
{
	struct repl_list all = repl->orphans;
	struct seen seen = { 0 };
	struct repl_batch *batch;

	repl->orphans = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		if (batch->out == 0) /* else a worker is reading it */
			drop_duplicates(repl, &seen, batch);
		if (batch->out == 0 && batch->len == 0)
			repl_batch_give(repl, batch);
		else
			repl_list_add(&repl->orphans, batch);
	}
	repl->orphan_names = seen.count;
	seen_clear(&seen);
}

uint64_t
orphans_pause_ns(const struct replication *repl)
{
	const uint64_t pauses = repl->orphan_names / PAUSE_NAMES;

	return (pauses < PAUSES_MAX ? pauses : PAUSES_MAX) * PAUSE_NS;
}
