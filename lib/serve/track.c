#include "serve/track.h"

#include <stdlib.h>

#include "base/check.h"
#include "serve/route.h"
#include "serve/state.h"
#include "store/reclaim.h"

bool
track_init(struct tracks *tracks, const struct serve_config *config)
{
	*tracks = (struct tracks){ .relays = config->relays };
	if (!config->relays || config->connections_max == 0)
		return true;
	tracks->trackers = calloc(config->connections_max, sizeof *tracks->trackers); /* pages come with their first use */
	return tracks->trackers && track_table_init(&tracks->table);
}

void
track_deinit(struct tracks *tracks)
{
	free(tracks->trackers);
	track_table_deinit(&tracks->table);
}

/* --- who writes ------------------------------------------------------------------------ */

static uint64_t
author_of(uint32_t worker, struct connection id)
{
	return (uint64_t)worker << 56 | (uint64_t)(id.index & 0xffffff) << 32 | id.generation;
}

void
track_author(struct serve *serve, const struct frame *frame)
{
	const struct mail *mail = frame ? frame->datagram->mail : NULL;
	uint64_t author = 0;

	if (frame && frame->turn)
		author = author_of(serve->config.worker, frame->turn->id);
	else if (mail && mail->ask && mail->home < WORKER_MAX)
		author = author_of(mail->home, mail->ask->id);
	shard_set_author(serve->shard, author);
}

/* --- notices --------------------------------------------------------------------------- */

static uint32_t
index_of(const struct tracks *tracks, const struct tracker *tracker)
{
	return (uint32_t)(tracker - tracks->trackers);
}

static void
line_up(struct tracks *tracks, struct tracker *tracker)
{
	if (tracker->told)
		return;
	tracker->told = true;
	tracker->next_told = NULL;
	if (tracks->told)
		tracks->last_told->next_told = tracker;
	else
		tracks->told = tracker;
	tracks->last_told = tracker;
}

static bool
is_waiting(const struct tracker *tracker)
{
	return tracker->pending.len > 0 || tracker->lost;
}

/* To a connection of this worker. Where notices pile up, one that covers them all takes their place. */
static void
send_notice(struct serve *serve, struct tracker *tracker, const struct stream_notice *notice)
{
	struct tracks *tracks = &serve->tracks;
	const struct stream *stream = &serve->streams.table[index_of(tracks, tracker)];
	const struct stream_protocol *protocol = stream->service ? serve->config.protocols[stream->service] : NULL;
	const struct stream_notice all = { .kind = NOTICE_ALL, .redirected = notice->redirected };
	struct blocks *blocks = serve->streams.blocks;
	bool waited = is_waiting(tracker);

	if (!protocol || !protocol->notify || tracker->lost)
		return;
	if (!protocol->notify(&stream->state, notice, blocks, &tracker->pending) || tracker->pending.len > TRACK_PENDING_MAX) {
		outq_clear(blocks, &tracker->pending);
		tracker->lost = !protocol->notify(&stream->state, &all, blocks, &tracker->pending);
	}
	tracks->waiting += is_waiting(tracker) - waited;
	if (is_waiting(tracker))
		line_up(tracks, tracker);
}

/* To whoever is to be told what this connection has cached. */
static void
tell(struct serve *serve, struct tracker *tracker, struct stream_notice notice)
{
	struct tracks *tracks = &serve->tracks;
	const struct stream_facts *facts = &serve->facts.facts;
	uint64_t to = tracker->tracking.redirect;

	notice.redirected = to != 0;
	if (to == 0) {
		send_notice(serve, tracker, &notice);
	} else if (!stream_client_lives(facts, to)) {
		tracker->tracking.mode |= TRACKING_BROKEN;
		send_notice(serve, tracker, &(struct stream_notice){ .kind = NOTICE_BROKEN, .redirect = to });
	} else if (stream_client_worker(facts, to) == serve->config.worker) {
		send_notice(serve, &tracks->trackers[stream_client_index(facts, to)], &notice);
	} else {
		news_put(tracks->relays->news[serve->config.worker], to, notice.kind, notice.key);
	}
}

static void
tell_key(struct serve *serve, struct tracker *tracker, struct view key)
{
	tell(serve, tracker, (struct stream_notice){ .kind = NOTICE_KEY, .key = key });
}

static void
forget_all(struct serve *serve, struct tracker *tracker)
{
	tracker->life = ++serve->tracks.lives;
	tracker->forgot = serve->tracks.round;
	tell(serve, tracker, (struct stream_notice){ .kind = NOTICE_ALL });
}

/* All other nodes together: the control core tells them. */
static void
tell_nodes(struct serve *serve, struct view key)
{
	news_put(serve->tracks.relays->news[serve->config.worker], RELAY_NODES, 0, key);
}

