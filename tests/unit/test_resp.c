/* RESP where Redis is no oracle: portions, what connections keep, rings and MOVED, tables. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/resp/resp.h"
#include "proto/resp/commands/ring_text.h"
#include "ring/slot.h"
#include "tests/support/numbered_ring.h"
#include "tests/support/resp_end.h"

static struct resp_node *node;

static int
setup(void **state)
{
	(void)state;
	resp_end_start();
	node = resp_node_create(NULL);
	return 0;
}

/* Blocks that were not given back are found here. */
static int
teardown(void **state)
{
	(void)state;
	resp_node_destroy(node);
	resp_end_stop();
	return 0;
}

static void
expect_bytes_of(struct resp_conn *conn, const char *sent, uint32_t sent_len, const char *expected, uint32_t expected_len)
{
	uint32_t len;
	uint8_t *reply;

	resp_conn_feed(node, conn, sent, sent_len);
	reply = resp_conn_take(node, conn, &len);
	if (len != expected_len || memcmp(reply, expected, len) != 0)
		fail_msg("to %.200s\nexpected %.*s\nanswered %.*s", sent, (int)expected_len, expected, (int)len, reply);
	free(reply);
}

static void
expect(const char *sent, const char *expected)
{
	expect_bytes_of(&node->conns[0], sent, (uint32_t)strlen(sent), expected, (uint32_t)strlen(expected));
}

/* --- tables and pieces -------------------------------------------------------------- */

static void
test_commands_ascend(void **state)
{
	(void)state;
	for (uint32_t i = RESP_NONE + 2; i < RESP_VERB_COUNT; i++)
		assert_true(strcmp(resp_command(i - 1)->name, resp_command(i)->name) < 0);
}

static void
test_every_command_is_found(void **state)
{
	const struct resp_command *container;

	(void)state;
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++) {
		const struct resp_command *command = resp_command(i);
		const char *bar = strchr(command->name, '|');
		struct view args[2] = { view_text(command->name), view_text(bar ? bar + 1 : "") };

		if (bar)
			args[0].len = (uint32_t)(bar - command->name);
		assert_ptr_equal(resp_command_find(args, bar ? 2 : 1, &container), command);
	}
}

static void
expect_sha1(const char *text, const char *expected)
{
	uint8_t digest[RESP_SHA1_LEN];
	char hex[2 * RESP_SHA1_LEN + 1];

	seal_sha1(view_text(text), digest);
	for (uint32_t i = 0; i < RESP_SHA1_LEN; i++)
		snprintf(hex + 2 * i, 3, "%02x", digest[i]);
	assert_string_equal(hex, expected);
}

/* RFC 3174, 7.3, and lengths around a block's end. */
static void
test_sha1(void **state)
{
	char text[121];

	(void)state;
	expect_sha1("abc", "a9993e364706816aba3e25717850c26c9cd0d89d");
	expect_sha1("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq", "84983e441c3bd26ebaae4aa1f95129e5e54670f1");
	expect_sha1("", "da39a3ee5e6b4b0d3255bfef95601890afd80709");
	memset(text, 'a', sizeof text);
	text[120] = 0;
	expect_sha1(text, "f34c1488385346a55709ba056ddd08280dd4c6d6");
	text[64] = 0;
	expect_sha1(text, "0098ba824b5c16427bd7a1122a5a442a25ec644d");
	text[55] = 0;
	expect_sha1(text, "c1c8bbdc22796e28c0e15163d20899b65621d65a");
}

/* --- a connection ------------------------------------------------------------------- */

static void
test_every_portion_gives_the_same(void **state)
{
	static const char sent[] = "*5\r\n$3\r\nSET\r\n$1\r\na\r\n$3\r\nxyz\r\n$2\r\nPX\r\n$5\r\n10000\r\n*2\r\n$3\r\nget\r\n$1\r\na\r\n"
	    "MGET a 'b' \"c\"\r\n*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*1\r\n$4\r\nEXEC\r\n*1\r\n$4\r\nQUIT\r\n";
	static const char expected[] = "+OK\r\n$3\r\nxyz\r\n*3\r\n$3\r\nxyz\r\n$-1\r\n$-1\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n+OK\r\n";

	(void)state;
	for (uint32_t cut = 1; cut < sizeof sent - 1; cut++) {
		struct resp_conn *conn = &node->conns[0];
		uint32_t len;
		uint8_t *reply;

		resp_conn_reset(node, conn);
		expect("FLUSHALL\r\n", "+OK\r\n");
		resp_conn_feed(node, conn, sent, cut);
		resp_conn_feed(node, conn, sent + cut, (uint32_t)sizeof sent - 1 - cut);
		assert_true(conn->closed);
		reply = resp_conn_take(node, conn, &len);
		assert_string_equal((char *)reply, expected);
		free(reply);
	}
}

