/* One worker's lane, the way out: frames, repeats, probes, and which path they take. */
#include "base/check.h"
#include "client/pending.h"
#include "client/restart.h"
#include "proto/native/topology.h"

/*
 * The only boot that may execute an operation's write, as the header says it: the owner's, as it was
 * when the write was first sent, so that neither another boot nor another owner runs what
 * the first may have run. Before anything is known of the owner, a boot that no node
 * has, which only asks for the owner's.
 */
static uint16_t
boot_for(const struct lane *lane, const struct pending *pending)
{
	uint16_t boot = !pending_perhaps_executed(pending) && !pending->told ? lane->boot : pending->boot;

	if (!op_is_once((enum op)pending->op))
		return 0;
	return boot != 0 ? boot : NATIVE_BOOT_NOBODY;
}

static void
slot_sent(struct lane *lane, struct pending *pending, uint64_t frame, uint16_t boot, uint64_t now_ns)
{
	struct slipring *handle = lane->handle;
	const struct pending *first = pending_at(lane, frame);
	const bool is_fresh = !pending_perhaps_executed(pending), is_question = boot == NATIVE_BOOT_NOBODY;

	/* The late refusal of a question would pass for that of this send, which may be executed meanwhile. */
	pending->clean = is_fresh && (is_question || pending->questions == 0);
	pending->questions += is_question && pending->questions < UINT8_MAX;
	pending->strayed |= !pending->clean && pending->via != lane->path->node;
	pending->via = lane->path->node;
	restart_note_send(lane, pending, now_ns);
	if (is_fresh)
		pending->epoch = handle->epoch;
	/* Nobody executes for a boot that nobody has. */
	pending->refused = is_question;
	pending->turned = false;
	pending->tries += pending->tries < UINT8_MAX;
	pending->sent_ns = now_ns;
	/* The operations of a frame share their jitter, so that one frame repeats them. */
	pending->due_ns = pending != first && pending->tries == first->tries ? first->due_ns :
	    now_ns + path_repeat_ns(handle, lane->path, pending->tries);
	pending->frame = frame;
	pending->counter = lane->counter + 1;
	if (is_fresh && !pending->told)
		pending->boot = lane->boot;
	if (pending->sequence >= lane->unsent) {
		lane->unsent = pending->sequence + 1;
		lane->in_flight++;
		lane->queued_bytes -= pending->wire_len;
		if (handle->options.hedge_percent > 0 && pending_reads(pending))
			hedge_sent(lane, pending);
	} else {
		handle->counters.retries++;
	}
	if (pending->due_ns < lane->retry_ns)
		lane->retry_ns = pending->due_ns;
}

/* Writes the header of a frame of len bytes, signs or seals it, and puts it into the batch. */
static void
seal_frame(struct path *path, uint8_t *frame, uint64_t sequence, uint32_t count, uint16_t boot, uint32_t len,
    uint64_t now_ns)
{
	struct lane *lane = path->lane;
	struct slipring *handle = lane->handle;
	const struct native_header header = { .version = NATIVE_VERSION, .op_count = (uint8_t)count,
		.flags = handle->options.authenticate ? NATIVE_FLAG_AUTH : 0, .client = lane->client,
		.sequence = sequence, .cookie = path->cookie, .epoch = handle->epoch, .boot = boot,
		.window = sequence ? (uint32_t)(sequence - lane->floor) : 0 };

	native_header_compose(&header, frame);
	lane->counter++;
	if (path->session) {
		/* A completion has forked, and the parent uses this nonce for another frame. */
		if (!handle_is_ours(handle))
			return;
		len = session_seal(path->session, lane->counter, now_ns, frame - SEALED_HEADER_LEN,
		    len + NATIVE_TAG_LEN);
	} else if (handle->options.authenticate) {
		seal_tag(&handle->tag_key, frame, len, frame + len);
		len += NATIVE_TAG_LEN;
	}
	socket_frame_done(handle, (uint16_t)len);
}

/*
 * Packs operations from `first` on into one frame, as long as their numbers
 * follow each other, they are due, may go to one boot, and fit. Returns how many.
 */
