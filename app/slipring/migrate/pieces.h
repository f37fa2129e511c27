/*
 * pieces.h - cuts a collection into payloads for RESTORE and SLIPRING.LOAD, as its elements (rdb/value.h) come.
 *
 * How: each piece is a valid payload. Those of a stream first have entries. The others repeat the stream's state, and
 *   name a group again for each consumer and each run of pending entries.
 * Threads: one. Memory: about 8 MiB, of which little is touched; or twice the largest element.
 */
#ifndef SLIPRING_MIGRATE_PIECES_H
#define SLIPRING_MIGRATE_PIECES_H

#include "rdb/write.h"
#include "slipring/migrate/buffer.h"

enum { PIECE_LEN = 256 << 10, PIECE_PENDING_MAX = 4096 };

/* All zero at first. */
struct pieces {
	enum rdb_form form;
	uint64_t elements;       /* that were added to the collection so far */
	/* private */
	struct buffer body, payload, group_name, consumer_name;
	struct writer out;       /* into the body */
	uint32_t count;          /* of the piece's members, nodes or groups */
	uint32_t entries;        /* of the piece */
	bool has_news, has_groups, has_consumer;
	struct rdb_node node;
	struct rdb_stream_state state;
	struct xgroup group;
	struct xconsumer consumer;
	uint32_t pending_count;
	struct xpending pending[PIECE_PENDING_MAX];
};

void pieces_begin(struct pieces *pieces, const struct rdb_value *value);
/* Whether the piece must be taken before this element is added. NULL stands for the end. */
bool pieces_are_due(const struct pieces *pieces, const struct rdb_element *element);
/* For an element that rdb_element_fits(). */
void pieces_add(struct pieces *pieces, const struct rdb_element *element);
/* The view lasts until the next one is taken. */
struct view pieces_take(struct pieces *pieces);
void pieces_free(struct pieces *pieces);

#endif