/* A command that comes a byte at a time is not read from its beginning each time. */
static void
test_many_arguments_a_byte_at_a_time(void **state)
{
	static const char key[] = "$1\r\na\r\n";
	struct resp_conn *conn = &node->conns[0];
	uint32_t len;
	uint8_t *reply;

	(void)state;
	resp_conn_feed(node, conn, "*20001\r\n$6\r\nEXISTS\r\n", 20);
	for (uint32_t i = 0; i < 20000; i++)
		for (uint32_t k = 0; k < 7; k++)
			resp_conn_feed(node, conn, &key[k], 1);
	reply = resp_conn_take(node, conn, &len);
	assert_string_equal((char *)reply, ":0\r\n");
	free(reply);
}

static void
test_blocks_come_back_in_the_middle_of_anything(void **state)
{
	static const char load[] = "SCRIPT LOAD \"if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) end "
	    "return 0\"\r\n";
	/* Found by seed 352093345: an EXEC of nothing, without guards, left it that a queue was being run, whose first piece is the text. */
	const char *const sent[] = { "WATCH a\r\nUNWATCH\r\nMULTI\r\nEXEC\r\nMULTI\r\nSET a 1\r\n",
		"WATCH a\r\nUNWATCH\r\nMULTI\r\nEXEC\r\nMULTI\r\nSET a 1\r\nDISCARD\r\n", "MULTI\r\nSET a 1\r\n", "WATCH a b c\r\n", "CLIENT SETNAME me\r\n", "SET a \"b c\"\r\n",
		"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5000\r\nabc", load,
		"*2\r\n$4\r\nMGET\r\n$3\r\nab" };

	(void)state;
	for (uint32_t i = 0; i < sizeof sent / sizeof sent[0]; i++) {
		resp_conn_feed(node, &node->conns[0], sent[i], (uint32_t)strlen(sent[i]));
		resp_conn_reset(node, &node->conns[0]);
		assert_int_equal(node->blocks.used, 0);
	}
}

enum { QUEUED_LEN = 900000 };

