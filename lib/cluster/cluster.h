/*
 * cluster.h - membership of a cluster and its numbered topology, as one state machine.
 *
 * Purpose: time, packets and commands come in; packets to send, news of members and new
 *   topologies come out. No clock, no socket, no thread: the caller has them. So the same
 *   code runs in a daemon and, many nodes in one process, in a simulator.
 * Parts: member (what is believed), gossip (how it spreads), probe and phi (who is silent),
 *   join (who may enter), authority (which topology is in force), sync and lease (who leads slots that have copies, and until when), messages
 *   (of the caller, between members).
 *   Packets are sealed and messages acknowledged by lib/link.
 * Threads: none of its own; one caller at a time.
 * Memory: cluster_init() allocates for members_max and link_bytes; nothing grows after.
 * Time: only now.mono_ns is looked at; a wall clock may say what it likes.
 * Invariants: those of the parts; cluster_check() asserts them all. 1. this node is a member of
 *   its own table. 2. the epoch never falls.
 * Bounds: CLUSTER_MEMBERS_MAX members, CLUSTER_ACTIONS_MAX actions and CLUSTER_PACKETS_MAX
 *   packets a step; what does not fit is counted in `cut` and said again later.
 */
#ifndef CLUSTER_CLUSTER_H
#define CLUSTER_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/now.h"
#include "base/prng.h"
#include "base/status.h"
#include "cluster/authority.h"
#include "cluster/dispute.h"
#include "cluster/handover.h"
#include "cluster/lease.h"
#include "cluster/member.h"
#include "cluster/phi.h"
#include "link/envelope.h"
#include "link/link.h"
#include "proto/peer/peer.h"
#include "proto/peer/repl_record.h"
#include "ring/in_sync.h"
#include "ring/presence.h"
#include "ring/table.h"

enum {
	CLUSTER_MEMBERS_MAX = RING_MEMBERS_MAX,
	CLUSTER_SEEDS_MAX = 16,
	CLUSTER_ACTIONS_MAX = 256,
	CLUSTER_PACKETS_MAX = 64, /* a step */
	CLUSTER_HEALTH_MAX = 8,
	CLUSTER_MESSAGE_MAX = LINK_MESSAGE_MAX,
	CLUSTER_VOTES_LEN_MAX = 512 << 10, /* two tables and the records of all members */
};
#define CLUSTER_LEASE_MAX_NS (500 * NS_PER_MS)

/* What a node keeps for its next process, with or without a disk. It must be stored before a step's packets leave. */
struct cluster_memo {
	uint64_t floor; /* cluster_epoch_floor() */
	/* The highest epoch that was in force here, or has this node's vote. The floor also counts mere promises. */
	uint64_t known;
	struct table_trace trace; /* of that epoch */
	struct owner_set owners;  /* of the last table */
	uint8_t factor;           /* its replication factor; 0: not known */
	bool is_inherited;        /* cluster/factor.h */
};

