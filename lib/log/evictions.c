/*
 * Logs evicted keys as deletes (store/evicted.h).
 *
 * An eviction must be in the log before any later write of its key, or a load would lose that write. It may come too
 * early: the key then returns with its latest value, as it does if its eviction was missed.
 */
#include "log/recorder_state.h"

#include "base/mutation.h"
#include "store/evicted.h"

enum { EXCESS_PART = 64 }; /* a load has room for this part of the items beyond a full cache (store/load.c) */

static struct shard *
shard_of(const struct recorder *recorder, uint32_t worker)
{
	return store_shard(recorder->config.store, worker);
}

static uint64_t
count_missed(const struct recorder *recorder)
{
	uint64_t missed = 0;

	for (uint32_t w = 0; w < recorder->worker_count; w++)
		missed += evicted_missed(shard_of(recorder, w));
	return missed;
}

bool
evictions_begin(struct recorder *recorder)
{
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		recorder->load_evictions += store_evictions(recorder->config.store, w);
		if (!evicted_begin(shard_of(recorder, w)))
			return false;
	}
	return true;
}

bool
evictions_log(struct recorder *recorder, uint32_t worker, uint64_t upto)
{
	uint64_t *mark = &recorder->shards[worker].evicted;
	bool is_logged = true;

	if (*mark >= upto)
		return true;
	if (!recorder_is_recording(recorder) || MUTATED(&recorder->config, EVICTIONS_NOT_LOGGED))
		*mark = upto;
	while (is_logged && *mark < upto) {
		const struct eviction eviction = evicted_read(shard_of(recorder, worker), mark);

		is_logged = recorder_put_change(recorder, &(struct change){ .kind = CHANGE_DELETE,
		    .state = CHANGE_SOURCE_EVICTED, .key = eviction.key, .slot = slot_of_key(eviction.key),
		    .version = eviction.version, .heat = eviction.heat });
	}
	evicted_release(shard_of(recorder, worker), *mark);
	return is_logged;
}

bool
evictions_log_all(struct recorder *recorder, uint32_t worker)
{
	return evictions_log(recorder, worker, evicted_mark(shard_of(recorder, worker)));
}

/* In a busy log they wait for the next write, which would otherwise have to wait for their sync. */
bool
evictions_are_due(const struct recorder *recorder, uint32_t worker)
{
	return recorder->stopping || recorder->seal_ns == UINT64_MAX || !recorder->writer.attached ||
	    evicted_mark(shard_of(recorder, worker)) - recorder->shards[worker].evicted >= EVICTED_BATCH_LEN;
}

/* What the load has dropped stays in the log until clients replace items, for another start with more memory. */
bool
evictions_are_missing(const struct recorder *recorder)
{
	const uint64_t missed = count_missed(recorder) - recorder->missed_evictions;
	struct shard_stats stats;

	if (missed + recorder->load_evictions == 0)
		return false;
	store_stats(recorder->config.store, &stats);
	return missed + recorder->load_evictions > stats.items / EXCESS_PART &&
	    stats.evictions - recorder->load_evictions > stats.items / EXCESS_PART;
}

void
evictions_on_checkpoint(struct recorder *recorder)
{
	recorder->missed_evictions = count_missed(recorder);
	recorder->load_evictions = 0;
}
