/*
 * sim.h - a deterministic simulation of a cluster in one process: network, clocks and crashes from one seed.
 *
 * Purpose: runs N real cluster cores under simulated time. The same seed always gives the same run, and `trace` is a
 *   hash of all delivered packets and all events. The caller injects faults by setting the fields of these structs. The
 *   tests in tests/sim check the cores with it.
 * Threads: none. Memory: grows with the packets in flight; freed by sim_close().
 * Invariants: 1. only the seed and the caller determine what happens. 2. observers use their own random number
 *   generators.
 * Bounds: SIM_NODES_MAX nodes.
 */
#ifndef TESTS_SIM_ENGINE_SIM_H
#define TESTS_SIM_ENGINE_SIM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/prng.h"
#include "cluster/cluster.h"

enum { SIM_NODES_MAX = 1024, SIM_NOBODY = SIM_NODES_MAX, SIM_TEXT_MAX = 400 };

#define SIM_QUEUE_NS (10 * NS_PER_MS)

struct sim_network {
	double loss, duplicate, corrupt, replay; /* probabilities for each packet */
	uint64_t delay_min_ns, delay_max_ns;
	/*
	 * Bandwidth of each node in each direction, or 0 for no limit. A packet that would be queued for longer than
	 * SIM_QUEUE_NS is lost.
	 */
	uint64_t bytes_per_s;
};

struct sim_node {
	struct cluster cluster;
	struct cluster_config config;
	uint64_t id;        /* ring_member_id() of config.id */
	bool made;          /* between cluster_init() and cluster_deinit() */
	bool up, paused;
	bool duplicate;     /* it has learned that another process uses its id */
	bool leaving, removed; /* it was ordered to leave or drain; it has left */
	uint64_t undrained_ns; /* when a drain was last cancelled */
	uint64_t leave_boot; /* boot id of the last process that was ordered to leave */
	uint64_t started_ns;/* simulated time at which this process started */
	uint64_t anchor_ns; /* simulated time at which its clock showed mono_base */
	uint64_t mono_base, wall_offset_ms;
	uint32_t rate;      /* clock ticks in thousandths of true time */
	uint32_t lives;     /* how often it was started */
	uint64_t timer_ns;  /* simulated time of its next timer in the queue */
	uint64_t clog_from_ns, clog_until_ns; /* its packets in this interval are delayed until the end */
	/* Until then it lacks buffers: a step sends few packets, and half of the incoming ones are lost. */
	uint64_t starved_until_ns;
	uint64_t sending_ns, receiving_ns; /* its network link is busy until then */
	uint64_t disturbed_ns; /* last time a fault touched it or its links */
	uint64_t epoch;     /* current epoch at this process's last step */
	uint64_t highest;   /* highest epoch, across restarts, since it lost its floor */
	uint64_t floor;     /* cluster_epoch_floor(), kept over restarts, unless a fault takes it away */
	struct cluster_memo memo; /* likewise; it counts only with that floor */
	uint64_t probed;    /* probe replies that it has reported */
	struct assemblies *assemblies; /* link/parts.h; NULL: no part has arrived in this life */
	struct sim_packet *held; /* arrived and not taken yet, oldest first */
	struct sim_packet **held_end;
};

