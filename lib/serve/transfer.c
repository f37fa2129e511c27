#include "serve/transfer.h"

#include <stdlib.h>

#include "proto/native/native.h"
#include "serve/admit_native.h"
#include "serve/redis/run/step_board.h"
#include "serve/state.h"

enum { PARTS_MAX = BURST_MAX, BYTES_MAX = 4 * DATAGRAM_LEN_MAX };

/* What the reply needs of one frame. */
struct part {
	uint64_t client, sequence, cookie, stamp;
	struct endpoint peer;
	uint8_t count;
	bool authenticated;
	struct frame_key key;
};

/* The other worker reads the ask, the requests and the bytes, and writes the responses. The rest stays at home. */
struct transfer {
	alignas(64) struct ask ask;
	alignas(64) struct request requests[FRAME_OPS_MAX];
	alignas(64) struct response responses[FRAME_OPS_MAX];
	alignas(64) uint8_t bytes[BYTES_MAX];
	alignas(64) struct mail *mail;
	uint32_t to, bytes_len, part_count;
	uint8_t indexes[FRAME_OPS_MAX]; /* of the requests in their frames */
	struct part parts[PARTS_MAX];
};

bool
transfers_init(struct transfers *transfers)
{
	*transfers = (struct transfers){ .all = aligned_alloc(64, MAILS_MAX * sizeof(struct transfer)) };
	return transfers->all != NULL;
}

void
transfers_deinit(struct transfers *transfers)
{
	free(transfers->all);
}

/* --- out -------------------------------------------------------------------------------------- */

static void
send_open(struct serve *serve, struct burst *burst, uint32_t to)
{
	struct transfers *transfers = &serve->transfers;
	struct transfer *transfer = transfers->open[to];

	CHECK(transfer->ask.count > 0);
	transfer->mail->ops = UINT64_MAX >> (64 - transfer->ask.count);
	outbox_add(&burst->outbox, transfer->mail, to);
	transfers->open[to] = NULL;
	transfers->open_workers &= ~(1u << to);
	transfers->away[to]++;
}

static struct transfer *
open_transfer(struct serve *serve, uint32_t to, uint16_t boot)
{
	struct transfers *transfers = &serve->transfers;
	struct mail *mail =
	    serve->commit_wait && transfers->count >= TRANSFERS_WAITING_MAX ? NULL : mail_pool_take(&serve->mails);
	struct transfer *transfer;

	if (!mail)
		return NULL;
	transfer = &transfers->all[mail_index(&serve->mails, mail)];
	transfer->ask = (struct ask){ .requests = transfer->requests, .responses = transfer->responses, .boot = boot };
	transfer->mail = mail;
	transfer->to = to;
	transfer->bytes_len = transfer->part_count = 0;
	mail->service = SERVICE_NATIVE;
	mail->ask = &transfer->ask;
	transfers->count++;
	transfers->open_workers |= 1u << to;
	return transfers->open[to] = transfer;
}

/* A mail waits for a long step as a whole, but the step may concern the slot of only one frame. */
static bool
takes_frame(const struct serve *serve, const struct transfer *transfer, const struct frame *frame, uint16_t boot)
{
	return transfer->part_count < PARTS_MAX && transfer->ask.count + frame->count <= FRAME_OPS_MAX &&
	    transfer->bytes_len + frame->datagram->payload_len <= BYTES_MAX && transfer->ask.boot == boot &&
	    (serve->writer_count == 1 || !step_board_is_busy(serve->config.steps, transfer->to));
}

bool
transfer_begin_part(struct serve *serve, struct burst *burst, const struct frame *frame, uint32_t to)
{
	const uint16_t boot = frame->boot == serve->config.boot ? 0 : frame->boot;
	struct transfer *transfer = serve->transfers.open[to];
	struct part *part;

	if (transfer && !takes_frame(serve, transfer, frame, boot))
		send_open(serve, burst, to);
	transfer = serve->transfers.open[to] ? transfer : open_transfer(serve, to, boot);
	if (!transfer)
		return false;
	part = &transfer->parts[transfer->part_count++];
	part->client = frame->client;
	part->sequence = frame->sequence;
	part->cookie = frame->cookie;
	part->stamp = 0;
	part->peer = frame->datagram->peer;
	part->count = 0;
	part->authenticated = frame->authenticated;
	if (frame->authenticated)
		part->key = frame->key;
	return true;
}

static struct view
copy_bytes(struct transfer *transfer, struct view view)
{
	uint8_t *copy = transfer->bytes + transfer->bytes_len;

	CHECK(view.len <= BYTES_MAX - transfer->bytes_len);
	transfer->bytes_len += view.len;
	return view_of(view.len > 0 ? memcpy(copy, view.data, view.len) : copy, view.len);
}

