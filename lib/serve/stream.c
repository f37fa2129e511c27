#include "serve/stream.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/prefetch.h"
#include "serve/access.h"
#include "serve/ask.h"
#include "serve/insight/clients.h"
#include "serve/level.h"
#include "serve/notify/blocked.h"
#include "serve/notify/notify.h"
#include "serve/notify/send_away.h"
#include "serve/pass.h"
#include "serve/pipeline.h"
#include "serve/room.h"

/* A turn at work. */
struct visit {
	struct serve *serve;
	struct burst *burst;
	struct turn *turn;
	struct stream *stream;
	const struct stream_protocol *protocol;
	bool is_held; /* the next command must wait, and passes before it are in flight */
};

bool
streams_init(struct streams *streams, uint32_t connections_max)
{
	*streams = (struct streams){ .size = connections_max };
	if (connections_max == 0)
		return true;
	streams->table = calloc(connections_max, sizeof *streams->table); /* pages come with their first use */
	return streams->table != NULL;
}

static const struct stream_protocol *
protocol_of(const struct serve *serve, uint8_t service)
{
	return service < SERVICE_ASK ? serve->config.protocols[service] : NULL;
}

void
stream_leave(struct serve *serve, uint8_t service, struct stream_state *state, struct stream_body *body)
{
	protocol_of(serve, service)->release(state, serve->streams.blocks);
	if (body)
		body_release(serve, serve->streams.blocks, body);
}

void
stream_abandon(struct serve *serve, struct ask *ask)
{
	const struct stream_protocol *protocol = protocol_of(serve, ask->service);

	if (protocol->abandon)
		protocol->abandon(&(struct stream_reply){ .requests = ask->requests, .responses = ask->responses,
		    .count = ask->count, .state = &ask->state, .facts = &serve->facts.facts });
}

/* The connection is gone. What its ask may still refer to stays until that is home. */
static ON_WORKER void
end(struct serve *serve, struct stream *stream)
{
	struct ask *ask;

	if (stream->service == 0)
		return;
	sample_connection(serve, serve->streams.now_ns, (uint32_t)(stream - serve->streams.table));
	if (serve->notifies)
		notify_close(serve, (uint32_t)(stream - serve->streams.table));
	clients_note_paused(serve, (uint32_t)(stream - serve->streams.table), false);
	facts_close(serve, (uint32_t)(stream - serve->streams.table));
	while (stream->ask && stream->ask->place == ASK_AHEAD) { /* these refer to nothing of the connection */
		ask = pipeline_take(serve, stream);
		ask->abandoned = true;
		if (ask->ready)
			ask_release(serve, ask);
	}
	ask = stream->ask;
	if (ask) {
		ask->abandoned = true;
		ask->state = stream->state;
		ask->body = stream->body;
		if (ask->ready)
			ask_release(serve, ask);
	} else {
		stream_leave(serve, stream->service, &stream->state, stream->body);
	}
	stream->service = 0;
}

void
streams_deinit(struct serve *serve)
{
	for (uint32_t i = 0; serve->streams.blocks && i < serve->streams.size; i++)
		end(serve, &serve->streams.table[i]);
	free(serve->streams.table);
}

static bool
has_room(const struct burst *burst)
{
	return burst->pass_count < BURST_PASSES_MAX && burst->request_count + FRAME_OPS_MAX <= BURST_REQUESTS_MAX;
}

static void
add_frame(struct visit *v, struct view input, uint32_t count, uint64_t stamp)
{
	struct burst *burst = v->burst;
	struct datagram *datagram = &burst->passes[burst->pass_count++];
	struct frame *frame = &burst->frames[burst->frame_count++];

	*datagram = (struct datagram){ .service = v->stream->service };
	datagram->peer = v->turn->peer; /* in the initializer, GCC would copy it through the stack and stall */
	*frame = (struct frame){ .datagram = datagram, .first = burst->request_count, .count = (uint16_t)count,
		.service = v->stream->service, .proven = true, .turn = v->turn, .input = input, .stamp = stamp };
	if (__builtin_expect(v->stream->body != NULL, 0)) /* body_claim() may have staged a removal */
		frame->uncommitted = v->stream->body->parsed && v->stream->body->status != OP_STATUS_OK;
	burst->request_count += count;
}

