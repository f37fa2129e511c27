/* Connections to a node of a cluster: keys of other nodes, asked for in batches. */
#include "tests/support/seed.h"
#include "tests/unit/resp_fleet_rig.h"

#include "base/prng.h"
#include "proto/walk.h"
#include "store/shard.h"
#include "tests/unit/stream_rig.h"

static int
stop(void **state)
{
	(void)state;
	rig_node = 0;
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		rig_streams[k].dead |= rig_streams[k].open;
	fleet_settle();
	for (uint32_t w = 0; w < 2; w++) {
		assert_int_equal(rig_blocks[w].used, 0);
		blocks_deinit(&rig_blocks[w]);
		assert_int_equal(rigs[0].workers[w]->s.serve->mails.out, 0);
	}
	memset(rig_blocks, 0, sizeof rig_blocks);
	for (unsigned node = 0; node < 3; node++) { /* what workers have let go of is found when there is need */
		struct forward *forward = &fleet.forwards[node];

		for (uint32_t i = 0; i < FORWARD_LENT_MAX; i++)
			assert_false(atomic_load(&forward->lents[i].out));
		blocks_check(&forward->blocks);
	}
	fleet_stop();
	return 0;
}

static void
talk(struct rig_stream *s, const char *text, const char *answer)
{
	rig_node = 0;
	rig_write(s, text);
	fleet_settle();
	assert_string_equal(rig_read(s), answer);
}

static const char *
keyed(const char *format, unsigned node)
{
	static char texts[16][128];
	static uint32_t at;
	char *text = texts[at++ % 16];

	snprintf(text, sizeof texts[0], format, fleet_key_of(node, 0));
	return text;
}

static void
keys_of_other_nodes_are_asked_for_and_answered_in_order(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	for (unsigned n = 0; n < 3; n++) {
		rig_write(s, keyed("get %s\n", n));
		rig_write(s, keyed("set %s 1\n", n));
	}
	rig_write(s, "ping\n");
	for (unsigned n = 0; n < 3; n++) {
		rig_write(s, keyed("get %s\n", n));
		rig_write(s, keyed("append %s 2\n", n));
		rig_write(s, keyed("get %s\n", n));
		rig_write(s, keyed("incr %s 30\n", n));
	}
	talk(s, "", "not_found\nok\nnot_found\nok\nnot_found\nok\nok\n=1\nok\n=12\n42\n=1\nok\n=12\n42\n=1\nok\n=12\n42\n");
	assert_true(fleet.forwards[1].counters.run > 0 && fleet.forwards[2].counters.run > 0);
}

static void
large_values_go_to_other_nodes_and_come_from_them(void **state)
{
	static const uint32_t lens[] = { 1024, 5000, 100000, VALUE_LEN_MAX - 1, VALUE_LEN_MAX };
	struct rig_stream *s = rig_connect(1, 0);
	char *value = malloc(VALUE_LEN_MAX + 10);

	(void)state;
	for (unsigned n = 0; n < 3; n++)
		for (uint32_t i = 0; i < sizeof lens / sizeof *lens; i++) {
			char head[128];

			snprintf(head, sizeof head, "body %s %u\n", fleet_key_of(n, 0), lens[i]);
			value[0] = '=';
			memset(value + 1, 'a' + (int)i, lens[i]);
			strcpy(value + 1 + lens[i], "\n");
			rig_node = 0;
			rig_write(s, head);
			rig_put(s, value + 1, 700);
			fleet_settle();
			rig_put(s, value + 701, lens[i] + 1 - 700);
			talk(s, "", "ok\n");
			talk(s, keyed("get %s\n", n), value);
		}
	free(value);
}

