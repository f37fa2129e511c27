/* stream_key.c - opens and stores a stream for a handler, and finds the groups and consumers that it names. */
#include "serve/notify/blocked.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/types/stream.h"

bool
stream_open(struct call *call, uint32_t arg, struct stream_key *key)
{
	key->collection = call_open(call, arg, TYPE_STREAM);
	key->opened = call_has_failed(call) ? NULL : call->last_opened;
	xstream_open(&key->stream, key->collection);
	return key->stream.exists;
}

/* Consumers must be able to drain a full node, although a delivery adds to the pending entries. */
static bool
helps_to_drain(const struct call *call)
{
	return call->verb != RESP_XADD && call->verb != RESP_XSETID && call->verb != RESP_XGROUP_CREATE &&
	    call->verb != RESP_XGROUP_CREATECONSUMER && call->verb != RESP_SLIPRING_XLOAD && call->type == TYPE_STREAM;
}

void
stream_store(struct call *call, struct stream_key *key)
{
	const struct attempt *attempt = call->attempt;

	if (!key->stream.has_changed || call_has_failed(call))
		return;
	if (!call->direct && attempt->is_single && helps_to_drain(call))
		write_set_lend_reserve(attempt->writes);
	xstream_close(&key->stream, key->collection);
}

void
stream_store_and_wake(struct call *call, struct stream_key *key)
{
	stream_store(call, key);
	if (!call_has_failed(call))
		blocked_wake_readers(call->attempt->serve, call->attempt->now, key->opened->key);
}

int64_t
stream_now(const struct call *call)
{
	return (int64_t)now_date(call->attempt->now);
}

int64_t
stream_since(const struct call *call, int64_t date_ms)
{
	const int64_t now_ms = stream_now(call);

	return date_ms >= 0 && date_ms < now_ms ? now_ms - date_ms : 0;
}

struct xconsumer
stream_meet_consumer(struct call *call, struct stream_key *key, const struct xgroup *group, struct view name)
{
	struct xconsumer consumer;

	xstream_begin_change(&key->stream);
	if (!xconsumer_find(&key->stream, group, name, &consumer) && !call_has_failed(call)) {
		xconsumer_put(&key->stream, group, &consumer);
		key->opened->event = KEY_EVENT_XGROUP_CREATECONSUMER;
	}
	consumer.seen_ms = stream_now(call);
	return consumer;
}

void
stream_refuse_subcommand(struct call *call)
{
	const bool is_info = resp_is(call->args[0], "xinfo");

	call_fail_naming(call, "-ERR unknown subcommand or wrong number of arguments for '%'. Try % HELP.",
	    call->args[1], view_text(is_info ? "XINFO" : "XGROUP"));
}

bool
stream_require_group(struct call *call, struct xstream *stream, struct xgroup *group)
{
	if (!xgroup_find(stream, call->args[3], group))
		call_fail_naming(call, "-NOGROUP No such consumer group '%' for key name '%'", call->args[3],
		    call->args[2]);
	return !call_has_failed(call);
}

int64_t
stream_reply_room(const struct call *call)
{
	const uint64_t share = shard_budget(call->attempt->serve->shard) / 8;

	return share < STRING_LEN_MAX ? (int64_t)share : STRING_LEN_MAX;
}

bool
stream_take_room(int64_t *room, const struct xstream_entry *entry, bool is_first)
{
	*room -= xstream_entry_len(entry);
	return is_first || *room >= 0;
}
