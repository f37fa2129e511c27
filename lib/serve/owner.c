#include "serve/owner.h"

#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "serve/durable.h"
#include "serve/level.h"
#include "serve/read.h"
#include "serve/redis/run/command.h"
#include "serve/write.h"

static ON_WORKER void __attribute__((noinline))
begin(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct upload *upload = upload_begun(&serve->uploads, request->client, request->sequence);
	struct item *item;

	if (!upload) {
		if (serve->uploads.count == UPLOAD_MAX) {
			respond(response, OP_STATUS_BUSY_UPLOADS);
			return;
		}
		item = write_take(serve, now, request->key, request->length, response);
		if (!item) {
			uint64_t written = shard_written(serve->shard);

			write_forget(serve, now, request->key, request->digest);
			write_replicate_miss(serve, now, request->key, request->digest, written, response);
			return;
		}
		item_set_client_flags(item, request->client_flags);
		item_set_expiry_ms(item, request->expiry_ms);
		upload = upload_begin(&serve->uploads, now, request->client, request->sequence, request->digest, item);
		sample_upload(serve, now, request);
	}
	respond(response, OP_STATUS_OK);
	response->number = upload_handle(&serve->uploads, upload);
}

static ON_WORKER void
commit(struct serve *serve, const struct now *now, const struct request *request,
    struct upload *upload, struct response *response)
{
	uint64_t digest = upload->digest, written = shard_written(serve->shard);
	uint8_t key_bytes[KEY_LEN_MAX]; /* a write that fails gives the item back, and the key with it */
	struct view key = view_of(key_bytes, item_key_len(upload->item));
	struct request set = { .op = OP_SET, .key = key, .digest = digest };
	struct item *item, *present;
	enum op_status status;

	if (!upload_is_whole(upload)) {
		respond(response, OP_STATUS_UPLOAD_INCOMPLETE);
		return;
	}
	serve_count(serve, COUNTER_CMD_SET);
	item = upload_end(&serve->uploads, upload);
	CHECK(key.len <= sizeof key_bytes);
	memcpy(key_bytes, item_key(item).data, key.len);
	set.expiry_ms = item_expiry_ms(item);
	if (serve->keyspace.flags != 0)
		keyspace_before(serve, now, &set);
	present = shard_find(serve->shard, now, key, digest);
	status = write_allowed(serve, request, present);
	if (status == OP_STATUS_OK) {
		write_publish(serve, now, item, digest, response);
		if (response->status != OP_STATUS_OK && write_refusal_deletes(serve, present))
			shard_remove(serve->shard, present, digest);
	} else {
		shard_give(serve->shard, item);
		respond(response, status);
	}
	if (serve->keyspace.flags != 0)
		keyspace_after(serve, now, &set, present, response->status);
	write_replicate_miss(serve, now, key, digest, written, response);
}

/* CHUNK, COMMIT and ABORT. */
static ON_WORKER void __attribute__((noinline))
go_on(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct upload *upload = upload_find(&serve->uploads, now, request->client, request->handle);

	if (!upload) {
		respond(response, OP_STATUS_UPLOAD_UNKNOWN);
	} else if (request->op == OP_UPLOAD_CHUNK) {
		respond(response, upload_write(upload, request->offset, request->value));
	} else if (request->op == OP_UPLOAD_COMMIT) {
		commit(serve, now, request, upload, response);
	} else {
		CHECK(request->op == OP_UPLOAD_ABORT);
		shard_give(serve->shard, upload_end(&serve->uploads, upload));
		respond(response, OP_STATUS_OK);
	}
}

