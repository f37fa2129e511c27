/* Any bytes as what a server has answered before it went away: each token lies within them. */
#include "base/check.h"
#include "slipring/migrate/conn.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct conn conn = { .is_open = true, .fd = -1 };
	struct token token;

	buffer_add(&conn.in, data, size);
	for (uint32_t i = 0; conn_next(&conn, &token); i++) {
		CHECK(token.bytes >= conn.in.bytes && token.bytes + token.len <= conn.in.bytes + size);
		if (i % 2 == 1)
			conn_skip(&conn, &token);
	}
	CHECK(!conn.is_open && conn.problem[0]);
	return 0;
}
