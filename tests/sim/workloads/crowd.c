#include "tests/sim/workloads/crowd.h"

#include "store/shard.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/workloads/draw.h"

enum { WRITERS = 3, VALUES_MAX = 1024, GAP_STEPS = 30, PATIENCE_STEPS = 4000, TRIES_MAX = 20 };
enum { SLICE_WORK = 64 << 10 }; /* without a clock, only work ends a slice */
enum { MIB = 1 << 20, SPARE_LOSS = 4 * MIB /* for the next slice, the table, and one whole value */ };

enum form { SMALL_KEYS, STRING, LIST, LONG_STRING, FILLING };
enum task { TASK_STORE, TASK_COUNT, TASK_REMOVE, TASK_POP };

/* Each of these runs `count` times, with the value's key k and its element's key e. */
static const struct shape {
	uint32_t count, len;
	bool is_one_key;
	const char *store, *measure;
} shapes[] = {
	[SMALL_KEYS] = { 7800, 100, false, "r('set', e, pad)", "n + r('exists', e)" },
	[STRING] = { 1, 1500000, true, "r('set', e, pad)", "r('strlen', e) / #pad" },
	[LIST] = { 750, 2000, true, "r('rpush', e, pad)", "r('llen', e)" },
	[LONG_STRING] = { 1, 2500000, true, "r('set', e, pad)", "r('strlen', e) / #pad" },
	[FILLING] = { 60, 14000, false, "r('set', e, pad)", "n + r('exists', e)" },
};

struct value {
	enum form kind;
	enum fate fate; /* UNKNOWN once its removal was sent */
	bool expires;
};

struct writer_state {
	struct caller caller;
	enum task request;
	struct value *value;
	enum fate fate; /* of the last request */
	bool was_full;
	long reply;
};

static struct {
	struct prng prng;
	enum eviction_policy policy;
	uint32_t workers; /* 0: no run is open */
	struct writer_state writers[WRITERS];
	struct value values[VALUES_MAX];
	uint32_t count, oldest;
} state;

void
crowd_open(uint64_t seed)
{
	static const enum eviction_policy policies[] = { EVICTION_ALL, EVICTION_VOLATILE, EVICTION_NONE };

	memset(&state, 0, sizeof state);
	state.prng.state = seed ^ 0xc20d;
	state.policy = seed % 6 == 1 ? EVICTION_AUTO : policies[seed % 3];
	state.workers = 1 + (draw(4) == 0);
	process_set_attempt_work(SLICE_WORK);
	for (uint32_t node = 0, small = draw(3); node < SITE_NODES_MAX; node++)
		process_set_shards(node, (struct process_shards){ state.workers, (node == small ? 14 : 18) * MIB,
		    state.policy, .items_max = draw(4) == 0 ? 65536 : 0, .overhead_max = draw(3) == 0 ? 2 * MIB : 0 });
}

void
crowd_close(void)
{
	for (uint32_t node = 0; node < SITE_NODES_MAX; node++)
		process_set_shards(node, (struct process_shards){ 0 });
	process_set_attempt_work(0);
	state.workers = 0;
}

uint64_t
crowd_packets_per_s(void)
{
	return state.workers * 200ull * MIB / UDP_PAYLOAD_MAX;
}

/* --- requests --------------------------------------------------------------------------------- */

static bool
is_protected(const struct value *value)
{
	return eviction_covers(state.policy,
	    value->expires ? EVICTION_NONE : value->kind == LIST ? EVICTION_AUTO : EVICTION_VOLATILE);
}

static struct value *
add_value(enum form kind, bool expires)
{
	CHECK(state.count < VALUES_MAX);
	state.values[state.count] = (struct value){ kind, REFUSED, expires };
	return &state.values[state.count++];
}

