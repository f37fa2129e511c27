/*
 * A write to a key that the leader lacks must reach the replicas, as a new value or as a removal. They may still have
 * the key, and its old value would return after a failover.
 */
#include "tests/unit/repl_worker_rig.h"

#include "base/change_kind.h"
#include "proto/resp/resp.h"
#include "serve/owner.h"
#include "store/shard.h"

#define KEY "{a}key"
#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

enum absence { EVICTED, EXPIRED, FLUSHED, ABSENCES };

static struct serve *
owner(void)
{
	return serve_of(slot_worker(slot_of_key(view_text(KEY)), WORKERS));
}

static void
commit_all(void)
{
	commit_staged();
	poll_all(1);
}

/* Stores KEY and loses it in a way that sends the replicas no removal. Returns the number of the last write. */
static uint64_t
lose_key(enum absence absence)
{
	struct request set = rig_set(KEY, "7");
	struct slot_set slots = { 0 };

	set.expiry_ms = absence == EXPIRED ? 1 : 0;
	assert_int_equal(run(owner()->config.worker, set).status, OP_STATUS_OK);
	slot_set_add(&slots, set.slot);
	if (absence == EXPIRED)
		pass_ms(1);
	else if (absence == FLUSHED)
		store_fence(rig.store, &slots);
	else
		while (shard_evict(owner()->shard, &rig.now, SHARD_EVICT_MAX) > 0)
			;
	assert_null(shard_find(owner()->shard, &rig.now, set.key, store_digest(rig.store, set.key)));
	return shard_written(owner()->shard);
}

/* Whether one of the uncommitted writes after number `written` stores or removes KEY. */
static bool
is_replicated(uint64_t written)
{
	struct store_change change;

	shard_submit(owner()->shard);
	while (written < shard_written(owner()->shard)) {
		store_change(rig.store, owner()->config.worker, ++written, &change);
		if ((change.kind == CHANGE_SET || change.kind == CHANGE_DELETE) &&
		    item_has_key(change.item, view_text(KEY)))
			return true;
	}
	return false;
}

static struct response
execute(struct request request)
{
	static uint64_t sequence;
	struct frame frame = { .service = SERVICE_RESP, .client = 1, .sequence = ++sequence };
	struct response response;

	request.slot = slot_of_key(view_text(KEY));
	request.digest = store_digest(rig.store, view_text(KEY));
	owner_execute(owner(), &rig.now, &frame, &request, &response);
	return response;
}

/* --- operations ------------------------------------------------------------------------------------ */

static void
check_operation(enum op op, uint16_t flags, uint32_t options, enum absence absence)
{
	uint64_t written = lose_key(absence);
	struct request request = { .op = (uint8_t)op, .key = view_text(KEY), .value = view_text("1"), .version = 3,
		.flags = flags, .options = options };

	execute(request);
	if (!is_replicated(written))
		fail_msg("%s with flags %#x and options %#x does not reach the replicas", op_name(op), flags, options);
	commit_all();
}

/* The operations come from operation.def, so a new one is covered without a change here. */
static void
every_write_operation_reaches_the_replicas(void **state)
{
	static const uint16_t flags[] = { 0, REQUEST_ADD, REQUEST_REPLACE, REQUEST_CAS, REQUEST_CREATE, REQUEST_STATE };
	uint32_t checked = 0;

	(void)state;
	for (enum op op = 0; (int)op < OP_NUMBERS; op++) {
		if (!op_has_trait(op, OP_TRAIT_WRITE) || op_is_delegated(op))
			continue;
		for (uint32_t f = 0; f < COUNT_OF(flags); f++) {
			for (enum absence absence = 0; absence < ABSENCES; absence++)
				check_operation(op, flags[f], 0, absence);
			for (uint32_t option = 1; option != 0; option <<= 1)
				if (option != REQUEST_ITEM)
					check_operation(op, flags[f], option, checked++ % ABSENCES);
		}
	}
	assert_true(checked > 0);
}

