#include "serve/notify/track.h"

#include <stdlib.h>

#include "base/check.h"
#include "proto/resp/delegate/delegation.h"
#include "serve/notify/track_keys.h"
#include "serve/notify/track_notice.h"
#include "serve/route.h"
#include "serve/state.h"
#include "store/reclaim.h"

bool
track_init(struct tracks *tracks, const struct serve_config *config)
{
	uint64_t memory = 0;

	*tracks = (struct tracks){ .relays = config->relays };
	if (!config->relays || config->connections_max == 0)
		return true;
	for (uint32_t i = 0; i < config->worker_count; i++)
		memory += shard_budget(store_shard(config->store, i));
	tracks->trackers = calloc(config->connections_max, sizeof *tracks->trackers); /* mapped on first use */
	return tracks->trackers &&
	    track_table_init(&tracks->table, config->connections_max, memory / config->worker_count);
}

void
track_deinit(struct tracks *tracks)
{
	free(tracks->trackers);
	track_table_deinit(&tracks->table);
}

/* --- authors of writes ----------------------------------------------------------------- */

/* Neither 0, which stands for nobody, nor a token. */
static uint64_t
author_of(uint32_t worker, struct connection id)
{
	return (uint64_t)(worker + 1) << 56 | (uint64_t)(id.index & 0xffffff) << 32 | id.generation;
}

void
track_author(struct serve *serve, const struct frame *frame)
{
	const struct mail *mail = frame ? frame->datagram->mail : NULL;
	uint64_t author = 0;

	if (frame && frame->turn)
		author = author_of(serve->config.worker, frame->turn->id);
	else if (mail && mail->service == SERVICE_ASK && mail->home < WORKER_MAX &&
	    mail->ask->service != SERVICE_MEMCACHED)
		author = author_of(mail->home, mail->ask->id);
	shard_set_author(serve->shard, author);
}

void
track_foreign_author(struct serve *serve, const struct frame *frame, const struct request *request)
{
	const struct mail *mail = frame->datagram->mail;

	if (mail && mail->home == MAIL_HOME_CORE)
		shard_set_author(serve->shard, request ? delegation_of(request).author : 0);
}

static bool
is_token(uint64_t author)
{
	return author != 0 && author >> STREAM_TOKEN_BITS == 0;
}

bool
track_is_author(const struct serve *serve, uint32_t index, uint64_t author)
{
	if (is_token(author))
		return author == stream_client_token(&serve->facts.facts, serve->facts.table[index].client.id);
	return author ==
	    author_of(serve->config.worker, (struct connection){ index, serve->streams.table[index].generation });
}

/* --- invalidations --------------------------------------------------------------------- */

static ON_WORKER void
invalidate_key(struct serve *serve, struct tracker *tracker, struct view key)
{
	track_notice_send(serve, tracker, (struct stream_notice){ .kind = NOTICE_KEY, .key = key });
}

/* Reports a key, or with an empty name all keys, to the other nodes. The control core sends it. */
static void
report_to_nodes(struct serve *serve, struct view key, enum relay_cause cause)
{
	if (serve->tracks.remote_watch != 0)
		event_ring_put(serve->tracks.relays->events[serve->config.worker], RELAY_NODES, cause, key);
}

/* No key's name is reserved, so such a prefix marks a name that follows its author's token. */
enum { REPORT_HEAD_LEN = DATABASE_PREFIX_LEN + 8 };

static void
report_with_author(struct serve *serve, struct view key, uint64_t token)
{
	uint8_t name[RESP_KEY_LEN_MAX];

	if (key.len > sizeof name - REPORT_HEAD_LEN) {
		report_to_nodes(serve, key, RELAY_UNKNOWN);
		return;
	}
	store_le64(name, DATABASE_MARK);
	store_le64(name + DATABASE_PREFIX_LEN, token);
	memcpy(name + REPORT_HEAD_LEN, key.data, key.len);
	report_to_nodes(serve, view_of(name, REPORT_HEAD_LEN + key.len), RELAY_UNKNOWN);
}

