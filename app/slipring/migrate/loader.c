#include "slipring/migrate/loader.h"

#include <stdio.h>

#include "slipring/clock.h"

enum {
	BATCH_JOBS = 4096,
	BATCH_LEN = 1 << 20,
	WHOLE_LEN_MAX = 1 << 20, /* of the elements of a short collection; its bytes may be compressed */
	CLOCK_MARGIN_MS = 60000, /* by which the target's clock may be ahead */
	NUMBER_SIZE = 24,
};

/* A collection on its way. */
struct transfer {
	struct loader *loader;
	const struct loaded_key *key;
	uint64_t position;     /* elements that were sent */
	uint64_t sent_date_ms; /* by which all of them have expired, */
	uint64_t last_date_ms; /* and those of the next piece too */
	uint64_t upsets;       /* of the target, at the start */
	bool has_ended;        /* its other pieces are not wanted */
	bool is_own;           /* the target's key consists of the pieces that were sent */
};

static struct view
number_text(uint64_t number, char room[NUMBER_SIZE])
{
	return rdb_decimal(number < INT64_MAX ? (int64_t)number : INT64_MAX, (uint8_t *)room);
}

const char *
loader_option_to_repeat(const struct cli *cli)
{
	return cli->overwrite ? "--overwrite" : "--mirror";
}

static int
refuse(struct loader *loader, const char *what, const char *obstacle)
{
	const struct cli *cli = loader->cli;

	if (!cli->skip_unsupported && !cli->dry_run)
		return cli_fail(cli, EXIT_REFUSED, "%s cannot be stored: %s. --dry-run lists all that cannot. To leave "
		    "that out, repeat with --skip-unsupported%s%s", what, obstacle, loader->follows ? " " : "",
		    loader->follows ? loader_option_to_repeat(cli) : "");
	loader->unsupported++;
	if (cli->dry_run || loader->batch.server)
		cli_warn("%s %s: %s", what, cli->dry_run ? "cannot be stored" : "is left out", obstacle);
	return EXIT_OK;
}

static int
refuse_key(struct loader *loader, uint64_t database, struct view key, const char *obstacle)
{
	const int code = !loader->follows || key_set_add(&loader->left_out, database, key) ?
	    refuse(loader, key_shown(database, key), obstacle) : EXIT_OK;

	return code == EXIT_OK && loader->follows ? loader_delete(loader, database, key) : code;
}

int
loader_refuse_functions(void *context, const char *what)
{
	struct loader *loader = context;

	return key_set_add(&loader->libraries, 0, view_text(what)) ?
	    refuse(loader, what, "a node has no FCALL, only EVAL") : EXIT_OK;
}

int
loader_report(const struct loader *loader, uint64_t began_ns)
{
	const bool is_dry = loader->cli->dry_run;
	const int code = is_dry && loader->unsupported > 0 && !loader->cli->skip_unsupported ? EXIT_NO : EXIT_OK;
	json_t *object;

	if (loader->cli->json) {
		object = json_object();
		json_set_number(object, is_dry ? "storable" : "stored", loader->stored);
		json_set_number(object, is_dry ? "memory_bytes" : "skipped", is_dry ? loader->memory : loader->existed);
		json_set_number(object, "expired", loader->expired);
		json_set_number(object, "unsupported", loader->unsupported);
		json_object_set_new(object, "seconds", json_real((double)(clock_ns() - began_ns) / NS_PER_SEC));
		json_print(object);
		return code;
	}
	printf("%llu %s", (unsigned long long)loader->stored, is_dry ? "can be stored" : "stored");
	if (loader->cli->add && !is_dry && (loader->existed > 0 || !loader->cli->wants_all_new))
		printf(", %llu already existed", (unsigned long long)loader->existed);
	if (loader->expired > 0)
		printf(", %llu had expired", (unsigned long long)loader->expired);
	if (loader->unsupported > 0)
		printf(", %llu %s", (unsigned long long)loader->unsupported, is_dry ? "cannot" : "left out");
	if (is_dry)
		printf("\nEach copy takes about %llu MiB of the setting memory",
		    (unsigned long long)(loader->memory >> 20) + 1);
	putchar('\n');
	return code;
}

/* --- batches ---------------------------------------------------------------------------------- */

