/*
 * The waiters of one worker against a model of their keys, in which checks and messages take random times.
 * differential/test_resp_blocking.py compares the replies with Redis. The seed is printed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "pubsub/waiters.h"
#include "tests/support/seed.h"

enum { KEYS = 6, KEYS_OF_ONE = 5, CLIENTS = 40, RUNS = 60, STEPS = 3000 };

static const uint8_t TYPE = 1;
static const char names[KEYS] = { 'a', 'b', 'c', 'd', 'e', 'f' };

struct client {
	uint32_t keys[KEYS_OF_ONE], count;
	uint64_t timeout_ms;
	bool has_result;       /* its check has run at the leader */
	enum check_result result;
};

static struct {
	struct prng prng;
	struct now now;
	struct blocks blocks;
	struct pubsub pubsub;
	struct waiters waiters;
	struct client clients[CLIENTS];
	uint32_t elements[KEYS], unheard[KEYS];
	uint64_t empty_ns[KEYS]; /* when a key was last empty, if it has elements now */
	uint32_t checks;
	bool is_in_use;
} model;

static uint32_t
draw(uint32_t below)
{
	return (uint32_t)prng_below(&model.prng, below);
}

static struct waiter *
waiter_of(const struct client *client)
{
	return &model.waiters.table[client - model.clients];
}

static void
begin(uint64_t seed)
{
	memset(&model, 0, sizeof model);
	model.prng.state = seed;
	model.now.mono_ns = 10 * NS_PER_SEC;
	model.pubsub.broker = broker_create(1);
	assert_true(model.pubsub.broker && blocks_init(&model.blocks, 4 << 20) &&
	    waiters_init(&model.waiters, &model.pubsub, CLIENTS, &model.is_in_use));
}

static void
end(void)
{
	for (uint32_t i = 0; i < CLIENTS; i++)
		waiter_leave(&model.waiters, &model.blocks, &model.waiters.table[i]);
	for (uint32_t key = 0; key < KEYS; key++) {
		const struct awaited *bucket =
		    awaited_bucket(&model.pubsub, awaited_hash(&model.pubsub, view_of(names + key, 1)));

		assert_int_equal(bucket->queues | bucket->called_queues, 0);
	}
	assert_int_equal(model.blocks.used | model.pubsub.broker->blocked | model.waiters.timers.count, 0);
	waiters_deinit(&model.waiters);
	blocks_deinit(&model.blocks);
	broker_destroy(model.pubsub.broker);
}

static void
enter(struct client *client, bool goes_by_key)
{
	struct waiter *waiter = waiter_of(client);

	assert_true(waiter_enter(&model.waiters, &model.blocks, waiter, &model.now, (struct wait_kind){ .type = TYPE },
	    client->count));
	for (uint32_t i = 0; i < client->count; i++)
		assert_true(waiter_add_key(&model.waiters, &model.blocks, waiter, view_of(names + client->keys[i], 1)));
	waiter->goes_by_key = goes_by_key;
	if (goes_by_key && client->timeout_ms % MS_PER_SEC == 0)
		waiter_set_timeout(waiter, client->timeout_ms);
	waiter_start(&model.waiters, waiter);
}

static enum check_result
run_check(const struct client *client)
{
	const struct waiter *waiter = waiter_of(client);
	const uint32_t end = waiter->goes_by_key ? waiter->next_key + 1 : client->count;

	model.checks++;
	for (uint32_t i = waiter->next_key; i < end; i++) {
		if (model.elements[client->keys[i]] == 0)
			continue;
		if (waiter->next_try == TRY_LOOK)
			return CHECK_HAS_SEEN;
		model.elements[client->keys[i]]--;
		return CHECK_FINAL;
	}
	return CHECK_EMPTY;
}

static void
time_out(const struct client *client)
{
	struct waiter *waiter = waiter_of(client);

	assert_true(client->timeout_ms > 0 && model.now.mono_ns >= waiter->began_ns + client->timeout_ms * NS_PER_MS);
	for (uint32_t i = 0; i < client->count; i++)
		assert_true(model.elements[client->keys[i]] == 0 ||
		    model.empty_ns[client->keys[i]] >= waiter->began_ns);
	waiter_leave(&model.waiters, &model.blocks, waiter);
}

