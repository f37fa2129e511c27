/* Reads the live cluster's state from one node's control plane, or from a file of saved responses. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "slipring/control.h"
#include "rehearse.h"

enum { SAVED_MAX = 8 << 20 };   /* size limit of the file */
#define LINK_RATE 125e6         /* 1 Gbit/s: the resync rate if none has been measured */
#define RESYNC_BYTES_MIN 1e6      /* a smaller resync gives no meaningful rate */

static double
number_of(const json_t *object, const char *name)
{
	return json_number_value(json_object_get(object, name));
}

/* --- queries ------------------------------------------------------------------------------ */

static int
ask_all(struct cli *cli, json_t *live)
{
	static const struct {
		const char *name, *path;
	} answers[] = { { "status", "/cluster/status" }, { "members", "/cluster/members" },
		{ "ring", "/cluster/ring?slots=true" }, { "config", "/config" }, { "stats", "/stats" } };
	int code = control_open(cli);

	for (size_t i = 0; i < sizeof answers / sizeof answers[0] && code == EXIT_OK; i++) {
		struct control_answer answer;

		code = control_ask(cli, "GET", answers[i].path, NULL, &answer);
		if (code != EXIT_OK)
			break;
		json_object_set(live, answers[i].name, answer.json);
		control_free(&answer);
	}
	return code;
}

/* Loads the file that --cluster names if it exists. Otherwise queries the cluster and saves the responses there. */
static int
live_get(struct cli *cli, json_t **live)
{
	json_error_t error;
	int code;

	if (cli->saved && access(cli->saved, F_OK) == 0) {
		char *text = cli_alloc(cli, TEXTFILE_ROOM((size_t)SAVED_MAX));

		if (!text_read(cli, "--cluster", cli->saved, SAVED_MAX, text))
			return EXIT_USAGE;
		*live = json_loads(text, 0, &error);
		return *live
			   ? EXIT_OK
			   : cli_fail(cli, EXIT_USAGE, "--cluster %s: line %d: %s", cli->saved, error.line, error.text);
	}
	*live = json_object();
	code = ask_all(cli, *live);
	if (code == EXIT_OK && cli->saved && json_dump_file(*live, cli->saved, JSON_COMPACT) != 0)
		code = cli_fail(cli, EXIT_USAGE, "--cluster %s: cannot write it", cli->saved);
	return code;
}

/* --- settings ------------------------------------------------------------------------------- */

static const char *
setting(const json_t *live, const char *key)
{
	json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(live, "config"), i, entry)
		if (strcmp(json_text(entry, "key"), key) == 0)
			return json_text(entry, "value");
	return NULL;
}

static uint64_t
setting_time(const json_t *live, const char *key, uint64_t otherwise_ns)
{
	const char *text = setting(live, key);
	uint64_t ms;

	return text && duration_parse(text, &ms) ? ms * NS_PER_MS : otherwise_ns;
}

static void
read_settings(const json_t *live, struct rehearse_facts *facts)
{
	const char *removal = setting(live, "cluster.dead_node_removal_enabled");
	struct cluster_config config;

	cluster_config_default(&config);
	facts->removes_dead = !removal || strcmp(removal, "false") != 0;
	facts->gossip_ns = setting_time(live, "cluster.gossip_interval", config.heartbeat_ns);
	facts->lease_ns = setting_time(live, "cluster.lease_time", config.lease_ns);
	facts->dead_delay_ns = setting_time(live, "cluster.dead_delay", config.dead_delay_ns);
	cluster_config_interval(&config, facts->gossip_ns);
	facts->settle_ns = config.settle_ns;
}

/* --- members and slots ------------------------------------------------------------------------- */

static const json_t *
find_named(const json_t *list, const char *id)
{
	json_t *entry;
	size_t i;

	json_array_foreach((json_t *)list, i, entry)
		if (strcmp(json_text(entry, "node_id"), id) == 0)
			return entry;
	return NULL;
}

/* Sets the initial state of a member of the current topology. Returns false if the rehearsal leaves it out. */
static bool
state_of(const json_t *entry, const json_t *member, uint8_t *state)
{
	const char *status = member ? json_text(member, "status") : "Dead";
	double slots = number_of(entry, "slots");

	if (strcmp(status, "Dead") == 0 || strcmp(status, "Left") == 0) {
		*state = REHEARSE_DEAD;
		return slots > 0;
	}
	*state = strcmp(status, "Leaving") == 0 ? REHEARSE_DRAINED : REHEARSE_UP;
	if (*state == REHEARSE_UP && json_object_get(entry, "slots_in_sync") &&
	    number_of(entry, "slots_in_sync") < slots)
		*state = REHEARSE_BEHIND;
	return true;
}

