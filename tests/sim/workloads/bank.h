/*
 * bank.h - Redis clients that move amounts between accounts in transactions, through any node.
 *
 * With every fourth seed, most transactions are scripts. So they are if all keys have one slot; then the keys have no
 * hash tags, and half of the scripts name none of them.
 * Each transfer also appends its number to a journal, so the journal's end state tells which transfers ran, and when.
 * Checked:
 *   1. One step: the accounts add up to 0 in every transaction, and at all times on every owner in sync.
 *   2. An abort leaves nothing: a transfer that was refused, or whose watched key had changed, is not in the journal.
 *   3. Retries: no transfer is there twice, and every reply is that of the transfer's place in the journal.
 *   4. With one slot, a script without keys can write.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_BANK_H
#define TESTS_SIM_WORKLOADS_BANK_H

#include "tests/sim/sim.h"

void bank_open(const struct sim *sim);
/* Checks the owners and the replies that have arrived, and sends more transactions. */
void bank_step(struct sim *sim);
/* In a healthy cluster: waits for all replies, and checks the journals. */
void bank_close(struct sim *sim);

#endif
