/* Pages that change in place: when they do, and that nobody can tell (store/page_items.h, redis/run/direct.h). */
#define RIG_MEMORY (48ull << 20)
#define RIG_STAGED_MAX 0
#include "tests/unit/stream_rig.h"

#include <xxhash.h>

#include "proto/resp/script_cache.h"
#include "serve/redis/run/direct.h"
#include "serve/redis/run/step_board.h"
#include "serve/redis/run/tries.h"
#include "store/page_items.h"
#include "store/reap.h"
#include "store/shard.h"
#include "tests/support/seed.h"

enum { MEMBERS = 600, LINE_SIZE = 16 << 10, ROUNDS = 1500 };

static const char *const types[] = { "hash", "set", "zset", "list" };
static struct step_board board;
static struct rig_stream *client, *other;
static uint32_t page_size;

/* What goes wrong in the next direct command. */
static struct {
	int64_t work;        /* not 0: it has only so much */
	uint32_t takes;      /* not 0: so many pages find memory, less one */
	bool publication;
	void (*meanwhile)(void);
	const char *key;     /* not NULL: an attempt that follows must find these contents */
	uint64_t contents;
} trouble;
static uint32_t undone, updated_heads;

/* --- the stored bytes ------------------------------------------------------------------------- */

static struct shard *
shard(void)
{
	return store_shard(rig.store, 0);
}

static struct tree_head
head_of(const char *key)
{
	const struct view name = view_text(key);
	const struct item *item = shard_find(shard(), &rig.now, name, store_digest(rig.store, name));

	assert_true(item && item_is_head(item));
	return item_head(item);
}

/* Also checks that the directory agrees with the table, and that the shard has counted each page as it is now. */
static uint64_t
contents_of(const char *key)
{
	const struct tree_head head = head_of(key);
	uint64_t sum = head.count ^ head.flat_len << 32, bytes = 0;
	uint32_t pages = 0;

	for (uint32_t number = 1; number <= head.last_page; number++) {
		uint8_t room[PAGE_KEY_LEN];
		const struct view name = page_key(room, &head.name, number);
		const struct item *page = shard_find_page(shard(), &head.name, number);

		if (!page)
			continue;
		assert_ptr_equal(page, shard_find(shard(), &rig.now, name, store_digest(rig.store, name)));
		sum = XXH3_64bits_withSeed(item_value(page).data, page->value_len, sum + page->version);
		bytes += item_bytes(page);
		pages++;
	}
	assert_int_equal(pages, head.pages);
	assert_int_equal(bytes, trees_find(&shard()->trees, &head.name)->bytes);
	return sum;
}

/* --- trouble ---------------------------------------------------------------------------------- */

#define WRAP(type, name, ...) type __real_##name(__VA_ARGS__); type __wrap_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__)

WRAP(bool, direct_prepare, struct attempt *attempt, struct direct *direct)
{
	bool is_prepared;

	if (trouble.work > 0)
		attempt->allowance.left = trouble.work;
	is_prepared = __real_direct_prepare(attempt, direct);
	if (trouble.meanwhile)
		trouble.meanwhile();
	trouble.meanwhile = NULL;
	return is_prepared;
}

WRAP(enum store_result, shard_take_page, struct shard *own, const struct now *now, struct view key, uint32_t len,
    uint32_t spare, struct item **page)
{
	if (trouble.takes > 0 && --trouble.takes == 0)
		return STORE_NO_MEMORY;
	return __real_shard_take_page(own, now, key, len, spare, page);
}

WRAP(bool, shard_update_head, struct shard *own, const struct now *now, struct item *old, uint64_t digest,
    const struct tree_head *head)
{
	const bool is_updated = !trouble.publication && __real_shard_update_head(own, now, old, digest, head);

	updated_heads += is_updated;
	return is_updated;
}

WRAP(enum write_set_state, write_set_prepare, struct write_set *set, const struct now *now)
{
	return trouble.publication ? WRITE_SET_BUSY : __real_write_set_prepare(set, now);
}

WRAP(void, pages_undo, struct page_undo *undo)
{
	undone += undo->count > 0;
	__real_pages_undo(undo);
}

WRAP(bool, tries_begin, struct attempt *attempt, int64_t allowed)
{
	if (trouble.key)
		assert_int_equal(contents_of(trouble.key), trouble.contents);
	memset(&trouble, 0, sizeof trouble);
	return __real_tries_begin(attempt, allowed);
}

/* --- a node ----------------------------------------------------------------------------------- */

static void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	board = (struct step_board){ 0 };
	config->steps = &board;
	config->scripts = script_cache_create();
	config->attempt_work = 16 << 10;
	config->resp_step_memory = 64 << 20;
	config->page_size = page_size;
	config->resp_non_atomic = NON_ATOMIC_NONE; /* a transaction beyond a limit fails */
}

