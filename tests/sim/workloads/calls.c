#include "tests/sim/workloads/calls.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "base/check.h"
#include "ring/slot.h"
#include "tests/sim/sim.h"

/* --- requests ------------------------------------------------------------------------------------- */

static void
compose_frame(struct call *call, const struct request *request)
{
	struct writer out = writer_of(call->mail.payload, sizeof call->mail.payload);

	writer_take(&out, NATIVE_HEADER_LEN);
	native_request_compose(&out, request);
	CHECK(!out.failed);
	call->mail.payload_len = (uint16_t)(out.at - call->mail.payload);
}

/* Sends the frame to the worker's port with the node's latest cookie. Returns false if the queue is full. */
static bool
send_frame(struct calls *calls, struct call *call)
{
	struct endpoint peer = { .port = 40000, .local_port = (uint16_t)(NATIVE_PORT + call->worker) };

	endpoint_map_ipv4(peer.ip, "\x0a\0\0\x07");
	call->header.cookie = calls->cookie;
	native_header_compose(&call->header, call->mail.payload);
	return workers_receive(calls->workers, call->worker, &peer, call->mail.payload, call->mail.payload_len);
}

/* Sends the request as the process itself would: in a mail to the worker that owns the key's shard. */
static void
send_mail(struct calls *calls, struct call *call, uint16_t slot)
{
	call->mail.ops = UINT64_MAX;
	call->mail.service = SERVICE_NATIVE;
	call->mail.home = MAIL_HOME_LOCAL;
	call->mail.reply = call->reply;
	call->mail.reply_size = sizeof call->reply;
	native_header_compose(&call->header, call->mail.payload);
	workers_send(calls->workers, &call->mail, slot_worker(slot, calls->workers->count));
}

struct call *
calls_send(struct calls *calls, struct now now, struct request *request, uint64_t client, uint64_t drawn)
{
	struct call *call = NULL;

	for (uint32_t i = 0; i < CALLS_MAX && !call; i++)
		call = calls->at[i].out ? NULL : &calls->at[i];
	if (!call)
		return NULL;
	request->slot = slot_of_key(request->key);
	mail_reset(&call->mail);
	call->header = (struct native_header){
		.version = NATIVE_VERSION, .op_count = 1, .window = 1000, .client = client, .sequence = calls->sequence
	};
	call->over_udp = drawn % 2;
	/* A few frames go to a random worker, as from a client that does not know the owner. */
	call->worker = (uint8_t)((drawn % 8 == 1 ? drawn >> 32 : request->slot) % calls->workers->count);
	compose_frame(call, request);
	if (call->over_udp && !send_frame(calls, call))
		return NULL;
	if (!call->over_udp)
		send_mail(calls, call, request->slot);
	calls->sequence++;
	call->begun_ns = now.mono_ns;
	call->asker = NULL;
	call->in_doubt = false;
	call->out = true;
	return call;
}

/* --- answers ---------------------------------------------------------------------------------------- */

/* Parses a response frame, which must contain exactly one result. */
static bool
parse_result(struct view frame, struct native_result *result)
{
	struct reader in;

	if (frame.len < NATIVE_HEADER_LEN)
		return false;
	in = reader_of(frame.data + NATIVE_HEADER_LEN, frame.len - NATIVE_HEADER_LEN);
	return native_result_parse(&in, result) && reader_left(&in) == 0;
}

static void
end_call(struct calls *calls, struct call *call, const struct native_result *result)
{
	uint32_t node = calls->workers->node;

	if (!call->out)
		sim_fail(calls->sim, "n%u answered sequence %" PRIu64 " twice", node + 1, call->header.sequence);
	call->out = false;
	calls->on_answer(calls->sim, node, call, result);
}

/* The mail holds the length of the answer, then the answer. An empty reply means that nothing was executed. */
void
calls_home(struct calls *calls, struct mail *mail)
{
	struct call *call = (struct call *)mail; /* the mail is the first member */
	struct native_result result = { .status = OP_STATUS_BUSY };
	struct reader in = reader_of(mail->reply, mail->reply_len);
	uint16_t len = reader_le16(&in);

	if (mail->reply_len > 0 && (!parse_result(reader_view(&in, len), &result) || in.failed || reader_left(&in) > 0))
		sim_fail(calls->sim, "the answer to sequence %" PRIu64 " does not contain exactly one result",
		    call->header.sequence);
	end_call(calls, call, &result);
}

static struct call *
find_call(struct calls *calls, uint64_t sequence)
{
	for (uint32_t i = 0; i < CALLS_MAX; i++)
		if (calls->at[i].out && calls->at[i].over_udp && calls->at[i].header.sequence == sequence)
			return &calls->at[i];
	return NULL;
}

/*
 * Drops one in eight answers to history clients and sends the request again, perhaps to another worker. The node must
 * deduplicate a repeated write and return the first result. Returns true if the request was sent again.
 */
static bool
drop_answer_and_retry(struct calls *calls, struct call *call)
{
	if (!call->asker || prng_below(calls->workers->prng, 8))
		return false;
	call->worker = (uint8_t)prng_below(calls->workers->prng, calls->workers->count);
	return send_frame(calls, call);
}

bool
calls_is_refusal(uint8_t status)
{
	return op_status_is_busy(status) || status == OP_STATUS_OWNER_DEAD || status == OP_STATUS_STALE_EPOCH ||
	       status == OP_STATUS_STALE_BOOT || status == OP_STATUS_NO_DURABILITY;
}

/* The reply carries a result, or a new cookie with which the request must be sent again. */
void
calls_reply(struct calls *calls, const struct reply *reply)
{
	struct view frame = view_of(reply->pkt->data + PKT_UDP_PAYLOAD_OFFSET, reply->payload_len);
	struct native_result result = { .status = OP_STATUS_BUSY };
	struct native_header header;
	struct call *call;

	if (!native_header_parse(frame, &header) || (call = find_call(calls, header.sequence)) == NULL) {
		sim_fail(calls->sim, "n%u sent a frame that matches no pending request", calls->workers->node + 1);
		return;
	}
	if (reply->peer->local_port != NATIVE_PORT + call->worker)
		sim_fail(calls->sim, "sequence %" PRIu64 " was answered from the wrong port", header.sequence);
	calls->cookie = header.cookie;
	if (header.flags & NATIVE_FLAG_CHALLENGE && header.error == OP_STATUS_UNPROVEN) {
		if (send_frame(calls, call))
			return; /* else the port's queue is full, and the call ends as a refusal */
	} else if (!parse_result(frame, &result)) {
		sim_fail(calls->sim, "the answer to sequence %" PRIu64 " does not contain exactly one result",
		    header.sequence);
	}
	if (drop_answer_and_retry(calls, call)) {
		call->in_doubt |= !calls_is_refusal(result.status);
		return;
	}
	if (call->in_doubt && calls_is_refusal(result.status)) /* as libslipring does (lane_receive.c) */
		result.status = OP_STATUS_OUTCOME_UNKNOWN;
	end_call(calls, call, &result);
}