/* Returns false if the client has nothing to do. */
static bool
step_client(struct client *client, bool may_be_busy)
{
	struct waiter *waiter = waiter_of(client);

	if (waiter->state == WAITER_WOKEN && waiter->next_try == TRY_NONE) {
		time_out(client);
	} else if (waiter->state == WAITER_WOKEN) {
		waiter_begin_check(waiter);
		client->has_result = false;
	} else if (waiter->state != WAITER_TRYING) {
		return false;
	} else if (!client->has_result) {
		client->result = may_be_busy && draw(20) == 0 ? CHECK_BUSY : run_check(client);
		client->has_result = true;
	} else {
		if (client->result == CHECK_EMPTY)
			waiter_set_timeout(waiter, client->timeout_ms);
		waiter_end_check(&model.waiters, waiter, &model.now, client->result);
		if (client->result == CHECK_FINAL)
			waiter_leave(&model.waiters, &model.blocks, waiter);
	}
	return true;
}

static void
hear(uint32_t key)
{
	for (; model.unheard[key] > 0; model.unheard[key]--)
		waiters_hear(&model.waiters, &model.now,
		    &(struct message){ MESSAGE_READY, view_of(names + key, 1), view_of(&TYPE, 1) });
}

/* Polls would hide a call that is missing, so here they look at nothing. */
static void
pass_time(uint32_t ms)
{
	model.now.mono_ns += ms * NS_PER_MS;
	for (struct waiter *waiter; (waiter = waiters_next_due(&model.waiters, &model.now)) != NULL;)
		waiter_sleep(&model.waiters, waiter);
	while (waiters_next_woken(&model.waiters))
		;
}

static void
settle(void)
{
	for (bool is_busy = true; is_busy; pass_time(1)) {
		is_busy = false;
		for (struct client *client = model.clients; client < model.clients + CLIENTS; client++)
			is_busy |= step_client(client, false) || waiter_of(client)->state == WAITER_PAUSED;
	}
}

static void
step_at_random(void)
{
	static const uint64_t timeouts_ms[] = { 0, 0, 30, 1000 };
	struct client *client = &model.clients[draw(CLIENTS)];
	const uint32_t key = draw(KEYS), what = draw(100);

	if (what < 2) {
		model.empty_ns[key] = model.elements[key] == 0 ? model.now.mono_ns : model.empty_ns[key];
		model.unheard[key] += model.elements[key] == 0;
		model.elements[key] += 1 + draw(4);
	} else if (what < 8) {
		hear(key);
	} else if (what < 16) {
		pass_time(draw(20));
	} else if (what < 17) {
		waiter_leave(&model.waiters, &model.blocks, waiter_of(client));
	} else if (waiter_of(client)->state != WAITER_NONE) {
		step_client(client, true);
	} else {
		*client = (struct client){ .count = 1 + draw(KEYS_OF_ONE), .timeout_ms = timeouts_ms[draw(4)] };
		for (uint32_t i = 0; i < client->count; i++)
			client->keys[i] = draw(KEYS);
		enter(client, draw(4) > 0);
	}
}

static void
check_sleeper(const struct client *client)
{
	for (uint32_t i = 0; waiter_of(client)->state == WAITER_ASLEEP && i < client->count; i++)
		assert_int_equal(model.elements[client->keys[i]], 0);
}

static void
without_polls_nobody_sleeps_beside_an_element(void **state)
{
	const uint64_t seed = test_seed(1);

	(void)state;
	for (uint32_t run = 0; run < RUNS; run++) {
		begin(seed + run);
		for (uint32_t step = 1; step <= STEPS; step++) {
			step_at_random();
			if (step % 500 != 0)
				continue;
			for (uint32_t key = 0; key < KEYS; key++)
				hear(key);
			settle();
			for (const struct client *client = model.clients; client < model.clients + CLIENTS; client++)
				check_sleeper(client);
		}
		end();
	}
}

static void
idle_waiters_cost_as_many_checks_as_one(void **state)
{
	(void)state;
	begin(1);
	for (struct client *client = model.clients; client < model.clients + CLIENTS; client++) {
		*client = (struct client){ .keys = { 0, 1, 2, 3, 4 }, .count = KEYS_OF_ONE, .timeout_ms = 2000 };
		enter(client, true);
	}
	settle();
	assert_int_equal(model.checks, KEYS_OF_ONE);
	assert_int_equal(model.pubsub.broker->blocked, CLIENTS);
	pass_time(2001);
	settle();
	assert_int_equal(model.checks, 2 * KEYS_OF_ONE);
	assert_int_equal(model.pubsub.broker->blocked, 0);
	end();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_polls_nobody_sleeps_beside_an_element),
		cmocka_unit_test(idle_waiters_cost_as_many_checks_as_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