/* MULTI and `count` commands of QUEUED_LEN bytes each; the last of them may be refused. */
static void
queue_large(uint32_t count)
{
	static char command[QUEUED_LEN + 64];
	int head = snprintf(command, sizeof command, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", QUEUED_LEN);
	uint32_t len;

	memset(command + head, 'v', QUEUED_LEN);
	memcpy(command + head + QUEUED_LEN, "\r\n", 2);
	expect("MULTI\r\n", "+OK\r\n");
	for (uint32_t i = 0; i < count; i++) {
		resp_conn_feed(node, &node->conns[0], command, (uint32_t)head + QUEUED_LEN + 2);
		free(resp_conn_take(node, &node->conns[0], &len));
	}
}

static bool
holds_memory(void)
{
	long_texts_tick(node->facts.texts, NULL);
	return node->blocks.used > 0 || node->facts.texts->pool->bytes > 0;
}

/* Its text comes back in the middle of EXEC, too. */
static void
test_a_transaction_longer_than_a_block(void **state)
{
	struct resp_conn *conn = &node->conns[0];

	(void)state;
	queue_large(5);
	assert_true(node->facts.texts->pool->bytes >= 5 * QUEUED_LEN);
	expect("INCR n\r\nEXEC\r\nPING\r\nEXEC\r\n",
	    "+QUEUED\r\n*6\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n:1\r\n+PONG\r\n-ERR EXEC without MULTI\r\n");
	resp_conn_reset(node, conn);
	assert_false(holds_memory());

	queue_large(5);
	resp_conn_feed(node, conn, "EXE", 3);
	memcpy(conn->input + conn->len, "C\r\n", 3);
	conn->len += 3;
	assert_true(resp_conn_pass(node, conn));
	resp_conn_reset(node, conn);
	assert_false(holds_memory());

	expect("WATCH k\r\nDEL k\r\n", "+OK\r\n:1\r\n");
	queue_large(5);
	expect("EXEC\r\nMULTI\r\nEXEC\r\nEXISTS k\r\n", "*-1\r\n+OK\r\n*0\r\n:0\r\n");
	resp_conn_reset(node, conn);
	assert_false(holds_memory());

	queue_large(RESP_TEXT_MAX / (QUEUED_LEN + 64));
	expect("PING\r\n", "+QUEUED\r\n");
	expect("DISCARD\r\n", "+OK\r\n");
	queue_large(RESP_TEXT_MAX / QUEUED_LEN + 1);
	assert_true(node->facts.texts->pool->bytes <= RESP_TEXT_MAX);
	expect("EXEC\r\n", "-EXECABORT Transaction discarded because of previous errors.\r\n");
}

/* It can arrive whole while the connection is paused, and its word would be longer than any value. */
static void
test_a_very_long_inline_command_is_a_protocol_error(void **state)
{
	static char sent[VALUE_LEN_MAX + 64];

	(void)state;
	snprintf(sent, sizeof sent, "MULTI\r\nSET k %0*d\r\nEXEC\r\n", VALUE_LEN_MAX + 1, 0);
	expect(sent, "+OK\r\n-ERR Protocol error: too big inline request\r\n");
}

static void
test_without_blocks_commands_are_refused(void **state)
{
	static const char sent[] = "CLIENT SETNAME me\r\nKEYS *\r\nWATCH a\r\nMULTI\r\nPING\r\nEXEC\r\nPING\r\n";
	static const char expected[] = "-OOM no memory left for connections\r\n-OOM no memory left for connections\r\n"
	    "-OOM the watched keys or prefixes would leave too little of tcp.memory to other connections\r\n+OK\r\n"
	    "-OOM no memory left for connections\r\n-EXECABORT Transaction discarded because of previous errors.\r\n+PONG\r\n";
	static const char before[5000] = "room for replies is there, in the block that this stands in";
	struct resp_conn *conn = &node->conns[0];
	uint32_t len;
	uint8_t *reply;

	(void)state;
	assert_true(outq_put(&node->blocks, &conn->out, before, sizeof before));
	for (uint32_t size = BLOCK_MAX; size >= 1024; size /= 2)
		while (blocks_take(&node->blocks, size))
			;
	resp_conn_feed(node, conn, sent, sizeof sent - 1);
	reply = resp_conn_take(node, conn, &len);
	assert_int_equal(len, sizeof before + sizeof expected - 1);
	assert_memory_equal(reply + sizeof before, expected, sizeof expected - 1);
	free(reply);
	/* Whoever took all blocks never gives them back: the region as a whole is. */
	blocks_deinit(&node->blocks);
	assert_true(blocks_init(&node->blocks, RESP_END_BLOCKS));
}

static void
test_names_and_info(void **state)
{
	struct resp_conn *conn = &node->conns[0];
	uint32_t len;
	uint8_t *reply;

	(void)state;
	expect("CLIENT SETNAME me\r\nCLIENT SETINFO lib-name py\r\nCLIENT SETINFO LIB-VER 1.2\r\nCLIENT SETINFO x y\r\n",
	    "+OK\r\n+OK\r\n+OK\r\n-ERR Unrecognized option 'x'\r\n");
	resp_conn_feed(node, conn, "CLIENT INFO\r\n", 13);
	reply = resp_conn_take(node, conn, &len);
	assert_non_null(strstr((char *)reply, "id=1 addr=127.0.0.1:0 laddr=127.0.0.1:0 name=me age=0 "));
	assert_non_null(strstr((char *)reply, " resp=2 lib-name=py lib-ver=1.2 tot-net-in="));
	free(reply);
	expect("CLIENT ID\r\n", ":1\r\n");
	expect("CLIENT KILL ID 1\r\nPING\r\n", ":0\r\n+PONG\r\n");
	expect("CLIENT KILL ID 1 SKIPME NO\r\nPING\r\n", ":1\r\n");
	assert_true(conn->closed);
}

static void
test_info_tells_of_connections_there_was_no_room_for(void **state)
{
	uint32_t len;
	uint8_t *reply;

	(void)state;
	counters_bump(&node->counters.drops[DROP_TCP_CONNECTIONS], 3);
	counters_bump(&node->counters.drops[DROP_TCP_SOURCE_LIMIT], 4);
	counter_add(&node->counters, COUNTER_TCP_LIMIT, 1); /* that one was accepted */
	resp_conn_feed(node, &node->conns[0], "INFO stats\r\n", 12);
	reply = resp_conn_take(node, &node->conns[0], &len);
	assert_non_null(strstr((char *)reply, "\r\nrejected_connections:7\r\n"));
	free(reply);
}

/* What `sent` is answered when of each pass's requests number 2 gets `status`, and the others are missing. */
static uint8_t *
answer_second(const char *sent, enum op_status status, uint32_t passes, uint32_t failing, uint32_t *len)
{
	struct resp_conn *conn = &node->conns[0];
	uint32_t at = 0, size = (uint32_t)strlen(sent);

	node->facts.client = &conn->client;
	for (uint32_t n = 0; n < passes;) {
		struct stream_pass pass = { .now = &node->now, .input = view_of((const uint8_t *)sent + at, size - at), .state = &conn->state,
			.blocks = &node->blocks, .facts = &node->facts, .requests = node->requests };
		struct stream_reply reply = { .input = pass.input, .requests = node->requests, .responses = node->responses,
			.now = &node->now, .state = &conn->state, .blocks = &node->blocks, .out = &conn->out, .facts = &node->facts };

		resp_stream_protocol.parse(&pass);
		at += pass.consumed;
		if (pass.count == 0) /* it has become the connection's text */
			continue;
		reply.count = pass.count;
		for (uint32_t i = 0; i < pass.count; i++)
			node->responses[i] = (struct response){ .status = i == 1 && n == failing ? (uint8_t)status : OP_STATUS_NOT_FOUND };
		conn->closed |= !resp_stream_protocol.compose(&reply);
		n++;
	}
	return resp_conn_take(node, conn, len);
}

/* An error among the values of MGET would be taken for one of them, and nil for a miss. */
static void
test_mget_fails_as_a_whole_or_not(void **state)
{
	char sent[1000] = "MGET";
	uint8_t *reply;
	uint32_t len;

	(void)state;
	reply = answer_second("MGET a b c\r\n", OP_STATUS_BUSY, 1, 0, &len);
	assert_string_equal((char *)reply, "-TRYAGAIN too many operations in flight\r\n");
	free(reply);
	snprintf(sent, sizeof sent, "*101\r\n$4\r\nMGET\r\n");
	for (uint32_t i = 0; i < 100; i++)
		strcat(sent, i % 2 ? "$1\r\nk\r\n" : "$1\r\nl\r\n");
	node->facts.one_writer = false; /* so that it is not delegated */
	for (uint32_t failing = 0; failing < 2; failing++) {
		reply = answer_second(sent, OP_STATUS_OWNER_TIMEOUT, 2, failing, &len);
		if (failing == 0)
			assert_string_equal((char *)reply, "-ERR the key's owner did not answer in time\r\n");
		else
			assert_int_equal(len, strlen("*100\r\n") + FRAME_OPS_MAX * strlen("$-1\r\n"));
		assert_int_equal(node->conns[0].closed, failing > 0);
		free(reply);
		resp_conn_reset(node, &node->conns[0]);
	}
}

/* The refused command may be the last of a pass, and what is skipped behind it break the protocol. */
static void
test_a_pass_is_full_when_what_is_skipped_breaks(void **state)
{
	static const char refused[] = "*400000\r\n$5\r\nWATCH\r\n$1\r\na\r\nxyz\r\n";
	static const char told[] = "-ERR command is too large: 2031616 bytes at most for a command of this kind\r\n"
	    "-ERR Protocol error: invalid bulk length\r\n";

	(void)state;
	for (uint32_t n = FRAME_OPS_MAX - 3; n < FRAME_OPS_MAX + 3; n++) {
		char sent[1000] = "", expected[1000] = "";

		for (uint32_t i = 0; i < n; i++) {
			strcat(sent, "PING\r\n");
			strcat(expected, "+PONG\r\n");
		}
		expect(strcat(sent, refused), strcat(expected, told));
		assert_true(node->conns[0].closed);
		resp_conn_reset(node, &node->conns[0]);
	}
}

/* Two connections: what one queues the other does not see, and a name is its own. */
static void
test_connections_are_apart(void **state)
{
	(void)state;
	expect("MULTI\r\nSET a 1\r\n", "+OK\r\n+QUEUED\r\n");
	expect_bytes_of(&node->conns[1], "GET a\r\nCLIENT SETNAME b\r\n", 25, "$-1\r\n+OK\r\n", 10);
	expect("EXEC\r\nCLIENT GETNAME\r\n", "*1\r\n+OK\r\n$-1\r\n");
	expect_bytes_of(&node->conns[1], "GET a\r\n", 7, "$1\r\n1\r\n", 7);
}

/* --- a ring ------------------------------------------------------------------------- */

static struct ring_snapshot ring;
static const struct stream_node ring_nodes[3] = {
	{ "n1", NULL, { [10] = 0xff, 0xff, 10, 0, 0, 1 }, .port = 6379 },
	{ "n2", NULL, { [10] = 0xff, 0xff, 10, 0, 0, 2 }, .port = 6380 },
	{ "n3", NULL, { 0xfd, [15] = 3 }, .port = 6379 },
};

/* Three members with one owner a slot; this node is the first. */
static void
give_ring(bool redirect)
{
	numbered_ring(&ring, 7, 3, 1);
	node->facts.ring = &ring;
	node->facts.nodes = ring_nodes;
	node->facts.self = 0;
	node->facts.redirect = redirect;
}

/* A key whose slot's owner is the member at a position. */
static void
key_of(uint16_t position, char key[16])
{
	for (uint32_t i = 0;; i++) {
		snprintf(key, 16, "k%u", i);
		if (ring_owner(&ring.table, slot_of_key(view_text(key)), 0) == position)
			return;
	}
}

/* How many other nodes have the last write completely. */
static void
test_wait_tells_of_the_last_write(void **state)
{
	(void)state;
	expect("WAIT 1 0\r\nWAIT x 0\r\nWAIT 1 -1\r\n", ":0\r\n-ERR value is not an integer or out of range\r\n-ERR timeout is negative\r\n");
	give_ring(false);
	expect("SET a 1\r\nWAIT 1 0\r\n", "+OK\r\n:0\r\n");
	numbered_ring(&ring, 7, 3, 3);
	ring.table.copied = true;
	memset(ring.table.synced, 7, sizeof ring.table.synced);
	ring.table.synced[slot_of_key(view_text("b"))] = 5;
	expect("WAIT 1 0\r\nSET a 1\r\nWAIT 1 0\r\nSET b 1\r\nWAIT 2 100\r\nGET a\r\nWAIT 2 100\r\nMSET a 1 b 1\r\nWAIT 1 0\r\nSET a 1\r\nWAIT 1 0\r\n",
	    ":2\r\n+OK\r\n:2\r\n+OK\r\n:1\r\n$1\r\n1\r\n:1\r\n+OK\r\n:1\r\n+OK\r\n:2\r\n");
}

static void
test_another_nodes_keys_are_moved(void **state)
{
	char own[16], second[16], third[16], sent[256], expected[256];

	(void)state;
	give_ring(true);
	key_of(0, own);
	key_of(1, second);
	key_of(2, third);
	snprintf(sent, sizeof sent, "SET %s 1\r\nGET %s\r\nGET %s\r\nMGET %s %s\r\n", own, second, third, second, own);
	snprintf(expected, sizeof expected, "+OK\r\n-MOVED %u 10.0.0.2:6380\r\n-MOVED %u fd00::3:6379\r\n"
	    "-MOVED %u 10.0.0.2:6380\r\n", slot_of_key(view_text(second)), slot_of_key(view_text(third)),
	    slot_of_key(view_text(second)));
	expect(sent, expected);
	snprintf(sent, sizeof sent, "MULTI\r\nGET %s\r\nEXEC\r\nOBJECT ENCODING %s\r\n", second, second);
	snprintf(expected, sizeof expected, "+OK\r\n-MOVED %u 10.0.0.2:6380\r\n-EXECABORT Transaction discarded because of "
	    "previous errors.\r\n-MOVED %u 10.0.0.2:6380\r\n", slot_of_key(view_text(second)), slot_of_key(view_text(second)));
	expect(sent, expected);
}

/* The next command only, and not when it is none. */
static void
test_asking(void **state)
{
	char second[16], sent[128], expected[128];

	(void)state;
	give_ring(true);
	key_of(1, second);
	snprintf(sent, sizeof sent, "ASKING\r\nTYPE %s\r\nTYPE %s\r\n", second, second);
	snprintf(expected, sizeof expected, "+OK\r\n+none\r\n-MOVED %u 10.0.0.2:6380\r\n", slot_of_key(view_text(second)));
	expect(sent, expected);
	node->facts.redirect = false;
	snprintf(sent, sizeof sent, "TYPE %s\r\n", second);
	expect(sent, "+none\r\n");
}

/* strstr, of which the address sanitizer makes a look at all of a long reply, however near the text is. */
static const char *
find(const char *at, const char *text)
{
	while ((at = strchr(at, *text)) && strncmp(at, text, strlen(text)) != 0)
		at++;
	return at;
}

/* Counts slots of CLUSTER SLOTS' reply, and that each is its owner's. */
static void
test_cluster_slots(void **state)
{
	struct resp_conn *conn = &node->conns[0];
	uint32_t len, slots = 0, from, to, ports[2] = { 0, 0 };
	uint8_t *reply;

	(void)state;
	give_ring(false);
	resp_conn_feed(node, conn, "CLUSTER SLOTS\r\n", 15);
	reply = resp_conn_take(node, conn, &len);
	for (const char *at = (char *)reply; (at = find(at, "*3\r\n:")); at += 5) {
		const char *port = find(at, "*4\r\n");

		assert_int_equal(sscanf(at, "*3\r\n:%u\r\n:%u", &from, &to), 2);
		assert_int_equal(from, slots);
		slots = to + 1;
		ports[strncmp(strchr(port, ':'), ":6380\r\n", 7) == 0]++;
	}
	free(reply);
	assert_int_equal(slots, SLOT_COUNT);
	assert_true(ports[0] > 0 && ports[1] > 0);
	resp_conn_feed(node, conn, "CLUSTER INFO\r\n", 14);
	reply = resp_conn_take(node, conn, &len);
	assert_non_null(strstr((char *)reply, "cluster_enabled:1\r\ncluster_state:ok\r\ncluster_slots_assigned:16384\r\n"));
	assert_non_null(strstr((char *)reply, "cluster_known_nodes:3\r\ncluster_size:3\r\ncluster_current_epoch:7\r\n"));
	free(reply);
}

/* --- one reply each ------------------------------------------------------------------ */

/* Where the value that begins at `at` ends; NULL: it is none. */
static const char *
value_end(const char *at)
{
	const char *line = find(at, "\r\n");
	long n;

	if (!line || !strchr("+-:_,(#$=*~>%", *at))
		return NULL;
	n = strtol(at + 1, NULL, 10);
	line += 2;
	if (strchr("$=", *at) && n >= 0)
		return strnlen(line, (size_t)n + 2) == (size_t)n + 2 && memcmp(line + n, "\r\n", 2) == 0 ? line + n + 2 : NULL;
	if (strchr("*~>%", *at))
		for (n *= *at == '%' ? 2 : 1; n > 0 && line; n--)
			line = value_end(line);
	return line;
}

/* What counts its elements first is followed by as many, in both protocols, alone and in a cluster. */
static void
test_every_reply_is_one_value(void **state)
{
	static const char *const sent[] = { "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER MYID", "CLUSTER HELP",
		"CLUSTER COUNTKEYSINSLOT 7", "CLUSTER GETKEYSINSLOT 7 10", "COMMAND", "COMMAND COUNT", "COMMAND LIST", "COMMAND INFO get none",
		"COMMAND DOCS", "COMMAND DOCS set none", "CLIENT LIST", "CLIENT INFO", "CLIENT HELP", "CLIENT TRACKINGINFO", "INFO", "HELLO",
		"CONFIG GET *", "CONFIG GET max* save", "SLOWLOG GET", "SLOWLOG LEN", "LATENCY LATEST", "LATENCY HISTORY command", "LATENCY DOCTOR",
		"SCAN 0", "SCAN 0 TYPE string COUNT 100", "KEYS *", "TIME", "ROLE", "MEMORY USAGE a", "MEMORY HELP", "OBJECT HELP", "OBJECT ENCODING a",
		"OBJECT FREQ a", "MGET a b", "LCS a b", "ACL WHOAMI", "ACL LIST", "MODULE LIST", "PUBSUB CHANNELS", "SCRIPT EXISTS x y", "WAIT 0 0",
		"LASTSAVE", "DBSIZE", "RANDOMKEY", "EXPIRETIME a", "FUNCTION LIST", "NOSUCH a" };
	struct resp_conn *conn = &node->conns[0];

	(void)state;
	for (int way = 0; way < 4; way++) {
		resp_conn_reset(node, conn);
		expect("FLUSHALL\r\nSET a 1\r\n", "+OK\r\n+OK\r\n");
		if (way == 2)
			give_ring(false);
		if (way & 1) {
			resp_conn_feed(node, conn, "HELLO 3\r\n", 9);
			free(resp_conn_take(node, conn, &(uint32_t){ 0 }));
		}
		for (uint32_t i = 0; i < sizeof sent / sizeof sent[0]; i++) {
			const char *end;
			uint8_t *reply;
			uint32_t len;

			resp_conn_feed(node, conn, sent[i], (uint32_t)strlen(sent[i]));
			resp_conn_feed(node, conn, "\r\n", 2);
			reply = resp_conn_take(node, conn, &len);
			end = value_end((const char *)reply);
			if (end != (const char *)reply + len)
				fail_msg("%s: %.2000s", sent[i], (char *)reply);
			free(reply);
		}
	}
}

/* Tools ask for the replicas of every node they have been told of. */
static void
test_nodes_have_no_replicas(void **state)
{
	struct resp_conn *conn = &node->conns[0];
	uint32_t len;
	uint8_t *reply;

	(void)state;
	for (uint32_t way = 0; way < 2; way++) {
		char sent[80];

		if (way == 1)
			give_ring(false);
		resp_conn_feed(node, conn, "CLUSTER MYID\r\n", 14);
		reply = resp_conn_take(node, conn, &len);
		snprintf(sent, sizeof sent, "CLUSTER REPLICAS %.40s\r\n", (char *)reply + 5);
		expect(sent, "*0\r\n");
		expect("CLUSTER SLAVES x\r\n", "-ERR Unknown node x\r\n");
		free(reply);
	}
}

/* Each owner has one, with all of its slots, and says how to come to it. */
static void
test_cluster_shards(void **state)
{
	struct resp_conn *conn = &node->conns[0];
	uint32_t len, slots = 0, shards = 0;
	uint8_t *reply;

	(void)state;
	give_ring(false);
	resp_conn_feed(node, conn, "HELLO 3\r\n", 9);
	free(resp_conn_take(node, conn, &len));
	resp_conn_feed(node, conn, "CLUSTER SHARDS\r\n", 16);
	reply = resp_conn_take(node, conn, &len);
	assert_memory_equal(reply, "*3\r\n", 4);
	for (const char *at = (char *)reply; (at = strstr(at, "$5\r\nslots\r\n*")); at++, shards++) {
		const char *line = strstr(at, "*");

		for (long n = strtol(line + 1, NULL, 10), from, to; n > 0; n -= 2, slots += (uint32_t)(to - from + 1)) {
			line = strstr(line, ":");
			from = strtol(line + 1, (char **)&line, 10);
			line = strstr(line, ":");
			to = strtol(line + 1, (char **)&line, 10);
		}
	}
	assert_int_equal(shards, 3);
	assert_int_equal(slots, SLOT_COUNT);
	assert_non_null(strstr((char *)reply, "$4\r\nport\r\n:6380\r\n$2\r\nip\r\n$8\r\n10.0.0.2\r\n$8\r\nendpoint\r\n$8\r\n10.0.0.2\r\n$4\r\nrole\r\n"
	    "$6\r\nmaster\r\n$18\r\nreplication-offset\r\n:7\r\n$6\r\nhealth\r\n$6\r\nonline\r\n"));
	free(reply);
}

/* What was composed with the ring is, byte for byte, what is composed for one client; and nothing holds it afterwards. */
static void
test_answers_about_the_ring_are_composed_once(void **state)
{
	static const char *const commands[] = { "CLUSTER SLOTS\r\n", "CLUSTER SHARDS\r\n", "CLUSTER NODES\r\n" };
	struct resp_conn *conn = &node->conns[0];

	(void)state;
	for (uint32_t way = 0; way < 2 * 2 * 3 * 2; way++) {
		const char *command = commands[way % 3];
		struct ring_text *text;
		uint8_t *fresh, *ready;
		uint32_t len, ready_len;

		give_ring(false);
		ring.topology.members[1].state = way / 6 % 2 ? RING_DEAD : RING_SUSPECTED;
		resp_conn_feed(node, conn, way / 3 % 2 ? "HELLO 3\r\n" : "HELLO 2\r\n", 9);
		free(resp_conn_take(node, conn, &len));
		resp_conn_feed(node, conn, command, (uint32_t)strlen(command));
		fresh = resp_conn_take(node, conn, &len);
		text = ring_text_create(&node->facts, way / 12);
		assert_non_null(text);
		node->facts.ring_text = text;
		resp_conn_feed(node, conn, command, (uint32_t)strlen(command));
		assert_int_equal(text->pins, way / 12 ? 0 : 1);
		assert_true(way / 12 || conn->out.held < 1024);
		ready = resp_conn_take(node, conn, &ready_len);
		assert_int_equal(ready_len, len);
		assert_memory_equal(ready, fresh, len);
		assert_int_equal(text->pins, 0);
		node->facts.ring_text = NULL;
		ring_text_destroy(text);
		free(fresh);
		free(ready);
	}
	expect("CLIENT REPLY SKIP\r\nCLUSTER SLOTS\r\nPING\r\n", "+PONG\r\n");
}

/* Takes the place of a long walk: between two pages time passes. */
static uint32_t
scan_slowly(const char *command, uint64_t page_ns, char reply[64])
{
	struct resp_conn *conn = &node->conns[0];
	uint8_t *bytes;
	uint32_t len;

	conn->len = (uint32_t)strlen(command);
	memcpy(conn->input, command, conn->len);
	while (resp_conn_pass(node, conn))
		node->now.mono_ns += page_ns;
	bytes = resp_conn_take(node, conn, &len);
	snprintf(reply, 64, "%.*s", (int)len, bytes);
	free(bytes);
	return len;
}

/* phpredis and others take an empty page for the end. */
static void
test_scan_finds_keys_behind_what_has_expired(void **state)
{
	char command[64], reply[64];

	(void)state;
	node->still = true; /* nothing takes the items back */
	for (uint32_t i = 0; i < 20000; i++) {
		snprintf(command, sizeof command, "SET old%u 1 PX 1000\r\n", i);
		expect(command, "+OK\r\n");
	}
	node->now.wall_ms += 2000;
	expect("SET new 1\r\n", "+OK\r\n");
	scan_slowly("SCAN 0 COUNT 100000\r\n", 0, reply);
	assert_non_null(strstr(reply, "\r\n*1\r\n$3\r\nnew\r\n"));
	expect("SCAN 0 TYPE list\r\n", "*2\r\n$1\r\n0\r\n*0\r\n");
	scan_slowly("SCAN 0\r\n", 40 * NS_PER_MS, reply);
	assert_non_null(strstr(reply, "\r\n*0\r\n")); /* a call has its bound all the same */
	assert_null(strstr(reply, "$1\r\n0\r\n"));
	node->still = false;
}

/* The answer says which setting is in the way, and what to do. */
static void
test_keys_that_do_not_fit_name_the_limit(void **state)
{
	static char command[8100];

	(void)state;
	for (uint32_t i = 0; i < 10000; i++) {
		int len = snprintf(command, sizeof command, "SET %08000u 1\r\n", i);

		expect_bytes_of(&node->conns[0], command, (uint32_t)len, "+OK\r\n", 5);
	}
	expect("KEYS *\r\n", "-OOM too many keys for the connection memory (setting tcp.memory); use SCAN\r\n");
	expect("FLUSHALL\r\n", "+OK\r\n");
}

static void
test_keys_of_a_slot(void **state)
{
	(void)state;
	expect("MSET {t}a 1 {t}b 2 {u}c 3\r\nCLUSTER KEYSLOT {t}a\r\n", "+OK\r\n:15891\r\n");
	expect("CLUSTER COUNTKEYSINSLOT 15891\r\nCLUSTER COUNTKEYSINSLOT 1\r\n", ":2\r\n:0\r\n");
	expect("CLUSTER GETKEYSINSLOT 15891 1\r\n", "*1\r\n$4\r\n{t}b\r\n"); /* the first one in the table */
	expect("CLUSTER GETKEYSINSLOT 15891 0\r\nCLUSTER COUNTKEYSINSLOT 16384\r\n", "*0\r\n-ERR Invalid or out of range slot\r\n");
}

/* Dates are the wall clock's as it stands when they come; what is left of a lifetime is not touched when it is set. */
static void
test_dates_follow_the_wall_clock_and_lifetimes_do_not(void **state)
{
	const int64_t steps[] = { 7200000, -7200000, 0 };

	(void)state;
	expect("SET session 1 EX 3600\r\n", "+OK\r\n");
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		unsigned long long date = node->now.wall_ms + (uint64_t)steps[i] + 60000;
		char ask[400], answer[200];

		node->now.stepped_ms = steps[i];
		snprintf(ask, sizeof ask, "PTTL session\r\nSET a 1 PXAT %llu\r\nPTTL a\r\nPEXPIRETIME a\r\nPEXPIREAT session %llu XX LT\r\n"
		    "PEXPIRETIME session\r\nGETEX a PXAT %llu\r\nPTTL a\r\nPEXPIREAT a %llu\r\nGET a\r\nSET session 1 PX 3600000\r\n",
		    date, date + 1, date + 2, date - 60000);
		snprintf(answer, sizeof answer, ":3600000\r\n+OK\r\n:60000\r\n:%llu\r\n:1\r\n:%llu\r\n$1\r\n1\r\n:60002\r\n:1\r\n$-1\r\n+OK\r\n",
		    date, date + 1);
		expect(ask, answer);
		expect("SET late 1 PXAT 500000000000000\r\nPEXPIRETIME late\r\n", "+OK\r\n:281474976710655\r\n");
	}
}

