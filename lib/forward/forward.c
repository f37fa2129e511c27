#include "forward/forward.h"

#include <string.h>

#include "base/check.h"
#include "forward/state.h"
#include "proto/native/native.h"
#include "ring/slot.h"

/* --- lists -------------------------------------------------------------------------------- */

void
forward_mail_to(struct forward *forward, struct mail *mail, uint8_t to)
{
	mail->to = to;
	mail_line_add(&forward->mail, mail);
}

/* --- jobs --------------------------------------------------------------------------------- */

void
forward_set_status(struct forward_job *job, uint64_t ops, enum op_status status)
{
	if (job->ask) {
		forward_ask_set_status(job, ops, status);
		return;
	}
	job->told |= ops;
	for (; ops != 0; ops &= ops - 1)
		job->statuses[__builtin_ctzll(ops)] = (uint8_t)status;
}

/* A flush of which a member does not take part is still one; it is told at the end what it was. */
void
forward_fail(struct forward_job *job, uint64_t ops, enum op_status status)
{
	if (ops & job->doubtful) { /* this time nobody has executed it */
		forward_set_status(job, ops & job->doubtful, OP_STATUS_OWNER_TIMEOUT);
		ops &= ~job->doubtful;
	}
	job->flush_failed |= (ops & job->flushes) != 0;
	forward_set_status(job, ops & job->flushes, OP_STATUS_PARTIAL);
	forward_set_status(job, ops & ~job->flushes, status);
}

void
forward_call_fail(struct forward *forward, const struct forward_call *call, uint64_t ops, enum op_status status)
{
	if (ops & call->job->flushes)
		forward_note_absent(forward, call->member);
	forward_fail(call->job, ops, status);
}

void
forward_fail_later(struct forward_job *job)
{
	forward_fail(job, job->later, OP_STATUS_BUSY_BEHIND_FAILURE);
	job->later = 0;
}

void
forward_results_lost(struct forward_job *job, uint64_t ops, enum op_status status)
{
	forward_fail(job, ops & job->reads, status);
	forward_fail(job, ops & ~job->reads, OP_STATUS_OWNER_TIMEOUT);
}

/* Behind all others: none has a later deadline. */
static void
job_append(struct forward *forward, struct now now, struct forward_job *job)
{
	job->deadline_ns = now.mono_ns + FORWARD_PATIENCE_NS;
	job->before = forward->last_job;
	job->after = NULL;
	if (forward->last_job)
		forward->last_job->after = job;
	else
		forward->first_job = job;
	forward->last_job = job;
}

static void
job_unlink(struct forward *forward, struct forward_job *job)
{
	if (job->before)
		job->before->after = job->after;
	else
		forward->first_job = job->after;
	if (job->after)
		job->after->before = job->before;
	else
		forward->last_job = job->before;
}

static struct forward_job *
job_take(struct forward *forward, struct now now, struct mail *mail)
{
	struct forward_job *job = forward->free_jobs;

	if (!job)
		return NULL;
	forward->free_jobs = job->after;
	*job = (struct forward_job){ .mail = mail, .ask = mail->ask, .start_ns = now.mono_ns };
	job->epoch = job->ask && job->ask->epoch != 0 ? job->ask->epoch :
	    forward->ring ? forward->ring->topology.epoch : 0;
	if (job->ask && job->ask->forwarded_ns == 0)
		job->ask->forwarded_ns = now.mono_ns;
	job_append(forward, now, job);
	return job;
}

static void
job_release(struct forward *forward, struct forward_job *job)
{
	job_unlink(forward, job);
	job->mail = NULL;
	job->after = forward->free_jobs;
	forward->free_jobs = job;
}

void
forward_extend(struct forward *forward, struct now now, struct forward_job *job)
{
	job_unlink(forward, job);
	job_append(forward, now, job);
}

static void
count_told(struct forward *forward, const struct forward_job *job)
{
	struct forward_counters *counters = &forward->counters;

	for (uint64_t left = job->told; left != 0; left &= left - 1) {
		uint32_t op = (uint32_t)__builtin_ctzll(left);
		uint8_t status = job->ask ? job->ask->responses[op].status : job->statuses[op];

		counters->owner_dead += status == OP_STATUS_OWNER_DEAD;
		counters->owner_timeout += status == OP_STATUS_OWNER_TIMEOUT;
		counters->stale_epoch += status == OP_STATUS_STALE_EPOCH;
		counters->busy += op_status_is_busy(status);
		counters->partial += status == OP_STATUS_PARTIAL;
	}
}

