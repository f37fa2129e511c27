/*
 * operation.h - the operations, and predicates about them.
 *
 * Purpose: code calls these predicates instead of listing operations, so that a new line in operation.def takes effect
 *   everywhere. Each predicate is one bit test against a constant set.
 * Threads: any. Memory: none.
 * Invariants: 1. A number is below OP_NUMBERS and belongs to one operation forever.
 *   2. request.op is always a number from the table. Only op_is_native, op_is_public and op_name accept any number.
 */
#ifndef PROTO_OPERATION_H
#define PROTO_OPERATION_H

#include <stdbool.h>
#include <stdint.h>

enum op {
#define OPERATION(suffix, number, ...) OP_##suffix = number,
#include "proto/operation.def"
#undef OPERATION
};

enum { OP_NUMBERS = 64 };

_Static_assert(OP_SETRANGE == 23 && OP_GUARD == 24, "nodes of all releases know these two by their numbers");

/* The meaning of an operation's key and slot fields. */
enum op_key {
	OP_KEY_NONE = 0, /* slot 0 */
	OP_KEY_NEEDED,   /* 1..KEY_LEN_MAX bytes; slot of the key or NATIVE_SLOT_NONE */
	OP_KEY_GROUP,    /* 0..KEY_LEN_MAX bytes that are not a key; slot 0 */
	OP_KEY_SLOT,     /* no key, but the slot of one */
	OP_KEY_PREFIX,   /* 0..KEY_LEN_MAX bytes that keys begin with, and a slot */
};

/* The values of the columns sender, kind and retry in operation.def. */
enum op_trait {
	OP_TRAIT_PROGRAM = 1,
	OP_TRAIT_CLIENT = 2,
	OP_TRAIT_NODE = 4,
	OP_TRAIT_NOBODY = 8,
	OP_TRAIT_READ = 16,
	OP_TRAIT_WRITE = 32,
	OP_TRAIT_UPLOAD = 64,
	OP_TRAIT_SHARD = 128,
	OP_TRAIT_LOCAL = 256,
	OP_TRAIT_ALL = 512,
	OP_TRAIT_DONE = 1024,
	OP_TRAIT_ONCE = 2048,
	OP_TRAIT_AGAIN = 4096,
	OP_TRAIT_KEYED = 8192, /* the key is OP_KEY_NEEDED */
	OP_TRAIT_QUERY = 16384,
};

/* Whether an operation has any of these traits. With constant `traits`, the compiler folds `set` to a constant. */
static inline __attribute__((always_inline)) bool
op_has_trait(enum op op, unsigned traits)
{
	const uint64_t set = 0
#define OPERATION(suffix, number, name, sender, kind, retry, key, ...) | \
	(uint64_t)(((OP_TRAIT_##sender | OP_TRAIT_##kind | OP_TRAIT_##retry | \
	    (OP_KEY_##key == OP_KEY_NEEDED ? OP_TRAIT_KEYED : 0)) & traits) != 0) << number
#include "proto/operation.def"
#undef OPERATION
	    ;

	return set >> (op % OP_NUMBERS) & 1;
}

const char *op_name(unsigned number); /* "get", ...; "unknown" for a number without a name */

/* Whether a client of the native protocol may ask for it. */
static inline bool
op_is_native(unsigned number)
{
	return number < OP_NUMBERS && op_has_trait((enum op)number, OP_TRAIT_PROGRAM | OP_TRAIT_CLIENT);
}

/* Whether a program may ask libslipring for it. */
static inline bool
op_is_public(unsigned number)
{
	return number < OP_NUMBERS && op_has_trait((enum op)number, OP_TRAIT_PROGRAM);
}

/* Whether it names one key. */
static inline bool
op_has_key(enum op op)
{
	return op_has_trait(op, OP_TRAIT_KEYED);
}

/* Whether it looks at one key and changes nothing. */
static inline bool
op_is_read(enum op op)
{
	return op_has_trait(op, OP_TRAIT_READ);
}

/* Whether it changes the store, and so runs on its shard's owner. */
static inline bool
op_is_write(enum op op)
{
	return op_has_trait(op, OP_TRAIT_WRITE | OP_TRAIT_UPLOAD);
}

/* Whether it may ask to be answered only after a sync of the log: a write or a flush. */
static inline bool
op_may_be_durable(enum op op)
{
	return op_has_trait(op, OP_TRAIT_WRITE | OP_TRAIT_UPLOAD | OP_TRAIT_ALL);
}

/* Whether it is for a node and needs no key. Its `delta` may name the node. */
static inline bool
op_is_for_member(enum op op)
{
	return op == OP_SUBSCRIBERS || op == OP_KILL || op == OP_SHARE || op == OP_CLIENTS || op == OP_INSIGHT;
}

/* Whether it belongs to an upload, and so to its client. */
static inline bool
op_is_upload(enum op op)
{
	return op_has_trait(op, OP_TRAIT_UPLOAD);
}

/* Whether it is for one shard as a whole, which its slot names, and so runs on its owner. */
static inline bool
op_is_shard_job(enum op op)
{
	return op_has_trait(op, OP_TRAIT_SHARD);
}

/* Whether its value is a text of commands, which may name other keys than its own. */
static inline bool
op_is_delegated(enum op op)
{
	return op == OP_COMMAND || op == OP_QUERY;
}

static inline bool
op_writes_hash(enum op op)
{
	return op >= OP_HSET && op <= OP_HINCR;
}

/* Whether it is a write that its owner runs under a write set (serve/redis/run/command.h). */
static inline bool
op_writes_in_attempt(enum op op)
{
	return op == OP_COMMAND || op_writes_hash(op);
}

/* Whether it is not idempotent, so that its result is kept in the deduplication table. */
static inline bool
op_is_once(enum op op)
{
	return op_has_trait(op, OP_TRAIT_ONCE);
}

#endif
