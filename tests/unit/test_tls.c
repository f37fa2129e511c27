/*
 * The TLS filter as a transport, with random sizes of records, segments and windows, and with damaged streams.
 *
 * The application echoes messages. A message is its length in 4 bytes, and as many bytes. At random it waits for one
 * with `wanted` or gives it a room, pauses, and answers from pinned memory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/prng.h"
#include "tests/support/seed.h"
#include "tests/support/tls_rig.h"

enum { STREAM_MAX = 1 << 20, MESSAGE_MAX = 200000, STUCK_S = 120 };

static const char *const versions[] = { "NORMAL:-VERS-ALL:+VERS-TLS1.3", "NORMAL:-VERS-ALL:+VERS-TLS1.2" };

static struct prng prng;
static struct tls_rig rig;
static uint8_t stream[STREAM_MAX], room[MESSAGE_MAX];
static uint32_t stream_len;

static struct {
	uint32_t opened, closed;
	uint32_t done;     /* bytes of the stream that it has answered */
	uint32_t room_len; /* 0: it has given none */
	bool paused, resumed, has_closed;
	uint32_t wanted;
	uint16_t pins;
} app;

static struct {
	bool is_open, has_ended, has_failed, was_notified;
	uint32_t written, echoed;
	uint32_t damage_at; /* position among its bytes on the wire; UINT32_MAX: none */
} client;

static uint32_t
some(uint32_t most)
{
	static const uint32_t scales[] = { 1, 8, 300, 20000, MESSAGE_MAX };
	uint32_t len = 1 + (uint32_t)prng_below(&prng, scales[prng_below(&prng, 5)]);

	return len < most ? len : most;
}

static void
answer(struct turn *turn, const uint8_t *body, uint32_t len)
{
	const struct view message = view_of(stream + app.done, 4 + len);

	assert_int_equal(len, load_le32(message.data));
	assert_memory_equal(body, message.data + 4, len);
	if (len >= OUTQ_PIN_MIN && outq_pin(&app.pins))
		assert_true(outq_put_pinned(turn->blocks, turn->out, message, &app.pins));
	else
		assert_true(outq_put(turn->blocks, turn->out, message.data, message.len));
	app.done += message.len;
}

static void
take_messages(struct turn *turn)
{
	for (;;) {
		const struct view input = view_after(turn->input, turn->consumed);
		const uint32_t len = input.len >= 4 ? load_le32(input.data) : 0;

		if (input.len >= 4 && prng_below(&prng, 3) == 0) {
			turn->consumed += 4;
			turn->room = room;
			turn->room_len = app.room_len = len;
			turn->close = turn->finished && input.len - 4 < len;
			return;
		}
		if (input.len < 4 + len) {
			turn->wanted = input.len > 0 ? 4 + len : 0;
			turn->close = turn->finished;
			return;
		}
		answer(turn, input.data + 4, len);
		turn->consumed += 4 + len;
		turn->pause = prng_below(&prng, 8) == 0;
		turn->listens = turn->pause && prng_below(&prng, 2);
		turn->again = !turn->pause && prng_below(&prng, 8) == 0;
		if (turn->pause || turn->again)
			return;
	}
}

static void
application(struct turn *turn)
{
	app.opened += turn->opened;
	assert_true(app.opened == 1 && app.closed == 0);
	app.closed += turn->closed;
	if (turn->closed)
		return;
	assert_false(app.has_closed);
	assert_int_equal(turn->out->len, 0);
	if (app.paused) {
		assert_true(turn->has_fin);
		turn->pause = true;
		return;
	}
	assert_true(app.resumed || turn->finished || (turn->input.len >= app.wanted && turn->filled == app.room_len));
	if (turn->filled < app.room_len) {
		turn->close = turn->finished;
	} else {
		if (app.room_len > 0)
			answer(turn, room, app.room_len);
		app.room_len = 0;
		take_messages(turn);
	}
	app.paused = turn->pause;
	app.resumed = false;
	app.wanted = turn->wanted;
	app.has_closed = turn->close;
}

static void
client_step(bool notifies)
{
	static uint8_t received[TLS_PLAINTEXT_MAX];
	ssize_t got;

	rig.window = some(UINT32_MAX);
	if (!client.is_open) {
		got = gnutls_handshake(rig.client);
		client.is_open = got == 0;
		client.has_failed = got < 0 && got != GNUTLS_E_AGAIN;
		return;
	}
	if (client.written < stream_len) {
		got = gnutls_record_send(rig.client, stream + client.written, some(stream_len - client.written));
		assert_true(got > 0);
		client.written += (uint32_t)got;
	} else if (!client.has_ended) {
		client.has_ended = !notifies || gnutls_bye(rig.client, GNUTLS_SHUT_WR) == 0;
	}
	while ((got = gnutls_record_recv(rig.client, received, sizeof received)) > 0) {
		assert_true(client.echoed + got <= app.done);
		assert_memory_equal(received, stream + client.echoed, got);
		client.echoed += (uint32_t)got;
	}
	client.was_notified = got == 0;
	client.has_failed = got < 0 && got != GNUTLS_E_AGAIN;
}

