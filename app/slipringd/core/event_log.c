#include "slipringd/core/event_log.h"

#include <stdio.h>
#include <string.h>

#include "slipringd/config/compared.h"
#include "slipringd/log.h"

#define JOINING_LOG_NS (5 * NS_PER_SEC)

static const char *
state_name(uint8_t state)
{
	return state ? member_state_name(state) : "unknown";
}

void
event_log_convert(struct core_event *event, const struct cluster *cluster, const struct cluster_action *action)
{
	const struct member *member = members_find(&cluster->members, action->id);

	event->news = action->news;
	event->witness = member && member_is_witness(member);
	event->state = event->witness && action->state == PEER_LEAVING ? (uint8_t)PEER_ALIVE : action->state;
	event->state_before =
	    event->witness && action->state_before == PEER_LEAVING ? (uint8_t)PEER_ALIVE : action->state_before;
	event->is_planned = member && member_was_stopped(member);
	event->incarnation = action->incarnation;
	event->ns = action->ns;
	event->address = action->to;
	if (member)
		memcpy(event->id, member->record.id, sizeof event->id);
}

static void
log_member_state(const struct core_event *e)
{
	enum log_level level = e->state == PEER_SUSPECTED || e->state == PEER_DEAD ? LOG_LEVEL_WARN : LOG_LEVEL_INFO;
	const char *role = e->witness ? "witness " : "";

	if (e->state_before == 0)
		log_write(level, "cluster: %s%s is known, %s", role, e->id, state_name(e->state));
	else
		log_write(level, "cluster: %s%s is %s (was %s, incarnation %u)%s", role, e->id, state_name(e->state),
		    state_name(e->state_before), e->incarnation, e->is_planned ? "; it was asked to stop" : "");
}

void
event_log_write(const struct cluster_config *config, const struct core_event *e)
{
	static struct log_limit duplicates = LOG_LIMIT(10000);
	bool own = strcmp(e->id, config->id) == 0;
	char address[PEER_TEXT_SIZE];

	peer_text_print(&e->address, address);
	switch (e->news) {
	case CLUSTER_STATE:
		log_member_state(e);
		break;
	case CLUSTER_RESTARTED:
		log_info("cluster: %s has restarted", e->id);
		break;
	case CLUSTER_FORGOTTEN:
		log_info("cluster: %s is forgotten", e->id);
		break;
	case CLUSTER_DUPLICATE:
		log_limited(&duplicates, LOG_LEVEL_ERROR,
		    "cluster: another process, at %s, uses the node id %s%s; every node needs one of its own", address,
		    e->id, own ? ", which is this node's" : "");
		break;
	case CLUSTER_REFUSED:
		log_error("cluster %s does not let this node in: the node id %s belongs to another process, at %s, or "
			  "the cluster is full; give it another node_id",
		    config->name, config->id, address);
		break;
	case CLUSTER_TOO_OLD:
		log_error("cluster: the node at %s is ignored, because its release is below the cluster's minimum "
		    "feature level; upgrade it", address);
		break;
	case CLUSTER_BELOW_FLOOR:
		log_error("cluster: %s, at %s, runs a release before 0.4.0, so this node cannot join it. Upgrade all "
		    "nodes to 0.4.0 first, or stop them all and start them with this release", e->id, address);
		break;
	case CLUSTER_PAUSED:
		log_warn("cluster: this process was stopped for %llu ms", (unsigned long long)(e->ns / NS_PER_MS));
		break;
	case CLUSTER_WEAKER: /* event_log_weaker() */
	case CLUSTER_LEFT:
		break; /* logged by the code that requested the leave */
	case CLUSTER_PROBED:
		log_debug("cluster: %s answered a probe after %llu us", e->id, (unsigned long long)(e->ns / NS_PER_US));
		break;
	default:
		log_info("cluster %s: epoch %llu", config->name, (unsigned long long)e->epoch);
	}
}

void
event_log_check_address(const struct core_config *config, const struct core_event *e)
{
	bool arrived = (e->news == CLUSTER_STATE && e->state_before == 0) || e->news == CLUSTER_RESTARTED;
	const char *conflict = resolver_conflict(config->family, &config->cluster.address, &e->address);
	char address[PEER_TEXT_SIZE];

	if (!arrived || e->state >= PEER_DEAD || !conflict)
		return;
	peer_text_print(&e->address, address);
	log_error("cluster: %s is at %s, but %s", e->id, address, conflict);
}

/* --- while joining ----------------------------------------------------------------------------- */

static bool
is_heard(const struct cluster *c, const struct peer_address *address)
{
	if (peer_address_equal(address, &c->config.address))
		return true;
	for (uint16_t i = 0; i < c->members.count; i++)
		if (members_at(&c->members, i)->heard_ns &&
		    peer_address_equal(&members_at(&c->members, i)->record.address, address))
			return true;
	return false;
}

