/*
 * sim.h - a cluster in one process: network, clocks and crashes made from one seed.
 *
 * Purpose: runs N real cluster cores under simulated time. The same seed gives the same run to the bit: trace is a hash of every packet delivered and all
 *   news. The caller sets what stands here, and so makes faults. Tests judge the cores by it (tests/sim), and `slipring rehearse` tries
 *   out what an operator is about to do.
 * Threads: none. Memory: grows with packets in flight; ends with sim_close().
 * Invariants: 1. nothing but the seed and the caller decides what happens. 2. those who watch draw their random numbers elsewhere.
 * Bounds: SIM_NODES_MAX nodes.
 */
#ifndef SIM_SIM_H
#define SIM_SIM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/prng.h"
#include "cluster/cluster.h"

enum { SIM_NODES_MAX = 1024, SIM_NOBODY = SIM_NODES_MAX, SIM_TEXT_MAX = 400 };

#define SIM_QUEUE_NS (10 * NS_PER_MS)

struct sim_network {
	double loss, duplicate, corrupt, replay; /* chances a packet */
	uint64_t delay_min_ns, delay_max_ns;
	uint64_t bytes_per_s; /* of each node's cable, each way; 0: any rate. A packet that would wait longer than SIM_QUEUE_NS is lost */
};

struct sim_node {
	struct cluster cluster;
	struct cluster_config config;
	uint64_t id;        /* ring_member_id() of config.id */
	bool made;          /* cluster_init() was called and cluster_deinit() not */
	bool up, paused;
	bool duplicate;     /* was told that another process uses its id */
	bool leaving, removed; /* told to leave or drain; has left */
	uint64_t undrained_ns; /* when it was last told to stay after all */
	uint64_t leave_boot; /* the last life that was told so */
	uint64_t started_ns;/* simulated time of this life's start */
	uint64_t anchor_ns; /* simulated time at which its clock showed mono_base */
	uint64_t mono_base, wall_offset_ms;
	uint32_t rate;      /* clock ticks in thousandths of true time */
	uint32_t lives;
	uint64_t timer_ns;  /* simulated time of its next timer in the queue */
	uint64_t clog_from_ns, clog_until_ns; /* what is sent to it or by it then arrives afterwards */
	uint64_t starved_until_ns; /* until then it lacks buffers: few packets leave a step, half of what arrives is lost */
	uint64_t sending_ns, receiving_ns; /* its cable is busy until then */
	uint64_t disturbed_ns; /* last time a fault touched it or its links */
	uint64_t epoch;     /* in force at its last step in this life */
	uint64_t highest;   /* epoch in force in any life since it lost its floor */
	uint64_t floor;     /* cluster_epoch_floor(), kept over restarts, unless a fault takes it away */
	uint64_t known;     /* cluster_epoch_known(), likewise */
	uint64_t probed;    /* answers to probes that it told of */
	struct sim_packet *held; /* arrived and not taken yet, oldest first */
	struct sim_packet **held_end;
};

/* Of one node about another, or from one to another. */
struct sim_pair {
	bool cut;            /* nothing gets through */
	uint64_t clogged_ns; /* packets wait until then */
	/* of those who watch */
	uint64_t dead_at;    /* holds it for Dead since then; 0: does not */
	uint64_t saw_suspected, saw_dead; /* first time ever */
	uint64_t suspicion_ns; /* began last, by the clock of the node that suspects */
	struct { uint64_t boot; uint32_t incarnation; uint8_t state; } seen; /* what it believed last */
	struct { uint64_t boot; uint32_t incarnation; } accused; /* what it last suspected of its own */
};

struct sim_packet {
	struct sim_packet *next;
	uint64_t number;    /* copies of one packet share it */
	uint64_t sent_ns;
	uint16_t from, to, len;
	bool corrupted;
	uint8_t bytes[UDP_PAYLOAD_MAX];
};

struct sim_event {
	uint64_t at_ns, order;
	struct sim_packet *packet; /* NULL: a timer */
	uint16_t node;
};

struct sim;

/* Who is told of a run while it goes on. Any of these may be NULL; called() only without sim_call(). */
struct sim_watch {
	void (*started)(struct sim *sim, uint16_t node);
	void (*stopping)(struct sim *sim, uint16_t node); /* its core is still there */
	/* The core said so: anything but a packet to be sent. */
	void (*acted)(struct sim *sim, uint16_t node, const struct cluster_action *action);
	void (*stepped)(struct sim *sim, uint16_t node);
	/* A packet has been given to the core; taken: it was not refused. */
	void (*arrived)(struct sim *sim, uint16_t node, const struct sim_packet *packet, bool taken);
	/* The time of sim_call() has come; returns the next one, 0: none. */
	uint64_t (*called)(struct sim *sim);
	void (*closing)(struct sim *sim);
};

