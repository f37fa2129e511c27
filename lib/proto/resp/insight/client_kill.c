/*
 * client_kill.c - CLIENT KILL and CLIENT UNBLOCK. Only a connection's own worker may touch it, so both ask that worker
 * (serve/insight/clients.h).
 *
 * CLIENT KILL asks each worker in turn, and always spares the caller there. If the filter matches the caller, its last
 * pass closes the connection behind the reply.
 */
#include "insight/client_line.h"
#include "proto/resp/resp.h"
#include "proto/rights.h"

struct kill_filter {
	struct view address, local_address, type, user; /* data NULL: any */
	int64_t id, age_s;                              /* 0: any */
	bool spares_caller;
};

static enum resp_reply_code
read_condition(const struct stream_facts *facts, struct view name, struct view value, struct kill_filter *filter)
{
	if (resp_is(name, "id"))
		return resp_number(value, &filter->id) && filter->id > 0 ? RESP_REPLY_COMPOSED : RESP_REPLY_KILL_ID;
	if (resp_is(name, "maxage"))
		return !resp_number(value, &filter->age_s) ? RESP_REPLY_KILL_AGE_NUMBER :
		    filter->age_s > 0 ? RESP_REPLY_COMPOSED : RESP_REPLY_KILL_AGE;
	if (resp_is(name, "user") && !stream_find_user(facts, value))
		return RESP_REPLY_UNKNOWN_USER;
	if (resp_is(name, "type") && !resp_is_client_type(value))
		return RESP_REPLY_BAD_CLIENT_TYPE;
	if (resp_is(name, "type"))
		filter->type = resp_client_type(value);
	else if (resp_is(name, "user"))
		filter->user = value;
	else if (resp_is(name, "addr"))
		filter->address = value;
	else if (resp_is(name, "laddr"))
		filter->local_address = value;
	else if (resp_is(name, "skipme") && (resp_is(value, "yes") || resp_is(value, "no")))
		filter->spares_caller = resp_is(value, "yes");
	else
		return RESP_REPLY_SYNTAX;
	return RESP_REPLY_COMPOSED;
}

/* Returns COMPOSED, or an error that may name argument *at. */
static enum resp_reply_code
read_filter(const struct resp_parse *p, struct kill_filter *filter, uint32_t *at)
{
	const struct resp_args *args = &p->args;
	enum resp_reply_code code = args->count > args->held ? RESP_REPLY_SYNTAX : RESP_REPLY_COMPOSED;

	*filter = (struct kill_filter){ .spares_caller = args->count > 3 };
	if (args->count == 3)
		filter->address = args->at[2];
	for (*at = 1; args->count > 3 && code == RESP_REPLY_COMPOSED && *at + 1 < args->held;) {
		*at += 2;
		code = *at < args->held ? read_condition(p->pass->facts, args->at[*at - 1], args->at[*at], filter) :
		    RESP_REPLY_SYNTAX;
	}
	return code;
}

static struct view
write_filter(const struct kill_filter *filter, uint64_t spared_id, uint8_t room[CLIENT_FILTER_SIZE])
{
	struct writer out = writer_of(room, CLIENT_FILTER_SIZE);

	if (filter->id != 0)
		client_filter_add_number(&out, "id", (uint64_t)filter->id);
	if (filter->age_s != 0)
		client_filter_add_number(&out, "maxage", (uint64_t)filter->age_s);
	if (filter->address.data)
		client_filter_add(&out, "addr", filter->address);
	if (filter->local_address.data)
		client_filter_add(&out, "laddr", filter->local_address);
	if (filter->type.data)
		client_filter_add(&out, "type", filter->type);
	if (filter->user.data)
		client_filter_add(&out, "user", filter->user);
	if (spared_id != 0) {
		client_filter_add_number(&out, "spare", spared_id);
		client_filter_add(&out, "protocol", view_text(resp_stream_protocol.name));
	}
	return view_of(room, (uint32_t)(out.at - room));
}

static void
ask_worker(struct resp_parse *p, const struct kill_filter *filter)
{
	struct resp_memory *memory = p->state->memory;
	struct request *request;

	if (!resp_piece_reserve(&memory->made, p->pass->blocks, CLIENT_FILTER_SIZE)) {
		resp_refuse(p, RESP_REPLY_NO_BLOCK);
		resp_went_on(p);
		return;
	}
	request = resp_request(p, OP_CLIENTS);
	request->client_flags = CLIENTS_KILL;
	request->slot = (uint16_t)memory->shard;
	request->handle = memory->cursor;
	request->value = write_filter(filter, p->pass->facts->client->id, memory->made.bytes);
	p->stop = true;
}

/* The caller stays within a transaction, whose other commands have yet to run. */
static void
finish_kill(struct resp_parse *p, const struct kill_filter *filter)
{
	const struct stream_facts *facts = p->pass->facts;
	uint8_t room[CLIENT_FILTER_SIZE];
	char line[STREAM_LINE_SIZE];

	p->pass->close = !filter->spares_caller && p->state->memory->owed == 0 &&
	    client_filter_matches(write_filter(filter, 0, room),
	    view_of(line, resp_describe(facts, facts->client, p->pass->now, line)));
	resp_request(p, OP_NONE)->length = p->pass->close;
	resp_went_on(p);
}

void
resp_parse_client_kill(struct resp_parse *p)
{
	struct kill_filter filter;
	uint32_t at;
	const enum resp_reply_code code = read_filter(p, &filter, &at);

	if (code != RESP_REPLY_COMPOSED)
		resp_refuse_at(p, code, at);
	else if (!resp_goes_on(p))
		resp_go_on(p);
	else if (p->state->memory->shard < p->pass->facts->worker_count)
		ask_worker(p, &filter);
	else
		finish_kill(p, &filter);
}

void
resp_compose_client_kill(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	const uint64_t killed = memory->sum + run->requests->length;
	struct resp_args args;

	if (run->requests->op != OP_NONE) {
		resp_piece_give(&memory->made, c->reply->blocks);
		resp_postpone_reply(c);
		if (op_status_is_busy(run->responses->status)) /* the same page is asked for again */
			return;
		memory->sum += run->responses->total_len;
		memory->cursor = run->responses->number;
		memory->shard += memory->cursor == 0;
		return;
	}
	resp_args_of(c, run, &args);
	if (args.count == 3)
		resp_reply(c, killed > 0 ? RESP_REPLY_OK : RESP_REPLY_NO_SUCH_CLIENT);
	else
		resp_integer(&c->out, (int64_t)killed);
}

void
resp_parse_client_unblock(struct resp_parse *p)
{
	const struct resp_args *args = &p->args;
	struct request *request;
	int64_t id;

	if (args->count > 4) {
		resp_refuse(p, RESP_REPLY_SUB_ARITY);
	} else if (args->count == 4 && !resp_is(args->at[3], "timeout") && !resp_is(args->at[3], "error")) {
		resp_refuse(p, RESP_REPLY_UNBLOCK_REASON);
	} else if (!resp_number(args->at[2], &id)) {
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	} else {
		request = resp_request(p, OP_CLIENTS);
		request->client_flags = CLIENTS_UNBLOCK;
		request->slot = (uint16_t)stream_client_worker(p->pass->facts, (uint64_t)id);
		request->version = (uint64_t)id;
		request->length = args->count == 4 && resp_is(args->at[3], "error");
	}
}

void
resp_compose_client_unblock(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_failed(c, run->responses))
		resp_integer(&c->out, run->responses->total_len);
}
