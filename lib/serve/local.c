#include "serve/local.h"

#include "base/check.h"
#include "proto/resp/commands/share.h"
#include "serve/insight/report.h"
#include "serve/log_wait.h"
#include "serve/notify/notify.h"
#include "serve/redis/run/step_board.h"
#include "serve/stats.h"

void
local_execute(struct serve *serve, const struct now *now, struct request *request, struct response *response)
{
	switch (request->op) {
	case OP_PING:
		respond(response, OP_STATUS_OK);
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
