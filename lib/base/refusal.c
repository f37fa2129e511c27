#include "base/refusal.h"

void
refusal_note(const struct refusal_log *log, const char *command, const struct endpoint *client, const char *error,
    enum refusal_remedy remedy)
{
	if (log && log->counters)
		counter_add(log->counters, COUNTER_LIMIT_REFUSALS, 1);
	if (log && log->report)
		log->report(&(struct limit_refusal){ command, client, error, remedy });
}
