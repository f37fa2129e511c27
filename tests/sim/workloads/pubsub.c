#include "tests/sim/workloads/pubsub.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "pubsub/keyspace.h"
#include "pubsub/message_ring.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum {
	PUBLISHERS = 4, LISTENERS = 6, SESSIONS_MAX = 1024, POSTS_MAX = 8192, PIPELINE_MAX = 5,
	SMALL_INLINE_MAX = 24, CRATED_DIGITS = 60,
	FLOOD_LEN = 400000, TEXT_SIZE = 2 * FLOOD_LEN,
	LIFETIME_MS_MAX = 1500, STEP_MS = 20, FLOOD_STEPS = 75, DRAIN_STEPS = 500,
};

enum form { FORM_PLAIN, FORM_TRANSACTION, FORM_SCRIPT, FORM_EXPIRING_KEY, FORMS };
enum heard { HEARD_MESSAGE = 1, HEARD_SET = 2, HEARD_EXPIRED = 4 };

/* A message with its key, or a key that expires. Its number is the payload, and the key's name. */
struct post {
	enum form form;
	enum fate fate;
	uint32_t publisher; /* the number of the connection */
	uint64_t due_ns;    /* no earlier does the key expire */
};

/* The life of one connection. */
struct session {
	struct client_socket socket;
	uint64_t boot, opened_ns;
	bool was_detached;  /* its node, while the connection was open */
	bool is_open, was_closed, is_subscribed, wants_events;
	uint32_t since;     /* a subscriber must get the posts from this one on */
	uint8_t heard[POSTS_MAX];
};

struct end {
	struct session *session; /* NULL: it is not connected */
	uint32_t first, count;   /* a publisher's posts that have no reply yet */
	uint32_t len;
	char text[TEXT_SIZE];
};

static struct {
	struct prng prng;
	struct end publishers[PUBLISHERS], listeners[LISTENERS];
	struct session sessions[SESSIONS_MAX];
	struct post posts[POSTS_MAX];
	uint32_t session_count, post_count;
	uint64_t boots[SIM_NODES_MAX];
	uint64_t ended_ns; /* when a process was last found to have ended */
	bool has_restarted[SIM_NODES_MAX], has_flooded;
	bool has_crates;   /* short messages count as large ones */
	bool has_trailers; /* one is lost if its owner fails, which closes all subscribers */
	bool is_calm;      /* no more large messages: for longer they would exceed the checker's bound on packets */
} state;

void
pubsub_clients_open(const struct sim *sim)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed;
	process_set_keyspace_events(KEYSPACE_BY_EVENT | KEYSPACE_STRING | KEYSPACE_EXPIRED);
	state.has_crates = sim->seed % 4 == 2;
	process_set_inline_max(state.has_crates ? SMALL_INLINE_MAX : 0);
}

/* --- connections ------------------------------------------------------------------------------ */

static bool
has_node(const struct sim *sim, const struct session *session)
{
	const struct sim_node *node = &sim->nodes[session->socket.node];

	return node->up && node->cluster.config.boot == session->boot;
}

static bool
connect_to(struct sim *sim, struct end *end, uint16_t node)
{
	struct session *session = &state.sessions[state.session_count];

	if (state.session_count == SESSIONS_MAX || !stack_process(sim, node) ||
	    !stack_connect(sim, node, SERVICE_RESP, (uint16_t)(1 + draw(60000)), &session->socket))
		return false;
	state.session_count++;
	session->boot = sim->nodes[node].cluster.config.boot;
	session->opened_ns = sim->now_ns;
	session->is_open = true;
	end->session = session;
	end->len = end->count = 0;
	return true;
}

static void
send_text(struct sim *sim, const struct end *end, const char *text, uint32_t len)
{
	CHECK(pipe_write(stack_pipe(sim, &end->session->socket), (const uint8_t *)text, len) == len);
	sim_command(sim, end->session->socket.node, CLUSTER_TICK);
}

/* Returns whether something has arrived. */
static bool
receive(struct sim *sim, struct end *end)
{
	struct session *session = end->session;
	struct pipe *pipe = session && has_node(sim, session) ? stack_pipe(sim, &session->socket) : NULL;
	uint32_t len;

	if (!pipe || pipe->dead) {
		if (session) {
			session->was_closed = has_node(sim, session);
			session->was_detached = session->was_closed &&
			    process_was_detached(stack_process(sim, session->socket.node), session->opened_ns);
			session->is_open = false;
		}
		end->session = NULL;
		return false;
	}
	len = pipe_read(stack_pipes(sim, &session->socket), pipe, (uint8_t *)end->text + end->len,
	    TEXT_SIZE - 1 - end->len);
	end->len += len;
	end->text[end->len] = 0;
	return len > 0;
}

