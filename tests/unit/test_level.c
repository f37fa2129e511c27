/* Consistency levels: which writes are refused for lack of replicas, and which node answers reads. */
#define RIG_STAGED_MAX 256
#include "tests/unit/stream_rig.h"

#include "base/change_kind.h"
#include "proto/replica.h"
#include "serve/body.h"
#include "store/deadline.h"
#include "tests/support/numbered_ring.h"

enum { WORKERS = 2, NODES = 3, SELF = 1, OTHER = 2, ALL_OWNERS = 7, TWO_OWNERS = 3, LEADER_ONLY = 1 };

static struct serve_ring rings[2];
static const struct serve_ring *_Atomic published;
static _Atomic uint64_t commits[WORKERS], lease_ns;
static struct replica_leader leader_state;
static struct replica_reads readable = { .leaders = &leader_state };
static uint64_t epoch;
static uint8_t eligible; /* the eligible replicas of each slot in publish()'s tables, by rank */

static void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	config->ring = &published;
	config->commit = commits;
	config->lease_ns = &lease_ns;
	config->replica = &readable;
	config->replica_reads = true;
}

/*
 * Publishes the next table: three nodes, each key on `replication` of them. `synced` has a bit for each owner in sync,
 * by rank; 0 turns replication off.
 */
static void
publish(uint8_t replication, uint8_t synced, enum level write)
{
	const struct serve_ring *before = atomic_load(&published);
	struct serve_ring *ring = &rings[++epoch % 2];

	memset(ring, 0, sizeof *ring);
	numbered_ring(&ring->snapshot, epoch, NODES, replication);
	ring->snapshot.table.copied = synced != 0;
	memset(ring->snapshot.table.synced, synced, sizeof ring->snapshot.table.synced);
	memset(ring->snapshot.table.eligible, eligible, sizeof ring->snapshot.table.eligible);
	ring->epoch = (uint32_t)epoch;
	ring->serial = epoch;
	for (int i = 0; i < NODES; i++)
		snprintf(ring->names[i], sizeof ring->names[i], "n%d", i + 1);
	serve_ring_own(ring, SELF);
	serve_ring_level(before, ring, write);
	atomic_store(&published, ring);
}

/* Sets every slot's source (proto/replica.h). */
static void
set_sources(uint16_t source)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		readable.sources[slot] = source;
}

static int
start(void **state)
{
	(void)state;
	atomic_store(&published, NULL);
	epoch = eligible = 0;
	memset(&readable.cells, 0, sizeof readable.cells);
	leader_state = (struct replica_leader){ .oldest = 2, .margin_ms = 10000 };
	set_sources(1);
	for (uint32_t w = 0; w < WORKERS; w++)
		atomic_store(&commits[w], 0);
	rig_streams_start_with(WORKERS, configure);
	rig_prove();
	atomic_store(&lease_ns, UINT64_MAX);
	return 0;
}

/* Commits all writes. Requests forwarded to other nodes are answered with BUSY. */
static void
settle(void)
{
	for (uint32_t i = 0; i < 20; i++) {
		for (uint32_t w = 0; w < WORKERS; w++) {
			rig_poll(w);
			atomic_store(&commits[w], store_submitted(rig.store, w));
		}
		for (; rig.core_count > 0; rig.core_count--) {
			struct mail *mail = rig.core_mail[rig.core_count - 1];
			struct rig_worker *w = rig.workers[mail->home];

			mail->done = true;
			w->inbox[w->inbox_count++] = mail;
		}
	}
}

static int
stop(void **state)
{
	(void)state;
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		rig_streams[k].dead |= rig_streams[k].open;
	settle();
	rig_streams_stop();
	return 0;
}

/* The n-th key of a worker that a node leads. */
static const char *
key_of(uint64_t leader, uint32_t worker, uint32_t n)
{
	static char keys[8][16];
	static uint32_t at;
	const struct serve_ring *ring = atomic_load(&published);

	for (uint32_t i = 0;; i++) {
		const char *key = rig_key_of(worker, i);

		if (ring_executor(&ring->snapshot.table, slot_of_key(view_text(key))) != leader - 1 || n-- > 0)
			continue;
		snprintf(keys[++at % 8], sizeof keys[0], "%s", key);
		return keys[at % 8];
	}
}

