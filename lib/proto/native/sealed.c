#include "proto/native/sealed.h"

#include "base/bytes.h"
#include "base/check.h"
#include "seal/seal.h"

/* The first four bytes of a request, of the frame inside it, and of a response. */
#define REQUEST_START (NATIVE_MAGIC | SEALED_VERSION << 16)
#define FRAME_START (NATIVE_MAGIC | NATIVE_VERSION << 16 | NATIVE_FLAG_AUTH << 24)
#define RESPONSE_START (REQUEST_START | NATIVE_FLAG_RESPONSE << 24)

enum {
	RESPONSE_CLEAR_LEN = 4 + AEAD_NONCE_LEN,
	/* offsets in the header of a frame */
	FLAGS_AT = 3, /* followed by op_count and error */
	COOKIE_AT = 24,
	WINDOW_AT = 36,
};

_Static_assert((int)NATIVE_TAG_LEN == (int)AEAD_TAG_LEN, "one tag takes the place of the other");

/* --- keys ------------------------------------------------------------------------------------- */

uint64_t
sealed_key_id(const uint8_t key[AEAD_KEY_LEN])
{
	static const char purpose[] = "slipring key id v1";
	uint8_t digest[16];

	seal_derive(digest, sizeof digest, key, purpose, sizeof purpose - 1);
	return load_le64(digest);
}

void
sealed_derive(uint8_t derived[AEAD_KEY_LEN], const uint8_t key[AEAD_KEY_LEN], const struct sealed_header *header)
{
	uint8_t purpose[64];
	struct writer out = writer_of(purpose, sizeof purpose);

	writer_text(&out, "slipring sealed frame v1");
	writer_u8(&out, header->algorithm);
	writer_bytes(&out, header->sender, sizeof header->sender);
	seal_derive(derived, AEAD_KEY_LEN, key, purpose, (size_t)(out.at - purpose));
}

/* --- requests --------------------------------------------------------------------------------- */

uint32_t
sealed_request_seal(const struct aead_key *key, const struct sealed_header *header, uint8_t *packet, uint32_t frame_len)
{
	CHECK(header->counter - 1 < SEALED_COUNTER_MAX && header->algorithm == key->algorithm);
	store_le64(packet, REQUEST_START | (uint64_t)header->algorithm << 32);
	memcpy(packet + 8, header->sender, sizeof header->sender);
	store_le64(packet + 24, header->key_id);
	store_le64(packet + 32, header->counter);
	store_le64(packet + 40, header->time_ms);
	aead_seal(key, header->counter, packet, SEALED_HEADER_LEN, packet + SEALED_HEADER_LEN,
	    frame_len - AEAD_TAG_LEN);
	return SEALED_HEADER_LEN + frame_len;
}

bool
sealed_request_parse(struct view packet, struct sealed_header *header)
{
	uint32_t algorithm;

	if (packet.len < SEALED_REQUEST_MIN || load_le32(packet.data) != REQUEST_START)
		return false;
	algorithm = load_le32(packet.data + 4); /* with the reserved bytes */
	header->algorithm = (uint8_t)algorithm;
	memcpy(header->sender, packet.data + 8, sizeof header->sender);
	header->key_id = load_le64(packet.data + 24);
	header->counter = load_le64(packet.data + 32);
	header->time_ms = load_le64(packet.data + 40);
	return (algorithm == AEAD_AES256_GCM || algorithm == AEAD_CHACHA20_POLY1305) &&
	    header->counter - 1 < SEALED_COUNTER_MAX;
}

bool
sealed_request_open(const struct aead_key *key, uint8_t *packet, uint32_t len)
{
	uint8_t *frame = packet + SEALED_HEADER_LEN;

	CHECK(len >= SEALED_REQUEST_MIN);
	return aead_open(key, load_le64(packet + 32), packet, SEALED_HEADER_LEN, frame,
	    len - SEALED_HEADER_LEN - AEAD_TAG_LEN) && load_le32(frame) == FRAME_START;
}

/* --- responses -------------------------------------------------------------------------------- */

void
sealed_response_begin(struct sealed_nonces *nonces, uint64_t counter, uint8_t *frame)
{
	CHECK(counter <= SEALED_COUNTER_MAX);
	store_le32(frame + WINDOW_AT, load_le32(frame + FLAGS_AT) & 0xffffff);
	store_le64(frame + COOKIE_AT, (load_le64(frame + COOKIE_AT) & ~SEALED_COUNTER_MAX) | counter);
	store_le64(frame, RESPONSE_START | (uint64_t)(nonces->prefix | 1) << 32);
	store_le64(frame + 8, nonces->next++);
}

void
sealed_response_seal(const struct aead_key *key, uint8_t *frame, uint32_t len)
{
	/* Without sealed_response_begin(), the nonce would be bytes that repeat. */
	CHECK(len >= NATIVE_HEADER_LEN + NATIVE_TAG_LEN && load_le32(frame) == RESPONSE_START);
	aead_seal_with(key, frame + 4, frame, RESPONSE_CLEAR_LEN, frame + RESPONSE_CLEAR_LEN,
	    len - RESPONSE_CLEAR_LEN - AEAD_TAG_LEN);
}

bool
sealed_response_open(const struct aead_key *key, uint64_t client, uint8_t *frame, uint32_t len, uint64_t *counter)
{
	if (len < NATIVE_HEADER_LEN + NATIVE_TAG_LEN || load_le32(frame) != RESPONSE_START ||
	    !aead_open_with(key, frame + 4, frame, RESPONSE_CLEAR_LEN, frame + RESPONSE_CLEAR_LEN,
	    len - RESPONSE_CLEAR_LEN - AEAD_TAG_LEN))
		return false;
	*counter = load_le64(frame + COOKIE_AT) & SEALED_COUNTER_MAX;
	store_le64(frame, NATIVE_MAGIC | NATIVE_VERSION << 16 | (uint64_t)load_le32(frame + WINDOW_AT) << 8 * FLAGS_AT);
	store_le64(frame + 8, client);
	store_le64(frame + COOKIE_AT, load_le64(frame + COOKIE_AT) & ~SEALED_COUNTER_MAX);
	store_le32(frame + WINDOW_AT, 0);
	return true;
}

void
sealed_challenge_compose(const struct sealed_challenge *challenge, uint8_t *frame)
{
	store_le64(frame + NATIVE_HEADER_LEN, challenge->cookie);
	store_le64(frame + NATIVE_HEADER_LEN + 8, challenge->uptime_ms);
	store_le64(frame + NATIVE_HEADER_LEN + 16, challenge->node);
}

struct sealed_challenge
sealed_challenge_parse(const uint8_t *frame)
{
	const uint8_t *body = frame + NATIVE_HEADER_LEN;

	return (struct sealed_challenge){ load_le64(body), load_le64(body + 8), load_le64(body + 16) };
}

/* Such a node takes the sender's id for a client's id and a sequence number, and copies them. */
bool
sealed_is_unsupported(struct view packet, const uint8_t sender[SEALED_SENDER_LEN])
{
	struct native_header header;

	return packet.len == NATIVE_HEADER_LEN && native_header_parse(packet, &header) &&
	    header.error == OP_STATUS_UNSUPPORTED_VERSION && memcmp(packet.data + 8, sender, SEALED_SENDER_LEN) == 0;
}
