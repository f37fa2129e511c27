/*
 * import_rdb.c - slipring import of an RDB file.
 *
 * A regular file is read twice, so that nothing is stored from one that is damaged or has an unsupported key.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "rdb/file.h"
#include "slipring/clock.h"
#include "slipring/migrate/loader.h"
#include "slipring/migrate/migrate.h"
#include "slipring/transfer.h"

enum { READ_LEN = 1 << 20, END_MARK_LEN = 40, PROGRESS_KEYS = 256 };

struct rdb_import {
	struct rdb_input input; /* first, for read_more() */
	struct cli *cli;
	const char *name;
	struct buffer bytes;
	uint64_t start, size;   /* of a regular file; size 0: it is none */
	uint64_t read_len;
	int error;              /* of a read */
	struct rdb_file file;
	struct progress progress;
	struct server target;
	struct loader loader;
};

/* --- the input -------------------------------------------------------------------------------- */

static bool
may_be_header(const struct cli_input *input)
{
	return memcmp(input->first, "REDIS", input->first_len < 5 ? input->first_len : 5) == 0 ||
	    memcmp(input->first, "VALKEY", input->first_len < 6 ? input->first_len : 6) == 0;
}

bool
import_is_rdb(struct cli *cli, const char *name)
{
	struct cli_input *input = &cli->input;

	_Static_assert(sizeof input->first == RDB_HEADER_LEN, "it holds a header");
	input->fd = strcmp(name, "-") == 0 ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC);
	input->is_open = input->fd >= 0;
	while (input->is_open && input->first_len < RDB_HEADER_LEN && may_be_header(input) &&
	    read(input->fd, input->first + input->first_len, 1) == 1)
		input->first_len++;
	if (input->first_len == RDB_HEADER_LEN)
		return rdb_header_version(input->first) != 0;
	return input->first_len >= 5 && may_be_header(input); /* and it is cut off */
}

static bool
read_more(struct rdb_input *input)
{
	struct rdb_import *import = (struct rdb_import *)(void *)input;
	struct buffer *bytes = &import->bytes;
	ssize_t got;

	bytes->len = (size_t)(input->end - input->at);
	memmove(bytes->bytes, input->at, bytes->len);
	do
		got = interrupted() ? 0 : read(import->cli->input.fd, buffer_room(bytes, READ_LEN), READ_LEN);
	while (got < 0 && errno == EINTR);
	import->error = got < 0 ? errno : 0;
	bytes->len += got > 0 ? (size_t)got : 0;
	import->read_len += got > 0 ? (size_t)got : 0;
	input->at = bytes->bytes;
	input->end = bytes->bytes + bytes->len;
	return got > 0;
}

static void
rewind_input(struct rdb_import *import)
{
	const struct cli_input *first = &import->cli->input;

	if (import->size > 0)
		lseek(first->fd, (off_t)(import->start + first->first_len), SEEK_SET);
	import->bytes.len = 0;
	buffer_add(&import->bytes, first->first, first->first_len);
	import->read_len = first->first_len;
	import->input = (struct rdb_input){ import->bytes.bytes, import->bytes.bytes + first->first_len,
		.refill = read_more };
}

static uint64_t
position(const struct rdb_import *import)
{
	return import->read_len - (uint64_t)(import->input.end - import->input.at);
}

/* --- errors ----------------------------------------------------------------------------------- */

static int
fail_input(struct rdb_import *import, const char *what)
{
	const struct loader *loader = &import->loader;

	if (!loader->batch.server)
		return cli_fail(import->cli, EXIT_USAGE, "%s: %s. Nothing was stored", import->name, what);
	return cli_fail(import->cli, EXIT_USAGE, "%s: %s. %llu keys were stored%s", import->name, what,
	    (unsigned long long)loader->stored, import->input.fault == RDB_MALFORMED ? ", and any may be damaged" : "");
}

/* `key` is NULL between keys. */
static int
fail_fault(struct rdb_import *import, const char *key)
{
	const struct rdb_input *input = &import->input;
	const uint32_t version = import->file.version;
	char what[900], place[700];

	snprintf(place, sizeof place, "at byte %llu%s%s", (unsigned long long)position(import), key ? ", in " : "",
	    key ? key : "");
	if (import->error != 0 || input->fault == RDB_STOPPED)
		snprintf(what, sizeof what, "%s", strerror(import->error != 0 ? import->error : ENOMEM));
	else if (input->fault == RDB_TRUNCATED)
		snprintf(what, sizeof what, "the RDB file is cut off %s", place);
	else if (input->fault == RDB_MALFORMED)
		snprintf(what, sizeof what, "the RDB file is damaged %s: %s", place, input->problem);
	else if (!rdb_version_is_known(version))
		snprintf(what, sizeof what, "RDB version %u is unknown; 5 to 13 and Valkey's 80 can be read. "
		    "slipring migrate copies from a running server", version);
	else
		snprintf(what, sizeof what, "the RDB file has the unknown %s %u %s, so it is damaged or needs a later "
		    "Slipring", key ? "type" : "opcode", import->file.form, place);
	return fail_input(import, what);
}

