/*
 * Unit tests of reloading the configuration: which settings apply at once, which are listed as needing a restart, and
 * that an invalid file changes nothing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "app/slipringd/config/config.h"
#include "app/slipringd/reload.h"
#include "base/check.h"
#include "seal/seal.h"
#include "store/store.h"

/* --- the node ------------------------------------------------------------------------------ */

static struct store *store;
static struct core_settings core_settings; /* as passed to the control core */
static enum level reads;
static int core_set_count;

const struct node_config *
node_config(const struct node *node)
{
	static const struct node_config without_relays;

	(void)node;
	return &without_relays;
}

struct store *
node_store(const struct node *node)
{
	(void)node;
	return store;
}

struct core *
node_core(const struct node *node)
{
	return (struct core *)(uintptr_t)node;
}

bool
core_set(struct core *core, const struct core_settings *settings)
{
	(void)core;
	core_settings = *settings;
	core_set_count++;
	return true;
}

void
node_reload(struct node *node, enum level level, enum non_atomic non_atomic, uint32_t keyspace_events)
{
	(void)non_atomic;
	(void)keyspace_events;
	(void)node;
	reads = level;
}

void
node_reload_secrets(struct node *node, const struct serve_secrets *secrets)
{
	(void)node;
	(void)secrets;
}

/* --- its files ----------------------------------------------------------------------------- */

static char file[64], key[64], next_key[64];
static char *arguments[] = { "slipringd", "--config", file, "--workers", "1" };
static struct reload reload = { .argc = 5, .argv = arguments };
static struct config_changes changes;
static struct problems problems;

static void
write_file(const char *path, const char *text)
{
	FILE *out = fopen(path, "w");

	CHECK(out);
	fputs(text, out);
	assert_int_equal(fclose(out), 0);
	assert_int_equal(chmod(path, 0600), 0);
}

static void
write_key(const char *path, char digit)
{
	char text[65];

	memset(text, digit, 64);
	text[64] = '\0';
	write_file(path, text);
}

/* Writes the settings that all tests share, plus further lines at the top level and in the group `cluster`. */
static void
write_config(const char *memory, const char *more, const char *more_of_cluster)
{
	char text[1024];

	snprintf(text, sizeof text, "node_id: n1\ninterfaces: [e0]\nipv4: 10.9.0.1/24\nmemory: %s\n%s"
	    "sockets.insecure: true\ncluster:\n  enabled: true\n  key_file: %s\n%s",
	    memory, more, key, more_of_cluster);
	write_file(file, text);
}

static int
start(void **state)
{
	static struct config config;
	struct store_config of_store = { .shard_count = 1, .memory_bytes = 64 << 20, .items_max = 1000 };
	char *none[] = { NULL };
	enum config_action action;
	struct error error;

	(void)state;
	assert_true(seal_start());
	snprintf(file, sizeof file, "/tmp/reload.%d.yaml", (int)getpid());
	snprintf(key, sizeof key, "/tmp/reload.%d.key", (int)getpid());
	snprintf(next_key, sizeof next_key, "/tmp/reload.%d.next", (int)getpid());
	write_key(key, '1');
	write_config("64M", "", "");
	problems = (struct problems){ .count = 0 };
	config_load(&config, reload.argc, reload.argv, none, &action, &problems);
	assert_int_equal(problems.errors, 0);
	store = store_create(&of_store, &error);
	assert_non_null(store);
	reload_init(&reload, &config, (struct node *)&reload, NULL);
	core_set_count = 0;
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	store_destroy(store);
	unlink(file);
	unlink(key);
	unlink(next_key);
	return 0;
}

static void
expect(const char *live, const char *restart)
{
	char text[256];

	config_list_print(&changes.live, text, sizeof text);
	assert_string_equal(text, live);
	config_list_print(&changes.restart, text, sizeof text);
	assert_string_equal(text, restart);
}

/* --- tests --------------------------------------------------------------------------------- */

static void
live_settings_take_effect(void **state)
{
	static struct config now;
	char more[200];

	(void)state;
	write_key(next_key, '2');
	snprintf(more, sizeof more, "  previous_key_file: %s\n  write_consistency: all\n  read_consistency: one\n",
	    next_key);
	write_config("32M", "tcp:\n  stop_timeout: 3s\n", more);
	assert_true(reload_run(&reload, &changes, &problems));
	expect("memory, tcp.stop_timeout, cluster.write_consistency, cluster.read_consistency, "
	    "cluster.previous_key_file", "none");
	assert_int_equal(core_settings.key_count, 2);
	assert_int_equal(core_settings.keys[1][0], 0x22);
	assert_int_equal(core_settings.write_level, LEVEL_ALL);
	assert_int_equal(reads, LEVEL_ONE);
	reload_config(&reload, &now);
	assert_true(now.memory == 32 << 20 && now.tcp_stop_timeout == 3000000000);

	/* A second time nothing differs. */
	assert_true(reload_run(&reload, &changes, &problems));
	expect("none", "none");
}

/* The name of the file is the same, and it holds another key. */
static void
the_key_is_read_each_time(void **state)
{
	(void)state;
	write_key(key, '3');
	assert_true(reload_run(&reload, &changes, &problems));
	expect("none", "none");
	assert_int_equal(core_settings.keys[0][0], 0x33);
}

static void
other_settings_are_listed_and_stay_unchanged(void **state)
{
	static struct config now;

	(void)state;
	write_config("128M", "resp:\n  port: 6380\nworkers: 2\n", "  name: other\n");
	assert_true(reload_run(&reload, &changes, &problems));
	/* workers is a flag, which wins over the file as at the start. The tables are not made for more memory. */
	expect("none", "memory, resp.port, cluster.name");
	reload_config(&reload, &now);
	assert_true(now.memory == 64 << 20 && now.resp_port == 6379);
	assert_string_equal(now.cluster_name, "slipring");
}

static void
a_mistake_changes_nothing(void **state)
{
	static struct config now;

	(void)state;
	write_config("32M", "tpc:\n  stop_timeout: 3s\n", "  write_consistency: most\n");
	assert_false(reload_run(&reload, &changes, &problems));
	assert_int_equal(problems.errors, 2);
	assert_non_null(strstr(problems.list[0].text, ".yaml:5:1: unknown key 'tpc'"));
	assert_non_null(strstr(problems.list[1].text, ".yaml:11:22: cluster.write_consistency"));

	write_config("32M", "", "");
	write_file(key, "no key");
	assert_false(reload_run(&reload, &changes, &problems));
	assert_non_null(strstr(problems.list[0].text, "cluster.key_file"));
	assert_int_equal(core_set_count, 0);
	reload_config(&reload, &now);
	assert_true(now.memory == 64 << 20);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(live_settings_take_effect, start, stop),
		cmocka_unit_test_setup_teardown(the_key_is_read_each_time, start, stop),
		cmocka_unit_test_setup_teardown(other_settings_are_listed_and_stay_unchanged, start, stop),
		cmocka_unit_test_setup_teardown(a_mistake_changes_nothing, start, stop),
	};
	static char *nothing[] = { NULL };

	environ = nothing; /* the environment could contain settings */
	return cmocka_run_group_tests_name("reload", tests, NULL, NULL);
}
