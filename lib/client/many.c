/* Calls with many operations: batches, which keep their results, and the multi-get, which has the caller's buffer. */
#include <stdlib.h>
#include <string.h>

#include "client/handle.h"

enum { CHUNK_SIZE_MIN = 16 << 10, CHUNK_SIZE_MAX = 1 << 20 };

/* Values and sentences of results. */
struct chunk {
	struct chunk *next;
	size_t used, size;
	void *large; /* the buffer of a large value, which is freed with it */
	uint8_t bytes[];
};

/* Where an operation of the packed form has its key and its value. */
struct place {
	size_t key_at, value_at;
};

/* One allocation, in which the three arrays follow this struct. */
struct batch_state {
	struct group group; /* first, so that its functions find the batch */
	struct slipring_batch *batch;
	struct batch_state *next; /* in the handle's list of finished batches */
	bool is_listed;           /* it joins that list when it finishes */
	struct chunk *chunks;
	struct slipring_result *results;
	struct place *places;
};

static bool
is_failure(enum slipring_status status)
{
	return status != SLIPRING_OK && status != SLIPRING_NOT_FOUND;
}

/* Goes round until the group has ended. A completion may fork, and then the child's operations never end. */
static void
wait_for_group(struct slipring *handle, const struct group *group)
{
	while (group->left > 0 && handle_is_ours(handle))
		handle_round(handle, UINT64_MAX);
}

/* --- batches ---------------------------------------------------------------------------------- */

static void
describe_operation(const struct group *group, size_t index, struct slipring_request *request)
{
	const struct batch_state *state = (const struct batch_state *)group;
	const struct slipring_batch *batch = state->batch;

	*request = batch->requests[batch->key_lens ? 0 : index];
	if (!batch->key_lens)
		return;
	request->key = (const uint8_t *)batch->keys + state->places[index].key_at;
	request->key_len = batch->key_lens[index];
	if (batch->value_lens && batch->value_lens[index] > 0) {
		request->value = (const uint8_t *)batch->values + state->places[index].value_at;
		request->value_len = batch->value_lens[index];
	}
}

/* Returns room that lives as long as the results, or NULL if memory is short. */
static uint8_t *
take_room(struct batch_state *state, size_t len)
{
	struct chunk *chunk = state->chunks;

	if (!chunk || chunk->size - chunk->used < len) {
		/* The last result needs no room for others. */
		size_t size = state->group.left == 0 ? 0 : !chunk || chunk->large ? CHUNK_SIZE_MIN : 2 * chunk->size;

		size = size > CHUNK_SIZE_MAX ? CHUNK_SIZE_MAX : size;
		size = size < len ? len : size;
		chunk = malloc(sizeof *chunk + size);
		if (!chunk)
			return NULL;
		*chunk = (struct chunk){ .next = state->chunks, .size = size };
		state->chunks = chunk;
	}
	chunk->used += len;
	return chunk->bytes + chunk->used - len;
}

static const void *
keep_bytes(struct batch_state *state, const void *bytes, size_t len)
{
	uint8_t *room = take_room(state, len);

	return room ? memcpy(room, bytes, len) : NULL;
}

/* A large value is in a buffer of its own already. */
static const void *
keep_value(struct batch_state *state, const struct slipring_result *result)
{
	struct chunk *chunk = result->value_len > CHUNK_SIZE_MIN ? malloc(sizeof *chunk) : NULL;
	struct chunk **place = state->chunks ? &state->chunks->next : &state->chunks; /* the first may have room left */

	if (!chunk || !large_give_buffer(state->group.handle, result->value)) {
		free(chunk);
		return keep_bytes(state, result->value, result->value_len);
	}
	*chunk = (struct chunk){ .next = *place, .large = (void *)result->value };
	*place = chunk;
	return chunk->large;
}

