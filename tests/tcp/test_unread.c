/* Clients that read no replies until they have written all requests, or never read at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/prng.h"
#include "tests/tcp/rig.h"

enum {
	HEAD = 4,               /* a request: the length of its text in four bytes, and the text */
	REPLY = 400,            /* length of a reply, which repeats the number of its request */
	PAYLOAD = 1400, SHIFT = 7,
	READER_ROOM = 20 * 1024, /* size of the client's receive buffer */
	TEXT_MAX = 40000, ROOM_MIN = 3000,
};

static struct rig rig;

/* The client. The bytes that it sends and expects follow from their offset, so it keeps no copy. */
static struct {
	uint32_t seq, ack, edge; /* next to send, next expected, the end of our window */
	uint64_t written, read;  /* bytes of requests written; bytes of replies read */
	uint32_t waiting;        /* bytes in its receive buffer */
	bool reset, finished;
	bool owes_ack;
} client;

/* The application. */
static struct {
	uint8_t room[TEXT_MAX];
	uint32_t room_len;
	uint64_t at;             /* bytes taken */
	uint32_t answered;
	bool finished;
	uint8_t reason;
} app;

/* The client's script: the length of each request, and the bytes of all requests. */
static uint32_t *lengths;
static uint64_t script_len;
static uint8_t *script;

static void
write_script(uint32_t count, uint32_t text_max, uint64_t seed)
{
	struct prng prng = { seed };

	lengths = calloc(count, sizeof *lengths);
	script_len = 0;
	for (uint32_t i = 0; i < count; i++) {
		lengths[i] = 1 + (uint32_t)prng_below(&prng, i % 50 == 49 ? text_max : 60);
		script_len += HEAD + lengths[i];
	}
	script = malloc(script_len);
	assert_non_null(script);
	for (uint64_t i = 0; i < script_len; i++)
		script[i] = (uint8_t)(i * 31 >> 3);
	for (uint64_t at = 0, i = 0; i < count; at += HEAD + lengths[i++])
		store_be32(script + at, lengths[i]);
}

static void
answer(struct turn *turn)
{
	uint8_t reply[REPLY];

	for (uint32_t i = 0; i < REPLY; i += 4)
		store_be32(reply + i, app.answered);
	app.answered++;
	if (!outq_put(turn->blocks, turn->out, reply, sizeof reply))
		turn->abort = true;
}

/* Takes a few requests per turn. A long text is received into app.room; a shorter one waits in the input. */
static void
app_turn(void *context, struct rig *at, struct turn *turn)
{
	(void)context;
	(void)at;
	if (turn->closed) {
		app.reason = turn->reason;
		return;
	}
	assert_true(turn->input.len == 0 ||
	    memcmp(turn->input.data, script + app.at + (app.room_len ? turn->filled : 0), turn->input.len) == 0);
	if (app.room_len) {
		if (turn->filled < app.room_len)
			return;
		assert_memory_equal(app.room, script + app.at, app.room_len);
		app.at += app.room_len;
		app.room_len = 0;
		answer(turn);
	}
	for (uint32_t i = 0; ; i++) {
		/* Empty input has a NULL pointer, and C forbids adding to NULL, even 0. */
		const uint8_t *from = turn->consumed ? turn->input.data + turn->consumed : turn->input.data;
		struct view left = view_of(from, turn->input.len - turn->consumed);
		uint32_t len = left.len < HEAD ? 0 : load_be32(left.data);

		if (left.len < HEAD || (len < ROOM_MIN && left.len < HEAD + len)) {
			turn->wanted = left.len == 0 ? 0 : left.len < HEAD ? HEAD : HEAD + len;
			break;
		}
		if (i == 7) {
			turn->again = true;
			break;
		}
		if (left.len < HEAD + len) {
			turn->consumed += HEAD;
			turn->room = app.room;
			turn->room_len = app.room_len = len;
			app.at += turn->consumed;
			return;
		}
		turn->consumed += HEAD + len;
		answer(turn);
	}
	app.at += turn->consumed;
	app.finished = turn->finished && !turn->again;
	turn->close = app.finished;
}

static void
app_segment(void *context, struct rig *at, const struct seg *seg)
{
	(void)context;
	(void)at;
	if (seg->flags & SEG_RST) {
		client.reset = true;
		return;
	}
	client.owes_ack |= seg->payload_len > 0;
	client.edge = seg->ack + ((uint32_t)seg->window << (seg->flags & SEG_SYN ? 0 : SHIFT));
	if (seg->seq == client.ack || seg->flags & SEG_SYN) {
		/* A probe of a closed window. */
		if (seg->payload_len > (READER_ROOM - client.waiting) >> SHIFT << SHIFT)
			return;
		for (uint32_t i = 0; i < seg->payload_len; i++) {
			uint64_t place = client.read + client.waiting + i;

			assert_int_equal(seg->payload[i], (uint8_t)(place / REPLY >> 8 * (3 - place % 4)));
		}
		client.waiting += seg->payload_len;
		client.ack = seg->seq + seg_len(seg);
		client.finished |= !!(seg->flags & SEG_FIN);
	}
}

