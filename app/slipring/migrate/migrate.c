/* migrate.c - slipring migrate: copies a running Redis or Valkey, and follows its changes (migration.h). */
#include "slipring/migrate/migrate.h"

#include <poll.h>
#include <stdlib.h>

#include "slipring/clock.h"
#include "slipring/migrate/migration.h"

#define STOCK_NS (500 * NS_PER_MS)
#define LAST_WAIT_NS (5 * NS_PER_SEC) /* after Ctrl-C, for the source to be quiet */

enum {
	IDLE_MS = 5,
	SCAN_BACKLOG_MAX = 100000, /* ready keys, beyond which a scan waits */
	REST_FACTOR = 10, /* a large key rests so many times longer than it has taken */
	REST_LEN_MIN = 1 << 20,
};

/* --- following -------------------------------------------------------------------------------- */

static bool
poll_followers(struct migration *migration, bool is_free)
{
	bool has_news = false;

	if (migration->is_polling) /* a follower is waiting for the primary, in the middle of a command */
		return false;
	migration->is_polling = true;
	for (uint32_t i = 0; i < migration->source.node_count; i++)
		if (migration->followed[i])
			has_news |= follower_poll(&migration->followed[i]->follower, is_free);
	migration->is_polling = false;
	return has_news;
}

/* Or else a primary would keep its commands in memory, and drop us at last. */
static void
keep_following(void *migration)
{
	poll_followers(migration, false);
}

static void
drop_follower(struct migration *migration, uint32_t node)
{
	if (migration->followed[node])
		conn_close(&migration->followed[node]->follower.conn);
	free(migration->followed[node]);
	migration->followed[node] = NULL;
}

static int
stop_following(struct migration *migration, const struct follower *follower)
{
	if (migration->read > 0)
		return cli_fail(migration->cli, EXIT_REFUSED, "the source, %s, no longer allows PSYNC: %s",
		    follower->primary->name, follower->conn.problem);
	cli_warn("the source, %s, does not allow PSYNC (%s). Its keys are copied once by SCAN, and later changes are "
	    "not followed, so stop its writers first", follower->primary->name, follower->conn.problem);
	migration->follows = false;
	changes_want_all(&migration->changes, NULL);
	for (uint32_t i = 0; i < migration->source.node_count; i++)
		drop_follower(migration, i);
	return EXIT_OK;
}

/* A primary that has lost its last slot may not have sent its last deletions yet. */
static int
choose_followers(struct migration *migration)
{
	struct server *source = &migration->source;

	for (uint32_t i = 0; migration->follows && i < source->node_count; i++) {
		struct followed **followed = &migration->followed[i];

		if (*followed && (*followed)->follower.state == FOLLOWER_FORBIDDEN)
			return stop_following(migration, &(*followed)->follower);
		if (*followed && !source->nodes[i]->is_primary) {
			drop_follower(migration, i);
			changes_want_all(&migration->changes, "a primary of the source is gone");
		} else if (!*followed && source->nodes[i]->is_primary) {
			*followed = must_allocate(1, sizeof **followed);
			(*followed)->follower = (struct follower){ source, source->nodes[i],
			    .changes = &migration->changes };
		}
	}
	return EXIT_OK;
}

static bool
follows_all(const struct migration *migration)
{
	for (uint32_t i = 0; migration->follows && i < migration->source.node_count; i++)
		if (migration->source.nodes[i]->is_primary &&
		    (!migration->followed[i] || migration->followed[i]->follower.state != FOLLOWER_FOLLOWS))
			return false;
	return true;
}

/* --- scanning --------------------------------------------------------------------------------- */

/* Until a key was read, the target has none of ours that could be stale. */
static int
begin_scans(struct migration *migration)
{
	const struct cli *cli = migration->cli;
	struct wanted_scan *wanted = &migration->changes.wanted;

	if (migration->read == 0 && !cli->mirror)
		wanted->target_databases = 0;
	if (wanted->target_databases != 0 && cli->overwrite)
		return cli_fail(cli, EXIT_REFUSED, "%s. Its deleted keys cannot be told from the target's own, so some "
		    "may remain there. Begin again with an empty target, or with --mirror", migration->changes.removal);
	if (!wanted->of_source && wanted->target_databases == 0)
		return EXIT_OK;
	if (migration->read > 0 && wanted->of_source)
		cli_warn("%s, so all keys are copied again", migration->changes.removal);
	migration->scanning = *wanted;
	*wanted = (struct wanted_scan){ 0 };
	migration->is_scanning = true;
	migration->scanned = 0;
	migration->total = scan_estimate(&migration->source);
	scan_begin(&migration->scan,
	    migration->scanning.target_databases != 0 ? &migration->target : &migration->source);
	return EXIT_OK;
}

