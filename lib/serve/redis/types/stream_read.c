/*
 * stream_read.c - XREAD and XREADGROUP, which take the new entries of several streams.
 *
 * With BLOCK they never wait here. Their connection repeats them (proto/resp/delegate/blocking.h).
 */
#include "proto/resp/delegate/blocking.h"
#include "proto/resp/keys.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/types/stream.h"

struct reading {
	struct view group, consumer;
	int64_t most, timeout_ms;
	int64_t room; /* see stream_reply_room() */
	uint32_t first_key, keys;
	enum waiter_try try;
	bool has_group, acknowledges;
};

/* One of the command's streams, and what it gets from there. */
struct source {
	struct stream_key *key; /* sources of the same name share it */
	struct xid after;
	bool is_history;        /* it gets the consumer's pending `ids`, and is in the reply even without any */
	struct ranks ranks;     /* of entries, or of `ids` */
	struct xid *ids;
};

/* --- arguments -------------------------------------------------------------------------------- */

static int64_t
parse_timeout(struct call *call, uint32_t arg)
{
	const int64_t ms = call_at_least(call, arg, INT64_MIN, "-ERR timeout is not an integer or out of range");

	if (ms < 0)
		call_fail(call, "-ERR timeout is negative");
	if (ms > INT64_MAX - stream_now(call))
		call_fail(call, "-ERR timeout is out of range");
	return ms;
}

static void
require_group_command(struct call *call, const char *option)
{
	if (call->verb != RESP_XREADGROUP)
		call_fail_naming(call, "-ERR The % option is only supported by XREADGROUP. You called XREAD instead.",
		    view_text(option), view_text(""));
}

static void
parse_options(struct call *call, struct reading *reading)
{
	const struct resp_read_options found = resp_read_options(call->args, call->count);

	for (uint32_t i = 1; i < found.end && !call_has_failed(call); i += resp_read_option_len(call->args[i])) {
		if (call_is(call, i, "block")) {
			reading->timeout_ms = parse_timeout(call, i + 1);
		} else if (call_is(call, i, "count")) {
			reading->most = call_integer(call, i + 1);
		} else if (call_is(call, i, "group")) {
			require_group_command(call, "GROUP");
			reading->has_group = true;
			reading->group = call->args[i + 1];
			reading->consumer = call->args[i + 2];
		} else {
			require_group_command(call, "NOACK");
			reading->acknowledges = true;
		}
	}
	reading->most = reading->most > 0 ? reading->most : INT64_MAX;
	reading->first_key = found.end + 1;
	reading->keys = found.keys;
	if (!found.has_streams)
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (found.keys == 0)
		call_fail_naming(call, "-ERR Unbalanced '%' list of streams: for each stream key an ID or '%' must be "
		    "specified.", view_text(resp_command(call->verb)->name),
		    view_text(call->verb == RESP_XREAD ? "$" : ">"));
	if (call->verb == RESP_XREADGROUP && !reading->has_group)
		call_fail(call, "-ERR Missing GROUP option for XREADGROUP");
}

/* --- opening ---------------------------------------------------------------------------------- */

/* A change needs the one copy of its stream. Returns NULL after a failure. */
static ON_WORKER struct stream_key *
open_source(struct call *call, const struct reading *reading, const struct source *sources, uint32_t index)
{
	const struct view *names = call->args + reading->first_key;
	struct stream_key *key;

	for (uint32_t i = 0; reading->has_group && i < index; i++)
		if (workspace_charge(&call->space, 4 + names[i].len / 32) && view_equal(names[i], names[index]))
			return sources[i].key;
	if (!(key = workspace_take(&call->space, 1, sizeof *key)))
		return NULL;
	/* A reader that waits goes on waiting if its key becomes something else. */
	if (!reading->has_group && reading->try > TRY_FIRST &&
	    call_find(call, reading->first_key + index).type != TYPE_STREAM)
		xstream_open_paged(&key->stream, &call->space, NULL);
	else
		stream_open(call, reading->first_key + index, key);
	return call_has_failed(call) ? NULL : key;
}

static void
parse_start(struct call *call, uint32_t arg, struct source *source)
{
	struct xstream *stream = &source->key->stream;

	if (stream_is_sign(call, arg, '>'))
		call_fail(call, "-ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
		    "<consumer> option.");
	if (stream_is_sign(call, arg, '$'))
		source->after = xstream_last_id(stream);
	else if (stream_is_sign(call, arg, '+'))
		source->after = xstream_count(stream) > 0 ? xid_previous(xstream_top_id(stream)) : XID_MIN;
	else
		source->after = stream_id_at(call, arg);
}