static struct request
at_level(enum level level, struct request request)
{
	request.flags |= level_flags(level);
	return request;
}

enum { NO_ANSWER = OP_STATUS_NOT_JOINED };

/* Returns the status of a request. `text` gets the value, or the node names in an error. */
static int
result_of(uint64_t sequence, char text[64])
{
	struct native_result result;

	if (!rig_result(sequence, 0, &result))
		return NO_ANSWER;
	if (text)
		snprintf(text, 64, "%.*s", (int)result.value.len, (const char *)result.value.data);
	return result.status;
}

static int
run(uint32_t worker, struct request request, char text[64])
{
	uint64_t sequence = rig_send_one(worker, request);
	int status;

	settle();
	status = result_of(sequence, text);
	rig_clear();
	return status;
}

/* --- writes --------------------------------------------------------------------------------------- */

static void
a_write_is_refused_if_too_few_replicas_are_in_sync_for_its_level(void **state)
{
	static const struct {
		uint8_t synced, one, quorum, all;
	} cases[] = {
		{ ALL_OWNERS, OP_STATUS_OK, OP_STATUS_OK, OP_STATUS_OK },
		{ TWO_OWNERS, OP_STATUS_OK, OP_STATUS_OK, OP_STATUS_NOT_ALL_IN_SYNC },
		{ LEADER_ONLY, OP_STATUS_OK, OP_STATUS_NO_QUORUM, OP_STATUS_NOT_ALL_IN_SYNC },
	};
	const char *key;
	char text[64];

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		publish(3, cases[i].synced, LEVEL_DEFAULT);
		key = key_of(SELF, 0, 0);
		assert_int_equal(run(0, at_level(LEVEL_ONE, rig_set(key, "one")), NULL), cases[i].one);
		assert_int_equal(run(0, at_level(LEVEL_QUORUM, rig_set(key, "quorum")), text), cases[i].quorum);
		assert_int_equal(run(0, at_level(LEVEL_ALL, rig_set(key, "all")), text), cases[i].all);
		if (cases[i].synced == TWO_OWNERS)
			assert_true(strcmp(text, "n2") == 0 || strcmp(text, "n3") == 0);
	}
	assert_true(strcmp(text, "n2, n3") == 0 || strcmp(text, "n3, n2") == 0);
	assert_int_equal(run(0, rig_request(OP_GET, key), text), OP_STATUS_OK);
	assert_string_equal(text, "one"); /* the refused writes had no effect */
	assert_int_equal(rig_counter(COUNTER_LEVEL_REFUSED), 3);
}

static void
the_default_level_needs_a_majority_of_three_once_there_was_one(void **state)
{
	const char *key;

	(void)state;
	publish(3, LEADER_ONLY, LEVEL_DEFAULT); /* replication begins; the others are resyncing */
	key = key_of(SELF, 0, 0);
	assert_int_equal(run(0, rig_set(key, "v"), NULL), OP_STATUS_OK);
	publish(3, TWO_OWNERS, LEVEL_DEFAULT);
	assert_int_equal(run(0, rig_set(key, "v"), NULL), OP_STATUS_OK);
	publish(3, LEADER_ONLY, LEVEL_DEFAULT);
	assert_int_equal(run(0, rig_set(key, "v"), NULL), OP_STATUS_NO_QUORUM);
	publish(3, LEADER_ONLY, LEVEL_DEFAULT);
	assert_int_equal(run(0, rig_set(key, "v"), NULL), OP_STATUS_NO_QUORUM);
	publish(3, LEADER_ONLY, LEVEL_ONE);
	assert_int_equal(run(0, rig_set(key, "v"), NULL), OP_STATUS_OK);
	publish(2, LEADER_ONLY, LEVEL_DEFAULT);
	assert_int_equal(run(0, rig_set(key_of(SELF, 0, 0), "v"), NULL), OP_STATUS_OK);
}

