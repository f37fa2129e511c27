/* Unit tests of how long a stopping node serves its clients, and of its commands to the workers meanwhile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "app/slipringd/graceful_close.h"

/* --- workers ------------------------------------------------------------------------------ */

static uint32_t connections; /* as reported by the workers */
static int polls[TCP_RESETTING + 1], steps;
static int polls_until_end;  /* after this many polls no connection is left */
static bool is_sending_away;

bool
node_close(struct node *node, enum tcp_stopping how, uint32_t *left)
{
	(void)node;
	*left = connections;
	if (polls[how]++ == 0)
		return false; /* the workers have not seen the command yet */
	if (how == TCP_REFUSING && polls[how] >= polls_until_end)
		*left = connections = 0;
	if (how == TCP_ENDING)
		connections = 0;
	return true;
}

void
node_send_clients_away(struct node *node)
{
	(void)node;
	is_sending_away = true;
}

static void
step(void *context)
{
	(void)context;
	steps++;
}

static int
start(void **state)
{
	(void)state;
	for (int i = 0; i <= TCP_RESETTING; i++)
		polls[i] = 0;
	steps = 0;
	is_sending_away = false;
	return 0;
}

/* --- timing -------------------------------------------------------------------------------------- */

static void
clients_are_served_until_the_timeout(void **state)
{
	struct graceful_close f;

	(void)state;
	graceful_close_begin(&f, 1000, 10000);
	assert_true(graceful_close_step(&f, 1000, 3, false));
	assert_true(graceful_close_step(&f, 10999, 3, false));
	assert_int_equal(f.how, TCP_REFUSING);
	assert_true(graceful_close_step(&f, 11000, 3, false));
	assert_int_equal(f.how, TCP_ENDING);
	assert_true(graceful_close_step(&f, 11000 + GRACEFUL_CLOSE_END_MS - 1, 2, false));
	assert_int_equal(f.how, TCP_ENDING);
	assert_true(graceful_close_step(&f, 11000 + GRACEFUL_CLOSE_END_MS, 1, false));
	assert_int_equal(f.how, TCP_RESETTING);
	assert_false(graceful_close_step(&f, 11000 + GRACEFUL_CLOSE_END_MS + GRACEFUL_CLOSE_RESET_MS, 1, false));
}

static void
without_connections_the_drain_ends_at_once(void **state)
{
	struct graceful_close f;

	(void)state;
	graceful_close_begin(&f, 1000, 10000);
	assert_false(graceful_close_step(&f, 1000, 0, false));
	graceful_close_begin(&f, 1000, 10000);
	assert_true(graceful_close_step(&f, 1000, 1, false));
	assert_false(graceful_close_step(&f, 1200, 0, false));
}

static void
a_zero_timeout_only_sends_the_last_answers(void **state)
{
	struct graceful_close f;

	(void)state;
	graceful_close_begin(&f, 1000, 0);
	assert_true(graceful_close_step(&f, 1000, 1, false));
	assert_int_equal(f.how, TCP_ENDING);
}

/*
 * This also holds while the last answers are being sent. The shorter timeout runs from the first step after the signal.
 */
static void
a_second_signal_shortens_the_drain(void **state)
{
	struct graceful_close f;

	(void)state;
	graceful_close_begin(&f, 1000, 10000);
	assert_true(graceful_close_step(&f, 2000, 1, true));
	assert_int_equal(f.how, TCP_ENDING);
	assert_true(graceful_close_step(&f, 2000 + GRACEFUL_CLOSE_HURRY_MS - 1, 1, true));
	assert_int_equal(f.how, TCP_ENDING);
	assert_true(graceful_close_step(&f, 2000 + GRACEFUL_CLOSE_HURRY_MS, 1, true));
	assert_int_equal(f.how, TCP_RESETTING);

	graceful_close_begin(&f, 1000, 0);
	assert_true(graceful_close_step(&f, 1000, 1, false));
	assert_true(graceful_close_step(&f, 1100, 1, true));
	assert_true(graceful_close_step(&f, 1100 + GRACEFUL_CLOSE_HURRY_MS, 1, true));
	assert_int_equal(f.how, TCP_RESETTING);
}

/* --- commands to workers ------------------------------------------------------------------------- */

static void
drain_clients(uint64_t timeout_ms)
{
	static struct condition condition;
	static atomic_bool hurry;

	graceful_close_run(&(struct graceful_close_config){ .condition = &condition, .hurry = &hurry,
	    .timeout_ms = timeout_ms, .step = step });
	assert_int_equal(atomic_load(&condition.connections), 0);
}

static void
clients_that_disconnect_are_not_closed(void **state)
{
	(void)state;
	connections = 2;
	polls_until_end = 5;
	drain_clients(60000);
	assert_int_equal(polls[TCP_REFUSING], 5);
	assert_int_equal(polls[TCP_ENDING], 0);
	assert_int_equal(steps, 1);
	assert_false(is_sending_away);
}

/* A count that workers reported before they saw the command to end connections is ignored. */
static void
clients_that_stay_are_closed(void **state)
{
	(void)state;
	connections = 2;
	polls_until_end = INT32_MAX;
	drain_clients(20);
	assert_true(polls[TCP_REFUSING] > 1);
	assert_int_equal(polls[TCP_ENDING], 3);
	assert_int_equal(polls[TCP_RESETTING], 0);
	assert_true(is_sending_away);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(clients_are_served_until_the_timeout),
		cmocka_unit_test(without_connections_the_drain_ends_at_once),
		cmocka_unit_test(a_zero_timeout_only_sends_the_last_answers),
		cmocka_unit_test(a_second_signal_shortens_the_drain),
		cmocka_unit_test_setup(clients_that_disconnect_are_not_closed, start),
		cmocka_unit_test_setup(clients_that_stay_are_closed, start),
	};

	return cmocka_run_group_tests_name("farewell", tests, NULL, NULL);
}
