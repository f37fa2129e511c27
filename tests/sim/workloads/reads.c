#include "tests/sim/workloads/reads.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/checkers/registers.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/caller.h"

enum {
	BUSY_KEYS = 12, KEYS = BUSY_KEYS + 48, /* the others are read so rarely that they are evicted */
	NODES_MAX = 5, CLIENTS_PER_NODE = 4, READ_CLIENTS = NODES_MAX * CLIENTS_PER_NODE,
	NAME_SIZE = 32, RESULTS_MAX = 24, FILLER_KEY_LEN = 900, PAGED_LEN = 19000,
	NOT_A_VALUE = 1 << 20, /* the result of a write, and a value that exists only within a transaction */
};

#define UNSURE_NS (300 * NS_PER_MS) /* a key is read for this long after a write of unknown outcome */
#define PATIENCE_NS (30 * NS_PER_MS) /* of a reader, or a node that is cut off would soon have only waiting clients */
#define FOCUS_NS (30 * NS_PER_MS)

enum shape { SHAPE_STRING, SHAPE_HASH, SHAPE_SET, SHAPE_SORTED_SET, SHAPE_PAIR, SHAPE_PAGED_HASH };
enum errand { ERRAND_READ, ERRAND_WRITE, ERRAND_FLUSH, ERRAND_FILL };

struct key {
	char name[NAME_SIZE]; /* a pair's second key has a "b" behind it */
	enum shape shape;
	uint32_t generation;
	bool is_written;
	uint64_t renew_ns;    /* not 0: no more writes, because an earlier one may still take effect */
	struct judged_register judged;
	uint32_t flush_generation, flush_floor;
};

struct read_client {
	struct caller caller;
	enum errand errand;
	struct key *key;
	uint32_t generation, state;
	uint32_t values;      /* in each read's reply */
	uint32_t leading;     /* results in front of the read before a write */
	struct register_read read;
	uint64_t sent_ns;
};

static struct {
	struct prng prng;
	enum reads_company company;
	struct register_world world;
	struct key keys[KEYS];
	struct read_client clients[READ_CLIENTS];
	struct key *focus;    /* most reads are for this key until focus_ns */
	uint64_t focus_ns, changes, fillers;
	bool is_flushing, has_unsure_flush, is_ending;
} run;

static uint32_t
draw(uint32_t below)
{
	return (uint32_t)prng_below(&run.prng, below);
}

static void
renew_key(struct key *key)
{
	const uint32_t index = (uint32_t)(key - run.keys), generation = key->generation + 1;

	*key = (struct key){ .generation = generation };
	/* Eviction may take one key of a pair, and pages would fill its small caches. */
	key->shape = (enum shape)draw(run.company == READS_EVICTION ? SHAPE_PAIR : SHAPE_PAGED_HASH + 1);
	if (draw(4) == 0)
		key->shape = SHAPE_STRING;
	snprintf(key->name, sizeof key->name, "{%u}%u.%u", index / 2, index, generation);
}

void
reads_open(struct sim *sim, enum reads_company company)
{
	memset(&run, 0, sizeof run);
	run.prng.state = prng_next(&sim->prng);
	run.company = company;
	for (struct key *key = run.keys; key < run.keys + KEYS; key++)
		renew_key(key);
}

static uint64_t
count_at(const struct sim *sim, uint16_t node, enum counter counter)
{
	const struct process *process = stack_process(sim, node);
	uint64_t sum = 0;

	for (uint32_t w = 0; process && w < process->workers.count; w++)
		sum += counter_read(&process->workers.at[w]->s.counters, counter);
	return sum;
}

/* --- requests --------------------------------------------------------------------------------- */

static bool
is_ready_at(struct sim *sim, struct caller *caller, uint16_t node)
{
	if (caller->boot == 0 && stack_process(sim, node) &&
	    stack_connect(sim, node, SERVICE_RESP, (uint16_t)(1 + draw(60000)), &caller->socket))
		caller->boot = sim->nodes[node].cluster.config.boot;
	return caller_pipe(sim, caller) && !caller->is_busy;
}

