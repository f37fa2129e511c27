#include "serve/admit_native.h"

#include "base/check.h"
#include "serve/access.h"
#include "serve/sessions.h"

/* --- answers ---------------------------------------------------------------------------------- */

static uint8_t *
payload_of(const struct reply *reply)
{
	return reply->pkt->data + PKT_UDP_PAYLOAD_OFFSET;
}

static void
sign(const struct frame_key *key, const struct reply *reply)
{
	const uint32_t len = reply->payload_len - SEAL_TAG_LEN;
	struct seal_key tag_key;

	memcpy(&tag_key, key->bytes, sizeof tag_key);
	seal_tag(&tag_key, payload_of(reply), len, payload_of(reply) + len);
}

/* All headers are written first. AES would wait for a header that was just written, and so for the frame before. */
void
admit_protect_all(struct serve *serve, const struct answers *answers, uint32_t count)
{
	for (const struct answers *of = answers; of < answers + count; of++)
		for (uint32_t i = 0; i < of->count && of->key->algorithm != AEAD_NONE; i++)
			sessions_begin_seal(serve->sessions, of->key, payload_of(&of->replies[i]));
	for (const struct answers *of = answers; of < answers + count; of++)
		for (const struct reply *reply = of->replies; reply < of->replies + of->count; reply++) {
			if (of->key->algorithm == AEAD_NONE)
				sign(of->key, reply);
			else
				sessions_seal(serve->sessions, of->key, payload_of(reply), reply->payload_len);
		}
}

void
admit_protect(struct serve *serve, const struct frame_key *key, const struct reply *replies, uint32_t count)
{
	admit_protect_all(serve, &(struct answers){ key, replies, count }, 1);
}

/* Answers a frame of which nothing is executed, never with more bytes than it had. `body` may be NULL. */
static void
refuse_with(struct serve *serve, struct burst *burst, const struct frame *frame, enum op_status error,
    const struct sealed_challenge *body)
{
	struct datagram *datagram = frame->datagram;
	uint8_t *payload = datagram->pkt->data + PKT_UDP_PAYLOAD_OFFSET;
	const struct native_context context = { .cookie = admit_cookie(&serve->admit, &datagram->peer),
		.epoch = serve->epoch };
	struct reply *reply = &burst->replies[burst->reply_count++];

	*reply = (struct reply){ .pkt = datagram->pkt, .peer = &datagram->peer,
		.payload_len = native_compose_refusal(frame, &context, error, payload) };
	CHECK(reply->payload_len <= datagram->payload_len);
	if (body) { /* the request has lost a header that was larger */
		sealed_challenge_compose(body, payload);
		reply->payload_len = SEALED_CHALLENGE_LEN;
	}
	if (frame->authenticated)
		admit_protect(serve, &frame->key, reply, 1);
}

static void
refuse(struct serve *serve, struct burst *burst, const struct frame *frame, enum op_status error)
{
	refuse_with(serve, burst, frame, error, NULL);
}

static void
challenge(struct serve *serve, struct burst *burst, const struct frame *frame, const struct sealed_challenge *body)
{
	const uint16_t boot = native_cookie_boot(frame->cookie);
	const bool is_stale = boot != 0 && boot != serve->config.boot;

	serve_count(serve, COUNTER_CHALLENGES);
	if (is_stale)
		serve_count(serve, COUNTER_ONCE_UNKNOWN);
	refuse_with(serve, burst, frame, is_stale ? OP_STATUS_STALE_BOOT : OP_STATUS_UNPROVEN, body);
}

/* --- requests --------------------------------------------------------------------------------- */

/* Whether one of the node's keys has made the frame's tag. The answer gets the same key. */
static bool
find_key(const struct serve_secrets *secrets, struct frame *frame)
{
	const struct datagram *datagram = frame->datagram;
	const uint16_t len = datagram->payload_len - SEAL_TAG_LEN;
	uint8_t tag[SEAL_TAG_LEN];

	if (datagram->payload_len < NATIVE_HEADER_LEN + SEAL_TAG_LEN)
		return false;
	for (uint32_t i = 0; i < secrets->key_count; i++) {
		seal_tag(&secrets->tag_keys[i], datagram->payload, len, tag);
		if (seal_equal(tag, datagram->payload + len, SEAL_TAG_LEN)) {
			frame->key = (struct frame_key){ .algorithm = AEAD_NONE };
			memcpy(frame->key.bytes, &secrets->tag_keys[i], sizeof secrets->tag_keys[i]);
			return true;
		}
	}
	return false;
}

