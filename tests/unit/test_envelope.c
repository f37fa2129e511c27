/* Unit tests of lib/link/envelope and lib/seal/aead: who may speak, once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "link/envelope.h"
#include "seal/seal.h"

static struct envelope_config
config_of(uint8_t key, const char *name)
{
	struct envelope_config config = { .key_count = 1, .lives_max = 4 };

	memset(config.keys[0], key, sizeof config.keys[0]);
	snprintf(config.name, sizeof config.name, "%s", name);
	return config;
}

static size_t
seal_text(struct envelope *envelope, uint8_t *packet, const char *text)
{
	memcpy(packet + ENVELOPE_HEADER_LEN, text, strlen(text));
	return envelope_seal(envelope, packet, strlen(text), ENVELOPE_CONTROL);
}

static enum envelope_verdict
open_copy(struct envelope *envelope, const uint8_t *packet, size_t len)
{
	uint8_t copy[256], *payload;
	size_t payload_len;
	uint64_t boot;

	memcpy(copy, packet, len);
	return envelope_open(envelope, copy, len, &boot, &payload, &payload_len);
}

static void
what_is_sealed_is_opened_by_both_algorithms(void **state)
{
	(void)state;
	for (uint8_t algorithm = AEAD_NONE; algorithm <= AEAD_CHACHA20_POLY1305; algorithm++) {
		struct envelope_config config = config_of(1, "a");
		struct envelope from, to;
		uint8_t packet[256], *payload;
		size_t len, payload_len;
		uint64_t boot;

		if (algorithm && !aead_supported(algorithm))
			continue;
		config.algorithm = algorithm;
		assert_true(envelope_init(&from, &config, 77) && envelope_init(&to, &config, 78));
		len = seal_text(&from, packet, "hello");
		assert_int_equal(len, ENVELOPE_OVERHEAD_MAX + 5);
		assert_null(memmem(packet, len, "hello", 5));
		assert_int_equal(envelope_open(&to, packet, len, &boot, &payload, &payload_len), ENVELOPE_OK);
		assert_int_equal(boot, 77);
		assert_int_equal(payload_len, 5);
		assert_memory_equal(payload, "hello", 5);
		envelope_check(&to);
		envelope_deinit(&from);
		envelope_deinit(&to);
	}
}

static void
every_changed_bit_is_noticed(void **state)
{
	(void)state;
	for (int insecure = 0; insecure < 2; insecure++) {
		struct envelope_config config = config_of(1, "a");
		struct envelope from, to;
		uint8_t packet[256];
		size_t len;

		config.insecure = insecure;
		assert_true(envelope_init(&from, &config, 77) && envelope_init(&to, &config, 78));
		len = seal_text(&from, packet, "hello");
		for (size_t bit = 0; bit < len * 8; bit++) {
			packet[bit / 8] ^= (uint8_t)(1u << bit % 8);
			assert_int_not_equal(open_copy(&to, packet, len), ENVELOPE_OK);
			packet[bit / 8] ^= (uint8_t)(1u << bit % 8);
		}
		for (size_t cut = 0; cut < len; cut++)
			assert_int_not_equal(open_copy(&to, packet, cut), ENVELOPE_OK);
		assert_int_equal(to.life_count, 0); /* nothing is kept of strangers */
		assert_int_equal(open_copy(&to, packet, len), ENVELOPE_OK);
		envelope_deinit(&from);
		envelope_deinit(&to);
	}
}

static void
another_key_another_cluster_and_clear_text_are_refused(void **state)
{
	struct envelope_config right = config_of(1, "a"), key = config_of(2, "a"), name = config_of(1, "b"), clear = right;
	struct envelope to, from;
	uint8_t packet[256];
	enum envelope_verdict verdict;

	(void)state;
	clear.insecure = true;
	assert_true(envelope_init(&to, &right, 1));
	assert_true(envelope_init(&from, &key, 2));
	verdict = open_copy(&to, packet, seal_text(&from, packet, "x"));
	assert_true(verdict == ENVELOPE_KEY_UNKNOWN || verdict == ENVELOPE_FORGED);
	envelope_deinit(&from);
	assert_true(envelope_init(&from, &name, 2));
	assert_int_equal(open_copy(&to, packet, seal_text(&from, packet, "x")), ENVELOPE_FORGED);
	envelope_deinit(&from);
	assert_true(envelope_init(&from, &clear, 2));
	assert_int_equal(open_copy(&to, packet, seal_text(&from, packet, "long enough for a tag")), ENVELOPE_CLEAR);
	envelope_deinit(&from);
	envelope_deinit(&to);
}

