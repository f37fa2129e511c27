#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "proto/native/native.h"
#include "serve/admit_native.h"
#include "serve/notify/notify.h"

/* Answers that are signed or sealed together, when all are composed. */
struct unprotected {
	uint32_t count;
	struct answers answers[BURST_MAX + BURST_PASSES_MAX]; /* frames that waited for a commit come in addition */
};

static uint32_t
compose(struct serve *serve, struct burst *burst, struct frame *frame, struct unprotected *unprotected)
{
	struct request *requests = burst->requests + frame->first;
	struct response *responses = burst->responses + frame->first;
	struct reply *replies = burst->replies + burst->reply_count;
	const struct mail *mail = frame->datagram->mail;
	struct native_context context = { .cookie = frame->cookie, .epoch = serve->epoch };
	uint32_t n;

	if (frame->is_put_off)
		return 0;
	if (mail && mail->ask) {
		ask_answer(burst, frame);
		return 0;
	}
	if (!mail) { /* otherwise the process itself has asked, and the reply stays in the mail */
		context.refer_min = serve->config.refer_min;
		context.refusals = &serve->facts.facts.refusals;
	}
	n = native_compose(frame, &context,
	    requests, responses, &burst->now, &burst->spares, serve->config.counters, replies);
	if (!frame->authenticated)
		return n;
	if (mail) { /* it may take its answers along at once */
		admit_protect(serve, &frame->key, replies, n);
	} else {
		CHECK(unprotected->count < sizeof unprotected->answers / sizeof *unprotected->answers);
		unprotected->answers[unprotected->count++] = (struct answers){ &frame->key, replies, n };
	}
	return n;
}

/* The request's packet is done with, unless a reply stands in it. */
static void
settle_packet(struct pkt *pkt, const struct reply *replies, uint32_t n)
{
#pragma GCC unroll 1 /* nearly always it is the first reply, and entering an unrolled loop costs more than that */
	for (uint32_t i = 0; i < n; i++)
		if (replies[i].pkt == pkt)
			return;
	pkt->disposition = PKT_DONE;
}

void
serve_send_home(struct serve *serve, struct burst *burst, struct mail *mail)
{
	mail->done = true;
	if (mail_is_transfer(mail) && mail->home == serve->config.worker)
		transfer_home(serve, mail);
	else if (mail->ask && mail->home == serve->config.worker)
		ask_home(serve, burst, mail);
	else if (mail->home == serve->config.worker)
		mail_give(&serve->mails, mail);
	else
		outbox_add(&burst->outbox, mail, mail->home);
}

/* The control core answers a native flush when it has asked the other nodes. It must know how this node's part went. */
static ON_WORKER void __attribute__((noinline, cold))
send_to_core(struct burst *burst, const struct frame *frame, struct mail *mail)
{
	for (uint32_t i = frame->first; i < frame->first + frame->count; i++)
		mail->flush_failed |= burst->requests[i].op == OP_FLUSH && burst->responses[i].status != OP_STATUS_OK;
	outbox_add(&burst->outbox, mail, MAIL_CORE);
}

/* Where a frame's mail goes now: into a queue or the mailbox of this worker, to the control core, or home. */
static ON_WORKER void
settle_mail(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct mail *mail = frame->datagram->mail;

	if (__builtin_expect(mail->budget == MAIL_PAUSED, 0)) {
		timing_pass_on(frame, &mail->stamp, UINT64_MAX);
		budget_queue_mail(serve, burst, frame);
		return;
	}
	if (frame->is_put_off) {
		timing_pass_on(frame, &mail->stamp, UINT64_MAX);
		mail->asks = 0;
		outbox_add(&burst->outbox, mail, serve->config.worker);
		return;
	}
	if (mail->asks != 0) {
		mail->ran = mail->ops & ~mail->asks;
		mail->ops = mail->asks;
		mail->asks = 0;
		send_to_core(burst, frame, mail);
		return;
	}
	serve_send_home(serve, burst, mail);
}

/* A mail of the process itself brings its answers home; none goes to the network. Kept out of the burst's loop. */
static void __attribute__((noinline, cold))
keep_replies(struct mail *mail, const struct reply *replies, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		uint16_t len = replies[i].payload_len;

		replies[i].pkt->disposition = PKT_DONE;
		if (mail->reply_len + sizeof len + len > mail->reply_size)
			continue;
		store_le16(mail->reply + mail->reply_len, len);
		memcpy(mail->reply + mail->reply_len + sizeof len, replies[i].pkt->data + PKT_UDP_PAYLOAD_OFFSET, len);
		mail->reply_len += (uint32_t)sizeof len + len;
	}
}

