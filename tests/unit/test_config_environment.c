/* Variables with our prefix that are no settings: mistyped ones, those of other programs, and that of the unit. */
#include "tests/unit/config_rig.h"

static void
a_mistyped_variable_is_an_error_and_those_of_others_are_harmless(void **state)
{
	static const char *const mistyped[] = { "SLIPRING_RESP__PASWORD_FILE=p", "SLIPRING_RESP_PASSWORD_FILE=p",
		"SLIPRING_RESP_PASSWORD=p", "SLIPRING_REQUIREPASS=p", "SLIPRING_AUTH__NOTHING=1",
		"SLIPRING_TLS_ONLY=true", "SLIPRING_RESP_PORT=7000", "SLIPRING_USR=nobody" };
	static const char *const harmless[] = { "SLIPRING_SERVICE_HOST=10.0.0.1", "SLIPRING_SERVICE_PORT=6379",
		"SLIPRING_RESP_SERVICE_PORT_REDIS_TLS=6579", "SLIPRING_RESP_PORT=tcp://10.0.0.1:6379",
		"SLIPRING_RESP__TLS_PORT=tcp://10.0.0.1:6579", "SLIPRING__A_PORT_7411_UDP_ADDR=10.0.0.1",
		"SLIPRING_PORT_6379_TCP=tcp://10.0.0.1:6379", "SLIPRING_CONTROL=/a.sock", "SLIPRING_TOKEN=t",
		"SLIPRING_PASSWORD=p", "SLIPRING_LAB_PORTS=", "SLIPRING_TEST_PAGE_SIZE=64" };

	(void)state;
	for (size_t i = 0; i < sizeof mistyped / sizeof *mistyped; i++) {
		load(ARGS(BARE), ARGS(mistyped[i]));
		if (problems.errors != 1)
			fail_msg("%s is no error", mistyped[i]);
	}
	for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++) {
		load(ARGS(BARE), ARGS(harmless[i]));
		assert_no_problem();
	}
	load(ARGS(BARE), ARGS("SLIPRING_DASHBOARD_URL=x"));
	assert_true(problems.count == 1 && problems.errors == 0);
}

static void
the_user_of_the_service_is_only_the_default_without_a_card(void **state)
{
	const char *const *service = ARGS("SLIPRING_SERVICE_USER=slipring");

	(void)state;
	load(ARGS(BARE, "--user="), service);
	assert_string_equal(config.user, "slipring");
	load(ARGS(BARE, "--user=root"), service);
	assert_string_equal(config.user, "root");
	load(ARGS(BARE, "--ipv4", "10.9.0.1/24", "--sockets.insecure"), service);
	assert_no_problem();
	assert_string_equal(config.user, "");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_mistyped_variable_is_an_error_and_those_of_others_are_harmless),
		cmocka_unit_test(the_user_of_the_service_is_only_the_default_without_a_card),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
