#include "slipringd/config/compose_addresses.h"

#include <ifaddrs.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/endpoint.h"
#include "slipringd/clock.h"
#include "slipringd/log.h"
#include "sock/address.h"

/* Kubernetes' name servers cache an answer for 30 s. */
enum { OWN_NAME_TIMEOUT_S = 60 };

_Static_assert((int)VALUE_LIST_MAX <= (int)CLUSTER_SEEDS_MAX, "every seed of the configuration fits");

struct composer {
	const struct config *config;
	struct core_config *core;
	struct problems *problems; /* NULL: the node is starting */
	struct error *error;
	uint64_t deadline_ms;      /* when to stop waiting for the node's own names to resolve */
	char own_host[PEER_HOST_MAX + 1]; /* of the gossip address */
};

static void
report_warning(const struct composer *c, const char *text)
{
	if (c->problems)
		problems_add(c->problems, true, "%s", text);
	else
		log_warn("%s", text);
}

static bool
is_name(const char *host)
{
	uint8_t ip[16];

	return !sock_ip_parse(host, ip);
}

/* For the message about a name without an address, which may have one of the other family. */
static const char *
only_family(const struct composer *c)
{
	if (c->core->family == RESOLVER_IPV4_ONLY)
		return "IPv4: ";
	return c->core->family == RESOLVER_IPV6_ONLY ? "IPv6: " : "";
}

/* --- the node's own names ------------------------------------------------------------ */

enum owner { OWNER_UNKNOWN, OWNER_THIS_MACHINE, OWNER_ANOTHER };

/* A test with bind() would not work: with ip_nonlocal_bind it succeeds for every address. */
static enum owner
owner_of(const uint8_t ip[16])
{
	enum owner owner = OWNER_ANOTHER;
	struct ifaddrs *list;

	if (sock_ip_is_loopback(ip))
		return OWNER_THIS_MACHINE;
	if (getifaddrs(&list) != 0)
		return OWNER_UNKNOWN;
	for (const struct ifaddrs *at = list; at; at = at->ifa_next) {
		int family = at->ifa_addr ? at->ifa_addr->sa_family : AF_UNSPEC;
		union sock_address address;
		uint8_t own[16];

		if (family != AF_INET && family != AF_INET6)
			continue;
		memcpy(&address, at->ifa_addr, family == AF_INET ? sizeof address.v4 : sizeof address.v6);
		sock_address_read(&address, own);
		if (memcmp(own, ip, sizeof own) == 0)
			owner = OWNER_THIS_MACHINE;
	}
	freeifaddrs(list);
	return owner;
}

/*
 * Detects a stale DNS answer. After a pod is replaced, its name resolves to the old pod until caches expire. Only names
 * that begin with this machine's host name are checked, as a pod's does: other names may resolve elsewhere on purpose,
 * e.g. behind NAT. A node with a network card is skipped, because the kernel never has its address.
 */
static bool
is_outdated(const struct composer *c, const char *host, const uint8_t ip[16])
{
	size_t len = strcspn(host, ".");
	char machine[256] = "";

	if (config_has_card(c->config) || gethostname(machine, sizeof machine - 1) != 0)
		return false;
	return strcspn(machine, ".") == len && strncasecmp(machine, host, len) == 0 && owner_of(ip) == OWNER_ANOTHER;
}

/* Returns false if SIGTERM or SIGINT arrived. */
static bool
sleep_ms(uint32_t ms)
{
	const struct timespec timeout = { ms / 1000, (long)(ms % 1000) * 1000000 };
	sigset_t stop;

	sigemptyset(&stop);
	sigaddset(&stop, SIGTERM);
	sigaddset(&stop, SIGINT);
	return sigtimedwait(&stop, NULL, &timeout) < 0;
}

enum answer { ANSWER_GOOD, ANSWER_NONE, ANSWER_OUTDATED };
enum { PROBLEM_SIZE = 320 };