static void
many_large_values_of_one_pass_come_in_several_messages(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	uint32_t len = 300000;
	char *text = malloc(len + 200), *answer = calloc(1, 10 * (len + 2) + 1);

	(void)state;
	for (uint32_t k = 0; k < 10; k++) {
		uint32_t head = (uint32_t)sprintf(text, "body %s %u\n", fleet_key_of(1, k), len);

		memset(text + head, 'a' + (int)k, len);
		strcpy(text + head + len, "\n");
		sprintf(answer + strlen(answer), "=%.*s", (int)len + 1, text + head);
		talk(s, text, "ok\n");
	}
	for (uint32_t k = 0; k < 10; k++) {
		sprintf(text, "get %s\n", fleet_key_of(1, k));
		rig_write(s, text);
	}
	talk(s, "", answer);
	free(text);
	free(answer);
}

static void
writes_that_need_several_messages_keep_their_order(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	uint32_t len = 400000;
	const char *key = fleet_key_of(1, 0);
	char *text = malloc(len + 200);

	(void)state;
	fleet.backwards = true;
	rig_node = 0;
	for (uint32_t k = 0; k < 5; k++) {
		uint32_t head = (uint32_t)sprintf(text, "%s %s ", k ? "append" : "set", key);

		memset(text + head, 'a' + (int)k, k < 2 ? len : 10000);
		strcpy(text + head + (k < 2 ? len : 10000), "\n");
		rig_write(s, text);
	}
	sprintf(text, "set %s last\nget %s\n", key, key);
	rig_write(s, text);
	rig_poll(0);
	fleet_settle();
	assert_string_equal(rig_read(s), "ok\nok\nok\nok\nok\nok\n=last\n");
	free(text);
}

static void
a_flush_is_every_members(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	uint64_t absent[FORWARD_ABSENT_MAX];

	(void)state;
	for (unsigned n = 0; n < 3; n++)
		rig_write(s, keyed("set %s 1\n", n));
	rig_write(s, "flush\n");
	for (unsigned n = 0; n < 3; n++)
		rig_write(s, keyed("get %s\n", n));
	rig_write(s, keyed("set %s 2\n", 1));
	talk(s, keyed("get %s\n", 1), "ok\nok\nok\nok\nnot_found\nnot_found\nnot_found\nok\n=2\n");
	fleet.dead[2] = true;
	assert_int_equal(forward_absent(&fleet.forwards[0], absent), 0);
	talk(s, "flush\nping\n", "partial\nok\n");
	talk(s, "flush\n", "partial\n");
	assert_int_equal(forward_absent(&fleet.forwards[0], absent), 1);
	assert_int_equal(absent[0], fleet.ids[2]);
	talk(s, keyed("get %s\n", 1), "not_found\n");
	fleet.dead[2] = false;
}

/* As many rounds as flushes, each with a slot: more than there are, if those that wait for the next one kept theirs. */
static void
pipelined_flushes_of_many_connections_are_all_answered(void **state)
{
	enum { STREAMS = 40 };
	char answer[FRAME_OPS_MAX * 8] = "";

	(void)state;
	rig_node = 0;
	for (uint32_t i = 0; i < FRAME_OPS_MAX / 4; i++)
		strcat(answer, "ok\n=value\nok\nok\n");
	for (uint32_t k = 0; k < STREAMS; k++) {
		rig_connect(0, k);
		for (uint32_t i = 0; i < FRAME_OPS_MAX / 4; i++) {
			rig_write(&rig_streams[k], keyed("set %s value\n", 1 + k % 2));
			rig_write(&rig_streams[k], keyed("get %s\n", 1 + k % 2));
			rig_write(&rig_streams[k], "flush\nflush\n");
		}
	}
	fleet_settle();
	for (uint32_t k = 0; k < STREAMS; k++)
		assert_string_equal(rig_read(&rig_streams[k]), answer);
}

