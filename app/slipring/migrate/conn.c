#include "slipring/migrate/conn.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/resp/resp.h"
#include "slipring/clock.h"
#include "slipring/migrate/conn_tls.h"

enum {
	CONNECT_S = 5,
	SILENCE_S = 60, /* a step may take 30 s */
	CHORE_MS = 100,
	READ_LEN = 256 << 10,
	WORDS_MAX = 8,
};

void
conn_close(struct conn *conn)
{
	conn_tls_close(conn->tls);
	if (conn->is_open)
		close(conn->fd);
	conn->is_open = false;
	conn->tls = NULL;
	conn->read_at = 0;
	buffer_free(&conn->out);
	buffer_free(&conn->in);
}

bool
conn_fail(struct conn *conn, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(conn->problem, sizeof conn->problem, format, arguments);
	va_end(arguments);
	conn_close(conn);
	return false;
}

/* --- bytes ------------------------------------------------------------------------------------ */

static bool
await(struct conn *conn, short events, uint32_t usual_s)
{
	const uint32_t seconds = conn->patience_s > 0 ? conn->patience_s : usual_s;
	const uint64_t end_ns = clock_ns() + seconds * NS_PER_SEC;

	while (poll(&(struct pollfd){ conn->fd, events, 0 }, 1, CHORE_MS) <= 0) {
		if (clock_ns() > end_ns)
			return conn_fail(conn, "no answer within %u s", seconds);
		if (conn->chore && conn->chore->run)
			conn->chore->run(conn->chore->context);
	}
	return true;
}

static bool
must_wait(void)
{
	return errno == EAGAIN || errno == EINTR;
}

bool
conn_receive(struct conn *conn, size_t *len)
{
	struct buffer *in = &conn->in;
	uint8_t *room;
	ssize_t got;

	if (conn->read_at == in->len) {
		buffer_clear(in);
		conn->read_at = 0;
	} else if (conn->read_at > in->len / 2) {
		memmove(in->bytes, in->bytes + conn->read_at, in->len -= conn->read_at);
		conn->read_at = 0;
	}
	room = buffer_room(in, READ_LEN);
	got = conn->tls ? conn_tls_receive(conn->tls, room, READ_LEN) : recv(conn->fd, room, READ_LEN, 0);
	in->len += *len = got > 0 ? (size_t)got : 0;
	if (got > 0 || (got < 0 && must_wait()))
		return true;
	return conn_fail(conn, "%s", got == 0 ? "the server has closed the connection" : strerror(errno));
}

/* It reads meanwhile, because a server may stop reading until its replies are taken. */
bool
conn_flush(struct conn *conn)
{
	for (size_t at = 0, got; at < conn->out.len;) {
		const uint8_t *bytes = conn->out.bytes + at;
		const size_t len = conn->out.len - at;
		const ssize_t sent = conn->tls ? conn_tls_send(conn->tls, bytes, len) :
		    send(conn->fd, bytes, len, MSG_NOSIGNAL);

		if (sent >= 0)
			at += (size_t)sent;
		else if (!must_wait())
			return conn_fail(conn, "%s", strerror(errno));
		else if (!await(conn, POLLIN | POLLOUT, SILENCE_S) || !conn_receive(conn, &got))
			return false;
	}
	buffer_clear(&conn->out);
	return true;
}

