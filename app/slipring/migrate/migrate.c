/* migrate.c - slipring migrate: copies a running Redis or Valkey, and follows its changes (migration.h). */
#include "slipring/migrate/migrate.h"

#include <poll.h>
#include <stdlib.h>

#include "slipring/clock.h"
#include "slipring/migrate/migration.h"
#include "slipring/migrate/source.h"

#define STOCK_NS (500 * NS_PER_MS)
#define HURRIED_STOCK_NS (50 * NS_PER_MS)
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
	return source_require_current(&migration->source, true);
}

/* A replica copies whatever its primary has, also after that has restarted empty. */
static int
check_histories(struct migration *migration)
{
	struct server *source = &migration->source;

	for (uint32_t i = 0; !source->is_cluster && !source->sentinel && i < source->node_count; i++) {
		struct followed *followed = migration->followed[i];

		if (!followed || !followed->follower.has_new_history)
			continue;
		followed->follower.has_new_history = false;
		if (!standing_update(&followed->standing, source, source->nodes[i]))
			standing_update(&followed->standing, source, source->nodes[i]); /* on a new connection */
		if (followed->standing.is_replica)
			return cli_fail(migration->cli, EXIT_REFUSED, "the source has replaced its data with that of "
			    "its primary, %s, which may have lost keys. The target keeps them; begin again from that "
			    "primary with %s", place_shown(&followed->standing.primary),
			    loader_option_to_repeat(migration->cli));
	}
	return EXIT_OK;
}

/* The user learns of the second copy while the clients still run. */
static int
name_scripts(struct migration *migration)
{
	static const char problem[] = "the source replicates scripts as text, which hides the keys that they change";
	static const char advice[] = "To avoid that, set lua-replicate-commands to yes, which needs Redis 5";

	if (!migration->changes.has_script || migration->has_named_scripts)
		return EXIT_OK;
	migration->has_named_scripts = true;
	if (migration->cli->overwrite)
		return cli_fail(migration->cli, EXIT_REFUSED, "%s. So the target must be empty, or needs --mirror. %s",
		    problem, advice);
	cli_warn("%s. So all keys will be copied again after the writers have stopped. %s", problem, advice);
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
	server_begin_evictions(&migration->target);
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
	int code;

	migration->read++;
	if (!dumped->exists)
		return loader_delete(&migration->loader, dumped->database, dumped->key);
	code = loader_store_dumped(&migration->loader, dumped);
	if (dumped->value_len >= REST_LEN_MIN) {
		migration->reading[dumped->index]->rests_until_ns = began_ns + REST_FACTOR * (clock_ns() - began_ns);
		key_set_add(&migration->audit.large, dumped->database, dumped->key);
	}
	return code;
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

	if (code == EXIT_OK && (code = check_histories(migration)) == EXIT_OK)
		code = name_scripts(migration);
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
	uint64_t interrupted_ns;
	uint64_t wanted_ns, noted_ns; /* the latter: when those were all in the backlog */
};

static bool
may_end(struct migration *migration, struct ending *ending, uint64_t stock_ns)
{
	if (migration->stage != STAGE_SAFE || (!migration->cli->finish && !interrupted() && migration->follows) ||
	    migration->current_ns < ending->interrupted_ns) {
		ending->wanted_ns = ending->noted_ns = 0;
		return false;
	}
	if (ending->wanted_ns == 0)
		ending->wanted_ns = stock_ns;
	if (ending->noted_ns == 0 && migration->noted_ns >= ending->wanted_ns) {
		ending->noted_ns = clock_ns();
		backlog_wake(&migration->changes.backlog);
	}
	return ending->noted_ns != 0 && migration->oldest_ns > ending->noted_ns;
}

/* Ctrl-C waits for the checks of a quiet source. */
static int
heed_interruption(const struct migration *migration, uint64_t interrupted_ns)
{
	const char *state = NULL;

	if (migration->doubt[0])
		state = "while it is not safe to switch";
	else if (migration->stage < STAGE_FOLLOWING)
		state = "before all keys were copied";
	else if (migration->stage == STAGE_FOLLOWING && clock_ns() > interrupted_ns + LAST_WAIT_NS + migration->lag_ns)
		state = "while the source is still written, so the target lacks the last changes";
	return state ? cli_fail(migration->cli, EXIT_INTERRUPTED, "interrupted %s. %s begins again", state,
	    loader_option_to_repeat(migration->cli)) : EXIT_OK;
}