static void
start(uint32_t size)
{
	page_size = size;
	memset(&trouble, 0, sizeof trouble);
	undone = updated_heads = 0;
	rig_streams_start_with(1, configure);
	client = rig_connect(0, 0);
	other = rig_connect(0, 1);
	client->service = other->service = SERVICE_RESP;
}

static void
stop(void)
{
	struct script_cache *scripts = rig.config.scripts;

	rig_streams_stop();
	script_cache_destroy(scripts);
}

/* Returns the reply, which lasts until the next one. */
static const char * __attribute__((format(printf, 2, 3)))
ask(struct rig_stream *stream, const char *format, ...)
{
	char line[LINE_SIZE];
	va_list arguments;

	va_start(arguments, format);
	assert_true(vsnprintf(line, sizeof line, format, arguments) < (int)sizeof line);
	va_end(arguments);
	rig_write(stream, line);
	rig_settle();
	return rig_read(stream);
}

/* Each has members 0 to count - 1 of this width, under the name of its type behind a prefix. */
static void
fill(const char *prefix, uint32_t count, int width)
{
	for (uint32_t i = 0; i < count; i++)
		assert_null(strchr(ask(client, "HSET %shash %0*u 0000\nSADD %sset %0*u\nZADD %szset %u %0*u\n"
		    "RPUSH %slist %0*u\n", prefix, width, i, prefix, width, i, prefix, i, width, i,
		    prefix, width, i), '-'));
}

/* --- aborts ----------------------------------------------------------------------------------- */

/* In a command, '@' is a member, '?' a number of any length, and '=' the key. */
static void
draw_command(char *line, const char *key, uint32_t type, uint64_t seed)
{
	static const char *const commands[][6] = {
		{ "HSET = @ 1234", "HSET = @ ? @ 4321 @ ?", "HDEL = @", "HDEL = @ @", "HINCRBY = @ ?", "HSETNX = @ ?" },
		{ "SADD = @", "SADD = @ @ @ @", "SREM = @", "SREM = @ @ @", "SADD = @ @", "SREM = @ @" },
		{ "ZADD = ? @", "ZINCRBY = ? @", "ZADD = ? @ ? @ ? @ ? @", "ZREM = @ @", "ZPOPMIN = 2",
		    "ZREMRANGEBYRANK = 7 9" },
		{ "LPUSH = @ @", "RPUSH = @ ? @", "RPOP = 2", "LPOP =", "LSET = 100 ?", "LTRIM = 1 -2" } };
	struct prng prng = { seed };

	for (const char *at = commands[type][prng_below(&prng, 6)]; *at; at++)
		if (*at == '@')
			line += sprintf(line, "%08u", (uint32_t)prng_below(&prng, MEMBERS));
		else if (*at == '?')
			line += sprintf(line, "%u", (uint32_t)prng_below(&prng, 1ull << prng_below(&prng, 20)));
		else
			line += *at == '=' ? sprintf(line, "%s", key) : sprintf(line, "%c", *at);
}

/* Returns the reply to a transaction of `count` commands. */
static const char *
transact(const char *key, uint32_t type, uint64_t seed, uint32_t count)
{
	char line[LINE_SIZE];

	rig_talk(client, "MULTI\n", "+OK\r\n");
	for (uint32_t i = 0; i < count; i++) {
		draw_command(line, key, type, seed + i);
		assert_string_equal(ask(client, "%s\n", line), "+QUEUED\r\n");
	}
	return ask(client, "EXEC\n");
}

/* The twin gets each command in a transaction, which never changes a page in place. */
static void
run_directly(struct prng *prng, uint32_t type, const char *twin)
{
	const uint64_t seed = prng_next(prng), kind = prng_below(prng, 5);
	char line[LINE_SIZE], *reply;

	draw_command(line, types[type], type, seed);
	trouble.work = kind == 0 ? WORK_PER_REQUEST + 1 + (int64_t)prng_below(prng, 1ull << prng_below(prng, 13)) : 0;
	trouble.takes = kind == 1 ? 1 + (uint32_t)prng_below(prng, 2) : 0;
	trouble.publication = kind == 2;
	trouble.contents = contents_of(trouble.key = types[type]);
	reply = strdup(ask(client, "%s\n", line));
	memset(&trouble, 0, sizeof trouble);
	assert_string_equal(reply, transact(twin, type, seed, 1) + strlen("*1\r\n"));
	free(reply);
}

