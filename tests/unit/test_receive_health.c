/*
 * Unit tests of receive health: a stalled queue is detected and can recover, and an idle one is not stalled.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "app/slipringd/worker/receive_health.h"

static struct receive_health receive_health;
static struct receive_counts now[2];

static int
start(void **state)
{
	(void)state;
	receive_health_init(&receive_health, 2);
	now[0] = (struct receive_counts){ .received = 100, .arrived = 120, .interface = 0 };
	now[1] = (struct receive_counts){ .received = 7, .arrived = 7, .interface = 1 };
	assert_int_equal(receive_health_step(&receive_health, now), 0);
	return 0;
}

/* Runs n steps. In each, `offered` frames arrive at both ports, and worker 1 receives `received`. */
static uint32_t
steps(int n, uint64_t received, uint64_t offered)
{
	uint32_t stalled = 0;

	for (int i = 0; i < n; i++) {
		now[0].arrived += offered;
		now[1].arrived += offered;
		now[1].received += received;
		stalled = receive_health_step(&receive_health, now);
	}
	return stalled;
}

static void
a_worker_that_receives_none_of_its_frames_is_stalled(void **state)
{
	(void)state;
	assert_int_equal(steps(1, 5, 5), 0);
	assert_int_equal(steps(1, 5, 5), 1);
	assert_int_equal(steps(20, 5, 5), 1);
}

static void
one_frame_ends_it(void **state)
{
	(void)state;
	assert_int_equal(steps(5, 1, 100), 1);
	now[0].received++;
	assert_int_equal(steps(1, 1, 100), 0);
	assert_int_equal(steps(1, 1, 100), 0);
	assert_int_equal(steps(1, 1, 100), 1);
}

static void
a_worker_without_traffic_is_idle(void **state)
{
	(void)state;
	assert_int_equal(steps(1000, 0, 0), 0);
}

/* Frames that were lost while others arrived say nothing; nor do one or two that nobody else heard. */
static void
some_loss_is_not_a_stall(void **state)
{
	(void)state;
	for (int i = 0; i < 50; i++) {
		now[0].received++;
		assert_int_equal(steps(1, 1, 1000), 0);
	}
	now[0].arrived += RECEIVE_STALL_FRAMES - 1;
	assert_int_equal(steps(10, 0, 0), 0);
	assert_int_equal(steps(RECEIVE_STALL_FRAMES, 1, 1), 1);
}

/* A dozen pings before the start and an idle link since must not count as a stall, which starves the watchdog. */
static void
frames_from_before_the_start_are_not_missed(void **state)
{
	(void)state;
	receive_health_init(&receive_health, 2);
	now[0] = (struct receive_counts){ .arrived = 12, .missed = 20, .interface = 0 };
	now[1] = (struct receive_counts){ .arrived = 500, .interface = 1 };
	assert_int_equal(steps(10, 0, 0), 0);
	assert_int_equal(steps(1, 1, RECEIVE_STALL_FRAMES), 1);
}

/* A count of 0 means that the reading failed. The jump at the next reading must not count as new frames. */
static void
a_failed_reading_is_ignored(void **state)
{
	uint64_t arrived = now[0].arrived;

	(void)state;
	now[0].arrived = 0;
	assert_int_equal(steps(1, 0, 0), 0);
	now[0].arrived = arrived;
	assert_int_equal(steps(10, 0, 0), 0);
	assert_int_equal(steps(1, 1, RECEIVE_STALL_FRAMES), 1);
}

/* An interface's counters restart at 0 when it is created again. */
static void
counters_that_fall_were_reset(void **state)
{
	(void)state;
	now[0].arrived = 3;
	assert_int_equal(receive_health_step(&receive_health, now), 0);
	assert_int_equal(steps(1, 1, 50), 0);
	assert_int_equal(steps(1, 1, 50), 1);
}

/* The card gives all flows to one queue: the other worker is idle, not stalled. */
static void
workers_that_share_an_interface_are_judged_together(void **state)
{
	(void)state;
	now[1].interface = 0;
	assert_int_equal(steps(20, 5, 5), 0);
}

/* Nobody noticed that a program was taken off an interface with several workers, the usual case. */
static void
an_interface_that_delivers_to_no_worker_is_stalled(void **state)
{
	(void)state;
	now[1].interface = 0;
	assert_int_equal(steps(1, 5, 5), 0);
	assert_int_equal(steps(2, 0, 5), 3);
	now[0].received++;
	assert_int_equal(steps(1, 0, 5), 0);
}

static void
frames_that_the_driver_cannot_hand_over_are_its_workers(void **state)
{
	(void)state;
	now[1].interface = 0;
	for (int i = 0; i < RECEIVE_STALL_STEPS; i++) {
		now[0].missed += RECEIVE_STALL_FRAMES;
		assert_int_equal(steps(1, 5, 5), i == RECEIVE_STALL_STEPS - 1);
	}
}

/* Two queues of one PCI card, which drops frames in every step. The kernel counts nothing for such a card. */
static uint32_t
card_steps(int n, uint64_t first_receives, uint64_t second_receives)
{
	uint32_t stalled = 0;

	now[0].arrived = now[1].arrived = now[1].interface = 0;
	now[1].shares_port = true;
	for (int i = 0; i < n; i++) {
		now[0].missed += RECEIVE_STALL_FRAMES;
		now[0].received += first_receives;
		now[1].received += second_receives;
		stalled = receive_health_step(&receive_health, now);
	}
	return stalled;
}

static void
an_idle_worker_is_not_blamed_for_the_drops_of_its_card(void **state)
{
	(void)state;
	assert_int_equal(card_steps(10, 0, 1000), 0);
	assert_int_equal(card_steps(10, 1000, 0), 0);
}

static void
a_card_that_drops_everything_stalls_all_its_workers(void **state)
{
	(void)state;
	assert_int_equal(card_steps(1, 1, 1), 0);
	assert_int_equal(card_steps(RECEIVE_STALL_STEPS, 0, 0), 3);
	assert_int_equal(card_steps(1, 0, 1), 0);
}

static void
a_worker_without_buffers_stalls_alone(void **state)
{
	(void)state;
	now[1].out_of_buffers = true;
	assert_int_equal(card_steps(10, 1000, 1), 0);
	assert_int_equal(card_steps(RECEIVE_STALL_STEPS, 1000, 0), 2);
	now[1].out_of_buffers = false;
	assert_int_equal(card_steps(1, 1000, 0), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_worker_that_receives_none_of_its_frames_is_stalled, start),
		cmocka_unit_test_setup(one_frame_ends_it, start),
		cmocka_unit_test_setup(a_worker_without_traffic_is_idle, start),
		cmocka_unit_test_setup(some_loss_is_not_a_stall, start),
		cmocka_unit_test_setup(frames_from_before_the_start_are_not_missed, start),
		cmocka_unit_test_setup(a_failed_reading_is_ignored, start),
		cmocka_unit_test_setup(counters_that_fall_were_reset, start),
		cmocka_unit_test_setup(workers_that_share_an_interface_are_judged_together, start),
		cmocka_unit_test_setup(an_interface_that_delivers_to_no_worker_is_stalled, start),
		cmocka_unit_test_setup(frames_that_the_driver_cannot_hand_over_are_its_workers, start),
		cmocka_unit_test_setup(an_idle_worker_is_not_blamed_for_the_drops_of_its_card, start),
		cmocka_unit_test_setup(a_card_that_drops_everything_stalls_all_its_workers, start),
		cmocka_unit_test_setup(a_worker_without_buffers_stalls_alone, start),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
