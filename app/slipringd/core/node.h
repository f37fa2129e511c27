/*
 * node.h - how the node starts and stops its control core.
 *
 * Threads: main thread. Memory: core_create takes all.
 */
#ifndef SLIPRINGD_CORE_NODE_H
#define SLIPRINGD_CORE_NODE_H

#include <stdatomic.h>

#include "net/neighbour.h"
#include "serve/serve.h"
#include "slipringd/core/core.h"
#include "slipringd/core/peer_io.h"
#include "slipringd/core/resolver.h"

struct core_config {
	struct cluster_config cluster; /* boot is drawn by the node */
	bool on_sockets;               /* the kernel finds the way to other nodes, so there is no neighbour table */
	struct neighbour_config net;   /* mac is set by the node */
	char seed_hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE]; /* names of cluster.seeds; "": given by address */
	char seed_ids[RESOLVER_NAMES_MAX][PEER_ID_MAX + 1]; /* node ids expected there; "": any */
	struct store *store;           /* whose slots come and go */
	struct relays *relays;         /* of the workers; NULL: no client caches */
	uint16_t port;                 /* UDP port of the peers */
	enum level write_level;        /* of writes that name none; LEVEL_DEFAULT: by the replication factor (serve/level.h) */
	uint16_t boot;                 /* boot id that clients know */
	enum resolver_family family;   /* of the addresses that seed names are to have */
	bool cards_know_items;         /* cards read large values themselves, and no other memory (store_config.share) */
	char floor_file[224];          /* where the epoch floor is kept */
	const _Atomic uint32_t *link;  /* net.h's; the first step waits for it */
	bool on_worker;                /* no thread: worker 0 runs core_round between its own */
};

/* on_worker: worker 0, which runs mails in the core's round (worker_run). */
struct core_host {
	void (*run)(void *context, struct now now, struct mail *const *mails, uint32_t n);
	void *context;
};

/* counters: the core's own. */
struct core *core_create(const struct core_config *config, struct peer_io *io, struct counters *counters,
    struct error *error) MUST_USE ON_MAIN;
enum status core_start(struct core *core, struct error *error) MUST_USE ON_MAIN;
/* on_worker: a round, and for how long there is nothing to do unless mail comes. On worker 0's lcore, from its start on. */
bool core_round(void *context);
uint32_t core_wait_us(void *context);
/* on_worker: a mail that worker 0 would mail to the core; the next round posts what it asks. Between rounds, on that lcore. */
void core_take(void *context, struct now now, struct mail *mail);
/* Where workers mail mails that another node is to answer (base/mail.h). */
struct mailbox *core_mailbox(struct core *core);
/* Points a worker's configuration at the table, the commit point and the lease. */
void core_connect_worker(const struct core *core, uint32_t worker, struct serve_config *config);
/* Where mails go from the core: to each worker, to the control plane. Before core_start. */
void core_connect(struct core *core, struct mailbox *const mailboxes[MAIL_HOMES]) ON_MAIN;
/* on_worker: who runs other nodes' mails for worker 0 in the core's round. Before core_start. */
void core_connect_host(struct core *core, const struct core_host *host) ON_MAIN;
/*
 * Has others take this node's slots, or lead them, and waits until they do, until node/departure.h gives up, or until
 * `hurry` is true. Afterwards the node is still a member, and forwards what clients ask it.
 */
void core_hand_over(struct core *core, const atomic_bool *hurry) ON_MAIN;
/* Then announces that it leaves, unless it will come back to its slots. Waits cluster.leave_ns + 1 s at most. */
void core_leave(struct core *core, const atomic_bool *hurry) ON_MAIN;
void core_stop(struct core *core) ON_MAIN; /* ends the thread; rounds do nothing from now on */
/* The workers have stopped. NULL is nothing. */
void core_destroy(struct core *core) ON_MAIN;

/* Settings that may change while the node runs. */
struct core_settings {
	uint8_t keys[ENVELOPE_KEYS_MAX][AEAD_CLUSTER_KEY_LEN];
	uint8_t key_count; /* 0: those in use stay */
	enum level write_level;
	uint32_t memory_mib;
};
/* The core goes over to them within a tenth of a second. Any thread. False: no memory, nothing changes. */
bool core_set(struct core *core, const struct core_settings *settings);

/* Any thread. */
enum core_phase core_phase(const struct core *core);

#endif