/* Response frame for the operations whose status is told; it has room unless the mail is full of others'. */
static void
put_statuses(struct mail *mail, const struct forward_job *job)
{
	struct writer out = writer_of(mail->reply + mail->reply_len, mail->reply_size - mail->reply_len);
	uint8_t *len = writer_take(&out, 2), *frame = out.at;

	call_statuses_compose(&out, view_of(mail->payload, mail->payload_len), job->told, job->statuses);
	if (out.failed)
		return;
	store_le16(len, (uint16_t)(out.at - frame));
	mail->reply_len = (uint32_t)(out.at - mail->reply);
}

/* The mail goes home with what it has. */
static void
go_home(struct forward *forward, struct forward_job *job)
{
	struct mail *mail = job->mail;

	count_told(forward, job);
	if (job->told != 0 && !job->ask)
		put_statuses(mail, job);
	if (job->ask)
		forward_ask_finish(forward, job);
	mail->done = true;
	mail->answered = !job->ask && mail->home < MAIL_HOME_LOCAL;
	forward_mail_to(forward, mail, mail->home);
}

static void
job_finish(struct forward *forward, struct now now, struct forward_job *job)
{
	forward_flush_finish(forward, job);
	durations_add(&forward->counters.durations, now.mono_ns - job->start_ns);
	go_home(forward, job);
	job_release(forward, job);
}

void
forward_finish_if_done(struct forward *forward, struct now now, struct forward_job *job)
{
	if (!job->calls && job->flush_round != 0)
		forward_flush_next(forward, now, job);
	while (!job->calls && job->ask && forward_ask_next(forward, now, job))
		;
	if (!job->calls)
		job_finish(forward, now, job);
}

/* --- who is asked what ---------------------------------------------------------------------- */

bool
forward_parse(struct forward *forward, struct now now, struct mail *mail, uint32_t *count)
{
	struct datagram datagram = { .payload = mail->payload, .payload_len = mail->payload_len,
		.service = SERVICE_NATIVE, .mail = mail };
	struct frame frame;

	*count = 0;
	if (native_parse(&datagram, &now, &frame, forward->requests, FRAME_OPS_MAX) != NATIVE_OK)
		return false;
	*count = frame.count;
	return true;
}

/* A job's operations, in whatever protocol; its worker has parsed them before. */
static uint32_t
parse(struct forward *forward, struct now now, const struct forward_job *job)
{
	uint32_t count;

	if (job->ask)
		return forward_ask_parse(forward, job);
	if (!forward_parse(forward, now, job->mail, &count))
		CHECK(!"a frame that a worker has parsed");
	return count;
}

/* The position of the member that is to run a request; RING_NOBODY: nobody owns its slot, or the member is gone. */
static uint16_t
owner_of(const struct forward *forward, const struct mail *asked, const struct request *request)
{
	bool known = asked->slots_true && (request->flags & REQUEST_TRUST_SLOT);
	uint16_t slot = op_has_key(request->op) && !known ? slot_of_key(request->key) : request->slot;

	if (request->op == OP_KEYS || op_is_for_member(request->op))
		return ring_find_id(&forward->ring->topology, request->delta);
	return slot < SLOT_COUNT ? ring_executor(&forward->ring->table, slot) : RING_NOBODY;
}

struct forward_call *
forward_call_new(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops)
{
	struct forward_call *call = forward_call_take(forward, job, member, ops);

	if (!call) {
		if (ops & job->flushes)
			forward_note_absent(forward, member);
		forward_fail(job, ops, OP_STATUS_BUSY_FORWARD_QUEUE);
	}
	return call;
}

struct forward_call *
forward_call_add(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops)
{
	struct forward_call *call = forward_call_new(forward, job, member, ops);

	if (call)
		forward_call_queue(forward, call);
	return call;
}

void
forward_ask_one(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops)
{
	if (job->ask)
		forward_ask_member(forward, job, member, ops);
	else
		forward_call_add(forward, job, member, ops);
}

/* Whether `ops` repeat a write that may have been executed. Native clients name the boot themselves (serve/owner.c). */
static bool
repeats_write(const struct forward_job *job, uint64_t ops)
{
	return job->ask && (ops & job->ask->unsure);
}

