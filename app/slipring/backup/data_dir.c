/* slipring data: looks into the data directory of a node that is not running, and repairs it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/tree_format.h"
#include "log/aside.h"
#include "log/files.h"
#include "log/repair.h"
#include "slipring/backup/data_cluster.h"
#include "slipring/backup/data_patches.h"

struct survey {
	struct log_slots *slots; /* NULL, or gets their states */
	const struct cli *dump;  /* NULL, or prints every record */
	struct data_patches *patches; /* NULL, or notes their keys */
	uint64_t blocks, sets, deletes;
	enum log_read result;
	struct error error;
};

static uint64_t
date_of(const struct log_stamp *stamp, uint64_t wall_ms)
{
	return wall_ms == 0 ? 0 : wall_ms + (uint64_t)stamp->stepped_ms;
}

/* --- dump ------------------------------------------------------------------------------------- */

enum { PAGE_NAME_SIZE = 64 };

static struct view
name_of(struct view key, char page[PAGE_NAME_SIZE])
{
	if (!key_is_page(key))
		return key_name(key);
	snprintf(page, PAGE_NAME_SIZE, "(page %u of collection %016llx)", page_key_number(key),
	    (unsigned long long)page_key_tree(key).id);
	return view_text(page);
}

static bool
is_flushed(const struct log_reader *reader, const struct change *change)
{
	const struct flush *flush = &reader->stamp.flush;

	return change->version < flush->floor || (key_database(change->key) == 0 &&
	    flush_active(flush->word, reader->stamp.wall_ms) && change->version < flush_boundary(flush->word));
}

static const char *
kind_of(const struct change *change)
{
	return change->kind == CHANGE_SET ? "set" : change->kind == CHANGE_PATCH ? "patch" : "delete";
}

static void
print_record_json(const struct log_reader *reader, const struct log_block *block, const struct change *change)
{
	char page[PAGE_NAME_SIZE];
	const struct view name = name_of(change->key, page);
	json_t *object = json_pack("{s:s}", "kind", kind_of(change));

	json_set_number(object, "block", block->number);
	json_set_bytes(object, "key", name.data, name.len);
	json_set_number(object, "database", key_database(change->key));
	if (change_is_store(change->kind)) {
		if (change->kind == CHANGE_SET)
			json_set_bytes(object, "value", change->value.data, change->value.len);
		else
			json_set_number(object, "value_bytes", change_stored_len(change));
		json_set_number(object, "flags", change->client_flags);
		json_set_text(object, "version", "%llu", (unsigned long long)change->version);
		json_set_number(object, "expires_ms", date_of(&reader->stamp, change->expiry_ms));
		json_object_set_new(object, "flushed", json_boolean(is_flushed(reader, change)));
	} else if (change_is_eviction(change)) {
		json_object_set_new(object, "evicted", json_true());
	}
	json_print(object);
}

static void
print_record(const struct log_reader *reader, const struct log_block *block, const struct change *change)
{
	char page[PAGE_NAME_SIZE];
	const struct view name = name_of(change->key, page);
	char *key = text_shown(name.data, name.len, ""), date[DATE_SIZE], database[DATABASE_NOTE_SIZE];

	database_note(key_database(change->key), database);
	if (change_is_store(change->kind))
		printf("%llu\t%s\t%s\t%u bytes, expires %s%s%s\n", (unsigned long long)block->number, kind_of(change),
		    key, change_stored_len(change), format_date(date_of(&reader->stamp, change->expiry_ms), date),
		    is_flushed(reader, change) ? ", flushed" : "", database);
	else
		printf("%llu\tdelete\t%s%s%s\n", (unsigned long long)block->number, key,
		    change_is_eviction(change) ? "\tevicted" : "", database);
	free(key);
}

/* --- inspect and verify ----------------------------------------------------------------------- */

static void
print_change(const struct cli *cli, const struct log_reader *reader, const struct log_block *block,
    const struct change *change)
{
	if (change_is_flush(change->kind))
		data_print_flush(cli, block->number, change, date_of(&reader->stamp, change->expiry_ms));
	else if (cli->json)
		print_record_json(reader, block, change);
	else
		print_record(reader, block, change);
}

