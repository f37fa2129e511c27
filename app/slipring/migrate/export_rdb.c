/*
 * export_rdb.c - slipring export --rdb: all keys of a node or cluster as a file that Redis loads.
 *
 * The header names the oldest version that has all forms, which is known only at the end. So the CRC is computed then,
 * from the file.
 */
#include <errno.h>
#include <unistd.h>

#include "rdb/crc64.h"
#include "rdb/write.h"
#include "slipring/backup/backup_file.h"
#include "slipring/migrate/dumps.h"
#include "slipring/migrate/key_set.h"
#include "slipring/migrate/migrate.h"
#include "slipring/migrate/scan.h"
#include "slipring/transfer.h"

enum { RECORD_HEAD_MAX = 32 + RESP_KEY_LEN_MAX, COPY_LEN = 1 << 16 };

struct rdb_export {
	struct cli *cli;
	const char *path;
	FILE *stream;
	uint32_t version;
	uint64_t database, exported;
	bool has_warned;
	struct server server;
	struct scan scan;
	struct dumps dumps;
	struct key_set listed; /* Redis refuses a file that has a key twice */
	struct progress progress;
};

static int
fail_write(const struct rdb_export *export)
{
	return cli_fail(export->cli, EXIT_REFUSED, "%s: %s", export->path, strerror(errno));
}

/* No listpack with such a text suits all servers (rdb/container.h). */
static void
warn_of_padding(struct rdb_export *export, const struct dumped *dumped, int len)
{
	const uint8_t tag[] = { LISTPACK_TEXT_32, (uint8_t)len, (uint8_t)(len >> 8), (uint8_t)(len >> 16), 0 };

	if (export->has_warned || (dumped->form != RDB_FORM_STREAM_2 && dumped->form != RDB_FORM_STREAM_3) ||
	    !memmem(dumped->value, dumped->value_len, tag, sizeof tag))
		return;
	export->has_warned = true;
	cli_warn("%s has a field of %d bytes, which servers encode in two ways. %s",
	    key_shown(dumped->database, dumped->key), len, export->version >= RDB_VERSION_REDIS_8_8 ?
	    "This file has the way of Redis 8.8 and Valkey 9.1; for older servers, leave out --rdb-version" :
	    "This file suits Redis up to 8.6; Redis 8.8 needs --rdb-version 14, and Valkey 9.1 needs 80");
}

static int
write_key(void *context, const struct dumped *dumped)
{
	struct rdb_export *export = context;
	uint8_t head[RECORD_HEAD_MAX];
	struct writer out = writer_of(head, sizeof head);

	if (!dumped->exists)
		return EXIT_OK;
	if (dumped->version > export->version && export->cli->rdb_version != 0)
		return cli_fail(export->cli, EXIT_REFUSED, "%s has fields that expire, which need --rdb-version 12 for "
		    "Redis, or 80 for Valkey", key_shown(dumped->database, dumped->key));
	export->version = dumped->version > export->version ? dumped->version : export->version;
	warn_of_padding(export, dumped, RDB_PADDED_TEXT_LEN);
	warn_of_padding(export, dumped, RDB_LONG_PADDED_TEXT_LEN);
	if (dumped->database != export->database) {
		writer_u8(&out, RDB_OPCODE_DATABASE);
		rdb_write_length(&out, export->database = dumped->database);
	}
	if (dumped->expiry_ms != 0) {
		writer_u8(&out, RDB_OPCODE_EXPIRY_MS);
		writer_le64(&out, dumped->expiry_ms);
	}
	writer_u8(&out, (uint8_t)dumped->form);
	rdb_write_string(&out, dumped->key);
	fwrite(head, 1, (size_t)(out.at - head), export->stream);
	fwrite(dumped->value, 1, dumped->value_len, export->stream);
	export->exported++;
	return ferror(export->stream) ? fail_write(export) : EXIT_OK;
}

static int
write_page(struct rdb_export *export)
{
	const uint64_t database = export->scan.database;
	int code = EXIT_OK;

	for (struct view key; code == EXIT_OK && scan_next_key(&export->scan, &key);) {
		if (!key_set_add(&export->listed, database, key))
			continue;
		if (!dumps_have_room(&export->dumps, database))
			code = dumps_run(&export->dumps, write_key, export);
		dumps_add(&export->dumps, database, key);
	}
	return code;
}

static int
write_keys(struct rdb_export *export)
{
	const uint64_t total = scan_estimate(&export->server);
	int code = EXIT_OK;

	progress_start(&export->progress, "exported", !export->cli->json);
	scan_begin(&export->scan, &export->server);
	while (code == EXIT_OK && !export->scan.has_ended) {
		code = interrupted() ? cli_fail(export->cli, EXIT_INTERRUPTED, "interrupted; nothing was written") :
		    scan_next_page(&export->scan);
		if (code == EXIT_OK)
			code = write_page(export);
		progress_show(&export->progress, export->exported, total, export->exported);
	}
	progress_end(&export->progress);
	return code == EXIT_OK ? dumps_run(&export->dumps, write_key, export) : code;
}