static void
set_sentence(struct batch_state *state, struct slipring_result *result)
{
	const char *sentence = state->group.handle->error;

	result->value = result->status == SLIPRING_CANCELLED ? NULL : keep_bytes(state, sentence, strlen(sentence) + 1);
	if (!result->value)
		result->value = slipring_status_text(result->status);
	result->value_len = strlen(result->value);
}

static void
finish_batch(struct batch_state *state)
{
	struct slipring *handle = state->group.handle;

	state->batch->results = state->results;
	if (!state->is_listed)
		return;
	if (handle->finished)
		handle->finished_last->next = state;
	else
		handle->finished = state;
	handle->finished_last = state;
}

static void
keep_result(struct group *group, size_t index, const struct slipring_result *result)
{
	struct batch_state *state = (struct batch_state *)group;
	struct slipring_result *kept = &state->results[index];

	*kept = *result;
	kept->value = result->value_len > 0 ? keep_value(state, result) : NULL;
	if (result->value_len > 0 && !kept->value)
		kept->status = handle_fail(group->handle, SLIPRING_NO_MEMORY, "no memory for the value");
	if (is_failure(kept->status)) {
		set_sentence(state, kept);
		state->batch->failures++;
	}
	state->batch->values_len += kept->value_len;
	if (group->left == 0)
		finish_batch(state);
}

/* Finds the places of the packed form, and checks its operations. */
static enum slipring_status
unpack(struct slipring *handle, struct batch_state *state)
{
	const struct slipring_batch *batch = state->batch;
	struct place place = { 0 };

	for (size_t i = 0; i < batch->count; i++) {
		const uint32_t key_len = batch->key_lens[i], value_len = batch->value_lens ? batch->value_lens[i] : 0;
		enum slipring_status status = SLIPRING_OK;
		struct slipring_request described;
		struct request request;

		state->places[i] = place;
		place.key_at += key_len;
		place.value_at += value_len;
		/* The operations differ only in their lengths, and these lengths are valid for all. */
		if (i == 0 || key_len == 0 || key_len > SLIPRING_KEY_MAX || value_len > SLIPRING_APPEND_MAX) {
			describe_operation(&state->group, i, &described);
			status = request_check(handle, &handle->guarantees, &described, &request);
		}
		if (status != SLIPRING_OK)
			return status;
	}
	return SLIPRING_OK;
}

static enum slipring_status
start_batch(struct slipring *handle, struct slipring_batch *batch, bool is_listed)
{
	const size_t each = sizeof(struct slipring_result) + sizeof(struct place) + sizeof(struct waiter);
	enum slipring_status status = slipring_ready(handle);
	struct batch_state *state;

	batch->results = batch->state = NULL;
	batch->failures = batch->values_len = 0;
	if (status != SLIPRING_OK)
		return status;
	if (batch->count > 0 && (!batch->requests || (batch->key_lens && !batch->keys) ||
	    (batch->value_lens && !batch->values)))
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "the batch's requests, keys or values are NULL");
	state = batch->count < SIZE_MAX / 2 / each ? malloc(sizeof *state + batch->count * each) : NULL;
	if (!state)
		return handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for %zu operations", batch->count);
	*state = (struct batch_state){ .batch = batch, .is_listed = is_listed, .results = (void *)(state + 1),
		.group = { .describe = describe_operation, .complete = keep_result, .left = batch->count } };
	state->places = (void *)(state->results + batch->count);
	state->group.waiters = (void *)(state->places + batch->count);
	status = batch->key_lens ? unpack(handle, state) : SLIPRING_OK;
	if (status != SLIPRING_OK) {
		free(state);
		return status;
	}
	batch->state = state;
	if (!handle->inside)
		pause_check(handle);
	waitlist_add(handle, &state->group);
	if (batch->count == 0)
		finish_batch(state);
	return SLIPRING_OK;
}

enum slipring_status
slipring_batch_submit(struct slipring *handle, struct slipring_batch *batch)
{
	return start_batch(handle, batch, true);
}

