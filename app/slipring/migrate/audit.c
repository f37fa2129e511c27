#include "slipring/migrate/audit.h"

#include "base/check.h"
#include "slipring/clock.h"
#include "slipring/migrate/judge.h"
#include "slipring/migrate/scan.h"

#define PAUSE_NS (1500 * NS_PER_MS) /* between tries: longer than a key's rest */
#define SAMPLE_NS NS_PER_SEC        /* after which each further database gives only SAMPLE_MIN keys */

enum {
	TRIES = 3,
	SAMPLE_MAX = 1000,  /* keys of each database on each primary */
	SAMPLE_MIN = 16,
	SMALL_MAX = 100000, /* so many names take so little time that they are always compared */
	CLOCK_SLACK_MS = 60000,
};

/* --- numbers and names ------------------------------------------------------------------------ */

struct gaps {
	bool on_source, on_target; /* this side may have keys that the other lacks */
	uint64_t total;
};

static struct gaps
compare_counts(struct audit *audit)
{
	const bool has_own_keys = audit->source->cli->overwrite;
	struct key_counts source, target;
	uint64_t missing = 0, extra = 0;

	if (!scan_count(audit->source, &source) || !scan_count(audit->target, &target)) {
		cli_warn("the keys cannot be counted, because INFO or DBSIZE has failed or is denied");
		return (struct gaps){ true, !has_own_keys, source.total };
	}
	for (uint32_t i = 0; i <= DATABASE_COUNT; i++)
		if (source.of_database[i] > target.of_database[i])
			missing += source.of_database[i] - target.of_database[i];
		else
			extra += target.of_database[i] - source.of_database[i];
	if (source.total <= SMALL_MAX)
		return (struct gaps){ true, !has_own_keys, source.total };
	return (struct gaps){ missing > source.stale_max + audit->left_out->count,
		extra > source.stale_max && !has_own_keys, source.total };
}

struct name_search {
	struct batch batch;
	struct audit *audit;
};

static int
take_existence(void *context, const struct outcome_of_job *outcome)
{
	const struct name_search *search = context;

	if (outcome->reply.kind != ':')
		return batch_fail(&search->batch, outcome);
	if (outcome->reply.number == 0)
		comparison_suspect(&search->audit->comparison, search->batch.database, outcome->key,
		    search->batch.server == search->audit->target ? "is missing on the target" :
		    "is only on the target");
	return EXIT_OK;
}

/* Looks for all keys of one server on the other. */
static int
compare_names(struct audit *audit, struct server *listed, struct server *asked)
{
	struct name_search search = { { .server = asked }, audit };
	struct scan scan = { 0 };
	int code = EXIT_OK;

	for (scan_begin(&scan, listed); code == EXIT_OK && !scan.has_ended;) {
		code = scan_next_page(&scan);
		search.batch.database = scan.database;
		for (struct view key; scan_next_key(&scan, &key);)
			if (node_can_have(scan.database, key) && !key_set_has(audit->left_out, scan.database, key))
				batch_add(&search.batch, (struct view[]){ view_text("EXISTS"), key }, 2);
		if (code == EXIT_OK)
			code = batch_run(&search.batch, take_existence, &search);
		listed->chore.run(listed->chore.context);
	}
	batch_free(&search.batch);
	scan_free(&scan);
	return code;
}

static int
compare_counts_and_names(struct audit *audit)
{
	const struct gaps gaps = compare_counts(audit);
	int code = EXIT_OK;

	if (gaps.total > SMALL_MAX && (gaps.on_source || gaps.on_target))
		cli_warn("the numbers of keys do not agree, so the names of about %llu keys are compared",
		    (unsigned long long)gaps.total);
	if (gaps.on_source)
		code = compare_names(audit, audit->source, audit->target);
	return code == EXIT_OK && gaps.on_target ? compare_names(audit, audit->target, audit->source) : code;
}

/* --- values ----------------------------------------------------------------------------------- */

/* SCAN lists keys in the order of their hashes, so the first ones are a random sample. */
static int
compare_sample(struct audit *audit)
{
	const uint64_t end_ns = clock_ns() + SAMPLE_NS;
	struct scan scan = { 0 };
	int code = EXIT_OK;

	for (scan_begin(&scan, audit->source); code == EXIT_OK && !scan.has_ended;) {
		uint32_t taken = 0;

		code = scan_next_page(&scan);
		for (struct view key; code == EXIT_OK && taken < (clock_ns() < end_ns ? SAMPLE_MAX : SAMPLE_MIN) &&
		    scan_next_key(&scan, &key);) {
			if (key_set_has(audit->left_out, scan.database, key) ||
			    key_set_has(&audit->large, scan.database, key))
				continue;
			code = comparison_add(&audit->comparison, scan.database, key);
			taken++;
		}
		audit->sampled += taken;
		if (taken >= SAMPLE_MIN)
			scan_leave_database(&scan);
	}
	scan_free(&scan);
	return code == EXIT_OK ? comparison_flush(&audit->comparison) : code;
}

/* --- tries ------------------------------------------------------------------------------------ */

static void
begin_comparison(struct audit *audit)
{
	comparison_free(&audit->comparison);
	comparison_init(&audit->comparison, audit->source, audit->target);
	audit->comparison.clock_slack_ms = CLOCK_SLACK_MS;
}

/* A user who may only write to the target can still migrate. */
static int
run_check(struct audit *audit, int check(struct audit *audit), const char *subject)
{
	int code;

	audit->source->may_deny = audit->target->may_deny = true;
	code = check(audit);
	audit->source->may_deny = audit->target->may_deny = false;
	if (code != BATCH_DENIED)
		return code;
	cli_warn("not checked, because a command is denied: %s", subject);
	audit->was_denied = true;
	if (check == compare_sample) { /* keys are left in the comparison's batches */
		audit->sampled = 0;
		begin_comparison(audit);
	}
	return EXIT_OK;
}

static bool
is_changing(void *context, uint64_t database, struct view key)
{
	const struct audit *audit = context;

	return backlog_is_changing(audit->backlog, database, key, audit->began_ns);
}

int
audit_step(struct audit *audit)
{
	int code;

	CHECK(audit->result == AUDIT_OPEN);
	comparison_excuse(&audit->comparison, is_changing, audit);
	if (audit->tries == TRIES || (audit->tries > 0 && audit->comparison.suspect_count == 0)) {
		audit->result = audit->comparison.suspect_count == 0 ? AUDIT_PASSED : AUDIT_FAILED;
		return EXIT_OK;
	}
	if (audit->tries == 0) {
		audit->began_ns = clock_ns();
		begin_comparison(audit);
		code = run_check(audit, compare_sample, "a sample of the values");
		if (code == EXIT_OK)
			code = run_check(audit, compare_counts_and_names, "the names of the keys");
	} else if (audit->tries == 1 || clock_ns() >= audit->tried_ns + PAUSE_NS) {
		/* Here a denial is an error, because there is evidence of a difference. */
		code = comparison_repeat(&audit->comparison);
	} else {
		return EXIT_OK;
	}
	audit->tries++;
	audit->tried_ns = clock_ns();
	return code;
}

void
audit_reset(struct audit *audit)
{
	audit->result = AUDIT_OPEN;
	audit->began_ns = audit->tried_ns = audit->sampled = audit->tries = 0;
	audit->was_denied = false;
}

void
audit_free(struct audit *audit)
{
	comparison_free(&audit->comparison);
	key_set_free(&audit->large);
}
