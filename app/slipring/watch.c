#include "watch.h"

#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "control.h"
#include "ring/table.h"

static uint64_t
number_of(const json_t *object, const char *name)
{
	return (uint64_t)json_integer_value(json_object_get(object, name));
}

/* --- restarts and losses ---------------------------------------------------------------------- */

static int
get_json(struct cli *cli, const char *path, json_t **json)
{
	struct control_answer answer;
	int code = control_ask(cli, "GET", path, NULL, &answer);

	*json = code == EXIT_OK ? json_incref(answer.json) : NULL;
	if (code == EXIT_OK)
		control_free(&answer);
	return code;
}

static uint64_t
count_slots(const struct watch *watch, const char *name)
{
	return number_of(json_object_get(watch->status, "persistence"), name);
}

int
watch_begin(struct cli *cli, struct watch *watch)
{
	int code;

	*watch = (struct watch){};
	code = get_json(cli, "/cluster/status", &watch->status);
	if (code == EXIT_OK && !json_object_get(watch->status, "epoch"))
		code = cli_fail(cli, EXIT_REFUSED, "%s is not a Slipring control plane", control_place(cli));
	if (code == EXIT_OK && count_slots(watch, "slots_dormant") > 0)
		code = cli_fail(cli, EXIT_REFUSED, "%llu slots are dormant; see `slipring recover`",
		    (unsigned long long)count_slots(watch, "slots_dormant"));
	if (code == EXIT_OK)
		code = get_json(cli, "/cluster/members", &watch->members);
	return code;
}

void
watch_end(struct watch *watch)
{
	json_decref(watch->status);
	json_decref(watch->members);
	*watch = (struct watch){ 0 };
}

bool
watch_is_replicated(const struct watch *watch)
{
	return strcmp(json_text(json_object_get(watch->status, "copies"), "state"), "kept") == 0;
}

uint64_t
watch_count_copies(const struct watch *watch)
{
	const uint64_t factor = number_of(watch->status, "replication_factor");

	return factor > 0 ? factor : 1;
}

static bool
has_other_boot(const struct watch *before, const json_t *member)
{
	json_t *earlier;
	size_t index;

	json_array_foreach(json_object_get(before->members, "members"), index, earlier)
		if (strcmp(json_text(earlier, "node_id"), json_text(member, "node_id")) == 0)
			return strcmp(json_text(earlier, "boot"), json_text(member, "boot")) != 0;
	return false;
}

/* The name of a node that has restarted, or NULL. The control plane's own node goes first. */
static const char *
find_restarted(const struct watch *before, const struct watch *now)
{
	const char *found = NULL;
	json_t *member;
	size_t index;

	json_array_foreach(json_object_get(now->members, "members"), index, member)
		if (!json_is_true(json_object_get(member, "witness")) && has_other_boot(before, member) &&
		    (!found || json_is_true(json_object_get(member, "self"))))
			found = json_text(member, "node_id");
	return found;
}

static int
compare_watches(struct cli *cli, const struct watch *before, const struct watch *now, enum watch_change *change)
{
	const json_t *copies = json_object_get(now->status, "copies");
	uint64_t emptied_before = number_of(json_object_get(before->status, "copies"), "slots_emptied");
	uint64_t rollbacks = count_slots(now, "slots_rolled_back");
	uint64_t rollbacks_before = count_slots(before, "slots_rolled_back");
	const char *restarted = find_restarted(before, now);

	*change = WATCH_LOSS;
	/* The control plane's node counts the lost slots, but only since its own start. */
	if (restarted && (!watch_is_replicated(before) || strcmp(restarted, json_text(now->status, "node_id")) == 0))
		return cli_fail(cli, EXIT_REFUSED, "%s has restarted meanwhile, so keys may be missing", restarted);
	if (number_of(copies, "slots_emptied") > emptied_before)
		return cli_fail(cli, EXIT_REFUSED, "the cluster has lost the keys of %llu slots meanwhile",
		    (unsigned long long)(number_of(copies, "slots_emptied") - emptied_before));
	if (rollbacks > rollbacks_before)
		return cli_fail(cli, EXIT_REFUSED, "the cluster has rolled %llu slots back meanwhile",
		    (unsigned long long)(rollbacks - rollbacks_before));
	if (!copies && number_of(now->status, "epoch") != number_of(before->status, "epoch"))
		return cli_fail(cli, EXIT_REFUSED, "the cluster has changed meanwhile, and its release moves no keys");
	*change = restarted ? WATCH_RESTART : WATCH_NONE;
	return EXIT_OK;
}

