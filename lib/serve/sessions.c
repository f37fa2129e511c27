#include "serve/sessions.h"

#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/bytes.h"
#include "base/eight.h"
#include "seal/digest.h"
#include "seal/replay.h"

enum { WAYS = 8, SCHEDULES = 1024 };

struct session {
	uint8_t id[SEALED_SENDER_LEN];
	uint64_t key_id;
	uint64_t serial; /* no other entry of this worker ever has it */
	uint64_t heard_ns;
	uint64_t cookie; /* for the next two; 0: none yet */
	uint8_t ip[16];
	uint16_t port;
	uint8_t key[AEAD_KEY_LEN];
	uint8_t algorithm;
	struct replay_window window;
};

struct sessions {
	void *memory;
	uint8_t secret[16]; /* of cookies */
	uint64_t seed;      /* of the table, into which only holders of a key put anything */
	struct sealed_nonces nonces;
	uint64_t node;
	uint64_t serial;   /* of the newest entry */
	uint64_t began_ns; /* plus 1; 0: not yet */
	uint16_t boot;
	_Alignas(64) uint64_t hashes[SESSIONS_MAX]; /* of the entries' ids; 0: unused */
	struct session entries[SESSIONS_MAX];
	struct aead_key schedules[SCHEDULES];
};

_Static_assert(sizeof((struct frame_key *)0)->bytes == AEAD_KEY_LEN, "a frame holds a whole key");

struct sessions *
sessions_create(const struct sessions_config *config)
{
	uint8_t *memory = calloc(1, sizeof(struct sessions) + 63);
	struct sessions *sessions;

	if (!memory)
		return NULL;
	sessions = (struct sessions *)(memory + (-(uintptr_t)memory & 63));
	sessions->memory = memory;
	memcpy(sessions->secret, config->seeds, sizeof sessions->secret);
	sessions->nonces = (struct sealed_nonces){ (uint32_t)config->seeds[2], config->seeds[3] };
	sessions->seed = config->seeds[4];
	sessions->node = config->node;
	sessions->boot = config->boot;
	return sessions;
}

void
sessions_destroy(struct sessions *sessions)
{
	if (sessions)
		free(sessions->memory);
}

void
sessions_tick(struct sessions *sessions, const struct now *now)
{
	if (sessions->began_ns == 0)
		sessions->began_ns = now->mono_ns + 1;
}

static inline bool
is_same_key(const uint8_t *a, const uint8_t *b)
{
	uint64_t differs = 0;

	for (uint32_t at = 0; at < AEAD_KEY_LEN; at += 8)
		differs |= load_le64(a + at) ^ load_le64(b + at);
	return differs == 0;
}

static const struct aead_key *
schedule_of(struct sessions *sessions, const struct frame_key *key)
{
	struct aead_key *schedule = &sessions->schedules[key->place % SCHEDULES];

	if (schedule->algorithm != key->algorithm || !is_same_key(schedule->bytes, key->bytes))
		aead_expand(schedule, key->bytes, key->algorithm);
	return schedule;
}

static uint32_t
set_of(uint64_t hash)
{
	return (uint32_t)(hash >> 32) % (SESSIONS_MAX / WAYS) * WAYS;
}

static struct session *
find(struct sessions *sessions, uint64_t hash, const struct sealed_header *header)
{
	for (uint32_t ways = eight_equal(&sessions->hashes[set_of(hash)], 0, hash); ways; ways &= ways - 1) {
		struct session *session = &sessions->entries[set_of(hash) + (uint32_t)__builtin_ctz(ways)];

		if (memcmp(session->id, header->sender, sizeof session->id) == 0 && session->key_id == header->key_id &&
		    session->algorithm == header->algorithm)
			return session;
	}
	return NULL;
}

static struct session *
enter(struct sessions *sessions, uint64_t hash, const struct sealed_header *header, const struct frame_key *key)
{
	uint32_t oldest = set_of(hash);
	struct session *session;

	for (uint32_t i = oldest + 1; i < set_of(hash) + WAYS && sessions->hashes[oldest] != 0; i++)
		if (sessions->hashes[i] == 0 || sessions->entries[i].heard_ns < sessions->entries[oldest].heard_ns)
			oldest = i;
	sessions->hashes[oldest] = hash;
	session = &sessions->entries[oldest];
	*session = (struct session){ .key_id = header->key_id, .serial = ++sessions->serial,
		.algorithm = header->algorithm };
	memcpy(session->id, header->sender, sizeof session->id);
	memcpy(session->key, key->bytes, sizeof session->key);
	return session;
}

