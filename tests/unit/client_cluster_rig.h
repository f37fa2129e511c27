/*
 * client_cluster_rig.h - three loopback nodes, and a handle of the client library that knows the first one.
 *
 * Threads: one. Memory: malloc, until teardown().
 */
#ifndef TESTS_UNIT_CLIENT_CLUSTER_RIG_H
#define TESTS_UNIT_CLIENT_CLUSTER_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/loopback.h"

#define KEY(text) text, sizeof(text) - 1

enum { NODES = 3, WAIT_MS = 5000 };

struct fixture {
	struct loopback_cluster nodes;
	struct slipring *cache;
};

static inline int
setup_with(void **state, const char *options)
{
	struct fixture *f = calloc(1, sizeof *f);

	f->nodes = loopback_cluster_start(NODES, options);
	f->cache = loopback_handle(f->nodes.ports[0], NULL);
	*state = f;
	return 0;
}

static inline int
setup(void **state)
{
	return setup_with(state, "--workers 2");
}

static inline void
hasty(struct slipring_options *options)
{
	options->deadline_us = 1500000;
}

static inline int
setup_hasty(void **state)
{
	struct fixture *f;

	setup_with(state, "--workers 2");
	f = *state;
	slipring_close(f->cache);
	f->cache = loopback_handle(f->nodes.ports[0], hasty);
	return 0;
}

static inline int
setup_lossy(void **state)
{
	return setup_with(state, "--workers 2 --loss 5 --duplicate 5 --reorder 10 --seed 11");
}

static inline int
teardown(void **state)
{
	struct fixture *f = *state;

	slipring_close(f->cache);
	loopback_cluster_stop(&f->nodes);
	free(f);
	return 0;
}

/* Which of the nodes owns a key, from 0, as the handle has it. */
static inline uint32_t
owner_of(struct fixture *f, const void *key, size_t len)
{
	struct slipring_node node;

	assert_int_equal(slipring_owner(f->cache, key, len, 0, &node), SLIPRING_OK);
	for (uint32_t i = 0; i < f->nodes.count; i++)
		if (f->nodes.ports[i] == node.port)
			return i;
	fail_msg("the owner's port %u is no node's", node.port);
	return 0;
}

/* The first key "k%u" from *number on that node `owner` owns. */
static inline const char *
key_of(struct fixture *f, uint32_t owner, uint32_t *number)
{
	static char keys[8][16];
	static uint32_t turn;
	char *key = keys[turn++ % 8];

	do
		snprintf(key, sizeof keys[0], "k%u", (*number)++);
	while (owner_of(f, key, strlen(key)) != owner);
	return key;
}

/* A figure of a node's own STATS. */
static inline uint64_t
figure(struct fixture *f, uint32_t node, const char *name)
{
	struct slipring *handle = loopback_handle(f->nodes.ports[node], NULL);
	struct slipring_result r;
	const char *at;
	uint64_t value;

	assert_int_equal(slipring_stats(handle, "", &r), SLIPRING_OK);
	at = memmem(r.value, r.value_len, name, strlen(name));
	if (!at)
		fail_msg("no figure %s", name);
	value = at ? strtoull(at + strlen(name), NULL, 10) : 0;
	slipring_close(handle);
	return value;
}

#endif
