/*
 * server.h - inside of struct http; private to lib/control.
 *
 * Threads: the server's own. Memory: http_start's.
 */
#ifndef CONTROL_SERVER_H
#define CONTROL_SERVER_H

#include <microhttpd.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>

#include "control/http.h"

/* One connection, from accept to close. */
struct http_connection {
	bool used, tcp;
	bool busy;           /* a request's header is there, its reply is not yet sent */
	bool ended;          /* shut down here; libmicrohttpd has not seen it yet */
	int fd;
	uint8_t address[16]; /* of the other end, with tcp */
	uint64_t since_ms; /* of its start, of the end of its last request, or of a stream's last bytes */
	struct long_reply *reply; /* it goes on; NULL */
	struct https_credentials *tls; /* read after the start; NULL */
};

enum { HTTP_CONNECTIONS_MAX = HTTP_UNIX_MAX + HTTP_TCP_MAX + 2 * HTTP_SPARE };

struct http {
	struct http_config config;
	struct MHD_Daemon *daemons[2]; /* UNIX, TCP or NULL */
	pthread_t thread;
	bool running;
	int wake; /* eventfd */
	atomic_bool stop;
	struct http_connection connections[HTTP_CONNECTIONS_MAX];
	uint64_t streams_woken_ms;
	bool streams; /* there were some then */
	bool closed;  /* a connection was, since the last run */
	bool crowded; /* silent connections are to make room as soon as they were silent long enough */
	struct http_figures figures;
};

/* Why a request is refused; REFUSAL_NONE: it is not. */
struct verdict {
	enum refusal_id refusal;
	const char *text;
};

/* crowd.c */
/* Whether more requests are under way than there are places for, of the kind of connection that `ours` is, itself too. */
bool crowd_is_busy(const struct http *http, const struct http_connection *ours);
/* Ends silent connections until the others fit; true: it is to be called again soon. */
bool crowd_make_room(struct http *http, uint64_t now_ms);

/* stream.c */
/* The response of a reply that goes on; NULL: no memory, and the source has ended. */
struct MHD_Response *stream_response(struct http *http, struct MHD_Connection *connection, const struct http_stream *source);
/* Asks every stream for bytes again, or ends them all; whether there are any. */
bool stream_wake(struct http *http, bool stop);

uint64_t server_now_ns(void);
uint64_t server_now_ms(void);
void server_wake(struct http *http); /* any thread */

/* exchange.c: libmicrohttpd's callback for each piece of a request, for its end, and for its log. */
enum MHD_Result exchange_on_request(void *context, struct MHD_Connection *connection, const char *url,
    const char *method, const char *version, const char *data, size_t *data_len, void **state);
void exchange_on_completed(void *context, struct MHD_Connection *connection, void **state,
    enum MHD_RequestTerminationCode code);
void exchange_on_log(void *context, const char *format, va_list arguments);

/* guard.c: Host, then who calls, then whether that suffices, then how long the body is. */
struct verdict guard_host(const struct http *http, struct MHD_Connection *connection, bool tcp);
struct verdict guard_caller(const struct http *http, struct MHD_Connection *connection, bool tcp,
    enum control_scope wanted, struct identity *who);
/* The client's address. False: it uses the UNIX socket. */
bool guard_peer(struct MHD_Connection *connection, struct endpoint *peer);
struct verdict guard_length(struct MHD_Connection *connection, uint32_t body_max);

/* tls.c */
/* Certificate, key and authority for new connections; NULL and *error when they do not fit together. */
struct https_credentials *tls_load(const struct security *security, struct error *error);
void tls_free(struct https_credentials *tls); /* NULL is nothing; no connection has them */
/* A connection has just come: it gets what was read since the start, if anything was. Returns what tls_leave() gives back at its end; NULL: nothing. */
struct https_credentials *tls_renew(struct security *security, struct MHD_Connection *connection);
void tls_leave(const struct security *security, struct https_credentials *tls);
/* Whether certificate, key and authority fit together. */
enum status tls_check(const struct security *security, struct error *error);
/* The common name of a verified client certificate; false without one. */
bool tls_peer_name(struct MHD_Connection *connection, char *name, size_t size);

#endif
