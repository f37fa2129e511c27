/*
 * databases.h - Redis clients that store keys in several databases, read them and flush databases, through any node.
 *
 * The databases have the same names, and each key is stored once. One database is never flushed.
 *   1. A read returns the value of its own database.
 *   2. A key is gone if a flush of its database was sent after the key was known to be there, and is acknowledged.
 *   3. An acknowledged key is there unless a flush of its database may have followed it.
 *   4. A key that was there and then missing does not return.
 *   5. In the end, DBSIZE counts the keys of each database.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_DATABASES_H
#define TESTS_SIM_WORKLOADS_DATABASES_H

#include "tests/sim/sim.h"

/* `shares_first`: other clients use database 0, which is then the one that is never flushed, and is not counted. */
void databases_open(const struct sim *sim, bool shares_first);
/* Reads what has arrived, connects, and sends more. */
void databases_step(struct sim *sim);
/* In a healthy cluster: reads every key, and counts them. */
void databases_close(struct sim *sim);

#endif
