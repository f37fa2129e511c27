#include "serve/versions.h"

#include "base/outq.h"

enum { SHARD_PART = 16 };

static struct kept_version *
find_entry(struct versions *versions, const struct now *now, uint64_t digest, uint64_t version)
{
	for (struct kept_version *entry = versions->entries; entry < versions->entries + versions->count; entry++)
		if (entry->digest == digest && entry->whole.version == version) {
			entry->used_ns = now->mono_ns;
			return entry;
		}
	return NULL;
}

void
versions_note_busy(struct versions *versions, const struct now *now, uint64_t digest, uint64_t budget)
{
	versions->bytes_max = budget / SHARD_PART;
	if (!find_entry(versions, now, digest, 0) && versions->count < VERSIONS_MAX / 2)
		versions->entries[versions->count++] = (struct kept_version){ digest, .used_ns = now->mono_ns };
}

void
versions_keep(struct versions *versions, const struct now *now, uint64_t digest, const struct response *whole)
{
	struct kept_version *entry;

	if (!whole->pins || !find_entry(versions, now, digest, 0))
		return;
	if ((entry = find_entry(versions, now, digest, whole->version)) != NULL) {
		entry->has_ended = false;
	} else if (versions->count < VERSIONS_MAX && versions->bytes <= versions->bytes_max && outq_pin(whole->pins)) {
		versions->entries[versions->count++] = (struct kept_version){ digest, now->mono_ns, .whole = *whole };
		versions->bytes += whole->value.len;
	}
}

const struct response *
versions_find(struct versions *versions, const struct now *now, const struct request *range)
{
	struct kept_version *entry = range->version ? find_entry(versions, now, range->digest, range->version) : NULL;

	if (!entry)
		return NULL;
	entry->has_ended |= (uint64_t)range->offset + range->length >= entry->whole.value.len;
	return &entry->whole;
}

/* Only the pin keeps a replaced item alive, so no entry is released while a burst's responses may refer to it. */
void
versions_tick(struct versions *versions, const struct now *now)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < versions->count; i++) {
		const struct kept_version *entry = &versions->entries[i];
		const bool is_crowded =
		    kept + versions->count - i > VERSIONS_MAX / 4 || versions->bytes > versions->bytes_max / 2;

		if (now && now->mono_ns <= entry->used_ns + VERSIONS_IDLE_MS * NS_PER_MS &&
		    !(entry->has_ended && is_crowded)) {
			versions->entries[kept++] = *entry;
		} else if (entry->whole.pins) {
			versions->bytes -= entry->whole.value.len;
			outq_unpin(entry->whole.pins);
		}
	}
	versions->count = kept;
}