/* An expired key is none, and a flush counts at once. */
static void
test_time(void **state)
{
	(void)state;
	expect("SET a 1 PX 100\r\nPTTL a\r\nTTL a\r\n", "+OK\r\n:100\r\n:0\r\n");
	node->now.wall_ms += 100;
	expect("GET a\r\nTTL a\r\nSET a 2 NX\r\n", "$-1\r\n:-2\r\n+OK\r\n");
	expect("MSET b 1 c 2\r\nDBSIZE\r\nFLUSHALL\r\nDBSIZE\r\nSET d 1\r\nDBSIZE\r\nSET a 1\r\nDBSIZE\r\n",
	    "+OK\r\n:3\r\n+OK\r\n:0\r\n+OK\r\n:1\r\n+OK\r\n:2\r\n");
	for (uint32_t i = 0; i < 4000; i++)
		serve_tick(node->serve, &node->now, 64);
	expect("DBSIZE\r\n", ":2\r\n");
}

/* Each worker reads the clock by itself: a time that has passed when it is asked for has passed for the key's owner, too. */
static void
test_a_time_that_has_passed_is_past_for_every_worker(void **state)
{
	static const char script[] = "local n = redis.call('INCRBY', KEYS[1], ARGV[1]) redis.call('pexpire', KEYS[1], ARGV[2]) return n";
	char text[256];

	(void)state;
	node->behind_ms = 2;
	expect("SET a 1\r\nPEXPIRE a 0\r\nGET a\r\nSET a 1\r\nEXPIRE a -1\r\nGET a\r\n", "+OK\r\n:1\r\n$-1\r\n+OK\r\n:1\r\n$-1\r\n");
	snprintf(text, sizeof text, "*6\r\n$4\r\nEVAL\r\n$%zu\r\n%s\r\n$1\r\n1\r\n$1\r\nn\r\n$2\r\n-1\r\n$1\r\n0\r\n", strlen(script), script);
	expect(text, ":-1\r\n");
	expect(text, ":-1\r\n");
}

