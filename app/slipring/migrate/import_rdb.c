/*
 * import_rdb.c - slipring import of an RDB file.
 *
 * A regular file is read twice, so that nothing is stored from one that is damaged or has an unsupported key.
 */
#include <errno.h>
#include <fnmatch.h>

#include "rdb/file.h"
#include "slipring/clock.h"
#include "slipring/migrate/import_input.h"
#include "slipring/migrate/loader.h"
#include "slipring/migrate/migrate.h"
#include "slipring/put.h"
#include "slipring/transfer.h"

enum { END_MARK_LEN = 40, PROGRESS_KEYS = 256 };

struct rdb_import {
	struct cli *cli;
	const char *name;
	struct import_input input;
	struct rdb_file file;
	struct progress progress;
	struct server target;
	struct loader loader;
};

/* --- errors ----------------------------------------------------------------------------------- */

static int
fail_input(struct rdb_import *import, const char *what)
{
	const struct loader *loader = &import->loader;

	if (!loader->batch.server)
		return cli_fail(import->cli, EXIT_USAGE, "%s: %s. Nothing was stored", import->name, what);
	return cli_fail(import->cli, EXIT_USAGE, "%s: %s. %llu keys were stored%s", import->name, what,
	    (unsigned long long)loader->stored,
	    import->input.rdb.fault == RDB_MALFORMED ? ", and any may be damaged" : "");
}

/* `key` is NULL between keys. */
static int
fail_fault(struct rdb_import *import, const char *key)
{
	const struct rdb_input *input = &import->input.rdb;
	const uint32_t version = import->file.version;
	char what[900], place[700];

	snprintf(place, sizeof place, "at byte %llu%s%s", (unsigned long long)import_input_position(&import->input),
	    key ? ", in " : "", key ? key : "");
	if (import->input.problem || input->fault == RDB_STOPPED)
		snprintf(what, sizeof what, "%s", import->input.problem ? import->input.problem : strerror(ENOMEM));
	else if (input->fault == RDB_TRUNCATED)
		snprintf(what, sizeof what, "the RDB file is cut off %s", place);
	else if (input->fault == RDB_MALFORMED)
		snprintf(what, sizeof what, "the RDB file is damaged %s: %s", place, input->problem);
	else if (version < RDB_VERSION_FIRST)
		snprintf(what, sizeof what, "RDB version %u is too old. Let a current Redis load the file and SAVE, "
		    "and import the result", version);
	else
		snprintf(what, sizeof what, "the RDB file, of version %u, has the unknown %s %u %s, so it is damaged "
		    "or needs a later Slipring", version, key ? "type" : "opcode", import->file.form, place);
	return fail_input(import, what);
}

/* redis-cli --rdb leaves a mark there when it writes to a pipe. */
static int
check_end(struct rdb_import *import)
{
	const struct rdb_input *input = &import->input.rdb;
	size_t len;

	while (input->end - input->at <= END_MARK_LEN && rdb_refill(&import->input.rdb))
		;
	len = (size_t)(input->end - input->at);
	if (import->input.problem)
		return fail_input(import, import->input.problem);
	if (len > 0 && *input->at == '*')
		return fail_input(import, "this is an append-only file, with commands behind its RDB part. "
		    APPEND_ONLY_ADVICE);
	if (len > 2 && len != END_MARK_LEN) /* a line end does no harm */
		return fail_input(import, "other data follows the end of the RDB file");
	return EXIT_OK;
}

/* A replica may use its primary's snapshot as the base, and then only the name tells. */
static int
check_for_log(struct rdb_import *import)
{
	if (!import->file.is_aof_base && fnmatch("*.[0-9]*.base.rdb*", import->name, 0) != 0)
		return EXIT_OK;
	if (!import->cli->skip_unsupported)
		return fail_input(import, "this is the base of an appendonlydir, and lacks all changes since the last "
		    "rewrite. " APPEND_ONLY_ADVICE ". --skip-unsupported imports the old state");
	if (import->loader.batch.server || import->cli->dry_run)
		cli_warn("%s is the base of an appendonlydir; the changes since its rewrite are left out",
		    import->name);
	return EXIT_OK;
}

/* --- one pass --------------------------------------------------------------------------------- */

static int
take_record(struct rdb_import *import, enum rdb_record record)
{
	const struct rdb_file *file = &import->file;
	char what[200];

	if (record == RDB_KEY)
		return loader_store(&import->loader, &(struct loaded_key){ file->database, file->name, file->name_len,
		    !file->expires ? 0 : file->expiry_ms > 0 ? (uint64_t)file->expiry_ms : 1, file->form,
		    file->version }, &import->input.rdb);
	snprintf(what, sizeof what, "%s \"%.*s\"", record == RDB_FUNCTIONS ? "the library" : "data of the module type",
	    file->name.len < 100 ? (int)file->name.len : 100, (const char *)file->name.data);
	if (record == RDB_FUNCTIONS)
		return loader_refuse_functions(&import->loader, what);
	if (import->loader.batch.server || import->cli->dry_run)
		cli_warn("%s is left out; it belongs to no key", what);
	return EXIT_OK;
}

