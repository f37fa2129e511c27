#include "link/envelope.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/mutation.h"
#include "link/parts.h"
#include "seal/digest.h"

enum { KEY_NONE = ENVELOPE_KEYS_MAX /* key_index of a life whose key is out of use */ };

/* One life of one sender, under one key and algorithm. */
struct envelope_life {
	uint64_t boot;
	uint64_t heard;                /* envelope->clock of the last packet */
	struct replay_window window;
	uint8_t key_index;
	struct aead_key key;
};

/* Those of the configuration. */
static void
use_keys(struct envelope *envelope)
{
	const struct envelope_config *config = &envelope->config;

	for (uint8_t i = 0; i < config->key_count; i++)
		envelope->key_tags[i] = aead_key_tag(config->keys[i]);
	aead_derive(&envelope->sealing, config->keys[0], envelope->boot, config->algorithm ? (enum aead_algorithm)config->algorithm : aead_best());
}

bool
envelope_init(struct envelope *envelope, const struct envelope_config *config, uint64_t boot)
{
	uint32_t buckets = 1;

	CHECK(boot != 0 && config->key_count <= ENVELOPE_KEYS_MAX && config->lives_max > 0);
	CHECK(config->insecure || config->key_count > 0);
	memset(envelope, 0, sizeof *envelope);
	envelope->config = *config;
	envelope->boot = boot;
	while (buckets < config->lives_max * 2)
		buckets *= 2;
	envelope->table_mask = buckets - 1;
	envelope->name_len = (uint32_t)strnlen(config->name, ENVELOPE_NAME_MAX);
	memcpy(envelope->ad + ENVELOPE_HEADER_LEN, config->name, envelope->name_len);
	if (config->has_one_slot && !MUTATED(config, MAPPING_NOT_SENT))
		envelope->ad[ENVELOPE_HEADER_LEN + envelope->name_len++] = ' ';
	if (!config->insecure)
		use_keys(envelope);
	envelope->lives = aligned_alloc(64, (config->lives_max * sizeof *envelope->lives + 63) / 64 * 64);
	envelope->table = calloc(buckets, sizeof *envelope->table);
	if (!envelope->lives || !envelope->table) {
		envelope_deinit(envelope);
		return false;
	}
	return true;
}

void
envelope_deinit(struct envelope *envelope)
{
	for (uint32_t i = 0; i < envelope->life_count; i++)
		aead_wipe(&envelope->lives[i].key);
	aead_wipe(&envelope->sealing);
	explicit_bzero(envelope->config.keys, sizeof envelope->config.keys);
	free(envelope->lives);
	free(envelope->table);
	envelope->life_count = 0;
	envelope->lives = NULL;
	envelope->table = NULL;
}

void
envelope_rekey(struct envelope *envelope, const uint8_t keys[][AEAD_CLUSTER_KEY_LEN], uint8_t key_count)
{
	struct envelope_config *config = &envelope->config;
	uint8_t places[ENVELOPE_KEYS_MAX + 1]; /* where each of the former keys is now */

	CHECK(!config->insecure && key_count > 0 && key_count <= ENVELOPE_KEYS_MAX && config->key_count <= ENVELOPE_KEYS_MAX);
	memset(places, KEY_NONE, sizeof places);
	for (uint8_t i = 0; i < config->key_count; i++)
		for (uint8_t k = 0; k < key_count; k++)
			if (memcmp(config->keys[i], keys[k], AEAD_CLUSTER_KEY_LEN) == 0)
				places[i] = k;
	for (uint32_t i = 0; i < envelope->life_count; i++) {
		struct envelope_life *life = &envelope->lives[i];

		life->key_index = places[life->key_index];
		if (life->key_index == KEY_NONE)
			aead_wipe(&life->key);
	}
	explicit_bzero(config->keys, sizeof config->keys);
	memcpy(config->keys, keys, (size_t)key_count * AEAD_CLUSTER_KEY_LEN);
	config->key_count = key_count;
	aead_wipe(&envelope->sealing);
	use_keys(envelope);
}

/* Clear text: SipHash under the cluster's name, over header and payload. */
static uint64_t
clear_sum(const struct envelope *envelope, const uint8_t *packet, size_t len)
{
	uint8_t secret[16] = { 0 };

	store_le64(secret, digest_siphash13(secret, envelope->ad + ENVELOPE_HEADER_LEN, envelope->name_len));
	return digest_siphash13(secret, packet, len);
}

static inline void
put_header(uint8_t *at, uint64_t kind, uint64_t boot, uint64_t counter)
{
	store_le64(at, kind);
	store_le64(at + 8, boot);
	store_le64(at + 16, counter);
}

