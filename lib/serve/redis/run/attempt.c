#include "serve/redis/run/attempt.h"

#include "base/prng.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/length.h"
#include "serve/floats.h"
#include "serve/level.h"
#include "serve/list.h"
#include "serve/notify/track_keys.h"
#include "serve/redis/pages/read.h"
#include "serve/redis/run/correction.h"
#include "serve/redis/run/hash_operation.h"
#include "serve/redis/run/hash_read.h"
#include "serve/redis/run/limits.h"
#include "serve/redis/run/run_handler.h"
#include "serve/redis/run/run_script.h"
#include "serve/redis/run/string_operation.h"
#include "serve/write.h"
#include "store/departures.h"

enum { REPLACED_BYTES_MAX = 256 << 10 }; /* with more, replies are composed before the pass ends */

/* The counters that write_execute() uses. */
enum { COUNTED_FIRST = COUNTER_CMD_SET, COUNTED_END = COUNTER_NO_MEMORY };

enum op_status
attempt_status_of(enum write_set_state state)
{
	static const uint8_t statuses[] = { [WRITE_SET_OK] = OP_STATUS_OK, [WRITE_SET_TOO_LARGE] = OP_STATUS_OVER_LIMIT,
		[WRITE_SET_NO_MEMORY] = OP_STATUS_OUT_OF_MEMORY, [WRITE_SET_BUSY] = OP_STATUS_BUSY_WRITE_BACKLOG,
		[WRITE_SET_FULL] = OP_STATUS_OUT_OF_MEMORY };

	return statuses[state];
}

/* --- the workspace ---------------------------------------------------------------------------- */

struct workspace
attempt_workspace(struct attempt *attempt)
{
	const uint64_t size = attempt->memory.workspace + attempt->memory.left;

	return storage_workspace(&attempt->storage, writer_of(attempt->workspace + attempt->kept, size - attempt->kept),
	    &attempt->allowance);
}

struct view
attempt_keep(struct attempt *attempt, struct view value)
{
	uint8_t *kept = attempt->workspace + attempt->kept;

	CHECK(value.len <= KEPT_LEN_MAX && attempt->kept + value.len <= attempt->reserved);
	if (value.len > 0)
		memmove(kept, value.data, value.len);
	attempt->kept += (value.len + 7) & ~7u;
	return attempt->flat = view_of(kept, value.len);
}

/* Only a forged head can be damaged, so that is as good as gone too. */
bool
attempt_is_sound(struct attempt *attempt, const struct workspace *space, struct response *response)
{
	attempt_count_workspace(attempt, space);
	if (space->fault == FAULT_NONE)
		return true;
	attempt->lacks_memory |= space->fault == FAULT_MEMORY;
	attempt->lacks_page |= space->fault == FAULT_MISSING || space->fault == FAULT_DAMAGED;
	respond(response, space->fault == FAULT_TOO_LARGE ? OP_STATUS_TOO_LARGE : OP_STATUS_OVER_LIMIT);
	return false;
}

/* --- one request ------------------------------------------------------------------------------ */

/* Returns false if the key is in another slot than the delegated request's. */
static bool
admit_key(const struct attempt *attempt, struct view key, uint64_t *digest)
{
	const struct serve *serve = attempt->serve;
	const struct request *delegated = attempt->request;

	if (key.len == delegated->key.len && (key.data == delegated->key.data || view_equal(key, delegated->key))) {
		*digest = delegated->digest;
		return true;
	}
	*digest = store_digest(serve->config.store, key);
	return serve_has_one_writer(serve) || slot_of_key(key) == delegated->slot;
}

/* Sets slot and digest. Returns false if the sender should not have delegated this request. */
static bool
admit_request(const struct attempt *attempt, struct request *request)
{
	const struct request *delegated = attempt->request;

	if (!op_has_key(request->op) ||
	    (delegated->op == OP_QUERY && op_is_write(request->op) && request->op != OP_GUARD))
		return false;
	request->slot = delegated->slot; /* with one writer nothing depends on it */
	return admit_key(attempt, request->key, &request->digest);
}

static ON_WORKER void
hold_for_step(const struct attempt *attempt, struct view key, uint64_t digest)
{
	if (__builtin_expect(attempt->hold != NULL, 0))
		hold_key(attempt->hold, key, digest);
}

static ON_WORKER void
note_access(struct attempt *attempt, enum access access, struct view key)
{
	accessed_add(&attempt->accessed, access, key_name(key));
	if (access == ACCESS_READ && !attempt->accessed.is_full)
		track_remote_read(attempt->serve, key_name(key));
}

