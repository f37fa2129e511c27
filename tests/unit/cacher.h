/*
 * cacher.h - clients that cache values until they get an invalidation, on connections of stream_rig.h.
 *
 * The clients send random commands and process replies and invalidations. Once all of those have arrived, every cached
 *   value must equal the value in the store.
 */
#ifndef TESTS_CACHER_H
#define TESTS_CACHER_H

#include "base/prng.h"
#include "tests/unit/stream_rig.h"

enum { CLIENTS = 12, KEYS = 10, ASKED = 256 };

enum mode { MODE_PLAIN, MODE_OPTIN, MODE_BCAST, MODE_COUNT };

struct cacher {
	struct rig_stream *stream;
	enum mode mode;
	uint32_t worker;
	char values[KEYS][24];   /* "": not cached; "_": there is no such key */
	struct {
		uint8_t count;       /* values in its reply; 0: the reply is ignored */
		uint8_t keys[8];
	} asked[ASKED];
	uint32_t first, last;    /* commands that are not answered yet */
};

/* Polls the workers of the current node until they have no invalidations left to send. */
static inline void
finish_tracking(void)
{
	bool behind = true;

	for (uint32_t round = 0; behind; round++) {
		assert_true(round < 100000);
		behind = false;
		for (uint32_t i = 0; i < rig.worker_count; i++)
			behind |= rig_poll(i) || rig.workers[i]->s.serve->tracks.behind;
	}
}

static inline uint32_t
count_in(const char *text, const char *part)
{
	uint32_t count = 0;

	for (size_t len = strlen(part); *text; text++)
		count += *text == *part && strncmp(text, part, len) == 0;
	return count;
}

static inline const char *
hello_of(enum mode mode)
{
	return mode == MODE_PLAIN ? "HELLO 3\r\nCLIENT TRACKING ON\r\n" :
	    mode == MODE_OPTIN ? "HELLO 3\r\nCLIENT TRACKING ON OPTIN\r\n" :
	    "HELLO 3\r\nCLIENT TRACKING ON BCAST PREFIX k\r\n";
}

static inline uint32_t
number_at(const char **at)
{
	uint32_t number = (uint32_t)strtoul(*at + 1, NULL, 10);

	*at = strchr(*at, '\n') + 1;
	return number;
}

/* Parses a bulk string, or skips any one-line reply. */
static inline void
take_value(const char **at, char value[24])
{
	assert_int_not_equal(**at, '>'); /* an invalidation never appears inside a reply */
	if (**at == '$') {
		uint32_t len = number_at(at);

		snprintf(value, 24, "%.*s", (int)len, *at);
		*at += len + 2;
	} else {
		snprintf(value, 24, "_");
		*at = strchr(*at, '\n') + 1;
	}
}

static inline void
take_invalidation(struct cacher *c, const char **at)
{
	char key[24];

	number_at(at);
	take_value(at, key);
	assert_string_equal(key, "invalidate");
	if (**at == '_') {
		memset(c->values, 0, sizeof c->values);
		*at += 3;
		return;
	}
	for (uint32_t count = number_at(at); count > 0; count--) {
		take_value(at, key);
		c->values[key[1] - '0'][0] = 0;
	}
}

static inline void
take_reply(struct cacher *c, const char **at)
{
	uint32_t place = c->first++ % ASKED, count = c->asked[place].count;
	char value[24];

	assert_true(c->first <= c->last);
	if (**at == '*')
		assert_int_equal(number_at(at), count);
	for (uint32_t i = 0; i < (count ? count : 1); i++) {
		take_value(at, value);
		if (count)
			memcpy(c->values[c->asked[place].keys[i]], value, sizeof value);
	}
}

/* The node may reset the connection of a BCAST client, which then starts again with an empty cache. */
static inline void
reconnect(struct cacher *c)
{
	struct rig_stream *stream = c->stream;

	assert_int_equal(c->mode, MODE_BCAST);
	*c = (struct cacher){ .mode = c->mode, .worker = c->worker, .last = 1,
		.stream = rig_connect(c->worker, (uint32_t)(stream - rig_streams)) };
	stream->service = SERVICE_RESP;
	rig_write(stream, hello_of(c->mode));
}