static void
a_guard_holds_on_another_node(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	char text[256];

	(void)state;
	for (unsigned n = 0; n < 3; n++) {
		const char *key = fleet_key_of(n, 0);

		snprintf(text, sizeof text, "guard %s 0 2;set %s 1;get %s;ping\n", key, key, key);
		talk(s, text, "ok\nok\n=1\nok\n");
		talk(s, text, "changed\nchanged\nchanged\nok\n");
		/* What is no operation goes nowhere, and counts all the same. */
		snprintf(text, sizeof text, "guard %s 99 3;set %s 7;nonsense;set %s 8;append %s 2\nget %s\n", key, key, key, key, key);
		talk(s, text, n ? "changed\nchanged\nbad_request\nchanged\nok\n=12\n" : "changed\nchanged\nchanged\nchanged\nok\n=12\n");
	}
}

static void
what_is_not_answered_says_why(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	talk(s, keyed("set %s 1\n", 1), "ok\n");
	/* Dead: a get is a miss, a write is told. */
	fleet.dead[1] = true;
	rig_write(s, keyed("get %s\n", 1));
	talk(s, keyed("set %s 2\n", 1), "not_found\nowner_dead\n");
	fleet.dead[1] = false;
	/* Silent. */
	fleet.deaf[1] = true;
	talk(s, keyed("set %s 3\n", 1), "");
	assert_true(s->paused);
	fleet_wait(FORWARD_PATIENCE_NS);
	rig_node = 0;
	assert_string_equal(rig_read(s), "owner_timeout\n");
	fleet.deaf[1] = false;
	/* The link is full for as long as there is patience. */
	fleet.full = true;
	talk(s, keyed("set %s 4\n", 1), "");
	fleet_wait(FORWARD_PATIENCE_NS);
	assert_string_equal(rig_read(s), "busy\n");
	fleet.full = false;
	talk(s, keyed("get %s\n", 1), "=1\n");
}

/* "busy" says that nothing was executed: a client that then repeated its increment counted twice. */
static void
an_increment_whose_result_finds_no_room_is_not_called_busy(void **state)
{
	struct blocks *blocks = &fleet.forwards[0].blocks;
	struct rig_stream *s = rig_connect(0, 0);
	void *taken[FORWARD_BLOCKS / BLOCK_MAX];

	(void)state;
	fleet_do(1, rig_set(fleet_key_of(1, 0), "1"));
	for (uint32_t i = 0; i < FORWARD_BLOCKS / BLOCK_MAX; i++)
		assert_non_null(taken[i] = blocks_take(blocks, BLOCK_MAX));
	rig_node = 0;
	rig_write(s, keyed("incr %s 30\n", 1));
	talk(s, keyed("get %s\n", 1), "owner_timeout\nbusy\n");
	for (uint32_t i = 0; i < FORWARD_BLOCKS / BLOCK_MAX; i++)
		blocks_give(blocks, taken[i], BLOCK_MAX);
	talk(s, keyed("get %s\n", 1), "=31\n");
}

static void
tables_that_differ_are_tried_again(void **state)
{
	static const uint8_t without[] = { RING_ALIVE, RING_LEFT, RING_ALIVE };
	struct rig_stream *s = rig_connect(0, 0);
	const char *key = fleet_key_of(1, 0);
	char text[64];

	(void)state;
	/* The others know already that node 1 owns nothing any more: it says so, and time tells. */
	fleet_publish(1, 2, 3, without);
	fleet_publish(2, 2, 3, without);
	snprintf(text, sizeof text, "set %s 1\n", key);
	talk(s, text, "");
	fleet_publish(0, 2, 3, without);
	fleet_settle();
	rig_node = 0;
	assert_string_equal(rig_read(s), "ok\n");
	snprintf(text, sizeof text, "get %s\n", key);
	talk(s, text, "=1\n");
	assert_true(fleet.forwards[0].counters.stale > 0);
}

