/*
 * puppet.h - a node that a test of the client library plays itself, one datagram at a time.
 *
 * Threads: one. Memory: the caller's.
 */
#ifndef TESTS_PUPPET_H
#define TESTS_PUPPET_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <arpa/inet.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "proto/native/native.h"
#include "tests/unit/loopback.h"

/* A node played by the test: a socket, and the request last received. */
struct puppet {
	int fd;
	uint16_t port;
	struct sockaddr_in peer;
	struct native_header header;
	uint8_t op; /* of the first operation */
	uint64_t boot;
	uint64_t started_ms; /* by now_ms(); 0: it tells no uptime, like earlier releases */
};

static inline struct puppet
puppet_open(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct timeval timeout = { 2, 0 };
	socklen_t len = sizeof address;
	struct puppet puppet = { .fd = socket(AF_INET, SOCK_DGRAM, 0), .boot = 1 };

	assert_int_equal(bind(puppet.fd, (struct sockaddr *)&address, sizeof address), 0);
	assert_int_equal(getsockname(puppet.fd, (struct sockaddr *)&address, &len), 0);
	setsockopt(puppet.fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
	puppet.port = ntohs(address.sin_port);
	return puppet;
}

/* The next request; false when none comes in time. */
static inline bool
puppet_hear(struct puppet *puppet, int flags)
{
	uint8_t bytes[2048];
	socklen_t peer_len = sizeof puppet->peer;
	ssize_t len = recvfrom(puppet->fd, bytes, sizeof bytes, flags, (struct sockaddr *)&puppet->peer, &peer_len);

	if (len < NATIVE_HEADER_LEN + 1)
		return false;
	puppet->op = bytes[NATIVE_HEADER_LEN];
	puppet->header = (struct native_header){ .op_count = bytes[4], .client = load_le64(bytes + 8),
		.sequence = load_le64(bytes + 16), .cookie = load_le64(bytes + 24), .window = load_le32(bytes + 36) };
	return true;
}

static inline void
puppet_say(struct puppet *puppet, const uint8_t *bytes, size_t len)
{
	assert_int_equal(sendto(puppet->fd, bytes, len, 0, (struct sockaddr *)&puppet->peer, sizeof puppet->peer), len);
}

static inline void
compose_header(const struct puppet *puppet, enum op_status error, uint8_t count, uint8_t *bytes)
{
	bool challenge = error == OP_STATUS_UNPROVEN || error == OP_STATUS_STALE_BOOT;
	const struct native_header header = { .version = NATIVE_VERSION, .op_count = count, .error = error,
		.flags = NATIVE_FLAG_RESPONSE | (challenge ? NATIVE_FLAG_CHALLENGE : 0),
		.client = puppet->header.client, .sequence = puppet->header.sequence,
		.cookie = puppet->boot << 48 | 0xabcdef, .epoch = 0 };

	native_header_compose(&header, bytes);
}

static inline void
puppet_refuse(struct puppet *puppet, enum op_status error)
{
	uint8_t bytes[NATIVE_HEADER_LEN];

	compose_header(puppet, error, 0, bytes);
	puppet_say(puppet, bytes, sizeof bytes);
}

/* One result, for operation `index` of the frame heard. */
static inline void
puppet_answer(struct puppet *puppet, uint8_t op, uint8_t index, enum op_status status)
{
	uint8_t bytes[NATIVE_HEADER_LEN + NATIVE_RESPONSE_OP_LEN] = { 0 };

	compose_header(puppet, OP_STATUS_OK, 1, bytes);
	bytes[NATIVE_HEADER_LEN] = op;
	bytes[NATIVE_HEADER_LEN + 1] = (uint8_t)status;
	bytes[NATIVE_HEADER_LEN + 2] = index;
	bytes[NATIVE_HEADER_LEN + 8] = status == OP_STATUS_BUSY ? BUSY_LINK_FULL : 0;
	if (op == OP_PING && puppet->started_ms != 0)
		store_le64(bytes + NATIVE_HEADER_LEN + 8, now_ms() - puppet->started_ms);
	puppet_say(puppet, bytes, sizeof bytes);
}

/* The answer to a GET alone in its frame: value_len bytes of a value that is said to have total_len. */
static inline void
puppet_answer_part(struct puppet *puppet, uint32_t total_len, uint32_t value_len)
{
	uint8_t bytes[2048] = { 0 }, *op = bytes + NATIVE_HEADER_LEN;

	compose_header(puppet, OP_STATUS_OK, 1, bytes);
	op[0] = OP_GET;
	op[3] = 8; /* extras: flags, total_len */
	store_le32(op + 4, value_len);
	store_le64(op + 8, 7); /* version */
	store_le32(op + NATIVE_RESPONSE_OP_LEN + 4, total_len);
	puppet_say(puppet, bytes, NATIVE_HEADER_LEN + NATIVE_RESPONSE_OP_LEN + 8 + value_len);
}

static inline void
hasty(struct slipring_options *options)
{
	options->try_timeout_us = 20000;
	options->deadline_us = 400000;
}

/* For tests that count frames: no machine is so busy that one goes twice for that. */
static inline void
steady(struct slipring_options *options)
{
	options->try_timeout_us = 200000;
	options->deadline_us = 600000;
}

static inline void
note(void *context, const struct slipring_result *result)
{
	*(int *)context = (int)result->status;
}

enum { NOTHING = -1 };

/* Fetches what comes until it is a PING of a lane that has no cookie, and gives it one. */
static inline void
lead_past_probe(struct puppet *puppet)
{
	assert_true(puppet_hear(puppet, 0));
	assert_int_equal(puppet->op, OP_PING);
	assert_true(puppet->header.cookie == 0);
	puppet_refuse(puppet, OP_STATUS_UNPROVEN);
}

/*
 * Submits one operation and leads it past the probes and TOPOLOGY, which goes by a lane of its
 * own and before which nothing else is sent, until it stands alone in a frame.
 */
static inline struct slipring *
open_with(struct puppet *puppet, enum slipring_op op, int *outcome)
{
	struct slipring *cache = loopback_handle(puppet->port, steady);
	struct slipring_request request = { .op = op, .key = "k", .key_len = 1, .delta = 1, .done = note,
		.context = outcome };

	*outcome = NOTHING;
	assert_int_equal(slipring_submit(cache, &request), SLIPRING_OK);
	slipring_poll(cache, 0);
	lead_past_probe(puppet);
	lead_past_probe(puppet);
	slipring_poll(cache, 1000); /* takes the cookies */
	slipring_poll(cache, 0);    /* sends what waited for them */
	assert_true(puppet_hear(puppet, 0));
	assert_int_equal(puppet->op, OP_TOPOLOGY);
	assert_int_equal(puppet->header.op_count, 1);
	assert_false(puppet_hear(puppet, MSG_DONTWAIT));
	puppet_answer(puppet, OP_TOPOLOGY, 0, OP_STATUS_UNKNOWN_OP);
	slipring_poll(cache, 1000);
	slipring_poll(cache, 0);
	assert_true(puppet_hear(puppet, 0));
	assert_int_equal(puppet->op, op);
	return cache;
}

/* Polls until a request is heard. */
static inline bool
hear_repeat(struct puppet *puppet, struct slipring *cache)
{
	for (int i = 0; i < 1000; i++) {
		slipring_poll(cache, 1000);
		if (puppet_hear(puppet, MSG_DONTWAIT))
			return true;
	}
	return false;
}

/* Whether an operation comes with a cookie of the puppet's present boot. Probes are answered with its uptime. */
static inline bool
hear_boot(struct puppet *puppet, struct slipring *cache)
{
	for (int i = 0; i < 100; i++) {
		while (puppet_hear(puppet, MSG_DONTWAIT)) {
			if (puppet->header.cookie >> 48 != puppet->boot)
				continue;
			if (puppet->header.sequence != 0)
				return true;
			puppet_answer(puppet, OP_PING, 0, OP_STATUS_OK);
		}
		if (slipring_poll(cache, 1000) == 0)
			break;
	}
	return puppet_hear(puppet, MSG_DONTWAIT);
}

#endif
