#include "key_file.h"

#include <stdio.h>
#include <string.h>

enum { QUESTION_US = 300000 };

static bool
read_key(struct cli *cli, struct slipring_options *options)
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

static bool
is_earlier_release(const char *host, struct slipring_options options)
{
	struct slipring *cache;
	bool is_earlier;

	if (options.deadline_us > QUESTION_US)
		options.deadline_us = QUESTION_US;
	options.may_sign = true;
	cache = slipring_open(host, &options);
	is_earlier = cache && slipring_ping(cache, 0) == SLIPRING_OK &&
	    slipring_protection(cache) == SLIPRING_PROTECTION_SIGNED;
	slipring_close(cache);
	return is_earlier;
}

bool
key_file_apply(struct cli *cli, struct slipring_options *options)
{
	if (!read_key(cli, options))
		return false;
	if (is_earlier_release(cli->host, *options)) {
		fprintf(stderr, "slipring: %s is of an earlier release, so frames are signed, but not encrypted\n",
		    cli->host);
		options->sealed = false;
	}
	return true;
}
