/* attempt_setup.c - the memory of an attempt (attempt.h). */
#include "serve/redis/run/attempt.h"

#include <stdlib.h>

#include "script/script.h"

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
	if (attempt->writes && attempt->reply && attempt->messages && attempt->counters &&
	    attempt_reserve(attempt, ATTEMPT_MEMORY))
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
