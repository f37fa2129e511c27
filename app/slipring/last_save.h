/*
 * last_save.h - makes sure that nodes save their data when they stop.
 *
 * Purpose: a node whose workers have ended cannot go on if its save fails. So it writes nearly all of that save while
 *   it still serves, and is only stopped if that has worked. Afterwards its manifest shows whether the rest has.
 * Threads: one.
 */
#ifndef SLIPRING_LAST_SAVE_H
#define SLIPRING_LAST_SAVE_H

#include <sys/types.h>

#include "cli.h"

/*
 * Waits until the node, or all running nodes of its cluster, are ready to stop. Returns EXIT_OK, or what to exit with
 * after complaining. `*unknown` is set if a node's release cannot prepare.
 */
int last_save_prepare(struct cli *cli, bool is_for_all, bool *unknown);
/* Opens the data directory of the node with this process id. Sets *directory to -1 if it has nothing to save. */
int last_save_find(struct cli *cli, pid_t pid, int *directory);
/* Whether the directory has all data of a node that has stopped. */
bool last_save_is_whole(int directory);

#endif
