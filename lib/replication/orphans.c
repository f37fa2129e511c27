/*
 * Keeps the list of changes in doubt short. A takeover replicates these keys again, and if the next epoch interrupts
 * it, its records join the list. So the list would grow with every epoch. Reading it would take ever longer, until the
 * core's rounds miss their leases and cause the next epoch by themselves.
 */
#include "replication/state.h"

#include <string.h>

#include "base/seen.h"

/* With a pause of PAUSE_NS for this many names, reports take a small part of the core's time. */
enum { PAUSE_NAMES = 2048 };
#define PAUSE_NS (10 * NS_PER_MS)

/* Removes the records whose names are in the list already. Flushes stay. */
static void
drop_duplicates(struct replication *copies, struct repl_batch *batch)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	const uint8_t *from = batch->bytes;
	struct change change;
	uint32_t len = 0;

	for (; change_next(&in, &change); from = in.at) {
		if (!change_is_flush(&change)) {
			uint64_t name[CHANGE_OUTCOME_NAME_WORDS];
			uint64_t digest = store_digest(copies->config.store, change_name(&change, batch->doubt, name));

			if (seen_has(copies->orphans_seen, copies->epoch, digest))
				continue;
			seen_add(copies->orphans_seen, copies->epoch, digest);
		}
		memmove(batch->bytes + len, from, (size_t)(in.at - from));
		len += (uint32_t)(in.at - from);
	}
	batch->len = len;
}

void
orphans_compact(struct replication *copies)
{
	struct repl_list all = copies->orphans;
	struct repl_batch *batch;

	copies->orphans = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		if (batch->out == 0) /* else a worker is reading it */
			drop_duplicates(copies, batch);
		if (batch->out == 0 && batch->len == 0)
			repl_batch_give(copies, batch);
		else
			repl_list_add(&copies->orphans, batch);
	}
}

uint64_t
orphans_pause_ns(const struct replication *copies)
{
	const struct seen *seen = copies->orphans_seen;

	return seen->epoch == copies->epoch ? seen->count / PAUSE_NAMES * PAUSE_NS : 0;
}
