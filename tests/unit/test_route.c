/* Where a request is executed, for each operation, ring, worker count and asker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "serve/route.h"

enum { SLOT_OF_FOO = 12182, SLOT_OF_BAR = 5061, ME = 0x1234 };

static struct serve serve;
static struct serve_ring ring;
static const struct serve_ring *_Atomic published;

/* Where the request's slot is. */
enum place { ALONE /* there is no cluster */, OURS, ANOTHERS, NO_TABLE, PLACES };

/* Sets up a node with `workers` workers. Worker 0 routes the requests. */
static void
set_up_node(enum place place, uint32_t workers)
{
	memset(&serve, 0, sizeof serve);
	memset(&ring, 0, sizeof ring);
	serve.config.worker_count = serve.writer_count = workers;
	serve.config.ring = place == ALONE ? NULL : &published;
	serve.ring = place == OURS || place == ANOTHERS ? &ring : NULL;
	ring.epoch = 7;
	ring.snapshot.topology.count = 1;
	ring.snapshot.topology.members[0].id = ME;
	if (place == OURS)
		slot_set_add(&ring.own, SLOT_OF_FOO);
}

static const char *
route_text(struct route route)
{
	static char text[32];

	switch (route.to) {
	case ROUTE_ANY:
		return "any";
	case ROUTE_WORKER:
		snprintf(text, sizeof text, "worker %u", route.worker);
		return text;
	case ROUTE_NODE:
		return "node";
	case ROUTE_ALL:
		return "all";
	default:
		return route.status == OP_STATUS_NOT_JOINED ? "not_joined" : op_status_name(route.status);
	}
}

static struct request
request_for(enum op op)
{
	struct request request = { .op = (uint8_t)op };

	if (op_has_key(op))
		request.key = view_text("foo");
	else
		request.slot = SLOT_OF_FOO;
	return request;
}

/* With four workers. */
static const struct {
	enum op op;
	const char *expected[PLACES];
} executors[] = {
	{ OP_NONE, { "any", "any", "any", "any" } },
	{ OP_GET, { "any", "any", "node", "not_joined" } },
	{ OP_SET, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_DELETE, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_TOUCH, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_GAT, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_INCR, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_DECR, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_APPEND, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_PREPEND, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_META, { "any", "any", "node", "not_joined" } },
	{ OP_PING, { "any", "any", "any", "any" } },
	{ OP_TOPOLOGY, { "any", "any", "any", "any" } },
	{ OP_STATS, { "any", "any", "any", "any" } },
	{ OP_UPLOAD_BEGIN, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_UPLOAD_CHUNK, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_UPLOAD_COMMIT, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_UPLOAD_ABORT, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_FLUSH, { "any", "all", "all", "not_joined" } },
	{ OP_KEYS, { "worker 2", "worker 2", "worker 2", "worker 2" } },
	{ OP_EVICT, { "worker 2", "worker 2", "worker 2", "worker 2" } },
	{ OP_EXPIRE, { "worker 2", "worker 2", "worker 2", "worker 2" } },
	{ OP_ANSWERED, { "any", "any", "any", "any" } },
	{ OP_HSET, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_HDEL, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_HINCR, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_CLIENTS, { "worker 2", "worker 2", "worker 2", "worker 2" } },
	{ OP_COMMAND, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_QUERY, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_PERSIST, { "any", "any", "any", "any" } },
	{ OP_SETRANGE, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_SUBSCRIBERS, { "any", "any", "any", "any" } },
	{ OP_PART, { "worker 2", "worker 2", "node", "not_joined" } },
	{ OP_KILL, { "any", "any", "any", "any" } },
	{ OP_SHARE, { "any", "any", "any", "any" } },
	{ OP_INSIGHT, { "any", "any", "any", "any" } },
	{ OP_GUARD, { "worker 2", "worker 2", "node", "not_joined" } },
};

static void
every_operation_has_its_executor(void **state)
{
	static const enum op operations[] = {
#define OPERATION(suffix, ...) OP_##suffix,
#include "proto/operation.def"
#undef OPERATION
	};
	uint64_t known = 0;

	(void)state;
	for (uint32_t i = 0; i < sizeof executors / sizeof *executors; i++) {
		known |= 1ull << executors[i].op;
		for (enum place place = 0; place < PLACES; place++) {
			struct request request = request_for(executors[i].op);

			set_up_node(place, 4);
			assert_string_equal(route_text(route_of(&serve, ASKER_CLIENT, &request)),
			    executors[i].expected[place]);
		}
	}
	for (uint32_t i = 0; i < sizeof operations / sizeof *operations; i++)
		if (!(known >> operations[i] & 1))
			fail_msg("%s has no row in the table above: who executes it?", op_name(operations[i]));
}

