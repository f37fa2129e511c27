/* work.c - estimates the work of composing a reply, for the budget of a round (stream_reply.work_max). */
#include "proto/resp/resp.h"

#include "proto/work.h"

enum {
	SERVER_TEXT_LEN = 16 << 10, /* the charge for a reply that describes the server */
	PATTERN_LEN_PER_PASS = 32,  /* this many bytes of a pattern are charged as one more pass over the names */
};

/* How often a composer goes through its bytes. */
const uint8_t resp_work_factors[RESP_VERB_COUNT] = {
	[RESP_KEYS] = 1, [RESP_SCAN] = 1,
	[RESP_CONFIG_GET] = 1, [RESP_COMMAND_LIST] = 1, [RESP_COMMAND_INFO] = 1, [RESP_INFO] = 1,
	[RESP_ACL_LIST] = 1, [RESP_ACL_USERS] = 1, [RESP_ACL_LOG] = 1, [RESP_ACL_CAT] = 4,
	[RESP_SLOWLOG_GET] = 1, [RESP_LATENCY_HISTOGRAM] = 4, [RESP_CONFIG_RESETSTAT] = 4,
	[RESP_PUBSUB_CHANNELS] = 8, [RESP_PUBSUB_SHARDCHANNELS] = 8,
	[RESP_COMMAND] = 8, [RESP_COMMAND_DOCS] = 8,
	[RESP_CLUSTER_NODES] = 8, [RESP_CLUSTER_SHARDS] = 8, [RESP_CLUSTER_SLOTS] = 8,
};

static bool
takes_patterns_or_names(enum resp_verb verb)
{
	return verb == RESP_KEYS || verb == RESP_SCAN || verb == RESP_CONFIG_GET ||
	    verb == RESP_COMMAND_LIST || verb == RESP_COMMAND_INFO || verb == RESP_COMMAND_DOCS;
}

static uint64_t
estimate_run(struct resp_compose *c, const struct resp_run *run)
{
	const struct resp_command *command = run->command;
	uint64_t len = command->flags & RESP_FLAG_READ ? 0 : SERVER_TEXT_LEN, factor = resp_work_factors[command->verb];
	struct resp_args args;

	if (run->requests->local != RESP_REPLY_COMPOSED) /* the command was refused or queued */
		return 0;
	for (uint32_t i = 0; i < run->count; i++)
		len += run->responses[i].status == OP_STATUS_OK ? run->responses[i].value.len : 0;
	if (takes_patterns_or_names(command->verb)) {
		resp_args_of(c, run, &args);
		factor += args.text.len / PATTERN_LEN_PER_PASS;
	} else if (len <= WORK_SMALL_LEN) {
		return 0;
	}
	return len * (factor < UINT8_MAX ? factor : UINT8_MAX);
}

bool
resp_work_admits(struct resp_compose *c, const struct resp_run *run)
{
	struct stream_reply *reply = c->reply;
	uint64_t work = estimate_run(c, run);

	if (reply->work_max != 0 && !work_fits(reply->work, work, reply->work_max))
		return false;
	reply->work += work;
	return true;
}

bool
resp_is_joined(const struct request *request)
{
	return request->text_at == request[-1].text_at;
}
