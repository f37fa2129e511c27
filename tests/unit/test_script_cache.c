/* The node's cache of script texts (proto/resp/script_cache.h). */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/prng.h"
#include "proto/resp/resp.h"
#include "proto/resp/script_cache.h"

enum { LEN_MAX = 60000, NUMBERS = 1000 };

static uint8_t noise[LEN_MAX + 2 * NUMBERS];
static struct script_cache *cache;

static struct cached_script
script_of(uint32_t number)
{
	struct cached_script script = { .is_known = number % 2, .len = (uint32_t)(prng_first(number) % LEN_MAX) };

	seal_sha1(view_of(&number, sizeof number), script.sha1);
	return script;
}

static void
put(uint32_t number)
{
	struct cached_script script = script_of(number);

	script_cache_put(cache, &script, noise + number);
}

/* A script is missing or exactly right. */
static bool
has(uint32_t number)
{
	struct cached_script script = script_of(number), found = script;
	uint8_t text[LEN_MAX];

	found.len = found.is_known = 0;
	if (!script_cache_find(cache, &found) || !script_cache_read(cache, &found, text))
		return false;
	CHECK(found.is_known == script.is_known &&
	    view_equal(view_of(text, found.len), view_of(noise + number, script.len)));
	return true;
}

static int
create_cache(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < sizeof noise; i++)
		noise[i] = (uint8_t)prng_first(i);
	cache = script_cache_create();
	return 0;
}

static int
destroy_cache(void **state)
{
	(void)state;
	script_cache_destroy(cache);
	return 0;
}

static void
new_scripts_displace_only_unused_ones(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < NUMBERS; i++) {
		assert_false(has(i));
		put(i);
		assert_true(has(i) && has(0));
	}
	assert_false(has(1));
	for (uint32_t i = NUMBERS - SCRIPT_CACHE_BYTES / 2 / LEN_MAX; i < NUMBERS; i++)
		assert_true(has(i));
	script_cache_clear(cache);
	assert_false(has(0) || has(NUMBERS - 1));
	put(0);
	assert_true(has(0));
}

static void *
use_at_random(void *seed)
{
	struct prng prng = { (uintptr_t)seed };

	for (uint32_t i = 0; i < 1000; i++) {
		uint32_t number = (uint32_t)prng_below(&prng, NUMBERS);

		if (!has(number))
			put(number);
	}
	return NULL;
}

static void
readers_never_see_a_torn_script(void **state)
{
	pthread_t threads[3];

	(void)state;
	for (uintptr_t i = 0; i < 3; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, use_at_random, (void *)(i + 1)), 0);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(new_scripts_displace_only_unused_ones, create_cache, destroy_cache),
		cmocka_unit_test_setup_teardown(readers_never_see_a_torn_script, create_cache, destroy_cache),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
