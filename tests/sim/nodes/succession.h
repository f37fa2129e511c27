/*
 * succession.h - the leader of a large group (groups.h) dies, and then the node that takes the group over.
 *
 * The first death meets the group on its way, often when only one replica has it. The second one meets the takeover,
 * which a new table may have interrupted. Five nodes keep a majority and one copy of each slot.
 * Threads: none. Memory: none.
 */
#ifndef TESTS_SIM_NODES_SUCCESSION_H
#define TESTS_SIM_NODES_SUCCESSION_H

#include "tests/sim/sim.h"

enum { SUCCESSION_NODES = 5 };

/* All slots must have all their copies. Both nodes run again afterwards. */
void succession_run(struct sim *sim);

#endif
