/*
 * peer.h - messages between nodes: bytes of a packet, once its envelope is open.
 *
 * Purpose: one reader and one writer for gossip, probes and the authority's ballots.
 * Format, little-endian:
 *   header, 48 bytes: 0 u8 version (1)  1 u8 state  2 u16 header_len  4 u32 incarnation
 *     8 u64 sender  16 u64 to_boot  24 u64 epoch  32 u64 epoch_digest  40 u64 table_digest
 *   except before PEER_LINK, 16 more: 48 u32 history  52 u32 parent  56 u32 fork_epoch  60 u16 running  62 u8 flags
 *     63 u8 levels, less 6: the sender's in bits 0 to 2, the minimum in 3 to 5, the founder's in 6 and 7.
 *       A level that does not fit has all its bits set, and the section PEER_LEVELS has the whole number.
 *   then sections until the end: 0 u8 type  1 u8 flags  2 u16 len  4 body[len].
 *   So every packet is a heartbeat too: it says who speaks, in which state and
 *   incarnation, at which epoch, and (by one number) what it believes of all others.
 * Versions: a newer node may send a longer header, unknown section types, and longer
 *   bodies or records; a reader skips what it does not know. Lists state the length of
 *   their entries for this. version 0 is refused.
 * Threads: any. Memory: borrowed; views die with the packet.
 * Invariants: 1. readers never touch a byte outside the view. 2. what a reader accepts has
 *   states, counts and lengths within the bounds below.
 * Bounds: PEER_PAYLOAD_MAX bytes a packet, PEER_ID_MAX bytes of node id, PEER_HOST_MAX of host name.
 */
#ifndef PROTO_PEER_PEER_H
#define PROTO_PEER_PEER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "proto/peer/feature.h"

enum {
	PEER_VERSION = 1,
	PEER_HEADER_LEN = 48,
	PEER_HISTORY_LEN = 16, /* with the levels */
	PEER_HEADER_LEVEL_MAX = 13, /* as the sender's level in a header, this may stand for a higher one */
	PEER_SECTION_LEN = 4,
	PEER_ID_MAX = 63,
	PEER_HOST_MAX = 127,
	PEER_CLIENTS_LEN_MIN = 6, /* struct peer_clients without a host */
	PEER_INCARNATION_MAX = 1 << 30, /* one a refutation: more is nonsense, and would wrap */
	PEER_ENVELOPE_MAX = 40, /* what the envelope adds (link/envelope.h) */
	PEER_PAYLOAD_MAX = UDP_PAYLOAD_MAX - PEER_ENVELOPE_MAX,
	PEER_RECORD_LEN_MIN = 73, /* with an id of one byte, its own length included */
	PEER_VOTER_LEN = 28,
	PEER_SETTINGS_MAX = 16,
	PEER_PART_END_LEN = 10, /* of a part with disks, without them */
	PEER_BOOT_RESTORED = 1, /* in the record of a member that a node knows only from its own disk */
};

/*
 * States of a member, by rank: at one incarnation the higher rank holds. Only the
 * member itself raises its incarnation, and so comes back from Suspected and Dead.
 */
enum peer_state {
	PEER_JOINING = 1,
	PEER_ALIVE = 2,
	PEER_LEAVING = 3,
	PEER_SUSPECTED = 4,
	PEER_DEAD = 5,
	PEER_LEFT = 6,
};

enum peer_section_type {
	PEER_HELLO = 1,      /* record of the sender */
	PEER_HEARTBEAT = 2,  /* struct peer_heartbeat */
	PEER_RECORDS = 3,    /* records, one behind the other */
	PEER_DIGEST = 4,     /* u64 low, u64 high, entries: what the sender holds between these two ids */
	PEER_WANT = 5,       /* u64 ids: send these records */
	PEER_PING = 6,       /* struct peer_probe: answer ACK */
	PEER_ACK = 7,        /* struct peer_probe */
	PEER_PING_REQ = 8,   /* struct peer_probe: ping the target for me */
	PEER_NACK = 9,       /* struct peer_probe: asked, and no answer of the target is known yet */
	PEER_REFUSE = 10,    /* struct peer_conflict: your node id belongs to another process */
	PEER_CONFLICT = 11,  /* struct peer_conflict: another process tried to use your node id */
	PEER_BALLOT = 12,    /* struct peer_ballot */
	PEER_TABLE_WANT = 13,/* u64 epoch, u64 digest */
	PEER_TABLE_PART = 14,/* struct peer_part, then voters, then what peer_part_end() writes */
	PEER_LINK = 15,      /* messages of one node to another (proto/peer/link.h); alone in a packet of the class for data */
	PEER_IN_SYNC = 16,     /* owners in sync of some slots (proto/peer/in_sync.h) */
	PEER_LEASE = 17,     /* struct peer_lease: a leader asks a voter; without a reply wanted, the voter grants */
	PEER_CLAIMS = 18,    /* u16 each: what the sender says of its replicas (cluster/claims.h) */
	PEER_FAREWELL = 19,  /* empty: the sender was asked to stop */
	PEER_LEVELS = 20,    /* struct peer_levels, a byte each; see peer_levels_compose() */
	PEER_DISMISSAL = 21, /* u64 id, u64 boot: the operator has said that this stopped member will not return */
	PEER_TERMS = 22,     /* struct peer_settings, after a HELLO: what the sender promises its clients */
	PEER_HANDOVER = 23,  /* u64 id: the operator wants this member to replace the leader of the header's epoch */
};