static void
say_script(struct caller *caller, enum task request, const struct value *value)
{
	const struct shape *shape = &shapes[value->kind];

	caller_say(caller, "%s \"local r, k, n, pad = redis.call, KEYS[1], 0, ('x'):rep(100):rep(%u / 100) "
	    "for i = 1, %u do local e = k .. %s ", request == TASK_COUNT ? "EVAL_RO" : "EVAL", shape->len,
	    shape->is_one_key && request != TASK_STORE ? 1 : shape->count, shape->is_one_key ? "1" : "i");
	if (request == TASK_STORE)
		caller_say(caller, "%s %s", shape->store, value->expires ? "r('expire', e, 9999)" : "");
	else
		caller_say(caller, "n = %s", request == TASK_COUNT ? shape->measure : "r('del', e)");
	caller_say(caller, " end return n\" 1 {%td}\n", value - state.values);
}

static void
send_request(struct sim *sim, struct writer_state *writer, enum task request, struct value *value)
{
	writer->request = request;
	writer->value = value;
	if (request == TASK_POP)
		caller_say(&writer->caller, "EVAL \"return redis.call('lpop', KEYS[1]) and 1 or 0\" 1 {0}1\n");
	else
		say_script(&writer->caller, request, value);
	if (request == TASK_STORE || request == TASK_REMOVE)
		value->fate = request == TASK_STORE ? SENT : UNKNOWN;
	caller_send(sim, &writer->caller);
}

/* A disk fails just before its power does. */
static void
receive(struct sim *sim, struct writer_state *writer)
{
	const char *line = writer->caller.text;

	if (!caller_receive(sim, &writer->caller))
		return;
	writer->was_full = strncmp(line, "-OOM", 4) == 0 || strstr(line, "a quarter of");
	writer->fate = !strchr(line, '\n') ? UNKNOWN : line[0] == ':' ? DONE :
	    writer->was_full || strncmp(line, "-MISCONF", 8) == 0 ? REFUSED : judge_fate(view_text(line));
	writer->reply = strtol(line + 1, NULL, 10);
	if (sim->verbose)
		printf("%10.3f request %u for value %td of kind %u: %.*s\n", (double)sim->now_ns / 1e9, writer->request,
		    writer->value - state.values, writer->value->kind, (int)strcspn(line, "\r"), line);
	if (writer->fate == SENT || (writer->was_full && writer->request != TASK_STORE))
		sim_fail(sim, "request %u for value %td: %.100s", writer->request, writer->value - state.values, line);
	if (writer->request == TASK_STORE)
		writer->value->fate = writer->fate;
}

/* --- under faults ----------------------------------------------------------------------------- */

/* The protected values take turns. Value 0 is the queue. */
static struct value *
next_to_remove(void)
{
	for (uint32_t n = 0; n < state.count; n++) {
		struct value *value = &state.values[state.oldest = state.oldest % (state.count - 1) + 1];

		if (is_protected(value) && (value->fate == DONE || value->fate == UNKNOWN))
			return value;
	}
	return NULL;
}

static void
step_writers(struct sim *sim, bool only_removes)
{
	const bool is_due = draw(GAP_STEPS) == 0; /* together, so that their leaders compete */

	for (struct writer_state *writer = state.writers; writer < state.writers + WRITERS; writer++) {
		struct value *old;

		receive(sim, writer);
		if (!is_due || !caller_is_ready(sim, &state.prng, &writer->caller))
			continue;
		if ((only_removes || writer->was_full) && (old = next_to_remove()) != NULL)
			send_request(sim, writer, TASK_REMOVE, old);
		else if (only_removes || draw(5) == 0)
			send_request(sim, writer, TASK_POP, state.values);
		else
			send_request(sim, writer, TASK_STORE, add_value(draw(FILLING), true));
	}
}

void
crowd_step(struct sim *sim)
{
	step_writers(sim, false);
}

void
crowd_step_back(struct sim *sim)
{
	step_writers(sim, true);
}

/* --- in a healthy cluster --------------------------------------------------------------------- */

static void
await_writers(struct site *site)
{
	for (uint32_t steps = 0, ready = 0; ready < WRITERS && !site->sim->failure[0]; steps++) {
		if (steps == PATIENCE_STEPS)
			sim_fail(site->sim, "without faults, a large write gets no answer");
		site_run(site, SITE_STEP_NS);
		ready = 0;
		for (struct writer_state *writer = state.writers; writer < state.writers + WRITERS; writer++) {
			receive(site->sim, writer);
			ready += caller_is_ready(site->sim, &state.prng, &writer->caller);
		}
	}
}

