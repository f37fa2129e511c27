#include "slipringd/api/cache.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "proto/ask.h"
#include "proto/flat.h"
#include "proto/level.h"
#include "proto/native/rule.h"
#include "ring/slot.h"
#include "seal/seal.h"
#include "slipringd/api/cache_ask.h"

enum {
	STEP_MS = 100,  /* between looks at the clock while answers are awaited */
	IDLE_MS = 1000, /* mail wakes the thread anyway */
	MAILS_AT_ONCE = 32, /* taken at once */
};

/*
 * Steps of an operation; the frames of one are home before the next begins.
 *   SET of what does not fit a frame: the upload's begin; its chunks; commit, or abort.
 *   All others: one frame, or one ask.
 */
enum step { STEP_NEW, STEP_FIRST, STEP_BYTES, STEP_LAST, STEP_OVER };

/* What a mail was sent with. */
struct flight {
	struct cache_op *op; /* NULL: nobody waits for it any more */
	struct cache_job *job;
	uint64_t sent_ns;
};

struct cache {
	/* set once */
	const struct node *node;
	struct local *local;
	pthread_t thread;
	/* this thread's */
	uint64_t client, sequence;
	struct cache_job *jobs; /* under way, the oldest first */
	struct flight flights[LOCAL_MAILS];
	uint32_t out;           /* mails that are not home */
	/* under the lock */
	pthread_mutex_t lock;
	struct cache_job *first, **last; /* submitted */
	uint32_t count;                  /* of both lists */
	bool stop;
};

_Static_assert(LOCAL_MAILS >= CACHE_JOBS_MAX + CACHE_WINDOW, "a job gets a window when it is alone");

/* --- what an operation asks next --------------------------------------------------------- */

/* Whether it travels as an ask (cache_ask.h), with its whole value, and not in native frames. */
/* Whether the native protocol can name it. */
static bool
is_short_key(struct view key)
{
	return key.len > 0 && key.len <= KEY_LEN_MAX;
}

static bool
needs_ask(const struct cache_op *op)
{
	return op->op == OP_GET || op->op == OP_KEYS || op->op == OP_COMMAND || op_is_for_member(op->op) ||
	    op->in_parts || (op_has_key(op->op) && !is_short_key(op->key)) || op->database != 0 ||
	    (op->op == OP_SET && value_is_dated_hash(op->client_flags, op->value));
}

static bool
is_upload(const struct cache_op *op)
{
	const struct request request = { .op = OP_SET, .key = op->key, .value = op->value, .flags = op->flags };

	return op->op == OP_SET && !needs_ask(op) &&
	    NATIVE_HEADER_LEN + native_request_size(&request) > UDP_PAYLOAD_MAX;
}

static uint32_t
bytes_left(const struct cache_op *op)
{
	return op->value.len - op->way.at;
}

static bool
wants_more(const struct cache_op *op)
{
	if (op->way.step == STEP_BYTES)
		return op->status == OP_STATUS_OK && bytes_left(op) > 0;
	return op->way.step != STEP_OVER && !op->way.asked;
}

static struct request
bytes_request(const struct cache_op *op)
{
	const uint32_t len = bytes_left(op) < NATIVE_CHUNK_MAX ? bytes_left(op) : NATIVE_CHUNK_MAX;

	return (struct request){ .op = OP_UPLOAD_CHUNK, .slot = op->slot, .handle = op->way.handle,
		.offset = op->way.at, .length = len, .value = view_of(op->value.data + op->way.at, len) };
}

static struct request
next_request(const struct cache_op *op)
{
	bool good = op->status == OP_STATUS_OK;
	struct request request = { .op = (uint8_t)op->op, .key = op->key, .slot = op->slot, .value = op->value,
		.flags = op->flags, .version = op->version, .client_flags = op->client_flags, .expiry_ms = op->ttl_ms,
		.handle = op->cursor, .length = op->limit, .database = op->database };

	if (op->way.step == STEP_BYTES)
		return bytes_request(op);
	if (op->way.step == STEP_LAST)
		return (struct request){ .op = good ? OP_UPLOAD_COMMIT : OP_UPLOAD_ABORT, .slot = op->slot,
			.handle = op->way.handle, .flags = good ? op->flags : 0, .version = op->version };
	if (op->in_parts) {
		request.client_flags = FLAT_IN_PARTS;
		request.offset = op->parts_left;
	}
	if (is_upload(op)) {
		request.op = OP_UPLOAD_BEGIN;
		request.length = op->value.len;
	}
	return request;
}

/* --- what it is answered ------------------------------------------------------------------ */

static void
end(struct cache_job *job, struct cache_op *op)
{
	if (op->status == OP_STATUS_UPLOAD_UNKNOWN) /* the caller knows no uploads: the key's leader changed */
		op->status = OP_STATUS_STALE_EPOCH;
	op->way.step = STEP_OVER;
	job->left--;
}