static inline size_t
overhead_of(const struct envelope *envelope)
{
	return ENVELOPE_HEADER_LEN + (envelope->config.insecure ? (size_t)ENVELOPE_CLEAR_LEN : AEAD_TAG_LEN);
}

static inline void
seal_numbered(struct envelope *envelope, uint8_t *packet, size_t len, enum envelope_class class, uint64_t counter)
{
	uint64_t kind = ENVELOPE_VERSION | (uint32_t)envelope->sealing.algorithm << 8 |
	    (uint32_t)envelope->key_tags[0] << 16 | (uint32_t)class << 24 |
	    (uint64_t)envelope->config.has_one_slot << 32;

	put_header(packet, kind, envelope->boot, counter);
	if (envelope->config.insecure) {
		store_le64(packet + ENVELOPE_HEADER_LEN + len, clear_sum(envelope, packet, ENVELOPE_HEADER_LEN + len));
		return;
	}
	put_header(envelope->ad, kind, envelope->boot, counter); /* not copied: the packet's would not be there yet */
	aead_seal(&envelope->sealing, counter, envelope->ad, ENVELOPE_HEADER_LEN + envelope->name_len,
	    packet + ENVELOPE_HEADER_LEN, len);
}

size_t
envelope_seal(struct envelope *envelope, uint8_t *packet, size_t len, enum envelope_class class)
{
	if (class == ENVELOPE_DATA && envelope->defers_data)
		put_header(packet, 0, envelope->boot, ++envelope->counter);
	else
		seal_numbered(envelope, packet, len, class, ++envelope->counter);
	return overhead_of(envelope) + len;
}

void
envelope_seal_deferred(struct envelope *envelope, uint8_t *packet, size_t len)
{
	/* A second pass with the same nonce would restore the plain text. */
	CHECK(envelope_is_deferred(packet) && envelope_boot_claimed(packet) == envelope->boot);
	seal_numbered(envelope, packet, len - overhead_of(envelope), ENVELOPE_DATA, envelope_counter_claimed(packet));
}

/* Boot nonces are random already. */
static uint32_t *
bucket_of(const struct envelope *envelope, uint64_t boot)
{
	uint32_t at = (uint32_t)(boot ^ boot >> 32) & envelope->table_mask;

	while (envelope->table[at] && envelope->lives[envelope->table[at] - 1].boot != boot)
		at = (at + 1) & envelope->table_mask;
	return &envelope->table[at];
}

static void
table_rebuild(struct envelope *envelope)
{
	memset(envelope->table, 0, (envelope->table_mask + 1) * sizeof *envelope->table);
	for (uint32_t i = 0; i < envelope->life_count; i++)
		*bucket_of(envelope, envelope->lives[i].boot) = i + 1;
}

/* Keeps a life that has just proved itself; when all are taken, the longest unheard goes. */
static struct envelope_life *
life_keep(struct envelope *envelope, const struct envelope_life *life)
{
	uint32_t at = envelope->life_count;

	if (at == envelope->config.lives_max) {
		at = 0;
		for (uint32_t i = 1; i < envelope->life_count; i++)
			if (envelope->lives[i].heard < envelope->lives[at].heard)
				at = i;
		envelope->lives[at] = *life;
		table_rebuild(envelope);
	} else {
		envelope->lives[at] = *life;
		envelope->life_count++;
		*bucket_of(envelope, life->boot) = at + 1;
	}
	return &envelope->lives[at];
}

static bool
tag_right(struct envelope *envelope, const struct envelope_life *life, uint64_t counter, uint8_t *packet, size_t len)
{
	uint8_t *data = packet + ENVELOPE_HEADER_LEN;

	if (envelope->config.insecure) {
		size_t summed = len - ENVELOPE_CLEAR_LEN;

		return load_le64(packet + summed) == clear_sum(envelope, packet, summed);
	}
	return aead_open(&life->key, counter, envelope->ad, ENVELOPE_HEADER_LEN + envelope->name_len, data,
	    len - ENVELOPE_HEADER_LEN - AEAD_TAG_LEN);
}

/* Finds the sender's life, or makes a new one in *fresh; NULL: no key has this tag. */
static struct envelope_life *
life_of(struct envelope *envelope, const uint8_t *packet, struct envelope_life *fresh)
{
	uint64_t boot = load_le64(packet + 8);
	uint32_t found = *bucket_of(envelope, boot);
	uint8_t key_index = 0;

	if (!envelope->config.insecure) {
		while (key_index < envelope->config.key_count && envelope->key_tags[key_index] != packet[2])
			key_index++;
		if (key_index == envelope->config.key_count)
			return NULL;
	}
	if (found) {
		struct envelope_life *life = &envelope->lives[found - 1];

		if (envelope->config.insecure || (life->key_index == key_index && life->key.algorithm == packet[1]))
			return life;
		*fresh = *life; /* the sender went over to another key or algorithm: same window */
	} else {
		memset(fresh, 0, sizeof *fresh);
	}
	fresh->boot = boot;
	fresh->key_index = key_index;
	if (!envelope->config.insecure)
		aead_derive(&fresh->key, envelope->config.keys[key_index], boot, packet[1]);
	return fresh;
}