/* A single GET on a node of one worker and without a cluster needs no plan, no room and no budget. */
static inline bool
is_lone_get(const struct visit *v, const struct request *requests, uint32_t count)
{
	return count == 1 && requests->op == OP_GET && v->serve->config.worker_count == 1 &&
	    !v->serve->config.ring && !v->stream->body && !v->serve->steps.is_closed;
}

static inline struct stream_client *
client_of(const struct serve *serve, const struct turn *turn)
{
	return &serve->facts.table[turn->id.index].client;
}

static inline ON_WORKER void
note_arrival(struct visit *v, const struct request *requests, uint32_t count)
{
	struct stream_client *client = client_of(v->serve, v->turn);
	const struct request *last = &requests[count - 1];

	if (last->op != OP_PART) { /* the rest of a long reply */
		client->last_verb = last->verb;
		client->last_op = last->op;
	}
	if (!v->protocol->counts_commands && serve_is_monitored(v->serve))
		monitor_show(v->serve, &v->burst->now, &v->turn->peer, requests, count);
}

static void
refuse_connection(const struct serve *serve, struct turn *turn, const char *what)
{
	refusal_note(&serve->facts.facts.refusals, what, &turn->peer,
	    "no memory left for connections; the connection is closed", REMEDY_TCP_MEMORY);
	turn->abort = true;
}

/*
 * Adds the pass to the connection's pipeline. A pipeline begins only if more input is there: a client that waits for
 * these replies gains nothing. False: the pass goes its way alone.
 */
static ON_WORKER bool __attribute__((noinline))
join_pipeline(struct visit *v, const struct stream_pass *pass, uint64_t stamp)
{
	struct serve *serve = v->serve;
	struct ask *ask = NULL;

	if (pipeline_admits(serve, v->turn, v->stream, pass))
		ask = pipeline_send(serve, v->turn, v->stream, pass);
	if (!ask && !v->stream->ask)
		return false;
	if (!ask)
		ask = pipeline_park(serve, v->burst, v->turn, v->stream, pass);
	if (ask) {
		pass_note_parsed(serve, v->burst, ask, stamp);
		return true;
	}
	numbers_settle(&serve->numbers, pass->requests, pass->count);
	refuse_connection(serve, v->turn, "a pipeline");
	return true;
}

/* The pass waits for others, or becomes a frame. */
static ON_WORKER void
go(struct visit *v, const struct stream_pass *pass)
{
	const struct view input = view_of(pass->input.data, pass->consumed);
	const uint32_t count = pass->count;
	struct burst *burst = v->burst;
	struct stream *stream = v->stream;
	struct request *requests = burst->requests + burst->request_count;
	uint64_t stamp = 0;
	struct asker asker;

	if (__builtin_expect(v->serve->config.acl != NULL, 0) && stream->service != SERVICE_RESP)
		access_filter_pass(v->serve, burst, count);
	note_arrival(v, requests, count);
	if (timing_is_due(&v->serve->timing, burst->now.mono_ns, count))
		stamp = timing_stamp_pass(&v->serve->timing, burst->now.mono_ns, burst->requests + burst->request_count, count);
	if (is_lone_get(v, requests, count)) {
		add_frame(v, input, count, stamp);
		return;
	}
	if (!pass_admit(v->serve, burst, count))
		send_away(v->serve, v->turn->id.index);
	if (__builtin_expect(stream->ask || (v->serve->copied && (pass->body || input.len < pass->input.len)), 0) &&
	    join_pipeline(v, pass, stamp))
		return;
	asker = asker_of_turn(v->turn);
	stream->ask = pass_route(v->serve, burst, &asker, input, count,
	    stream->body && stream->body->parsed && stream->body->item, stamp);
	if (stream->ask) {
		if (stream->body && stream->body->parsed)
			body_offer(stream->body, stream->ask);
		v->turn->pause = true;
		return;
	}
	if (stream->body && stream->body->parsed)
		body_claim(v->serve, &burst->now, stream->body, &burst->requests[burst->request_count],
		    &burst->responses[burst->request_count]);
	add_frame(v, input, count, stamp);
}

