/*
 * user_files.h - creates what a node without a configuration needs: its directories, and a loopback cluster's key.
 *
 * Threads: the main thread, at start. Memory: none.
 */
#ifndef SLIPRINGD_USER_FILES_H
#define SLIPRINGD_USER_FILES_H

#include "slipringd/config/config.h"

/* Does nothing for directories and keys that the configuration names. */
enum status user_files_prepare(const struct config *config, struct error *error) MUST_USE;

#endif