static uint32_t
send_frame(struct lane *lane, uint64_t first, uint32_t most, uint64_t now_ns)
{
	uint8_t *frame = socket_frame(lane->path);
	struct writer out = writer_of(frame + NATIVE_HEADER_LEN, lane_wire_room(lane));
	uint32_t count = 0;
	uint16_t boot = 0;
	bool bound = false; /* a write has said which boot */

	while (count < most && count < FRAME_OPS_MAX) {
		struct pending *pending = pending_live(lane, first + count);
		uint16_t wanted;

		if (!pending || pending->due_ns > now_ns || pending->wire_len > writer_left(&out) ||
		    (pending->alone && count > 0))
			break;
		if (pending->alone)
			most = 1;
		wanted = boot_for(lane, pending);
		if (op_is_once((enum op)pending->op)) {
			if (bound && wanted != boot)
				break;
			bound = true;
			boot = wanted;
		}
		writer_bytes(&out, pending_wire(lane, pending), pending->wire_len);
		slot_sent(lane, pending, first, wanted, now_ns);
		pending->shared = true;
		count++;
	}
	if (count == 0)
		return 0;
	pending_at(lane, first)->shared = count > 1;
	seal_frame(lane->path, frame, first, count, boot, (uint32_t)(out.at - frame), now_ns);
	return count;
}

/* A read once more, alone in its frame, by the other path. Its own answer counts as well. */
void
lane_send_hedge(struct lane *lane, struct pending *pending)
{
	uint8_t *frame = socket_frame(&lane->detour);
	struct writer out = writer_of(frame + NATIVE_HEADER_LEN, lane_wire_room(lane));

	writer_bytes(&out, pending_wire(lane, pending), pending->wire_len);
	seal_frame(&lane->detour, frame, pending->sequence, 1, 0, (uint32_t)(out.at - frame), handle_now_ns());
}

/* A timeout is taken for congestion once a round trip, however many operations it hit. */
static void
back_off(struct lane *lane, uint64_t now_ns)
{
	if (now_ns < lane->backed_off_ns + path_rto_ns(lane->handle, lane->path))
		return;
	lane->backed_off_ns = now_ns;
	lane->threshold = lane->congestion / 2 > CONGESTION_MIN ? lane->congestion / 2 : CONGESTION_MIN;
	lane->congestion = lane->threshold;
	if (path_waited(lane->handle, lane->path, now_ns))
		lane->backed_off_ns = 0;
}

/* Ends an operation for which nobody will wait any longer. */
static void
expire(struct lane *lane, struct pending *pending)
{
	const bool is_in_doubt = pending_perhaps_executed(pending) && op_is_once((enum op)pending->op);

	lane->was_sent = pending->tries > 0;
	lane->expired = pending->said ? pending->said : (uint8_t)lane_silence(lane);
	lane_settle(lane, pending, is_in_doubt ? SLIPRING_OUTCOME_UNKNOWN : (enum slipring_status)lane->expired, NULL,
	    NULL);
}

/* Whether the network refuses this lane's datagrams, and no other node could take them. */
static bool
is_cut_off(const struct lane *lane)
{
	return lane->path->refused && !lane->own && (lane->handle->node_count == 1 || !node_any_up(lane->handle));
}

/* After a whole timeout of refusals, a node is stopped and not just restarting. Its operations end at the next one. */
static void
fail_refused(struct lane *lane)
{
	path_start_over(lane->path);
	for (uint64_t s = lane->floor, end = lane->next; s < end; s++)
		if (pending_live(lane, s))
			expire(lane, pending_at(lane, s));
}

/* An intruder could hold a later retry back until the owner has forgotten the write. */
static bool
is_too_old(const struct lane *lane, const struct pending *pending, uint64_t now_ns)
{
	const struct slipring_options *options = &lane->handle->options;

	return options->sealed && op_is_once((enum op)pending->op) && pending_perhaps_executed(pending) &&
	    now_ns + options->deadline_us * NS_PER_US > pending->deadline_ns + SEALED_RETRY_MS * NS_PER_MS;
}

/*
 * The owner has restarted, and its earlier boot may have executed the write. A write that was sent once waits until
 * it is due, for a refusal that proves the opposite. Nodes with copies know what the earlier boot did, and are asked
 * under that boot's id.
 */