/* What a neighbour was to run has become another node's meanwhile: the neighbour's slot comes home by way of the core, too. */
static void
slots_that_move_while_workers_are_asked_are_asked_elsewhere(void **state)
{
	static const uint8_t without_first[3] = { RING_LEFT, RING_ALIVE, RING_ALIVE };
	struct rig_stream *s = rig_connect(0, 0);
	const char *own = fleet_key_of(0, 0);

	(void)state;
	for (uint32_t k = 1; slot_of_key(view_of(own, (uint32_t)strlen(own))) % 2 == 0; k++)
		own = fleet_key_of(0, k);
	rigs[0].workers[1]->stuck = true;
	rig_node = 0;
	rig_write(s, "set ");
	rig_write(s, own);
	rig_write(s, keyed(" 1\nset %s 2\n", 1));
	rig_write(s, "get ");
	rig_write(s, own);
	rig_write(s, keyed("\nget %s\n", 1));
	fleet_settle();
	for (unsigned node = 0; node < 3; node++)
		fleet_publish(node, 2, 3, without_first);
	rigs[0].workers[1]->stuck = false;
	talk(s, "", "ok\nok\n=1\n=2\n");
}

/* The slots move when all others have answered, and before the connection's own worker does its part: "ok" would be said of a write that nobody finds. */
static void
slots_that_move_before_the_pass_is_run_are_asked_elsewhere(void **state)
{
	static const uint8_t without_first[3] = { RING_LEFT, RING_ALIVE, RING_ALIVE };
	struct rig_stream *s = rig_connect(0, 0);
	const char *own = fleet_key_of(0, 0);
	char text[64];

	(void)state;
	for (uint32_t k = 1; slot_of_key(view_text(own)) % 2 != 0; k++)
		own = fleet_key_of(0, k);
	snprintf(text, sizeof text, "set %s 1\nget %s\n", own, own);
	rig_node = 0;
	rig_write(s, text);
	rig_write(s, keyed("set %s 2\n", 1));
	rig_poll(0);
	rigs[0].workers[0]->stuck = true;
	fleet_settle();
	for (unsigned node = 0; node < 3; node++)
		fleet_publish(node, 2, 3, without_first);
	rigs[0].workers[0]->stuck = false;
	talk(s, "", "ok\n=1\nok\n");
	snprintf(text, sizeof text, "get %s\n", own);
	talk(s, text, "=1\n");
}

static void
without_a_topology_all_is_busy(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	const struct serve_ring *ring = atomic_load(&fleet.published[0]);

	(void)state;
	atomic_store(&fleet.published[0], NULL);
	talk(s, "ping\nget a\nset a 1\nflush\n", "ok\nbusy\nbusy\nbusy\n");
	atomic_store(&fleet.published[0], ring);
}

/* Several passes are parsed before the first is composed: whether a pass ends inside a get, its own requests say. */
static void
an_error_line_before_a_get_over_two_passes_silences_nothing(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	const struct serve_ring *ring = atomic_load(&fleet.published[0]);
	char answers[128 * 64] = "";

	(void)state;
	s->service = SERVICE_MEMCACHED_STREAM;
	atomic_store(&fleet.published[0], NULL);
	for (unsigned i = 0; i < FRAME_OPS_MAX * 2 - 1; i++)
		rig_write(s, "get a\r\n");
	for (unsigned i = 0; i < FRAME_OPS_MAX * 2; i++)
		strcat(answers, "SERVER_ERROR busy: this node has not joined its cluster yet\r\n");
	talk(s, "get a b c\r\n", answers);
	atomic_store(&fleet.published[0], ring);
}

#define TIMED_OUT "-ERR the key's owner did not answer in time; a write may have happened\r\n"
#define READ_TIMED_OUT "-ERR the key's owner did not answer in time\r\n"
#define OWNER_DEAD "-ERR unavailable: the node that owns the key is dead; nothing was executed\r\n"

