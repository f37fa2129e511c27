/*
 * client.h - Redis and memcached clients of simulated nodes: commands in pipelines, answers judged.
 *
 * Purpose: a dozen clients hold a connection each, to any node (pipe.h). They write pipelined commands in portions that end
 *   anywhere, hang up in the middle, and come back elsewhere. judge.c knows what was written and says what an answer may be.
 * Checked: 1. each command is answered once, in order, in its protocol's words, and EXEC by as many elements as were queued;
 *   the connection ends early only with its node. 2. a value that is read was written to that key, whole, and its write was
 *   not answered by "nothing was executed". 3. while no view of who owns a key changes and its owner lives: a connection reads
 *   what it wrote itself, no number is counted twice, no two EXECs follow one read of a watched key, nor one a write that was
 *   answered in between; EXEC fails only when somebody else wrote. 4. counters count no more than was asked for.
 *   5. an answer is late by no more than forwarding's patience. 6. in the end everything is answered, and no slot, block,
 *   job or stream is left.
 * Not checked, as it is not promised: what is read after ownership moved, or an owner died or was held for dead.
 * Threads: none. Memory: grows with writes; ends with clients_close().
 */
#ifndef TESTS_SIM_CLIENT_H
#define TESTS_SIM_CLIENT_H

#include "tests/sim/pipe.h"
#include "tests/sim/sim.h"

enum {
	CLIENTS = 12, COMMAND_KEYS_MAX = 8, COMMANDS_MAX = 128, QUEUED_MAX = 6, OUT_MAX = 1 << 20, IN_MAX = 1 << 20,
	KEYS_MAX = 8192, WRITES_MAX = 1 << 16, CLIENT_KEYS = 6,
	SHARED_REGISTERS = 8, SHARED_COUNTERS = 4, WATCHED_KEYS = 3, SHARED = SHARED_REGISTERS + SHARED_COUNTERS + WATCHED_KEYS,
	NUMBERS_MAX = 4096, NOBODY = 0xffff,
};

enum kind {
	PING, GET, SET, DEL, INCR, MGET, MSET, WATCH, UNWATCH, MULTI, QUEUED, DISCARD, EXEC, FLUSH,
	MEMCACHED_GET, MEMCACHED_SET, MEMCACHED_INCR, MEMCACHED_DELETE,
};

/* One that was sent and not answered. */
struct command {
	uint8_t kind;
	uint8_t count;                      /* keys; of EXEC, queued commands */
	bool watches;                       /* EXEC: keys are watched */
	uint16_t keys[COMMAND_KEYS_MAX];
	uint32_t writes[COMMAND_KEYS_MAX];  /* numbers of what it writes */
	uint64_t sent_ns;                   /* when it was composed */
	uint64_t bump;                      /* judge's count of changes then */
	uint32_t numbers[COMMAND_KEYS_MAX]; /* MULTI's commands: the first of `queued` */
};

/* A client's end of a connection. */
struct client_socket {
	uint16_t node;
	struct endpoint peer; /* decides which of the node's workers has the connection */
	struct connection id;
};

struct client {
	bool open, hung_up;      /* hung_up: will send nothing more */
	uint16_t node;
	struct client_socket socket;
	uint8_t service;
	uint8_t *out, *in;       /* composed and not written; read and not judged */
	uint32_t out_len, in_len;
	struct command commands[COMMANDS_MAX];
	uint32_t first, count;   /* a ring */
	struct command queued[2 * COMMANDS_MAX]; /* of transactions, by EXEC: a ring */
	uint32_t queued_at;
	uint64_t progress_ns;    /* last answer, or last bytes written */
	uint64_t extended_ns;    /* by how much forwarding has extended the next answer's deadline */
	uint16_t keys[CLIENT_KEYS]; /* its own: the first half registers, the others counters */
	/* compare and set: */
	uint16_t watched;        /* key, NOBODY none */
	bool watching, read;     /* WATCH was answered; it was read, */
	uint32_t from;           /* to be this, */
	uint64_t read_ns, watch_ns, watch_bump;
};

/* A write's fate: what its answer said. */
enum fate { SENT, DONE, REFUSED, UNKNOWN };

struct written {
	uint16_t key;
	uint8_t fate;
	bool seen;
	uint64_t known_ns;   /* it was done at the latest then; 0: not known */
};

struct judged_key {
	uint16_t slot, client;   /* whose own; NOBODY: all clients' */
	bool counter, known, loose;
	uint32_t value;          /* known: what its client wrote last, 0: it deleted it; of counters, the count */
	uint64_t since_bump;     /* known since that many changes */
	uint64_t asked;          /* increments composed, ever */
	/* in the present span without a change */
	uint64_t span;
	uint32_t numbers[NUMBERS_MAX], number_count; /* counted, or followed by an EXEC */
	uint64_t set_sent_ns, set_done_ns; /* last plain write that was answered */
};

