/* save.c - SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE and WAITAOF. serve/log_wait.h executes their requests. */
#include "proto/resp/commands/role.h"
#include "proto/resp/resp.h"

static bool
is_in_transaction(const struct resp_parse *p)
{
	return p->replayed && p->state->memory->text_is_queue;
}

/* A request that waits is alone in its pass, so the connection's earlier writes have been answered. */
static void
ask_recorder(struct resp_parse *p, enum persistence_task task, uint64_t until_ms)
{
	struct request *request;

	if (until_ms != 0 && !resp_room(p, FRAME_OPS_MAX))
		return;
	request = resp_request(p, OP_PERSIST);
	request->handle = task;
	request->expiry_ms = until_ms;
	p->stop |= until_ms != 0;
}

void
resp_parse_save(struct resp_parse *p)
{
	bool waits = p->command->verb == RESP_SAVE;

	if (p->args.count > 2 || (p->args.count == 2 && !resp_is(p->args.at[1], "schedule")))
		resp_refuse(p, RESP_REPLY_SYNTAX);
	else if (!p->pass->facts->persistence)
		resp_refuse(p, RESP_REPLY_PERSISTENCE_OFF);
	else if (waits && is_in_transaction(p))
		resp_refuse(p, RESP_REPLY_SAVE_IN_MULTI);
	else
		ask_recorder(p, PERSISTENCE_CHECKPOINT, waits ? UINT64_MAX : 0);
}

void
resp_compose_save(struct resp_compose *c, const struct resp_run *run)
{
	if (run->responses->status == OP_STATUS_DISK_FAILED)
		resp_reply(c, RESP_REPLY_SAVE_FAILED);
	else if (resp_failed(c, run->responses))
		return;
	else if (run->command->verb == RESP_SAVE)
		resp_simple(&c->out, "OK");
	else if (run->command->verb == RESP_BGSAVE)
		resp_simple(&c->out, "Background saving started");
	else
		resp_simple(&c->out, "Background append only file rewriting started");
}

uint64_t
resp_last_save_s(const struct stream_facts *facts, const struct now *now)
{
	uint64_t saved_ms = facts->persistence ? facts->persistence->saved_ms : 0;

	return (saved_ms != 0 ? saved_ms : now_date_of(now, facts->start_wall_ms)) / MS_PER_SEC;
}

void
resp_compose_lastsave(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_integer(&c->out, (int64_t)resp_last_save_s(c->reply->facts, c->reply->now));
}

/* As in Redis, it does not wait inside a transaction. A sync covers all replicas that are in sync. */
void
resp_parse_waitaof(struct resp_parse *p)
{
	bool logs = persistence_logs_changes(p->pass->facts->persistence);
	int64_t local, replicas, timeout;

	if (!resp_number(p->args.at[1], &local) || !resp_number(p->args.at[2], &replicas))
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	else if (local < 0 || local > 1 || replicas < 0)
		resp_refuse(p, RESP_REPLY_WAITAOF_RANGE);
	else if (!resp_number(p->args.at[3], &timeout))
		resp_refuse(p, RESP_REPLY_BAD_TIMEOUT);
	else if (timeout < 0)
		resp_refuse(p, RESP_REPLY_NEGATIVE_TIMEOUT);
	else if (local == 1 && !logs)
		resp_refuse(p, RESP_REPLY_WAITAOF_WITHOUT_LOG);
	else if (!logs || is_in_transaction(p))
		resp_refuse(p, RESP_REPLY_COMPOSED);
	else
		ask_recorder(p, PERSISTENCE_SYNC,
		    timeout == 0 ? UINT64_MAX : p->pass->now->wall_ms + (uint64_t)timeout);
}

void
resp_compose_waitaof(struct resp_compose *c, const struct resp_run *run)
{
	uint8_t status = run->responses->status;
	bool asked = run->requests->expiry_ms != 0;

	if (asked && status == OP_STATUS_DISK_FAILED && c->reply->facts->persistence->journal) {
		resp_reply(c, RESP_REPLY_NOT_SYNCED);
		return;
	}
	if (asked && status != OP_STATUS_OWNER_TIMEOUT && resp_failed(c, run->responses))
		return;
	resp_array(&c->out, 2);
	resp_integer(&c->out, asked && status == OP_STATUS_OK);
	resp_integer(&c->out, asked && status == OP_STATUS_OK ? resp_count_replicas(c) : 0);
}
