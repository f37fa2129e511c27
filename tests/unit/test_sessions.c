/* What takes too long with real nodes (test_sealed.py): held-back frames, and more senders than fit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/sealed_rig.h"

static struct rig_receiver receiver;
static struct rig_sender sender;

static int
start(void **state)
{
	(void)state;
	rig_receiver_start(&receiver);
	rig_sender_start(&sender, 0, AEAD_AES256_GCM);
	return rig_exchange(&receiver, &sender) != SESSIONS_UNPROVEN;
}

static int
stop(void **state)
{
	(void)state;
	rig_receiver_stop(&receiver);
	return 0;
}

static void
a_retry_that_is_held_back_expires_before_its_write_is_forgotten(void **state)
{
	struct rig_packet retry;
	const uint64_t executed_ns = receiver.now.mono_ns;

	(void)state;
	assert_int_equal(rig_exchange(&receiver, &sender), SESSIONS_PROVEN);
	sender.header.time_ms += SEALED_RETRY_MS + SEALED_EARLY_MS; /* the last retry, by a clock that is fast */
	retry = rig_seal(&sender);
	for (uint64_t ms = ONCE_IDLE_MS; ms < 1ull << 40; ms *= 2) {
		receiver.now.mono_ns = executed_ns + ms * NS_PER_MS;
		assert_int_equal(rig_receive(&receiver, retry), SESSIONS_UNPROVEN);
	}
}

static void
a_pause_costs_no_challenge_but_a_wrong_clock_does(void **state)
{
	static const struct {
		int64_t error_ms;
		enum sessions_verdict verdict;
	} cases[] = { { 0, SESSIONS_PROVEN }, { -SEALED_LATE_MS, SESSIONS_PROVEN },
		{ SEALED_EARLY_MS, SESSIONS_PROVEN }, { -SEALED_LATE_MS - 1, SESSIONS_UNPROVEN },
		{ SEALED_EARLY_MS + 1, SESSIONS_UNPROVEN }, { INT64_MAX, SESSIONS_UNPROVEN } };
	const uint64_t day_ms = 86400000;

	(void)state;
	receiver.now.mono_ns += day_ms * NS_PER_MS;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		sender.header.time_ms = day_ms + (uint64_t)cases[i].error_ms;
		assert_int_equal(rig_exchange(&receiver, &sender), cases[i].verdict);
	}
	assert_int_equal(rig_exchange(&receiver, &sender), SESSIONS_PROVEN);
}

static void
a_forgotten_sender_is_challenged_and_an_active_one_stays(void **state)
{
	const struct rig_packet recorded = rig_seal(&sender);
	static struct rig_sender other, active;

	(void)state;
	assert_int_equal(rig_receive(&receiver, recorded), SESSIONS_PROVEN);
	rig_sender_start(&active, 1, AEAD_CHACHA20_POLY1305);
	rig_exchange(&receiver, &active);
	for (uint64_t id = 2; id < 4 * SESSIONS_MAX; id++) {
		receiver.now.mono_ns++;
		rig_sender_start(&other, id, AEAD_CHACHA20_POLY1305);
		assert_int_equal(rig_exchange(&receiver, &other), SESSIONS_UNPROVEN);
		if (id % 100 == 0)
			assert_int_equal(rig_exchange(&receiver, &active), SESSIONS_PROVEN);
	}
	assert_int_equal(rig_receive(&receiver, recorded), SESSIONS_UNPROVEN);
	assert_int_equal(rig_receive(&receiver, recorded), SESSIONS_UNPROVEN);
	assert_int_equal(rig_exchange(&receiver, &sender), SESSIONS_UNPROVEN);
	assert_int_equal(rig_exchange(&receiver, &sender), SESSIONS_PROVEN);
}

static void
a_copy_from_another_address_does_not_use_up_the_frame(void **state)
{
	const struct rig_packet packet = rig_seal(&sender);

	(void)state;
	receiver.peer.port++;
	assert_int_equal(rig_receive(&receiver, packet), SESSIONS_UNPROVEN);
	receiver.peer.port--;
	assert_int_equal(rig_receive(&receiver, packet), SESSIONS_PROVEN);
	assert_int_equal(rig_receive(&receiver, packet), SESSIONS_REPLAYED);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_retry_that_is_held_back_expires_before_its_write_is_forgotten, start,
		    stop),
		cmocka_unit_test_setup_teardown(a_pause_costs_no_challenge_but_a_wrong_clock_does, start, stop),
		cmocka_unit_test_setup_teardown(a_forgotten_sender_is_challenged_and_an_active_one_stays, start, stop),
		cmocka_unit_test_setup_teardown(a_copy_from_another_address_does_not_use_up_the_frame, start, stop),
	};

	return cmocka_run_group_tests_name("sessions", tests, NULL, NULL);
}