/* Like any other SET, one that fails does not leave the old value. */
static ON_WORKER void __attribute__((noinline))
write_pages(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	uint64_t written;

	command_execute(serve, now, request, response);
	if (request->op != OP_SET || (request->flags & REQUEST_ADD) || !stream_refusal_deletes(&serve->facts.facts) ||
	    (response->status != OP_STATUS_OUT_OF_MEMORY && response->status != OP_STATUS_OVER_LIMIT))
		return;
	written = shard_written(serve->shard);
	write_forget(serve, now, request->key, request->digest);
	write_replicate_miss(serve, now, request->key, request->digest, written, response);
}

/*
 * A write of level one ends the eligibility of the replicas before it is answered. One that changes nothing does not,
 * and neither does a guard, so their results would show a key in doubt.
 */
static ON_WORKER void __attribute__((noinline, cold))
write_in_doubt(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	const uint64_t written = shard_written(serve->shard);

	write_execute_staged(serve, now, request, response);
	if (shard_written(serve->shard) == written)
		respond(response, OP_STATUS_BUSY_KEY_IN_DOUBT);
}

static ON_WORKER void
execute(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	if (__builtin_expect(serve->strict || (request->flags & (REQUEST_LEVEL | REQUEST_DURABLE)), 0) &&
	    level_refuses(serve, now, request, response))
		return;
	if (request->op == OP_UPLOAD_BEGIN)
		begin(serve, now, request, response);
	else if (op_is_upload(request->op))
		go_on(serve, now, request, response);
	else if (__builtin_expect(request->flags & REQUEST_PAGED, 0))
		write_pages(serve, now, request, response);
	else if (__builtin_expect(serve->commit_wait == NULL, 1))
		write_execute(serve, now, request, response);
	else if (doubt_hides(&serve->doubts, request->digest) && !op_writes_in_attempt(request->op))
		write_in_doubt(serve, now, request, response);
	else
		write_execute_staged(serve, now, request, response);
}

static void __attribute__((noinline, cold))
answer_unknown(struct serve *serve, struct response *response)
{
	serve_count(serve, COUNTER_ONCE_UNKNOWN);
	respond(response, OP_STATUS_OUTCOME_UNKNOWN);
}

/* The value that was there before the write, if it is known. */
static ON_WORKER void
replay_old(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	const struct item *item = response->has_item ? shard_find(serve->shard, now, request->key, request->digest) : NULL;
	const struct previous_value *old = previous_find(&serve->previous, request->client, request->sequence, response->version);
	uint8_t status = response->status;

	if (!response->has_item)
		return; /* there was none */
	if (item && item->version == response->version) { /* it was not replaced */
		respond_item(response, item);
		response->value = item_value(item);
		response->status = status;
	} else if (old && old->len <= sizeof serve->scratch - serve->scratch_used) {
		response->value = view_of(serve->scratch + serve->scratch_used, old->len);
		response->total_len = old->len;
		memcpy(serve->scratch + serve->scratch_used, old->bytes, old->len);
		serve->scratch_used += old->len;
	} else {
		answer_unknown(serve, response);
	}
}

/* Connections are told more than is remembered. The item knows it, if it is still the one that the write has made. */
static ON_WORKER void
replay_item(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	uint64_t version = response->version, number = response->number;
	const struct item *item = version == 0 ? NULL : shard_find(serve->shard, now, request->key, request->digest);

	if ((request->op == OP_APPEND || request->op == OP_PREPEND || request->op == OP_SETRANGE) &&
	    number > VALUE_LEN_MAX) {
		response->total_len = (uint32_t)number; /* of a large string */
		return;
	}
	if ((request->flags & REQUEST_STATE) || !item || item->version != version) {
		answer_unknown(serve, response);
		return;
	}
	respond_item(response, item);
	response->number = number;
	if (request->options & REQUEST_FLOAT)
		response->value = item_value(item);
}

static bool
tells_item(const struct request *request)
{
	return (request->options & REQUEST_FLOAT) || (request->flags & REQUEST_STATE) || request->op == OP_APPEND ||
	    request->op == OP_PREPEND || request->op == OP_SETRANGE;
}