static bool
try_request(struct site *site, enum task request, struct value *value)
{
	if (site->sim->failure[0])
		return true;
	send_request(site->sim, state.writers, request, value);
	await_writers(site);
	return state.writers->fate == DONE;
}

/* A new leader may still refuse requests. */
static long
insist(struct site *site, enum task request, struct value *value)
{
	for (uint32_t tries = 0; !try_request(site, request, value); tries++) {
		if (tries == TRIES_MAX || (request == TASK_STORE && state.writers->fate != REFUSED))
			sim_fail(site->sim, "without faults, request %u gets %.80s", request,
			    state.writers->caller.text);
		site_run(site, 20 * SITE_STEP_NS);
	}
	return state.writers->reply;
}

static struct shard *
shard_of(const struct site *site, uint32_t number)
{
	return store_shard(stack_process(site->sim, number / state.workers)->workers.store, number % state.workers);
}

static void
check_copies(struct site *site, const struct value *value)
{
	const struct shape *shape = &shapes[value->kind];

	for (uint32_t i = 1; i <= (shape->is_one_key ? 1 : shape->count); i++) {
		uint32_t copies = 0;
		char key[32];

		snprintf(key, sizeof key, "{%td}%u", value - state.values, i);
		for (uint16_t node = 0; node < site->config.nodes; node++)
			copies += stack_item(site->sim, node, view_text(key)) != NULL;
		if (copies != site->config.replication)
			sim_fail(site->sim, "%s has %u copies right after its write", key, copies);
	}
}

/* Whether both this replica and the leader have a large value, or both lack it. */
static bool
agrees_with_leader(const struct site *site, uint16_t node, uint32_t number, bool has_value)
{
	char key[32];

	snprintf(key, sizeof key, "{%u}1", number);
	const uint16_t leader = stack_leader(site->sim, slot_of_key(view_text(key)));
	return shapes[state.values[number].kind].is_one_key && leader != node && leader != SIM_NOBODY &&
	    (stack_item(site->sim, node, view_text(key)) != NULL) == has_value &&
	    (stack_item(site->sim, leader, view_text(key)) != NULL) == has_value;
}

/*
 * All owners make room at the same time, and each leader replicates its evictions. So a replica may lose what it has
 * evicted and what its leaders have. The latter counts only against those leaders.
 */
static uint64_t
evicted_by_leaders(const struct site *site, uint16_t node, const bool *was_shared)
{
	uint64_t bytes = 0;

	for (uint32_t v = 0; v < state.count && state.policy == EVICTION_ALL; v++)
		if (was_shared[v] && agrees_with_leader(site, node, v, false))
			bytes += (uint64_t)shapes[state.values[v].kind].count * shapes[state.values[v].kind].len;
	return bytes;
}

static void
probe_eviction(struct site *site, enum form kind)
{
	const uint32_t shards = site->config.nodes * state.workers;
	uint64_t before[SITE_NODES_MAX * WORKERS_MAX];
	bool was_shared[SITE_NODES_MAX][VALUES_MAX] = { 0 };
	struct value *value = add_value(kind, true);

	for (uint16_t node = 0; node < site->config.nodes; node++)
		for (uint32_t v = 0; v < state.count; v++)
			was_shared[node][v] = agrees_with_leader(site, node, v, true);
	for (uint32_t i = 0; i < shards; i++)
		before[i] = shard_of(site, i)->item_bytes - shard_of(site, i)->trees.leaving.bytes;
	/* With a selective policy, the smallest owner decides how many large values all of them keep. */
	for (uint32_t i = 0; i < shards * shards && eviction_is_selective(state.policy); i++)
		if (before[i / shards] > before[i % shards])
			before[i / shards] = before[i % shards];
	insist(site, TASK_STORE, value);
	if (insist(site, TASK_COUNT, value) != shapes[kind].count)
		sim_fail(site->sim, "%ld of %u elements exist after their write", state.writers->reply,
		    shapes[kind].count);
	check_copies(site, value);
	for (uint32_t i = 0; i < shards; i++) {
		const uint16_t node = (uint16_t)(i / state.workers);
		const uint64_t excused = evicted_by_leaders(site, node, was_shared[node]);

		if (shard_of(site, i)->item_bytes + excused + SPARE_LOSS < before[i])
			sim_fail(site->sim, "a write has left %llu of %llu bytes",
			    (unsigned long long)shard_of(site, i)->item_bytes, (unsigned long long)before[i]);
	}
}

