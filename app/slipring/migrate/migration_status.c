/* migration_status.c - tells the user how far slipring migrate is. */
#include <stdio.h>
#include <unistd.h>

#include "slipring/clock.h"
#include "slipring/migrate/migration.h"

#define LINE_NS (10 * NS_PER_SEC) /* between lines that go into a log */

enum { RESTLESS_READS = 5, RESTLESS_NAMED_MAX = 20 };

void
migration_name_restless(struct migration *migration, const struct backlog_key *key)
{
	const struct view name = view_of(key->name, key->len);

	if (key->reads >= RESTLESS_READS && migration->restless.count < RESTLESS_NAMED_MAX &&
	    key_set_add(&migration->restless, key->database, name))
		cli_warn("%s never settles, so its copy is behind until its writers stop%s",
		    key_shown(key->database, name),
		    migration->restless.count == RESTLESS_NAMED_MAX ? ". Further such keys are not named" : "");
}

static void
describe_wait(const struct migration *migration, char *text, size_t size)
{
	snprintf(text, size, "waiting for a node to answer");
	for (uint32_t i = 0; i < migration->source.node_count; i++) {
		const struct follower *follower = migration->followed[i] ? &migration->followed[i]->follower : NULL;

		if (follower && follower->state != FOLLOWER_FOLLOWS)
			snprintf(text, size, "waiting for the source, %.60s: %.100s", follower->primary->name,
			    follower->state == FOLLOWER_APART ? follower->conn.problem : "it prepares to replicate");
	}
}

static void
describe(const struct migration *migration, char *text, size_t size)
{
	const unsigned long long read = migration->read, waiting = migration->changes.backlog.marked;

	if (migration->stage == STAGE_CONNECTING)
		describe_wait(migration, text, size);
	else if (migration->stage == STAGE_COPYING && migration->scanning.of_source)
		snprintf(text, size, "copying: %llu of about %llu keys", (unsigned long long)migration->scanned,
		    (unsigned long long)migration->total);
	else if (migration->stage == STAGE_COPYING)
		snprintf(text, size, "copying: %llu keys read, %llu waiting", read, waiting);
	else if (!migration->follows)
		snprintf(text, size, "checking: %llu keys read", read);
	else
		snprintf(text, size, "following: lag %.1f s, %llu keys read, %llu waiting%s",
		    (double)migration->lag_ns / NS_PER_SEC, read, waiting,
		    migration->stage == STAGE_CHECKING ? "; the source is quiet, checking" : "");
}

static void
warn_of_deletions(const struct migration *migration)
{
	bool is_blind = migration->cli->has_one_database;

	for (uint32_t i = 0; i < migration->source.node_count; i++)
		is_blind |= migration->followed[i] && migration->followed[i]->standing.is_replica;
	if (is_blind && migration->changes.deleted_ns > migration->changes.written_ns)
		cli_warn("keys were deleted after the last write. From a replica, or with --database, that is taken "
		    "for expiry, so make sure that no client still deletes keys");
}

static void
announce_safety(const struct migration *migration, FILE *news)
{
	const struct cli *cli = migration->cli;
	char part[32] = "";

	warn_of_deletions(migration);
	if (cli->has_one_database)
		snprintf(part, sizeof part, "database %u of ", cli->database);
	fprintf(news, "Safe to switch: nobody writes to %sthe source, and the target has all its keys%s.%s%s\n", part,
	    migration->loader.unsupported > 0 ? ", except for what was left out" : "",
	    migration->audit.was_denied ? " A check was denied; see above." : "",
	    cli->finish || interrupted() ? "" : " End this with Ctrl-C, and then start the clients.");
}

static void
announce(struct migration *migration, FILE *news)
{
	const enum migration_stage stage = migration->stage, former = migration->shown_stage;

	if (migration->doubt[0] && strcmp(migration->doubt, migration->shown_doubt) != 0)
		fprintf(news, "Not safe to switch: %s.\n", migration->doubt);
	else if (former == STAGE_SAFE && stage < STAGE_FOLLOWING)
		fprintf(news, "Not safe to switch: %s.\n",
		    stage == STAGE_COPYING ? "keys are copied again" : "a connection is broken");
	else if (former == STAGE_SAFE && stage != STAGE_SAFE)
		fputs("Not safe to switch: the source was written again. To switch, stop the source's writers.\n",
		    news);
	else if (former < STAGE_FOLLOWING && stage >= STAGE_FOLLOWING)
		fputs("All keys are copied. To switch, stop the source's writers.\n", news);
	if (former != STAGE_SAFE && stage == STAGE_SAFE)
		announce_safety(migration, news);
	memcpy(migration->shown_doubt, migration->doubt, DOUBT_SIZE);
	fflush(news);
}

void
migration_show(struct migration *migration)
{
	const bool is_terminal = isatty(STDERR_FILENO), is_news = migration->stage != migration->shown_stage;
	char text[200];

	if (is_terminal)
		fprintf(stderr, "\r\033[K");
	if (migration->follows)
		announce(migration, migration->cli->json ? stderr : stdout);
	migration->shown_stage = migration->stage;
	describe(migration, text, sizeof text);
	if (is_terminal) {
		fputs(text, stderr);
	} else if (is_news || migration->shown_ns == 0 || clock_ns() >= migration->shown_ns + LINE_NS) {
		fprintf(stderr, "%s\n", text);
		migration->shown_ns = clock_ns();
	}
}

void
migration_report(const struct migration *migration)
{
	const struct loader *loader = &migration->loader;
	json_t *object;

	if (isatty(STDERR_FILENO))
		fprintf(stderr, "\r\033[K");
	if (migration->cli->json) {
		object = json_object();
		json_set_number(object, "read", migration->read);
		json_set_number(object, "stored", loader->stored);
		json_set_number(object, "unsupported", loader->unsupported);
		json_set_number(object, "sampled", migration->audit.sampled);
		json_object_set_new(object, "followed", json_boolean(migration->follows));
		json_object_set_new(object, "seconds",
		    json_real((double)(clock_ns() - migration->began_ns) / NS_PER_SEC));
		json_print(object);
		return;
	}
	printf("%llu stored, counting each time that a key has changed", (unsigned long long)loader->stored);
	if (loader->left_out.count > 0)
		printf(", %zu key%s left out", loader->left_out.count, loader->left_out.count == 1 ? "" : "s");
	if (loader->libraries.count > 0)
		printf(", functions left out");
	puts(migration->follows ? "" : ". This was one copy by SCAN: what was written meanwhile may be missing");
}