static void
a_configured_level_applies_without_replication_too(void **state)
{
	char text[64];

	(void)state;
	publish(3, 0, LEVEL_QUORUM);
	assert_int_equal(run(0, rig_set(key_of(SELF, 0, 0), "v"), text), OP_STATUS_NO_QUORUM);
	assert_int_equal(strlen(text), strlen("n2, n3"));
	publish(1, 0, LEVEL_ALL);
	assert_int_equal(run(0, at_level(LEVEL_ALL, rig_set(key_of(SELF, 0, 0), "v")), NULL), OP_STATUS_OK);
	assert_int_equal(run(0, at_level(LEVEL_ALL, rig_request(OP_GET, key_of(SELF, 0, 0))), NULL), OP_STATUS_OK);
}

static struct request
increment(const char *key)
{
	struct request request = rig_request(OP_INCR, key);

	request.delta = 1;
	return request;
}

/* A duplicated datagram may arrive after the replicas are back in sync. */
static void
a_repeated_write_keeps_its_first_outcome(void **state)
{
	uint64_t done, refused;
	const char *key;
	char text[64];

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(SELF, 0, 0);
	assert_int_equal(run(0, rig_set(key, "5"), NULL), OP_STATUS_OK);
	done = rig.header.sequence;
	assert_int_equal(run(0, increment(key), NULL), OP_STATUS_OK);
	publish(3, LEADER_ONLY, LEVEL_DEFAULT);
	refused = rig.header.sequence;
	assert_int_equal(run(0, increment(key), NULL), OP_STATUS_NO_QUORUM);
	rig.header.sequence = done;
	assert_int_equal(run(0, increment(key), NULL), OP_STATUS_OK);
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	rig.header.sequence = refused;
	assert_int_equal(run(0, increment(key), NULL), OP_STATUS_NO_QUORUM);
	assert_int_equal(run(0, rig_request(OP_GET, key), text), OP_STATUS_OK);
	assert_string_equal(text, "6");
}

static void
a_refused_upload_gives_its_memory_back(void **state)
{
	struct request request;
	struct native_result begun;
	const char *key;
	uint64_t sequence;

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(SELF, 0, 0);
	request = rig_request(OP_UPLOAD_BEGIN, key);
	request.length = 3;
	sequence = rig_send_one(0, request);
	settle();
	assert_true(rig_result(sequence, 0, &begun));
	request = (struct request){ .op = OP_UPLOAD_CHUNK, .slot = slot_of_key(view_text(key)), .handle = begun.number,
		.value = view_text("abc") };
	rig_clear();
	assert_int_equal(run(0, request, NULL), OP_STATUS_OK);
	publish(3, LEADER_ONLY, LEVEL_DEFAULT);
	request.op = OP_UPLOAD_COMMIT;
	assert_int_equal(run(0, request, NULL), OP_STATUS_NO_QUORUM);
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	assert_int_equal(run(0, request, NULL), OP_STATUS_UPLOAD_UNKNOWN);
	assert_int_equal(run(0, rig_request(OP_GET, key), NULL), OP_STATUS_NOT_FOUND);
}

/* --- reads at a replica ----------------------------------------------------------------------------- */

/* Applies a change from another leader, as a replica does. At first only change 1 is committed. */
static void
apply_until(const char *key, const char *value, uint64_t number, uint64_t expiry_ms)
{
	struct store_copy copy = { .key = view_text(key), .value = view_text(value), .expiry_ms = expiry_ms,
		.slot = slot_of_key(view_text(key)), .version = 10 + number };

	copy.digest = store_digest(rig.store, copy.key);
	readable.cells[replica_cell(copy.key)] = number;
	assert_true(shard_apply(rig.workers[slot_worker(copy.slot, WORKERS)]->s.serve->shard, &rig.now, &copy));
}

static void
apply(const char *key, const char *value, uint64_t number)
{
	apply_until(key, value, number, 0);
}