static void
note_refusals(const struct serve *serve, const struct mail *mail, struct view frame)
{
	struct reader in = reader_of(frame.data + NATIVE_HEADER_LEN, frame.len - NATIVE_HEADER_LEN);
	struct native_result result;

	for (uint32_t count = frame.data[4]; count > 0 && native_result_parse(&in, &result); count--)
		refusal_note_result(&serve->facts.facts.refusals, result.op, &mail->peer,
		    native_result_status(&result));
}

/* A response frame of another node becomes this node's: its cookie and epoch, and its tag. */
static void
adopt(struct serve *serve, const struct mail *mail, struct view frame, struct reply *reply)
{
	uint8_t *payload = reply->pkt->data + PKT_UDP_PAYLOAD_OFFSET;

	memcpy(payload, frame.data, frame.len);
	native_adopt(payload, &(struct native_context){ .cookie = mail->cookie, .epoch = serve->epoch });
	*reply = (struct reply){ .pkt = reply->pkt, .payload_len = (uint16_t)frame.len, .peer = &mail->peer };
	if (payload[3] & NATIVE_FLAG_AUTH)
		admit_protect(serve, &mail->key, reply, 1);
}

/* Sends what other nodes have answered, each frame in a fresh packet; the mail is free then. */
static void
send_answered(struct serve *serve, struct burst *burst, struct mail *mail)
{
	struct reader in = reader_of(mail->reply, mail->reply_len);

	while (reader_left(&in) > 0) {
		uint16_t len = reader_le16(&in);
		struct view frame = reader_view(&in, len);
		struct pkt *pkt;

		CHECK(!in.failed && frame.len >= NATIVE_HEADER_LEN && frame.len <= UDP_PAYLOAD_MAX);
		/* Such a frame has no room for a tag, and the answer to a sealed request must never be clear text. */
		if (mail->key.algorithm != AEAD_NONE && !(frame.data[3] & NATIVE_FLAG_AUTH))
			continue;
		pkt = spares_take(&burst->spares);
		note_refusals(serve, mail, frame);
		if (!pkt) {
			counters_bump(&serve->config.counters->drops[DROP_NO_SPARE], 1);
			break;
		}
		burst->replies[burst->reply_count].pkt = pkt;
		adopt(serve, mail, frame, &burst->replies[burst->reply_count++]);
	}
	timing_end(burst, mail->stamp);
	mail_give(&serve->mails, mail);
}

void
serve_compose(struct serve *serve, struct burst *burst)
{
	struct unprotected unprotected;

	unprotected.count = 0;
	if (serve->commit_wait_spare && serve->ring && serve->ring->leased && burst->frame_count > 0)
		commit_wait_guard(serve, burst);
	if (__builtin_expect(serve->commit_wait != NULL, 0))
		commit_wait_burst(serve, burst);
	for (uint32_t i = 0; i < burst->frame_count; i++) {
		struct frame *frame = &burst->frames[i];
		struct mail *mail = frame->datagram->mail;
		uint32_t n;

		if (frame->turn) {
			stream_compose(serve, burst, frame);
			timing_end(burst, frame->stamp);
			continue;
		}
		if (frame->service == SERVICE_MEMCACHED) {
			datagram_pass_compose(serve, burst, frame);
			continue;
		}
		n = compose(serve, burst, frame, &unprotected);
		if (__builtin_expect(mail != NULL, 0) && mail_keeps_reply(mail)) {
			keep_replies(mail, burst->replies + burst->reply_count, n);
			n = 0;
		}
		settle_packet(frame->datagram->pkt, burst->replies + burst->reply_count, n);
		burst->reply_count += n;
		if (mail)
			settle_mail(serve, burst, frame);
		else if (__builtin_expect(frame->flush_mail != NULL, 0))
			send_to_core(burst, frame, frame->flush_mail);
		timing_end(burst, frame->stamp);
	}
	if (unprotected.count > 0)
		admit_protect_all(serve, unprotected.answers, unprotected.count);
	/* A connection's flush may have been staged just now. The core must see it before this round counts as over. */
	if (__builtin_expect(serve_shares_writes(serve), 0))
		shard_submit(serve->shard);
	if (__builtin_expect(serve->notifies, 0))
		notify_end_burst(serve, burst);
	for (uint32_t i = 0; i < burst->answered_count; i++)
		send_answered(serve, burst, burst->answered[i]);
	burst->answered_count = 0;
	if (__builtin_expect(serve->transfers.count > 0, 0))
		transfers_end_burst(serve, burst);
}