static void
a_packet_is_taken_once_in_any_order_within_the_window(void **state)
{
	struct envelope_config config = config_of(1, "a");
	static uint8_t packets[ENVELOPE_WINDOW + 2][ENVELOPE_OVERHEAD_MAX + 1];
	struct envelope from, to;
	size_t len = 0;

	(void)state;
	assert_true(envelope_init(&from, &config, 7) && envelope_init(&to, &config, 8));
	for (int i = 0; i < ENVELOPE_WINDOW + 2; i++)
		len = seal_text(&from, packets[i], "x");
	for (int i = ENVELOPE_WINDOW + 1; i >= 2; i--)
		assert_int_equal(open_copy(&to, packets[i], len), ENVELOPE_OK);
	assert_int_equal(open_copy(&to, packets[1], len), ENVELOPE_REPLAYED); /* older than the window */
	for (int i = 0; i < ENVELOPE_WINDOW + 2; i++)
		assert_int_equal(open_copy(&to, packets[i], len), ENVELOPE_REPLAYED);
	envelope_check(&to);
	envelope_deinit(&from);
	envelope_deinit(&to);
}

static void
a_new_key_is_rolled_out_without_a_gap(void **state)
{
	struct envelope_config old = config_of(1, "a"), both = old, new = config_of(2, "a");
	struct envelope a, b, c;
	uint8_t packet[256];

	(void)state;
	both.key_count = 2;
	memset(both.keys[1], 2, sizeof both.keys[1]);
	assert_true(envelope_init(&a, &old, 1) && envelope_init(&b, &both, 2) && envelope_init(&c, &new, 3));
	assert_int_equal(open_copy(&b, packet, seal_text(&a, packet, "x")), ENVELOPE_OK);
	assert_int_equal(open_copy(&b, packet, seal_text(&c, packet, "x")), ENVELOPE_OK);
	assert_int_equal(open_copy(&a, packet, seal_text(&b, packet, "x")), ENVELOPE_OK);
	envelope_deinit(&a);
	envelope_deinit(&b);
	envelope_deinit(&c);
}

static void
lives_are_bounded(void **state)
{
	struct envelope_config config = config_of(1, "a");
	struct envelope from, to;
	uint8_t packet[256];

	(void)state;
	assert_true(envelope_init(&to, &config, 1000));
	for (uint64_t boot = 1; boot <= 20; boot++) {
		assert_true(envelope_init(&from, &config, boot));
		assert_int_equal(open_copy(&to, packet, seal_text(&from, packet, "x")), ENVELOPE_OK);
		envelope_check(&to);
		envelope_deinit(&from);
	}
	assert_int_equal(to.life_count, 4);
	envelope_deinit(&to);
}

/* Two nodes go through the three steps of a change, one after the other, and hear each other all the time. */
static void
keys_change_in_running_nodes(void **state)
{
	struct envelope_config config = config_of(1, "a");
	uint8_t keys[3][AEAD_CLUSTER_KEY_LEN], steps[3][2] = { { 0, 1 }, { 1, 0 }, { 1, 1 } }, early[256], packet[256];
	struct envelope nodes[2];
	size_t early_len;

	(void)state;
	for (uint8_t i = 0; i < 3; i++)
		memset(keys[i], i + 1, sizeof keys[i]);
	assert_int_not_equal(aead_key_tag(keys[0]), aead_key_tag(keys[1]));
	assert_true(envelope_init(&nodes[0], &config, 77) && envelope_init(&nodes[1], &config, 78));
	early_len = seal_text(&nodes[0], early, "early");
	assert_int_equal(open_copy(&nodes[1], early, early_len), ENVELOPE_OK);
	for (int step = 0; step < 3; step++)
		for (int changed = 0; changed < 2; changed++) {
			uint8_t now[2][AEAD_CLUSTER_KEY_LEN];

			memcpy(now[0], keys[steps[step][0]], sizeof now[0]);
			memcpy(now[1], keys[steps[step][1]], sizeof now[1]);
			envelope_rekey(&nodes[changed], now, step < 2 ? 2 : 1);
			for (int from = 0; from < 2; from++)
				assert_int_equal(open_copy(&nodes[!from], packet, seal_text(&nodes[from], packet, "x")), ENVELOPE_OK);
			/* What was taken under the old key is not taken again, whether or not that is still known. */
			assert_int_equal(open_copy(&nodes[1], early, early_len), step == 2 && changed ? ENVELOPE_KEY_UNKNOWN : ENVELOPE_REPLAYED);
			envelope_check(&nodes[changed]);
		}
	assert_int_equal(nodes[0].counter, 7);
	envelope_deinit(&nodes[0]);
	envelope_deinit(&nodes[1]);
}

