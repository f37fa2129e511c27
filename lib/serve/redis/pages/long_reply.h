/*
 * long_reply.h - replies that stay at their owner, and are fetched in parts (proto/part.h).
 *
 * Purpose: one response holds 1 MiB. A longer reply is one of two kinds.
 *   A *range* of a large collection or string is read from a snapshot (store/snapshot.h), and each part is written
 *   when it is asked for. So its length is not limited, it stalls nobody, and it shows one moment.
 *   So is the payload of DUMP (dump.h), once it has been measured. Any other reply is written whole, within its step.
 * Threads: the owner. Memory: malloc. What exceeds an eighth of the shard's budget is borrowed from that budget.
 * Bounds: LONG_REPLIES_MAX at a time. Whole ones have LONG_REPLY_LEN_MAX bytes each, and a quarter of the shard's
 *   budget together, like a write. A reply of which nobody has asked for a part within LONG_REPLY_IDLE_MS is dropped,
 *   and so is one after LONG_REPLY_STALL_MS if another command lacks room.
 */
#ifndef SERVE_REDIS_PAGES_LONG_REPLY_H
#define SERVE_REDIS_PAGES_LONG_REPLY_H

#include "serve/redis/pages/dump.h"
#include "serve/state.h"

enum { LONG_REPLIES_MAX = 1024, LONG_REPLY_LEN_MAX = LONG_TEXT_MAX, LONG_REPLY_IDLE_MS = 60000 };
enum { LONG_REPLY_STALL_MS = 5000 };

struct attempt;

struct long_range {
	struct tree_head head;
	enum value_type type;
	struct ranks ranks; /* of a string, its bytes */
	bool backwards;
	struct view names; /* of a hash, as HDEL lists them: only these fields. The ranks count their bytes */
	bool is_backup; /* the snapshot may borrow memory, as that of a DUMP may */
	bool is_flat;  /* each part is a flat value. Otherwise it is RESP, */
	bool resp3;
	uint8_t form;  /* and this is its enum reply_form */
	uint64_t date_ms; /* as in struct paged */
	bool is_dump;     /* instead, it is the rest of DUMP's reply, and the ranks count its parts */
	struct dump_cursor dump;
};

/* Whether long_reply_begin_whole() would find room, and whether it would find more if the other replies were gone. */
bool long_reply_has_room(const struct serve *serve);
bool long_reply_is_crowded(const struct serve *serve);

/*
 * Outside an attempt: makes a response name a range, all of which comes in parts. Returns false if there is no room.
 * `is_owed`: a write has removed the value, so LONG_REPLIES_MAX does not apply.
 */
bool long_reply_open(struct serve *serve, const struct now *now, const struct long_range *range, bool is_owed,
    struct response *response) ON_WORKER;

/* These begin the only long reply of an attempt. They return false if there is no room for it. */

/* The attempt may have a buffer already. What it has written there must fit into the first part. */
bool long_reply_begin_range(struct attempt *attempt, const struct long_range *range) ON_WORKER;
/* Gives the attempt a buffer for a whole reply, in place of its own. */
bool long_reply_begin_whole(struct attempt *attempt) ON_WORKER;

/* The length of the part that an OP_PART asks for, if that is a part of a string. Otherwise 0. */
uint32_t long_reply_string_part_len(const struct long_replies *replies, const struct request *request);
/* Writes the next part of the reply that the attempt has begun, or that an OP_PART names. */
void long_reply_write_part(struct attempt *attempt, const struct request *request, struct response *response) ON_WORKER;
/* When the attempt has run: the first part of its reply, which is all of it unless the attempt has begun a long one. */
struct view long_reply_first_part(const struct attempt *attempt);
/* When it is committed, with its response, or else aborted. Drops the reply if no more parts are due. */
void long_reply_end_attempt(struct attempt *attempt, struct response *response) ON_WORKER;

/* Drops those that are idle; with `now` NULL, all. Call it between bursts while `count` is not 0. */
void long_replies_tick(struct long_replies *replies, const struct now *now) ON_WORKER;

#endif