static void
writes_go_to_the_worker_of_their_slot(void **state)
{
	static const struct {
		uint32_t workers;
		const char *foo, *bar;
	} table[] = { { 1, "worker 0", "worker 0" }, { 2, "worker 0", "worker 1" }, { 3, "worker 2", "worker 0" },
		{ 16, "worker 6", "worker 5" } };

	(void)state;
	for (uint32_t i = 0; i < sizeof table / sizeof *table; i++) {
		struct request foo = request_for(OP_SET), bar = request_for(OP_SET);

		bar.key = view_text("bar");
		set_up_node(ALONE, table[i].workers);
		assert_string_equal(route_text(route_of(&serve, ASKER_CLIENT, &foo)), table[i].foo);
		assert_string_equal(route_text(route_of(&serve, ASKER_CLIENT, &bar)), table[i].bar);
		assert_true(foo.slot == SLOT_OF_FOO || table[i].workers == 1);
		assert_true(route_is_here(&serve, 0));
		assert_int_equal(route_is_here(&serve, 1), table[i].workers == 1);
	}
}

static void
the_route_depends_on_the_asker(void **state)
{
	static const struct {
		enum route_asker asker;
		enum op op;
		const char *expected[PLACES]; /* except ALONE, where these askers do not occur */
	} table[] = {
		{ ASKER_AHEAD, OP_GET, { "", "busy", "busy", "not_joined" } },
		{ ASKER_AHEAD, OP_SET, { "", "busy", "busy", "not_joined" } },
		{ ASKER_AHEAD, OP_UPLOAD_CHUNK, { "", "worker 2", "node", "not_joined" } },
		{ ASKER_AHEAD, OP_FLUSH, { "", "all", "all", "not_joined" } },
		{ ASKER_AHEAD, OP_PING, { "", "any", "any", "any" } },
		{ ASKER_ROUTED, OP_GET, { "", "any", "stale_epoch", "stale_epoch" } },
		{ ASKER_ROUTED, OP_SET, { "", "worker 2", "stale_epoch", "stale_epoch" } },
		{ ASKER_ROUTED, OP_UPLOAD_COMMIT, { "", "worker 2", "stale_epoch", "stale_epoch" } },
		{ ASKER_ROUTED, OP_FLUSH, { "", "any", "any", "any" } },
		{ ASKER_ROUTED, OP_KEYS, { "", "worker 2", "worker 2", "worker 2" } },
		{ ASKER_ROUTED, OP_ANSWERED, { "", "any", "any", "any" } },
		{ ASKER_OF_MEMBER, OP_GET, { "", "node", "node", "node" } },
		{ ASKER_OF_MEMBER, OP_FLUSH, { "", "node", "node", "node" } },
		{ ASKER_OF_MEMBER, OP_EVICT, { "", "node", "node", "node" } },
		{ ASKER_OF_MEMBER, OP_STATS, { "", "node", "node", "node" } },
		{ ASKER_HERE, OP_GET, { "", "any", "any", "any" } },
		{ ASKER_HERE, OP_META, { "", "any", "any", "any" } },
		{ ASKER_HERE, OP_KEYS, { "", "worker 2", "worker 2", "worker 2" } },
		{ ASKER_HERE, OP_SET, { "", "bad_request", "bad_request", "bad_request" } },
		{ ASKER_HERE, OP_FLUSH, { "", "bad_request", "bad_request", "bad_request" } },
	};

	(void)state;
	for (uint32_t i = 0; i < sizeof table / sizeof *table; i++)
		for (enum place place = OURS; place < PLACES; place++) {
			struct request request = request_for(table[i].op);

			set_up_node(place, 4);
			assert_string_equal(route_text(route_of(&serve, table[i].asker, &request)),
			    table[i].expected[place]);
		}
}

static void
keys_of_a_named_member_are_asked_there_once(void **state)
{
	static const char *const client[PLACES] = { "worker 2", "node", "node", "not_joined" };

	(void)state;
	for (enum place place = 0; place < PLACES; place++) {
		struct request request = request_for(OP_KEYS);

		request.delta = ME + 1;
		set_up_node(place, 4);
		assert_string_equal(route_text(route_of(&serve, ASKER_CLIENT, &request)), client[place]);
		assert_string_equal(route_text(route_of(&serve, ASKER_ROUTED, &request)), "worker 2");
	}
}