/* One node's view of another, and the network path from the first to the second. */
struct sim_pair {
	bool cut;            /* nothing gets through */
	uint64_t clogged_ns; /* packets wait until then */
	/* for observers */
	uint64_t dead_at;    /* since when it considers the other node Dead, or 0 */
	uint64_t saw_suspected, saw_dead; /* first time ever */
	uint64_t suspicion_ns; /* start of the last suspicion, by the suspecting node's clock */
	struct { uint64_t boot; uint32_t incarnation; uint8_t state; } seen; /* its last record of the other node */
	struct { uint64_t boot; uint32_t incarnation; } accused; /* the last process that it suspected itself */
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

/* Callbacks for observers of a run. Each may be NULL, but sim_call() requires called(). */
struct sim_watch {
	void (*started)(struct sim *sim, uint16_t node);
	void (*stopping)(struct sim *sim, uint16_t node); /* its core still exists */
	/* The core has returned an action other than sending a packet. */
	void (*acted)(struct sim *sim, uint16_t node, const struct cluster_action *action);
	void (*stepped)(struct sim *sim, uint16_t node);
	/* A packet has been given to the core; taken: it was not refused. */
	void (*arrived)(struct sim *sim, uint16_t node, const struct sim_packet *packet, bool taken);
	/* The time set by sim_call() is reached. Returns the time of the next call, or 0 for none. */
	uint64_t (*called)(struct sim *sim);
	void (*closing)(struct sim *sim);
};

/*
 * A driver runs the cluster cores instead of the engine, inside complete nodes with their own threads. Packets then
 * wait until the node takes them with sim_receive().
 */
struct sim_driver {
	/* Runs the node until it is idle. The event is a command for it, or CLUSTER_TICK. */
	void (*run)(struct sim *sim, uint16_t node, const struct cluster_event *event);
	/* Steps the node's core with a packet, into sim->actions. False: it takes no more. */
	bool (*step)(struct sim *sim, uint16_t node, const struct cluster_event *event);
	/* When the node must run next: by its clock, UINT64_MAX for never. */
	uint64_t (*deadline)(const struct sim *sim, uint16_t node);
};

/* State that belongs to observers. */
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
	struct sim_packet captured[64]; /* packets recorded for replay attacks */
	/* Receives the packets sent to sim_address(SIM_NOBODY); may be NULL. */
	void (*stranger)(struct sim *sim, uint16_t from, const uint8_t *bytes, uint16_t len);
	char failure[SIM_TEXT_MAX]; /* empty: none */
	/* for observers */
	void *watcher;
	struct stack *stack; /* NULL: nodes are cluster cores and nothing else */
	struct replicas *replicas; /* NULL: nothing uses the in-sync sets and leases */
	bool light;          /* checkers only count: for clusters too large to be compared at every step */
	struct sim_epoch *epochs;
	size_t epoch_count, epoch_size;
	struct sim_proposal *proposals; /* all proposals so far */
	size_t proposal_count, proposal_size;
	struct sim_claim *claims;
	size_t claim_count, claim_size;
	struct sim_vote *votes; /* all votes so far */
	size_t vote_count, vote_size;
	uint64_t index_owner[RING_MEMBERS_MAX];
	uint64_t *taken;    /* hash set of the packets that each process has accepted */
	uint64_t false_dead, suspected_count;
};

static inline struct sim_pair *
sim_pair(const struct sim *sim, uint16_t from, uint16_t to)
{
	return &sim->pairs[(size_t)from * sim->node_count + to];
}

/* Creates a cluster of node_count stopped nodes, which share `config`. */
void sim_create(struct sim *sim, uint64_t seed, uint16_t node_count, const struct cluster_config *config,
    const struct sim_watch *watch);
void sim_close(struct sim *sim);

/* Replaces a node's default name (n1, n2, ...). Call it before the node's first start. */
void sim_name(struct sim *sim, uint16_t node, const char *id);

void sim_start(struct sim *sim, uint16_t node);
void sim_crash(struct sim *sim, uint16_t node);
void sim_pause(struct sim *sim, uint16_t node);
void sim_resume(struct sim *sim, uint16_t node);
void sim_command(struct sim *sim, uint16_t node, enum cluster_event_kind kind);
/* For a command about another member. */
void sim_command_about(struct sim *sim, uint16_t node, enum cluster_event_kind kind, uint16_t other);

/* For a driver: gives the node's core the next packet that waits. False: there is none. */
bool sim_receive(struct sim *sim, uint16_t node);
/* For a driver: carries out sim->actions after a step of the core that sim_receive() did not make. */
void sim_stepped(struct sim *sim, uint16_t node);

/* Makes a node ping another one. */
void sim_probe(struct sim *sim, uint16_t node, uint16_t about);

/* Sets the speed of a node's clock, in thousandths of true time. */
void sim_rate(struct sim *sim, uint16_t node, uint32_t rate);

/* Schedules a call of watch->called(). */
void sim_call(struct sim *sim, uint64_t at_ns);

/* Sends a packet from an address that belongs to no node. */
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

/* Records a failure, unless one is already recorded. */
void sim_fail(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
