/* slipring get --local: prints one node's replica of an item, byte for byte. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control.h"

enum { PATH_SIZE = 1024 };

/* Prints the fields of `slipring get --json` plus the TTL, so that replicas can be compared in full. */
static int
print_object(const struct bytes *key, const struct bytes *value, json_t *item)
{
	json_t *object = json_object();

	json_set_bytes(object, "key", key->data, key->len);
	json_set_text(object, "status", "ok");
	json_set_bytes(object, "value", value->data, value->len);
	json_object_set(object, "flags", json_object_get(item, "flags"));
	json_object_set(object, "version", json_object_get(item, "version"));
	json_object_set(object, "ttl_ms", json_object_get(item, "ttl_ms"));
	return json_print(object);
}

int
command_get_local(struct cli *cli, const char *text)
{
	struct control_answer answer;
	char path[PATH_SIZE];
	struct bytes key, value;
	int code;

	if (!key_parse(cli, text, &key) || !control_key_path(path, sizeof path, key.data, key.len, "local"))
		return EXIT_USAGE;
	code = control_ask(cli, "GET", path, NULL, &answer);
	if (code != EXIT_OK)
		return code;
	value.data = cli_alloc(cli, json_string_length(json_object_get(answer.json, "value")) + 1);
	if (!control_item_value(answer.json, value.data, &value.len)) {
		code = cli_fail(cli, EXIT_REFUSED, "%s: the answer is not an item", control_place(cli));
	} else if (cli->json) {
		code = print_object(&key, &value, answer.json);
	} else {
		print_bytes(cli, value.data, value.len);
		if (!cli->raw && isatty(STDOUT_FILENO))
			putchar('\n');
	}
	control_free(&answer);
	return code;
}
