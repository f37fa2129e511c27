#include "slipringd/api/inquiry.h"

#include <stdio.h>
#include <stdlib.h>

#include "insight/hot.h"
#include "slipringd/api/cache_http.h"
#include "slipringd/api/json.h"
#include "slipringd/api/parts.h"
#include "slipringd/clock.h"

enum { BUSY_MAX = 100 };

/* One topic at one node. */
struct question {
	const struct api_part *part;
	uint32_t topic, worker, busy;
	uint64_t cursor;
	const char *failure;
	bool is_over;
};

struct inquiry {
	struct cache_job job; /* first, so that a job that is done leads to its inquiry */
	struct cache_op ops[CACHE_WINDOW];
	struct question *asked[CACHE_WINDOW];
	const struct inquiry_kind *kind;
	struct cache *cache;
	const struct http_request *request;
	struct http_reply *reply;
	struct findings findings;
	struct api_part *parts;
	struct question *questions;
	uint32_t question_count;
	uint64_t until_ms;
};

/* --- for the kinds ---------------------------------------------------------------------------- */

struct ranked {
	double weight;
	size_t index;
};

static int
compare_ranked(const void *left, const void *right)
{
	const struct ranked *a = left, *b = right;

	if (a->weight != b->weight)
		return a->weight < b->weight ? 1 : -1;
	return (a->index > b->index) - (a->index < b->index);
}

void
inquiry_rank(struct findings *findings, const char *list, double (*weight)(const json_t *entry))
{
	json_t *entries = json_object_get(findings->object, list), *kept = json_array();
	const size_t count = json_array_size(entries);
	struct ranked *ranks = calloc(count + 1, sizeof *ranks);

	for (size_t i = 0; ranks && i < count; i++)
		ranks[i] = (struct ranked){ weight(json_array_get(entries, i)), i };
	if (ranks)
		qsort(ranks, count, sizeof *ranks, compare_ranked);
	for (size_t i = 0; i < count && i < findings->limit; i++)
		json_array_append(kept, json_array_get(entries, ranks ? ranks[i].index : i));
	json_object_set_new(findings->object, list, kept);
	free(ranks);
}

static void
add_rate(json_t *object, const char *name, uint64_t rate)
{
	json_object_set_new(object, name,
	    json_real(json_number_value(json_object_get(object, name)) + (double)rate / HOT_ONE));
}

void
inquiry_add_traffic(json_t *object, struct traffic traffic)
{
	add_rate(object, "requests_per_second", traffic.requests);
	add_rate(object, "bytes_per_second", traffic.bytes);
}

double
inquiry_load(const json_t *entry)
{
	return json_number_value(json_object_get(entry, "requests_per_second")) +
	    json_number_value(json_object_get(entry, "bytes_per_second")) / HOT_BYTES_LIKE_A_REQUEST;
}

json_t *
inquiry_text(struct view text)
{
	char clean[256];
	const uint32_t len = text.len < sizeof clean ? text.len : sizeof clean;

	for (uint32_t i = 0; i < len; i++)
		clean[i] = text.data[i] >= ' ' && text.data[i] <= '~' ? (char)text.data[i] : '?';
	return json_stringn(clean, len);
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void
free_inquiry(struct inquiry *inquiry)
{
	json_decref(inquiry->findings.object);
	free(inquiry->questions);
	free(inquiry->parts);
	free(inquiry);
}

static json_t *
list_absent(const struct inquiry *inquiry)
{
	const struct api_part *listed = NULL;
	json_t *absent = json_array();

	for (uint32_t i = 0; i < inquiry->question_count; i++) {
		const struct question *question = &inquiry->questions[i];

		if ((question->is_over && !question->failure) || question->part == listed)
			continue;
		listed = question->part;
		json_array_append_new(absent, json_pack("{s:s, s:s}", "node_id", listed->name, "status",
		    question->is_over ? question->failure : "unfinished"));
	}
	return absent;
}

static void
finish_inquiry(struct inquiry *inquiry)
{
	const struct http_request *request = inquiry->request;

	if (inquiry->kind->end)
		inquiry->kind->end(&inquiry->findings);
	json_object_set_new(inquiry->findings.object, "absent", list_absent(inquiry));
	inquiry->reply->json = json_incref(inquiry->findings.object);
	free_inquiry(inquiry);
	http_ready(request);
}

static void
take_answer(struct inquiry *inquiry, struct question *question, const struct cache_op *op)
{
	if (op_status_is_busy(op->status) && ++question->busy < BUSY_MAX)
		return;
	if (op->status == OP_STATUS_BAD_REQUEST || op->status == OP_STATUS_UNKNOWN_OP)
		question->failure = "older_release";
	else if (op->status != OP_STATUS_OK)
		question->failure = api_status_name(op->status);
	else if (!inquiry->kind->take(&inquiry->findings, question->part->name, question->topic,
	    view_of(op->data, op->total_len)))
		question->failure = "malformed";
	question->busy = 0;
	question->cursor = op->cursor;
	question->worker += op->cursor == 0;
	question->is_over = question->failure || (op->cursor == 0 && question->worker >= op->shards);
}

static void end_round(struct cache_job *job);

/* Returns false if nothing is left to ask, or nothing can be asked. */
static bool
start_round(struct inquiry *inquiry)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < inquiry->question_count && count < CACHE_WINDOW; i++) {
		struct question *question = &inquiry->questions[i];

		if (question->is_over)
			continue;
		CHECK(question->part);
		inquiry->asked[count] = question;
		inquiry->ops[count++] = (struct cache_op){ .op = inquiry->kind->op, .target = question->part->target,
			.slot = (uint16_t)question->worker, .cursor = question->cursor, .client_flags = question->topic,
			.value = view_of(inquiry->findings.filter, inquiry->findings.filter_len) };
	}
	inquiry->job = (struct cache_job){ .ops = inquiry->ops, .count = count, .done = end_round };
	return count > 0 && clock_ms() < inquiry->until_ms && cache_submit(inquiry->cache, &inquiry->job);
}

