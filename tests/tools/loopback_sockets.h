/*
 * loopback_sockets.h - opens and closes the sockets of loopback_node. They use lib/sock, as in the daemon.
 *
 * Threads: one. Memory: a worker's blocks, and the allocations of lib/sock.
 */
#ifndef TESTS_LOOPBACK_SOCKETS_H
#define TESTS_LOOPBACK_SOCKETS_H

#include "tests/tools/loopback_cluster.h"

enum { CONNECTIONS_MAX = 1024 };

/* Each recv() returns a random number of bytes up to this limit, drawn from portion_prng. 0: no limit. */
static uint32_t portion_max;
static struct prng portion_prng;

/* The linker puts this in the place of recv() (scripts/client.mk). */
ssize_t wrapped_recv(int fd, void *bytes, size_t len, int flags) __asm__("__wrap_recv");

ssize_t
wrapped_recv(int fd, void *bytes, size_t len, int flags)
{
	size_t most = portion_max ? 1 + prng_below(&portion_prng, portion_max) : len;

	return recvfrom(fd, bytes, most < len ? most : len, flags, NULL, NULL);
}

/* Adds a listener on 127.0.0.host. */
static inline void
sockets_add(struct node *node, struct sock_listener listener, uint32_t host)
{
	endpoint_map_ipv4(listener.ip, (uint8_t[4]){ 127, 0, 0, (uint8_t)host });
	node->listeners.list[node->listeners.count++] = listener;
}

/* A node's TCP port is the first node's port plus its position. If `first` is 0, no listener is added. */
static inline void
sockets_add_tcp(struct node *node, const char *option, enum service service, uint32_t first)
{
	if (first != 0)
		sockets_add(node, (struct sock_listener){ .setting = option, .kind = SOCK_KIND_TCP, .service = service,
		    .port = (uint16_t)(first + node->number - 1) }, 1);
}

static inline bool
sockets_start(struct worker *worker, uint32_t number, struct error *error)
{
	struct tcp_config limits;
	const struct sock_config config = { .group = worker->node->group, .worker = number, .limits = &limits,
		.blocks = &worker->blocks, .counters = &worker->counters };

	tcp_defaults(&limits);
	limits.connections_max = CONNECTIONS_MAX;
	CHECK(blocks_init(&worker->blocks, limits.memory_bytes));
	worker->sock = sock_create(&config, all.now.mono_ns, error);
	return worker->sock != NULL;
}

/* Call after serve_destroy(). Also checks the blocks of the connections. */
static inline void
sockets_stop(struct worker *worker)
{
	sock_destroy(worker->sock);
	blocks_check(&worker->blocks);
	blocks_deinit(&worker->blocks);
}

/* All workers share the burst, so this must also be called at the end of a round. */
static inline void
sockets_resume(struct worker *worker, struct burst *burst)
{
	for (uint32_t i = 0; i < burst->resumed_count; i++)
		sock_resume(worker->sock, burst->resumed[i]);
	for (uint32_t i = 0; i < burst->reset_count; i++)
		sock_abort(worker->sock, burst->resets[i]);
	burst->resumed_count = burst->reset_count = 0;
}

#endif
