/*
 * migration_safety.c - decides whether it is safe to switch. That takes evidence of each of these, in this order:
 *
 * 1. Each primary of the source is followed, and was scanned since its stream last had a gap.
 * 2. Nothing suggests that the clients write elsewhere (standing.h, sentinel.h, greetings.h).
 * 3. The streams have had no write for QUIET_NS. Deletions count only if clients are known to have sent them.
 * 4. All changes until then are copied.
 * 5. The source has no functions, and the target passes the audit (audit.h).
 * 6. All this still holds after the audit.
 */
#include <stdio.h>

#include "slipring/clock.h"
#include "slipring/migrate/migration.h"
#include "slipring/migrate/source.h"

/* --- the source ------------------------------------------------------------------------------- */

/* An offset of another history says nothing about the follower's. */
static void
advance_goal(struct followed *followed)
{
	const struct follower *follower = &followed->follower;
	const struct standing *standing = &followed->standing;

	if (follower->state != FOLLOWER_FOLLOWS || standing->offset < followed->goal.offset ||
	    (standing->id[0] && strcmp(standing->id, follower->id) != 0)) {
		followed->goal = followed->reached = (struct milestone){ 0 };
		return;
	}
	if (follower->offset < followed->goal.offset)
		return;
	followed->reached = followed->goal;
	followed->goal = (struct milestone){ standing->offset, standing->asked_ns, standing->current_ns };
	if (follower->offset >= followed->goal.offset)
		followed->reached = followed->goal;
}

/*
 * The stream does not tell a client's deletion from an expiry, and expiries go on for ever. The statistics do, but not
 * on a replica, nor for one database.
 */
static void
note_clients_deletions(struct migration *migration, struct followed *followed)
{
	static const char *const names[] = { "cmdstat_del", "cmdstat_unlink", "cmdstat_getdel", "cmdstat_delex",
		"cmdstat_delifeq", "cmdstat_hdel", "cmdstat_hgetdel", NULL };
	struct changes_to_copy *changes = &migration->changes;
	uint64_t calls = 0;
	struct view info;

	if (followed->standing.is_replica || migration->cli->has_one_database ||
	    !followed->follower.primary->conn.is_open ||
	    !server_info(&migration->source, followed->follower.primary, "commandstats", &info))
		return;
	for (const char *const *name = names; *name; name++)
		calls += row_number(info_value(info, *name), "calls");
	if (calls != followed->deletions)
		followed->deletions_ns = clock_ns();
	followed->deletions = calls;
	if (now_earlier(followed->deletions_ns, changes->deleted_ns) > changes->written_ns)
		changes->written_ns = now_earlier(followed->deletions_ns, changes->deleted_ns);
}

static int
ask_primary(struct migration *migration, struct followed *followed)
{
	struct server *source = &migration->source;
	struct server_node *node = followed->follower.primary;
	struct standing *standing = &followed->standing;

	if (!standing_update(standing, source, node) && node->conn.is_refused)
		return cli_fail(migration->cli, EXIT_REFUSED, "%s", standing->doubt);
	if (standing->was_promoted)
		return cli_fail(migration->cli, EXIT_REFUSED, "the source, %s, is no longer a replica, and its former "
		    "primary may still be written. Begin again with %s, from the server that the clients use",
		    node->name, loader_option_to_repeat(migration->cli));
	note_clients_deletions(migration, followed);
	advance_goal(followed);
	migration->noted_ns = now_earlier(migration->noted_ns, followed->reached.asked_ns);
	migration->current_ns = now_earlier(migration->current_ns, followed->reached.current_ns);
	if (!source->is_cluster && !source->sentinel)
		migration->current_ns = now_earlier(migration->current_ns, greetings_judge(
		    &migration->changes.greetings, standing, followed->reached.asked_ns, standing->doubt));
	if (standing->doubt[0])
		memcpy(migration->doubt, standing->doubt, DOUBT_SIZE);
	return EXIT_OK;
}

/* Sets the doubt, noted_ns and current_ns. The times are 0 if a primary is not followed. */
static int
ask_source(struct migration *migration)
{
	struct server *source = &migration->source;
	int code = EXIT_OK;

	migration->doubt[0] = '\0';
	migration->noted_ns = migration->current_ns = clock_ns();
	if (!server_refresh(source))
		migration->noted_ns = migration->current_ns = 0;
	for (uint32_t i = 0; code == EXIT_OK && migration->follows && i < source->node_count; i++)
		if (source->nodes[i]->is_primary != (migration->followed[i] != NULL))
			migration->noted_ns = migration->current_ns = 0;
		else if (migration->followed[i])
			code = ask_primary(migration, migration->followed[i]);
	if (migration->follows && source->sentinel && source->sentinel->doubt[0])
		memcpy(migration->doubt, source->sentinel->doubt, DOUBT_SIZE);
	return code;
}

/* --- the stage -------------------------------------------------------------------------------- */

