/* Shared by all commands: memory that is freed at exit, error messages and exit codes. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli.h"

struct owned {
	struct owned *next;
	max_align_t bytes[];
};

void *
cli_alloc(struct cli *cli, size_t size)
{
	struct owned *owned = calloc(1, sizeof *owned + size);

	if (!owned)
		exit(cli_fail(cli, EXIT_REFUSED, "out of memory"));
	owned->next = cli->owned;
	cli->owned = owned;
	return owned->bytes;
}

void
cli_free(struct cli *cli)
{
	struct owned *owned;

	while ((owned = cli->owned)) {
		cli->owned = owned->next;
		free(owned);
	}
}

void
cli_flush(const struct cli *cli)
{
	if (cli->cache)
		slipring_flush(cli->cache);
}

/* A terminal's line may have a progress bar. */
static void
print_complaint(const char *text)
{
	char *shown = text_shown(text, strlen(text), "\n\t");

	fprintf(stderr, "%sslipring: %s\n", isatty(STDERR_FILENO) ? "\r\033[K" : "", shown);
	free(shown);
}

void
cli_warn(const char *format, ...)
{
	char text[1024];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	print_complaint(text);
}

int
cli_fail(const struct cli *cli, int code, const char *format, ...)
{
	char text[1024];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	if (cli->complaint && cli->complaint->hold) {
		cli->complaint->code = code;
		snprintf(cli->complaint->text, sizeof cli->complaint->text, "%s", text);
	} else if (cli->json) {
		json_t *object = json_object();

		json_set_text(object, "error", "%s", text);
		json_set_number(object, "exit", (uint64_t)code);
		json_print(object);
	} else {
		print_complaint(text);
	}
	return code;
}

int
exit_code_of(enum slipring_status status)
{
	switch (status) {
	case SLIPRING_OK:
		return EXIT_OK;
	case SLIPRING_NOT_FOUND:
	case SLIPRING_NOT_STORED:
	case SLIPRING_EXISTS:
		return EXIT_NO;
	case SLIPRING_BAD_KEY:
	case SLIPRING_TOO_LARGE:
	case SLIPRING_BAD_ARGUMENT:
		return EXIT_USAGE;
	case SLIPRING_TIMEOUT:
	case SLIPRING_UNREACHABLE:
	case SLIPRING_NO_HOST:
	case SLIPRING_OWNER_DEAD:
	case SLIPRING_OWNER_TIMEOUT: /* a write that may have happened is OUTCOME_UNKNOWN */
		return EXIT_UNREACHABLE;
	case SLIPRING_OUTCOME_UNKNOWN:
		return EXIT_UNKNOWN;
	default:
		return EXIT_REFUSED;
	}
}

static bool
has_answered(const struct cli *cli)
{
	struct slipring_counters counters;

	slipring_counters(cli->cache, &counters);
	return counters.frames_received > 0;
}

/* A node does not answer frames without a valid tag, so a missing key looks like a missing node. */
static const char *
hint_for(const struct cli *cli, enum slipring_status status)
{
	if (status == SLIPRING_UNREACHABLE && (!cli->port || cli->command->way == WAY_BOTH))
		return "If the node runs, it may have closed this port, because it has no native.shared_key_file";
	if (status != SLIPRING_TIMEOUT)
		return NULL;
	return cli->key_file ?
	    "If the node runs, check that -K has a key of its native.shared_key_file or native.user_keys_file" :
	    "If the node has a native key, give it with -K FILE";
}

bool
cli_is_denial(const struct cli *cli, enum slipring_status status)
{
	return status == SLIPRING_DENIED || (status == SLIPRING_TIMEOUT && !has_answered(cli));
}

const char *
cli_why_native(const struct cli *cli, enum slipring_status status)
{
	const char *error = slipring_error(cli->cache), *text = error[0] ? error : slipring_status_text(status);
	const char *hint = has_answered(cli) ? NULL : hint_for(cli, status);
	static char with_hint[512];

	if (!hint)
		return text;
	snprintf(with_hint, sizeof with_hint, "%s. %s", text, hint);
	return with_hint;
}

const char *
cli_why(const struct cli *cli, enum slipring_status status)
{
	if (!cli->control)
		return cli_why_native(cli, status);
	return cli->complaint->text[0] ? cli->complaint->text : slipring_status_text(status);
}

int
cli_fail_status(const struct cli *cli, enum slipring_status status)
{
	const char *text = cli_why(cli, status);
	int code = exit_code_of(status);
	json_t *object;

	if (cli->control)
		return cli_fail(cli, cli->complaint->code, "%s", text);
	if (!cli->json)
		return cli_fail(cli, code, "%s%s", text, status == SLIPRING_STALE_EPOCH ?
		    ". If this lasts, the slot may be dormant: see `slipring recover`" : "");
	object = json_object();
	json_set_text(object, "status", "%s", slipring_status_name(status));
	json_set_text(object, "error", "%s", text);
	json_set_number(object, "exit", (uint64_t)code);
	json_print(object);
	return code;
}

void
cli_print_place(char *text, size_t size, const char *host, unsigned port)
{
	snprintf(text, size, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}
