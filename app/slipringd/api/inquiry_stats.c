/* inquiry_stats.c - GET /cluster/stats. Each page has lines of "name value" (serve/stats.h). */
#include "slipringd/api/inquiry.h"

#include <stdio.h>

#include "insight/insight.h"
#include "slipringd/api/json.h"

static bool
begin_stats(struct findings *findings, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	const struct cluster_view *cluster = &view->now.cluster;
	json_t *nodes = json_array();

	(void)request;
	(void)reply;
	for (const struct cluster_member_view *at = cluster->members; at < cluster->members + cluster->count; at++)
		if (at->self || (!at->witness && at->state != PEER_LEFT))
			json_array_append_new(nodes, json_pack("{s:s, s:o, s:s, s:b}", "node_id", at->id, "api_addr",
			    api_address_json(&at->api), "status", member_state_name(at->state), "self", at->self));
	json_object_set_new(findings->object, "nodes", nodes);
	return true;
}

static json_t *
find_node(const struct findings *findings, const char *name)
{
	json_t *node;
	size_t index;

	json_array_foreach(json_object_get(findings->object, "nodes"), index, node)
		if (strcmp(json_string_value(json_object_get(node, "node_id")), name) == 0)
			return node;
	return NULL;
}

/* A name such as "worker3_rx_frames" belongs to a worker, and any other to the node. */
static bool
take_line(json_t *node, struct view line)
{
	json_t *object = json_object_get(node, "stats"), *workers = json_object_get(node, "workers");
	char text[256], *value;
	int prefix_len = 0;
	unsigned worker;
	uint64_t number;

	snprintf(text, sizeof text, "%.*s", (int)line.len, (const char *)line.data);
	value = strchr(text, ' ');
	if (!value)
		return false;
	*value++ = '\0';
	if (sscanf(text, "worker%2u_%n", &worker, &prefix_len) == 1 && prefix_len > 0) {
		for (size_t count = json_array_size(workers); count <= worker && count < WORKER_MAX; count++)
			json_array_append_new(workers, json_object());
		object = json_array_get(workers, worker);
	}
	return json_object_set_new(object, text + prefix_len, api_parse_number(value, INT64_MAX, &number) ?
	    json_integer((json_int_t)number) : inquiry_text(view_text(value))) == 0;
}

static bool
take_lines(struct findings *findings, const char *name, uint32_t topic, struct view page)
{
	json_t *node = find_node(findings, name);

	(void)topic;
	json_object_update_missing_new(node, json_pack("{s:{}, s:[]}", "stats", "workers"));
	while (page.len > 0) {
		const uint8_t *end = memchr(page.data, '\n', page.len);
		const uint32_t len = end ? (uint32_t)(end - page.data) : 0;

		if (!end || !take_line(node, view_of(page.data, len)))
			return false;
		page = view_of(end + 1, page.len - len - 1);
	}
	return true;
}

const struct inquiry_kind inquiry_stats = {
	OP_INSIGHT, INSIGHT_NODE_STATS, INSIGHT_STATS_END - INSIGHT_NODE_STATS, 1, 1, begin_stats, take_lines, NULL
};
