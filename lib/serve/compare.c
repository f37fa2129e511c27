#include "serve/compare.h"

#include <string.h>

#include "seal/digest.h"
#include "serve/apply.h"
#include "serve/repl_job.h"

enum {
	COMPARE_STEPS = 1024,      /* items per job */
	COMPARE_LEFT_MS = 5000,
	COMPARE_BYTES = 256 << 10, /* bytes of values read per job */
};

/* --- COMPARE (anti-entropy) ------------------------------------------------------------------- */

/*
 * Hashes the value and the flags; never returns 0. It leaves out the version, which a replica may have to raise, and
 * the expiry, because clocks differ.
 */
static uint64_t
digest_of(const struct item *item)
{
	static const uint8_t secret[16] = "same everywhere";
	struct view value = item_value(item);

	return (digest_siphash13(secret, value.data, value.len) ^ item_client_flags(item)) | 1;
}

/* An item that is about to expire may exist on only one of two nodes, so it is not compared. */
static bool
is_lasting(const struct now *now, const struct item *item)
{
	return item_expiry_ms(item) == 0 || item_expiry_ms(item) > now->wall_ms + COMPARE_LEFT_MS;
}

/* A COMPARE record's flags name a policy. Other policies than EVICTION_AUTO do not tell collections from strings. */
static uint32_t
flags_of_policy(const struct repl_job *job, enum eviction_policy policy)
{
	return policy == EVICTION_NONE ? 0 :
	    policy == EVICTION_AUTO && job->policy == EVICTION_AUTO ? CHANGE_PERMANENT_COLLECTION : CHANGE_PERMANENT;
}

static enum eviction_policy
policy_of_flags(uint32_t flags)
{
	return flags == CHANGE_PERMANENT ? EVICTION_VOLATILE :
	    flags == CHANGE_PERMANENT_COLLECTION ? EVICTION_AUTO : EVICTION_NONE;
}

/* `flags` are those of a COMPARE record about the other owner's item. */
static bool
may_have_evicted(const struct serve *serve, const struct repl_job *job, uint32_t flags)
{
	return shard_has_lost(serve->shard) && !eviction_covers(job->policy, policy_of_flags(flags));
}

/*
 * Marks a key whose value on this replica differs from the leader's. An evicted key is not a difference. Neither is a
 * key that only one side has flushed: another worker of the leader sends that flush, slightly earlier or later.
 */
void
compare_key(struct serve *serve, const struct now *now, struct repl_job *job, const struct change *change)
{
	const struct item *item = apply_find(serve, now, change->key);
	bool same;

	if (change->version == 0)
		same = !item || item->version < change->expiry_ms || !is_lasting(now, item) ||
		    !eviction_covers(policy_of_flags(change->client_flags), item_protector(item));
	else if (!item)
		same = change->expiry_ms < apply_hidden_below(serve, change) ||
		    may_have_evicted(serve, job, change->client_flags);
	else
		same = digest_of(item) == change->version;
	if (same)
		return;
	change_set_state(change, 1);
	job->keys++;
}

static ON_WORKER void
compose_digest(struct repl_job *job, struct writer *out, uint16_t slot, const struct item *item)
{
	change_compose(out, &(struct change){ .kind = CHANGE_COMPARE, .slot = slot, .key = item_key(item),
	    .version = digest_of(item), .expiry_ms = item->version,
	    .client_flags = flags_of_policy(job, item_protector(item)) });
	job->keys += !out->failed;
}

/* Since the replica has named the key, the key may have got an expiry, and been evicted here. */
static ON_WORKER void
compose_absence(const struct serve *serve, struct repl_job *job, struct writer *out,
    const struct change *name)
{
	change_compose(out, &(struct change){ .kind = CHANGE_COMPARE, .slot = name->slot, .key = name->key,
	    .expiry_ms = apply_hidden_below(serve, name),
	    .client_flags = may_have_evicted(serve, job, 0) ? flags_of_policy(job, job->policy) : 0 });
	job->keys += !out->failed;
}