/* `named` is the slot in the request. The node owns foo's slot, but not bar's. */
static void
a_wrong_slot_in_a_request_misroutes_no_key(void **state)
{
	static const struct {
		const char *key, *expected;
		enum op op;
		uint16_t named, slot;
	} table[] = {
		{ "foo", "any", OP_GET, SLOT_OF_FOO, SLOT_OF_FOO },
		{ "bar", "any", OP_GET, SLOT_OF_FOO, SLOT_OF_FOO }, /* a miss computes the slot */
		{ "foo", "any", OP_GET, SLOT_OF_BAR, SLOT_OF_FOO },
		{ "bar", "node", OP_GET, SLOT_OF_BAR, SLOT_OF_BAR },
		{ "foo", "worker 2", OP_SET, SLOT_OF_FOO, SLOT_OF_FOO },
		{ "bar", "wrong_slot", OP_SET, SLOT_OF_FOO, SLOT_OF_FOO },
		{ "foo", "wrong_slot", OP_SET, SLOT_OF_BAR, SLOT_OF_BAR },
		{ "bar", "node", OP_SET, SLOT_OF_BAR, SLOT_OF_BAR },
	};

	(void)state;
	set_up_node(OURS, 4);
	for (uint32_t i = 0; i < sizeof table / sizeof *table; i++) {
		struct request request = { .op = (uint8_t)table[i].op, .key = view_text(table[i].key),
			.slot = table[i].named, .flags = REQUEST_TRUST_SLOT };

		assert_string_equal(route_text(route_of(&serve, ASKER_CLIENT, &request)), table[i].expected);
		assert_int_equal(request.slot, table[i].slot);
	}
}

static void
the_asker_is_derived_from_the_frame(void **state)
{
	struct mail another_workers = { .service = SERVICE_NATIVE },
	    another_nodes = { .forwarded = true, .target = ME + 1 },
	    for_us = { .target = ME }, for_another = { .target = ME + 1 }, for_itself = { .local = true };
	const struct {
		struct mail *mail;
		uint8_t service;
		uint32_t epoch;
		enum route_asker asker, without_table;
	} table[] = {
		{ NULL, SERVICE_NATIVE, 0, ASKER_CLIENT, ASKER_CLIENT }, /* 0: the client knows no table */
		{ NULL, SERVICE_NATIVE, 6, ASKER_CLIENT, ASKER_CLIENT },
		{ NULL, SERVICE_NATIVE, 7, ASKER_CLIENT, ASKER_CLIENT },
		{ NULL, SERVICE_NATIVE, 8, ASKER_AHEAD, ASKER_CLIENT },
		{ &another_workers, SERVICE_NATIVE, 8, ASKER_CLIENT, ASKER_CLIENT },
		{ &another_nodes, SERVICE_NATIVE, 8, ASKER_ROUTED, ASKER_ROUTED },
		{ &for_us, SERVICE_NATIVE, 0, ASKER_ROUTED, ASKER_CLIENT },
		{ &for_another, SERVICE_NATIVE, 0, ASKER_OF_MEMBER, ASKER_CLIENT },
		{ &for_itself, SERVICE_NATIVE, 0, ASKER_HERE, ASKER_HERE },
	};

	(void)state;
	for (uint32_t i = 0; i < sizeof table / sizeof *table; i++) {
		struct datagram datagram = { .mail = table[i].mail };
		struct frame frame = { .datagram = &datagram, .service = table[i].service, .epoch = table[i].epoch };

		set_up_node(OURS, 1);
		assert_int_equal(route_asker(&serve, &frame), table[i].asker);
		set_up_node(NO_TABLE, 1);
		assert_int_equal(route_asker(&serve, &frame), table[i].without_table);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_operation_has_its_executor),
		cmocka_unit_test(writes_go_to_the_worker_of_their_slot),
		cmocka_unit_test(the_route_depends_on_the_asker),
		cmocka_unit_test(keys_of_a_named_member_are_asked_there_once),
		cmocka_unit_test(a_wrong_slot_in_a_request_misroutes_no_key),
		cmocka_unit_test(the_asker_is_derived_from_the_frame),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