/* The connection's next bytes are the value's; it ends when they will not come. */
static void
give_room(struct visit *v)
{
	struct stream_body *body = v->stream->body;
	struct turn *turn = v->turn;

	turn->room = body_room(v->serve, body, &body->given);
	turn->room_len = body->given;
	turn->close |= turn->finished && turn->input.len - turn->consumed < body->given;
}

/* Whether the connection reads on. If not, resume() gives the room for a body. */
static bool
reads_on(const struct stream *stream)
{
	const struct ask *ask = stream->ask;

	while (ask && ask->place == ASK_AHEAD)
		ask = ask->behind;
	return !ask;
}

static ON_WORKER void
begin_body(struct visit *v, const struct stream_pass *pass)
{
	v->stream->body = body_begin(v->serve, &v->burst->now, v->turn->blocks, pass);
	if (!v->stream->body)
		refuse_connection(v->serve, v->turn, "a write");
	else if (reads_on(v->stream))
		give_room(v);
}

/* Its request is the pass's first; a body without room is answered before anybody is asked. */
static ON_WORKER void
end_body(struct visit *v, uint32_t count)
{
	struct stream_body *body = v->stream->body;

	body->parsed = true;
	if (count == 0) {
		body_release(v->serve, v->turn->blocks, body);
		v->stream->body = NULL;
	} else if (body->status != OP_STATUS_OK && !v->stream->ask) { /* else unpark() does this */
		body_claim(v->serve, &v->burst->now, body, &v->burst->requests[v->burst->request_count],
		    &v->burst->responses[v->burst->request_count]);
	}
}

/* Parses from what is unread. False: nothing more of this turn in this burst. */
static ON_WORKER bool
take_pass(struct visit *v)
{
	struct turn *turn = v->turn;
	struct stream *stream = v->stream;
	struct view input = view_after(turn->input, turn->consumed);
	struct stream_pass pass;
	bool body = stream->body != NULL;

	pass.now = &v->burst->now;
	pass.input = input;
	pass.finished = turn->finished;
	pass.is_ahead = stream->ask != NULL;
	pass.state = &stream->state;
	pass.blocks = turn->blocks;
	pass.facts = facts_visit(v->serve, turn, &v->burst->now);
	pass.requests = v->burst->requests + v->burst->request_count;
	pass.body_done = body;
	if (body) {
		pass.body_value = body_value(stream->body);
		pass.body_request = stream->body->request;
	}
	pass.count = pass.consumed = pass.wanted = pass.body_len = 0;
	pass.close = pass.more = pass.settle = pass.body = pass.is_held = pass.lacks_memory = false;
	pass.body_room = NULL;
	v->protocol->parse(&pass);
	CHECK(pass.consumed <= input.len && pass.count <= FRAME_OPS_MAX);
	turn->consumed += pass.consumed;
	turn->wanted = pass.wanted;
	client_of(v->serve, turn)->bytes_in += pass.consumed;
	if (body && pass.consumed + pass.count > 0)
		end_body(v, pass.count);
	if (pass.count > 0)
		go(v, &pass);
	if (pass.body && !pass.close)
		begin_body(v, &pass);
	/* No whole command will come any more. */
	stream->closing = pass.close || (turn->finished && !pass.more && !pass.body);
	if (__builtin_expect(pass.close, 0))
		facts_hang_up(v->serve, turn->id.index);
	if (stream->ask) {
		if (!pipeline_is_open(stream))
			return false;
		v->is_held = pass.is_held && pass.count == 0;
		turn->again = !v->is_held && pass.more && pass.count + pass.consumed > 0;
		return turn->again && !stream->body && !stream->closing && !turn->abort;
	}
	turn->close |= stream->closing;
	if (__builtin_expect(pass.is_held, 0) && pass.count == 0) {
		clients_hold(v->serve, turn, pass.lacks_memory);
		return false;
	}
	if (turn->close || turn->abort || stream->body || !pass.more || pass.count + pass.consumed == 0) {
		turn->again = !turn->close && (pass.more || (stream->body && stream->body->parsed)) && pass.count + pass.consumed > 0;
		return false;
	}
	/* Its answers may have to wait for a commit, or for reads that are repeated. */
	turn->again = pass.settle || v->serve->commit_wait || v->serve->reads_others;
	return !turn->again;
}

