/*
 * authority.h - who decides the next epoch, behind one small interface.
 *
 * Purpose: a topology is numbered; this module decides what stands under each number.
 *   Everything else only asks for the table in force and passes messages on, so that
 *   another authority can take this one's place.
 * How: this one has no leader. Epoch n+1 is one decision by the members that
 *   own slots in epoch n, each counting with the life (boot nonce) that epoch n names:
 *   two rounds of ballots, PREPARE / PROMISE and ACCEPT / ACCEPTED, as in Lamport's
 *   "Paxos made simple" (2001), a value being a table's digest. Two majorities of one
 *   set share a voter, and that voter remembers; so a number has one table, ever.
 *   Normally the live voter with the lowest id proposes, the next one a little later, and
 *   nobody for a second after voting for another's ballot, unless that one falls silent.
 *   What is proposed is what membership says, and only while a majority of the known
 *   members is in view and nothing has changed for a moment.
 * Restarts: a voter that restarted has forgotten its promises. It is a new life and
 *   counts again from the next epoch on, which its return brings about. When so many
 *   restarted (or are Dead for dead_delay) that the others are no majority, any lives of
 *   epoch n's members may decide, still by a majority of them all, but under a number at
 *   least AUTHORITY_RECOVERY_SKIP further on, so that an epoch that the forgotten ones may have
 *   decided is not given twice. Numbers of recoveries depend on the table they start
 *   from (recovery_class): who votes on one number is of one electorate. trace.h says whose keys outlast it.
 * Disks: a node with a disk saves its votes before it answers (votes.c). If a table names its disk, it keeps its vote
 *   across restarts, so a power loss of all nodes needs no recovery. See also recovery.h and history.h.
 * Founding: epoch 0 has no voters; there the configured seeds and the node itself stand
 *   for them, and a majority of that list must be in view. Nodes vote only for lists
 *   equal to their own, and only if no live member has a table. Numbers start above every floor: the highest
 *   epoch that a voter knew in a former life, when whoever runs it kept that number.
 * Dead takes slots away only after dead_delay, and never in monitor-only mode. A node
 *   index stays with its member (RING_LEFT) and is given to no other.
 * Copies: with them a table also says who is in sync in which slot (sync.h), and its voters are few.
 * Threads: none. Memory: by value, some 130 KiB, and that of sync.h.
 * Invariants: 1. committed.ring.epoch never falls. 2. what was accepted was promised.
 *   3. votes counted belong to the ballot in progress. 4. every table held is without fault.
 * Bounds: AUTHORITY_OUT_MAX messages a call, and so many voters asked at once: each vote that comes asks
 *   one more. A round is given up when no vote came for a second, however many voters there are.
 */
#ifndef CLUSTER_AUTHORITY_H
#define CLUSTER_AUTHORITY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/prng.h"
#include "cluster/member.h"
#include "cluster/owner_set.h"
#include "cluster/trace.h"
#include "proto/peer/in_sync.h"
#include "proto/peer/peer.h"
#include "ring/table.h"

enum {
	AUTHORITY_FOUNDERS_MAX = 17,  /* 16 seeds and the node itself */
	AUTHORITY_OUT_MAX = 32,
	AUTHORITY_RECOVERY_SKIP = 64,
	AUTHORITY_ASKED_MAX = 4,
};

struct sync; /* sync.h */

struct authority_config {
	uint64_t id, boot; /* of this node */
	struct peer_address founders[AUTHORITY_FOUNDERS_MAX]; /* seeds and the node itself, each once */
	uint8_t founder_count;
	uint8_t replication;        /* of a first table, unless the members ask for another */
	bool removal;               /* false: monitor only */
	bool witness;               /* this node votes, and proposes only if no other does */
	uint64_t dead_delay_ns;     /* Dead so long, and a majority in view: its slots move */
	uint64_t restart_delay_ns;  /* the same for a member with a disk that was stopped, if it is longer */
	uint64_t settle_ns;         /* nothing new for so long: propose */
	uint64_t found_delay_ns;    /* after start: found a cluster, vote with a new life */
	uint64_t epoch_floor;       /* highest epoch known from former lives; 0: none */
	uint64_t epoch_known;       /* highest one that was in force in a former life, or had its vote */
	struct table_trace trace;   /* of that one */
	struct owner_set former_owners; /* in the last table of the former life */
	struct sync *sync;          /* NULL: this node keeps no copies, and takes no table with them */
	uint64_t silence_ns;        /* who lives and is within reach has been heard after so long */
	uint64_t lease_wait_ns;     /* no lease lasts longer (lease.h) */
	uint64_t disk;              /* as in struct peer_record */
	uint32_t starts;            /* of processes with this disk */
	uint64_t recovery_wait_ns;  /* these four: dormant.h */
	bool empties_on_rollback, syncs_always, saves_snapshots;
	uint32_t mutation;
};

