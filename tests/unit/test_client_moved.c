/*
 * libslipring when a host name moves to another node, and when the name server is silent. The test simulates the name
 * server by overriding getaddrinfo(3).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <netdb.h>
#include <stdatomic.h>

#include "tests/unit/loopback.h"

#define KEY(text) (text), sizeof(text) - 1

static atomic_int resolves_to = 1;  /* cache.example is 127.0.0.N */
static atomic_int dns_delay_ms;     /* how long the name server takes to answer */
static atomic_bool is_dns_silent;   /* it answers when this is false again */
static atomic_int lookup_count;

/* These override the C library's functions at link time. */
int fake_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
    struct addrinfo **found) __asm__("getaddrinfo");
void fake_freeaddrinfo(struct addrinfo *found) __asm__("freeaddrinfo");

int
fake_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
	struct {
		struct addrinfo info;
		struct sockaddr_in in;
	} *entry;
	struct in_addr address;

	(void)service;
	if (inet_pton(AF_INET, host, &address) != 1) {
		if (hints->ai_flags & AI_NUMERICHOST)
			return EAI_NONAME;
		lookup_count++;
		while (is_dns_silent)
			usleep(1000);
		usleep((useconds_t)dns_delay_ms * 1000);
		address.s_addr = htonl((INADDR_LOOPBACK & ~0xffu) | (uint32_t)resolves_to);
	}
	entry = calloc(1, sizeof *entry);
	CHECK(entry);
	entry->in = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr = address };
	entry->info = (struct addrinfo){ .ai_family = AF_INET, .ai_addr = (struct sockaddr *)&entry->in,
		.ai_addrlen = sizeof entry->in };
	*found = &entry->info;
	return 0;
}

void
fake_freeaddrinfo(struct addrinfo *found)
{
	free(found);
}

static struct slipring *
open_name(uint16_t port, uint32_t deadline_ms)
{
	struct slipring_options options;

	slipring_options_init(&options);
	options.port = port;
	options.try_timeout_us = 20000;
	options.deadline_us = deadline_ms * 1000;
	return slipring_open("cache.example", &options);
}

/* Regression: every call timed out until the program was restarted. */
static void
follow_the_name(int how)
{
	struct slipring_result result;
	struct loopback old = loopback_start(0, ""), new;
	struct slipring *handle;
	uint64_t begin;

	resolves_to = 1;
	handle = open_name(old.port, 5000);
	assert_int_equal(slipring_ready(handle), SLIPRING_OK);
	assert_int_equal(slipring_set(handle, KEY("k"), KEY("old"), 0, 0, NULL), SLIPRING_OK);
	new = loopback_start(old.port, "--host 2 --workers 2");
	resolves_to = 2;
	kill(old.pid, how);
	begin = now_ms();
	assert_int_equal(slipring_get(handle, KEY("k"), &result), SLIPRING_NOT_FOUND); /* the new one is empty */
	assert_true(now_ms() - begin < 5000);
	for (int i = 0; i < 100; i++) {
		char key[8];
		size_t len = (size_t)snprintf(key, sizeof key, "k%d", i);

		assert_int_equal(slipring_set(handle, key, len, KEY("new"), 0, 0, NULL), SLIPRING_OK);
		assert_int_equal(slipring_get(handle, key, len, &result), SLIPRING_OK);
		assert_memory_equal(result.value, "new", 3);
	}
	begin = (uint64_t)lookup_count;
	assert_int_equal(slipring_ping(handle, 0), SLIPRING_OK);
	assert_int_equal(lookup_count, begin); /* no further lookup */
	slipring_close(handle);
	loopback_kill(&new, SIGTERM);
	loopback_kill(&old, SIGKILL);
}

static void
a_name_is_followed_when_its_node_is_gone(void **state)
{
	(void)state;
	follow_the_name(SIGKILL);
}

static void
a_name_is_followed_when_its_node_is_silent(void **state)
{
	(void)state;
	follow_the_name(SIGSTOP);
}

static void
a_silent_name_server_does_not_block_calls(void **state)
{
	struct loopback node = loopback_start(0, "");
	struct slipring_result result;
	struct slipring *handle;
	uint64_t begin;

	(void)state;
	resolves_to = 1;
	handle = open_name(node.port, 300);
	/* A busy machine may miss so short a deadline. */
	for (begin = now_ms(); slipring_set(handle, KEY("k"), KEY("v"), 0, 0, NULL) != SLIPRING_OK;)
		assert_true(now_ms() - begin < 5000);
	dns_delay_ms = 3000;
	loopback_kill(&node, SIGKILL);
	begin = now_ms();
	assert_true(slipring_get(handle, KEY("k"), &result) >= SLIPRING_TIMEOUT);
	assert_true(slipring_get(handle, KEY("k"), &result) >= SLIPRING_TIMEOUT);
	assert_true(now_ms() - begin < 2500);
	slipring_close(handle); /* while the lookup is still running */
	assert_true(now_ms() - begin < 2500);
}

static void
a_started_handle_resolves_within_the_deadline_of_a_call(void **state)
{
	const struct slipring_request get = { .op = SLIPRING_OP_GET, .key = "k", .key_len = 1 };
	struct loopback node = loopback_start(0, "");
	const int lookups = lookup_count;
	struct slipring_options options;
	struct slipring *handle, *copy;
	uint64_t begin = now_ms();

	(void)state;
	resolves_to = 1;
	dns_delay_ms = 0;
	is_dns_silent = true;
	slipring_options_init(&options);
	options.port = node.port;
	options.deadline_us = options.try_timeout_us;
	handle = slipring_start("cache.example", &options);
	copy = slipring_copy(handle);
	assert_int_equal(slipring_ready(handle), SLIPRING_OK);
	assert_int_equal(slipring_submit(handle, &get), SLIPRING_NO_HOST);
	assert_int_equal(slipring_get(handle, KEY("k"), NULL), SLIPRING_NO_HOST);
	assert_int_equal(slipring_ping(copy, 0), SLIPRING_NO_HOST);
	assert_true(now_ms() - begin >= 2 * options.deadline_us / 1000);
	is_dns_silent = false;
	for (begin = now_ms(); slipring_set(handle, KEY("k"), KEY("v"), 0, 0, NULL) != SLIPRING_OK;)
		assert_true(now_ms() - begin < 5000);
	slipring_close(handle);
	is_dns_silent = true;
	for (begin = now_ms(); slipring_get(copy, KEY("k"), NULL) != SLIPRING_OK;)
		assert_true(now_ms() - begin < 5000);
	assert_int_equal(lookup_count, lookups + 1);
	is_dns_silent = false;
	slipring_close(copy);
	loopback_kill(&node, SIGTERM);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_name_is_followed_when_its_node_is_gone),
		cmocka_unit_test(a_name_is_followed_when_its_node_is_silent),
		cmocka_unit_test(a_started_handle_resolves_within_the_deadline_of_a_call),
		cmocka_unit_test(a_silent_name_server_does_not_block_calls),
	};

	return cmocka_run_group_tests_name("client: names", tests, NULL, NULL);
}
