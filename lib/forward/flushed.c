/* Flushes that a member was asked for and did not carry out, as it was taking over slots at that moment. */
#include "forward/state.h"

#include "proto/native/native.h"

/* Bits of a record: operations whose response in a batch is no OK. */
static uint64_t
refused_in_batch(struct now now, struct view body)
{
	struct batch_reader batch;
	struct response response;
	uint64_t refused = 0;
	uint32_t index;

	if (!batch_open(&batch, body, now))
		return 0;
	while (batch_response_next(&batch, &index, &response))
		refused |= (uint64_t)(response.status != OP_STATUS_OK) << index;
	return refused;
}

/* The same in native response frames, each behind its length. */
static uint64_t
refused_in_frames(struct view body)
{
	struct reader frames = reader_of(body.data, body.len);
	uint64_t refused = 0;

	while (body.len > 0 && reader_left(&frames) > 0) {
		struct reader in = forward_next_results(&frames);
		struct native_result result;

		while (native_result_parse(&in, &result))
			refused |= (uint64_t)(result.op == OP_FLUSH && result.status != OP_STATUS_OK) << result.index % 64;
	}
	return refused;
}

uint64_t
forward_flushes_refused(struct now now, const struct forward_call *call, struct view body)
{
	return call->job->ask || call->job->batch ? refused_in_batch(now, body) : refused_in_frames(body);
}
