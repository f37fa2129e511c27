/*
 * Counting with WATCH transactions. A client watches and reads a counter. Its EXEC writes the next value, unless
 *   another client wrote the key in between, and increments a second counter in the same slot. Both counters must
 *   therefore equal the number of executed transactions, whichever nodes die and whichever answers are lost. The SET
 *   also returns the old value, which must be the value that was read. Two clients share each pair of counters, so some
 *   transactions abort.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/workloads/history.h"
#include "tests/sim/stack.h"

enum { WATCHED, COUNTED, KEYS };

/* Line numbers of the answers to WATCH and GET (sent after UNWATCH), and to EXEC (sent after MULTI). */
enum { WATCH_LINE = 1, GET_LINE = 2, EXEC_LINE = 3 };

static uint32_t
group_of(const struct sim *sim, const struct rival *rival)
{
	return (uint32_t)(rival - stack_rivals(sim)->at) * GUARDED_GROUPS / RIVALS;
}

static void
key_of(uint32_t group, uint32_t key, char name[32])
{
	snprintf(name, 32, "{pair-%u}%s", group, key == WATCHED ? "watched" : "counted");
}

bool
guarded_ask(struct sim *sim, struct rival *rival)
{
	char text[256], watched[32], counted[32];
	int len;

	key_of(group_of(sim, rival), WATCHED, watched);
	key_of(group_of(sim, rival), COUNTED, counted);
	if (rival->watches)
		len = snprintf(text, sizeof text, "MULTI\r\nSET %s %" PRIu64 " GET\r\nINCR %s\r\nEXEC\r\n", watched,
		    rival->read + 1, counted);
	else
		len = snprintf(text, sizeof text, "UNWATCH\r\nWATCH %s\r\nGET %s\r\n", watched, watched);
	rival->in_len = 0;
	rival->guarded = true;
	CHECK(pipe_write(stack_pipe(sim, &rival->socket), (const uint8_t *)text, (uint32_t)len) == (uint32_t)len);
	return true;
}

/* Returns a line of the input received so far, or NULL if that line is incomplete. */
static const char *
line_at(const struct rival *rival, uint32_t number)
{
	const char *line = (const char *)rival->in;

	for (; number > 0; number--) {
		line = strstr(line, "\r\n");
		if (!line)
			return NULL;
		line += 2;
	}
	return strstr(line, "\r\n") ? line : NULL;
}

static void
read_watched(struct rival *rival)
{
	const char *watch = line_at(rival, WATCH_LINE), *get = line_at(rival, GET_LINE);
	const char *value = get && get[0] == '$' && get[1] != '-' ? line_at(rival, GET_LINE + 1) : get;

	if (!value)
		return;
	rival->busy = false;
	rival->watches = watch[0] == '+' && get[0] == '$';
	rival->read = value == get ? 0 : strtoull(value, NULL, 10);
}

static void
count_outcome(struct sim *sim, struct rival *rival, uint32_t key, const char *answer)
{
	struct guarded *guarded = &stack_rivals(sim)->guarded[group_of(sim, rival)];
	enum fate fate = answer[0] != '-' ? DONE : judge_fate(view_text(answer));

	if (fate == SENT)
		sim_fail(sim, "unexpected answer to a transaction: %s", (const char *)rival->in);
	guarded->done[key] += fate == DONE;
	guarded->unknown[key] += fate == UNKNOWN;
}

static void
read_exec(struct sim *sim, struct rival *rival)
{
	const char *exec = line_at(rival, EXEC_LINE), *old = line_at(rival, EXEC_LINE + 1);
	bool whole = exec && exec[0] == '*' && exec[1] != '-', value = whole && old && old[0] == '$' && old[1] != '-';
	const char *count = line_at(rival, EXEC_LINE + 2 + value);

	if (!exec || (whole && (!old || !count)))
		return;
	rival->busy = rival->watches = false;
	if (exec[0] == '*' && !whole) {
		stack_rivals(sim)->guarded[group_of(sim, rival)].refused++;
		return;
	}
	if (whole && old[0] == '$' && (value ? strtoull(line_at(rival, EXEC_LINE + 2), NULL, 10) : 0) != rival->read)
		sim_fail(sim, "a watched key was read as %" PRIu64 ", but SET GET in its transaction returned: %s",
		    rival->read, (const char *)rival->in);
	count_outcome(sim, rival, WATCHED, whole ? old : exec);
	count_outcome(sim, rival, COUNTED, whole ? count : exec);
}

void
guarded_read(struct sim *sim, struct rival *rival)
{
	rival->in[rival->in_len] = 0;
	if (rival->watches)
		read_exec(sim, rival);
	else
		read_watched(rival);
	rival->guarded = rival->busy;
}

void
guarded_node_ends(struct sim *sim, struct rival *rival)
{
	for (uint32_t key = 0; key < KEYS && rival->guarded && rival->watches; key++)
		stack_rivals(sim)->guarded[group_of(sim, rival)].unknown[key]++;
	rival->busy &= !rival->guarded;
	rival->guarded = rival->watches = false;
}

void
guarded_sum(struct sim *sim)
{
	for (uint32_t i = 0; i < GUARDED_GROUPS * KEYS; i++) {
		const struct guarded *guarded = &stack_rivals(sim)->guarded[i / KEYS];
		uint64_t done = guarded->done[i % KEYS], unknown = guarded->unknown[i % KEYS], number;
		char name[32];
		bool whole;

		key_of(i / KEYS, i % KEYS, name);
		number = stack_number(sim, name, &whole);
		if (sim->verbose)
			printf("%" PRIu64 " transactions were acknowledged, %" PRIu64 " may have happened, %" PRIu64
			       " were refused: %s is %" PRIu64 "%s\n",
			    done, unknown, guarded->refused, name, number, whole ? "" : " (its slot was emptied)");
		if (whole && (number < done || number > done + unknown))
			sim_fail(sim,
			    "%" PRIu64 " transactions were acknowledged and %" PRIu64
			    " more may have happened, but %s is %" PRIu64,
			    done, unknown, name, number);
	}
}
