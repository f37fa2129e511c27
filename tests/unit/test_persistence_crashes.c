/*
 * Simulates the lives of a node with persistence: clients write, the disk fails now and then, and the node is stopped,
 * killed or loses power at any operation of the disk. After each start, every client's keys must be in a state that
 * they have had, and in none before the last one that the mode has promised.
 * TEST_SEED selects the first seed, and TEST_SEEDS their number.
 */
#include "tests/support/long.h"
#include "tests/support/seed.h"
#include "tests/unit/log_rig.h"

enum { KEYS = 8, STATES_MAX = 2048, LIVES = 5, LARGE_LEN = 270 << 10, NOTHING = 0 };

/* The number of each key's value. Keys 0 and 1 share a slot, and are only written together. */
struct state {
	uint32_t values[KEYS];
};

enum command { COMMAND_NONE, COMMAND_WRITE, COMMAND_FLUSH, COMMAND_SYNC, COMMAND_OTHER };

static struct client {
	struct state states[STATES_MAX];
	uint32_t count;
	uint32_t acknowledged, synced; /* the last state that was acknowledged; that was promised to be on the disk */
	enum command pending;
	struct state intended;         /* by the pending command */
	uint32_t lines_left;           /* of its reply */
	bool refused;
} clients[NODE_CLIENTS];

static struct prng prng;
static uint64_t seed;
static uint32_t next_value;
static bool may_be_empty; /* mode snapshot has retired the snapshot of a clean stop */
static struct { uint64_t checkpoints, failures, rollbacks, torn; } seen;

static bool
chance(uint32_t percent)
{
	return prng_below(&prng, 100) < percent;
}

static const char *
key_of(uint32_t client, uint32_t key)
{
	static char name[32];

	snprintf(name, sizeof name, key < 2 ? "{pair%u}%u" : "key%u.%u", client, key);
	return name;
}

/* What the workers have, committed or not. */
static struct state
peek(uint32_t client)
{
	struct state state = { { NOTHING } };

	for (uint32_t k = 0; k < KEYS; k++) {
		const struct item *item = node_item(key_of(client, k));

		if (item)
			state.values[k] = (uint32_t)strtoul((const char *)item_value(item).data, NULL, 10);
	}
	return state;
}

static bool
is_equal(const struct state *a, const struct state *b)
{
	return memcmp(a, b, sizeof *a) == 0;
}

static struct state *
last_state(struct client *client)
{
	return &client->states[client->count - 1];
}

static void
add_state(struct client *client, struct state state)
{
	assert_true(client->count < STATES_MAX);
	client->states[client->count++] = state;
}

/* --- clients ---------------------------------------------------------------------------------- */

static void
send_set(uint32_t c, uint32_t key, uint32_t len)
{
	static char text[LARGE_LEN + 128];
	const char *name = key_of(c, key);
	int at = snprintf(text, sizeof text, "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$%u\r\n", strlen(name), name, len);

	clients[c].intended.values[key] = ++next_value;
	snprintf(text + at, sizeof text - (size_t)at, "%-*u\r\n", (int)len, next_value);
	rig_write(&rig_streams[c], text);
}

static void
expect(uint32_t c, enum command command, const char *text, uint32_t lines)
{
	rig_write(&rig_streams[c], text);
	clients[c].pending = command;
	clients[c].lines_left = lines;
	clients[c].refused = false;
}

static bool
is_any_pending(enum command command)
{
	for (uint32_t c = 0; c < NODE_CLIENTS; c++)
		if (command == COMMAND_NONE ? clients[c].pending != COMMAND_NONE : clients[c].pending == command)
			return true;
	return false;
}