static void
parse_group_start(struct call *call, const struct reading *reading, uint32_t arg, struct source *source)
{
	struct xgroup group;

	if (!xgroup_find(&source->key->stream, reading->group, &group))
		call_fail_naming(call, "-NOGROUP No such key '%' or consumer group '%' in XREADGROUP with GROUP option",
		    call->args[arg - reading->keys], reading->group);
	if (stream_is_sign(call, arg, '$') || stream_is_sign(call, arg, '+'))
		call_fail_naming(call, "-ERR The % ID is meaningless in the context of XREADGROUP: you want to read "
		    "the history of this consumer by specifying a proper ID, or use the > ID to get new messages. "
		    "The % ID would just return an empty result set.", call->args[arg], call->args[arg]);
	source->after = stream_is_sign(call, arg, '>') ? XID_MAX : stream_id_at(call, arg);
	source->is_history = !xid_equal(source->after, XID_MAX);
}

/* Returns NULL after a failure. */
static ON_WORKER struct source *
open_sources(struct call *call, const struct reading *reading)
{
	struct source *sources = workspace_take(&call->space, reading->keys, sizeof *sources);

	for (uint32_t i = 0; i < reading->keys; i++) {
		const uint32_t arg = reading->first_key + reading->keys + i;
		struct stream_key *key = call_has_failed(call) ? NULL : open_source(call, reading, sources, i);

		if (!key)
			return NULL;
		sources[i] = (struct source){ .key = key };
		if (reading->has_group)
			parse_group_start(call, reading, arg, &sources[i]);
		else
			parse_start(call, arg, &sources[i]);
	}
	return call_has_failed(call) ? NULL : sources;
}

/* --- choosing entries ------------------------------------------------------------------------- */

static bool
has_reply(const struct source *source)
{
	return source->is_history || source->ranks.to > source->ranks.from;
}

static struct ranks
ranks_after(struct xstream *stream, struct xid after, int64_t most)
{
	const uint32_t from = xstream_rank_behind(stream, after);

	return (struct ranks){ from, from + (uint32_t)clamp(xstream_count(stream) - from, 0, most) };
}

/* The same for a reply without parts. */
static struct ranks
ranks_within_room(struct reading *reading, struct xstream *stream, struct xid after)
{
	const struct ranks ranks = ranks_after(stream, after, reading->most);
	uint32_t to = ranks.from;
	struct xstream_entry entry;
	struct tree_place walk;

	if (ranks.to - ranks.from < 2 && reading->keys == 1)
		return ranks;
	if (reading->keys == 1 && (int64_t)stream->entries.pages->head.flat_len < reading->room / 4)
		return ranks;
	for (xstream_walk(&walk, stream, to); to < ranks.to && xstream_next(stream, &walk, false, &entry) &&
	    stream_take_room(&reading->room, &entry, to == ranks.from);)
		to++;
	return (struct ranks){ ranks.from, to };
}

/* The ids come first, because a change of the stream would end the walk. */
static void
deliver(struct call *call, const struct reading *reading, const struct source *source, struct xgroup *group,
    struct xconsumer *consumer)
{
	struct xstream *stream = &source->key->stream;
	const uint32_t count = source->ranks.to - source->ranks.from;
	const struct stream_extent extent = stream_extent_of(stream);
	struct xid *ids = workspace_take(&call->space, count, sizeof *ids);
	struct xstream_entry entry;
	struct tree_place walk;

	xstream_walk(&walk, stream, source->ranks.from);
	for (uint32_t i = 0; i < count && xstream_next(stream, &walk, false, &entry); i++)
		ids[i] = entry.id;
	for (uint32_t i = 0; i < count && !call_has_failed(call); i++) {
		stream_advance_group(group, &extent, ids[i]);
		if (!reading->acknowledges)
			xpending_put(stream, group,
			    &(struct xpending){ ids[i], consumer->number, consumer->seen_ms, 1 });
	}
	consumer->active_ms = reading->acknowledges ? consumer->active_ms : consumer->seen_ms;
	xgroup_put(stream, group);
}

static void
deliver_again(struct call *call, struct reading *reading, struct source *source, const struct xgroup *group,
    const struct xconsumer *consumer)
{
	struct xstream *stream = &source->key->stream;
	struct xlist list;
	const uint32_t count = (uint32_t)clamp(
	    xlist_pending(&list, stream, group, consumer, xid_next(source->after), XID_MAX), 0, reading->most);
	struct xpending *all = workspace_take(&call->space, count, sizeof *all);
	struct xstream_entry entry;

	source->ids = workspace_take(&call->space, count, sizeof *source->ids);
	source->ranks.to = count;
	for (uint32_t i = 0; i < count && xlist_next_pending(&list, &all[i]); i++)
		source->ids[i] = all[i].id;
	for (uint32_t i = 0; i < count && !call_has_failed(call); i++) {
		all[i].delivered_ms = consumer->seen_ms;
		all[i].deliveries += all[i].deliveries < INT64_MAX;
		if (!xstream_find(stream, all[i].id, &entry))
			continue;
		if (!stream_take_room(&reading->room, &entry, i == 0)) {
			source->ranks.to = i;
			return;
		}
		xpending_put(stream, group, &all[i]);
	}
}

