/* stream_group.c - XGROUP, which creates and removes the groups of a stream and their consumers. */
#include "serve/redis/types/stream.h"

struct group_options {
	int64_t entries_read;
	bool makes_stream;
};

static struct group_options
parse_options(struct call *call)
{
	struct group_options options = { .entries_read = XGROUP_UNKNOWN };

	for (uint32_t i = 5; i < call->count && !call_has_failed(call); i++) {
		if (call->verb == RESP_XGROUP_CREATE && call_is(call, i, "mkstream"))
			options.makes_stream = true;
		else if (i + 1 < call->count && call_is(call, i, "entriesread"))
			options.entries_read = call_integer(call, ++i);
		else
			stream_refuse_subcommand(call);
		if (options.entries_read < XGROUP_UNKNOWN)
			call_fail(call, "-ERR value for ENTRIESREAD must be positive or -1");
	}
	return options;
}

static ON_WORKER void
open_stream(struct call *call, struct stream_key *key, bool may_be_missing)
{
	if (!stream_open(call, 2, key) && !may_be_missing)
		call_fail(call, "-ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
		    "want to use the MKSTREAM option to create an empty stream automatically.");
}

void
handle_xgroup_create(struct call *call)
{
	const struct group_options options = parse_options(call);
	struct stream_key key;
	struct xgroup group;
	struct xid id;

	open_stream(call, &key, options.makes_stream);
	if (call->count > 8)
		stream_refuse_subcommand(call);
	id = stream_is_sign(call, 4, '$') ? xstream_last_id(&key.stream) : stream_id_at(call, 4);
	if (xgroup_find(&key.stream, call->args[3], &group))
		call_fail(call, "-BUSYGROUP Consumer Group name already exists");
	group.last_id = id;
	group.entries_read = options.entries_read;
	xstream_begin_change(&key.stream);
	xgroup_put(&key.stream, &group);
	reply_ok(call);
	stream_store(call, &key);
}

void
handle_xgroup_setid(struct call *call)
{
	const struct group_options options = parse_options(call);
	struct stream_key key;
	struct xgroup group;

	open_stream(call, &key, false);
	stream_require_group(call, &key.stream, &group);
	if (call->count > 7)
		stream_refuse_subcommand(call);
	if (stream_is_sign(call, 4, '-') || stream_is_sign(call, 4, '+'))
		group.last_id = stream_start_at(call, 4);
	else
		group.last_id = stream_is_sign(call, 4, '$') ? xstream_last_id(&key.stream) : stream_id_at(call, 4);
	group.entries_read = options.entries_read;
	xstream_begin_change(&key.stream);
	xgroup_put(&key.stream, &group);
	reply_ok(call);
	stream_store_and_wake(call, &key);
}

void
handle_xgroup_destroy(struct call *call)
{
	struct stream_key key;
	struct xgroup group;

	open_stream(call, &key, false);
	if (!xgroup_find(&key.stream, call->args[3], &group)) {
		reply_integer(call, 0);
		return;
	}
	xstream_begin_change(&key.stream);
	xgroup_remove(&key.stream, &group);
	reply_integer(call, 1);
	stream_store_and_wake(call, &key);
}

/* CREATECONSUMER, DELCONSUMER. */
void
handle_xgroup_consumer(struct call *call)
{
	const bool creates = call->verb == RESP_XGROUP_CREATECONSUMER;
	struct xconsumer consumer;
	struct stream_key key;
	struct xgroup group;

	open_stream(call, &key, false);
	if (!stream_require_group(call, &key.stream, &group) ||
	    xconsumer_find(&key.stream, &group, call->args[4], &consumer) == creates) {
		reply_integer(call, 0);
		return;
	}
	xstream_begin_change(&key.stream);
	consumer.seen_ms = stream_now(call);
	if (creates)
		xconsumer_put(&key.stream, &group, &consumer);
	reply_integer(call, creates ? 1 : xconsumer_remove(&key.stream, &group, &consumer));
	stream_store(call, &key);
}
