#include "tests/sim/workloads/collections.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/reap.h"
#include "store/shard.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum { KEYS = 8, READERS = 2, BATCHES = 4096, BATCH_LEN = 8, LIVE_MAX = 60, HOT_LIVE_MAX = 6, DOUBTS_MAX = 50 };
enum { CONTENT_SIZE = 192 };
enum { ABANDONED_MS = 60000 }; /* a reply that was cut off keeps its snapshot so long (long_reply.h) */

enum standing { ABSENT, PRESENT, IN_DOUBT };

static const struct commands {
	const char *add, *before, *after, *remove, *read, *range;
} commands_of[] = {
	{ "HSET", "", " pad", "HDEL", "HVALS", "" },
	{ "SADD", "", "", "SREM", "SMEMBERS", "" },
	{ "ZADD", "1 ", "", "ZREM", "ZRANGE", " 0 -1" },
	{ "RPUSH", "", "", NULL, "LRANGE", " 0 -1" },
};

struct key {
	uint8_t batches[BATCHES]; /* enum standing */
	uint32_t count, live, doubts;
	bool may_vanish;
};

/* The first KEYS users write one key each. Only they know what it must hold. */
struct user {
	struct caller caller;
	enum { ADDS, REMOVES, DELETES, READS } action;
	uint32_t key, batch;
	bool has_succeeded;
};

static struct {
	struct prng prng;
	struct key keys[KEYS];
	struct user users[KEYS + READERS];
	bool may_evict, are_hot, pipelines;
	uint32_t resting; /* the first so many keys are only read */
	uint32_t writes, reads, vanished;
} state;

void
collections_open(const struct sim *sim, enum collections_cache cache)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0xc011;
	state.may_evict = cache != CACHE_ROOMY;
	state.are_hot = cache == CACHE_HOT;
	for (uint32_t i = 0; i < KEYS; i++)
		state.keys[i].may_vanish = cache == CACHE_SMALL;
}

void
collections_pipeline(void)
{
	state.pipelines = true;
}

void
collections_rest(void)
{
	state.resting = COLLECTIONS_RESTING;
	for (uint32_t i = 0; i < state.resting; i++)
		state.keys[i].may_vanish = false;
}

struct view
collections_resting_key(uint32_t index)
{
	static const char *const names[COLLECTIONS_RESTING] = { "c0", "c1", "c2", "c3" };

	return view_text(names[index]);
}

static void
set_standing(struct key *key, uint32_t batch, enum standing standing)
{
	if (key->batches[batch] == IN_DOUBT) /* that write may still take effect */
		return;
	key->live += (uint32_t)(standing == PRESENT) - (uint32_t)(key->batches[batch] == PRESENT);
	key->doubts += standing == IN_DOUBT;
	key->batches[batch] = standing;
}

/* --- requests --------------------------------------------------------------------------------- */

/* A hash's value or a list's element. Some batches have overflow pages, up to three for each element. */
static const char *
content_of(uint32_t key, uint32_t batch, uint32_t index)
{
	static char text[CONTENT_SIZE];
	const bool is_list = !commands_of[key % 4].remove;
	const uint32_t len = batch % (is_list ? 8 : 2) == 1 && (is_list || index == 0) ? 30 + batch * 37 % 130 : 0;
	uint32_t at = (uint32_t)snprintf(text, sizeof text, "%u.%u", is_list ? 0 : index, batch);

	for (; at < len; at++)
		text[at] = (char)('a' + (at * at + batch) % 26);
	text[at] = 0;
	return text;
}

/* The members and names of some batches begin alike, and go on so far that they have stems and overflow pages. */
static uint32_t
prefix_len_of(uint32_t key, uint32_t batch)
{
	return key % 4 != 3 && batch % 8 == 2 ? 70 + batch % 3 * 30 : 0;
}

static bool
has_contents(uint32_t key)
{
	return key % 4 == 0 || key % 4 == 3;
}

static void
say_element(struct user *user, uint32_t index)
{
	const struct commands *commands = &commands_of[user->key % 4];
	char prefix[CONTENT_SIZE] = "";

	memset(prefix, '_', prefix_len_of(user->key, user->batch));
	if (commands->remove)
		caller_say(&user->caller, " %s%s%u.%u", user->action == ADDS ? commands->before : "", prefix, index,
		    user->batch);
	if (user->action == ADDS && has_contents(user->key))
		caller_say(&user->caller, " %s", content_of(user->key, user->batch, index));
}

