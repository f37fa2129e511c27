/* Seals the measured frames as one sender does. The keys are stored, and the counters read, in clear text. */
#include "bench/generator/generator.h"
#include "seal/seal.h"

uint16_t
sealing_seal(struct generator *g, uint8_t *frame, uint16_t len)
{
	struct sealing *sealing = &g->sealing;
	uint8_t *packet = frame + TEMPLATE_NATIVE, *inner = packet + SEALED_HEADER_LEN;
	uint32_t payload_len = len - TEMPLATE_NATIVE;

	memmove(inner, packet, payload_len);
	inner[3] = NATIVE_FLAG_AUTH;
	store_le64(inner + 24, sealing->challenge.cookie);
	sealing->header.counter++;
	payload_len = sealed_request_seal(&sealing->key, &sealing->header, packet, payload_len + NATIVE_TAG_LEN);
	link_headers(&g->options.link, frame, (uint16_t)payload_len);
	return (uint16_t)(TEMPLATE_NATIVE + payload_len);
}

bool
sealing_open(const struct generator *g, uint8_t *frame, uint32_t len)
{
	uint64_t counter;

	return sealed_response_open(&g->sealing.key, g->client, frame + TEMPLATE_NATIVE, len - TEMPLATE_NATIVE,
	    &counter);
}

void
sealing_set_time(struct generator *g, uint64_t tsc)
{
	struct sealing *sealing = &g->sealing;

	sealing->header.time_ms = sealing->challenge.uptime_ms + (tsc - sealing->challenged_tsc) / (g->tsc_hz / 1000);
}

static bool
take_challenge(struct generator *g, const uint8_t *frame, uint32_t len)
{
	uint8_t copy[TEMPLATE_NATIVE + SEALED_CHALLENGE_LEN];

	if (len != sizeof copy || !sealing_open(g, memcpy(copy, frame, len), len))
		return false;
	g->sealing.challenge = sealed_challenge_parse(copy + TEMPLATE_NATIVE);
	g->sealing.challenged_tsc = rte_rdtsc();
	return true;
}

void
sealing_meet(struct generator *g)
{
	struct sealing *sealing = &g->sealing;
	uint8_t key[AEAD_KEY_LEN], derived[AEAD_KEY_LEN], frame[FRAME_LEN_MAX];
	struct template get;
	uint16_t len;

	CHECK(seal_start());
	aead_start();
	memset(key, WORKLOAD_KEY_BYTE, sizeof key);
	sealing->header = (struct sealed_header){ .key_id = sealed_key_id(key), .algorithm = (uint8_t)aead_best() };
	seal_random(sealing->header.sender, sizeof sealing->header.sender);
	sealed_derive(derived, key, &sealing->header);
	aead_expand(&sealing->key, derived, sealing->header.algorithm);
	CHECK(template_init(&get, &g->options.link, g->client, OP_GET, 1, 0));
	template_write(&get, frame, 0, 0, &(const uint32_t){ 0 }, g->slots);
	len = sealing_seal(g, frame, get.len);
	if (g->options.checksums)
		frame_checksum(frame, len);
	nic_ask(g, frame, len, take_challenge, "the server does not have the benchmarks' shared key");
}