struct cluster_config {
	char id[PEER_ID_MAX + 1];
	uint64_t boot;             /* nonce of this life, never used before: cluster_boot() */
	struct peer_address address, api; /* where packets reach this node; where clients do */
	struct peer_clients clients;      /* how Redis clients reach this node */
	struct peer_address seeds[CLUSTER_SEEDS_MAX];
	uint8_t seed_count;
	uint8_t replication;       /* owners wanted a slot; 0: auto (cluster/factor.h) */
	uint16_t weight;           /* virtual_nodes */
	uint8_t workers;           /* native ports from api.port on */
	uint32_t rack;
	uint16_t members_max;
	uint16_t watchers_max;     /* how many watch one node; all do in clusters up to one more than this */
	bool dead_node_removal_enabled; /* false: monitor only */
	double phi_threshold;
	uint64_t heartbeat_ns;     /* between heartbeats */
	uint64_t gossip_ns;        /* between comparisons of tables */
	uint64_t join_ns;          /* between greetings of the seeds while joining */
	uint64_t reconnect_ns;     /* between attempts to reach dead members and absent seeds */
	uint64_t suspicion_min_ns, suspicion_max_ns; /* Suspected for so long: Dead; min when others agree */
	uint64_t pause_ns;         /* called so much too late: the process was stopped */
	uint64_t dead_delay_ns;    /* Dead for so long: its slots move */
	uint64_t restart_delay_ns; /* the same for a member with a disk that was stopped, if it is longer */
	uint64_t tombstone_ns;     /* Dead and Left are remembered so long, and while they own slots */
	uint64_t settle_ns, found_delay_ns; /* authority.h */
	uint64_t leave_ns;         /* a leaving node waits so long for an epoch without it */
	bool copies;               /* false only in models of membership alone, for all their nodes */
	bool witness;              /* this node votes and grants leases, and never owns slots; wants `copies`, too */
	bool declines_runs;        /* for models of release 0.4.0 with cluster.table_version: 1 */
	uint8_t feature_level;     /* that this node announces; tests lower it to act as an earlier release */
	uint8_t min_feature_level; /* the cluster's minimum is raised to it when all members have it. May change */
	uint32_t memory_mib;       /* of the cache, for others to compare; 0: none. May change between two steps */
	struct peer_settings settings; /* likewise */
	/* Whether a node with the first settings promises its clients less than one with the second. May be NULL. */
	bool (*is_weaker)(const struct peer_settings *own, const struct peer_settings *other);
	uint64_t lease_ns;         /* the length of this node's leases */
	bool serves_cut_off;       /* without replication, this node needs no lease and waits for none */
	struct cluster_memo memo;  /* of the former process; zero: there was none */
	uint64_t disk;             /* id of the disk that keeps this node's votes; 0: it has none */
	uint32_t starts;           /* of processes with that disk */
	uint64_t recovery_wait_ns; /* these four: dormant.h */
	bool empties_on_rollback, syncs_always, saves_snapshots;
	uint8_t keys[ENVELOPE_KEYS_MAX][AEAD_CLUSTER_KEY_LEN];
	uint8_t key_count;
	uint8_t algorithm;         /* enum aead_algorithm; AEAD_NONE: the best */
	bool insecure;             /* clear text */
	char name[ENVELOPE_NAME_MAX + 1]; /* of the cluster */
	uint64_t link_bytes;       /* memory of messages on their way, and as much of those that arrive in pieces */
	uint16_t packet_max;       /* the longest UDP payload of the link, by the MTU (link_init) */
	bool assembles_parts;      /* the caller assembles the bundles that arrive (link/parts.h) */
	uint32_t mutation;         /* mutation.h */
};

enum cluster_event_kind {
	CLUSTER_TICK = 0, /* the deadline passed (or nothing happened) */
	CLUSTER_PACKET,   /* from, data, len; data is decrypted in place */
	CLUSTER_JOIN,     /* from: address of a node to join by */
	CLUSTER_LEAVE,    /* leave for good */
	CLUSTER_DRAIN,    /* give slots away and stay */
	CLUSTER_UNDRAIN,  /* take slots again; nothing once the node leaves */
	CLUSTER_SEED,     /* id: position of a seed, from: where it is to be looked for now */
	CLUSTER_PROBE,    /* id: ping this member now, directly and through others */
	CLUSTER_SAVED,    /* id: what cluster_votes_compose() returned; those bytes are on the disk */
	CLUSTER_KEEP,     /* id: the history that the operator has chosen (dispute.h) */
	CLUSTER_FAREWELL, /* this process was asked to stop */
	CLUSTER_DISMISS,  /* id: this stopped member will not return, so nobody is to wait for it */
	CLUSTER_HANDOVER, /* id: with one slot, this replica is to lead; 0: any */
};

struct cluster_event {
	enum cluster_event_kind kind;
	struct peer_address from;
	uint8_t *data;
	size_t len;
	uint64_t id;
	bool opened;     /* PACKET: the caller has opened it with another envelope of this process */
	uint8_t verdict; /* enum envelope_verdict of that */
};

enum cluster_action_kind {
	CLUSTER_SEND = 1, /* packet of len bytes to `to` */
	CLUSTER_NEWS,     /* something happened to a member */
	CLUSTER_TOPOLOGY, /* cluster_topology() is another one */
	CLUSTER_MESSAGE,  /* from member id's life `boot`; it lies in the event's data or here, until the next step */
	CLUSTER_LOST,     /* the message posted to member id with `tag` will not be acknowledged: it arrived once or never */
};