/* A process that is younger than the first try may have loaded the write from its disk, where outcomes are not kept. */
static bool
may_have_forgotten(const struct forward *forward, const struct forward_job *job, uint16_t position)
{
	const uint64_t restarted_ns = forward->restarted_ns[forward->ring->topology.members[position].index];

	return restarted_ns > job->ask->forwarded_ns;
}

/* Calls for requests [0, count) in forward->requests of the operations `ops`, one for each owner. */
void
forward_ask_owners(struct forward *forward, struct now now, struct forward_job *job, uint32_t count, uint64_t ops)
{
	const struct ring_topology *topology = &forward->ring->topology;
	uint16_t owners[FRAME_OPS_MAX];
	uint64_t left = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (!(ops >> forward->requests[i].index & 1))
			continue;
		owners[i] = owner_of(forward, job->mail, &forward->requests[i]);
		left |= 1ull << i;
	}
	while (left != 0) {
		uint16_t owner = owners[__builtin_ctzll(left)];
		uint64_t same = 0;

		for (uint64_t at = left; at != 0; at &= at - 1) {
			uint32_t i = (uint32_t)__builtin_ctzll(at);

			if (owners[i] != owner)
				continue;
			same |= 1ull << forward->requests[i].index;
			left &= ~(1ull << i);
		}
		if (owner == RING_NOBODY)
			forward_fail(job, same, OP_STATUS_BUSY_NO_OWNER);
		else if (repeats_write(job, same) && forward->ring->revived_epoch > job->epoch) /* see ask.c */
			forward_fail(job, same, OP_STATUS_OWNER_TIMEOUT);
		else if (repeats_write(job, same) && may_have_forgotten(forward, job, owner)) /* a replica may follow */
			forward_wait(forward, now, job, topology->members[owner].id, same, OP_STATUS_STALE_EPOCH);
		else
			forward_ask_one(forward, job, topology->members[owner].id, same);
	}
}

static void
note_kinds(struct forward *forward, struct forward_job *job, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct request *request = &forward->requests[i];
		uint64_t bit = 1ull << request->index;

		if (request->op == OP_FLUSH && !job->mail->target) /* of one member it is a write as any */
			job->flushes |= bit;
		else if (!op_is_write(request->op) && request->op != OP_FLUSH)
			job->reads |= bit;
	}
}

/* A job's first calls, or its statuses. */
static void
job_start(struct forward *forward, struct now now, struct forward_job *job)
{
	struct mail *mail = job->mail;
	uint32_t count = parse(forward, now, job);

	note_kinds(forward, job, count);
	forward_note_settled(forward, count);
	forward->counters.asked += count;
	if (!forward->ring) {
		forward_fail(job, mail->ops, OP_STATUS_BUSY_NO_TABLE);
	} else if (mail->target != 0) {
		forward_call_add(forward, job, mail->target, mail->ops);
	} else {
		if (job->flushes != 0)
			forward_ask_all(forward, job, job->flushes);
		forward_ask_owners(forward, now, job, count, mail->ops & ~job->flushes);
	}
	forward_finish_if_done(forward, now, job);
}

/* Too many wait: every operation is answered BUSY. */
static void
refuse_slot(struct forward *forward, struct mail *mail)
{
	struct forward_job job = { .mail = mail, .ask = mail->ask };

	forward_set_status(&job, mail->ops, OP_STATUS_BUSY_FORWARD_QUEUE);
	go_home(forward, &job);
}

void
forward_take(struct forward *forward, struct now now, struct mail *mail)
{
	struct forward_job *job;

	if (mail->home == MAIL_HOME_CORE) {
		CHECK(mail->done);
		forward_ran(forward, now, mail);
		return;
	}
	job = job_take(forward, now, mail);
	if (job)
		job_start(forward, now, job);
	else
		refuse_slot(forward, mail);
}

/* --- what calls come to ---------------------------------------------------------------------- */

/* To whom it concerns by the table as it is now. */
static void
ask_again(struct forward *forward, struct now now, struct forward_job *job, uint64_t ops)
{
	uint32_t count = parse(forward, now, job);
	uint64_t settled = forward_settled(forward, count) & ops;

	forward_fail(job, settled, OP_STATUS_OUTCOME_UNKNOWN);
	ops &= ~settled;
	forward->counters.retried += (uint64_t)__builtin_popcountll(ops);
	forward_ask_owners(forward, now, job, count, ops);
}

