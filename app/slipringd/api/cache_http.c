#include "slipringd/api/cache_http.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/now.h"
#include "proto/busy.h"
#include "proto/level.h"
#include "proto/refusal.h"
#include "slipringd/api/access.h"
#include "slipringd/api/database.h"
#include "slipringd/api/json.h"
#include "slipringd/api/replicas.h"
#include "slipringd/api/upload.h"

/* A hundred years, as the client library has it. */
#define TTL_MS_MAX (100ull * 365 * 24 * 3600 * MS_PER_SEC)

enum { EXPLANATION_SIZE = 320, PART_ELEMENTS = 1000 /* which a restore can store in one step */ };

/* One request on its way through the cache. */
struct errand {
	struct cache_job job;
	const struct http_request *request;
	struct http_reply *reply;
	bool envelope;  /* GET: JSON is wanted */
	bool brief;     /* batch: the answer has no keys, versions or replicas */
	bool *refused;  /* batch, by item: it was malformed, and is not among job.ops */
	uint32_t items; /* batch */
	json_t *body;   /* batch: keys and values point into it */
	struct cache_op *ops;
	struct api_replicas *replicas;    /* by operation */
	uint8_t *values;                  /* decoded from base64; or the path's key */
	uint8_t *commands;                /* of an upload's step */
	enum upload_step step;
};

static void
free_errand(struct errand *errand)
{
	for (uint32_t i = 0; i < errand->job.count; i++) {
		free(errand->ops[i].data);
		api_replicas_free(&errand->replicas[i]);
	}
	json_decref(errand->body);
	free(errand->replicas);
	free(errand->ops);
	free(errand->values);
	free(errand->commands);
	free(errand->refused);
	free(errand);
}

static struct errand *
make_errand(const struct http_request *request, struct http_reply *reply, uint32_t count, size_t value_bytes)
{
	struct errand *errand = calloc(1, sizeof *errand);

	if (!errand)
		return NULL;
	errand->request = request;
	errand->reply = reply;
	errand->ops = calloc(count, sizeof *errand->ops);
	errand->replicas = calloc(count, sizeof *errand->replicas);
	errand->refused = calloc(count, sizeof *errand->refused);
	errand->values = malloc(value_bytes + 1);
	errand->job.ops = errand->ops;
	if (errand->ops && errand->replicas && errand->refused && errand->values)
		return errand;
	free_errand(errand);
	return NULL;
}

/* --- statuses ----------------------------------------------------------------------------- */

const char *
api_status_name(int status)
{
	if (status == OP_STATUS_OUTCOME_UNKNOWN) /* HTTP has one code for a write that may have happened */
		status = OP_STATUS_OWNER_TIMEOUT;
	return status == CACHE_TIMEOUT ? "timeout" : op_status_name((enum op_status)status);
}

static const char *
status_text(int status)
{
	return status == CACHE_TIMEOUT ? "the worker did not answer in time; a write may or may not have happened" :
	    op_status_text((enum op_status)status);
}

void
api_refuse_status(struct http_reply *reply, int status)
{
	http_note_cause(reply, busy_cause_of((uint32_t)status));
	http_refuse(reply, refusal_find(api_status_name(status)), status_text(status));
}

static const char *
read_status_text(int status)
{
	return status == CACHE_TIMEOUT ? "the worker did not answer in time" :
	    op_status_text_of_read((enum op_status)status);
}

/* Why an operation failed. If replicas are missing, it names them. */
static void
explain(const struct cache_op *op, char text[EXPLANATION_SIZE])
{
	const char *why = !op_is_write(op->op) && op_has_key(op->op) ?
	    read_status_text(op->status) : status_text(op->status);

	if (op->status == OP_STATUS_TOO_LARGE && op->op == OP_GET)
		why = "the value is over 1 MiB, or over what is left of a batch; "
		    "/v1/collections reads a large value";
	if (op->status == OP_STATUS_STALE_EPOCH)
		why = refusals[REFUSAL_STALE_EPOCH].text; /* which also covers dormant slots */
	snprintf(text, EXPLANATION_SIZE, "%s%s%s", why, op->missing[0] ? ". Missing: " : "", op->missing);
}

