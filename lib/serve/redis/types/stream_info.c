/* stream_info.c - XINFO, which describes a stream, its groups and their consumers. */
#include "serve/redis/types/stream.h"

enum { FULL_COUNT_DEFAULT = 10 };

static void
put_name(struct call *call, const char *name)
{
	reply_bulk(call, view_text(name));
}

static void
put_number(struct call *call, const char *name, int64_t number)
{
	put_name(call, name);
	reply_integer(call, number);
}

static void
put_id(struct call *call, const char *name, struct xid id)
{
	put_name(call, name);
	reply_id(call, id);
}

static void
put_number_if(struct call *call, const char *name, bool is_known, int64_t number)
{
	put_name(call, name);
	if (is_known)
		reply_integer(call, number);
	else
		reply_null(call);
}

/* Begins the map of a group or a consumer. */
static void
put_named_map(struct call *call, int64_t pairs, struct view name)
{
	reply_map(call, pairs);
	put_name(call, "name");
	reply_bulk(call, name);
}

static void
put_progress(struct call *call, const struct xgroup *group, const struct stream_extent *extent)
{
	int64_t lag;
	const bool has_lag = stream_lag(group, extent, &lag);

	put_id(call, "last-delivered-id", group->last_id);
	put_number_if(call, "entries-read", group->entries_read != XGROUP_UNKNOWN, group->entries_read);
	put_number_if(call, "lag", has_lag, lag);
}

static ON_WORKER struct xstream *
open_stream(struct call *call, struct stream_key *key)
{
	if (!stream_open(call, 2, key))
		call_refuse(call, RESP_REPLY_NO_SUCH_KEY);
	return &key->stream;
}

void
handle_xinfo_groups(struct call *call)
{
	struct stream_key key;
	struct xstream *stream = open_stream(call, &key);
	const struct stream_extent extent = stream_extent_of(stream);
	struct xlist groups, other;
	struct xgroup group;

	reply_array(call, xlist_groups(&groups, stream));
	while (xlist_next_group(&groups, &group)) {
		put_named_map(call, 6, group.name);
		put_number(call, "consumers", xlist_consumers(&other, stream, &group));
		put_number(call, "pending", xlist_pending(&other, stream, &group, NULL, XID_MIN, XID_MAX));
		put_progress(call, &group, &extent);
	}
}

void
handle_xinfo_consumers(struct call *call)
{
	struct stream_key key;
	struct xstream *stream = open_stream(call, &key);
	struct xlist consumers, own;
	struct xconsumer consumer;
	struct xgroup group;

	stream_require_group(call, stream, &group);
	reply_array(call, xlist_consumers(&consumers, stream, &group));
	while (xlist_next_consumer(&consumers, &consumer)) {
		put_named_map(call, 4, consumer.name);
		put_number(call, "pending", xlist_pending(&own, stream, &group, &consumer, XID_MIN, XID_MAX));
		put_number(call, "idle", stream_since(call, consumer.seen_ms));
		put_number(call, "inactive",
		    consumer.active_ms == XCONSUMER_NEVER ? XCONSUMER_NEVER : stream_since(call, consumer.active_ms));
	}
}

/* --- XINFO STREAM ----------------------------------------------------------------------------- */

/* Those of a group name their consumers. */
static void
put_pending(struct call *call, struct xstream *stream, const struct xgroup *group, const struct xconsumer *consumer,
    int64_t most)
{
	struct xpending pending;
	struct xlist list;

	put_number(call, "pel-count", xlist_pending(&list, stream, group, consumer, XID_MIN, XID_MAX));
	list.left = (uint32_t)clamp(list.left, 0, most);
	put_name(call, "pending");
	reply_array(call, list.left);
	while (xlist_next_pending(&list, &pending)) {
		reply_array(call, consumer ? 3 : 4);
		reply_id(call, pending.id);
		if (!consumer)
			reply_bulk(call, xconsumer_name(stream, pending.consumer));
		reply_integer(call, pending.delivered_ms);
		reply_integer(call, pending.deliveries);
	}
}

static void
put_consumers(struct call *call, struct xstream *stream, const struct xgroup *group, int64_t most)
{
	struct xconsumer consumer;
	struct xlist list;

	put_name(call, "consumers");
	reply_array(call, xlist_consumers(&list, stream, group));
	while (xlist_next_consumer(&list, &consumer)) {
		put_named_map(call, 5, consumer.name);
		put_number(call, "seen-time", consumer.seen_ms);
		put_number(call, "active-time", consumer.active_ms);
		put_pending(call, stream, group, &consumer, most);
	}
}

static void
put_contents(struct call *call, struct xstream *stream, const struct stream_extent *extent, int64_t most)
{
	struct xgroup group;
	struct xlist list;

	put_name(call, "entries");
	reply_entries(call, stream, (struct ranks){ 0, (uint32_t)clamp(extent->count, 0, most) });
	put_name(call, "groups");
	reply_array(call, xlist_groups(&list, stream));
	while (xlist_next_group(&list, &group)) {
		put_named_map(call, 7, group.name);
		put_progress(call, &group, extent);
		put_pending(call, stream, &group, NULL, most);
		put_consumers(call, stream, &group, most);
	}
}

static void
put_edge(struct call *call, const char *name, struct xstream *stream, bool is_last)
{
	struct xstream_entry entry;
	struct tree_place walk;

	put_name(call, name);
	xstream_walk(&walk, stream, is_last ? xstream_count(stream) : 0);
	if (xstream_count(stream) > 0 && xstream_next(stream, &walk, is_last, &entry))
		reply_entry(call, stream, entry);
	else
		reply_null(call);
}

/* XINFO STREAM key [FULL [COUNT count]]. */
void
handle_xinfo_stream(struct call *call)
{
	struct stream_key key;
	struct xstream *stream = open_stream(call, &key);
	const struct stream_extent extent = stream_extent_of(stream);
	const uint32_t pages = stream->entries.pages->head.pages;
	const bool is_full = call_is(call, 3, "full"), has_count = call->count == 6 && call_is(call, 4, "count");
	int64_t most;
	struct xlist groups;

	if (call->count != (!is_full ? 3 : has_count ? 6 : 4))
		stream_refuse_subcommand(call);
	most = has_count ? call_integer(call, 5) : -1;
	reply_map(call, is_full ? 9 : 10);
	put_number(call, "length", extent.count);
	put_number(call, "radix-tree-keys", extent.count > 0 ? pages - 1 : 0);
	put_number(call, "radix-tree-nodes", pages);
	put_id(call, "last-generated-id", extent.last);
	put_id(call, "max-deleted-entry-id", extent.max_deleted);
	put_number(call, "entries-added", extent.added);
	put_id(call, "recorded-first-entry-id", extent.first);
	if (is_full) {
		put_contents(call, stream, &extent, most < 0 ? FULL_COUNT_DEFAULT : most == 0 ? INT64_MAX : most);
		return;
	}
	put_number(call, "groups", xlist_groups(&groups, stream));
	put_edge(call, "first-entry", stream, false);
	put_edge(call, "last-entry", stream, true);
}
