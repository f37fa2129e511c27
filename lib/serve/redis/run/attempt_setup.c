/* attempt_setup.c - the memory of an attempt (attempt.h). */
#include "serve/redis/run/attempt.h"

#include <stdlib.h>

#include "script/script.h"

enum { BLOCKS_BYTES = 4 * BLOCK_MAX }; /* a pass's replies and keys, and the value that RENAME moves */

struct attempt *
attempt_create(struct serve *serve)
{
	struct attempt *attempt = calloc(1, sizeof *attempt);

	if (!attempt)
		return NULL;
	attempt->serve = serve;
	attempt->writes = write_set_create();
	attempt->out.at = attempt->out_start = attempt->reply = malloc(VALUE_LEN_MAX);
	attempt->messages = malloc(VALUE_LEN_MAX);
	attempt->counters = aligned_alloc(_Alignof(struct counters), sizeof(struct counters));
	attempt->memory = (struct step_memory){ .workspace = ATTEMPT_MEMORY, .heap = ATTEMPT_MEMORY,
		.reply = KEPT_LEN_MAX };
	resp_nested_init(&attempt->nested, &serve->facts.facts, &attempt->blocks);
	resp_nested_init(&attempt->calls, &serve->facts.facts, &attempt->blocks);
	attempt->nested.facts.met_limit = attempt->calls.facts.met_limit = &attempt->met_limit;
	attempt->nested.calls = attempt->calls.calls = &attempt->called;
	if (attempt->writes && attempt->reply && attempt->messages && attempt->counters &&
	    attempt_reserve(attempt, ATTEMPT_MEMORY) && blocks_init(&attempt->blocks, BLOCKS_BYTES))
		return attempt;
	attempt_destroy(attempt);
	return NULL;
}

void
attempt_destroy(struct attempt *attempt)
{
	if (!attempt)
		return;
	attempt_release(attempt);
	blocks_deinit(&attempt->blocks);
	write_set_destroy(attempt->writes);
	free(attempt->counters);
	free(attempt->messages);
	free(attempt->reply);
	free(attempt);
}

bool
attempt_reserve(struct attempt *attempt, uint64_t bytes)
{
	uint8_t *room;

	if (bytes <= attempt->reserved)
		return true;
	room = malloc(2 * bytes);
	if (!room)
		return false;
	free(attempt->workspace);
	attempt->workspace = room;
	attempt->reserved = bytes;
	return true;
}

void
attempt_release(struct attempt *attempt)
{
	script_destroy(attempt->vm);
	free(attempt->workspace);
	attempt->vm = NULL;
	attempt->workspace = NULL;
	attempt->reserved = 0;
}

static void
resize_blocks(struct attempt *attempt, uint64_t bytes)
{
	CHECK(attempt->blocks.used == 0);
	blocks_deinit(&attempt->blocks);
	CHECK(blocks_init(&attempt->blocks, bytes) || blocks_init(&attempt->blocks, BLOCKS_BYTES));
}

/* Only KEYS gathers so much before it replies. */
bool
attempt_widen_blocks(struct attempt *attempt)
{
	if (attempt->blocks.region_size > BLOCKS_BYTES || attempt->blocks.peak < BLOCKS_BYTES - BLOCK_MAX)
		return false;
	resize_blocks(attempt, BLOCKS_BYTES + LONG_REPLY_LEN_MAX);
	return attempt->blocks.region_size > BLOCKS_BYTES;
}

void
attempt_narrow_blocks(struct attempt *attempt)
{
	if (attempt->blocks.region_size > BLOCKS_BYTES)
		resize_blocks(attempt, BLOCKS_BYTES);
}
