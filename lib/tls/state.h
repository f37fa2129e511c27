/*
 * state.h - the connections of a TLS filter, and its internal functions.
 *
 * Who calls whom:
 *   filter             a round, and the table
 *   opening  records   a connection before its handshake is complete, and after
 *   handshakers        the threads
 *   session            one connection in GnuTLS
 *   credentials        certificates and keys
 *   peer_name          the common name of a client's certificate
 *   key                an EC key without its public point; called by the reader of files
 *
 * A transport's turn is called `wire` here, and the application's is called `plain`.
 */
#ifndef TLS_STATE_H
#define TLS_STATE_H

#include <sys/queue.h>

#include "tls/filter.h"

enum tls_phase {
	TLS_PHASE_NONE = 0, /* there is no such connection, or it is not on a TLS port */
	TLS_PHASE_AWAITED,  /* the client's next flight is incomplete */
	TLS_PHASE_QUEUED,   /* its first record is there, but too many handshakes have begun */
	TLS_PHASE_AWAY,     /* a handshake thread has it */
	TLS_PHASE_BACK,     /* its answer waits for a turn */
	TLS_PHASE_SERVING,
	TLS_PHASE_CLOSING,  /* the application has closed it, and its last replies are being sealed */
	TLS_PHASE_ENDED,    /* only the transport's last turn is due */
};

struct tls_conn {
	struct connection id;
	uint8_t phase;  /* enum tls_phase */
	bool announced; /* the application has had its first turn, and not its last */
	bool fresh;     /* there is input that the application has not seen */
	bool forced;    /* it gets a turn even without new input */
	bool paused, listens; /* as in its last turn */
	struct tls_session *session; /* from SERVING on */
	struct turn_store *store;
	uint64_t opened_ns;
	/* before SERVING */
	struct endpoint peer;
	struct tls_handshake *handshake; /* NULL: it has not begun */
	bool is_answered;                /* a flight has come back */
	uint64_t awaited_ns;             /* since when it is in `awaited` */
	struct tls_conns *line;          /* the filter's `queued` or `awaited`, or NULL */
	TAILQ_ENTRY(tls_conn) in_line, in_opening;
};

TAILQ_HEAD(tls_conns, tls_conn);

enum { TLS_READ_MAX = 64 << 10 }; /* plaintext that one turn adds */

struct tls_filter {
	struct tls_filter_config config;
	struct tls_conn *conns;    /* by index of connection */
	struct turn_store *stores; /* likewise */
	uint32_t index_end;        /* no TLS connection had this index or a higher one */
	struct blocks *blocks;     /* of the turns; NULL: there were none */
	uint64_t now_ns;

	struct turn plains[BURST_MAX];
	struct turn *plain_of[BURST_MAX]; /* by position among the wires; NULL: the application has no turn */
	uint8_t *scratch;                 /* BURST_MAX reads */
	uint32_t scratch_used;
	uint8_t gathered[TLS_PLAINTEXT_MAX];

	/* Each list has the oldest first. */
	struct tls_conns opening; /* all before SERVING */
	struct tls_conns queued;
	struct tls_conns awaited; /* those that have begun, and wait for their client */
	uint32_t begun;           /* handshakes that exist, also abandoned ones */
	struct tls_inbox inbox;
	struct tls_handshake *returned; /* taken from the inbox, and not looked at yet */
};

/* opening.c */
void tls_opening_begin(struct tls_filter *filter, struct tls_conn *conn, const struct turn *wire);
/* A turn before SERVING. Afterwards the connection may be SERVING or ENDED. */
void tls_opening_turn(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire);
/* The connection is gone before SERVING. */
void tls_opening_lost(struct tls_filter *filter, struct tls_conn *conn);
/* Ends all handshakes. The handshake threads have ended. */
void tls_opening_stop(struct tls_filter *filter);

/* records.c */
/* Decrypts, and fills *plain if the application is to have a turn. Returns whether it is. */
bool tls_records_open(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire, struct turn *plain);
/* Carries out the application's turn, if there was one, and seals replies. */
void tls_records_seal(struct tls_filter *filter, struct tls_conn *conn, struct turn *wire, const struct turn *plain);
/* Frees the session and all plaintext. The connection is then ENDED. */
void tls_records_end(struct tls_filter *filter, struct tls_conn *conn);
/* Fills the application's last turn. False: it needs none. */
bool tls_records_last_turn(struct tls_conn *conn, const struct turn *wire, struct turn *plain);

#endif
