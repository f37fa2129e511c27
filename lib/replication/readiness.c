#include "replication/readiness.h"

enum readiness
readiness_next(enum readiness before, const struct stake *stake)
{
	if (before == READINESS_READY)
		return READINESS_READY;
	if (!stake->owner)
		return READINESS_JOINING;
	return stake->lacking > 0 ? READINESS_RESYNCING : READINESS_READY;
}

bool
readiness_is_coming(struct readiness_wait *wait, const struct readiness_report *report, uint64_t now_ns)
{
	bool founding = report->first_start && report->readiness == READINESS_JOINING;

	if (report->readiness > wait->last.readiness || (report->pages != wait->last.pages && !report->had_no_room))
		wait->progress_ns = now_ns;
	wait->last = *report;
	return now_ns < wait->progress_ns + (founding ? READINESS_FOUNDING_NS : READINESS_STALL_NS);
}