enum cluster_news {
	CLUSTER_STATE = 1,    /* a member's state is another one */
	CLUSTER_RESTARTED,    /* a member lives a new life */
	CLUSTER_FORGOTTEN,    /* a tombstone's time is over */
	CLUSTER_DUPLICATE,    /* another process uses a member's node id (this node's: see `id`) */
	CLUSTER_REFUSED,      /* this node may not enter: its id is taken, or the table is full */
	CLUSTER_PAUSED,       /* this process was stopped for ns */
	CLUSTER_LEFT,         /* this node has left: stop calling */
	CLUSTER_PROBED,       /* the member that was to be probed answered, after ns */
	CLUSTER_TOO_OLD,      /* the process at `to` is below the minimum feature level, and is ignored */
	CLUSTER_WEAKER,       /* this new node does not join, as the process at `to` has the settings `stricter` */
	CLUSTER_BELOW_FLOOR,  /* this node cannot run beside the member `id` (FEATURE_FLOOR): stop calling */
};

struct cluster_action {
	enum cluster_action_kind kind;
	struct peer_address to; /* SEND; NEWS: of the member, or of the other process that uses its id */
	const uint8_t *packet; /* in cluster_actions.packets */
	uint16_t len;
	uint16_t part_len;     /* SEND: the caller cuts it into datagrams of this length (link/parts.h); 0: it is one */
	bool priority;         /* probes, heartbeats, gossip: before any data */
	bool accepts_runs;     /* SEND of data: the receiver has announced LINK_ACCEPTS_RUNS */
	uint16_t peer;         /* SEND of data: the link's number for the receiver, from 0 */
	enum cluster_news news;
	uint64_t id, ns;
	uint64_t boot, tag;
	struct view message;
	uint32_t incarnation;
	uint8_t state, state_before; /* enum peer_state */
};

/* The caller's; emptied at the start of each step. */
struct cluster_actions {
	uint32_t count, packet_count;
	bool genuine; /* the packet that came in proved itself */
	enum envelope_verdict verdict; /* on the packet of the event */
	struct cluster_action list[CLUSTER_ACTIONS_MAX];
	uint8_t packets[CLUSTER_PACKETS_MAX][UDP_PAYLOAD_MAX];
};

struct cluster_counters {
	uint64_t packets_in, packets_out, bytes_in, bytes_out;
	uint64_t refused[ENVELOPE_VERDICT_COUNT]; /* by enum envelope_verdict */
	uint64_t malformed;  /* genuine, but not to be read */
	uint64_t former_life;/* meant for a former life of this node, or not for it at all */
	uint64_t unknown;    /* from a life that is not in the table */
	uint64_t unknown_sections;
	uint64_t cut;        /* actions or packets that did not fit the step */
	uint64_t records_cut;/* records that did not fit their packet */
	uint64_t refutations, suspicions, convictions, probes, pauses, duplicates, full;
	uint64_t changes;    /* of any member's state: the membership version */
};

struct cluster {
	struct cluster_config config;
	struct envelope envelope;
	struct members members;
	struct authority authority;
	struct sync *sync;     /* NULL: this node keeps no copies */
	struct lease lease;
	struct dispute dispute;
	struct handover handover;
	struct link link;
	struct prng prng;
	struct member *self;
	uint8_t standing;      /* enum peer_state that this node claims when nobody contradicts */
	bool begun, refused, left;
	bool has_floor;        /* all running members know that FEATURE_FLOOR is the minimum, so this node may serve */
	struct peer_settings stricter; /* of the last CLUSTER_WEAKER */
	struct cluster_counters counters;
	double quantile_probe, quantile_suspect;
	uint32_t health;       /* 0: fine; up to CLUSTER_HEALTH_MAX: doubt yourself first */
	uint64_t heartbeats;   /* sent in this life; who forgot us and who did not hear the same numbers */
	uint64_t heartbeat_next_ns, gossip_next_ns, reconnect_next_ns, watch_next_ns, leave_at_ns;
	uint64_t urgent_ns;    /* own news goes out then; 0: none */
	uint64_t deadline_ns, last_ns, guard_until_ns;
	uint64_t heard_ns;     /* last packet of any member; 0: none yet */
	uint64_t former_ns;    /* last asked whether a former life of this node lives */
	uint64_t too_old_ns;   /* the next CLUSTER_TOO_OLD is not before this */
	uint64_t echo_ns;      /* when members are asked next for their minimum feature level */
	uint64_t weaker_ns;    /* the same for CLUSTER_WEAKER */
	uint64_t peers_digest; /* members.digest when the link was last told who can be reached */
	uint64_t clients_learned; /* changes of levels or of a restored record; no action reports them */
	uint64_t digest_from;  /* id where the next comparison of tables begins */
	uint16_t hot_from;     /* position where passing on goes on */
	uint16_t recent;       /* place of the member that was asked for last */
	bool watch_dirty;
	/* of the step in progress */
	uint64_t now_ns;
	struct cluster_actions *actions;
};