enum slipring_status
slipring_batch_run(struct slipring *handle, struct slipring_batch *batch)
{
	enum slipring_status status;

	handle_enter(handle);
	status = start_batch(handle, batch, false);
	if (status != SLIPRING_OK)
		return status;
	wait_for_group(handle, batch->state);
	return slipring_ready(handle);
}

void
slipring_batch_cancel(struct slipring *handle, struct slipring_batch *batch)
{
	struct batch_state *state = batch->state;

	if (!state || state->group.left == 0)
		return;
	state->group.is_cancelled = handle->waitlist.has_cancelled = true;
	handle->due_ns = 0;
}

struct slipring_batch *
slipring_batch_next(struct slipring *handle)
{
	struct batch_state *state = handle_is_ours(handle) ? handle->finished : NULL;

	if (!state)
		return NULL;
	handle->finished = state->next;
	return state->batch;
}

const void *
slipring_batch_join(struct slipring_batch *batch)
{
	uint8_t *joined = batch->results ? take_room(batch->state, batch->values_len) : NULL, *at = joined;

	for (size_t i = 0; joined && i < batch->count; i++)
		if (batch->results[i].value_len > 0)
			at = mempcpy(at, batch->results[i].value, batch->results[i].value_len);
	return joined;
}

void
slipring_batch_free(struct slipring_batch *batch)
{
	struct batch_state *state = batch->state;

	while (state && state->chunks) {
		struct chunk *chunk = state->chunks;

		state->chunks = chunk->next;
		free(chunk->large);
		free(chunk);
	}
	free(state);
	batch->results = batch->state = NULL;
}

/* --- the multi-get ---------------------------------------------------------------------------- */

struct mget {
	struct group group; /* first, so that its functions find the multi-get */
	struct slipring_item *items;
	uint8_t *buffer;
	size_t used, size;
	enum slipring_status first_failure;
};

static void
describe_get(const struct group *group, size_t index, struct slipring_request *request)
{
	const struct slipring_item *item = &((const struct mget *)group)->items[index];

	*request = (struct slipring_request){ .op = SLIPRING_OP_GET, .key = item->key, .key_len = item->key_len };
}

static void
fill_item(struct group *group, size_t index, const struct slipring_result *result)
{
	struct mget *mget = (struct mget *)group;
	struct slipring_result *to = &mget->items[index].result;

	*to = *result;
	to->value = NULL;
	if (result->status == SLIPRING_OK && result->value_len > mget->size - mget->used) {
		to->status = SLIPRING_TOO_LARGE;
		to->total_len = result->value_len;
		to->value_len = 0;
	} else if (result->status == SLIPRING_OK) {
		to->value = mget->buffer + mget->used;
		if (result->value_len)
			memcpy(mget->buffer + mget->used, result->value, result->value_len);
		mget->used += result->value_len;
	}
	if (is_failure(to->status) && mget->first_failure == SLIPRING_OK)
		mget->first_failure = to->status;
}

enum slipring_status
slipring_mget(struct slipring *handle, struct slipring_item *items, size_t count, void *buffer, size_t buffer_size)
{
	struct mget mget = { .group = { .describe = describe_get, .complete = fill_item, .left = count },
		.items = items, .buffer = buffer, .size = buffer_size };
	enum slipring_status status = slipring_ready(handle);

	if (count == 0)
		return SLIPRING_OK;
	if (status == SLIPRING_OK) {
		handle_enter(handle);
		mget.group.waiters = calloc(count, sizeof *mget.group.waiters);
		if (!mget.group.waiters)
			status = handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for %zu keys", count);
	}
	if (status != SLIPRING_OK) {
		for (size_t i = 0; i < count; i++)
			items[i].result = (struct slipring_result){ .status = status };
		return status;
	}
	pause_check(handle);
	waitlist_add(handle, &mget.group);
	wait_for_group(handle, &mget.group);
	if (!handle_is_ours(handle))
		return SLIPRING_BAD_ARGUMENT; /* the waiters stay, because closing the handle walks them */
	free(mget.group.waiters);
	return mget.first_failure;
}