static void
show_progress(void *context)
{
	struct rdb_import *import = context;

	progress_show(&import->progress, import->input.read_len, import->input.size, import->loader.stored);
}

static int
read_records(struct rdb_import *import)
{
	struct rdb_file *file = &import->file;
	enum rdb_record record;
	int code;

	rdb_file_open(file, &import->input.rdb);
	record = rdb_file_next(file);
	code = check_for_log(import);
	for (uint64_t count = 0; code == EXIT_OK && record != RDB_END && !interrupted(); count++) {
		code = take_record(import, record);
		if (code != EXIT_OK || !rdb_is_sound(&import->input.rdb))
			break;
		record = rdb_file_next(file);
		if (count % PROGRESS_KEYS == 0)
			show_progress(import);
	}
	progress_end(&import->progress);
	if (code == EXIT_OK)
		code = loader_flush(&import->loader);
	if (code == EXIT_INTERRUPTED || (code == EXIT_OK && interrupted()))
		return cli_fail(import->cli, EXIT_INTERRUPTED, "interrupted; %llu keys were stored",
		    import->loader.batch.server ? (unsigned long long)import->loader.stored : 0);
	if (code != EXIT_OK)
		return code;
	if (!rdb_is_sound(&import->input.rdb))
		return fail_fault(import, record == RDB_KEY ? key_shown(file->database, file->name) : NULL);
	return check_end(import);
}

/* Without a target, the keys are only checked and counted. */
static int
run_pass(struct rdb_import *import, struct server *target)
{
	struct loader *loader = &import->loader;
	int code;

	loader->batch.server = target;
	loader->chore = (struct chore){ show_progress, import };
	loader->stored = loader->expired = loader->unsupported = 0;
	key_set_free(&loader->libraries);
	progress_start(&import->progress, target ? "stored" : "checked", !import->cli->json);
	if (target && import->input.size > 0)
		import_input_rewind(&import->input);
	code = read_records(import);
	loader_leave_input(loader);
	rdb_file_close(&import->file);
	return code;
}

/* --- the command ------------------------------------------------------------------------------ */

static int
store_all(struct rdb_import *import)
{
	struct server *target = &import->target;
	uint64_t upsets = target->upsets, evicted;
	int code;

	server_begin_evictions(target);
	code = run_pass(import, target);
	if (code != EXIT_OK)
		return code;
	evicted = server_count_evictions(target, true);
	if (evicted > 0)
		return cli_fail(import->cli, EXIT_REFUSED, "%llu keys were stored, but the node is full and has "
		    "evicted %llu. Raise its setting memory; --dry-run says how much the file needs",
		    (unsigned long long)import->loader.stored, (unsigned long long)evicted);
	if (!server_refresh(target) || target->upsets != upsets)
		return cli_fail(import->cli, EXIT_REFUSED, "%llu keys were stored, but some may be missing, because a "
		    "node has stopped or the cluster has changed. Repeat with --add",
		    (unsigned long long)import->loader.stored);
	return EXIT_OK;
}

int
import_rdb(struct cli *cli, const char *name)
{
	struct rdb_import *import = cli_alloc(cli, sizeof *import);
	const uint64_t began_ns = clock_ns();
	const char *problem;
	int code;

	if (cli->from > 0)
		return cli_fail(cli, EXIT_USAGE, "--from: an RDB file has no lines; import it again with --add");
	import->cli = import->loader.cli = cli;
	import->name = strcmp(name, "-") == 0 ? "standard input" : name;
	problem = import_input_open(&import->input, &cli->input);
	code = problem ? fail_input(import, problem) : cli->dry_run ? EXIT_OK :
	    open_own_server(cli, &import->target, "the node");
	interrupt_catch();
	if (code == EXIT_OK && (cli->dry_run || import->input.size > 0))
		code = run_pass(import, NULL);
	if (code == EXIT_OK && !cli->dry_run)
		code = store_all(import);
	if (code == EXIT_OK)
		code = loader_report(&import->loader, began_ns);
	fflush(stdout);
	if (code == EXIT_OK)
		code = put_judge_skipped(cli, import->loader.existed);
	server_close(&import->target);
	loader_free(&import->loader);
	import_input_close(&import->input);
	return code;
}
