/* One worker's lane, the way in: answers find their operations. */
#include <errno.h>

#include "base/check.h"
#include "client/pending.h"
#include "client/restart.h"
#include "proto/level.h"

/* Where a response comes from. */
struct arrival {
	struct completion from;
	uint64_t counter; /* of the sealed request that it answers; 0: it is not sealed */
	uint64_t safe_ns; /* a sealed challenge: no request that was sent since then has been executed */
};

/* Only of operations sent once (Karn's rule), and by one path. */
static void
measured(struct path *path, const struct pending *pending, uint64_t now_ns)
{
	struct lane *lane = path->lane;

	if (pending->tries != 1)
		return;
	if (!pending->hedged)
		path_measured(path, now_ns - pending->sent_ns);
	else if (path == &lane->detour)
		lane->handle->hedge_wins++;
	if (lane->handle->options.hedge_percent > 0 && pending_reads(pending))
		hedge_answered(lane, now_ns - pending->sent_ns);
}

/* Slow start up to the threshold, then one more operation a window answered. */
static void
grow(struct lane *lane)
{
	if (lane->congestion >= lane->most)
		return;
	if (lane->congestion < lane->threshold || ++lane->grown >= lane->congestion) {
		lane->congestion++;
		lane->grown = 0;
	}
}

/* Whether the lane's node has answered as the owner. A write stays in its lane when its slot moves to another node. */
static bool
is_from_own_node(const struct lane *lane, const struct pending *pending, const struct completion *from)
{
	const struct slipring *handle = lane->handle;
	const uint32_t slot = pending_slot(lane, pending);

	if (!handle->owners) /* no table tells of another owner */
		return lane->boot == 0;
	return pending->epoch == handle->epoch && from->epoch == handle->epoch && slot < SLOT_COUNT &&
	    handle->nodes[handle->owners[slot]] == lane->node;
}

/*
 * The owner is not of the boot that this write may go to, and did not execute it. If
 * nobody did, it goes to the boot that was told.
 */
static void
on_stale_boot(struct lane *lane, struct pending *pending, const struct native_result *result, const struct completion *from,
    uint64_t now_ns)
{
	/*
	 * That boot would have executed what goes to it: this answers an earlier sending. The write need not have been
	 * told the boot, because its lane may have learnt it from another one.
	 */
	if (pending->boot == result->version)
		return;
	/*
	 * A detour's cookie does not tell the owner's boot. If the lane kept the refused one, each later write would go to
	 * that boot first, and have an unknown outcome whenever it is sent twice. The boot of another node would
	 * have the same effect.
	 */
	if (lane->boot == pending->boot && is_from_own_node(lane, pending, from))
		lane->boot = (uint16_t)result->version;
	pending->refused = true;
	if (!pending->clean || pending->told) {
		lane_settle(lane, pending, SLIPRING_OUTCOME_UNKNOWN, NULL, from);
		return;
	}
	pending->boot = (uint16_t)result->version;
	pending->told = true;
	lane->retry_ns = pending->due_ns = now_ns;
}

/* A status that asks for the same operation again; false: it is final. */
static bool
asks_again(struct lane *lane, struct pending *pending, enum op_status status)
{
	switch (status) {
	case OP_STATUS_BUSY:
		pending->refused = true; /* not executed; it is repeated when due */
		break;
	case OP_STATUS_STALE_EPOCH:
		pending->refused = true;
		handle_want_topology(lane->handle, NULL);
		break;
	case OP_STATUS_OWNER_TIMEOUT:
		pending->strayed = true;
		break; /* executed or not: the same number may come again */
	default:
		return false;
	}
	pending->said = (uint8_t)status;
	return !lane->own;
}

/*
 * Whether an earlier send may take effect although this one was refused by its level. It may wait at another node,
 * which does not learn of the refusal before it leads, or a former leader may hold it uncommitted.
 */
static bool
may_outlive_refusal(const struct pending *pending, const struct completion *from)
{
	return pending->strayed || (!pending->clean && pending->epoch != from->epoch);
}

/* An intruder can replay the refusal of an earlier attempt, and hide that a later one was executed. */
static bool
is_outdated_refusal(const struct pending *pending, const struct arrival *arrival, enum op_status status)
{
	return arrival->counter != 0 && arrival->counter != pending->counter &&
	    (status == OP_STATUS_BUSY || status == OP_STATUS_STALE_EPOCH || status == OP_STATUS_STALE_BOOT);
}