/* The elements of a list's batch are equal, so that one command can remove them. */
static void
send_request(struct sim *sim, struct user *user)
{
	const struct commands *commands = &commands_of[user->key % 4];
	const bool adds = user->action == ADDS;
	struct caller *caller = &user->caller;

	if (user->action == READS) {
		caller_say(caller, "%s c%u%s", commands->read, user->key, commands->range);
	} else if (user->action == DELETES) {
		caller_say(caller, "DEL c%u", user->key);
	} else if (!adds && !commands->remove) {
		caller_say(caller, "LREM c%u 0 %s", user->key, content_of(user->key, user->batch, 0));
	} else {
		caller_say(caller, "%s c%u", adds ? commands->add : commands->remove, user->key);
		for (uint32_t i = 0; i < BATCH_LEN; i++)
			say_element(user, i);
	}
	caller_say(caller, "\n");
	if (state.pipelines && user->action <= REMOVES && draw(2))
		caller_say(caller, "%s c%u %spad%s\n%s c%u %spad\n", commands->add, user->key, commands->before,
		    commands->after, commands->remove ? commands->remove : "LREM", user->key,
		    commands->remove ? "" : "0 ");
	caller_send(sim, caller);
}

static void
act(struct sim *sim, struct user *user)
{
	const uint32_t index = (uint32_t)(user - state.users), kind = draw(100);
	struct key *key = &state.keys[user->key = index < KEYS ? index : draw(KEYS)];

	if (index >= KEYS || index < state.resting || kind < (state.are_hot ? 70 : 20) || key->doubts >= DOUBTS_MAX ||
	    key->count == BATCHES) {
		user->action = READS;
	} else if (kind < 22) {
		user->action = DELETES;
	} else if (key->live >= (state.are_hot ? HOT_LIVE_MAX : LIVE_MAX) || (key->live > 0 && kind < 40)) {
		user->action = REMOVES;
		for (user->batch = draw(key->count); key->batches[user->batch] != PRESENT;)
			user->batch = (user->batch + 1) % key->count;
	} else {
		user->action = ADDS;
		user->batch = key->count++;
	}
	send_request(sim, user);
}

/* --- replies ---------------------------------------------------------------------------------- */

static void
note_write(struct sim *sim, struct user *user, const char *line)
{
	enum fate fate = !strchr(line, '\n') ? UNKNOWN : line[0] == ':' ? DONE : judge_fate(view_text(line));
	struct key *key = &state.keys[user->key];

	/* A disk fails just before its power does. */
	if (strncmp(line, "-MISCONF", 8) == 0 || (state.may_evict && strncmp(line, "-OOM", 4) == 0))
		fate = REFUSED;
	if (fate == SENT)
		sim_fail(sim, "unexpected reply to a write of c%u: %.80s", user->key, line);
	user->has_succeeded = fate == DONE;
	state.writes += fate == DONE;
	if (fate == REFUSED)
		return;
	if (user->action != DELETES)
		set_standing(key, user->batch, fate != DONE ? IN_DOUBT : user->action == ADDS ? PRESENT : ABSENT);
	else if (fate != DONE)
		key->may_vanish = true;
	for (uint32_t batch = 0; user->action == DELETES && fate == DONE && batch < key->count; batch++)
		set_standing(key, batch, ABSENT);
}

static void
compare_with_model(struct sim *sim, uint32_t name, const uint8_t *found)
{
	const struct key *key = &state.keys[name];
	bool has_earlier = false;

	for (uint32_t batch = 0; batch < key->count; batch++) {
		if (found[batch] && key->batches[batch] == ABSENT)
			sim_fail(sim, "c%u has batch %u, which was refused or removed", name, batch);
		if (key->batches[batch] != PRESENT)
			continue;
		if (!found[batch] && (has_earlier || !key->may_vanish))
			sim_fail(sim, "c%u has lost batch %u", name, batch);
		has_earlier |= found[batch] != 0;
		state.vanished += !found[batch];
	}
}

