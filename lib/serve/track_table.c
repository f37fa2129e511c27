#include "serve/track_table.h"

#include <stdlib.h>

bool
track_table_init(struct track_table *table)
{
	*table = (struct track_table){ .fresh = 1, .hand = 1, .entries = calloc(TRACK_ENTRIES + 1, sizeof *table->entries),
		.by_key = calloc(TRACK_ENTRIES, sizeof(uint32_t)), .by_client = calloc(TRACK_ENTRIES, sizeof(uint32_t)) };
	return table->entries && table->by_key && table->by_client;
}

void
track_table_deinit(struct track_table *table)
{
	free(table->entries);
	free(table->by_key);
	free(table->by_client);
}

static uint32_t *
key_head(const struct track_table *table, uint64_t digest)
{
	return &table->by_key[digest % TRACK_ENTRIES];
}

/* Lives are given one after another: a multiplication spreads them. */
static uint32_t *
client_head(const struct track_table *table, uint64_t digest, uint32_t life)
{
	return &table->by_client[(digest ^ (life * 0x9e3779b97f4a7c15ull) >> 20) % TRACK_ENTRIES];
}

static bool
is_of_key(const struct track_entry *entry, uint64_t digest, struct view key)
{
	return entry->digest == digest && entry->len == key.len &&
	    memcmp(entry->name, key.data, key.len < TRACK_NAME_MAX ? key.len : TRACK_NAME_MAX) == 0;
}

static void
unlink_entry(struct track_table *table, uint32_t number)
{
	struct track_entry *entry = &table->entries[number];
	uint32_t *at = client_head(table, entry->digest, entry->life);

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

/* An unused entry. True: it was in use, and *out is what it was. */
static bool
find_place(struct track_table *table, uint32_t *number, struct track_entry *out)
{
	if (table->free) {
		*number = table->free;
		table->free = table->entries[*number].next;
		return false;
	}
	if (table->fresh <= TRACK_ENTRIES) {
		*number = table->fresh++;
		return false;
	}
	*number = table->hand;
	table->hand = table->hand == TRACK_ENTRIES ? 1 : table->hand + 1;
	*out = table->entries[*number];
	unlink_entry(table, *number);
	return true;
}

bool
track_table_put(struct track_table *table, uint64_t digest, struct view key, uint32_t connection, uint32_t life, struct track_entry *out)
{
	uint32_t *of_client = client_head(table, digest, life), *of_key = key_head(table, digest), number;
	struct track_entry *entry;
	bool pushed;

	for (uint32_t at = *of_client; at; at = table->entries[at].next_of_client)
		if (table->entries[at].life == life && is_of_key(&table->entries[at], digest, key))
			return false;
	pushed = find_place(table, &number, out);
	entry = &table->entries[number];
	*entry = (struct track_entry){ .digest = digest, .life = life, .connection = connection, .next = *of_key,
		.next_of_client = *of_client, .len = (uint16_t)key.len };
	memcpy(entry->name, key.data, key.len < TRACK_NAME_MAX ? key.len : TRACK_NAME_MAX);
	if (*of_key)
		table->entries[*of_key].before = number;
	*of_key = *of_client = number;
	return pushed;
}

bool
track_table_take(struct track_table *table, uint64_t digest, struct view key, struct track_entry *out)
{
	uint32_t at = *key_head(table, digest);

	while (at && !is_of_key(&table->entries[at], digest, key))
		at = table->entries[at].next;
	if (!at)
		return false;
	*out = table->entries[at];
	unlink_entry(table, at);
	table->entries[at].life = 0;
	table->entries[at].next = table->free;
	table->free = at;
	return true;
}
