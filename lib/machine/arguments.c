#include "machine/arguments.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static char **copy; /* kept here, so that it stays reachable until the process ends */

char **
arguments_hide_secrets(int argc, char **argv, secret_finder *find)
{
	CHECK(!copy);
	copy = calloc((size_t)argc + 1, sizeof *copy);
	CHECK(copy);
	for (int i = 0; i < argc; i++) {
		struct view secret;

		copy[i] = strdup(argv[i]);
		CHECK(copy[i]);
		secret = find(i > 0 ? copy[i - 1] : "", copy[i]);
		if (secret.len > 0)
			memset(argv[i] + ((const char *)secret.data - copy[i]), '*', secret.len);
	}
	return copy;
}