static void
say_read(struct read_client *client)
{
	const char *name = client->key->name;

	if (client->key->shape == SHAPE_HASH || client->key->shape == SHAPE_PAGED_HASH)
		caller_say(&client->caller, client->values == 2 ? "HMGET %s a b\n" : "HGET %s a\n", name);
	else if (client->key->shape == SHAPE_SORTED_SET)
		caller_say(&client->caller, client->values == 2 ? "ZMSCORE %s a b\n" : "ZSCORE %s a\n", name);
	else if (client->key->shape == SHAPE_SET)
		caller_say(&client->caller, "SRANDMEMBER %s\n", name);
	else if (client->values == 2)
		caller_say(&client->caller, "MGET %s %sb\n", name, name);
	else /* in the form that client libraries send */
		caller_say(&client->caller, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(name), name);
}

static void
begin_read(struct read_client *client, struct key *key)
{
	client->errand = ERRAND_READ;
	client->key = key;
	client->generation = key->generation;
	client->values = key->shape == SHAPE_STRING || key->shape == SHAPE_SET ? 1 : 1 + draw(2);
	client->read = register_begin_read(&run.world, &key->judged);
	say_read(client);
}

static void
say_write(struct caller *caller, const struct key *key, uint32_t state, uint32_t ttl_ms)
{
	const char *name = key->name;

	if (key->judged.states[state] == REGISTER_ABSENT)
		caller_say(caller, "DEL %s %sb\n", name, name);
	else if (key->shape == SHAPE_STRING && ttl_ms != 0)
		caller_say(caller, "SET %s %u PX %u\n", name, state, ttl_ms);
	else if (key->shape == SHAPE_STRING)
		caller_say(caller, "SET %s %u\n", name, state);
	else if (key->shape == SHAPE_HASH)
		caller_say(caller, "HSET %s a %u b %u\n", name, state, state);
	else if (key->shape == SHAPE_PAGED_HASH) /* fields that are written together would stay flat */
		caller_say(caller, "MULTI\nHSET %s long %0*u\nHSET %s a %u b %u\nEXEC\n", name, PAGED_LEN, 0,
		    name, state, state);
	else if (key->shape == SHAPE_SORTED_SET)
		caller_say(caller, "ZADD %s %u a %u b\n", name, state, state);
	else if (key->shape == SHAPE_SET)
		caller_say(caller, "MULTI\nDEL %s\nSADD %s %u\nEXEC\n", name, name, state);
	else if (draw(2))
		caller_say(caller, "MSET %s %u %sb %u\n", name, state, name, state);
	else
		caller_say(caller, "MULTI\nSET %s %u\nSET %sb %u\nSET %s %u\nEXEC\n", name, NOT_A_VALUE, name, state,
		    name, state);
}

/* A busy key's write has a read before it and one behind it, in the same pipeline. A cold key is new, and unread. */
static void
begin_write(struct sim *sim, struct read_client *client, struct key *key)
{
	static const uint32_t ttls_ms[] = { 0, 0, 30, 100, 3600000 };
	const bool is_busy = key < run.keys + BUSY_KEYS;
	const uint32_t ttl_ms =
	    is_busy && key->shape == SHAPE_STRING ? ttls_ms[draw(sizeof ttls_ms / sizeof *ttls_ms)] : 0;
	const bool is_fleeting = run.company == READS_EVICTION || (ttl_ms != 0 && ttl_ms < MS_PER_SEC);

	client->leading = 0;
	if (is_busy && draw(2) == 0) { /* the reads between two writes make a stage (serve/read_order.h) */
		caller_say(&client->caller, "SET {%u}other 1\n", (unsigned)(key - run.keys) / 2);
		begin_read(client, key);
		say_read(client);
		say_read(client);
		client->leading = 1 + 2 * client->values;
	} else if (is_busy) {
		begin_read(client, key);
	} else {
		renew_key(key);
		client->key = key;
		client->values = 0;
	}
	client->errand = ERRAND_WRITE;
	client->state = register_write(&run.world, &key->judged,
	    draw(8) == 0 ? REGISTER_ABSENT : is_fleeting ? REGISTER_FLEETING : REGISTER_LASTING);
	key->is_written = true;
	say_write(&client->caller, key, client->state, ttl_ms);
	if (is_busy)
		say_read(client);
	if (is_busy && sim->now_ns >= run.focus_ns) {
		run.focus = key;
		run.focus_ns = sim->now_ns + FOCUS_NS + (is_fleeting ? ttl_ms % MS_PER_SEC * NS_PER_MS : 0);
	}
}

