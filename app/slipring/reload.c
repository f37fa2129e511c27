/* slipring reload: the node reads its configuration again. */
#include <stdio.h>

#include "control.h"

static void
print_list(const char *title, const json_t *keys)
{
	for (size_t i = 0; i < json_array_size(keys); i++)
		printf("%s%s", i ? ", " : title, json_string_value(json_array_get(keys, i)));
	if (json_array_size(keys) > 0)
		printf("\n");
}

int
command_reload(struct cli *cli, int argc, char **argv)
{
	struct control_answer answer;
	const json_t *changed, *restart;
	int code = control_ask(cli, "POST", "/config/reload", NULL, &answer);

	(void)argc;
	(void)argv;
	if (code != EXIT_OK)
		return code;
	changed = json_object_get(answer.json, "changed");
	restart = json_object_get(answer.json, "restart");
	if (cli->json) {
		json_print(json_incref(answer.json));
	} else {
		print_list("changed: ", changed);
		print_list("needs a rolling restart: ", restart);
		if (json_array_size(changed) + json_array_size(restart) == 0)
			puts("no setting differs; the files of passwords, keys, tokens and certificates "
			    "were read again");
	}
	control_free(&answer);
	return EXIT_OK;
}