/* Leaves the key's name in a reported entry, and its author or 0 in `by`. */
static void
take_author(struct event_entry *entry)
{
	uint8_t *name = (uint8_t *)entry->words;

	entry->by = 0;
	if (entry->len < REPORT_HEAD_LEN || !key_is_reserved(event_name(entry)))
		return;
	if (is_token(load_le64(name + DATABASE_PREFIX_LEN)))
		entry->by = load_le64(name + DATABASE_PREFIX_LEN);
	entry->len -= REPORT_HEAD_LEN;
	memmove(name, name + REPORT_HEAD_LEN, entry->len);
}

/* For an entry that was taken out of the table although its key is not known to have changed. */
static ON_WORKER void
invalidate_entry(struct serve *serve, const struct track_entry *entry)
{
	struct tracks *tracks = &serve->tracks;
	struct view key = track_table_name(&tracks->table, entry);

	if (entry->connection == TRACK_REMOTE) {
		if (entry->cache_id == tracks->remote_cache_id && key.len == 0) /* alone, it would stand for all keys */
			report_with_author(serve, key, 0);
		else if (entry->cache_id == tracks->remote_cache_id)
			report_to_nodes(serve, key, RELAY_UNKNOWN);
	} else if (entry->cache_id == tracks->trackers[entry->connection].cache_id) {
		invalidate_key(serve, &tracks->trackers[entry->connection], key);
	}
}

void
track_put_key(struct serve *serve, uint64_t digest, struct view key, uint32_t connection, uint32_t cache_id)
{
	struct track_entry evicted;

	while (track_table_put(&serve->tracks.table, digest, key, connection, cache_id, &evicted))
		invalidate_entry(serve, &evicted);
}

/*
 * A single node forgets what its clients have read, as Redis does. A cluster must not: its nodes flush one after
 * another, so a client may have read a new value meanwhile, and it may ignore the null invalidation.
 */
static ON_WORKER void
announce_flush(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	const struct stream_notice flush = { .kind = NOTICE_FLUSH };

	tracks->reset_round = tracks->round;
	for (struct tracker *tracker = tracks->by_key; tracker; tracker = tracker->next) {
		if (!serve->config.ring)
			tracker->cache_id = ++tracks->last_cache_id;
		track_notice_send(serve, tracker, flush);
	}
	for (struct tracker *tracker = tracks->by_prefix; tracker; tracker = tracker->next)
		track_notice_send(serve, tracker, flush);
}

/* Any key may have changed. A running sweep continues from its position, for another full circle. */
static ON_WORKER void
invalidate_all(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;

	tracks->reset_round = tracks->round;
	tracks->sweep_left = tracks->table.capacity;
	for (struct tracker *tracker = tracks->by_prefix; tracker; tracker = tracker->next)
		track_notice_send(serve, tracker, (struct stream_notice){ .kind = NOTICE_LOST });
}

/* Keys that other nodes have read here stay in the table, as their changes must still be reported. */
static ON_WORKER void
sweep_table(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct track_entry entry;

	for (uint32_t visited = 0; tracks->sweep_left > 0 && visited < TRACK_SWEEP_MAX; tracks->sweep_left--) {
		uint32_t number = tracks->sweep_at = tracks->sweep_at % tracks->table.capacity + 1;

		if (number >= tracks->table.fresh)
			continue;
		visited++;
		if (tracks->table.entries[number].connection != TRACK_REMOTE &&
		    track_table_take_at(&tracks->table, number, &entry))
			invalidate_entry(serve, &entry);
	}
	tracks->behind |= tracks->sweep_left > 0;
}

/* --- changed keys ---------------------------------------------------------------------- */

static bool
has_changed_itself(const struct serve *serve, const struct tracker *tracker, uint64_t author)
{
	return (tracker->tracking.mode & TRACKING_NOLOOP) &&
	    track_is_author(serve, track_index(&serve->tracks, tracker), author);
}

enum { BATCH_HEAD_LEN = 10 };

