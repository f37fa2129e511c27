/*
 * Fuzzes the replication messages between nodes (lib/replication). Arbitrary messages arrive at a node that leads some
 * slots, is a replica of others and is being resynced in the rest. Meanwhile tables change, time passes and workers
 * run their jobs. The input bytes choose each next event.
 */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "replication/replication.h"
#include "store/protection.h"
#include "store/store.h"
#include "tests/fuzz/rewind.h"
#include "tests/support/numbered_ring.h"

enum { NODES = 4, WORKERS = 2, SELF = 1 };
enum { TABLE_EVENT = 0xa8, TABLES_MAX = 8, TABLES_ONE_IN = 32 };

static struct ring_snapshot all, rings[2]; /* the owners, computed once; tables with in-sync sets */
static struct ring_in_sync in_sync;
static struct replication repl;
static uint64_t now_ns;
static uint32_t turn;

static struct now
now(void)
{
	return (struct now){ .mono_ns = now_ns, .wall_ms = 1000000000000 + now_ns / NS_PER_MS };
}

/* Publishes the next epoch. The low bits of `choice` select the members that are out of sync. */
static void
publish_table(uint8_t choice)
{
	struct ring_snapshot *ring = &rings[++turn % 2];

	*ring = all;
	ring->topology.epoch = turn;
	ring_in_sync_set_all(&in_sync, ring->table.owner_count);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring->table.owner_count; n++)
			if ((choice >> ring_owner(&ring->table, (uint16_t)slot, n) & 1) &&
			    (in_sync.synced[slot] & ~(1u << n)))
				in_sync.synced[slot] &= (uint8_t)~(1u << n);
	ring_lead(&ring->table, &in_sync);
	replication_on_table(&repl, now(), &(struct replication_table){ .ring = ring,
	    .named = choice & 16 ? turn % 2 : 1, .follows = choice & 32, .vacant = turn == 1,
	    .lease_wait_ns = 160 * NS_PER_MS });
	if (choice & 64)
		replication_on_settled(&repl);
}

/*
 * Drains outgoing messages and jobs. The simulated workers have no items: every comparison differs, and every reported
 * key is missing.
 */
static void
run_node(void)
{
	struct replication_post post;
	struct mail *mail;

	replication_tick(&repl, now());
	for (uint32_t i = 0; i < 64 && replication_post(&repl, now(), &post); i++)
		replication_posted(&repl, now(), i % 8 != 7);
	while ((mail = replication_next_mail(&repl)) != NULL) {
		mail->job->cursor = REPL_JOB_END;
		mail->job->out_len = mail->job->kind == REPL_JOB_HOT_MARK ? mail->job->changes.len : 0;
		mail->job->keys = 1;
		mail->job->verdict = mail->job->need ? mail->job->need->writes % (ROOM_REFUSED + 1) : ROOM_PENDING;
		mail->done = true;
		replication_on_mail(&repl, mail);
	}
	replication_check(&repl);
}

/* Delivers a record with small numbers, so that they match the node's state. The body comes from the input. */
static void
receive_message(const uint8_t *at, uint32_t len)
{
	static uint8_t bytes[REPL_HEAD_LEN + 4096];
	struct repl_record record = { .kind = (uint8_t)(REPL_CHANGES + at[1] % (REPL_KIND_END - REPL_CHANGES)),
		.stream = at[1] >> 4, .flags = at[2] % 4, .epoch = repl.epoch - (at[2] >> 2 & 1),
		.run = repl.run + at[3] % 8 - 3, .message = at[4] % 16, .upto = at[4] >> 4, .committed = at[5],
		.wall_ms = now().wall_ms, .body = { .data = at + 6, .len = len } };

	memcpy(bytes + REPL_HEAD_LEN, at + 6, len);
	repl_record_compose(&record, bytes);
	replication_on_message(&repl, now(), 2 + at[0] % (NODES - 1), 1 + (at[0] >> 7),
	    view_of(bytes, REPL_HEAD_LEN + len));
}

static void
set_up(void)
{
	struct replication_config config = { .self = SELF, .worker_count = WORKERS, .peers_max = NODES,
		.silent_ns = 500 * NS_PER_MS, .memory = 4 << 20, .backlog = 1 << 15 };
	struct error error;

	numbered_ring(&all, 0, NODES, 3);
	rewind_begin();
	rewind_include(&repl, sizeof repl);
	rewind_include(rings, sizeof rings);
	config.store = store_create(&(struct store_config){ .memory_bytes = 16 << 20, .items_max = 4096,
	    .expected_item_size = 64, .shard_count = WORKERS, .staged_max = 64, .secret = "copies",
	    .eviction = EVICTION_VOLATILE }, &error);
	CHECK(config.store && replication_init(&repl, &config));
	for (uint32_t worker = 0; worker < WORKERS; worker++) /* tells the core that the shard has room */
		protection_publish(store_shard(config.store, worker));
	publish_table(64);
	rewind_mark();
}

size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max);

/* A table takes as long as hundreds of messages, so most new inputs get none. */
size_t
LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
	size = LLVMFuzzerMutate(data, size, size_max);
	for (size_t at = 0; at < size && seed % TABLES_ONE_IN != 0; at++)
		if (data[at] == TABLE_EVENT)
			data[at] = 0;
	return size;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	now_ns = NS_PER_SEC;
	if (turn == 0)
		set_up();
	turn = 1;
	rewind_begin();
	for (size_t at = 0; at + 8 <= size;) {
		uint32_t len = data[at + 1] < size - at - 8 ? data[at + 1] : (uint32_t)(size - at - 8);

		switch (data[at] % 8) {
		case 0:
			if (data[at] == TABLE_EVENT && turn <= TABLES_MAX)
				publish_table(data[at + 1]);
			at += 2;
			break;
		case 1:
			now_ns += (uint64_t)data[at + 1] * data[at + 1] * 10000; /* up to 0.65 s */
			at += 2;
			break;
		case 2:
			replication_on_restart(&repl, now(), 2 + data[at + 1] % (NODES - 1));
			at += 2;
			break;
		default:
			receive_message(data + at + 2, len);
			at += 8 + len;
		}
		run_node();
	}
	rewind_restore();
	return 0;
}
