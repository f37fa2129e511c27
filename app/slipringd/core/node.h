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
#include "slipringd/core/calls.h"
#include "slipringd/core/core.h"
#include "slipringd/core/peer_io.h"
#include "slipringd/core/resolver.h"

struct core_config {
	struct cluster_config cluster; /* boot is drawn by the node */
	struct neighbour_config net;   /* mac is set by the node */
	char seed_hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE]; /* names of cluster.seeds; "": given by address */
	char seed_ids[RESOLVER_NAMES_MAX][PEER_ID_MAX + 1]; /* node ids expected there; "": any */
	struct store *store;           /* whose slots come and go */
	struct relays *relays;         /* of the workers; NULL: no client caches */
	uint16_t port;                 /* UDP port of the peers */
	enum level write_level;        /* of writes that name none; LEVEL_DEFAULT: by the replication factor (serve/level.h) */
	uint16_t boot;                 /* boot id that clients know */
	uint16_t resp_port;            /* told to Redis clients for every node; 0: RESP is not served */
	bool cards_know_items;         /* cards read large values themselves, and no other memory (store_config.share) */
	char floor_file[224];          /* where the epoch floor is kept */
	const _Atomic uint32_t *link;  /* net.h's; the first step waits for it */
	bool on_worker;                /* no thread: worker 0 runs core_round between its own */
};

/* published: where workers look for the table in force. counters: the core's own. */
struct core *core_create(const struct core_config *config, struct peer_io *io,
    const struct serve_ring *_Atomic *published, struct counters *counters, struct error *error) MUST_USE ON_MAIN;
enum status core_start(struct core *core, struct error *error) MUST_USE ON_MAIN;
/* on_worker: a round, and for how long there is nothing to do unless mail comes. On worker 0's lcore, from its start on. */
bool core_round(void *core);
uint32_t core_wait_us(void *core);
/* on_worker: a mail that worker 0 would mail to the core; the next round posts what it asks. Between rounds, on that lcore. */
void core_take(void *core, struct now now, struct mail *mail);
/* Where workers mail mails that another node is to answer (base/mail.h). */
struct mailbox *core_mailbox(struct core *core);
/* For serve_config: up to which write a worker's shard may commit, and until when it may answer. NULL: this node keeps no copies. */
const _Atomic uint64_t *core_commit(const struct core *core, uint32_t worker);
const _Atomic uint64_t *core_lease_ns(const struct core *core);
/* And what it may answer as a replica. */
const struct replica_reads *core_replica(const struct core *core);
/* Where mails go from the core: to each worker, to the control plane. Before core_start. */
void core_connect(struct core *core, struct mailbox *const mailboxes[MAIL_HOMES]) ON_MAIN;
/* on_worker: who runs other nodes' mails for worker 0 in the core's round. Before core_start. */
void core_connect_host(struct core *core, const struct calls_host *host) ON_MAIN;
/*
 * Has others take this node's slots, or lead them, and waits until they do: at most cluster.leave_ns and a second, or until `hurry` is true. Afterwards the node
 * is a member still, and forwards what clients ask it.
 */
void core_hand_over(struct core *core, const atomic_bool *hurry) ON_MAIN;
/* Then tells them that it leaves, if it is not to come back to its slots; with the same bounds. */
void core_leave(struct core *core, const atomic_bool *hurry) ON_MAIN;
void core_stop(struct core *core) ON_MAIN; /* ends the thread; rounds do nothing from now on */
/* The workers have stopped. NULL is nothing. */
void core_destroy(struct core *core) ON_MAIN;

/* Settings that may change while the node runs. */
struct core_settings {
	uint8_t keys[ENVELOPE_KEYS_MAX][AEAD_CLUSTER_KEY_LEN];
	uint8_t key_count; /* 0: those in use stay */
	enum level write_level;
};
/* The core goes over to them within a tenth of a second. Any thread. False: no memory, nothing changes. */
bool core_set(struct core *core, const struct core_settings *settings);

/* Any thread. */
enum core_phase core_phase(const struct core *core);

#endif
