/*
 * clients.h - lists, ends and unblocks the connections of a worker, and holds them during CLIENT PAUSE.
 *
 * OP_CLIENTS: `client_flags` is an enum clients_action.
 *   LIST, KILL  `value` is a filter (insight/client_line.h), and `handle` a cursor that begins as 0. The response has a
 *               page of lines, their count as `total_len`, the node's workers as `client_flags`, and the next cursor as
 *               `number`, which is 0 at the end. Lines end with the fields protocol, requests and bytes. The last two
 *               are in the unit of insight/hot.h.
 *   LIST_REDIS  the same with only what CLIENT LIST shows.
 *   UNBLOCK     `version` is a connection's id, and `length` is 1 if its command is to fail. `total_len` is 1 or 0.
 * A killed connection executes nothing more, and is reset in the next round, even if its client does not read.
 * Threads: the worker's lcore. Memory: the burst's scratch.
 */
#ifndef SERVE_INSIGHT_CLIENTS_H
#define SERVE_INSIGHT_CLIENTS_H

#include "serve/state.h"

/* For an index below facts.index_end: whether a connection has it, and was not killed. */
bool clients_is_open(const struct serve *serve, uint32_t connection);
void clients_kill(struct serve *serve, uint32_t connection) ON_WORKER;
void clients_execute(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

/* The connection's next command must wait until the pause changes, or a moment for memory. */
void clients_hold(struct serve *serve, struct turn *turn, bool lacks_memory) ON_WORKER;
/* Once a burst: gives those connections a turn again when that is over. */
void clients_round(struct serve *serve, const struct now *now) ON_WORKER;
/* For the count of paused connections, which one that ends must leave. */
void clients_note_paused(struct serve *serve, uint32_t connection, bool is_paused);

#endif
