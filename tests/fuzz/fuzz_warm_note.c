/*
 * Fuzzes the parser of the note that a stopped node leaves (replication/warm_restart.h). The input is the note's
 * numbers and its keys in doubt; the bitmap between them has all slots, so that short inputs reach the keys.
 */
#include <string.h>

#include "replication/state.h"
#include "replication/warm_restart.h"

enum { NUMBERS_LEN = 26, MEMORY_AT = 16, MEMORY_MIB = 16, BACKLOG_BYTES = 1 << 10, INPUT_MAX = 4096 };

static struct replication repl;

static void
set_up(void)
{
	struct replication_config config = { .self = 1, .worker_count = 1, .peers_max = 1, .memory = 4 << 20,
		.backlog = BACKLOG_BYTES };
	struct error error;

	config.store = store_create(&(struct store_config){ .memory_bytes = MEMORY_MIB << 20, .items_max = 4096,
	    .expected_item_size = 64, .shard_count = 1, .secret = "note" }, &error);
	CHECK(config.store && replication_init(&repl, &config));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t note[INPUT_MAX + sizeof(struct slot_set)], keys[INPUT_MAX];
	struct writer out = writer_of(note, sizeof note), again = writer_of(keys, sizeof keys);
	const uint32_t head_len = size < NUMBERS_LEN ? (uint32_t)size : NUMBERS_LEN;
	struct slot_set all;

	if (size == 0 || size > INPUT_MAX)
		return 0;
	if (!repl.config.store)
		set_up();
	memset(&all, 0xff, sizeof all);
	writer_bytes(&out, data, head_len);
	if (head_len == NUMBERS_LEN) {
		store_le64(note + MEMORY_AT, MEMORY_MIB + data[MEMORY_AT] / 255);
		writer_bytes(&out, &all, sizeof all);
		writer_bytes(&out, data + head_len, (uint32_t)size - head_len);
	}
	warm_restore(&repl, view_of(note, (uint32_t)(out.at - note)), &all);
	CHECK(slot_set_any(&repl.absence.slots) == (repl.absence.cause == FULL_NO_CAUSE));
	if (slot_set_any(&repl.absence.slots) && partial_compose_in_doubt(&repl, &all, &again))
		CHECK((size_t)(again.at - keys) <= size - head_len);
	return 0;
}