static void
note_restarts(const struct sim *sim)
{
	for (uint16_t i = 0; i < sim->node_count; i++) {
		const uint64_t boot = sim->nodes[i].up ? sim->nodes[i].cluster.config.boot : 0;

		if (state.boots[i] != 0 && state.boots[i] != boot) {
			state.ended_ns = sim->now_ns;
			state.has_restarted[i] = true;
		}
		state.boots[i] = boot;
	}
}

/* --- publishers ------------------------------------------------------------------------------- */

static uint32_t
add_post(struct end *end, enum form form)
{
	CHECK(state.post_count < POSTS_MAX);
	if (end->count++ == 0)
		end->first = state.post_count;
	state.posts[state.post_count] =
	    (struct post){ .form = form, .fate = SENT, .publisher = (uint32_t)(end->session - state.sessions) };
	return state.post_count++;
}

static void
send_posts(struct sim *sim, struct end *end)
{
	for (uint32_t left = 1 + draw(PIPELINE_MAX); left > 0; left--) {
		const uint32_t form = draw(FORMS), n = add_post(end, form), lifetime_ms = 1 + draw(LIFETIME_MS_MAX);
		const int digits = state.has_crates && draw(2) ? CRATED_DIGITS : 1;
		char text[256];
		int len;

		if (form == FORM_PLAIN)
			len = snprintf(text, sizeof text, "%sPUBLISH c %0*u\n", draw(2) ? "S" : "", digits, n);
		else if (form == FORM_TRANSACTION)
			len = snprintf(text, sizeof text, "MULTI\nPUBLISH c %0*u\nSET %u x\nEXEC\n", digits, n, n);
		else if (form == FORM_SCRIPT)
			len = snprintf(text, sizeof text, "EVAL \"redis.call('SET', KEYS[1], 'x') "
			    "return redis.call('PUBLISH', 'c', string.rep('0', %d) .. KEYS[1])\" 1 %u\n", digits - 1,
			    n);
		else
			len = snprintf(text, sizeof text, "SET %u x PX %u\n", n, lifetime_ms);
		state.has_trailers |= form == FORM_SCRIPT && digits > 1;
		state.posts[n].due_ns = sim->now_ns + (lifetime_ms - 1) * NS_PER_MS;
		send_text(sim, end, text, (uint32_t)len);
	}
	send_text(sim, end, "PING\n", 5);
}

static void
send_large(struct sim *sim, struct end *end)
{
	static char text[FLOOD_LEN + 64];
	const int head = snprintf(text, sizeof text, "*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$%d\r\n", FLOOD_LEN);

	snprintf(text + head, sizeof text - (size_t)head, "%-*u\r\nPING\n", FLOOD_LEN, add_post(end, FORM_PLAIN));
	send_text(sim, end, text, (uint32_t)strlen(text));
	state.has_flooded = true;
}

static const char *
next_line(const char *line)
{
	return strchr(line, '\n') + 1;
}

static void
read_replies(struct sim *sim, struct end *end)
{
	const char *line = end->text;

	if (!receive(sim, end) || !strstr(end->text, "+PONG\r\n"))
		return;
	for (struct post *post = state.posts + end->first; end->count > 0; end->count--, post++) {
		for (uint32_t queued = post->form == FORM_TRANSACTION ? 3 : 0; queued > 0; queued--)
			line = next_line(line);
		post->fate = line[0] == '-' ? judge_fate(view_text(line)) : DONE;
		if (line[0] == '*') {
			const char *published = next_line(line);

			line = next_line(published);
			post->fate = published[0] == ':' && line[0] == '+' ? DONE : SENT;
		}
		if (post->fate == SENT)
			sim_fail(sim, "unexpected reply to a publisher: %.80s", line);
		line = next_line(line);
	}
	end->len = 0;
}

/* --- subscribers ------------------------------------------------------------------------------ */

static bool
is_stored(const struct sim *sim, uint32_t number)
{
	char key[16];

	snprintf(key, sizeof key, "%u", number);
	for (uint16_t node = 0; node < sim->node_count; node++)
		if (stack_process(sim, node) && stack_item(sim, node, view_text(key)))
			return true;
	return false;
}

static void
hear(struct sim *sim, struct session *session, const char *channel, uint32_t number)
{
	const enum heard what = strstr(channel, ":set") ? HEARD_SET : strstr(channel, ":expired") ? HEARD_EXPIRED :
	    HEARD_MESSAGE;
	const struct post *post = &state.posts[number];

	CHECK(number < state.post_count);
	if (session->heard[number] & what)
		sim_fail(sim, "a subscriber of n%u got %u twice on %s", session->socket.node + 1u, number, channel);
	session->heard[number] |= what;
	if ((post->form == FORM_TRANSACTION || post->form == FORM_SCRIPT) && !is_stored(sim, number))
		sim_fail(sim, "%u came on %s before its key was committed", number, channel);
	for (uint32_t later = number + 1; what == HEARD_MESSAGE && later < state.post_count; later++)
		if (state.posts[later].publisher == post->publisher && (session->heard[later] & HEARD_MESSAGE))
			sim_fail(sim, "a subscriber of n%u got %u after %u", session->socket.node + 1u, number, later);
}

