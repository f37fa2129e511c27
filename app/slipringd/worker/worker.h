/*
 * worker.h - one worker lcore: its transports (transport.h), its mailbox, its poll loop.
 *
 * Threads: worker_create, worker_destroy on the main thread; worker_main on
 *   the worker's lcore; worker_stop from any thread; counters are read by any.
 * Memory: everything is taken at creation.
 * Invariants: 1. every packet of a round is sent or freed in that round.
 *   2. nothing read under RCU is kept across worker_poll. 3. a mailbox never
 *   overflows: it has room for every mail of every worker.
 */
#ifndef SLIPRINGD_WORKER_WORKER_H
#define SLIPRINGD_WORKER_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>

#include "io/io.h"
#include "net/net.h"
#include "net/tcp_frame.h"
#include "node/host.h"
#include "slipringd/core/sender.h"
#include "slipringd/worker/standby.h"
#include "sock/sock.h"
#include "tls/filter.h"

/*
 * The control core, if it has no CPU of its own (slipringd/core/node.h). It runs one round after each idle round of the
 * worker, or after a few busy ones.
 */
struct worker_guest {
	bool (*round)(void *context);       /* whether there was anything to do; NULL: there is no guest */
	uint32_t (*wait_us)(void *context); /* how long there is nothing to do unless mail comes */
	void (*take)(void *context, struct now now, struct mail *mail); /* what the worker would mail to the core */
	void *context;
};

/* For the guest, in its round: runs its mails at once (node/host.h). worker: the struct worker; on its lcore. */
void worker_run(void *worker, struct now now, struct mail *const *mails, uint32_t n);

enum {
	WORKER_TURNS_MAX = BURST_MAX,   /* connections whose input is looked at in a round */
	WORKER_TCP_FRAMES_MAX = 128,    /* segments sent in a round; what is left goes with the next */
};

enum worker_idle {
	WORKER_BUSY,     /* poll without pause */
	WORKER_ADAPTIVE, /* sleep on port and mailbox after idle rounds */
};

struct worker_config {
	enum worker_idle idle;
	uint32_t idle_polls;    /* empty rounds before an adaptive worker sleeps */
	uint32_t idle_sleep_ms; /* longest sleep */
	struct net_config net;  /* but frags, which the worker creates */
	uint8_t fragment_secret[16];
	struct serve_config serve; /* names the worker: serve.worker of serve.worker_count */
	struct standby standby;
	struct tcp_config tcp;     /* listen_count 0: no TCP on the card. The limits also hold for sockets */
	struct sock_group *sockets; /* NULL: the node has none */
	struct tls_filter_config tls; /* without handshakers there is no TLS. The worker fills in its own part */
};

struct worker {
	/* set once */
	struct worker_config config;
	struct mailbox *mailbox;
	struct mailbox *mailboxes[MAIL_HOMES]; /* of all workers, the process (local.h), the core and the log */
	struct peer_io *peer_io; /* NULL: a single node */
	struct senders *senders; /* of the node; only worker 0 has them */
	struct frags *frags;
	struct worker_guest guest;
	struct serve *serve;
	struct tcp *tcp;         /* NULL: the card serves none */
	struct sock *sock;       /* NULL: there are no sockets */
	struct tls_filter *tls;  /* NULL: there is no TLS */
	uint8_t *packets;        /* the spares' memory when there is no card */
	/* owner lcore */
	struct port *port;           /* the one in use; NULL: there is no card */
	struct standby standby;
	uint32_t idle_rounds;
	struct { uint64_t since, busy; } load; /* cycles: when its period began, and those with work since */
	uint64_t busy_ns;            /* when there was work last */
	struct host host;
	bool after_peers;            /* there were frames from or to other nodes since the last empty round */
	bool unfinished;             /* the store has background work to do at once */
	struct net net;
	struct pkt pkts[BURST_MAX];
	uint32_t frame_count;        /* of pkts in this round */
	struct pkt renewed_pkts[BURST_MAX];
	struct spares renewed;       /* received packets that TCP-lite sends its segments in */
	uint32_t turn_count;         /* of the transports; behind a filter the burst may have fewer */
	uint32_t socket_turns;       /* the first turns of the round are those of sockets */
	uint32_t stray_count;        /* of pkts, from the first on: frames that other workers handed over */
	uint8_t stray_hops[BURST_MAX];
	uint64_t news;               /* serve_news() when the core or the recorder was last woken */
	uint32_t strays_out;         /* mails with frames that this worker has handed on, not home yet */
	struct burst burst;
	struct turn turns[WORKER_TURNS_MAX];
	struct tcp_frame tcp_frames[WORKER_TCP_FRAMES_MAX];
	struct counters *counters;
	uint64_t socket_poll_ns;     /* beside a card: when the sockets are polled next */
	struct blocks blocks;        /* of sockets, unless they share TCP-lite's */
	uint64_t blocks_reported;
	/* written by the main thread */
	atomic_bool stop;
	_Atomic uint32_t closing;    /* enum tcp_stopping: what becomes of its connections */
	/* written by the worker for the main thread */
	_Atomic uint64_t closed;     /* what `closing` was when it last looked << 32 | connections left then */
};

/* port: NULL without a card. counters: the worker's own. */
struct worker *worker_create(const struct worker_config *config, struct port *port,
    struct counters *counters, struct error *error) MUST_USE ON_MAIN;
/* Tells a worker where to mail; before worker_main starts on any. */
void worker_connect(struct worker *worker, struct worker *const *workers, uint32_t count);
/* Where mails of MAIL_HOME_LOCAL go home; before worker_main starts. */
void worker_connect_local(struct worker *worker, struct mailbox *local);
/* A node of a cluster: where packets and mails for other nodes go; before worker_main starts. */
void worker_connect_core(struct worker *worker, struct peer_io *io, struct senders *senders, struct mailbox *slots);
/* A node with persistence: the mailbox of the log's thread; before worker_main starts. */
void worker_connect_log(struct worker *worker, struct mailbox *log);
/* Before worker_main starts. */
void worker_connect_guest(struct worker *worker, const struct worker_guest *guest);
void worker_destroy(struct worker *worker) ON_MAIN;
int worker_main(void *argument); /* returns 0 after worker_stop */
/* May run before that, until worker_stop: the card refuses clients. It does not touch the store. */
int worker_refuse(void *argument);
void worker_stop(struct worker *worker);
/*
 * A node that stops ends its connections first: tcp_stop(), round by round. Any thread. False: the worker has not
 * looked at them since; else *left is how many are left.
 */
bool worker_close(struct worker *worker, enum tcp_stopping how, uint32_t *left);

#endif