static ON_WORKER void
take_passes(struct visit *v)
{
	for (uint32_t n = 0; n < STREAM_PASSES_MAX; n++) {
		if (!has_room(v->burst) || (v->stream->ask && !pipeline_has_room(v->serve, v->stream->ask)))
			break;
		if (!take_pass(v))
			return;
	}
	v->turn->again = true;
}

/* What was asked for is there: the pass is run. */
static ON_WORKER void
resume(struct visit *v)
{
	struct stream *stream = v->stream;
	struct ask *ask = stream->ask;
	struct turn *turn = v->turn;

	if (!ask->ready) {
		turn->pause = true;
		return;
	}
	turn->again = true;
	if (!has_room(v->burst))
		return;
	turn->pause = !ask_restore(v->serve, v->burst, ask);
	turn->again = !turn->pause && !stream->closing;
	if (turn->pause)
		return;
	if (stream->body && stream->body->parsed)
		body_claim(v->serve, &v->burst->now, stream->body, &v->burst->requests[v->burst->request_count],
		    &v->burst->responses[v->burst->request_count]);
	turn->may_cork = ask->was_held && turn->again && turn->input.len > 0;
	add_frame(v, view_of(ask->bytes, ask->bytes_len), ask->count, ask->stamp);
	v->burst->frames[v->burst->frame_count - 1].uncommitted |= ask->flushed;
	v->burst->frames[v->burst->frame_count - 1].rereads = ask->has_later;
	if (stream->body && !stream->body->parsed) {
		turn->again = false;
		give_room(v);
	}
	turn->close |= stream->closing;
}

/* More of the value. False: not all of it is there. */
static ON_WORKER bool
fill(struct visit *v)
{
	struct stream_body *body = v->stream->body;
	struct turn *turn = v->turn;

	if (body->given > 0 && turn->filled < body->given) {
		turn->close = turn->finished; /* the rest will not come */
		return false;
	}
	client_of(v->serve, turn)->bytes_in += body->given;
	v->serve->facts.table[turn->id.index].unsampled += body->given;
	body->filled += body->given;
	body->given = 0;
	if (body->filled < body->len) {
		give_room(v);
		return false;
	}
	if (body->lent) {
		body_release(v->serve, turn->blocks, body);
		v->stream->body = NULL;
	}
	return true;
}

/* All passes before the parked one are answered, so it is treated as if it had just been parsed. */
static ON_WORKER void
unpark(struct visit *v)
{
	struct stream_body *body = v->stream->body;
	struct ask *ask = v->stream->ask;

	ask->place = ASK_ALONE;
	if (body && body->parsed && body->status != OP_STATUS_OK) {
		body_claim(v->serve, &v->burst->now, body, ask->requests, ask->responses);
		ask->answered |= ask->requests->op == OP_ANSWERED;
	}
	if (serve_read_level(v->serve) != LEVEL_DEFAULT)
		level_set_reads(serve_read_level(v->serve), ask->requests, ask->count);
	ask->waits = budget_applies(ask->requests, ask->count) ||
	    room_lacks(v->serve, &v->burst->now, ask->requests, ask->count);
}

