/* What is to be told to other nodes, one message after the other. */
#include "replication/state.h"

#define BUSY_NS (5 * NS_PER_MS)
#define UNSURE_AGAIN_NS (50 * NS_PER_MS)
#define ASK_AGAIN_NS (100 * NS_PER_MS)

void
copies_hand_out(struct replication *copies, struct copies_peer *peer, const struct copy_record *record, struct copies_post *post)
{
	copies->posting = (struct copies_posting){ .peer = peer, .kind = record->kind };
	copy_record_compose(record, copies->scratch);
	*post = (struct copies_post){ .member = peer->id, .head = view_of(copies->scratch, COPY_HEAD_LEN), .body = record->body };
}

/* All acknowledgements for a peer in one message. */
static bool
post_acks(struct replication *copies, struct copies_peer *peer, struct copies_post *post)
{
	uint8_t *at = copies->scratch;

	if (peer->owes == 0)
		return false;
	copies->posting = (struct copies_posting){ .peer = peer, .kind = COPY_APPLIED, .acks = peer->owes };
	for (uint32_t left = peer->owes; left != 0; left &= left - 1, at += COPY_HEAD_LEN) {
		uint32_t stream = (uint32_t)__builtin_ctz(left);
		const struct copies_inflow *inflow = &peer->in[stream];

		copy_record_compose(&(struct copy_record){ .kind = COPY_APPLIED, .stream = (uint8_t)stream, .flags = inflow->behind ? COPY_BEHIND : 0,
			.epoch = copies->epoch, .run = inflow->run, .message = inflow->applied, .upto = inflow->next - 1 }, at);
	}
	*post = (struct copies_post){ .member = peer->id, .head = view_of(copies->scratch, (uint32_t)(at - copies->scratch)) };
	return true;
}

static bool
post_to(struct replication *copies, struct now now, struct copies_peer *peer, uint32_t worker, struct copies_post *post)
{
	if (now.mono_ns < peer->busy_ns)
		return false;
	peer->busy_ns = 0;
	if (post_acks(copies, peer, post))
		return true;
	if (!copies->copied || !copies->named)
		return false;
	return (worker == 0 && (copies_fill_post(copies, now, peer, post) || copies_unsure_post(copies, now, peer, post) || copies_repair_post(copies, now, peer, post) ||
	    copies_compare_post(copies, peer, post))) ||
	    copies_changes_post(copies, now, peer, worker, post) ||
	    (worker == 0 && copies_hot_post(copies, now, peer, post));
}

bool
copies_post(struct replication *copies, struct now now, struct copies_post *post)
{
	uint32_t workers = copies->config.worker_count, all = copies->peer_count * workers;

	copies->posting.peer = NULL;
	for (uint32_t n = 0; n < all; n++, copies->turn++) {
		struct copies_peer *peer;

		copies->turn = copies->turn < all ? copies->turn : 0;
		peer = &copies->peers[copies->turn / workers];
		if (peer->id != 0 && post_to(copies, now, peer, copies->turn % workers, post))
			return true;
	}
	copies->posting.peer = NULL;
	copies_commit(copies);
	return false;
}

void
copies_posted(struct replication *copies, struct now now, bool taken)
{
	const struct copies_posting *posting = &copies->posting;
	struct copies_peer *peer = posting->peer;

	CHECK(peer);
	if (!taken) {
		peer->busy_ns = now.mono_ns + BUSY_NS;
		if (posting->kind == COPY_UNSURE)
			peer->unsure_ns = now.mono_ns + copies_orphans_pause_ns(copies);
		if (posting->numbered)
			copies_stream_waits(&peer->out[posting->stream], now);
		return;
	}
	switch ((enum copy_kind)posting->kind) {
	case COPY_CHANGES:
		copies_changes_posted(copies, now);
		break;
	case COPY_APPLIED:
		peer->owes &= ~posting->acks;
		break;
	case COPY_UNSURE:
		peer->part = posting->last ? 0 : peer->part + 1;
		peer->skip = posting->last ? 0 : posting->keys;
		peer->unsure_ns = posting->last ? now.mono_ns + UNSURE_AGAIN_NS + copies_orphans_pause_ns(copies) : 0;
		break;
	case COPY_HELD:
	case COPY_DIFFERS:
		copies_compare_posted(copies, peer, (enum copy_kind)posting->kind);
		break;
	case COPY_WANT:
	case COPY_FOUND:
		copies_repair_posted(copies, now, peer);
		break;
	case COPY_HOT:
	case COPY_HOT_ACK:
	case COPY_HOT_MISSING:
		break;
	case COPY_CLEARED:
		peer->clear_run = 0;
		break;
	case COPY_WHOLE_HEARD:
		peer->whole_run = 0;
		break;
	default:
		peer->fill_ns = now.mono_ns + ASK_AGAIN_NS;
	}
}

void
copies_lost(struct replication *copies, struct now now, uint64_t tag)
{
	uint32_t peer = (uint32_t)(tag >> 40 & 0xffff), worker = (uint32_t)(tag >> 32 & 0xff);

	if (!(tag & COPIES_TAG) || peer >= copies->peer_count || worker >= copies->config.worker_count)
		return;
	if ((uint32_t)copies->peers[peer].out[worker].run == (uint32_t)tag)
		copies_stream_restart(copies, now, &copies->peers[peer], worker);
}
