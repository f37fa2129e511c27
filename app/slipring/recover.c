/* slipring cluster stop and slipring recover: the orders for a cluster with persistence. Both wait for the outcome. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "control.h"
#include "last_save.h"

enum {
	OUTCOME_MS = 35000, /* a node drops an order that has had no effect for 30 s */
	POLL_US = 20000,
};

static const json_t *
disks_of(const struct control_answer *status)
{
	return json_object_get(status->json, "persistence");
}

static long long
number_of(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

/* Returns the names of the peers that are dead or suspected. */
static json_t *
list_unreached(const json_t *status)
{
	json_t *names = json_array(), *peer;
	size_t index;

	json_array_foreach(json_object_get(status, "peers"), index, peer)
		if (strcmp(json_text(peer, "status"), "Dead") == 0 ||
		    strcmp(json_text(peer, "status"), "Suspected") == 0)
			json_array_append_new(names, json_string(json_text(peer, "node_id")));
	return names;
}

static int
read_status(struct cli *cli, struct control_answer *status)
{
	int code = control_ask(cli, "GET", "/cluster/status", NULL, status);

	if (code != EXIT_OK || disks_of(status))
		return code;
	control_free(status);
	return cli_fail(cli, EXIT_REFUSED, "%s is of a release without persistence in clusters", control_place(cli));
}

/* Gives the order, and polls until `is_done`. With EXIT_OK the caller must free *status. */
static int
order_and_wait(struct cli *cli, const char *path, json_t *body, bool (*is_done)(const json_t *disks),
    struct control_answer *status)
{
	const uint64_t end_ns = clock_ns() + OUTCOME_MS * NS_PER_MS;
	struct complaint last = { .hold = true };
	int code = control_ask(cli, "POST", path, body, status);

	if (code != EXIT_OK)
		return code;
	cli->complaint = &last;
	do {
		control_free(status);
		usleep(POLL_US);
		code = read_status(cli, status);
	} while ((code != EXIT_OK || !is_done(disks_of(status))) && clock_ns() < end_ns);
	cli->complaint = NULL;
	if (code != EXIT_OK)
		return cli_fail(cli, EXIT_UNKNOWN, "the node has accepted the order, but its outcome is unknown: %s",
		    last.text);
	if (is_done(disks_of(status)))
		return EXIT_OK;
	control_free(status);
	return cli_fail(cli, EXIT_NO, "the cluster has not carried the order out within %d s; see `slipring status`",
	    (int)(OUTCOME_MS / MS_PER_SEC));
}

/* --- cluster stop ----------------------------------------------------------------------------- */

static bool
has_stopped(const json_t *disks)
{
	return json_is_true(json_object_get(disks, "stopped"));
}

static void
report_stop(const struct cli *cli, long long epoch, json_t *unreached)
{
	json_t *name;
	size_t index;

	if (cli->json) {
		json_print(json_pack("{s:b, s:I, s:O}", "stopped", 1, "epoch", epoch, "unreached", unreached));
		return;
	}
	printf("The cluster has stopped in epoch %lld. Each data node saves its data and exits.\n", epoch);
	json_array_foreach(unreached, index, name)
		printf("%s does not answer. If it is running, stop it there.\n", json_string_value(name));
}

/* A log has all writes already, so only snapshots depend on a release that can prepare. */
static int
prepare_nodes(struct cli *cli, const json_t *disks)
{
	const char *mode = json_text(disks, "mode");
	bool is_unknown = false;
	const int code = cli->force || strcmp(mode, "off") == 0 ? EXIT_OK : last_save_prepare(cli, true, &is_unknown);

	if (code != EXIT_OK || !is_unknown || strcmp(mode, "snapshot") != 0)
		return code;
	return cli_fail(cli, EXIT_REFUSED, "a node has an earlier release, which cannot say whether it can save its "
	    "data. Check that all disks have room, and use --force");
}

int
command_cluster(struct cli *cli, int argc, char **argv)
{
	struct control_answer status;
	json_t *unreached;
	int code;

	(void)argc;
	if (strcmp(argv[0], "stop") != 0)
		return cli_fail(cli, EXIT_USAGE, "cluster %s: the only action is stop", argv[0]);
	if ((code = read_status(cli, &status)) != EXIT_OK)
		return code;
	/* Taken before the order, because afterwards the nodes that have obeyed are silent too. */
	unreached = list_unreached(status.json);
	code = prepare_nodes(cli, disks_of(&status));
	control_free(&status);
	if (code == EXIT_OK && (code = order_and_wait(cli, "/cluster/stop", NULL, has_stopped, &status)) == EXIT_OK) {
		report_stop(cli, number_of(status.json, "epoch"), unreached);
		control_free(&status);
	}
	json_decref(unreached);
	return code;
}

/* --- recover ---------------------------------------------------------------------------------- */

static void
print_ranges(const json_t *disks)
{
	long long left = number_of(disks, "slots_dormant");
	json_t *range;
	size_t index;

	printf("dormant slots     ");
	json_array_foreach(json_object_get(disks, "dormant_ranges"), index, range) {
		long long first = json_integer_value(json_array_get(range, 0));
		long long last = json_integer_value(json_array_get(range, 1));

		printf(first == last ? " %lld" : " %lld-%lld", first, last);
		left -= last - first + 1;
	}
	printf(left > 0 ? " and %lld more\n" : "\n", left);
}

/* The slots of a node that is down become dormant only after cluster.dead_delay, but may be unavailable before. */
static void
print_unreached(const json_t *status)
{
	json_t *unreached = list_unreached(status), *name;
	size_t index;

	json_array_foreach(unreached, index, name)
		printf("But %s does not answer. `slipring status` shows whether all slots are served.\n",
		    json_string_value(name));
	json_decref(unreached);
}

static int
explain_dormant(const struct cli *cli, const struct control_answer *status)
{
	const json_t *disks = disks_of(status);
	const bool is_dormant = number_of(disks, "slots_dormant") > 0;
	const char *advice = json_text(disks, "advice");
	json_t *node;
	size_t index;

	if (cli->json) {
		json_print(json_deep_copy(disks));
		return is_dormant ? EXIT_NO : EXIT_OK;
	}
	if (!is_dormant) {
		printf("No slot is dormant%s%s.\n", advice[0] ? ". Persistence: " : "", advice);
		print_unreached(status->json);
		return EXIT_OK;
	}
	print_ranges(disks);
	json_array_foreach(json_object_get(disks, "waiting_for"), index, node)
		printf("waiting for        %s, which may have the last writes of %lld slots\n",
		    json_text(node, "node_id"), number_of(node, "slots"));
	printf("advice             %s\n\n"
	    "With --accept-loss each slot returns to the newest state on a running node's disk, or is emptied if\n"
	    "there is none. Later writes are lost, even if a node that has them comes back.\n"
	    "In mode always with on_rollback: empty, only a disk that was in sync counts.\n", advice);
	return EXIT_NO;
}

static bool
is_awake(const json_t *disks)
{
	return number_of(disks, "slots_dormant") == 0;
}

static long long
growth_of(const json_t *before, const json_t *after, const char *group, const char *name)
{
	return number_of(json_object_get(after, group), name) - number_of(json_object_get(before, group), name);
}

static int
accept_loss(struct cli *cli, const struct control_answer *before)
{
	const long long dormant = number_of(disks_of(before), "slots_dormant");
	struct control_answer after;
	long long rolled_back, emptied;
	int code = order_and_wait(cli, "/cluster/recover", NULL, is_awake, &after);

	if (code != EXIT_OK)
		return code;
	rolled_back = growth_of(before->json, after.json, "persistence", "slots_rolled_back");
	emptied = growth_of(before->json, after.json, "copies", "slots_emptied");
	control_free(&after);
	if (cli->json)
		return json_print(json_pack("{s:I, s:I, s:I}", "slots_woken", dormant, "slots_rolled_back", rolled_back,
		    "slots_emptied", emptied));
	printf("%lld slots have woken: %lld were rolled back, and %lld were emptied.\n", dormant, rolled_back, emptied);
	return EXIT_OK;
}

/* --- two histories ---------------------------------------------------------------------------- */

static bool
is_disputed(const json_t *disks)
{
	return json_is_true(json_object_get(disks, "disputed")) || json_array_size(json_object_get(disks, "histories"));
}

static int
explain_histories(const struct cli *cli, const json_t *disks)
{
	json_t *node;
	size_t index;

	if (cli->json) {
		json_print(json_deep_copy(disks));
		return EXIT_NO;
	}
	printf("%s.\n\n%-10s %8s %14s  %s\n", json_text(disks, "advice"), "HISTORY", "EPOCH", "NODES RUNNING", "NODE");
	json_array_foreach(json_object_get(disks, "histories"), index, node)
		printf("%-10s %8lld %14lld  %s\n", json_text(node, "history"), number_of(node, "epoch"),
		    number_of(node, "nodes_running"), json_text(node, "node_id"));
	printf("\n`slipring stats` on these nodes shows how many items each has. If a volume was not mounted, stop\n"
	    "its node and mount it. Otherwise choose with --keep HISTORY. The nodes of the other history then\n"
	    "set their data aside and join, so its writes are no longer served.\n");
	return EXIT_NO;
}

static bool
has_one_history(const json_t *disks)
{
	return !is_disputed(disks) && json_text(disks, "history")[0];
}

static int
keep_history(struct cli *cli)
{
	json_t *body = json_pack("{s:s}", "history", cli->keep);
	struct control_answer after;
	int code = order_and_wait(cli, "/cluster/keep", body, has_one_history, &after);

	if (code != EXIT_OK)
		return code;
	control_free(&after);
	if (cli->json)
		return json_print(json_pack("{s:s}", "kept", cli->keep));
	printf("History %s is kept. `slipring status --wait` returns when the other nodes are resynced.\n", cli->keep);
	return EXIT_OK;
}

int
command_recover(struct cli *cli, int argc, char **argv)
{
	struct control_answer status;
	int code;

	(void)argc;
	(void)argv;
	if (cli->keep && cli->accept_loss)
		return cli_fail(cli, EXIT_USAGE, "use --keep first, and --accept-loss only if slots stay dormant");
	if (cli->keep)
		return keep_history(cli);
	if ((code = read_status(cli, &status)) != EXIT_OK)
		return code;
	if (cli->accept_loss)
		code = accept_loss(cli, &status);
	else if (is_disputed(disks_of(&status)))
		code = explain_histories(cli, disks_of(&status));
	else
		code = explain_dormant(cli, &status);
	control_free(&status);
	return code;
}