/* nil means that a key has changed and nothing was executed; a client that tries again then writes twice. */
static void
an_exec_whose_guards_nobody_answered_is_not_nil(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	s->service = SERVICE_RESP;
	rig_write(s, keyed("SET %s 1\r\n", 1));
	rig_write(s, keyed("WATCH %s\r\nMULTI\r\n", 1));
	talk(s, keyed("SET %s 2\r\n", 1), "+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n");
	fleet.deaf[1] = true;
	talk(s, "EXEC\r\nPING\r\n", "");
	fleet_wait(FORWARD_PATIENCE_NS);
	rig_node = 0;
	assert_string_equal(rig_read(s), TIMED_OUT "+PONG\r\n");
	fleet.deaf[1] = false;
	rig_write(s, keyed("WATCH %s\r\nMULTI\r\n", 1));
	talk(s, keyed("SET %s 3\r\n", 1), "+OK\r\n+OK\r\n+QUEUED\r\n");
	fleet.dead[1] = true;
	talk(s, "EXEC\r\nPING\r\n", OWNER_DEAD "+PONG\r\n");
	fleet.dead[1] = false;
	talk(s, keyed("GET %s\r\n", 1), "$1\r\n1\r\n");
}

/* Commands without a key in a guarded EXEC: nobody is to be asked for them, and they are not counted among what a guard holds back. */
static void
an_exec_with_commands_without_keys_holds_on_any_node(void **state)
{
	static const uint8_t without_first[3] = { RING_LEFT, RING_ALIVE, RING_ALIVE }; /* slot 0, too, is another node's */
	struct rig_stream *s = rig_connect(0, 0), *other = rig_connect(0, 1);

	(void)state;
	s->service = other->service = SERVICE_RESP;
	for (unsigned n = 0; n < 3; n++)
		fleet_publish(n, 2, 3, without_first);
	for (unsigned n = 1; n < 3; n++) {
		rig_write(s, keyed("WATCH %s\r\nMULTI\r\nPING\r\n", n));
		rig_write(s, keyed("SET %s 1\r\nPING\r\n", n));
		rig_write(s, keyed("APPEND %s 2\r\nPING\r\n", n));
		talk(s, "", "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
		rig_write(s, keyed("EXEC\r\nGET %s\r\n", n));
		talk(s, "", "*5\r\n+PONG\r\n+OK\r\n+PONG\r\n:2\r\n+PONG\r\n$2\r\n12\r\n");
		rig_write(s, keyed("WATCH %s\r\nMULTI\r\nPING\r\n", n));
		talk(s, keyed("APPEND %s 3\r\nPING\r\n", n), "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
		talk(other, keyed("SET %s 7\r\n", n), "+OK\r\n");
		rig_write(s, keyed("EXEC\r\nAPPEND %s 8\r\n", n));
		talk(s, keyed("GET %s\r\nPING\r\n", n), "*-1\r\n:2\r\n$2\r\n78\r\n+PONG\r\n");
	}
}

enum { KEYS_A_NODE = 40 };

/* A RESP connection to node 0, and so many keys on each node. */
static struct rig_stream *
fill_all(void)
{
	struct rig_stream *s = rig_connect(0, 0);

	s->service = SERVICE_RESP;
	for (uint32_t i = 0; i < 3 * KEYS_A_NODE; i++) {
		char text[64];

		snprintf(text, sizeof text, "SET %s 1\r\n", fleet_key_of(i % 3, i / 3));
		talk(s, text, "+OK\r\n");
	}
	return s;
}

/* One step of a scan: counts the keys of each node in `told`, at most once for each; returns the next cursor. */
static uint64_t
scan_step(struct rig_stream *s, uint64_t cursor, uint32_t told[3])
{
	char text[64], *at, *end;

	snprintf(text, sizeof text, "SCAN %llu COUNT 3\r\n", (unsigned long long)cursor);
	rig_node = 0;
	rig_write(s, text);
	fleet_settle();
	at = (char *)(uintptr_t)rig_read(s);
	assert_memory_equal(at, "*2\r\n$", 5);
	at = strchr(at + 5, '\n') + 1;
	cursor = strtoull(at, &end, 10);
	for (at = end; (at = strstr(at, "key-")) != NULL; at = end) {
		end = strchr(at, '\r');
		*end = 0;
		told[fleet_owner(at)]++;
		*end = '\r';
	}
	return cursor;
}

static void
who_can_get_every_key_is_told_of_every_key(void **state)
{
	struct rig_stream *s = fill_all();
	uint32_t told[3] = { 0 }, had[3] = { 0 };
	uint64_t cursor = 0;

	(void)state;
	talk(s, "DBSIZE\r\nPING\r\n", ":120\r\n+PONG\r\n");
	talk(s, "MULTI\r\nDBSIZE\r\nPING\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:120\r\n+PONG\r\n");
	rig_write(s, "KEYS *\r\n");
	fleet_settle();
	assert_memory_equal(rig_read(s), "*120\r\n", 6);
	do
		cursor = scan_step(s, cursor, told);
	while (cursor != 0);
	for (unsigned n = 0; n < 3; n++)
		assert_int_equal(told[n], KEYS_A_NODE);
	for (uint32_t i = 0; i < 60; i++) {
		char *key;

		rig.now.mono_ns += 12345;
		rig_write(s, "RANDOMKEY\r\n");
		fleet_settle();
		key = strstr(rig_read(s), "key-");
		*strchr(key, '\r') = 0;
		had[fleet_owner(key)]++;
	}
	for (unsigned n = 0; n < 3; n++)
		assert_in_range(had[n], 5, 40);
	talk(s, "FLUSHALL\r\nRANDOMKEY\r\nDBSIZE\r\n", "+OK\r\n$-1\r\n:0\r\n");
}

static bool
before_with_time(uint32_t worker)
{
	rig.now.mono_ns += NS_PER_MS;
	return rig_streams_before(worker);
}

/* The refusal comes before the table is read, so it is enough that the table claims to be large. */
static void
a_table_beyond_the_cursors_of_an_earlier_release_is_not_listed_for_it(void **state)
{
	struct rig_stream *s = fill_all();
	struct ring_snapshot *ring = &fleet.rings[1][fleet.turns[1] % 2].snapshot;
	struct shard *shard = store_shard(rigs[1].store, 0);
	const uint64_t entries = shard->entries;

	(void)state;
	ring->feature_level = FEATURE_RELEASE_0_5 - 1;
	talk(s, "KEYS none\r\n", "*0\r\n");
	shard->entries = (1 << WALK_POSITION_BITS) + 1;
	rigs[0].before = before_with_time; /* the walk asks again until its time is up */
	rig_write(s, "KEYS none\r\n");
	fleet_settle();
	shard->entries = entries;
	assert_non_null(strstr(rig_read(s), "-TRYAGAIN"));
}

static void
keys_of_an_absent_node_are_not_left_out_in_silence(void **state)
{
	struct rig_stream *s = fill_all();
	uint32_t told[3] = { 0 };
	uint64_t cursor = 0;
	char text[64];

	(void)state;
	while (told[1] == 0)
		cursor = scan_step(s, cursor, told);
	snprintf(text, sizeof text, "SCAN %llu\r\n", (unsigned long long)cursor);
	fleet.dead[1] = true;
	for (uint32_t i = 0; i < 3; i++)
		talk(s, (const char *[]){ "DBSIZE\r\n", "KEYS *\r\n", text }[i], "-CLUSTERDOWN n2 is dead; its keys would be missing\r\n");
	rig_write(s, "RANDOMKEY\r\n");
	fleet_settle();
	assert_non_null(strstr(rig_read(s), "key-"));
	fleet.dead[1] = false;
	fleet.deaf[1] = true;
	talk(s, "DBSIZE\r\nPING\r\n", "");
	fleet_wait(FORWARD_PATIENCE_NS);
	rig_node = 0;
	assert_string_equal(rig_read(s), "-ERR unavailable: n2 did not answer in time; its keys would be missing\r\n+PONG\r\n");
	fleet.deaf[1] = false;
	do /* the cursor is as good as before */
		cursor = scan_step(s, cursor, told);
	while (cursor != 0);
	assert_int_equal(told[1], KEYS_A_NODE);
	assert_int_equal(told[2], KEYS_A_NODE);
	talk(s, "FLUSHALL\r\n", "+OK\r\n");
	fleet.dead[1] = true;
	talk(s, "RANDOMKEY\r\n", "-CLUSTERDOWN n2 is dead; its keys would be missing\r\n");
	fleet.dead[1] = false;
	talk(s, "RANDOMKEY\r\n", "$-1\r\n");
}

static void
a_connection_that_ends_while_nodes_are_asked_leaves_nothing(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	fleet.deaf[1] = true;
	talk(s, keyed("set %s 1\n", 1), "");
	s->dead = true;
	fleet_settle();
	assert_false(s->open);
	fleet_wait(FORWARD_PATIENCE_NS);
	fleet.deaf[1] = false;
}

/* Every connection's keys are its own, so that its answers are known. */
static void
messages_that_are_lost_are_told_or_asked_again(void **state)
{
	uint64_t seed = test_seed(5);
	struct prng prng = { seed };
	unsigned timeouts = 0;
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	fleet.prng.state = seed;
	fleet.loss = 0.2;
	for (uint32_t round = 0; round < 300; round++) {
		unsigned node = (unsigned)prng_below(&prng, 3);
		char text[128], answer[64];
		const char *key = fleet_key_of(node, round % 5);

		snprintf(text, sizeof text, "set %s v%u\nget %s\n", key, round, key);
		snprintf(answer, sizeof answer, "ok\n=v%u\n", round);
		rig_node = 0;
		rig_write(s, text);
		fleet_settle();
		for (unsigned i = 0; i < 3 && s->paused; i++)
			fleet_wait(FORWARD_PATIENCE_NS);
		rig_node = 0;
		assert_false(s->paused);
		if (strcmp(rig_read(s), answer) != 0)
			timeouts++;
	}
	fleet.loss = 0;
	assert_in_range(timeouts, 1, 200);
	for (unsigned i = 0; i < 3; i++)
		fleet_wait(FORWARD_PATIENCE_NS);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(f) cmocka_unit_test_setup_teardown(f, start_small, stop)
		TEST(keys_of_other_nodes_are_asked_for_and_answered_in_order),
		TEST(large_values_go_to_other_nodes_and_come_from_them),
		TEST(many_large_values_of_one_pass_come_in_several_messages),
		TEST(writes_that_need_several_messages_keep_their_order),
		TEST(a_flush_is_every_members),
		TEST(pipelined_flushes_of_many_connections_are_all_answered),
		TEST(a_guard_holds_on_another_node),
		TEST(what_is_not_answered_says_why),
		TEST(an_increment_whose_result_finds_no_room_is_not_called_busy),
		TEST(tables_that_differ_are_tried_again),
		TEST(slots_that_move_while_workers_are_asked_are_asked_elsewhere),
		TEST(slots_that_move_before_the_pass_is_run_are_asked_elsewhere),
		TEST(without_a_topology_all_is_busy),
		TEST(an_error_line_before_a_get_over_two_passes_silences_nothing),
		TEST(an_exec_whose_guards_nobody_answered_is_not_nil),
		TEST(an_exec_with_commands_without_keys_holds_on_any_node),
		TEST(who_can_get_every_key_is_told_of_every_key),
		TEST(a_table_beyond_the_cursors_of_an_earlier_release_is_not_listed_for_it),
		TEST(keys_of_an_absent_node_are_not_left_out_in_silence),
		TEST(a_connection_that_ends_while_nodes_are_asked_leaves_nothing),
		TEST(messages_that_are_lost_are_told_or_asked_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