static void
a_replica_serves_committed_values_only(void **state)
{
	const char *key;
	char text[64];

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(OTHER, 0, 0);
	apply(key, "old", 1);
	for (uint32_t worker = 0; worker < WORKERS; worker++) {
		assert_int_equal(run(worker, at_level(LEVEL_ONE, rig_request(OP_GET, key)), text), OP_STATUS_OK);
		assert_string_equal(text, "old");
	}
	assert_int_equal(rig_counter(COUNTER_REPLICA_READS), 2);
	assert_int_equal(rig_counter(COUNTER_FORWARD_SENT), 0);
	assert_int_equal(run(0, rig_request(OP_GET, key), NULL), NO_ANSWER); /* the leader has granted nothing */
	apply(key, "new", 2);
	assert_int_equal(run(0, at_level(LEVEL_ONE, rig_request(OP_GET, key)), NULL), NO_ANSWER);
	assert_int_equal(run(0, at_level(LEVEL_ONE, rig_request(OP_GET, key_of(OTHER, 0, 1))), NULL), NO_ANSWER);
	assert_int_equal(rig_counter(COUNTER_FORWARD_SENT), 3);
	leader_state.oldest = UINT64_MAX;
	assert_int_equal(run(0, at_level(LEVEL_ONE, rig_request(OP_GET, key)), text), OP_STATUS_OK);
	assert_string_equal(text, "new");
	set_sources(0); /* a new leader is taking over */
	assert_int_equal(run(0, at_level(LEVEL_ONE, rig_request(OP_GET, key)), NULL), NO_ANSWER);
}

/* A read is forwarded, and counted for this reason. */
static void
expect_forwarded(struct request request, enum counter reason)
{
	const uint64_t before = rig_counter(reason);

	assert_int_equal(run(0, request, NULL), NO_ANSWER);
	assert_int_equal(rig_counter(reason), before + 1);
}

static void
a_default_read_is_forwarded_at_any_doubt(void **state)
{
	const char *key;
	char text[64];

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(OTHER, 1, 0);
	apply_until(key, "copy", 1, rig.now.wall_ms + 60000);
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_NOT_READY);
	leader_state.granted_ns = UINT64_MAX;
	assert_int_equal(run(0, rig_request(OP_GET, key), text), OP_STATUS_OK);
	assert_string_equal(text, "copy");
	expect_forwarded(at_level(LEVEL_QUORUM, rig_request(OP_GET, key)), COUNTER_FORWARDED_READS_NOT_PLAIN);
	expect_forwarded(rig_request(OP_META, key), COUNTER_FORWARDED_READS_NOT_PLAIN);
	expect_forwarded(rig_request(OP_GET, key_of(OTHER, 1, 1)), COUNTER_FORWARDED_READS_MISSING);
	leader_state.margin_ms = 60000;
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_EXPIRING);
	leader_state.margin_ms = 10000;
	lease_ns = 0;
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_NOT_READY);
	lease_ns = UINT64_MAX;
	apply(key, "new", 2);
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_IN_DOUBT);
	assert_int_equal(rig_counter(COUNTER_REPLICA_READS), 1);
}

/* The leader's flush may be late, or its clock may be ahead. */
static void
a_default_read_is_forwarded_around_a_delayed_flush(void **state)
{
	struct deadline deadline = { .due_ms = rig.now.wall_ms + 60000, .version = 100 };
	const char *key;

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(OTHER, 0, 0);
	leader_state.granted_ns = UINT64_MAX;
	apply(key, "copy", 1);
	slot_set_add(&deadline.slots, slot_of_key(view_text(key)));
	deadline_apply(rig.store, 0, &deadline);
	assert_int_equal(run(0, rig_request(OP_GET, key), NULL), OP_STATUS_OK);
	rig.now.wall_ms += 55000;
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_EXPIRING);
	rig.now.wall_ms += 60000;
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_EXPIRING);
}

/* The leader would refuse a CAS with the version that this replica's fence has raised. */
static void
a_raised_version_is_not_shown(void **state)
{
	struct slot_set slots = { { 0 } };
	const char *key;

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(OTHER, 0, 0);
	leader_state.granted_ns = UINT64_MAX;
	slot_set_add(&slots, slot_of_key(view_text(key)));
	store_fence(rig.store, &slots);
	apply(key, "copy", 1);
	expect_forwarded(rig_request(OP_GET, key), COUNTER_FORWARDED_READS_IN_DOUBT);
}

