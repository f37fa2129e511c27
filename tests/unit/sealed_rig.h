/*
 * sealed_rig.h - senders of sealed frames, and one worker's sessions that receive them. The time is set by hand.
 */
#ifndef TESTS_SEALED_RIG_H
#define TESTS_SEALED_RIG_H

#include "base/bytes.h"
#include "base/check.h"
#include "seal/seal.h"
#include "serve/sessions.h"

static const uint8_t rig_key[AEAD_KEY_LEN] = { 1, 2, 3 };

struct rig_sender {
	struct aead_key key;
	struct sealed_header header;
	uint64_t cookie;
};

struct rig_packet {
	uint8_t bytes[UDP_PAYLOAD_MAX];
	uint16_t len;
};

struct rig_receiver {
	struct keyring *keyring;
	struct sessions *sessions;
	struct now now;
	struct endpoint peer;
	/* of the last packet */
	struct rig_packet opened;
	struct datagram datagram;
	struct sessions_frame frame;
};

static inline void
rig_receiver_start(struct rig_receiver *receiver)
{
	*receiver = (struct rig_receiver){ .keyring = keyring_create(1), .now.mono_ns = NS_PER_SEC,
		.sessions = sessions_create(&(struct sessions_config){ .seeds = { 1, 2, 3, 4 }, .boot = 7 }) };
	CHECK(seal_start() && receiver->keyring && receiver->sessions && keyring_add(receiver->keyring, rig_key, 0));
	aead_start();
}

static inline void
rig_receiver_stop(struct rig_receiver *receiver)
{
	keyring_destroy(receiver->keyring);
	sessions_destroy(receiver->sessions);
}

static inline void
rig_sender_start(struct rig_sender *sender, uint64_t id, enum aead_algorithm algorithm)
{
	uint8_t derived[AEAD_KEY_LEN];

	sender->cookie = 0;
	sender->header = (struct sealed_header){ .key_id = sealed_key_id(rig_key), .algorithm = (uint8_t)algorithm };
	store_le64(sender->header.sender, id);
	sealed_derive(derived, rig_key, &sender->header);
	aead_expand(&sender->key, derived, algorithm);
}

/* Seals a frame without operations, under the next counter. */
static inline struct rig_packet
rig_seal(struct rig_sender *sender)
{
	struct rig_packet packet;

	native_header_compose(&(struct native_header){ .version = NATIVE_VERSION, .flags = NATIVE_FLAG_AUTH,
	    .cookie = sender->cookie }, packet.bytes + SEALED_HEADER_LEN);
	sender->header.counter++;
	packet.len = (uint16_t)sealed_request_seal(&sender->key, &sender->header, packet.bytes,
	    NATIVE_HEADER_LEN + NATIVE_TAG_LEN);
	return packet;
}

static inline enum sessions_verdict
rig_receive(struct rig_receiver *receiver, struct rig_packet packet)
{
	receiver->opened = packet;
	receiver->datagram = (struct datagram){ .payload = receiver->opened.bytes, .payload_len = packet.len,
		.peer = receiver->peer };
	return sessions_open(receiver->sessions, receiver->keyring, &receiver->now, &receiver->datagram,
	    &receiver->frame);
}

/* Sends a frame, and takes the cookie and the time if it is challenged. */
static inline enum sessions_verdict
rig_exchange(struct rig_receiver *receiver, struct rig_sender *sender)
{
	const enum sessions_verdict verdict = rig_receive(receiver, rig_seal(sender));

	if (verdict == SESSIONS_UNPROVEN) {
		sender->cookie = receiver->frame.challenge.cookie;
		sender->header.time_ms = receiver->frame.challenge.uptime_ms;
	}
	return verdict;
}

#endif
