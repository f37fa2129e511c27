#include "serve/access.h"

#include <stdio.h>

#include "proto/stream_text.h"
#include "serve/insight/clients.h"

/* --- requests --------------------------------------------------------------------------------- */

bool
access_allows_frame(struct serve *serve, const struct burst *burst, const struct frame *frame, uint64_t user_id)
{
	const struct acl_user *user = login_user(serve->config.acl, &(struct stream_login){ .user = user_id });
	const struct endpoint *peer = &frame->datagram->peer;
	char address[RESP_ADDRESS_SIZE], line[RESP_ADDRESS_SIZE + 32];

	for (uint32_t i = 0; i < frame->count; i++) {
		const struct acl_denial denial = rights_of_request(user, &burst->requests[burst->request_count + i], 0);

		if (denial.reason == ACL_ALLOWED)
			continue;
		if (denial.reason == ACL_LOGIN) /* a datagram has no login that could be counted as failed */
			serve_count(serve, COUNTER_ACCESS_DENIED);
		snprintf(line, sizeof line, "addr=%s protocol=%s", resp_address(peer->ip, peer->port, address),
		    frame->service == SERVICE_NATIVE ? "native" : "memcached");
		stream_note_denial(&serve->facts.facts, &burst->now, denial, ACL_TOP_LEVEL, user->name,
		    view_text(line));
		return false;
	}
	return true;
}

void
access_filter_pass(struct serve *serve, struct burst *burst, uint32_t count)
{
	const struct stream_facts *facts = &serve->facts.facts;
	const struct stream_protocol *protocol = serve->config.protocols[facts->client->service];
	const struct acl_user *user = stream_user(facts);
	char line[STREAM_LINE_SIZE];

	for (uint32_t i = burst->request_count; i < burst->request_count + count; i++) {
		const struct acl_denial denial = rights_of_request(user, &burst->requests[i], 0);

		if (denial.reason == ACL_ALLOWED || burst->requests[i].op == OP_PART) /* the rest of an allowed read */
			continue;
		stream_note_denial(facts, &burst->now, denial, ACL_TOP_LEVEL, user->name,
		    view_of(line, protocol->describe(facts, facts->client, &burst->now, line)));
		burst->requests[i].op = OP_ANSWERED;
		respond(&burst->responses[i], OP_STATUS_DENIED);
	}
}

/* --- keyspace events -------------------------------------------------------------------------- */

/* The channel is __keyspace@0__:KEY, or else __keyevent@0__:EVENT and the payload is the key. */
bool
access_allows_event(const struct serve *serve, const struct message *message, uint32_t connection)
{
	const struct acl_user *user = login_user(serve->config.acl, &serve->facts.table[connection].login);
	const struct view channel = message->channel, by_key = view_text("__keyspace@");
	uint32_t at = by_key.len, number = 0;

	if (user->is_unrestricted)
		return true;
	for (; at < channel.len && channel.data[at] != '_'; at++)
		number = number * 10 + (uint32_t)(channel.data[at] - '0');
	at += sizeof "__:" - 1;
	if (number == serve->facts.facts.databases.alias)
		number = 0;
	return at <= channel.len && number < DATABASE_COUNT && acl_allows_database(user, (uint8_t)number) &&
	    acl_allows_key(user, view_begins_with(channel, by_key) ? view_after(channel, at) : message->payload,
	    ACL_READ);
}

/* --- connections ------------------------------------------------------------------------------ */

void
access_open(struct serve *serve, const struct turn *turn)
{
	const struct acl *acl = serve->config.acl;
	struct stream_login *login = &serve->facts.table[turn->id.index].login;
	const struct acl_user *user = turn->certified_name && acl->certificates_log_in ?
	    acl_users_named(acl_users(acl), view_text(turn->certified_name)) : NULL;

	login->user = login->certified = user && user->is_on ? user->id : ACL_DEFAULT_ID;
	login->rights_digest = login_user(acl, login)->rights_digest;
}

static bool
survives_reload(struct serve *serve, uint32_t connection)
{
	const struct acl *acl = serve->config.acl;
	struct facts_client *entry = &serve->facts.table[connection];
	const struct stream_protocol *protocol = serve->config.protocols[entry->client.service];
	const struct acl_user *user = login_user(acl, &entry->login);
	const bool have_rights_changed = user->rights_digest != entry->login.rights_digest;

	entry->login.rights_digest = user->rights_digest;
	if ((have_rights_changed && !user->is_on) ||
	    (entry->login.certified != ACL_DEFAULT_ID && !acl->certificates_log_in))
		return false;
	return !protocol->survives_reload || protocol->survives_reload(&serve->facts.facts, &entry->client,
	    &serve->streams.table[connection].state, have_rights_changed);
}

void
access_round(struct serve *serve)
{
	const uint32_t generation = serve->config.acl->generation;

	if (generation == serve->facts.users_generation)
		return;
	serve->facts.users_generation = generation;
	for (uint32_t i = 0; i < serve->facts.index_end; i++)
		if (clients_is_open(serve, i) && !survives_reload(serve, i))
			clients_kill(serve, i);
}