static void
send_command(uint32_t c)
{
	uint32_t kind = (uint32_t)prng_below(&prng, 100), key = 2 + (uint32_t)prng_below(&prng, KEYS - 2);
	uint32_t len = chance(20) ? 12 + (uint32_t)prng_below(&prng, 9000) : 12;
	char text[64];

	clients[c].intended = *last_state(&clients[c]);
	if (kind < 50) {
		send_set(c, key, len);
		expect(c, COMMAND_WRITE, "", 1);
	} else if (kind < 70) {
		len = chance(5) ? LARGE_LEN : len;
		rig_write(&rig_streams[c], "MULTI\r\n");
		send_set(c, 0, len);
		send_set(c, 1, 12);
		expect(c, COMMAND_WRITE, "EXEC\r\n", 6);
	} else if (kind < 85) {
		clients[c].intended.values[key] = NOTHING;
		snprintf(text, sizeof text, "DEL %s\r\n", key_of(c, key));
		expect(c, COMMAND_WRITE, text, 1);
	} else if (kind < 90 && persistence_logs_changes(&node.state)) {
		expect(c, COMMAND_SYNC, "WAITAOF 1 0 0\r\n", 3);
	} else if (kind < 93) {
		expect(c, COMMAND_SYNC, "SAVE\r\n", 1);
	} else if (kind < 96) {
		expect(c, COMMAND_OTHER, "BGSAVE\r\n", 1);
	} else if (!is_any_pending(COMMAND_NONE)) {
		for (uint32_t other = 0; other < NODE_CLIENTS; other++)
			clients[other].intended = (struct state){ { NOTHING } };
		expect(c, COMMAND_FLUSH, "FLUSHALL\r\n", 1);
	}
}

/* A write that was refused or has timed out has happened as a whole or not at all. */
static void
end_write(uint32_t c, bool acknowledged)
{
	struct client *client = &clients[c];
	struct state now = peek(c);

	if (!is_equal(&now, &client->intended) && (acknowledged || !is_equal(&now, last_state(client))))
		fail_msg("seed %llu: client %u reads what it has not written", (unsigned long long)seed, c);
	add_state(client, now);
	if (acknowledged)
		client->acknowledged = client->count - 1;
	if (acknowledged && node.state.mode == PERSISTENCE_ALWAYS)
		client->synced = client->acknowledged;
}

static void
read_replies(uint32_t c)
{
	struct client *client = &clients[c];

	for (const char *line = rig_read(&rig_streams[c]); *line; line = strchr(line, '\n') + 1) {
		assert_true(client->lines_left > 0);
		client->refused |= *line == '-';
		client->lines_left = *line == '-' && client->pending == COMMAND_SYNC ? 0 : client->lines_left - 1;
	}
	if (client->pending == COMMAND_NONE || client->lines_left > 0)
		return;
	assert_true(!client->refused || node.state.errors > 0);
	for (uint32_t other = 0; other < NODE_CLIENTS; other++)
		if (client->pending == COMMAND_FLUSH || (client->pending == COMMAND_WRITE && other == c))
			end_write(other, !client->refused);
	if (client->pending == COMMAND_SYNC && !client->refused) {
		client->synced = client->acknowledged;
		may_be_empty = false;
	}
	client->pending = COMMAND_NONE;
}

/* --- lives ------------------------------------------------------------------------------------ */

static void
run_life(void)
{
	for (uint32_t steps = 200 + (uint32_t)prng_below(&prng, 1200); steps > 0 && !disk.dead; steps--) {
		uint32_t c = (uint32_t)prng_below(&prng, NODE_CLIENTS);

		if (clients[c].pending == COMMAND_NONE && !is_any_pending(COMMAND_FLUSH) && chance(40))
			send_command(c);
		rig_poll((uint32_t)prng_below(&prng, rig.worker_count));
		for (c = 0; c < NODE_CLIENTS; c++)
			read_replies(c);
		if (chance(40))
			node_record();
		if (chance(20))
			pass_ms(chance(3) ? 150 : 2);
	}
	for (uint32_t c = 0; c < NODE_CLIENTS; c++)
		if (clients[c].pending == COMMAND_WRITE || is_any_pending(COMMAND_FLUSH))
			add_state(&clients[c], clients[c].intended);
	seen.checkpoints += node.state.checkpoints;
	seen.failures += node.state.failed;
}

/* Returns whether acknowledged writes are promised to be there. */
static bool
end_life(void)
{
	bool is_intact = persistence_logs_changes(&node.state) && node.state.errors == 0, may_fail;

	if (disk.dead || chance(60)) {
		node_kill();
	} else {
		may_fail = disk.error_percent > 0 || disk.operations_left > 0;
		if (node_stop()) {
			disk_lose_power(&disk);
			return true;
		}
		assert_true(may_fail);
		is_intact = false;
	}
	if (chance(50))
		return is_intact;
	disk_lose_power(&disk);
	return false;
}