enum peer_flag {
	PEER_REPLY_WANTED = 1, /* HELLO, DIGEST, LEASE */
	PEER_COMMITTED = 2,    /* TABLE_PART, MARKS: decided, not only proposed */
	PEER_HAS_TABLE = 4,    /* TERMS: the sender has one, */
	PEER_LISTS_YOU = 8,    /* and the receiver's id is in it */
};

/* What a node can do, in its record. */
enum peer_ability {
	PEER_KEEPS_COPIES = 1, /* it replicates, and the last 16 bits of its boot are the boot id that clients know */
	PEER_WITNESS = 2, /* it votes, and never owns slots: it is Leaving as long as it lives */
	/* These four are always sent, because release 0.4.0 reads them. */
	PEER_TELLS_OUTCOMES = 4, PEER_KEEPS_BESIDE = 8, PEER_KNOWS_ELIGIBLE = 16, PEER_KNOWS_RUNS = 32,
	PEER_DECLINES_RUNS = 64, /* it runs release 0.4.0, and is configured to keep the table at version 1 */
	PEER_HAS_CLUSTER_PORT = 128, /* it serves RESP on resp.cluster_port too */
	PEER_FIRST_ABILITIES = 255, /* those above have a byte of their own in the record too */
	PEER_HAS_ALL_ABILITIES = 1 << 8, /* always set, except in old records on a disk */
	PEER_INHERITS = 1 << 9, /* it has been in a cluster that a release before 0.5.0 has founded (cluster/factor.h) */
};

/* What a table says of copies, in each part. */
enum peer_copies {
	PEER_COPIES_NONE = 0,
	PEER_COPIES_FULL = 1,   /* all owners are in sync */
	PEER_COPIES_MARKED = 2, /* sections PEER_IN_SYNC say who is */
};

enum peer_refusal { PEER_REFUSED_DUPLICATE = 1, PEER_REFUSED_FULL = 2 };

struct peer_address {
	uint8_t ip[16];
	uint16_t port;
};

enum peer_history_flag {
	PEER_HAS_DISK = 1,
	PEER_NO_FLOOR = 2, /* the process has started without an epoch file */
	PEER_SHARED = 4,   /* the history has had a node of a release that names none */
	/* cluster/dispute.h */
	PEER_CONTESTS = 8, /* the sender's table lists one of its rivals */
	PEER_REFUSES = 16,
	PEER_BLANK = 32,   /* it has nothing to lose */
	PEER_CHOSEN = 64,
	PEER_YIELDS = 128,
};

/* The line of tables that a node follows (cluster/history.h). */
struct peer_history {
	uint32_t id;
	uint32_t parent, fork_epoch; /* it continues that history after this epoch; 0: none */
	uint16_t running;            /* nodes that have it, if the sender has rivals; else 0 */
	uint8_t flags;               /* enum peer_history_flag */
	bool is_known;               /* false: the header ends before it */
};

/* Feature levels (feature.h). A header has 0 for a level up to FEATURE_FIRST. */
struct peer_levels {
	uint8_t own;
	uint8_t minimum, founder; /* of the cluster; they never fall */
};

struct peer_header {
	struct peer_history history;
	struct peer_levels levels; /* follow the history */
	uint64_t sender, to_boot, epoch, epoch_digest, table_digest;
	uint32_t incarnation;
	uint8_t state; /* enum peer_state */
};

struct peer_section {
	uint8_t type, flags;
	struct view body;
};

enum peer_clients_flag { PEER_RESP_REDIRECTS = 1, PEER_RESP_SENTINEL = 2 };

/*
 * How Redis clients reach a member. It is constant for one boot of the member.
 * On the wire: 0 u8 flags  1 u16 resp_port  3 u16 resp_cluster_port  5 u8 host_len  6 host[host_len].
 */