struct rivals; /* history.h */

struct clients {
	struct prng prng;
	struct client at[CLIENTS];
	struct judged_key *keys;
	uint32_t key_count, write_count;
	struct written *writes;
	uint64_t bump;             /* counts whatever makes promises void: an owner moved, died or was held for dead */
	uint16_t views[64][1 << 14]; /* by node and slot: position of the owner's id in ids; NOBODY: no view */
	bool flushes;              /* this run has some, of client 0 */
	uint32_t flush_out;
	bool flush_late;           /* one failed, and may come yet */
	uint64_t answers, judged, exact; /* commands answered; reads held against what was written */
	uint64_t void_execs, good_execs;
};

/* client.c */
void clients_open(struct sim *sim, struct clients *clients);
void clients_close(struct clients *clients);
/* One client does something. */
void clients_act(struct sim *sim);
/* All that the node has answered. */
void clients_read(struct sim *sim, uint16_t node);
/* The node's life ends, and its connections do. */
void clients_node_ends(struct sim *sim, uint16_t node);
/* Whatever is open is answered; then all hang up. */
void clients_drain(struct sim *sim);

/* compose.c: another command into client->out. */
void client_compose(struct sim *sim, struct client *client);
void client_keys_renew(struct clients *clients, struct client *client);

/* judge.c */
void judge_open(struct clients *clients);
void judge_close(struct clients *clients);
/* Something happened after which less is promised. */
void judge_bump(struct clients *clients);
void judge_view(struct clients *clients, uint16_t node, const struct ring_snapshot *ring);
void judge_blind(struct clients *clients, uint16_t node);
/* All nodes that have a view of a slot's owner have one, and nobody holds it for dead. */
bool judge_is_sure(const struct sim *sim, uint16_t slot);
/* Of an error's text, what became of the writes; SENT: it is no error that we know. */
enum fate judge_fate(struct view text);
uint16_t judge_key(struct clients *clients, uint16_t client, bool counter);
uint32_t judge_write(struct clients *clients, uint16_t key);
void judge_key_name(uint16_t key, char name[16]);
/* The value of a write; returns its length. */
uint32_t judge_value(uint32_t write, uint8_t *value);
enum { VALUE_SIZE = 48 << 10 };
/* A connection ends: what is not answered may have happened, or may yet. */
void judge_abandon(struct clients *clients, struct client *client);
/* Takes the first whole answer to the first command from client->in; false: it is not whole yet, or wrong. */
bool judge_answer(struct sim *sim, struct client *client);

/* stack.c */
struct clients *stack_clients(const struct sim *sim);
struct rivals *stack_rivals(const struct sim *sim);
struct calls *stack_calls(const struct sim *sim, uint16_t node);
/* From this port of a client to the node. False: as many connections are open there as can be. */
bool stack_connect(const struct sim *sim, uint16_t node, uint8_t service, uint16_t port, struct client_socket *socket);
/* The connection at the node, and all those of its worker; NULL: it is gone. */
struct pipe *stack_pipe(const struct sim *sim, const struct client_socket *socket);
struct pipes *stack_pipes(const struct sim *sim, const struct client_socket *socket);
bool stack_ready(const struct sim *sim, uint16_t node);
/* The newest number of a key, at whatever node, as its leader may have evicted it; 0: none. *whole: at all times somebody had everything that was acknowledged in its slot. */
uint64_t stack_number(struct sim *sim, const char *key, bool *whole);
/* What a node has of a key, if it is in sync there; else NULL. */
const struct item *stack_copy(const struct sim *sim, uint16_t node, const char *key);
/* The newest table that some node goes by; NULL: there is none. */
const struct serve_ring *stack_ring(const struct sim *sim);
/*
 * Whether all replicas in sync have this version of a key, or a later one, or none any more. A returning replica does
 * not count: it gets the keys in doubt only with the takeover (ring/in_sync.h).
 */
bool stack_is_everywhere(const struct sim *sim, struct view key, uint64_t version);
/* Whether one of the node's workers stood still for long, within so many nanoseconds or shortly before. */
bool stack_stood(const struct sim *sim, uint16_t node, uint64_t ago_ns);

static inline uint32_t
line_len(struct view in)
{
	const uint8_t *end = in.len > 0 ? memchr(in.data, '\n', in.len) : NULL;

	return end ? (uint32_t)(end - in.data) + 1 : 0;
}

static inline bool
begins(struct view text, const char *with)
{
	return text.len >= strlen(with) && memcmp(text.data, with, strlen(with)) == 0;
}

#endif
