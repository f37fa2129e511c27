/*
 * stream_progress.c - how many of a stream's entries a group has read, and how many it has yet to read.
 *
 * The count includes entries that were trimmed away. It is unknown where XDEL may have left a gap. Monitoring relies on
 * Redis' rules for that, so these are the same.
 */
#include "serve/redis/types/stream.h"

struct stream_extent
stream_extent_of(struct xstream *stream)
{
	return (struct stream_extent){ xstream_first_id(stream), xstream_last_id(stream), stream->max_deleted,
		(int64_t)xstream_added(stream), xstream_count(stream) };
}

/* Counts of a forged stream may be anything. */
static int64_t
minus(int64_t a, int64_t b)
{
	return (int64_t)((uint64_t)a - (uint64_t)b);
}

static bool
has_gap(const struct stream_extent *extent)
{
	return extent->count > 0 && !xid_is_below(extent->max_deleted, extent->first);
}

static bool
is_still_counting(const struct xgroup *group, const struct stream_extent *extent)
{
	return group->entries_read != XGROUP_UNKNOWN && !xid_is_below(group->last_id, extent->first) &&
	    (!has_gap(extent) || xid_is_below(extent->max_deleted, group->last_id));
}

/* The entries that were added up to an id. Only the ends of a stream tell that. */
static int64_t
count_up_to(const struct stream_extent *extent, struct xid id)
{
	if (extent->added == 0 || xid_equal(id, extent->last) || (extent->count == 0 && xid_is_below(id, extent->last)))
		return extent->added;
	if (extent->count == 0 || has_gap(extent) || xid_is_below(extent->first, id))
		return XGROUP_UNKNOWN;
	return minus(extent->added, extent->count - xid_equal(id, extent->first));
}

void
stream_advance_group(struct xgroup *group, const struct stream_extent *extent, struct xid id)
{
	group->entries_read =
	    is_still_counting(group, extent) ? minus(group->entries_read, -1) : count_up_to(extent, id);
	group->last_id = id;
}

bool
stream_lag(const struct xgroup *group, const struct stream_extent *extent, int64_t *lag)
{
	const int64_t read =
	    is_still_counting(group, extent) ? group->entries_read : count_up_to(extent, group->last_id);

	*lag = extent->count == 0 ? 0 : minus(extent->added, read);
	return extent->count == 0 || read != XGROUP_UNKNOWN;
}
