/*
 * target.h - which node a command goes to, if the user has named none or only a node id.
 *
 * Threads: the main thread. Memory: cli_alloc().
 */
#ifndef SLIPRING_TARGET_H
#define SLIPRING_TARGET_H

#include "cli.h"

/* If the default node is down, another one of this machine stands in, provided that all are of one cluster. */
void target_choose_stand_in(struct cli *cli);
/* Sets cli->host for the native protocol, or cli->lacks_native. Returns EXIT_OK, or the exit code after complaining. */
int target_find_host(struct cli *cli);
/* The node's port for Redis clients, as a URL. Returns NULL after complaining. */
const char *target_find_resp(struct cli *cli);

#endif
