/*
 * Unit tests of what the main thread does while the node serves.
 */
#include <signal.h>

#include "api_rig.h"
#include "app/slipringd/supervise.h"
#include "store/calendar.h"
#include "store/queues.h"

static int steps, reloads;

/* Each step of the watchdog ends with it. */
void
shard_trim(struct shard *shard)
{
	(void)shard;
	steps++;
}

struct view
shard_first_evicted_queue(const struct shard *shard)
{
	(void)shard;
	return view_text("");
}

uint32_t
calendar_take_damage(struct shard *shard, uint8_t name[CALENDAR_NAME_MAX], uint8_t *database)
{
	(void)shard;
	name[0] = *database = 0;
	return 0;
}

void
node_note_usage(struct node *node)
{
	(void)node;
}

uint32_t
node_duplicates(const struct node *node)
{
	(void)node;
	return 0;
}

enum core_phase
core_phase(const struct core *core)
{
	(void)core;
	return CORE_MEMBER;
}

bool
core_has_yielded(const struct core *core)
{
	(void)core;
	return false;
}

bool
core_is_stopped(const struct core *core)
{
	(void)core;
	return false;
}

static int timer_runs;
static const char *second_port_failure;

void
io_run_timers(void)
{
	timer_runs++;
}

const char *
node_port_failure(struct node *node, uint32_t worker, const char **interface)
{
	(void)node;
	*interface = "e0";
	return worker == 1 ? second_port_failure : NULL;
}

static void
reload(void *context)
{
	(void)context;
	reloads++;
	for (int w = 0; w < 2; w++)
		counter_add(&fixed_counters[w], COUNTER_POLLS, 1);
}

static timer_t
signal_after(int number, long ms, long every_ms)
{
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = number };
	struct itimerspec times = { { 0, every_ms * 1000000 }, { ms / 1000, ms % 1000 * 1000000 } };
	timer_t timer;

	assert_int_equal(timer_create(CLOCK_MONOTONIC, &event, &timer), 0);
	assert_int_equal(timer_settime(timer, 0, &times, NULL), 0);
	return timer;
}

/* Each SIGHUP began the wait for the next step anew: the service manager ended a node that was well. */
static void
the_watchdog_is_fed_while_signals_come(void **state)
{
	struct supervision supervision = { .condition = &condition, .reload = reload };
	timer_t hups, term;

	(void)state;
	supervise_block_signals();
	hups = signal_after(SIGHUP, 1, 50);
	term = signal_after(SIGTERM, 2500, 0);
	assert_int_equal(supervise_run(&supervision), SIGTERM);
	timer_delete(hups);
	timer_delete(term);
	assert_true(steps > 0 && reloads > 1); /* how many of both a busy machine decides */
}

static void
a_failed_card_makes_the_node_unhealthy_and_ends_it(void **state)
{
	struct supervision supervision = { .condition = &condition, .reload = reload };

	(void)state;
	timer_runs = 0;
	second_port_failure = "the card needs a reset";
	assert_int_equal(supervise_run(&supervision), SUPERVISE_CARD_FAILED);
	assert_int_equal(condition.deaf, 2);
	assert_int_equal(timer_runs, 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_watchdog_is_fed_while_signals_come),
		cmocka_unit_test(a_failed_card_makes_the_node_unhealthy_and_ends_it),
	};

	return cmocka_run_group_tests_name("supervise", tests, NULL, NULL);
}
