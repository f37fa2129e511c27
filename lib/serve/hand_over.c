#include "serve/hand_over.h"

#include "serve/read_order.h"
#include "serve/repair.h"
#include "serve/replica_read.h"
#include "serve/route.h"

/* A datagram whose requests are being routed in a cluster. */
struct parcel {
	struct serve *serve;
	struct burst *burst;
	struct frame *frame;
	struct request *requests;
	uint64_t away; /* requests for other nodes, by index */
	uint64_t here; /* the subset of `away` that also runs here */
};

/*
 * Answers a request that no node executes. If another node forwarded it for a slot that this node does not lead, that
 * node only learns that the two tables differ.
 */
static void
refuse_request(const struct parcel *parcel, struct request *request, enum op_status status)
{
	struct mail *mail = parcel->frame->datagram->mail;

	if (status == OP_STATUS_STALE_EPOCH && mail && mail->forwarded) {
		mail->stale |= 1ull << request->index;
		request->flags |= REQUEST_FOREIGN;
		request->op = OP_NONE;
	} else if (parcel->frame->service == SERVICE_NATIVE) {
		request->op = OP_NONE;
		request->local = status == OP_STATUS_NOT_JOINED ? OP_STATUS_BUSY_NO_TABLE : (uint8_t)status;
		if (status == OP_STATUS_STALE_EPOCH && mail && mail_is_transfer(mail)) /* its client sends it again */
			request->local = OP_STATUS_BUSY_SLOTS_MOVING;
	} else {
		request->op = OP_ANSWERED;
		respond(&parcel->burst->responses[request - parcel->burst->requests], status);
	}
}

static void
refuse_remote(const struct parcel *parcel, enum op_status status)
{
	for (uint32_t i = 0; i < parcel->frame->count; i++)
		if (parcel->away >> parcel->requests[i].index & 1)
			refuse_request(parcel, &parcel->requests[i], status);
}

/* Takes a mail for the control core. Returns NULL if too many mails already wait for other nodes. */
static struct mail *
take_mail(struct serve *serve, const struct datagram *datagram)
{
	return serve->mails.out < MAIL_FOREIGN_MAX ? mail_take(&serve->mails, datagram) : NULL;
}

static void
count_sent(const struct parcel *parcel)
{
	counter_add(parcel->serve->config.counters, COUNTER_FORWARD_SENT, (uint64_t)__builtin_popcountll(parcel->away));
}

/* Whether the frame named all slots itself. The core can then trust them, and need not compute them. */
static bool
slots_true(const struct parcel *parcel)
{
	for (uint32_t i = 0; i < parcel->frame->count; i++)
		if ((parcel->away >> parcel->requests[i].index & 1) && (parcel->requests[i].flags & REQUEST_SLOT_KNOWN))
			return false;
	return true;
}

static void
send_native(const struct parcel *parcel)
{
	const struct frame *frame = parcel->frame;
	struct mail *mail = frame->datagram->mail;

	if (mail) {
		mail->asks = parcel->away; /* the mail goes on after the other requests have run */
	} else {
		mail = take_mail(parcel->serve, frame->datagram);
		if (!mail) {
			refuse_remote(parcel, OP_STATUS_BUSY_WORKER_QUEUE);
			return;
		}
		mail->ops = parcel->away;
		mail->slots_true = slots_true(parcel);
		if (parcel->here != 0 && parcel->serve->copied)
			parcel->frame->flush_mail = mail;
		else
			outbox_add(&parcel->burst->outbox, mail, MAIL_CORE);
	}
	mail->cookie = frame->cookie;
	if (frame->authenticated)
		mail->key = frame->key;
	timing_pass_on(parcel->frame, &mail->stamp, parcel->away);
	mail->flush_epoch = parcel->here != 0 ? parcel->serve->ring->snapshot.topology.epoch : 0;
	count_sent(parcel);
	for (uint32_t i = 0; i < frame->count; i++) {
		struct request *request = &parcel->requests[i];

		if (!(parcel->away >> request->index & 1))
			continue;
		request->flags |= REQUEST_FOREIGN;
		if (!(parcel->here >> request->index & 1))
			request->op = OP_NONE;
	}
}

/*
 * Finds the reads that need read repair (repair.h). A frame that another node has forwarded is not run at all if it has
 * such reads; they are marked in its mail. For other frames, returns the reads to send to the core.
 */
static ON_WORKER uint64_t __attribute__((noinline))
look_for_misses(const struct serve *serve, const struct frame *frame, struct request *requests)
{
	struct mail *mail = frame->datagram->mail;
	bool here = mail && mail->forwarded;
	bool process = mail && mail->home == MAIL_HOME_LOCAL && !mail->local && mail->target == 0;
	uint64_t missing =
	    mail && !process && (!here || mail->repaired) ? 0 : repair_misses(serve, requests, frame->count, here);

	if (!here || missing == 0)
		return missing;
	for (uint32_t i = 0; i < frame->count; i++) {
		mail->missed |= (missing >> i & 1) << requests[i].index;
		requests[i].flags |= REQUEST_FOREIGN;
		requests[i].op = OP_NONE;
	}
	return 0;
}