/* A tag that is there must be right; whether it must be there, the configuration says. */
static bool
tag_holds(const struct serve *serve, struct frame *frame)
{
	return frame->authenticated ? find_key(serve->secrets, frame) : !serve->config.require_auth;
}

/* Such frames may come by the million, so each worker bounds the rate before anything is printed. */
static void
report_stranger(struct serve *serve, const struct burst *burst, const struct frame *frame)
{
	if (!serve->config.report_login || burst->now.mono_ns < serve->report_due_ns)
		return;
	serve->report_due_ns = burst->now.mono_ns + NS_PER_SEC;
	serve->config.report_login(LOGIN_NATIVE, &frame->datagram->peer);
}

/*
 * A packet generator repeats its frames as they are and cannot fill in a cookie. Only a sender without a client id is
 * let in this way: to all others "unproven" promises that nothing was executed, so they may write to another boot.
 */
static bool
is_replayed(const struct serve *serve, const struct frame *frame)
{
	return frame->cookie == 0 && frame->client == 0 && admit_listed(serve->config.test_networks,
	    serve->config.test_network_count, frame->datagram->peer.ip);
}

static void
drop_stranger(struct serve *serve, const struct burst *burst, const struct frame *frame)
{
	report_stranger(serve, burst, frame);
	pkt_drop(frame->datagram->pkt, serve->config.counters, DROP_NATIVE_AUTH);
}

bool
admit_sealed(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct datagram *datagram = frame->datagram;
	struct sessions_frame opened;
	const enum sessions_verdict proof = sessions_open(serve->sessions, serve->secrets->keyring, &burst->now,
	    datagram, &opened);
	enum native_verdict verdict;

	if (proof == SESSIONS_FORGED) {
		drop_stranger(serve, burst, frame);
		return false;
	}
	if (proof == SESSIONS_MALFORMED || proof == SESSIONS_REPLAYED) {
		pkt_drop(datagram->pkt, serve->config.counters,
		    proof == SESSIONS_MALFORMED ? DROP_NATIVE_HEADER : DROP_NATIVE_REPLAYED);
		return false;
	}
	verdict = native_parse(datagram, &burst->now, frame, burst->requests + burst->request_count, FRAME_OPS_MAX);
	frame->authenticated = true; /* even if it is malformed, its answer is not clear text */
	frame->key = opened.key;
	serve_count(serve, COUNTER_SEALED_FRAMES);
	if (proof == SESSIONS_UNPROVEN)
		challenge(serve, burst, frame, &opened.challenge);
	else if (verdict != NATIVE_OK)
		refuse(serve, burst, frame, OP_STATUS_BAD_REQUEST);
	else if (opened.user != 0 && !(serve->config.acl && access_allows_frame(serve, burst, frame, opened.user)))
		refuse(serve, burst, frame, OP_STATUS_DENIED);
	else
		return true;
	return false;
}

bool
admit_native(struct serve *serve, struct burst *burst, struct frame *frame, enum native_verdict verdict, uint64_t fresh)
{
	struct pkt *pkt = frame->datagram->pkt;
	struct counters *counters = serve->config.counters;

	if (verdict == NATIVE_NO_REQUEST) {
		pkt_drop(pkt, counters, DROP_NATIVE_HEADER);
		return false;
	}
	if (verdict == NATIVE_WRONG_VERSION) {
		frame->authenticated = false; /* another version may keep its tag elsewhere */
		refuse(serve, burst, frame, OP_STATUS_UNSUPPORTED_VERSION);
	} else if (!tag_holds(serve, frame)) {
		drop_stranger(serve, burst, frame);
	} else if (serve->config.require_sealed) {
		serve_count(serve, COUNTER_UNSEALED_REFUSED);
		refuse(serve, burst, frame, OP_STATUS_UNSUPPORTED_VERSION);
	} else if (frame->cookie == fresh || is_replayed(serve, frame) ||
	    admit_proves(&serve->admit, &frame->datagram->peer, frame->cookie)) {
		if (verdict == NATIVE_OK &&
		    (!serve->config.acl || frame->authenticated || access_allows_frame(serve, burst, frame, 0)))
			return true;
		refuse(serve, burst, frame, verdict == NATIVE_OK ? OP_STATUS_DENIED : OP_STATUS_BAD_REQUEST);
	} else if (verdict == NATIVE_MALFORMED) {
		pkt_drop(pkt, counters, DROP_NATIVE_HEADER);
	} else {
		challenge(serve, burst, frame, NULL);
	}
	return false;
}