/* Adds frames for the finished passes at the head of the pipeline. Returns the first other pass, or NULL. */
static ON_WORKER struct ask *
answer_passes(struct visit *v)
{
	struct ask *ask = v->stream->ask;

	for (uint32_t n = 0; n < STREAM_PASSES_MAX && ask && ask->place == ASK_AHEAD && ask->ready; n++) {
		const bool has_early_writes = pipeline_has_early_writes(ask);

		if (!has_room(v->burst) || (has_early_writes && n > 0))
			break;
		if (has_early_writes)
			pipeline_renew(v->serve, ask);
		if (!ask_restore(v->serve, v->burst, ask))
			break;
		add_frame(v, view_of(ask->bytes, ask->bytes_len), ask->count, ask->stamp);
		v->burst->frames[v->burst->frame_count - 1].uncommitted = false; /* the stream's body is a later pass's */
		ask = ask->behind;
	}
	return ask;
}

/* Decides when a connection with a pipeline has its next turn. `rest` is what answer_passes() has returned. */
static ON_WORKER void
follow_pipeline(struct visit *v, const struct ask *rest)
{
	struct stream *stream = v->stream;
	struct turn *turn = v->turn;
	const bool is_filling = stream->body && stream->body->given > 0;
	bool waits;

	stream->closing |= turn->close;
	turn->close = !rest && stream->closing;
	if (!rest) {
		turn->again = !turn->close;
		return;
	}
	waits = stream->closing || v->is_held || (!is_filling && !pipeline_has_room(v->serve, stream->ask));
	/* The bounds were checked with the passes that this burst answers, so another turn may find room. */
	turn->again = rest->ready || (turn->again && !waits) || (waits && rest != stream->ask);
	turn->pause = waits && !turn->again;
}

/* The turn of a connection whose passes are in flight. */
static ON_WORKER void __attribute__((noinline))
advance_pipeline(struct visit *v)
{
	struct stream *stream = v->stream;
	const struct ask *rest = answer_passes(v);

	if (!stream->closing && reads_on(stream) && (!stream->body || fill(v)) && rest)
		take_passes(v);
	follow_pipeline(v, rest);
}

static ON_WORKER void
begin(struct visit *v)
{
	CHECK(v->stream->service == 0);
	*v->stream = (struct stream){ .generation = v->turn->id.generation, .service = v->turn->service };
	facts_open(v->serve, v->turn, &v->stream->state);
	if (v->serve->config.acl)
		access_open(v->serve, v->turn);
}

static ON_WORKER void
take_turn(struct serve *serve, struct burst *burst, struct turn *turn)
{
	struct visit v = { serve, burst, turn, &serve->streams.table[turn->id.index],
		protocol_of(serve, turn->service), false };
	const struct facts_client *entry = &serve->facts.table[turn->id.index];

	CHECK(turn->id.index < serve->streams.size);
	if (!v.protocol) {
		turn->abort = true;
		return;
	}
	if (turn->opened && !turn->closed)
		begin(&v);
	if (v.stream->service == 0 || v.stream->generation != turn->id.generation)
		return; /* it ended before it had a turn */
	if (__builtin_expect(entry->is_sentinel | entry->must_leave, 0))
		serve->notifies = true; /* until the next round */
	if (__builtin_expect(serve->notifies, 0) && !turn->closed && !notify_begin_turn(serve, turn, v.stream))
		return;
	if (turn->closed) {
		end(serve, v.stream);
	} else if (!v.stream->ask) {
		if (!v.stream->body || fill(&v))
			take_passes(&v);
		if (__builtin_expect(pipeline_is_open(v.stream), 0))
			follow_pipeline(&v, v.stream->ask);
	} else if (v.stream->ask->place == ASK_AHEAD) {
		advance_pipeline(&v);
	} else {
		if (v.stream->ask->place == ASK_PARKED)
			unpark(&v);
		resume(&v);
	}
}

