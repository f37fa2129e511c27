#include "tests/sim/workloads/databases.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/workloads/caller.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum { USED = 4, KEYS = 4096, CALLERS = 6, BATCH_MAX = 24, STEP_MS = 10, PATIENCE_STEPS = 3000 };

static const uint32_t numbers[USED] = { 0, 1, 2, DATABASE_COUNT - 1 };

/* Times count the clients' events, from 1. */
struct key {
	enum fate fate;
	uint32_t sent, known; /* when its SET was sent, and when it was known to be executed; 0: not yet */
	bool was_flushed;     /* a read that began after `known` has missed it */
	uint32_t missed;      /* when that read ended */
};

struct database {
	struct key keys[KEYS];
	uint32_t key_count;
	uint32_t flushed;      /* when the last acknowledged flush was sent */
	uint32_t flush_ended;  /* when the last flush was answered */
	uint32_t flushes_open; /* unanswered, or failed: those may take effect at any time */
};

struct user {
	struct caller caller;
	enum { STORES, READS, FLUSHES, COUNTS } action;
	struct database *database;
	uint32_t sent;
	uint32_t flushed; /* of the database, when the request was sent */
};

static struct {
	struct prng prng;
	struct database databases[USED];
	struct user users[CALLERS];
	uint32_t spared, time;
	bool shares_first;
	uint32_t found, unanswered, counted; /* by reads and DBSIZE */
	uint32_t flushes, must_miss, must_find;
} state;

void
databases_open(const struct sim *sim, bool shares_first)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0xdb;
	state.shares_first = shares_first;
	state.spared = shares_first ? 0 : (uint32_t)prng_below(&state.prng, USED);
}

static uint32_t
number_of(const struct database *database)
{
	return numbers[database - state.databases];
}

/* --- requests --------------------------------------------------------------------------------- */

static void
send_request(struct sim *sim, struct user *user, uint32_t first, uint32_t count)
{
	struct database *database = user->database;
	struct caller *caller = &user->caller;

	user->sent = ++state.time;
	user->flushed = database->flushed;
	caller->first = first;
	caller->count = count;
	caller_say(caller, "SELECT %u\n", number_of(database));
	for (uint32_t key = first; key < first + count; key++) {
		if (user->action == READS) {
			caller_say(caller, "GET k%u\n", key);
			continue;
		}
		caller_say(caller, "SET k%u v%u\n", key, number_of(database));
		database->keys[database->key_count++] = (struct key){ .fate = SENT, .sent = user->sent };
	}
	if (user->action == FLUSHES || user->action == COUNTS)
		caller_say(caller, user->action == FLUSHES ? "FLUSHDB\n" : "DBSIZE\n");
	database->flushes_open += user->action == FLUSHES;
	caller_send(sim, caller);
}

static void
act(struct sim *sim, struct user *user)
{
	const uint32_t index = draw(USED), kind = draw(40), count = 1 + draw(BATCH_MAX);
	struct database *database = user->database = &state.databases[index];

	if (kind == 0 && index != state.spared) {
		user->action = FLUSHES;
		send_request(sim, user, 0, 0);
	} else if (kind < 12 && database->key_count + count <= KEYS) {
		user->action = STORES;
		send_request(sim, user, database->key_count, count);
	} else if (database->key_count >= count) {
		const uint32_t left = database->key_count - count + 1, recent = left < 200 ? left : 200;

		user->action = READS;
		send_request(sim, user, kind % 2 ? draw(left) : left - 1 - draw(recent), count);
	}
}

/* --- replies ---------------------------------------------------------------------------------- */

static void
note_store(struct sim *sim, struct key *key, const char *line)
{
	enum fate fate = line[0] == 0 ? UNKNOWN : line[0] == '+' ? DONE : judge_fate(view_text(line));

	if (strncmp(line, "-MISCONF", 8) == 0) /* a disk fails just before its power does */
		fate = REFUSED;
	if (fate == SENT || (fate == REFUSED && key->known != 0))
		sim_fail(sim, "unexpected reply to a SET: %.80s", line);
	key->fate = fate;
	if (fate == DONE && key->known == 0)
		key->known = state.time;
}

static void
note_hit(struct sim *sim, const struct user *user, uint32_t name, const char *value)
{
	const uint32_t number = number_of(user->database);
	struct key *key = &user->database->keys[name];

	if (value[0] != 'v' || strtoul(value + 1, NULL, 10) != number || key->fate == REFUSED)
		sim_fail(sim, "k%u of database %u has the value %.4s, which was not stored there", name, number, value);
	if (key->known != 0 && key->known < user->flushed)
		sim_fail(sim, "k%u has survived a flush of database %u", name, number);
	if (key->was_flushed && key->missed < user->sent)
		sim_fail(sim, "k%u has returned to database %u", name, number);
	key->known = key->known ? key->known : state.time;
	state.found++;
}