/*
 * Runs the cluster cores in the engine's place, inside whole nodes with threads of their own. Packets then wait until
 * the node takes them by sim_receive().
 */
struct sim_driver {
	/* The node does all that it can do now. The event is a command for it, or CLUSTER_TICK. */
	void (*run)(struct sim *sim, uint16_t node, const struct cluster_event *event);
	/* Steps the node's core with a packet, into sim->actions. False: it takes no more. */
	bool (*step)(struct sim *sim, uint16_t node, const struct cluster_event *event);
	/* When the node must run next: by its clock, UINT64_MAX for never. */
	uint64_t (*deadline)(const struct sim *sim, uint16_t node);
};

/* What those who watch keep. */
struct stack;
struct replicas;
struct sim_epoch;
struct sim_proposal;
struct sim_claim;
struct sim_vote;

struct sim {
	const struct sim_watch *watch;
	const struct sim_driver *driver; /* NULL: the engine steps the cores */
	uint64_t seed, now_ns, trace, order, packet_number, delivered, steps;
	struct prng prng;
	struct sim_network network;
	bool verbose;
	uint16_t node_count;
	struct sim_node *nodes;
	struct sim_pair *pairs; /* sim_pair() */
	uint16_t *by_id;     /* open hash of nodes, by id; node + 1 */
	uint32_t by_id_mask;
	struct sim_event *heap;
	size_t heap_count, heap_size;
	struct cluster_actions actions;
	struct sim_packet *free_packets;
	struct sim_packet captured[64]; /* an attacker's: sent again later, whole */
	/* Gets what is sent to sim_address(SIM_NOBODY); may be NULL. */
	void (*stranger)(struct sim *sim, uint16_t from, const uint8_t *bytes, uint16_t len);
	char failure[SIM_TEXT_MAX]; /* empty: none */
	/* of those who watch */
	void *watcher;
	struct stack *stack; /* NULL: nodes are cluster cores and nothing else */
	struct replicas *replicas; /* NULL: nobody does anything with marks and leases */
	bool light;          /* checkers only count: for clusters too large to be compared at every step */
	struct sim_epoch *epochs;
	size_t epoch_count, epoch_size;
	struct sim_proposal *proposals; /* all that were drawn up */
	size_t proposal_count, proposal_size;
	struct sim_claim *claims;
	size_t claim_count, claim_size;
	struct sim_vote *votes; /* all that were given */
	size_t vote_count, vote_size;
	uint64_t index_owner[RING_MEMBERS_MAX];
	uint64_t *taken;    /* numbers of the packets that lives took, by hash */
	uint64_t false_dead, suspected_count;
};

static inline struct sim_pair *
sim_pair(const struct sim *sim, uint16_t from, uint16_t to)
{
	return &sim->pairs[(size_t)from * sim->node_count + to];
}

/* A cluster of node_count nodes that are down; config is their common part. */
void sim_create(struct sim *sim, uint64_t seed, uint16_t node_count, const struct cluster_config *config, const struct sim_watch *watch);
void sim_close(struct sim *sim);

/* Another name than n1, n2...; before the node's first start. */
void sim_name(struct sim *sim, uint16_t node, const char *id);

void sim_start(struct sim *sim, uint16_t node);
void sim_crash(struct sim *sim, uint16_t node);
void sim_pause(struct sim *sim, uint16_t node);
void sim_resume(struct sim *sim, uint16_t node);
void sim_command(struct sim *sim, uint16_t node, enum cluster_event_kind kind);

/* For a driver: gives the node's core the next packet that waits. False: there is none. */
bool sim_receive(struct sim *sim, uint16_t node);
/* For a driver: the node's core has made another step than by sim_receive(). Carries out sim->actions. */
void sim_stepped(struct sim *sim, uint16_t node);

/* The node is to ping another one. */
void sim_probe(struct sim *sim, uint16_t node, uint16_t about);

/* From now on its clock ticks in thousandths of true time. */
void sim_rate(struct sim *sim, uint16_t node, uint32_t rate);

/* watch->called() is called then. */
void sim_call(struct sim *sim, uint64_t at_ns);

/* A packet from an address where no node is. */
void sim_stranger_send(struct sim *sim, uint16_t to, const uint8_t *bytes, uint16_t len);

/* Notes that a fault touches a node now. */
void sim_disturb(struct sim *sim, uint16_t node);

/* Runs until a simulated time, or a failure. */
void sim_run(struct sim *sim, uint64_t until_ns);

struct now sim_now(const struct sim *sim, uint16_t node);
struct peer_address sim_address(uint16_t node);

static inline uint64_t
sim_id(const struct sim *sim, uint16_t node)
{
	return sim->nodes[node].id;
}

/* The node with an id, or SIM_NOBODY. */
uint16_t sim_find(const struct sim *sim, uint64_t id);

/* First failure wins. */
void sim_fail(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
