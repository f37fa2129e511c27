#include "proto/resp/sentinel/failover.h"

#include "proto/peer/feature.h"
#include "proto/resp/access/categories.h"
#include "proto/resp/sentinel/port.h"
#include "proto/rights.h"

/* Without a users file there are no ids, and 1 stands for the right password. */
void
sentinel_note_login(const struct stream_facts *facts, struct view name, struct view password)
{
	const struct acl_user *user = stream_user_of_login(facts, LOGIN_RESP, name, password);

	facts->client->login->proven = !user->is_on ? 0 : facts->acl ? user->id : 1;
}

/* The user that this connection would be at the Redis port. */
static const struct acl_user *
find_user(const struct stream_facts *facts)
{
	const uint64_t proven = facts->client->login->proven;

	if (!sentinel_is_open(facts))
		return stream_user(facts);
	if (facts->acl)
		return proven != 0 ? acl_active_user(facts->acl, proven) : stream_user(facts);
	return proven != 0 || !facts->password ? &acl_everybody : &acl_nobody;
}

/* Returns false, and replies, if the connection may not give the order. */
static bool
check_rights(struct resp_compose *c)
{
	const struct stream_facts *facts = c->reply->facts;
	const struct acl_user *user = find_user(facts);

	if (user->is_on && acl_allows_command(user, RESP_RIGHT_FAILOVER))
		return true;
	if (sentinel_is_open(facts) && facts->client->login->proven == 0)
		stream_login_failed(facts, LOGIN_RESP);
	else
		stream_count(facts, COUNTER_ACCESS_DENIED);
	resp_reply(c, user->is_on ? RESP_REPLY_FAILOVER_DENIED : RESP_REPLY_FAILOVER_NO_AUTH);
	return false;
}

/* A replica without a port for this client counts too, because any node forwards. */
static bool
has_replica(const struct stream_facts *facts)
{
	const struct ring_snapshot *ring = facts->ring;

	for (unsigned n = 1; ring && n < ring_places(&ring->table, 0); n++)
		if (stream_is_in_sync(facts, 0, n) &&
		    ring_state_owns(ring->topology.members[ring_owner(&ring->table, 0, n)].state))
			return true;
	return false;
}

void
sentinel_fail_over(struct resp_compose *c, const struct sentinel_view *view)
{
	const struct stream_facts *facts = c->reply->facts;
	uint8_t idle = FAILOVER_NONE;

	(void)view;
	if (!check_rights(c))
		return;
	if (!facts->failover || !has_replica(facts))
		resp_reply(c, RESP_REPLY_FAILOVER_NO_REPLICA);
	else if (facts->ring->stored_level < FEATURE_RELEASE_0_5)
		resp_reply(c, RESP_REPLY_FAILOVER_LEVEL);
	else if (!atomic_compare_exchange_strong(facts->failover, &idle, FAILOVER_ASKED))
		resp_reply(c, RESP_REPLY_FAILOVER_RUNS);
	else
		resp_reply(c, RESP_REPLY_OK);
}