static ON_WORKER void
read_for_group(struct call *call, struct reading *reading, struct source *source)
{
	struct xstream *stream = &source->key->stream;
	struct xconsumer consumer;
	struct xgroup group;

	xgroup_find(stream, reading->group, &group);
	if (!source->is_history)
		source->ranks = ranks_within_room(reading, stream, group.last_id);
	/* A consumer that waits is not seen again by each check, which would be a write. */
	if (reading->try == TRY_LOOK || (reading->try == TRY_AGAIN && !has_reply(source)) || call_has_failed(call))
		return;
	consumer = stream_meet_consumer(call, source->key, &group, reading->consumer);
	if (source->is_history)
		deliver_again(call, reading, source, &group, &consumer);
	else if (has_reply(source))
		deliver(call, reading, source, &group, &consumer);
	xconsumer_put(stream, &group, &consumer);
	stream_store(call, source->key);
}

/* --- replying --------------------------------------------------------------------------------- */

static void
reply_history(struct call *call, const struct source *source)
{
	struct xstream_entry entry;

	reply_array(call, source->ranks.to);
	for (uint32_t i = 0; i < source->ranks.to && !call_has_failed(call); i++) {
		if (xstream_find(&source->key->stream, source->ids[i], &entry)) {
			reply_entry(call, &source->key->stream, entry);
			continue;
		}
		reply_array(call, 2);
		reply_id(call, source->ids[i]);
		reply_null_array(call);
	}
}

static ON_WORKER void
reply_sources(struct call *call, const struct reading *reading, const struct source *sources, uint32_t left)
{
	(call->resp3 ? reply_map : reply_array)(call, left);
	for (uint32_t i = 0; i < reading->keys; i++) {
		if (!has_reply(&sources[i]))
			continue;
		if (!call->resp3)
			reply_array(call, 2);
		reply_bulk(call, call->args[reading->first_key + i]);
		left--;
		if (sources[i].is_history)
			reply_history(call, &sources[i]);
		else if (left == 0 && !reading->has_group)
			reply_last_entries(call, &sources[i].key->stream, sources[i].ranks, false);
		else
			reply_entries(call, &sources[i].key->stream, sources[i].ranks);
	}
}

/* The reply of a check (blocking.h). */
static ON_WORKER void
reply_to_waiter(struct call *call, const struct reading *reading, const struct source *sources)
{
	const uint32_t first_id = reading->first_key + reading->keys;
	struct attempt *attempt = call->attempt;
	bool has_dollar = false;

	for (uint32_t i = 0; i < reading->keys; i++) {
		if (attempt->serve->waiters.table)
			awaited_renew(&attempt->serve->pubsub, attempt->now, call->args[reading->first_key + i]);
		has_dollar |= stream_is_sign(call, first_id + i, '$');
	}
	reply_integer(call, reading->timeout_ms);
	for (uint32_t i = 0; has_dollar && i < reading->keys; i++)
		if (stream_is_sign(call, first_id + i, '$'))
			reply_id(call, sources[i].after);
		else
			reply_bulk(call, call->args[first_id + i]);
}

/* XREAD, XREADGROUP. */
void
handle_xread(struct call *call)
{
	struct reading reading = { .try = call->attempt->delegation.try, .room = stream_reply_room(call) };
	struct source *sources;
	uint32_t count = 0;

	parse_options(call, &reading);
	if (!(sources = open_sources(call, &reading)))
		return;
	for (uint32_t i = 0; i < reading.keys; i++) {
		if (reading.try != TRY_NONE)
			call_mark_queue(call, reading.first_key + i);
		if (reading.has_group)
			read_for_group(call, &reading, &sources[i]);
		else if (reading.keys > 1 || reading.try != TRY_NONE)
			sources[i].ranks = ranks_within_room(&reading, &sources[i].key->stream, sources[i].after);
		else
			sources[i].ranks = ranks_after(&sources[i].key->stream, sources[i].after, reading.most);
		count += has_reply(&sources[i]);
	}
	if (count > 0 && reading.has_group && reading.try == TRY_LOOK)
		reply_integer(call, TRY_HAS_SEEN);
	else if (count > 0)
		reply_sources(call, &reading, sources, count);
	else if (reading.try != TRY_NONE)
		reply_to_waiter(call, &reading, sources);
	else
		reply_null_array(call);
}
