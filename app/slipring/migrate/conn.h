/*
 * conn.h - one connection to a server for Redis clients, in RESP2, with or without TLS.
 *
 * Errors: a function that returns false has closed the connection, and `problem` says why.
 * Threads: one. Memory: the unsent commands, and the unread replies; a string is read whole.
 */
#ifndef SLIPRING_MIGRATE_CONN_H
#define SLIPRING_MIGRATE_CONN_H

#include "slipring/migrate/address.h"
#include "slipring/migrate/buffer.h"

enum { CONN_PROBLEM_SIZE = 400 };

/* What to do at least every 100 ms while waiting. */
struct chore {
	void (*run)(void *context); /* may be NULL */
	void *context;
};

/* All zero: closed. */
struct conn {
	bool is_open;
	bool is_refused; /* the last problem would only recur: a certificate, the login, or a restart (server.h) */
	int fd;
	uint32_t patience_s; /* unless 0: a shorter limit for each wait */
	struct conn_tls *tls;
	const struct chore *chore;
	struct buffer out, in;
	size_t read_at; /* in `in` */
	char problem[CONN_PROBLEM_SIZE];
};

/* A reply, or the head of an array, whose elements follow. It lasts until the connection is used again. */
struct token {
	char kind;            /* as in RESP; 0: null */
	int64_t number;       /* or the elements of an array */
	const uint8_t *bytes; /* of a string or an error */
	size_t len;
};

/* Connects and logs in. */
bool conn_open(struct conn *conn, const struct address *address, const struct place *place, const struct chore *chore);
void conn_close(struct conn *conn);
bool conn_fail(struct conn *conn, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Sends all of `out`. */
bool conn_flush(struct conn *conn);
bool conn_next(struct conn *conn, struct token *token);
/* Passes the elements that follow a token. */
bool conn_skip(struct conn *conn, const struct token *token);
/* Sends a command whose words are separated by blanks, and reads the first token of its reply. */
bool conn_ask(struct conn *conn, struct token *token, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* The numeric address of an open connection's server. Returns false without closing. */
bool conn_find_peer(const struct conn *conn, struct place *place);

/* Appends to `in` what has arrived, without waiting. *len is how much. */
bool conn_receive(struct conn *conn, size_t *len);

static inline struct view
token_view(const struct token *token)
{
	return view_of(token->bytes, token->len < UINT32_MAX ? (uint32_t)token->len : UINT32_MAX);
}

/* Whether it is an error that begins like this. */
static inline bool
token_is_error(const struct token *token, const char *prefix)
{
	return token->kind == '-' && view_begins_with(token_view(token), view_text(prefix));
}

/* Whether the server lacks the command, or does not allow it. */
static inline bool
token_is_denial(const struct token *token)
{
	return token_is_error(token, "NOPERM") || token_is_error(token, "ERR unknown");
}

/* For "%.*s". */
#define TOKEN_TEXT(token) ((token)->len < 300 ? (int)(token)->len : 300), (const char *)(token)->bytes

#endif