static enum answer
lookup_own_name(const struct composer *c, const char *key, const char *host, struct peer_address *address,
    char problem[PROBLEM_SIZE])
{
	int failed = resolver_ask(host, c->core->family, address);
	char ip[PEER_TEXT_SIZE];

	if (failed) {
		snprintf(problem, PROBLEM_SIZE, "%.24s: this node's name %.127s has no address (%s%.60s)", key, host,
		    only_family(c), resolver_strerror(failed));
		return ANSWER_NONE;
	}
	if (!is_outdated(c, host, address->ip))
		return ANSWER_GOOD;
	peer_text_print_ip(address->ip, ip);
	snprintf(problem, PROBLEM_SIZE, "%.24s: this node's name %.127s resolves to %s, which this machine lacks",
	    key, host, ip);
	return ANSWER_OUTDATED;
}

/* Sets address->ip. A container may start before its name is published. */
static enum status
resolve_own(const struct composer *c, const char *key, const char *host, struct peer_address *address)
{
	char problem[PROBLEM_SIZE];
	enum answer answer = lookup_own_name(c, key, host, address, problem);

	if (answer == ANSWER_GOOD)
		return STATUS_OK;
	if (c->problems) {
		report_warning(c, problem);
		if (answer == ANSWER_NONE)
			resolver_nowhere(host, address);
		return STATUS_OK;
	}
	log_warn("%s; waiting up to %d s for that to change", problem, OWN_NAME_TIMEOUT_S);
	for (uint32_t steps = 1; answer != ANSWER_GOOD && clock_ms() < c->deadline_ms;) {
		if (!sleep_ms(steps * RESOLVER_STEP_MS))
			return error_set(c->error, STATUS_UNAVAILABLE, "stopped while waiting for the name %s", host);
		answer = lookup_own_name(c, key, host, address, problem);
		steps = resolver_back_off(steps);
	}
	if (answer == ANSWER_NONE)
		return error_set(c->error, STATUS_UNAVAILABLE, "%s; correct the name, or give an address", problem);
	if (answer == ANSWER_OUTDATED)
		log_warn("%s; it is advertised anyway. Give the address instead of the name to skip the wait", problem);
	return STATUS_OK;
}

/* --- what the node advertises -------------------------------------------------------- */

static bool
is_address_of_seed(const struct config *config, const uint8_t ip[16])
{
	struct peer_text seed;
	uint8_t seed_ip[16];
	struct why why;

	for (uint32_t i = 0; i < config->cluster_seed_nodes.count; i++)
		if (peer_text_parse(config->cluster_seed_nodes.values[i], 0, &seed, &why) &&
		    sock_ip_parse(seed.host, seed_ip) && memcmp(seed_ip, ip, sizeof seed_ip) == 0)
			return true;
	return false;
}

/*
 * The address of sockets.bind to advertise: one that other machines can reach, if there is any. Among those, a seed's
 * address comes first, because a node that is a seed under another address than its own waits for itself as a founder.
 */
static const char *
main_bind(const struct config *config)
{
	const char *best = config->sockets_bind.values[0];
	int best_rank = 0;
	uint8_t ip[16];

	for (uint32_t i = 0; i < config->sockets_bind.count; i++) {
		const char *text = config->sockets_bind.values[i];
		int rank = sock_ip_parse(text, ip) ? 2 * !sock_ip_is_loopback(ip) + is_address_of_seed(config, ip) : 0;

		if (rank > best_rank) {
			best = text;
			best_rank = rank;
		}
	}
	return best;
}

/* A node on sockets reaches the families that it listens on, and prefers that of its main address. */
static enum resolver_family
family_of(const struct config *config)
{
	const struct texts *bind = &config->sockets_bind;
	bool ipv6 = strchr(main_bind(config), ':') != NULL;

	if (config_has_card(config))
		return RESOLVER_IPV4_ONLY;
	for (uint32_t i = 0; i < bind->count; i++)
		if ((strchr(bind->values[i], ':') != NULL) != ipv6)
			return ipv6 ? RESOLVER_IPV6_FIRST : RESOLVER_IPV4_FIRST;
	return ipv6 ? RESOLVER_IPV6_ONLY : RESOLVER_IPV4_ONLY;
}