/* Lists as many unresponsive seeds as fit, e.g. "10.9.0.3:7946, cache9.example (no address)". */
static void
silent_text(
    const struct cluster *cluster, const char hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE], char *text, size_t size)
{
	const struct cluster_config *config = &cluster->config;
	char address[PEER_TEXT_SIZE];
	size_t at = 0;

	text[0] = '\0';
	for (uint8_t i = 0; i < config->seed_count && at < size; i++) {
		if (is_heard(cluster, &config->seeds[i]))
			continue;
		peer_text_print(&config->seeds[i], address);
		at += (size_t)snprintf(text + at, size - at, "%s%s%s", at ? ", " : "",
		    resolver_is_nowhere(&config->seeds[i]) ? hosts[i] : address,
		    resolver_is_nowhere(&config->seeds[i]) ? " (no address)" : "");
	}
}

void
event_log_joining(
    const struct cluster *cluster, const char hosts[RESOLVER_NAMES_MAX][VALUE_ITEM_SIZE], uint64_t *due_ns)
{
	const struct cluster_config *config = &cluster->config;
	uint8_t founders = cluster->authority.config.founder_count;
	char silent[256];

	if (*due_ns == 0)
		*due_ns = cluster->now_ns + JOINING_LOG_NS;
	if (cluster->now_ns < *due_ns)
		return;
	*due_ns = cluster->now_ns + 2 * JOINING_LOG_NS;
	silent_text(cluster, hosts, silent, sizeof silent);
	log_warn("cluster %s: not let in yet; of %u seeds %s did not answer (their address, cluster.name, the key, "
		 "writers?); a new cluster needs %u of %u founders, which are the seeds and this node",
	    config->name, config->seed_count, *silent ? silent : "none", founders / 2u + 1u, founders);
	if (*silent && sock_ip_is_loopback(config->address.ip))
		log_warn("cluster %s: a node that was started without cluster settings does not listen for others; "
		    "start the first node with --join localhost too", config->name);
}

/* --- packets that cannot be read ----------------------------------------------------------------- */

/*
 * Allows a line every 30 s for the same address, but after 1 s for a different one. Noise from one source must not hide
 * a node that is trying to join.
 */
static bool
is_due(uint64_t now_ns, const uint8_t ip[16])
{
	static uint64_t logged_ns;
	static uint8_t logged_ip[16];
	uint64_t wait_ns = (memcmp(logged_ip, ip, sizeof logged_ip) == 0 ? 30 : 1) * NS_PER_SEC;

	if (logged_ns && now_ns - logged_ns < wait_ns)
		return false;
	logged_ns = now_ns;
	memcpy(logged_ip, ip, sizeof logged_ip);
	return true;
}

void
event_log_unreadable(const struct cluster_config *config, enum envelope_verdict verdict,
    const struct peer_address *from, uint64_t now_ns)
{
	char address[PEER_TEXT_SIZE];
	const char *why = NULL;

	if (verdict == ENVELOPE_KEY_UNKNOWN)
		why = "are encrypted with a key that this node does not have: compare cluster.key_file of both, and "
		      "while keys are changed, cluster.previous_key_file";
	else if (verdict == ENVELOPE_FORGED)
		why = "cannot be decrypted with this node's key: compare cluster.key_file and cluster.name of both";
	else if (verdict == ENVELOPE_CLEAR)
		why = "are clear text where this node has a key, or the other way round: compare cluster.key_file and "
		      "cluster.insecure of both";
	else if (verdict == ENVELOPE_MAPPING && mapping_has_one_slot())
		why = "are refused, because this node has writers: one and their sender has not. Give all nodes and "
		      "witnesses the same setting, and a release that allows it in a cluster";
	else if (verdict == ENVELOPE_MAPPING)
		why = "are refused, because their sender has writers: one and this node has not. Give all nodes and "
		      "witnesses the same setting";
	if (!why || !is_due(now_ns, from->ip))
		return;
	peer_text_print(from, address);
	log_warn("cluster %s: packets from %s %s", config->name, address, why);
}

void
event_log_weaker(const struct cluster *cluster, const struct core_event *event)
{
	struct setting_difference found;
	char address[PEER_TEXT_SIZE];

	if (!compared_find_weakness(&cluster->config.settings, &cluster->stricter, &found))
		return;
	peer_text_print(&event->address, address);
	log_error("cluster: this node does not join, because it would weaken what the cluster promises: %s is %s here, "
	    "but %s on the node at %s. Give all nodes the same value", found.name, found.own, found.other, address);
}