static ON_WORKER void
digest_named(struct serve *serve, const struct now *now, struct repl_job *job, struct writer *out)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct change name;
	uint32_t bytes = 0;

	while (bytes < COMPARE_BYTES && change_next(&in, &name)) {
		bool ours = apply_is_own(serve, &name) && slot_set_has(job->slots, name.slot);
		const struct item *item = ours ? apply_find(serve, now, name.key) : NULL;

		if (item && is_lasting(now, item))
			compose_digest(job, out, name.slot, item);
		else if (ours && !item && !may_have_evicted(serve, job, name.client_flags))
			compose_absence(serve, job, out, &name);
		bytes += item ? item->value_len : 0;
	}
}

/* This walk never pauses for long, so it must not hold positions. A key that moves is just compared twice. */
static ON_WORKER void
digest_next(struct serve *serve, const struct now *now, struct repl_job *job, struct writer *out)
{
	uint64_t position = job->cursor;
	uint32_t steps = COMPARE_STEPS, bytes = 0;
	const struct item *item;

	while (bytes < COMPARE_BYTES && job->out_size - writer_left(out) < job->out_want &&
	    (item = shard_walk(serve->shard, now, &position, &steps))) {
		uint16_t slot = slot_of_key(item_key(item));

		if (!slot_set_has(job->slots, slot) || !is_lasting(now, item))
			continue;
		compose_digest(job, out, slot, item);
		bytes += item->value_len;
	}
	position = shard_walk_from(serve->shard, position);
	job->cursor = position < shard_positions(serve->shard) ? position : REPL_JOB_END;
}

void
compare_digests(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct writer out = writer_of(job->out, job->out_size);

	job->keys = 0;
	if (job->changes.len > 0)
		digest_named(serve, now, job, &out);
	else
		digest_next(serve, now, job, &out);
	job->out_len = job->out_size - (uint32_t)writer_left(&out);
}

/* --- PROTECTED, LACKING (reconciliation) ------------------------------------------------------ */

static void
list_if_protected(const struct now *now, const struct repl_job *job, const struct item *item, struct writer *out)
{
	const uint16_t slot = slot_of_key(item_key(item));

	if (slot_set_has(job->slots, slot) && eviction_covers(job->policy, item_protector(item)) &&
	    is_lasting(now, item) && !(job->without_trees && (item_is_head(item) || item_is_page(item))))
		change_compose(out, &(struct change){ .kind = CHANGE_DELETE, .slot = slot, .key = item_key(item),
		    .client_flags = item->value_len });
}

void
compare_list_protected(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct writer out = writer_of(job->out, job->out_size);
	uint64_t position = job->cursor;
	uint32_t steps = REPL_JOB_STEPS;
	const struct item *item;
	struct change name;

	while (change_next(&in, &name))
		if (name.kind == CHANGE_DELETE && apply_is_own(serve, &name) &&
		    (item = apply_find(serve, now, name.key)))
			list_if_protected(now, job, item, &out);
	if (job->changes.len == 0) {
		while (job->out_size - writer_left(&out) < job->out_want &&
		    (item = shard_walk(serve->shard, now, &position, &steps)))
			list_if_protected(now, job, item, &out);
		position = shard_walk_from(serve->shard, position);
		job->cursor = position < shard_positions(serve->shard) ? position : REPL_JOB_END;
	}
	CHECK(!out.failed);
	job->out_len = job->out_size - (uint32_t)writer_left(&out);
}

void
compare_keep_lacking(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->out, job->out_len);
	struct apply_batch batch;

	job->keys = job->out_len = 0;
	batch.is_load = false;
	do {
		apply_prefetch(serve, now, &in, &batch);
		for (uint32_t i = 0; i < batch.count; i++) {
			const struct change *name = &batch.changes[i];
			const uint32_t len = CHANGE_HEADER_LEN + name->key.len + name->value.len;

			if (apply_is_own(serve, name) && shard_now(serve->shard, now, name->key, batch.digests[i]))
				continue;
			memmove(job->out + job->out_len, name->key.data - CHANGE_HEADER_LEN, len);
			job->out_len += len;
			job->keys++;
		}
	} while (batch.count == APPLY_BATCH);
}
