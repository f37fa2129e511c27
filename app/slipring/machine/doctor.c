/* slipring doctor: inspects this machine and its node, runs the checks and prints the findings. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "doctor.h"

enum { SAMPLE_US = 300000 }; /* long enough for /proc/stat to tick, short enough to wait for */

static const struct {
	const char *name, *shown;
} verdicts[] = {
	[VERDICT_GOOD] = { "ok", "ok" },
	[VERDICT_HINT] = { "hint", "hint" },
	[VERDICT_PROBLEM] = { "problem", "PROBLEM" },
	[VERDICT_UNKNOWN] = { "unknown", "unknown" },
};

struct report {
	const struct cli *cli;
	int counts[VERDICT_UNKNOWN + 1];
	json_t *checks;
	struct finding finding;
};

/* --- text --------------------------------------------------------------------------------- */

static void
print_commands(const char *when, const char *lines)
{
	while (*lines) {
		int len = (int)strcspn(lines, "\n");

		printf("    %-9s %.*s\n", when, len, lines);
		lines += len + (lines[len] == '\n');
		when = "";
	}
}

static void
print_finding(const char *name, const char *device, enum verdict verdict, const struct finding *finding)
{
	char title[96];

	snprintf(title, sizeof title, "%s%s%s", name, device ? " " : "", device ? device : "");
	for (char *at = title; *at && at < title + strlen(name); at++)
		*at = *at == '_' ? ' ' : *at;
	printf("%-8s %s: %s%s\n", verdicts[verdict].shown, title, verdict == VERDICT_UNKNOWN ? "root would see " : "",
	    finding->text);
	print_commands("now:", finding->now);
	print_commands("for good:", finding->permanent);
}

static void
print_summary(const struct report *report, const struct facts *facts)
{
	const int *counts = report->counts;

	printf("\n%d problem%s, %d hint%s. Nothing was changed; run the commands as root", counts[VERDICT_PROBLEM],
	    counts[VERDICT_PROBLEM] == 1 ? "" : "s", counts[VERDICT_HINT], counts[VERDICT_HINT] == 1 ? "" : "s");
	printf("%s.\n", facts->container ? ", and those for the kernel belong on this container's host" : "");
}

/* --- JSON --------------------------------------------------------------------------------- */

static json_t *
lines_array(const char *text)
{
	json_t *array = json_array();

	while (*text) {
		size_t len = strcspn(text, "\n");

		json_array_append_new(array, json_stringn(text, len));
		text += len + (text[len] == '\n');
	}
	return array;
}

static void
add_finding(json_t *array, const char *name, const char *device, enum verdict verdict, const struct finding *finding)
{
	json_t *object = json_pack("{s:s, s:s, s:s, s:o, s:o}", "check", name, "result", verdicts[verdict].name, "text",
	    finding->text, "now", lines_array(finding->now), "for_good", lines_array(finding->permanent));

	if (device)
		json_object_set_new(object, "device", json_string(device));
	json_array_append_new(array, object);
}

static void
print_json(const struct report *report, const struct facts *facts)
{
	json_print(json_pack("{s:s, s:b, s:b, s:i, s:i, s:O}", "node", facts->node.assumed ? "" : facts->node.id,
	    "running", facts->node.running, "container", facts->container, "problems", report->counts[VERDICT_PROBLEM],
	    "hints", report->counts[VERDICT_HINT], "checks", report->checks));
}

/* --- the command ---------------------------------------------------------------------------- */

static void
report_finding(struct report *report, const char *name, const char *device, enum verdict verdict)
{
	report->counts[verdict]++;
	if (verdict == VERDICT_NONE)
		return;
	if (report->cli->json)
		add_finding(report->checks, name, device, verdict, &report->finding);
	else
		print_finding(name, device, verdict, &report->finding);
}

static void
run_checks(const struct facts *facts, struct report *report)
{
	for (const struct check *check = doctor_checks; check->name; check++) {
		if (check->machine) {
			report->finding = (struct finding){ .text = "" };
			report_finding(report, check->name, NULL, check->machine(facts, &report->finding));
		}
		for (uint32_t i = 0; check->card && i < facts->card_count; i++) {
			report->finding = (struct finding){ .text = "" };
			report_finding(report, check->name, facts->cards[i].name,
			    check->card(facts, &facts->cards[i], &report->finding));
		}
	}
}

int
command_doctor(struct cli *cli, int argc, char **argv)
{
	struct facts *facts = cli_alloc(cli, sizeof *facts);
	struct report *report = cli_alloc(cli, sizeof *report);
	const char *given = getenv("SLIPRING_ROOT"), *root = given ? given : "";
	int code = node_read(cli, &facts->node);

	(void)argc;
	(void)argv;
	if (code != EXIT_OK)
		return code;
	report->cli = cli;
	report->checks = json_array();
	node_read_losses(cli, &facts->node);
	facts_read(root, facts);
	usleep(SAMPLE_US);
	facts_read_again(root, facts);
	node_read_losses(cli, &facts->node);
	run_checks(facts, report);
	if (cli->json)
		print_json(report, facts);
	else
		print_summary(report, facts);
	json_decref(report->checks);
	facts_free(facts);
	return report->counts[VERDICT_PROBLEM] ? EXIT_NO : EXIT_OK;
}
