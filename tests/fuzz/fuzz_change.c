/*
 * Fuzzes the changes that a leader sends to its replicas: first the parser, then the worker that applies them or stages
 * their keys again.
 *
 * Input: a control byte, then changes. Bit 0 of the control byte gives each record the slot of its key. Bit 1 stages
 * the keys again instead of applying the changes. With bit 2 the input is a list of hot keys, which the worker marks
 * and then reads out.
 *
 * Checked, besides the code's own CHECKs: each parsed change survives composing and parsing again, every job
 * terminates, and no memory is held once all slots are cleared.
 */
#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"
#include "proto/peer/change.h"
#include "proto/peer/write_numbers.h"
#include "proto/peer/hot_key.h"
#include "ring/slot.h"
#include "serve/commit_wait.h"
#include "store/reclaim.h"
#include "tests/support/serving.h"

enum { STAGED_MAX = 64, INPUT_MAX = 64 << 10 };

static struct serving serving;
static struct store *store;
static struct serve_ring ring;
static const struct serve_ring *_Atomic published = &ring;
static _Atomic uint64_t commit;
static struct slot_set all_slots;
static struct now now = { 1000 * NS_PER_SEC, 1700000000000, 0 };

static void
start(void)
{
	struct store_config store_config = { .shard_count = 1, .memory_bytes = 8 << 20, .items_max = 4096,
		.staged_max = STAGED_MAX };
	struct serve_config config = { .worker_count = 1, .boot = 7, .version = "fuzz", .ring = &published,
		.commit = &commit };
	struct serving *servings[] = { &serving };
	struct error error;

	memset(&all_slots, 0xff, sizeof all_slots);
	ring.copied = true;
	ring.own = all_slots;
	ring.epoch = 1;
	ring.snapshot.topology.epoch = 1;
	config.store = store = store_create(&store_config, &error);
	CHECK(store && serving_start(servings, 1, &config, &error));
}

/* Gives each record the slot of its key. */
static void
fix_slots(uint8_t *bytes, uint32_t len)
{
	struct reader in = reader_of(bytes, len);
	struct change change;

	while (change_next(&in, &change))
		if (change.key.len > 0)
			store_le16(bytes + (change.key.data - bytes) - CHANGE_HEADER_LEN + 6, slot_of_key(change.key));
}

static bool
is_same(const struct change *a, const struct change *b)
{
	return view_equal(a->key, b->key) && view_equal(a->value, b->value) && a->version == b->version &&
	    a->expiry_ms == b->expiry_ms && a->client_flags == b->client_flags && a->slot == b->slot &&
	    a->kind == b->kind && a->state == b->state && a->heat == b->heat;
}

static void
check_write_numbers(struct reader rest)
{
	uint32_t below;
	uint16_t slot;

	if (!write_numbers_open(&rest))
		return;
	while (write_numbers_next(&rest, &slot, &below))
		CHECK(slot < SLOT_COUNT);
}

static void
check_round_trip(struct view changes)
{
	static uint8_t bytes[INPUT_MAX];
	struct reader in = reader_of(changes.data, changes.len);
	struct change change, again;

	while (change_next(&in, &change)) {
		struct writer out = writer_of(bytes, sizeof bytes);
		struct reader back;

		change_compose(&out, &change);
		CHECK(!out.failed && (uint32_t)(out.at - bytes) == change_len(&change));
		back = reader_of(bytes, change_len(&change));
		CHECK(change_next(&back, &again) && is_same(&change, &again) && reader_left(&back) == 0);
		check_write_numbers(in);
	}
}

static void
run_round(struct mail *mail)
{
	serving_begin(&serving, now, 8);
	if (mail)
		CHECK(serving_mail(&serving, mail) && mail->done);
	serving_run(&serving);
	commit = store_submitted(store, 0);
	serve_tick(serving.serve, &now, 1000);
	reclaim_quiescent();
}

static void
do_job(struct repl_job *job)
{
	static struct mail mail;

	for (uint32_t rounds = 0; job->cursor != REPL_JOB_END; rounds++) {
		CHECK(rounds < 10000);
		mail_reset(&mail);
		mail.service = SERVICE_COPY;
		mail.home = MAIL_HOME_CORE;
		mail.job = job;
		run_round(&mail);
	}
}

/* Stores every other key of the list. Each entry must compose to the bytes that it was read from. */
static void
store_hot_keys(struct view list)
{
	static uint8_t bytes[HOT_KEY_LEN_MAX];
	struct reader in = reader_of(list.data, list.len);
	struct hot_key hot;

	for (uint32_t count = 0; hot_key_next(&in, &hot); count++) {
		struct writer out = writer_of(bytes, sizeof bytes);

		hot_key_compose(&out, &hot);
		CHECK(!out.failed && memcmp(bytes, in.at - hot_key_len(&hot), hot_key_len(&hot)) == 0);
		if (count % 2 == 0)
			shard_apply(store_shard(store, 0), &now, &(struct store_copy){ .key = hot.key, .version = 1,
			    .slot = slot_of_key(hot.key), .digest = store_digest(store, hot.key) });
	}
}

static void
use_hot_keys(uint8_t *bytes, uint32_t len)
{
	static uint8_t items[CHANGE_LEN_MAX];
	struct repl_job job = { .kind = REPL_JOB_HOT_READ, .changes = view_of(bytes, len), .slots = &all_slots,
		.out = items, .out_size = sizeof items, .out_want = INPUT_MAX };
	struct mail mail = { .job = &job };

	store_hot_keys(job.changes);
	serve_repl_job(serving.serve, &now, &mail);
	CHECK(job.cursor <= len);
	check_round_trip(view_of(items, job.out_len));
	job = (struct repl_job){ .kind = REPL_JOB_HOT_MARK, .changes = view_of(bytes, len), .out = bytes,
		.out_size = len };
	serve_repl_job(serving.serve, &now, &mail);
	CHECK(job.out_len <= len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t bytes[INPUT_MAX];
	struct repl_job job = { .slots = &all_slots, .leader_ms = now.wall_ms };
	struct shard_stats stats;

	if (!store) {
		reclaim_register();
		start();
	}
	if (size < 1 || size - 1 > sizeof bytes)
		return 0;
	memcpy(bytes, data + 1, size - 1);
	if (data[0] & 1)
		fix_slots(bytes, (uint32_t)size - 1);
	job.changes = view_of(bytes, (uint32_t)size - 1);
	job.kind = data[0] & 2 ? REPL_JOB_RESTAGE : REPL_JOB_APPLY;
	check_round_trip(job.changes);
	if (data[0] & 4)
		use_hot_keys(bytes, job.changes.len);
	else
		do_job(&job);
	job = (struct repl_job){ .kind = REPL_JOB_CLEAR, .slots = &all_slots, .epoch = 1 };
	do_job(&job);
	for (uint32_t i = 0; i < 4; i++)
		run_round(NULL);
	shard_stats(store_shard(store, 0), &stats);
	CHECK(stats.items == 0 && stats.retired == 0 && stats.active_bytes == 0);
	return 0;
}
