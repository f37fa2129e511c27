/*
 * pubsub.h - Redis clients that publish, write keys that expire, and subscribe, through any node.
 *
 * Messages are published alone, in transactions and in scripts. Checked for each subscribed connection:
 *   1. It gets no message or event twice, none that was refused, and each publisher's messages in their order.
 *   2. It misses no acknowledged message. Excused are only the last ones before it was closed, or before its own node
 *      or the publisher's ended. The same holds for expiries and the nodes that may have led their keys.
 *   3. A key that a message or event names has been committed.
 *   4. Without a flood, only subscribers of keyspace events, and those of restarted nodes, are closed.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_WORKLOADS_PUBSUB_H
#define TESTS_SIM_WORKLOADS_PUBSUB_H

#include "tests/sim/sim.h"

/* Before the nodes start. */
void pubsub_clients_open(const struct sim *sim);
/* Reads what has arrived, connects, and sends more. */
void pubsub_clients_step(struct sim *sim);
/* While a node is cut off, the others publish more than their rings hold. They must not wait for it. */
void pubsub_clients_flood(struct sim *sim, uint16_t cut_off);
/* Moves a subscriber to a node. */
void pubsub_clients_wait_at(struct sim *sim, uint16_t node);
/* That node has left, or has been cut off for long. It must have no subscriber, and refuse publishers. */
void pubsub_clients_check_detached(struct sim *sim, uint16_t node);
/* In a healthy cluster: waits for all replies and expiries, and checks what was received. */
void pubsub_clients_close(struct sim *sim);

#endif