static void
all_forget_all(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;

	if (tracks->abroad != 0) {
		tracks->abroad_life = ++tracks->lives;
		tell_nodes(serve, view_of("", 0));
	}
	for (struct tracker *tracker = tracks->by_key; tracker; tracker = tracker->next)
		forget_all(serve, tracker);
	for (struct tracker *tracker = tracks->by_prefix; tracker; tracker = tracker->next)
		forget_all(serve, tracker);
}

void
track_deliver(struct serve *serve, struct turn *turn, const struct stream *stream)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker *tracker = &tracks->trackers[turn->id.index];

	if (tracker->lost)
		turn->abort = true;
	if (tracker->pending.len == 0 || !serve->config.protocols[stream->service]->is_between(&stream->state))
		return;
	outq_splice(turn->out, &tracker->pending);
	tracks->waiting--;
}

/* --- news ------------------------------------------------------------------------------ */

static bool
has_changed_itself(const struct serve *serve, const struct tracker *tracker, uint64_t author)
{
	uint32_t index = index_of(&serve->tracks, tracker);

	return (tracker->tracking.mode & TRACKING_NOLOOP) &&
	    author == author_of(serve->config.worker, (struct connection){ index, serve->streams.table[index].generation });
}

static void
key_has_changed(struct serve *serve, const struct news_entry *news)
{
	struct tracks *tracks = &serve->tracks;
	struct view key = news_name(news);
	struct track_entry entry;

	tracks->recent[news->about % TRACK_RECENT] = tracks->round;
	while (track_table_take(&tracks->table, news->about, key, &entry)) {
		struct tracker *tracker = entry.connection == TRACK_ABROAD ? NULL : &tracks->trackers[entry.connection];

		if (!tracker && tracks->abroad_life == entry.life)
			tell_nodes(serve, key);
		else if (tracker && tracker->life == entry.life && !has_changed_itself(serve, tracker, news->by))
			tell_key(serve, tracker, key);
	}
	for (struct tracker *tracker = tracks->by_prefix; tracker; tracker = tracker->next)
		if (tracking_has_prefix_of(&tracker->tracking, key) && !has_changed_itself(serve, tracker, news->by))
			tell_key(serve, tracker, key);
}

/* What other nodes say has changed there. False: that may be anything. */
static bool
read_told(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct news_entry entry;
	enum news_found found;
	bool all = false;

	while ((found = news_next(tracks->relays->told, &tracks->told_at, &entry)) != NEWS_NONE) {
		all |= found == NEWS_LOST || entry.len == 0;
		entry.by = 0;
		if (found == NEWS_ENTRY && entry.len > 0) {
			entry.about = store_digest(serve->config.store, news_name(&entry));
			key_has_changed(serve, &entry);
		}
	}
	return !all;
}

/* False: news were lost. */
static bool
read_news(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct news_entry entry;
	uint32_t left = TRACK_NEWS_MAX;
	bool lost = !read_told(serve);

	tracks->behind = false;
	for (uint32_t i = 0; i < serve->config.worker_count; i++) {
		const struct news *news = store_news(serve->config.store, i);
		enum news_found found = NEWS_NONE;

		while (left > 0 && (found = news_next(news, &tracks->at[i], &entry)) != NEWS_NONE) {
			left--;
			if (found == NEWS_ENTRY)
				key_has_changed(serve, &entry);
			lost |= found == NEWS_LOST;
		}
		tracks->behind |= found != NEWS_NONE || left == 0;
	}
	return !lost;
}

/* What connections of other workers have cached, for one of this worker's. */
static void
relay(struct serve *serve, const struct news_entry *entry)
{
	const struct stream_facts *facts = &serve->facts.facts;

	if (entry->about != RELAY_NODES && stream_client_worker(facts, entry->about) == serve->config.worker && stream_client_lives(facts, entry->about))
		send_notice(serve, &serve->tracks.trackers[stream_client_index(facts, entry->about)],
		    &(struct stream_notice){ .kind = entry->by, .redirected = true, .key = news_name(entry) });
}

/* Nobody knows which connections were meant: all that understand it forget everything. */
static void
relay_lost(struct serve *serve)
{
	for (const struct facts_client *client = serve->facts.first; client; client = (const struct facts_client *)client->client.next)
		send_notice(serve, &serve->tracks.trackers[client - serve->facts.table],
		    &(struct stream_notice){ .kind = NOTICE_ALL, .redirected = true });
}

static void
read_relays(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct news_entry entry;
	enum news_found found;

	for (uint32_t i = 0; i < serve->config.worker_count; i++) {
		if (i == serve->config.worker)
			continue;
		for (uint32_t left = TRACK_NEWS_MAX; left > 0; left--) {
			found = news_next(tracks->relays->news[i], &tracks->relayed[i], &entry);
			if (found == NEWS_NONE)
				break;
			if (found == NEWS_ENTRY)
				relay(serve, &entry);
			else
				relay_lost(serve);
		}
	}
}