static void
note_miss(struct sim *sim, const struct user *user, uint32_t name)
{
	const struct database *database = user->database;
	struct key *key = &user->database->keys[name];

	if (key->fate != DONE || key->known > user->sent)
		return;
	if (database->flushes_open == 0 && database->flush_ended < key->sent)
		sim_fail(sim, "k%u of database %u is lost, although that was not flushed", name, number_of(database));
	state.must_miss += key->known < user->flushed;
	if (!key->was_flushed)
		key->missed = state.time;
	key->was_flushed = true;
}

static void
note_reads(struct sim *sim, const struct user *user, const char *line)
{
	for (uint32_t i = 0; i < user->caller.count; i++, line = caller_next_line(line)) {
		const bool is_miss = strncmp(line, "$-1\r\n", 5) == 0;

		if (is_miss)
			note_miss(sim, user, user->caller.first + i);
		else if (line[0] == '$' && strchr(caller_next_line(line), '\n'))
			note_hit(sim, user, user->caller.first + i, line = caller_next_line(line));
		else
			state.unanswered++;
	}
}

static void
note_flush(struct user *user, const char *line)
{
	struct database *database = user->database;

	if (strncmp(line, "+OK\r\n", 5) != 0)
		return;
	state.flushes++;
	database->flushes_open--;
	database->flush_ended = state.time;
	database->flushed = user->sent > database->flushed ? user->sent : database->flushed;
}

static void
read_replies(struct sim *sim, struct user *user)
{
	const char *line = user->caller.text;

	if (!caller_receive(sim, &user->caller))
		return;
	state.time++;
	if (line[0] == '-')
		sim_fail(sim, "SELECT was answered by %.80s", line);
	line = caller_next_line(line);
	if (user->action == READS)
		note_reads(sim, user, line);
	else if (user->action == FLUSHES)
		note_flush(user, line);
	else if (user->action == COUNTS)
		state.counted = line[0] == ':' ? (uint32_t)strtoul(line + 1, NULL, 10) : UINT32_MAX;
	for (uint32_t i = 0; user->action == STORES && i < user->caller.count; i++, line = caller_next_line(line))
		note_store(sim, &user->database->keys[user->caller.first + i], line);
}

void
databases_step(struct sim *sim)
{
	for (struct user *user = state.users; user < state.users + CALLERS; user++) {
		read_replies(sim, user);
		if (draw(2) && caller_is_ready(sim, &state.prng, &user->caller))
			act(sim, user);
	}
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
await_replies(struct sim *sim, struct user *user)
{
	for (uint32_t steps = 0; user->caller.is_busy && !sim->failure[0]; steps++) {
		if (steps == PATIENCE_STEPS)
			sim_fail(sim, "without faults, a client of a database gets no answer");
		sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
		read_replies(sim, user);
	}
}

static void
ask(struct sim *sim, struct user *user, uint32_t first, uint32_t count)
{
	if (!caller_is_ready(sim, &state.prng, &user->caller))
		sim_fail(sim, "a healthy node takes no connection");
	if (!sim->failure[0])
		send_request(sim, user, first, count);
	await_replies(sim, user);
}

/* Reads all keys of a database. Returns whether DBSIZE agrees. */
static bool
is_counted(struct sim *sim, struct user *user)
{
	const uint32_t count = user->database->key_count, most = 512;

	state.found = state.unanswered = 0;
	user->action = READS;
	for (uint32_t first = 0; first < count; first += most)
		ask(sim, user, first, count - first < most ? count - first : most);
	user->action = COUNTS;
	ask(sim, user, 0, 0);
	return state.unanswered == 0 &&
	    (state.counted == state.found || (state.shares_first && user->database == state.databases));
}

void
databases_close(struct sim *sim)
{
	struct user *last = &state.users[CALLERS - 1];

	for (struct user *user = state.users; user < state.users + CALLERS; user++)
		await_replies(sim, user);
	for (last->database = state.databases; last->database < state.databases + USED; last->database++) {
		/* Counts are estimates until the sweep has ended, and a new leader may still refuse reads. */
		for (uint32_t tries = 1; !is_counted(sim, last) && !sim->failure[0]; tries++) {
			if (tries == 5)
				sim_fail(sim, "database %u has %u keys, and DBSIZE says %u", number_of(last->database),
				    state.found, state.counted);
			sim_run(sim, sim->now_ns + 200 * NS_PER_MS);
		}
		state.must_find += state.found;
	}
	for (struct user *user = state.users; user < state.users + CALLERS; user++)
		if (caller_pipe(sim, &user->caller))
			caller_pipe(sim, &user->caller)->dead = true;
	if (sim->verbose)
		printf("%u flushes, %u reads of flushed keys, %u keys left\n", state.flushes, state.must_miss,
		    state.must_find);
}