static void
note_refusal(struct http_reply *reply, const struct cache_op *op)
{
	http_note_cause(reply, busy_cause_of((uint32_t)op->status));
	if (!op_asks_for_pages(op->op, (uint8_t)op->status))
		http_note_refusal(reply, refusal_find(api_status_name(op->status)));
}

static void
refuse_op(struct http_reply *reply, const struct cache_op *op)
{
	char text[EXPLANATION_SIZE];

	explain(op, text);
	http_refuse(reply, refusal_find(api_status_name(op->status)), text);
	reply->limit = REFUSAL_NONE;
	note_refusal(reply, op);
}

/* --- JSON of keys and values ---------------------------------------------------------------- */

/* 64 bits do not fit a number in every JSON reader. */
static json_t *
version_json(uint64_t version)
{
	return json_sprintf("%" PRIu64, version);
}

static void
set_item(json_t *object, const struct cache_op *op, bool brief)
{
	api_set_bytes(object, "value", "encoding", view_of(op->data, op->total_len));
	if (!brief)
		json_object_set_new(object, "version", version_json(op->version));
	json_object_set_new(object, "flags", json_integer(op->client_flags));
	json_object_set_new(object, "ttl_ms", op->ttl_ms == UINT64_MAX ?
	    json_null() : json_integer((json_int_t)op->ttl_ms));
}

/* --- submitting --------------------------------------------------------------------------- */

static void
submit(struct cache *cache, const struct api_view *view, struct errand *errand, uint32_t count,
    void (*done)(struct cache_job *job))
{
	const struct http_request *request = errand->request;
	struct http_reply *reply = errand->reply;

	for (uint32_t i = 0; i < count && !errand->brief; i++)
		errand->replicas[i] = api_replicas_of(view, errand->ops[i].key);
	errand->job.count = count;
	errand->job.done = done;
	http_later(request);
	if (cache_submit(cache, &errand->job))
		return;
	api_refuse_status(reply, OP_STATUS_BUSY_HTTP_QUEUE);
	free_errand(errand);
	http_ready(request);
}

static void
settle(struct errand *errand)
{
	const struct http_request *request = errand->request;

	free_errand(errand);
	http_ready(request);
}

static struct errand *
out_of_memory(struct http_reply *reply)
{
	api_refuse_status(reply, OP_STATUS_OUT_OF_MEMORY);
	return NULL;
}

/* The level as flags of the operation; 0: what the node is configured with. False: there is none of this name. */
static bool
read_consistency(const struct http_request *request, struct http_reply *reply, uint32_t *flags)
{
	enum level level = LEVEL_DEFAULT;
	char name[16];

	*flags = 0;
	if (http_has_query(request, "consistency") &&
	    !(http_query(request, "consistency", name, sizeof name) && level_parse(name, &level))) {
		http_refuse(reply, REFUSAL_UNSUPPORTED_CONSISTENCY,
		    "consistency must be one, quorum or all (aliases: eventual, lease, linearizable)");
		return false;
	}
	*flags = level_flags(level);
	return true;
}

bool
api_read_durable(const struct http_request *request, struct http_reply *reply, uint32_t *flags)
{
	const char *durable = http_header(request, "Slipring-Durable");

	if (!durable || strcmp(durable, "false") == 0)
		return true;
	if (strcmp(durable, "true") != 0) {
		http_refuse(reply, REFUSAL_BAD_REQUEST, "Slipring-Durable must be true or false");
		return false;
	}
	*flags |= REQUEST_DURABLE;
	http_reply_header(reply, "Slipring-Durable", "true");
	return true;
}

/* Reads a query parameter that is false by default. control/fields.def describes these parameters. */
static bool
read_flag(const struct http_request *request, struct http_reply *reply, const char *name, bool *flag)
{
	char text[EXPLANATION_SIZE];

	*flag = false;
	if (http_query_flag(request, name, flag))
		return true;
	snprintf(text, sizeof text, "%s must be true or false", name);
	http_refuse(reply, REFUSAL_BAD_REQUEST, text);
	return false;
}