void
transfer_add(struct serve *serve, struct frame *frame, const struct request *request, uint32_t to)
{
	struct transfer *transfer = serve->transfers.open[to];
	struct part *part = &transfer->parts[transfer->part_count - 1];
	const uint32_t at = transfer->ask.count++;
	struct request *copy = &transfer->requests[at];

	CHECK(at < FRAME_OPS_MAX);
	*copy = *request;
	copy->key = copy_bytes(transfer, request->key);
	/* A parser leaves the other fields of a plain GET as they were. */
	copy->value = copy_bytes(transfer, op_is_read(request->op) ? view_of(NULL, 0) : request->value);
	copy->index = (uint8_t)at;
	copy->flags |= REQUEST_HAS_DIGEST;
	if (op_is_write(request->op) && op_has_key(request->op)) /* route_worker() has checked the slot */
		copy->flags = (copy->flags & ~(uint32_t)REQUEST_TRUST_SLOT) | REQUEST_SLOT_KNOWN;
	transfer->indexes[at] = request->index;
	part->count++;
	timing_pass_on(frame, &part->stamp, 1ull << request->index);
}

static void
send_due(struct serve *serve, struct burst *burst)
{
	for (uint32_t left = serve->transfers.open_workers; left != 0; left &= left - 1) {
		const uint32_t to = (uint32_t)__builtin_ctz(left);

		/* Those that wait for a long step may stay away for long. */
		if (serve->transfers.away[to] < TRANSFERS_EAGER || step_board_is_busy(serve->config.steps, to))
			send_open(serve, burst, to);
	}
}

/* --- home ------------------------------------------------------------------------------------- */

void
transfer_home(struct serve *serve, struct mail *mail)
{
	const struct transfer *transfer = (const struct transfer *)(const void *)mail->ask;

	serve->transfers.away[transfer->to]--;
	mail_line_add(&serve->transfers.home, mail);
}

/* The values are copied: an item may be freed as soon as its pin is gone, before the reply is sent. */
static ON_WORKER uint32_t
compose_part(struct serve *serve, struct burst *burst, const struct transfer *transfer, const struct part *part,
    uint32_t first)
{
	const struct native_context context = { .cookie = part->cookie, .epoch = serve->epoch,
		.refusals = &serve->facts.facts.refusals };
	struct datagram datagram = { .pkt = spares_take(&burst->spares), .peer = part->peer };
	const struct frame frame = { .datagram = &datagram, .count = part->count, .service = SERVICE_NATIVE,
		.proven = true, .authenticated = part->authenticated, .client = part->client,
		.sequence = part->sequence };
	struct reply *replies = burst->replies + burst->reply_count;
	uint32_t count;

	if (!datagram.pkt) {
		counters_bump(&serve->config.counters->drops[DROP_NO_SPARE], 1);
		return 0;
	}
	count = native_compose(&frame, &context, transfer->requests + first, transfer->responses + first, &burst->now,
	    &burst->spares, serve->config.counters, replies);
	for (uint32_t i = 0; i < count; i++)
		replies[i].peer = &part->peer;
	if (count == 0)
		datagram.pkt->disposition = PKT_DONE;
	burst->reply_count += count;
	timing_end(burst, part->stamp);
	return count;
}

static ON_WORKER void
answer(struct serve *serve, struct burst *burst, struct transfer *transfer)
{
	struct answers unprotected[PARTS_MAX];
	uint32_t first = 0, unprotected_count = 0;

	for (uint32_t i = 0; i < transfer->ask.count; i++)
		transfer->requests[i].index = transfer->indexes[i];
	for (const struct part *part = transfer->parts; part < transfer->parts + transfer->part_count; part++) {
		struct reply *replies = burst->replies + burst->reply_count;
		const uint32_t count = compose_part(serve, burst, transfer, part, first);

		if (part->authenticated)
			unprotected[unprotected_count++] = (struct answers){ &part->key, replies, count };
		first += part->count;
	}
	if (unprotected_count > 0)
		admit_protect_all(serve, unprotected, unprotected_count);
	for (uint32_t i = 0; i < transfer->ask.count; i++)
		if (transfer->responses[i].pins)
			outq_unpin(transfer->responses[i].pins);
}

/* The replies refer to a transfer until they are sent. No mail is taken before that. */
void
transfers_end_burst(struct serve *serve, struct burst *burst)
{
	while (serve->transfers.home.first) {
		struct transfer *transfer = (struct transfer *)(void *)serve->transfers.home.first->ask;

		/* The next round has new packets. */
		if (burst->spares.used > 0 && burst->spares.size - burst->spares.used < transfer->part_count)
			break;
		answer(serve, burst, transfer);
		serve->transfers.count--;
		mail_give(&serve->mails, mail_line_take(&serve->transfers.home));
	}
	send_due(serve, burst);
}
