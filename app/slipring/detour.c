#include "detour.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/database.h"
#include "control.h"
#include "proto/peer/feature.h"

enum { PATH_SIZE = 3 * RECORD_KEY_MAX + 192, HEADER_SIZE = 48 };
enum { STEP_TIMEOUT_MS = 30000 }; /* the node may first wait for room */

static int
learn_level(struct cli *cli)
{
	struct control_answer answer = { 0 };
	const int code = cli->node_level != 0 ? EXIT_OK : control_ask(cli, "GET", "/cluster/status", NULL, &answer);

	if (answer.json)
		cli->node_level = (uint8_t)json_integer_value(json_object_get(answer.json, "node_feature_level"));
	control_free(&answer);
	return code;
}

/* Adds the database to the path. Until finish_request(), error messages are stored in cli->complaint. */
static int
begin_request(struct cli *cli, uint8_t database, char path[PATH_SIZE], bool *was_held)
{
	char number[4];
	int code;

	cli_flush(cli);
	if (!cli->complaint)
		cli->complaint = cli_alloc(cli, sizeof *cli->complaint);
	*was_held = cli->complaint->hold;
	cli->complaint->hold = true;
	code = cli->control ? EXIT_OK : control_open_beside_cache(cli);
	if (code != EXIT_OK || database == 0)
		return code;
	snprintf(number, sizeof number, "%u", database);
	CHECK(control_query(path, PATH_SIZE, "database", number, strlen(number)));
	return EXIT_OK;
}

static void
add_read_level(const struct cli *cli, char path[PATH_SIZE])
{
	if (cli->level == SLIPRING_LEVEL_QUORUM)
		CHECK(control_query(path, PATH_SIZE, "consistency", "quorum", strlen("quorum")));
}

/* --- one record ------------------------------------------------------------------------------- */

static int
begin_key_request(struct cli *cli, const struct record *record, char path[PATH_SIZE], bool *was_held)
{
	CHECK(control_key_path(path, PATH_SIZE, record->key, record->key_len, "long_keys"));
	return begin_request(cli, record->database, path, was_held);
}

/* The same for the route of large collections, which has the same kind of path. */
static int
begin_collection_request(struct cli *cli, const struct record *record, char path[PATH_SIZE], bool *was_held)
{
	char of_key[PATH_SIZE];
	const int code = begin_key_request(cli, record, of_key, was_held);

	CHECK(snprintf(path, PATH_SIZE, "/v1/collections/%s", of_key + strlen("/v1/cache/")) < PATH_SIZE);
	return code;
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
	return cli_fail(cli, strstr(code, "timeout") ? timeout_exit : EXIT_REFUSED, "%s", error);
}

