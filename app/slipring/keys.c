/* slipring keys: the cluster's keys, page by page, as they come. */
#include <stdio.h>
#include <string.h>

#include "listing.h"

struct output {
	struct listing listing;
	json_t *absent; /* {"n4": true} */
	json_t *all;    /* --json: every key */
	uint64_t count;
	bool lacks_empty_key;
	struct record record; /* for its key */
};

static bool
wants_more(const struct output *output)
{
	return output->listing.cli->limit == 0 || output->count < output->listing.cli->limit;
}

static int
print_key(struct output *output, json_t *entry)
{
	const struct bytes *prefix = &output->listing.prefix;
	struct record *record = &output->record;
	int code = listing_key(&output->listing, entry, record);

	if (code != EXIT_OK || record->key_len < prefix->len || memcmp(record->key, prefix->data, prefix->len) != 0)
		return code;
	if (output->all) {
		json_array_append(output->all, entry);
	} else if (record->key_len == 0) { /* export would skip its line without a word */
		fprintf(stderr, "slipring: the empty key exists too; backup and export --rdb save it\n");
		output->lacks_empty_key = true;
	} else {
		print_bytes(output->listing.cli, record->key, record->key_len);
		putchar('\n');
	}
	output->count++;
	return EXIT_OK;
}

/* The node has begun the listing again. What was printed cannot be taken back. */
static void
restart_output(struct output *output)
{
	json_object_clear(output->absent);
	if (output->all) {
		json_array_clear(output->all);
		output->count = 0;
	} else if (output->count > 0) {
		fprintf(stderr, "slipring: leaders have changed; the listing starts again, so keys repeat\n");
	}
}

static int
print_page(struct output *output)
{
	int code = EXIT_OK;
	json_t *entry;
	size_t index;

	if (output->listing.restarted)
		restart_output(output);
	json_array_foreach(output->listing.keys, index, entry)
		if (code == EXIT_OK && wants_more(output))
			code = print_key(output, entry);
	json_array_foreach(output->listing.absent, index, entry)
		json_object_set_new(output->absent, json_string_value(entry), json_true());
	return code;
}

static int
finish_output(const struct cli *cli, struct output *output)
{
	json_t *names = json_array(), *value;
	bool whole = json_object_size(output->absent) == 0 && !output->lacks_empty_key;
	const char *name;

	json_object_foreach(output->absent, name, value) {
		json_array_append_new(names, json_string(name));
		if (!cli->json)
			fprintf(stderr, "slipring: the keys of %s are missing: it does not answer\n", name);
	}
	if (cli->json)
		json_print(json_pack("{s:O, s:O}", "keys", output->all, "absent", names));
	json_decref(names);
	return whole ? EXIT_OK : EXIT_NO;
}

int
command_keys(struct cli *cli, int argc, char **argv)
{
	struct output output = {
		.listing = { .cli = cli, .prefix = { (uint8_t *)"", 0 }, .database = (uint8_t)cli->database },
	};
	int code;

	if (argc > 0 && argv[0][0] && !key_parse_up_to(cli, argv[0], RESP_KEY_LEN_MAX, &output.listing.prefix))
		return EXIT_USAGE;
	output.absent = json_object();
	output.all = cli->json ? json_array() : NULL;
	interrupt_catch();
	do {
		code = listing_next(&output.listing);
		if (code == EXIT_OK)
			code = print_page(&output);
	} while (code == EXIT_OK && !output.listing.ended && !interrupted() && !ferror(stdout) && wants_more(&output));
	if (code == EXIT_OK)
		code = interrupted() ? EXIT_INTERRUPTED : finish_output(cli, &output);
	listing_close(&output.listing);
	json_decref(output.absent);
	json_decref(output.all);
	return code;
}