/* The simulator has no two threads inside one step, so this stands for a change that arrives during a lookup. */
static void
a_mark_shows_a_change_during_the_lookup(void **state)
{
	struct replica_mark mark;

	(void)state;
	assert_true(replica_is_committed(replica_take_mark(&readable, 7, 9, &mark), &mark));
	assert_true(replica_is_unchanged(&readable, &mark));
	readable.cells[9] = 1; /* committed already */
	assert_false(replica_is_unchanged(&readable, &mark));
	replica_take_mark(&readable, 7, 9, &mark);
	readable.sources[7] = 0;
	assert_false(replica_is_unchanged(&readable, &mark));
}

static void
a_miss_waits_until_the_eviction_is_committed(void **state)
{
	struct store_change change;
	uint64_t gets[WORKERS];
	const char *key;

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	key = key_of(SELF, 1, 0);
	assert_int_equal(run(1, rig_set(key, "value"), NULL), OP_STATUS_OK);
	assert_int_equal(shard_evict(store_shard(rig.store, 1), &rig.now, 1), 1);
	for (uint32_t worker = 0; worker < WORKERS; worker++)
		gets[worker] = rig_send_one(worker, rig_request(OP_GET, key));
	for (uint32_t i = 0; i < 6; i++)
		rig_poll(i % WORKERS);
	store_change(rig.store, 1, store_submitted(rig.store, 1), &change);
	assert_true(change.kind == CHANGE_DELETE && item_has_key(change.item, view_text(key)));
	for (uint32_t worker = 0; worker < WORKERS; worker++)
		assert_int_equal(result_of(gets[worker], NULL), NO_ANSWER);
	settle();
	for (uint32_t worker = 0; worker < WORKERS; worker++)
		assert_int_equal(result_of(gets[worker], NULL), OP_STATUS_NOT_FOUND);
}

/* Connects to a replica at which the first change of the other leader is committed. */
static struct rig_stream *
connect_redis(void)
{
	struct rig_stream *s = rig_connect(0, 0);

	s->service = SERVICE_RESP;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	return s;
}

static void
a_connection_reads_from_replicas_after_readonly(void **state)
{
	struct rig_stream *s = connect_redis();
	const char *theirs = key_of(OTHER, 1, 0), *mine = key_of(SELF, 1, 0);
	char text[256];

	(void)state;
	apply(theirs, "copy", 1);
	assert_int_equal(run(1, rig_set(mine, "own"), NULL), OP_STATUS_OK);
	snprintf(text, sizeof text, "READONLY\r\nMGET %s %s\r\nREADWRITE\r\n", theirs, mine);
	rig_write(s, text);
	settle();
	assert_string_equal(rig_read(s), "+OK\r\n*2\r\n$4\r\ncopy\r\n$3\r\nown\r\n+OK\r\n");
	assert_int_equal(rig_counter(COUNTER_FORWARD_SENT), 0);
	snprintf(text, sizeof text, "GET %s\r\n", theirs);
	rig_write(s, text);
	settle();
	assert_int_equal(rig_counter(COUNTER_FORWARD_SENT), 1);
}

/*
 * In a pass with a write, reads of the same shard follow the write to its worker. By the time they arrive, the replica
 * may have received a newer, uncommitted change.
 */
static void
a_read_is_forwarded_if_the_replica_can_no_longer_answer_it(void **state)
{
	struct rig_stream *s = connect_redis();
	const char *theirs = key_of(OTHER, 1, 0), *mine = key_of(SELF, 1, 0);
	char text[256];

	(void)state;
	apply(theirs, "old", 1);
	snprintf(text, sizeof text, "READONLY\r\nSET %s v\r\nGET %s\r\n", mine, theirs);
	rig_write(s, text);
	rig_poll(0);
	assert_int_equal(rig_counter(COUNTER_FORWARD_SENT), 0);
	apply(theirs, "new", 2);
	settle();
	assert_int_equal(rig_counter(COUNTER_FORWARD_SENT), 1);
	/* The leader is silent in this rig. */
	assert_string_equal(rig_read(s),
	    "+OK\r\n+OK\r\n-ERR unavailable: the request did not reach the worker that owns the key (not_run)\r\n");
}

/* --- reads of level all ------------------------------------------------------------------------------ */

