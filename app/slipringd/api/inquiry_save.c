/* inquiry_save.c - POST /v1/prepare-stop. Each page is one word, from log_wait_prepare_stop() (serve/log_wait.h). */
#include "slipringd/api/inquiry.h"

#include <stdio.h>

#include "insight/insight.h"

static bool
begin_save(struct findings *findings, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	bool is_for_all = false;

	if (!http_query_flag(request, "all", &is_for_all)) {
		http_refuse(reply, REFUSAL_BAD_REQUEST, "all must be true or false");
		return false;
	}
	if (!is_for_all)
		snprintf(findings->node, sizeof findings->node, "%s", view->config->config->node_id);
	json_object_set_new(findings->object, "nodes", json_array());
	return true;
}

static bool
take_state(struct findings *findings, const char *node, uint32_t, struct view page)
{
	return json_array_append_new(json_object_get(findings->object, "nodes"),
	    json_pack("{s:s, s:o}", "node_id", node, "state", inquiry_text(page))) == 0;
}

const struct inquiry_kind inquiry_save = { OP_INSIGHT, INSIGHT_PREPARE_STOP, 1, 1, 1, begin_save, take_state, NULL };