/* --- rounds ---------------------------------------------------------------------------- */

static uint64_t
epoch_now(const struct serve *serve)
{
	return serve->ring ? serve->ring->snapshot.topology.epoch : 0;
}

static bool
has_lease(const struct serve *serve, const struct now *now)
{
	return !serve->copied || !serve->config.lease_ns ||
	    now->mono_ns < atomic_load_explicit(serve->config.lease_ns, memory_order_acquire);
}

static void
watch(struct serve *serve, const struct now *now, bool on)
{
	struct tracks *tracks = &serve->tracks;

	tracks->watching = on;
	store_watch(serve->config.store, on);
	for (uint32_t i = 0; i < serve->config.worker_count; i++)
		tracks->at[i] = news_end(store_news(serve->config.store, i));
	tracks->hidden = store_hidden(serve->config.store, now);
	tracks->epoch = epoch_now(serve);
	tracks->leased = has_lease(serve, now);
	tracks->lost_changes = __atomic_load_n(&tracks->relays->lost_changes, __ATOMIC_ACQUIRE);
	tracks->told_at = news_end(tracks->relays->told);
	tracks->settled = serve->config.worker_count == 1;
	tracks->stamp = reclaim_stamp();
}

/* Whether anything that clients have cached may not be true any more. */
static bool
is_all_in_doubt(struct serve *serve, const struct now *now)
{
	struct tracks *tracks = &serve->tracks;
	uint64_t hidden = store_hidden(serve->config.store, now), epoch = epoch_now(serve);
	bool leased = has_lease(serve, now), settled = tracks->settled || reclaim_completed() > tracks->stamp;
	uint64_t lost = __atomic_load_n(&tracks->relays->lost_changes, __ATOMIC_ACQUIRE);
	bool doubt = hidden != tracks->hidden || epoch != tracks->epoch || (tracks->leased && !leased) || settled != tracks->settled ||
	    lost != tracks->lost_changes;

	tracks->hidden = hidden;
	tracks->epoch = epoch;
	tracks->leased = leased;
	tracks->settled = settled;
	tracks->lost_changes = lost;
	return doubt;
}

/* Which nodes tell this one what changes there, and whether they want to be told. */
static void
look_abroad(struct tracks *tracks)
{
	const struct relays *relays = tracks->relays;
	uint64_t abroad = __atomic_load_n(&relays->abroad, __ATOMIC_ACQUIRE);
	uint64_t changes = __atomic_load_n(&relays->heard_changes, __ATOMIC_ACQUIRE);

	if (abroad != tracks->abroad)
		tracks->abroad_life = ++tracks->lives;
	tracks->abroad = abroad;
	if (changes == tracks->heard_changes)
		return;
	tracks->heard_changes = changes;
	tracks->heard_round = tracks->round;
	tracks->heard_count = __atomic_load_n(&relays->heard_count, __ATOMIC_RELAXED);
	for (uint32_t i = 0; i < tracks->heard_count; i++)
		tracks->heard[i] = __atomic_load_n(&relays->heard[i], __ATOMIC_RELAXED);
}

/* Connections with notices have a turn in the next round. */
static void
wake(struct tracks *tracks, const struct serve *serve, struct burst *burst)
{
	for (uint32_t i = 0; i < TRACK_WAKES && tracks->told && burst->resumed_count < BURST_MAX; i++) {
		struct tracker *tracker = tracks->told;
		uint32_t index = index_of(tracks, tracker);

		tracks->told = tracker->next_told;
		tracker->told = false;
		if (is_waiting(tracker))
			burst->resumed[burst->resumed_count++] = (struct connection){ index, serve->streams.table[index].generation };
	}
}

void
track_round(struct serve *serve, struct burst *burst)
{
	struct tracks *tracks = &serve->tracks;
	bool wanted;

	if (!tracks->trackers)
		return;
	tracks->round++;
	look_abroad(tracks);
	wanted = tracks->count > 0 || tracks->abroad != 0;
	if (tracks->watching != wanted)
		watch(serve, &burst->now, wanted);
	if (tracks->watching) {
		bool doubt = is_all_in_doubt(serve, &burst->now);

		if (!read_news(serve) || doubt)
			all_forget_all(serve);
		if (tracks->settled)
			__atomic_store_n(&tracks->relays->ready[serve->config.worker], tracks->abroad, __ATOMIC_RELEASE);
	}
	read_relays(serve);
	wake(tracks, serve, burst);
	serve->caches = tracks->count + tracks->waiting + tracks->watching > 0;
}

/* --- replies --------------------------------------------------------------------------- */

