#include "client/session.h"

#include <stdlib.h>

#include "seal/seal.h"

struct session {
	struct aead_key key;
	struct sealed_header header; /* of the last request */
	/* the newest challenge */
	struct sealed_challenge challenge;
	uint64_t challenged;    /* the counter that it has answered; 0: there was none */
	uint64_t challenged_ns; /* when it arrived */
	bool has_moved;         /* challenges have come from several nodes */
};

struct session *
session_create(const uint8_t key[AEAD_KEY_LEN])
{
	struct session *session = aligned_alloc(_Alignof(struct session), sizeof *session);
	uint8_t derived[AEAD_KEY_LEN];

	if (!session)
		return NULL;
	*session = (struct session){ .header = { .key_id = sealed_key_id(key), .algorithm = (uint8_t)aead_best() } };
	seal_random(session->header.sender, sizeof session->header.sender);
	sealed_derive(derived, key, &session->header);
	aead_expand(&session->key, derived, session->header.algorithm);
	seal_wipe(derived, sizeof derived);
	return session;
}

void
session_destroy(struct session *session)
{
	if (session)
		aead_wipe(&session->key);
	free(session);
}

void
session_succeed(struct session *session, const struct session *earlier)
{
	session->has_moved |= earlier->has_moved || earlier->challenge.node != session->challenge.node;
}

uint32_t
session_seal(struct session *session, uint64_t counter, uint64_t now_ns, uint8_t *packet, uint32_t frame_len)
{
	session->header.counter = counter;
	if (session->challenged != 0 && now_ns >= session->challenged_ns)
		session->header.time_ms = session->challenge.uptime_ms + (now_ns - session->challenged_ns) / NS_PER_MS;
	return sealed_request_seal(&session->key, &session->header, packet, frame_len);
}

bool
session_open(const struct session *session, uint64_t client, uint8_t *packet, uint32_t len,
    struct native_header *header, uint64_t *counter)
{
	if (!sealed_response_open(&session->key, client, packet, len, counter) ||
	    !native_header_parse(view_of(packet, len), header))
		return false;
	header->cookie = 0;
	return *counter != 0 && (!(header->flags & NATIVE_FLAG_CHALLENGE) || len >= SEALED_CHALLENGE_LEN);
}

bool
session_is_unsupported(const struct session *session, struct view packet)
{
	return sealed_is_unsupported(packet, session->header.sender);
}

uint64_t
session_take_challenge(struct session *session, const uint8_t *frame, uint64_t counter, uint64_t now_ns,
    struct native_header *header)
{
	const struct sealed_challenge challenge = sealed_challenge_parse(frame);

	session->has_moved |= session->challenged != 0 && challenge.node != session->challenge.node;
	if (counter > session->challenged) {
		session->challenge = challenge;
		session->challenged = counter;
		session->challenged_ns = now_ns;
		session->header.time_ms = challenge.uptime_ms;
		header->cookie = challenge.cookie;
	}
	if (header->error != OP_STATUS_STALE_BOOT || session->has_moved)
		return UINT64_MAX;
	return challenge.uptime_ms < now_ns / NS_PER_MS ? now_ns - challenge.uptime_ms * NS_PER_MS : 0;
}