static bool
receive_more(struct conn *conn)
{
	size_t got;

	while (conn_receive(conn, &got))
		if (got > 0 || !await(conn, POLLIN, SILENCE_S))
			return got > 0;
	return false;
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Without its end. */
static bool
read_line(struct conn *conn, struct view *line)
{
	for (;;) {
		const size_t there = conn->in.len - conn->read_at;
		const uint8_t *start = there > 0 ? conn->in.bytes + conn->read_at : (const uint8_t *)"";
		const uint8_t *end = memchr(start, '\n', there < RESP_LINE_MAX ? there : RESP_LINE_MAX);

		if (there >= RESP_LINE_MAX && !end)
			return conn_fail(conn, "its reply has a line of more than 64 KiB");
		if (there > 0 && (*start == 0 || !strchr("+-:$*", *start) || (end && end[-1] != '\r')))
			return conn_fail(conn, "it does not answer like Redis. If the port has TLS, use rediss://");
		if (end) {
			*line = view_of(start, (uint32_t)(end - start) - 1);
			conn->read_at += line->len + 2;
			return true;
		}
		if (!receive_more(conn))
			return false;
	}
}

bool
conn_next(struct conn *conn, struct token *token)
{
	struct view line = view_text("-");

	if (!conn->is_open || !read_line(conn, &line))
		return false;
	*token = (struct token){ (char)line.data[0], 0, line.data + 1, line.len - 1 };
	if (token->kind == '+' || token->kind == '-')
		return true;
	if (!resp_number(token_view(token), &token->number))
		return conn_fail(conn, "its reply has a malformed number");
	if (token->kind != ':' && token->number < 0)
		*token = (struct token){ .bytes = line.data };
	if (token->kind != '$')
		return true;
	token->len = (size_t)token->number;
	while (conn->in.len - conn->read_at < token->len + 2)
		if (!receive_more(conn))
			return false;
	token->bytes = conn->in.bytes + conn->read_at;
	conn->read_at += token->len + 2;
	return true;
}

bool
conn_skip(struct conn *conn, const struct token *token)
{
	struct token next;

	for (uint64_t left = token->kind == '*' ? (uint64_t)token->number : 0; left > 0; left--) {
		if (!conn_next(conn, &next))
			return false;
		left += next.kind == '*' ? (uint64_t)next.number : 0;
	}
	return true;
}

bool
conn_ask(struct conn *conn, struct token *token, const char *format, ...)
{
	struct view words[WORDS_MAX];
	char text[256], *rest = text;
	uint32_t count = 0;
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	while (rest && count < WORDS_MAX)
		words[count++] = view_text(strsep(&rest, " "));
	if (!conn->is_open)
		return false;
	buffer_add_command(&conn->out, words, count);
	return conn_flush(conn) && conn_next(conn, token);
}

/* --- opening ---------------------------------------------------------------------------------- */

static bool
connect_to(struct conn *conn, const struct addrinfo *where)
{
	socklen_t size = sizeof(int);
	int error = 0;

	conn->fd = socket(where->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	conn->is_open = conn->fd >= 0;
	if (!conn->is_open || (connect(conn->fd, where->ai_addr, where->ai_addrlen) != 0 && errno != EINPROGRESS))
		return conn_fail(conn, "%s", strerror(errno));
	if (!await(conn, POLLOUT, CONNECT_S))
		return false;
	getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &error, &size);
	setsockopt(conn->fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	return error == 0 || conn_fail(conn, "%s", strerror(error));
}

static bool
connect_by_name(struct conn *conn, const struct place *place)
{
	struct addrinfo *found;
	char port[8];
	int error;

	snprintf(port, sizeof port, "%u", place->port);
	error = getaddrinfo(place->host, port, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found);
	if (error != 0)
		return conn_fail(conn, "%s", gai_strerror(error));
	for (const struct addrinfo *where = found; where && !connect_to(conn, where);)
		where = where->ai_next;
	freeaddrinfo(found);
	return conn->is_open;
}

bool
conn_find_peer(const struct conn *conn, struct place *place)
{
	struct sockaddr_storage peer;
	socklen_t size = sizeof peer;
	char host[HOST_SIZE], port[8];

	return getpeername(conn->fd, (struct sockaddr *)&peer, &size) == 0 &&
	    getnameinfo((struct sockaddr *)&peer, size, host, sizeof host, port, sizeof port,
	    NI_NUMERICHOST | NI_NUMERICSERV) == 0 && place_set(place, view_text(host), view_text(port));
}

static bool
begin_tls(struct conn *conn, const struct address *address, const char *host)
{
	short events;

	if (!conn_tls_open(conn, address, host))
		return false;
	while (conn_tls_shake(conn, address, host, &events))
		if (events == 0 || !await(conn, events, CONNECT_S))
			return events == 0;
	return false;
}

static bool
log_in(struct conn *conn, const struct address *address)
{
	struct view args[3] = { view_text(address->password || address->user ? "AUTH" : "PING") };
	uint32_t count = 1;
	struct token reply;

	if (address->user)
		args[count++] = view_text(address->user);
	if (address->user || address->password)
		args[count++] = view_text(address->password ? address->password : "");
	buffer_add_command(&conn->out, args, count);
	if (!conn_flush(conn) || !conn_next(conn, &reply)) {
		const size_t len = strlen(conn->problem);

		if (!strstr(conn->problem, "rediss://") && (!address->uses_tls || !address->cert_file))
			snprintf(conn->problem + len, sizeof conn->problem - len, ". If %s", address->uses_tls ?
			    "it wants a client certificate, give --cert and --key" : "the port has TLS, use rediss://");
		return false;
	}
	conn->is_refused = token_is_error(&reply, "NOAUTH") || token_is_error(&reply, "WRONGPASS") ||
	    token_is_error(&reply, "DENIED") || token_is_error(&reply, "ERR invalid password");
	if (token_is_error(&reply, "NOAUTH"))
		return conn_fail(conn, "it needs a password. Put that into the variable %s, or into the address, as in "
		    "redis://USER:PASSWORD@HOST", address->variable);
	/* Other errors are those of a server that needs no password, or is not ready. Later commands show that. */
	return !conn->is_refused || conn_fail(conn, "%.*s", TOKEN_TEXT(&reply));
}

bool
conn_open(struct conn *conn, const struct address *address, const struct place *place, const struct chore *chore)
{
	conn_close(conn);
	conn->is_refused = false;
	conn->chore = chore;
	return connect_by_name(conn, place) && (!address->uses_tls || begin_tls(conn, address, place->host)) &&
	    log_in(conn, address);
}