static void
a_refused_upload_removes_the_key(void **state)
{
	uint64_t written = lose_key(EVICTED);
	struct request begin = { .op = OP_UPLOAD_BEGIN, .key = view_text(KEY), .length = 1 };
	uint64_t handle = execute(begin).number;

	(void)state;
	execute((struct request){ .op = OP_UPLOAD_CHUNK, .handle = handle, .value = view_text("v") });
	assert_false(is_replicated(written));
	assert_int_equal(execute((struct request){ .op = OP_UPLOAD_COMMIT, .handle = handle,
	    .flags = REQUEST_REPLACE }).status, OP_STATUS_NOT_STORED);
	assert_true(is_replicated(written));
	written = lose_key(EVICTED);
	begin.length = VALUE_LEN_MAX + 1;
	assert_int_equal(execute(begin).status, OP_STATUS_TOO_LARGE);
	assert_true(is_replicated(written));
}

static void
a_write_that_changes_nothing_of_a_present_key_is_not_replicated(void **state)
{
	const char *key = KEY;
	struct request add = rig_set(KEY, "other");
	uint64_t written;

	(void)state;
	set_all(&key, 1);
	written = shard_written(owner()->shard);
	add.flags = REQUEST_ADD;
	assert_int_equal(execute(add).status, OP_STATUS_NOT_STORED);
	assert_int_equal(shard_written(owner()->shard), written);
}

/* Takes items of one size until the shard has no memory for another one. */
static uint32_t
take_all(struct item **items, uint32_t count, uint32_t max, uint32_t value_len)
{
	while (shard_take(owner()->shard, &rig.now, view_text(KEY), value_len, &items[count]) == STORE_OK)
		assert_true(++count < max);
	return count;
}

static void
a_write_without_memory_removes_the_key_or_is_busy(void **state)
{
	enum { ITEMS_MAX = 1 << 16 };
	static struct item *items[ITEMS_MAX];
	static uint8_t value[VALUE_LEN_MAX];
	uint64_t written = lose_key(EVICTED);
	uint32_t count = take_all(items, 0, ITEMS_MAX, VALUE_LEN_MAX);
	struct request append = { .op = OP_APPEND, .key = view_text(KEY), .value = view_of(value, sizeof value) };
	struct request range = append;

	(void)state;
	range.op = OP_SETRANGE;
	assert_int_equal(execute(range).status, OP_STATUS_OUT_OF_MEMORY);
	assert_true(is_replicated(written));
	written = shard_written(owner()->shard);
	count = take_all(items, count, ITEMS_MAX, 0);
	/* "not stored" would promise that the key is gone */
	assert_int_equal(execute(append).status, OP_STATUS_BUSY_WRITE_BACKLOG);
	assert_false(is_replicated(written));
	while (count > 0)
		shard_give(owner()->shard, items[--count]);
	assert_int_equal(execute(append).status, OP_STATUS_NOT_STORED);
	assert_true(is_replicated(written));
}

/* --- protocols ------------------------------------------------------------------------------------- */

#define EVAL_IF_OURS(then) "eval \"if redis.call('get',KEYS[1]) == ARGV[1] then return " then " else return 0 end\" 1 "

