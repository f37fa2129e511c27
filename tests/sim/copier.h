/*
 * copier.h - copies (lib/copies/copies.h) inside a simulated node, joined to its cluster core and workers as the daemon joins them.
 *
 * Purpose: tables, messages, news and time go into it; messages are posted, mails are sent, and the slots that the node may execute are
 *   published with each table.
 * Threads: none. Memory: from copier_start() to copier_stop().
 */
#ifndef TESTS_SIM_COPIER_H
#define TESTS_SIM_COPIER_H

#include "copies/copies.h"
#include "forward/forward.h"
#include "tests/sim/sim.h"
#include "tests/sim/workers.h"

struct copier {
	struct copies copies;
	_Atomic uint64_t lease_ns;  /* workers read it */
	uint64_t own_changes;       /* as published */
	uint64_t settles_ns;        /* the table in force is settled then; 0: it is */
	uint64_t reported_epoch;
	bool damaged;               /* comparing may find something */
};

void copier_start(struct copier *copier, struct sim *sim, uint16_t node, struct workers *workers);
void copier_stop(struct copier *copier);

/* A table is about to be published: says what this node executes in it. `before`: the one in force, or NULL. */
void copier_ring(struct copier *copier, struct sim *sim, uint16_t node, const struct serve_ring *before, struct serve_ring *ring);
/* Whether the table has to be published again, as this node may execute more slots. */
bool copier_has_news(const struct copier *copier);

/* False: the action is not about copies. */
bool copier_action(struct copier *copier, struct sim *sim, uint16_t node, const struct cluster_action *action);
/* Reads that found nothing ask the replicas, as in the daemon (core/calls.c). */
void copier_repair(struct copier *copier, struct forward *forward, struct now now);
/* Everything that there is to do now. */
void copier_round(struct copier *copier, struct sim *sim, uint16_t node, struct workers *workers);
uint64_t copier_deadline(const struct copier *copier, const struct sim *sim, uint16_t node);

#endif