void
streams_parse(struct serve *serve, struct burst *burst)
{
	serve->streams.blocks = burst->turns[0].blocks;
	serve->streams.now_ns = burst->now.mono_ns;
	facts_refresh(serve, &burst->now);
	for (uint32_t i = 0; i < burst->turn_count; i++) {
		if (i + 1 < burst->turn_count)
			prefetch_read(&serve->streams.table[burst->turns[i + 1].id.index]);
		take_turn(serve, burst, &burst->turns[i]);
	}
}

/* What a pass needed until its reply was composed. */
static ON_WORKER void
settle(struct serve *serve, struct turn *turn, struct stream *stream)
{
	if (pipeline_is_open(stream)) {
		ask_release(serve, pipeline_take(serve, stream));
		return;
	}
	if (stream->ask) {
		ask_release(serve, stream->ask);
		stream->ask = NULL;
	}
	if (stream->body && stream->body->parsed) {
		body_release(serve, turn->blocks, stream->body);
		stream->body = NULL;
	}
}

static void
pause_turn(struct turn *turn, struct stream *stream)
{
	turn->pause = true;
	turn->again = turn->close = false;
	if (stream->body && !stream->body->parsed) { /* its room is given when the connection is resumed */
		stream->body->given = turn->room_len = 0;
		turn->room = NULL;
	}
}

struct ask *
stream_keep(struct serve *serve, struct burst *burst, const struct frame *frame)
{
	struct turn *turn = frame->turn;
	struct stream *stream = &serve->streams.table[turn->id.index];
	const struct asker asker = asker_of_turn(turn);
	struct ask *ask;

	CHECK(!pipeline_is_open(stream)); /* others have executed such a pass, and its reply is short */
	ask = pass_keep(serve, burst, frame, &asker, stream->ask);
	if (!ask)
		return NULL;
	stream->ask = ask;
	pause_turn(turn, stream);
	return ask;
}

/* The connection's next turn asks for the deferred reads (ask_restore). False: there is no memory to wait in. */
static ON_WORKER bool __attribute__((noinline))
defer_reads(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct ask *ask = stream_keep(serve, burst, frame);

	frame->rereads = false;
	if (!ask)
		return false;
	ask->ready = true;
	frame->turn->pause = false;
	frame->turn->again = true;
	frame->stamp = 0; /* the ask has it */
	return true;
}

/* The rest of the reply waits for its turn (budget.h), or for waiters. False: there is no memory to wait in. */
static ON_WORKER bool
defer_reply(struct serve *serve, struct burst *burst, struct frame *frame, bool awaits_waiters)
{
	struct stream *stream = &serve->streams.table[frame->turn->id.index];
	struct ask *ask = stream->ask ? stream->ask : stream_keep(serve, burst, frame);

	if (!ask)
		return false;
	ask_keep(ask, burst->responses + frame->first, (UINT64_MAX >> (64 - frame->count)) & ~ask->answered);
	ask->ops = 0;
	/* The client may be slow to read this much, and all connections share the control core's memory. */
	if (turn_output_len(frame->turn) > STREAM_LOAN_OUTPUT_MAX)
		ask_return_loan(ask);
	pause_turn(frame->turn, stream);
	if (awaits_waiters)
		blocked_hold(serve, frame->turn, ask);
	else
		budget_queue_reply(serve, ask);
	frame->stamp = 0; /* the ask has it */
	return true;
}

