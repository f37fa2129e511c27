/* Commands that tell of the cluster: status, members, ring, owners, metrics. */
#include <langinfo.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control.h"
#include "proto/peer/feature.h"

enum { PATH_SIZE = 1024, BAR_WIDTH = 40 };

static const char *
text_of(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "-";
}

static long long
number_of(const json_t *object, const char *name)
{
	return (long long)json_integer_value(json_object_get(object, name));
}

static double
real_of(const json_t *object, const char *name)
{
	return json_number_value(json_object_get(object, name));
}

/* Asks; with --json the answer is printed as it is, and nothing is left to do. */
static int
look(struct cli *cli, const char *path, struct control_answer *answer)
{
	int code = control_ask(cli, "GET", path, NULL, answer);

	if (code == EXIT_OK && cli->json) {
		json_print(json_incref(answer->json));
		control_free(answer);
	}
	return code;
}

/* Behind the line of a member that votes and owns nothing. */
static const char *
witness_mark(const json_t *member)
{
	return json_is_true(json_object_get(member, "witness")) ? "  (witness)" : "";
}

/* --- the roles of a cluster with writers: one ------------------------------------------- */

static bool
has_roles(const json_t *answer)
{
	return json_is_array(json_object_get(answer, "roles"));
}

/* "replicas           n1 (in sync), n3 (Dead)". Prints `otherwise` if no member has the role, unless that is NULL. */
static void
print_role(const json_t *answer, const char *label, const char *role, const char *otherwise)
{
	uint32_t count = 0;
	json_t *member;
	size_t index;

	json_array_foreach(json_object_get(answer, "roles"), index, member) {
		const bool is_in_sync = json_is_true(json_object_get(member, "in_sync"));

		if (strcmp(text_of(member, "role"), role) != 0)
			continue;
		printf(count++ == 0 ? "%-18s " : ", ", label);
		printf("%s", text_of(member, "node_id"));
		if (strcmp(text_of(member, "status"), "Alive") != 0)
			printf(" (%s)", text_of(member, "status"));
		else if (strcmp(role, "replica") == 0 || (strcmp(role, "leader") == 0 && !is_in_sync))
			printf(" (%sin sync)", is_in_sync ? "" : "not ");
	}
	if (count > 0)
		putchar('\n');
	else if (otherwise)
		printf("%-18s %s\n", label, otherwise);
}

static void
print_roles(const json_t *answer)
{
	print_role(answer, "leader", "leader", "none");
	print_role(answer, "replicas", "replica", "none");
	print_role(answer, "spares", "spare", NULL);
}

/* --- status and members ----------------------------------------------------------------- */

/* "24 %, 3.1 s left" */
static void
print_fill(const json_t *replica)
{
	json_t *fill = json_object_get(replica, "filling"), *left = json_object_get(fill, "remaining_ms");

	if (number_of(replica, "slots_missing") == 0)
		printf("in sync");
	else if (!json_is_object(fill))
		printf("waiting for resync");
	else if (json_is_integer(left))
		printf("resync %.0f %%, %.1f s left",
		    100 * real_of(fill, "progress"), (double)json_integer_value(left) / 1000);
	else
		printf("resyncing");
}

static void
print_replicas(const json_t *status, const json_t *copies)
{
	json_t *replicas = json_object_get(copies, "replicas"), *replica;
	size_t index;

	if (json_array_size(replicas) == 0)
		return;
	if (has_roles(status)) {
		printf("\n%-16s %11s %7s  %s\n", "REPLICA", "LAG WRITES", "LAG MS", "STATE");
	} else {
		printf("\nReplicas of the %lld slots that %s leads:\n%-16s %8s %8s %11s %7s  %s\n",
		    number_of(copies, "slots_led"), text_of(status, "node_id"), "REPLICA", "IN SYNC", "MISSING",
		    "LAG WRITES", "LAG MS", "STATE");
	}
	json_array_foreach(replicas, index, replica) {
		printf("%-16s ", text_of(replica, "node_id"));
		if (!has_roles(status))
			printf("%8lld %8lld ", number_of(replica, "slots_in_sync"),
			    number_of(replica, "slots_missing"));
		printf("%11lld %7lld  ", number_of(replica, "lag_records"), number_of(replica, "lag_ms"));
		print_fill(replica);
		putchar('\n');
	}
}

