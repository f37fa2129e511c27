/* Every spelling of script.def is recognized, and runs in Lua alike with scripts on and off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/resp/script_text.h"
#include "tests/support/resp_end.h"

static const char *const patterns[] = {
#define RESP_SCRIPT(text) text,
#include "proto/resp/script.def"
};

static struct resp_node *nodes[2]; /* the second has scripts off */
static uint32_t spellings;

/* The caller frees the replies. */
static char *
run_on(struct resp_node *node, const char *before, const char *script)
{
	char text[2 * SCRIPT_OWN_SIZE];
	uint32_t len = (uint32_t)snprintf(text, sizeof text,
	    "DEL k\r\n%sEVAL \"%s\" 1 k 7000 9000 8000 data\r\nTYPE k\r\nPTTL k\r\n", before, script);

	resp_conn_feed(node, &node->conns[0], text, len);
	return (char *)resp_conn_take(node, &node->conns[0], &len);
}

static void
check_spelling(const char *script)
{
	static const char *const states[] = { "", "SET k 7000\r\n", "SET k 7000 PX 5000\r\n", "SET k 1 PX 5000\r\n" };

	for (size_t i = 0; i < (strstr(script, "hset") ? 1 : sizeof states / sizeof *states); i++) {
		char *on = run_on(nodes[0], states[i], script), *off = run_on(nodes[1], states[i], script);

		if (strstr(on, "\n-") || strcmp(on, off) != 0)
			fail_msg("%s\nwas answered %s\nand with scripts off %s", script, on, off);
		free(on);
		free(off);
	}
	spellings++;
}

/* `text` has `len` bytes of a spelling, of whose pattern `rest` is left. */
static void
spell(char *text, size_t len, const char *rest)
{
	const size_t fixed = strcspn(rest, ONE_OF("") OR);

	memcpy(text + len, rest, fixed);
	len += fixed;
	rest += fixed;
	if (!*rest) {
		text[len] = 0;
		check_spelling(text);
		return;
	}
	for (const char *end = strchr(rest, ONE_OF("")[1]); rest < end; rest += 1 + strcspn(rest + 1, ONE_OF("") OR)) {
		const size_t chosen = strcspn(rest + 1, ONE_OF("") OR);

		memcpy(text + len, rest + 1, chosen);
		spell(text, len + chosen, end + 1);
	}
}

static void
every_text_runs_in_lua(void **)
{
	char text[SCRIPT_OWN_SIZE];

	resp_end_start();
	for (size_t i = 0; i < 2; i++)
		nodes[i] = resp_node_create(NULL);
	nodes[1]->now = nodes[0]->now;
	nodes[1]->facts.scripts_off = nodes[1]->serve->facts.facts.scripts_off = true;
	for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
		spell(text, 0, patterns[i]);
	assert_true(spellings > 2 * sizeof patterns / sizeof *patterns);
	for (size_t i = 0; i < 2; i++)
		resp_node_destroy(nodes[i]);
	resp_end_stop();
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(every_text_runs_in_lua) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
