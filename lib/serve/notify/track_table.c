#include "serve/notify/track_table.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/limits.h"

struct name_header {
	uint32_t number; /* of the entry that the name was appended for */
	uint32_t size;   /* of header and name, rounded up to 8 */
};

bool
track_table_init(struct track_table *table, uint32_t connections, uint64_t memory)
{
	uint32_t capacity = TRACK_ENTRIES_MIN;

	while (capacity < TRACK_ENTRIES_MAX && 2ull * capacity * TRACK_MEMORY_PER_ENTRY <= memory)
		capacity *= 2;
	*table = (struct track_table){ .fresh = 1, .hand = 1, .capacity = capacity, .connections = connections,
		.shares = calloc(connections + 1, sizeof *table->shares),
		.entries = calloc(capacity + 1, sizeof *table->entries),
		.by_key = calloc(capacity, sizeof(uint32_t)),
		.by_client = calloc(capacity, sizeof(uint32_t)) };
	/* A name is never split: the last one may reach beyond the end of the ring. */
	table->names = malloc(TRACK_NAMES_SIZE + RESP_KEY_LEN_MAX);
	return table->shares && table->entries && table->by_key && table->by_client && table->names;
}

void
track_table_deinit(struct track_table *table)
{
	free(table->shares);
	free(table->entries);
	free(table->by_key);
	free(table->by_client);
	free(table->names);
}

static uint32_t *
key_head(const struct track_table *table, uint64_t digest)
{
	return &table->by_key[digest & (table->capacity - 1)];
}

/* Cache ids are consecutive, so a multiplication spreads them. */
static uint32_t *
client_head(const struct track_table *table, uint64_t digest, uint32_t cache_id)
{
	return &table->by_client[(digest ^ (cache_id * 0x9e3779b97f4a7c15ull) >> 20) & (table->capacity - 1)];
}

static struct name_header *
header_at(const struct track_table *table, uint64_t position)
{
	return (struct name_header *)(void *)(table->names + position % TRACK_NAMES_SIZE);
}

struct view
track_table_name(const struct track_table *table, const struct track_entry *entry)
{
	if (entry->len <= TRACK_NAME_MAX)
		return view_of(entry->name, entry->len);
	return view_of(header_at(table, entry->name_at) + 1, entry->len);
}

static bool
is_of_key(const struct track_table *table, const struct track_entry *entry, uint64_t digest, struct view key)
{
	return entry->digest == digest && view_equal(track_table_name(table, entry), key);
}

/* Bytes that a key takes in `names`. */
static uint32_t
name_size(uint32_t len)
{
	return len <= TRACK_NAME_MAX ? 0 : (uint32_t)sizeof(struct name_header) + (len + 7) / 8 * 8;
}

static struct track_share *
share_at(const struct track_table *table, uint32_t connection)
{
	return &table->shares[connection < table->connections ? connection : table->connections];
}

/* NULL if the entry is stale. */
static struct track_share *
share_of(const struct track_table *table, const struct track_entry *entry)
{
	struct track_share *share = share_at(table, entry->connection);

	return share->cache_id == entry->cache_id ? share : NULL;
}

void
track_table_forget(struct track_table *table, uint32_t connection)
{
	struct track_share *share = share_at(table, connection);

	table->sharers -= share->entries > 0;
	*share = (struct track_share){ 0 };
}

static void
count_entry(struct track_table *table, const struct track_entry *entry)
{
	struct track_share *share = share_at(table, entry->connection);

	if (share->cache_id != entry->cache_id)
		track_table_forget(table, entry->connection);
	table->sharers += share->entries++ == 0;
	share->cache_id = entry->cache_id;
	share->name_bytes += name_size(entry->len);
}

static void
discount_entry(struct track_table *table, const struct track_entry *entry)
{
	struct track_share *share = share_of(table, entry);

	if (!share)
		return;
	CHECK(share->entries > 0 && share->name_bytes >= name_size(entry->len));
	table->sharers -= --share->entries == 0;
	share->name_bytes -= name_size(entry->len);
}

static void
unlink_entry(struct track_table *table, uint32_t number)
{
	struct track_entry *entry = &table->entries[number];
	uint32_t *at = client_head(table, entry->digest, entry->cache_id);

	while (*at != number)
		at = &table->entries[*at].next_of_client;
	*at = entry->next_of_client;
	if (entry->before)
		table->entries[entry->before].next = entry->next;
	else
		*key_head(table, entry->digest) = entry->next;
	if (entry->next)
		table->entries[entry->next].before = entry->before;
}

