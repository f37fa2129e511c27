/*
 * busy.h - how the cause of a refusal (base/busy.def) gets from the code that refuses to the client.
 *
 * Purpose: inside a node, each cause is a status of its own, and op_status_is_busy() recognizes them all. Released
 *   nodes and clients know only OP_STATUS_BUSY. So every wire has that status, and the cause in a field that they
 *   ignore. The node that answers the client counts the cause, so a refusal that a node retries is not counted.
 * Threads: any. Memory: none.
 * Invariants: no code refuses with plain OP_STATUS_BUSY, which means that another release has refused.
 */
#ifndef PROTO_BUSY_H
#define PROTO_BUSY_H

#include "proto/request.h"

/* Returns BUSY_CAUSE_COUNT for a status that invites no retry. */
enum busy_cause busy_cause_of(uint32_t status);
/* The status for an OP_STATUS_BUSY that has arrived with `cause`, which may be any number. */
enum op_status busy_status_of(uint64_t cause);

#endif
