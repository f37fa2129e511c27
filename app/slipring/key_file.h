/*
 * key_file.h - applies -K to the options of the native client.
 *
 * Frames are sealed. Releases up to 0.2 only sign them, so the command signs too if the node proves that it is one of
 * those. An intruder cannot forge that proof, which is a signed list of the node's counters.
 */
#ifndef SLIPRING_KEY_FILE_H
#define SLIPRING_KEY_FILE_H

#include "cli.h"

/* Call it when the other options are set. Returns false after complaining. */
bool key_file_apply(struct cli *cli, struct slipring_options *options);

#endif