static bool
is_lost(const struct lane *lane, const struct pending *pending, uint64_t now_ns)
{
	return lane->handle->rank_count < 2 && pending_perhaps_executed(pending) && op_is_once((enum op)pending->op) &&
	    !pending->told && pending->boot != 0 && pending->boot != lane->boot && !lane->path->asks_uptime &&
	    (!pending->clean || pending->due_ns <= now_ns);
}

/* Settles what is past its deadline; a write sent under an earlier boot is never sent to the new one. */
static void
give_up(struct lane *lane, uint64_t now_ns)
{
	struct slipring *handle = lane->handle;

	lane->early_ns = UINT64_MAX;
	for (uint64_t s = lane->floor; s < lane->next; s++) {
		struct pending *pending = pending_live(lane, s);

		if (!pending)
			continue;
		if (pending->deadline_ns <= now_ns) {
			if (is_cut_off(lane) && handle_deadline_ns(handle, handle->heard_ns) <= pending->deadline_ns)
				handle->refused = true;
			expire(lane, pending);
		} else if (is_lost(lane, pending, now_ns) || is_too_old(lane, pending, now_ns)) {
			lane_settle(lane, pending, SLIPRING_OUTCOME_UNKNOWN, NULL, NULL);
		} else if (pending->deadline_ns < lane->early_ns) {
			lane->early_ns = pending->deadline_ns;
		}
	}
}

/* Repeats what is overdue and finds when the next is. */
static void
repeat(struct lane *lane, uint64_t now_ns)
{
	uint64_t s;

	give_up(lane, now_ns);
	lane->retry_ns = UINT64_MAX;
	for (s = lane->floor; s < lane->unsent;) {
		struct pending *pending = pending_live(lane, s);
		uint32_t count = 0;

		if (pending && pending->due_ns <= now_ns && path_is_ready(lane->path)) {
			if (!pending->refused && !pending->turned)
				back_off(lane, now_ns);
			count = send_frame(lane, s, (uint32_t)(lane->unsent - s), now_ns);
		} else if (pending && pending->due_ns < lane->retry_ns) {
			lane->retry_ns = pending->due_ns;
		}
		s += count > 0 ? count : 1;
	}
}

/*
 * Sequence 0 is no operation's: a PING under it, without a cookie, is answered by
 * a challenge at worst, and whatever the answer, it brings the cookie.
 */
void
lane_send_probe(struct path *path, uint64_t now_ns)
{
	const struct request ping = { .op = OP_PING };
	struct lane *lane = path->lane;
	uint8_t *frame = socket_frame(path);
	struct writer out = writer_of(frame + NATIVE_HEADER_LEN, lane_wire_room(lane));

	native_request_compose(&out, &ping);
	seal_frame(path, frame, 0, 1, 0, (uint32_t)(out.at - frame), now_ns);
}

static void
probe(struct path *path, uint64_t now_ns)
{
	lane_send_probe(path, now_ns);
	path->probe_ns = now_ns + path_repeat_ns(path->lane->handle, path, ++path->probes);
}

/* Fetches the cookie without which nothing else goes this way. */
void
lane_probe(struct path *path, uint64_t now_ns)
{
	if (path_is_ready(path) || now_ns < path->probe_ns)
		return;
	if (path->asks_uptime && path->probes == RESTART_PROBES_MAX) {
		restart_learn(path->lane, UINT64_MAX, now_ns);
		return;
	}
	if (path->probes > 0)
		path_waited(path->lane->handle, path, now_ns);
	probe(path, now_ns);
}

void
lane_detour_close(struct lane *lane)
{
	if (!path_is_open(&lane->detour))
		return;
	lane->detour.node->detours--;
	path_close(&lane->detour);
	lane->path = &lane->direct;
}

/* Opens the way through another node, unless the one that is open will do. False: there is none. */
bool
lane_detour_open(struct lane *lane)
{
	struct pending *oldest = pending_live(lane, lane->floor);
	struct node *through;

	if (path_is_open(&lane->detour) && node_is_up(lane->detour.node) && lane->detour.node->known)
		return true;
	through = node_instead(lane->handle, lane->node, oldest ? pending_slot(lane, oldest) : SLOT_COUNT);
	lane_detour_close(lane);
	if (!through || !path_open(&lane->detour, lane, through, lane->worker % through->worker_count))
		return false;
	through->detours++;
	return true;
}

