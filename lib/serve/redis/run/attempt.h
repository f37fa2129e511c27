/*
 * attempt.h - executes a delegated request's commands under an open write set; for this folder and handlers.
 *
 * Work is counted as in serve/budget.h, with WORK_PER_REQUEST for each request. A unit is about a nanosecond.
 * Threads: the owner, or its step thread. Memory: mapped on first use.
 */
#ifndef SERVE_REDIS_RUN_ATTEMPT_H
#define SERVE_REDIS_RUN_ATTEMPT_H

#include "collection/collection.h"
#include "proto/large_string.h"
#include "proto/resp/delegate/collected.h"
#include "proto/resp/delegate/accessed.h"
#include "proto/resp/delegate/delegate.h"
#include "proto/resp/insight/script_calls.h"
#include "proto/rights.h"
#include "serve/read.h"
#include "serve/redis/pages/long_reply.h"
#include "serve/redis/pages/storage.h"
#include "store/hold.h"
#include "store/write_set.h"

enum { WORK_PER_REQUEST = 512, LENT_REPLIES_MAX = 32, KEPT_LEN_MAX = 4 << 20, WORK_LIMIT_DEFAULT_S = 30 };
enum { WORK_PER_WALKED = 32 }; /* for each item that a listing looks at */
/* A step that needs more is a long one (long_step.h). Any command on a flat collection needs less memory. */
enum { ATTEMPT_WORK = 2 * WORK_SLICE, ATTEMPT_MEMORY = 16 << 20 };

/* What a step knows of its client's connection. Commands may change it. */
struct step_client {
	uint64_t user;    /* as in delegation.h */
	uint8_t database;
	bool resp3;
	bool is_unjudged; /* the text has changed the user, so the sender has not judged its commands */
};

struct step_command {
	const struct resp_command *command;
	struct resp_args args;
};

/* A key within the step's scope, and its digest. All zero: none. */
struct known_key {
	struct view key;
	uint64_t digest;
};

enum { LOOK_AHEAD_MAX = 16 };
struct look_ahead {
	struct known_key keys[LOOK_AHEAD_MAX];
	uint8_t room[LOOK_AHEAD_MAX * 128]; /* for those with a prefix */
};

/* The cached cardinality of a recently counted HyperLogLog (types/hyperloglog.c). */
enum { KNOWN_COUNTS = 4096 };
struct known_count {
	uintptr_t value; /* the value's address, which together with the version identifies an item */
	uint64_t version;
	int64_t count;
};

/* One try to execute a step. Each worker has one struct attempt, and a second one for long steps. */
struct attempt {
	struct serve *serve;
	struct write_set *writes;
	const struct now *now;
	const struct request *request;
	struct delegation delegation; /* the parsed form of a delegated request */
	struct allowance allowance;   /* the work left, set by the caller; negative: the attempt has run out */
	struct step_memory memory;
	struct hold *hold;      /* NULL unless this is the attempt for long steps */
	/* command.c */
	struct item *lent[LENT_REPLIES_MAX]; /* replies of earlier attempts; further ones are retired */
	enum { WAIT_NONE, WAIT_TURN, WAIT_MEMORY, WAIT_ENTRIES, WAIT_STEP } wait;
	struct mail *long_mail; /* the request's, if the request is known to be a long step */
	uint64_t work;          /* the work that the request has done */
	uint64_t step_ns;       /* the duration of a long step, including the rounds between its slices */
	uint64_t began_ns;      /* when the first slice of a long step began, in the attempt that runs the step */
	const struct script_calls *committed_calls; /* the calls of the attempt that has run the scripts, or NULL */
	uint64_t wanted;        /* bytes of memory that the attempt needed up to its abort */
	bool has_turn;          /* the request may do heavy work in this round */
	bool may_wait;          /* the request may wait for memory or entries */
	bool must_run;          /* the request cannot be put off to a later round */
	bool has_more_work, has_more_memory, has_more_writes; /* a long step would have a higher limit */
	bool is_single;         /* the request is one command with RESP_FLAG_HANDLED, which is commands[0] */
	bool is_long;           /* an earlier attempt exceeded the buffer `reply` */
	bool stays_flat;        /* an earlier attempt exceeded the step's limits by converting a collection to pages */
	/* results */
	bool awaits_pages;      /* with lacks_page: the missing pages are being fetched (serve/redis/pages/fetch.h) */
	bool lacks_page;        /* the attempt ended because a page is missing (serve/redis/pages/storage.h) */
	bool lacks_memory;      /* the attempt ended because `memory` was used up */
	bool needs_handler;     /* the last request is a read that hash_read.h must answer */
	bool read_staged;       /* the attempt may have seen an uncommitted write */
	bool has_only_read;     /* the attempt found its key and changed nothing, not even by an eviction */
	enum step_limit limit;  /* the limit that ended the attempt, other than those on work and writes */
	uint8_t met_limit;      /* the limit that made one of the commands fail (proto/resp/refusal.h) */
	bool has_counted;       /* one of the writes has used `counters` */
	uint32_t flushes;       /* the number of commands that have flushed */
	uint32_t last_mark;     /* where the last mark of correction.h ends in the reply; 0: there is none */
	uint32_t scripts;       /* the number of scripts that the attempt has run */
	uint8_t *reply;         /* VALUE_LEN_MAX bytes */
	struct writer out;      /* into `reply`, or into the buffer of a long one */
	uint8_t *out_start;
	struct long_reply *long_reply; /* the long reply that the attempt has begun, or reads a part of */
	struct item *part_item; /* receives the part of a string that is read, to save a copy; or NULL */
	struct view flat;       /* the last value that attempt_keep() has kept */
	uint8_t *messages;      /* VALUE_LEN_MAX bytes, for published messages (proto/resp/commands/pubsub.h) */
	struct collected collected;
	uint32_t trailer_len;   /* of the messages at the end of the reply */
	struct read_tally tally;
	struct counters *counters; /* what the writes have counted */
	/* scripts and handlers */
	struct step_client client;
	struct known_key known; /* that the next command will probably use */
	uint64_t seed;
	bool is_in_script;
	bool acts_on_misses; /* the script or handler that reads may write */
	bool only_reads;     /* the handler's command is a read */
	bool reads_to_write; /* the command writes its only key, so as with INCR no read level applies */
	uint8_t *workspace;  /* for handlers and large collections; followed by the reply to a script's command */
	uint64_t reserved;   /* the size of the workspace, and also of the reply behind it */
	uint32_t kept;       /* bytes at the workspace's start that a handler or a response still needs */
	struct storage storage;
	struct collection nothing; /* what a handler opens after a failure */
	struct script_vm *vm;
	struct step_command commands[LOOK_AHEAD_MAX]; /* that have been read */
	uint8_t page[KEYS_WIDE_MAX]; /* one page of a listing of keys */
	struct accessed accessed;    /* the accessed keys, if the delegation asks for them */
	struct script_calls called;
	struct known_count counts[KNOWN_COUNTS];
};

