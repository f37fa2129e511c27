/*
 * A connection whose handshake is complete: gives the application turns of plaintext, and seals its replies.
 *
 * To the application this is a transport, so it follows the rules of base/turn.h for pauses, wanted bytes and rooms.
 */
#include "tls/state.h"

#include "base/relief.h"

enum {
	/* Of one turn, so that other connections do not wait long. */
	RECORDS_MAX = 64,
	SEAL_MAX = 64 << 10,
};

static uint32_t
least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static bool
has_output(const struct tls_conn *conn)
{
	return conn->store->out.len > 0;
}

static bool
has_records(const struct tls_conn *conn, const struct turn *wire)
{
	return tls_session_can_read(conn->session, view_after(wire->input, wire->consumed));
}

static bool
has_fin(const struct tls_conn *conn, const struct turn *wire)
{
	return wire->has_fin || tls_session_status(conn->session) == TLS_NOTIFIED;
}

/* A FIN without close_notify counts too: many clients send none, and a command that is cut short is not executed. */
static bool
is_finished(const struct tls_conn *conn, const struct turn *wire)
{
	return tls_session_status(conn->session) == TLS_NOTIFIED || (wire->finished && !has_records(conn, wire));
}

static bool
takes_input(const struct tls_conn *conn)
{
	const struct intake *in = &conn->store->in;

	/* A blocked client may leave with close_notify alone, which is seen only by reading on. */
	if (conn->paused)
		return conn->listens && !intake_is_filling(in) && in->input.len < TLS_READ_MAX;
	/* An application that asked for another turn first processes the input that it has. */
	return intake_is_filling(in) || in->input.len < (conn->forced ? TLS_READ_MAX / 2 : BLOCK_MAX);
}

static bool
is_due(const struct tls_conn *conn, const struct turn *wire)
{
	if (conn->paused)
		return conn->listens && conn->fresh && has_fin(conn, wire);
	return conn->forced || (conn->fresh && (is_finished(conn, wire) || intake_is_satisfied(&conn->store->in)));
}

/* --- before the application's turn -------------------------------------------------------------- */

/* False: no memory. */
static bool
decrypt(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire)
{
	struct intake *in = &conn->store->in;
	struct view input = view_after(wire->input, wire->consumed);
	uint8_t *scratch = filter->scratch + filter->scratch_used;
	uint32_t max = least(TLS_READ_MAX, BLOCK_MAX - in->input.len), len = 0, all = 0;

	for (uint32_t n = 0; n < RECORDS_MAX && all < max && tls_session_can_read(conn->session, input); n++) {
		bool fills = intake_is_filling(in);
		uint32_t got = tls_session_read(conn->session, &input, fills ? in->room + in->filled : scratch + len,
		    fills ? in->room_len - in->filled : max - len);

		*(fills ? &in->filled : &len) += got;
		all += got;
	}
	wire->consumed = wire->input.len - input.len;
	conn->fresh |= all > 0;
	if (in->buffer)
		return intake_append(filter->blocks, in, view_of(scratch, len));
	in->input = view_of(scratch, len);
	filter->scratch_used += len;
	return true;
}

static void
fill_turn(struct tls_conn *conn, const struct turn *wire, struct turn *plain)
{
	*plain = (struct turn){ .id = wire->id, .service = wire->service, .opened = !conn->announced,
		.reason = wire->reason, .wire = wire->out, .out = &conn->store->out,
		.blocks = wire->blocks, .peer = wire->peer, .local_ip = wire->local_ip,
		.certified_name = conn->announced ? NULL : tls_session_peer_name(conn->session),
		.opened_ns = conn->announced ? 0 : conn->opened_ns };
}

bool
tls_records_last_turn(struct tls_conn *conn, const struct turn *wire, struct turn *plain)
{
	if (!conn->announced)
		return false;
	fill_turn(conn, wire, plain);
	plain->closed = true;
	conn->announced = false;
	return true;
}