static void
check_start(bool has_all)
{
	static const struct state empty;

	for (uint32_t c = 0; c < NODE_CLIENTS; c++) {
		struct client *client = &clients[c];
		struct state now = peek(c);
		uint32_t at = client->count, least = has_all ? client->acknowledged : client->synced;

		while (at > least && !is_equal(&client->states[at - 1], &now))
			at--;
		if (at == least && !(may_be_empty && !has_all && is_equal(&now, &empty)))
			fail_msg("seed %llu: client %u has lost a promised write, or has a state that never was",
			    (unsigned long long)seed, c);
		seen.rollbacks += at <= client->acknowledged;
		client->count = client->acknowledged = client->synced = 0;
		client->pending = COMMAND_NONE;
		client->lines_left = 0;
		add_state(client, now);
	}
	seen.torn += node.startup.reader.torn_bytes > 0;
}

static void
run_seed(enum persistence_mode mode)
{
	uint64_t snapshot_ms;
	bool has_all = true;

	prng.state = prng_first(seed);
	node_reset(seed);
	disk.keeps_failed_pages = seed % 2;
	snapshot_ms = mode == PERSISTENCE_SNAPSHOT && chance(60) ? 100 : 0;
	may_be_empty = false;
	for (uint32_t c = 0; c < NODE_CLIENTS; c++) {
		clients[c].count = clients[c].acknowledged = clients[c].synced = 0;
		add_state(&clients[c], (struct state){ { NOTHING } });
	}
	for (uint32_t life = 0; life <= LIVES; life++) {
		if (!node_start(mode, 1 + (uint32_t)prng_below(&prng, 3), snapshot_ms))
			fail_msg("seed %llu: the node does not start: %s", (unsigned long long)seed, node.error.text);
		check_start(has_all);
		may_be_empty = node.recorder->writer.manifest.first.segment == 0;
		if (life == LIVES)
			break;
		disk.error_percent = chance(30) ? 1 + (uint32_t)prng_below(&prng, 3) : 0;
		disk.operations_left = chance(50) ? 1 + (uint32_t)prng_below(&prng, 400) : 0;
		run_life();
		has_all = end_life();
		node.date_ms += prng_below(&prng, 3000);
	}
	node_kill();
}

static void
run_seeds(enum persistence_mode mode)
{
	const char *count = getenv("TEST_SEEDS");
	uint64_t seeds = count ? strtoull(count, NULL, 10) : short_or_long(4, 10);

	memset(&seen, 0, sizeof seen);
	seed = test_seed(1);
	for (uint64_t i = 0; i < seeds; i++, seed++)
		run_seed(mode);
	disk_reset(&disk, 0);
	print_message("%llu checkpoints, %llu lives ended with a failed log, %llu rollbacks, %llu torn tails\n",
	    (unsigned long long)seen.checkpoints, (unsigned long long)seen.failures, (unsigned long long)seen.rollbacks,
	    (unsigned long long)seen.torn);
	assert_true(seeds < 10 || seen.checkpoints > seeds);
}

static void
mode_always_loses_no_acknowledged_write(void **state)
{
	(void)state;
	run_seeds(PERSISTENCE_ALWAYS);
	assert_int_equal(seen.rollbacks, 0);
}

static void
mode_batch_loses_only_a_tail_and_only_with_the_power(void **state)
{
	(void)state;
	run_seeds(PERSISTENCE_BATCH);
}

static void
mode_snapshot_returns_to_a_state_since_the_last_save(void **state)
{
	(void)state;
	run_seeds(PERSISTENCE_SNAPSHOT);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(mode_always_loses_no_acknowledged_write),
		cmocka_unit_test(mode_batch_loses_only_a_tail_and_only_with_the_power),
		cmocka_unit_test(mode_snapshot_returns_to_a_state_since_the_last_save),
	};

	return cmocka_run_group_tests_name("persistence_crashes", tests, NULL, NULL);
}
