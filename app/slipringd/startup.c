#include "slipringd/startup.h"

#include <signal.h>
#include <stdio.h>

#include "slipringd/core/replication_status.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"

void
startup_begin(struct startup *startup, const char *address, uint32_t workers, uint64_t now_ns)
{
	*startup = (struct startup){ .wait.progress_ns = now_ns };
	snprintf(startup->serving, sizeof startup->serving, "serving on %s with %u worker%s", address, workers,
	    workers == 1 ? "" : "s");
}

void
startup_step(struct startup *startup, const struct readiness_report *report, uint64_t now_ns)
{
	char reason[ADVICE_TEXT_SIZE];

	if (startup->ready)
		return;
	startup->ready = !replication_status_unready(report, reason);
	if (startup->ready) {
		notify_send("%sSTATUS=%s", startup->notified ? "" : "READY=1\n", startup->serving);
	} else if (startup->notified) {
		notify_send("STATUS=%s", reason);
	} else if (readiness_is_coming(&startup->wait, report, now_ns)) {
		notify_send("EXTEND_TIMEOUT_USEC=%llu\nSTATUS=%s", (unsigned long long)(READINESS_STALL_NS / NS_PER_US),
		    reason);
	} else {
		log_write(report->first_start ? LOG_LEVEL_INFO : LOG_LEVEL_WARN,
		    "this node has started, but is not ready and makes no progress (%s). Do not stop another node "
		    "before `slipring status --wait` succeeds", reason);
		notify_send("READY=1\nSTATUS=%s", reason);
		startup->notified = true;
	}
}

bool
startup_is_interrupted(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && (sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT));
}