static void
a_read_of_level_all_waits_for_the_replicas(void **state)
{
	const char *key, *missing;
	struct store_change change;
	uint64_t get, none, submitted;
	char text[64];

	(void)state;
	publish(3, TWO_OWNERS, LEVEL_DEFAULT);
	key = key_of(SELF, 1, 0);
	missing = key_of(SELF, 1, 1);
	assert_int_equal(run(0, rig_set(key, "value"), NULL), OP_STATUS_OK);
	submitted = store_submitted(rig.store, 1);
	get = rig_send_one(0, at_level(LEVEL_ALL, rig_request(OP_GET, key)));
	for (uint32_t i = 0; i < 6; i++)
		rig_poll(i % WORKERS);
	assert_int_equal(result_of(get, NULL), NO_ANSWER);
	store_change(rig.store, 1, submitted + 1, &change);
	assert_true(change.kind == CHANGE_SET && item_has_key(change.item, view_text(key)));
	none = rig_send_one(1, at_level(LEVEL_ALL, rig_request(OP_GET, missing)));
	rig_poll(1);
	assert_int_equal(store_submitted(rig.store, 1), submitted + 2);
	assert_int_equal(result_of(none, NULL), NO_ANSWER);
	settle();
	assert_int_equal(result_of(get, text), OP_STATUS_OK);
	assert_string_equal(text, "value");
	assert_int_equal(result_of(none, NULL), OP_STATUS_NOT_FOUND);
	rig_clear();
	publish(3, LEADER_ONLY, LEVEL_DEFAULT); /* no replica can confirm a read */
	assert_int_equal(run(0, at_level(LEVEL_ALL, rig_request(OP_GET, key)), NULL), OP_STATUS_NOT_ALL_IN_SYNC);
	assert_int_equal(run(0, at_level(LEVEL_QUORUM, rig_request(OP_GET, key)), NULL), OP_STATUS_OK);
}

static void
a_read_without_a_level_uses_the_configured_one(void **state)
{
	const char *theirs, *mine;
	uint64_t submitted;
	char text[64];

	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	theirs = key_of(OTHER, 0, 0);
	mine = key_of(SELF, 0, 0);
	apply(theirs, "copy", 1);
	assert_int_equal(run(0, rig_set(mine, "own"), NULL), OP_STATUS_OK);
	rig.workers[0]->s.serve->config.read_level = LEVEL_ONE;
	assert_int_equal(run(0, rig_request(OP_GET, theirs), text), OP_STATUS_OK);
	assert_string_equal(text, "copy");
	assert_int_equal(run(0, at_level(LEVEL_QUORUM, rig_request(OP_GET, theirs)), NULL), NO_ANSWER); /* forwarded */
	rig.workers[0]->s.serve->config.read_level = LEVEL_ALL;
	submitted = store_submitted(rig.store, 0);
	assert_int_equal(run(0, rig_request(OP_GET, mine), text), OP_STATUS_OK);
	assert_string_equal(text, "own");
	assert_int_equal(store_submitted(rig.store, 0), submitted + 1);
}

static void
a_write_of_one_key_does_not_read_at_the_level_of_reads(void **state)
{
	struct rig_stream *s = connect_redis();
	const char *mine;
	char text[256];

	(void)state;
	publish(3, 1, LEVEL_ONE);
	mine = key_of(SELF, 0, 0);
	rig.workers[0]->s.serve->config.read_level = LEVEL_ALL;
	snprintf(text, sizeof text, "HSET %s f v\r\n", mine);
	rig_write(s, text);
	settle();
	assert_string_equal(rig_read(s), ":1\r\n");
	snprintf(text, sizeof text, "HLEN %s\r\n", mine);
	rig_write(s, text);
	settle();
	assert_int_equal(rig_read(s)[0], '-');
}

/* --- names --------------------------------------------------------------------------------------- */

static void
levels_have_names_and_synonyms(void **state)
{
	static const char *const names[][2] = { { "one", "eventual" }, { "quorum", "lease" },
		{ "all", "linearizable" } };
	enum level level;

	(void)state;
	for (enum level i = LEVEL_ONE; i <= LEVEL_ALL; i++)
		for (int n = 0; n < 2; n++) {
			assert_true(level_parse(names[i - 1][n], &level));
			assert_int_equal(level, i);
		}
	assert_string_equal(level_name(LEVEL_QUORUM), "quorum");
	assert_false(level_parse("default", &level) || level_parse("", &level) || level_parse("One", &level));
}

