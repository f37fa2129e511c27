/* Commands that change the cluster, such as join and leave. The node acts later; the answer says where to look. */
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "control.h"

static int
order(struct cli *cli, const char *path, json_t *body, const char *what)
{
	struct control_answer answer;
	int code = control_ask(cli, "POST", path, body, &answer);

	if (code != EXIT_OK)
		return code;
	if (cli->json)
		json_print(json_incref(answer.json));
	else
		printf("%s\n", what);
	control_free(&answer);
	return EXIT_OK;
}

/* A node takes addresses only: names are looked up here, IPv4 first. IPv6 addresses pass unchanged. */
static bool
resolve(struct cli *cli, const char *given, char *text, size_t size)
{
	const struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM };
	const char *at = strchr(given, '@'), *host = at ? at + 1 : given, *colon = strchr(host, ':');
	char name[256], address[NI_MAXHOST];
	struct addrinfo *found, *chosen;
	int failed;

	if (colon != strrchr(host, ':')) {
		snprintf(text, size, "%s", host);
		return true;
	}
	snprintf(name, sizeof name, "%.*s", (int)(colon ? colon - host : (long)strlen(host)), host);
	failed = getaddrinfo(name, NULL, &hints, &found);
	if (!failed) {
		for (chosen = found; chosen && chosen->ai_family != AF_INET;)
			chosen = chosen->ai_next;
		chosen = chosen ? chosen : found;
		failed = getnameinfo(chosen->ai_addr, chosen->ai_addrlen, address, sizeof address, NULL, 0,
		    NI_NUMERICHOST);
		freeaddrinfo(found);
	}
	if (failed) {
		cli_fail(cli, EXIT_USAGE, "%s: %s", name, gai_strerror(failed));
		return false;
	}
	snprintf(text, size, strchr(address, ':') ? "[%.64s]%s" : "%.64s%s", address, colon ? colon : "");
	return true;
}

int
command_join(struct cli *cli, int argc, char **argv)
{
	char address[300], what[400];

	(void)argc;
	if (!resolve(cli, argv[0], address, sizeof address))
		return EXIT_USAGE;
	snprintf(what, sizeof what, "the node is asking %s to join; see slipring status for the result", address);
	return order(cli, "/cluster/join", json_pack("{s:s}", "address", address), what);
}

int
command_leave(struct cli *cli, int argc, char **argv)
{
	(void)argc;
	(void)argv;
	return order(cli, "/cluster/leave", NULL,
	    "the node is handing over its slots and leaving; see slipring events. Restart its process to join again");
}

int
command_drain(struct cli *cli, int argc, char **argv)
{
	(void)argc;
	(void)argv;
	return order(cli, "/cluster/drain", NULL,
	    "the node is handing over its slots and stays a member; see slipring ring. Undo with slipring undrain");
}

int
command_undrain(struct cli *cli, int argc, char **argv)
{
	(void)argc;
	(void)argv;
	return order(cli, "/cluster/undrain", NULL, "the node takes slots again; see slipring ring");
}

int
command_pause(struct cli *cli, int argc, char **argv)
{
	(void)argc;
	(void)argv;
	return order(cli, "/cluster/pause", NULL,
	    "the node pauses its resyncs; see slipring status. Continue with slipring resume");
}

int
command_resume(struct cli *cli, int argc, char **argv)
{
	(void)argc;
	(void)argv;
	return order(cli, "/cluster/resume", NULL,
	    "the node resumes its resyncs; see slipring status for their progress");
}

int
command_probe(struct cli *cli, int argc, char **argv)
{
	char what[200];

	(void)argc;
	snprintf(what, sizeof what, "pinging %.80s; see slipring events for its answer", argv[0]);
	return order(cli, "/cluster/probe", json_pack("{s:s}", "node_id", argv[0]), what);
}

int
command_dismiss(struct cli *cli, int argc, char **argv)
{
	char what[200];

	(void)argc;
	snprintf(what, sizeof what, "the cluster no longer waits for %.80s, and moves its slots; see slipring status",
	    argv[0]);
	return order(cli, "/cluster/dismiss", json_pack("{s:s}", "node_id", argv[0]), what);
}
