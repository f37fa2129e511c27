#include "serve/notify/track_keys.h"

#include "proto/resp/delegate/accessed.h"
#include "proto/resp/delegate/blocking.h"
#include "proto/resp/delegate/delegation.h"
#include "proto/resp/keys.h"
#include "serve/notify/track_notice.h"
#include "serve/route.h"

/* A request of a client that caches, when its reply has been composed. */
struct answered {
	struct serve *serve;
	struct tracker *tracker;
	const struct request *request;
	uint64_t since; /* the round in which it was parsed */
};

/*
 * Whether the key's leader reports changes to this node, and already did when the key was read. A read of level one
 * never qualifies, because a replica may have answered it.
 */
static bool
is_subscribed(struct serve *serve, const struct request *request, uint64_t since)
{
	struct tracks *tracks = &serve->tracks;
	uint16_t executor =
	    serve->ring ? ring_executor(&serve->ring->snapshot.table, slot_of_key(request->key)) : RING_NOBODY;

	__atomic_store_n(&tracks->relays->foreign, 1, __ATOMIC_RELAXED);
	if (request_level(request) == LEVEL_ONE)
		return false;
	for (uint32_t i = 0; executor != RING_NOBODY && since >= tracks->sources_round && i < tracks->source_count; i++)
		if (tracks->sources[i] == serve->ring->snapshot.topology.members[executor].id)
			return true;
	return false;
}


/* The names of the keys that a request reads, or else those that it may write. */
struct named_keys {
	const struct request *request;
	bool reads, done;
	struct resp_text_keys delegated;
};

static void
named_keys_begin(struct named_keys *named, const struct request *request, bool reads)
{
	named->request = request;
	named->reads = reads;
	named->done = false;
	if (op_is_delegated(request->op))
		resp_text_keys_begin(&named->delegated, delegation_of(request).commands);
}

static bool
named_keys_next(struct named_keys *named, struct view *key)
{
	if (!op_is_delegated(named->request->op)) {
		*key = key_name(named->request->key);
		named->done = !named->done;
		return named->done;
	}
	while (resp_text_keys_next(&named->delegated, key)) {
		const struct resp_command *command = named->delegated.command;

		if (named->reads == ((command->flags & RESP_FLAG_READ) || resp_is_read_only_script(command)))
			return true;
	}
	return false;
}

/* --- for other nodes --------------------------------------------------------------------------- */

void
track_remote_read(struct serve *serve, struct view name)
{
	if (serve->tracks.remote_watch != 0)
		track_put_key(serve, store_digest(serve->config.store, name), name, TRACK_REMOTE,
		    serve->tracks.remote_cache_id);
}

void
track_foreign(struct serve *serve, const struct request *requests, uint32_t count)
{
	struct named_keys reads;
	struct view key;

	for (uint32_t i = 0; i < count; i++) {
		if (!op_is_read(requests[i].op) && !op_is_delegated(requests[i].op))
			continue;
		for (named_keys_begin(&reads, &requests[i], true); named_keys_next(&reads, &key);)
			track_remote_read(serve, key);
	}
}

/* --- one key ----------------------------------------------------------------------------------- */

static ON_WORKER void
invalidate(const struct answered *answered, struct view key)
{
	const struct tracking *tracking = &answered->tracker->tracking;

	if (!(tracking->mode & TRACKING_BCAST) || tracking_find_prefix(tracking, key) != TRACKING_NO_PREFIX)
		track_notice_send(answered->serve, answered->tracker,
		    (struct stream_notice){ .kind = NOTICE_KEY, .key = key });
}

static bool
may_have_changed(const struct answered *answered, uint64_t digest, bool ignores_own)
{
	struct serve *serve = answered->serve;
	const struct tracks *tracks = &serve->tracks;
	const struct track_recent *recent = &tracks->recent[digest % TRACK_RECENT];
	const bool is_own = (ignores_own || (answered->tracker->tracking.mode & TRACKING_NOLOOP)) &&
	    track_is_author(serve, track_index(tracks, answered->tracker), recent->author);

	return !tracks->settled || tracks->reset_round > answered->since ||
	    (is_own ? recent->other_round : recent->round) > answered->since ||
	    (!route_is_ours(serve, slot_of_key(answered->request->key)) &&
	    !is_subscribed(serve, answered->request, answered->since));
}