static void
end_round(struct cache_job *job)
{
	struct inquiry *inquiry = (struct inquiry *)job;

	for (uint32_t i = 0; i < job->count; i++) {
		take_answer(inquiry, inquiry->asked[i], &inquiry->ops[i]);
		free(inquiry->ops[i].data);
	}
	if (!start_round(inquiry))
		finish_inquiry(inquiry);
}

/* --- the request ------------------------------------------------------------------------------ */

static bool
read_limit(struct inquiry *inquiry)
{
	char text[64];

	inquiry->findings.limit = inquiry->kind->limit_default;
	if (!http_has_query(inquiry->request, "limit") ||
	    (http_query(inquiry->request, "limit", text, sizeof text) &&
	    api_parse_number(text, inquiry->kind->limit_max, &inquiry->findings.limit) && inquiry->findings.limit > 0))
		return true;
	snprintf(text, sizeof text, "limit must be a number from 1 to %u", inquiry->kind->limit_max);
	http_refuse(inquiry->reply, REFUSAL_BAD_REQUEST, text);
	return false;
}

/* This node is asked without the cluster's help, and also if the topology does not have it. */
static uint32_t
choose_parts(struct inquiry *inquiry, const struct api_view *view)
{
	const char *own_name = view->config->config->node_id;
	uint32_t count = 0, own = 0;

	inquiry->parts = api_parts_take(view, API_PARTS_SERVERS, &count); /* it has room for one more */
	if (!inquiry->parts)
		return 0;
	while (own < count && strcmp(inquiry->parts[own].name, own_name) != 0)
		own++;
	inquiry->parts[own] = (struct api_part){ .target = 0 };
	snprintf(inquiry->parts[own].name, sizeof inquiry->parts[own].name, "%s", own_name);
	return count + (own == count);
}

static bool
make_questions(struct inquiry *inquiry, const struct api_view *view)
{
	const struct inquiry_kind *kind = inquiry->kind;
	const uint32_t part_count = choose_parts(inquiry, view);

	inquiry->questions = calloc(part_count * kind->topic_count + 1, sizeof *inquiry->questions);
	if (!inquiry->parts || !inquiry->questions) {
		http_refuse(inquiry->reply, REFUSAL_OUT_OF_MEMORY, "no memory for the request");
		return false;
	}
	for (const struct api_part *part = inquiry->parts; part < inquiry->parts + part_count; part++) {
		if (*inquiry->findings.node && strcmp(part->name, inquiry->findings.node) != 0)
			continue;
		for (uint32_t topic = kind->first_topic; topic < kind->first_topic + kind->topic_count; topic++)
			inquiry->questions[inquiry->question_count++] = (struct question){ part, topic,
				.is_over = part->dead, .failure = part->dead ? "owner_dead" : NULL };
	}
	if (inquiry->question_count == 0)
		http_refuse(inquiry->reply, REFUSAL_UNKNOWN_NODE, "no node with clients has this node_id");
	return inquiry->question_count > 0;
}

void
inquiry_start(const struct inquiry_kind *kind, struct api_view *view, struct cache *cache,
    const struct http_request *request, struct http_reply *reply)
{
	struct inquiry *inquiry = malloc(sizeof *inquiry);

	if (!inquiry) {
		http_refuse(reply, REFUSAL_OUT_OF_MEMORY, "no memory for the request");
		return;
	}
	*inquiry = (struct inquiry){ .kind = kind, .cache = cache, .request = request, .reply = reply,
		.findings.object = json_object(), .until_ms = clock_ms() + INQUIRY_MS };
	api_view_take_lately(view);
	if (!read_limit(inquiry) || !kind->begin(&inquiry->findings, view, request, reply) ||
	    !make_questions(inquiry, view)) {
		free_inquiry(inquiry);
		return;
	}
	http_later(request);
	if (start_round(inquiry))
		return;
	if (inquiry->job.count == 0) { /* the only node is dead */
		finish_inquiry(inquiry);
		return;
	}
	free_inquiry(inquiry);
	api_refuse_status(reply, OP_STATUS_BUSY_HTTP_QUEUE);
	http_ready(request);
}