static void
leave_list(struct tracker *tracker)
{
	if (!tracker->at)
		return;
	*tracker->at = tracker->next;
	if (tracker->next)
		tracker->next->at = tracker->at;
	tracker->at = NULL;
}

/* The client has changed what it wants to be told. */
static void
change(struct serve *serve, struct tracker *tracker)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker **list = tracker->tracking.mode & TRACKING_BCAST ? &tracks->by_prefix : &tracks->by_key;
	bool was = tracker->at != NULL, is = tracker->tracking.mode & TRACKING_ON;

	leave_list(tracker);
	if (is) {
		tracker->next = *list;
		tracker->at = list;
		if (*list)
			(*list)->at = &tracker->next;
		*list = tracker;
	}
	if (is != was)
		tracker->life = is ? ++tracks->lives : 0;
	tracks->count += (uint32_t)is - (uint32_t)was;
	__atomic_store_n(&tracks->relays->tracking[serve->config.worker], tracks->count, __ATOMIC_RELAXED);
}

/* Whether the key's leader tells this node when it changes, and did so when it was read there. A replica may have answered instead (level one). */
static bool
is_heard(struct serve *serve, const struct request *request, uint64_t since)
{
	struct tracks *tracks = &serve->tracks;
	uint16_t executor = serve->ring ? ring_executor(&serve->ring->snapshot.table, slot_of_key(request->key)) : RING_NOBODY;

	__atomic_store_n(&tracks->relays->foreign, 1, __ATOMIC_RELAXED);
	if (request_level(request) == LEVEL_ONE)
		return false;
	for (uint32_t i = 0; executor != RING_NOBODY && since >= tracks->heard_round && i < tracks->heard_count; i++)
		if (tracks->heard[i] == serve->ring->snapshot.topology.members[executor].id)
			return true;
	return false;
}

static bool
may_have_changed(struct serve *serve, const struct tracker *tracker, const struct request *request, uint64_t digest, uint64_t since)
{
	const struct tracks *tracks = &serve->tracks;

	return !tracks->watching || tracker->forgot > since || tracks->recent[digest % TRACK_RECENT] > since ||
	    (!route_is_ours(serve, slot_of_key(request->key)) && !is_heard(serve, request, since));
}

/* Into the table. Whose key had to go for it is told. */
static void
keep(struct serve *serve, uint64_t digest, struct view key, uint32_t connection, uint32_t life)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker *tracker;
	struct track_entry out;
	struct view name;

	if (!track_table_put(&tracks->table, digest, key, connection, life, &out))
		return;
	name = out.len <= TRACK_NAME_MAX ? view_of(out.name, out.len) : view_of("", 0);
	if (out.connection == TRACK_ABROAD) {
		if (out.life == tracks->abroad_life)
			tell_nodes(serve, name);
		return;
	}
	tracker = &tracks->trackers[out.connection];
	if (tracker->life != out.life)
		return;
	if (name.len > 0)
		tell_key(serve, tracker, name);
	else
		forget_all(serve, tracker);
}

static void
remember(struct serve *serve, struct tracker *tracker, const struct request *request, uint64_t since)
{
	struct view key = request->key;
	uint64_t digest = store_digest(serve->config.store, key);

	if (may_have_changed(serve, tracker, request, digest, since)) {
		if (!(tracker->tracking.mode & TRACKING_BCAST) || tracking_has_prefix_of(&tracker->tracking, key))
			tell_key(serve, tracker, key);
		return;
	}
	if (!(tracker->tracking.mode & TRACKING_BCAST))
		keep(serve, digest, key, index_of(&serve->tracks, tracker), tracker->life);
}

void
track_foreign(struct serve *serve, const struct request *requests, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (op_is_read(requests[i].op) && requests[i].key.len > 0)
			keep(serve, store_digest(serve->config.store, requests[i].key), requests[i].key, TRACK_ABROAD, serve->tracks.abroad_life);
}

void
track_reply(struct serve *serve, const struct stream_reply *reply, uint32_t connection, uint64_t since)
{
	struct tracker *tracker = &serve->tracks.trackers[connection];

	for (uint64_t left = reply->cached; left != 0; left &= left - 1)
		remember(serve, tracker, &reply->requests[__builtin_ctzll(left)], since);
	if (reply->tracks) {
		change(serve, tracker);
		serve->caches = true; /* the next round sees whether that is so */
	}
}

void
track_close(struct serve *serve, uint32_t connection)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker *tracker = &tracks->trackers[connection];

	tracks->waiting -= is_waiting(tracker);
	outq_clear(serve->streams.blocks, &tracker->pending);
	tracker->lost = false;
	tracking_clear(&tracker->tracking, serve->streams.blocks);
	change(serve, tracker);
}
