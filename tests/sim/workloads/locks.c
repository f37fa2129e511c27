#include "tests/sim/workloads/locks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/checkers/linear.h"
#include "tests/sim/workloads/caller.h"

enum {
	USERS = 12, KEYS = 600, BUSY_KEYS = 6,
	/* A history keeps room for the requests in flight, for losses, and for the last read. */
	WRITTEN_OPS = 24, READ_OPS = 36, UNKNOWN_MAX = 2, LOSSES_MAX = LINEAR_OPS_MAX - READ_OPS - USERS - 1,
	VALUE_STEP = 1000, /* increments never reach the next written value */
};

struct lock {
	char name[16];
	struct linear_op ops[LINEAR_OPS_MAX];
	uint32_t count, unknown, losses;
	bool is_closed; /* it has had its last read */
};

struct user {
	struct caller caller;
	struct lock *lock;
	struct linear_op op;
};

static struct {
	struct prng prng;
	struct user users[USERS];
	struct lock locks[KEYS], *hot[BUSY_KEYS];
	uint32_t lock_count, answered, unknown;
	uint64_t moment, value;
	bool is_closing;
} state;

static struct lock *
add_lock(void)
{
	struct lock *lock = &state.locks[state.lock_count];

	snprintf(lock->name, sizeof lock->name, "lock%u", state.lock_count++);
	return lock;
}

void
locks_open(const struct sim *sim)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0x10c5;
	for (uint32_t i = 0; i < BUSY_KEYS; i++)
		state.hot[i] = add_lock();
}

static void
send_op(struct sim *sim, struct user *user, struct lock *lock, enum linear_kind kind)
{
	struct linear_op *op = &user->op;

	user->lock = lock;
	*op = (struct linear_op){ .called = ++state.moment, .answered = LINEAR_PENDING, .kind = (uint8_t)kind,
		.value = kind == LINEAR_INCR };
	if (kind == LINEAR_SET || kind == LINEAR_ADD)
		caller_say(&user->caller, "SET %s %" PRIu64 "%s\n", lock->name, op->value = state.value += VALUE_STEP,
		    kind == LINEAR_ADD ? " NX" : "");
	else if (kind == LINEAR_READ && prng_below(&state.prng, 4) == 0)
		caller_say(&user->caller, "EVAL_RO \"return redis.call('get', KEYS[1])\" 1 %s\n", lock->name);
	else
		caller_say(&user->caller, "%s %s\n", kind == LINEAR_READ ? "GET" : kind == LINEAR_INCR ? "INCR" : "DEL",
		    lock->name);
	caller_send(sim, &user->caller);
}

/* A key whose history is long, or has writes in doubt, is only read from then on. */
static void
send_next(struct sim *sim, struct user *user)
{
	static const enum linear_kind kinds[] = { LINEAR_READ, LINEAR_READ, LINEAR_READ, LINEAR_READ, LINEAR_SET,
		LINEAR_ADD, LINEAR_DELETE, LINEAR_INCR };
	struct lock **hot = &state.hot[prng_below(&state.prng, BUSY_KEYS)];
	const bool writes = (*hot)->count < WRITTEN_OPS && (*hot)->unknown < UNKNOWN_MAX;
	/* The first users never write, so they are not all stuck when a slot takes no writes. */
	const bool only_reads = !writes || user < state.users + USERS / 3;

	if ((*hot)->count >= READ_OPS && state.lock_count < KEYS)
		*hot = add_lock();
	else if ((*hot)->count < READ_OPS)
		send_op(sim, user, *hot, only_reads ? LINEAR_READ : kinds[prng_below(&state.prng, 8)]);
}