/* Whether a request may run as a long step. */
static inline bool
request_may_take_long(const struct request *request)
{
	return op_is_delegated(request->op) || (request->flags & REQUEST_PAGED);
}

static inline struct view
attempt_reply(const struct attempt *attempt)
{
	return view_of(attempt->out_start, (uint32_t)(attempt->out.at - attempt->out_start));
}

/* The result lasts only until a long step pauses. */
static inline const struct acl_user *
attempt_user(const struct attempt *attempt)
{
	return delegated_user(attempt->serve->facts.facts.acl, attempt->client.user);
}

static inline uint64_t
attempt_spent(const struct attempt *attempt, int64_t allowed)
{
	return (uint64_t)(allowed - (attempt->allowance.left < 0 ? 0 : attempt->allowance.left));
}

static inline int64_t
attempt_work_max(const struct serve_config *config)
{
	return config->attempt_work != 0 ? config->attempt_work : ATTEMPT_WORK;
}

/* Returns NULL if memory is short. */
struct attempt *attempt_create(struct serve *serve);
void attempt_destroy(struct attempt *attempt);
/* Between steps: reserves addresses for a step_memory of so many bytes; frees them, and the interpreter. */
bool attempt_reserve(struct attempt *attempt, uint64_t bytes);
void attempt_release(struct attempt *attempt);

/* Takes `request` for the next tries. With `may_read` false its text is left to them. */
void attempt_take(struct attempt *attempt, const struct now *now, const struct request *request, bool may_read);
/* Runs its delegated request. Returns OK, CHANGED if a watched key has changed, or the reason to abort. */
enum op_status attempt_run(struct attempt *attempt) ON_WORKER;
/* The same for any other request, which gets its own response. */
enum op_status attempt_run_one(struct attempt *attempt, struct response *response) ON_WORKER;
/* A command's reply has been written. Returns OK, or the reason to abort. */
enum op_status attempt_end_reply(struct attempt *attempt, const struct writer *out);
/* The same, but first writes an error, which lacks its line end. */
enum op_status attempt_reply_error(struct attempt *attempt, const char *error, struct writer *out);
/* Looks keys of the client's database up together, so that their cache misses overlap. A name may lack data. */
void attempt_look_ahead(struct attempt *attempt, const struct view *names, uint32_t count,
    struct look_ahead *ahead) ON_WORKER;
/* Finds a key for a handler; *item is NULL if it is missing. Returns OK, or the reason to abort. */
enum op_status attempt_find(struct attempt *attempt, struct view key, const struct item **item) ON_WORKER;
/* Executes one operation of a handler. Returns OK, or the reason to abort. */
enum op_status attempt_request(struct attempt *attempt, struct request *request, struct response *response) ON_WORKER;
/* For string_operation.c: the ordinary code of a write. */
void attempt_write(struct attempt *attempt, const struct request *request, struct response *response) ON_WORKER;
/* The workspace behind what is kept. */
struct workspace attempt_workspace(struct attempt *attempt);
/* Counts what a workspace has taken as the step's memory. */
static inline void
attempt_count_workspace(struct attempt *attempt, const struct workspace *space)
{
	if (__builtin_expect(attempt->hold != NULL, 0))
		CHECK(step_memory_raise(&attempt->memory, &attempt->memory.workspace,
		    (uint64_t)(space->region.at - attempt->workspace)));
}
/* Moves a value from there to what is kept. */
struct view attempt_keep(struct attempt *attempt, struct view value);
/* Whether a request's workspace has no fault. Otherwise the response has an error, and the attempt ends if it must. */
bool attempt_is_sound(struct attempt *attempt, const struct workspace *space, struct response *response);
/* Another random number for each script or handler. */
uint64_t attempt_draw_seed(struct attempt *attempt);
/* Adds an attempt that was not aborted to the worker's counters. */
void attempt_count(const struct attempt *attempt);
enum op_status attempt_status_of(enum write_set_state state);

#endif
