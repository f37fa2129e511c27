#include "key_file.h"

#include <string.h>

bool
key_file_apply(struct cli *cli, struct slipring_options *options)
{
	char text[SMALL_TEXT_SIZE];
	uint8_t keys[2][SLIPRING_SHARED_KEY_LEN] = { { 0 } }; /* a node's file has two while one replaces the other */
	bool good = small_text_read(cli, "--key-file", cli->key_file, text);

	if (good && textfile_keys(text, keys[0], SLIPRING_SHARED_KEY_LEN, 2) == 0)
		good = cli_fail(cli, EXIT_USAGE, "--key-file %s: not 64 hexadecimal digits", cli->key_file) == EXIT_OK;
	slipring_options_seal(options, keys[0]);
	explicit_bzero(keys, sizeof keys);
	explicit_bzero(text, sizeof text);
	return good;
}
