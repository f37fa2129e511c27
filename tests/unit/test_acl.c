/* Users, their rules and the log of denials (lib/acl), with a small catalogue of commands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "acl/acl.h"

enum { GET, SET, SELECT, CONFIG, CONFIG_GET, CONFIG_SET, COMMANDS };

static const struct acl_catalogue catalogue = { .commands = {
	[GET] = { "get", 1 << ACL_CATEGORY_READ | 1 << ACL_CATEGORY_STRING, false },
	[SET] = { "set", 1 << ACL_CATEGORY_WRITE | 1 << ACL_CATEGORY_STRING, false },
	[SELECT] = { "select", 1 << ACL_CATEGORY_CONNECTION, false },
	[CONFIG] = { "config", 0, true },
	[CONFIG_GET] = { "config|get", 1 << ACL_CATEGORY_ADMIN, false },
	[CONFIG_SET] = { "config|set", 1 << ACL_CATEGORY_ADMIN, false },
} };
static struct acl_users *users;
static struct error error;

static bool
load(const char *text, bool default_has_password)
{
	acl_users_free(users);
	users = acl_users_parse(text, &catalogue, default_has_password, &error);
	return users != NULL;
}

static const struct acl_user *
user_with(const char *rules)
{
	char text[400];

	snprintf(text, sizeof text, "# a comment\n\nuser app %s\n", rules);
	assert_true(load(text, false));
	return acl_users_named(users, view_text("app"));
}

static void
later_rules_about_commands_win(void **state)
{
	static const char *const cases[][2] = { { "on", "......" }, { "+@all", "++++++" }, { "+GET", "+....." },
		{ "+@string -@write", "+....." }, { "-set +@string", "++...." }, { "+@all -config", "+++..." },
		{ "+config -config|set", "...++." }, { "+config|get", "....+." }, { "+@all reset", "......" },
		{ "+get nocommands +set", ".+...." }, { "+select|1", "......" }, { "+lacking", "......" } };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct acl_user *user = user_with(cases[i][0]);
		char allowed[COMMANDS + 1] = "";

		for (int command = 0; command < COMMANDS; command++)
			allowed[command] = acl_allows_command(user, (uint16_t)command) ? '+' : '.';
		assert_string_equal(allowed, cases[i][1]);
	}
	assert_true(acl_has_exception(user_with("+select|1"), SELECT, view_text("1")));
	assert_false(acl_has_exception(user_with("+select|1"), SELECT, view_text("2")));
	assert_false(acl_has_exception(user_with("+select|1 -select"), SELECT, view_text("1")));
}

static void
one_pattern_must_give_all_of_the_access(void **state)
{
	const struct acl_user *user = user_with("%R~log:* %W~*:out ~job:[0-9]");

	(void)state;
	assert_true(acl_allows_key(user, view_text("log:out"), ACL_READ));
	assert_true(acl_allows_key(user, view_text("log:out"), ACL_WRITE));
	assert_false(acl_allows_key(user, view_text("log:out"), ACL_READ_WRITE));
	assert_true(acl_allows_key(user, view_text("x:out"), ACL_ANY));
	assert_true(acl_allows_key(user, view_text("job:7"), ACL_READ_WRITE));
	assert_false(acl_allows_key(user, view_text("job:77"), ACL_ANY));
	assert_true(acl_allows_prefix(user, view_text("log:2")));
	assert_false(acl_allows_prefix(user, view_text("log")) || acl_allows_prefix(user, view_text("job:7")));
	assert_true(acl_allows_all_keys(user_with("%R~*"), ACL_READ));
	assert_false(acl_allows_all_keys(user_with("%R~*"), ACL_WRITE));
	assert_false(acl_allows_key(user_with("~* resetkeys"), view_text("k"), ACL_ANY));
}

static void
channels_and_databases_are_restricted(void **state)
{
	const struct acl_user *user = user_with("&news.* db=1,3");

	(void)state;
	assert_true(acl_allows_channel(user, view_text("news.local"), false));
	assert_false(acl_allows_channel(user, view_text("sports"), false));
	assert_true(acl_allows_channel(user, view_text("news.*"), true));
	assert_false(acl_allows_channel(user, view_text("news.l*"), true));
	assert_int_equal(user->databases, 1 << 1 | 1 << 3);
	assert_true(user_with("on ~* &* +@all")->is_unrestricted);
	assert_false(user_with("on ~* &* +@all db=0")->is_unrestricted);
	assert_false(user_with("on ~* +@all")->is_unrestricted);
}

static void
the_listed_line_defines_the_same_user_without_its_passwords(void **state)
{
	const struct acl_user *user = user_with("on >first >second <first %R~a* &b db=2 +@string -set");
	const uint64_t rights = user->rights_digest;
	const uint32_t digest = users->digest;
	char line[400];

	(void)state;
	snprintf(line, sizeof line, "%.*s", (int)user->line.len, (const char *)user->line.data);
	assert_null(strstr(line, "second"));
	assert_true(load(line, false));
	assert_int_equal(users->digest, digest);
	user = acl_users_find(users, acl_id_of(view_text("app")));
	assert_true(acl_has_password(user, view_text("second")));
	assert_false(acl_has_password(user, view_text("first")) || acl_has_password(user, view_text("")));
	assert_true(user_with("on >third %R~a* &b db=2 +@string -set")->rights_digest == rights);
	assert_false(user_with("on >third %R~a* &b db=2 +@string")->rights_digest == rights);
}

static void
strangers_and_disabled_users_have_no_rights_by_accident(void **state)
{
	static struct acl acl;

	(void)state;
	assert_true(load("user app on", false) && !users->fallback->is_on);
	assert_true(load("", true) && acl_users_stranger(users) == &acl_nobody && users->fallback->is_unrestricted);
	assert_true(load("user default on nopass ~* &* +@all", false) && acl_users_stranger(users)->is_unrestricted);
	assert_true(load("user default off nopass +@all\nuser app on", false));
	assert_ptr_equal(acl_users_stranger(users), &acl_nobody);
	acl.users = users;
	assert_ptr_equal(acl_active_user(&acl, ACL_DEFAULT_ID), &acl_nobody);
	assert_ptr_equal(acl_active_user(&acl, acl_id_of(view_text("removed"))), &acl_nobody);
	assert_ptr_not_equal(acl_active_user(&acl, acl_id_of(view_text("app"))), &acl_nobody);
}

static void
an_error_names_its_line_and_no_secret(void **state)
{
	static const char *const cases[][2] = { { "\napp on", "line 2: each line must begin" },
		{ "user a\nuser a", "line 2: an earlier line" }, { "user a +@nothing", "'+@nothing': there is no" },
		{ "user a (+get)", "selectors" }, { "user a ~* ~b", "resetkeys" }, { "user a db=x", "db= needs" },
		{ "user a -select|1", "can only be allowed" }, { "user a #secret", "SHA-256" },
		{ "user a >my secret", "line 1, word 4" }, { "user a <secret", "does not have" },
		{ "user a -lacking", "'-lacking': it denies an unknown" }, { "user a +get,-set", "hides a denial" } };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		if (load(cases[i][0], false) || !strstr(error.text, cases[i][1]) || strstr(error.text, "secret"))
			fail_msg("%s: %s", cases[i][0], error.text);
}

static void
deny(struct acl_log *log, uint64_t date_ms, uint32_t key)
{
	acl_log_add(log, date_ms, (struct acl_denial){ ACL_KEY, view_of(&key, sizeof key) }, ACL_TOP_LEVEL,
	    view_text("app"), view_text("id=1"));
}

static void
the_log_merges_repeats_and_drops_the_oldest(void **state)
{
	static struct acl_log log;
	struct acl_log_entry entry;

	(void)state;
	deny(&log, 1000, 0);
	deny(&log, 2000, 1);
	deny(&log, 3000, 0);
	assert_true(acl_log_read(&log, 0, &entry) && entry.count == 2 && entry.created_ms == 1000);
	assert_false(acl_log_read(&log, 2, &entry));
	for (uint32_t key = 0; key < ACL_LOG_MAX; key++)
		deny(&log, 100000, key); /* too late for a merge */
	assert_true(acl_log_read(&log, ACL_LOG_MAX - 1, &entry) && entry.id == 2 && entry.count == 1);
	assert_false(acl_log_read(&log, ACL_LOG_MAX, &entry));
	acl_log_clear(&log);
	assert_false(acl_log_read(&log, 0, &entry));
	assert_int_equal(log.totals[ACL_KEY], 3 + ACL_LOG_MAX);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(later_rules_about_commands_win),
		cmocka_unit_test(one_pattern_must_give_all_of_the_access),
		cmocka_unit_test(channels_and_databases_are_restricted),
		cmocka_unit_test(the_listed_line_defines_the_same_user_without_its_passwords),
		cmocka_unit_test(strangers_and_disabled_users_have_no_rights_by_accident),
		cmocka_unit_test(an_error_names_its_line_and_no_secret),
		cmocka_unit_test(the_log_merges_repeats_and_drops_the_oldest),
	};

	assert_true(seal_start());
	return cmocka_run_group_tests(tests, NULL, NULL);
}