static void
begin_flush(struct read_client *client)
{
	for (struct key *key = run.keys; key < run.keys + KEYS; key++) {
		key->flush_generation = key->generation;
		key->flush_floor = key->judged.floor;
	}
	client->errand = ERRAND_FLUSH;
	run.is_flushing = true;
	run.world.flushed_until = UINT64_MAX;
	caller_say(&client->caller, draw(2) ? "FLUSHALL\n" : "FLUSHDB\n");
}

/* A long value evicts many keys at once, and their long names overflow the ring of store/absences.h. */
static void
say_fill(struct caller *caller, bool may_overflow)
{
	if (may_overflow && draw(64) == 0)
		caller_say(caller, "SETRANGE f%u %u x\n", (unsigned)++run.fillers, READS_SMALL_SHARD / 3);
	for (uint32_t i = 0; i < 4; i++)
		caller_say(caller, "SET f%0*u x\n", FILLER_KEY_LEN, (unsigned)++run.fillers);
}

static bool
only_reads(const struct sim *sim, const struct read_client *client)
{
	return client - run.clients < sim->node_count * CLIENTS_PER_NODE / 2;
}

static void
send_next(struct sim *sim, struct read_client *client)
{
	const uint32_t choice = only_reads(sim, client) ? 100 + draw(900) : draw(1000) / (1 + draw(2));
	struct key *key = &run.keys[draw(run.company == READS_EVICTION && choice < 10 ? KEYS : BUSY_KEYS)];

	if (choice < 15 && !key->is_written && key->renew_ns == 0) {
		begin_write(sim, client, key);
	} else if (choice == 15 && run.company == READS_FLUSHES && !run.is_flushing && draw(4) == 0) {
		begin_flush(client);
	} else if (choice >= 16 && choice < 36 && run.company == READS_EVICTION) {
		client->errand = ERRAND_FILL;
		say_fill(&client->caller, sim->seed / 4 % 2);
	} else if (choice >= 600) {
		begin_read(client, sim->now_ns < run.focus_ns && draw(4) ? run.focus : key);
	} else {
		return;
	}
	client->sent_ns = sim->now_ns;
	caller_send(sim, &client->caller);
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Returns the number of results, with 0 for a miss. Returns 0 if there was an error, or the connection has ended. */
static uint32_t
parse_results(const char *text, uint32_t results[RESULTS_MAX])
{
	uint32_t count = 0;

	for (const char *line = text; *line && *line != '-' && count < RESULTS_MAX; line = caller_next_line(line)) {
		if (strncmp(line, "+PONG", 5) == 0)
			return count;
		if (*line == '$' && line[1] != '-')
			results[count++] = (uint32_t)atoi(line = caller_next_line(line));
		else if (*line != '*')
			results[count++] = *line == '$' ? 0 : NOT_A_VALUE;
	}
	return 0;
}

static void
judge_read(struct sim *sim, const struct read_client *client, const struct register_read *read,
    const uint32_t *values, uint32_t last)
{
	struct key *key = client->key;
	const char *complaint = values[0] != values[client->values - 1] ? "shows a part of a step" :
	    register_end_read(&run.world, &key->judged, read, values[0], last);

	if (complaint)
		sim_fail(sim, "%s at n%u %s: read %u, floor %u, sent %u", key->name, client->caller.socket.node + 1u,
		    complaint, values[0], read->floor / 2, key->judged.sent);
}

static void
end_write(struct sim *sim, struct read_client *client, const uint32_t *results, uint32_t count)
{
	struct key *key = client->key;
	struct register_read behind = client->read;

	key->is_written = false;
	if (count == 0 || client->state + 1 == REGISTER_STATES_MAX)
		key->renew_ns = sim->now_ns + UNSURE_NS;
	if (count == 0)
		return;
	register_acknowledge(&key->judged, client->state);
	if (client->values == 0)
		return;
	judge_read(sim, client, &client->read, results + client->leading, client->state - 1);
	behind.floor = 2 * client->state;
	judge_read(sim, client, &behind, results + count - client->values, client->state);
}

static void
end_flush(bool is_acknowledged)
{
	run.is_flushing = false;
	run.has_unsure_flush |= !is_acknowledged;
	if (!run.has_unsure_flush)
		run.world.flushed_until = ++run.world.tick;
	for (struct key *key = run.keys; is_acknowledged && key < run.keys + KEYS; key++)
		if (key->flush_generation == key->generation)
			register_flushed(&key->judged, key->flush_floor);
}

static void
take_reply(struct sim *sim, struct read_client *client)
{
	uint32_t results[RESULTS_MAX], count;

	if (client->caller.is_busy && client->errand == ERRAND_READ && sim->now_ns > client->sent_ns + PATIENCE_NS &&
	    only_reads(sim, client) && caller_pipe(sim, &client->caller))
		caller_pipe(sim, &client->caller)->dead = true;
	if (!caller_receive(sim, &client->caller))
		return;
	if (strstr(client->caller.text, "-WRONGTYPE")) /* no name is used for two shapes */
		sim_fail(sim, "%s at n%u has the wrong type", client->key->name, client->caller.socket.node + 1u);
	count = parse_results(client->caller.text, results);
	if (client->errand == ERRAND_FLUSH)
		end_flush(count > 0);
	else if (client->errand == ERRAND_WRITE)
		end_write(sim, client, results, count);
	else if (client->errand == ERRAND_READ && count > 0 && client->generation == client->key->generation)
		judge_read(sim, client, &client->read, results, client->key->judged.sent);
}

/* --- steps ------------------------------------------------------------------------------------ */

static void
note_revivals(const struct sim *sim)
{
	uint64_t changes = 0;

	for (uint16_t node = 0; node < sim->node_count; node++)
		if (stack_process(sim, node))
			changes += stack_process(sim, node)->logic.replication.own_changes +
			    count_at(sim, node, COUNTER_READ_REPAIRS);
	if (changes != run.changes)
		run.world.revived_tick = ++run.world.tick;
	run.changes = changes;
}

/* Turns the readers to a key that its leader has evicted and a replica still has. */
static void
find_eviction(struct sim *sim)
{
	for (struct key *key = run.keys + BUSY_KEYS; key < run.keys + KEYS; key++) {
		const struct view name = view_text(key->name);
		const uint16_t leader = key->judged.sent > key->judged.gone && !key->is_written ?
		    stack_leader(sim, slot_of_key(name)) : SIM_NOBODY;

		if (leader == SIM_NOBODY || stack_item(sim, leader, name))
			continue;
		for (uint16_t node = 0; node < sim->node_count; node++)
			if (stack_process(sim, node) && stack_item(sim, node, name)) {
				run.focus = key;
				run.focus_ns = sim->now_ns + FOCUS_NS;
				return;
			}
	}
}

/* Now and then, stalls a worker whose write is about to be committed, while the node's other workers go on reading. */
static void
delay_publication(struct sim *sim)
{
	struct process *process = stack_process(sim, (uint16_t)draw(sim->node_count));
	const uint32_t worker = process ? draw(process->workers.count) : 0;

	if (worker == 0 || run.is_ending || draw(4) != 0 || process_thread(process, worker)->stall_ns != 0 ||
	    store_submitted(process->workers.store, worker) == store_committed(process->workers.store, worker))
		return;
	process_thread(process, worker)->stall_ns = FOCUS_NS;
	process_thread(process, worker)->stall_steps = 0;
	process_thread(process, worker)->stall_process = false;
}

void
reads_step(struct sim *sim)
{
	const uint32_t count = sim->node_count * CLIENTS_PER_NODE;

	note_revivals(sim);
	if (sim->seed / 2 % 2)
		delay_publication(sim);
	for (uint32_t i = 0; i < count; i++)
		take_reply(sim, &run.clients[i]);
	for (struct key *key = run.keys; key < run.keys + KEYS; key++)
		if (key->renew_ns != 0 && sim->now_ns >= key->renew_ns)
			renew_key(key);
	if (run.company == READS_EVICTION && (sim->now_ns >= run.focus_ns || run.focus < run.keys + BUSY_KEYS))
		find_eviction(sim);
	for (uint32_t i = 0; i < count && !run.is_ending; i++)
		if (is_ready_at(sim, &run.clients[i].caller, (uint16_t)(i % sim->node_count)))
			send_next(sim, &run.clients[i]);
}

void
reads_finish(struct sim *sim)
{
	run.is_ending = true;
	for (uint32_t i = 0, steps = 0; i < READ_CLIENTS; i += !run.clients[i].caller.is_busy) {
		reads_step(sim);
		if (run.clients[i].caller.is_busy && !caller_wait(sim, steps++, "a read or write gets no answer"))
			return;
	}
}

/* --- in a calm cluster ------------------------------------------------------------------------ */

/* Sends what the caller has said, and returns the replies. */
static const char *
call(struct sim *sim, struct caller *caller)
{
	caller_send(sim, caller);
	for (uint32_t steps = 0; !caller_receive(sim, caller) && caller_wait(sim, steps, "a call gets no answer");)
		steps++;
	return caller->text;
}

/* Returns how many reads of the commands the caller's node has answered as a replica. */
static uint64_t
count_local(struct sim *sim, struct caller *caller, const char *commands)
{
	const uint64_t before = count_at(sim, caller->socket.node, COUNTER_REPLICA_READS);

	caller_say(caller, "%s", commands);
	call(sim, caller);
	return count_at(sim, caller->socket.node, COUNTER_REPLICA_READS) - before;
}

static void
check_which_reads_stay(struct sim *sim, struct caller *leader, struct caller *replica)
{
	uint64_t local = 0;

	for (uint32_t i = 0; i < 20; i++) {
		count_local(sim, leader, "SET {calm}other 1\n");
		local += count_local(sim, replica, "GET {calm}\n");
	}
	if (local < 15)
		sim_fail(sim, "a replica answered %u of 20 reads while another key was written", (unsigned)local);
	if (count_local(sim, replica, "WATCH {calm}\n") + count_local(sim, replica, "GET {calm}\n") +
	    count_local(sim, replica, "MULTI\nGET {calm}\nEXEC\nTTL {calm}\n") > 0)
		sim_fail(sim, "a replica answered a read that is not plain");
}

static void
check_key_stays(struct sim *sim, struct caller *leader, struct caller *replica)
{
	for (uint32_t i = 0; i < 4 * WORKERS_MAX * READS_SMALL_SHARD / FILLER_KEY_LEN / 4 && !sim->failure[0]; i++) {
		say_fill(&leader[0], false);
		call(sim, leader);
		caller_say(replica, "GET {calm}\n");
		if (strncmp(call(sim, replica), "$-1", 3) == 0)
			sim_fail(sim, "a key was evicted although n%u reads it all the time",
			    replica->socket.node + 1u);
	}
}

static struct caller *
caller_at_owner(struct sim *sim, unsigned rank)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;
	const uint16_t position = ring_owner(&ring->table, slot_of_key(view_text("{calm}")), rank);
	const uint16_t node = sim_find(sim, ring->topology.members[position].id);
	struct caller *caller = &run.clients[node].caller;

	caller_receive(sim, caller); /* its node may have restarted */
	if (!is_ready_at(sim, caller, node))
		sim_fail(sim, "n%u accepts no connection", node + 1u);
	return caller;
}

void
reads_check_calm(struct sim *sim)
{
	struct caller *leader = caller_at_owner(sim, 0), *replica = caller_at_owner(sim, 1);
	uint64_t local = 0;

	if (sim->failure[0])
		return;
	/* Pruning begins a second after the last gap, and a replica may ask for its grant a second later. */
	for (uint32_t i = 0; i < 25 && local == 0 && !sim->failure[0]; i++) {
		count_local(sim, leader, "SET {calm} 1\n");
		sim_run(sim, sim->now_ns + 200 * NS_PER_MS);
		local = count_local(sim, replica, "GET {calm}\n");
	}
	if (local == 0)
		sim_fail(sim, "no replica answers reads");
	if (sim->failure[0])
		return;
	check_which_reads_stay(sim, leader, replica);
	if (run.company == READS_EVICTION)
		check_key_stays(sim, leader, replica);
}