/* Fills facts->nodes from the topology. numbers[] maps each position in the ring to an index in facts->nodes. */
static int
read_nodes(struct cli *cli, const json_t *live, struct rehearse_facts *facts, uint16_t numbers[RING_MEMBERS_MAX])
{
	const json_t *members = json_object_get(json_object_get(live, "members"), "members");
	json_t *entry;
	size_t i;

	for (i = 0; i < RING_MEMBERS_MAX; i++)
		numbers[i] = REHEARSE_NOBODY;
	json_array_foreach(json_object_get(json_object_get(live, "ring"), "members"), i, entry) {
		const json_t *member = find_named(members, json_text(entry, "node_id"));
		struct rehearse_node *node = &facts->nodes[facts->node_count];

		if (!state_of(entry, member, &node->state))
			continue;
		if (facts->node_count == REHEARSE_NODES_MAX - 1)
			return cli_fail(cli, EXIT_USAGE, "a rehearsal has room for %d nodes, and the cluster has more",
			    REHEARSE_NODES_MAX - 1);
		snprintf(node->id, sizeof node->id, "%s", json_text(entry, "node_id"));
		node->weight = (uint16_t)number_of(entry, "weight");
		node->rack = (uint32_t)number_of(entry, "rack");
		node->witness =
		    json_is_true(json_object_get(entry, "witness")) || json_is_true(json_object_get(member, "witness"));
		numbers[i % RING_MEMBERS_MAX] = facts->node_count++;
	}
	return EXIT_OK;
}

static void
read_owners(const json_t *live, struct rehearse_facts *facts, const uint16_t numbers[RING_MEMBERS_MAX])
{
	json_t *ranks = json_object_get(json_object_get(live, "ring"), "slots");

	facts->owners_known = json_array_size(ranks) > 0;
	for (unsigned i = 0; i < REHEARSE_SLOTS; i++)
		for (unsigned rank = 0; rank < RING_OWNERS_MAX; rank++) {
			const json_t *owner = json_array_get(json_array_get(ranks, rank), rehearse_slot(i));
			json_int_t position = owner ? json_integer_value(owner) : RING_NOBODY;

			facts->owners[i][rank] =
			    position >= 0 && position < RING_MEMBERS_MAX ? numbers[position] : REHEARSE_NOBODY;
		}
}

/* --- sizes and rates ------------------------------------------------------------------------------- */

/* Rounds to two significant digits, so that a replay some seconds later usually gets the same inputs. */
static double
rounded(double number)
{
	double unit = number > 0 ? pow(10, floor(log10(number)) - 1) : 1;

	return floor(number / unit + 0.5) * unit;
}

/* Extrapolates from the queried node, because keys are spread evenly over slots. */
static void
read_sizes(const json_t *live, struct rehearse_facts *facts)
{
	const json_t *ring = json_object_get(live, "ring"), *own,
		     *store = json_object_get(json_object_get(live, "stats"), "store");
	double slots;

	own = find_named(json_object_get(ring, "members"), facts->asked);
	slots = number_of(own, facts->copied ? "slots" : "first_slots");
	if (slots > 0) {
		facts->slot_bytes = rounded(number_of(store, "item_bytes") / slots);
		facts->slot_items = rounded(number_of(store, "items") / slots);
	}
}

/*
 * Uses the slowest of the queried node's last resyncs. Its rate is multiplied by the number of leaders, because they
 * all send to the same replica at once.
 */
static void
read_resync_rate(const json_t *live, struct rehearse_facts *facts)
{
	json_t *replica;
	size_t i;
	double senders = -1; /* all nodes that hold keys, except the replica */

	for (i = 0; i < facts->node_count; i++)
		senders += !facts->nodes[i].witness;
	if (mapping_has_one_slot())
		senders = 1;
	facts->resync_rate = LINK_RATE;
	json_array_foreach(json_object_get(json_object_get(json_object_get(live, "status"), "copies"), "replicas"),
	    i, replica) {
		const json_t *filled = json_object_get(replica, "filled");
		double ms = number_of(filled, "duration_ms"),
		       rate = ms > 0 ? rounded(number_of(filled, "bytes") / ms * 1000 * senders) : 0;

		if (rate > 0 && number_of(filled, "bytes") >= RESYNC_BYTES_MIN &&
		    (!facts->resync_measured || rate < facts->resync_rate)) {
			facts->resync_rate = rate;
			facts->resync_measured = true;
		}
	}
}

