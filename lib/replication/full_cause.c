#include "replication/full_cause.h"

#include "base/check.h"

const char *
full_cause_text(enum full_cause cause)
{
	static const char *const texts[FULL_CAUSES] = {
		[FULL_NO_CAUSE] = "it has no items of these slots",
		[FULL_OVERFLOW] = "it has missed more keys than the backlog holds",
		[FULL_FLUSH] = "the cache was flushed in its absence",
		[FULL_IN_DOUBT] = "uncommitted writes or an interrupted resync have left too many keys in doubt",
		[FULL_UNRECORDED] = "the leader was not in sync throughout its absence",
		[FULL_OTHER_EPOCH] = "its items are not those that it had when it last left the in-sync sets",
		[FULL_INCOMPLETE] = "it lacks a part of the items that it had in these slots",
		[FULL_CRASH] = "it did not stop cleanly",
		[FULL_NO_NOTE] = "it has stopped without a handover",
		[FULL_BAD_NOTE] = "the file `absence` in its data directory is damaged, or cannot be read",
		[FULL_OTHER_LOG] = "its log is damaged, or is not the one that it has stopped with",
		[FULL_SETTINGS] = "`memory` or `eviction` has changed",
		[FULL_CLOCK] = "the machine's date has jumped while it was stopped",
	};

	CHECK(cause < FULL_CAUSES);
	return texts[cause];
}