/* An errand of one operation on the path's key; NULL and the reply filled when there is none. */
static struct errand *
errand_of_key(const struct api_view *view, const struct http_request *request, struct http_reply *reply, enum op op)
{
	struct errand *errand;
	uint32_t len_max;
	uint32_t flags;
	uint8_t database;
	bool long_key;

	if (!read_consistency(request, reply, &flags) || !read_flag(request, reply, "long_keys", &long_key) ||
	    !api_read_database(request, reply, &database) ||
	    !api_require_database(view, database, op == OP_SET, reply) ||
	    (op_is_write(op) && !api_read_durable(request, reply, &flags)))
		return NULL;
	len_max = long_key ? RESP_KEY_LEN_MAX : KEY_LEN_MAX;
	errand = make_errand(request, reply, 1, len_max);
	if (!errand)
		return out_of_memory(reply);
	errand->ops[0].op = op;
	errand->ops[0].flags = flags;
	errand->ops[0].long_key = long_key;
	errand->ops[0].database = database;
	if (api_path_key(request, reply, errand->values, len_max, &errand->ops[0].key) &&
	    api_allows_op(view, request, &errand->ops[0], reply))
		return errand;
	free_errand(errand);
	return NULL;
}

/* If-Match: "VERSION" makes the write conditional, If-None-Match: * asks that there be no item. */
static bool
read_condition(const struct http_request *request, struct cache_op *op)
{
	const char *match = http_header(request, "If-Match"), *none = http_header(request, "If-None-Match");
	char version[24];

	if (match) {
		size_t len = strlen(match);

		if (none || len < 3 || len >= sizeof version || match[0] != '"' || match[len - 1] != '"')
			return false;
		memcpy(version, match + 1, len - 2);
		version[len - 2] = '\0';
		op->flags |= REQUEST_CAS;
		return api_parse_number(version, UINT64_MAX, &op->version) && op->version != 0;
	}
	if (none && (strcmp(none, "*") != 0 || op->op != OP_SET))
		return false;
	op->flags |= none ? REQUEST_ADD : 0;
	return true;
}

/* --- one key --------------------------------------------------------------------------------- */

static void
tell_item(struct http_reply *reply, const struct cache_op *op)
{
	http_reply_header(reply, "ETag", "\"%" PRIu64 "\"", op->version);
	http_reply_header(reply, "Slipring-Flags", "%" PRIu32, op->client_flags);
	if (op->ttl_ms != UINT64_MAX)
		http_reply_header(reply, "Slipring-TTL-Ms", "%" PRIu64, op->ttl_ms);
}

static void
got(struct cache_job *job)
{
	struct errand *errand = (struct errand *)job;
	struct http_reply *reply = errand->reply;
	struct cache_op *op = &errand->ops[0];

	if (op->status != OP_STATUS_OK) {
		refuse_op(reply, op);
	} else if (op->op == OP_META) {
		tell_item(reply, op);
		reply->type = "application/octet-stream";
		reply->length_only = true;
		reply->text_len = op->total_len;
	} else if (errand->envelope) {
		tell_item(reply, op);
		reply->json = json_object();
		api_set_bytes(reply->json, "key", "key_encoding", op->key);
		set_item(reply->json, op, false);
		api_replicas_add_json(reply->json, &errand->replicas[0]);
	} else {
		tell_item(reply, op);
		reply->type = "application/octet-stream";
		reply->text = (char *)op->data;
		reply->text_len = op->total_len;
		op->data = NULL;
	}
	settle(errand);
}

static bool
wants_json(const struct http_request *request)
{
	const char *accept = http_header(request, "Accept");

	return accept && strcasestr(accept, "application/json");
}

/* A HEAD asks for no value, and is no hit. */
void
api_cache_get(struct cache *cache, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	struct errand *errand;
	bool here;

	if (!read_flag(request, reply, "local", &here))
		return;
	errand = errand_of_key(view, request, reply, request->head ? OP_META : OP_GET);
	if (!errand)
		return;
	errand->ops[0].here = here;
	errand->envelope = wants_json(request);
	submit(cache, view, errand, 1, got);
}

static void
put(struct cache_job *job)
{
	struct errand *errand = (struct errand *)job;
	const struct cache_op *op = &errand->ops[0];

	if (op->status == OP_STATUS_OK) {
		http_reply_header(errand->reply, "ETag", "\"%" PRIu64 "\"", op->version);
		errand->reply->json = json_pack("{s:o}", "version", version_json(op->version));
		api_replicas_add_json(errand->reply->json, &errand->replicas[0]);
	} else {
		refuse_op(errand->reply, op);
	}
	settle(errand);
}

