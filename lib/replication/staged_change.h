/*
 * staged_change.h - the record (proto/peer/change.h) of a staged write, for replicas and for the log.
 *
 * Threads: the one that reads the shard's staged writes. Memory: borrowed. Pure.
 */
#ifndef REPLICATION_STAGED_CHANGE_H
#define REPLICATION_STAGED_CHANGE_H

#include "proto/peer/change.h"
#include "store/heat.h"

/* The write must have an item. The result's views live until the write is committed. */
static inline struct change
staged_change_of(const struct store_change *write, bool may_patch)
{
	struct change change = { .kind = write->kind, .slot = write->slot, .version = write->item->version,
		.key = item_key(write->item), .scope = write->scope };

	if (write->kind == CHANGE_SET || write->kind == CHANGE_FLUSH_LATER)
		change.expiry_ms = item_expiry_ms(write->item);
	if (write->kind != CHANGE_SET)
		return change;
	change.value = item_value(write->item);
	change.client_flags = item_client_flags(write->item);
	change.state = item_state(write->item);
	change.cas = item_own_cas(write->item);
	change.heat = item_heat(write->item);
	if (may_patch && write->recipe) {
		change.kind = CHANGE_PATCH;
		change.recipe = write->recipe;
	}
	return change;
}

#endif