static const char *const redis_writes[] = {
	"append " KEY " v", "decr " KEY, "decrby " KEY " 1", "del " KEY, "delifeq " KEY " 7", "expire " KEY " 0",
	"expireat " KEY " 1", "getdel " KEY, "getex " KEY " persist", "getset " KEY " v", "hdel " KEY " f",
	"hincrby " KEY " f 1", "hmset " KEY " f v", "hset " KEY " f v", "hsetnx " KEY " f v", "incr " KEY,
	"incrby " KEY " 1", "incrbyfloat " KEY " 1.5", "incrbyfloat " KEY " inf", "mset " KEY " v", "msetnx " KEY " v",
	"persist " KEY, "pexpire " KEY " 1 xx", "pexpireat " KEY " 1", "psetex " KEY " 9 v", "rename " KEY " {a}new",
	"rename " KEY " {b}new", "set " KEY " v xx", "set " KEY " v xx get", "set " KEY " v ifeq 7",
	"setex " KEY " 9 v", "setnx " KEY " v", "setrange " KEY " 1 v", "unlink " KEY,
	"bitfield " KEY " get u8 0", "bitop not " KEY " {a}none", "copy " KEY " {a}new", "hincrbyfloat " KEY " f 1",
	"move " KEY " 1", "renamenx " KEY " {a}new", "sadd " KEY " m", "sdiffstore {a}new " KEY,
	"setbit " KEY " 1 0",
	"sinterstore " KEY " {a}none", "smove " KEY " {a}new m", "spop " KEY, "srem " KEY " m",
	"sunionstore {a}new " KEY, "zadd " KEY " xx 1 m", "zdiffstore " KEY " 1 {a}none", "zincrby " KEY " 1 m",
	"zinterstore {a}new 1 " KEY, "zmpop 2 {a}none " KEY " min", "zpopmax " KEY, "zpopmin " KEY " 0",
	"zrangestore {a}new " KEY " 0 -1", "zrem " KEY " m", "zremrangebylex " KEY " - +",
	"zremrangebyrank " KEY " 0 1", "zremrangebyscore " KEY " 0 1", "zunionstore {a}new 1 " KEY,
	"lpush " KEY " v", "rpush " KEY " v", "lpushx " KEY " v", "rpushx " KEY " v", "lpop " KEY, "rpop " KEY " 2",
	"linsert " KEY " after a b", "lrem " KEY " 0 v", "lset " KEY " 0 v", "ltrim " KEY " 0 1",
	"lmove " KEY " {a}new left left", "rpoplpush " KEY " {a}new", "lmpop 1 " KEY " left",
	"blpop " KEY " 0.001", "brpop " KEY " 0.001", "blmove " KEY " {a}new left left 0.001",
	"brpoplpush " KEY " {a}new 0.001", "blmpop 0.001 1 " KEY " left", "bzpopmin " KEY " 0.001",
	"bzpopmax " KEY " 0.001", "bzmpop 0.001 1 " KEY " min",
	"xadd " KEY " nomkstream * f v", "xadd " KEY " * f v", "xtrim " KEY " maxlen 0", "xdel " KEY " 1",
	"xsetid " KEY " 1", "xack " KEY " g 1", "xclaim " KEY " g c 0 1", "xautoclaim " KEY " g c 0 0",
	"xreadgroup group g c streams " KEY " >", "xreadgroup group g c block 1 streams " KEY " >",
	"xgroup create " KEY " g 0", "xgroup setid " KEY " g 0", "xgroup destroy " KEY " g",
	"xgroup createconsumer " KEY " g c", "xgroup delconsumer " KEY " g c", "slipring.xload " KEY " part",
	"hexpire " KEY " 9 fields 1 f", "hpexpire " KEY " 9 fields 1 f", "hexpireat " KEY " 9 fields 1 f",
	"hpexpireat " KEY " 9 fields 1 f", "hpersist " KEY " fields 1 f", "hgetdel " KEY " fields 1 f",
	"hgetex " KEY " persist fields 1 f", "hsetex " KEY " fxx fields 1 f v", "slipring.hload " KEY " part",
	"msetex 1 " KEY " v xx", "delex " KEY " ifeq v",
	"pfadd " KEY, "pfmerge {a}new " KEY, "geoadd " KEY " xx 1 1 m", "georadius " KEY " 1 1 1 m store {a}new",
	"georadiusbymember " KEY " m 1 m", "geosearchstore {a}new " KEY " frommember m byradius 1 m",
	"sort " KEY " store {a}new", "restore " KEY " 0 payload", "restore-asking " KEY " 0 payload",
	"slipring.load " KEY " 1 piece", "slipring.adopt " KEY " {a}new 1", "slipring.flags " KEY " 1",
	"eval \"return redis.call('scard', KEYS[1] .. 'key')\" 1 {a}",
	EVAL_IF_OURS("redis.call('del',KEYS[1])") KEY " 7",
	EVAL_IF_OURS("redis.call('pexpire',KEYS[1],ARGV[2])") KEY " 7 100",
	"eval \"return redis.call('hexists', KEYS[1] .. 'key', 'f')\" 1 {a}",
};

static const char *const memcached_writes[] = {
	"replace " KEY " 0 0 1\r\nv", "append " KEY " 0 0 1\r\nv", "prepend " KEY " 0 0 1\r\nv",
	"cas " KEY " 0 0 1 3\r\nv", "incr " KEY " 1", "decr " KEY " 1", "touch " KEY " -1", "gat 1 " KEY,
	"gats 1 " KEY, "delete " KEY, "mg " KEY " T1", "ms " KEY " 1 MR\r\nv", "ms " KEY " 1 MA\r\nv",
	"ms " KEY " 1 C3 I\r\nv", "md " KEY, "md " KEY " I", "ma " KEY,
};

