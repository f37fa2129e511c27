/*
 * introspect.c - the subcommands of PUBSUB.
 *
 * They describe this node, as in Redis Cluster. But on a port that forwards, NUMSUB and SHARDNUMSUB add up all nodes:
 * its clients take the cluster for one server, and socket.io learns from NUMSUB how many servers will answer it.
 * A cluster-aware client adds up all addresses of the slot map, so a node counts at only one of its two (cluster.c).
 */
#include "proto/resp/commands/members.h"
#include "proto/resp/commands/pubsub.h"

enum { WORK_PER_NAME = 128 };

static enum channel_kind
kind_of(enum resp_verb verb)
{
	return verb == RESP_PUBSUB_SHARDCHANNELS || verb == RESP_PUBSUB_SHARDNUMSUB ? CHANNEL_SHARDED : CHANNEL_PLAIN;
}

void
resp_parse_pubsub(struct resp_parse *p)
{
	if (!p->pass->facts->pubsub)
		resp_refuse(p, RESP_REPLY_NO_PUBSUB);
	else
		resp_refuse(p, p->args.count > 3 ? RESP_REPLY_SUB_ARITY : RESP_REPLY_COMPOSED);
}

void
resp_compose_pubsub_numpat(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_integer(&c->out, c->reply->facts->pubsub->broker->names[CHANNEL_PATTERN]);
}

/* In Redis not even a star matches the empty name. */
static bool
matches(struct view pattern, struct view name, struct glob_effort *effort)
{
	return name.len == 0 ? pattern.len == 0 : glob_matches(pattern, name, false, effort);
}

void
resp_compose_pubsub_channels(struct resp_compose *c, const struct resp_run *run)
{
	struct glob_effort effort = { 0 };
	struct outq queue = { 0 };
	struct broker_walk walk;
	struct resp_args args;
	struct resp_out names;
	uint64_t count = 0;
	struct view name;

	resp_args_of(c, run, &args);
	resp_out_begin(&names, c->reply->blocks, &queue);
	walk = broker_walk_begin(c->reply->facts->pubsub->broker, kind_of(run->command->verb));
	while (broker_walk_next(&walk, &name)) {
		c->reply->work += WORK_PER_NAME + name.len;
		if (args.count == 3 && !matches(args.at[2], name, &effort))
			continue;
		resp_bulk(&names, name);
		count++;
	}
	if (!effort.too_much) {
		resp_put_gathered(c, &names, count);
		return;
	}
	outq_clear(c->reply->blocks, &queue);
	resp_reply(c, RESP_REPLY_PATTERN_TOO_SLOW);
}

/* --- NUMSUB, SHARDNUMSUB ---------------------------------------------------------------------- */

/*
 * For the whole cluster, each pass asks some members about one channel. Its first request is for this node, and has the
 * channel as its value and one of these as its `length`.
 */
enum count_step { COUNT_HERE, COUNT_NOWHERE, COUNT_GOES_ON, COUNT_ENDS_CHANNEL };

static void
ask_cluster(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct resp_walk walk = resp_walk_from(&p->args, 2);
	struct request *first = resp_request(p, OP_NONE);

	if (memory->next != 0) {
		walk.index = memory->next;
		walk.at = memory->next_at;
	}
	CHECK(resp_walk_next(&walk, &first->value));
	memory->total = p->args.count - 2;
	first->length = resp_ask_members(p, OP_SUBSCRIBERS) ? COUNT_ENDS_CHANNEL : COUNT_GOES_ON;
	for (struct request *request = first + 1; request < p->pass->requests + p->pass->count; request++) {
		request->value = first->value;
		request->client_flags = kind_of(p->command->verb) == CHANNEL_SHARDED;
	}
	if (first->length == COUNT_ENDS_CHANNEL) {
		memory->next = walk.index;
		memory->next_at = walk.at;
		memory->cursor = 0;
	}
	p->stop = true;
}

/* Clients send READONLY to the addresses that are listed as replicas. */
static bool
is_asked_as_replica(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	return facts->ring && !facts->redirect && (p->state->mode & RESP_MODE_READONLY) &&
	    facts->self != RING_NOBODY && stream_replica_port(facts, &facts->nodes[facts->self]) != 0;
}

void
resp_parse_pubsub_numsub(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	if (resp_goes_on(p)) {
		if (!resp_is_over(p) && resp_room(p, FRAME_OPS_MAX))
			ask_cluster(p);
	} else if (facts->pubsub && is_asked_as_replica(p)) {
		resp_request(p, OP_NONE)->length = COUNT_NOWHERE;
	} else if (facts->pubsub && facts->ring && !facts->redirect && p->args.count > 2) {
		resp_go_on(p);
	} else {
		resp_refuse(p, facts->pubsub ? RESP_REPLY_COMPOSED : RESP_REPLY_NO_PUBSUB);
	}
}

static uint32_t
count_here(const struct resp_compose *c, struct view channel)
{
	struct pubsub *pubsub = c->reply->facts->pubsub;
	const struct channel_name name = pubsub_name(pubsub, kind_of(c->run->command->verb), channel);

	return broker_subscribers(pubsub->broker, &name);
}

static void
add_answers(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_out counts;

	resp_add_members(memory, run);
	resp_out_begin(&counts, c->reply->blocks, &memory->gathered);
	if (run->requests->length == COUNT_ENDS_CHANNEL) {
		resp_bulk(&counts, run->requests->value);
		resp_integer(&counts, (int64_t)(memory->sum + count_here(c, run->requests->value)));
		resp_flush(&counts);
		memory->sum = 0;
		memory->done++;
	}
	memory->finished = memory->failed || counts.failed || memory->done == memory->total;
	if (memory->failed) {
		outq_clear(c->reply->blocks, &memory->gathered);
		resp_reply(c, RESP_REPLY_SUBSCRIBERS_UNKNOWN);
	} else if (memory->finished) {
		resp_put_gathered(c, &counts, 2ull * memory->total);
	}
}

void
resp_compose_pubsub_numsub(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	struct view channel;

	if (run->requests->length >= COUNT_GOES_ON) {
		add_answers(c, run);
		return;
	}
	resp_args_of(c, run, &args);
	resp_array(&c->out, 2ull * (args.count - 2));
	for (struct resp_walk walk = resp_walk_from(&args, 2); resp_walk_next(&walk, &channel);) {
		resp_bulk(&c->out, channel);
		resp_integer(&c->out, run->requests->length == COUNT_HERE ? count_here(c, channel) : 0);
	}
}
