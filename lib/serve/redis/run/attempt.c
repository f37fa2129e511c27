#include "serve/redis/run/attempt.h"

#include "base/prng.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/refusal.h"
#include "serve/batch.h"
#include "serve/floats.h"
#include "serve/level.h"
#include "serve/notify/track_keys.h"
#include "serve/redis/pages/read.h"
#include "serve/redis/run/commands.h"
#include "serve/redis/run/correction.h"
#include "serve/redis/run/hash_operation.h"
#include "serve/redis/run/hash_read.h"
#include "serve/redis/run/limits.h"
#include "serve/redis/run/run_handler.h"
#include "serve/redis/run/string_operation.h"
#include "serve/write.h"
#include "store/departures.h"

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

static inline bool
is_same_key(struct view a, struct view b)
{
	return a.len == b.len && (a.data == b.data || view_equal(a, b));
}

static bool
is_in_scope(const struct attempt *attempt, struct view key)
{
	return serve_has_one_writer(attempt->serve) || slot_of_key(key) == attempt->request->slot;
}

/* Returns false if the key is in another slot than the delegated request's. */
static bool
admit_key(const struct attempt *attempt, struct view key, uint64_t *digest)
{
	const struct request *delegated = attempt->request;

	if (is_same_key(key, attempt->known.key)) { /* a stored key is never empty */
		*digest = attempt->known.digest;
		return true;
	}
	if (is_same_key(key, delegated->key)) {
		*digest = delegated->digest;
		return true;
	}
	*digest = store_digest(attempt->serve->config.store, key);
	return is_in_scope(attempt, key);
}

void
attempt_look_ahead(struct attempt *attempt, const struct view *names, uint32_t count, struct look_ahead *ahead)
{
	const struct serve_config *config = &attempt->serve->config;
	struct writer room = writer_of(ahead->room, sizeof ahead->room);
	const struct item *items[LOOK_AHEAD_MAX];
	struct lookup lookups[LOOK_AHEAD_MAX];
	uint8_t places[LOOK_AHEAD_MAX];
	uint64_t expired;
	uint32_t n = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct view key = names[i];
		uint8_t *prefixed;

		ahead->keys[i] = (struct known_key){ 0 };
		if (count == 1 || !key.data || !resp_is_key(key))
			continue;
		if (key_needs_prefix(attempt->client.database, key)) {
			if (!(prefixed = writer_take(&room, DATABASE_PREFIX_LEN + key.len)))
				continue;
			key = key_in_database(prefixed, attempt->client.database, key);
		}
		if (is_same_key(key, attempt->request->key) || !is_in_scope(attempt, key)) /* the burst found that */
			continue;
		places[n] = (uint8_t)i;
		lookups[n++] = (struct lookup){ .key = key, .shard = config->worker };
	}
	digest_lookups(config->store, lookups, n);
	for (uint32_t i = 0; i < n; i++)
		ahead->keys[places[i]] = (struct known_key){ lookups[i].key, lookups[i].digest };
	if (n > 1)
		store_find(config->store, attempt->now, lookups, n, items, &expired);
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
	return attempt->serve->ring && !attempt->reads_to_write && (serve_read_level(attempt->serve) == LEVEL_ALL ||
	    (attempt->request->op == OP_QUERY && request_level(attempt->request) == LEVEL_ALL));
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
	else if (hash_operation_loads(request))
		hash_operation_load(attempt, request, response);
	else if (!string_operation_write(attempt, request, response))
		attempt_write(attempt, request, response);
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
	read_use(&attempt->tally, attempt->now, *item);
	if (!*item)
		replicate_miss(attempt, key, digest, &response);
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

/* --- a whole request -------------------------------------------------------------------------- */

enum op_status
attempt_end_reply(struct attempt *attempt, const struct writer *out)
{
	if (!out->failed)
		return OP_STATUS_OK;
	attempt->limit = STEP_LIMIT_REPLY;
	return OP_STATUS_OVER_LIMIT;
}

enum op_status
attempt_reply_error(struct attempt *attempt, const char *error, struct writer *out)
{
	if (resp_limit_of(error) != 0)
		attempt->met_limit = resp_limit_of(error);
	writer_text(out, error);
	writer_text(out, "\r\n");
	return attempt_end_reply(attempt, out);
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

void
attempt_take(struct attempt *attempt, const struct now *now, const struct request *request, bool may_read)
{
	attempt->now = now;
	attempt->request = request;
	attempt->delegation = delegation_of(request);
	attempt->commands->command = may_read ? resp_read_single(&attempt->commands->args, request) : NULL;
	attempt->is_single = attempt->commands->command != NULL;
}

static void
begin(struct attempt *attempt)
{
	attempt->client = (struct step_client){ attempt->delegation.user, key_database(attempt->request->key),
		.resp3 = attempt->delegation.resp3 };
	attempt->out = writer_of(attempt->reply, VALUE_LEN_MAX);
	attempt->out_start = attempt->reply;
	attempt->scripts = attempt->flushes = attempt->kept = attempt->last_mark = attempt->met_limit = 0;
	attempt->lacks_page = attempt->lacks_memory = attempt->has_counted = attempt->needs_handler = false;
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

enum op_status
attempt_run(struct attempt *attempt)
{
	const struct delegation *delegation = &attempt->delegation;
	const struct broker *broker = attempt->serve->pubsub.broker;
	enum op_status status;

	begin(attempt);
	if (attempt->is_long && !long_reply_begin_whole(attempt)) {
		attempt->limit = STEP_LIMIT_REPLY;
		return OP_STATUS_OVER_LIMIT;
	}
	if (attempt->is_single)
		return handler_run(attempt, attempt->commands->command, &attempt->commands->args, &attempt->out);
	accessed_clear(&attempt->accessed);
	script_calls_begin(&attempt->called, delegation->takes_calls);
	collected_begin(&attempt->collected, attempt->messages, delegation,
	    broker ? broker->inline_max : VALUE_LEN_MAX);
	status = delegation->watched.len > 0 ? check_watched(attempt) : OP_STATUS_OK;
	if (status == OP_STATUS_OK)
		status = commands_run(attempt);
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