struct cluster_member_view {
	char id[PEER_ID_MAX + 1];
	struct peer_address address, api;
	struct peer_clients clients;
	uint8_t state; /* enum peer_state; a witness that is up is Alive */
	double phi;    /* 0 when others watch it */
	uint32_t incarnation, rack;
	uint64_t boot;
	uint64_t heard_ns; /* mono_ns of the last packet from it; 0: none yet */
	uint64_t awaited_ns; /* it was stopped, and keeps its slots for so much longer; 0: it is not awaited */
	uint32_t memory_mib; /* of its cache; 0: not known */
	struct peer_settings settings;
	uint16_t weight;
	uint8_t feature_level;
	uint8_t replication; /* the factor that it is known to be configured with, or 0 */
	bool self, watched; /* watched: this node judges its heartbeats */
	bool witness;       /* it votes and owns nothing */
	bool has_disk;      /* it runs with persistence */
	bool was_stopped;   /* it is Suspected or Dead, and had said that it would stop */
};

/* A plain snapshot for people and programs. */
struct cluster_view {
	uint64_t epoch, changes;
	uint64_t heartbeat_ns;
	double phi_threshold;
	uint32_t ring_size;
	uint8_t replication_factor;
	bool changes_version;   /* the cluster is to move to another version of the table, or is on its way */
	bool copied;            /* by the table in force several nodes have a copy of each slot; the rest is for this case */
	uint64_t lease_ns;      /* cluster_lease_ns() */
	uint64_t leases_expired;/* times it ended before the next one was granted */
	uint64_t slots_emptied; /* slots that lost their data, as all who had everything are gone */
	bool has_disks;         /* the table names disks, so persistence is in effect; the rest is for this case */
	bool stopped;           /* the operator has stopped the cluster */
	uint64_t rollbacks;     /* slots that were rolled back since tables name disks */
	uint64_t recovery_ns;   /* mono_ns at which dormant slots stop waiting for missing candidates */
	bool awaits_table;      /* a missing disk may have a later table (recovery.h); that wait has no end */
	bool is_disputed;       /* the node refuses requests because of rivals (dispute.h) */
	struct peer_history history;
	struct dispute_rival rivals[DISPUTE_RIVALS_MAX];
	uint32_t rival_count;
	uint8_t min_feature_level;
	uint16_t count;
	struct cluster_member_view members[CLUSTER_MEMBERS_MAX];
};

/* Sensible values for everything but id, boot, address, name, seeds and keys. */
void cluster_config_default(struct cluster_config *config);
/* Sets what depends on the heartbeat interval. */
void cluster_config_interval(struct cluster_config *config, uint64_t heartbeat_ns);

/* False: no memory. cluster_deinit() wipes keys. */
bool cluster_init(struct cluster *cluster, const struct cluster_config *config, struct now now, uint64_t seed);
void cluster_deinit(struct cluster *cluster);

/* One event in, actions out. Packets in actions live until the next step with them. */
void cluster_step(struct cluster *cluster, struct now now, const struct cluster_event *event,
    struct cluster_actions *actions);

/*
 * Which owners are in sync, by the table in force (ring/in_sync.h); NULL: this table has no copies. Lives until the next step.
 */
const struct ring_in_sync *cluster_marks(const struct cluster *cluster);

/* Whether this node has data of slots that it does not own any more, and that their owners do not have yet. */
bool cluster_keeps(const struct cluster *cluster);
/* Others can do without this node: it owns nothing, and keeps nothing that they do not have. */
bool cluster_is_free(const struct cluster *cluster);

/* Whether the table in force means this life of the node. If not, the node leads nothing, and has no part in copies. */
bool cluster_is_named(const struct cluster *cluster);

/* Whether the operator has stopped the cluster, and with it this process. */
static inline bool
cluster_is_stopped(const struct cluster *cluster)
{
	return cluster->authority.committed.stopped && cluster_is_named(cluster);
}