static struct value *
add_value_led_by(const struct site *site, uint16_t node)
{
	for (uint32_t tries = 0;; tries++) {
		struct value *value = add_value(LONG_STRING, true);
		char tag[24];

		snprintf(tag, sizeof tag, "%td", value - state.values);
		if (tries == TRIES_MAX || stack_leader(site->sim, slot_of_key(view_text(tag))) == node)
			return value;
	}
}

/* Writes at different leaders at once, until the nodes are full. */
static void
race(struct site *site)
{
	for (uint32_t round = 0; round < 2 * state.workers && !site->sim->failure[0]; round++) {
		for (uint32_t i = 0; i < WRITERS; i++)
			send_request(site->sim, &state.writers[i], TASK_STORE, add_value_led_by(site, (uint16_t)i));
		await_writers(site);
	}
}

/* For protected items, in the fullest shard. */
static int64_t
least_room(const struct site *site)
{
	int64_t least = INT64_MAX;

	for (uint32_t i = 0; i < site->config.nodes * state.workers; i++) {
		const struct shard *shard = shard_of(site, i);
		const uint64_t most = protection_bytes_max(shard->budget_bytes - shard->table_bytes);

		if ((int64_t)(most - shard->protection.bytes) < least)
			least = (int64_t)(most - shard->protection.bytes);
	}
	return least;
}

void
crowd_probe(struct site *site)
{
	await_writers(site);
	for (uint32_t kind = 0; state.policy != EVICTION_NONE && kind < FILLING; kind++)
		probe_eviction(site, kind);
	if (state.policy != EVICTION_ALL)
		race(site);
}

void
crowd_begin(struct site *site)
{
	const int64_t room = (1 + draw(5)) * (int64_t)MIB;

	await_writers(site);
	insist(site, TASK_STORE, add_value(LIST, false));
	for (uint32_t n = 18 * state.workers; n > 0 && (state.policy != EVICTION_NONE || least_room(site) > room); n--)
		try_request(site, TASK_STORE, add_value(FILLING, true));
	crowd_probe(site);
	if (least_room(site) < -MIB / 8)
		sim_fail(site->sim, "large writes have overfilled a node by %lld bytes", (long long)-least_room(site));
}

static void
verify(struct site *site)
{
	await_writers(site);
	if (insist(site, TASK_POP, state.values) != 1 && is_protected(state.values))
		sim_fail(site->sim, "the protected queue is gone");
	for (struct value *value = state.values + 1; value < state.values + state.count; value++) {
		const struct shape *shape = &shapes[value->kind];
		const long count = insist(site, TASK_COUNT, value);
		const bool is_right = count == 0 ? !(value->fate == DONE && is_protected(value)) :
		    value->fate != REFUSED && (count == shape->count || !(shape->is_one_key || is_protected(value)));

		if (!is_right)
			sim_fail(site->sim, "value %td has fate %u, and %ld of %u elements", value - state.values,
			    value->fate, count, shape->count);
	}
	for (uint32_t i = 0; i < site->config.nodes * state.workers && !site->sim->failure[0]; i++)
		if (shard_of(site, i)->reservations.held != 0)
			sim_fail(site->sim, "n%u keeps room for a write that has ended", i / state.workers + 1);
}

void
crowd_restart(struct site *site)
{
	verify(site);
	for (uint16_t node = 0; node < site->config.nodes; node++)
		site_kill(site, node);
	site_await_complete(site);
	verify(site);
}
