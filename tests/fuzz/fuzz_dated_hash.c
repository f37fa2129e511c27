/* Files bring hashes with dates. One that is accepted must get pages, and come back with its promised length. */
#include "collection/dated_hash.h"
#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "tests/support/page_store.h"

static struct page_store store;

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct view value = view_of(data, (uint32_t)size);
	struct dated_field dated;
	struct paged *hash;
	struct view flat;

	if (size > 4096 || dated_hash_count(value) == 0)
		return 0;
	page_store_clear(&store, 64);
	page_store_open(&store, TYPE_HASH);
	hash = dated_hash_load(&store.space, value);
	CHECK(hash && paged_count(hash) <= dated_hash_count(value));
	flat = flatten_all(hash);
	if (hash->pages.head.expiring == 0)
		return 0;
	CHECK(flat.len == dated_hash_len(&hash->pages.head) && dated_hash_count(flat) == paged_count(hash));
	for (flat = view_after(flat, DATED_MAGIC_LEN); dated_hash_next(&flat, &dated);)
		CHECK(dated.date_ms == field_expiry_of(hash, &dated.field));
	return 0;
}