bool
track_table_take_at(struct track_table *table, uint32_t number, struct track_entry *out)
{
	struct track_entry *entry = &table->entries[number];

	if (number >= table->fresh || entry->cache_id == 0)
		return false;
	*out = *entry;
	unlink_entry(table, number);
	discount_entry(table, entry);
	entry->cache_id = 0;
	entry->next = table->free;
	table->free = number;
	return true;
}

static void
store_name(struct track_table *table, uint32_t number, struct view key)
{
	struct track_entry *entry = &table->entries[number];
	struct name_header *header = header_at(table, table->names_head);

	if (key.len <= TRACK_NAME_MAX) {
		memcpy(entry->name, key.data, key.len);
		return;
	}
	*header = (struct name_header){ number, name_size(key.len) };
	memcpy(header + 1, key.data, key.len);
	entry->name_at = table->names_head;
	table->names_head += header->size;
}

/* Together, those who are spared have less than half of the table or of the names. So the searches below end. */
static bool
is_spared(const struct track_table *table, uint64_t used, uint32_t all)
{
	return used * table->sharers < all / 2;
}

/* Evicts an entry if there is no room for the key. False: there is room. */
static bool
evict_for(struct track_table *table, struct view key, struct track_entry *out)
{
	const struct track_share *share;
	uint32_t oldest;

	while (table->names_head + name_size(key.len) - table->names_tail > TRACK_NAMES_SIZE) {
		uint64_t position = table->names_tail;
		const struct name_header header = *header_at(table, position);
		const struct track_entry *entry = &table->entries[header.number];
		uint8_t name[RESP_KEY_LEN_MAX];

		table->names_tail += header.size;
		if (entry->cache_id == 0 || entry->len <= TRACK_NAME_MAX || entry->name_at != position)
			continue;
		if (!(share = share_of(table, entry)) || !is_spared(table, share->name_bytes, TRACK_NAMES_SIZE))
			return track_table_take_at(table, header.number, out);
		store_name(table, header.number,
		    view_of(memcpy(name, track_table_name(table, entry).data, entry->len), entry->len));
	}
	if (table->free || table->fresh <= table->capacity)
		return false;
	do {
		oldest = table->hand;
		table->hand = oldest % table->capacity + 1;
		share = share_of(table, &table->entries[oldest]);
	} while (share && is_spared(table, share->entries, table->capacity));
	return track_table_take_at(table, oldest, out);
}

/* The entry of a client for a key, or 0. */
static uint32_t
find_of_client(const struct track_table *table, uint64_t digest, struct view key, uint32_t cache_id)
{
	uint32_t at = *client_head(table, digest, cache_id);

	while (at && (table->entries[at].cache_id != cache_id || !is_of_key(table, &table->entries[at], digest, key)))
		at = table->entries[at].next_of_client;
	return at;
}

void
track_table_ignore_own(struct track_table *table, uint64_t digest, struct view key, uint32_t cache_id)
{
	const uint32_t number = find_of_client(table, digest, key, cache_id);

	CHECK(number != 0);
	table->entries[number].ignores_own = true;
}

bool
track_table_remove(struct track_table *table, uint64_t digest, struct view key, uint32_t cache_id)
{
	uint32_t number = find_of_client(table, digest, key, cache_id);
	struct track_entry entry;

	return number != 0 && track_table_take_at(table, number, &entry);
}

bool
track_table_put(struct track_table *table, uint64_t digest, struct view key, uint32_t connection, uint32_t cache_id,
    struct track_entry *out)
{
	uint32_t *of_client = client_head(table, digest, cache_id), *of_key = key_head(table, digest), number;
	struct track_entry *entry;

	if (find_of_client(table, digest, key, cache_id) != 0)
		return false;
	if (evict_for(table, key, out))
		return true;
	number = table->free ? table->free : table->fresh++;
	entry = &table->entries[number];
	if (table->free)
		table->free = entry->next;
	*entry = (struct track_entry){ .digest = digest, .cache_id = cache_id, .connection = connection,
		.next = *of_key, .next_of_client = *of_client, .len = (uint16_t)key.len };
	store_name(table, number, key);
	count_entry(table, entry);
	if (*of_key)
		table->entries[*of_key].before = number;
	*of_key = *of_client = number;
	return false;
}

bool
track_table_take(struct track_table *table, uint64_t digest, struct view key, struct track_entry *out)
{
	uint32_t at = *key_head(table, digest);

	while (at && !is_of_key(table, &table->entries[at], digest, key))
		at = table->entries[at].next;
	return at != 0 && track_table_take_at(table, at, out);
}