static bool
read_put(const struct http_request *request, struct cache_op *op)
{
	const char *ttl = http_header(request, "Slipring-TTL-Ms"), *flags = http_header(request, "Slipring-Flags");
	uint64_t number = 0;

	if ((ttl && !api_parse_number(ttl, TTL_MS_MAX, &op->ttl_ms)) ||
	    (flags && !api_parse_number(flags, UINT32_MAX, &number)))
		return false;
	op->client_flags = (uint32_t)number;
	op->value = view_of(request->body, (uint32_t)request->body_len);
	return read_condition(request, op);
}

static void
refuse_header(struct errand *errand)
{
	http_refuse(errand->reply, REFUSAL_BAD_REQUEST, "Slipring-TTL-Ms and Slipring-Flags must be numbers, If-Match "
	    "a quoted version, If-None-Match *");
	free_errand(errand);
}

void
api_cache_put(struct cache *cache, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	struct errand *errand = errand_of_key(view, request, reply, OP_SET);

	if (!errand)
		return;
	if (read_put(request, &errand->ops[0]))
		submit(cache, view, errand, 1, put);
	else
		refuse_header(errand);
}

static void
deleted(struct cache_job *job)
{
	struct errand *errand = (struct errand *)job;

	if (errand->ops[0].status == OP_STATUS_OK) {
		errand->reply->json = json_pack("{s:b}", "deleted", 1);
		api_replicas_add_json(errand->reply->json, &errand->replicas[0]);
	} else {
		refuse_op(errand->reply, &errand->ops[0]);
	}
	settle(errand);
}

void
api_cache_delete(struct cache *cache, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	struct errand *errand = errand_of_key(view, request, reply, OP_DELETE);

	if (!errand)
		return;
	if (read_condition(request, &errand->ops[0]))
		submit(cache, view, errand, 1, deleted);
	else
		refuse_header(errand);
}

/* --- large collections ------------------------------------------------------------------------ */

static void
got_part(struct cache_job *job)
{
	struct errand *errand = (struct errand *)job;
	const struct cache_op *op = &errand->ops[0];
	json_t *part;

	if (op->status == OP_STATUS_OK) {
		errand->reply->json = part = json_pack("{s:I, s:o, s:o}", "flags", (json_int_t)op->client_flags,
		    "ttl_ms",
		    op->ttl_ms == UINT64_MAX ? json_null() : json_integer((json_int_t)op->ttl_ms), "next_part",
		    op->parts_left == 0 ?
		    json_null() : json_sprintf("%" PRIu64 "-%" PRIu32, op->cursor, op->parts_left));
		api_set_bytes(part, "value", "encoding", view_of(op->data, op->total_len));
	} else {
		refuse_op(errand->reply, op);
	}
	settle(errand);
}

/* Returns false if ?part= is not the next_part of an answer. */
static bool
read_part(const struct http_request *request, struct cache_op *op)
{
	char text[48], *dash;
	uint64_t left;

	if (!http_query(request, "part", text, sizeof text) || !(dash = strchr(text, '-')))
		return false;
	*dash = '\0';
	if (!api_parse_number(text, UINT64_MAX, &op->cursor) || !api_parse_number(dash + 1, UINT32_MAX, &left))
		return false;
	op->op = OP_PART;
	op->flags = 0;
	op->parts_left = (uint32_t)left;
	return true;
}

void
api_collection_get(struct cache *cache, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	struct errand *errand = errand_of_key(view, request, reply, OP_GET);

	if (!errand)
		return;
	errand->ops[0].in_parts = true;
	errand->ops[0].limit = PART_ELEMENTS;
	if (!http_has_query(request, "part") || read_part(request, &errand->ops[0])) {
		submit(cache, view, errand, 1, got_part);
		return;
	}
	http_refuse(reply, REFUSAL_BAD_REQUEST, "part must be the next_part of an answer");
	free_errand(errand);
}