static void
note_read(struct sim *sim, struct user *user, const char *line)
{
	const uint32_t count = (uint32_t)strtoul(line + 1, NULL, 10);
	uint8_t found[BATCHES] = { 0 };

	if (line[0] == '-' && strchr(line, '\n') && judge_fate(view_text(line)) == SENT)
		sim_fail(sim, "unexpected reply to a read of c%u: %.80s", user->key, line);
	user->has_succeeded = line[0] == '*' && strstr(line, "+PONG");
	if (!user->has_succeeded)
		return;
	for (uint32_t i = 0; i < count && line[0] != 0; i++) {
		uint32_t batch, prefix_len;

		line = caller_next_line(caller_next_line(line));
		if (line[0] == 'p')
			continue;
		line += prefix_len = (uint32_t)strspn(line, "_");
		found[batch = strtoul(line + 2, NULL, 10) % BATCHES]++;
		if (!has_contents(user->key) && prefix_len != prefix_len_of(user->key, batch))
			sim_fail(sim, "c%u has a damaged member: %.200s", user->key, line - prefix_len);
		if (has_contents(user->key) && !view_equal(view_of(line, (uint32_t)strcspn(line, "\r\n")),
		    view_text(content_of(user->key, batch, (uint32_t)(line[0] - '0')))))
			sim_fail(sim, "c%u has a damaged element: %.200s", user->key, line);
	}
	for (uint32_t batch = 0; batch < BATCHES; batch++)
		if (found[batch] != 0 && found[batch] != BATCH_LEN)
			sim_fail(sim, "c%u has %u elements of batch %u", user->key, found[batch], batch);
	if (user < state.users + KEYS)
		compare_with_model(sim, user->key, found);
	state.reads++;
}

static void
read_reply(struct sim *sim, struct user *user)
{
	if (caller_receive(sim, &user->caller))
		(user->action == READS ? note_read : note_write)(sim, user, user->caller.text);
}

void
collections_step(struct sim *sim)
{
	for (struct user *user = state.users; user < state.users + KEYS + READERS; user++) {
		read_reply(sim, user);
		if (caller_is_ready(sim, &state.prng, &user->caller))
			act(sim, user);
	}
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
await_reply(struct sim *sim, struct user *user)
{
	for (uint32_t steps = 0; user->caller.is_busy && caller_wait(sim, steps, "a client gets no answer"); steps++)
		read_reply(sim, user);
}

/* A new leader may still refuse requests. */
static void
insist(struct sim *sim, struct user *user)
{
	user->has_succeeded = false;
	for (uint32_t steps = 0; !user->has_succeeded && caller_wait(sim, steps, "a request fails"); steps++) {
		if (caller_is_ready(sim, &state.prng, &user->caller))
			send_request(sim, user);
		await_reply(sim, user);
	}
}

/* A replica that has always had room keeps the pages that its leader has evicted, as its first victims. */
static uint64_t
count_pages(const struct sim *sim, bool may_evict)
{
	uint64_t pages = 0;

	for (uint16_t node = 0; node < sim->node_count; node++) {
		const struct workers *workers = &stack_process(sim, node)->workers;

		for (uint32_t w = 0; w < workers->count; w++) {
			const struct shard *shard = store_shard(workers->store, w);
			struct shard_stats stats;

			shard_stats(shard, &stats);
			if (!may_evict || shard_has_lost(shard) || stats.items > 0 || !reap_can_evict(shard))
				pages += stats.pages;
		}
	}
	return pages;
}

static bool
has_snapshots(const struct sim *sim)
{
	for (uint16_t node = 0; node < sim->node_count; node++) {
		const struct workers *workers = &stack_process(sim, node)->workers;

		for (uint32_t w = 0; w < workers->count; w++)
			if (store_shard(workers->store, w)->trees.snapshots)
				return true;
	}
	return false;
}

void
collections_await_no_pages(struct sim *sim, bool may_evict)
{
	for (uint32_t waited_ms = 0; waited_ms < ABANDONED_MS && has_snapshots(sim); waited_ms += 1000)
		sim_run(sim, sim->now_ns + NS_PER_SEC);
	for (uint32_t steps = 0; !sim->failure[0] && count_pages(sim, may_evict) > 0; steps++)
		caller_wait(sim, steps, "pages outlast their keys");
}

void
collections_close(struct sim *sim)
{
	for (struct user *user = state.users; user < state.users + KEYS + READERS; user++)
		await_reply(sim, user);
	if (sim->verbose && !sim->failure[0])
		printf("%u writes, %u reads, %u batches missed after an eviction or a DEL in doubt, %llu pages\n",
		    state.writes, state.reads, state.vanished, (unsigned long long)count_pages(sim, state.may_evict));
	for (uint32_t key = 0; key < KEYS; key++) {
		state.users[key].key = key;
		state.users[key].action = READS;
		insist(sim, &state.users[key]);
		state.users[key].action = DELETES;
		insist(sim, &state.users[key]);
	}
	collections_await_no_pages(sim, state.may_evict);
	for (struct user *user = state.users; user < state.users + KEYS + READERS; user++)
		if (caller_pipe(sim, &user->caller))
			caller_pipe(sim, &user->caller)->dead = true;
}