static enum envelope_verdict
header_verdict(const struct envelope *envelope, const uint8_t *packet, size_t len)
{
	if (len < overhead_of(envelope) ||
	    len > (packet[3] == ENVELOPE_DATA ? BUNDLE_LEN_MAX : (size_t)UDP_PAYLOAD_MAX) ||
	    packet[0] != ENVELOPE_VERSION || packet[3] >= ENVELOPE_CLASS_COUNT || load_le64(packet + 8) == 0)
		return ENVELOPE_MALFORMED;
	if ((packet[1] == AEAD_NONE) != envelope->config.insecure)
		return ENVELOPE_CLEAR;
	if (packet[4] != envelope->config.has_one_slot && !MUTATED(&envelope->config, MAPPING_NOT_SENT))
		return ENVELOPE_MAPPING;
	return packet[1] == AEAD_NONE || aead_supported(packet[1]) ? ENVELOPE_OK : ENVELOPE_MALFORMED;
}

static enum envelope_verdict
life_verdict(struct envelope *envelope, const struct envelope_life *life, uint8_t *packet, size_t len)
{
	uint64_t counter = envelope_counter_claimed(packet);

	if (replay_refuses(&life->window, counter) && !MUTATED(&envelope->config, NO_REPLAY_WINDOW))
		return ENVELOPE_REPLAYED;
	if (!tag_right(envelope, life, counter, packet, len) && !MUTATED(&envelope->config, TAG_UNCHECKED))
		return ENVELOPE_FORGED;
	return ENVELOPE_OK;
}

/* A life that has just proved itself takes the place of what was known of it, or a place of its own. */
static struct envelope_life *
life_enter(struct envelope *envelope, const struct envelope_life *fresh)
{
	uint32_t found = *bucket_of(envelope, fresh->boot);

	if (!found)
		return life_keep(envelope, fresh);
	envelope->lives[found - 1] = *fresh;
	return &envelope->lives[found - 1];
}

enum envelope_verdict
envelope_open(struct envelope *envelope, uint8_t *packet, size_t len, uint64_t *boot, uint8_t **payload,
    size_t *payload_len)
{
	enum envelope_verdict verdict = header_verdict(envelope, packet, len);
	struct envelope_life fresh, *life;

	if (verdict != ENVELOPE_OK)
		return verdict;
	memcpy(envelope->ad, packet, ENVELOPE_HEADER_LEN); /* as early as may be: AES reads it in one piece, and would wait */
	life = life_of(envelope, packet, &fresh);
	if (!life)
		return ENVELOPE_KEY_UNKNOWN;
	verdict = life_verdict(envelope, life, packet, len);
	if (life == &fresh) {
		if (verdict == ENVELOPE_OK)
			life = life_enter(envelope, &fresh);
		aead_wipe(&fresh.key);
	}
	if (verdict != ENVELOPE_OK)
		return verdict;
	replay_take(&life->window, envelope_counter_claimed(packet));
	life->heard = ++envelope->clock;
	envelope_content(envelope, packet, len, boot, payload, payload_len);
	return ENVELOPE_OK;
}

void
envelope_content(const struct envelope *envelope, uint8_t *packet, size_t len, uint64_t *boot, uint8_t **payload,
    size_t *payload_len)
{
	*boot = envelope_boot_claimed(packet);
	*payload = packet + ENVELOPE_HEADER_LEN;
	*payload_len = len - overhead_of(envelope);
}

const char *
envelope_verdict_name(enum envelope_verdict verdict)
{
	static const char *const names[ENVELOPE_VERDICT_COUNT] = { "ok", "malformed", "clear", "key_unknown", "forged",
		"replayed", "mapping" };

	return verdict < ENVELOPE_VERDICT_COUNT ? names[verdict] : "unknown";
}

void
envelope_check(const struct envelope *envelope)
{
	CHECK(envelope->life_count <= envelope->config.lives_max);
	for (uint32_t i = 0; i < envelope->life_count; i++) {
		const struct envelope_life *life = &envelope->lives[i];

		CHECK(*bucket_of(envelope, life->boot) == i + 1);
		CHECK(life->window.newest > 0 && life->heard <= envelope->clock);
	}
}
