/* stream_pending.c - commands on the entries that a group has delivered, and that are not acknowledged yet. */
#include "serve/decimal.h"
#include "serve/redis/types/stream.h"

enum { AUTOCLAIM_DEFAULT = 100, LOOKS_PER_CLAIM = 10 };

/* Opens the key of argument 1, and finds the group of argument 2. */
static ON_WORKER void
open_group(struct call *call, struct stream_key *key, struct xgroup *group)
{
	stream_open(call, 1, key);
	if (!xgroup_find(&key->stream, call->args[2], group))
		call_fail_naming(call, "-NOGROUP No such key '%' or consumer group '%'", call->args[1], call->args[2]);
}

void
handle_xack(struct call *call)
{
	struct stream_key key;
	struct xgroup group;
	const struct xid *ids = stream_open(call, 1, &key) && xgroup_find(&key.stream, call->args[2], &group) ?
	    stream_ids_at(call, 3, call->count) : NULL;
	int64_t count = 0;

	for (uint32_t i = 0; ids && i < call->count - 3; i++)
		count += xpending_remove(&key.stream, &group, ids[i]);
	reply_integer(call, count);
	stream_store(call, &key);
}

/* --- XPENDING --------------------------------------------------------------------------------- */

/* Returns how many consumers have pending entries. */
static uint32_t
list_busy_consumers(struct call *call, struct xstream *stream, const struct xgroup *group, bool replies)
{
	struct xlist consumers, own;
	struct xconsumer consumer;
	uint32_t busy = 0;

	for (xlist_consumers(&consumers, stream, group); xlist_next_consumer(&consumers, &consumer);) {
		char text[DECIMAL_LEN_MAX];

		busy += xlist_pending(&own, stream, group, &consumer, XID_MIN, XID_MAX) > 0;
		if (own.left == 0 || !replies)
			continue;
		reply_array(call, 2);
		reply_bulk(call, consumer.name);
		reply_bulk(call, view_of(text, decimal_compose(own.left, text)));
	}
	return busy;
}

static ON_WORKER void
reply_summary(struct call *call)
{
	struct stream_key key;
	struct xpending pending;
	struct xgroup group;
	struct xlist list;

	open_group(call, &key, &group);
	reply_array(call, 4);
	reply_integer(call, xlist_pending(&list, &key.stream, &group, NULL, XID_MIN, XID_MAX));
	if (!xlist_next_pending(&list, &pending)) {
		reply_null(call);
		reply_null(call);
		reply_null_array(call);
		return;
	}
	reply_id(call, pending.id);
	xlist_skip(&list, list.left > 0 ? list.left - 1 : 0);
	xlist_next_pending(&list, &pending); /* without a second one, the first is the last */
	reply_id(call, pending.id);
	reply_array(call, list_busy_consumers(call, &key.stream, &group, false));
	list_busy_consumers(call, &key.stream, &group, true);
}

/* Returns how many of the list's entries have been idle for long enough, up to `most`. */
static int64_t
list_idle(struct call *call, struct xlist list, int64_t idle_ms, int64_t most, bool replies)
{
	struct xpending pending;
	int64_t count = 0;

	while (count < most && xlist_next_pending(&list, &pending)) {
		const int64_t passed_ms = stream_since(call, pending.delivered_ms);

		count += passed_ms >= idle_ms;
		if (passed_ms < idle_ms || !replies)
			continue;
		reply_array(call, 4);
		reply_id(call, pending.id);
		reply_bulk(call, xconsumer_name(list.stream, pending.consumer));
		reply_integer(call, passed_ms);
		reply_integer(call, pending.deliveries);
	}
	return count;
}

/* XPENDING key group [[IDLE ms] start end count [consumer]]. */
void
handle_xpending(struct call *call)
{
	const uint32_t range = call_is(call, 3, "idle") ? 5 : 3;
	const bool has_consumer = call->count > range + 3;
	struct xconsumer consumer;
	struct stream_key key;
	struct xgroup group;
	struct xid start, end;
	struct xlist list;
	int64_t idle_ms, most;

	if (call->count == 3) {
		reply_summary(call);
		return;
	}
	idle_ms = range == 5 && call->count >= 6 && call->count <= 9 ? call_integer(call, 4) : 0;
	if (call->count < range + 3 || call->count > 9) {
		call_refuse(call, RESP_REPLY_SYNTAX);
		return;
	}
	most = call_integer(call, range + 2);
	start = stream_start_at(call, range);
	end = stream_end_at(call, range + 1);
	open_group(call, &key, &group);
	if (has_consumer && !xconsumer_find(&key.stream, &group, call->args[range + 3], &consumer)) {
		reply_array(call, 0);
		return;
	}
	xlist_pending(&list, &key.stream, &group, has_consumer ? &consumer : NULL, start, end);
	reply_array(call, list_idle(call, list, idle_ms, most, false));
	list_idle(call, list, idle_ms, most, true);
}