static int
take_stored(void *context, const struct outcome_of_job *outcome)
{
	struct loader *loader = context;

	if (outcome->reply.kind == 0 || token_is_error(&outcome->reply, "BUSYKEY"))
		loader->existed++;
	else if (outcome->reply.kind == '-')
		return batch_fail(&loader->sent, outcome);
	else if (outcome->reply.kind == '+') /* and not the number of DEL */
		loader->stored++;
	return EXIT_OK;
}

static int
await_sent(struct loader *loader)
{
	return loader->sent.count > 0 ? batch_run(&loader->sent, take_stored, loader) : EXIT_OK;
}

static int
send_batch(struct loader *loader)
{
	const struct batch full = loader->batch;
	const int code = await_sent(loader);

	if (code != EXIT_OK || full.count == 0)
		return code;
	loader->batch = (struct batch){ full.server, .jobs = loader->sent.jobs, .text = loader->sent.text };
	loader->sent = full;
	return batch_send(&loader->sent);
}

int
loader_flush(struct loader *loader)
{
	const int code = send_batch(loader);

	return code == EXIT_OK ? await_sent(loader) : code;
}

static int
submit(struct loader *loader, uint64_t database, const struct view *args, uint32_t count)
{
	struct batch *batch = &loader->batch;
	const int code = batch->count > 0 && database != batch->database ? send_batch(loader) : EXIT_OK;

	if (code != EXIT_OK)
		return code;
	batch->database = database;
	batch_add(batch, args, count);
	return batch->count >= BATCH_JOBS || batch->text.len >= BATCH_LEN ? send_batch(loader) : EXIT_OK;
}

int
loader_delete(struct loader *loader, uint64_t database, struct view key)
{
	if (!node_can_have(database, key))
		return EXIT_OK;
	return submit(loader, database, (struct view[]){ view_text("DEL"), key }, 2);
}

static int
submit_string(struct loader *loader, const struct loaded_key *key, struct view value)
{
	struct view args[6] = { view_text("SET"), key->name, value };
	char date[NUMBER_SIZE];
	uint32_t count = 3;

	if (key->expiry_ms != 0) {
		args[count++] = view_text("PXAT");
		args[count++] = number_text(key->expiry_ms, date);
	}
	if (loader->cli->add)
		args[count++] = view_text("NX");
	return submit(loader, key->database, args, count);
}

/* Returns the number of arguments. */
static uint32_t
list_restore(const struct loader *loader, const struct loaded_key *key, struct view payload, struct view args[6],
    char date[NUMBER_SIZE])
{
	args[0] = view_text("RESTORE");
	args[1] = key->name;
	args[2] = number_text(key->expiry_ms, date);
	args[3] = payload;
	args[4] = view_text("ABSTTL");
	args[5] = view_text("REPLACE");
	return loader->cli->add ? 5 : 6;
}

static int
submit_whole(struct loader *loader, const struct loaded_key *key, struct view bytes)
{
	const size_t len = 1 + bytes.len + RDB_FOOTER_LEN;
	uint8_t *payload = buffer_room(&loader->payload, len);
	struct writer out = writer_of(payload, len);
	char date[NUMBER_SIZE];
	struct view args[6];

	writer_u8(&out, (uint8_t)key->form);
	writer_bytes(&out, bytes.data, bytes.len);
	/* An older node refuses a version that it does not know. */
	rdb_write_footer(&out, payload, 0, key->version <= RDB_VERSION_REDIS_7_4 ? key->version :
	    rdb_version_is_valkeys(key->version) ? RDB_VERSION_VALKEY_9 : RDB_VERSION_REDIS_7_4);
	return submit(loader, key->database, args,
	    list_restore(loader, key, view_of(payload, (uint32_t)len), args, date));
}

/* --- pieces ----------------------------------------------------------------------------------- */

static bool
may_have_passed(uint64_t date_ms)
{
	return date_ms != 0 && date_ms <= clock_date_ms() + CLOCK_MARGIN_MS;
}

