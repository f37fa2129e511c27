/*
 * delegate.h - hands a transaction, or a command of several passes, to the owner of its keys.
 *
 * Purpose: the owner runs the commands as one step (serve/redis/run/command.h), and the connection copies its reply.
 * Scope: the keys that one step may use. That is all keys where one worker writes them, and otherwise one slot.
 * Request: OP_COMMAND or OP_QUERY, as in delegation.h. Scripts without keys get a made-up key.
 * Response: OK with the replies of all commands as its value, CHANGED if a watched key has changed, OVER_LIMIT with
 *   an enum step_limit as its number, or an error of the whole.
 * Falling back: a transaction fails whole at a limit. But MGET, DEL and their like (proto/resp/each.c) have no limits.
 *   They stay in the connection's text until the response is there, and after OVER_LIMIT they run key by key.
 * Threads: the connection's worker. Memory: the connection's text.
 * Invariants: 1. The pass executes no other request, unless this is one of single.h.
 *   2. Nothing falls back after an attempt in doubt (ask_doubt).
 * Bounds: the value has at most LONG_TEXT_MAX bytes. The reply has VALUE_LEN_MAX, unless it may come in
 *   parts.
 */
#ifndef PROTO_RESP_DELEGATE_DELEGATE_H
#define PROTO_RESP_DELEGATE_DELEGATE_H

#include "proto/resp/delegate/delegation.h"
#include "proto/resp/resp.h"

/* These numbers travel between nodes. */
enum step_limit {
	STEP_WITHIN_LIMITS = 0,
	STEP_LIMIT_WRITES = 1,
	STEP_LIMIT_WORK = 2,
	STEP_LIMIT_MEMORY = 3,
	STEP_LIMIT_DEPTH = 4,   /* of a script */
	STEP_LIMIT_REPLY = 5,
	STEP_LIMIT_DATA = 6,    /* of several commands that write: the work, writes or reply (run/limits.h) */
	STEP_LIMIT_COMMAND = 7, /* one of several commands, or of a script's, would fail at a size limit of its own */
	STEP_LIMIT_KILLED = 8,  /* by SCRIPT KILL */
	/* The bounds of large writes (store/write_set.h). */
	STEP_LIMIT_KEYS = 9,
	STEP_LIMIT_BYTES = 10,
	STEP_LIMIT_SHARE = 11,  /* of the worker's memory */
	STEP_LIMIT_TABLE = 12,
};

static inline bool
step_limit_is_bound(uint64_t limit)
{
	return limit >= STEP_LIMIT_KEYS && limit <= STEP_LIMIT_TABLE;
}

/* The error for such a bound, of a command or script, or else of a transaction. */
static inline enum resp_reply_code
resp_bound_reply(uint64_t limit, bool of_transaction)
{
	return (enum resp_reply_code)((of_transaction ? RESP_REPLY_EXEC_KEYS : RESP_REPLY_STEP_KEYS) + limit -
	    STEP_LIMIT_KEYS);
}

/* Whether a command needs nothing of its connection but the database, and nothing of the node but its own keys. */
bool resp_may_delegate(const struct resp_command *command);

/* Add a key, or the command at hand, to a survey. */
void resp_survey_key(struct resp_survey *survey, const struct stream_facts *facts, struct view key);
void resp_survey_command(struct resp_survey *survey, const struct resp_parse *p);

/* Whether one step may use all keys of the command at hand. */
bool resp_is_in_scope(const struct resp_parse *p);
/* Whether the pass may get a delegated request. If not, the command at hand is left to the next pass. */
bool resp_delegation_has_room(struct resp_parse *p);
/* Makes the request. `key` is one of the commands' keys, if they have any. Adds what the connection knows. */
struct request *resp_delegate(struct resp_parse *p, const struct resp_survey *survey, struct view key,
    struct delegation delegation);
/* Delegates the connection's text, or that of step_text.h, and ends the pass. The piece has room for `watched`. */
void resp_delegate_text(struct resp_parse *p, const struct resp_survey *survey, struct view watched);
/* Delegates the command at hand, now or in the next pass. Returns false if that is not possible. */
bool resp_delegate_command(struct resp_parse *p);

/* Whether a delegated run gets no reply yet, because its command falls back. */
bool resp_falls_back(const struct resp_run *run);
/* The reply of a transaction that was delegated. */
void resp_compose_step(struct resp_compose *c, const struct resp_run *run);

/* Reads a watched key. Returns false at the end, or if the bytes are malformed (in->failed). */
bool resp_watched_next(struct reader *in, struct view *key, uint64_t *version);

#endif
