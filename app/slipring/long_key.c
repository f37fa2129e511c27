/*
 * Reads and stores keys that are too long for the native protocol. Only Redis clients store such keys. They go
 * through the node's control plane, one request at a time, and the control plane is opened for the first of them.
 */
#include <stdlib.h>
#include <string.h>

#include "control.h"
#include "transfer.h"

enum { PATH_SIZE = 3 * RECORD_KEY_MAX + 96, HEADER_SIZE = 48 };

/* Until finish_request(), error messages are stored in cli->complaint instead of printed. */
static int
begin_request(struct cli *cli, const struct record *record, char path[PATH_SIZE], bool *was_held)
{
	slipring_flush(cli->cache); /* operations in flight would time out while we wait */
	if (!cli->complaint)
		cli->complaint = cli_alloc(cli, sizeof *cli->complaint);
	*was_held = cli->complaint->hold;
	cli->complaint->hold = true;
	if (!control_key_path(path, PATH_SIZE, record->key, record->key_len, "long_keys"))
		return cli_fail(cli, EXIT_USAGE, "the key is too long");
	return cli->control ? EXIT_OK : control_open_beside_cache(cli);
}

/* Maps a response to an exit code. The error code `negative` is not a failure and gives EXIT_NO. */
static int
judge_answer(struct cli *cli, const struct control_answer *answer, const char *negative, int timeout_exit)
{
	const char *code = json_string_value(json_object_get(answer->json, "code"));
	const char *error = json_string_value(json_object_get(answer->json, "error"));

	if (answer->status == 200)
		return EXIT_OK;
	if (!code || !error)
		return cli_fail(cli, EXIT_REFUSED, "it answers HTTP %ld", answer->status);
	if (strcmp(code, negative) == 0)
		return EXIT_NO;
	if (strcmp(code, "bad_key") == 0)
		return cli_fail(cli, EXIT_REFUSED, "the node's release cannot do that; upgrade it");
	return cli_fail(cli, strstr(code, "timeout") ? timeout_exit : EXIT_REFUSED, "%s", error);
}

static int
finish_request(struct cli *cli, const struct record *record, bool was_held, int code, char why[EXPLAIN_SIZE])
{
	cli->complaint->hold = was_held;
	if (code != EXIT_OK && code != EXIT_NO && cli->command->way == WAY_BOTH)
		snprintf(why, EXPLAIN_SIZE, "%.500s", cli->complaint->text);
	else if (code != EXIT_OK && code != EXIT_NO)
		snprintf(why, EXPLAIN_SIZE, "a key of %zu bytes needs the control plane (--control SOCKET|URL): %.500s",
		    record->key_len, cli->complaint->text);
	return code;
}

static int
take_item(struct cli *cli, const json_t *item, struct record *record)
{
	const json_t *ttl = json_object_get(item, "ttl_ms");

	free(record->value);
	record->value = malloc(json_string_length(json_object_get(item, "value")) + 1);
	if (!record->value)
		return cli_fail(cli, EXIT_REFUSED, "out of memory");
	if (!control_item_value(item, record->value, &record->value_len))
		return cli_fail(cli, EXIT_REFUSED, "the answer is not an item");
	record->flags = (uint32_t)json_integer_value(json_object_get(item, "flags"));
	record_set_ttl(record, json_is_integer(ttl) ? (uint64_t)json_integer_value(ttl) : SLIPRING_TTL_NEVER);
	return EXIT_OK;
}

int
long_key_get(struct cli *cli, struct record *record, char why[EXPLAIN_SIZE])
{
	struct control_answer answer = { 0 };
	char path[PATH_SIZE];
	bool was_held;
	int code = begin_request(cli, record, path, &was_held);

	if (cli->level == SLIPRING_LEVEL_QUORUM)
		control_query(path, sizeof path, "consistency", "quorum", strlen("quorum"));
	if (code == EXIT_OK)
		code = control_send(cli, &(struct control_request){ .method = "GET", .path = path }, &answer);
	if (code == EXIT_OK)
		code = judge_answer(cli, &answer, "not_found", EXIT_UNREACHABLE);
	if (code == EXIT_OK)
		code = take_item(cli, answer.json, record);
	control_free(&answer);
	return finish_request(cli, record, was_held, code, why);
}

int
long_key_set(struct cli *cli, const struct record *record, bool *has_no_room, char why[EXPLAIN_SIZE])
{
	char path[PATH_SIZE], ttl[HEADER_SIZE], flags[HEADER_SIZE];
	const char *headers[] = {
		"Content-Type: application/octet-stream", ttl, flags, cli->add ? "If-None-Match: *" : NULL, NULL,
	};
	const struct control_request request = { "PUT", path, headers, record->value, record->value_len };
	struct control_answer answer = { 0 };
	bool was_held;
	int code = begin_request(cli, record, path, &was_held);

	snprintf(ttl, sizeof ttl, "Slipring-TTL-Ms: %llu", (unsigned long long)record->ttl_ms);
	snprintf(flags, sizeof flags, "Slipring-Flags: %u", record->flags);
	if (code == EXIT_OK)
		code = control_send(cli, &request, &answer);
	if (code == EXIT_OK)
		code = judge_answer(cli, &answer, "not_stored", EXIT_UNKNOWN);
	*has_no_room = strcmp(json_text(answer.json, "code"), "out_of_memory") == 0;
	control_free(&answer);
	return finish_request(cli, record, was_held, code, why);
}