/* --- claiming --------------------------------------------------------------------------------- */

struct claim {
	struct stream_key key;
	struct xgroup group;
	struct xconsumer consumer;
	int64_t idle_ms;
	int64_t delivered_ms;
	int64_t deliveries; /* negative: they are counted on */
	bool only_ids;
};

static void
take(struct claim *claim, struct xpending pending)
{
	pending.consumer = claim->consumer.number;
	pending.delivered_ms = claim->delivered_ms;
	if (claim->deliveries >= 0)
		pending.deliveries = claim->deliveries;
	else
		pending.deliveries += !claim->only_ids && pending.deliveries < INT64_MAX;
	xpending_put(&claim->key.stream, &claim->group, &pending);
	claim->consumer.active_ms = claim->consumer.seen_ms;
}

static void
reply_claimed(struct call *call, struct claim *claim, const struct xid *ids, uint32_t count)
{
	struct xstream_entry entry;

	reply_array(call, count);
	for (uint32_t i = 0; i < count && !call_has_failed(call); i++)
		if (claim->only_ids)
			reply_id(call, ids[i]);
		else if (xstream_find(&claim->key.stream, ids[i], &entry))
			reply_entry(call, &claim->key.stream, entry);
		else
			workspace_fail(&call->space, FAULT_DAMAGED);
}

static ON_WORKER void
end_claim(struct call *call, struct claim *claim)
{
	xconsumer_put(&claim->key.stream, &claim->group, &claim->consumer);
	stream_store(call, &claim->key);
}

static int64_t
parse_number(struct call *call, uint32_t arg, const char *error)
{
	return call_at_least(call, arg, INT64_MIN, error);
}

/* Returns whether entries that are not pending are claimed too. */
static bool
parse_claim_options(struct call *call, uint32_t first, struct claim *claim, struct xid *last_id)
{
	const int64_t now_ms = stream_now(call);
	int64_t at_ms = now_ms;
	bool forces = false;

	for (uint32_t i = first; i < call->count && !call_has_failed(call); i++) {
		const bool has_value = i + 1 < call->count;

		if (call_is(call, i, "force"))
			forces = true;
		else if (call_is(call, i, "justid"))
			claim->only_ids = true;
		else if (has_value && call_is(call, i, "idle"))
			at_ms = now_ms -
			    clamp(parse_number(call, ++i, "-ERR Invalid IDLE option argument for XCLAIM"), 0,
			    INT64_MAX);
		else if (has_value && call_is(call, i, "time"))
			at_ms = parse_number(call, ++i, "-ERR Invalid TIME option argument for XCLAIM");
		else if (has_value && call_is(call, i, "retrycount"))
			claim->deliveries =
			    parse_number(call, ++i, "-ERR Invalid RETRYCOUNT option argument for XCLAIM");
		else if (has_value && call_is(call, i, "lastid"))
			*last_id = stream_id_at(call, ++i);
		else
			call_fail_naming(call, "-ERR Unrecognized XCLAIM option '%'", call->args[i], view_text(""));
	}
	claim->delivered_ms = at_ms < 0 || at_ms > now_ms ? now_ms : at_ms;
	return forces;
}

/* Returns whether the consumer gets the entry. One that was deleted is no longer pending. */
static bool
claim_id(struct call *call, struct claim *claim, struct xid id, bool forces)
{
	struct xpending pending = { .id = id, .deliveries = 1 };
	struct xstream_entry entry;

	if (!xstream_find(&claim->key.stream, id, &entry)) {
		xpending_remove(&claim->key.stream, &claim->group, id);
		return false;
	}
	if (xpending_find(&claim->key.stream, &claim->group, id, &pending) ?
	    stream_since(call, pending.delivered_ms) < claim->idle_ms : !forces)
		return false;
	take(claim, pending);
	return true;
}

