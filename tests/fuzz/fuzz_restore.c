/*
 * Any bytes as a value of RESTORE, with a right CRC. A refusal stores nothing. What is stored can be dumped and
 * restored, and takes itself as a further piece. The first byte is the version.
 */
#include "proto/resp/delegate/delegate.h"
#include "proto/resp/writing.h"
#include "rdb/write.h"
#include "serve/redis/run/command.h"
#include "tests/support/resp_end.h"

static struct resp_node *node;

/* The reply lasts until the next command. It is empty if the step has met a limit. */
static struct view
run(enum op op, const char *name, struct view payload)
{
	static uint8_t text[2 * VALUE_LEN_MAX];
	struct frame frame = { .datagram = &(struct datagram){ .service = SERVICE_RESP }, .service = SERVICE_RESP };
	struct request request = { .op = (uint8_t)op, .key = view_text("k") };
	const bool replaces = strcmp(name, "restore") == 0;
	struct writer out = writer_of(text, sizeof text);
	struct response response;

	resp_write_head(&out, '*', op == OP_QUERY ? 2 : 4 + replaces);
	resp_write_bulk(&out, view_text(name));
	resp_write_bulk(&out, request.key);
	if (op == OP_COMMAND) {
		resp_write_bulk(&out, view_text("0"));
		resp_write_bulk(&out, payload);
		writer_text(&out, replaces ? "$7\r\nreplace\r\n" : "");
	}
	delegation_store(&request, &(struct delegation){ view_of(text, (uint32_t)(out.at - text)), .key_count = 1,
	    .is_one_command = true });
	request.digest = store_digest(node->serve->config.store, request.key);
	command_run(node->serve, &node->now, &frame, &request, &(struct command_turn){ .granted = true }, &response);
	return response.status == OP_STATUS_OK ? response.value : view_text("");
}

static void
check_stored(struct view payload)
{
	struct view dump = run(OP_QUERY, "dump", view_text("")), reply;

	if (dump.len == 0 || view_equal(dump, view_text("$-1\r\n"))) /* all its fields had expired */
		return;
	CHECK(dump.data[0] == '$');
	dump = view_after(dump, (uint32_t)((const uint8_t *)memchr(dump.data, '\n', dump.len) + 1 - dump.data));
	reply = run(OP_COMMAND, "restore", view_of(dump.data, dump.len - 2));
	CHECK(reply.len == 0 || reply.data[0] == '+');
	reply = run(OP_COMMAND, "slipring.load", payload);
	CHECK(reply.len == 0 || (reply.data[0] == '+') == (payload.data[0] != RDB_FORM_STRING));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t payload[8192 + RDB_FOOTER_LEN];
	struct writer out = writer_of(payload, sizeof payload);

	if (!node) {
		resp_end_start();
		node = resp_node_create(NULL);
	}
	if (size < 2 || size > sizeof payload - RDB_FOOTER_LEN)
		return 0;
	writer_bytes(&out, data + 1, size - 1);
	rdb_write_footer(&out, payload, 0, data[0]);
	if (view_begins_with(run(OP_COMMAND, "restore", view_of(payload, (uint32_t)(out.at - payload))),
	    view_text("+")))
		check_stored(view_of(payload, (uint32_t)(out.at - payload)));
	else
		CHECK(shard_live(node->serve->shard, 0) == 0);
	node->now.wall_ms += 1;
	store_flush(node->store, &node->now, 0);
	for (uint32_t i = 0; i < 4; i++) {
		serve_tick(node->serve, &node->now, 20000);
		reclaim_quiescent();
	}
	node->serve->scratch_used = 0;
	return 0;
}