/* The lane's path proved dead by the network itself: repeat at once, which finds another. */
static void
turn(struct lane *lane, uint64_t now_ns)
{
	for (uint64_t s = lane->floor; s < lane->unsent; s++) {
		struct pending *pending = pending_live(lane, s);

		if (!pending)
			continue;
		pending->due_ns = now_ns;
		pending->turned = true;
	}
	if (lane->in_flight > 0)
		lane->retry_ns = now_ns;
}

/* A node that is down is asked by a PING from time to time, beside what goes round it. */
static void
ask_whether_up(struct lane *lane, uint64_t now_ns)
{
	struct node *node = lane->node;

	if (now_ns < node->retry_ns)
		return;
	node_failed(lane->handle, node, now_ns);
	probe(&lane->direct, now_ns);
}

/* Straight to the node while it is up, else by way of another. */
static void
steer(struct lane *lane, uint64_t now_ns)
{
	struct path *before = lane->path;
	struct node *through = lane->detour.node;

	lane->restless = false;
	if (node_is_up(lane->node) || lane->own || !lane_detour_open(lane))
		lane->path = &lane->direct;
	else
		lane->path = &lane->detour;
	if (lane->path == &lane->detour)
		ask_whether_up(lane, now_ns);
	/* What went round and comes back while its way is open is left to be answered there. */
	if (lane->path == &lane->detour ? before != lane->path || lane->detour.node != through :
	    before == &lane->detour && !path_is_open(before))
		turn(lane, now_ns);
	if (lane->path == &lane->direct && lane->in_flight == 0 && lane->handle->options.hedge_percent == 0)
		lane_detour_close(lane);
}

/* The next time at which something is overdue. Deadlines are in order, but for those that early_ns tells. */
static uint64_t
timer_ns(const struct lane *lane)
{
	uint64_t deadline = lane_busy(lane) ? pending_at(lane, lane->floor)->deadline_ns : UINT64_MAX;

	if (lane->early_ns < deadline)
		deadline = lane->early_ns;
	/* Retries wait for a cookie. They stay due, because the lane may also turn to a path that has one. */
	return deadline < lane->retry_ns || !path_is_ready(lane->path) ? deadline : lane->retry_ns;
}

void
lane_push(struct lane *lane, uint32_t least, uint64_t now_ns)
{
	while (path_is_ready(lane->path) && lane->unsent < lane->next && lane->in_flight < lane->congestion &&
	    lane->queued_bytes >= least && (!lane->handle->held || lane->own))
		if (!pending_live(lane, lane->unsent))
			lane->unsent++;
		else
			send_frame(lane, lane->unsent, lane->congestion - lane->in_flight, now_ns);
	if (lane->handle->out_count > 0)
		socket_flush(lane->handle);
}

void
lane_send(struct lane *lane, uint64_t now_ns)
{
	if (lane->handle->node_count > 1)
		steer(lane, now_ns);
	if (lane->handle->refused && is_cut_off(lane))
		fail_refused(lane);
	if (now_ns >= lane->hedge_ns)
		hedge_reads(lane, now_ns);
	if (now_ns >= timer_ns(lane))
		repeat(lane, now_ns);
	if (lane_busy(lane))
		lane_probe(lane->path, now_ns);
	lane_push(lane, 0, now_ns);
}

uint64_t
lane_deadline(const struct lane *lane)
{
	const struct path *path = lane->path;
	uint64_t timer = timer_ns(lane);

	if (lane->restless || (lane->handle->refused && is_cut_off(lane)))
		return 0;
	if (lane->hedge_ns < timer)
		timer = lane->hedge_ns;
	if (!lane_busy(lane))
		return timer;
	if (!path_is_ready(path) && path->probe_ns < timer)
		timer = path->probe_ns;
	if (path == &lane->detour && lane->node->retry_ns < timer)
		timer = lane->node->retry_ns;
	return timer;
}
