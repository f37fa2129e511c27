/*
 * registers.h - judges the reads of a key that one client at a time writes, whichever nodes answer them.
 *
 * Purpose: the writes of such a key have a known order, so a history of any length is checked as it happens.
 * How: write n makes *state* n, which is the value n or the key's absence. A read must return a state that had been
 *   sent when the read ended. It must not return one before the *floor* at its start: the last state that was
 *   acknowledged, or that an earlier read has returned.
 * Losses: a flush may remove a value, and no later read may return it. The same holds for eviction and expiry, until
 *   another node leads the key or its leader fetches it from a replica, because each node has its own memory and clock.
 * Threads: none. Memory: the structs; all zero at first. Times are ticks of one counter.
 */
#ifndef TESTS_SIM_CHECKERS_REGISTERS_H
#define TESTS_SIM_CHECKERS_REGISTERS_H

#include <stdbool.h>
#include <stdint.h>

enum { REGISTER_STATES_MAX = 200 };

enum register_state {
	REGISTER_ABSENT = 0,
	REGISTER_LASTING, /* only a write or a flush removes it */
	REGISTER_FLEETING, /* it may also be evicted, or expire */
};

struct judged_register {
	uint32_t sent;      /* the last state */
	uint32_t floor;     /* twice the state, plus one if a flush has removed it */
	uint32_t gone;      /* a fleeting state that a read has found missing, or 0 */
	uint64_t gone_tick; /* when that read began */
	uint8_t states[REGISTER_STATES_MAX]; /* enum register_state */
	uint64_t sent_ticks[REGISTER_STATES_MAX];
};

/* What all registers share. */
struct register_world {
	uint64_t tick;
	uint64_t flushed_until; /* states that were sent before this tick may have met a flush */
	uint64_t revived_tick;  /* an evicted or expired value may have come back then */
};

/* What was known when a read began. */
struct register_read {
	uint32_t floor, gone;
	uint64_t tick, gone_tick;
};

/* Returns the new state. */
uint32_t register_write(struct register_world *world, struct judged_register *key, enum register_state state);
void register_acknowledge(struct judged_register *key, uint32_t state);
/* A flush is acknowledged. `floor` is the key's from when the flush was sent. */
void register_flushed(struct judged_register *key, uint32_t floor);

struct register_read register_begin_read(struct register_world *world, const struct judged_register *key);
/* `value` is 0 for a miss, and no state after `last` may be seen. Returns what is wrong with the result, or NULL. */
const char *register_end_read(const struct register_world *world, struct judged_register *key,
    const struct register_read *read, uint32_t value, uint32_t last);

#endif
