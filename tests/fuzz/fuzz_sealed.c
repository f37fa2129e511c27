/*
 * Fuzzes both sides of sealed frames. No fuzzer finds a valid tag, so the input is used in three ways: as a packet
 * from a stranger, as a change of a genuine packet, and as the text of a sender or node that has the key.
 *
 * Checked: only a genuine packet passes, and only once; it opens to the text that was sealed.
 */
#include "tests/unit/sealed_rig.h"

static struct rig_receiver receiver;
static struct rig_sender sender;

static void
check_stranger(struct rig_packet packet)
{
	enum sessions_verdict verdict = rig_receive(&receiver, packet);
	uint64_t counter;

	CHECK(verdict == SESSIONS_MALFORMED || verdict == SESSIONS_FORGED);
	sealed_is_unsupported(view_of(packet.bytes, packet.len), sender.header.sender);
	CHECK(!sealed_response_open(&sender.key, 1, packet.bytes, packet.len, &counter));
}

static void
check_changed(const struct rig_packet *change)
{
	const struct rig_packet genuine = rig_seal(&sender);
	struct rig_packet packet = genuine;

	for (uint32_t i = 0; i < change->len && i < packet.len; i++)
		packet.bytes[i] ^= change->bytes[i];
	if (memcmp(packet.bytes, genuine.bytes, packet.len) != 0)
		check_stranger(packet);
	CHECK(rig_receive(&receiver, genuine) == SESSIONS_PROVEN);
	CHECK(rig_receive(&receiver, genuine) == SESSIONS_REPLAYED);
}

static void
check_request(const struct rig_packet *text)
{
	static struct request requests[FRAME_OPS_MAX];
	struct rig_packet packet;
	struct frame frame;
	enum sessions_verdict verdict;

	memcpy(packet.bytes + SEALED_HEADER_LEN, text->bytes, text->len);
	sender.header.counter++;
	packet.len = (uint16_t)sealed_request_seal(&sender.key, &sender.header, packet.bytes, text->len + AEAD_TAG_LEN);
	verdict = rig_receive(&receiver, packet);
	if (verdict != SESSIONS_PROVEN && verdict != SESSIONS_UNPROVEN)
		return;
	CHECK(packet.len >= SEALED_CHALLENGE_LEN && receiver.datagram.payload_len == text->len + AEAD_TAG_LEN);
	CHECK(memcmp(receiver.datagram.payload, text->bytes, text->len) == 0);
	CHECK(native_parse(&receiver.datagram, &receiver.now, &frame, requests, FRAME_OPS_MAX) <= NATIVE_MALFORMED);
}

static void
check_response(const struct rig_packet *text)
{
	struct rig_packet packet = *text;
	struct native_header sent, got;
	uint64_t counter;

	if (!native_header_parse(view_of(text->bytes, text->len), &sent) || sent.version != NATIVE_VERSION)
		return;
	CHECK(rig_exchange(&receiver, &sender) == SESSIONS_PROVEN);
	sessions_begin_seal(receiver.sessions, &receiver.frame.key, packet.bytes);
	sessions_seal(receiver.sessions, &receiver.frame.key, packet.bytes, packet.len + AEAD_TAG_LEN);
	CHECK(sealed_response_open(&sender.key, sent.client, packet.bytes, packet.len + AEAD_TAG_LEN, &counter));
	CHECK(counter == sender.header.counter && native_header_parse(view_of(packet.bytes, packet.len), &got));
	CHECK(native_cookie_boot(got.cookie) == native_cookie_boot(sent.cookie));
	store_le64(packet.bytes + 24, sent.cookie);
	CHECK(memcmp(packet.bytes, text->bytes, text->len) == 0);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct rig_packet input = { .len = (uint16_t)size };

	if (size == 0 || size > sizeof input.bytes)
		return 0;
	memcpy(input.bytes, data, size);
	if (!receiver.sessions)
		rig_receiver_start(&receiver);
	rig_sender_start(&sender, load_le64(sender.header.sender) + 1, AEAD_AES256_GCM + size % 2);
	CHECK(rig_exchange(&receiver, &sender) == SESSIONS_UNPROVEN);
	check_stranger(input);
	check_changed(&input);
	if (size <= sizeof input.bytes - SEALED_HEADER_LEN - AEAD_TAG_LEN) {
		check_request(&input);
		check_response(&input);
	}
	return 0;
}