static void
on_result(struct path *path, uint64_t sequence, const struct native_result *result, const struct arrival *arrival,
    uint64_t now_ns)
{
	const struct completion *from = &arrival->from;
	struct lane *lane = path->lane;
	struct pending *pending = pending_live(lane, sequence);
	enum slipring_status status = (enum slipring_status)result->status;

	if (!pending || pending->tries == 0 || pending->op != result->op ||
	    is_outdated_refusal(pending, arrival, (enum op_status)result->status)) {
		lane->handle->counters.strays++;
		return;
	}
	pending->questions -= pending->questions > 0;
	if (status != SLIPRING_OWNER_TIMEOUT) /* which took as long as somebody's patience */
		measured(path, pending, now_ns);
	if (status == SLIPRING_BUSY)
		lane->last_busy = native_result_status(result);
	if (asks_again(lane, pending, (enum op_status)result->status))
		return;
	if (result->status == OP_STATUS_STALE_BOOT && op_is_once((enum op)pending->op)) {
		on_stale_boot(lane, pending, result, from, now_ns);
		return;
	}
	/* This sending was not executed, but an earlier one may have been, also by a leader of a later release. */
	if ((status == SLIPRING_OWNER_DEAD || (status == SLIPRING_BAD_REQUEST && pending->op == OP_INCR)) &&
	    op_is_once((enum op)pending->op) && !pending->clean)
		status = SLIPRING_OUTCOME_UNKNOWN;
	if (level_refusal_is_local(result->op, result->status) && op_is_once((enum op)pending->op) &&
	    may_outlive_refusal(pending, from))
		status = SLIPRING_OUTCOME_UNKNOWN;
	grow(lane);
	lane->expired = 0;
	lane_settle(lane, pending, status, result, from);
}

/* Refused this often, an operation waits for its turn instead of going at once. */
enum { PROMPT_TRIES = 3 };

/* Even a probe is refused: what waits for its cookie ends likewise. */
static void
refuse_waiting(struct path *path, enum slipring_status status)
{
	struct lane *lane = path->lane;

	for (uint64_t s = lane->floor, end = lane->next; s < end && path->cookie == 0 && path == lane->path; s++)
		if (pending_live(lane, s))
			lane_settle(lane, pending_at(lane, s), status, NULL, NULL);
}

/* The operation of this number, if it was last sent in the frame that is answered. */
static struct pending *
pending_of_frame(struct lane *lane, const struct native_header *header, const struct arrival *arrival,
    uint64_t sequence)
{
	struct pending *pending = pending_live(lane, sequence);

	return pending && pending->tries > 0 && pending->frame == header->sequence &&
	    (arrival->counter == 0 || arrival->counter == pending->counter) ? pending : NULL;
}

/*
 * A frame was refused as a whole: nothing of it was executed. A challenge is
 * answered by sending it again; what may have run under an earlier boot is not
 * (give_up sees to that).
 */
static void
on_refusal(struct path *path, const struct native_header *header, const struct arrival *arrival, uint64_t now_ns)
{
	bool challenge = header->error == OP_STATUS_UNPROVEN || header->error == OP_STATUS_STALE_BOOT;
	/* Only a sealed refusal names its attempt. Another might seem to be for an operation that was sent apart. */
	bool splits = header->error == OP_STATUS_DENIED && path->session;
	struct lane *lane = path->lane;

	lane->handle->counters.challenges += challenge;
	if (header->sequence == 0 && !challenge)
		refuse_waiting(path, (enum slipring_status)header->error);
	for (uint64_t s = header->sequence; s < header->sequence + FRAME_OPS_MAX; s++) {
		struct pending *pending = pending_of_frame(lane, header, arrival, s);

		if (!pending)
			continue;
		pending->questions -= pending->questions > 0;
		/* One denied operation refuses its whole frame, so each operation of the frame is sent apart. */
		if (splits && pending->shared) {
			pending->alone = pending->turned = true;
			lane->retry_ns = pending->due_ns = now_ns;
			continue;
		}
		if (!challenge) {
			lane_settle(lane, pending, (enum slipring_status)header->error, NULL, NULL);
			continue;
		}
		/* A sealed challenge may answer the copy of a frame that was executed (session.h). */
		pending->refused |= pending->sent_ns >= arrival->safe_ns;
		pending->turned = true;
		if (pending->tries <= PROMPT_TRIES)
			lane->retry_ns = pending->due_ns = now_ns;
	}
}

/* Every response brings a fresh cookie; the boot in it tells a restart of the node. Returns whether there was one. */
static bool
take_cookie(struct path *path, const struct native_header *header, uint64_t now_ns)
{
	uint16_t boot = native_cookie_boot(header->cookie);
	struct lane *lane = path->lane;
	bool has_restarted = path->boot != 0 && path->boot != boot;

	if (header->cookie == 0)
		return false;
	/* What the earlier boot may have executed ends now. */
	if (path->boot != boot && path == lane->path && lane->in_flight > 0)
		lane->retry_ns = now_ns;
	if (path == &lane->direct && path->boot != boot)
		lane->boot = boot;
	path->cookie = header->cookie;
	path->boot = boot;
	if (!path->asks_uptime)
		path->probes = 0;
	return has_restarted;
}

static bool
authentic(struct slipring *handle, const uint8_t *payload, uint32_t *len, const struct native_header *header)
{
	uint8_t tag[NATIVE_TAG_LEN];

	if (!handle->options.authenticate)
		return !(header->flags & NATIVE_FLAG_AUTH);
	if (!(header->flags & NATIVE_FLAG_AUTH) || *len < NATIVE_HEADER_LEN + NATIVE_TAG_LEN)
		return false;
	*len -= NATIVE_TAG_LEN;
	seal_tag(&handle->tag_key, payload, *len, tag);
	return seal_equal(tag, payload + *len, NATIVE_TAG_LEN);
}

