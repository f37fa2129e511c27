#include "client/downgrade.h"

#include <errno.h>
#include <string.h>

#include "client/handle.h"

static void
on_statistics(struct slipring *handle, const struct completion *completion)
{
	static const char counter[] = "sealed_frames ";
	const struct view page = completion->result.value;
	struct downgrade *downgrade = &handle->downgrade;
	const uint32_t first = downgrade->line;

	for (uint32_t i = 0; i < page.len; i++)
		downgrade->line += page.data[i] == '\n';
	downgrade->has_failed = completion->status != SLIPRING_OK || downgrade->line == first ||
	    memmem(page.data, page.len, counter, sizeof counter - 1);
	downgrade->is_proven = !downgrade->has_failed && downgrade->line >= completion->result.total_len;
}

/* Returns the node that has seemed unable to seal, or NULL. */
static struct node *
suspect(const struct slipring *handle)
{
	for (uint32_t i = 0; i < handle->active_count; i++)
		if (handle->active[i]->path->network_error == EPROTONOSUPPORT)
			return handle->active[i]->path->node;
	return NULL;
}

static void
open_lane(struct slipring *handle, uint64_t now_ns)
{
	struct node *node = suspect(handle);
	struct lane *lane = node ? lane_create(handle, node, 0, 1) : NULL;

	handle->downgrade = (struct downgrade){ .lane = lane, .next_ns = now_ns + DOWNGRADE_GAP_MS * NS_PER_MS };
	if (!lane)
		return;
	lane->own = true;
	session_destroy(lane->direct.session);
	lane->direct.session = NULL;
}

static void
begin_signing(struct slipring *handle)
{
	handle->options.sealed = handle->options.may_sign = false;
	for (uint32_t i = 0; i < handle->lane_count; i++)
		lane_renew(handle->lanes[i]);
	if (handle->refresh.lane)
		lane_renew(handle->refresh.lane);
}

void
downgrade_step(struct slipring *handle, uint64_t now_ns)
{
	struct downgrade *downgrade = &handle->downgrade;

	if (downgrade->is_proven && handle->options.may_sign)
		begin_signing(handle);
	if (downgrade->has_failed || !handle->options.may_sign)
		downgrade_close(handle);
	if (downgrade->wanted && !downgrade->lane && now_ns >= downgrade->next_ns)
		open_lane(handle, now_ns);
	if (downgrade->lane && !lane_busy(downgrade->lane))
		lane_queue(downgrade->lane, &(struct request){ .op = OP_STATS, .offset = downgrade->line },
		    &(struct lane_order){ .run = on_statistics }, now_ns);
}

uint64_t
downgrade_deadline(const struct slipring *handle)
{
	const struct downgrade *downgrade = &handle->downgrade;

	if (downgrade->lane)
		return lane_busy(downgrade->lane) ? UINT64_MAX : 0;
	return downgrade->wanted ? downgrade->next_ns : UINT64_MAX;
}

void
downgrade_close(struct slipring *handle)
{
	struct downgrade *downgrade = &handle->downgrade;

	if (downgrade->lane) {
		lane_deactivate(downgrade->lane);
		lane_destroy(downgrade->lane);
	}
	*downgrade = (struct downgrade){ .next_ns = downgrade->next_ns };
}