/* A topology with the lives that may vote on the next one. */
struct authority_table {
	struct ring_topology ring;
	uint64_t boots[RING_MEMBERS_MAX]; /* by position */
	uint64_t digest;                  /* of epoch, ring and boots; with copies, of all */
	bool copied;                      /* several owners hold a slot's items; the rest is for this case */
	uint64_t voters[RING_MEMBERS_MAX / 64]; /* who of those Alive votes, by position */
	struct ring_in_sync *marks;         /* room of its own; NULL: this node keeps no copies */
	bool has_disks;                   /* the table names disks, and then has copies; the rest is for this case */
	bool stopped;                     /* the operator has stopped the processes that it names */
	uint64_t rollbacks;               /* slots that were rolled back, by this table and all earlier ones */
	uint64_t disks[RING_MEMBERS_MAX]; /* by position; 0: the process has none */
};

struct authority_ballot {
	uint32_t round; /* 0: none */
	uint64_t proposer;
};

enum authority_phase {
	AUTHORITY_IDLE = 0, AUTHORITY_PREPARING, AUTHORITY_FETCHING, AUTHORITY_ACCEPTING,
	AUTHORITY_SAVING, /* the proposal is decided, and becomes current when it is on this node's disk (recovery.h) */
};

/* The current table may not be the last one (recovery.h). */
struct authority_doubt {
	uint64_t since_ns; /* 0: no ballot has shown that */
	uint32_t vouching; /* voters, at the last ballot */
	uint64_t refuting_ns; /* since when ballots wait for voters that have not had the next table (trace.h), or 0 */
	bool is_outdated;  /* a voter knows of a later epoch */
	bool accepts_loss; /* the operator has ended the wait */
};

struct authority {
	struct authority_config config;
	struct prng prng;
	struct authority_table committed;
	uint64_t follows; /* the epoch in force before; 0: something may have been decided in between that this node does not know */
	uint64_t start_ns, floor, founding_digest, conflicts;
	uint64_t known; /* highest epoch that was in force here, or has this node's vote, in this life or a former one */
	struct table_trace trace; /* of that epoch */
	uint64_t tenure_from; /* since this epoch, no table has taken this process for lost */
	uint64_t leased_ns;   /* the end of its lease (lease.h) */
	bool has_founded;     /* the current table is the cluster's first, and has had this node's vote */
	bool founds_inherited; /* a first table would continue a cluster of an earlier release (factor.h) */
	uint64_t slots_emptied; /* slots that lost their data, as all who were in sync are gone */
	uint64_t slots_restored; /* slots that eligible replicas took over from the last in-sync nodes */
	bool has_seen_loss;      /* slots were emptied or rolled back since this process had its first table */
	uint64_t alone_ns; /* last time without a majority in view */
	bool alone;        /* no majority was in view at the last tick */
	struct peer_levels levels;
	/* history.h */
	struct peer_history history, sender_history; /* of `committed`; in the packet that is being read */
	bool reads_data;   /* that is one of the link */
	bool is_disputed;  /* dispute.h, rule 2 */
	struct authority_doubt doubt;
	/* acceptor of epoch `instance` */
	uint64_t instance;
	uint64_t voted; /* the highest epoch on which a later process of this node must not vote again */
	struct authority_ballot promised, accepted_ballot;
	struct authority_table accepted;
	uint64_t accepted_first; /* digest of the first table accepted since that in force; 0: none */
	bool accepted_others;    /* and others after it, or for somebody who knows of a higher epoch than that in force */
	bool accepted_intact;    /* the proposer of the last one has found that this process holds all its slots */
	struct peer_ballot waiting; /* an ACCEPT whose table is on its way here, and whose it is; digest 0: none */
	uint64_t waiting_from;
	uint64_t changes, saved; /* with a disk: of votes and tables; how many of them are on it */
	struct { struct peer_ballot answer; uint64_t to, changes, since_ns; } unsaved; /* a waiting vote, or kind 0 */
	uint8_t timeouts;     /* recent ballots that disks were too slow for; each doubles a round's time */
	uint64_t adopted_ns;  /* the current table's arrival */
	uint64_t accepted_ns; /* last vote for a table */
	uint64_t voted_ns; /* since when another's round has its time; 0: nobody's since our own last one */
	/* proposer */
	enum authority_phase phase;
	struct authority_ballot ballot, best;
	uint64_t best_digest, best_from;
	uint64_t decided_at; /* SAVING: the count of `changes` that includes the proposal */
	uint64_t told; /* highest epoch that a voter knows of */
	struct peer_trace holders; /* what all promises say (trace.h) */
	uint32_t refuting; /* promises of voters that are sure to have voted for no later table */
	struct authority_table proposal;
	uint64_t votes[RING_MEMBERS_MAX / 64];
	uint32_t vote_count, round_seen;
	uint16_t asked; /* voters at positions below have been asked; from there on the next ones are */
	uint64_t round_ns, resend_ns, retry_ns; /* round began, or its last vote came; send again; not before */
	uint64_t differs_ns, wanted_digest, changed_ns; /* since when the table is not what is wanted */
	/* a table on its way here */
	struct authority_table coming;
	uint64_t here[RING_MEMBERS_MAX / 64];
	uint32_t here_count;
	uint32_t marks_here; /* bit i: range i */
	bool coming_decided; /* it is in force somewhere */
	uint64_t coming_ns;  /* its first part came */
	struct { uint64_t digest, ns; } asked_for[AUTHORITY_ASKED_MAX]; /* tables, and when */
	uint64_t next_ns;
	uint64_t now_ns; /* of the call in progress */
};

