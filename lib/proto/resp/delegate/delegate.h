/*
 * delegate.h - hands a transaction, or a command of several passes, to the owner of its keys.
 *
 * Purpose: the owner runs the commands as one step (serve/redis/run/command.h), and the connection copies its reply.
 * Request: OP_COMMAND or OP_QUERY, as in delegation.h. Scripts without keys get a made-up key.
 * Response: OK with the replies of all commands as its value, CHANGED if a watched key has changed, OVER_LIMIT with
 *   an enum step_limit as its number, or an error of the whole.
 * Falling back: the commands stay in the connection's text until the response is there. After OVER_LIMIT they are
 *   parsed from there as if they could not be delegated, so resp.non_atomic decides (atomic.h). But a transaction that
 *   writes fails whole after STEP_LIMIT_DATA or STEP_LIMIT_COMMAND, unless the setting is `all`: it may be about to
 *   delete what it could not read.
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
	STEP_LIMIT_DATA = 6,    /* of several commands: stored data has taken them over the work, writes or reply */
	STEP_LIMIT_COMMAND = 7, /* one of several commands, or of a script's, would fail at a size limit of its own */
	STEP_LIMIT_KILLED = 8,  /* by SCRIPT KILL */
	/* The bounds of large writes (store/write_set.h). Of several commands, they imply STEP_LIMIT_DATA. */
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

/* Whether the surveyed commands and watched keys, of `len` bytes together, can be delegated. */
bool resp_can_delegate(const struct resp_parse *p, const struct resp_survey *survey, uint32_t len);
/* Whether the pass may get a delegated request. If not, the command at hand is left to the next pass. */
bool resp_delegation_has_room(struct resp_parse *p);
/* Makes the request. `key` is one of the commands' keys, if they have any. Adds what the connection knows. */
struct request *resp_delegate(struct resp_parse *p, const struct resp_survey *survey, struct view key,
    struct delegation delegation);
/* Delegates the connection's text, or that of step_text.h, and ends the pass. The piece has room for `watched`. */
void resp_delegate_text(struct resp_parse *p, const struct resp_survey *survey, struct view watched);
/* Delegates the command at hand, now or in the next pass. Returns false if that is not possible. */
bool resp_delegate_command(struct resp_parse *p);

/* Whether a delegated run gets no reply yet, because its commands fall back. Notes the reason. */
bool resp_falls_back(struct resp_memory *memory, const struct resp_run *run);
void resp_compose_delegated(struct resp_compose *c, const struct resp_run *run);

/* Reads a watched key. Returns false at the end, or if the bytes are malformed (in->failed). */
bool resp_watched_next(struct reader *in, struct view *key, uint64_t *version);

#endif
