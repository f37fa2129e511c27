/* A round of the filter: sorts the transports' turns by the phases of their connections. */
#include "tls/state.h"

#include <stdlib.h>

struct tls_filter *
tls_filter_create(const struct tls_filter_config *config)
{
	struct tls_filter *filter = calloc(1, sizeof *filter);

	if (!filter)
		return NULL;
	filter->config = *config;
	filter->inbox.wake = config->wake;
	filter->inbox.context = config->context;
	TAILQ_INIT(&filter->opening);
	TAILQ_INIT(&filter->queued);
	TAILQ_INIT(&filter->awaited);
	filter->conns = calloc(config->connections_max, sizeof *filter->conns);
	filter->stores = calloc(config->connections_max, sizeof *filter->stores);
	filter->scratch = malloc((size_t)BURST_MAX * TLS_READ_MAX);
	if (filter->conns && filter->stores && filter->scratch)
		return filter;
	tls_filter_destroy(filter);
	return NULL;
}

void
tls_filter_destroy(struct tls_filter *filter)
{
	if (!filter)
		return;
	tls_opening_stop(filter);
	for (uint32_t i = 0; i < filter->index_end; i++)
		if (filter->conns[i].phase != TLS_PHASE_NONE)
			tls_records_end(filter, &filter->conns[i]);
	free(filter->conns);
	free(filter->stores);
	free(filter->scratch);
	free(filter);
}

struct turn_store *
tls_filter_stores(struct tls_filter *filter)
{
	return filter->stores;
}

void
tls_filter_resume(struct tls_filter *filter, struct connection id)
{
	struct tls_conn *conn = &filter->conns[id.index];

	if (conn->phase != TLS_PHASE_SERVING || conn->id.generation != id.generation)
		return;
	conn->paused = false;
	conn->forced = true;
}

/* Returns whether the application has a turn. */
static bool
open_turn(struct tls_filter *filter, struct turn *wire, struct turn *plain)
{
	struct tls_conn *conn = &filter->conns[wire->id.index];

	CHECK(wire->id.index < filter->config.connections_max);
	if (wire->opened && tls_filter_has_port(&filter->config, wire->peer.local_port)) {
		CHECK(conn->phase == TLS_PHASE_NONE);
		if (wire->id.index >= filter->index_end)
			filter->index_end = wire->id.index + 1;
		tls_opening_begin(filter, conn, wire);
	}
	if (conn->phase == TLS_PHASE_NONE) {
		*plain = *wire;
		return true;
	}
	wire->filtered = true;
	if (conn->phase < TLS_PHASE_SERVING && wire->closed)
		tls_opening_lost(filter, conn);
	else if (conn->phase < TLS_PHASE_SERVING)
		tls_opening_turn(filter, conn, wire);
	if (wire->closed)
		return tls_records_last_turn(conn, wire, plain);
	return conn->phase == TLS_PHASE_SERVING && tls_records_open(filter, conn, wire, plain);
}

struct turn *
tls_filter_open(struct tls_filter *filter, uint64_t now_ns, struct turn *turns, uint32_t *count)
{
	struct turn *plain = filter->plains;

	CHECK(*count <= BURST_MAX);
	filter->now_ns = now_ns;
	filter->scratch_used = 0;
	for (uint32_t i = 0; i < *count; i++) {
		filter->blocks = turns[i].blocks;
		filter->plain_of[i] = open_turn(filter, &turns[i], plain) ? plain++ : NULL;
	}
	*count = (uint32_t)(plain - filter->plains);
	return filter->plains;
}

void
tls_filter_seal(struct tls_filter *filter, struct turn *turns, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct turn *wire = &turns[i];
		struct tls_conn *conn = &filter->conns[wire->id.index];

		if (!wire->filtered) {
			*wire = *filter->plain_of[i];
		} else if (wire->closed) {
			tls_records_end(filter, conn);
			conn->phase = TLS_PHASE_NONE;
		} else if (conn->phase == TLS_PHASE_SERVING || conn->phase == TLS_PHASE_CLOSING) {
			tls_records_seal(filter, conn, wire, filter->plain_of[i]);
		}
	}
}