static inline ON_WORKER void
count_reply(struct serve *serve, const struct stream_reply *reply, uint32_t commands, uint32_t len)
{
	const uint32_t connection = reply->frame->turn->id.index;
	struct facts_client *entry = &serve->facts.table[connection];

	counter_add(serve->config.counters, COUNTER_COMMANDS, commands);
	entry->client.commands += commands;
	entry->client.bytes_out += len;
	entry->unsampled += commands * HOT_BYTES_LIKE_A_REQUEST + len + reply->input.len;
	if (__builtin_expect(entry->unsampled >= serve->sampler.gap * HOT_BYTES_LIKE_A_REQUEST, 0))
		sample_connection(serve, reply->now->mono_ns, connection);
}

static inline ON_WORKER void
compose(struct serve *serve, struct stream_reply *reply)
{
	const struct stream_protocol *protocol = protocol_of(serve, reply->frame->service);
	const uint32_t len_before = reply->out->len;

	if (__builtin_expect(protocol->compose(reply), 1))
		count_reply(serve, reply, protocol->counts_commands ? reply->commands : reply->count - reply->first -
		    reply->unfinished, reply->out->len - len_before);
	else if (reply->is_broken)
		reply->frame->turn->abort = true;
	else
		refuse_connection(serve, reply->frame->turn, "a reply");
}

/* After a reply that took work or is unfinished. */
static ON_WORKER void __attribute__((noinline))
account_reply(struct serve *serve, struct burst *burst, struct frame *frame, struct stream_reply *reply)
{
	struct turn *turn = frame->turn;
	uint32_t first = reply->first;

	if (turn->abort)
		reply->unfinished = 0;
	if (reply->unfinished && !defer_reply(serve, burst, frame, reply->awaits_waiters)) {
		reply->work_max = 0;
		compose(serve, reply);
		reply->first = first;
	}
	budget_charge_reply(serve, reply->work);
}

/* The connection gets passes until a long reply is complete, also if it was to end. */
static void __attribute__((noinline))
follow_long_reply(struct turn *turn, struct stream *stream, bool goes_on)
{
	if (turn->pause)
		return;
	stream->closes_later |= stream->closing;
	stream->closing = turn->close = !goes_on && stream->closes_later;
	turn->again = !turn->close;
	turn->wanted = 0;
}

void
stream_compose(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct turn *turn = frame->turn;
	struct stream *stream = &serve->streams.table[turn->id.index];
	bool asked = stream->ask && stream->ask->ready && stream->ask->bytes == frame->input.data;
	struct stream_reply reply = { .frame = frame, .input = frame->input, .requests = burst->requests + frame->first,
		.responses = burst->responses + frame->first, .count = frame->count, .now = &burst->now,
		.state = &stream->state, .blocks = turn->blocks, .out = turn->out, .facts = facts_visit(serve, turn, &burst->now) };

	if (__builtin_expect(frame->rereads, 0) && defer_reads(serve, burst, frame))
		return;
	reply.work_max = WORK_SLICE;
	if (__builtin_expect(serve->budget.active, 0) && !(asked && stream->ask->granted))
		reply.work_max = budget_reply_limit(serve);
	if (asked)
		reply.waited_ns = pass_end_wait(serve, burst, frame, stream->ask);
	if (__builtin_expect(stream_wants_key_count(&reply), 0))
		facts_count_keys(serve);
	if (!turn->abort)
		compose(serve, &reply);
	if (__builtin_expect(reply.work != 0 || reply.unfinished, 0))
		account_reply(serve, burst, frame, &reply);
	if (__builtin_expect(reply.goes_on || stream->closes_later, 0))
		follow_long_reply(turn, stream, reply.goes_on);
	if (__builtin_expect(serve->notifies || reply.tracks, 0))
		track_reply(serve, &reply, turn->id.index, asked ? stream->ask->since : serve->tracks.round);
	if (serve->numbers.floor != serve->numbers.next)
		numbers_settle(&serve->numbers, burst->requests + frame->first, frame->count);
	if (asked ? !reply.unfinished : !stream->ask && stream->body)
		settle(serve, turn, stream);
	if (__builtin_expect(serve->notifies || reply.tracks, 0))
		notify_end_pass(serve, turn, stream);
}