static void
survey_block(const struct log_reader *reader, const struct log_block *block, struct survey *survey)
{
	struct reader in = reader_of(block->body.data, block->body.len);
	struct log_record record;
	struct change change;

	survey->blocks++;
	if (survey->slots)
		log_slots_load(survey->slots, block);
	for (struct reader ahead = in; log_record_next(&ahead, &record); ahead = in) {
		if (record.kind >= LOG_SLOT_STATES) {
			in = ahead;
			if (survey->dump)
				data_print_record(survey->dump, block->number, &record);
			continue;
		}
		if (!change_next(&in, &change))
			return;
		survey->sets += change_is_store(change.kind);
		survey->deletes += change.kind == CHANGE_DELETE;
		if (survey->patches)
			data_patches_note(survey->patches, &change);
		if (survey->dump)
			print_change(survey->dump, reader, block, &change);
	}
}

/* Reads the log up to its end or its first damage. */
static void
survey_log(struct log_reader *reader, struct survey *survey)
{
	struct log_block block;

	if (log_find_end(reader, &survey->error) == LOG_READ_FAILED) {
		survey->result = LOG_READ_FAILED;
		return;
	}
	reader->at = reader->manifest.first;
	while ((survey->result = log_next(reader, &block, &survey->error)) == LOG_READ_BLOCK)
		survey_block(reader, &block, survey);
}

static int
report_damage(const struct cli *cli, const struct log_reader *reader, const struct survey *survey)
{
	if (survey->result == LOG_READ_FAILED)
		return cli_fail(cli, EXIT_REFUSED, "%s", survey->error.text);
	if (reader->manifest.of_cluster)
		return cli_fail(cli, EXIT_NO, "%s; the node sets this log aside when it starts, and is resynced",
		    survey->error.text);
	return cli_fail(cli, EXIT_NO, "%s; `slipring data repair %s` shows what can be kept", survey->error.text,
	    reader->disk->path);
}

static const char *
state_of(const struct log_manifest *manifest)
{
	if (manifest->first.segment == 0)
		return "empty";
	if (manifest->flags & LOG_OUTDATED)
		return "outdated";
	return manifest->flags & LOG_STOPPED ? "stopped" : "interrupted";
}

/* The grades are those of a start after kill -9. After a power loss, no slot of an interrupted log is complete. */
static int
inspect_cluster(struct cli *cli, struct log_reader *reader, json_t *facts)
{
	struct survey survey = { .slots = cli_alloc(cli, sizeof *survey.slots) };

	survey_log(reader, &survey);
	if (survey.result != LOG_READ_END)
		return report_damage(cli, reader, &survey);
	log_slots_end_load(survey.slots, &reader->manifest, true);
	json_set_text(facts, "writers", "%s", reader->manifest.has_one_slot ? "one" : "all");
	data_add_grades(facts, survey.slots);
	return data_add_votes(cli, facts, reader->disk, reader->manifest.disk_id);
}

