/*
 * migrate.h - the commands that move data between Redis and a node. They all talk to the node as Redis clients.
 *
 * Threads: one. Memory: each command's own.
 */
#ifndef SLIPRING_MIGRATE_MIGRATE_H
#define SLIPRING_MIGRATE_MIGRATE_H

#include "slipring/migrate/server.h"

/*
 * Opens the input of `slipring import` as cli->input, and returns whether it is meant as a file of Redis. If the input
 * cannot be opened, the ordinary import says why.
 */
bool import_is_rdb(struct cli *cli, const char *name);
int import_rdb(struct cli *cli, const char *name);
int export_rdb(struct cli *cli, const char *path);
/* Compares all keys of two open servers. */
int verify_servers(struct cli *cli, struct server *source, struct server *target);
int dry_run_migration(struct cli *cli, struct server *source);

/* Opens the node that the options name. Fails unless it is a Slipring that has these commands. */
int open_own_server(struct cli *cli, struct server *server, const char *role);

#endif