/*
 * Guards have the number of the first write behind them (number.h). If that write was executed, the guard holds, though the version is another one by now: the group's
 * own, or somebody's who came later. If a guard has refused it, the result is CHANGED, and number is that guard's length: those before it held.
 */
static void
replay_guard(const struct request *guard, const struct once_result *result, struct response *response)
{
	bool refused = result->status == OP_STATUS_CHANGED && result->number >= guard->length;

	respond(response, refused || result->status == OP_STATUS_OUTCOME_UNKNOWN ? result->status : OP_STATUS_OK);
}

/* The answer again; a GAT's value as it is now. */
static ON_WORKER void __attribute__((noinline))
replay(struct serve *serve, const struct now *now, const struct frame *frame, const struct request *request,
    const struct once_result *result, struct response *response)
{
	enum op_status refusal =
	    request->flags & REQUEST_DURABLE ? durable_admit_retry(serve, result->status) : OP_STATUS_OK;

	if (refusal != OP_STATUS_OK) {
		respond(response, refusal);
		return;
	}
	if (request->op == OP_GUARD) {
		replay_guard(request, result, response);
		if (MUTATED(&serve->config, GUARDS_JUDGE_AGAIN))
			execute(serve, now, request, response);
		return;
	}
	serve_count(serve, COUNTER_ONCE_REPLAYED);
	respond(response, result->status);
	response->number = result->number;
	response->version = result->version;
	response->has_item = result->version != 0;
	if (request->op == OP_GAT && result->status == OP_STATUS_OK) {
		struct item *item = shard_find(serve->shard, now, request->key, request->digest);

		if (!item) {
			respond(response, OP_STATUS_NOT_FOUND);
			return;
		}
		respond_item(response, item);
		read_for_memcached(now, request, item, response);
		response->value = item_value(item);
	} else if (request->op == OP_COMMAND) {
		if (result->status == OP_STATUS_OK && !command_replay(serve, now, request, response))
			answer_unknown(serve, response);
	} else if (frame->service != SERVICE_NATIVE && (request->options & REQUEST_OLD)) {
		replay_old(serve, now, request, response);
	} else if (frame->service != SERVICE_NATIVE && result->status == OP_STATUS_OK && tells_item(request)) {
		replay_item(serve, now, request, response);
	}
}

/* Those statuses ask the client for the same write again. */
static bool
is_final(enum op_status status)
{
	return !op_status_is_busy(status) && status != OP_STATUS_UPLOAD_INCOMPLETE;
}

/*
 * A write that another boot, or another owner, may have run: what this one does not
 * remember it must not run, unless it remembers all that the other one ran. The version tells the boot, for writes that nobody ran.
 */
static ON_WORKER bool
is_of_another_boot(struct serve *serve, const struct frame *frame, const struct request *request, struct response *response)
{
	if (__builtin_expect(frame->boot == 0 || frame->boot == serve->config.boot, 1))
		return false;
	if (serve->ring && lineage_has(&serve->ring->lineage, frame->boot, request->slot))
		return false;
	serve_count(serve, COUNTER_ONCE_UNKNOWN);
	respond(response, OP_STATUS_STALE_BOOT);
	response->version = serve->config.boot;
	response->has_item = true;
	return true;
}

/* Other owners of the slot get the result with what the write has changed, or alone: a late repetition must not do what was refused. */
static ON_WORKER void __attribute__((noinline))
tell_owners(struct serve *serve, const struct request *request, const struct once_result *result, uint64_t written)
{
	struct outcome outcome = { .client = request->client, .sequence = request->sequence, .version = result->version, .number = result->number,
		.status = result->status, .kind = OUTCOME_DONE };

	outcome.floor = once_place(serve->once, request->slot);
	if (MUTATED(&serve->config, OUTCOMES_KEPT_BACK))
		return;
	if (shard_written(serve->shard) != written)
		shard_outcome(serve->shard, &outcome);
	else
		CHECK(shard_stage_outcome(serve->shard, request->slot, &outcome)); /* there was room for a write */
}