#define ONE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_commands_ascend), cmocka_unit_test(test_every_command_is_found), cmocka_unit_test(test_sha1),
		ONE(test_dates_follow_the_wall_clock_and_lifetimes_do_not), ONE(test_every_portion_gives_the_same),
		ONE(test_many_arguments_a_byte_at_a_time), ONE(test_blocks_come_back_in_the_middle_of_anything),
		ONE(test_a_transaction_longer_than_a_block),
		ONE(test_a_very_long_inline_command_is_a_protocol_error),
		ONE(test_without_blocks_commands_are_refused), ONE(test_names_and_info), ONE(test_info_tells_of_connections_there_was_no_room_for), ONE(test_connections_are_apart),
		ONE(test_mget_fails_as_a_whole_or_not), ONE(test_a_pass_is_full_when_what_is_skipped_breaks),
		ONE(test_another_nodes_keys_are_moved), ONE(test_wait_tells_of_the_last_write),
		ONE(test_asking), ONE(test_cluster_slots), ONE(test_nodes_have_no_replicas), ONE(test_cluster_shards), ONE(test_every_reply_is_one_value), ONE(test_keys_of_a_slot),
		ONE(test_answers_about_the_ring_are_composed_once), ONE(test_scan_finds_keys_behind_what_has_expired),
		ONE(test_keys_that_do_not_fit_name_the_limit),
		ONE(test_time), ONE(test_a_time_that_has_passed_is_past_for_every_worker),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
