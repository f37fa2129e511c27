/* slowlog.c - the subcommands of SLOWLOG. They show the commands that clients have sent to this node. */
#include "proto/resp/access/needs.h"
#include "proto/rights.h"

enum { ENTRIES_BY_DEFAULT = 10, WORK_PER_ENTRY = 1024 };

void
resp_parse_slowlog(struct resp_parse *p)
{
	int64_t count = 0;

	if (p->args.count > 3)
		resp_refuse(p, RESP_REPLY_SUB_ARITY);
	else if (p->args.count == 3 && (!resp_number(p->args.at[2], &count) || count < -1))
		resp_refuse(p, RESP_REPLY_SLOWLOG_COUNT);
	else
		resp_parse_alone(p); /* the composer looks at the user, whom a later AUTH would change */
}

static void
put_entry(struct resp_out *out, const struct command_record *record)
{
	char address[RESP_ADDRESS_SIZE];

	resp_array(out, 6);
	resp_integer(out, (int64_t)record->id);
	resp_integer(out, (int64_t)(record->date_ms / MS_PER_SEC));
	resp_integer(out, (int64_t)record->duration_us);
	resp_array(out, record->count);
	for (uint32_t i = 0; i < record->count; i++)
		resp_bulk(out, record_arg(record, i));
	resp_bulk_text(out, resp_address(record->ip, record->port, address));
	resp_bulk(out, view_of(record->name, record->name_len));
}

void
resp_compose_slowlog_get(struct resp_compose *c, const struct resp_run *run)
{
	const bool shows_arguments = acl_reads_everything(stream_user(c->reply->facts));
	uint64_t position = SLOW_LOG_NEWEST, count = 0;
	int64_t wanted = ENTRIES_BY_DEFAULT;
	struct command_record record;
	struct outq queue = { 0 };
	struct resp_out entries;
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (args.count == 3)
		resp_number(args.at[2], &wanted);
	resp_out_begin(&entries, c->reply->blocks, &queue);
	for (; count < (uint64_t)wanted && slow_log_previous(c->reply->facts->meter.node->slow_log, &position, &record);
	    count++) {
		if (!shows_arguments && record.count > 1)
			record.count = 1;
		put_entry(&entries, &record);
	}
	c->reply->work += count * WORK_PER_ENTRY + queue.len;
	resp_put_gathered(c, &entries, count);
}

void
resp_compose_slowlog_len(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_integer(&c->out, (int64_t)slow_log_trim(c->reply->facts->meter.node->slow_log, UINT64_MAX));
}

void
resp_compose_slowlog_reset(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	slow_log_trim(c->reply->facts->meter.node->slow_log, 0);
	resp_reply(c, RESP_REPLY_OK);
}
