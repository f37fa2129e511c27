/* Finds what must not be retried: writes that native clients have settled, and reads before writes in doubt. */
#include "forward/state.h"

#include "ring/slot.h"

static struct forward_floor *
floor_of(struct forward *forward, uint64_t client)
{
	return &forward->floors[client * 0x9e3779b97f4a7c15ull >> 32 & (FORWARD_FLOORS - 1)];
}

static void
note_floor(struct forward *forward, const struct request *request)
{
	struct forward_floor *floor = floor_of(forward, request->client);

	if (floor->client != request->client)
		*floor = (struct forward_floor){ .client = request->client };
	if (floor->floor < request->floor)
		floor->floor = request->floor;
}

static bool
is_settled(struct forward *forward, const struct request *request)
{
	const struct forward_floor *floor = floor_of(forward, request->client);

	return (request->flags & REQUEST_ONCE) && floor->client == request->client && request->sequence < floor->floor;
}

void
forward_note_settled(struct forward *forward, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (forward->requests[i].flags & REQUEST_ONCE)
			note_floor(forward, &forward->requests[i]);
}

uint64_t
forward_settled(struct forward *forward, uint32_t count)
{
	uint64_t settled = 0;

	for (uint32_t i = 0; i < count; i++)
		if (is_settled(forward, &forward->requests[i]))
			settled |= 1ull << forward->requests[i].index;
	return settled;
}

uint64_t
forward_repeatable(const struct forward *forward, uint32_t count, uint64_t ops)
{
	struct slot_set written = { { 0 } }; /* a frame may name slots that do not exist */

	for (uint32_t i = count; i > 0; i--) {
		const struct request *request = &forward->requests[i - 1];

		if (!(ops >> request->index & 1))
			continue;
		if (op_is_write(request->op))
			slot_set_add(&written, request->slot % SLOT_COUNT);
		else if (slot_set_has(&written, request->slot % SLOT_COUNT))
			ops &= ~(1ull << request->index);
	}
	return ops;
}

bool
forward_is_numbered(const struct forward *forward, uint32_t count, uint64_t ops)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct request *request = &forward->requests[i];

		if ((ops >> request->index & 1) && op_is_write(request->op) && !(request->flags & REQUEST_ONCE))
			return false;
	}
	return true;
}
