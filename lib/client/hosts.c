#include "client/hosts.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endpoint.h"
#include "client/handle.h"

struct answer {
	struct node_address addresses[HOST_ADDRESSES_MAX];
	uint32_t count;
	char why[128]; /* the last lookup has failed; "" otherwise */
};

struct host {
	struct hosts *hosts;
	char name[HOST_SIZE];
	uint16_t port;
	bool is_numeric;
	/* under the lock */
	uint32_t asker; /* the process with a thread that resolves it; a child of fork() has no such thread */
	uint64_t answered_ns;
	struct answer answer;
};

struct hosts {
	uint32_t count;
	struct host all[HOSTS_MAX];
	/* under the lock */
	uint32_t holders, generation;
	uint64_t asked_ns;
	uint32_t met_count;
	struct seed met[HOSTS_MET_MAX];
};

/* There is one lock for all hosts, so that fork() can wait for it. Nobody blocks while holding it. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void
lock(void)
{
	pthread_mutex_lock(&mutex);
}

static void
unlock(void)
{
	pthread_mutex_unlock(&mutex);
}

static void __attribute__((constructor))
lock_for_forks(void)
{
	pthread_atfork(lock, unlock, unlock);
}

struct hosts *
hosts_hold(struct hosts *hosts)
{
	lock();
	hosts->holders++;
	unlock();
	return hosts;
}

void
hosts_release(struct hosts *hosts)
{
	bool is_last;

	if (!hosts)
		return;
	lock();
	CHECK(hosts->holders > 0);
	is_last = --hosts->holders == 0;
	unlock();
	if (is_last)
		free(hosts);
}

/* --- lookups ---------------------------------------------------------------------------------- */

static void
take_family(const struct addrinfo *found, int family, struct answer *answer)
{
	for (const struct addrinfo *at = found; at && answer->count < HOST_ADDRESSES_MAX; at = at->ai_next) {
		const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)(const void *)at->ai_addr;
		const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)at->ai_addr;
		struct node_address *address = &answer->addresses[answer->count];

		if (at->ai_family != family)
			continue;
		if (family == AF_INET) {
			endpoint_map_ipv4(address->ip, &in->sin_addr);
		} else {
			memcpy(address->ip, &in6->sin6_addr, sizeof address->ip);
			address->scope = in6->sin6_scope_id;
		}
		answer->count++;
	}
}

/* IPv4 comes first, because topologies list the members that have both families by their IPv4 addresses. */
static struct answer
look_up(const char *name, int flags)
{
	const struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM, .ai_flags = flags };
	struct answer answer = { .count = 0 };
	struct addrinfo *found;
	const int error = getaddrinfo(name, NULL, &hints, &found);

	if (error) {
		snprintf(answer.why, sizeof answer.why, "%s",
		    error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error));
		return answer;
	}
	take_family(found, AF_INET, &answer);
	take_family(found, AF_INET6, &answer);
	freeaddrinfo(found);
	return answer;
}

static void
next_generation(struct hosts *hosts)
{
	hosts->generation += hosts->generation == UINT32_MAX ? 2 : 1;
}

static void
keep_answer(struct host *host, const struct answer *answer)
{
	lock();
	if (answer->count > 0)
		host->answer = *answer;
	else
		memcpy(host->answer.why, answer->why, sizeof answer->why);
	host->asker = 0;
	host->answered_ns = handle_now_ns();
	next_generation(host->hosts);
	unlock();
}

static void
resolve(struct host *host)
{
	const struct answer answer = look_up(host->name, 0);

	keep_answer(host, &answer);
}

void
hosts_resolve(struct hosts *hosts)
{
	for (uint32_t i = 0; i < hosts->count; i++)
		if (!hosts->all[i].is_numeric)
			resolve(&hosts->all[i]);
}

static void *
resolver_thread(void *context)
{
	struct host *host = context;

	resolve(host);
	hosts_release(host->hosts);
	return NULL;
}

/* Blocks all signals in the new thread, so that it never runs the application's handlers. */
static void
start_resolver(struct host *host)
{
	struct answer failure = { .count = 0 };
	sigset_t all, before;
	pthread_t thread;
	int error;

	hosts_hold(host->hosts);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&thread, NULL, resolver_thread, host);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (error == 0) {
		pthread_detach(thread);
		return;
	}
	snprintf(failure.why, sizeof failure.why, "cannot start a resolver thread: %s", strerror(error));
	keep_answer(host, &failure);
	hosts_release(host->hosts);
}

static bool
is_being_asked(const struct host *host)
{
	return host->asker != 0 && host->asker == atomic_load(handle_process);
}

void
hosts_ask(struct hosts *hosts, uint64_t now_ns, uint64_t gap_ns)
{
	for (uint32_t i = 0; i < hosts->count; i++) {
		struct host *host = &hosts->all[i];
		bool is_due;

		if (host->is_numeric)
			continue;
		lock();
		is_due = !is_being_asked(host) && (host->answered_ns == 0 || host->answered_ns + gap_ns <= now_ns);
		if (is_due) {
			host->asker = atomic_load(handle_process);
			hosts->asked_ns = now_ns;
		}
		unlock();
		if (is_due)
			start_resolver(host);
	}
}

struct hosts_state
hosts_state(struct hosts *hosts)
{
	struct hosts_state state = { .is_complete = true, .answered_ns = UINT64_MAX };

	lock();
	state.generation = hosts->generation;
	state.asked_ns = hosts->asked_ns;
	for (const struct host *host = hosts->all; host < hosts->all + hosts->count; host++) {
		if (host->is_numeric)
			continue;
		state.is_asking |= is_being_asked(host);
		state.is_complete &= host->answered_ns != 0;
		if (host->answered_ns < state.answered_ns)
			state.answered_ns = host->answered_ns;
	}
	unlock();
	return state;
}