/* Copies a value; *op's status says when there is no room. */
static void
keep_value(struct cache_job *job, struct cache_op *op, struct view value)
{
	op->total_len = value.len;
	if (op->total_len > job->room) {
		op->status = OP_STATUS_TOO_LARGE;
		return;
	}
	op->data = malloc((size_t)op->total_len + 1);
	if (!op->data) {
		op->status = OP_STATUS_OUT_OF_MEMORY;
		return;
	}
	job->room -= op->total_len;
	if (value.len > 0)
		memcpy(op->data, value.data, value.len);
}

static void
take_first(struct cache_job *job, struct cache_op *op, const struct native_result *result)
{
	enum native_answer answer = op_is_native(op->op) ? native_rule((uint8_t)op->op)->answer :
	    op_is_for_member(op->op) ? NATIVE_ANSWER_KEYS : NATIVE_ANSWER_ITEM;

	op->way.handle = result->number;
	switch (answer) {
	case NATIVE_ANSWER_NONE:
	case NATIVE_ANSWER_PROBE:
		if (op->op == OP_SET && !is_upload(op))
			op->version = result->version;
		break;
	case NATIVE_ANSWER_ITEM:
	case NATIVE_ANSWER_META:
		op->version = result->version;
		op->client_flags = result->client_flags;
		op->total_len = result->total_len;
		op->ttl_ms = result->ttl_ms;
		if (answer == NATIVE_ANSWER_ITEM)
			keep_value(job, op, result->value);
		break;
	case NATIVE_ANSWER_KEYS:
	case NATIVE_ANSWER_COUNT:
		op->cursor = result->number;
		op->items = result->total_len;
		op->shards = result->client_flags;
		op->total_len = result->value.len;
		if (answer == NATIVE_ANSWER_KEYS)
			keep_value(job, op, result->value);
		break;
	case NATIVE_ANSWER_NUMBER:
	case NATIVE_ANSWER_TEXT:
		CHECK(!"an operation of which nobody takes the answer");
	}
}

static void
take(const struct flight *flight, const struct native_result *result)
{
	struct cache_op *op = flight->op;

	if (op->status != OP_STATUS_OK) /* the first failure is what it comes to */
		return;
	op->status = result->status;
	if (level_has_refused(result->status))
		snprintf(op->missing, sizeof op->missing, "%.*s", (int)result->value.len, (const char *)result->value.data);
	if (op->status != OP_STATUS_OK)
		return;
	if (op->way.step == STEP_FIRST)
		take_first(flight->job, op, result);
	else if (op->way.step == STEP_LAST)
		op->version = result->version;
}

/* All frames of a step are home. */
static void
next_step(struct cache_job *job, struct cache_op *op)
{
	op->way.asked = false;
	if (op->status == OP_STATUS_UPLOAD_UNKNOWN && op->way.tries < CACHE_RESTARTS) {
		op->status = OP_STATUS_OK;
		op->way.at = 0;
		op->way.tries++;
		op->way.step = STEP_FIRST;
	} else if (op->way.step == STEP_FIRST && op->status == OP_STATUS_OK && is_upload(op)) {
		op->way.step = STEP_BYTES;
	} else if (op->way.step == STEP_BYTES) {
		op->way.step = STEP_LAST;
	} else {
		end(job, op);
	}
}

/* --- mails out and home --------------------------------------------------------------------- */

static void
compose(struct cache *cache, const struct request *request, struct mail *mail)
{
	/* Operations overtake each other, so none says that those before it are settled. */
	const struct native_header header = { .version = NATIVE_VERSION, .op_count = 1, .client = cache->client,
		.sequence = ++cache->sequence, .window = LOCAL_MAILS * CACHE_JOBS_MAX };
	struct writer out = writer_of(mail->payload, sizeof mail->payload);

	native_header_compose(&header, writer_take(&out, NATIVE_HEADER_LEN));
	native_request_compose(&out, request);
	CHECK(!out.failed);
	mail->payload_len = (uint16_t)(out.at - mail->payload);
}

static uint32_t
worker_of(const struct node_config *config, const struct request *request)
{
	if (config->store.one_writer && !request_names_worker(request))
		return 0;
	return slot_worker(request->slot, config->io.worker_count);
}

static void
depart(struct cache *cache, struct cache_job *job, struct cache_op *op, const struct now *now)
{
	const struct request request = next_request(op);
	struct mail *mail = local_take(cache->local);

	mail->target = op->target;
	mail->local = op->here;
	if (!needs_ask(op)) {
		compose(cache, &request, mail);
	} else if (!cache_ask_compose(mail, &request, now)) {
		local_give(cache->local, mail);
		op->status = OP_STATUS_OUT_OF_MEMORY;
		end(job, op);
		return;
	}
	cache->flights[local_index(cache->local, mail)] = (struct flight){ op, job, now->mono_ns };
	cache->out++;
	job->out++;
	op->way.out++;
	op->way.asked = true;
	if (op->way.step == STEP_BYTES)
		op->way.at += request.length;
	node_mail(cache->node, worker_of(node_config(cache->node), &request), mail);
}