/* Not the owner, it says. If our table is another one by now, that is why; else time will tell. */
static void
on_stale(struct forward *forward, struct now now, const struct forward_call *call, uint64_t ops)
{
	struct forward_job *job = call->job;

	forward->counters.stale += (uint64_t)__builtin_popcountll(ops);
	if (job->mail->target != 0 || !forward->ring)
		forward_fail(job, ops, OP_STATUS_STALE_EPOCH);
	else if (forward->ring->topology.epoch != call->epoch)
		ask_again(forward, now, job, ops);
	else
		forward_wait(forward, now, job, call->member, ops, OP_STATUS_STALE_EPOCH);
}

/* Frames of lengths that a packet can have, a tag's room included, to the last byte. */
static bool
frames_fit(struct view body)
{
	struct reader in;

	if (body.len == 0)
		return true;
	in = reader_of(body.data, body.len);
	while (reader_left(&in) > 0) {
		struct view frame;
		uint16_t len = reader_le16(&in);

		frame = reader_view(&in, len);
		if (in.failed || len < NATIVE_HEADER_LEN || len > UDP_PAYLOAD_MAX)
			return false;
		if ((frame.data[3] & NATIVE_FLAG_AUTH) && len < NATIVE_HEADER_LEN + NATIVE_TAG_LEN)
			return false;
	}
	return true;
}

/* Response frames as they came, as far as there is room: what is left out, the client asks for again. False: there are none. */
static bool
keep_frames(struct mail *mail, struct view body)
{
	if (body.len <= mail->reply_size - mail->reply_len) {
		memcpy(mail->reply + mail->reply_len, body.data, body.len);
		mail->reply_len += body.len;
	}
	return body.len > 0;
}

/* Takes what came for operations that were run; returns those of which something did. */
static uint64_t
keep_results(struct forward *forward, struct now now, struct forward_call *call, uint64_t ops, struct view body)
{
	struct forward_job *job = call->job;

	if (job->ask)
		return forward_ask_results(forward, now, job, ops, body);
	return keep_frames(job->mail, body) ? ops : 0;
}

/* There are results, or one status for all. A result may be missing, for want of packets there or of room here. */
static void
take_results(struct forward *forward, struct now now, struct forward_call *call, uint64_t ops,
    const struct call_record *record)
{
	if (record->status != OP_STATUS_OK) {
		forward_call_fail(forward, call, ops, record->status);
		return;
	}
	if ((ops & call->job->doubtful) && record->body.len > 0 && forward_has_level_refusal(record->body)) {
		/* frames are passed on whole or not at all */
		forward_results_lost(call->job, ops, OP_STATUS_BUSY_BEHIND_FAILURE);
		return;
	}
	if (ops != 0)
		ops &= ~keep_results(forward, now, call, ops, record->body);
	forward_results_lost(call->job, ops, OP_STATUS_BUSY_FORWARDED_REPLY);
}

void
forward_answer(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	struct forward_call *call = forward_call_find(forward, record->call);
	uint64_t ops = call ? record->ops & call->ops : 0, stale;
	struct forward_job *job;
	bool batch;

	if (ops == 0 || call->member != from) {
		forward->counters.late++;
		return;
	}
	job = call->job;
	batch = job->ask != NULL;
	if (record->body.len > 0 && ((record->kind == CALL_BATCH_ANSWER) != batch || (!batch && !frames_fit(record->body)))) {
		forward->counters.malformed++;
		return;
	}
	stale = record->status == OP_STATUS_STALE_EPOCH ? ops : record->stale & ops;
	forward_flow_leave(forward, call);
	if (ops & ~stale & ~job->flushes) /* the others may be asked again and again, until the deadline */
		forward_flow_on_results(forward, now, call);
	forward->counters.answered += (uint64_t)__builtin_popcountll(ops & ~stale);
	if (ops & job->flushes) { /* a flush has calls of its own */
		forward_flush_answer(forward, now, call, ops, record);
		stale = 0;
	} else {
		take_results(forward, now, call, ops & ~stale, record);
	}
	call->ops &= ~ops;
	call->has_results |= (ops & ~stale) != 0;
	if (stale != 0)
		on_stale(forward, now, call, stale);
	if (call->ops == 0)
		forward_call_end(forward, call);
	forward_finish_if_done(forward, now, job);
}

/*
 * Which operations of a call may be asked for again though they may have been executed: reads, and numbered writes where all owners know which of them were. Streams
 * repeat their writes by themselves (serve/ask.h).
 */