enum slipring_status
hosts_explain(struct hosts *hosts, struct slipring *handle)
{
	const struct host *host = &hosts->all[hosts->count - 1];

	lock();
	handle_fail(handle, SLIPRING_NO_HOST, "cannot resolve \"%s\": %s", host->name,
	    host->answer.why[0] ? host->answer.why : "no name server has answered yet, so nothing was sent");
	unlock();
	return SLIPRING_NO_HOST;
}

/* --- seeds ------------------------------------------------------------------------------------ */

static bool
is_same_place(const struct seed *one, const struct seed *other)
{
	return node_address_equals(&one->address, &other->address) && one->port == other->port;
}

/* Returns the entry for a seed's place, which is new unless the list has it already. */
static struct seed *
add_seed(struct seed *seeds, uint32_t *count, const struct seed *seed)
{
	for (uint32_t i = 0; i < *count; i++)
		if (is_same_place(&seeds[i], seed))
			return &seeds[i];
	CHECK(*count < SEEDS_MAX);
	seeds[*count] = *seed;
	return &seeds[(*count)++];
}

static struct seed
seed_of(const struct host *host, uint32_t index)
{
	const struct answer *answer = &host->answer;
	const bool is_dual = endpoint_is_mapped(answer->addresses[0].ip) &&
	    !endpoint_is_mapped(answer->addresses[answer->count - 1].ip);
	/* One address of each family is most likely one machine. */
	const bool names_one_node = answer->count == (is_dual ? 2 : 1);

	return (struct seed){ .name = index == 0 && names_one_node ? host->name : NULL,
		.address = answer->addresses[index], .port = host->port, .is_dual = is_dual };
}

uint32_t
hosts_seeds(struct hosts *hosts, struct seed seeds[SEEDS_MAX])
{
	uint32_t count = 0;

	lock();
	for (const struct host *host = hosts->all; host < hosts->all + hosts->count; host++)
		for (uint32_t i = 0; i < host->answer.count; i++) {
			const struct seed seed = seed_of(host, i);

			add_seed(seeds, &count, &seed);
		}
	for (uint32_t i = 0; i < hosts->met_count; i++) {
		struct seed *seed = add_seed(seeds, &count, &hosts->met[i]);

		seed->is_down = hosts->met[i].is_down;
		seed->is_met = true;
	}
	unlock();
	return count;
}

void
hosts_tell(struct hosts *hosts, const struct seed *met, uint32_t count)
{
	bool is_new;

	CHECK(count <= HOSTS_MET_MAX);
	lock();
	is_new = count != hosts->met_count;
	for (uint32_t i = 0; i < count; i++) {
		is_new = is_new || !is_same_place(&hosts->met[i], &met[i]) || hosts->met[i].is_down != met[i].is_down;
		hosts->met[i] = met[i];
	}
	hosts->met_count = count;
	if (is_new)
		next_generation(hosts);
	unlock();
}

/* --- the list --------------------------------------------------------------------------------- */

/*
 * Splits ":7411" off, and the brackets that an IPv6 address has before one (RFC 3986 3.2.2). Without them
 * an address with several colons is all address. 0: it is no port.
 */
static uint32_t
take_port(char *host, uint32_t otherwise)
{
	char *colon = strrchr(host, ':'), *end;
	unsigned long port;

	if (host[0] == '[') {
		char *bracket = strchr(host, ']');

		if (!bracket || (bracket[1] && bracket[1] != ':'))
			return 0;
		colon = bracket[1] ? bracket + 1 : NULL;
		memmove(host, host + 1, (size_t)(bracket - host));
		bracket[-1] = '\0';
	} else if (colon != strchr(host, ':')) {
		colon = NULL;
	}
	if (!colon)
		return otherwise;
	*colon = '\0';
	port = strtoul(colon + 1, &end, 10);
	return end == colon + 1 || *end || port > UINT16_MAX ? 0 : (uint32_t)port;
}

static enum slipring_status
add_host(struct hosts *hosts, struct slipring *handle, const char *text, size_t len)
{
	struct host *host = &hosts->all[hosts->count];
	struct answer numeric;

	if (len == 0 || len >= HOST_SIZE)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "no host, or a name that is too long");
	if (hosts->count == HOSTS_MAX)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "more than %d hosts", HOSTS_MAX);
	memcpy(host->name, text, len);
	host->port = (uint16_t)take_port(host->name, handle->options.port);
	if (host->port == 0 || host->name[0] == '\0')
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "\"%s\" is not host or host:port", host->name);
	numeric = look_up(host->name, AI_NUMERICHOST);
	host->is_numeric = numeric.count > 0;
	if (host->is_numeric)
		host->answer = numeric;
	host->hosts = hosts;
	hosts->count++;
	return SLIPRING_OK;
}

struct hosts *
hosts_create(struct slipring *handle, const char *text)
{
	struct hosts *hosts = calloc(1, sizeof *hosts);

	if (!hosts) {
		handle->ready = handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for hosts");
		return NULL;
	}
	hosts->holders = hosts->generation = 1;
	for (const char *at = text ? text : "";; at++) {
		const size_t len = strcspn(at, ",");

		handle->ready = add_host(hosts, handle, at, len);
		if (handle->ready != SLIPRING_OK) {
			free(hosts);
			return NULL;
		}
		at += len;
		if (*at == '\0')
			return hosts;
	}
}
