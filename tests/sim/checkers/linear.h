/*
 * linear.h - a linearizability checker for the operations on one key.
 *
 * Purpose: a history lists the operations on one key with the times of their calls and answers. It is linearizable if
 *   there is an order in which each operation takes effect atomically between its call and its answer, and every answer
 *   is the one that a single client would have received in that order.
 * How: the search of Wing and Gong (1993), with Lowe's memoization of visited states (2017). A state is the set of
 *   operations that have taken effect, plus the resulting value. An operation may come next if it was called before the
 *   earliest answer of all remaining operations. Each state is visited once, so short histories take microseconds.
 * Threads: one. Memory: its own, about 2 MiB.
 */
#ifndef TESTS_SIM_CHECKERS_LINEAR_H
#define TESTS_SIM_CHECKERS_LINEAR_H

#include <stdint.h>

enum { LINEAR_OPS_MAX = 64 };

enum linear_kind {
	LINEAR_READ,   /* result: the value, or 0 if the key was missing */
	LINEAR_SET,
	LINEAR_ADD,    /* writes only if the key is missing. result: 1 if it wrote */
	LINEAR_CAS,    /* writes only if the value is `expected`. result: 1 if it wrote */
	LINEAR_DELETE, /* result: 1 if the key existed */
	LINEAR_INCR,   /* adds 1, or writes `value` if the key is missing. result: the new value */
	LINEAR_KINDS
};

/* The value of `answered` if the operation's outcome is unknown. Its result is then ignored. */
#define LINEAR_PENDING UINT64_MAX

struct linear_op {
	uint64_t called, answered; /* all times in a history are distinct */
	/* Nonzero, except that INCR may have the value 0: a missing key then stays missing, and the result is 0. */
	uint64_t expected, value;
	uint64_t result;
	uint8_t kind;
};

enum linear_verdict { LINEAR_RIGHT, LINEAR_WRONG, LINEAR_UNDECIDED /* too many states */ };

/* The key is missing at the start of the history. */
enum linear_verdict linear_check(const struct linear_op *ops, uint32_t count);

#endif