struct peer_clients {
	bool known;                 /* false: the record ends before this part */
	bool resp_redirects;        /* resp_port answers MOVED, and resp_cluster_port forwards; false: the reverse */
	bool has_sentinel;          /* resp_port forwards, and resp_cluster_port is the Sentinel port */
	uint16_t resp_port;         /* 0: it does not serve RESP */
	uint16_t resp_cluster_port; /* 0: it has none */
	char host[PEER_HOST_MAX + 1]; /* a name or an address; "": clients use the address of `api` */
	uint16_t resp_tls_port, resp_tls_cluster_port; /* for TLS. Unless the first is 0, they follow `lease_us` */
};

/* What is told of a member. */
struct peer_record {
	uint64_t boot;        /* nonce of its life */
	uint64_t accuser;     /* Suspected: who says so (an id); else 0 */
	uint32_t incarnation;
	uint32_t rack;
	uint32_t age_s;       /* Dead, Left: since when */
	struct peer_address address, api;
	uint16_t weight;
	uint8_t state;        /* enum peer_state */
	uint8_t workers;      /* 1..; its native ports are api.port .. api.port + workers - 1; behind the id on the wire */
	uint8_t replication;  /* owners a slot that it is configured with; behind `workers`; 0: it did not say, or has `auto` */
	/*
	 * enum peer_ability. The low byte follows `replication`, if it is not 0 or `clients` follows. With
	 * PEER_HAS_ALL_ABILITIES, the whole number follows the ports for TLS, which are then always sent.
	 */
	uint32_t abilities;
	uint8_t id_len;       /* 1..PEER_ID_MAX */
	char id[PEER_ID_MAX + 1];
	struct peer_clients clients; /* follows `abilities` on the wire, if it is known */
	uint64_t disk;        /* random id of its data directory; 0: it has none. If not 0, it follows `clients` */
	uint8_t feature_level; /* enum feature_level. If not 0, it follows `disk`, which is then always sent */
	uint32_t lease_us;     /* the length of its leases. It follows from FEATURE_FIRST on, and is 0 before */
};

struct peer_digest {
	uint64_t id, boot;
	uint32_t incarnation;
	uint8_t state;
};

/* Settings that nodes compare for the operator. Only the daemon knows what the numbers mean. */
struct peer_settings {
	uint32_t count; /* 0: none */
	uint32_t values[PEER_SETTINGS_MAX];
};

struct peer_heartbeat {
	uint64_t sequence; /* from 1, per receiver */
	uint32_t interval_us;
	uint32_t memory_mib; /* the sender's `memory`; 0: not sent, as by witnesses */
	struct peer_settings settings; /* if there are any, they follow memory_mib as a u8 count and the values */
};

struct peer_probe {
	uint64_t nonce;
	uint64_t target; /* id */
	uint64_t origin; /* id of who wants to know; PING and ACK carry it through the helper */
};

struct peer_conflict {
	uint64_t boot; /* of the other process */
	struct peer_address address;
	uint8_t reason; /* enum peer_refusal */
};

enum peer_ballot_kind {
	PEER_PREPARE = 1,
	PEER_PROMISE = 2,
	PEER_ACCEPT = 3,
	PEER_ACCEPTED = 4,
	PEER_REJECT = 5,
};

enum { PEER_TRACE_WORDS = 8 };

/* Which owners of a table have missed no write (cluster/trace.h). All zero: none is known to. */
struct peer_trace {
	uint64_t intact;                    /* by position: in all its slots */
	uint64_t holding[PEER_TRACE_WORDS]; /* by trace_class(): in these slots */
};

/* A step of deciding `epoch` on top of `base` (cluster/authority.h). */
struct peer_ballot {
	uint64_t base, base_digest;
	uint64_t epoch;
	uint64_t digest;            /* ACCEPT, ACCEPTED: of the table voted on; REJECT: number voted on here */
	uint64_t proposer;          /* the ballot is (round, proposer) */
	uint64_t accepted_proposer; /* PROMISE: the last ballot accepted, and its table */
	uint64_t accepted_digest;
	uint64_t floor;             /* highest epoch known from former lives */
	uint64_t known;             /* highest epoch that the sender had in force or voted for; 0: it keeps no copies, and does not say */
	struct peer_trace trace;    /* PROMISE, ACCEPT: about the base. If it is not zero, it follows `known` */
	uint32_t round, accepted_round;
	uint8_t kind;               /* enum peer_ballot_kind */
};

struct peer_part {
	uint64_t epoch, digest;
	uint16_t count, first, here; /* members of the table; position of the first one here; how many here */
	uint8_t replication;
	uint8_t copies; /* enum peer_copies */
	/* After the voters: u8 stage, unless it and the rest are 0. With disks: u8 flags, u64 rollbacks, disks. */
	uint8_t stage;     /* of the topology */
	bool has_disks, stopped; /* flags 1 and 2 */
	uint64_t rollbacks;
	struct view disks; /* parsed: a u64 for each voter here */
};

