/*
 * unused.h - warns of saved data that a starting node does not load.
 *
 * Threads: main.
 */
#ifndef SLIPRINGD_PERSISTENCE_UNUSED_H
#define SLIPRINGD_PERSISTENCE_UNUSED_H

#include "slipringd/config/config.h"

/* For a node whose data directory `path` is new: looks for data under another node_id, or another default state_dir. */
void unused_warn_of_other_places(const struct config *config, const char *path);
/* Names each log that was set aside in a data directory (log/aside.h). */
void unused_warn_of_folders(const char *path);

#endif
