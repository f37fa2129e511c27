#include "forward/watch.h"

#include <stdlib.h>

/* Link tags: those of replication have the highest bit set, and those of calls count up from below. */
#define TAG_WATCH (1ull << 62)
enum { TAG_ID_BITS = 58 };
#define TAG_ID_MASK ((1ull << TAG_ID_BITS) - 1)

bool
watch_init(struct watch *watch, uint64_t self, uint64_t seed, struct relays *relays)
{
	*watch = (struct watch){ .relays = relays, .self = self, .numbers = seed << 16 | 1 };
	if (!relays)
		return true;
	watch->peers = calloc(RING_MEMBERS_MAX, sizeof *watch->peers);
	return watch->peers != NULL;
}

void
watch_deinit(struct watch *watch)
{
	free(watch->peers);
}

static struct watch_peer *
peer_of(struct watch *watch, uint64_t id)
{
	for (uint32_t i = 0; i < watch->peer_count; i++)
		if (watch->peers[i].id == id)
			return &watch->peers[i];
	return NULL;
}

static void
increment(uint64_t *number)
{
	__atomic_fetch_add(number, 1, __ATOMIC_RELEASE);
}

/* --- reports from other nodes ------------------------------------------------------------ */

/* Workers reread the list when `sources_version` has grown. */
static void
publish_sources(struct watch *watch, bool lost)
{
	struct relays *relays = watch->relays;
	uint32_t count = 0;

	for (uint32_t i = 0; i < watch->peer_count; i++)
		if (watch->peers[i].remote_run)
			__atomic_store_n(&relays->sources[count++], watch->peers[i].id, __ATOMIC_RELAXED);
	__atomic_store_n(&relays->source_count, count, __ATOMIC_RELAXED);
	if (lost)
		increment(&relays->lost_changes);
	increment(&relays->sources_version);
}

static void
set_remote_run(struct watch *watch, struct watch_peer *peer, uint64_t run)
{
	bool lost = peer->remote_run != 0;

	if (peer->remote_run == run)
		return;
	peer->remote_run = run;
	publish_sources(watch, lost);
}

static void
receive_names(struct watch *watch, const struct watch_record *record)
{
	struct reader in = reader_of(record->names.data, record->names.len);

	while (!in.failed && reader_left(&in) > 0) {
		struct view name = reader_view(&in, reader_le16(&in));

		if (!in.failed && name.len <= RESP_KEY_LEN_MAX)
			event_ring_put(watch->relays->remote_events, RELAY_NODES,
			    record->flushed ? RELAY_FLUSH : RELAY_UNKNOWN, name);
	}
}

/* --- reports to other nodes -------------------------------------------------------------- */

/* Makes the workers track the keys that other nodes read. */
static void
begin_remote_watch(struct watch *watch)
{
	struct relays *relays = watch->relays;

	if (relays->remote_watch != 0)
		return;
	for (uint32_t i = 0; i < relays->worker_count; i++)
		watch->at[i] = event_ring_end(relays->events[i]);
	__atomic_store_n(&relays->remote_watch, ++watch->numbers, __ATOMIC_RELEASE);
}

static bool
is_ready(const struct relays *relays)
{
	for (uint32_t i = 0; i < relays->worker_count; i++)
		if (__atomic_load_n(&relays->ready[i], __ATOMIC_ACQUIRE) != relays->remote_watch)
			return false;
	return relays->remote_watch != 0;
}

/* False: no room. */
static bool
add_name(struct watch *watch, struct view name)
{
	if (watch->names_len + 2 + name.len > WATCH_NAMES_LEN)
		return false;
	store_le16(watch->names + watch->names_len, (uint16_t)name.len);
	if (name.len > 0)
		memcpy(watch->names + watch->names_len + 2, name.data, name.len);
	watch->names_len += 2 + name.len;
	return true;
}

/* Collects the names that workers have reported since the last round, as far as there is room. */
static void
gather_names(struct watch *watch)
{
	struct relays *relays = watch->relays;
	struct event_entry entry;

	watch->names_len = 0;
	watch->unknown_changes = false;
	for (uint32_t i = 0; i < relays->worker_count; i++) {
		enum event_found found;
		uint64_t at = watch->at[i];

		while ((found = event_ring_next(relays->events[i], &at, &entry)) != EVENT_NONE) {
			struct view name = found == EVENT_LOST ? view_of("", 0) : event_name(&entry);

			if ((found == EVENT_LOST || entry.about == RELAY_NODES) && !add_name(watch, name))
				return;
			watch->unknown_changes |= found == EVENT_LOST ||
			    (entry.about == RELAY_NODES && name.len == 0 && entry.by != RELAY_FLUSH);
			watch->at[i] = at;
		}
	}
}

/* --- messages ---------------------------------------------------------------------------- */

void
watch_ring(struct watch *watch, const struct ring_topology *topology)
{
	struct watch_peer *peers;
	uint32_t count = 0;

	if (!watch->relays)
		return;
	peers = calloc(RING_MEMBERS_MAX, sizeof *peers);
	if (!peers)
		return; /* keep the old list of members */
	for (uint32_t i = 0; i < topology->count; i++) {
		const struct watch_peer *known = peer_of(watch, topology->members[i].id);

		if (topology->members[i].id != watch->self)
			peers[count++] = known ? *known : (struct watch_peer){ .id = topology->members[i].id };
	}
	free(watch->peers);
	watch->peers = peers;
	watch->peer_count = count;
	watch->next = 0;
	publish_sources(watch, false); /* if a member with slots has gone, workers see that in the table */
}