struct peer_voter {
	uint64_t id, boot;
	uint32_t rack;
	uint16_t index, weight;
	uint8_t state; /* enum ring_state */
	bool votes;    /* of a table with copies; in others all who are Alive vote */
	bool is_pinned; /* as in ring_member; bit 1 of the byte whose bit 0 is `votes` */
};

/* A leader may answer for lease_us from the moment that `stamp` stands for, if a majority of voters sends this back. */
struct peer_lease {
	uint64_t stamp; /* the leader's clock when it asked */
	uint32_t lease_us;
	struct view quiet; /* in a grant: bit i, the voter has granted the member at position i no lease for so long that none is left; may be empty */
};

/* Reading. Each returns false for bytes that make no sense. */
bool peer_header_parse(struct reader *in, struct peer_header *header);
void peer_history_parse(struct reader *in, struct peer_history *history, struct peer_levels *levels);
/* Replaces *levels if `sections` has PEER_LEVELS. */
void peer_levels_find(struct reader sections, struct peer_levels *levels);
/* The next section; false at the end and when the rest is cut (in->failed tells them apart). */
bool peer_section_next(struct reader *in, struct peer_section *section);
bool peer_record_parse(struct reader *in, struct peer_record *record);
bool peer_digest_parse(struct reader *in, struct peer_digest *entry);
bool peer_heartbeat_parse(struct view body, struct peer_heartbeat *heartbeat);
bool peer_settings_parse(struct reader *in, struct peer_settings *settings);
bool peer_probe_parse(struct view body, struct peer_probe *probe);
bool peer_conflict_parse(struct view body, struct peer_conflict *conflict);
bool peer_ballot_parse(struct view body, struct peer_ballot *ballot);
/* Leaves *voters at the first voter; part->here of them follow. */
bool peer_part_parse(struct view body, struct peer_part *part, struct reader *voters);
bool peer_voter_parse(struct reader *in, struct peer_voter *voter);
bool peer_lease_parse(struct view body, struct peer_lease *lease);

/* Writing; what does not fit sets out->failed. */
void peer_header_compose(struct writer *out, const struct peer_header *header);
void peer_history_compose(struct writer *out, const struct peer_history *history, const struct peer_levels *levels);
/* Writes PEER_LEVELS if a header cannot hold the levels, and if there is room. Never sets out->failed. */
void peer_levels_compose(struct writer *out, const struct peer_levels *levels);
/* Opens a section; NULL when it does not fit. peer_section_end() with what it returned sets the length. */
uint8_t *peer_section_begin(struct writer *out, enum peer_section_type type, uint8_t flags);
void peer_section_end(struct writer *out, uint8_t *section);
void peer_record_compose(struct writer *out, const struct peer_record *record);
void peer_digest_compose(struct writer *out, const struct peer_digest *entry);
void peer_heartbeat_compose(struct writer *out, const struct peer_heartbeat *heartbeat);
void peer_terms_compose(struct writer *out, const struct peer_settings *settings, uint8_t flags);
void peer_probe_compose(struct writer *out, enum peer_section_type type, const struct peer_probe *probe);
void peer_conflict_compose(struct writer *out, enum peer_section_type type, const struct peer_conflict *conflict);
void peer_ballot_compose(struct writer *out, const struct peer_ballot *ballot);
void peer_part_compose(struct writer *out, const struct peer_part *part);
void peer_voter_compose(struct writer *out, const struct peer_voter *voter);
/* Writes what follows the voters of a part, up to the disks. */
void peer_part_end(struct writer *out, const struct peer_part *part);
void peer_lease_compose(struct writer *out, const struct peer_lease *lease, uint8_t flags);

/* Whether a text has only the characters of host names and IP addresses. Others could break a reply that quotes it. */
bool peer_host_is_valid(struct view host);

/* Bytes that a record takes. */
static inline uint32_t
peer_record_len(const struct peer_record *record)
{
	uint32_t len = PEER_RECORD_LEN_MIN - 1u + record->id_len;
	uint32_t end_len = record->feature_level ? 9 : record->disk ? 8 : 0;

	if (record->feature_level >= FEATURE_FIRST)
		end_len += record->abilities & PEER_HAS_ALL_ABILITIES ? 12 : record->clients.resp_tls_port ? 8 : 4;
	if (record->clients.known)
		return len + 1 + PEER_CLIENTS_LEN_MIN + (uint32_t)strlen(record->clients.host) + end_len;
	return len + (record->abilities != 0);
}

static inline bool
peer_address_equal(const struct peer_address *a, const struct peer_address *b)
{
	return a->port == b->port && memcmp(a->ip, b->ip, sizeof a->ip) == 0;
}

#endif
