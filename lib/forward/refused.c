/*
 * Finds native writes that the leader refused because too few replicas are in sync, or because it does not know
 * the upload that is to be committed.
 *
 * Such a refusal says that nothing was executed. That is not certain if the write was sent to another leader before:
 * that leader may have executed it without a commit, and may lead the slot again.
 */
#include "forward/state.h"

#include "proto/level.h"
#include "proto/native/native.h"

bool
forward_has_level_refusal(struct view body)
{
	struct reader frames = reader_of(body.data, body.len);

	while (reader_left(&frames) > 0) {
		struct reader in = forward_next_results(&frames);
		struct native_result result;

		while (native_result_parse(&in, &result))
			if (level_refusal_is_local(result.op, result.status))
				return true;
	}
	return false;
}
