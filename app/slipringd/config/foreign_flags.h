/*
 * foreign_flags.h - the flags of redis-server and memcached, so that their command lines start a node.
 *
 * Our own flags go first, both where a name is the same and where two flags give one setting.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_FOREIGN_FLAGS_H
#define SLIPRINGD_CONFIG_FOREIGN_FLAGS_H

#include "slipringd/config/redis_directives.h"

/* Takes the flag that the arguments begin with, and returns how many it has used; 0: it is no such flag. */
int foreign_flag_take(struct redis_settings *settings, int argc, char *const *argv, struct problems *problems);
/* The password in an argument, for machine/arguments.h. */
struct view foreign_flag_password(const char *previous, const char *argument);
/* Behind the last flag. */
void foreign_flags_apply(struct redis_settings *settings, const struct schema *schema, struct config *config,
    struct problems *problems);

#endif