/* Gives the file its header and its CRC. With `copy`, all of it goes there too. */
static int
seal(struct rdb_export *export, FILE *copy)
{
	const int fd = fileno(export->stream);
	uint8_t bytes[COPY_LEN];
	uint64_t crc = 0;
	ssize_t got;

	snprintf((char *)bytes, sizeof bytes, export->version == RDB_VERSION_VALKEY_9 ? "VALKEY%03u" : "REDIS%04u",
	    export->version);
	if (fputc(RDB_OPCODE_END, export->stream) == EOF || fflush(export->stream) != 0 ||
	    pwrite(fd, bytes, RDB_HEADER_LEN, 0) != RDB_HEADER_LEN)
		return fail_write(export);
	for (off_t at = 0; (got = pread(fd, bytes, sizeof bytes, at)) != 0; at += got) {
		if (got < 0 || (copy && fwrite(bytes, 1, (size_t)got, copy) != (size_t)got))
			return fail_write(export);
		crc = rdb_crc64(crc, bytes, (size_t)got);
	}
	store_le64(bytes, crc);
	copy = copy ? copy : export->stream;
	return fwrite(bytes, RDB_CRC_LEN, 1, copy) == 1 && fflush(copy) == 0 ? EXIT_OK : fail_write(export);
}

static int
write_file(struct rdb_export *export, FILE *copy)
{
	static const uint8_t no_header[RDB_HEADER_LEN];
	char version[16];
	int code;

	snprintf(version, sizeof version, "%u", export->cli->rdb_version ? export->version : RDB_VERSION_REDIS_7_0);
	dumps_init(&export->dumps, &export->server);
	export->dumps.version = version;
	fwrite(no_header, 1, sizeof no_header, export->stream);
	code = write_keys(export);
	export->dumps.version = NULL;
	return code == EXIT_OK ? seal(export, copy) : code;
}

static int
report(const struct rdb_export *export)
{
	const uint32_t version = export->version;
	json_t *object;

	if (!export->cli->json) {
		printf("%llu exported, as RDB version %u for %s\n", (unsigned long long)export->exported, version,
		    version == RDB_VERSION_VALKEY_9 ? "Valkey 9 and later" :
		    version == RDB_VERSION_REDIS_8_8 ? "Redis 8.8 and later" :
		    version == RDB_VERSION_REDIS_7_4 ? "Redis 7.4 and later. Valkey needs --rdb-version 80" :
		    version == RDB_VERSION_REDIS_7_2 ? "Redis 7.2 and later, and Valkey" :
		    version == RDB_VERSION_REDIS_7_0 ? "Redis 7.0 and later, and Valkey" :
		    "Redis 5 and later, and Valkey");
		return EXIT_OK;
	}
	object = json_object();
	json_set_number(object, "exported", export->exported);
	json_set_number(object, "rdb_version", version);
	json_object_set_new(object, "seconds", json_real(progress_seconds(&export->progress)));
	return json_print(object);
}

static int
export_to_output(struct rdb_export *export)
{
	int code;

	export->path = "standard output, or its temporary file";
	if (isatty(STDOUT_FILENO))
		return cli_fail(export->cli, EXIT_USAGE, "an RDB file is not for a terminal; name a file");
	export->stream = tmpfile();
	if (!export->stream)
		return fail_write(export);
	code = write_file(export, stdout);
	fclose(export->stream);
	return code;
}

static int
export_to_file(struct rdb_export *export)
{
	struct replacement file;
	int code = backup_file_create(export->cli, &file, export->path);

	export->stream = file.stream;
	if (code == EXIT_OK)
		code = write_file(export, NULL);
	if (code == EXIT_OK)
		code = backup_file_commit(export->cli, &file);
	replacement_close(&file);
	return code == EXIT_OK ? report(export) : code;
}

int
export_rdb(struct cli *cli, const char *path)
{
	struct rdb_export *export = cli_alloc(cli, sizeof *export);
	int code;

	if (cli->from > 0 || cli->database > 0 || cli->hex)
		return cli_fail(cli, EXIT_USAGE,
		    "--rdb exports all keys, so --from, --database and --hex do not apply");
	export->cli = cli;
	export->path = path;
	export->version = cli->rdb_version ? cli->rdb_version : RDB_VERSION_REDIS_5;
	export->database = UINT64_MAX;
	code = open_own_server(cli, &export->server, "the node");
	if (code == EXIT_OK)
		code = server_require_all_keys(&export->server);
	export->server.restart_problem = "it has restarted, and may have lost keys; nothing was written";
	interrupt_catch();
	if (code == EXIT_OK)
		code = strcmp(path, "-") == 0 ? export_to_output(export) : export_to_file(export);
	server_close(&export->server);
	scan_free(&export->scan);
	dumps_free(&export->dumps);
	key_set_free(&export->listed);
	return code;
}