static void
client_send(uint8_t flags, const uint8_t *bytes, uint32_t len)
{
	struct seg seg = seg_none();

	memcpy(seg.source, rig_our_ipv4, 16);
	seg.source[15] ^= 1;
	memcpy(seg.destination, rig_our_ipv4, 16);
	seg.source_port = 4000;
	seg.destination_port = 6379;
	seg.seq = client.seq;
	seg.ack = client.ack;
	seg.window = (uint16_t)(flags & SEG_SYN ? READER_ROOM : (READER_ROOM - client.waiting) >> SHIFT);
	seg.flags = flags;
	seg.payload = bytes;
	seg.payload_len = len;
	if (flags & SEG_SYN) {
		seg.mss = 1460;
		seg.wscale = SHIFT;
	}
	client.owes_ack = false;
	rig_in(&rig, &seg);
	client.seq += seg_len(&seg);
}

/* Writes up to offset `end`, as far as the server's window allows. */
static void
client_writes(uint64_t end)
{
	while (client.written < end && !client.reset) {
		uint64_t left = end - client.written;
		uint32_t room = client.edge - client.seq, len = left < PAYLOAD ? (uint32_t)left : PAYLOAD;

		if (room < len) {
			uint32_t edge = client.edge;

			rig_round(&rig);
			if (client.edge == edge)
				return;
			continue;
		}
		client_send(SEG_ACK | SEG_PSH, script + client.written % script_len, len);
		client.written += len;
	}
	rig_round(&rig);
}

static void
client_reads(void)
{
	if (client.waiting)
		client.owes_ack = true; /* its window opens */
	client.read += client.waiting;
	client.waiting = 0;
	if (client.owes_ack)
		client_send(SEG_ACK, NULL, 0);
	rig_wait(&rig, rig.now_ns + NS_PER_MS);
}

/* The client does nothing; its kernel acknowledges. */
static void
client_sleeps(uint32_t seconds)
{
	for (uint32_t i = 0; i < 10 * seconds && !client.reset; i++) {
		if (client.owes_ack)
			client_send(SEG_ACK, NULL, 0);
		rig_wait(&rig, rig.now_ns + NS_PER_SEC / 10);
	}
	rig_round(&rig);
}

static void
begin(uint64_t memory)
{
	struct rig_app callbacks = { app_turn, app_segment, NULL };
	struct tcp_config config;

	memset(&client, 0, sizeof client);
	memset(&app, 0, sizeof app);
	rig_config(&tcp_fast_api, &config);
	config.memory_bytes = memory;
	config.output_max = 100000;
	rig_open(&rig, &tcp_fast_api, &config, &callbacks, 3);
	client_send(SEG_SYN, NULL, 0);
	rig_round(&rig);
	client_send(SEG_ACK, NULL, 0);
	rig_round(&rig);
}

static void
finish(void)
{
	if (!rig_close(&rig))
		fail_msg("%s", rig.failure);
	free(script);
	free(lengths);
}

static void
write_all_then_read(uint32_t count, uint32_t text_max, bool closes, uint64_t seed)
{
	write_script(count, text_max, seed);
	begin(64 << 20);
	client_writes(script_len);
	assert_int_equal(client.written, script_len);
	assert_true(app.answered < count); /* otherwise no input had to be buffered */
	if (closes)
		client_send(SEG_ACK | SEG_FIN, NULL, 0);
	for (uint32_t i = 0; i < 100000 && client.read < (uint64_t)count * REPLY; i++)
		client_reads();
	assert_int_equal(client.read, (uint64_t)count * REPLY);
	assert_int_equal(client.finished, closes);
	assert_int_equal(rig_figures(&rig).blocks_used, 0);
	finish();
}

static void
a_client_may_write_all_requests_before_it_reads(void **state)
{
	(void)state;
	write_all_then_read(20000, 60, false, 1);
	write_all_then_read(20000, 60, true, 2);
}

static void
a_client_may_write_all_long_requests_before_it_reads(void **state)
{
	(void)state;
	write_all_then_read(5000, TEXT_MAX, false, 3);
	write_all_then_read(5000, TEXT_MAX, true, 4);
	write_all_then_read(5000, ROOM_MIN, true, 5);
}

static void
a_client_that_never_reads_is_reset_and_counted(void **state)
{
	enum { MEMORY = 16 << 20 };
	(void)state;
	write_script(1 << 20, 60, 6);
	begin(MEMORY);
	client_writes(script_len);
	assert_in_range(client.written, MEMORY / 4, MEMORY / 2); /* the rest is left for other connections */
	assert_false(client.reset);
	client_sleeps(8);
	assert_false(client.reset);
	client_sleeps(10);
	assert_true(client.reset);
	assert_int_equal(app.reason, TCP_LIMIT);
	assert_int_equal(counter_read(&rig.counters, COUNTER_TCP_STUCK), 1);
	assert_int_equal(counter_read(&rig.counters, COUNTER_LIMIT_REFUSALS), 1);
	assert_int_equal(rig_figures(&rig).blocks_used, 0);
	finish();
}

/* The server's window holds the client back, and opens as the client reads. */
static void
a_slow_reader_gets_backpressure_and_all_replies(void **state)
{
	(void)state;
	write_script(100000, 60, 7);
	begin(4 << 20);
	for (uint32_t i = 0; i < 100000 && client.read < 100000ull * REPLY; i++) {
		client_writes(script_len);
		if (i % 100 == 0)
			client_sleeps(1);
		client_reads();
	}
	assert_int_equal(client.read, 100000ull * REPLY);
	assert_false(client.reset);
	finish();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_client_may_write_all_requests_before_it_reads),
		cmocka_unit_test(a_client_may_write_all_long_requests_before_it_reads),
		cmocka_unit_test(a_client_that_never_reads_is_reset_and_counted),
		cmocka_unit_test(a_slow_reader_gets_backpressure_and_all_replies),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