static void
print_copies(const json_t *copies, bool has_one_slot)
{
	const char *advice = json_string_value(json_object_get(copies, "advice"));
	bool kept = strcmp(text_of(copies, "state"), "kept") == 0;

	if (!copies)
		return;
	printf("copies             %s%s\n", text_of(copies, "state"), !kept ? "" : number_of(copies, "slots_short") > 0 ? ", some are missing" :
	    json_is_true(json_object_get(copies, "reconciling")) ? ", some may be missing" :
	    number_of(copies, "slots_moving") > 0 ? ", some are moving" : ", complete");
	if (advice)
		printf("                   %s\n", advice);
	if (kept)
		printf("lease              %s, expired %lld times\n",
		    json_is_true(json_object_get(copies, "lease_held")) ? "held" : "not held",
		    number_of(copies, "leases_expired"));
	if (number_of(copies, "slots_moving") > 0 && has_one_slot)
		printf("moving             all keys, which stay with their former owners until new ones have them\n");
	else if (number_of(copies, "slots_moving") > 0)
		printf("moving             %lld slots, which stay with their former owners until the new ones have all keys\n", number_of(copies, "slots_moving"));
	if (json_is_true(json_object_get(copies, "table_changing")))
		printf("table              moving to another version; each step needs all members to be up\n");
	if (json_is_true(json_object_get(copies, "paused")))
		printf("paused             this node does not resync replicas; continue with slipring resume\n");
	if (number_of(copies, "writes_short") > 0)
		printf("under-replicated   %lld writes\n", number_of(copies, "writes_short"));
	if (number_of(copies, "slots_emptied") > 0 && has_one_slot)
		printf("emptied            all keys were lost since this node started\n");
	else if (number_of(copies, "slots_emptied") > 0)
		printf("emptied            %lld slots, whose keys are lost\n", number_of(copies, "slots_emptied"));
}

/* Nothing is printed without persistence. */
static void
print_persistence(const json_t *disks, bool has_one_slot)
{
	bool is_in_effect = json_is_true(json_object_get(disks, "in_effect"));

	if (!disks || (!is_in_effect && strcmp(text_of(disks, "mode"), "off") == 0))
		return;
	printf("persistence        %s%s\n", text_of(disks, "mode"), !is_in_effect ? ", not in effect" :
	    json_is_true(json_object_get(disks, "stopped")) ? ", the cluster was stopped" : "");
	if (json_is_string(json_object_get(disks, "advice")))
		printf("                   %s\n", text_of(disks, "advice"));
	if (number_of(disks, "slots_rolled_back") > 0 && has_one_slot)
		printf("rolled back        all keys, at least once\n");
	else if (number_of(disks, "slots_rolled_back") > 0)
		printf("rolled back        %lld slots so far\n", number_of(disks, "slots_rolled_back"));
}

static void
print_progress(const json_t *status)
{
	json_t *task;
	size_t index;

	json_array_foreach(json_object_get(status, "progress"), index, task)
		printf("%-18s %d %%, %lld items\n", text_of(task, "task"), (int)(100 * real_of(task, "fraction")),
		    number_of(task, "items"));
}

static void
print_links(const json_t *links)
{
	json_t *link;
	size_t index;

	json_array_foreach(links, index, link)
		printf("link               %s %s%s\n", text_of(link, "interface"), text_of(link, "link"),
		    json_is_true(json_object_get(link, "active")) ? ", in use" : ", spare");
}

static void
print_feature_level(const json_t *status)
{
	long long level = number_of(status, "feature_level"), own = number_of(status, "node_feature_level");
	bool has_listed = false;
	json_t *peer;
	size_t index;

	printf("feature level      %lld", level);
	json_array_foreach(json_object_get(status, "peers"), index, peer) {
		if (level >= own || number_of(peer, "feature_level") >= own || !strcmp(text_of(peer, "status"), "Left"))
			continue;
		if (!has_listed)
			printf("; for level %lld, upgrade", own);
		printf("%s %s", has_listed ? "," : "", text_of(peer, "node_id"));
		has_listed = true;
	}
	if (number_of(status, "min_feature_level") > 0)
		printf("; nodes below %lld are ignored", number_of(status, "min_feature_level"));
	putchar('\n');
}