/* A *match* is a prefix's index above the offset of a change in the batch, so matches sort by prefix. */
enum { MATCH_OFFSET_BITS = 15, MATCHES_MAX = 2 * (TRACK_BATCH_SIZE / BATCH_HEAD_LEN) };

_Static_assert(TRACK_BATCH_SIZE <= 1 << MATCH_OFFSET_BITS && TRACKING_PREFIXES_MAX < 1 << (32 - MATCH_OFFSET_BITS),
    "a match has 32 bits");

static struct view
key_of_change(const uint8_t *change)
{
	return view_of(change + BATCH_HEAD_LEN, load_le16(change + 8));
}

static int
compare_matches(const void *a, const void *b)
{
	return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* Returns how many there are. */
static uint32_t
find_matches(const struct serve *serve, const struct tracker *tracker, uint32_t matches[MATCHES_MAX])
{
	const struct tracks *tracks = &serve->tracks;
	uint32_t count = 0;

	for (uint32_t at = 0; at < tracks->batch_len; at += BATCH_HEAD_LEN + key_of_change(tracks->batch + at).len) {
		const uint32_t index = tracking_find_prefix(&tracker->tracking, key_of_change(tracks->batch + at));

		if (index == TRACKING_NO_PREFIX || has_changed_itself(serve, tracker, load_le64(tracks->batch + at)))
			continue;
		matches[count++] = index << MATCH_OFFSET_BITS | at;
		if (index > 0 && tracking_has_empty_prefix(&tracker->tracking))
			matches[count++] = at;
	}
	if (tracker->tracking.prefix_count > 1)
		qsort(matches, count, sizeof *matches, compare_matches);
	return count;
}

/* Redis sends a BCAST client one message for each prefix, with all keys that have changed. */
static ON_WORKER void
send_batch_to(struct serve *serve, struct tracker *tracker)
{
	uint8_t keys[RESP_KEY_LEN_MAX]; /* a relayed notice holds no more */
	uint32_t matches[MATCHES_MAX];
	const uint32_t count = find_matches(serve, tracker, matches);
	struct stream_notice notice = { .kind = NOTICE_KEYS, .key = view_of(keys, 0) };

	for (uint32_t i = 0; i < count; i++) {
		const uint8_t *change = serve->tracks.batch + matches[i] % (1 << MATCH_OFFSET_BITS);
		const struct view key = key_of_change(change);

		if (notice.key.len > 0 && (notice.key.len + 2 + key.len > sizeof keys ||
		    matches[i] >> MATCH_OFFSET_BITS != matches[i - 1] >> MATCH_OFFSET_BITS)) {
			track_notice_send(serve, tracker, notice);
			notice.key.len = 0;
		}
		if (2 + key.len > sizeof keys) {
			invalidate_key(serve, tracker, key);
			continue;
		}
		memcpy(keys + notice.key.len, change + 8, 2 + key.len);
		notice.key.len += 2 + key.len;
	}
	if (notice.key.len > 0)
		track_notice_send(serve, tracker, notice);
}

static ON_WORKER void
send_batch(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;

	for (struct tracker *tracker = tracks->by_prefix; tracker && tracks->batch_len > 0; tracker = tracker->next)
		send_batch_to(serve, tracker);
	tracks->batch_len = 0;
}

static ON_WORKER void
add_to_batch(struct serve *serve, struct view key, uint64_t author)
{
	struct tracks *tracks = &serve->tracks;
	uint8_t *change;

	if (tracks->batch_len + BATCH_HEAD_LEN + key.len > TRACK_BATCH_SIZE)
		send_batch(serve);
	change = tracks->batch + tracks->batch_len;
	store_le64(change, author);
	store_le16(change + 8, (uint16_t)key.len);
	memcpy(change + BATCH_HEAD_LEN, key.data, key.len);
	tracks->batch_len += BATCH_HEAD_LEN + key.len;
}

/* The client gets no invalidation for such a change, and may have read the key since. */
static bool
outlives_change(const struct serve *serve, const struct track_entry *entry, uint64_t author)
{
	const struct tracker *tracker;

	if (entry->connection == TRACK_REMOTE || !track_is_author(serve, entry->connection, author))
		return false;
	tracker = &serve->tracks.trackers[entry->connection];
	return entry->cache_id == tracker->cache_id &&
	    (entry->ignores_own || (tracker->tracking.mode & TRACKING_NOLOOP));
}

static ON_WORKER void
key_has_changed(struct serve *serve, const struct event_entry *event)
{
	struct tracks *tracks = &serve->tracks;
	const struct view key = key_name(event_name(event));
	const uint64_t digest = key.len == event->len ? event->about : store_digest(serve->config.store, key);
	struct track_recent *recent = &tracks->recent[digest % TRACK_RECENT];
	struct track_entry entry, own = { .cache_id = 0 };
	bool is_remote = false;

	*recent = (struct track_recent){ tracks->round, event->by,
		recent->author == event->by ? recent->other_round : recent->round };
	while (track_table_take(&tracks->table, digest, key, &entry)) {
		if (entry.connection == TRACK_REMOTE && is_token(event->by))
			is_remote |= entry.cache_id == tracks->remote_cache_id;
		else if (outlives_change(serve, &entry, event->by))
			own = entry;
		else
			invalidate_entry(serve, &entry);
	}
	if (is_remote) { /* the author may have read the key again */
		report_with_author(serve, key, event->by);
		track_remote_read(serve, key);
	}
	if (own.cache_id != 0) {
		track_put_key(serve, digest, key, own.connection, own.cache_id);
		if (own.ignores_own)
			track_table_ignore_own(&tracks->table, digest, key, own.cache_id);
	}
	if (tracks->by_prefix)
		add_to_batch(serve, key, event->by);
}

/* A replica does not know a write's author. The leader reports the same write with it, for keys that were read. */
static ON_WORKER void
item_has_changed(struct serve *serve, const struct event_entry *event)
{
	if (!serve->config.ring || route_is_ours(serve, slot_of_key(event_name(event))))
		key_has_changed(serve, event);
	else if (serve->tracks.by_prefix)
		add_to_batch(serve, key_name(event_name(event)), 0);
}

/* Changes that come without the names of their keys. */
struct unnamed {
	bool flush, unknown;
};

/* Reads the changes that other nodes have reported. */
static ON_WORKER struct unnamed
read_reports(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct event_entry entry;
	enum event_found found;
	uint64_t lost = __atomic_load_n(&tracks->relays->lost_changes, __ATOMIC_ACQUIRE);
	struct unnamed unnamed = { .unknown = lost != tracks->lost_changes };

	tracks->lost_changes = lost;
	while ((found = event_ring_next(tracks->relays->remote_events, &tracks->remote_at, &entry)) != EVENT_NONE) {
		if (found == EVENT_ENTRY && entry.len > 0) {
			take_author(&entry);
			entry.about = store_digest(serve->config.store, event_name(&entry));
			key_has_changed(serve, &entry);
		} else if (found == EVENT_ENTRY && entry.by == RELAY_FLUSH) {
			unnamed.flush = true;
		} else {
			unnamed.unknown = true;
		}
	}
	return unnamed;
}

/* Reads the event rings of all shards. Returns false if events were lost. */
static ON_WORKER bool
read_events(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct event_entry entry;
	uint32_t left = TRACK_EVENTS_MAX;
	bool lost = false;

	for (uint32_t i = 0; i < serve->config.worker_count; i++) {
		const struct event_ring *events = store_events(serve->config.store, i);
		enum event_found found = EVENT_NONE;

		while (left > 0 && (found = event_ring_next(events, &tracks->at[i], &entry)) != EVENT_NONE) {
			left--;
			if (found == EVENT_ENTRY)
				item_has_changed(serve, &entry);
			lost |= found == EVENT_LOST;
		}
		tracks->behind |= found != EVENT_NONE || left == 0;
	}
	return !lost;
}

/* --- rounds ---------------------------------------------------------------------------- */

static uint64_t
epoch_now(const struct serve *serve)
{
	return serve->ring ? serve->ring->snapshot.topology.epoch : 0;
}

/* Changes when a slot gets another leader. */
static uint64_t
digest_leaders(const struct serve *serve)
{
	uint64_t digest = 0;

	for (uint32_t slot = 0; serve->ring && slot < SLOT_COUNT; slot++) {
		uint16_t leader = ring_executor(&serve->ring->snapshot.table, (uint16_t)slot);

		digest ^= leader == RING_NOBODY ? 0 : serve->ring->snapshot.topology.members[leader].id;
		digest *= 0x9e3779b97f4a7c15ull;
		digest ^= digest >> 32;
	}
	return digest;
}

static void
set_watching(struct serve *serve, const struct now *now, bool on)
{
	struct tracks *tracks = &serve->tracks;

	tracks->watching = on;
	store_watch(serve->config.store, on);
	for (uint32_t i = 0; i < serve->config.worker_count; i++)
		tracks->at[i] = event_ring_end(store_events(serve->config.store, i));
	tracks->flush_stamp = store_flush_stamp(serve->config.store);
	tracks->move_stamp = store_move_stamp(serve->config.store);
	tracks->sweep_left = 0;
	if (tracks->epoch != epoch_now(serve))
		tracks->leaders_digest = digest_leaders(serve);
	tracks->epoch = epoch_now(serve);
	tracks->leased = !serve_lacks_lease(serve, now->mono_ns);
	tracks->lost_changes = __atomic_load_n(&tracks->relays->lost_changes, __ATOMIC_ACQUIRE);
	tracks->remote_at = event_ring_end(tracks->relays->remote_events);
	tracks->settled = serve->config.worker_count == 1;
	tracks->stamp = reclaim_stamp();
}

/* Most epochs only change which replicas are in sync. But in a skipped epoch a slot may have left and come back. */
static bool
have_leaders_changed(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	uint64_t epoch = tracks->epoch, digest = tracks->leaders_digest;

	if (epoch == epoch_now(serve))
		return false;
	tracks->epoch = epoch_now(serve);
	tracks->leaders_digest = digest_leaders(serve);
	return tracks->epoch != epoch + 1 || tracks->leaders_digest != digest;
}

/* Reads the changes of this node. */
static ON_WORKER struct unnamed
read_own_changes(struct serve *serve, const struct now *now)
{
	struct tracks *tracks = &serve->tracks;
	uint64_t flush_stamp = store_flush_stamp(serve->config.store);
	uint64_t move_stamp = store_move_stamp(serve->config.store);
	bool leased = !serve_lacks_lease(serve, now->mono_ns);
	struct unnamed unnamed = { .flush = flush_stamp != tracks->flush_stamp,
		.unknown = move_stamp != tracks->move_stamp || (tracks->leased && !leased) };

	tracks->flush_stamp = flush_stamp;
	tracks->move_stamp = move_stamp;
	tracks->leased = leased;
	unnamed.unknown |= have_leaders_changed(serve);
	unnamed.unknown |= !read_events(serve);
	return unnamed;
}

static ON_WORKER void
read_changes(struct serve *serve, const struct now *now)
{
	struct unnamed remote = read_reports(serve), here = read_own_changes(serve, now);

	send_batch(serve);
	/* Other nodes cache only this node's keys. Passing their own reports back to them would never end. */
	if (here.flush)
		report_to_nodes(serve, view_of("", 0), RELAY_FLUSH);
	if (here.unknown)
		report_to_nodes(serve, view_of("", 0), RELAY_UNKNOWN);
	if (here.flush || remote.flush)
		announce_flush(serve);
	if (here.unknown || remote.unknown)
		invalidate_all(serve);
	sweep_table(serve);
}

static void
resume_paused(struct serve *serve, struct tracker *list)
{
	for (struct tracker *tracker = list; tracker; tracker = tracker->next) {
		struct notice_queue *queue = &serve->notices.queues[track_index(&serve->tracks, tracker)];

		if (queue->is_paused)
			notices_schedule(&serve->notices, queue);
	}
}

/* After the grace period every worker reports its changes. */
static void
check_settled(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;

	if (!tracks->settled && reclaim_completed() > tracks->stamp) {
		tracks->settled = true;
		resume_paused(serve, tracks->by_key);
		resume_paused(serve, tracks->by_prefix);
	}
	tracks->behind |= !tracks->settled;
	if (tracks->settled)
		__atomic_store_n(&tracks->relays->ready[serve->config.worker], tracks->remote_watch, __ATOMIC_RELEASE);
}

/* Reads which nodes report their changes to this one, and whether any node wants this node's reports. */
static void
read_subscriptions(struct tracks *tracks)
{
	const struct relays *relays = tracks->relays;
	uint64_t remote_watch = __atomic_load_n(&relays->remote_watch, __ATOMIC_ACQUIRE);
	uint64_t changes = __atomic_load_n(&relays->sources_version, __ATOMIC_ACQUIRE);

	if (remote_watch != tracks->remote_watch)
		tracks->remote_cache_id = ++tracks->last_cache_id;
	tracks->remote_watch = remote_watch;
	if (changes == tracks->sources_version)
		return;
	tracks->sources_version = changes;
	tracks->sources_round = tracks->round;
	tracks->source_count = __atomic_load_n(&relays->source_count, __ATOMIC_RELAXED);
	for (uint32_t i = 0; i < tracks->source_count; i++)
		tracks->sources[i] = __atomic_load_n(&relays->sources[i], __ATOMIC_RELAXED);
}

void
track_round(struct serve *serve, const struct now *now)
{
	struct tracks *tracks = &serve->tracks;
	bool wanted;

	if (!tracks->trackers)
		return;
	tracks->round++;
	tracks->behind = false;
	read_subscriptions(tracks);
	wanted = tracks->count > 0 || tracks->remote_watch != 0;
	if (tracks->watching != wanted)
		set_watching(serve, now, wanted);
	if (tracks->watching) {
		read_changes(serve, now);
		check_settled(serve);
	}
	track_notice_receive(serve);
}

bool
track_must_wait(const struct serve *serve, uint32_t connection)
{
	return !serve->tracks.settled && serve->tracks.trackers[connection].at;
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

/* Applies a change of the client's tracking mode. */
static void
update_tracker(struct serve *serve, struct tracker *tracker)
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
	if (is != was) {
		tracker->cache_id = is ? ++tracks->last_cache_id : 0;
		track_table_forget(&tracks->table, track_index(tracks, tracker));
	}
	tracks->count += (uint32_t)is - (uint32_t)was;
	__atomic_store_n(&tracks->relays->tracking[serve->config.worker], tracks->count, __ATOMIC_RELAXED);
}

/* Handles a flush since the beginning of this round. Any read of the round may be older or newer than it. */
static ON_WORKER void
check_late_flush(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	uint64_t flush_stamp = store_flush_stamp(serve->config.store);

	if (flush_stamp == tracks->flush_stamp)
		return;
	tracks->flush_stamp = flush_stamp;
	report_to_nodes(serve, view_of("", 0), RELAY_FLUSH);
	announce_flush(serve);
	tracks->reset_round = tracks->round + 1;
}

void
track_reply(struct serve *serve, const struct stream_reply *reply, uint32_t connection, uint64_t since)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker *tracker = &tracks->trackers[connection];

	if (tracker->at)
		check_late_flush(serve);
	track_keys_of_reply(serve, tracker, reply, since);
	if (!reply->tracks)
		return;
	update_tracker(serve, tracker);
	if (reply->has_untracked_reads && tracker->at)
		track_notice_send(serve, tracker, (struct stream_notice){ .kind = NOTICE_FLUSH });
	/* A BCAST client expects every change from the moment that it has this reply. */
	if (tracks->count > 0 && !tracks->watching)
		set_watching(serve, reply->now, true);
}

void
track_close(struct serve *serve, uint32_t connection)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker *tracker = &tracks->trackers[connection];

	tracking_clear(&tracker->tracking, serve->streams.blocks);
	update_tracker(serve, tracker);
}