/* As in Redis, only a command that reads makes its keys tracked, and only a write that succeeds invalidates them. */
static ON_WORKER void __attribute__((noinline))
note_request(struct attempt *attempt, const struct request *request, const struct response *response)
{
	const struct resp_command *command = resp_command(request->verb);

	if (op_is_read(request->op) && command && (command->flags & RESP_FLAG_READ))
		note_access(attempt, ACCESS_READ, request->key);
	else if (op_is_write(request->op) && request->op != OP_GUARD && response->status == OP_STATUS_OK)
		note_access(attempt, ACCESS_WRITE, request->key);
}

static bool
reads_all_copies(const struct attempt *attempt)
{
	return attempt->serve->ring && serve_read_level(attempt->serve) == LEVEL_ALL && !attempt->reads_to_write;
}

/* A script or handler may act on a miss, such as a free lock. So the key must not return from a replica. */
static ON_WORKER void
replicate_miss(struct attempt *attempt, struct view key, uint64_t digest, struct response *response)
{
	struct serve *serve = attempt->serve;

	if (!attempt->acts_on_misses || !serve->commit_wait)
		return;
	shard_take_expired(serve->shard, attempt->now, key, digest); /* the removal would hide its expiry */
	write_replicate_miss(serve, attempt->now, key, digest, shard_written(serve->shard), response);
}

static ON_WORKER void
execute_read(struct attempt *attempt, const struct request *request, struct response *response)
{
	struct serve *serve = attempt->serve;
	const struct now *now = attempt->now;
	const struct item *item = shard_find(serve->shard, now, request->key, request->digest);

	if (reads_all_copies(attempt)) {
		attempt->read_staged = true;
		if (!level_read_all(serve, now, request, &item, response))
			return;
	}
	if (item && item_is_spent(item, now)) { /* it is not absent, so there is no miss to replicate */
		read_other(&attempt->tally, now, request, NULL, response);
		return;
	}
	read_other(&attempt->tally, now, request, item, response);
	if ((request->flags & REQUEST_FLAT) && response->value.len > 0 && item_is_head(item))
		paged_read(attempt, request, response);
	else if ((request->flags & REQUEST_FLAT) && request->op == OP_META && item && item_is_head(item))
		response->number = paged_bytes(serve, item);
	if (!item)
		replicate_miss(attempt, request->key, request->digest, response);
}

/* A rewrite may read the whole item even if it changes nothing. */
static ON_WORKER int64_t
estimate_write(const struct attempt *attempt, const struct request *request)
{
	bool is_float = request->options & REQUEST_FLOAT;
	const struct item *item = NULL;

	if (is_float || (request->op != OP_DELETE && budget_may_rewrite(1ull << request->op)))
		item = shard_find(attempt->serve->shard, attempt->now, request->key, request->digest);
	if (is_float)
		return float_work(request->value) + (item ? float_work(item_value(item)) : 0);
	return (int64_t)request->value.len + request->offset + (item ? item->value_len : 0);
}

void
attempt_write(struct attempt *attempt, const struct request *request, struct response *response)
{
	struct serve *serve = attempt->serve;
	struct counters *counters = serve->config.counters;

	attempt->allowance.left -= estimate_write(attempt, request);
	if (attempt->allowance.left < 0) {
		respond(response, OP_STATUS_OVER_LIMIT);
		return;
	}
	if (!attempt->has_counted)
		memset(attempt->counters->values + COUNTED_FIRST, 0, (COUNTED_END - COUNTED_FIRST) * sizeof(uint64_t));
	attempt->has_counted = true;
	serve->config.counters = attempt->counters;
	if (serve->commit_wait && op_is_write(attempt->request->op))
		write_execute_staged(serve, attempt->now, request, response);
	else
		write_execute(serve, attempt->now, request, response);
	serve->config.counters = counters;
	if (request->options & REQUEST_FLOAT)
		attempt->allowance.left -= float_work(response->value);
}

/* The flush takes effect with the commit. Only listings may follow it (proto/resp/delegate/step_text.h). */
static void
note_flush(struct attempt *attempt, const struct request *request, struct response *response)
{
	CHECK(!attempt->flushes && attempt->request->op == OP_COMMAND);
	attempt->flushes = true;
	attempt->flush_scope = (uint8_t)request->client_flags;
	respond(response, OP_STATUS_OK);
}