static void
print_status(const json_t *status)
{
	json_t *peers = json_object_get(status, "peers"), *peer, *warning;
	size_t index;

	printf("node               %s\n", text_of(status, "node_id"));
	json_array_foreach(json_object_get(status, "unready"), index, warning)
		if (json_is_string(warning))
			printf("NOT READY          %s\n", json_string_value(warning));
	printf("version            %s (%s)\n", text_of(status, "version"), text_of(status, "commit"));
	printf("nodes              %lld\nepoch              %lld\nreplication factor %lld\n"
	    "ring size          %lld\nread repair        %s\n", number_of(status, "node_count"),
	    number_of(status, "epoch"), number_of(status, "replication_factor"), number_of(status, "ring_size"),
	    json_is_true(json_object_get(status, "read_repair_enabled")) ? "on" : "off");
	print_feature_level(status);
	if (has_roles(status))
		print_roles(status);
	print_copies(json_object_get(status, "copies"), has_roles(status));
	print_persistence(json_object_get(status, "persistence"), has_roles(status));
	print_links(json_object_get(status, "links"));
	print_progress(status);
	json_array_foreach(json_object_get(status, "warnings"), index, warning)
		if (json_is_string(warning))
			printf("warning            %s\n", json_string_value(warning));
	if (json_array_size(peers) > 0)
		printf("\n%-16s %-10s %-22s %8s %12s\n", "PEER", "STATUS", "API", "PHI", "INCARNATION");
	json_array_foreach(peers, index, peer)
		printf("%-16s %-10s %-22s %8.2f %12lld%s\n", text_of(peer, "node_id"), text_of(peer, "status"),
		    text_of(peer, "api_addr"), real_of(peer, "phi"), number_of(peer, "incarnation"), witness_mark(peer));
	print_replicas(status, json_object_get(status, "copies"));
}

/* A node that loads its data reports only that. */
static int
ask_status(struct cli *cli, struct control_answer *answer)
{
	int code = control_send(cli, &(struct control_request){ .method = "GET", .path = "/cluster/status" }, answer);

	if (code != EXIT_OK)
		return code;
	if (cli->json || strcmp(text_of(answer->json, "code"), "loading") != 0)
		return control_require_success(cli, answer);
	printf("node               %s, not ready: %s\n", text_of(answer->json, "node_id"),
	    text_of(answer->json, "error"));
	print_progress(answer->json);
	control_free(answer);
	return EXIT_REFUSED;
}

int
command_status(struct cli *cli, int argc, char **argv)
{
	struct control_answer answer;
	int code = cli->wait ? status_wait(cli, &answer) : ask_status(cli, &answer);

	(void)argc;
	(void)argv;
	if (code != EXIT_OK)
		return code;
	if (cli->json)
		json_print(json_incref(answer.json));
	else
		print_status(answer.json);
	control_free(&answer);
	return EXIT_OK;
}

int
command_members(struct cli *cli, int argc, char **argv)
{
	struct control_answer answer;
	int code = look(cli, "/cluster/members", &answer);
	json_t *member;
	size_t index;

	(void)argc;
	(void)argv;
	if (code != EXIT_OK || cli->json)
		return code;
	printf("%-16s %-10s %-22s %-22s %6s %8s %12s  %s\n", "NODE", "STATUS", "GOSSIP", "API", "WEIGHT", "PHI",
	    "INCARNATION", "RESP");
	json_array_foreach(json_object_get(answer.json, "members"), index, member)
		printf("%-16s %-10s %-22s %-22s %6lld %8.2f %12lld  %s%s%s\n",
		    text_of(member, "node_id"), text_of(member, "status"),
		    text_of(member, "address"), text_of(member, "api_addr"), number_of(member, "weight"), real_of(member, "phi"),
		    number_of(member, "incarnation"), text_of(member, "resp_addr"),
		    json_is_true(json_object_get(member, "self")) ? "  (asked)" : "", witness_mark(member));
	printf("\nmembership version %lld, epoch %lld\n", number_of(answer.json, "version"), number_of(answer.json, "epoch"));
	control_free(&answer);
	return EXIT_OK;
}

/* --- the ring --------------------------------------------------------------------------- */

static int
by_name(const void *a, const void *b)
{
	return strverscmp(text_of(*(json_t *const *)a, "node_id"), text_of(*(json_t *const *)b, "node_id"));
}

/* Blocks where the terminal has them; a whole bar is the largest share. */
static void
print_bar(double share, double largest)
{
	bool blocks = strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
	int filled = largest > 0 ? (int)(share / largest * BAR_WIDTH + 0.5) : 0;

	for (int i = 0; i < BAR_WIDTH; i++)
		fputs(i >= filled ? " " : blocks ? "\u2588" : "#", stdout);
}

