#include "collection/splice.h"

#include "base/check.h"

/* An index of a hash costs as much as several scans. */
enum { SCANNED_LEN_MAX = 16 << 10 };

bool
splice_find(struct collection *hash, struct view name, struct hash_spot *spot)
{
	if (!hash->is_uncounted || hash->scanned_len > SCANNED_LEN_MAX ||
	    !workspace_charge(hash->space, WORK_PER_SEARCH + name.len))
		return false;
	hash->scanned_len += hash->value.len;
	hash_find(hash->value, name, spot);
	return true;
}

bool
splice_put(struct collection *hash, const struct hash_spot *spot, struct view name, const struct view *value)
{
	const struct page_source *source = hash->space->source;
	const uint32_t field_len = value ? hash_string_size(name) + hash_string_size(*value) : 0;
	const bool is_new = spot->from == spot->to;
	struct view rest = is_new ? view_of(NULL, 0) : view_after(hash->value, spot->to);
	struct hash_spot other;
	uint8_t *bytes;
	uint32_t len;

	CHECK(value || !is_new);
	/* A forged value may repeat the name, or end with bytes that are no field. */
	if (!value && hash_find(rest, name, &other))
		return false;
	rest.len = value ? rest.len : other.to;
	len = spot->from + field_len + rest.len;
	if (len > SPLICED_LEN_MAX || (len > paged_len_min(source) && paged_is_due(source, hash->type,
	    hash_count(hash->value) + is_new, len, hash->written_len + field_len, hash->value.len)))
		return false;
	if (!(bytes = workspace_take(hash->space, len, 1)))
		return true;
	if (spot->from > 0)
		memcpy(bytes, hash->value.data, spot->from);
	if (value)
		hash_put_string(hash_put_string(bytes + spot->from, name), *value);
	if (rest.len > 0)
		memcpy(bytes + len - rest.len, rest.data, rest.len);
	hash->value = view_of(bytes, len);
	hash->flat_len = len;
	hash->written_len += field_len;
	hash->count = hash->applied_count = len > 0;
	hash->has_changed = true;
	return true;
}
