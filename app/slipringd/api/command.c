/* The POST routes under /cluster: orders for the control core, which acts later. */
#include <string.h>

#include "slipringd/api/cluster.h"
#include "slipringd/api/disks.h"
#include "slipringd/api/roles.h"
#include "slipringd/log.h"
#include "slipringd/core/peer_text.h"

enum { ACCEPTED = 202, PEER_PORT = 7946 };

/* --- what each command wants ----------------------------------------------------------- */

/* The one member of the body's object, a text; NULL: refused. Lives as long as *body. */
static const char *
read_member(const struct http_request *request, struct http_reply *reply, const char *name, json_t **body)
{
	*body = json_loadb(request->body, request->body_len, JSON_REJECT_DUPLICATES, NULL);
	const char *text = json_string_value(json_object_get(*body, name));

	if (text && json_object_size(*body) == 1)
		return text;
	http_refuse(reply, REFUSAL_BAD_REQUEST, strcmp(name, "address") == 0 ?
	    "the body must be JSON, {\"address\": \"ADDRESS:PORT\"}" : strcmp(name, "history") == 0 ?
	    "the body must be JSON, {\"history\": \"ID\"}" : "the body must be JSON, {\"node_id\": \"NAME\"}");
	return NULL;
}

static bool
read_join(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	const struct core_config *core = &node_config(view->config->node)->core;
	json_t *body;
	const char *text = read_member(request, reply, "address", &body);
	const char *problem = NULL;
	struct why why;

	if (text && !peer_text_address(text, PEER_PORT, &command->address, &why))
		problem = why.text;
	else if (text)
		problem = resolver_conflict(core->family, &core->cluster.address, &command->address);
	if (problem)
		http_refuse(reply, REFUSAL_BAD_ADDRESS, problem);
	json_decref(body);
	return text && !problem;
}

/* Returns the member that the body names, and sets command->id. NULL: the request is refused. */
static const struct cluster_member_view *
read_node(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	json_t *body;
	const char *text = read_member(request, reply, "node_id", &body);
	const struct cluster_member_view *member = text ? api_view_find(view, text) : NULL;

	if (member)
		command->id = ring_member_id(text, strlen(text));
	else if (text)
		http_refuse(reply, REFUSAL_UNKNOWN_NODE, "no member has this node_id; see /cluster/members");
	json_decref(body);
	return member;
}

static bool
read_probe(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	const struct cluster_member_view *member = read_node(view, request, reply, command);

	if (member && member->self)
		http_refuse(reply, REFUSAL_IS_THIS_NODE, "a node cannot probe itself");
	return member && !member->self;
}

static bool
read_dismiss(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	const struct cluster_member_view *member = read_node(view, request, reply, command);

	if (member && member->state < PEER_SUSPECTED)
		http_refuse(reply, REFUSAL_NOT_AWAITED, "the node runs; to remove it, run `slipring leave` on it");
	else if (member && member->awaited_ns == 0)
		http_refuse(reply, REFUSAL_NOT_AWAITED, "the cluster does not wait for this node. Its slots move after "
		    "cluster.dead_delay, if enough nodes are left; see `slipring status`");
	return member && member->awaited_ns != 0;
}

static bool
read_failover(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	const char *objection;

	if (request->body_len > 0 && !read_node(view, request, reply, command))
		return false;
	objection = api_roles_objection(view, command->id);
	if (objection)
		http_refuse(reply, REFUSAL_CANNOT_LEAD, objection);
	return !objection;
}

static bool
read_keep(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	json_t *body;
	const char *text = read_member(request, reply, "history", &body);
	bool is_known = text && api_disks_may_keep(view, text, &command->id, reply);

	json_decref(body);
	return is_known;
}

/* A node that has left hears nobody any more: a join would be accepted, and nothing come of it. */
static bool
may_join(const struct api_view *view, struct http_reply *reply)
{
	if (view->now.phase < CORE_LEAVING)
		return true;
	http_refuse(reply, REFUSAL_NOT_MEMBER, view->now.phase == CORE_LEAVING ?
	    "the node is leaving; once it has left, restart its process to join again" :
	    "the node has left its cluster; restart its process to join again");
	return false;
}

/* Whether the node is in a phase from which it can leave, drain or take that back. */
static bool
may_go(const struct api_view *view, bool leave, struct http_reply *reply)
{
	enum core_phase phase = view->now.phase;

	if (phase == CORE_MEMBER || phase == CORE_DRAINING || (leave && phase == CORE_LEAVING))
		return true;
	http_refuse(reply, REFUSAL_NOT_MEMBER, phase == CORE_JOINING ? "the node has not joined yet" :
	    phase == CORE_REFUSED ? "the cluster has refused this node" : "the node is leaving, or has left");
	return false;
}

static bool
read_command(const struct api_view *view, const struct http_request *request, struct http_reply *reply,
    struct core_command *command)
{
	switch (request->route) {
	case ROUTE_CLUSTER_JOIN:
		command->kind = CLUSTER_JOIN;
		return may_join(view, reply) && read_join(view, request, reply, command);
	case ROUTE_CLUSTER_PROBE:
		command->kind = CLUSTER_PROBE;
		return read_probe(view, request, reply, command);
	case ROUTE_CLUSTER_DISMISS:
		command->kind = CLUSTER_DISMISS;
		return read_dismiss(view, request, reply, command);
	case ROUTE_CLUSTER_FAILOVER:
		command->kind = CLUSTER_HANDOVER;
		return read_failover(view, request, reply, command);
	case ROUTE_CLUSTER_PAUSE:
	case ROUTE_CLUSTER_RESUME:
		command->order = request->route == ROUTE_CLUSTER_PAUSE ? CORE_PAUSE : CORE_RESUME;
		return true;
	case ROUTE_CLUSTER_STOP:
		command->order = CORE_STOP_CLUSTER;
		return api_disks_may_stop(view, reply);
	case ROUTE_CLUSTER_RECOVER:
		command->order = CORE_ACCEPT_LOSS;
		return api_disks_may_recover(view, reply);
	case ROUTE_CLUSTER_KEEP:
		command->kind = CLUSTER_KEEP;
		return read_keep(view, request, reply, command);
	case ROUTE_CLUSTER_LEAVE:
		command->kind = CLUSTER_LEAVE;
		return may_go(view, true, reply);
	default:
		command->kind = request->route == ROUTE_CLUSTER_DRAIN ? CLUSTER_DRAIN : CLUSTER_UNDRAIN;
		return may_go(view, false, reply);
	}
}

void
api_cluster_command(struct api_view *view, const struct http_request *request, struct http_reply *reply)
{
	struct core_command command = { 0 };

	if (!view->core) {
		http_refuse(reply, REFUSAL_NOT_CLUSTERED,
		    "this node is standalone; set cluster.enabled to run it in a cluster");
		return;
	}
	api_view_take(view);
	if (!read_command(view, request, reply, &command))
		return;
	if (!core_command(view->core, &command)) {
		http_refuse(reply, REFUSAL_BUSY, "the control core's command queue is full; try again (http_queue)");
		return;
	}
	log_info("%s requested by %s %s", routes[request->route].path, request->who.by, request->who.name);
	reply->status = ACCEPTED;
	reply->json = json_pack("{s:b, s:s}", "accepted", 1, "look_at",
	    request->route == ROUTE_CLUSTER_PROBE ? "/cluster/events" : "/cluster/status");
}