static bool
has_flushed(const struct attempt *attempt, uint8_t database)
{
	return attempt->flushes &&
	    (attempt->flush_scope == SCOPE_ALL || attempt->flush_scope == scope_of_database(database));
}

/* A step lists keys only if its scope is all keys. */
static ON_WORKER void
execute_listing(struct attempt *attempt, const struct request *request, struct response *response)
{
	struct serve *serve = attempt->serve;
	uint32_t items = list_page(serve, attempt->now, request, attempt->page, response);

	if (has_flushed(attempt, key_database(request->key)))
		response->number = response->total_len = response->value.len = 0; /* an empty last page */
	if (attempt->hold)
		attempt->hold->has_listed = true;
	if (request->options & (REQUEST_TALLY | REQUEST_RANDOM))
		items += write_set_count(attempt->writes);
	attempt->allowance.left -= (int64_t)items * WORK_PER_WALKED;
	attempt->read_staged |= serve->commit_wait != NULL;
}

/* Returns OK unless the attempt must end. A command's own error, such as a wrong type, does not; a limit does. */
static enum op_status
judge_request(struct attempt *attempt, enum op_status status)
{
	const struct write_set_usage *usage = write_set_usage(attempt->writes);

	if (attempt->lacks_page)
		return OP_STATUS_BUSY_PAGE_MISSING;
	if (!allowance_holds(&attempt->allowance) || attempt->lacks_memory)
		return OP_STATUS_OVER_LIMIT;
	if (usage->state != WRITE_SET_OK)
		return attempt_status_of(usage->state);
	if (status == OP_STATUS_OUT_OF_MEMORY || op_status_is_busy(status) || level_has_refused(status))
		return status;
	if ((status == OP_STATUS_TOO_LARGE || status == OP_STATUS_OVER_LIMIT) && limits_end_at_command(attempt))
		return OP_STATUS_OVER_LIMIT;
	return OP_STATUS_OK;
}

static ON_WORKER enum op_status
execute_request(struct attempt *attempt, const struct request *request, struct response *response)
{
	attempt->allowance.left -= WORK_PER_REQUEST;
	if (request->op == OP_NONE) {
		respond(response, request->local);
		return !allowance_holds(&attempt->allowance) || limits_end_at_refusal(attempt, request->local) ?
		    OP_STATUS_OVER_LIMIT : OP_STATUS_OK;
	}
	if (op_has_key(request->op) && doubt_hides(&attempt->serve->doubts, request->digest)) {
		respond(response, OP_STATUS_BUSY_KEY_IN_DOUBT);
		return OP_STATUS_BUSY_KEY_IN_DOUBT;
	}
	hold_for_step(attempt, request->key, request->digest);
	attempt->read_staged |= shard_is_staged(attempt->serve->shard, request->digest);
	if (op_is_read(request->op))
		execute_read(attempt, request, response);
	else if (request->op == OP_PART)
		long_reply_write_part(attempt, request, response);
	else if (request->op == OP_KEYS)
		execute_listing(attempt, request, response);
	else if (request->op == OP_FLUSH)
		note_flush(attempt, request, response);
	else if (hash_operation_loads(request))
		hash_operation_load(attempt, request, response);
	else if (!string_operation_write(attempt, request, response))
		attempt_write(attempt, request, response);
	/* A request that is not delegated gets the bytes in parts (serve/redis/pages/string_reply.h). */
	if (response->has_item && value_is_string_head(response->client_flags, response->value) &&
	    request != attempt->request && request_reads_large_string(request) && attempt->allowance.left >= 0)
		string_operation_read(attempt, request, response);
	if (__builtin_expect(attempt->delegation.takes_accesses, 0))
		note_request(attempt, request, response);
	return judge_request(attempt, response->status);
}

