/* dry_run.c - slipring migrate --dry-run: reads each key of the source once, and says what a node could store. */
#include "slipring/clock.h"
#include "slipring/migrate/loader.h"
#include "slipring/migrate/migrate.h"
#include "slipring/migrate/scan.h"
#include "slipring/migrate/source.h"
#include "slipring/transfer.h"

/* Without arguments, neither command makes the source fork. */
static void
warn_unless_it_replicates(struct server *source)
{
	struct conn *conn = &source->guide->conn;
	struct token reply;

	if ((conn_ask(conn, &reply, "REPLCONF") && token_is_denial(&reply)) ||
	    (conn_ask(conn, &reply, "PSYNC") && token_is_denial(&reply)))
		cli_warn("the source does not allow PSYNC (%.*s), so its writers must stop before a migration",
		    TOKEN_TEXT(&reply));
}

static int
count_dumped(void *loader, const struct dumped *dumped)
{
	return dumped->exists ? loader_store_dumped(loader, dumped) : EXIT_OK;
}

static int
count_keys(struct server *source, struct loader *loader)
{
	const uint64_t total = scan_estimate(source);
	struct key_set seen = { 0 };
	struct scan scan = { 0 };
	struct progress progress;
	struct dumps dumps;
	int code = EXIT_OK;

	dumps_init(&dumps, source);
	progress_start(&progress, "checked", !source->cli->json);
	for (scan_begin(&scan, source); code == EXIT_OK && !scan.has_ended;) {
		code = interrupted() ? cli_fail(source->cli, EXIT_INTERRUPTED, "interrupted") : scan_next_page(&scan);
		for (struct view key; code == EXIT_OK && scan_next_key(&scan, &key);) {
			if (!dumps_have_room(&dumps, scan.database))
				code = dumps_run(&dumps, count_dumped, loader);
			if (key_set_add(&seen, scan.database, key))
				dumps_add(&dumps, scan.database, key);
		}
		progress_show(&progress, seen.count, total, seen.count);
	}
	if (code == EXIT_OK)
		code = dumps_run(&dumps, count_dumped, loader);
	progress_end(&progress);
	dumps_free(&dumps);
	scan_free(&scan);
	key_set_free(&seen);
	return code;
}

int
dry_run_migration(struct cli *cli, struct server *source)
{
	struct loader *loader = cli_alloc(cli, sizeof *loader);
	const uint64_t began_ns = clock_ns();
	int code;

	loader->cli = cli;
	warn_unless_it_replicates(source);
	code = source_require_current(source, false);
	if (code == EXIT_OK)
		code = source_list_libraries(source, loader_refuse_functions, loader);
	if (code == EXIT_OK)
		code = count_keys(source, loader);
	if (code == EXIT_OK)
		code = loader_report(loader, began_ns);
	loader_free(loader);
	return code;
}
