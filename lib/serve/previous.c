#include "serve/previous.h"

#include <string.h>

_Static_assert(sizeof(struct previous_value) == 1024, "the header's figures");

/* Consecutive writes of a client get consecutive entries. */
static uint32_t
index_of(uint64_t client, uint64_t sequence)
{
	return (uint32_t)(((client * 0x9e3779b97f4a7c15ull >> 32) + sequence) % PREVIOUS_COUNT);
}

void
previous_put(struct previous_cache *cache, uint64_t client, uint64_t sequence, uint64_t version, struct view value)
{
	struct previous_value *entry = &cache->at[index_of(client, sequence)];

	if (value.len > PREVIOUS_LEN_MAX)
		return;
	entry->client = client;
	entry->sequence = sequence;
	entry->version = version;
	entry->len = value.len;
	if (value.len > 0)
		memcpy(entry->bytes, value.data, value.len);
}

const struct previous_value *
previous_find(const struct previous_cache *cache, uint64_t client, uint64_t sequence, uint64_t version)
{
	const struct previous_value *entry = &cache->at[index_of(client, sequence)];

	return version != 0 && entry->version == version && entry->client == client && entry->sequence == sequence ?
	    entry : NULL;
}