static bool
has_scans_left(const struct migration *migration)
{
	const struct wanted_scan *wanted = &migration->changes.wanted;

	return migration->is_scanning || migration->scanned_ns == 0 || wanted->of_source ||
	    wanted->target_databases != 0 || migration->target_upsets != migration->target.upsets;
}

/* Writers that were held up by the same trouble as the migration get the quiet time to come back. */
static uint64_t
quiet_at_ns(const struct migration *migration)
{
	const uint64_t written_ns = migration->changes.written_ns;

	if (!migration->follows)
		return 0;
	return (written_ns > migration->doubted_ns ? written_ns : migration->doubted_ns) + QUIET_NS;
}

static enum migration_stage
find_stage(const struct migration *migration, bool has_target)
{
	if (migration->noted_ns == 0 || !has_target)
		return STAGE_CONNECTING;
	if (has_scans_left(migration) || migration->oldest_ns <= migration->scanned_ns)
		return STAGE_COPYING;
	if (migration->doubt[0])
		return STAGE_DOUBTING;
	if (migration->noted_ns < quiet_at_ns(migration))
		return STAGE_FOLLOWING;
	return migration->audit.result == AUDIT_PASSED ? STAGE_SAFE : STAGE_CHECKING;
}

static int
require_room(struct migration *migration, bool waits)
{
	if (server_count_evictions(&migration->target, waits) == 0)
		return EXIT_OK;
	return cli_fail(migration->cli, EXIT_REFUSED, "the target is full, and has evicted keys. Raise its setting "
	    "memory, and begin again with %s", loader_option_to_repeat(migration->cli));
}

static int
report_differences(struct migration *migration)
{
	const char *again = loader_option_to_repeat(migration->cli);

	comparison_name_suspects(&migration->audit.comparison);
	if (migration->follows)
		return cli_fail(migration->cli, EXIT_REFUSED, "not safe to switch: keys differ that the source has not "
		    "reported as changed. Make sure that nothing else writes to the target, that none of its nodes "
		    "evicts keys, and that the clocks agree. Then begin again with %s", again);
	return cli_fail(migration->cli, EXIT_REFUSED, "not safe to switch: keys have changed during the copy. Stop the "
	    "writers, and repeat with %s", again);
}

/* The audit gives its result only in a step after its last try, so the source was asked once more in between. */
static int
check(struct migration *migration)
{
	struct audit *audit = &migration->audit;
	int code = EXIT_OK;

	if (migration->changes.has_script) {
		changes_want_all(&migration->changes, "the source has replicated scripts as text");
		migration->stage = STAGE_COPYING;
		return EXIT_OK;
	}
	if (migration->current_ns < quiet_at_ns(migration) || migration->noted_ns <= audit->tried_ns ||
	    migration->oldest_ns <= quiet_at_ns(migration) || migration->oldest_ns <= audit->tried_ns)
		return EXIT_OK;
	if (audit->tried_ns == 0 && (code = require_room(migration, true)) == EXIT_OK)
		code = source_list_libraries(&migration->source, loader_refuse_functions, &migration->loader);
	if (code == EXIT_OK)
		code = audit_step(audit);
	if (code == EXIT_OK && audit->result == AUDIT_FAILED)
		code = report_differences(migration);
	if (audit->result == AUDIT_PASSED)
		migration->stage = STAGE_SAFE;
	return code;
}

/* WAIT on the source must not count a write that the target lacks, such as one to another database. */
static void
acknowledge_copied(struct migration *migration)
{
	if (migration->stage <= STAGE_COPYING || migration->changes.backlog.marked > 0 ||
	    migration->changes.has_script || migration->cli->has_one_database)
		return;
	for (uint32_t i = 0; i < migration->source.node_count; i++)
		if (migration->followed[i])
			migration->followed[i]->follower.copied_offset = migration->followed[i]->follower.offset;
}

/* The source is asked last, because the wait for the target may be long. */
int
migration_take_stock(struct migration *migration)
{
	struct backlog *backlog = &migration->changes.backlog;
	struct audit *audit = &migration->audit;
	const bool has_target = server_refresh(&migration->target);
	int code = has_target ? require_room(migration, false) : EXIT_OK;

	if (code != EXIT_OK || (code = ask_source(migration)) != EXIT_OK)
		return code;
	if (migration->doubt[0] || migration->noted_ns == 0)
		migration->doubted_ns = clock_ns();
	if (audit->began_ns < quiet_at_ns(migration) || has_scans_left(migration))
		audit_reset(audit);
	migration->oldest_ns = backlog_oldest_ns(backlog);
	migration->lag_ns =
	    migration->noted_ns == 0 ? 0 : clock_ns() - now_earlier(migration->noted_ns, migration->oldest_ns);
	migration->stage = find_stage(migration, has_target);
	acknowledge_copied(migration);
	if (migration->stage == STAGE_CHECKING)
		code = check(migration);
	if (migration->stage != STAGE_SAFE && migration->noted_ns >= quiet_at_ns(migration) &&
	    !has_scans_left(migration)) /* the clients are down, and wait for the resting keys */
		backlog_wake(backlog);
	if (code == EXIT_OK)
		migration_show(migration);
	return code;
}