/* As execute_read() with a plain GET, but a handler needs no response. */
enum op_status
attempt_find(struct attempt *attempt, struct view key, const struct item **item)
{
	struct serve *serve = attempt->serve;
	struct response response;
	uint64_t digest;

	if (!admit_key(attempt, key, &digest))
		return OP_STATUS_BAD_REQUEST;
	if (doubt_hides(&serve->doubts, digest))
		return OP_STATUS_BUSY_KEY_IN_DOUBT;
	attempt->allowance.left -= WORK_PER_REQUEST;
	hold_for_step(attempt, key, digest);
	if (__builtin_expect(attempt->delegation.takes_accesses, 0) && attempt->only_reads)
		note_access(attempt, ACCESS_READ, key);
	attempt->read_staged |= shard_is_staged(serve->shard, digest) || reads_all_copies(attempt);
	*item = shard_find(serve->shard, attempt->now, key, digest);
	response.status = OP_STATUS_OK;
	if (reads_all_copies(attempt) && !level_read_all(serve, attempt->now,
	    &(struct request){ .op = OP_GET, .key = key, .digest = digest, .slot = attempt->request->slot }, item,
	    &response)) {
		CHECK(judge_request(attempt, response.status) != OP_STATUS_OK); /* a refused read is no miss */
		return judge_request(attempt, response.status);
	}
	attempt->tally.gets++;
	if (*item) {
		attempt->tally.hits++;
		item_read(*item);
		read_note(attempt->now, *item);
	} else {
		replicate_miss(attempt, key, digest, &response);
	}
	return judge_request(attempt, response.status);
}

enum op_status
attempt_request(struct attempt *attempt, struct request *request, struct response *response)
{
	if (!admit_request(attempt, request))
		return OP_STATUS_BAD_REQUEST;
	return execute_request(attempt, request, response);
}

uint64_t
attempt_draw_seed(struct attempt *attempt)
{
	return attempt->seed = prng_first(attempt->seed ^ attempt->now->mono_ns ^ attempt->serve->config.worker);
}

static ON_WORKER enum op_status
check_watched(struct attempt *attempt)
{
	struct reader in = reader_of(attempt->delegation.watched.data, attempt->delegation.watched.len);
	struct request guard = { .op = OP_GUARD };
	struct response response = { 0 };

	while (response.status == OP_STATUS_OK && resp_watched_next(&in, &guard.key, &guard.version)) {
		enum op_status status = attempt_request(attempt, &guard, &response);

		if (status != OP_STATUS_OK)
			return status;
	}
	return in.failed ? OP_STATUS_BAD_REQUEST : response.status;
}

/* --- one pass --------------------------------------------------------------------------------- */

/* Also looks the keys up in batches, so that their cache misses overlap. */
static ON_WORKER bool
admit_pass(struct attempt *attempt, struct resp_nested *nested)
{
	const struct serve *serve = attempt->serve;
	const struct item *items[LOOKUP_BATCH_MAX];
	struct lookup lookups[LOOKUP_BATCH_MAX];

	for (uint32_t i = 0; i < nested->count;) {
		uint64_t gets = 0, expired = 0;
		uint32_t n = 0;

		for (; i < nested->count && n < LOOKUP_BATCH_MAX; i++) {
			struct request *request = &nested->requests[i];

			if (request->op == OP_NONE || request->op == OP_KEYS || request->op == OP_FLUSH)
				continue;
			if (!admit_request(attempt, request))
				return false;
			gets |= (uint64_t)(request->op == OP_GET) << n;
			lookups[n++] = (struct lookup){ request->key, request->digest, serve->config.worker };
		}
		if (n > 1 || gets != 0)
			store_find(serve->config.store, nested->now, lookups, n, items, &expired);
		attempt->tally.expired += (uint64_t)__builtin_popcountll(expired & gets);
	}
	return true;
}

/* Returns false beyond a limit. The replies are copied at once, because they may refer to replaced items. */
static ON_WORKER bool
compose_replies(struct attempt *attempt, struct resp_nested *nested, uint32_t from, uint32_t end, struct writer *out)
{
	struct outq *replies = &nested->out;
	bool is_composed = resp_nested_compose(nested, from, end, &attempt->allowance.left);
	const uint64_t gaps_len = attempt->span_count > 0 ? string_gaps_len(attempt, nested) : 0;
	uint8_t *to = is_composed ? writer_take(out, replies->len + gaps_len) : NULL;

	if (!to) {
		attempt->limit = STEP_LIMIT_REPLY;
		return false;
	}
	attempt->allowance.left -= replies->len;
	if (attempt->allowance.left < 0)
		return false;
	if (gaps_len > 0 && !string_fill_gaps(attempt, nested, to))
		return false;
	if (gaps_len == 0 && replies->len > 0)
		outq_read(replies, 0, to, replies->len);
	outq_clear(&attempt->blocks, replies);
	attempt->kept = attempt->span_count = 0;
	write_set_free_replaced(attempt->writes);
	return true;
}

/* Composes the replies from `from` on, and then lets a handler write that of request `at`. */
static ON_WORKER enum op_status
read_by_handler(struct attempt *attempt, struct resp_nested *nested, uint32_t from, uint32_t at, struct writer *out)
{
	if (from < at && !compose_replies(attempt, nested, from, at, out))
		return OP_STATUS_OVER_LIMIT;
	return hash_read_run(attempt, &nested->requests[at], out);
}