static uint64_t
find_repeatable(struct forward *forward, struct now now, const struct forward_call *call)
{
	struct forward_job *job = call->job;
	uint32_t count;

	if (job->mail->target)
		return 0;
	/*
	 * The owner has executed the whole batch, and held only its large values (flow.h). Asked again, these reads would
	 * see the batch's later writes. A connection's worker knows which of them it may repeat (serve/ask.h).
	 */
	if (call->has_results && job->ask)
		return 0;
	count = parse(forward, now, job);
	if (forward->ring && forward->ring->exact && !job->ask && (call->ops & job->flushes) == 0 && forward_is_numbered(forward, count, call->ops)) {
		job->doubtful |= call->ops & ~job->reads;
		return call->ops;
	}
	return forward_repeatable(forward, count, call->ops) & job->reads;
}

/* It will not answer: some operations are asked for again, of others nobody knows. */
static void
on_lost(struct forward *forward, struct now now, struct forward_call *call)
{
	struct forward_job *job = call->job;
	uint64_t again = find_repeatable(forward, now, call);

	if (!forward_flush_lost(forward, call))
		forward_call_fail(forward, call, call->ops & ~again, OP_STATUS_OWNER_TIMEOUT);
	forward_call_end(forward, call);
	if (again != 0 && forward->ring)
		ask_again(forward, now, job, again);
	else
		forward_fail(job, again, OP_STATUS_OWNER_TIMEOUT);
	forward_finish_if_done(forward, now, job);
}

void
forward_lost(struct forward *forward, struct now now, uint64_t tag)
{
	struct forward_call *call = forward_call_find(forward, tag);

	if (call)
		on_lost(forward, now, call);
}

void
forward_gone(struct forward *forward, struct now now, uint64_t member)
{
	uint16_t position = forward->ring ? ring_find_id(&forward->ring->topology, member) : RING_NOBODY;

	if (position != RING_NOBODY)
		forward->gone_ns[forward->ring->topology.members[position].index] = now.mono_ns;
	for (uint32_t i = 0; i < FORWARD_CALLS_MAX; i++)
		if (forward->calls[i].state == FORWARD_ASKED && forward->calls[i].member == member)
			on_lost(forward, now, &forward->calls[i]);
}

void
forward_restarted(struct forward *forward, struct now now, uint64_t member)
{
	uint16_t position = forward->ring ? ring_find_id(&forward->ring->topology, member) : RING_NOBODY;

	if (position != RING_NOBODY) /* later than any job of this round */
		forward->restarted_ns[forward->ring->topology.members[position].index] = now.mono_ns + 1;
	forward_gone(forward, now, member);
}

void
forward_message(struct forward *forward, struct now now, uint64_t from, struct view message)
{
	struct reader in = reader_of(message.data, message.len);
	struct call_record record;

	while (call_record_next(&in, &record)) {
		if (record.kind == CALL_ASK)
			forward_run(forward, now, from, &record);
		else if (record.kind == CALL_BATCH)
			forward_ask_run(forward, now, from, &record);
		else if (record.kind == CALL_HELD)
			forward_flow_held(forward, now, from, &record);
		else if (record.kind == CALL_PULL)
			forward_held_pull(forward, now, from, &record);
		else if (record.kind == CALL_PART)
			forward_parts_take(forward, now, from, &record);
		else if (record.kind == CALL_PART_TAKEN)
			forward_parts_on_taken(forward, now, from, &record);
		else if (record.kind == CALL_WORKING)
			forward_working_on_report(forward, now, from, record.call);
		else
			forward_answer(forward, now, from, &record);
	}
	forward->counters.malformed += in.failed;
}

struct mail *
forward_mail(struct forward *forward)
{
	return mail_line_take(&forward->mail);
}

/* --- time ------------------------------------------------------------------------------------ */

static enum op_status
status_of(const struct forward_call *call)
{
	return call->state == FORWARD_ASKED ? OP_STATUS_OWNER_TIMEOUT :
	    call->state == FORWARD_WAITING ? call->why : OP_STATUS_BUSY_LINK_FULL;
}

