#include "serve/notify/holds.h"

#include "serve/state.h"

enum { RUN_LEN = 256 << 10, SWEEP_NS_PER_HOLD = 1000 };

struct hold {
	struct hold *next;
	struct crate *crate;
	uint64_t since_ns;
	uint32_t connection;
	uint16_t pins, pins_seen;
};

_Static_assert(STRING_LEN_MAX / RUN_LEN < UINT16_MAX, "each run has a pin");

bool
holds_put(struct serve *serve, const struct now *now, uint32_t connection, struct crate *crate)
{
	struct notice_queue *queue = &serve->notices.queues[connection];
	struct hold *hold = blocks_take(serve->streams.blocks, sizeof *hold);

	if (!hold)
		return false;
	*hold = (struct hold){ serve->holds.first, crate, now->mono_ns, .connection = connection };
	serve->holds.first = hold;
	crate_hold(crate);
	if (queue->crate_bytes == 0)
		queue->progress_ns = now->mono_ns;
	queue->crate_bytes += crate->payload.len;
	for (struct view rest = crate->payload, run; rest.len > 0; rest = view_after(rest, run.len)) {
		run = view_of(rest.data, rest.len < RUN_LEN ? rest.len : RUN_LEN);
		if (!outq_put_lasting(serve->streams.blocks, &queue->pending, run, &hold->pins))
			return false;
		hold->pins_seen = ++hold->pins;
	}
	return true;
}

static bool
is_room_wanted(struct serve *serve)
{
	bool is_wanted = false;

	for (uint32_t origin = 0; origin < ORIGINS; origin++) {
		const uint32_t refusals = serve->pubsub.broker->rings[origin]->crates.refusals;

		is_wanted |= refusals != serve->holds.refusals[origin];
		serve->holds.refusals[origin] = refusals;
	}
	return is_wanted;
}

static bool
is_overdue(const struct hold *hold, const struct notice_queue *queue, const struct now *now)
{
	return now->mono_ns > queue->progress_ns + HOLD_STALL_MS * NS_PER_MS ||
	    now->mono_ns > hold->since_ns + HOLD_AGE_MS * NS_PER_MS;
}

/* A connection that has ended has cleared its output, so a hold with pins still belongs to its connection. */
void
holds_sweep(struct serve *serve, const struct now *now)
{
	struct holds *holds = &serve->holds;

	if (!holds->first || now->mono_ns < holds->next_ns)
		return;
	holds->next_ns = now->mono_ns;
	for (struct hold **link = &holds->first, *hold; (hold = *link) != NULL; holds->next_ns += SWEEP_NS_PER_HOLD) {
		struct notice_queue *queue = &serve->notices.queues[hold->connection];

		if (hold->pins != hold->pins_seen)
			queue->progress_ns = now->mono_ns;
		if ((hold->pins_seen = hold->pins) > 0) {
			link = &hold->next;
			continue;
		}
		*link = hold->next;
		queue->crate_bytes -= hold->crate->payload.len;
		crate_let_go(hold->crate);
		blocks_give(serve->streams.blocks, hold, sizeof *hold);
	}
	for (const struct hold *hold = is_room_wanted(serve) ? holds->first : NULL; hold; hold = hold->next)
		if (hold->pins > 0 && is_overdue(hold, &serve->notices.queues[hold->connection], now))
			notices_lose_subscriber(serve, &serve->notices.queues[hold->connection]);
}

void
holds_deinit(struct holds *holds)
{
	for (; holds->first; holds->first = holds->first->next)
		crate_let_go(holds->first->crate);
}