/* The clients are down from the start of the quiet time, so stock is taken more often then. */
static uint64_t
stock_interval_ns(const struct migration *migration, const struct ending *ending)
{
	return migration->stage == STAGE_CHECKING || ending->wanted_ns != 0 ||
	    (migration->stage == STAGE_FOLLOWING && clock_ns() >= migration->changes.written_ns + QUIET_NS) ?
	    HURRIED_STOCK_NS : STOCK_NS;
}

static int
run(struct migration *migration)
{
	struct ending ending = { 0 };
	uint64_t stock_ns = 0;

	for (;;) {
		int code = work(migration);
		const uint64_t now_ns = clock_ns();

		if (code != EXIT_OK)
			return code;
		if (interrupted() && ending.interrupted_ns == 0)
			ending.interrupted_ns = now_ns;
		else if (now_ns < stock_ns + stock_interval_ns(migration, &ending))
			continue;
		code = migration_take_stock(migration);
		if (code == EXIT_OK && ending.interrupted_ns != 0)
			code = heed_interruption(migration, ending.interrupted_ns);
		if (code != EXIT_OK || may_end(migration, &ending, now_ns))
			return code;
		stock_ns = clock_ns();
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
	server_begin_evictions(&migration->target);
	migration->loader.cli = cli;
	migration->loader.batch.server = &migration->target;
	migration->loader.follows = true;
	migration->loader.chore = migration->source.chore = migration->target.chore =
	    (struct chore){ keep_following, migration };
	dumps_init(&migration->dumps, &migration->source);
	migration->audit.source = &migration->source;
	migration->audit.target = &migration->target;
	migration->audit.backlog = &migration->changes.backlog;
	migration->audit.left_out = &migration->loader.left_out;
	code = source_list_libraries(&migration->source, loader_refuse_functions, &migration->loader);
	if (code == EXIT_OK)
		code = run(migration);
	if (code == EXIT_OK && !migration->follows)
		code = source_require_current(&migration->source, false);
	if (code == EXIT_OK)
		migration_report(migration);
	return code;
}

static int
open_target(struct migration *migration)
{
	struct cli *cli = migration->cli;
	const int code = open_own_server(cli, &migration->target, "the target");

	if (code == EXIT_OK && shares_a_node(&migration->source, &migration->target))
		return cli_fail(cli, EXIT_USAGE, "the source and the target are the same; name the target with --node");
	if (code == EXIT_OK && migration->target.alias != 0) /* a key that one of the two lacks would be deleted */
		return cli_fail(cli, EXIT_REFUSED, "the target's setting resp.database joins the databases 0 and %llu, "
		    "which are two on the source; remove that setting", (unsigned long long)migration->target.alias);
	return code;
}

int
command_migrate(struct cli *cli, int argc, char **argv)
{
	struct migration *migration = cli_alloc(cli, sizeof *migration);
	int code;

	(void)argc;
	migration->cli = cli;
	if (cli->overwrite && cli->mirror)
		return cli_fail(cli, EXIT_USAGE, "--overwrite keeps the keys that --mirror deletes; give only one");
	if (cli->dry_run && cli->verify)
		return cli_fail(cli, EXIT_USAGE, "--dry-run asks no target, and --verify needs one; give only one");
	code = source_open(&migration->source, cli, argv[0]);
	if (code == EXIT_OK && !cli->dry_run)
		code = open_target(migration);
	interrupt_catch();
	if (code == EXIT_OK) {
		source_warn(&migration->source);
		code = cli->dry_run ? dry_run_migration(cli, &migration->source) :
		    cli->verify ? verify_servers(cli, &migration->source, &migration->target) : migrate(migration);
	}
	for (uint32_t i = 0; i < migration->source.node_count; i++)
		drop_follower(migration, i);
	server_close(&migration->source);
	server_close(&migration->target);
	backlog_free(&migration->changes.backlog);
	audit_free(&migration->audit);
	scan_free(&migration->scan);
	dumps_free(&migration->dumps);
	loader_free(&migration->loader);
	key_set_free(&migration->restless);
	return code;
}
