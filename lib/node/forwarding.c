/* Forwarding (forward/forward.h) in the core's round: operations sent to other nodes, and received from them. */
#include "base/mutation.h"
#include "node/state.h"

_Static_assert((int)BURST_MAX <= (int)NODE_MAILS_BURST, "an action has room for a worker's burst");

/* Whether the member has died or left, so that it will not answer pending requests. */
static bool
is_gone(const struct cluster_action *action)
{
	return action->news == CLUSTER_STATE && (action->state == PEER_DEAD || action->state == PEER_LEFT);
}

void
forwarding_on_action(struct node_logic *logic, const struct cluster_action *action)
{
	if (action->kind == CLUSTER_MESSAGE)
		forward_message(&logic->forward, logic->now, action->id, action->message);
	else if (action->kind == CLUSTER_LOST)
		forward_lost(&logic->forward, logic->now, action->tag);
	else if (action->kind == CLUSTER_NEWS && is_gone(action))
		forward_gone(&logic->forward, logic->now, action->id);
	else if (action->kind == CLUSTER_NEWS && action->news == CLUSTER_RESTARTED)
		forward_restarted(&logic->forward, logic->now, action->id);
}

/* Read repair: replicas are asked for keys that this node may have evicted, and the reads resume afterwards. */
static ON_CORE void
ask_replicas(struct node_logic *logic)
{
	struct forward_wanted wanted;
	uint64_t tag;

	for (; forward_repair_next(&logic->forward, logic->now, &wanted); logic->busy = true)
		if (!replication_repair_key(&logic->replication, logic->now, wanted.key, wanted.tag))
			forward_repair_done(&logic->forward, wanted.tag);
	for (; replication_next_repaired(&logic->replication, &tag); logic->busy = true)
		forward_repair_done(&logic->forward, tag);
}

void
forwarding_tick(struct node_logic *logic)
{
	ask_replicas(logic);
	forward_tick(&logic->forward, logic->now);
}

static enum forward_result
result_of(enum cluster_post posted)
{
	if (posted == CLUSTER_POST_OK)
		return FORWARD_SENT;
	return posted == CLUSTER_POST_BUSY ? FORWARD_BUSY : FORWARD_UNREACHABLE;
}

static ON_CORE void
post_messages(struct node_logic *logic)
{
	struct forward_post post;

	for (; forward_post(&logic->forward, logic->now, &post); logic->busy = true) {
		enum cluster_post posted =
		    cluster_post(logic->config.cluster, logic->now, post.member, post.head, post.body, post.tag);

		forward_posted(&logic->forward, logic->now, result_of(posted));
	}
}

/* The host runs other nodes' requests, and sends their answers to its clients, without waiting for its next round. */
static bool
is_for_host(const struct node_logic *logic, const struct mail *mail)
{
	return logic->config.hosted && mail->to == 0 && (mail->forwarded || mail->answered);
}

/* A deliberate bug. */
static ON_CORE void
take_back_unfinished(struct node_logic *logic)
{
	for (uint32_t i = 0; i < logic->hosted_count; i++)
		if (logic->mails[i]->forwarded && logic->mails[i]->room_since_ns != 0 && !logic->mails[i]->done)
			forward_take(&logic->forward, logic->now, logic->mails[i]);
}

bool
forwarding_send(struct node_logic *logic, struct node_action *action)
{
	struct mail *mail;

	if (MUTATED(&logic->forward.config, HOSTED_TAKEN_BACK))
		take_back_unfinished(logic);
	logic->hosted_count = 0;
	post_messages(logic);
	while (logic->hosted_count < BURST_MAX && (mail = forward_mail(&logic->forward)) != NULL) {
		if (is_for_host(logic, mail))
			logic->mails[logic->hosted_count++] = mail;
		else
			outgoing_add(logic, mail);
		logic->busy = true;
	}
	if (logic->hosted_count == 0)
		return false;
	*action = (struct node_action){ .kind = NODE_RUN_MAIL, .mails = logic->mails, .count = logic->hosted_count };
	return true;
}
