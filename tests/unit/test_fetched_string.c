/* Commands that return a large string wait while its leader fetches a page (serve/redis/pages/fetch.h). */
#include "tests/unit/repl_worker_rig.h"

#include "store/trees.h"
#include "store/wanted.h"

static uint8_t page_name[PAGE_KEY_LEN], saved_page[1 << 17];

static const struct item *
find(struct view key)
{
	return shard_now(serve_of(0)->shard, &rig.now, key, store_digest(rig.store, key));
}

static const char *
ask(struct rig_stream *s, const char *format)
{
	char text[100];

	snprintf(text, sizeof text, format, rig_key_of(0, 0));
	rig_write(s, text);
	settle();
	return rig_read(s);
}

/* Stores a large string, and takes a page away. Returns that page as a replica would send it. */
static struct store_copy
store_with_gap(struct rig_stream *s)
{
	const struct view key = view_text(rig_key_of(0, 0));
	const struct item *page;
	struct store_copy copy;
	struct tree_head head;

	assert_string_equal(ask(s, "SETRANGE %s 1100000 x\r\n"), ":1100001\r\n");
	head = item_head(find(key));
	copy = (struct store_copy){ .key = page_key(page_name, &head.name, head.last_page), .slot = slot_of_key(key) };
	page = find(copy.key);
	assert_in_range(page->value_len, 1, sizeof saved_page);
	copy.value = view_of(memcpy(saved_page, item_value(page).data, page->value_len), page->value_len);
	copy.version = page->version;
	copy.digest = store_digest(rig.store, copy.key);
	shard_apply_delete(serve_of(0)->shard, copy.key, copy.digest, 0);
	wanted_add(serve_of(0)->shard, find(key));
	return copy;
}

static struct rig_stream *
connect_resp(void)
{
	struct rig_stream *s = rig_connect(0, 0);

	s->service = SERVICE_RESP;
	return s;
}

static void
a_command_returns_the_string_when_the_page_has_come(void **command)
{
	struct rig_stream *s = connect_resp();
	const struct store_copy page = store_with_gap(s);

	assert_string_equal(ask(s, *command), "");
	assert_true(shard_apply(serve_of(0)->shard, &rig.now, &page));
	assert_memory_equal(ask(s, ""), "$1100001\r\n", 10);
}

static void
a_page_that_never_comes_ends_the_wait_with_a_miss(void **state)
{
	struct rig_stream *s = connect_resp();

	(void)state;
	store_with_gap(s);
	assert_string_equal(ask(s, "GETDEL %s\r\n"), "");
	rig.now.mono_ns += 2 * NS_PER_MS * WANTED_PATIENCE_MS;
	assert_string_equal(ask(s, ""), "$-1\r\n");
}

#define command_test(text) \
	{ text, a_command_returns_the_string_when_the_page_has_come, start, stop, (char[]){ text "\r\n" } }

int
main(void)
{
	const struct CMUnitTest tests[] = {
		command_test("GET %s"),
		command_test("GETDEL %s"),
		command_test("GETEX %s EX 100"),
		command_test("GETSET %s new"),
		command_test("SET %s new NX GET"),
		cmocka_unit_test_setup_teardown(a_page_that_never_comes_ends_the_wait_with_a_miss, start, stop),
	};

	return cmocka_run_group_tests_name("fetched strings", tests, NULL, NULL);
}
