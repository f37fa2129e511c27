#include "serve/pass.h"

#include "serve/isolation.h"

void
pass_note_parsed(const struct serve *serve, const struct burst *burst, struct ask *ask, uint64_t stamp)
{
	ask->since = serve->tracks.round;
	ask->epoch = serve->ring ? serve->ring->snapshot.topology.epoch : 0;
	ask->parsed_ns = burst->now.mono_ns;
	ask->stamp = stamp;
}

/* What others have answered was not to be run again, but composers look at operations too. */
static void
restore_ops(struct request *requests, const struct ask *ask)
{
	for (uint32_t i = 0; i < ask->count; i++)
		requests[i].op = ask->requests[i].op;
}

static void
inherit(struct ask *ask, const struct ask *former)
{
	restore_ops(ask->requests, former);
	ask->since = former->since;
	ask->epoch = former->epoch;
	ask->parsed_ns = former->parsed_ns;
	ask->unsure = former->unsure;
	ask->repeats = former->repeats;
	ask->forwarded_ns = former->forwarded_ns;
	for (uint32_t i = 0; former->flushed && i < ask->count; i++)
		ask->ops |= (uint64_t)(ask->requests[i].op == OP_FLUSH) << i;
}

struct ask *
pass_keep(struct serve *serve, struct burst *burst, const struct frame *frame, const struct asker *asker,
    struct ask *former)
{
	struct ask *ask = ask_take(asker->blocks, frame->input, burst->requests + frame->first, frame->count);
	uint64_t deferred;

	if (!ask)
		return NULL;
	deferred = frame->rereads ? isolation_take_deferred(ask->requests, ask->count) : 0;
	ask->waits = deferred != 0; /* this sends reads to their owners */
	ask->id = asker->id;
	ask->service = asker->service;
	pass_note_parsed(serve, burst, ask, frame->stamp);
	for (uint32_t i = 0; i < ask->count; i++)
		ask->requests[i].index = (uint8_t)i;
	ask_keep(ask, burst->responses + frame->first, UINT64_MAX >> (64 - frame->count) & ~deferred);
	if (former) {
		inherit(ask, former);
		ask_release(serve, former);
	}
	return ask;
}

uint64_t
pass_end_wait(struct serve *serve, struct burst *burst, const struct frame *frame, const struct ask *ask)
{
	const uint64_t waited_ns = burst->now.mono_ns - ask->parsed_ns;

	restore_ops(burst->requests + frame->first, ask);
	ask_doubt(ask, burst->responses + frame->first);
	condition_explain(serve, burst->requests + frame->first, burst->responses + frame->first, frame->count);
	insight_note_spike(serve->insight, &burst->now, SPIKE_WAIT, waited_ns);
	return waited_ns;
}
