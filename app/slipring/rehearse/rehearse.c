/* slipring rehearse: predicts the effect of an operation on the live cluster from the tables that it leads to. */
#include "rehearse.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "slipring/control.h"

static const char *const kinds[] = {
	[REHEARSE_DRAIN] = "drain", [REHEARSE_KILL] = "kill", [REHEARSE_JOIN] = "join", [REHEARSE_UPGRADE] = "upgrade"
};
enum { KIND_COUNT = sizeof kinds / sizeof kinds[0] };

/* --- the operation ---------------------------------------------------------------------------- */

/* A joining node gets the weight of the first node that is not a witness. */
static int
add_node(struct cli *cli, struct rehearse_facts *facts, const char *id, uint16_t *number)
{
	struct rehearse_node *node = &facts->nodes[facts->node_count];

	if (strlen(id) > PEER_ID_MAX)
		return cli_fail(cli, EXIT_USAGE, "%s: a node's name has at most %d characters", id, PEER_ID_MAX);
	snprintf(node->id, sizeof node->id, "%s", id);
	node->weight = RING_WEIGHT_DEFAULT;
	for (uint16_t i = facts->node_count; i-- > 0;)
		if (!facts->nodes[i].witness)
			node->weight = facts->nodes[i].weight;
	node->state = REHEARSE_ABSENT;
	*number = facts->node_count++;
	return EXIT_OK;
}

static int
fail_unknown(struct cli *cli, const struct rehearse_facts *facts, const char *id)
{
	char names[REHEARSE_NODES_MAX * (PEER_ID_MAX + 2)] = "";
	size_t used = 0;

	for (uint16_t i = 0; i < facts->node_count; i++)
		used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", i ? ", " : "", facts->nodes[i].id);
	return cli_fail(cli, EXIT_USAGE, "%s: no such node in the cluster; its nodes are %s", id, names);
}

static int
find_node(struct cli *cli, struct rehearse_facts *facts, const char *id, struct rehearse_operation *operation)
{
	bool joins = operation->kind == REHEARSE_JOIN;
	uint16_t i = 0;

	while (i < facts->node_count && strcmp(facts->nodes[i].id, id) != 0)
		i++;
	if (i == facts->node_count)
		return joins ? add_node(cli, facts, id, &operation->node) : fail_unknown(cli, facts, id);
	operation->node = i;
	if (joins != (facts->nodes[i].state == REHEARSE_DEAD))
		return cli_fail(cli, EXIT_USAGE, joins ? "%s is a member already" : "%s is dead already", id);
	if (operation->kind == REHEARSE_DRAIN && (facts->nodes[i].witness || facts->nodes[i].state == REHEARSE_DRAINED))
		return cli_fail(cli, EXIT_USAGE, "%s owns no slots, so there is nothing to drain", id);
	return EXIT_OK;
}

static int
parse_operation(struct cli *cli, int argc, char **argv, struct rehearse_operation *operation)
{
	int kind = 0;

	while (kind < KIND_COUNT && strcmp(kinds[kind], argv[0]) != 0)
		kind++;
	*operation = (struct rehearse_operation){ (enum rehearse_kind)kind, REHEARSE_NOBODY };
	if (kind == KIND_COUNT)
		return cli_fail(
		    cli, EXIT_USAGE, "%s: unknown operation; use drain NODE, kill NODE, join NODE or upgrade", argv[0]);
	if ((argc == 1) != (kind == REHEARSE_UPGRADE))
		return cli_fail(cli, EXIT_USAGE,
		    kind == REHEARSE_UPGRADE ? "upgrade applies to all nodes and takes no name" : "%s which node?",
		    argv[0]);
	return EXIT_OK;
}

/* --- running ------------------------------------------------------------------------------------- */

/* Seeds from 1 on go through all phases with the first node as the victim, then with the second, and so on. */
static void
play_seed(const struct rehearse_facts *facts, const struct rehearse_operation *operation,
    const struct rehearse_outcome *baseline, uint64_t seed, bool is_verbose, struct rehearse_outcome *outcome)
{
	*outcome = (struct rehearse_outcome){ .seed = seed,
		.victim = (uint16_t)((seed - 1) / baseline->phases % facts->node_count) };
	rehearse_play(facts, operation, seed == 0 ? 0 : 1 + (uint32_t)((seed - 1) % baseline->phases), is_verbose,
	    outcome);
}

static int
play_many(struct cli *cli, const struct rehearse_facts *facts, const struct rehearse_operation *operation,
    const struct rehearse_outcome *baseline)
{
	struct rehearse_outcome *outcomes = cli_alloc(cli, cli->seeds * sizeof *outcomes);
	struct rehearsal rehearsal = { .facts = facts, .operation = operation, .name = kinds[operation->kind],
		.saved = cli->saved, .baseline = baseline, .outcomes = outcomes };
	const uint32_t cases = baseline->phases * facts->node_count;
	bool bad = rehearse_is_bad(baseline);

	for (uint32_t i = 0; i < cases && rehearsal.count < cli->seeds && !interrupted(); i++) {
		if (isatty(STDERR_FILENO))
			fprintf(stderr, "%u of %u runs\r", rehearsal.count, cases < cli->seeds ? cases : cli->seeds);
		play_seed(facts, operation, baseline, cli->seed + i, false, &outcomes[rehearsal.count]);
		if (outcomes[rehearsal.count].has_fault)
			bad |= rehearse_is_bad(&outcomes[rehearsal.count++]);
	}
	if (isatty(STDERR_FILENO))
		fputs("\033[K", stderr);
	if (cli->json)
		json_print(rehearse_json(&rehearsal));
	else
		rehearse_print(&rehearsal);
	return interrupted() ? EXIT_INTERRUPTED : bad ? EXIT_NO : EXIT_OK;
}

int
command_rehearse(struct cli *cli, int argc, char **argv)
{
	struct rehearse_facts *facts = cli_alloc(cli, sizeof *facts);
	struct rehearse_outcome baseline = {}, one;
	struct rehearse_operation operation;
	int code = parse_operation(cli, argc, argv, &operation);

	if (code == EXIT_OK && cli->seed == 0 && !cli->verbose)
		code = cli_fail(cli, EXIT_USAGE,
		    "--seed 0 is the run without a second failure, which is always included; add --verbose to show its "
		    "steps");
	if (code == EXIT_OK)
		code = rehearse_read_facts(cli, facts);
	if (code == EXIT_OK && argc > 1)
		code = find_node(cli, facts, argv[1], &operation);
	if (code != EXIT_OK)
		return code;
	interrupt_catch();
	rehearse_play(facts, &operation, 0, false, &baseline);
	if (!cli->verbose)
		return play_many(cli, facts, &operation, &baseline);
	play_seed(facts, &operation, &baseline, cli->seed, true, &one);
	rehearse_print_one(facts, &one);
	return rehearse_is_bad(&one) ? EXIT_NO : EXIT_OK;
}