/* Finds the seed that is this node: it has the node's port, and an address of this machine. */
static bool
find_own_seed(const struct composer *c, char host[PEER_HOST_MAX + 1])
{
	const struct texts *seeds = &c->config->cluster_seed_nodes;
	struct peer_address address;
	struct peer_text seed;
	struct why why;

	for (uint32_t i = 0; i < seeds->count; i++) {
		if (!peer_text_parse(seeds->values[i], (uint16_t)c->config->cluster_port, &seed, &why) ||
		    seed.port != c->config->cluster_port || !resolver_lookup(seed.host, c->core->family, &address) ||
		    owner_of(address.ip) != OWNER_THIS_MACHINE)
			continue;
		memcpy(host, seed.host, sizeof seed.host);
		return true;
	}
	return false;
}

static void
default_host(const struct composer *c, char host[PEER_HOST_MAX + 1])
{
	uint8_t ip[16];

	endpoint_map_ipv4(ip, c->config->ipv4.address);
	if (config_has_card(c->config) || (sock_ip_parse(main_bind(c->config), ip) && !sock_ip_is_wildcard(ip)))
		peer_text_print_ip(ip, host);
	else if (!find_own_seed(c, host) && gethostname(host, PEER_HOST_MAX) != 0)
		snprintf(host, PEER_HOST_MAX + 1, "localhost");
}

static bool
is_bound(const struct config *config, const uint8_t ip[16])
{
	uint8_t bound[16];

	for (uint32_t i = 0; i < config->sockets_bind.count; i++)
		if (sock_ip_parse(config->sockets_bind.values[i], bound) &&
		    endpoint_is_mapped(bound) == endpoint_is_mapped(ip) &&
		    (sock_ip_is_wildcard(bound) || memcmp(bound, ip, sizeof bound) == 0))
			return true;
	return false;
}

/*
 * Checks that the node listens on its gossip address. A different port or another machine's address is accepted,
 * because it may be forwarded to the node.
 */
static enum status
check_gossip(const struct composer *c)
{
	const struct peer_address *address = &c->core->cluster.address;
	char ip[SOCK_ADDRESS_TEXT_SIZE];

	if (config_has_card(c->config) && is_name(c->own_host) && sock_ip_is_loopback(address->ip))
		return error_set(c->error, STATUS_INVALID,
		    "cluster.gossip_addr: %s resolves to a loopback address; it must resolve to the address in ipv4 "
		    "(see /etc/hosts)",
		    c->own_host);
	if (config_has_card(c->config) || address->port != c->config->cluster_port || is_bound(c->config, address->ip))
		return STATUS_OK;
	if (owner_of(address->ip) != OWNER_THIS_MACHINE && !config_is_loopback(c->config))
		return STATUS_OK;
	sock_ip_print(address->ip, 0, ip);
	return error_set(c->error, STATUS_INVALID, "cluster.gossip_addr: other nodes would look for this one at %s, "
	    "where it does not listen; add that address to sockets.bind", ip);
}

static enum status
compose_gossip(struct composer *c)
{
	static const char key[] = "cluster.gossip_addr";
	const char *text = c->config->cluster_gossip_addr;
	struct cluster_config *cluster = &c->core->cluster;
	struct peer_text own = { .port = (uint16_t)c->config->cluster_port };
	struct why why;

	if (!*text)
		default_host(c, own.host);
	else if (!peer_text_host(text, own.port, &own, &why))
		return error_set(c->error, STATUS_INVALID, "%s: %s", key, why.text);
	memcpy(c->own_host, own.host, sizeof c->own_host);
	cluster->address.port = own.port;
	if (resolve_own(c, key, own.host, &cluster->address) != STATUS_OK)
		return c->error->status;
	if (*text && is_name(own.host))
		memcpy(cluster->clients.host, own.host, sizeof own.host);
	if (resolver_is_nowhere(&cluster->address))
		return STATUS_OK;
	if (c->core->family == RESOLVER_IPV4_FIRST || c->core->family == RESOLVER_IPV6_FIRST)
		c->core->family = endpoint_is_mapped(cluster->address.ip) ? RESOLVER_IPV4_FIRST : RESOLVER_IPV6_FIRST;
	return check_gossip(c);
}

