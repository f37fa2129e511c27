#include "client/lookup.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/endpoint.h"

struct lookup {
	pthread_mutex_t lock;
	int holders; /* reference count: the handle and the resolver thread */
	bool done;
	struct node_address address;
	char host[HOST_SIZE];
	char why[HOST_SIZE]; /* the reason for a failure; "" on success */
};

/*
 * Prefers IPv4 if a name has addresses of both families. Topologies list members by their IPv4 addresses, and a host
 * passed to slipring_open is recognized as a member only if the addresses are equal.
 */
static void
take_first(const struct addrinfo *found, struct node_address *address)
{
	const struct addrinfo *at = found;

	while (at->ai_family != AF_INET && at->ai_next)
		at = at->ai_next;
	if (at->ai_family != AF_INET)
		at = found;
	*address = (struct node_address){ 0 };
	if (at->ai_family == AF_INET) {
		endpoint_map_ipv4(address->ip, &((const struct sockaddr_in *)(const void *)at->ai_addr)->sin_addr);
	} else {
		const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)(const void *)at->ai_addr;

		memcpy(address->ip, &in6->sin6_addr, sizeof address->ip);
		address->scope = in6->sin6_scope_id;
	}
}

/* Returns 0 on success. It writes only fields that belong to the resolver thread until `done` is set. */
static int
resolve(struct lookup *lookup, int flags)
{
	const struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM, .ai_flags = flags };
	struct addrinfo *found;
	int error = getaddrinfo(lookup->host, NULL, &hints, &found);

	if (error) {
		snprintf(lookup->why, sizeof lookup->why, "%s",
		    error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error));
		return error;
	}
	take_first(found, &lookup->address);
	freeaddrinfo(found);
	lookup->why[0] = '\0';
	return 0;
}

static void
release_lookup(struct lookup *lookup)
{
	pthread_mutex_lock(&lookup->lock);
	bool last = --lookup->holders == 0;
	pthread_mutex_unlock(&lookup->lock);
	if (!last)
		return;
	pthread_mutex_destroy(&lookup->lock);
	free(lookup);
}

static void *
lookup_thread(void *context)
{
	struct lookup *lookup = context;

	resolve(lookup, 0);
	pthread_mutex_lock(&lookup->lock);
	lookup->done = true;
	pthread_mutex_unlock(&lookup->lock);
	release_lookup(lookup);
	return NULL;
}

/* Blocks all signals in the new thread, so that it never runs the application's handlers. */
static int
start_thread(struct lookup *lookup)
{
	sigset_t all, before;
	pthread_t thread;
	int error;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&thread, NULL, lookup_thread, lookup);
	if (error == 0)
		pthread_detach(thread);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return error;
}

const char *
lookup_now(const char *host, struct node_address *address, bool *named, char why[HOST_SIZE])
{
	struct lookup lookup = { .done = false };

	snprintf(lookup.host, sizeof lookup.host, "%s", host);
	*named = resolve(&lookup, AI_NUMERICHOST) != 0;
	if (*named)
		resolve(&lookup, 0);
	*address = lookup.address;
	memcpy(why, lookup.why, HOST_SIZE);
	return why[0] ? why : NULL;
}

struct lookup *
lookup_start(const char *host)
{
	struct lookup *lookup = calloc(1, sizeof *lookup);
	int error;

	if (!lookup)
		return NULL;
	pthread_mutex_init(&lookup->lock, NULL);
	lookup->holders = 1;
	snprintf(lookup->host, sizeof lookup->host, "%s", host);
	lookup->done = resolve(lookup, AI_NUMERICHOST) == 0;
	if (lookup->done)
		return lookup;
	lookup->holders = 2;
	error = start_thread(lookup);
	if (error) {
		lookup->holders = 1;
		lookup->done = true;
		snprintf(lookup->why, sizeof lookup->why, "cannot start a resolver thread: %s", strerror(error));
	}
	return lookup;
}

bool
lookup_is_done(struct lookup *lookup)
{
	pthread_mutex_lock(&lookup->lock);
	bool done = lookup->done;
	pthread_mutex_unlock(&lookup->lock);
	return done;
}

const char *
lookup_finish(struct lookup *lookup, struct node_address *address, char why[HOST_SIZE])
{
	pthread_mutex_lock(&lookup->lock);
	snprintf(why, HOST_SIZE, "%s", lookup->done ? lookup->why : "no name server has answered yet");
	*address = lookup->address;
	pthread_mutex_unlock(&lookup->lock);
	release_lookup(lookup);
	return why[0] ? why : NULL;
}
