#include "proto/resp/delegate/serve_first.h"

#include "proto/resp/keys.h"

bool
resp_feeds_waiters(const struct resp_parse *p, struct view commands)
{
	const struct stream_facts *facts = p->pass->facts;
	struct resp_text_keys keys;
	struct view key;

	/* A waiter's own try is replayed, and must not wait for itself. Nor does a transaction stop half way. */
	if (facts->clustered || !facts->pubsub || facts->pubsub->broker->blocked == 0 || p->replayed)
		return false;
	if ((p->command->flags & RESP_FLAG_BLOCKING) && p->command->verb != RESP_BLMOVE &&
	    p->command->verb != RESP_BRPOPLPUSH)
		return false;
	if (resp_has_one_key(p->command))
		return awaited_has_waiters(facts->pubsub, p->args.at[1]);
	for (resp_text_keys_begin(&keys, commands); resp_text_keys_next(&keys, &key);)
		if (awaited_has_waiters(facts->pubsub, key))
			return true;
	return false;
}

bool
resp_awaits_waiters(const struct pubsub *pubsub, const struct now *now, const struct request *request)
{
	const struct delegation delegation = delegation_of(request);
	struct resp_text_keys keys;
	struct view key;

	if (!delegation.feeds_waiters)
		return false;
	for (resp_text_keys_begin(&keys, delegation.commands); resp_text_keys_next(&keys, &key);)
		if (awaited_is_unserved(pubsub, now, key))
			return true;
	return false;
}