/* A damaged length can make the node wait for bytes that never come, so the FIN follows the damage. */
static void
network_step(bool notifies)
{
	const uint32_t len = some(rig.sent - rig.arrived);
	const bool is_damaged = client.damage_at < rig.arrived;

	if (rig.fin || rig.arrived - rig.read > 100000)
		return;
	if (client.damage_at - rig.arrived < len)
		rig.wire[client.damage_at] ^= (uint8_t)(1 + prng_below(&prng, 255));
	rig.arrived += len;
	rig.fin = rig.arrived == rig.sent && (is_damaged || (client.has_ended && !notifies));
	rig.fresh |= len > 0 || rig.fin;
}

/* The connection is reset after `rounds_max` rounds, if it lasts that long. */
static void
converse(uint32_t len_max, uint32_t damage_at, uint64_t rounds_max)
{
	const bool notifies = prng_below(&prng, 2);
	const time_t begun = time(NULL);

	for (stream_len = 0; stream_len + 4 < len_max; stream_len += 4 + load_le32(stream + stream_len))
		store_le32(stream + stream_len, some(len_max - stream_len - 4));
	memset(&app, 0, sizeof app);
	memset(&client, 0, sizeof client);
	client.damage_at = damage_at;
	rig_connect(&rig, versions[prng_below(&prng, 2)]);
	for (uint64_t round = 0; round < rounds_max && !client.has_failed && !client.was_notified &&
	    !(rig.ended && rig.out.len == 0); round++) {
		assert_true(time(NULL) - begun < STUCK_S);
		client_step(notifies);
		network_step(notifies);
		if (prng_below(&prng, app.paused ? 4 : 200) == 0) {
			tls_filter_resume(rig.filter, rig.id);
			rig_resume(&rig);
			app.paused = false;
			app.resumed = true;
		}
		rig_round(&rig, false, application);
		assert_true(rig.out.len <= RIG_BACKLOG + 5 * TLS_RECORD_MAX);
		if (rig.last.pause && app.opened == 0)
			sched_yield();
	}
	rig_round(&rig, true, application);
	outq_clear(&rig.blocks, &rig.out);
	assert_true(app.closed == app.opened && app.pins == 0 && rig.blocks.used == 0);
}

static int
set_up(void **state)
{
	(void)state;
	prng.state = test_seed(1);
	for (uint32_t i = 0; i < STREAM_MAX; i++)
		stream[i] = (uint8_t)prng_next(&prng);
	rig_create(&rig);
	return 0;
}

static int
tear_down(void **state)
{
	(void)state;
	rig_destroy(&rig);
	return 0;
}

static void
every_message_comes_back_before_the_end(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 60; i++) {
		converse(i % 4 == 0 ? STREAM_MAX : some(STREAM_MAX), UINT32_MAX, UINT64_MAX);
		assert_true(client.was_notified);
		assert_int_equal(client.echoed, stream_len);
	}
	assert_int_equal(counter_read(&rig_counters, COUNTER_TLS_HANDSHAKES), 60);
}

/* answer() checks that the application sees nothing but the client's own bytes. */
static void
a_changed_byte_ends_the_connection(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 200; i++) {
		converse(30000, (uint32_t)prng_below(&prng, i % 2 ? 600 : 20000), UINT64_MAX);
		assert_true(app.done < stream_len || client.damage_at < 600);
	}
	assert_true(counter_read(&rig_counters, COUNTER_TLS_BROKEN) > 0);
	assert_true(counter_read(&rig_counters, COUNTER_TLS_HANDSHAKES_FAILED) > 0);
}

/* There is one place for handshakes, so a place that is lost would stop the last conversation. */
static void
a_reset_at_any_time_frees_everything(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 200; i++)
		converse(STREAM_MAX, UINT32_MAX, some(3000));
	converse(100, UINT32_MAX, UINT64_MAX);
	assert_int_equal(client.echoed, stream_len);
}

static void
records_without_plaintext_are_limited(void **state)
{
	(void)state;
	memset(&app, 0, sizeof app);
	rig_connect(&rig, versions[0]);
	for (uint32_t records = 0; !rig.ended;) {
		rig.window = UINT32_MAX;
		if (app.opened == 0 && rig.arrived == rig.sent && !rig.last.pause)
			gnutls_handshake(rig.client);
		else if (app.opened > 0)
			assert_true(gnutls_record_send2(rig.client, "", 0, 10000, 0) == 0 && ++records <= 7);
		rig.fresh = rig.arrived < rig.sent;
		rig.arrived = rig.sent;
		rig_round(&rig, false, application);
	}
	assert_true(app.closed == 1 && counter_read(&rig_counters, COUNTER_TLS_BROKEN) == 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(every_message_comes_back_before_the_end, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_changed_byte_ends_the_connection, set_up, tear_down),
		cmocka_unit_test_setup_teardown(records_without_plaintext_are_limited, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_reset_at_any_time_frees_everything, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
