/*
 * A connection until its handshake is complete: hands its flights to the handshake threads, and bounds the number and
 * the duration of handshakes.
 *
 * A client that has sent less than a record costs no memory here. When the limit is reached, further clients wait in
 * their transport, and a client that stalls meanwhile loses its place. Refusing them instead would let a few silent
 * clients shut all others out, and would turn a burst of reconnects into errors.
 */
#include "tls/state.h"

#include <stdlib.h>

#include "base/now.h"
#include "base/pkt.h"

enum {
	/*
	 * A client stalls if it is silent for this share of the time limit. It must be seconds: redis-benchmark begins
	 * the handshakes of all its connections before it continues the first.
	 */
	STALL_SHARE = 3,
	MEMCACHED_BINARY_REQUEST = 0x80,
};

static void
leave_line(struct tls_conn *conn)
{
	if (conn->line)
		TAILQ_REMOVE(conn->line, conn, in_line);
	conn->line = NULL;
}

static void
join_line(struct tls_conns *line, struct tls_conn *conn)
{
	CHECK(!conn->line);
	TAILQ_INSERT_TAIL(line, conn, in_line);
	conn->line = line;
}

static bool
has_place(const struct tls_filter *filter)
{
	return filter->begun < filter->config.handshakes_max;
}

static void
free_handshake(struct tls_filter *filter, struct tls_handshake *handshake)
{
	tls_session_destroy(handshake->session);
	free(handshake->input);
	free(handshake);
	filter->begun--;
}

/* Without memory the connection is left without a handshake. */
static void
begin_handshake(struct tls_filter *filter, struct tls_conn *conn)
{
	conn->handshake = malloc(sizeof *conn->handshake);
	if (!conn->handshake)
		return;
	*conn->handshake = (struct tls_handshake){ .inbox = &filter->inbox, .conn = conn };
	filter->begun++;
}

static void
end_opening(struct tls_filter *filter, struct tls_conn *conn, enum tls_phase next)
{
	if (conn->phase == TLS_PHASE_AWAY)
		atomic_store(&conn->handshake->abandoned, true);
	else if (conn->handshake)
		free_handshake(filter, conn->handshake);
	conn->handshake = NULL;
	leave_line(conn);
	TAILQ_REMOVE(&filter->opening, conn, in_opening);
	conn->phase = (uint8_t)next;
}

static void
fail(struct tls_filter *filter, struct tls_conn *conn, enum tls_trouble trouble, const char *cause)
{
	counter_add(filter->config.counters,
	    trouble == TLS_TROUBLE_TOO_SLOW ? COUNTER_TLS_HANDSHAKES_TIMED_OUT : COUNTER_TLS_HANDSHAKES_FAILED, 1);
	filter->config.report(trouble, &conn->peer, cause);
	end_opening(filter, conn, TLS_PHASE_ENDED);
}

void
tls_opening_begin(struct tls_filter *filter, struct tls_conn *conn, const struct turn *wire)
{
	*conn = (struct tls_conn){ .id = wire->id, .phase = TLS_PHASE_AWAITED, .opened_ns = filter->now_ns,
		.store = &filter->stores[wire->id.index], .peer = wire->peer };
	TAILQ_INSERT_TAIL(&filter->opening, conn, in_opening);
}

/* Health checks connect and close, which is not worth a line in the log. */
void
tls_opening_lost(struct tls_filter *filter, struct tls_conn *conn)
{
	if (conn->is_answered)
		fail(filter, conn, TLS_TROUBLE_HANDSHAKE,
		    "it has ended during the handshake; the client may have rejected tls.cert");
	else
		end_opening(filter, conn, TLS_PHASE_ENDED);
}

/* --- turns -------------------------------------------------------------------------------------- */

