#include "tests/sim/workloads/dates.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ring/in_sync.h"
#include "ring/slot.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/workloads/collections.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum { USERS = 6, KEYS = 2 * USERS, FIELDS = 64, BATCH_MAX = 8, LIFE_MS_MAX = 2500, SKEW_MS = 2000, PADDING = 60 };
enum { THAW_MS = 500 }; /* a leader may learn so much later than others that it can write again */

struct field {
	uint32_t value; /* 0: it was removed, or a reply has lacked it */
	uint64_t date_ms;
	bool is_in_doubt;
};

struct key {
	char name[8];
	struct field fields[FIELDS];
	uint64_t read_ms;   /* when the last read was sent */
	uint64_t frozen_ms; /* when its slot was last seen frozen */
};

enum action { SETS, SETS_BY_SCRIPT, KEEPS, REMOVES, READS };

struct user {
	struct caller caller;
	struct key *key;
	enum action action;
	struct field written; /* to the caller's fields */
	uint64_t sent_ms;
	bool has_succeeded;
};

static struct {
	struct prng prng;
	struct key keys[KEYS];
	struct user users[USERS];
	bool may_evict, has_equal_clocks;
	uint32_t writes, reads, expiries;
} state;

void
dates_open(struct sim *sim, bool may_evict, bool has_equal_clocks)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0xda7e5;
	state.may_evict = may_evict;
	state.has_equal_clocks = has_equal_clocks;
	for (uint32_t i = 0; i < KEYS; i++)
		snprintf(state.keys[i].name, sizeof state.keys[i].name, "{%u}%u", i % 5, i);
	for (uint16_t i = 0; i < sim->node_count && !has_equal_clocks; i++)
		sim->nodes[i].wall_offset_ms += draw(SKEW_MS);
}

/* The clock that is furthest behind or ahead. A node's threads read theirs up to a millisecond apart. */
static uint64_t
clock_ms(const struct sim *sim, bool is_latest)
{
	uint64_t found = sim_now(sim, 0).wall_ms;

	for (uint16_t i = 1; i < sim->node_count; i++)
		if ((sim_now(sim, i).wall_ms > found) == is_latest)
			found = sim_now(sim, i).wall_ms;
	return is_latest ? found + 1 : found - 1;
}

/* --- requests --------------------------------------------------------------------------------- */

static void
say_fields(struct user *user)
{
	for (uint32_t i = user->caller.first; i < user->caller.first + user->caller.count; i++)
		if (user->action == REMOVES)
			caller_say(&user->caller, " %u", i);
		else
			caller_say(&user->caller, " %u %0*u", i, state.may_evict ? PADDING : 1, user->written.value);
}

static void
begin(struct sim *sim, struct user *user, enum action action)
{
	static const char *const names[] =
		{ [SETS] = "HSETEX", [KEEPS] = "HSET", [REMOVES] = "HDEL", [READS] = "HGETALL" };
	struct caller *caller = &user->caller;

	user->action = action;
	user->sent_ms = clock_ms(sim, false);
	user->written = (struct field){ action == REMOVES ? 0 : ++state.writes,
		.date_ms = action <= SETS_BY_SCRIPT ? user->sent_ms + draw(LIFE_MS_MAX + SKEW_MS) : 0 };
	if (action == SETS_BY_SCRIPT)
		caller_say(caller, "EVAL \"local r = redis.pcall('hsetex', KEYS[1], unpack(ARGV)) "
		    "for i = 1, %u do end return r\" 1", draw(30000));
	else
		caller_say(caller, "%s", names[action]);
	caller_say(caller, " %s", user->key->name);
	if (action <= SETS_BY_SCRIPT)
		caller_say(caller, " PXAT %" PRIu64 " FIELDS %u", user->written.date_ms, caller->count);
	if (action != READS)
		say_fields(user);
	caller_say(caller, "\n");
	caller_send(sim, caller);
}

static void
act(struct sim *sim, struct user *user)
{
	static const enum action actions[] = { SETS, SETS, SETS, SETS_BY_SCRIPT, KEEPS, REMOVES, REMOVES };
	struct caller *caller = &user->caller;
	const uint32_t most = 1 + draw(BATCH_MAX);
	enum action action = actions[draw(sizeof actions / sizeof *actions)];

	user->key = &state.keys[user - state.users + USERS * draw(KEYS / USERS)];
	caller->first = draw(FIELDS - BATCH_MAX);
	for (caller->count = 0; caller->count < most && !user->key->fields[caller->first + caller->count].is_in_doubt;)
		caller->count++;
	if (action == SETS_BY_SCRIPT && !state.has_equal_clocks)
		action = SETS;
	begin(sim, user, caller->count == 0 || draw(4) > 0 ? READS : action);
}

/* --- replies ---------------------------------------------------------------------------------- */