/* For clients, cluster.api_addr takes precedence over the name in the gossip address. */
static enum status
compose_api(const struct composer *c)
{
	static const char key[] = "cluster.api_addr";
	const char *text = c->config->cluster_api_addr;
	struct cluster_config *cluster = &c->core->cluster;
	struct peer_text own;
	struct why why;

	cluster->api = cluster->address;
	cluster->api.port = (uint16_t)c->config->native_port;
	if (config_has_card(c->config))
		endpoint_map_ipv4(cluster->api.ip, c->config->ipv4.address);
	if (!*text)
		return STATUS_OK;
	if (!peer_text_host(text, cluster->api.port, &own, &why))
		return error_set(c->error, STATUS_INVALID, "%s: %s", key, why.text);
	cluster->api.port = own.port;
	snprintf(cluster->clients.host, sizeof cluster->clients.host, "%s", is_name(own.host) ? own.host : "");
	return resolve_own(c, key, own.host, &cluster->api);
}

static enum status
compose_client_host(const struct composer *c)
{
	struct peer_clients *clients = &c->core->cluster.clients;
	const char *text = c->config->cluster_client_host;
	struct why why;

	clients->known = true;
	if (*text && !peer_text_bare_host(text, clients->host, &why))
		return error_set(c->error, STATUS_INVALID, "cluster.client_host: %s", why.text);
	return STATUS_OK;
}

/* --- seeds --------------------------------------------------------------------------- */

/* A name without an address is only a warning, because the control core's resolver keeps retrying it. */
static void
resolve_seed(const struct composer *c, const char *host, struct peer_address *address)
{
	int failed = resolver_ask(host, c->core->family, address);
	char text[PROBLEM_SIZE];

	if (!failed)
		return;
	snprintf(text, sizeof text,
	    "cluster.seed_nodes: %.63s has no address now (%s%.60s); it will be retried, and counts as a founder "
	    "meanwhile",
	    host, only_family(c), resolver_strerror(failed));
	resolver_nowhere(host, address);
	report_warning(c, text);
}

static enum status
compose_seed(const struct composer *c, uint32_t i)
{
	struct core_config *core = c->core;
	struct peer_address *address = &core->cluster.seeds[i];
	const char *text = c->config->cluster_seed_nodes.values[i], *conflict;
	struct peer_text seed;
	struct why why;

	if (!peer_text_parse(text, (uint16_t)c->config->cluster_port, &seed, &why))
		return error_set(c->error, STATUS_INVALID, "cluster.seed_nodes: %s", why.text);
	memcpy(core->seed_ids[i], seed.id, sizeof seed.id);
	*address = core->cluster.address;
	address->port = seed.port;
	if (strcasecmp(seed.host, c->own_host) == 0)
		return STATUS_OK;
	if (is_name(seed.host))
		snprintf(core->seed_hosts[i], sizeof core->seed_hosts[i], "%.*s", VALUE_ITEM_SIZE - 1, seed.host);
	resolve_seed(c, seed.host, address);
	conflict = resolver_conflict(core->family, &core->cluster.address, address);
	if (conflict)
		return error_set(c->error, STATUS_INVALID, "cluster.seed_nodes: cannot join %s: %s", text, conflict);
	return STATUS_OK;
}

enum status
compose_addresses(const struct config *config, struct core_config *core, struct problems *problems, struct error *error)
{
	struct composer c = { .config = config, .core = core, .problems = problems, .error = error,
		.deadline_ms = clock_ms() + OWN_NAME_TIMEOUT_S * MS_PER_SEC };

	core->family = family_of(config);
	if (compose_gossip(&c) != STATUS_OK || compose_api(&c) != STATUS_OK || compose_client_host(&c) != STATUS_OK)
		return error->status;
	core->cluster.seed_count = (uint8_t)config->cluster_seed_nodes.count;
	for (uint32_t i = 0; i < core->cluster.seed_count; i++)
		if (compose_seed(&c, i) != STATUS_OK)
			return error->status;
	return STATUS_OK;
}
