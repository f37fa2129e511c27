#include "slipringd/sockets.h"

#include <sys/resource.h>

#include "slipringd/log.h"
#include "slipringd/usocket.h"

enum {
	/* Descriptors that clients may not take: the control plane's, DPDK's, and those of state files. */
	RESERVED = 160,
	RESERVED_A_WORKER = 16,
	FEW = 10000, /* Redis' default of maxclients */
};

uint32_t
sockets_descriptors(const struct sock_listeners *listeners, uint32_t workers)
{
	const uint32_t reserved = RESERVED + RESERVED_A_WORKER * workers + listeners->count;
	struct rlimit limit = { 0 };

	getrlimit(RLIMIT_NOFILE, &limit);
	if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){ limit.rlim_max, limit.rlim_max }) == 0)
		limit.rlim_cur = limit.rlim_max;
	if (limit.rlim_cur > INT32_MAX)
		return INT32_MAX;
	return (uint32_t)(limit.rlim_cur > 2ull * reserved ? limit.rlim_cur - reserved : limit.rlim_cur / 2);
}

static enum status
bind_all(struct sock_listeners *listeners, struct error *error)
{
	for (uint32_t i = 0; i < listeners->count; i++)
		if (listeners->list[i].kind == SOCK_KIND_UNIX &&
		    usocket_clear(listeners->list[i].path, error) != STATUS_OK)
			return error->status;
	return sock_listeners_open(listeners, error);
}

struct sock_group *
sockets_open(struct sock_listeners *listeners, uint32_t workers, struct error *error)
{
	uint32_t descriptors = sockets_descriptors(listeners, workers);
	struct sock_group *group;

	if (descriptors < FEW)
		log_warn("the limit of open files leaves room for only %u connections; raise it with `ulimit -Hn` or "
		    "LimitNOFILE=", descriptors);
	if (bind_all(listeners, error) != STATUS_OK)
		return NULL;
	group = sock_group_create(listeners, workers, descriptors, error);
	if (!group)
		sock_listeners_close(listeners);
	return group;
}

void
sockets_close(struct sock_listeners *listeners, struct sock_group *group)
{
	if (!group)
		return;
	sock_group_destroy(group);
	sock_listeners_close(listeners);
}

enum status
sockets_try(struct sock_listeners *listeners, struct error *error)
{
	if (bind_all(listeners, error) != STATUS_OK)
		return error->status;
	sock_listeners_close(listeners);
	return STATUS_OK;
}