/* Users edit the saved file to try a different cluster, so check it against the limits of a node's settings. */
static int
check_facts(struct cli *cli, const struct rehearse_facts *facts, double replication)
{
	const char *from = cli->saved ? cli->saved : facts->asked;

	if (replication < 1 || replication > RING_OWNERS_MAX)
		return cli_fail(cli, EXIT_USAGE, "%s: replication_factor is %g, and must be from 1 to %d", from,
		    replication, RING_OWNERS_MAX);
	if (facts->gossip_ns < 5 * NS_PER_MS || facts->gossip_ns > 10 * NS_PER_SEC)
		return cli_fail(cli, EXIT_USAGE, "%s: cluster.gossip_interval must be from 5ms to 10s", from);
	if (facts->lease_ns < 10 * NS_PER_MS || facts->lease_ns > CLUSTER_LEASE_MAX_NS)
		return cli_fail(cli, EXIT_USAGE, "%s: cluster.lease_time must be from 10ms to 500ms", from);
	for (uint16_t i = 0; i < facts->node_count; i++) {
		const struct rehearse_node *node = &facts->nodes[i];

		if (!node->id[0] || node->weight == 0)
			return cli_fail(cli, EXIT_USAGE,
			    "%s: each member of the ring needs a node_id, and a weight of 1 or more", from);
		for (uint16_t k = 0; k < i; k++)
			if (strcmp(facts->nodes[k].id, node->id) == 0)
				return cli_fail(
				    cli, EXIT_USAGE, "%s: the ring has two members named %s", from, node->id);
	}
	return facts->node_count > 0 ? EXIT_OK : cli_fail(cli, EXIT_USAGE, "%s: the ring has no members", from);
}

/* With `writers: one`, only the leader knows the rates of writes and resyncs, and a spare does not even have keys. */
static int
check_asked(struct cli *cli, const json_t *roles, const struct rehearse_facts *facts)
{
	const json_t *first = json_array_get(roles, 0);

	if (strcmp(json_text(first, "role"), "leader") != 0)
		return cli_fail(cli, EXIT_USAGE, "the cluster has no leader at the moment; see `slipring status`");
	if (strcmp(json_text(first, "node_id"), facts->asked) != 0)
		return cli_fail(cli, EXIT_USAGE, "with writers: one, a rehearsal needs the figures of the leader. "
		    "Run it on %s, not on %s", json_text(first, "node_id"), facts->asked);
	return EXIT_OK;
}

static int
read_live(struct cli *cli, const json_t *live, struct rehearse_facts *facts)
{
	const json_t *ring = json_object_get(live, "ring"), *status = json_object_get(live, "status");
	uint16_t numbers[RING_MEMBERS_MAX];
	int code;

	snprintf(facts->asked, sizeof facts->asked, "%s", json_text(status, "node_id"));
	facts->epoch = (uint64_t)number_of(ring, "epoch");
	if (facts->epoch == 0)
		return cli_fail(cli, EXIT_USAGE,
		    "%s runs by itself or has not joined yet: there is no cluster to rehearse with", facts->asked);
	facts->copied = json_is_true(json_object_get(ring, "copied"));
	read_settings(live, facts);
	mapping_set_one_slot(json_is_array(json_object_get(ring, "roles")));
	code = mapping_has_one_slot() ? check_asked(cli, json_object_get(ring, "roles"), facts) : EXIT_OK;
	if (code == EXIT_OK)
		code = read_nodes(cli, live, facts, numbers);
	if (code == EXIT_OK)
		code = check_facts(cli, facts, number_of(ring, "replication_factor"));
	if (code != EXIT_OK)
		return code;
	facts->replication = (uint8_t)number_of(ring, "replication_factor");
	facts->runs = number_of(ring, "table_version") >= 2;
	read_owners(live, facts, numbers);
	read_sizes(live, facts);
	read_resync_rate(live, facts);
	return EXIT_OK;
}

int
rehearse_read_facts(struct cli *cli, struct rehearse_facts *facts)
{
	json_t *live = NULL;
	int code = live_get(cli, &live);

	if (code == EXIT_OK)
		code = read_live(cli, live, facts);
	json_decref(live);
	control_close(cli);
	return code;
}
