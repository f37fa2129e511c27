/*
 * write.h - writes values of the RDB format (format.h).
 *
 * How: always in the plain forms, which every server converts as it likes, and without compression. The caller writes
 *   the parts of a value in the order in which they are declared here. value_stream.c describes a stream.
 * Threads: any. Memory: the caller's writer. A part takes at most RDB_OVERHEAD_MAX bytes more than an element's `len`.
 */
#ifndef RDB_WRITE_H
#define RDB_WRITE_H

#include "rdb/value.h"

enum { RDB_OVERHEAD_MAX = 160 };

void rdb_write_length(struct writer *out, uint64_t len);
void rdb_write_string(struct writer *out, struct view bytes);

/* The form for servers that know this version. A hash with dates has one only from RDB_VERSION_REDIS_7_4 on. */
enum rdb_form rdb_form_for(enum value_type type, bool has_dates, uint32_t version);
/* The first version that has such a form. */
uint32_t rdb_version_of(enum rdb_form form);

/* Begins a collection of `count` elements, or a stream of `count` nodes. Its length does not depend on the count. */
void rdb_write_head(struct writer *out, enum rdb_form form, uint32_t count);
void rdb_write_member(struct writer *out, enum rdb_form form, const struct paged_element *field, uint64_t date_ms);
/* The same around the member and a field's value, which the caller writes as strings. */
void rdb_begin_member(struct writer *out, enum rdb_form form, uint64_t date_ms);
void rdb_end_member(struct writer *out, enum rdb_form form, const struct paged_element *field, uint64_t date_ms);

/* A stream's node that is being written. All zero: none. */
struct rdb_node {
	uint8_t *start; /* of its listpack */
	struct rdb_container names;
	struct xid base;
	uint32_t entries, items, name_count;
	bool pads;      /* see listpack_may_pad() */
};

/* Whether an entry of `len` bytes should begin a node. */
bool rdb_node_is_full(const struct rdb_node *node, const struct writer *out, uint64_t len);
void rdb_write_entry(struct writer *out, struct rdb_node *node, struct xid id, const struct view *fields,
    uint32_t count, bool pads);
void rdb_end_node(struct writer *out, struct rdb_node *node);

/*
 * A node of one entry with `count` fields, around its names and values. The caller writes the bytes of each one between
 * the next two functions. `texts_size` is the sum of their rdb_text_size().
 */
void rdb_begin_lone_entry(struct writer *out, struct xid id, uint32_t count, uint32_t texts_size);
void rdb_end_lone_entry(struct writer *out, uint32_t count);
void rdb_begin_text(struct writer *out, uint32_t len);
void rdb_end_text(struct writer *out, uint32_t len, bool pads);
uint32_t rdb_text_size(uint32_t len, bool pads);

/* The only lengths of a name or value in a stream's entry that make `pads` matter. */
enum { RDB_PADDED_TEXT_LEN = 16378, RDB_LONG_PADDED_TEXT_LEN = 2097146 };

void rdb_write_state(struct writer *out, const struct rdb_stream_state *state, uint64_t entries, struct xid first,
    uint64_t groups);
/* Its pending entries follow, and then the number of its consumers as a length. */
void rdb_write_group(struct writer *out, const struct xgroup *group, uint64_t pending);
void rdb_write_pending(struct writer *out, const struct xpending *pending);
/* The ids of its pending entries follow. */
void rdb_write_consumer(struct writer *out, enum rdb_form form, const struct xconsumer *consumer, uint64_t pending);
void rdb_write_id(struct writer *out, struct xid id);

/* Ends a payload. `crc` is that of its bytes before `start`. */
void rdb_write_footer(struct writer *out, const uint8_t *start, uint64_t crc, uint32_t version);

#endif
