#include "proto/resp/commands/sentinel.h"

#include <stdio.h>

#include "proto/resp/commands/role.h"
#include "proto/resp/sentinel/failover.h"
#include "proto/resp/sentinel/view.h"

/* --- entries ---------------------------------------------------------------------------------- */

static void
put_field(struct resp_compose *c, const char *name, const char *value)
{
	resp_bulk_text(&c->out, name);
	resp_bulk_text(&c->out, value);
}

static void
put_number(struct resp_compose *c, const char *name, uint64_t value)
{
	resp_bulk_text(&c->out, name);
	resp_bulk_number(&c->out, value);
}

/* The core's clock may have been read later than this worker's. */
static uint64_t
down_ms(const struct resp_compose *c, const struct sentinel_node *node)
{
	const uint64_t now_ns = c->reply->now->mono_ns;

	return node->is_down && now_ns > node->down_ns ? (now_ns - node->down_ns) / NS_PER_MS : 0;
}

/*
 * Begins an entry that has `more` fields behind the common ones. Some clients skip a node for the flag s_down, others
 * only for the flag disconnected, and yet others only for the field s-down-time.
 */
static void
begin_entry(struct resp_compose *c, const char *name, const struct sentinel_node *node, const char *role, bool is_down,
    uint32_t more)
{
	char flags[sizeof "s_down,sentinel,disconnected"];

	snprintf(flags, sizeof flags, is_down ? "s_down,%s,disconnected" : "%s", role);
	resp_map(c, 5 + is_down + more);
	put_field(c, "name", name);
	put_field(c, "ip", node->host);
	put_number(c, "port", node->port);
	put_field(c, "runid", node->run_id);
	put_field(c, "flags", flags);
	if (is_down)
		put_number(c, "s-down-time", down_ms(c, node));
}

static void
put_master(struct resp_compose *c, const struct sentinel_view *view)
{
	const struct stream_facts *facts = c->reply->facts;
	const uint32_t others = sentinel_count_others(facts);

	begin_entry(c, facts->sentinel_name, &view->master, "master", false, 5);
	put_field(c, "role-reported", "master");
	put_number(c, "config-epoch", facts->ring ? facts->ring->leaders_epoch : 0);
	put_number(c, "num-slaves", view->replica_count);
	put_number(c, "num-other-sentinels", others);
	put_number(c, "quorum", (others + 1) / 2 + 1);
}

static void
put_masters(struct resp_compose *c, const struct sentinel_view *view)
{
	resp_array(&c->out, 1);
	put_master(c, view);
}

static void
put_address(struct resp_compose *c, const struct sentinel_view *view)
{
	resp_array(&c->out, 2);
	resp_bulk_text(&c->out, view->master.host);
	resp_bulk_number(&c->out, view->master.port);
}

static void
put_replicas(struct resp_compose *c, const struct sentinel_view *view)
{
	char name[SENTINEL_ADDRESS_SIZE];

	resp_array(&c->out, view->replica_count);
	for (const struct sentinel_node *node = view->replicas; node < view->replicas + view->replica_count; node++) {
		begin_entry(c, sentinel_address_text(node, name), node, "slave", node->is_down, 8);
		put_field(c, "role-reported", "slave");
		put_number(c, "master-link-down-time", down_ms(c, node));
		put_field(c, "master-link-status", node->is_down ? "err" : "ok");
		put_field(c, "master-host", view->master.host);
		put_number(c, "master-port", view->master.port);
		put_number(c, "slave-priority", SENTINEL_PRIORITY);
		put_number(c, "slave-repl-offset", node->is_down ? 0 : resp_replication_offset(c->reply->facts));
		put_number(c, "replica-announced", 1);
	}
}

/* Older versions of go-redis connect to an entry's name. */
static void
put_sentinels(struct resp_compose *c, const struct sentinel_view *view)
{
	char name[SENTINEL_ADDRESS_SIZE];
	struct sentinel_node other;

	(void)view;
	resp_array(&c->out, sentinel_count_others(c->reply->facts));
	for (uint32_t at = 0; sentinel_next_other(c->reply->facts, c->reply->facts->tls, &at, &other);)
		begin_entry(c, sentinel_address_text(&other, name), &other, "sentinel", other.is_down, 0);
}

/* Exporters ask this. A witness votes without being a Sentinel, so the node's condition decides, and not the count. */
static void
put_quorum(struct resp_compose *c, const struct sentinel_view *view)
{
	struct sentinel_node other;
	uint32_t usable = 1;

	(void)view;
	for (uint32_t at = 0; sentinel_next_other(c->reply->facts, c->reply->facts->tls, &at, &other);)
		usable += !other.is_down;
	if (c->reply->facts->condition == NODE_SERVING)
		resp_format(&c->out, "+OK %u usable Sentinels. This node reaches a majority\r\n", usable);
	else
		resp_format(&c->out, "-NOQUORUM %u usable Sentinels. This node reaches no majority\r\n", usable);
}

static void
put_id(struct resp_compose *c, const struct sentinel_view *view)
{
	char id[RESP_ID_SIZE];

	(void)view;
	resp_id_of(c->reply->facts->node_name, id);
	resp_bulk_text(&c->out, id);
}

/* No scripts notify anybody. */
static void
put_no_scripts(struct resp_compose *c, const struct sentinel_view *view)
{
	(void)view;
	resp_array(&c->out, 0);
}

/* --- SENTINEL --------------------------------------------------------------------------------- */