bool
tls_records_open(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire, struct turn *plain)
{
	char cause[TLS_CAUSE_SIZE];

	conn->fresh |= wire->has_fin; /* the transport tells it only once */
	if (has_output(conn))
		return false;
	if (takes_input(conn) && !decrypt(filter, conn, wire)) {
		wire->abort = true;
		return false;
	}
	if (tls_session_status(conn->session) == TLS_FAILED) {
		tls_session_cause(conn->session, cause);
		counter_add(filter->config.counters, COUNTER_TLS_BROKEN, 1);
		filter->config.report(TLS_TROUBLE_RECORD, &wire->peer, cause);
		/* At once, because the transport may take a minute to deliver the alert. */
		return tls_records_last_turn(conn, wire, plain);
	}
	conn->fresh |= tls_session_status(conn->session) == TLS_NOTIFIED;
	if (!is_due(conn, wire))
		return false;
	fill_turn(conn, wire, plain);
	plain->finished = is_finished(conn, wire);
	plain->has_fin = has_fin(conn, wire);
	plain->input = conn->store->in.input;
	plain->filled = conn->store->in.room ? conn->store->in.filled : 0;
	conn->announced = true;
	conn->fresh = conn->forced = false;
	return true;
}

/* --- after it ----------------------------------------------------------------------------------- */

void
tls_records_end(struct tls_filter *filter, struct tls_conn *conn)
{
	tls_session_destroy(conn->session);
	conn->session = NULL;
	turn_store_clear(filter->blocks, filter->stores, conn->id.index);
	conn->phase = TLS_PHASE_ENDED;
}

static void
apply_turn(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire, const struct turn *plain)
{
	CHECK(plain->consumed <= plain->input.len);
	wire->progress |= plain->consumed > 0 || (conn->store->in.room && !intake_is_filling(&conn->store->in));
	wire->abort = plain->abort;
	if (plain->close) {
		conn->phase = TLS_PHASE_CLOSING;
		intake_clear(filter->blocks, &conn->store->in);
		return;
	}
	conn->paused = plain->pause;
	conn->listens = plain->listens;
	conn->forced |= plain->again;
	conn->fresh |= !plain->abort && intake_consume(&conn->store->in, plain);
}

/* Short replies share a record. False: no memory. */
static bool
encrypt(struct tls_filter *filter, struct tls_conn *conn, const struct turn *wire)
{
	struct outq *output = &conn->store->out;

	for (uint32_t all = 0; output->len > 0 && all < SEAL_MAX;) {
		struct view next = view_of(output->first->data, least(output->len, TLS_PLAINTEXT_MAX));
		uint32_t len;

		if (output->first->len < next.len) {
			outq_read(output, 0, filter->gathered, next.len);
			next.data = filter->gathered;
		}
		len = tls_session_write(conn->session, next);
		if (len == 0)
			return false;
		outq_drop(filter->blocks, output, len);
		all += len;
		if (!relief_allows_output(filter->blocks, wire->out->held))
			break;
	}
	return true;
}

/* Tells the transport when the connection needs its next turn. */
static void
ask_transport(const struct tls_conn *conn, struct turn *wire)
{
	const struct view rest = view_after(wire->input, wire->consumed);

	wire->listens = conn->listens;
	/* While the transport is backlogged, that turn comes only when the client has read. */
	wire->again = has_output(conn) || is_due(conn, wire) || (takes_input(conn) && has_records(conn, wire));
	if (wire->again)
		return;
	wire->pause = conn->paused && !takes_input(conn);
	if (rest.len > 0)
		wire->wanted = tls_record_len(rest);
	else if (!conn->paused && intake_is_partial(&conn->store->in))
		wire->wanted = TLS_HEADER_LEN; /* so the transport knows that a request is incomplete */
}

void
tls_records_seal(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire, const struct turn *plain)
{
	if (plain && !plain->closed)
		apply_turn(filter, conn, wire, plain);
	else
		wire->progress |= has_output(conn);
	wire->close = tls_session_status(conn->session) == TLS_FAILED;
	if (!wire->close && !wire->abort)
		wire->abort = !intake_keep(filter->blocks, &conn->store->in) || !encrypt(filter, conn, wire);
	if (!wire->close && !wire->abort && conn->phase == TLS_PHASE_CLOSING && !has_output(conn)) {
		tls_session_close(conn->session);
		wire->close = true;
	}
	if (wire->close || wire->abort) {
		tls_records_end(filter, conn);
		return;
	}
	if (conn->phase == TLS_PHASE_CLOSING || tls_session_status(conn->session) == TLS_NOTIFIED)
		wire->consumed = wire->input.len; /* nobody will read it */
	ask_transport(conn, wire);
}