/* The target comes first, because its stale keys take memory. */
static int
scan_on(struct migration *migration)
{
	const struct wanted_scan *scanning = &migration->scanning;
	struct scan *scan = &migration->scan;
	const bool is_target = scan->server == &migration->target;
	const int code = scan_next_page(scan);
	const uint64_t now_ns = clock_ns();

	for (struct view key; scan_next_key(scan, &key); migration->scanned += !is_target)
		if (!is_target ||
		    ((scanning->target_databases >> scan->database & 1) &&
		    slot_set_has(&scanning->slots, slot_of_key(key))))
			backlog_mark(&migration->changes.backlog, scan->database, key, now_ns);
	if (scan->has_ended && is_target && scanning->of_source) {
		scan_begin(scan, &migration->source);
	} else if (scan->has_ended) {
		migration->is_scanning = false;
		migration->scanned_ns = now_ns;
	}
	return code;
}

/* Without replicas the target may have lost keys, or gone back to deleted ones. But its own keys must stay. */
static void
note_target_upsets(struct migration *migration)
{
	struct changes_to_copy *changes = &migration->changes;
	const uint32_t databases = changes->wanted.target_databases;

	if (migration->target_upsets == migration->target.upsets)
		return;
	migration->target_upsets = migration->target.upsets;
	migration->evicted = server_evictions(&migration->target, false);
	changes_want_all(changes,
	    databases != 0 ? changes->removal : "a node of the target has left, joined or restarted");
	if (migration->cli->overwrite)
		changes->wanted.target_databases = databases;
}

/* --- copying ---------------------------------------------------------------------------------- */

static int
store_dumped(void *context, const struct dumped *dumped)
{
	struct migration *migration = context;
	const uint64_t began_ns = clock_ns();
	struct rdb_input input;
	int code;

	migration->read++;
	if (!dumped->exists)
		return loader_delete(&migration->loader, dumped->database, dumped->key);
	input = dumped_input(dumped);
	code = loader_store(&migration->loader, &(struct loaded_key){ dumped->database, dumped->key, dumped->key.len,
	    dumped->expiry_ms, dumped->form, dumped->version }, &input);
	loader_leave_input(&migration->loader);
	if (dumped->value_len >= REST_LEN_MIN)
		migration->reading[dumped->index]->rests_until_ns = began_ns + REST_FACTOR * (clock_ns() - began_ns);
	if (code != EXIT_OK || rdb_is_sound(&input))
		return code;
	code = loader_refuse(&migration->loader, key_shown(dumped->database, dumped->key),
	    input.fault == RDB_UNKNOWN ? "its type is unknown to this release" : "its payload cannot be read");
	return code == EXIT_OK ? loader_delete(&migration->loader, dumped->database, dumped->key) : code;
}

/* The loader is flushed each time, because a batch must not have a key twice. */
static int
copy_batch(struct migration *migration)
{
	struct backlog *backlog = &migration->changes.backlog;
	const uint64_t now_ns = clock_ns();
	int code;

	while (backlog->ready.first && dumps_have_room(&migration->dumps, backlog->ready.first->database)) {
		struct backlog_key *key = backlog_take(backlog, now_ns);

		migration->reading[migration->dumps.batch.count] = key;
		migration_name_restless(migration, key);
		dumps_add(&migration->dumps, key->database, view_of(key->name, key->len));
	}
	code = dumps_run(&migration->dumps, store_dumped, migration);
	return code == EXIT_OK ? loader_flush(&migration->loader) : code;
}

static int
work(struct migration *migration)
{
	struct backlog *backlog = &migration->changes.backlog;
	int code = choose_followers(migration);
	const bool has_news = poll_followers(migration, true);
	const uint64_t now_ns = clock_ns();

	note_target_upsets(migration);
	backlog_tick(backlog, now_ns);
	if (code == EXIT_OK && !migration->is_scanning && follows_all(migration))
		code = begin_scans(migration);
	if (code == EXIT_OK && migration->is_scanning && backlog->ready.count < SCAN_BACKLOG_MAX)
		code = scan_on(migration);
	if (!has_news && !migration->is_scanning && !backlog->ready.first)
		poll(NULL, 0, IDLE_MS);
	backlog_group(backlog);
	for (uint64_t left = backlog->ready.count; code == EXIT_OK && left > 0 && clock_ns() < now_ns + STOCK_NS;) {
		const uint64_t before = migration->read;

		code = copy_batch(migration);
		left -= migration->read - before < left ? migration->read - before : left;
	}
	return code;
}

/* Deletions may still be on their way when it is safe to switch. Those before the end was wanted must be copied. */
struct ending {
	uint64_t wanted_ns, noted_ns; /* the latter: when those were all in the backlog */
};

static bool
may_end(const struct migration *migration, struct ending *ending, uint64_t stock_ns)
{
	if (migration->stage != STAGE_SAFE || (!migration->cli->finish && !interrupted() && migration->follows)) {
		*ending = (struct ending){ 0 };
		return false;
	}
	if (ending->wanted_ns == 0)
		ending->wanted_ns = stock_ns;
	if (ending->noted_ns == 0 && migration->noted_ns >= ending->wanted_ns)
		ending->noted_ns = clock_ns();
	return ending->noted_ns != 0 && migration->oldest_ns > ending->noted_ns;
}

