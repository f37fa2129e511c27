/*
 * source.h - opens the server that migrate copies from, and asks it about everything but its keys.
 *
 * Errors: functions return EXIT_OK, or what to exit with after complaining.
 * Threads: one. Memory: none.
 */
#ifndef SLIPRING_MIGRATE_SOURCE_H
#define SLIPRING_MIGRATE_SOURCE_H

#include "slipring/migrate/server.h"

int source_open(struct server *source, struct cli *cli, const char *url);
/* Says how a migration affects this source, and what it cannot see there. */
void source_warn(struct server *source);

/* `what` is a text like: the library "billing". */
typedef int library_handler(void *context, const char *what);
int source_list_libraries(struct server *source, library_handler *handle, void *context);

/*
 * For a source that is not followed: fails unless it gets the clients' writes (standing.h). With `waits`, a replica
 * must also hear from its primary.
 */
int source_require_current(struct server *source, bool waits);

#endif
