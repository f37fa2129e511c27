#include "serve/hot_keys.h"

#include "base/check.h"
#include "proto/peer/hot_key.h"
#include "serve/redis/pages/fetch.h"
#include "serve/state.h"
#include "store/heat.h"

enum { SPARED_STEPS = 1024 };

static void
list_item(struct repl_job *job, struct writer *out, const struct now *now, const struct item *item, bool hot)
{
	bool lasts = heat_may_fetch(item_expiry_ms(item), now->wall_ms);

	hot_key_compose(out, &(struct hot_key){ .key = item_key(item), .slot = slot_of_key(item_key(item)),
	    .value_len = item->value_len, .heat = item_heat(item) | (hot && lasts ? HEAT_HOT : 0) });
	job->out_len = job->out_size - (uint32_t)writer_left(out);
}

/* If the list is full, the item is left as it is, so that a later read is reported. */
void
hot_keys_note_read(struct serve *serve, const struct item *item, uint16_t slot)
{
	struct hot_reads *reads = &serve->hot_reads;
	struct writer out = writer_of(reads->bytes + reads->len, sizeof reads->bytes - reads->len);
	struct hot_key hot = { .key = item_key(item), .slot = slot, .value_len = item->value_len };

	if (hot_key_len(&hot) > writer_left(&out) ||
	    !item_begins_period(store_shard(serve->config.store, serve_owner(serve, slot)), item))
		return;
	hot.heat = item_heat(item);
	hot_key_compose(&out, &hot);
	reads->len += hot_key_len(&hot);
	shard_set_reads_to_list(serve->shard, true);
}

/* Moves the oldest reads to the list, up to about `most` bytes. Returns their number. */
static uint32_t
list_reads(struct hot_reads *reads, struct writer *out, uint32_t most)
{
	struct reader in = reader_of(reads->bytes, reads->len);
	struct hot_key hot;
	uint32_t len = 0, count = 0;

	for (; len < most && hot_key_next(&in, &hot) && hot_key_len(&hot) <= writer_left(out); count++) {
		hot_key_compose(out, &hot);
		len += hot_key_len(&hot);
	}
	reads->len -= len;
	memmove(reads->bytes, reads->bytes + len, reads->len);
	return count;
}

void
hot_keys_list(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct writer out = writer_of(job->out, job->out_size);
	uint64_t position = job->cursor;
	uint32_t steps = SPARED_STEPS, fetched;
	const struct item *item;

	CHECK(job->out_size >= job->out_want + HOT_KEY_LEN_MAX);
	fetched = fetch_list(serve, now, &out, job->out_want / 2);
	job->has_many_reads = serve->hot_reads.len > job->out_want / 4;
	fetched += list_reads(&serve->hot_reads, &out, job->out_want / 8 * 7);
	shard_set_reads_to_list(serve->shard, serve->hot_reads.len > 0);
	job->out_len = job->out_size - (uint32_t)writer_left(&out);
	while (job->out_len < job->out_want && (item = shard_next_spared(serve->shard, now, &steps)))
		if (item_take_unreported(item))
			list_item(job, &out, now, item, true);
	job->keys = SPARED_STEPS - steps + fetched;
	steps = job->steps;
	while (job->out_len < job->out_want && (item = shard_walk(serve->shard, now, &position, &steps))) {
		uint8_t heat = item_heat(item);

		if (item_is_page(item)) /* its head speaks for it */
			continue;
		if (heat_is_popular(heat) && (item_take_unreported(item) || (job->all && heat_is_hot(heat))))
			list_item(job, &out, now, item, heat_is_hot(heat));
	}
	position = shard_walk_from(serve->shard, position);
	job->cursor = position < shard_positions(serve->shard) ? position : REPL_JOB_END;
}

void
hot_keys_mark(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct writer out = writer_of(job->out, job->out_size);
	struct hot_key hot;

	while (hot_key_next(&in, &hot)) {
		uint64_t digest = store_digest(serve->config.store, hot.key);

		if (!shard_raise_heat(serve->shard, now, hot.key, digest, hot.heat) && (hot.heat & HEAT_HOT) &&
		    slot_of_key(hot.key) == hot.slot)
			hot_key_compose(&out, &hot);
	}
	job->out_len = job->out_size - (uint32_t)writer_left(&out);
}