static void put_help(struct resp_compose *c, const struct sentinel_view *view);

static const struct subcommand {
	const char *name;
	bool takes_name; /* of the service */
	void (*put)(struct resp_compose *c, const struct sentinel_view *view);
	const char *summary; /* NULL: it is another name of the subcommand before it */
} subcommands[] = {
	{ "ckquorum", true, put_quorum, "OK if this node reaches a majority of its cluster" },
	{ "failover", true, sentinel_fail_over, "Make a replica the leader, without losing a write" },
	{ "get-master-addr-by-name", true, put_address, "The leader's host and port" },
	{ "get-primary-addr-by-name", true, put_address, NULL },
	{ "help", false, put_help, "List these subcommands" },
	{ "master", true, put_master, "The leader, with the numbers of replicas and Sentinels" },
	{ "primary", true, put_master, NULL },
	{ "masters", false, put_masters, "The same in a list, without a name" },
	{ "primaries", false, put_masters, NULL },
	{ "myid", false, put_id, "The id under which the other nodes list this one" },
	{ "pending-scripts", false, put_no_scripts, "An empty list" },
	{ "replicas", true, put_replicas, "The other nodes with copies; s_down marks one that is not in sync" },
	{ "slaves", true, put_replicas, NULL },
	{ "sentinels", true, put_sentinels, "The Sentinel ports of the other nodes" },
};
enum { SUBCOMMAND_COUNT = sizeof subcommands / sizeof *subcommands };

static void
put_help(struct resp_compose *c, const struct sentinel_view *view)
{
	uint32_t count = 1;

	(void)view;
	for (uint32_t i = 0; i < SUBCOMMAND_COUNT; i++)
		count += subcommands[i].summary ? 2 : 0;
	resp_array(&c->out, count);
	resp_simple(&c->out, "SENTINEL <subcommand>, which is one of these:");
	for (const struct subcommand *at = subcommands; at < subcommands + SUBCOMMAND_COUNT; at++) {
		if (!at->summary)
			continue;
		resp_text(&c->out, "+");
		resp_upper(&c->out, at->name);
		resp_format(&c->out, "%s\r\n+    %s.\r\n", at->takes_name ? " <name>" : "", at->summary);
	}
}

static const struct subcommand *
find_subcommand(struct view name)
{
	for (uint32_t i = 0; i < SUBCOMMAND_COUNT; i++)
		if (resp_is(name, subcommands[i].name))
			return &subcommands[i];
	return NULL;
}

/* Every handover is coordinated, so Valkey's option for that changes nothing. */
static bool
has_arity(const struct subcommand *subcommand, const struct resp_args *args)
{
	return args->count == 2u + subcommand->takes_name ||
	    (subcommand->put == sentinel_fail_over && args->count == 4 && resp_is(args->at[3], "coordinated"));
}

void
sentinel_answer(struct resp_compose *c, const struct resp_args *args)
{
	const struct stream_facts *facts = c->reply->facts;
	const struct subcommand *subcommand = args->count > 1 ? find_subcommand(args->at[1]) : NULL;
	struct sentinel_view view;

	if (!subcommand && args->count > 1) {
		resp_text(&c->out, "-ERR unknown subcommand '");
		resp_sent(&c->out, args->at[1], 128);
		resp_text(&c->out, "'; the nodes' settings configure Sentinel, and slipring status shows the cluster. "
		    "Try SENTINEL HELP.\r\n");
	} else if (!subcommand || !has_arity(subcommand, args)) {
		resp_format(&c->out, "-ERR wrong number of arguments for 'sentinel%s%s' command\r\n",
		    subcommand ? "|" : "", subcommand ? subcommand->name : "");
	} else if (!subcommand->takes_name || view_equal(args->at[2], view_text(facts->sentinel_name))) {
		sentinel_view_of(facts, facts->tls, &view);
		subcommand->put(c, &view);
	} else if (subcommand->put == put_address) {
		resp_null_array(c);
	} else {
		resp_format(&c->out, "-ERR No such master with that name; resp.sentinel_name is %s\r\n",
		    facts->sentinel_name);
	}
}

/* --- ROLE and INFO ---------------------------------------------------------------------------- */

void
sentinel_put_role(struct resp_compose *c)
{
	resp_array(&c->out, 2);
	resp_bulk_text(&c->out, "sentinel");
	resp_array(&c->out, 1);
	resp_bulk_text(&c->out, c->reply->facts->sentinel_name);
}

/* Clients and exporters tell a Sentinel by redis_mode. The text has nothing that SENTINEL does not show. */
void
sentinel_put_info(struct resp_compose *c)
{
	const struct stream_facts *facts = c->reply->facts;
	char address[SENTINEL_ADDRESS_SIZE];
	struct sentinel_view view;
	struct outq queue = { 0 };
	struct resp_out text;

	sentinel_view_of(facts, facts->tls, &view);
	resp_out_begin(&text, c->reply->blocks, &queue);
	resp_format(&text, "# Server\r\nredis_version:%s\r\nredis_mode:sentinel\r\ntcp_port:%u\r\n\r\n",
	    RESP_REDIS_VERSION, facts->client->peer.local_port);
	resp_format(&text, "# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\nmaster0:name=%s,status=ok,",
	    facts->sentinel_name);
	resp_format(&text, "address=%s,slaves=%u,sentinels=%u\r\n", sentinel_address_text(&view.master, address),
	    view.replica_count, sentinel_count_others(facts) + 1);
	resp_verbatim(c, &text);
}
