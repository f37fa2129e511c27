/*
 * arguments.h - keeps passwords out of the process list, which every user of the machine can read.
 *
 * Threads: the main thread, once, before any other exists. Memory: malloc, for the life of the process.
 */
#ifndef MACHINE_ARGUMENTS_H
#define MACHINE_ARGUMENTS_H

#include "base/view.h"

/* Returns the part of `argument` that is secret, which may be empty. `previous` is the argument before it. */
typedef struct view secret_finder(const char *previous, const char *argument);

/* Overwrites the secrets in argv, and returns a copy that still has them. */
char **arguments_hide_secrets(int argc, char **argv, secret_finder *find);

#endif