static int
take_piece(void *context, const struct outcome_of_job *outcome)
{
	struct transfer *transfer = context;
	struct loader *loader = transfer->loader;
	const bool is_gone = token_is_error(&outcome->reply, "NOPIECES");

	transfer->is_own = outcome->reply.kind != '-' || (transfer->is_own && token_is_error(&outcome->reply, "OOM"));
	if (outcome->reply.kind != '-')
		return EXIT_OK;
	transfer->has_ended = true;
	if (token_is_error(&outcome->reply, "BUSYKEY") && !outcome->was_in_doubt) /* else it may be our first piece */
		loader->existed++;
	else if (is_gone && may_have_passed(transfer->key->expiry_ms))
		loader->expired++;
	else if (!is_gone || !loader->follows || transfer->upsets == loader->batch.server->upsets)
		return batch_fail(&loader->batch, outcome);
	return EXIT_OK; /* after an upset, migrate copies all keys again */
}

static int
send_piece(struct transfer *transfer)
{
	struct loader *loader = transfer->loader;
	const struct view piece = pieces_take(&loader->pieces);
	char number[NUMBER_SIZE];
	struct view args[6];
	int code = loader_flush(loader);

	if (code != EXIT_OK)
		return code;
	loader->batch.database = transfer->key->database;
	if (transfer->position == 0) {
		batch_add(&loader->batch, args, list_restore(loader, transfer->key, piece, args, number));
	} else { /* a hash is missing if all its earlier fields have expired */
		batch_add(&loader->batch, (struct view[]){ view_text("SLIPRING.LOAD"), transfer->key->name,
		    number_text(may_have_passed(transfer->sent_date_ms) ? 0 : transfer->position, number), piece }, 4);
	}
	transfer->position = loader->pieces.elements;
	transfer->sent_date_ms = transfer->last_date_ms;
	code = batch_run(&loader->batch, take_piece, transfer);
	if (loader->chore.run)
		loader->chore.run(loader->chore.context);
	return code;
}

/* Nobody should take a part for the whole. */
static void
remove_part(struct transfer *transfer)
{
	struct loader *loader = transfer->loader;

	if (transfer->position == 0 || (transfer->has_ended && loader->cli->add && !transfer->is_own))
		return;
	if (loader->batch.server->failing_since_ns != 0 ||
	    loader_delete(loader, transfer->key->database, transfer->key->name) != EXIT_OK ||
	    loader_flush(loader) != EXIT_OK)
		cli_warn("%s may be incomplete. Delete it before you repeat with --add",
		    key_shown(transfer->key->database, transfer->key->name));
}

static int
add_element(struct transfer *transfer, const struct rdb_element *element)
{
	struct pieces *pieces = &transfer->loader->pieces;
	const int code = pieces_are_due(pieces, element) ? send_piece(transfer) : EXIT_OK;
	const uint64_t date_ms = element && element->part == RDB_MEMBER && element->date_ms ? element->date_ms :
	    UINT64_MAX;

	if (element)
		pieces_add(pieces, element);
	transfer->last_date_ms = date_ms > transfer->last_date_ms ? date_ms : transfer->last_date_ms;
	return code;
}

static int
store_in_pieces(struct loader *loader, const struct loaded_key *key, struct rdb_input *input)
{
	struct transfer transfer = { loader, key, .upsets = loader->batch.server->upsets };
	const char *obstacle = loader->judgement.obstacle;
	struct rdb_element element;
	int code = EXIT_OK;

	pieces_begin(&loader->pieces, &loader->value);
	while (code == EXIT_OK && rdb_value_next(&loader->value, &element)) {
		judge_element(&loader->judgement, &element);
		if (!obstacle[0] && !transfer.has_ended)
			code = add_element(&transfer, &element);
		if (code == EXIT_OK && !loader->follows && interrupted())
			code = EXIT_INTERRUPTED;
	}
	if (code == EXIT_OK && !obstacle[0] && !transfer.has_ended && rdb_is_sound(input))
		code = add_element(&transfer, NULL);
	if (code != EXIT_OK || obstacle[0] || !rdb_is_sound(input))
		remove_part(&transfer);
	else
		loader->stored += !transfer.has_ended;
	return code;
}

/* --- values ----------------------------------------------------------------------------------- */

static void
open_value(struct loader *loader, const struct loaded_key *key, struct rdb_input *input)
{
	judge_key(&loader->judgement, key->database, key->name, key->name_len);
	if (rdb_value_open(&loader->value, input, key->form, key->version))
		judge_value(&loader->judgement, &loader->value);
}