/* redis-cli --rdb leaves a mark there when it writes to a pipe. */
static int
check_end(struct rdb_import *import)
{
	const struct rdb_input *input = &import->input;
	size_t len;

	while (input->end - input->at <= END_MARK_LEN && rdb_refill(&import->input))
		;
	len = (size_t)(input->end - input->at);
	if (len > 0 && *input->at == '*')
		return fail_input(import, "this is an append-only file, with commands behind its RDB part. Let Redis "
		    "load it and SAVE, and import that dump.rdb");
	if (len > 2 && len != END_MARK_LEN) /* a line end does no harm */
		return fail_input(import, "other data follows the end of the RDB file");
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
		    file->version }, &import->input);
	snprintf(what, sizeof what, "%s \"%.*s\"", record == RDB_FUNCTIONS ? "the library" : "data of the module type",
	    file->name.len < 100 ? (int)file->name.len : 100, (const char *)file->name.data);
	if (record == RDB_FUNCTIONS)
		return loader_refuse(&import->loader, what, "a node has no FCALL, only EVAL");
	if (import->loader.batch.server || import->cli->dry_run)
		cli_warn("%s is left out; it belongs to no key", what);
	return EXIT_OK;
}

static void
show_progress(void *context)
{
	struct rdb_import *import = context;

	progress_show(&import->progress, position(import), import->size, import->loader.stored);
}

static int
read_records(struct rdb_import *import)
{
	struct rdb_file *file = &import->file;
	enum rdb_record record = RDB_END;
	int code = EXIT_OK;

	rdb_file_open(file, &import->input);
	for (uint64_t count = 0; code == EXIT_OK && rdb_is_sound(&import->input) && !interrupted() &&
	    (record = rdb_file_next(file)) != RDB_END; count++) {
		code = take_record(import, record);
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
	if (!rdb_is_sound(&import->input))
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
	progress_start(&import->progress, target ? "stored" : "checked", !import->cli->json);
	rewind_input(import);
	code = read_records(import);
	loader_leave_input(loader);
	rdb_file_close(&import->file);
	return code;
}

/* --- the command ------------------------------------------------------------------------------ */

static int
report(const struct rdb_import *import, uint64_t began_ns)
{
	const struct loader *loader = &import->loader;
	const bool is_dry = import->cli->dry_run;
	json_t *object;

	if (import->cli->json) {
		object = json_object();
		json_set_number(object, is_dry ? "storable" : "stored", loader->stored);
		json_set_number(object, is_dry ? "memory_bytes" : "skipped", is_dry ? loader->memory : loader->existed);
		json_set_number(object, "expired", loader->expired);
		json_set_number(object, "unsupported", loader->unsupported);
		json_object_set_new(object, "seconds", json_real((double)(clock_ns() - began_ns) / NS_PER_SEC));
		return json_print(object);
	}
	printf("%llu %s", (unsigned long long)loader->stored, is_dry ? "can be stored" : "stored");
	if (import->cli->add && !is_dry)
		printf(", %llu already existed", (unsigned long long)loader->existed);
	if (loader->expired > 0)
		printf(", %llu had expired", (unsigned long long)loader->expired);
	if (loader->unsupported > 0)
		printf(", %llu %s", (unsigned long long)loader->unsupported, is_dry ? "cannot" : "left out");
	if (is_dry)
		printf("\nEach copy takes about %llu MiB of the setting memory",
		    (unsigned long long)(loader->memory >> 20) + 1);
	putchar('\n');
	return EXIT_OK;
}

static int
store_all(struct rdb_import *import)
{
	struct server *target = &import->target;
	const uint64_t evicted = server_evictions(target, false);
	const int code = run_pass(import, target);

	if (code != EXIT_OK)
		return code;
	if (!server_refresh(target) || target->upsets > 0)
		cli_warn("a node has stopped, or the cluster has changed. Unless it has replicas, keys may be "
		    "missing; to be sure, import the file again");
	if (server_evictions(target, true) > evicted)
		return cli_fail(import->cli, EXIT_REFUSED, "%llu keys were stored, but the node is full and has "
		    "evicted some. Raise its setting memory; --dry-run says how much the file needs",
		    (unsigned long long)import->loader.stored);
	return EXIT_OK;
}

int
import_rdb(struct cli *cli, const char *name)
{
	struct rdb_import *import = cli_alloc(cli, sizeof *import);
	const uint64_t began_ns = clock_ns();
	struct stat facts;
	int code;

	if (cli->from > 0)
		return cli_fail(cli, EXIT_USAGE, "--from: an RDB file has no lines; importing it again does no harm");
	import->cli = import->loader.cli = cli;
	import->name = strcmp(name, "-") == 0 ? "standard input" : name;
	if (fstat(cli->input.fd, &facts) == 0 && S_ISREG(facts.st_mode)) {
		import->start = (uint64_t)lseek(cli->input.fd, 0, SEEK_CUR) - cli->input.first_len;
		import->size = (uint64_t)facts.st_size - import->start;
	}
	code = cli->dry_run ? EXIT_OK : open_own_server(cli, &import->target, "the node");
	interrupt_catch();
	if (code == EXIT_OK && (cli->dry_run || import->size > 0))
		code = run_pass(import, NULL);
	if (code == EXIT_OK && !cli->dry_run)
		code = store_all(import);
	if (code == EXIT_OK)
		report(import, began_ns);
	if (code == EXIT_OK && cli->dry_run && import->loader.unsupported > 0 && !cli->skip_unsupported)
		code = EXIT_NO;
	server_close(&import->target);
	loader_free(&import->loader);
	buffer_free(&import->bytes);
	return code;
}