static int
inspect(struct cli *cli, struct log_reader *reader)
{
	const struct log_manifest *manifest = &reader->manifest;
	char written[DATE_SIZE], saved[DATE_SIZE];
	struct survey survey = { 0 };
	uint64_t bytes;
	json_t *facts;
	int code;

	survey.result = log_find_end(reader, &survey.error);
	if (survey.result != LOG_READ_END)
		return report_damage(cli, reader, &survey);
	if (log_size(reader->disk, manifest, &bytes, &survey.error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", survey.error.text);
	facts = json_pack("{s:i, s:s, s:s, s:s}", "format", manifest->of_cluster ? LOG_VERSION_CLUSTER : LOG_VERSION,
	    "state", state_of(manifest), "last_write",
	    format_date(date_of(&reader->stamp, reader->stamp.wall_ms), written), "last_checkpoint",
	    format_date(manifest->saved_ms, saved));
	json_set_text(facts, "disk_id", "%016llx", (unsigned long long)manifest->disk_id);
	json_set_number(facts, "bytes", bytes);
	json_set_number(facts, "first_block", manifest->first.number);
	json_set_number(facts, "blocks", reader->end.number - manifest->first.number);
	json_set_number(facts, "torn_bytes", reader->torn_bytes);
	code = manifest->of_cluster ? inspect_cluster(cli, reader, facts) : EXIT_OK;
	if (code == EXIT_OK)
		return print_facts(cli, facts);
	json_decref(facts);
	return code;
}

static int
report_misfit(const struct cli *cli, const struct log_reader *reader, uint64_t block, struct view key)
{
	char page[PAGE_NAME_SIZE];
	const struct view name = name_of(key, page);
	char *shown = text_shown(name.data, name.len, "");

	cli_fail(cli, EXIT_NO, "block %llu updates the protected key %.200s, whose previous value is not in the log. "
	    "%s", (unsigned long long)block, shown, log_misfit_advice(reader->manifest.of_cluster));
	free(shown);
	return EXIT_NO;
}

/* Reads the log once more. */
static int
check_patches(const struct cli *cli, struct log_reader *reader, struct survey *survey)
{
	struct data_patches *patches = survey->patches;
	struct log_block block;
	struct change change;

	reader->at = reader->manifest.first;
	while (patches->root && (survey->result = log_next(reader, &block, &survey->error)) == LOG_READ_BLOCK)
		for (struct reader in = reader_of(block.body.data, block.body.len); change_next(&in, &change);)
			if (!data_patches_follow(patches, &change) && !is_flushed(reader, &change) &&
			    !patches->lacks_memory)
				return report_misfit(cli, reader, block.number, change.key);
	if (patches->lacks_memory)
		return cli_fail(cli, EXIT_REFUSED, "not enough memory for the values that the log's patches change");
	return survey->result == LOG_READ_END ? EXIT_OK : report_damage(cli, reader, survey);
}

static int
verify(struct cli *cli, struct log_reader *reader)
{
	struct data_patches patches = { 0 };
	struct survey survey = { .patches = &patches };
	int code = EXIT_OK;

	survey_log(reader, &survey);
	if (survey.result != LOG_READ_END)
		code = report_damage(cli, reader, &survey);
	else if (!(reader->manifest.flags & LOG_LACKS_BASES))
		code = check_patches(cli, reader, &survey);
	data_patches_free(&patches);
	if (code == EXIT_OK && reader->manifest.of_cluster) {
		json_t *table = json_object();

		code = data_add_votes(cli, table, reader->disk, reader->manifest.disk_id);
		json_decref(table);
	}
	if (code != EXIT_OK)
		return code;
	if (cli->json)
		return json_print(json_pack("{s:s, s:I, s:I, s:I}", "state", state_of(&reader->manifest), "blocks",
		    (json_int_t)survey.blocks, "sets", (json_int_t)survey.sets, "deletes", (json_int_t)survey.deletes));
	printf("no damage in %llu block%s with %llu set%s and %llu delete%s; state: %s\n",
	    (unsigned long long)survey.blocks, survey.blocks == 1 ? "" : "s",
	    (unsigned long long)survey.sets, survey.sets == 1 ? "" : "s",
	    (unsigned long long)survey.deletes, survey.deletes == 1 ? "" : "s", state_of(&reader->manifest));
	return EXIT_OK;
}

static int
dump(struct cli *cli, struct log_reader *reader)
{
	struct survey survey = { .dump = cli };

	survey_log(reader, &survey);
	return survey.result == LOG_READ_END ? EXIT_OK : report_damage(cli, reader, &survey);
}

/* --- repair ----------------------------------------------------------------------------------- */

static void
explain_repair(const struct cli *cli, const struct log_repair *plan)
{
	printf("%s %llu of %llu intact blocks: those %s.\n", cli->yes ? "Kept" : "This would keep",
	    (unsigned long long)plan->kept, (unsigned long long)plan->blocks,
	    cli->rollback ? "before the first damage" : "after the last damage");
	printf("%s\n", cli->rollback ? "Later writes are undone, so deleted and replaced values return." :
	    "Keys that were last written before it are missing, and no key has an old value.");
	if (!cli->yes)
		printf("Add --yes to do it%s.\n",
		    cli->rollback ? "" : ", or --rollback to keep what precedes the first damage instead");
}

static int
bring_back(struct cli *cli, struct log_reader *reader)
{
	char displaced[PATH_MAX] = "";
	struct error error;

	if (cli->yes && log_aside_bring_back(reader->disk, displaced, &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	if (cli->json)
		return json_print(json_pack("{s:b, s:b, s:s?}", "outdated", 1, "repaired", cli->yes, "set_aside",
		    displaced[0] ? displaced : NULL));
	printf("%s\nIt lacks all later writes, so deleted and replaced values return.\n", cli->yes ?
	    "The node will load this log at its next start." : "This log is outdated, and can be brought back.");
	if (reader->manifest.of_cluster)
		printf("Do the same on all nodes of its cluster before any of them starts.\n");
	if (displaced[0])
		printf("The node's later log is now in %s.\n", displaced);
	if (!cli->yes)
		printf("Add --yes to do it. A later log of the node is then set aside.\n");
	return EXIT_OK;
}

static int
repair(struct cli *cli, struct log_reader *reader)
{
	struct log_repair plan;
	struct error error;

	if (cli->yes && !log_files_keep_owner(reader->disk))
		return cli_fail(cli, EXIT_USAGE, "the log in %s belongs to another user, who could not open it after "
		    "the repair. Run this as that user, or as root", reader->disk->path);
	if (reader->manifest.flags & LOG_OUTDATED)
		return bring_back(cli, reader);
	if (reader->manifest.of_cluster)
		return cli_fail(cli, EXIT_USAGE, "%s belongs to a node of a cluster, and cannot be repaired. The node "
		    "sets a damaged log aside when it starts, and is resynced", reader->disk->path);
	if (log_repair_plan(reader, cli->rollback ? LOG_KEEP_EARLIER : LOG_KEEP_LATER, &plan, &error) != STATUS_OK ||
	    (plan.damaged && cli->yes && log_repair_apply(reader->disk, &plan, &error) != STATUS_OK))
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	if (cli->json)
		return json_print(json_pack("{s:b, s:b, s:I, s:I}", "damaged", plan.damaged, "repaired",
		    plan.damaged && cli->yes, "blocks", (json_int_t)plan.blocks, "kept", (json_int_t)plan.kept));
	if (plan.damaged)
		explain_repair(cli, &plan);
	else
		printf("There is no damage, and nothing to repair.\n");
	return EXIT_OK;
}

/* --- the command ------------------------------------------------------------------------------ */

static const struct action {
	const char *name;
	int (*run)(struct cli *cli, struct log_reader *reader);
} actions[] = { { "inspect", inspect }, { "verify", verify }, { "dump", dump }, { "repair", repair } };

static int
run_action(struct cli *cli, const struct action *action, struct log_disk *disk)
{
	struct log_reader reader;
	struct error error;
	enum status status = log_reader_open(&reader, disk, &error);
	int code;

	if (status == STATUS_OK)
		code = action->run(cli, &reader);
	else if (status == STATUS_UNAVAILABLE)
		code = cli_fail(cli, EXIT_USAGE, "%s is no data directory; a node's is STATE_DIR/NODE_ID.data",
		    disk->path);
	else
		code = cli_fail(cli, status == STATUS_INVALID ? EXIT_NO : EXIT_REFUSED, "%s", error.text);
	log_reader_close(&reader);
	return code;
}

int
command_data(struct cli *cli, int argc, char **argv)
{
	const struct action *action = NULL;
	struct log_disk *disk;
	struct error error;
	struct stat facts;
	int code;

	(void)argc;
	for (size_t i = 0; i < sizeof actions / sizeof *actions; i++)
		if (strcmp(argv[0], actions[i].name) == 0)
			action = &actions[i];
	if (!action)
		return cli_fail(cli, EXIT_USAGE, "data %s: not one of inspect, verify, dump and repair", argv[0]);
	if ((cli->yes || cli->rollback) && action->run != repair)
		return cli_fail(cli, EXIT_USAGE, "--yes and --rollback are options of data repair");
	if (stat(argv[1], &facts) == 0 && !S_ISDIR(facts.st_mode))
		return data_archive(cli, argv[0], argv[1]);
	disk = log_files_open(argv[1], cli->yes ? LOG_FILES_WRITE : LOG_FILES_READ, &error);
	if (!disk)
		return cli_fail(cli, EXIT_USAGE, "%s", error.text);
	code = run_action(cli, action, disk);
	log_files_close(disk);
	return code;
}
