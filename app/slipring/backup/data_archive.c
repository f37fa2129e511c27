/* slipring data inspect, verify and dump, for the archive of a backup. Each reads the whole archive. */
#include <stdlib.h>
#include <string.h>

#include "slipring/backup/archive.h"
#include "slipring/backup/backup_file.h"

static void
print_item(const struct cli *cli, const struct archive *archive, const struct archive_item *item)
{
	const char *kind = item->part == ARCHIVE_WHOLE ? "set" : item->part == ARCHIVE_PART ? "part" : "last_part";
	char date[DATE_SIZE], database[DATABASE_NOTE_SIZE], *key;
	json_t *object;

	if (cli->json) {
		object = json_pack("{s:s}", "kind", kind);
		json_set_number(object, "block", archive->blocks);
		json_set_bytes(object, "key", item->key.data, item->key.len);
		json_set_number(object, "database", item->database);
		json_set_bytes(object, "value", item->value.data, item->value.len);
		json_set_number(object, "flags", item->flags);
		json_set_number(object, "expires_ms", item->expires_at_ms);
		json_print(object);
		return;
	}
	key = text_shown(item->key.data, item->key.len, "");
	printf("%llu\t%s\t%s\t%u bytes, expires %s%s\n", (unsigned long long)archive->blocks, kind, key,
	    item->value.len, format_date(item->expires_at_ms, date), database_note(item->database, database));
	free(key);
}

static int
print_summary(const struct cli *cli, const struct archive *archive, const char *action, uint64_t item_bytes)
{
	char begun[DATE_SIZE], ended[DATE_SIZE];
	json_t *facts;

	if (strcmp(action, "verify") == 0 && !cli->json) {
		printf("no damage in %llu block%s with %llu item%s\n", (unsigned long long)archive->blocks,
		    archive->blocks == 1 ? "" : "s", (unsigned long long)archive->items,
		    archive->items == 1 ? "" : "s");
		return EXIT_OK;
	}
	facts = json_pack("{s:i, s:s, s:s}", "format", ARCHIVE_VERSION, "begun", format_date(archive->begun_ms, begun),
	    "ended", format_date(archive->ended_ms, ended));
	json_set_number(facts, "bytes", archive->offset);
	json_set_number(facts, "blocks", archive->blocks);
	json_set_number(facts, "items", archive->items);
	json_set_number(facts, "item_bytes", item_bytes);
	return print_facts(cli, facts);
}

int
data_archive(struct cli *cli, const char *action, const char *path)
{
	struct archive *archive = cli_alloc(cli, sizeof *archive);
	bool dumps = strcmp(action, "dump") == 0;
	enum archive_read found = ARCHIVE_FAILED;
	uint64_t size, item_bytes = 0;
	struct archive_item item;
	struct error error;
	FILE *file;
	int code;

	if (strcmp(action, "repair") == 0)
		return cli_fail(cli, EXIT_USAGE, "%s is not a directory, and an archive cannot be repaired", path);
	code = backup_file_open(cli, path, &file, &size);
	if (code != EXIT_OK)
		return code;
	if (archive_open(archive, file, path, &error) == STATUS_OK)
		while ((found = archive_next(archive, &item, &error)) == ARCHIVE_ITEM) {
			item_bytes += item.key.len + item.value.len;
			if (dumps)
				print_item(cli, archive, &item);
		}
	fclose(file);
	if (found == ARCHIVE_END)
		return dumps ? EXIT_OK : print_summary(cli, archive, action, item_bytes);
	code = error.status == STATUS_INVALID ? EXIT_NO : error.status == STATUS_IO ? EXIT_REFUSED : EXIT_USAGE;
	return cli_fail(cli, code, "%s", error.text);
}
