#include "serve/log_wait.h"

static struct persistence_tickets *
tickets_of(const struct serve *serve, const struct request *request)
{
	bool of_cluster = request->handle == PERSISTENCE_SYNC && serve_has_journal(serve);

	return &serve->config.persistence->tickets[of_cluster ? PERSISTENCE_CLUSTER_SYNC : request->handle];
}

void
log_wait_begin(struct serve *serve, const struct request *request, struct response *response)
{
	respond(response, OP_STATUS_OK);
	response->number = ++tickets_of(serve, request)->asked;
	serve->log_tickets++;
	serve->awaits_log |= log_wait_is_wanted(request);
}

bool
log_wait_is_over(const struct serve *serve, const struct now *now, const struct request *request,
    struct response *response)
{
	const struct persistence_tickets *tickets = tickets_of(serve, request);

	if (tickets->done >= response->number)
		return true;
	if (tickets->refused >= response->number)
		response->status = OP_STATUS_DISK_FAILED;
	else if (now->wall_ms >= request->expiry_ms)
		response->status = OP_STATUS_OWNER_TIMEOUT;
	return response->status != OP_STATUS_OK;
}
