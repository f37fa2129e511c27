/*
 * judge.h - whether a node can store a key of Redis, and about how much memory that takes.
 *
 * Threads: one. Memory: none.
 */
#ifndef SLIPRING_MIGRATE_JUDGE_H
#define SLIPRING_MIGRATE_JUDGE_H

#include "rdb/value.h"

struct judgement {
	char obstacle[160]; /* "": it can be stored */
	const struct rdb_value *value;
	enum value_type type;
	bool has_dates;
	uint64_t key_len, count, bytes;
	uint64_t overflow_bytes; /* of those bytes, the ones in overflow pages */
};

/* Whether a node accepts the key in a command. */
bool node_can_have(uint64_t database, struct view key);

/* Call these in this order, the last for each element. `len` is that of a name that may have been passed over. */
void judge_key(struct judgement *judgement, uint64_t database, struct view name, uint64_t len);
void judge_value(struct judgement *judgement, const struct rdb_value *value);
void judge_element(struct judgement *judgement, const struct rdb_element *element);

/* Of one copy, with its share of the hash table. */
uint64_t judge_memory(const struct judgement *judgement);

#endif