int
watch_check(struct cli *cli, struct watch *watch, enum watch_change *change)
{
	struct slipring_cluster known = { 0 };
	struct watch now;
	int code = watch_begin(cli, &now);

	*change = WATCH_NONE;
	if (cli->cache)
		slipring_cluster(cli->cache, &known);
	if (code == EXIT_OK)
		code = compare_watches(cli, watch, &now, change);
	/* Other nodes may have answered by a table in which slots were lost. */
	if (code == EXIT_OK && *change == WATCH_NONE && known.member_count > 0 &&
	    number_of(now.status, "epoch") < known.epoch)
		code = cli_fail(cli, EXIT_UNREACHABLE, "%s does not know the cluster's epoch %u", control_place(cli),
		    known.epoch);
	if (*change == WATCH_RESTART) {
		watch_end(watch);
		*watch = now;
	} else {
		watch_end(&now);
	}
	return code;
}

/* --- totals ----------------------------------------------------------------------------------- */

static void
add_stats(struct watch_totals *totals, const json_t *stats)
{
	totals->nodes += stats != NULL;
	totals->items += number_of(stats, "items");
	totals->stores += number_of(stats, "total_items");
	totals->evictions += number_of(stats, "evictions");
	totals->uptime_s += number_of(stats, "uptime_seconds");
}

static void
add_figures(const struct cli *cli, const struct slipring_node *node, struct watch_totals *totals)
{
	struct cli one = { .options = cli->options };
	enum slipring_status status;
	json_t *store;

	one.options.port = node->port;
	one.cache = slipring_open(node->host, &one.options);
	store = one.cache ? stats_object(&one, "", &status) : NULL;
	totals->is_partial |= !store;
	add_stats(totals, store);
	json_decref(store);
	slipring_close(one.cache);
}

static void
take_native_totals(const struct cli *cli, struct watch_totals *totals)
{
	struct slipring_topology topology;
	struct slipring_cluster cluster;
	struct slipring_node *nodes;
	size_t count;

	*totals = (struct watch_totals){ .is_partial = slipring_topology(cli->cache, &topology) != SLIPRING_OK };
	slipring_cluster(cli->cache, &cluster);
	count = slipring_nodes(cli->cache, NULL, 0);
	nodes = calloc(count + 1, sizeof *nodes);
	if (!nodes || totals->is_partial)
		count = 0;
	totals->is_partial = count == 0;
	slipring_nodes(cli->cache, nodes, count);
	for (size_t i = 0; i < count; i++) {
		bool is_member = nodes[i].state != 0 && nodes[i].state != RING_DEAD && nodes[i].state != RING_LEFT;

		if (cluster.member_count > 0 ? is_member : i == 0)
			add_figures(cli, &nodes[i], totals);
	}
	free(nodes);
}

static void
take_control_totals(struct cli *cli, struct watch_totals *totals)
{
	json_t *answer, *node;
	size_t index;

	*totals = (struct watch_totals){ .is_partial = get_json(cli, "/cluster/stats", &answer) != EXIT_OK };
	json_array_foreach(json_object_get(answer, "nodes"), index, node) {
		const json_t *stats = json_object_get(node, "stats");

		totals->is_partial |= !json_object_get(stats, "evictions") &&
		    strcmp(json_text(node, "status"), "Dead") != 0;
		add_stats(totals, stats);
	}
	json_decref(answer);
}

void
watch_take_totals(struct cli *cli, struct watch_totals *totals)
{
	const uint64_t asked_ns = clock_ns();

	if (cli->cache)
		take_native_totals(cli, totals);
	else
		take_control_totals(cli, totals);
	totals->asked_ns = asked_ns;
	totals->answered_ns = clock_ns();
}

/* A restart resets a node's figures. The margin allows for rounding, and for the clocks. */
static bool
may_have_restarted(const struct watch_totals *before, const struct watch_totals *after, uint64_t stored)
{
	const uint64_t passed_s = (after->asked_ns - before->answered_ns) / NS_PER_SEC;

	return after->nodes != before->nodes || after->stores < before->stores + stored ||
	    after->uptime_s + after->nodes < before->uptime_s + after->nodes * (passed_s - passed_s / 100);
}

int
watch_judge_totals(const struct watch_totals *before, const struct watch_totals *after, uint64_t stored)
{
	if (watch_count_evictions(before, after) > 0)
		cli_warn("the target has evicted %llu items meanwhile, replicas included, so keys are missing; give it "
		    "more memory or more nodes", (unsigned long long)watch_count_evictions(before, after));
	else if (before->is_partial || after->is_partial)
		cli_warn("keys may be missing, because a node does not say whether it has evicted any. It must answer, "
		    "and a user needs the right +info. Then repeat with --add");
	else if (may_have_restarted(before, after, stored))
		cli_warn("keys may be missing, because a node has restarted, joined or left meanwhile. Repeat with "
		    "--add");
	else
		return EXIT_OK;
	return EXIT_NO;
}
