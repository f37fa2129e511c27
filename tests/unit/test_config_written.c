/* Unit tests of the configuration: files as people write and save them. */
#include "tests/unit/config_rig.h"

static void
read_bytes(const char *bytes, size_t len)
{
	struct schema schema = config_schema(8 * GIB);

	read_text("");
	schema_read_yaml(&schema, "f", bytes, len, &config, config.origins, &problems);
}

static void
a_file_is_the_same_however_an_editor_saved_it(void **state)
{
#define SAVED(text) { (text), sizeof(text) - 1 }
	static const struct { const char *bytes; size_t len; } good[] = {
		SAVED("\xef\xbb\xbfresp:\r\n  port: 7000\r\nworkers: 2\r\n"),
		SAVED("\r\rresp:\r  port: 7000\rworkers: 2\r"),
		SAVED("\xff\xfer\0e\0s\0p\0:\0\r\0\n\0 \0p\0o\0r\0t\0:\0 \0" "7\0" "0\0" "0\0" "0\0\r\0\n\0"
		    "w\0o\0r\0k\0e\0r\0s\0:\0 \0" "2\0"),
		SAVED("\xfe\xff\0r\0e\0s\0p\0:\0\n\0 \0p\0o\0r\0t\0:\0 \0" "7\0" "0\0" "0\0"
		    "0\0\n\0w\0o\0r\0k\0e\0r\0s\0:\0 \0" "2"),
		SAVED("resp:\n  port:\t7000\t\n \t\nworkers: 2  \n\n"),
	};

	(void)state;
	for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
		read_bytes(good[i].bytes, good[i].len);
		assert_no_problem();
		assert_int_equal(config.resp_port, 7000);
		assert_int_equal(config.workers, 2);
	}
	read_bytes("\xff\xfe\r\0\n\0w\0x\0:\0 \0" "1\0", 16);
	assert_problem(0, "f:2:1: unknown key 'wx'");
	expect_yaml_problem("# gr\xfc\xdf" "e\n", "f:1:5: not valid YAML: invalid");
	assert_non_null(strstr(problems.list[0].text, "; save the file as UTF-8"));
	expect_yaml_problem("workers:\u00a02\nmemory: 64M\n", "f:2:7: not valid YAML: ");
	assert_non_null(strstr(problems.list[0].text, "no-break spaces"));
	read_bytes("\0w\0x\0:\0 \0" "1", 10);
	assert_problem(0, "f: not text, because it has NUL bytes. If it is in UTF-16, save it as UTF-8");
	read_bytes("\x1f\x8b\x08", 3);
	assert_problem(0, "f: compressed with gzip; unpack it first");
}

/* Regression: commenting out the last key of a group made the start fail. */
static void
a_group_may_be_empty(void **state)
{
	(void)state;
	read_text("resp:\ntcp:\n  # idle_timeout: 5s\nnative: ~\nworkers: 2\n");
	assert_no_problem();
	assert_int_equal(config.workers, 2);
	expect_yaml_problem("resp:\nresp:\n  port: 1\n", "f:2:1: resp is given twice; first in line 1");
	expect_yaml_problem("resp: \"\"\n", "f:1:7: resp is a group; its keys belong below it, indented");
}

static void
list_items_need_commas(void **state)
{
	(void)state;
	expect_yaml_problem("interfaces: eth0 eth1\n",
	    "f:1:13: interfaces: 'eth0 eth1' contains a space; separate values with commas");
	expect_yaml_problem("interfaces: [eth0 eth1]\n", "f:1:13: interfaces: 'eth0 eth1' contains a space");
	expect_yaml_problem("worker_cpus: 1 2\n", "f:1:14: worker_cpus: '1 2' contains a space");
	read_text("interfaces: eth0, eth1\n");
	assert_no_problem();
	assert_int_equal(config.interfaces.count, 2);
	read_text("interfaces: /tmp/two words\n");
	assert_no_problem();
}

/* Regression: the manual says "0: never", but a 0 without a unit was refused. */
static void
a_0_that_the_help_explains_needs_no_unit(void **state)
{
	struct schema schema = config_schema(8 * GIB);
	uint32_t count = 0;
	struct why why;

	(void)state;
	read_text("tcp:\n  idle_timeout: 0\n  keepalive: 0\n");
	assert_no_problem();
	assert_int_equal(config.tcp_keepalive, 0);
	for (uint32_t i = 0; i < schema.count; i++) {
		if (!strstr(schema.keys[i].help, " 0: "))
			continue;
		count++;
		if (!schema_set_text(&schema, i, &config, "0", &why))
			fail_msg("%s: %s", schema.keys[i].path, why.text);
	}
	assert_true(count >= 9);
	expect_yaml_problem("cluster:\n  dead_delay: 0\n", "f:2:15: cluster.dead_delay: 0 is out of range");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_file_is_the_same_however_an_editor_saved_it),
		cmocka_unit_test(a_group_may_be_empty),
		cmocka_unit_test(list_items_need_commas),
		cmocka_unit_test(a_0_that_the_help_explains_needs_no_unit),
	};

	return cmocka_run_group_tests_name("config: files as written", tests, NULL, NULL);
}
