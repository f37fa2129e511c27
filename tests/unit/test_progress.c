/* Unit tests of the progress that commands report to a node: it expires, is bounded, and is checked. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "slipringd/api/progress.h"

static struct api_progress progress;

/* Only the answer of a loading node needs these. */
const struct node_config *
node_config(const struct node *node)
{
	(void)node;
	return NULL;
}

struct store *
node_store(const struct node *node)
{
	(void)node;
	return NULL;
}

static unsigned
post_body(uint64_t now_ms, const char *body)
{
	struct http_reply reply = { .status = 200 };

	api_progress_post(&progress, now_ms, &(struct http_request){ .body = body, .body_len = strlen(body) }, &reply);
	json_decref(reply.json);
	return reply.status;
}

static void
post_report(uint64_t now_ms, int id)
{
	char body[100];

	snprintf(body, sizeof body, "{\"id\": %d, \"task\": \"backup\", \"fraction\": 1, \"items\": 0}", id);
	assert_int_equal(post_body(now_ms, body), 200);
}

static size_t
count_tasks(uint64_t now_ms)
{
	json_t *list = api_progress_list(&progress, now_ms);
	size_t count = json_array_size(list);

	json_decref(list);
	return count;
}

static void
a_report_expires_unless_it_is_repeated(void **state)
{
	(void)state;
	progress = (struct api_progress){ 0 };
	post_report(1000, 1);
	post_report(1000, 2);
	post_report(2000, 1);
	assert_int_equal(count_tasks(1000 + API_TASK_EXPIRY_MS - 1), 2);
	assert_int_equal(count_tasks(1000 + API_TASK_EXPIRY_MS), 1);
	assert_int_equal(count_tasks(2000 + API_TASK_EXPIRY_MS), 0);
}

static void
a_further_task_replaces_the_oldest(void **state)
{
	(void)state;
	progress = (struct api_progress){ 0 };
	for (int id = 0; id <= API_TASKS_MAX; id++)
		post_report(1000 + (uint64_t)id, id);
	assert_int_equal(count_tasks(1000 + API_TASK_EXPIRY_MS), API_TASKS_MAX);
}

static void
a_bad_report_is_refused(void **state)
{
	static const char *const bodies[] = { "", "[]", "{\"id\": 1, \"task\": \"backup\"}",
		"{\"id\": 1, \"task\": \"load\", \"fraction\": 0, \"items\": 0}",
		"{\"id\": 1, \"task\": \"backup\", \"fraction\": 1.5, \"items\": 0}",
		"{\"id\": 1, \"task\": \"backup\", \"fraction\": 0, \"items\": -1}" };

	(void)state;
	progress = (struct api_progress){ 0 };
	for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
		assert_int_equal(post_body(1000, bodies[i]), 400);
	assert_int_equal(count_tasks(1000), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_report_expires_unless_it_is_repeated),
		cmocka_unit_test(a_further_task_replaces_the_oldest),
		cmocka_unit_test(a_bad_report_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
