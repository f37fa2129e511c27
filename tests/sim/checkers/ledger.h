/*
 * ledger.h - records the writes to single-writer keys, and decides which values may still be read.
 *
 * Purpose: writes are numbered in the order in which they are sent, and each value begins with its write's number. An
 *   acknowledged write supersedes all earlier writes to its key, except those with an unknown outcome, which may still
 *   be in flight.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_CHECKERS_LEDGER_H
#define TESTS_SIM_CHECKERS_LEDGER_H

#include "tests/sim/client.h"

enum { LEDGER_KEYS = 192, LEDGER_WRITES_MAX = 1 << 16, LEDGER_VALUE_MIN = 12, LEDGER_NAME_SIZE = 16 };

struct ledger {
	struct ledger_write {
		uint16_t key;
		uint8_t fate; /* enum fate */
		uint32_t len; /* length of the value, or 0 if the write has none */
	} writes[LEDGER_WRITES_MAX];
	uint32_t count;                 /* the number of the last write */
	uint32_t newest[LEDGER_KEYS];   /* the last acknowledged write that replaced or removed the key's value */
};

const char *ledger_name(uint16_t key, char name[LEDGER_NAME_SIZE]);
/* Returns the number of a write that is being sent. `len` is 0, or at least LEDGER_VALUE_MIN. */
uint32_t ledger_write(struct ledger *ledger, uint16_t key, uint32_t len);
void ledger_value(const struct ledger *ledger, uint32_t number, uint8_t *value);
/* Records a write's outcome. `replaces` means that no earlier value of the key may be read from now on. */
void ledger_settle(struct ledger *ledger, uint32_t number, enum fate fate, bool replaces);

/* Returns the number of the write that gave the key exactly this value, or 0 if there is none. */
uint32_t ledger_find(const struct ledger *ledger, uint16_t key, struct view value);
/* Returns whether a read may see write `number`, if `newest` was the last acknowledged write when it was sent. */
bool ledger_allows(const struct ledger *ledger, uint32_t number, uint32_t newest);

#endif