/* The answer is in the protocol that the client speaks, so that its user sees the cause. */
static void
refuse_clear_text(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire)
{
	static const char resp[] = "-ERR this port requires TLS; connect with rediss:// or redis-cli --tls\r\n";
	static const char text[] = "SERVER_ERROR this port requires TLS\r\n", value[] = "this port requires TLS";
	/* A response's header with the status "not supported", and the length of its value. */
	uint8_t header[24] = { 0x81, wire->input.len > 1 ? wire->input.data[1] : 0, [7] = 0x83,
		[11] = sizeof value - 1 };

	if (wire->service == SERVICE_RESP)
		outq_put(wire->blocks, wire->out, resp, sizeof resp - 1);
	else if (wire->input.data[0] != MEMCACHED_BINARY_REQUEST)
		outq_put(wire->blocks, wire->out, text, sizeof text - 1);
	else if (outq_put(wire->blocks, wire->out, header, sizeof header))
		outq_put(wire->blocks, wire->out, value, sizeof value - 1);
	fail(filter, conn, TLS_TROUBLE_CLEAR_TEXT, "the client has sent clear text to a port that requires TLS");
}

/* Sends what a handshake thread has answered. */
static void
take_answer(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire)
{
	struct tls_session *session = conn->handshake->session;
	struct view flight = session ? tls_session_flight(session) : view_of(NULL, 0);
	char cause[TLS_CAUSE_SIZE];

	if (!session || !outq_put(wire->blocks, wire->out, flight.data, flight.len)) {
		fail(filter, conn, TLS_TROUBLE_HANDSHAKE, "there is no memory for the handshake");
		return;
	}
	wire->consumed = conn->handshake->consumed;
	conn->is_answered |= flight.len > 0;
	conn->phase = TLS_PHASE_AWAITED;
	if (tls_session_status(session) == TLS_FAILED) {
		tls_session_cause(session, cause);
		fail(filter, conn, TLS_TROUBLE_HANDSHAKE, cause);
	} else if (tls_session_status(session) == TLS_OPEN) {
		counter_add(filter->config.counters, COUNTER_TLS_HANDSHAKES, 1);
		counter_add(filter->config.counters, COUNTER_TLS_HANDSHAKES_RESUMED, tls_session_is_resumed(session));
		tls_session_attach(session, wire->blocks, wire->out);
		conn->session = session;
		conn->handshake->session = NULL;
		conn->forced = wire->progress = true;
		end_opening(filter, conn, TLS_PHASE_SERVING);
	}
}

/* The transport keeps the records until the answer says how many belonged to the handshake. False: no memory. */
static bool
submit(struct tls_filter *filter, struct tls_conn *conn, struct view input)
{
	struct tls_handshake *handshake = conn->handshake;
	uint32_t len = tls_record_len(input), next;

	while ((next = tls_record_len(view_after(input, len))) != 0 && next <= input.len - len &&
	    len + next <= TLS_RECORD_MAX)
		len += next;
	free(handshake->input);
	handshake->input = malloc(len);
	if (!handshake->input)
		return false;
	memcpy(handshake->input, input.data, len);
	handshake->input_len = len;
	leave_line(conn);
	conn->phase = TLS_PHASE_AWAY;
	tls_handshakers_submit(filter->config.handshakers, handshake);
	return true;
}

static void
take_flight(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire)
{
	const struct view input = view_after(wire->input, wire->consumed);
	const uint32_t len = tls_record_len(input);

	if (len == 0 && !conn->handshake) {
		refuse_clear_text(filter, conn, wire);
	} else if (len == 0) {
		fail(filter, conn, TLS_TROUBLE_HANDSHAKE, "the client has sent bytes that are not a TLS record");
	} else if (len > input.len && wire->finished) {
		tls_opening_lost(filter, conn);
	} else if (len > input.len) {
		wire->wanted = input.len > 0 ? len : 0; /* a stopping node waits for connections that want bytes */
		if (conn->handshake && !conn->line) {
			conn->awaited_ns = filter->now_ns;
			join_line(&filter->awaited, conn);
		}
	} else if (!conn->handshake && (!has_place(filter) || !TAILQ_EMPTY(&filter->queued))) {
		conn->phase = TLS_PHASE_QUEUED;
		join_line(&filter->queued, conn);
	} else {
		if (!conn->handshake)
			begin_handshake(filter, conn);
		if (!conn->handshake || !submit(filter, conn, input))
			fail(filter, conn, TLS_TROUBLE_HANDSHAKE, "there is no memory for the handshake");
	}
}