/* Whether this process must end, and the next one start without its data and its epoch floor (dispute.h). */
static inline bool
cluster_has_yielded(const struct cluster *cluster)
{
	return cluster->dispute.yield_ns != 0 && cluster->now_ns >= cluster->dispute.yield_ns;
}

/* The lowest feature level (proto/peer/feature.h) of the members that run or own slots. */
uint8_t cluster_feature_level(const struct cluster *cluster);
/*
 * The same without the owners whose records have not arrived yet, as just after a start. Clients are served by this
 * level: should such an owner be older, it refuses what it does not know, like one that has just joined.
 */
uint8_t cluster_known_feature_level(const struct cluster *cluster);
/* The highest level whose formats may be stored. */
uint8_t cluster_stored_level(const struct cluster *cluster);
/* Fills ring->boots and ring->has_disks, for a snapshot of the current topology. */
void cluster_boots(const struct cluster *cluster, struct ring_snapshot *ring);
/* Finds out which of the processes that a snapshot names are still running. The snapshot may be of an older epoch. */
void cluster_presence(const struct cluster *cluster, const struct ring_snapshot *ring, struct ring_presence *presence);

/* Whether this node hears a majority of the members. It notices a loss with the authority's next tick. */
bool cluster_hears_majority(const struct cluster *cluster);

/* Whether this life of the node has a vote on the next table. */
bool cluster_votes(const struct cluster *cluster);

/* The nonce of a life, of a random number and the boot id that clients know (proto/native/native.h), which is not 0. */
uint64_t cluster_boot(uint64_t drawn, uint16_t native);
/*
 * Sets the boot ids that clients know, by position in the current table; 0 for a member that is unknown or does not
 * replicate. Returns whether the table has copies, and all its owners replicate.
 */
bool cluster_outcomes(const struct cluster *cluster, uint16_t boots[RING_MEMBERS_MAX]);
/* The same for the processes that are running by now, which no table may name yet; 0 for an unknown member. */
void cluster_running_boots(const struct cluster *cluster, uint16_t boots[RING_MEMBERS_MAX]);

/*
 * Until when this node may answer for the slots that it leads: mono_ns, 0 when it has no lease. A new leader waits for
 * cluster_lease_wait_ns() from the moment it knows the table that names it.
 */
uint64_t cluster_lease_ns(const struct cluster *cluster);
uint64_t cluster_lease_wait_ns(const struct cluster *cluster);
/* The same wait, or a longer one while leases of a table without replication may be running. */
uint64_t cluster_takeover_wait_ns(const struct cluster *cluster);
/* Whether this node may answer only under a lease. */
bool cluster_needs_lease(const struct cluster *cluster);

/*
 * True: no lease is left that this member got under older tables, so that a new leader need not wait for it any longer. Known soon after a new table, and only of
 * members that have been silent for longer than a lease lasts. False may become true with any step.
 */
bool cluster_lease_has_expired(const struct cluster *cluster, struct now now, uint64_t id);

/* What a leader says about a replica of its slots, so that the next epoch names it in sync, or no longer. */
enum cluster_claim {
	CLUSTER_RESYNCED = 1, /* it holds everything of the slots that this node leads */
	CLUSTER_SILENT = 2, /* it does not acknowledge. Of the node itself: it is about to stop and leads nothing any more */
	CLUSTER_NO_DATA = 4,  /* about the node itself: the table counts on it for slots whose data it does not have */
	CLUSTER_UNFREEZE = 8, /* about the node itself: a write waits in a frozen slot that it leads (ring/in_sync.h) */
};

struct cluster_report {
	uint64_t id, boot;            /* the boot id is ignored in a claim about this node itself */
	uint8_t claim;                /* enum cluster_claim */
	uint64_t epoch;               /* of the table under which the claim was made */
	const struct slot_set *slots; /* CLUSTER_RESYNCED: the resynchronized slots; NULL: all that this node leads */
};

/*
 * Replaces this node's claims. Not during a step. The caller may still work under an older table than the cluster
 * does. So a claim is dropped if it names another epoch than the current one, or if it is CLUSTER_RESYNCED and leaves
 * out a slot that the replica needs from this node.
 */
void cluster_report(struct cluster *cluster, struct now now, const struct cluster_report *reports, uint32_t count);

