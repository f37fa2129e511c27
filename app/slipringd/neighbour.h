/*
 * neighbour.h - lets `slipringd --port 7002` start beside another node, as a second Redis would.
 *
 * Purpose: Redis has one port, so its users change only that. A node also has a control socket, a memcached port and
 *   a native port. If another process has one of those, this node moves out of the way: its control socket becomes
 *   run_dir/port-7002.sock, its native port becomes UDP 7002, and it serves no memcached clients. A setting that the
 *   user has given is never changed. A node without --port moves in the same way, but only for a node with --port.
 * The node_id stays, because it names the data in state_dir. A name that depended on which node started first would
 *   give a node the other one's keys, or none.
 * Threads: main thread, before any other exists. Memory: the environment, and two sockets until the process ends.
 */
#ifndef SLIPRINGD_NEIGHBOUR_H
#define SLIPRINGD_NEIGHBOUR_H

#include "slipringd/config/config.h"

/*
 * Returns true if the node has to move. The new settings are then in the environment, where a reload finds them too,
 * and the caller loads its configuration again.
 */
bool neighbour_make_room(const struct config *config);
/* Logs where the node has moved to, if it has. */
void neighbour_log(const struct config *config);

#endif