/* Returns whether it was aborted. Beyond `attempt_work` it is a long step. */
static bool
run_transaction(struct prng *prng, uint32_t type, const char *twin)
{
	struct serve_config *config = &rig.workers[0]->s.serve->config;
	const uint64_t seed = prng_next(prng), before = contents_of(types[type]);
	const uint32_t count = 1 + (uint32_t)prng_below(prng, 12);
	char *reply;
	bool is_aborted;

	config->resp_work_limit_ns = 1 + prng_below(prng, 5000ull * count);
	rig.now.mono_ns += NS_PER_MS;
	reply = strdup(transact(types[type], type, seed, count));
	config->resp_work_limit_ns = 0;
	is_aborted = reply[0] == '-';
	if (is_aborted)
		assert_int_equal(contents_of(types[type]), before);
	else
		assert_string_equal(reply, transact(twin, type, seed, count));
	free(reply);
	return is_aborted;
}

static void
compare_with_twin(const char *format, const char *type)
{
	char command[64], *reply;

	snprintf(command, sizeof command, format, type);
	reply = strdup(ask(client, "%s\n", command));
	assert_string_equal(reply, ask(client, "%.*stwin-%s\n", (int)(strchr(command, ' ') + 1 - command), command,
	    strchr(command, ' ') + 1));
	free(reply);
}

static void
compare_twins(void)
{
	char format[64];

	compare_with_twin("LRANGE %s 0 -1", "list");
	compare_with_twin("ZRANGE %s 0 -1 WITHSCORES", "zset");
	for (uint32_t i = 0; i < MEMBERS; i++) {
		static const char *const reads[] = { "HGET", "SISMEMBER", "ZRANK" };

		for (uint32_t type = 0; type < 3; type++) {
			snprintf(format, sizeof format, "%s %%s %08u", reads[type], i);
			compare_with_twin(format, types[type]);
		}
	}
}

static void
a_step_that_is_aborted_at_any_point_leaves_the_collection_unchanged(void **state)
{
	struct prng prng = { test_seed(1) };

	(void)state;
	for (uint32_t size = 128; size <= PAGE_SIZE_DEFAULT; size *= 4) {
		uint32_t aborted = 0;

		start(size);
		fill("", MEMBERS, 8);
		fill("twin-", MEMBERS, 8);
		updated_heads = 0;
		for (uint32_t round = 0; round < ROUNDS; round++) {
			const uint32_t type = (uint32_t)prng_below(&prng, 4);
			char twin[16];

			snprintf(twin, sizeof twin, "twin-%s", types[type]);
			if (head_of(types[type]).count < MEMBERS / 3) {
				fill("", MEMBERS / 2, 8);
				fill("twin-", MEMBERS / 2, 8);
			}
			if (prng_below(&prng, 8) > 0)
				run_directly(&prng, type, twin);
			else
				aborted += run_transaction(&prng, type, twin);
		}
		compare_twins();
		assert_true(undone > ROUNDS / 30 && aborted > ROUNDS / 100 && updated_heads > ROUNDS / 10);
		assert_true(rig_counter(COUNTER_LONG_STEPS) > 0);
		ask(client, "DEL hash set zset list twin-hash twin-set twin-zset twin-list\n");
		while (shard()->items > 0)
			rig_poll(0);
		assert_int_equal(shard()->item_bytes + shard()->queue.small_bytes + shard()->queue.main_bytes, 0);
		assert_int_equal(shard()->trees.bytes, TREES_RECENT * sizeof(struct recent_page) +
		    (shard()->trees.mask + 1ull) * (sizeof(void *) + sizeof(uint32_t)));
		assert_int_equal(shard()->trees.passing.bytes + shard()->trees.queued_heads, 0);
		stop();
	}
}

/* --- others that read ------------------------------------------------------------------------- */

static void
a_long_reply_has_one_version_beside_a_writer(void **state)
{
	enum { COUNT = 1400, WIDTH = 1500 };
	static const char *const readers[] = { "HGETALL hash\n", "ZRANGE zset 0 -1 WITHSCORES\n" };

	(void)state;
	start(8192);
	fill("", COUNT, WIDTH);
	fill("other-", COUNT / 4, WIDTH);
	for (uint32_t i = 0; i < 2; i++) {
		char *before = strdup(ask(client, "%s", readers[i]));

		rig_write(client, readers[i]);
		while (client->out.len == 0)
			rig_poll(0);
		client->full = true;
		rig_settle();
		assert_true(client->out.len < strlen(before) / 2);
		updated_heads = 0;
		for (uint32_t member = 0; member < COUNT; member += 7)
			ask(other, i == 0 ? "HSET hash %0*u 1111\n" : "ZINCRBY zset 3.5 %0*u\n", WIDTH, member);
		assert_int_equal(updated_heads, 0);
		/* Other collections are not concerned. */
		assert_string_equal(ask(other, "HSET other-hash %0*u 1111\n", WIDTH, i), ":0\r\n");
		assert_int_equal(updated_heads, 1);
		client->full = false;
		rig_settle();
		assert_true(strcmp(rig_read(client), before) == 0);
		assert_true(strcmp(ask(client, "%s", readers[i]), before) != 0);
		free(before);
	}
	stop();
}