void
tls_opening_turn(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire)
{
	if (conn->phase == TLS_PHASE_BACK)
		take_answer(filter, conn, wire);
	if (conn->phase == TLS_PHASE_AWAITED)
		take_flight(filter, conn, wire);
	if (conn->phase == TLS_PHASE_QUEUED || conn->phase == TLS_PHASE_AWAY) {
		/* Commands and a FIN may follow the last flight, but a FIN after the first one ends all. */
		if (wire->has_fin && !conn->is_answered)
			end_opening(filter, conn, TLS_PHASE_ENDED);
		else
			wire->pause = wire->listens = true;
	}
	wire->close = conn->phase == TLS_PHASE_ENDED;
}

/* --- orders ------------------------------------------------------------------------------------- */

/* Returns the next connection whose handshake has come back, or NULL. */
static struct tls_conn *
next_returned(struct tls_filter *filter)
{
	while (filter->returned || (filter->returned = tls_inbox_take(&filter->inbox))) {
		struct tls_handshake *handshake = filter->returned;

		filter->returned = handshake->next;
		if (!atomic_load(&handshake->abandoned)) {
			handshake->conn->phase = TLS_PHASE_BACK;
			return handshake->conn;
		}
		free_handshake(filter, handshake);
	}
	return NULL;
}

static bool
can_admit(const struct tls_filter *filter)
{
	return !TAILQ_EMPTY(&filter->queued) && has_place(filter);
}

static uint64_t
timeout_deadline(const struct tls_filter *filter)
{
	const struct tls_conn *oldest = TAILQ_FIRST(&filter->opening);

	return oldest ? oldest->opened_ns + filter->config.timeout_ns : UINT64_MAX;
}

static uint64_t
stall_deadline(const struct tls_filter *filter)
{
	const struct tls_conn *oldest = TAILQ_FIRST(&filter->awaited);

	if (!oldest || TAILQ_EMPTY(&filter->queued))
		return UINT64_MAX;
	return oldest->awaited_ns + filter->config.timeout_ns / STALL_SHARE;
}

uint64_t
tls_filter_deadline(const struct tls_filter *filter)
{
	if (filter->returned || can_admit(filter))
		return 0;
	return now_earlier(timeout_deadline(filter), stall_deadline(filter));
}

enum tls_order
tls_filter_next_order(struct tls_filter *filter, uint64_t now_ns, struct connection *id)
{
	struct tls_conn *conn = next_returned(filter);

	if (!conn && now_ns >= timeout_deadline(filter)) {
		conn = TAILQ_FIRST(&filter->opening);
		fail(filter, conn, TLS_TROUBLE_TOO_SLOW, conn->phase == TLS_PHASE_AWAITED ?
		    "the client has not completed its handshake within tls.handshake_timeout" :
		    "the handshake has waited for tls.handshake_timeout; this node needs more tls.handshake_cpus");
	} else if (!conn && can_admit(filter)) {
		conn = TAILQ_FIRST(&filter->queued);
		leave_line(conn);
		conn->phase = TLS_PHASE_AWAITED;
		begin_handshake(filter, conn);
	} else if (!conn && now_ns >= stall_deadline(filter)) {
		conn = TAILQ_FIRST(&filter->awaited);
		fail(filter, conn, TLS_TROUBLE_TOO_SLOW,
		    "the client has stalled in its handshake while tls.handshakes was reached and others waited");
	}
	if (!conn)
		return TLS_ORDER_NONE;
	*id = conn->id;
	return conn->phase == TLS_PHASE_ENDED ? TLS_ORDER_RESET : TLS_ORDER_RESUME;
}

void
tls_opening_stop(struct tls_filter *filter)
{
	while (next_returned(filter))
		;
	while (!TAILQ_EMPTY(&filter->opening))
		end_opening(filter, TAILQ_FIRST(&filter->opening), TLS_PHASE_ENDED);
	CHECK(filter->begun == 0);
}
