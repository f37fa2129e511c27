#include "slipring/migrate/dumps.h"

#include "rdb/crc64.h"
#include "ring/slot.h"
#include "slipring/clock.h"

enum { BYTES_WANTED = 8 << 20, NO_EXPIRY = -1, NO_KEY = -2 };

/* PEXPIRETIME came with Redis 7.0. */
void
dumps_init(struct dumps *dumps, struct server *server)
{
	struct server_node *node = server->of_slot[0];
	struct token reply;

	*dumps = (struct dumps){ .batch.server = server, .wanted = 1 };
	dumps->knows_dates = server_connect(server, node) && conn_ask(&node->conn, &reply, "PEXPIRETIME key") &&
	    !token_is_denial(&reply);
}

void
dumps_free(struct dumps *dumps)
{
	batch_free(&dumps->batch);
}

bool
dumps_have_room(const struct dumps *dumps, uint64_t database)
{
	return dumps->batch.count == 0 || (dumps->batch.count < dumps->wanted && dumps->batch.database == database);
}

void
dumps_add(struct dumps *dumps, uint64_t database, struct view key)
{
	dumps->batch.database = database;
	if (dumps->version) {
		batch_add(&dumps->batch,
		    (struct view[]){ view_text("SLIPRING.EXPORT"), key, view_text(dumps->version) }, 3);
		return;
	}
	batch_add(&dumps->batch, (struct view[]){ view_text(dumps->knows_dates ? "PEXPIRETIME" : "PTTL"), key }, 2);
	batch_extend(&dumps->batch, (struct view[]){ view_text("DUMP"), key }, 2);
}

static bool
open_payload(const struct token *reply, struct dumped *dumped)
{
	const uint8_t *footer;

	if (reply->kind != '$' || reply->len <= RDB_FOOTER_LEN)
		return false;
	footer = reply->bytes + reply->len - RDB_FOOTER_LEN;
	dumped->form = reply->bytes[0];
	dumped->version = load_le16(footer);
	dumped->value = reply->bytes + 1;
	dumped->value_len = (size_t)(footer - dumped->value);
	return rdb_crc64(0, reply->bytes, reply->len - RDB_CRC_LEN) == load_le64(footer + 2);
}

static int
take_dump(void *context, const struct outcome_of_job *outcome)
{
	struct dumps *dumps = context;
	const struct server *server = dumps->batch.server;
	struct dumped dumped = { outcome->index, dumps->batch.database, outcome->key,
	    .exists = outcome->reply.kind != 0 };
	struct token payload = outcome->reply;

	if (outcome->reply.kind == '-')
		return batch_fail(&dumps->batch, outcome);
	if (dumped.exists && outcome->number == NO_KEY) /* it was made between the two commands */
		return BATCH_AGAIN;
	if (dumps->version && payload.kind == '$' && payload.len >= sizeof dumped.expiry_ms) {
		dumped.expiry_ms = load_le64(payload.bytes);
		payload.bytes += sizeof dumped.expiry_ms;
		payload.len -= sizeof dumped.expiry_ms;
	}
	if (dumped.exists && !open_payload(&payload, &dumped))
		return cli_fail(server->cli, EXIT_REFUSED, "%s: the reply of %s to DUMP has a wrong checksum",
		    key_shown(dumped.database, dumped.key), server->role);
	if (!dumps->version && outcome->number > NO_EXPIRY)
		dumped.expiry_ms = (uint64_t)outcome->number + (dumps->knows_dates ? 0 : clock_date_ms());
	dumps->bytes += outcome->reply.len;
	return dumps->handle(dumps->context, &dumped);
}

/* The number of keys at most doubles, because the first ones say little about the rest. */
int
dumps_run(struct dumps *dumps, dump_handler *handle, void *context)
{
	const uint64_t count = dumps->batch.count;
	uint64_t wanted;
	int code;

	if (count == 0)
		return EXIT_OK;
	dumps->handle = handle;
	dumps->context = context;
	dumps->bytes = 0;
	code = batch_run(&dumps->batch, take_dump, dumps);
	wanted = 1 + BYTES_WANTED * count / (dumps->bytes + 1);
	wanted = wanted < dumps->wanted + count ? wanted : dumps->wanted + count;
	dumps->wanted = wanted < DUMPS_MAX ? (uint32_t)wanted : DUMPS_MAX;
	return code;
}
