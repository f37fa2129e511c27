/*
 * Any bytes for the decoders of `cmsgpack` and `struct`. What they accept, the encoders must write again.
 *
 * The first byte is the length of a format for `struct`, which follows it. All other bytes are the data.
 */
#include "base/check.h"
#include "tests/support/resp_eval.h"

enum { INPUT_LEN_MAX = 3000 }; /* more values would not fit on Lua's stack twice */

static const char program[] =
    "local format, data = ARGV[1], ARGV[2] "
    "local function all(...) return {n = select('#', ...), ...} end "
    "local values = all(pcall(cmsgpack.unpack, data)) "
    "if values[1] and values.n > 1 then "
    "  local again = all(pcall(cmsgpack.unpack, cmsgpack.pack(unpack(values, 2, values.n)))) "
    "  assert(again[1] and again.n == values.n or again[2] == 'table index is nil') end "
    "pcall(cmsgpack.unpack_one, data, #format) pcall(cmsgpack.unpack_limit, data, #format, #format % 3) "
    "pcall(struct.unpack, format, data, (data:byte(-1) or 0) - 128) "
    "local fields, sized, size = all(pcall(struct.unpack, format, data)), pcall(struct.size, format) "
    "if fields[1] then "
    "  assert(fields[fields.n] <= #data + 1) "
    "  local packs, again = pcall(struct.pack, format, unpack(fields, 2, fields.n - 1)) "
    "  assert(not sized or (packs and #again == size and fields[fields.n] == size + 1)) end "
    "return 1";

static void
feed_argument(struct resp_node *node, struct view bytes)
{
	char head[16];

	resp_conn_feed(node, node->conns, head, (uint32_t)snprintf(head, sizeof head, "$%u\r\n", bytes.len));
	resp_conn_feed(node, node->conns, bytes.data, bytes.len);
	resp_conn_feed(node, node->conns, "\r\n", 2);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct resp_node *node;
	struct reader in = reader_of(data, size);
	const struct view format = reader_view(&in, reader_u8(&in) % 32);
	char *reply;
	uint32_t len;

	if (in.failed || size > INPUT_LEN_MAX)
		return 0;
	if (!node) {
		resp_end_start();
		node = resp_node_create(NULL);
	}
	resp_conn_feed(node, node->conns, "*5\r\n", 4);
	feed_argument(node, view_text("EVAL"));
	feed_argument(node, view_text(program));
	feed_argument(node, view_text("0"));
	feed_argument(node, format);
	feed_argument(node, view_of(in.at, (uint32_t)reader_left(&in)));
	reply = (char *)resp_conn_take(node, node->conns, &len);
	CHECK(strcmp(reply, ":1\r\n") == 0);
	free(reply);
	return 0;
}