static uint64_t
cookie_of(const struct sessions *sessions, struct session *session, const struct endpoint *peer)
{
	uint8_t text[26];

	if (session->cookie != 0 && session->port == peer->port && memcmp(session->ip, peer->ip, 16) == 0)
		return session->cookie;
	memcpy(session->ip, peer->ip, 16);
	session->port = peer->port;
	store_le64(text, session->serial);
	memcpy(text + 8, peer->ip, 16);
	store_le16(text + 24, peer->port);
	session->cookie = (uint64_t)sessions->boot << 48 | digest_siphash13(sessions->secret, text, sizeof text) >> 16;
	return session->cookie;
}

static bool
is_timely(uint64_t time_ms, uint64_t uptime_ms)
{
	return time_ms <= uptime_ms + SEALED_EARLY_MS && time_ms + SEALED_LATE_MS >= uptime_ms;
}

/* Rules 2 and 3. A copy from another address must not use up the counter of the original. */
static enum sessions_verdict
judge(struct sessions *sessions, const struct now *now, struct session *session, const struct sealed_header *header,
    const struct datagram *datagram, struct sealed_challenge *challenge)
{
	sessions_tick(sessions, now);
	*challenge = (struct sealed_challenge){ cookie_of(sessions, session, &datagram->peer),
		(now->mono_ns + 1 - sessions->began_ns) / NS_PER_MS, sessions->node };
	session->heard_ns = now->mono_ns;
	if (load_le64(datagram->payload + 24) != challenge->cookie || !is_timely(header->time_ms, challenge->uptime_ms))
		return SESSIONS_UNPROVEN;
	replay_take(&session->window, header->counter);
	return SESSIONS_PROVEN;
}

enum sessions_verdict
sessions_open(struct sessions *sessions, const struct keyring *keyring, const struct now *now,
    struct datagram *datagram, struct sessions_frame *frame)
{
	const struct keyring_key *owner;
	struct sealed_header header;
	struct session *session;
	uint64_t hash;

	if (!sealed_request_parse(view_of(datagram->payload, datagram->payload_len), &header) ||
	    !aead_supported(header.algorithm))
		return SESSIONS_MALFORMED;
	/* Also for a known sender, so that a reload revokes a key at once. */
	owner = keyring_find(keyring, header.key_id);
	if (!owner)
		return SESSIONS_FORGED;
	hash = XXH3_64bits_withSeed(header.sender, sizeof header.sender, sessions->seed) | 1ull << 63;
	session = find(sessions, hash, &header);
	frame->key = (struct frame_key){ .counter = header.counter, .place = (uint16_t)hash,
		.algorithm = header.algorithm };
	if (session)
		memcpy(frame->key.bytes, session->key, sizeof session->key);
	else
		sealed_derive(frame->key.bytes, owner->bytes, &header);
	if (!sealed_request_open(schedule_of(sessions, &frame->key), datagram->payload, datagram->payload_len))
		return SESSIONS_FORGED;
	if (!session)
		session = enter(sessions, hash, &header, &frame->key);
	if (replay_refuses(&session->window, header.counter))
		return SESSIONS_REPLAYED;
	datagram->payload += SEALED_HEADER_LEN;
	datagram->payload_len -= SEALED_HEADER_LEN;
	frame->user = owner->user;
	return judge(sessions, now, session, &header, datagram, &frame->challenge);
}

void
sessions_begin_seal(struct sessions *sessions, const struct frame_key *key, uint8_t *frame)
{
	sealed_response_begin(&sessions->nonces, key->counter, frame);
}

void
sessions_seal(struct sessions *sessions, const struct frame_key *key, uint8_t *frame, uint32_t len)
{
	sealed_response_seal(schedule_of(sessions, key), frame, len);
}