/* Reads an array of bulk strings, perhaps with a number as its last element. Returns its end, or NULL if it is cut. */
static const char *
read_push(struct sim *sim, struct session *session, const char *at, const char *end)
{
	const char *elements[4] = { "", "", "", "" };
	const long count = strtol(at + 1, NULL, 10);
	char channel[32];

	if (!memchr(at, '\n', (size_t)(end - at)))
		return NULL;
	if (at[0] == '-') { /* the node closes the connection */
		CHECK(judge_fate(view_of(at, (uint32_t)(end - at))) == REFUSED);
		stack_pipe(sim, &session->socket)->dead = true;
		return end;
	}
	CHECK(at[0] == '*' && count >= 3 && count <= 4);
	at = next_line(at);
	for (long i = 0; i < count; i++) {
		const char *line_end = memchr(at, '\n', (size_t)(end - at));
		const long len = line_end && at[0] == '$' ? strtol(at + 1, NULL, 10) + 2 : 0;

		if (!line_end || end - (line_end + 1) < len)
			return NULL;
		elements[i] = len > 0 ? line_end + 1 : at;
		at = line_end + 1 + len;
	}
	if (elements[count - 1][0] != ':') {
		snprintf(channel, sizeof channel, "%.*s", (int)strcspn(elements[count - 2], "\r"), elements[count - 2]);
		hear(sim, session, channel, (uint32_t)strtoul(elements[count - 1], NULL, 10));
	} else if (strncmp(elements[0], "ssubscribe", 10) == 0) {
		session->is_subscribed = true;
		session->since = state.post_count;
	}
	return at;
}

static void
read_pushes(struct sim *sim, struct end *end)
{
	while (receive(sim, end)) {
		const char *at = end->text, *next;

		while (at < end->text + end->len && (next = read_push(sim, end->session, at, end->text + end->len)))
			at = next;
		end->len -= (uint32_t)(at - end->text);
		memmove(end->text, at, end->len);
	}
}

static void
subscribe(struct sim *sim, struct end *end, uint16_t node)
{
	const bool wants_events = (end - state.listeners) % 2;
	const char *text = wants_events ? "PSUBSCRIBE __keyevent@0__:*\nSSUBSCRIBE unused\n" :
	    draw(2) ? "SUBSCRIBE c\nSSUBSCRIBE c\n" : "PSUBSCRIBE c*\nSSUBSCRIBE c\n";

	if (!connect_to(sim, end, node))
		return;
	end->session->wants_events = wants_events;
	send_text(sim, end, text, (uint32_t)strlen(text));
}

/* --- steps ------------------------------------------------------------------------------------ */

static void
read_all(struct sim *sim)
{
	note_restarts(sim);
	for (uint32_t i = 0; i < PUBLISHERS; i++)
		read_replies(sim, &state.publishers[i]);
	for (uint32_t i = 0; i < LISTENERS; i++)
		read_pushes(sim, &state.listeners[i]);
}

static void
wait_a_step(struct sim *sim)
{
	sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
	read_all(sim);
}

void
pubsub_clients_step(struct sim *sim)
{
	read_all(sim);
	for (struct end *end = state.listeners; end < state.listeners + LISTENERS; end++)
		if (!end->session)
			subscribe(sim, end, (uint16_t)draw(sim->node_count));
	for (struct end *end = state.publishers; end < state.publishers + PUBLISHERS; end++) {
		if ((!end->session && !connect_to(sim, end, (uint16_t)draw(sim->node_count))) || end->count > 0)
			continue;
		if (sim->seed % 8 == 7 && !state.is_calm && end == state.publishers && draw(2))
			send_large(sim, end);
		else if (draw(2))
			send_posts(sim, end);
	}
}

void
pubsub_clients_flood(struct sim *sim, uint16_t cut_off)
{
	struct end *publisher = state.publishers;

	subscribe(sim, &state.listeners[0], cut_off);
	subscribe(sim, &state.listeners[2], (cut_off + 1) % sim->node_count);
	CHECK(connect_to(sim, publisher, (cut_off + 2) % sim->node_count));
	for (uint32_t step = 0; state.post_count * FLOOD_LEN < MESSAGE_RING_SIZE || publisher->count > 0; step++) {
		wait_a_step(sim);
		if (step == FLOOD_STEPS) {
			sim_fail(sim, "a publisher waits for n%u, which is cut off", cut_off + 1u);
			return;
		}
		if (publisher->count == 0 && state.post_count * FLOOD_LEN < MESSAGE_RING_SIZE)
			send_large(sim, publisher);
	}
}