/* The command reaches the replicas, and its answer waits for them. Connections of both workers send it. */
static void
check_command(uint8_t service, const char *command)
{
	for (uint32_t worker = 0; worker < WORKERS; worker++) {
		uint64_t written = lose_key(EVICTED);
		struct rig_stream *s = rig_connect(worker, 0);
		const char *early;

		s->service = service;
		rig_write(s, command);
		rig_write(s, "\r\n");
		poll_all(12);
		if (!is_replicated(written))
			fail_msg("\"%s\" does not reach the replicas; its answer is \"%s\"", command, rig_read(s));
		early = rig_read(s);
		if (strcmp(early, "+OK\r\n+QUEUED\r\n") != 0) /* a quoted command ends its pass */
			assert_string_equal(early, "");
		rig.now.mono_ns += NS_PER_MS; /* the timeout of a blocking pop */
		settle();
		assert_string_not_equal(rig_read(s), "");
		rig_hang_up(s);
	}
}

static bool
has_example(const char *name)
{
	char words[RESP_VERB_NAME_SIZE + 1];

	snprintf(words, sizeof words, "%s ", name);
	if (strchr(words, '|'))
		*strchr(words, '|') = ' ';
	for (uint32_t i = 0; i < COUNT_OF(redis_writes); i++)
		if (strncmp(redis_writes[i], words, strlen(words)) == 0)
			return true;
	return false;
}

static void
every_redis_write_reaches_the_replicas(void **state)
{
	static const struct {
		const char *name, *flags;
		int first_key;
	} commands[] = {
#define RESP_COMMAND(suffix, name, arity, flags, first_key, ...) { name, #flags, first_key },
#include "proto/resp/command.def"
#undef RESP_COMMAND
	};

	(void)state;
	for (uint32_t i = 0; i < COUNT_OF(commands); i++)
		if (strstr(commands[i].flags, "WRITE") && commands[i].first_key > 0 && !has_example(commands[i].name))
			fail_msg("%s writes a key: add an example of it to redis_writes", commands[i].name);
	for (uint32_t i = 0; i < COUNT_OF(redis_writes); i++) {
		char transaction[256];

		check_command(SERVICE_RESP, redis_writes[i]);
		snprintf(transaction, sizeof transaction, "multi\r\n%s\r\nexec", redis_writes[i]);
		if (!strstr(transaction, "{b}")) /* that is not delegated */
			check_command(SERVICE_RESP, transaction);
	}
}

static void
every_memcached_write_reaches_the_replicas(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < COUNT_OF(memcached_writes); i++)
		check_command(SERVICE_MEMCACHED_STREAM, memcached_writes[i]);
}

/* EXEC relies on the watched key being missing, so the key must stay missing. */
static void
a_transaction_removes_a_watched_key(void **state)
{
	uint64_t written = lose_key(EVICTED);
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	s->service = SERVICE_RESP;
	rig_write(s, "watch " KEY "\r\nmulti\r\nset {a}other v\r\nexec\r\n");
	poll_all(12);
	assert_true(is_replicated(written));
	settle();
	assert_string_equal(rig_read(s), "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
}

/* A write set would end a step. The direct way (serve/redis/run/direct.h) has none. */
static void
a_direct_command_removes_a_key_that_it_misses(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	s->service = SERVICE_RESP;
	for (enum absence absence = EVICTED; absence < ABSENCES; absence++) {
		const uint64_t written = lose_key(absence), last_step = owner()->shard->last_step;

		rig_write(s, "rpop " KEY "\r\n");
		poll_all(12);
		assert_true(is_replicated(written));
		assert_int_equal(owner()->shard->last_step, last_step);
		assert_string_equal(rig_read(s), "");
		settle();
		assert_string_equal(rig_read(s), "$-1\r\n");
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_write_operation_reaches_the_replicas),
		TEST(a_refused_upload_removes_the_key),
		TEST(a_write_that_changes_nothing_of_a_present_key_is_not_replicated),
		TEST(a_write_without_memory_removes_the_key_or_is_busy),
		TEST(every_redis_write_reaches_the_replicas),
		TEST(every_memcached_write_reaches_the_replicas),
		TEST(a_transaction_removes_a_watched_key),
		TEST(a_direct_command_removes_a_key_that_it_misses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
