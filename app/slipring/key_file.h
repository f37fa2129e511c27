/* key_file.h - applies -K to the options of the native client, which then seals its frames. */
#ifndef SLIPRING_KEY_FILE_H
#define SLIPRING_KEY_FILE_H

#include "cli.h"

/* Returns false after complaining. */
bool key_file_apply(struct cli *cli, struct slipring_options *options);

#endif