static void
no_page_changes_in_place_beside_a_long_step(void **state)
{
	(void)state;
	start(PAGE_SIZE_DEFAULT);
	fill("", MEMBERS, 8);
	ask(client, "HSET hash 00000001 1111\n");
	updated_heads = 0;
	rig_write(client, "EVAL \"for i = 1, 1e5 do end return redis.call('hget', KEYS[1], '00000001')\" 1 hash\n");
	while (!shard()->hold)
		rig_poll(0);
	assert_false(shard_may_rewrite(shard(), (struct tree_name[]){ head_of("set").name }));
	assert_string_equal(ask(other, "HSET hash 00000001 2222\n"), ":0\r\n");
	assert_string_equal(rig_read(client), "$4\r\n1111\r\n");
	assert_int_equal(updated_heads, 1); /* it has waited for the step */
	stop();
}

static void
a_watcher_notices_a_change_in_place(void **state)
{
	(void)state;
	start(PAGE_SIZE_DEFAULT);
	fill("", MEMBERS, 8);
	ask(client, "PEXPIRE hash 5000\nWATCH hash\n");
	updated_heads = 0;
	assert_string_equal(ask(other, "HSET hash 00000001 1111\nPTTL hash\n"), ":0\r\n:5000\r\n");
	assert_int_equal(updated_heads, 1);
	assert_string_equal(ask(client, "MULTI\nHLEN hash\nEXEC\n"), "+OK\r\n+QUEUED\r\n*-1\r\n");
	stop();
}

/* --- the shard -------------------------------------------------------------------------------- */

static void
flush_database(void)
{
	struct slot_set all;

	memset(&all, 0xff, sizeof all);
	assert_true(store_flush_slots(rig.store, 0, scope_of_database(0), &all, 0));
}

static void
evict_all(void)
{
	while (shard_evict(shard(), &rig.now, SHARD_EVICT_MAX) > 0)
		;
}

/* The first command fits its pages, and the second needs new ones. */
static void
a_command_starts_again_if_its_key_goes_meanwhile(void **state)
{
	void (*const removals[])(void) = { flush_all, flush_database, evict_all };

	(void)state;
	for (uint32_t i = 0; i < 2 * 3; i++) {
		start(PAGE_SIZE_DEFAULT);
		fill("", MEMBERS, 8);
		trouble.meanwhile = removals[i / 2];
		assert_string_equal(ask(client, "ZINCRBY zset 0.5 %0*u\n", i % 2 ? 400 : 8, 7), "$3\r\n0.5\r\n");
		assert_int_equal(undone, 1);
		assert_string_equal(ask(client, "ZCARD zset\n"), ":1\r\n");
		stop();
	}
}

static void
assert_bytes_within(uint64_t percent)
{
	const struct tree_head direct = head_of("zset"), twin = head_of("twin");

	assert_in_range(shard_tree_bytes(shard(), &direct.name), 1,
	    shard_tree_bytes(shard(), &twin.name) * percent / 100);
}

/* The transactions give each page the smallest item. */
static void
spare_room_costs_less_than_a_tenth(void **state)
{
	enum { COUNT = 12000 };
	struct prng prng = { test_seed(2) };

	(void)state;
	start(PAGE_SIZE_DEFAULT);
	for (uint32_t i = 0; i < COUNT; i++) {
		const uint32_t score = (uint32_t)prng_below(&prng, 1000000);

		ask(client, "ZADD zset %u %014u\nMULTI\nZADD twin %u %014u\nEXEC\n", score, i, score, i);
	}
	assert_bytes_within(104);
	for (uint32_t i = 0; i < COUNT; i += 2)
		ask(client, "ZREM zset %014u\nMULTI\nZREM twin %014u\nEXEC\n", i, i);
	assert_bytes_within(110);
	stop();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_step_that_is_aborted_at_any_point_leaves_the_collection_unchanged),
		cmocka_unit_test(a_long_reply_has_one_version_beside_a_writer),
		cmocka_unit_test(no_page_changes_in_place_beside_a_long_step),
		cmocka_unit_test(a_watcher_notices_a_change_in_place),
		cmocka_unit_test(a_command_starts_again_if_its_key_goes_meanwhile),
		cmocka_unit_test(spare_room_costs_less_than_a_tenth),
	};

	return cmocka_run_group_tests(tests, start_grace, stop_grace);
}