/* Returns false if the elements have more than `len_max` bytes. */
static bool
pass_elements(struct loader *loader, uint64_t len_max)
{
	struct rdb_element element;

	while (loader->judgement.bytes <= len_max && rdb_value_next(&loader->value, &element))
		judge_element(&loader->judgement, &element);
	return loader->judgement.bytes <= len_max;
}

/* Returns the bytes of a short value, which is then read and judged. Otherwise the input stays where it was. */
static struct view
read_whole(struct loader *loader, const struct loaded_key *key, struct rdb_input *input)
{
	for (;;) {
		const struct rdb_input before = *input;
		const size_t there = (size_t)(input->end - input->at);
		bool is_short;

		input->refill = NULL;
		input->end = input->at + (there < PIECE_LEN ? there : PIECE_LEN);
		open_value(loader, key, input);
		is_short = pass_elements(loader, WHOLE_LEN_MAX);
		input->refill = before.refill;
		input->end = before.end;
		if (is_short && input->fault != RDB_TRUNCATED)
			return view_of(before.at, (uint32_t)(input->at - before.at));
		input->at = before.at;
		input->fault = RDB_SOUND;
		if (!is_short || there >= PIECE_LEN || !rdb_refill(input))
			return view_of(NULL, 0);
	}
}

static int
send_value(struct loader *loader, const struct loaded_key *key, struct rdb_input *input)
{
	const struct judgement *judgement = &loader->judgement;
	const struct view whole = key->form == RDB_FORM_STRING ? view_of(NULL, 0) : read_whole(loader, key, input);
	struct rdb_element string;

	if (whole.data) /* Redis, too, drops a collection without elements */
		return rdb_is_sound(input) && !judgement->obstacle[0] && judgement->count > 0 ?
		    submit_whole(loader, key, whole) : EXIT_OK;
	open_value(loader, key, input);
	if (key->form != RDB_FORM_STRING && rdb_is_sound(input) && !judgement->obstacle[0])
		return store_in_pieces(loader, key, input);
	if (key->form != RDB_FORM_STRING) {
		pass_elements(loader, UINT64_MAX);
	} else if (rdb_value_next(&loader->value, &string)) {
		judge_element(&loader->judgement, &string);
		return judgement->obstacle[0] ? EXIT_OK : submit_string(loader, key, string.field.element.member);
	}
	return EXIT_OK;
}

/* A source has not expired its key yet, whatever this machine's clock says. So then the target decides. */
int
loader_store(struct loader *loader, const struct loaded_key *key, struct rdb_input *input)
{
	const bool has_expired = !loader->follows && key->expiry_ms != 0 && key->expiry_ms <= clock_date_ms();
	const char *obstacle = loader->judgement.obstacle;
	int code = EXIT_OK;

	if (loader->batch.server && !has_expired) {
		code = send_value(loader, key, input);
	} else {
		open_value(loader, key, input);
		pass_elements(loader, UINT64_MAX);
	}
	if (code != EXIT_OK || !rdb_is_sound(input))
		return code;
	if (has_expired) {
		loader->expired++;
	} else if (obstacle[0]) {
		code = refuse_key(loader, key->database, key->name, obstacle);
	} else if (!loader->batch.server) {
		loader->stored++;
		loader->memory += judge_memory(&loader->judgement);
	}
	return code;
}

int
loader_store_dumped(struct loader *loader, const struct dumped *dumped)
{
	struct rdb_input input = dumped_input(dumped);
	const int code = loader_store(loader, &(struct loaded_key){ dumped->database, dumped->key, dumped->key.len,
	    dumped->expiry_ms, dumped->form, dumped->version }, &input);

	loader_leave_input(loader);
	return code != EXIT_OK || rdb_is_sound(&input) ? code : refuse_key(loader, dumped->database, dumped->key,
	    input.fault == RDB_UNKNOWN ? "its type is unknown to this release" : "its payload cannot be read");
}

void
loader_leave_input(struct loader *loader)
{
	rdb_value_deinit(&loader->value);
	loader->value.input = NULL;
}

void
loader_free(struct loader *loader)
{
	batch_free(&loader->batch);
	batch_free(&loader->sent);
	pieces_free(&loader->pieces);
	key_set_free(&loader->left_out);
	key_set_free(&loader->libraries);
	buffer_free(&loader->payload);
}