static void
only_operations_on_a_key_accept_a_level(void **state)
{
	(void)state;
	publish(3, ALL_OWNERS, LEVEL_DEFAULT);
	assert_int_equal(run(0, at_level(LEVEL_ONE, rig_request(OP_PING, "")), NULL), OP_STATUS_BAD_REQUEST);
	assert_int_equal(run(0, at_level(LEVEL_ONE, rig_request(OP_FLUSH, "")), NULL), OP_STATUS_BAD_REQUEST);
}

/* The configuration is reloaded without a new epoch. */
static void
a_changed_level_applies_in_the_same_epoch(void **state)
{
	static struct serve_ring strict, lenient;

	(void)state;
	publish(3, 3, LEVEL_ONE);
	strict = lenient = *atomic_load(&published);
	assert_false(strict.strict);
	serve_ring_level(atomic_load(&published), &strict, LEVEL_ALL);
	assert_true(strict.strict && slot_set_count(&strict.scant) == SLOT_COUNT);
	serve_ring_level(&strict, &lenient, LEVEL_ONE);
	assert_true(!lenient.strict && slot_set_count(&lenient.scant) == 0);
}

/* A node that has just started has never seen a majority in sync. The eligible replicas show that there was one. */
static void
a_frozen_slot_needs_a_majority_from_the_first_table_on(void **state)
{
	(void)state;
	eligible = ALL_OWNERS & ~LEADER_ONLY;
	publish(3, LEADER_ONLY, LEVEL_DEFAULT);
	assert_int_equal(run(0, rig_set(key_of(SELF, 0, 0), "v"), NULL), OP_STATUS_NO_QUORUM);
}

/* Removing the old value would be a write, which costs the slot its eligible replicas. */
static void
a_value_without_memory_writes_nothing_in_a_frozen_slot(void **state)
{
	static struct stream_body body = { .status = OP_STATUS_OUT_OF_MEMORY };
	struct serve *serve = rig.workers[0]->s.serve;
	struct request request;
	struct response response;

	(void)state;
	eligible = ALL_OWNERS & ~LEADER_ONLY;
	publish(3, LEADER_ONLY, LEVEL_QUORUM);
	settle();
	request = rig_set(key_of(SELF, 0, 0), "v");
	body_claim(serve, &rig.now, &body, &request, &response);
	settle();
	assert_int_equal(store_submitted(rig.store, 0), 0);
	assert_int_equal(response.status, OP_STATUS_NO_QUORUM);
}

#define level_test(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		level_test(a_write_is_refused_if_too_few_replicas_are_in_sync_for_its_level),
		level_test(the_default_level_needs_a_majority_of_three_once_there_was_one),
		level_test(a_configured_level_applies_without_replication_too),
		level_test(a_repeated_write_keeps_its_first_outcome),
		level_test(a_refused_upload_gives_its_memory_back),
		level_test(a_replica_serves_committed_values_only),
		level_test(a_default_read_is_forwarded_at_any_doubt),
		level_test(a_default_read_is_forwarded_around_a_delayed_flush),
		level_test(a_raised_version_is_not_shown),
		level_test(a_mark_shows_a_change_during_the_lookup),
		level_test(a_miss_waits_until_the_eviction_is_committed),
		level_test(a_connection_reads_from_replicas_after_readonly),
		level_test(a_read_is_forwarded_if_the_replica_can_no_longer_answer_it),
		level_test(a_read_of_level_all_waits_for_the_replicas),
		level_test(a_read_without_a_level_uses_the_configured_one),
		level_test(a_write_of_one_key_does_not_read_at_the_level_of_reads),
		cmocka_unit_test(levels_have_names_and_synonyms),
		level_test(a_changed_level_applies_in_the_same_epoch),
		level_test(a_frozen_slot_needs_a_majority_from_the_first_table_on),
		level_test(a_value_without_memory_writes_nothing_in_a_frozen_slot),
		level_test(only_operations_on_a_key_accept_a_level),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