static ON_WORKER enum op_status
execute_pass(struct attempt *attempt, struct resp_nested *nested, struct writer *out)
{
	const struct write_set_usage *usage = write_set_usage(attempt->writes);

	for (uint32_t composed = 0, end = 0; end < nested->count;) {
		const struct request *request = &nested->requests[end];
		struct response *response = &nested->responses[end++];
		enum op_status status = execute_request(attempt, request, response);

		if (status != OP_STATUS_OK)
			return status;
		if (attempt->needs_handler) {
			if ((status = read_by_handler(attempt, nested, composed, end - 1, out)) != OP_STATUS_OK)
				return status;
			composed = end;
			continue;
		}
		if (request->op == OP_GUARD && response->status != OP_STATUS_OK)
			for (uint32_t skipped = 0; skipped < request->length; skipped++)
				respond(&nested->responses[end++], response->status);
		CHECK(end <= nested->count);
		/* A later write could change the pages that a span names. */
		if (end < nested->count &&
		    ((usage->replaced_bytes + attempt->kept <= REPLACED_BYTES_MAX && attempt->span_count == 0) ||
		    !resp_nested_is_boundary(nested, end)))
			continue;
		if (!compose_replies(attempt, nested, composed, end, out))
			return OP_STATUS_OVER_LIMIT;
		composed = end;
	}
	return OP_STATUS_OK;
}

static ON_WORKER enum op_status
execute_single(struct attempt *attempt, struct resp_nested *nested, struct writer *out)
{
	const struct resp_state *state = resp_state(&nested->state);

	if ((nested->parse.command->flags & RESP_FLAG_HANDLED) || resp_reads_named_fields(nested->parse.command->verb))
		return handler_run(attempt, &nested->parse, state->database, state->shown & RESP_SHOWN_3, out);
	CHECK(nested == &attempt->nested); /* a script cannot run another */
	if (nested->parse.command->verb == RESP_DBSIZE)
		return correction_mark_count(attempt, state->database);
	if (nested->parse.command->verb == RESP_CLUSTER_GETKEYSINSLOT)
		return correction_mark_keys(attempt, state->database);
	return run_script(attempt);
}

enum op_status
attempt_execute(struct attempt *attempt, struct resp_nested *nested, struct writer *out)
{
	enum op_status status = OP_STATUS_OK;

	while (status == OP_STATUS_OK && resp_text_left(resp_state(&nested->state)->memory)) {
		const struct limits_mark mark = limits_mark(attempt);

		if (!resp_nested_parse(nested))
			return OP_STATUS_BAD_REQUEST;
		if (nested->count == 1 && nested->requests->op == OP_COMMAND)
			status = execute_single(attempt, nested, out);
		else if (admit_pass(attempt, nested))
			status = execute_pass(attempt, nested, out);
		else
			status = OP_STATUS_BAD_REQUEST;
		if (nested == &attempt->nested)
			limits_weigh_pass(attempt, &mark);
	}
	return status;
}

/* A monitor must not make a reply too long for its buffer, or too long to be kept for a retry. */
static void __attribute__((noinline))
add_calls(struct attempt *attempt, uint32_t other_notes_len)
{
	const uint32_t len = attempt_reply(attempt).len;
	int64_t room = writer_left(&attempt->out) < VALUE_LEN_MAX ? (int64_t)writer_left(&attempt->out) : VALUE_LEN_MAX;

	if ((attempt->request->flags & REQUEST_ONCE) && len <= REPLY_LEN_MAX)
		room = REPLY_LEN_MAX - len;
	script_calls_prepend(&attempt->called, &attempt->out, attempt->out_start, room - other_notes_len);
}

static enum op_status
add_notes(struct attempt *attempt)
{
	const struct view messages = collected_front(&attempt->collected);
	const struct view trailer = collected_trailer(&attempt->collected);
	uint32_t len = RESP_MESSAGES_HEAD_LEN + messages.len;

	if (attempt->called.len > 0)
		add_calls(attempt, len + RESP_MESSAGES_HEAD_LEN + attempt->accessed.len);
	collected_prepend(&attempt->out, attempt->out_start, messages);
	if (attempt->delegation.takes_accesses)
		len += accessed_prepend(&attempt->accessed, &attempt->out, attempt->out_start);
	if (trailer.len > 0 && attempt->long_reply)
		writer_bytes(&attempt->out, trailer.data, trailer.len);
	/* The notes must be in the first part, and the trailer behind it. */
	if (!attempt->out.failed && len <= VALUE_LEN_MAX && (trailer.len == 0 || attempt->long_reply)) {
		attempt->trailer_len = trailer.len;
		return OP_STATUS_OK;
	}
	attempt->limit = STEP_LIMIT_REPLY;
	return OP_STATUS_OVER_LIMIT;
}