static void
uploaded(struct cache_job *job)
{
	struct errand *errand = (struct errand *)job;
	struct cache_op *op = &errand->ops[0];
	const struct upload_result result = upload_read(errand->step, view_of(op->data, op->data ? op->total_len : 0));
	char error[EXPLANATION_SIZE] = "the key's leader has an older release";

	if (op->status == OP_STATUS_OK)
		op->status = result.status;
	if (result.error.len > 0)
		snprintf(error, sizeof error, "%.*s", (int)result.error.len, (const char *)result.error.data);
	if (op->status == OP_STATUS_OK)
		errand->reply->json = json_pack("{s:I, s:I}", "elements_before", (json_int_t)result.before, "elements",
		    (json_int_t)result.after);
	else if (op->status == OP_STATUS_BAD_REQUEST)
		http_refuse(errand->reply, REFUSAL_BAD_REQUEST, error);
	else
		refuse_op(errand->reply, op);
	settle(errand);
}

static bool
read_upload(const struct http_request *request, struct errand *errand)
{
	static const char *const steps[] = { [UPLOAD_ADD] = "add", [UPLOAD_END] = "end", [UPLOAD_DROP] = "drop" };
	char text[24];
	uint64_t id;

	if (!http_query(request, "upload", text, sizeof text) || !api_parse_number(text, UINT64_MAX, &id) ||
	    !http_query(request, "step", text, sizeof text) || (errand->ops[0].flags & REQUEST_CAS))
		return false;
	for (errand->step = UPLOAD_ADD; errand->step <= UPLOAD_DROP; errand->step++)
		if (strcmp(text, steps[errand->step]) == 0)
			return upload_compose(&errand->ops[0], errand->step, id, errand->commands);
	return false;
}

void
api_collection_put(struct cache *cache, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	struct errand *errand = errand_of_key(view, request, reply, OP_SET);

	if (!errand)
		return;
	errand->commands = malloc(UPLOAD_ROOM);
	if (!read_put(request, &errand->ops[0])) {
		refuse_header(errand);
	} else if (errand->commands && read_upload(request, errand)) {
		submit(cache, view, errand, 1, uploaded);
	} else {
		if (errand->commands)
			http_refuse(reply, REFUSAL_BAD_REQUEST, "upload must be a number, and step add, end or drop; "
			    "add takes a part as GET has returned it, with its flags");
		else
			out_of_memory(reply);
		free_errand(errand);
	}
}

/* --- many keys ------------------------------------------------------------------------------ */

/* The bytes of a text member, decoded where `encoding` is base64; false: not that. */
static bool
read_bytes(const json_t *text, const json_t *encoding, uint8_t *room, struct view *bytes)
{
	size_t len = json_string_length(text);

	if (!json_is_string(text) || (encoding && !json_is_string(encoding)))
		return false;
	if (!encoding || strcmp(json_string_value(encoding), "utf-8") == 0) {
		*bytes = view_of(json_string_value(text), (uint32_t)len);
		return true;
	}
	if (strcmp(json_string_value(encoding), "base64") != 0 || sodium_base642bin(room, len / 4 * 3,
	    json_string_value(text), len, NULL, &len, NULL, sodium_base64_VARIANT_ORIGINAL) != 0)
		return false;
	*bytes = view_of(room, (uint32_t)len);
	return true;
}

/* null is what an item without it is answered with. */
static bool
read_integer(const json_t *value, uint64_t max, uint64_t *number)
{
	double real = json_number_value(value); /* 7.0 is 7; every max is below 2^53 */

	if (!value || json_is_null(value))
		return true;
	if (!json_is_number(value) || real < 0 || real > (double)max)
		return false;
	*number = (uint64_t)real;
	return (double)*number >= real;
}

static bool
read_item(struct errand *errand, const json_t *item, struct cache_op *op, uint8_t **room)
{
	uint64_t flags = 0;

	if (!read_bytes(json_object_get(item, "key"), json_object_get(item, "key_encoding"), *room, &op->key))
		return false;
	*room += op->key.data == *room ? op->key.len : 0;
	if (errand->request->route != ROUTE_BATCH_PUT)
		return true;
	if (!read_bytes(json_object_get(item, "value"), json_object_get(item, "encoding"), *room, &op->value) ||
	    !read_integer(json_object_get(item, "ttl_ms"), TTL_MS_MAX, &op->ttl_ms) ||
	    !read_integer(json_object_get(item, "flags"), UINT32_MAX, &flags))
		return false;
	*room += op->value.data == *room ? op->value.len : 0;
	op->client_flags = (uint32_t)flags;
	return true;
}

