/* Chooses the next message for the link. Peers and their streams take turns. */
#include "replication/state.h"

#define BUSY_NS (5 * NS_PER_MS)
#define REPORT_REPEAT_NS (50 * NS_PER_MS)
#define RESYNC_REPEAT_NS (100 * NS_PER_MS)

void
post_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record,
    struct replication_post *post)
{
	repl->posting = (struct repl_posting){ .peer = peer, .kind = record->kind };
	repl_record_compose(record, repl->scratch);
	*post = (struct replication_post){ .member = peer->id, .head = view_of(repl->scratch, REPL_HEAD_LEN),
		.body = record->body };
}

/* A patch of a protected key that this node lacks would cost it its place in the in-sync set. */
static bool
takes_patches(const struct replication *repl)
{
	return !reconcile_is_incomplete(repl);
}

/* Puts all acknowledgements for a peer into one message. */
static bool
post_acks(struct replication *repl, struct repl_peer *peer, struct replication_post *post)
{
	uint8_t *at = repl->scratch;

	if (peer->acks_due == 0)
		return false;
	repl->posting = (struct repl_posting){ .peer = peer, .kind = REPL_APPLIED, .acks = peer->acks_due };
	for (uint32_t left = peer->acks_due; left != 0; left &= left - 1, at += REPL_HEAD_LEN) {
		uint32_t stream = (uint32_t)__builtin_ctz(left);
		const struct repl_inflow *inflow = &peer->in[stream];

		CHECK(inflow->applied < inflow->next);
		repl_record_compose(&(struct repl_record){ .kind = REPL_APPLIED, .stream = (uint8_t)stream,
			.flags = (inflow->behind ? REPL_BEHIND : 0) | REPL_LARGE |
			    (peer->working_due >> stream & 1 ? REPL_WORKING : 0) |
			    (takes_patches(repl) ? REPL_PATCHES : 0) | fullness_ack_flags(repl, inflow),
			.epoch = repl->epoch, .run = inflow->run, .message = inflow->applied,
			.upto = inflow->next - 1, .committed = inflow->disk_ns }, at);
	}
	*post = (struct replication_post){ .member = peer->id,
		.head = view_of(repl->scratch, (uint32_t)(at - repl->scratch)) };
	return true;
}

static bool
post_to(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker,
    struct replication_post *post)
{
	if (now.mono_ns < peer->busy_ns)
		return false;
	peer->busy_ns = 0;
	if (post_acks(repl, peer, post))
		return true;
	if (worker == 0 && read_grants_post(repl, now, peer, post))
		return true;
	if (!repl->replicated || !repl->named)
		return false;
	if (worker == 0 && (reserve_post(repl, peer, post) || grants_post(repl, peer, post) ||
	    nominations_post(repl, peer, post)))
		return true;
	if (worker == 0 && (resync_post(repl, now, peer, post) || takeover_post_report(repl, now, peer, post) ||
	    repair_post(repl, now, peer, post) || compare_post(repl, peer, post) ||
	    reconcile_post(repl, now, peer, post)))
		return true;
	return send_post_changes(repl, now, peer, worker, post) || (worker == 0 && hot_post(repl, now, peer, post));
}

/* The changes that were composed last go to all replicas that need them, before their bytes are overwritten. */
static bool
post_encoded(struct replication *repl, struct now now, struct replication_post *post)
{
	struct repl_encoded *encoded = &repl->encoded;

	for (; encoded->peer && encoded->offered < repl->peer_count; encoded->offered++) {
		struct repl_peer *peer = &repl->peers[encoded->offered];

		if (peer->id != 0 && send_can_share(repl, peer) && post_to(repl, now, peer, encoded->worker, post))
			return true;
	}
	encoded->peer = NULL;
	return false;
}

bool
replication_post(struct replication *repl, struct now now, struct replication_post *post)
{
	uint32_t workers = repl->config.worker_count, all = repl->peer_count * workers;

	repl->posting.peer = NULL;
	if (post_encoded(repl, now, post) || readers_post(repl, post) || reconcile_news_post(repl, now, post))
		return true;
	for (uint32_t n = 0; n < all; n++, repl->turn++) {
		struct repl_peer *peer;

		repl->turn = repl->turn < all ? repl->turn : 0;
		peer = &repl->peers[repl->turn / workers];
		if (peer->id != 0 && post_to(repl, now, peer, repl->turn % workers, post))
			return true;
	}
	repl->posting.peer = NULL;
	send_advance_commit(repl);
	return false;
}

void
replication_posted(struct replication *repl, struct now now, bool taken)
{
	const struct repl_posting *posting = &repl->posting;
	struct repl_peer *peer = posting->peer;

	/* Questions are repeated until they are answered, and the end of a lease replaces a lost REPL_SETTLED. */
	if (posting->kind == REPL_PROTECTION || posting->kind == REPL_SETTLED)
		return;
	CHECK(peer);
	if (!taken) {
		peer->busy_ns = now.mono_ns + BUSY_NS;
		if (posting->kind == REPL_IN_DOUBT && posting->last)
			peer->report_ns = now.mono_ns + orphans_pause_ns(repl);
		if (posting->numbered)
			send_start_timeout(&peer->out[posting->stream], now);
		return;
	}
	switch ((enum repl_kind)posting->kind) {
	case REPL_CHANGES:
		send_on_posted(repl, now);
		break;
	case REPL_APPLIED:
		peer->acks_due &= ~posting->acks;
		peer->working_due = 0;
		break;
	case REPL_IN_DOUBT:
		peer->part = posting->last ? 0 : peer->part + 1;
		peer->offset = posting->last ? 0 : posting->offset;
		/* The next part follows in the next round. */
		peer->report_ns = now.mono_ns + (posting->last ? REPORT_REPEAT_NS + orphans_pause_ns(repl) : 1);
		break;
	case REPL_HELD:
	case REPL_DIFFERS:
		compare_on_posted(repl, peer, (enum repl_kind)posting->kind);
		break;
	case REPL_WANT:
	case REPL_FOUND:
		repair_on_posted(repl, now, peer);
		break;
	case REPL_LISTED:
		reconcile_on_answer_posted(repl, peer);
		break;
	case REPL_LIST:
	case REPL_HOT:
	case REPL_HOT_ACK:
	case REPL_HOT_MISSING:
	case REPL_RESERVE:
	case REPL_RESERVED:
	case REPL_RELEASE:
	case REPL_NOMINEES:
	case REPL_MAY_READ:
	case REPL_READ_GRANT:
		break;
	case REPL_CLEARED:
		peer->clear_run = 0;
		break;
	case REPL_COMPLETE_ACK:
		peer->complete_run = 0;
		break;
	case REPL_RUN_UNKNOWN:
		peer->unknown_run = 0;
		break;
	default:
		peer->resync_due_ns = now.mono_ns + RESYNC_REPEAT_NS;
	}
}

void
replication_on_lost(struct replication *repl, struct now now, uint64_t tag)
{
	uint32_t peer = (uint32_t)(tag >> 40 & 0xffff), worker = (uint32_t)(tag >> 32 & 0xff);

	if (!(tag & REPL_TAG) || peer >= repl->peer_count || worker >= repl->config.worker_count)
		return;
	if ((uint32_t)repl->peers[peer].out[worker].run == (uint32_t)tag)
		send_restart_stream(repl, now, &repl->peers[peer], worker);
}