static void
begin(struct attempt *attempt)
{
	attempt->out = writer_of(attempt->reply, VALUE_LEN_MAX);
	attempt->out_start = attempt->reply;
	attempt->scripts = attempt->kept = attempt->span_count = attempt->last_mark = attempt->met_limit = 0;
	attempt->lacks_page = attempt->lacks_memory = attempt->has_counted = attempt->flushes = false;
	attempt->needs_handler = false;
	attempt->trailer_len = 0;
	attempt->flat = view_of(NULL, 0);
	attempt->tally = (struct read_tally){ 0 };
	storage_begin(&attempt->storage, attempt->serve, attempt->now, attempt->writes);
	attempt->storage.source.stays_flat = attempt->stays_flat;
}

enum op_status
attempt_run_one(struct attempt *attempt, struct response *response)
{
	enum op_status status;

	begin(attempt);
	if (op_writes_hash(attempt->request->op))
		return hash_operation_run(attempt, response);
	status = execute_request(attempt, attempt->request, response);
	return status == OP_STATUS_OK && attempt->needs_handler ? hash_read_respond(attempt, response) : status;
}

static struct stream_leading
leading_of(const struct serve_ring *ring)
{
	if (!ring || ring->self == RING_NOBODY)
		return (struct stream_leading){ 0 };
	return (struct stream_leading){ ring->snapshot.topology.epoch, ring->snapshot.leaders_epoch,
		ring->snapshot.topology.members[ring->self].index };
}

enum op_status
attempt_run(struct attempt *attempt)
{
	const struct delegation *delegation = &attempt->delegation;
	const uint8_t database = key_database(attempt->request->key);
	const struct broker *broker = attempt->serve->pubsub.broker;
	struct resp_nested *nested = &attempt->nested;
	enum op_status status;

	begin(attempt);
	if (attempt->is_long && !long_reply_begin_whole(attempt)) {
		attempt->limit = STEP_LIMIT_REPLY;
		return OP_STATUS_OVER_LIMIT;
	}
	/* Not earlier: if a long reply finds no room, the former attempt shows why the reply is long. */
	attempt->data_lead = 0;
	if (attempt->is_single)
		return handler_run(attempt, &nested->parse, database, delegation->resp3, &attempt->out);
	accessed_clear(&attempt->accessed);
	script_calls_begin(&attempt->called, delegation->takes_calls);
	collected_begin(&attempt->collected, attempt->messages, delegation,
	    broker ? broker->inline_max : VALUE_LEN_MAX);
	nested->facts.collected = attempt->calls.facts.collected =
	    delegation->messages != MESSAGES_NONE ? &attempt->collected : NULL;
	nested->facts.leading = attempt->calls.facts.leading = leading_of(attempt->serve->ring);
	resp_nested_open(nested, attempt->now, database, delegation);
	status = delegation->watched.len > 0 ? check_watched(attempt) : OP_STATUS_OK;
	if (status == OP_STATUS_OK)
		status = attempt_execute(attempt, nested, &attempt->out);
	resp_nested_close(nested);
	CHECK(attempt->blocks.used == 0);
	if (status == OP_STATUS_OK && attempt->last_mark != 0)
		status = correction_finish(attempt);
	status = status == OP_STATUS_OK ? add_notes(attempt) : status;
	collected_end(&attempt->collected);
	return status;
}

void
attempt_count(const struct attempt *attempt)
{
	struct counters *counters = attempt->serve->config.counters;

	read_count(counters, &attempt->tally);
	for (uint32_t counter = COUNTED_FIRST; attempt->has_counted && counter < COUNTED_END; counter++)
		counter_add(counters, (enum counter)counter, attempt->counters->values[counter]);
	counter_add(counters, COUNTER_DELEGATED_RUN, op_is_delegated(attempt->request->op));
	counter_add(counters, COUNTER_CMD_FLUSH, attempt->flushes);
	counter_add(counters, COUNTER_SCRIPTS_RUN, attempt->scripts);
}
