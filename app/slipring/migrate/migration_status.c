/* migration_status.c - how far slipring migrate is, and whether it is safe to switch. */
#include <stdio.h>
#include <unistd.h>

#include "slipring/clock.h"
#include "slipring/migrate/migration.h"

#define QUIET_NS (2 * NS_PER_SEC)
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
advance_goal(struct migration *migration, struct followed *followed)
{
	struct follower *follower = &followed->follower;
	const uint64_t now_ns = clock_ns();
	struct token info;

	if (follower->state != FOLLOWER_FOLLOWS) {
		followed->goal = followed->goal_ns = 0;
		return;
	}
	if (follower->offset < followed->goal)
		return;
	followed->reached_ns = followed->goal_ns > followed->reached_ns ? followed->goal_ns : followed->reached_ns;
	if (!server_connect(&migration->source, follower->primary) ||
	    !conn_ask(&follower->primary->conn, &info, "INFO replication") || info.kind == '-')
		return;
	followed->goal = info_number(token_view(&info), "master_repl_offset");
	followed->goal_ns = now_ns;
	if (follower->offset >= followed->goal)
		followed->reached_ns = now_ns;
}

/* The time before which all changes are noted, or 0 if a primary is not followed. */
static uint64_t
noted_until(struct migration *migration)
{
	uint64_t until_ns = clock_ns();

	for (uint32_t i = 0; migration->follows && i < migration->source.node_count; i++) {
		struct followed *followed = migration->followed[i];

		if (followed)
			advance_goal(migration, followed);
		if (followed && followed->follower.state == FOLLOWER_FOLLOWS)
			until_ns = now_earlier(until_ns, followed->reached_ns);
		else if (migration->source.nodes[i]->is_primary)
			until_ns = 0;
	}
	return until_ns;
}

static bool
has_scans_left(const struct migration *migration)
{
	const struct wanted_scan *wanted = &migration->changes.wanted;

	return migration->is_scanning || migration->scanned_ns == 0 || wanted->of_source ||
	    wanted->target_databases != 0 || migration->target_upsets != migration->target.upsets;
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
	else
		snprintf(text, size, "following: lag %.1f s, %llu keys read, %llu waiting",
		    (double)migration->lag_ns / NS_PER_SEC, read, waiting);
}

static void
show(struct migration *migration, enum migration_stage former)
{
	const bool is_terminal = isatty(STDERR_FILENO), is_news = migration->stage != former;
	FILE *const news = migration->cli->json ? stderr : stdout;
	char text[200];

	if (is_terminal)
		fprintf(stderr, "\r\033[K");
	if (is_news && migration->stage == STAGE_SAFE && migration->follows)
		fprintf(news, "Safe to switch: nobody writes to the source, and the target has all its keys.%s\n",
		    migration->cli->finish || interrupted() ? "" :
		    " End this with Ctrl-C, and then start the clients.");
	else if (is_news && migration->stage == STAGE_FOLLOWING && migration->follows)
		fprintf(news, "%s To switch, stop the source's writers.\n",
		    former == STAGE_SAFE ? "Not safe to switch: the source was written again." :
		    "All keys are copied.");
	fflush(news);
	describe(migration, text, sizeof text);
	if (is_terminal) {
		fputs(text, stderr);
	} else if (is_news || migration->shown_ns == 0 || clock_ns() >= migration->shown_ns + LINE_NS) {
		fprintf(stderr, "%s\n", text);
		migration->shown_ns = clock_ns();
	}
}

/* Deletions do not count as writes, because the expiry of keys causes them for ever. */
int
migration_take_stock(struct migration *migration)
{
	const enum migration_stage former = migration->stage;
	const bool has_target = server_refresh(&migration->target);
	const uint64_t noted_ns = noted_until(migration), oldest_ns = backlog_oldest_ns(&migration->changes.backlog);
	const uint64_t copied_ns = now_earlier(noted_ns, oldest_ns), written_ns = migration->changes.written_ns;

	if (noted_ns == 0 || !has_target)
		migration->stage = STAGE_CONNECTING;
	else if (has_scans_left(migration) || oldest_ns <= migration->scanned_ns)
		migration->stage = STAGE_COPYING;
	else if (!migration->follows || (copied_ns > written_ns && noted_ns >= written_ns + QUIET_NS))
		migration->stage = STAGE_SAFE;
	else
		migration->stage = STAGE_FOLLOWING;
	if (has_target && server_evictions(&migration->target, migration->stage == STAGE_SAFE && former != STAGE_SAFE) >
	    migration->evicted)
		return cli_fail(migration->cli, EXIT_REFUSED, "the target is full, and has evicted keys. Raise its "
		    "setting memory, and begin again with --mirror");
	migration->noted_ns = noted_ns;
	migration->oldest_ns = oldest_ns;
	migration->lag_ns = noted_ns == 0 ? 0 : clock_ns() - copied_ns;
	for (uint32_t i = 0; migration->stage >= STAGE_FOLLOWING && i < migration->source.node_count; i++)
		if (migration->followed[i] && migration->changes.backlog.marked == 0)
			migration->followed[i]->follower.copied_offset = migration->followed[i]->follower.offset;
	show(migration, former);
	return EXIT_OK;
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
		json_object_set_new(object, "followed", json_boolean(migration->follows));
		json_object_set_new(object, "seconds",
		    json_real((double)(clock_ns() - migration->began_ns) / NS_PER_SEC));
		json_print(object);
		return;
	}
	printf("%llu stored, counting each time that a key has changed", (unsigned long long)loader->stored);
	if (loader->unsupported > 0)
		printf(", %llu keys left out", (unsigned long long)loader->unsupported);
	puts(migration->follows ? "" : ". This was one copy by SCAN: what was written meanwhile may be missing");
}
