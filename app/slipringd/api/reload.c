#include "slipringd/api/reload.h"

#include <stdio.h>
#include <stdlib.h>

#include "slipringd/log.h"

enum { TEXT_SIZE = 2048 };

static json_t *
keys_array(const struct config_list *list)
{
	const struct schema schema = config_schema(0);
	json_t *array = json_array();

	for (uint32_t i = 0; i < list->count; i++)
		json_array_append_new(array, json_string(schema.keys[list->keys[i]].path));
	return array;
}

/* Reports all errors in one reply, so that the operator can fix them together. */
static void
refuse_bad_config(const struct problems *problems, struct http_reply *reply)
{
	char text[TEXT_SIZE];
	size_t at = 0;

	text[0] = '\0';
	for (uint32_t i = 0; i < problems->count && at < sizeof text; i++)
		if (!problems->list[i].warning)
			at += (size_t)snprintf(
			    text + at, sizeof text - at, "%s%s", at ? "; " : "", problems->list[i].text);
	http_refuse(reply, REFUSAL_BAD_CONFIG, text);
}

void
api_reload_post(const struct api_config *config, const struct http_request *request, struct http_reply *reply)
{
	struct problems *problems = malloc(sizeof *problems);
	struct config_changes changes;

	if (!problems || !config->reload) {
		http_refuse(reply, REFUSAL_OUT_OF_MEMORY, "no memory to read the configuration");
		free(problems);
		return;
	}
	log_info("/config/reload asked for by %s %s", request->who.by, request->who.name);
	if (config->reload->run(config->reload->context, &changes, problems))
		reply->json = json_pack(
		    "{s:o, s:o}", "changed", keys_array(&changes.live), "restart", keys_array(&changes.restart));
	else
		refuse_bad_config(problems, reply);
	free(problems);
}
