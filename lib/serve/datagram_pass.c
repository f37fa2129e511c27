#include "serve/datagram_pass.h"

#include "proto/memcached/memcached.h"
#include "serve/access.h"
#include "serve/pass.h"

bool
datagram_passes_init(struct datagram_passes *passes, const struct serve_config *config)
{
	*passes = (struct datagram_passes){ 0 };
	return config->memcached_allow_count == 0 || blocks_init(&passes->blocks, DATAGRAM_PASSES_BYTES);
}

void
datagram_passes_deinit(struct serve *serve)
{
	while (serve->datagram_passes.ready.first)
		ask_release(serve, ask_line_take(&serve->datagram_passes.ready));
	blocks_deinit(&serve->datagram_passes.blocks);
}

static struct asker
asker_of_datagram(struct serve *serve)
{
	return (struct asker){ .blocks = &serve->datagram_passes.blocks, .service = SERVICE_MEMCACHED };
}

static void
note_sender(struct ask *ask, const struct frame *frame)
{
	ask->sender = (struct ask_sender){ frame->datagram->peer, frame->request_id, frame->verdict };
}

static void
add_frame(struct burst *burst, const struct frame *frame)
{
	burst->request_count += frame->count;
	burst->frame_count++;
}

/* --- arrival ---------------------------------------------------------------------------------- */

/* Returns false if the datagram is dropped. */
static bool
parse(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct datagram *datagram = frame->datagram;
	const struct serve_config *config = &serve->config;
	enum drop why = DROP_NONE;

	if (!admit_listed(config->memcached_allow, config->memcached_allow_count, datagram->peer.ip))
		why = DROP_MEMCACHED_SOURCE;
	else if (!memcached_parse(datagram, &burst->now, frame, burst->requests + burst->request_count, FRAME_OPS_MAX,
	    &serve->facts.facts.refusals))
		why = memcached_is_binary(datagram) ? DROP_MEMCACHED_BINARY : DROP_MEMCACHED_HEADER;
	else if (config->acl && !access_allows_frame(serve, burst, frame, 0))
		why = DROP_MEMCACHED_DENIED;
	if (why != DROP_NONE)
		pkt_drop(datagram->pkt, config->counters, why);
	return why == DROP_NONE;
}

static ON_WORKER void
take_datagram(struct serve *serve, struct burst *burst, struct datagram *datagram)
{
	const struct request *requests = burst->requests + burst->request_count;
	const struct asker asker = asker_of_datagram(serve);
	struct frame *frame = &burst->frames[burst->frame_count];
	struct ask *ask;

	*frame = (struct frame){ .datagram = datagram, .first = burst->request_count, .service = SERVICE_MEMCACHED,
		.proven = true, .input = view_of(datagram->payload, datagram->payload_len) };
	if (!parse(serve, burst, frame))
		return;
	datagram->pkt->disposition = PKT_DONE; /* the reply is in spares */
	if (frame->count == 0)
		return;
	counter_add(serve->config.counters, COUNTER_COMMANDS, frame->count);
	if (serve_is_monitored(serve))
		monitor_show(serve, &burst->now, &datagram->peer, requests, frame->count);
	if (timing_is_due(&serve->timing, burst->now.mono_ns, frame->count))
		frame->stamp = timing_stamp_pass(&serve->timing, burst->now.mono_ns, requests, frame->count);
	pass_admit(serve, burst, frame->count);
	ask = pass_route(serve, burst, &asker, frame->input, frame->count, 0, frame->stamp);
	if (ask)
		note_sender(ask, frame);
	else
		add_frame(burst, frame);
}

static ON_WORKER void
resume(struct serve *serve, struct burst *burst, struct ask *ask)
{
	struct datagram *datagram = &burst->passes[burst->pass_count];
	struct frame *frame = &burst->frames[burst->frame_count];

	if (!ask_restore(serve, burst, ask))
		return;
	*datagram = (struct datagram){ .payload = ask->bytes, .payload_len = (uint16_t)ask->bytes_len,
		.service = SERVICE_MEMCACHED, .peer = ask->sender.peer };
	*frame = (struct frame){ .datagram = datagram, .first = burst->request_count, .count = (uint16_t)ask->count,
		.service = SERVICE_MEMCACHED, .verdict = ask->sender.verdict, .proven = true,
		.uncommitted = ask->flushed, .rereads = ask->has_later, .stamp = ask->stamp,
		.request_id = ask->sender.request_id, .ask = ask, .input = view_of(ask->bytes, ask->bytes_len) };
	burst->pass_count++;
	add_frame(burst, frame);
}

void
datagram_passes_parse(struct serve *serve, struct burst *burst)
{
	struct ask_line *ready = &serve->datagram_passes.ready;

	for (uint32_t i = 0; i < burst->datagram_count; i++)
		if (burst->datagrams[i].service == SERVICE_MEMCACHED)
			take_datagram(serve, burst, &burst->datagrams[i]);
	/* The other half of the passes is left to connections. */
	while (ready->first && burst->pass_count < BURST_PASSES_MAX / 2 &&
	    burst->request_count + ready->first->count <= BURST_REQUESTS_MAX)
		resume(serve, burst, ask_line_take(ready));
}

/* --- departure -------------------------------------------------------------------------------- */

struct ask *
datagram_pass_keep(struct serve *serve, struct burst *burst, const struct frame *frame)
{
	const struct asker asker = asker_of_datagram(serve);
	struct ask *ask = pass_keep(serve, burst, frame, &asker, frame->ask);

	if (ask)
		note_sender(ask, frame);
	return ask;
}

void
datagram_pass_compose(struct serve *serve, struct burst *burst, struct frame *frame)
{
	const struct request *requests = burst->requests + frame->first;
	struct ask *rest = __builtin_expect(frame->rereads, 0) ? datagram_pass_keep(serve, burst, frame) : NULL;

	if (rest) {
		ask_finish(serve, burst, rest);
		return;
	}
	if (frame->ask)
		pass_end_wait(serve, burst, frame, frame->ask);
	burst->reply_count += memcached_compose(frame, requests, burst->responses + frame->first, &burst->now,
	    &burst->spares, &serve->facts.facts.refusals, burst->replies + burst->reply_count);
	if (serve->numbers.floor != serve->numbers.next)
		numbers_settle(&serve->numbers, requests, frame->count);
	if (frame->ask)
		ask_release(serve, frame->ask);
	timing_end(burst, frame->stamp);
}
