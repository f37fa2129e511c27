#include "proto/resp/insight/monitor.h"

#include <stdio.h>

#include "base/check.h"
#include "proto/resp/insight/script_calls.h"

void
resp_parse_monitor(struct resp_parse *p)
{
	if (p->replayed)
		resp_refuse(p, RESP_REPLY_MONITOR_IN_MULTI);
	else if (!p->pass->facts->pubsub)
		resp_refuse(p, RESP_REPLY_NO_PUBSUB);
	else
		resp_parse_alone(p);
}

/* As in Redis, a second MONITOR gets no reply. */
void
resp_compose_monitor(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	if (!(c->state->shown & RESP_SHOWN_MONITORS))
		resp_reply(c, RESP_REPLY_OK);
	c->state->shown |= RESP_SHOWN_MONITORS;
	c->reply->tracks = true;
}

struct view
resp_monitor_line(const struct command_record *record, uint8_t room[RESP_MONITOR_LINE_SIZE])
{
	struct writer out = writer_of(room, RESP_MONITOR_LINE_SIZE);
	const bool is_call = view_equal(view_of(record->name, record->name_len), view_text(SCRIPT_CALLER));
	char address[RESP_ADDRESS_SIZE];

	out.at += snprintf((char *)room, RESP_MONITOR_LINE_SIZE, "+%llu.%03u000 [%u %s]",
	    (unsigned long long)(record->date_ms / MS_PER_SEC), (unsigned)(record->date_ms % MS_PER_SEC),
	    record->database, is_call ? "lua" : resp_address(record->ip, record->port, address));
	for (uint32_t i = 0; i < record->count; i++) {
		writer_u8(&out, ' ');
		record_quote(&out, record_arg(record, i));
	}
	writer_text(&out, "\r\n");
	CHECK(!out.failed);
	return view_of(room, (uint32_t)(out.at - room));
}