static int
run(struct migration *migration)
{
	const struct cli *cli = migration->cli;
	uint64_t stock_ns = 0, interrupted_ns = 0;
	struct ending ending = { 0 };

	for (;;) {
		int code = work(migration);
		const uint64_t now_ns = clock_ns();

		if (code != EXIT_OK)
			return code;
		if (interrupted() && interrupted_ns == 0)
			interrupted_ns = now_ns;
		else if (now_ns < stock_ns + STOCK_NS)
			continue;
		server_refresh(&migration->source);
		code = migration_take_stock(migration);
		if (code != EXIT_OK || may_end(migration, &ending, now_ns))
			return code;
		stock_ns = clock_ns();
		if (interrupted_ns != 0 && migration->stage < STAGE_FOLLOWING)
			return cli_fail(cli, EXIT_INTERRUPTED,
			    "interrupted before all keys were copied. --mirror begins again");
		if (interrupted_ns != 0 && migration->stage != STAGE_SAFE &&
		    now_ns > interrupted_ns + LAST_WAIT_NS + migration->lag_ns)
			return cli_fail(cli, EXIT_INTERRUPTED, "interrupted while the source is still written, so the "
			    "target lacks the last changes. --mirror begins again");
	}
}

/* --- the command ------------------------------------------------------------------------------ */

static int
require_empty_target(struct migration *migration)
{
	struct scan *scan = &migration->scan;
	int code = EXIT_OK;
	struct view key;

	for (scan_begin(scan, &migration->target); code == EXIT_OK && !scan->has_ended;) {
		code = scan_next_page(scan);
		if (scan_next_key(scan, &key))
			return cli_fail(migration->cli, EXIT_REFUSED, "the target is not empty: it has the %s. "
			    "--overwrite keeps the keys that the source lacks, and --mirror deletes them",
			    key_shown(scan->database, key));
	}
	return code;
}

static bool
shares_a_node(const struct server *a, const struct server *b)
{
	for (uint32_t i = 0; i < a->node_count; i++)
		for (uint32_t k = 0; k < b->node_count; k++)
			if (a->nodes[i]->run_id[0] && strcmp(a->nodes[i]->run_id, b->nodes[k]->run_id) == 0)
				return true;
	return false;
}

static int
migrate(struct migration *migration)
{
	struct cli *cli = migration->cli;
	int code = cli->overwrite || cli->mirror ? EXIT_OK : require_empty_target(migration);

	if (code != EXIT_OK)
		return code;
	migration->follows = migration->source.waits_for_ever = migration->target.waits_for_ever = true;
	/* A source without persistence comes back empty, and then the target has the only copy. */
	migration->source.restart_problem = "it has restarted, and may have lost keys. The target keeps them; "
	    "--mirror begins again, and deletes them there too";
	migration->began_ns = clock_ns();
	migration->evicted = server_evictions(&migration->target, false);
	migration->loader.cli = cli;
	migration->loader.batch.server = &migration->target;
	migration->loader.follows = true;
	migration->loader.chore = migration->source.chore = migration->target.chore =
	    (struct chore){ keep_following, migration };
	dumps_init(&migration->dumps, &migration->source);
	code = run(migration);
	if (code == EXIT_OK)
		migration_report(migration);
	return code;
}

int
command_migrate(struct cli *cli, int argc, char **argv)
{
	struct migration *migration = cli_alloc(cli, sizeof *migration);
	struct address address;
	int code;

	(void)argc;
	migration->cli = cli;
	if (cli->overwrite && cli->mirror)
		return cli_fail(cli, EXIT_USAGE, "--overwrite keeps the keys that --mirror deletes; give only one");
	if (!address_parse(cli, argv[0], "REDISCLI_AUTH", &address))
		return EXIT_USAGE;
	code = server_open(&migration->source, cli, "the source", &address);
	if (code == EXIT_OK)
		code = open_own_server(cli, &migration->target, "the target");
	if (code == EXIT_OK && shares_a_node(&migration->source, &migration->target))
		code = cli_fail(cli, EXIT_USAGE, "the source and the target are the same; name the target with --node");
	if (code == EXIT_OK && migration->target.alias != 0) /* a key that one of the two lacks would be deleted */
		code = cli_fail(cli, EXIT_REFUSED, "the target's setting resp.database joins the databases 0 and %llu, "
		    "which are two on the source; remove that setting", (unsigned long long)migration->target.alias);
	interrupt_catch();
	if (code == EXIT_OK)
		code = cli->verify ? verify_servers(cli, &migration->source, &migration->target) : migrate(migration);
	for (uint32_t i = 0; i < migration->source.node_count; i++)
		drop_follower(migration, i);
	server_close(&migration->source);
	server_close(&migration->target);
	backlog_free(&migration->changes.backlog);
	scan_free(&migration->scan);
	dumps_free(&migration->dumps);
	loader_free(&migration->loader);
	key_set_free(&migration->restless);
	return code;
}
