/*
 * redis_files.h - notices the files of a Redis that the node is meant to replace.
 *
 * Purpose: Redis loads what it finds in its directory. A node that served an empty cache there would hide that loss.
 * Threads: main. Memory: none.
 */
#ifndef SLIPRINGD_PERSISTENCE_REDIS_FILES_H
#define SLIPRINGD_PERSISTENCE_REDIS_FILES_H

#include "slipringd/config/config.h"

/* Fails if state_dir has such files, and no data that the node will load. Logs the steps that move their keys. */
enum status redis_files_refuse(const struct config *config, struct error *error) MUST_USE;

#endif
