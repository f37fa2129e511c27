/*
 * node.h - how the node starts and stops its control core.
 *
 * Threads: main thread. Memory: core_create() allocates all of it.
 */
#ifndef SLIPRINGD_CORE_NODE_H
#define SLIPRINGD_CORE_NODE_H

#include <stdatomic.h>

#include "net/neighbour.h"
#include "serve/serve.h"
#include "slipringd/core/core.h"
#include "slipringd/core/peer_io.h"
#include "slipringd/core/replication_threads.h"
#include "slipringd/core/resolver.h"

struct persistence;

struct core_config {
	struct cluster_config cluster; /* the boot id is chosen by the node */
	bool on_sockets;               /* the kernel routes to other nodes, so there is no neighbour table */
	struct neighbour_config net;   /* mac is set by the node */
	char seed_hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE]; /* names of cluster.seeds; "": given by address */
	char seed_ids[RESOLVER_NAMES_MAX][PEER_ID_MAX + 1]; /* node ids expected there; "": any */
	struct replication_threads_config threads;
	struct store *store;           /* the core adds and removes its slots */
	struct relays *relays;         /* of the workers; NULL: no client caches */
	struct persistence *persistence; /* NULL: it is off */
	uint16_t port;                 /* UDP port of the peers */
	uint32_t backlog_bytes;        /* replication_config.backlog */
	bool replica_reads;
	/* default for writes; LEVEL_DEFAULT depends on the replication factor (serve/level.h) */
	enum level write_level;
	uint16_t boot;                 /* boot id that clients know */
	enum resolver_family family;   /* address family for resolving seed names */
	bool cards_know_items;         /* NICs read large values directly from items (store_config.share) */
	char floor_file[224];          /* where the epoch floor is kept */
	const _Atomic uint32_t *link;  /* link state from net.h; the first step waits for the link */
	const struct counters *worker0; /* its counters */
	bool accepts_runs;             /* port_info.accepts_runs of all ports */
	bool on_worker;                /* no own thread: worker 0 calls core_round() between its rounds */
};

/* With on_worker: lets the core execute mails on worker 0 during its round (worker_run). */
struct core_host {
	void (*run)(void *context, struct now now, struct mail *const *mails, uint32_t n);
	void *context;
};

/* counters: the core's own. */
struct core *core_create(const struct core_config *config, struct peer_io *io, const struct senders *senders,
    struct counters *counters, struct error *error) MUST_USE ON_MAIN;
enum status core_start(struct core *core, struct error *error) MUST_USE ON_MAIN;
/*
 * With on_worker, worker 0 calls these on its lcore from its start on. core_round() runs one round. core_wait_us()
 * returns how long the core can sleep unless mail arrives.
 */
bool core_round(void *context);
uint32_t core_wait_us(void *context);
/*
 * With on_worker, worker 0 passes a mail directly to the core, on its lcore and between rounds. The next round sends
 * the mail's requests.
 */
void core_take(void *context, struct now now, struct mail *mail);
/* The mailbox for requests that another node must execute (base/mail.h). */
struct mailbox *core_mailbox(struct core *core);
/* Points a worker's configuration at the table, the commit point and the lease. */
void core_connect_worker(const struct core *core, uint32_t worker, struct serve_config *config);
/* Sets the mailboxes of the workers and the control plane. Call it before core_start(). */
void core_connect(struct core *core, struct mailbox *const mailboxes[MAIL_HOMES]) ON_MAIN;
/* With on_worker, sets the callback that executes other nodes' mails on worker 0. Call it before core_start(). */
void core_connect_host(struct core *core, const struct core_host *host) ON_MAIN;
/*
 * Hands this node's slots, or their leadership, to other nodes. Waits until that is done, until node/departure.h gives
 * up, or until `hurry` is true. Afterwards the node is still a member and forwards its clients' requests.
 */
void core_hand_over(struct core *core, const atomic_bool *hurry) ON_MAIN;
/*
 * Call it after core_hand_over(). Announces that the node leaves, unless it will return to its slots. Waits at most
 * cluster.leave_ns + 1 s.
 */
void core_leave(struct core *core, const atomic_bool *hurry) ON_MAIN;
void core_stop(struct core *core) ON_MAIN; /* ends the thread; rounds do nothing from now on */
/* Also ends the replication threads. Call it after the workers have stopped. Does nothing for NULL. */
void core_destroy(struct core *core) ON_MAIN;

/* Settings that may change while the node runs. */
struct core_settings {
	uint8_t keys[ENVELOPE_KEYS_MAX][AEAD_CLUSTER_KEY_LEN];
	uint8_t key_count; /* 0: keep the current keys */
	enum level write_level;
	uint8_t min_feature_level;
	uint32_t memory_mib;
	struct peer_settings compared;
};
/* The core applies the settings within 100 ms. Any thread. Returns false, and changes nothing, if memory runs out. */
bool core_set(struct core *core, const struct core_settings *settings);

/* Any thread. */
enum core_phase core_phase(const struct core *core);
/* Any thread. Whether the operator has stopped the cluster, so that this process must end. */
bool core_is_stopped(const struct core *core);
/* Any thread. As cluster_has_yielded(). */
bool core_has_yielded(const struct core *core);

#endif
