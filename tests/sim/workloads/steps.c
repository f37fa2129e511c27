#include "tests/sim/workloads/steps.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum {
	GROUPS = 3, RUNNERS = 3, APPENDERS = 3, FILLERS = 3, CALLERS = RUNNERS + APPENDERS + FILLERS,
	ENTRIES_MAX = 2000, ENTRY_LEN = 5, TEXT_SIZE = 2 * ENTRIES_MAX * ENTRY_LEN,
	FILLS_AT_ONCE = 6, FILL_LEN = 3000, FLUSH_GAP_STEPS = 25, DRAIN_STEPS = 1000,
};

/* Its arguments are the entry, how long it idles, and whether it reads again. */
#define SCRIPT \
	"local function read() " \
	"  return redis.call('get', KEYS[1]) or '', table.concat(redis.call('smembers', KEYS[2])) end " \
	"local journal, members = read() " \
	"for i = 1, ARGV[2] do end " \
	"if ARGV[3] == '1' then local j, m = read() if j ~= journal or m ~= members then return 'CHANGED' end end " \
	"for i = 1, 8 do redis.call('sadd', KEYS[2], ARGV[1] % 5 .. ' member ' .. i) end " \
	"redis.call('set', KEYS[1], journal .. ARGV[1]) return journal .. ARGV[1]"

enum task { TASK_IDLE, TASK_SCRIPT, TASK_APPEND, TASK_FLUSH, TASK_FILL };

struct step_caller {
	struct client_socket socket;
	uint64_t boot;       /* of its node; 0: it is not connected */
	enum task task;
	uint32_t entry, len;
	uint64_t sent_ns;
	uint64_t flushed_ns; /* state.flushed_ns at that time */
	char text[TEXT_SIZE];
};

static struct {
	struct prng prng;
	enum steps_company company;
	struct step_caller callers[CALLERS];
	struct entry {
		enum fate fate;
		uint32_t group;
		uint64_t done_ns;
		long told, found; /* the journal's length with it: by its reply, and in the end */
		uint32_t behind;  /* the entry before it, by a script's reply */
	} entries[ENTRIES_MAX];
	uint32_t count, fills;
	uint64_t flushed_ns;  /* when the last acknowledged flush was sent */
} state;

void
steps_open(const struct sim *sim, enum steps_company company)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed;
	state.company = company;
	state.count = 1;
}

/* --- commands --------------------------------------------------------------------------------- */

static void __attribute__((format(printf, 2, 3)))
say(struct step_caller *caller, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	caller->len += (uint32_t)vsnprintf(caller->text + caller->len, TEXT_SIZE - caller->len, format, args);
	va_end(args);
	CHECK(caller->len < TEXT_SIZE);
}

static void
compose_entry(struct step_caller *caller)
{
	const uint32_t group = draw(GROUPS);

	caller->entry = state.count++;
	CHECK(state.count <= ENTRIES_MAX);
	state.entries[caller->entry].group = group;
	if (caller->task == TASK_APPEND)
		say(caller, "APPEND {%u}journal %0*u\n", group, ENTRY_LEN, caller->entry);
	else
		say(caller, "EVAL \"%s\" 2 {%u}journal {%u}set %0*u %u %u\n", SCRIPT, group, group, ENTRY_LEN,
		    caller->entry, 8000u << draw(8), draw(2));
}

/* A key that is written twice enters the main queue, where the journals are. */
static void
compose_fill(struct step_caller *caller)
{
	for (uint32_t i = 0; i < 3 * FILLS_AT_ONCE; i++)
		say(caller, "SETRANGE fill%u %u x\n", state.fills + i / 3, FILL_LEN);
	state.fills += FILLS_AT_ONCE;
}

static enum task
draw_task(uint32_t index)
{
	if (index < RUNNERS)
		return TASK_SCRIPT;
	if (index < RUNNERS + APPENDERS)
		return draw(4) == 0 ? TASK_APPEND : TASK_IDLE;
	if (state.company == STEPS_FLUSHES)
		return draw(FILLERS * FLUSH_GAP_STEPS) == 0 ? TASK_FLUSH : TASK_IDLE;
	return state.company == STEPS_EVICTION ? TASK_FILL : TASK_IDLE;
}

static void
begin_task(struct sim *sim, struct step_caller *caller)
{
	caller->len = 0;
	caller->sent_ns = sim->now_ns;
	caller->flushed_ns = state.flushed_ns;
	if (caller->task == TASK_FLUSH)
		say(caller, "FLUSHALL\n");
	else if (caller->task == TASK_FILL)
		compose_fill(caller);
	else
		compose_entry(caller);
	say(caller, "PING\n");
	CHECK(pipe_write(stack_pipe(sim, &caller->socket), (uint8_t *)caller->text, caller->len) == caller->len);
	caller->len = 0;
	sim_command(sim, caller->socket.node, CLUSTER_TICK);
}

/* --- replies ---------------------------------------------------------------------------------- */

static uint32_t
number_at(struct view journal, uint32_t at)
{
	char digits[ENTRY_LEN + 1] = "";

	memcpy(digits, journal.data + at, ENTRY_LEN);
	return (uint32_t)strtoul(digits, NULL, 10) % ENTRIES_MAX;
}