/* Calls that wait for their turn outlive the deadline; all others fail. */
static void
give_up(struct forward *forward, struct now now, struct forward_job *job)
{
	struct forward_call *next;

	for (struct forward_call *call = job->calls; call; call = next) {
		next = call->after;
		if (forward_flow_outlives_deadline(call))
			continue;
		forward_flow_timed_out(forward, call);
		forward_call_fail(forward, call, call->ops, status_of(call));
		forward_call_end(forward, call);
		if (job->ask) /* later requests must not overtake those that have timed out */
			forward_fail_later(job);
	}
	if (job->calls) {
		forward_extend(forward, now, job);
		return;
	}
	forward_fail_later(job);
	job_finish(forward, now, job);
}

static void
retry(struct forward *forward, struct now now)
{
	struct forward_call *call = forward_queue_take(&forward->waiting);
	struct forward_job *job = call->job;
	uint64_t ops = call->ops, member = call->member;

	call->state = FORWARD_ASKED; /* in no queue: it may end */
	if (!job) {
		forward_call_release(forward, call);
		return;
	}
	forward_call_end(forward, call);
	if (ops & job->flushes)
		forward_flush_retry(forward, job, member, ops);
	else
		ask_again(forward, now, job, ops);
	forward_finish_if_done(forward, now, job);
}

static void
note_replaced(struct forward *forward, const struct ring_table *table)
{
	memset(forward->replaced, 0, sizeof forward->replaced);
	for (uint32_t slot = 0; table->copied && slot < SLOT_COUNT; slot++)
		if (table->synced[slot] & 1 && (table->synced[slot] | table->eligible[slot]) > 1)
			forward->replaced[table->owners[0][slot] / 64] |= 1ull << table->owners[0][slot] % 64;
}

/*
 * A member that was asked does not lead these slots any more. If it died, nobody would say so for a while; if not, its answer may still be on its way. Numbered
 * writes may be run by the new leader, who knows what was executed.
 */
static bool
is_moved(struct forward *forward, struct now now, const struct forward_call *call)
{
	uint32_t count = parse(forward, now, call->job);
	bool moved = false;

	for (uint32_t i = 0; i < count && !moved; i++) {
		uint16_t owner = call->ops >> forward->requests[i].index & 1 ? owner_of(forward, call->job->mail, &forward->requests[i]) : RING_NOBODY;

		moved = owner != RING_NOBODY && forward->ring->topology.members[owner].id != call->member;
	}
	return moved && forward_is_numbered(forward, count, call->ops);
}

static void
follow_leaders(struct forward *forward, struct now now)
{
	for (uint32_t i = 0; i < FORWARD_CALLS_MAX; i++) {
		struct forward_call *call = &forward->calls[i];

		if (call->state == FORWARD_ASKED && call->job->mail->target == 0 &&
		    (call->ops & call->job->flushes) == 0 && call->epoch != forward->ring->topology.epoch && is_moved(forward, now, call))
			on_lost(forward, now, call);
	}
}

void
forward_ring(struct forward *forward, struct now now, const struct ring_snapshot *ring)
{
	const struct forward_call *last;

	forward->ring = ring;
	forward->self = ring_find_id(&ring->topology, forward->config.self);
	note_replaced(forward, &ring->table);
	forward_flow_reroute(forward, now);
	last = forward->waiting.last;
	forward_flush_follow(forward, now);
	if (ring->exact)
		follow_leaders(forward, now);
	while (last && forward->waiting.first) {
		bool end = forward->waiting.first == last;

		retry(forward, now);
		if (end)
			break;
	}
}

void
forward_tick(struct forward *forward, struct now now)
{
	while (forward->first_job && forward->first_job->deadline_ns <= now.mono_ns)
		give_up(forward, now, forward->first_job);
	while (forward->waiting.first &&
	    (!forward->waiting.first->job || forward->waiting.first->retry_ns <= now.mono_ns))
		retry(forward, now);
	forward_held_expire(forward, now);
	forward_parts_expire(forward, &now);
	forward_working_report(forward, now);
}

uint64_t
forward_deadline(const struct forward *forward)
{
	uint64_t deadline = forward->first_job ? forward->first_job->deadline_ns : UINT64_MAX;

	if (forward->waiting.first && forward->waiting.first->retry_ns < deadline)
		deadline = forward->waiting.first->retry_ns;
	if ((forward->home.first || forward->asks.first || forward->notice_count > 0 || forward->clogged_count > 0) &&
	    forward->again_ns < deadline)
		deadline = forward->again_ns;
	if (forward->flow.first)
		deadline = now_earlier(deadline, forward->flow.due_ns);
	if (forward->asks_held.first)
		deadline = now_earlier(deadline, forward->asks_held.first->expiry_ns);
	return deadline;
}