static void
hang_up(struct sim *sim, struct end *end)
{
	if (end->session) {
		end->session->is_open = false;
		stack_pipe(sim, &end->session->socket)->dead = true;
	}
	end->session = NULL;
}

void
pubsub_clients_wait_at(struct sim *sim, uint16_t node)
{
	state.is_calm = true;
	read_all(sim);
	hang_up(sim, state.listeners);
	subscribe(sim, state.listeners, node);
}

void
pubsub_clients_check_detached(struct sim *sim, uint16_t node)
{
	struct end *publisher = state.publishers;

	for (const struct end *end = state.listeners; end < state.listeners + LISTENERS; end++)
		if (end->session && end->session->is_subscribed && end->session->socket.node == node)
			sim_fail(sim, "n%u is detached, and still has a subscriber", node + 1u);
	for (uint32_t step = 0; publisher->session && publisher->count > 0 && step < DRAIN_STEPS; step++)
		wait_a_step(sim);
	hang_up(sim, publisher);
	CHECK(connect_to(sim, publisher, node));
	send_posts(sim, publisher);
	for (uint32_t step = 0; publisher->count > 0 && step < DRAIN_STEPS; step++)
		wait_a_step(sim);
	for (uint32_t n = publisher->first; n < state.post_count; n++)
		if (state.posts[n].fate != REFUSED)
			sim_fail(sim, "n%u is detached, and has not refused post %u", node + 1u, n);
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
check_messages(struct sim *sim, const struct session *session)
{
	bool has_later[SESSIONS_MAX] = { false };

	for (uint32_t n = state.post_count; n-- > session->since;) {
		const struct post *post = &state.posts[n];

		if (post->form != FORM_EXPIRING_KEY && post->fate == DONE && !session->heard[n] &&
		    (has_later[post->publisher] || (session->is_open && state.sessions[post->publisher].is_open)))
			sim_fail(sim, "a subscriber of n%u missed message %u of n%u", session->socket.node + 1u, n,
			    state.sessions[post->publisher].socket.node + 1u);
		has_later[post->publisher] |= session->heard[n] != 0;
	}
	if (session->was_closed && !session->was_detached && !state.has_flooded && !state.has_trailers &&
	    !state.has_restarted[session->socket.node])
		sim_fail(sim, "a subscriber of n%u was closed without a reason", session->socket.node + 1u);
}

static void
check_expiries(struct sim *sim, const struct session *session)
{
	for (uint32_t n = session->since; session->is_open && n < state.post_count; n++) {
		const struct post *post = &state.posts[n];

		if (post->form == FORM_EXPIRING_KEY && post->fate == DONE && !(session->heard[n] & HEARD_EXPIRED) &&
		    post->due_ns > state.ended_ns)
			sim_fail(sim, "a subscriber of n%u missed the expiry of %u", session->socket.node + 1u, n);
	}
}

static void
check_session(struct sim *sim, const struct session *session, uint32_t heard[HEARD_EXPIRED + 1])
{
	for (uint32_t n = 0; n < state.post_count; n++) {
		if (session->heard[n] && state.posts[n].fate == REFUSED)
			sim_fail(sim, "a subscriber of n%u got %u, which was refused", session->socket.node + 1u, n);
		for (uint32_t what = HEARD_MESSAGE; what <= HEARD_EXPIRED; what *= 2)
			heard[what] += (session->heard[n] & what) != 0;
	}
	if (session->is_subscribed)
		(session->wants_events ? check_expiries : check_messages)(sim, session);
}

void
pubsub_clients_close(struct sim *sim)
{
	uint32_t heard[HEARD_EXPIRED + 1] = { 0 }, closed = 0;

	for (struct end *end = state.publishers; end < state.publishers + PUBLISHERS; end++) {
		for (uint32_t step = 0; end->session && end->count > 0 && step < DRAIN_STEPS; step++)
			wait_a_step(sim);
		if (end->session && end->count > 0)
			sim_fail(sim, "n%u never answered a publisher", end->session->socket.node + 1u);
	}
	for (uint32_t step = 0; step < (LIFETIME_MS_MAX + 3000) / STEP_MS; step++)
		wait_a_step(sim);
	for (uint32_t i = 0; i < state.session_count; i++) {
		const struct session *session = &state.sessions[i];

		check_session(sim, session, heard);
		closed += session->was_closed;
		if (session->is_open)
			stack_pipe(sim, &session->socket)->dead = true;
	}
	if (sim->verbose)
		printf("%u posts; subscribers got %u messages, %u writes and %u expiries, and %u were closed\n",
		    state.post_count, heard[HEARD_MESSAGE], heard[HEARD_SET], heard[HEARD_EXPIRED], closed);
}
