/* Any reply of another node to a script of a client that caches: the keys in it can be written again. */
#include "base/check.h"
#include "base/limits.h"
#include "proto/resp/delegate/accessed.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct accessed again;
	struct view reply = view_of(data, (uint32_t)size), name;
	const struct view records = accessed_take(&reply);
	struct reader in;
	enum access access;

	if (!records.data) {
		CHECK(reply.len == size);
		return 0;
	}
	CHECK(records.data + records.len == reply.data && reply.data + reply.len == data + size);
	accessed_clear(&again);
	for (in = reader_of(records.data, records.len); accessed_next(&in, &access, &name) && !in.failed;) {
		CHECK(access != ACCESS_UNKNOWN && name.len <= RESP_KEY_LEN_MAX);
		accessed_add(&again, access, name);
	}
	CHECK(again.len <= records.len);
	for (in = reader_of(again.records, again.len); accessed_next(&in, &access, &name);)
		CHECK(!in.failed || again.is_full);
	return 0;
}
