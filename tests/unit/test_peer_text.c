/* Unit tests of addresses as people write them, and of which nodes can be in one cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "app/slipringd/core/resolver.h"

static struct peer_address
address_of(const char *text)
{
	struct peer_address address;
	struct why why;

	assert_true(peer_text_address(text, 7946, &address, &why));
	return address;
}

static void
addresses_of_both_families_are_read_and_printed(void **state)
{
	static const char *const cases[][2] = { { "10.9.0.1", "10.9.0.1:7946" }, { "127.0.0.1:1", "127.0.0.1:1" },
		{ "::1", "[::1]:7946" }, { "[fd00:0::1]", "[fd00::1]:7946" }, { "[fd00::1]:65535", "[fd00::1]:65535" },
		{ "fd00::1:7000", "[fd00::1:7000]:7946" } };
	char text[PEER_TEXT_SIZE];

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct peer_address address = address_of(cases[i][0]);

		peer_text_print(&address, text);
		assert_string_equal(text, cases[i][1]);
	}
}

static void
a_seed_has_an_id_a_host_and_a_port(void **state)
{
	struct peer_text peer;
	struct why why;

	(void)state;
	assert_true(peer_text_parse("n2@[fd00::2]:7000", 7946, &peer, &why));
	assert_string_equal(peer.id, "n2");
	assert_string_equal(peer.host, "fd00::2");
	assert_int_equal(peer.port, 7000);
}

static void
a_node_advertises_one_machine(void **state)
{
	static const char *const bad[] = { "", ":1", "[", "[]", "[::1", "::1]", "[::1]7946", "[::1]:", "[cache]:1",
		"[10.9.0.1]", "a:b:c", "::", "0.0.0.0", "ff02::1", "224.0.0.1", "fe80::1", "fe80::1%eth0", "10.9.0",
		"10.9.0.256", "n1@cache", "a b", "a,b" };
	char name[PEER_HOST_MAX + 2] = "";
	struct peer_text peer;
	struct why why;

	(void)state;
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
		if (peer_text_host(bad[i], 7946, &peer, &why))
			fail_msg("'%s' was accepted", bad[i]);
	memset(name, 'a', PEER_HOST_MAX);
	assert_true(peer_text_host(name, 7946, &peer, &why));
	assert_string_equal(peer.host, name);
	name[PEER_HOST_MAX] = 'a';
	assert_false(peer_text_host(name, 7946, &peer, &why));
}

static const char *
conflict(enum resolver_family family, const char *own_text, const char *other_text)
{
	struct peer_address own = address_of(own_text), other = address_of(other_text);

	return resolver_conflict(family, &own, &other);
}

static void
some_addresses_cannot_be_in_one_cluster(void **state)
{
	struct peer_address own = address_of("127.0.0.1"), unresolved;

	(void)state;
	assert_non_null(strstr(conflict(RESOLVER_IPV4_ONLY, "10.9.0.1", "fd00::2"), "only over IPv4"));
	assert_non_null(strstr(conflict(RESOLVER_IPV6_ONLY, "fd00::2", "10.9.0.1"), "only over IPv6"));
	assert_non_null(strstr(conflict(RESOLVER_IPV4_FIRST, "127.0.1.1", "10.9.0.2"), "loopback"));
	assert_non_null(strstr(conflict(RESOLVER_IPV6_FIRST, "::1", "fd00::2"), "loopback"));
	assert_null(conflict(RESOLVER_IPV4_FIRST, "127.0.0.1", "::1"));
	assert_null(conflict(RESOLVER_IPV4_FIRST, "10.9.0.1", "fd00::2"));
	resolver_nowhere("cache9", &unresolved);
	assert_null(resolver_conflict(RESOLVER_IPV4_ONLY, &own, &unresolved));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(addresses_of_both_families_are_read_and_printed),
		cmocka_unit_test(a_seed_has_an_id_a_host_and_a_port),
		cmocka_unit_test(a_node_advertises_one_machine),
		cmocka_unit_test(some_addresses_cannot_be_in_one_cluster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
