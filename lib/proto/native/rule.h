/*
 * rule.h - the fields and flags of each native operation, from the last columns of proto/operation.def.
 *
 * Purpose: the parsers and composers of both server and client use this one table.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_NATIVE_RULE_H
#define PROTO_NATIVE_RULE_H

#include "proto/native/native.h"

/*
 * The fields of a request besides its key. All except the value are *extras*. They are sent in this order, before the
 * extras that flags add.
 */
enum native_field {
	NATIVE_CLIENT_FLAGS = 1, /* u32 */
	NATIVE_TTL = 2,          /* u64 */
	NATIVE_DELTA = 4,        /* u64 */
	NATIVE_HANDLE = 8,       /* u64 */
	NATIVE_OFFSET = 16,      /* u32 */
	NATIVE_LENGTH = 32,      /* u32 */
	NATIVE_VALUE = 64,
};

/* The contents of a successful result: extras; value. */
enum native_answer {
	NATIVE_ANSWER_NONE = 0,
	NATIVE_ANSWER_ITEM,   /* client_flags u32, total_len u32 (between nodes also ttl_ms u64); the item's value */
	NATIVE_ANSWER_META,   /* client_flags u32, total_len u32, ttl_ms u64 */
	NATIVE_ANSWER_NUMBER, /* number u64 */
	NATIVE_ANSWER_TEXT,   /* total_len u32; the text */
	NATIVE_ANSWER_KEYS,   /* next cursor u64, items u32, shards of the node u32; the keys */
	NATIVE_ANSWER_COUNT,  /* next cursor u64, items u32, shards of the node u32 */
	NATIVE_ANSWER_PROBE,  /* only of a ping with sequence 0: the worker that received it u16, workers u16 */
};

struct native_rule {
	uint8_t key;        /* enum op_key */
	uint8_t flags;      /* NATIVE_OP_* allowed */
	uint8_t fields;     /* enum native_field */
	uint8_t extras_len; /* without the extras that flags add */
	uint8_t answer;     /* enum native_answer */
};

#define NATIVE_FIELDS_LEN(fields) \
	(4 * (!!((fields) & NATIVE_CLIENT_FLAGS) + !!((fields) & NATIVE_OFFSET) + !!((fields) & NATIVE_LENGTH)) + \
	    8 * (!!((fields) & NATIVE_TTL) + !!((fields) & NATIVE_DELTA) + !!((fields) & NATIVE_HANDLE)))

/* Accepts any number. The rule of a number that is not a native operation allows nothing. */
static inline const struct native_rule *
native_rule(uint8_t op)
{
	enum {
		ADD = NATIVE_OP_ADD,
		REPLACE = NATIVE_OP_REPLACE,
		CAS = NATIVE_OP_CAS,
		CREATE = NATIVE_OP_CREATE,
		RANGE = NATIVE_OP_RANGE,
		SIGNED = NATIVE_OP_SIGNED,
		CLIENT_FLAGS = NATIVE_CLIENT_FLAGS,
		TTL = NATIVE_TTL,
		DELTA = NATIVE_DELTA,
		HANDLE = NATIVE_HANDLE,
		OFFSET = NATIVE_OFFSET,
		LENGTH = NATIVE_LENGTH,
		VALUE = NATIVE_VALUE,
	};
	static const struct native_rule rules[OP_NUMBERS] = {
#define OPERATION(suffix, number, name, sender, kind, retry, key, flags, fields, answer) \
		[number] = { OP_KEY_##key, flags, fields, NATIVE_FIELDS_LEN(fields), NATIVE_ANSWER_##answer },
#include "proto/operation.def"
#undef OPERATION
	};

	return &rules[op < OP_NUMBERS ? op : OP_NONE];
}

/* Whether the operation's slot field has a meaning. */
static inline bool
native_names_slot(const struct native_rule *rule)
{
	return rule->key == OP_KEY_NEEDED || rule->key == OP_KEY_SLOT || rule->key == OP_KEY_PREFIX;
}

/* Length of an operation's extras with these flags. */
static inline uint32_t
native_extras_len(const struct native_rule *rule, uint8_t flags)
{
	return rule->extras_len + (flags & NATIVE_OP_CAS ? 8u : 0) +
	    (flags & (NATIVE_OP_CREATE | NATIVE_OP_RANGE) ? 16u : 0);
}

_Static_assert((int)NATIVE_OP_ADD == REQUEST_ADD && (int)NATIVE_OP_REPLACE == REQUEST_REPLACE &&
    (int)NATIVE_OP_CAS == REQUEST_CAS && (int)NATIVE_OP_CREATE == REQUEST_CREATE &&
    (int)NATIVE_OP_RANGE == REQUEST_RANGE, "flags travel as they are");

#endif
