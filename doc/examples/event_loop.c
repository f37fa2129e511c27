/* Reads keys in an event loop, which could wait for other descriptors as well: event_loop [HOST] */
#include <poll.h>
#include <slipring.h>
#include <stdio.h>
#include <string.h>

static void
print_result(void *key, const struct slipring_result *result)
{
	printf("%s: %s\n", (const char *)key, slipring_status_name(result->status));
}

int
main(int argc, char **argv)
{
	static char *keys[] = { "loop:first", "loop:second" };
	struct slipring *cache = slipring_open(argc > 1 ? argv[1] : "n1", NULL);
	struct pollfd readable = { .fd = cache ? slipring_fd(cache) : -1, .events = POLLIN };

	if (readable.fd < 0) {
		fprintf(stderr, "%s\n", cache ? slipring_error(cache) : "out of memory");
		slipring_close(cache);
		return 1;
	}
	for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
		const struct slipring_request get = { .op = SLIPRING_OP_GET, .key = keys[i], .key_len = strlen(keys[i]),
			.done = print_result, .context = keys[i] };

		if (slipring_submit(cache, &get) != SLIPRING_OK)
			fprintf(stderr, "%s\n", slipring_error(cache));
	}
	/* The timeout is -1 when nothing is in flight. */
	for (int timeout_ms; (timeout_ms = slipring_timeout_ms(cache)) >= 0;) {
		poll(&readable, 1, timeout_ms);
		slipring_poll(cache, 0);
	}
	slipring_close(cache);
	return 0;
}