/* For a journal that was asked for after a flush that was sent at `flushed_ns` had been acknowledged. */
static void
check_journal(struct sim *sim, struct view journal, uint64_t flushed_ns)
{
	bool seen[ENTRIES_MAX] = { false };

	for (uint32_t at = 0; at + ENTRY_LEN <= journal.len; at += ENTRY_LEN) {
		const uint32_t number = number_at(journal, at);
		const struct entry *entry = &state.entries[number];

		if (seen[number] || entry->fate == REFUSED)
			sim_fail(sim, "entry %u %s", number, seen[number] ? "ran twice" : "ran, but was refused");
		if (entry->fate == DONE && entry->done_ns < flushed_ns)
			sim_fail(sim, "entry %u has outlived a flush", number);
		seen[number] = true;
	}
}

static void
check_entry(struct sim *sim, const struct step_caller *caller)
{
	struct entry *entry = &state.entries[caller->entry];
	const char *reply = caller->text;
	const bool may_lack_room = state.company == STEPS_EVICTION;

	entry->done_ns = sim->now_ns;
	if (reply[0] == '-') {
		entry->fate = may_lack_room && strncmp(reply, "-OOM", 4) == 0 ? REFUSED : judge_fate(view_text(reply));
		if (entry->fate == SENT)
			sim_fail(sim, "unexpected reply to entry %u: %.120s", caller->entry, reply);
		return;
	}
	entry->told = strtol(reply + 1, NULL, 10);
	if (strstr(reply, "CHANGED")) {
		sim_fail(sim, "the keys of script %u have changed under it", caller->entry);
	} else if (caller->task == TASK_SCRIPT) {
		const struct view journal = view_of(strchr(reply, '\n') + 1, (uint32_t)entry->told);

		check_journal(sim, journal, caller->flushed_ns);
		entry->behind = journal.len > ENTRY_LEN ? number_at(journal, journal.len - 2 * ENTRY_LEN) : 0;
	}
	entry->fate = DONE;
}

static void
read_replies(struct sim *sim, struct step_caller *caller)
{
	const struct sim_node *node = &sim->nodes[caller->socket.node];

	if (!node->up || node->cluster.config.boot != caller->boot) {
		memset(caller, 0, offsetof(struct step_caller, text)); /* its entry stays SENT */
		return;
	}
	caller->len += pipe_read(stack_pipes(sim, &caller->socket), stack_pipe(sim, &caller->socket),
	    (uint8_t *)caller->text + caller->len, TEXT_SIZE - 1 - caller->len);
	caller->text[caller->len] = 0;
	if (caller->task == TASK_IDLE || !strstr(caller->text, "+PONG\r\n"))
		return;
	if (caller->task == TASK_SCRIPT || caller->task == TASK_APPEND)
		check_entry(sim, caller);
	if (caller->task == TASK_FLUSH && caller->text[0] == '+' && caller->sent_ns > state.flushed_ns)
		state.flushed_ns = caller->sent_ns;
	caller->task = TASK_IDLE;
}

void
steps_step(struct sim *sim)
{
	for (uint32_t i = 0; i < CALLERS; i++) {
		struct step_caller *caller = &state.callers[i];
		const uint16_t node = (uint16_t)draw(sim->node_count);

		read_replies(sim, caller);
		if (caller->boot == 0 && stack_process(sim, node) &&
		    stack_connect(sim, node, SERVICE_RESP, (uint16_t)(1 + draw(60000)), &caller->socket))
			caller->boot = sim->nodes[node].cluster.config.boot;
		if (caller->boot != 0 && caller->task == TASK_IDLE && (caller->task = draw_task(i)) != TASK_IDLE)
			begin_task(sim, caller);
	}
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
drain(struct sim *sim, struct step_caller *caller)
{
	read_replies(sim, caller);
	for (uint32_t step = 0; caller->task != TASK_IDLE && step < DRAIN_STEPS && !sim->failure[0]; step++) {
		sim_run(sim, sim->now_ns + 20 * NS_PER_MS);
		read_replies(sim, caller);
	}
	if (caller->task != TASK_IDLE)
		sim_fail(sim, "n%u never answered a command", caller->socket.node + 1u);
	if (caller->boot != 0)
		stack_pipe(sim, &caller->socket)->dead = true;
}

static void
read_copy(struct sim *sim, uint16_t node, uint32_t group)
{
	const struct item *item;
	char key[32];

	snprintf(key, sizeof key, "{%u}journal", group);
	item = stack_copy(sim, node, key);
	if (!item)
		return;
	check_journal(sim, item_value(item), state.flushed_ns);
	for (uint32_t at = 0; at < item->value_len; at += ENTRY_LEN)
		state.entries[number_at(item_value(item), at)].found = at + ENTRY_LEN;
}

void
steps_close(struct sim *sim)
{
	uint32_t fates[UNKNOWN + 1] = { 0 };

	for (uint32_t i = 0; i < CALLERS; i++)
		drain(sim, &state.callers[i]);
	for (uint32_t i = 0; i < sim->node_count * GROUPS; i++)
		read_copy(sim, (uint16_t)(i / GROUPS), i % GROUPS);
	for (uint32_t i = 1; i < state.count; i++) {
		const struct entry *entry = &state.entries[i];

		fates[entry->fate]++;
		if (state.company == STEPS_ALONE && entry->fate == DONE && (entry->found != entry->told ||
		    (entry->behind != 0 && state.entries[entry->behind].found != entry->found - ENTRY_LEN)))
			sim_fail(sim, "entry %u ends at %ld in its journal (0: it is lost), but at %ld by its reply", i,
			    entry->found, entry->told);
	}
	if (sim->verbose)
		printf("%u entries were acknowledged, %u refused, %u in doubt and %u not answered\n", fates[DONE],
		    fates[REFUSED], fates[UNKNOWN], fates[SENT]);
}