static inline void
take_all(struct cacher *c)
{
	const char *text = rig_read(c->stream);

	while (*text) {
		if (*text == '%') /* the reply to HELLO ends with an empty list of modules */
			text = strstr(text, "*0\r\n") + 4;
		else if (*text == '>')
			take_invalidation(c, &text);
		else
			take_reply(c, &text);
	}
	if (!c->stream->open)
		reconnect(c);
}

/* Writes a command, and records which keys its reply has values for. */
static inline void
ask(struct cacher *c, struct prng *prng, const char *command, uint32_t count, bool in_transaction)
{
	uint32_t place = c->last++ % ASKED;
	char text[16];

	c->asked[place].count = (uint8_t)count;
	if (!in_transaction)
		rig_write(c->stream, command);
	for (uint32_t i = 0; i < count; i++) {
		c->asked[place].keys[i] = /* a transaction has one slot */
		    in_transaction && i > 0 ? c->asked[place].keys[0] : (uint8_t)prng_below(prng, KEYS);
		snprintf(text, sizeof text, in_transaction ? "GET k%u\r\n" : " k%u", c->asked[place].keys[i]);
		rig_write(c->stream, text);
	}
	rig_write(c->stream, in_transaction ? command : "\r\n");
}

/* Reads in a transaction, as rueidis does: only these are cached. */
static inline void
read_in_transaction(struct cacher *c, struct prng *prng)
{
	uint32_t count = 1 + prng_below(prng, 4);

	rig_write(c->stream, "CLIENT CACHING YES\r\nMULTI\r\n");
	for (uint32_t i = 0; i < 2 + count; i++)
		c->asked[c->last++ % ASKED].count = 0;
	ask(c, prng, "EXEC\r\n", count, true);
}

static inline void
step(struct cacher *c, struct prng *prng)
{
	static uint32_t value;
	uint32_t key = prng_below(prng, KEYS);
	char text[64];

	if (!c->stream->open || c->last - c->first > ASKED / 2)
		return;
	if (prng_below(prng, 3) > 0) {
		if (c->mode == MODE_OPTIN)
			read_in_transaction(c, prng);
		else if (prng_below(prng, 2))
			ask(c, prng, "GET", 1, false);
		else
			ask(c, prng, "MGET", 1 + prng_below(prng, 5), false);
		return;
	}
	switch (prng_below(prng, 40)) {
	case 0:
		snprintf(text, sizeof text, "FLUSHALL\r\n");
		break;
	case 1: case 2: case 3: case 4:
		snprintf(text, sizeof text, "DEL k%u\r\n", key);
		break;
	case 5: case 6: case 7:
		snprintf(text, sizeof text, "SET k%u %u PX 50\r\n", key, ++value);
		break;
	default:
		snprintf(text, sizeof text, "SET k%u %u\r\n", key, ++value);
	}
	c->asked[c->last++ % ASKED].count = 0;
	rig_write(c->stream, text);
}

/*
 * Waits for all replies and invalidations, including those for expired keys, which take up to two seconds. Then every
 * cached value must match the store.
 */
static inline void
check_caches(struct cacher *cachers, struct rig_stream *verifier, void (*pass)(uint32_t ms), uint32_t *cached)
{
	for (uint32_t i = 0; i < 40; i++)
		pass(80);
	for (uint32_t i = 0; i < CLIENTS; i++) {
		bool reset = !cachers[i].stream->open;

		take_all(&cachers[i]);
		assert_int_equal(cachers[i].first + reset, cachers[i].last);
	}
	for (uint32_t key = 0; key < KEYS; key++) {
		const char *reply;
		char text[24], value[24];

		snprintf(text, sizeof text, "GET k%u\r\n", key);
		rig_write(verifier, text);
		pass(0);
		reply = rig_read(verifier);
		take_value(&reply, value);
		for (uint32_t i = 0; i < CLIENTS; i++) {
			if (!cachers[i].values[key][0])
				continue;
			assert_string_equal(cachers[i].values[key], value);
			++*cached;
		}
	}
}

#endif
