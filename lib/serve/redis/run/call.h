/*
 * call.h - one command that runs at the owner of its keys, as its handler sees it.
 *
 * Purpose: a handler reads its arguments, opens its keys, and writes its reply (reply.h). It runs within a delegated
 *   step (serve/redis/run/command.h), so it is atomic, and behaves alike alone, in a transaction and in a script.
 *   doc/internals/ARCHITECTURE.md, "How to add a Redis command", has an example.
 * Errors are sticky: the first one becomes the reply. After it, these functions and those of collection.h do nothing
 *   and return empty results, and no collection is stored. So a handler takes its steps in the order in which Redis
 *   reports errors, and tests for failure only where it would otherwise read beyond its arguments.
 * Threads: the owner. Memory: the workspace. All views last until the handler returns.
 */
#ifndef SERVE_REDIS_RUN_CALL_H
#define SERVE_REDIS_RUN_CALL_H

#include "base/prng.h"
#include "base/roles.h"
#include "collection/collection.h"
#include "proto/resp/resp.h"
#include "pubsub/keyspace.h"

struct attempt;
struct direct;
struct string;

/* A collection that is stored when the handler returns, if it has changed. */
struct opened {
	struct collection collection;
	struct view key;
	uint64_t expiry_ms;
	uint32_t len; /* of the flat value that it had */
	enum value_type type;
	enum keyspace_event event, next_event;
	bool replaces;
	struct opened *next;
};

struct call {
	const struct view *args; /* the first is the command's name */
	uint32_t count;
	enum resp_verb verb;
	enum value_type type; /* from command.def */
	bool resp3;
	uint8_t database; /* of its keys */
	const struct resp_args *parsed;
	const struct resp_scan *scan; /* instead, for hash_read.h */
	const struct database_rules *rules;
	struct workspace space;
	struct prng random; /* use call_random() */
	enum keyspace_event event; /* of its writes, and of collections that it opens; at first the command's */
	/* private to this folder */
	uint64_t new_expiry_ms; /* not 0: of the collections that it opens */
	struct attempt *attempt;
	const struct direct *direct; /* not NULL: it has found the only key, and stores the result */
	struct writer out;
	const char *error;
	enum op_status status; /* not OK: the whole step is aborted */
	struct opened *opened, *last_opened;
};

#define RESP_COMMAND(...)
#define RESP_BOTH(verb, name, arity, flags, first, last, step, group, since, parser, composer, handler, ...) \
	void handle_##handler(struct call *call) ON_WORKER;
#include "proto/resp/command.def"
#undef RESP_COMMAND

struct prng *call_random(struct call *call);

static inline bool
call_has_failed(const struct call *call)
{
	return call->space.fault != FAULT_NONE;
}

/* `error` is a reply without its line end, such as "-ERR no". */
void call_fail(struct call *call, const char *error);
/* Likewise. A client's two texts, without line ends, take the places of the first two % in `error`. */
void call_fail_naming(struct call *call, const char *error, struct view first, struct view second);
/* If the error names something, that is the command. */
void call_refuse(struct call *call, enum resp_reply_code code);
/* Ends the whole step with this status. */
void call_abort(struct call *call, enum op_status status);

/* --- arguments, by their number --------------------------------------------------------------- */

/* Whether the argument exists and is this word, in any case. */
bool call_is(const struct call *call, uint32_t arg, const char *word);
int64_t call_integer(struct call *call, uint32_t arg);
/* Fails with `error`, and returns `least`, unless the argument is an integer of at least that. */
int64_t call_at_least(struct call *call, uint32_t arg, int64_t least, const char *error);
/* The count of a pop. */
int64_t call_count(struct call *call, uint32_t arg);
/* `error` may be NULL for the usual one. */
double call_score(struct call *call, uint32_t arg, const char *error);

/* --- keys, by the number of their argument ---------------------------------------------------- */

struct found {
	bool exists;
	enum value_type type;
	uint32_t client_flags;
	uint64_t expiry_ms, version;
	struct view value;
	bool is_paged;         /* the value is a head, */
	struct tree_head head; /* and this is in it */
};

struct found call_find(struct call *call, uint32_t arg) ON_WORKER;
struct found call_find_in(struct call *call, uint8_t database, uint32_t arg) ON_WORKER;
/* A key that no argument names, within the step's scope. A name that cannot be a key's is missing. */
struct found call_find_named(struct call *call, struct view name) ON_WORKER;
/* Fails if the key has another type. */
struct found call_find_typed(struct call *call, uint32_t arg, enum value_type type) ON_WORKER;
/* For each key of a blocking command that may wait (store/queues.h). */
void call_mark_queue(struct call *call, uint32_t arg) ON_WORKER;
/*
 * Executes a write at once, and returns its status; BAD_REQUEST after a failure. A later error does not undo it, so
 * writes come last.
 */
enum op_status call_write(struct call *call, uint32_t arg, struct request request) ON_WORKER;
enum op_status call_write_in(struct call *call, uint8_t database, uint32_t arg, struct request request) ON_WORKER;
/* Executes any operation on a key likewise, and completes the request. Returns false after a failure. */
bool call_execute(struct call *call, uint32_t arg, struct request *request, struct response *response) ON_WORKER;

/* Writes the pages of a new collection, and then its head as call_write_in() does. `request` lacks the value. */
enum op_status call_write_paged(struct call *call, uint8_t database, uint32_t arg, struct paged *paged,
    struct request request) ON_WORKER;

/* Reads memcached flags that a large string can have. */
uint32_t call_string_flags(struct call *call, uint32_t arg);
/* A missing key is an empty string. */
struct string call_string(struct call *call, const struct found *found);
/* string_prepare() for the key that an argument names. */
void call_prepare_string(struct call *call, uint32_t arg, struct string *string, uint32_t len,
    uint32_t bytes) ON_WORKER;
/* Writes the head of a large string as call_write_in() does. `request` lacks the value and its flags. */
enum op_status call_write_string(struct call *call, uint8_t database, uint32_t arg, const struct string *string,
    struct request request) ON_WORKER;
/* The same for a copy of it. */
enum op_status call_copy_string(struct call *call, uint8_t database, uint32_t arg, const struct string *from,
    struct request request) ON_WORKER;

/* These never return NULL. A missing key is an empty collection, and an empty collection is deleted. */
struct collection *call_open(struct call *call, uint32_t arg, enum value_type type) ON_WORKER;
/* Faster, for a handler that only finds, puts and removes members, and does not look at the count. */
struct collection *call_open_members(struct call *call, uint32_t arg, enum value_type type) ON_WORKER;
/* A collection of any type that has all these traits, which the handler does not change. */
struct collection *call_open_any(struct call *call, uint32_t arg, uint32_t traits) ON_WORKER;
/* Likewise, one that was found, as with call_open_members(). */
struct collection *call_open_found(struct call *call, const struct found *found) ON_WORKER;
/* An empty collection that replaces whatever the key has, with its expiry. */
struct collection *call_replace(struct call *call, uint32_t arg, enum value_type type);
/* The collection that was opened last reports this event in place of its own, or behind it. */
void call_set_event(struct call *call, enum keyspace_event event);
void call_add_event(struct call *call, enum keyspace_event event);
/* An empty collection that is not stored. */
struct collection *call_temporary(struct call *call, enum value_type type);

/* For run_handler.c: stores the collections that have changed, all or none. */
void call_store(struct call *call) ON_WORKER;

#endif
