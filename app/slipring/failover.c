/* slipring failover: hands the lead of a cluster with one leader to a replica, and waits until that node leads. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "cluster/handover.h"
#include "control.h"

#define OUTCOME_NS (HANDOVER_NS + 2 * NS_PER_SEC)

enum { POLL_US = 10000, NAME_SIZE = 64 };

/* `leader` becomes empty if there is none. */
static int
read_leader(struct cli *cli, char leader[NAME_SIZE])
{
	struct control_answer status;
	const int code = control_ask(cli, "GET", "/cluster/status", nullptr, &status);

	if (code != EXIT_OK)
		return code;
	const json_t *first = json_array_get(json_object_get(status.json, "roles"), 0);

	snprintf(leader, NAME_SIZE, "%s", strcmp(json_text(first, "role"), "leader") == 0 ?
	    json_text(first, "node_id") : "");
	control_free(&status);
	return EXIT_OK;
}

/* `heir` is NULL if any other node will do. */
static int
await_leader(struct cli *cli, const char *former, const char *heir, char leader[NAME_SIZE])
{
	const uint64_t end_ns = clock_ns() + OUTCOME_NS;

	do {
		if (read_leader(cli, leader) != EXIT_OK)
			return cli_fail(cli, EXIT_UNKNOWN,
			    "the node has accepted the order, but its outcome is unknown");
		if (heir ? strcmp(leader, heir) == 0 : *leader && strcmp(leader, former) != 0)
			return EXIT_OK;
		usleep(POLL_US);
	} while (clock_ns() < end_ns);
	return cli_fail(cli, EXIT_NO, "the lead was not handed over, and %s has it; see `slipring status`",
	    *leader ? leader : "no node");
}

int
command_failover(struct cli *cli, int argc, char **argv)
{
	const char *heir = argc > 0 ? argv[0] : nullptr;
	char former[NAME_SIZE], leader[NAME_SIZE];
	struct control_answer answer;
	int code = read_leader(cli, former);

	if (code == EXIT_OK)
		code = control_ask(cli, "POST", "/cluster/failover",
		    heir ? json_pack("{s:s}", "node_id", heir) : nullptr, &answer);
	if (code != EXIT_OK)
		return code;
	control_free(&answer);
	code = await_leader(cli, former, heir, leader);
	if (code != EXIT_OK)
		return code;
	if (cli->json)
		return json_print(json_pack("{s:s, s:s}", "leader", leader, "former_leader", former));
	if (strcmp(leader, former) == 0)
		printf("%s is the leader already\n", leader);
	else
		printf("%s has taken over from %s\n", leader, former);
	return EXIT_OK;
}