static int
finish_request(struct cli *cli, const struct record *record, bool was_held, int code, char why[EXPLAIN_SIZE])
{
	cli->complaint->hold = was_held;
	if (code != EXIT_OK && code != EXIT_NO && (cli->command->way == WAY_BOTH || cli->lacks_native))
		snprintf(why, EXPLAIN_SIZE, "%.500s", cli->complaint->text);
	else if (code != EXIT_OK && code != EXIT_NO && record->database != 0)
		snprintf(why, EXPLAIN_SIZE, "database %u%s: %.500s", record->database,
		    cli->control ? "" : " needs the control plane (--control SOCKET|URL)",
		    cli->complaint->text);
	else if (code != EXIT_OK && code != EXIT_NO && record_is_dated_hash(record))
		snprintf(why, EXPLAIN_SIZE, "a hash with fields that expire needs the control plane (--control "
		    "SOCKET|URL): %.400s", cli->complaint->text);
	else if (code != EXIT_OK && code != EXIT_NO && !detour_is_needed(cli, record))
		snprintf(why, EXPLAIN_SIZE, "a value that keeps changing needs the control plane (--control "
		    "SOCKET|URL): %.500s", cli->complaint->text);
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

/* Without a cursor it reads a whole value. */
int
detour_get_part(struct cli *cli, struct record *record, char cursor[DETOUR_CURSOR_SIZE], char why[EXPLAIN_SIZE])
{
	struct control_answer answer = { 0 };
	char path[PATH_SIZE];
	bool was_held;
	int code = (cursor ? begin_collection_request : begin_key_request)(cli, record, path, &was_held);

	add_read_level(cli, path);
	if (cursor && strcmp(cursor, "first") != 0)
		CHECK(control_query(path, PATH_SIZE, "part", cursor, strlen(cursor)));
	if (code == EXIT_OK)
		code = control_send(cli, &(struct control_request){ .method = "GET", .path = path }, &answer);
	if (code == EXIT_OK)
		code = judge_answer(cli, &answer, "not_found", EXIT_UNREACHABLE);
	if (code == EXIT_OK)
		code = take_item(cli, answer.json, record);
	if (code == EXIT_OK && cursor)
		snprintf(cursor, DETOUR_CURSOR_SIZE, "%s", json_text(answer.json, "next_part"));
	record->is_too_large = strcmp(json_text(answer.json, "code"), "too_large") == 0;
	control_free(&answer);
	return finish_request(cli, record, was_held, code, why);
}

int
detour_get(struct cli *cli, struct record *record, char why[EXPLAIN_SIZE])
{
	return detour_get_part(cli, record, NULL, why);
}

static void
add_upload(char path[PATH_SIZE], const struct detour_upload *upload)
{
	char id[24];

	snprintf(id, sizeof id, "%llu", (unsigned long long)upload->id);
	CHECK(control_query(path, PATH_SIZE, "upload", id, strlen(id)));
	CHECK(control_query(path, PATH_SIZE, "step", upload->step, strlen(upload->step)));
}

/* Without a step it stores the record itself. */
int
detour_upload(struct cli *cli, const struct record *record, struct detour_upload *upload, char why[EXPLAIN_SIZE])
{
	char path[PATH_SIZE], ttl[HEADER_SIZE], flags[HEADER_SIZE];
	const char *headers[] = {
		"Content-Type: application/octet-stream", ttl, flags, cli->add ? "If-None-Match: *" : NULL, NULL,
	};
	const struct control_request request = { "PUT", path, headers, record->value, record->value_len,
		upload->step ? STEP_TIMEOUT_MS : 0 };
	struct control_answer answer = { 0 };
	bool was_held;
	int code = (upload->step ? begin_collection_request : begin_key_request)(cli, record, path, &was_held);

	if (upload->step)
		add_upload(path, upload);
	snprintf(ttl, sizeof ttl, "Slipring-TTL-Ms: %llu", (unsigned long long)record->ttl_ms);
	snprintf(flags, sizeof flags, "Slipring-Flags: %u", record->flags);
	if (code == EXIT_OK)
		code = control_send(cli, &request, &answer);
	if (code == EXIT_OK)
		code = judge_answer(cli, &answer, "not_stored", EXIT_UNKNOWN);
	upload->has_no_room = strcmp(json_text(answer.json, "code"), "out_of_memory") == 0 ||
	    (upload->step && strcmp(json_text(answer.json, "code"), "not_found") == 0); /* it was evicted */
	upload->before = (uint64_t)json_integer_value(json_object_get(answer.json, "elements_before"));
	upload->after = (uint64_t)json_integer_value(json_object_get(answer.json, "elements"));
	control_free(&answer);
	return finish_request(cli, record, was_held, code, why);
}

int
detour_set(struct cli *cli, const struct record *record, bool *has_no_room, char why[EXPLAIN_SIZE])
{
	struct detour_upload whole = { 0 };
	const int code = detour_upload(cli, record, &whole, why);

	*has_no_room = whole.has_no_room;
	return code;
}

/* --- batches ---------------------------------------------------------------------------------- */

/* Only text without escapes goes as text, because detour_batch_len() counts on the length of base64. */
static void
set_bytes(json_t *item, const char *name, const char *encoding_name, const uint8_t *data, size_t len)
{
	bool is_plain = len > 0;

	for (size_t i = 0; is_plain && i < len; i++)
		is_plain = data[i] >= ' ' && data[i] <= '~' && data[i] != '"' && data[i] != '\\';
	json_object_set_new(item, name,
	    is_plain ? json_stringn_nocheck((const char *)data, len) : base64_json(data, len));
	if (!is_plain)
		json_object_set_new(item, encoding_name, json_string("base64"));
}

/* Most of a batch's time goes into JSON, so an item omits the fields that have their default. */
static json_t *
item_of(const struct record *record, bool with_value)
{
	json_t *item = json_object();

	set_bytes(item, "key", "key_encoding", record->key, record->key_len);
	if (!with_value)
		return item;
	set_bytes(item, "value", "encoding", record->value, record->value_len);
	if (record->ttl_ms != 0)
		json_set_number(item, "ttl_ms", record->ttl_ms);
	if (record->flags != 0)
		json_set_number(item, "flags", record->flags);
	return item;
}

static int
judge_item(struct cli *cli, const json_t *item, bool writes, struct record *record)
{
	if (strcmp(json_text(item, "status"), "ok") == 0)
		return writes ? EXIT_OK : take_item(cli, item, record);
	return strcmp(json_text(item, "status"), writes ? "not_stored" : "not_found") == 0 ? EXIT_NO : EXIT_REFUSED;
}

static void
run_batch(struct cli *cli, bool writes, struct record *const *records, uint32_t count, int *codes)
{
	json_t *items = json_array();
	struct control_answer answer = { 0 };
	char path[PATH_SIZE];
	bool was_held;
	int code;

	CHECK(count >= 1 && count <= DETOUR_BATCH_MAX);
	/* Release 0.4.0 ignores `brief`, and its answer has the same fields among others. */
	snprintf(path, sizeof path, "/v1/cache/batch/%s?long_keys=true&brief=true%s", writes ? "put" : "get",
	    writes && cli->add ? "&add=true" : "");
	if (!writes)
		add_read_level(cli, path);
	for (uint32_t i = 0; i < count; i++) {
		CHECK(records[i]->database == records[0]->database);
		json_array_append_new(items, item_of(records[i], writes));
	}
	code = begin_request(cli, records[0]->database, path, &was_held);
	/* It would ignore `add` too, and replace values. The caller then stores the records one by one. */
	if (code == EXIT_OK && writes && cli->add &&
	    (learn_level(cli) != EXIT_OK || cli->node_level < FEATURE_RELEASE_0_5))
		code = EXIT_REFUSED;
	if (code == EXIT_OK)
		code = control_ask(cli, "POST", path, json_pack("{s:O}", "items", items), &answer);
	for (uint32_t i = 0; i < count; i++)
		codes[i] = code != EXIT_OK ? EXIT_REFUSED :
		    judge_item(cli, json_array_get(json_object_get(answer.json, "items"), i), writes, records[i]);
	cli->complaint->hold = was_held;
	control_free(&answer);
	json_decref(items);
}

void
detour_get_batch(struct cli *cli, struct record *const *records, uint32_t count, int *codes)
{
	run_batch(cli, false, records, count, codes);
}

void
detour_set_batch(struct cli *cli, struct record *const *records, uint32_t count, int *codes)
{
	run_batch(cli, true, records, count, codes);
}