/* Decrypts a datagram, reads its header, and takes the tag off *len. Returns false if it is not genuine. */
static bool
open_sealed(struct path *path, uint8_t *payload, uint32_t *len, struct native_header *header, struct arrival *arrival,
    uint64_t now_ns)
{
	if (session_is_unsupported(path->session, view_of(payload, *len))) {
		socket_failed(path, EPROTONOSUPPORT); /* no more than a hint, like an ICMP error */
		return false;
	}
	if (!session_open(path->session, path->lane->client, payload, *len, header, &arrival->counter))
		return false;
	if (header->flags & NATIVE_FLAG_CHALLENGE)
		arrival->safe_ns = session_take_challenge(path->session, payload, arrival->counter, now_ns, header);
	*len -= NATIVE_TAG_LEN;
	return true;
}

/* A request of this lane that the answer may belong to: else it is late, repeated, or forged. */
static bool
expected(const struct lane *lane, const struct native_header *header)
{
	return header->client == lane->client && header->sequence < lane->unsent &&
	    (header->sequence + FRAME_OPS_MAX > lane->floor || header->sequence == 0);
}

static void
take_results(struct path *path, const struct native_header *header, const uint8_t *payload, uint32_t len,
    const struct arrival *arrival, uint64_t now_ns)
{
	struct reader in = reader_of(payload + NATIVE_HEADER_LEN, len - NATIVE_HEADER_LEN);
	struct native_result result;

	while (native_result_parse(&in, &result))
		on_result(path, header->sequence + result.index, &result, arrival, now_ns);
	path->lane->handle->counters.bad_frames += in.failed;
}

/* The version in the answer to a probe is the uptime in ms. */
static void
take_probe(struct path *path, const uint8_t *payload, uint32_t len, uint64_t now_ns)
{
	struct reader in = reader_of(payload + NATIVE_HEADER_LEN, len - NATIVE_HEADER_LEN);
	struct native_result result;
	const bool is_ok = native_result_parse(&in, &result) && result.op == OP_PING && result.status == OP_STATUS_OK;
	const bool has_uptime = is_ok && result.version < now_ns / NS_PER_MS;

	path->met = (struct path_met){ .is_known = true };
	if (is_ok && result.number < result.total_len && result.total_len <= WORKER_MAX)
		path->met = (struct path_met){ true, (uint8_t)result.number, (uint8_t)result.total_len };
	path->lane->handle->searches = true;
	if (path->asks_uptime)
		restart_learn(path->lane, has_uptime ? now_ns - result.version * NS_PER_MS : UINT64_MAX, now_ns);
}

/* A reply has another epoch than ours. An older one counts only when nobody has confirmed ours for a while. */
static void
on_epoch(struct slipring *handle, uint32_t epoch, struct node *by, uint64_t now_ns)
{
	struct refresh *refresh = &handle->refresh;

	if (epoch == 0 || !refresh->learned)
		return;
	if ((int32_t)(epoch - handle->epoch) > 0 || now_ns - refresh->confirmed_ns > REFRESH_DOUBT_MS * NS_PER_MS)
		handle_want_topology(handle, by);
}

void
lane_receive(struct path *path, uint8_t *payload, uint32_t len, uint64_t now_ns)
{
	struct lane *lane = path->lane;
	struct slipring *handle = lane->handle;
	struct arrival arrival = { .from.by = path->node };
	struct native_header header;
	uint64_t heard_ns = path->heard_ns;
	bool has_restarted;

	handle->counters.frames_received++;
	if (path->session ? !open_sealed(path, payload, &len, &header, &arrival, now_ns) :
	    !native_header_parse(view_of(payload, len), &header) || !authentic(handle, payload, &len, &header)) {
		handle->counters.bad_frames++;
		return;
	}
	if (!expected(lane, &header)) {
		handle->counters.strays++;
		return;
	}
	path_heard(path, now_ns);
	arrival.from.epoch = header.epoch;
	if (header.version != NATIVE_VERSION) {
		header.error = OP_STATUS_UNSUPPORTED_VERSION;
		on_refusal(path, &header, &arrival, now_ns);
		return;
	}
	has_restarted = take_cookie(path, &header, now_ns);
	if (header.epoch != handle->epoch)
		on_epoch(handle, header.epoch, path->node, now_ns);
	else
		handle->refresh.confirmed_ns = now_ns;
	if (header.error != 0)
		on_refusal(path, &header, &arrival, now_ns);
	if (header.error == 0 && header.sequence != 0)
		take_results(path, &header, payload, len, &arrival, now_ns);
	if (has_restarted && path == &lane->direct) {
		restart_notice(lane, heard_ns, arrival.safe_ns, now_ns);
		lane_search_again(lane);
	} else if (header.sequence == 0 && !(header.flags & NATIVE_FLAG_CHALLENGE)) {
		take_probe(path, payload, len, now_ns);
	}
}