/* One item's answer: its status always, the error's text or the item with it. */
static json_t *
item_json(const struct errand *errand, uint32_t at)
{
	const enum route_id route = errand->request->route;
	const struct cache_op *op = &errand->ops[at];
	json_t *object = json_object();
	char text[EXPLANATION_SIZE];

	if (!errand->brief)
		api_set_bytes(object, "key", "key_encoding", op->key);
	json_object_set_new(object, "status", json_string(api_status_name(op->status)));
	if (!errand->brief)
		api_replicas_add_json(object, &errand->replicas[at]);
	if (op->status != OP_STATUS_OK) {
		explain(op, text);
		json_object_set_new(object, "error", json_string(text));
	} else if (route == ROUTE_BATCH_GET) {
		set_item(object, op, errand->brief);
	} else if (route == ROUTE_BATCH_PUT && !errand->brief) {
		json_object_set_new(object, "version", version_json(op->version));
	}
	return object;
}

/* The answers stand in the order of the items, those of malformed ones among them. */
static void
batch_done(struct cache_job *job)
{
	struct errand *errand = (struct errand *)job;
	json_t *list = json_array();
	uint32_t at = 0;

	for (uint32_t i = 0; i < errand->items; i++) {
		if (errand->refused[i]) {
			json_array_append_new(list,
			    json_pack("{s:n, s:s, s:s, s:s}", "key", "key_encoding", "utf-8", "status",
			    "bad_request", "error",
			    "the item lacks a field, or a field has the wrong type or is out of range"));
		} else {
			json_array_append_new(list, item_json(errand, at));
			note_refusal(errand->reply, &errand->ops[at]);
			at++;
		}
	}
	errand->reply->json = json_pack("{s:o}", "items", list);
	settle(errand);
}

static enum op
op_of(enum route_id route)
{
	return route == ROUTE_BATCH_GET ? OP_GET : route == ROUTE_BATCH_PUT ? OP_SET : OP_DELETE;
}

void
api_cache_batch(struct cache *cache, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	struct errand *errand;
	json_t *body, *items;
	uint32_t ops = 0;
	size_t count;
	bool here = false, adds = false, long_keys, brief;
	uint8_t database;
	uint32_t flags;

	if (!read_consistency(request, reply, &flags) || !read_flag(request, reply, "brief", &brief) ||
	    (request->route == ROUTE_BATCH_GET && !read_flag(request, reply, "local", &here)) ||
	    (request->route == ROUTE_BATCH_PUT && !read_flag(request, reply, "add", &adds)))
		return;
	if (!read_flag(request, reply, "long_keys", &long_keys) || !api_read_database(request, reply, &database) ||
	    !api_require_database(view, database, request->route == ROUTE_BATCH_PUT, reply) ||
	    (request->route != ROUTE_BATCH_GET && !api_read_durable(request, reply, &flags)))
		return;
	body = json_loadb(request->body, request->body_len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
	items = json_object_get(body, "items");
	count = json_array_size(items);
	if (count < 1 || count > API_BATCH_MAX) {
		json_decref(body);
		http_refuse(reply, REFUSAL_BAD_REQUEST, "the body must be JSON, {\"items\": [...]} with 1..256 items");
		http_note_refusal(reply, count > API_BATCH_MAX ? REFUSAL_TOO_LARGE : REFUSAL_NONE);
		return;
	}
	errand = make_errand(request, reply, (uint32_t)count, request->body_len);
	if (!errand) {
		json_decref(body);
		out_of_memory(reply);
		return;
	}
	errand->body = body;
	errand->brief = brief;
	errand->items = (uint32_t)count;
	uint8_t *room = errand->values;
	for (uint32_t i = 0; i < count; i++) {
		errand->refused[i] = !read_item(errand, json_array_get(items, i), &errand->ops[ops], &room);
		errand->ops[ops].op = op_of(request->route);
		errand->ops[ops].here = here;
		errand->ops[ops].long_key = long_keys;
		errand->ops[ops].database = database;
		errand->ops[ops].flags = flags | (adds ? REQUEST_ADD : 0);
		if (errand->refused[i])
			errand->ops[ops] = (struct cache_op){ 0 };
		else
			ops++;
	}
	for (uint32_t i = 0; i < ops; i++) {
		if (!api_allows_op(view, request, &errand->ops[i], reply)) {
			free_errand(errand);
			return;
		}
	}
	submit(cache, view, errand, ops, batch_done);
}
