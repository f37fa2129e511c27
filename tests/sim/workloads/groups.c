#include "tests/sim/workloads/groups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/workloads/caller.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum { WRITE_GAP_STEPS = 15, COPIES_PER_SEC_MAX = 30, STEP_MS = 10, PATIENCE_STEPS = 3000 };

/* Its arguments are the number of keys and the length of their padding. The first and the last key always exist. */
#define SCRIPT \
	"local p, n, pad = KEYS[1], tonumber(ARGV[1]), string.rep('x', ARGV[2]) " \
	"local old = tonumber(redis.call('get', p) or 0) " \
	"local function value(g, i) return g > 0 and (i == 1 or i == n or (g + i) % 5 > 0) and g .. pad end " \
	"for i = 1, n do " \
	"  if redis.call('get', p .. i) ~= value(old, i) then return 'TORN at key ' .. i .. ' of ' .. old end " \
	"  local new = value(old + 1, i) " \
	"  if new then redis.call('set', p .. i, new) else redis.call('del', p .. i) end end " \
	"if #redis.call('smembers', p .. 'copy') ~= 20 * old then return 'TORN in the set of ' .. old end " \
	"for i = 1, 20 do redis.call('sadd', p .. 'set', old .. '.' .. i) end " \
	"redis.call('sunionstore', p .. 'copy', p .. 'set') " \
	"return redis.call('incr', p)"

struct group {
	struct caller writer, reader;
	uint32_t keys, padding;
	long acknowledged; /* the latest generation that a write has returned */
	long read;         /* the same for reads */
	long at_read;      /* the later of the two when the reader's request was sent */
	long possible;     /* scripts that were not refused */
	uint32_t done;
};

static struct {
	struct prng prng;
	struct group groups[GROUPS];
} state;

void
groups_open(const struct sim *sim)
{
	static const struct { uint32_t keys, padding; } shapes[GROUPS] = {
		{ 3300, 20 },  /* more writes than a shard usually stages */
		{ 300, 2000 }, /* several messages and blocks of the log */
		{ 100, 0 },
	};

	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0x96005;
	for (uint32_t i = 0; i < GROUPS; i++) {
		state.groups[i].keys = shapes[i].keys + draw(shapes[i].keys / 4);
		state.groups[i].padding = shapes[i].padding;
	}
	if (draw(10) == 0) /* more messages than a stream's window */
		state.groups[1].padding = 40000;
}

uint64_t
groups_packets_per_s(void)
{
	return COPIES_PER_SEC_MAX * (uint64_t)state.groups[1].keys * state.groups[1].padding / UDP_PAYLOAD_MAX;
}

uint16_t
groups_slot(uint32_t group)
{
	const char tag = (char)('0' + group);

	return slot_of_key(view_of(&tag, 1));
}

/* --- requests --------------------------------------------------------------------------------- */

bool
groups_write(struct sim *sim, uint32_t number)
{
	struct group *group = &state.groups[number];

	if (!caller_is_ready(sim, &state.prng, &group->writer))
		return false;
	group->possible++;
	caller_say(&group->writer, "EVAL \"%s\" 1 {%u} %u %u\n", SCRIPT, number, group->keys, group->padding);
	caller_send(sim, &group->writer);
	return true;
}

static void
send_reads(struct sim *sim, uint32_t number)
{
	struct group *group = &state.groups[number];

	group->at_read = group->acknowledged > group->read ? group->acknowledged : group->read;
	for (uint32_t i = 0; i < 3; i++)
		caller_say(&group->reader, "GETRANGE {%u}%u 0 7\n", number, i == 1 ? group->keys : 1);
	caller_send(sim, &group->reader);
}

/* --- replies ---------------------------------------------------------------------------------- */

static void
check_generation(struct sim *sim, const struct group *group, long generation, long least)
{
	if (generation < least || generation > group->possible)
		sim_fail(sim, "group %td has generation %ld, and not one from %ld to %ld", group - state.groups,
		    generation, least, group->possible);
}

/* A disk fails just before its power does. */
static enum fate
fate_of(const char *line)
{
	if (!strchr(line, '\n'))
		return UNKNOWN;
	return strncmp(line, "-MISCONF", 8) == 0 ? REFUSED : judge_fate(view_text(line));
}

static void
note_write(struct sim *sim, struct group *group, const char *line)
{
	if (line[0] == ':' && strchr(line, '\n')) {
		const long generation = strtol(line + 1, NULL, 10);

		check_generation(sim, group, generation, group->acknowledged + 1);
		group->acknowledged = generation;
		group->done++;
	} else if (fate_of(line) == SENT) {
		sim_fail(sim, "group %td: %.100s", group - state.groups,
		    line[0] == '$' ? caller_next_line(line) : line);
	} else if (fate_of(line) == REFUSED) {
		group->possible--;
	}
}

static void
note_reads(struct sim *sim, struct group *group, const char *line)
{
	for (long least = group->at_read; strstr(line, "+PONG") && line[0] != '+'; line = caller_next_line(line)) {
		if (line[0] == '$') {
			line = caller_next_line(line);
			check_generation(sim, group, strtol(line, NULL, 10), least);
			group->read = least = strtol(line, NULL, 10);
		} else if (fate_of(line) == SENT) {
			sim_fail(sim, "unexpected reply to a read: %.80s", line);
		}
	}
}

static void
read_replies(struct sim *sim, struct group *group)
{
	if (caller_receive(sim, &group->writer))
		note_write(sim, group, group->writer.text);
	if (caller_receive(sim, &group->reader))
		note_reads(sim, group, group->reader.text);
}

void
groups_watch(struct sim *sim)
{
	for (uint32_t i = 0; i < GROUPS; i++) {
		read_replies(sim, &state.groups[i]);
		if (caller_is_ready(sim, &state.prng, &state.groups[i].reader))
			send_reads(sim, i);
	}
}

/* The groups are written together, so that their leaders wait for each other. */
void
groups_step(struct sim *sim)
{
	const bool is_due = draw(WRITE_GAP_STEPS) == 0;

	groups_watch(sim);
	for (uint32_t i = 0; is_due && i < GROUPS; i++)
		groups_write(sim, i);
}

/* --- the end ---------------------------------------------------------------------------------- */

/* A new leader may still refuse requests. */
static void
close_group(struct sim *sim, uint32_t number)
{
	struct group *group = &state.groups[number];
	const uint32_t enough = group->done + 1 + group->writer.is_busy;

	for (uint32_t steps = 0; (group->done < enough || group->reader.is_busy) && !sim->failure[0]; steps++) {
		if (steps == PATIENCE_STEPS)
			sim_fail(sim, "without faults, group %u cannot be written", number);
		if (group->done < enough)
			groups_write(sim, number);
		sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
		read_replies(sim, group);
	}
	if (sim->verbose)
		printf("group %u: %u keys, %u scripts acknowledged, generation %ld of at most %ld\n", number,
		    group->keys, group->done, group->acknowledged, group->possible);
	if (caller_pipe(sim, &group->writer))
		caller_pipe(sim, &group->writer)->dead = true;
	if (caller_pipe(sim, &group->reader))
		caller_pipe(sim, &group->reader)->dead = true;
}

void
groups_close(struct sim *sim)
{
	for (uint32_t i = 0; i < GROUPS; i++)
		close_group(sim, i);
}
