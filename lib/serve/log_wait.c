#include "serve/log_wait.h"

#define STOP_PREPARED_NS (120 * NS_PER_SEC) /* covers a handover, and the wait for clients */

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

/* An outcome is reported once, so that the next stop tries again. */
const char *
log_wait_prepare_stop(struct serve *serve, const struct now *now)
{
	struct persistence_state *state = serve->config.persistence;
	struct persistence_tickets *tickets;
	uint64_t ticket;

	if (!state)
		return "ready";
	if (persistence_logs_changes(state) && !state->failed) { /* the log has every write */
		state->stop_ticket = 0;
		return state->hung ? "saving" : "ready";
	}
	tickets = &state->tickets[PERSISTENCE_CHECKPOINT];
	ticket = now->mono_ns < state->stop_until_ns ? state->stop_ticket : 0;
	state->stop_until_ns = now->mono_ns + STOP_PREPARED_NS;
	if (ticket == 0) {
		state->stop_ticket = ++tickets->asked;
		serve->log_tickets++;
		return "saving";
	}
	if (tickets->done < ticket && tickets->refused < ticket)
		return state->open_ticket >= ticket ? "ready" : "saving";
	state->stop_ticket = 0;
	return tickets->done >= ticket ? "ready" : "failed";
}