void
handle_xclaim(struct call *call)
{
	struct claim claim = { .deliveries = -1 };
	struct xid last_id = XID_MIN, *ids = workspace_take(&call->space, call->count - 5, sizeof *ids);
	uint32_t named = 0, taken = 0;
	bool forces;

	open_group(call, &claim.key, &claim.group);
	claim.idle_ms = parse_number(call, 4, "-ERR Invalid min-idle-time argument for XCLAIM");
	while (5 + named < call->count && workspace_charge(&call->space, WORK_PER_SEARCH) &&
	    stream_parse_id(call->args[5 + named], 0, &ids[named]))
		named++;
	forces = parse_claim_options(call, 5 + named, &claim, &last_id);
	claim.consumer = stream_meet_consumer(call, &claim.key, &claim.group, call->args[3]);
	if (xid_is_below(claim.group.last_id, last_id)) {
		claim.group.last_id = last_id;
		xgroup_put(&claim.key.stream, &claim.group);
	}
	for (uint32_t i = 0; i < named; i++)
		if (claim_id(call, &claim, ids[i], forces))
			ids[taken++] = ids[i];
	reply_claimed(call, &claim, ids, taken);
	end_claim(call, &claim);
}

/* What XAUTOCLAIM has found. */
struct sweep {
	struct xid *taken, *deleted;
	uint32_t taken_count, deleted_count;
	struct xid next; /* XID_MIN at the end */
};

/* Only reads, because a change would end the list. */
static struct sweep
find_idle(struct call *call, struct claim *claim, struct xid start, int64_t most)
{
	struct xlist list;
	const uint32_t count =
	    (uint32_t)clamp(xlist_pending(&list, &claim->key.stream, &claim->group, NULL, start, XID_MAX), 0, most);
	struct sweep sweep = { workspace_take(&call->space, count, sizeof *sweep.taken),
		workspace_take(&call->space, count, sizeof *sweep.deleted), .next = XID_MIN };
	int64_t room = stream_reply_room(call);
	struct xstream_entry entry;
	struct xpending pending;

	if (!sweep.taken || !sweep.deleted)
		return sweep;
	for (int64_t looks = most * LOOKS_PER_CLAIM; looks > 0 && sweep.taken_count + sweep.deleted_count < count &&
	    xlist_next_pending(&list, &pending); looks--) {
		if (!xstream_find(&claim->key.stream, pending.id, &entry)) {
			sweep.deleted[sweep.deleted_count++] = pending.id;
		} else if (stream_since(call, pending.delivered_ms) >= claim->idle_ms) {
			if (!claim->only_ids && !stream_take_room(&room, &entry, sweep.taken_count == 0)) {
				sweep.next = pending.id;
				return sweep;
			}
			sweep.taken[sweep.taken_count++] = pending.id;
		}
	}
	if (xlist_next_pending(&list, &pending))
		sweep.next = pending.id;
	return sweep;
}

void
handle_xautoclaim(struct call *call)
{
	static const char bad_count[] = "-ERR COUNT must be > 0";
	struct claim claim = { .deliveries = -1, .delivered_ms = stream_now(call),
		.idle_ms = parse_number(call, 4, "-ERR Invalid min-idle-time argument for XAUTOCLAIM") };
	const struct xid start = stream_start_at(call, 5);
	int64_t most = AUTOCLAIM_DEFAULT;
	struct sweep sweep;

	for (uint32_t i = 6; i < call->count && !call_has_failed(call); i++) {
		if (i + 1 < call->count && call_is(call, i, "count"))
			most = call_at_least(call, ++i, 1, bad_count);
		else if (call_is(call, i, "justid"))
			claim.only_ids = true;
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
		if (most > INT64_MAX / 16)
			call_fail(call, bad_count);
	}
	open_group(call, &claim.key, &claim.group);
	if (call_has_failed(call))
		return;
	claim.consumer = stream_meet_consumer(call, &claim.key, &claim.group, call->args[3]);
	sweep = find_idle(call, &claim, start, most);
	for (uint32_t i = 0; i < sweep.deleted_count; i++)
		xpending_remove(&claim.key.stream, &claim.group, sweep.deleted[i]);
	for (uint32_t i = 0; i < sweep.taken_count; i++)
		claim_id(call, &claim, sweep.taken[i], false);
	reply_array(call, 3);
	reply_id(call, sweep.next);
	reply_claimed(call, &claim, sweep.taken, sweep.taken_count);
	reply_array(call, sweep.deleted_count);
	for (uint32_t i = 0; i < sweep.deleted_count; i++)
		reply_id(call, sweep.deleted[i]);
	end_claim(call, &claim);
}