static ON_WORKER void
execute_once(struct serve *serve, const struct now *now, const struct frame *frame,
    const struct request *request, struct response *response)
{
	uint64_t written = shard_written(serve->shard);
	struct once_result result;

	execute(serve, now, request, response);
	if (!is_final(response->status) || (request->op == OP_GUARD && response->status == OP_STATUS_OK))
		return; /* what a guard lets through is remembered when it has been executed */
	result = (struct once_result){ response->has_item ? response->version : 0, response->number, response->status };
	if (request->op == OP_GUARD)
		result.number = request->length;
	once_tell(serve->once, request->client, request->sequence, &result);
	if (frame->service != SERVICE_NATIVE && (request->options & REQUEST_OLD) && response->has_item &&
	    !value_is_string_head(response->client_flags, response->value))
		previous_put(&serve->previous, request->client, request->sequence, response->version, response->value);
	if (__builtin_expect(serve->copied, 0))
		tell_owners(serve, request, &result, written);
}

/* A write that is not executed now gives back its item. */
static ON_WORKER void __attribute__((noinline, cold))
give_item(struct serve *serve, const struct request *request)
{
	if (op_is_write(request->op) && (request->options & REQUEST_ITEM))
		shard_give(serve->shard, request->item);
}

/* Whether a remembered write may have come to nothing. In a frozen slot, the eligible replicas may lack it. */
static ON_WORKER bool
is_in_doubt(const struct serve *serve, uint16_t slot, const struct once_result *result)
{
	return commit_wait_is_in_doubt(serve, slot, once_replayed(serve->once)) ||
	    (level_is_frozen(serve, slot) && !level_has_refused(result->status));
}

/* Whether the write's predecessor might still run after it, here or at a later leader (pipeline.h). */
static ON_WORKER bool __attribute__((noinline))
is_early(const struct serve *serve, const struct request *request)
{
	uint64_t stamp;

	if (MUTATED(&serve->config, PREDECESSOR_IGNORED))
		return false;
	return !once_has_passed(serve->once, request->sequence - request->after, &stamp) ||
	    (serve->commit_wait && commit_wait_is_in_doubt(serve, request->slot, stamp));
}

void
owner_execute(struct serve *serve, const struct now *now, const struct frame *frame,
    const struct request *request, struct response *response)
{
	enum once_verdict verdict = ONCE_RUN;
	struct once_result result;

	/* This comes first: BUSY says that a write was not executed, which may be untrue of a repeated one. */
	if (request->flags & REQUEST_ONCE)
		verdict = once_ask(serve->once, now, request->client, request->sequence, request->floor, &result);
	switch (verdict) {
	case ONCE_RUN:
		if (__builtin_expect(serve->commit_wait != NULL, 0) && !shard_can_write(serve->shard)) {
			respond(response, OP_STATUS_BUSY_WRITE_BACKLOG);
			break;
		}
		if (__builtin_expect(request->flags & REQUEST_AFTER, 0) && is_early(serve, request)) {
			respond(response, OP_STATUS_BUSY_PREDECESSOR);
			break;
		}
		if (!(request->flags & REQUEST_ONCE))
			execute(serve, now, request, response);
		else if (!is_of_another_boot(serve, frame, request, response))
			execute_once(serve, now, frame, request, response);
		return;
	case ONCE_REPLAY:
		if (__builtin_expect(serve->commit_wait != NULL, 0) && is_in_doubt(serve, request->slot, &result))
			answer_unknown(serve, response);
		else
			replay(serve, now, frame, request, &result, response);
		break;
	case ONCE_UNKNOWN:
		answer_unknown(serve, response);
		break;
	case ONCE_FULL:
		respond(response, OP_STATUS_BUSY_NEW_CLIENTS);
		break;
	}
	give_item(serve, request);
}