/* The one result of the one frame that came home in the mail. */
static bool
read_reply(const struct mail *mail, struct native_result *result, uint32_t *epoch)
{
	struct reader all = reader_of(mail->reply, mail->reply_len);
	uint32_t len = reader_le16(&all);
	struct view frame = reader_view(&all, len);
	struct native_header header;
	struct reader in;

	if (all.failed || !native_header_parse(frame, &header) || header.op_count != 1)
		return false;
	*epoch = header.epoch;
	in = reader_of(frame.data + NATIVE_HEADER_LEN, frame.len - NATIVE_HEADER_LEN);
	if (!native_result_parse(&in, result))
		return false;
	result->status = native_result_status(result);
	return true;
}

static void
land(struct flight *flight)
{
	flight->job->out--;
	flight->op->way.out--;
	flight->op = NULL;
}

/* A mail is home: with an answer, unexecuted, or of an operation that was given up long ago. */
static void
arrive(struct cache *cache, struct mail *mail)
{
	struct flight *flight = &cache->flights[local_index(cache->local, mail)];
	struct cache_job *job = flight->job;
	struct cache_op *op = flight->op;
	struct native_result result = { .status = OP_STATUS_BUSY_REPLY_SPACE }; /* the worker had no packet left */
	struct now now;

	if (mail->ask) {
		io_now(&now);
		result = cache_ask_result(mail, &now);
	}
	cache->out--;
	if (op) {
		CHECK(mail->ask || mail->reply_len == 0 || read_reply(mail, &result, &op->epoch));
		if (mail->ask && op->op == OP_KEYS)
			op->epoch = (uint32_t)result.version;
		if (op->in_parts) {
			op->cursor = result.number;
			op->parts_left = mail->ask->responses->offset;
		}
		take(flight, &result);
		land(flight);
		if (op->way.out == 0 && !wants_more(op))
			next_step(job, op);
	}
	if (mail->ask)
		cache_ask_release(mail);
	local_give(cache->local, mail);
}

static ON_WORKER uint32_t
drain(struct cache *cache)
{
	void *mails[MAILS_AT_ONCE];
	uint32_t n = mailbox_receive(local_mailbox(cache->local), mails, MAILS_AT_ONCE);

	for (uint32_t i = 0; i < n; i++)
		if (mails[i] != cache) /* else a job was submitted, that is all */
			arrive(cache, mails[i]);
	return n;
}

/* --- jobs ----------------------------------------------------------------------------------- */

/* Its frames will come home to nobody. The job asks nothing more: the rest would meet the same silence. */
static void
give_up(struct cache *cache, struct cache_job *job, struct cache_op *op)
{
	for (uint32_t i = 0; i < LOCAL_MAILS && op->way.out > 0; i++)
		if (cache->flights[i].op == op)
			land(&cache->flights[i]);
	if (op->status == OP_STATUS_OK)
		op->status = CACHE_TIMEOUT;
	job->until_ns = 0;
	end(job, op);
}

static uint64_t
timeout_ns(const struct cache_op *op)
{
	bool is_slow = (op->op == OP_FLUSH && op->target == 0) || (op->flags & REQUEST_DURABLE);

	return (op->op == OP_COMMAND ? CACHE_COMMAND_MS : is_slow ? CACHE_FLUSH_MS : CACHE_PATIENCE_MS) * NS_PER_MS;
}

static void
give_up_silent(struct cache *cache, uint64_t now_ns)
{
	for (uint32_t i = 0; i < LOCAL_MAILS && cache->out > 0; i++)
		if (cache->flights[i].op && now_ns - cache->flights[i].sent_ns >= timeout_ns(cache->flights[i].op))
			give_up(cache, cache->flights[i].job, cache->flights[i].op);
}

/* False: it is refused as it is. */
static bool
begin(struct cache_job *job, struct cache_op *op)
{
	op->status = OP_STATUS_OK;
	op->way.step = STEP_FIRST;
	if (!op_has_key(op->op))
		return true;
	if (!key_name_is_valid(op->key) || (!op->long_key && !is_short_key(op->key)))
		op->status = OP_STATUS_BAD_KEY;
	else if (op->value.len > VALUE_LEN_MAX)
		op->status = OP_STATUS_TOO_LARGE;
	else
		op->slot = slot_of_key(op->key);
	if (op->status != OP_STATUS_OK)
		end(job, op);
	return op->status == OP_STATUS_OK;
}

