#include "slipringd/refusals.h"

#include "slipringd/log.h"
#include "sock/address.h"

void
refusals_report(const struct limit_refusal *refusal)
{
	static struct log_limit limits[] = { [0 ... REMEDY_COUNT - 1] = LOG_LIMIT(1000) };
	static const char *const remedies[REMEDY_COUNT] = {
		[REMEDY_NONE] = "no setting raises this limit",
		[REMEDY_WORK_LIMIT] = "the setting resp.work_limit raises this limit",
		[REMEDY_STEP_MEMORY] = "the setting resp.step_memory raises this limit",
		[REMEDY_MEMORY] = "the setting memory raises this limit",
		[REMEDY_TCP_MEMORY] = "the setting tcp.memory raises this limit",
		[REMEDY_SUBSCRIBER_MEMORY] = "the settings resp.subscriber_memory and tcp.memory raise this limit",
		[REMEDY_FEATURE_LEVEL] = "the setting cluster.min_feature_level raises this limit",
		[REMEDY_BY_ERROR] = "only a setting that the error names can raise this limit",
	};
	char address[SOCK_ADDRESS_TEXT_SIZE];

	sock_ip_print(refusal->client->ip, refusal->client->port, address);
	log_limited(&limits[refusal->remedy], LOG_LEVEL_WARN, "refused %s of client %s: \"%s\"; %s",
	    refusal->command, address, refusal->error, remedies[refusal->remedy]);
}
