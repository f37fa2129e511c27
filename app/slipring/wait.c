/* slipring status --wait: polls a node until it is ready and the cluster could spare any one node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"
#include "control.h"

enum { WAIT_DEFAULT_MS = 10 * 60 * 1000, REQUEST_MS = 5000, REQUEST_MIN_MS = 500, POLL_MS = 200, REASON_SIZE = 1024 };
enum { HTTP_UNAVAILABLE = 503 };

static json_int_t
integer_of(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

/* The checks below return EXIT_OK, or EXIT_NO with the reason in cli->complaint, or the failure of their request. */

static int
check_ready(struct cli *cli)
{
	struct control_answer answer;
	int code = control_ask_allowing(cli, "/readyz", HTTP_UNAVAILABLE, &answer);
	const char *reason;

	if (code != EXIT_OK)
		return code;
	reason = json_string_value(json_array_get(json_object_get(answer.json, "reasons"), 0));
	if (answer.status == HTTP_UNAVAILABLE)
		code = cli_fail(cli, EXIT_NO, "the node is not ready: %s", reason ? reason : "it gives no reason");
	control_free(&answer);
	return code;
}

/* A dead node matters only while it owns slots. */
static int
check_dead_owner(struct cli *cli, const char *name)
{
	struct control_answer answer;
	int code = control_ask(cli, "GET", "/cluster/ring", NULL, &answer);
	json_t *member;
	size_t index;

	if (code != EXIT_OK)
		return code;
	json_array_foreach(json_object_get(answer.json, "members"), index, member)
		if (strcmp(json_text(member, "node_id"), name) == 0 && integer_of(member, "slots") > 0)
			code = cli_fail(cli, EXIT_NO, "%s is dead and still owns slots", name);
	control_free(&answer);
	return code;
}

static int
check_peers(struct cli *cli, const json_t *status)
{
	json_t *peer;
	size_t index;

	json_array_foreach(json_object_get(status, "peers"), index, peer) {
		const char *name = json_text(peer, "node_id"), *state = json_text(peer, "status");
		int code = strcmp(state, "Dead") == 0 ? check_dead_owner(cli, name) : EXIT_OK;

		if (strcmp(state, "Suspected") == 0 || strcmp(state, "Joining") == 0)
			code = cli_fail(cli, EXIT_NO, "%s is %s", name, state);
		if (code != EXIT_OK)
			return code;
	}
	return EXIT_OK;
}

/* `copies` is NULL for releases without replication. */
static int
check_copies(struct cli *cli, const json_t *copies)
{
	const char *advice = json_text(copies, "advice");

	if (advice[0]) /* copies are missing, or no further node may fail */
		return cli_fail(cli, EXIT_NO, "%s", advice);
	if (integer_of(copies, "slots_moving") > 0)
		return cli_fail(cli, EXIT_NO, "%lld slots are moving to new owners",
		    integer_of(copies, "slots_moving"));
	if (json_is_true(json_object_get(copies, "table_changing")))
		return cli_fail(cli, EXIT_NO, "the cluster is moving to another version of its table");
	if (integer_of(copies, "slots_taking_over") > 0)
		return cli_fail(cli, EXIT_NO, "the node is taking over %lld slots",
		    integer_of(copies, "slots_taking_over"));
	if (strcmp(json_text(copies, "state"), "kept") == 0 && !json_is_true(json_object_get(copies, "lease_held")))
		return cli_fail(cli, EXIT_NO, "the node has no lease");
	return EXIT_OK;
}

static int
check_dormant(struct cli *cli, const json_t *disks)
{
	if (integer_of(disks, "slots_dormant") > 0)
		return cli_fail(cli, EXIT_NO, "%s", json_text(disks, "advice"));
	return EXIT_OK;
}

static int
check_shortfall(struct cli *cli, const json_t *status)
{
	const char *shortfall = json_text(status, "shortfall");

	if (shortfall[0] && !cli->is_rolling)
		return cli_fail(cli, EXIT_NO, "%s. While you change it node by node, wait with --rolling", shortfall);
	return EXIT_OK;
}

/* On EXIT_OK the caller must free *status. */
static int
check_node(struct cli *cli, struct control_answer *status)
{
	int code;

	control_close(cli); /* the socket of a node that is starting may have appeared since the last attempt */
	if ((code = control_open(cli)) != EXIT_OK || (code = check_ready(cli)) != EXIT_OK ||
	    (code = control_ask(cli, "GET", "/cluster/status", NULL, status)) != EXIT_OK)
		return code;
	if (!json_object_get(status->json, "epoch"))
		code = cli_fail(cli, EXIT_REFUSED, "%s is not a Slipring control plane", control_place(cli));
	else if ((code = check_dormant(cli, json_object_get(status->json, "persistence"))) == EXIT_OK &&
	    (code = check_copies(cli, json_object_get(status->json, "copies"))) == EXIT_OK &&
	    (code = check_peers(cli, status->json)) == EXIT_OK)
		code = check_shortfall(cli, status->json);
	if (code != EXIT_OK)
		control_free(status);
	return code;
}

/* Redraws one line, cut to the terminal's width so that it does not wrap. */
static void
show_progress(uint64_t waited_ms, const char *reason)
{
	struct winsize size = { 0 };
	char *shown = text_shown(reason, strlen(reason), "");
	char line[REASON_SIZE];

	if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0)
		size.ws_col = 80;
	snprintf(line, sizeof line, "%llu s: %s", (unsigned long long)(waited_ms / MS_PER_SEC), shown);
	fprintf(stderr, "\r%.*s\033[K", size.ws_col - 1, line);
	free(shown);
}

static uint32_t
request_timeout_ms(uint64_t left_ms)
{
	return left_ms > REQUEST_MS ? REQUEST_MS : left_ms < REQUEST_MIN_MS ? REQUEST_MIN_MS : (uint32_t)left_ms;
}

static bool
may_change(int code)
{
	return code == EXIT_NO || code == EXIT_UNREACHABLE;
}

/* Returns the result of the last check. */
static int
poll_node(struct cli *cli, uint64_t limit_ms, struct control_answer *status)
{
	const struct timespec pause = { 0, POLL_MS * NS_PER_MS };
	bool on_terminal = isatty(STDERR_FILENO);
	uint64_t start_ns = clock_ns(), waited_ms = 0;
	int code;

	do {
		cli->timeout_ms = request_timeout_ms(limit_ms - waited_ms);
		code = check_node(cli, status);
		if (!may_change(code) || interrupted())
			break;
		if (on_terminal)
			show_progress(waited_ms, cli->complaint->text);
		nanosleep(&pause, NULL);
		waited_ms = (clock_ns() - start_ns) / NS_PER_MS;
	} while (waited_ms < limit_ms && !interrupted());
	if (on_terminal)
		fputs("\r\033[K", stderr);
	return code;
}

int
status_wait(struct cli *cli, struct control_answer *status)
{
	uint64_t limit_ms = cli->timeout_ms ? cli->timeout_ms : WAIT_DEFAULT_MS;
	struct complaint *last = cli->complaint = cli_alloc(cli, sizeof *last);
	int code;

	interrupt_catch();
	last->hold = true;
	code = poll_node(cli, limit_ms, status);
	last->hold = false;
	if (code == EXIT_OK)
		return EXIT_OK;
	if (!may_change(code))
		return cli_fail(cli, code, "%s", last->text);
	if (interrupted())
		return cli_fail(cli, EXIT_INTERRUPTED, "interrupted: %s", last->text);
	return cli_fail(cli, code, "timed out after %g s: %s", (double)limit_ms / MS_PER_SEC, last->text);
}
