/*
 * dump.h - writes a stored value as the payload of DUMP (rdb/format.h), in parts.
 *
 * Purpose: a payload of any length can go to a client as a long reply (long_reply.h). Its length must be known first,
 *   so all parts are made twice. They depend only on the value, and so come out the same.
 * Threads: the owner. Memory: the workspace. A cursor is plain data, and lasts from one command to the next.
 * Bounds: a part has DUMP_PART_LEN bytes, or one element without its overflow pages. A part of a collection with
 *   pages fits into one response.
 */
#ifndef SERVE_REDIS_PAGES_DUMP_H
#define SERVE_REDIS_PAGES_DUMP_H

#include "rdb/write.h"
#include "serve/redis/pages/string.h"

enum { DUMP_PART_LEN = 256 << 10, DUMP_ROOM = 2 * VALUE_LEN_MAX };

enum dump_phase {
	DUMP_HEAD, DUMP_ELEMENTS,
	/* of a stream */
	DUMP_STATE, DUMP_GROUP, DUMP_PENDING, DUMP_CONSUMER, DUMP_OWNED,
	DUMP_FOOTER, DUMP_ENDED,
};

struct dump_cursor {
	enum rdb_form form;
	enum dump_phase phase;
	bool sums;            /* false: the parts are only measured, and lack the CRC */
	bool pads;            /* see listpack_may_pad() */
	bool has_mark;
	uint64_t crc;
	uint32_t done;        /* elements, bytes or pending entries of this phase */
	uint32_t written;     /* bytes of the next element's overflow pages */
	uint32_t text_len, text_left; /* of a name or value in a large entry */
	uint32_t group, consumer;
	uint32_t nodes;       /* of a stream: that were written, */
	uint32_t all_nodes;   /* and that its head claims */
	struct tree_mark mark;
};

/* A value during one command. It must not move. */
struct dump_source {
	struct workspace *space;
	enum value_type type;
	struct string string;
	struct collection collection;
	struct xstream stream;
	struct rdb_buffer fields; /* of an entry */
};

/* Without a head, the value is flat. */
void dump_open(struct dump_source *source, struct workspace *space, enum value_type type, const struct tree_head *head,
    struct view value);
/* Writes the next part into DUMP_ROOM bytes, and returns its length. The caller checks the workspace's fault. */
uint32_t dump_write_part(struct dump_source *source, struct dump_cursor *cursor, uint8_t *room) ON_WORKER;

#endif