/* Writes of one key are done in their order. */
static bool
follows_another(const struct cache_job *job, uint32_t index)
{
	const struct cache_op *op = &job->ops[index];

	for (uint32_t i = 0; op->way.step == STEP_NEW && op_is_write(op->op) && i < index; i++)
		if (job->ops[i].way.step != STEP_OVER && view_equal(job->ops[i].key, op->key))
			return true;
	return false;
}

/* A job's first mail is there for it whatever the others have out. */
static bool
may_send(const struct cache *cache, const struct cache_job *job)
{
	return job->out < CACHE_WINDOW && LOCAL_MAILS - cache->out > (job->out > 0 ? CACHE_JOBS_MAX : 0);
}

/* Sends what may be sent; after the job's time nothing more. */
static void
go_on(struct cache *cache, struct cache_job *job, const struct now *now)
{
	for (uint32_t i = 0; i < job->count; i++) {
		struct cache_op *op = &job->ops[i];

		while (wants_more(op) && !follows_another(job, i)) {
			if (now->mono_ns >= job->until_ns)
				give_up(cache, job, op);
			else if (!may_send(cache, job))
				return;
			else if (op->way.step != STEP_NEW || begin(job, op))
				depart(cache, job, op, now);
		}
	}
}

/* Jobs that were submitted are under way from now on. */
static bool
take_submitted(struct cache *cache, uint64_t now_ns)
{
	struct cache_job **last = &cache->jobs, *job;
	bool stop;

	while (*last)
		last = &(*last)->next;
	pthread_mutex_lock(&cache->lock);
	*last = job = cache->first;
	cache->first = NULL;
	cache->last = &cache->first;
	stop = cache->stop;
	pthread_mutex_unlock(&cache->lock);
	for (; job; job = job->next) {
		job->left = job->count;
		job->out = 0;
		job->room = CACHE_JOB_BYTES;
		job->until_ns = now_ns + CACHE_JOB_MS * NS_PER_MS;
	}
	for (job = cache->jobs; stop && job; job = job->next)
		job->until_ns = 0;
	return stop;
}

static void
finish(struct cache *cache, struct cache_job **job)
{
	struct cache_job *done = *job;

	*job = done->next;
	pthread_mutex_lock(&cache->lock);
	cache->count--;
	pthread_mutex_unlock(&cache->lock);
	done->done(done); /* it may be submitted anew */
}

static void *
serve(void *argument)
{
	struct cache *cache = argument;
	struct now now;
	uint32_t mails;
	bool stop;

	role_worker_begin(); /* of its own mailbox only */
	for (;;) {
		mails = drain(cache);
		io_now(&now);
		stop = take_submitted(cache, now.mono_ns);
		give_up_silent(cache, now.mono_ns);
		for (struct cache_job **job = &cache->jobs; *job;) {
			go_on(cache, *job, &now);
			if ((*job)->left == 0)
				finish(cache, job);
			else
				job = &(*job)->next;
		}
		if (stop && !cache->jobs)
			return NULL;
		if (mails == 0)
			io_wait(NULL, local_mailbox(cache->local), cache->jobs ? STEP_MS : IDLE_MS);
	}
}

bool
cache_submit(struct cache *cache, struct cache_job *job)
{
	bool taken;

	pthread_mutex_lock(&cache->lock);
	taken = !cache->stop && cache->count < CACHE_JOBS_MAX;
	if (taken) {
		job->next = NULL;
		*cache->last = job;
		cache->last = &job->next;
		cache->count++;
	}
	pthread_mutex_unlock(&cache->lock);
	if (taken) /* a full mailbox wakes the thread as well */
		(void)mailbox_send(local_mailbox(cache->local), cache);
	return taken;
}

struct cache *
cache_start(const struct node *node, struct error *error)
{
	struct cache *cache = calloc(1, sizeof *cache);

	if (!cache) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the control plane");
		return NULL;
	}
	cache->node = node;
	cache->local = node_local(node);
	cache->last = &cache->first;
	pthread_mutex_init(&cache->lock, NULL);
	cache->client = seal_number();
	if (pthread_create(&cache->thread, NULL, serve, cache) == 0) {
		pthread_setname_np(cache->thread, "control-cache");
		return cache;
	}
	error_set(error, STATUS_UNAVAILABLE, "the control plane's cache thread did not start");
	free(cache);
	return NULL;
}

void
cache_stop(struct cache *cache)
{
	pthread_mutex_lock(&cache->lock);
	cache->stop = true;
	pthread_mutex_unlock(&cache->lock);
	(void)mailbox_send(local_mailbox(cache->local), cache);
	pthread_join(cache->thread, NULL);
}

void
cache_free(struct cache *cache)
{
	if (!cache)
		return;
	pthread_mutex_destroy(&cache->lock);
	free(cache);
}