/* Takes a REPL_REPORT from a member's process, which may be this one. Not during a step. */
void cluster_take_report(struct cluster *cluster, struct now now, uint64_t id, uint64_t boot,
    const struct repl_record *report);

/*
 * Returns the slots that tables have declared empty since the last call. A caller that skips a table learns from this
 * that its data of these slots are out of date.
 */
void cluster_take_emptied(struct cluster *cluster, struct slot_set *slots);

enum cluster_post {
	CLUSTER_POST_OK,
	CLUSTER_POST_BUSY,        /* so much waits already, for this member or for all; nothing was taken */
	CLUSTER_POST_UNREACHABLE, /* unknown, Dead or Left, or this node itself */
};

/*
 * Queues a message (head, then body; copied; at most CLUSTER_MESSAGE_MAX bytes together) for the life
 * of member `id` that is known now. Its packets leave with the next steps, and so cluster_deadline() is now:
 * post all there is, then step. It is handed over there at most once, in no promised order. `tag` comes back in
 * CLUSTER_LOST, exactly once, when it is known that it will not be acknowledged: the member died, left, restarted
 * or forgot, or LINK_GIVE_UP_NS passed. Nothing comes back of one that arrived, or after CLUSTER_LEFT.
 * Not during a step.
 */
enum cluster_post cluster_post(struct cluster *cluster, struct now now, uint64_t id, struct view head, struct view body,
    uint64_t tag);
/*
 * When the link to a member last made progress while more data waited, in either direction, or when this process
 * last resumed after a pause. An answer that is late for these reasons says nothing against the member. 0: never.
 */
uint64_t cluster_bulk_ns(const struct cluster *cluster, uint64_t id);

/*
 * The route to a member carries UDP payloads of at most packet_max bytes; 0: it sets no limit. This holds until the
 * member restarts. Returns whether it is news. Not during a step.
 */
bool cluster_set_route(struct cluster *cluster, const struct member *member, uint16_t packet_max);

/* Somebody who is up, or expected back soon, has this address; this node itself, too. */
bool cluster_lives_at(const struct cluster *cluster, const struct peer_address *address);

/* When to step next though nothing happens: mono_ns. */
uint64_t cluster_deadline(const struct cluster *cluster);

/* The topology in force; epoch 0: none yet. Lives until the next step. */
static inline const struct ring_topology *
cluster_topology(const struct cluster *cluster)
{
	return &cluster->authority.committed.ring;
}

/* Of an epoch that this node had in force: whether nothing can have been decided since that it does not know. */
static inline bool
cluster_follows(const struct cluster *cluster, uint64_t epoch)
{
	return epoch == cluster->authority.follows || epoch == cluster->authority.committed.ring.epoch;
}

/* The same, or at least no table since has taken this process for lost (ring/tenure.h). */
static inline bool
cluster_keeps_tenure(const struct cluster *cluster, uint64_t epoch)
{
	return cluster->authority.tenure_from <= epoch;
}

/* The highest epoch in force or voted on here. A later process of this node votes only above it. */
uint64_t cluster_epoch_floor(const struct cluster *cluster);
struct cluster_memo cluster_memo(const struct cluster *cluster);
bool cluster_memo_equal(const struct cluster_memo *a, const struct cluster_memo *b);

/* With a disk: whether the votes have changed since CLUSTER_SAVED. No vote leaves before it is saved. */
static inline bool
cluster_has_unsaved_votes(const struct cluster *cluster)
{
	return cluster->authority.saved != cluster->authority.changes;
}

/* Writes at most CLUSTER_VOTES_LEN_MAX bytes. Returns the id for CLUSTER_SAVED. */
uint64_t cluster_votes_compose(const struct cluster *cluster, struct writer *out);
/* Takes those bytes back, before the first step. Returns false if they are malformed; the cluster is unusable then. */
bool cluster_votes_restore(struct cluster *cluster, struct view bytes) MUST_USE;
/*
 * For tools: finds the sections of the current table and of the members' records in those bytes. They may be empty.
 * Returns the id of the history.
 */
uint32_t cluster_votes_split(struct view bytes, struct reader *table, struct reader *members);

void cluster_view(const struct cluster *cluster, struct now now, struct cluster_view *view);

void cluster_check(const struct cluster *cluster);

const char *cluster_news_name(enum cluster_news news);

#endif
