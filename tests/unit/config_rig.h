/*
 * config_rig.h - reads settings from a string, for tests of the configuration.
 *
 * Purpose: read_text() and load(), and assertions about the problems that they find.
 * Threads: one. Memory: static.
 */
#ifndef TESTS_CONFIG_RIG_H
#define TESTS_CONFIG_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "app/slipringd/config/config.h"

#define GIB (1ull << 30)

static struct config config;
static struct problems problems;

/* Reads YAML text over defaults, as file "f", without the rules between keys. */
static inline void
read_text(const char *yaml)
{
	struct schema schema = config_schema(8 * GIB);

	memset(&config, 0, sizeof config);
	memset(&problems, 0, sizeof problems);
	snprintf(config.file, sizeof config.file, "f");
	schema_defaults(&schema, &config);
	schema_read_yaml(&schema, "f", yaml, strlen(yaml), &config, config.origins, &problems);
}

static inline void
assert_problem(uint32_t index, const char *expected)
{
	if (index >= problems.count)
		fail_msg("no problem %u; expected: %s", index, expected);
	if (strncmp(problems.list[index].text, expected, strlen(expected)) != 0)
		fail_msg("problem %u is\n  %s\nexpected\n  %s", index, problems.list[index].text, expected);
}

static inline void
assert_no_problem(void)
{
	if (problems.count)
		fail_msg("unexpected: %s", problems.list[0].text);
}

static inline void
expect_yaml_problem(const char *yaml, const char *expected)
{
	read_text(yaml);
	assert_problem(0, expected);
	assert_int_equal(problems.count, 1);
}

/* config_load on arguments and an environment; NULL-ended arrays. */
static inline enum config_action
load(const char *const *arguments, const char *const *environment)
{
	static const char *const none[] = { NULL };
	const char *argv[16] = { "slipringd" };
	enum config_action action;
	int argc = 1;

	for (; arguments && *arguments; arguments++)
		argv[argc++] = *arguments;
	memset(&problems, 0, sizeof problems);
	config_load(&config, argc, (char *const *)argv, (char *const *)(environment ? environment : none), &action,
	    &problems);
	return action;
}

#define ARGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

#define BARE "--config", "/dev/null"

#endif