void
watch_message(struct watch *watch, struct now now, uint64_t from, const struct watch_record *record)
{
	struct watch_peer *peer = watch->relays ? peer_of(watch, from) : NULL;

	if (!peer)
		return;
	if (record->what == WATCH_CHANGED) {
		receive_names(watch, record);
	} else if (record->what == WATCH_BEGUN) {
		set_remote_run(watch, peer, record->run);
	} else if (record->what == WATCH_WANTED) {
		peer->until_ns = now.mono_ns + WATCH_LAPSE_NS;
		if (peer->run != 0 && peer->run != record->run) /* the peer does not know the current run yet */
			peer->owed |= 1 << WATCH_BEGUN;
		begin_remote_watch(watch);
	}
}

static uint64_t
tag_of(const struct watch_peer *peer, enum watch_what what)
{
	return TAG_WATCH | (uint64_t)what << TAG_ID_BITS | (peer->id & TAG_ID_MASK);
}

/* The peer has not received a message, so the subscription or the run ends. */
static void
on_message_lost(struct watch *watch, struct watch_peer *peer, enum watch_what what)
{
	if (what == WATCH_WANTED)
		set_remote_run(watch, peer, 0);
	else
		peer->run = 0;
}

void
watch_lost(struct watch *watch, uint64_t tag)
{
	for (uint32_t i = 0; i < watch->peer_count; i++)
		for (uint32_t what = WATCH_WANTED; what <= WATCH_CHANGED; what++)
			if (tag == tag_of(&watch->peers[i], what))
				on_message_lost(watch, &watch->peers[i], what);
}

/* --- rounds ------------------------------------------------------------------------------ */

/* Whether clients here would cache keys of other nodes. */
static bool
is_wanted(const struct relays *relays)
{
	uint32_t tracking = 0;

	for (uint32_t i = 0; i < relays->worker_count; i++)
		tracking |= __atomic_load_n(&relays->tracking[i], __ATOMIC_RELAXED);
	return tracking && __atomic_load_n(&relays->foreign, __ATOMIC_RELAXED);
}

static void
step_peer(struct watch *watch, struct now now, struct watch_peer *peer, bool wanted, bool ready)
{
	if (peer->until_ns <= now.mono_ns)
		peer->until_ns = peer->run = 0;
	if (peer->run && watch->names_len > 0)
		peer->owed |= 1 << WATCH_CHANGED;
	if (peer->until_ns && !peer->run && ready) {
		peer->run = ++watch->numbers;
		peer->owed |= 1 << WATCH_BEGUN;
	}
	if (!wanted) {
		set_remote_run(watch, peer, 0);
	} else if (peer->ask_ns <= now.mono_ns) {
		peer->ask_ns = now.mono_ns + WATCH_PERIOD_NS;
		peer->owed |= 1 << WATCH_WANTED;
	}
}

void
watch_tick(struct watch *watch, struct now now)
{
	struct relays *relays = watch->relays;
	bool wanted, ready, watched = false;

	if (!relays)
		return;
	watch->next = watch->names_len = 0;
	if (relays->remote_watch != 0)
		gather_names(watch);
	wanted = is_wanted(relays);
	ready = is_ready(relays);
	for (uint32_t i = 0; i < watch->peer_count; i++) {
		step_peer(watch, now, &watch->peers[i], wanted, ready);
		watched |= watch->peers[i].until_ns != 0;
	}
	if (relays->remote_watch != 0 && !watched)
		__atomic_store_n(&relays->remote_watch, 0, __ATOMIC_RELEASE);
}

bool
watch_post(struct watch *watch, struct watch_post *post)
{
	struct watch_record record = { 0 };
	const struct watch_peer *peer;

	while (watch->next < watch->peer_count && watch->peers[watch->next].owed == 0)
		watch->next++;
	if (watch->next == watch->peer_count)
		return false;
	peer = &watch->peers[watch->next];
	record.what = (uint8_t)__builtin_ctz(peer->owed);
	record.run = record.what == WATCH_WANTED ? peer->remote_run : peer->run;
	if (record.what == WATCH_CHANGED) {
		record.names = view_of(watch->names, watch->names_len);
		record.flushed = !watch->unknown_changes;
	}
	watch_compose(&record, watch->head);
	*post = (struct watch_post){ .member = peer->id, .tag = tag_of(peer, record.what),
		.head = view_of(watch->head, WATCH_HEAD_LEN), .body = record.names };
	return true;
}

void
watch_posted(struct watch *watch, bool taken)
{
	struct watch_peer *peer = &watch->peers[watch->next];
	uint32_t what = (uint32_t)__builtin_ctz(peer->owed);

	peer->owed &= (uint8_t)(peer->owed - 1);
	if (!taken)
		on_message_lost(watch, peer, what);
}

uint64_t
watch_deadline(const struct watch *watch, struct now now)
{
	uint64_t deadline = UINT64_MAX;

	if (!watch->relays)
		return deadline;
	if (watch->relays->remote_watch != 0)
		return now.mono_ns + WATCH_LOOK_NS;
	for (uint32_t i = 0; i < watch->peer_count && is_wanted(watch->relays); i++)
		deadline = watch->peers[i].ask_ns < deadline ? watch->peers[i].ask_ns : deadline;
	return deadline;
}