/* The topology says whether slots are coming or going, but only the failure detector knows whether a member runs. */
static const char *
state_in_ring(const json_t *member)
{
	const char *seen = json_text(member, "member_status"), *placed = text_of(member, "status");

	return !*seen || strcmp(seen, "Alive") == 0 || strcmp(placed, "Left") == 0 ? placed : seen;
}

static void
print_ring(const json_t *ring)
{
	json_t *list = json_object_get(ring, "members"), *member;
	size_t count = json_array_size(list), index;
	json_t **members = calloc(count + 1, sizeof *members);
	double largest = 0;

	if (!members)
		abort();
	setlocale(LC_CTYPE, ""); /* what the terminal can show */
	json_array_foreach(list, index, member) {
		members[index] = member;
		if (real_of(member, "share") > largest)
			largest = real_of(member, "share");
	}
	qsort(members, count, sizeof *members, by_name);
	printf("epoch %lld, %lld slots, %lld owner%s each, topology %s\n\n", number_of(ring, "epoch"),
	    number_of(ring, "slot_count"), number_of(ring, "owners"), number_of(ring, "owners") == 1 ? "" : "s",
	    text_of(ring, "digest"));
	printf("%-16s %-10s %6s  %-*s %7s %11s %11s\n", "NODE", "STATUS", "WEIGHT", BAR_WIDTH, "KEYS OWNED FIRST", "SHARE",
	    "FIRST SLOTS", "ALL SLOTS");
	for (index = 0; index < count; index++) {
		printf("%-16s %-10s %6lld  ", text_of(members[index], "node_id"), state_in_ring(members[index]),
		    number_of(members[index], "weight"));
		print_bar(real_of(members[index], "share"), largest);
		printf(" %5.1f %% %11lld %11lld%s\n", 100 * real_of(members[index], "share"),
		    number_of(members[index], "first_slots"), number_of(members[index], "slots"), witness_mark(members[index]));
	}
	free(members);
}

int
command_ring(struct cli *cli, int argc, char **argv)
{
	struct control_answer answer;
	int code = look(cli, "/cluster/ring", &answer);

	(void)argc;
	(void)argv;
	if (code != EXIT_OK || cli->json)
		return code;
	if (has_roles(answer.json)) {
		printf("epoch %lld, topology %s; with writers: one, the leader and each replica have all keys\n\n",
		    number_of(answer.json, "epoch"), text_of(answer.json, "digest"));
		print_roles(answer.json);
	} else {
		print_ring(answer.json);
	}
	control_free(&answer);
	return EXIT_OK;
}

/* --- owners ----------------------------------------------------------------------------- */

static const char *
role_of(const json_t *owner)
{
	if (json_is_true(json_object_get(owner, "leader")))
		return "leader";
	return json_is_true(json_object_get(owner, "in_sync")) ? "replica, in sync" : "replica, not in sync yet";
}

int
command_owners(struct cli *cli, int argc, char **argv)
{
	struct control_answer answer;
	char path[PATH_SIZE] = "/v1/owners/";
	struct bytes key;
	json_t *owner;
	bool copied;
	size_t index;
	int code;

	(void)argc;
	if (!key_parse(cli, argv[0], &key) || !control_escape(path, sizeof path, key.data, key.len))
		return EXIT_USAGE;
	code = look(cli, path, &answer);
	if (code != EXIT_OK || cli->json)
		return code;
	copied = json_is_true(json_object_get(answer.json, "copied"));
	printf("slot %lld, epoch %lld\n", number_of(answer.json, "slot"), number_of(answer.json, "epoch"));
	json_array_foreach(json_object_get(answer.json, "owners"), index, owner)
		printf(copied ? "%zu  %-16s %-22s %-10s %s\n" : "%zu  %-16s %-22s %s\n", index + 1, text_of(owner, "node_id"),
		    text_of(owner, "api_addr"), text_of(owner, "status"), role_of(owner));
	control_free(&answer);
	return EXIT_OK;
}

/* --- metrics ---------------------------------------------------------------------------- */

/* As Prometheus reads them; with --json those of the cluster. */
int
command_metrics(struct cli *cli, int argc, char **argv)
{
	struct control_answer answer;
	int code = look(cli, cli->json ? "/dist/metrics" : "/metrics", &answer);

	(void)argc;
	(void)argv;
	if (code != EXIT_OK || cli->json)
		return code;
	fwrite(answer.text, 1, answer.len, stdout);
	control_free(&answer);
	return EXIT_OK;
}