static void
check_field(struct sim *sim, const struct user *user, uint32_t index, uint32_t value)
{
	struct field *field = &user->key->fields[index];
	const char *fault = NULL;

	if (value != 0 && field->value == 0)
		fault = "has returned";
	else if (value != 0 && value != field->value)
		fault = "has another value";
	else if (value != 0 && field->date_ms != 0 && field->date_ms <= user->key->read_ms)
		fault = "is seen after its date";
	else if (value == 0 && field->value != 0 && !state.may_evict && field->date_ms - 1 >= clock_ms(sim, true))
		fault = "is missing before its date";
	if (fault && !field->is_in_doubt)
		sim_fail(sim, "field %u of %s %s; its date is %" PRId64 " ms after the read", index, user->key->name,
		    fault, (int64_t)(field->date_ms - user->sent_ms));
	/* A replica may still have what its leader has evicted. */
	if (value == 0 && field->value != 0 && (field->date_ms - 1 < user->sent_ms ||
	    (!state.may_evict && user->key->frozen_ms + THAW_MS < user->sent_ms))) {
		field->value = 0;
		state.expiries++;
	}
}

static void
note_read(struct sim *sim, const struct user *user, const char *line)
{
	uint32_t values[FIELDS] = { 0 };

	for (line = caller_next_line(line); line[0] == '$';) {
		const char *name = caller_next_line(line), *value = caller_next_line(caller_next_line(name));

		values[strtoul(name, NULL, 10) % FIELDS] = (uint32_t)strtoul(value, NULL, 10);
		line = caller_next_line(value);
	}
	for (uint32_t i = 0; i < FIELDS; i++)
		check_field(sim, user, i, values[i]);
	user->key->read_ms = user->sent_ms;
	state.reads++;
}

static enum fate
fate_of(const char *text)
{
	if (!strstr(text, "+PONG"))
		return UNKNOWN;
	/* A disk fails just before its power does. */
	if (strncmp(text, "-MISCONF", 8) == 0 || (state.may_evict && strncmp(text, "-OOM", 4) == 0))
		return REFUSED;
	return text[0] == '-' ? judge_fate(view_text(text)) : DONE;
}

static void
receive(struct sim *sim, struct user *user)
{
	const struct caller *caller = &user->caller;
	enum fate fate;

	if (!caller_receive(sim, &user->caller))
		return;
	fate = fate_of(caller->text);
	user->has_succeeded = fate == DONE;
	if (fate == SENT)
		sim_fail(sim, "unexpected reply for %s: %.80s", user->key->name, caller->text);
	if (user->action == READS && fate == DONE)
		note_read(sim, user, caller->text);
	for (uint32_t i = caller->first; user->action != READS && i < caller->first + caller->count; i++)
		if (fate == DONE)
			user->key->fields[i] = user->written;
		else
			user->key->fields[i].is_in_doubt |= fate == UNKNOWN;
}

void
dates_step(struct sim *sim)
{
	const struct serve_ring *ring = stack_ring(sim);

	for (struct key *key = state.keys; ring && key < state.keys + KEYS; key++)
		if (ring_is_frozen(&ring->snapshot.table, slot_of_key(view_text(key->name))))
			key->frozen_ms = clock_ms(sim, false);
	for (struct user *user = state.users; user < state.users + USERS; user++) {
		receive(sim, user);
		if (caller_is_ready(sim, &state.prng, &user->caller))
			act(sim, user);
	}
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
await_reply(struct sim *sim, struct user *user)
{
	for (uint32_t steps = 0; user->caller.is_busy && caller_wait(sim, steps, "a client gets no answer"); steps++)
		receive(sim, user);
}

/* A new leader may still refuse requests. */
static void
insist(struct sim *sim, struct user *user, enum action action)
{
	user->has_succeeded = false;
	for (uint32_t steps = 0; !user->has_succeeded && caller_wait(sim, steps, "a request fails"); steps++) {
		if (caller_is_ready(sim, &state.prng, &user->caller))
			begin(sim, user, action);
		await_reply(sim, user);
	}
}

void
dates_close(struct sim *sim)
{
	struct user *user;

	for (user = state.users; user < state.users + USERS; user++)
		await_reply(sim, user);
	user = &state.users[0];
	user->caller.count = 1;
	for (user->key = state.keys; user->key < state.keys + KEYS; user->key++) {
		insist(sim, user, READS);
		for (user->caller.first = 0; user->caller.first < FIELDS; user->caller.first++) {
			const struct field *field = &user->key->fields[user->caller.first];

			if (field->is_in_doubt || (field->value != 0 && field->date_ms == 0))
				insist(sim, user, REMOVES);
		}
	}
	if (sim->verbose && !sim->failure[0])
		printf("%u requests, %u reads, %u fields found expired\n", state.writes, state.reads, state.expiries);
	sim_run(sim, sim->now_ns + (LIFE_MS_MAX + SKEW_MS) * NS_PER_MS);
	collections_await_no_pages(sim, state.may_evict);
}