enum authority_out_kind {
	AUTHORITY_BALLOT = 1, /* send `ballot` */
	AUTHORITY_BALLOT_TABLE = 2, /* the same, and the proposed table with it */
	AUTHORITY_ASK = 3,    /* ask for the table of ballot.epoch and ballot.digest */
};

struct authority_out {
	struct {
		uint64_t to; /* id */
		uint8_t kind; /* enum authority_out_kind */
		struct peer_ballot ballot;
	} list[AUTHORITY_OUT_MAX];
	uint32_t count;
	bool committed; /* the table in force is another one */
};

void authority_init(struct authority *authority, const struct authority_config *config, uint64_t now_ns, uint64_t seed);

/* Other founders. Nothing changes once there is a table, or this node has accepted a proposal for the first one. */
void authority_founders(struct authority *authority, const struct peer_address *founders, uint8_t count);

/* Time passed, or membership changed. */
void authority_tick(struct authority *authority, const struct members *members, uint64_t now_ns,
    struct authority_out *out);

/* When to tick next, mono_ns. */
uint64_t authority_deadline(const struct authority *authority);

/* A ballot from a member (whose life is boot). */
void authority_ballot(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t from,
    uint64_t boot, const struct peer_ballot *ballot, struct authority_out *out);

/* A member says which table it has in force. */
void authority_heard(struct authority *authority, uint64_t now_ns, uint64_t from, uint64_t epoch, uint64_t digest,
    struct authority_out *out);

/* Part of a table arrived; voters stands at the first of part->here voters. */
void authority_part(struct authority *authority, const struct members *members, uint64_t now_ns,
    const struct peer_part *part, struct reader *voters, bool committed, struct authority_out *out);

/* The same, of what a table says of owners in sync. */
void authority_marks(struct authority *authority, const struct members *members, uint64_t now_ns, const struct peer_in_sync *part,
    bool committed, struct authority_out *out);

/* The votes are on this node's disk up to the given count of `changes`. */
void authority_saved(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t changes,
    struct authority_out *out);

/* When dormant slots stop waiting for missing candidates. The time counts only while a majority is in view. */
uint64_t authority_recovery_deadline(const struct authority *authority);

/* Something has happened that requests wait for: ticks at once. */
void authority_hurry(struct authority *authority, uint64_t now_ns);

/* The table of this epoch and digest, if it is at hand; *committed says whether it is in force. */
const struct authority_table *authority_find(const struct authority *authority, uint64_t epoch, uint64_t digest,
    bool *committed);

/* Whether the cluster is to move to another version of the table, or is on its way there. */
bool authority_changes_version(const struct authority *authority, const struct members *members);

/* Whether the cluster may still have nodes below FEATURE_FLOOR. The tests' models of earlier releases never ask. */
static inline bool
authority_is_below_floor(const struct authority *authority)
{
	return authority->levels.minimum < FEATURE_FLOOR && authority->levels.own > FEATURE_FLOOR;
}

/* The levels once this node has decided a table. Whoever decides the first one is the founder. */
static inline struct peer_levels
authority_levels_after(const struct authority *authority)
{
	struct peer_levels levels = authority->levels;
	const uint8_t level =
	    authority->founds_inherited && levels.own > FEATURE_RELEASE_0_4 ? FEATURE_RELEASE_0_4 : levels.own;

	if (authority->committed.ring.epoch != 0)
		return levels;
	if (level > levels.founder)
		levels.founder = level;
	if (authority_is_below_floor(authority))
		levels.minimum = FEATURE_FLOOR;
	return levels;
}

void authority_check(const struct authority *authority);

#endif
