#include "serve/local.h"

#include "base/check.h"
#include "proto/resp/commands/share.h"
#include "serve/insight/report.h"
#include "serve/log_wait.h"
#include "serve/notify/notify.h"
#include "serve/redis/run/step_board.h"
#include "serve/stats.h"

/*
 * A native client's probe learns which worker its source port leads to. It also learns the uptime, which shows whether
 * an earlier boot can have received a write.
 */
static ON_WORKER void
answer_ping(const struct serve *serve, const struct now *now, const struct frame *frame, struct response *response)
{
	const bool has_ticked = serve->first_tick_ns != 0 && now->mono_ns >= serve->first_tick_ns;

	respond(response, OP_STATUS_OK);
	if (frame->service != SERVICE_NATIVE || frame->sequence != 0)
		return;
	response->version = has_ticked ? (now->mono_ns - serve->first_tick_ns) / NS_PER_MS : 0;
	response->number = serve->config.worker;
	response->total_len = serve->config.worker_count;
	response->has_item = true;
}

void
local_execute(struct serve *serve, const struct now *now, const struct frame *frame, struct request *request,
    struct response *response)
{
	switch (request->op) {
	case OP_PING:
		answer_ping(serve, now, frame, response);
		break;
	case OP_PERSIST:
		log_wait_begin(serve, request, response);
		break;
	case OP_SUBSCRIBERS:
		notify_count_subscribers(serve, request, response);
		break;
	case OP_KILL:
		respond(response, OP_STATUS_OK);
		response->number = serve->config.steps ? step_board_kill_scripts(serve->config.steps) : 0;
		break;
	case OP_SHARE:
		respond(response,
		    resp_take_shared(&serve->facts.facts, request) ? OP_STATUS_OK : OP_STATUS_BAD_REQUEST);
		break;
	case OP_INSIGHT:
		report_execute(serve, now, request, response);
		break;
	case OP_STATS:
		stats_execute(serve, now, request, response);
		break;
	case OP_TOPOLOGY:
		stats_topology(serve, request, response);
		break;
	default:
		CHECK(!"an operation that nobody wrote the code for");
	}
}
