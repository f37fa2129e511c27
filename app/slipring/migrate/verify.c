/* verify.c - slipring migrate --verify: compares every key of two servers (comparison.h). */
#include <poll.h>
#include <stdio.h>

#include "slipring/migrate/comparison.h"
#include "slipring/migrate/key_set.h"
#include "slipring/migrate/migrate.h"
#include "slipring/migrate/scan.h"
#include "slipring/migrate/source.h"
#include "slipring/transfer.h"

enum { TRIES = 3, PAUSE_MS = 1500 };

struct verification {
	struct comparison comparison;
	struct key_set seen;
	struct progress progress;
	bool lacks_functions;
};

static int
compare_listed_by(struct verification *verification, struct server *server, uint64_t total)
{
	struct scan scan = { 0 };
	int code = EXIT_OK;

	for (scan_begin(&scan, server); code == EXIT_OK && !scan.has_ended && !interrupted();) {
		code = scan_next_page(&scan);
		for (struct view key; code == EXIT_OK && !interrupted() && scan_next_key(&scan, &key);)
			if (key_set_add(&verification->seen, scan.database, key))
				code = comparison_add(&verification->comparison, scan.database, key);
		progress_show(&verification->progress, verification->seen.count, total, verification->seen.count);
	}
	scan_free(&scan);
	return code == EXIT_OK ? comparison_flush(&verification->comparison) : code;
}

static int
compare_all(struct verification *verification, struct server *source, struct server *target)
{
	struct comparison *comparison = &verification->comparison;
	const uint64_t total = scan_estimate(source);
	int code;

	comparison_init(comparison, source, target);
	progress_start(&verification->progress, "compared", !source->cli->json);
	code = compare_listed_by(verification, source, total);
	if (code == EXIT_OK && !source->cli->overwrite)
		code = compare_listed_by(verification, target, total);
	for (uint32_t try = 1; code == EXIT_OK && try < TRIES && comparison->suspect_count > 0 && !interrupted();
	    try++) {
		poll(NULL, 0, PAUSE_MS);
		code = comparison_repeat(comparison);
	}
	progress_end(&verification->progress);
	return code == EXIT_OK && interrupted() ? cli_fail(source->cli, EXIT_INTERRUPTED, "interrupted") : code;
}

static int
name_library(void *context, const char *what)
{
	((struct verification *)context)->lacks_functions = true;
	cli_warn("the target lacks %s; --skip-unsupported accepts that", what);
	return EXIT_OK;
}

static int
report(const struct cli *cli, const struct verification *verification)
{
	const unsigned long long compared = verification->seen.count;
	const unsigned long long different = verification->comparison.suspect_count;
	json_t *object;

	comparison_name_suspects(&verification->comparison);
	if (cli->json) {
		object = json_object();
		json_set_number(object, "compared", compared);
		json_set_number(object, "different", different);
		json_print(object);
	} else if (different == 0) {
		printf("%llu compared, all equal\n", compared);
	} else {
		printf("%llu compared, %llu different. Keys that are being written can differ\n", compared, different);
	}
	return different == 0 && (!verification->lacks_functions || cli->skip_unsupported) ? EXIT_OK : EXIT_NO;
}

int
verify_servers(struct cli *cli, struct server *source, struct server *target)
{
	struct verification *verification = cli_alloc(cli, sizeof *verification);
	int code = source_require_current(source, true);

	if (code == EXIT_OK)
		code = source_list_libraries(source, name_library, verification);
	if (code == EXIT_OK)
		code = compare_all(verification, source, target);
	if (code == EXIT_OK)
		code = source_require_current(source, false);
	if (code == EXIT_OK)
		code = report(cli, verification);
	comparison_free(&verification->comparison);
	key_set_free(&verification->seen);
	return code;
}