/* The helper may have a newer key than the envelope that numbers the packets. */
static void
another_envelope_can_encrypt_numbered_data(void **state)
{
	struct envelope_config config = config_of(1, "a"), both = config_of(2, "a");
	struct envelope core, helper, to;
	uint8_t data[256], control[256], *payload;
	size_t len, payload_len;
	uint64_t boot;

	(void)state;
	memset(both.keys[both.key_count++], 1, sizeof both.keys[0]);
	assert_true(envelope_init(&core, &config, 77) && envelope_init(&helper, &both, 77));
	assert_true(envelope_init(&to, &both, 78));
	core.defers_data = true;
	memcpy(data + ENVELOPE_HEADER_LEN, "hello", 6);
	len = envelope_seal(&core, data, 6, ENVELOPE_DATA);
	assert_true(envelope_is_deferred(data));
	assert_int_equal(open_copy(&to, control, seal_text(&core, control, "ping")), ENVELOPE_OK);
	assert_false(envelope_is_deferred(control));
	envelope_seal_deferred(&helper, data, len);
	assert_false(envelope_is_deferred(data));
	assert_null(memmem(data, len, "hello", 5));
	assert_int_equal(helper.counter, 0);
	assert_int_equal(envelope_open(&to, data, len, &boot, &payload, &payload_len), ENVELOPE_OK);
	envelope_content(&core, data, len, &boot, &payload, &payload_len);
	assert_true(boot == 77 && payload_len == 6);
	assert_string_equal((char *)payload, "hello");
	envelope_deinit(&core);
	envelope_deinit(&helper);
	envelope_deinit(&to);
}

static void
the_other_mapping_is_refused_also_by_a_release_that_ignores_the_field(void **state)
{
	(void)state;
	for (int insecure = 0; insecure < 2; insecure++) {
		struct envelope_config slots = config_of(1, "a"), one;
		struct envelope with, peer, without;
		uint8_t packet[256];
		size_t len;

		slots.insecure = insecure;
		one = slots;
		one.has_one_slot = true;
		assert_true(envelope_init(&with, &one, 1) && envelope_init(&peer, &one, 2));
		assert_true(envelope_init(&without, &slots, 3));
		assert_int_equal(open_copy(&with, packet, seal_text(&without, packet, "x")), ENVELOPE_MAPPING);
		len = seal_text(&with, packet, "x");
		assert_int_equal(open_copy(&without, packet, len), ENVELOPE_MAPPING);
		assert_int_equal(open_copy(&peer, packet, len), ENVELOPE_OK);
		without.config.has_one_slot = true; /* its name stays without the suffix */
		assert_int_equal(open_copy(&without, packet, len), ENVELOPE_FORGED);
		envelope_deinit(&with);
		envelope_deinit(&peer);
		envelope_deinit(&without);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_sealed_is_opened_by_both_algorithms),
		cmocka_unit_test(the_other_mapping_is_refused_also_by_a_release_that_ignores_the_field),
		cmocka_unit_test(every_changed_bit_is_noticed),
		cmocka_unit_test(another_key_another_cluster_and_clear_text_are_refused),
		cmocka_unit_test(a_packet_is_taken_once_in_any_order_within_the_window),
		cmocka_unit_test(a_new_key_is_rolled_out_without_a_gap),
		cmocka_unit_test(keys_change_in_running_nodes),
		cmocka_unit_test(lives_are_bounded),
		cmocka_unit_test(another_envelope_can_encrypt_numbered_data),
	};

	if (!seal_start())
		return 1;
	aead_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