static void
note_reply(struct sim *sim, struct user *user)
{
	const char *line = user->caller.text;
	const bool has_value = line[0] == '$' && line[1] != '-';
	const char *value = has_value ? caller_next_line(line) : line + 1;
	const enum fate fate = !strchr(value, '\n') || !line[0] ? UNKNOWN : judge_fate(view_text(line));
	struct lock *lock = user->lock;

	if (fate == REFUSED || (fate == UNKNOWN && user->op.kind == LINEAR_READ))
		return;
	if (fate == UNKNOWN) {
		lock->unknown++;
		state.unknown++;
	} else if (line[0] == '-') {
		sim_fail(sim, "unexpected reply for %s: %.100s", lock->name, line);
	} else {
		user->op.answered = ++state.moment;
		user->op.result = line[0] == '+' ? 1 : has_value || line[0] == ':' ? strtoull(value, nullptr, 10) : 0;
		lock->is_closed = state.is_closing;
		state.answered++;
	}
	lock->ops[lock->count++] = user->op;
}

/* Returns whether a request is in flight. */
static bool
read_replies(struct sim *sim)
{
	bool is_busy = false;

	for (struct user *user = state.users; user < state.users + USERS; user++) {
		if (caller_receive(sim, &user->caller))
			note_reply(sim, user);
		is_busy |= user->caller.is_busy;
	}
	return is_busy;
}

void
locks_step(struct sim *sim)
{
	read_replies(sim);
	for (struct user *user = state.users; user < state.users + USERS; user++)
		if (prng_below(&state.prng, 2) && caller_is_ready(sim, &state.prng, &user->caller))
			send_next(sim, user);
}

/* To the clients a loss is a deletion that takes effect from now on, or never. */
void
locks_on_loss(const struct slot_set *slots)
{
	for (struct lock *lock = state.locks; lock < state.locks + state.lock_count; lock++) {
		struct linear_op *last = &lock->ops[lock->count > 0 ? lock->count - 1 : 0];
		const bool has_one = lock->count >= READ_OPS && last->kind == LINEAR_DELETE && last->expected != 0;

		if (slot_set_has(slots, slot_of_key(view_text(lock->name))) && !has_one && lock->losses++ < LOSSES_MAX)
			lock->ops[lock->count++] = (struct linear_op){ .called = ++state.moment,
				.answered = LINEAR_PENDING, .kind = LINEAR_DELETE, .expected = 1 };
	}
}

static void
check_lock(struct sim *sim, const struct lock *lock)
{
	static const char *const names[LINEAR_KINDS] = { "GET", "SET", "SET NX", "", "DEL", "INCR" };

	if (lock->losses > LOSSES_MAX || linear_check(lock->ops, lock->count) != LINEAR_WRONG)
		return;
	for (const struct linear_op *op = lock->ops; sim->verbose && op < lock->ops + lock->count; op++)
		printf("  %6" PRIu64 " to %6" PRId64 " %s %" PRIu64 ": %" PRIu64 "\n", op->called,
		    (int64_t)op->answered, op->expected ? "loss" : names[op->kind], op->value, op->result);
	sim_fail(sim, "the history of %s in slot %u is not linearizable", lock->name,
	    slot_of_key(view_text(lock->name)));
}

void
locks_close(struct sim *sim)
{
	struct lock *open = state.locks, *end = state.locks + state.lock_count;

	for (uint32_t steps = 0; read_replies(sim) && caller_wait(sim, steps, "a request is not answered"); steps++)
		continue;
	state.is_closing = true;
	for (uint32_t steps = 0; open < end && caller_wait(sim, steps, "a key cannot be read"); steps++) {
		if (read_replies(sim))
			continue;
		while (open < end && open->is_closed)
			open++;
		for (uint32_t i = 0; i < USERS && open + i < end; i++)
			if (!open[i].is_closed && caller_is_ready(sim, &state.prng, &state.users[i].caller))
				send_op(sim, &state.users[i], &open[i], LINEAR_READ);
	}
	for (const struct lock *lock = state.locks; lock < end && !sim->failure[0]; lock++)
		check_lock(sim, lock);
	if (sim->verbose)
		printf("%u keys, %u answers, %u writes in doubt\n", state.lock_count, state.answered, state.unknown);
}