/* Returns the reads among `foreign` that this node answers as a replica. */
static ON_WORKER uint64_t
keep_reads(const struct parcel *parcel, uint64_t foreign, uint64_t forwarded)
{
	const bool is_native = parcel->frame->service == SERVICE_NATIVE;
	bool has_writes = false;
	uint64_t kept;

	for (struct request *at = parcel->requests; at < parcel->requests + parcel->frame->count; at++) {
		at->flags |= is_native && at->op == OP_GET ? REQUEST_ANY_COPY | REQUEST_SHOWS_VERSION : 0;
		has_writes |= op_is_write(at->op);
	}
	/* A mail whose writes must wait is routed again, and must then forward the same requests. */
	kept = replica_choose(parcel->serve, parcel->requests, foreign,
	    parcel->here == 0 && !(has_writes && parcel->frame->datagram->mail));
	if (kept != 0 && (is_native || kept == forwarded))
		kept = replica_look_up(parcel->serve, parcel->requests, kept);
	if (is_native || kept == forwarded)
		return read_order_of_frame(parcel->serve, parcel->requests, kept, forwarded & ~kept);
	/* A memcached datagram runs when the answers of other nodes have come, and the items may be gone by then. */
	replica_give_up(parcel->serve, parcel->requests, kept);
	return 0;
}

/*
 * Takes the requests that do not run here out of a frame, from request `first` on. Bit i of `missing`: request i needs
 * read repair.
 */
static ON_WORKER void __attribute__((noinline))
split_frame(struct parcel *parcel, enum route_asker asker, uint32_t first, uint64_t missing)
{
	uint64_t foreign = 0, forwarded = 0; /* as `away`, but by the place in the frame */

	for (uint32_t i = first; i < parcel->frame->count; i++) {
		struct request *request = &parcel->requests[i];
		struct route route = route_node(parcel->serve, asker, request);

		if (route.to == ROUTE_ANY && !(missing >> i & 1))
			continue;
		if (route.to == ROUTE_NOBODY) {
			refuse_request(parcel, request, route.status);
			continue;
		}
		foreign |= (uint64_t)(route.to == ROUTE_NODE && asker == ASKER_CLIENT) << i;
		forwarded |= 1ull << i;
		parcel->here |= (uint64_t)(route.to == ROUTE_ALL) << request->index;
	}
	if (foreign != 0)
		forwarded &= ~keep_reads(parcel, foreign, forwarded);
	for (; forwarded != 0; forwarded &= forwarded - 1)
		parcel->away |= 1ull << parcel->requests[__builtin_ctzll(forwarded)].index;
	if (parcel->away != 0)
		send_native(parcel);
}

void
hand_over_burst(struct serve *serve, struct burst *burst)
{
	for (uint32_t f = 0; f < burst->frame_count; f++) {
		struct frame *frame = &burst->frames[f];
		struct request *requests = burst->requests + frame->first;
		struct mail *mail = frame->datagram->mail;
		enum route_asker asker;
		uint64_t missing;
		uint32_t i = 0;

		if (frame_is_own_pass(frame))
			continue;
		missing = serve->repairs ? look_for_misses(serve, frame, requests) : 0;
		if (mail) {
			mail->stale = 0;
			i = mail->first_op; /* earlier requests have been executed */
		}
		asker = route_asker(serve, frame);
		while (i < frame->count && !(missing >> i & 1) &&
		    route_node(serve, asker, &requests[i]).to == ROUTE_ANY)
			i++;
		if (i < frame->count)
			split_frame(&(struct parcel){ .serve = serve, .burst = burst, .frame = frame,
			    .requests = requests }, asker, i, missing);
	}
}

/* --- to another worker ----------------------------------------------------------------------------- */

enum op_status
hand_over(struct serve *serve, struct hand_over *over, struct frame *frame, struct request *request, uint32_t to)
{
	if (frame->service != SERVICE_NATIVE)
		return OP_STATUS_BUSY_NOT_RUN; /* it was routed earlier, as far as there was room (ask.h) */
	if (frame->datagram->mail)
		return OP_STATUS_WRONG_SLOT; /* the mail's sender does not know this node's workers */
	if (!(over->workers & 1u << to) && !transfer_begin_part(serve, over->burst, frame, to))
		return OP_STATUS_BUSY_WORKER_QUEUE;
	over->workers |= 1u << to;
	transfer_add(serve, frame, request, to);
	request->flags |= REQUEST_FOREIGN;
	serve_count(serve, COUNTER_MAIL_SENT);
	return OP_STATUS_OK;
}