/* With `ignores_own`, the caller deals with all writes of the connection in their order. */
static ON_WORKER void
note_read(const struct answered *answered, struct view key, bool ignores_own)
{
	struct serve *serve = answered->serve;
	const struct tracker *tracker = answered->tracker;
	const uint64_t digest = store_digest(serve->config.store, key);

	if (may_have_changed(answered, digest, ignores_own)) {
		invalidate(answered, key);
	} else if (!(tracker->tracking.mode & TRACKING_BCAST)) {
		track_put_key(serve, digest, key, track_index(&serve->tracks, tracker), tracker->cache_id);
		if (ignores_own)
			track_table_ignore_own(&serve->tracks.table, digest, key, tracker->cache_id);
	}
}

/*
 * The client must be able to read its own write, so the invalidation leaves together with the reply. The report of the
 * change would come only in a later round, or from another node.
 */
static ON_WORKER void
note_write(const struct answered *answered, struct view key)
{
	struct serve *serve = answered->serve;
	const struct tracker *tracker = answered->tracker;

	if (tracker->at && !(tracker->tracking.mode & (TRACKING_BCAST | TRACKING_NOLOOP)) &&
	    track_table_remove(&serve->tracks.table, store_digest(serve->config.store, key), key, tracker->cache_id))
		invalidate(answered, key);
}

/* --- one request ------------------------------------------------------------------------------- */

/* Returns false if the list is not complete. */
static ON_WORKER bool
note_accessed(const struct answered *answered, struct view records, bool is_cached)
{
	struct reader in = reader_of(records.data, records.len);
	enum access access;
	struct view key;

	while (accessed_next(&in, &access, &key))
		if (access == ACCESS_WRITE)
			note_write(answered, key);
		else if (access == ACCESS_READ && is_cached)
			note_read(answered, key, true);
	return !in.failed;
}

/* `has_scripts`: they may have read the keys that they could write, and nobody reports changes of these. */
static ON_WORKER void
note_named(const struct answered *answered, const struct response *response, bool is_cached, bool has_scripts)
{
	const struct request *request = answered->request;
	struct named_keys named;
	struct view key;

	for (named_keys_begin(&named, request, true); is_cached && named_keys_next(&named, &key);)
		note_read(answered, key, false);
	if (!op_is_write(request->op) || !op_has_key(request->op) || request->op == OP_GUARD ||
	    (response->status != OP_STATUS_OK && response->status != OP_STATUS_OWNER_TIMEOUT) ||
	    resp_took_nothing(request, response))
		return;
	for (named_keys_begin(&named, request, false); named_keys_next(&named, &key);) {
		note_write(answered, key);
		if (is_cached && has_scripts)
			invalidate(answered, key);
	}
}

static ON_WORKER void
note_request(const struct answered *answered, const struct response *response, bool is_cached)
{
	const bool has_scripts = delegation_of(answered->request).takes_accesses && response->status == OP_STATUS_OK;
	struct view value = response->value;
	const struct view records = has_scripts ? accessed_take(&value) : view_of(NULL, 0);

	if (records.data && note_accessed(answered, records, is_cached))
		return;
	if (records.data && answered->tracker->at) /* a script may use keys that it does not name */
		track_notice_send(answered->serve, answered->tracker, (struct stream_notice){ .kind = NOTICE_FLUSH });
	note_named(answered, response, is_cached, has_scripts);
}

void
track_keys_of_reply(struct serve *serve, struct tracker *tracker, const struct stream_reply *reply, uint64_t since)
{
	if (!tracker->at && reply->cached == 0)
		return;
	for (uint32_t i = reply->first; i < reply->count - reply->unfinished; i++)
		note_request(&(struct answered){ serve, tracker, &reply->requests[i], since }, &reply->responses[i],
		    reply->cached >> i & 1);
}
