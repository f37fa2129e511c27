/*
 * value.h - reads one value of the RDB format, in any of its forms, element by element.
 *
 * A string is one element. A stream gives its entries, its state, and then each group. A group is followed by its
 *   consumers, and each consumer by its pending entries. Entries that XNACK has released belong to a last consumer
 *   with an empty name, as XPENDING shows them.
 * Threads: one. Memory: that of the input. It holds one element or container, and the pending entries of one group,
 *   because the format names their consumers only behind all of them.
 */
#ifndef RDB_VALUE_H
#define RDB_VALUE_H

#include "collection/xstream_groups.h"
#include "rdb/container.h"

/* Of a stream's entry. No command has arguments for so many. */
enum { RDB_FIELDS_MAX = 1 << 20 };

enum rdb_part { RDB_MEMBER, RDB_ENTRY, RDB_STATE, RDB_GROUP, RDB_CONSUMER, RDB_PENDING };

struct rdb_stream_state {
	struct xid last_id, max_deleted;
	uint64_t added; /* entries, ever */
};

/* Its views last until the next one is read. */
struct rdb_element {
	enum rdb_part part;
	uint64_t len; /* as the limit PAGED_ELEMENT_MAX counts it; also if the input has passed over it */
	union {
		struct {
			struct paged_element field;
			uint64_t date_ms; /* at which a hash's field expires; 0: never */
		};
		struct {
			struct xid id;
			const struct view *fields; /* each name is followed by its value */
			uint32_t field_count;
		};
		struct rdb_stream_state state;
		struct xgroup group;
		struct xconsumer consumer;
		struct xpending pending;
	};
};

enum { RDB_MODULE_NAME_SIZE = 10 };

/* All zero at first. It keeps its buffers from one value to the next. */
struct rdb_value {
	struct rdb_input *input;
	enum rdb_form form;
	enum value_type type; /* TYPE_ANY: a module's value or an array, which was read to its end */
	char module[RDB_MODULE_NAME_SIZE];
	bool has_dates;       /* its fields may expire */
	/* private to this folder */
	uint64_t left;        /* elements or containers */
	uint64_t first_date_ms;
	struct rdb_container container;
	struct rdb_buffer buffers[2];
	uint8_t decimals[2][RDB_DECIMAL_SIZE];
	struct rdb_stream_reader {
		enum rdb_part next;
		struct xid base, first_id, last_id;
		bool expects_released; /* behind the group's consumers */
		struct rdb_container names; /* that the entries of a container may share */
		uint64_t name_count, entries, groups_left, consumers_left, owned_left, pending_count, unowned;
		struct rdb_buffer fields, pending;
	} stream;
};

bool rdb_form_is_known(uint32_t form, uint32_t version);
/* Begins to read a value. Returns false after a fault. */
bool rdb_value_open(struct rdb_value *value, struct rdb_input *input, uint32_t form, uint32_t version);
/* Returns false at the end, and after a fault. */
bool rdb_value_next(struct rdb_value *value, struct rdb_element *element);
/* Whether a node can store the element. */
bool rdb_element_fits(const struct rdb_value *value, const struct rdb_element *element);
/* With a workspace: the views of the last element last from now on, because later ones get other buffers. */
void rdb_value_renew_buffers(struct rdb_value *value);
void rdb_value_deinit(struct rdb_value *value);

/* Reads what a module has saved, and returns the name of its type. */
void rdb_pass_module(struct rdb_input *input, struct rdb_buffer *buffer, char name[RDB_MODULE_NAME_SIZE]);

/* For value.c. */
bool rdb_stream_next(struct rdb_value *value, struct rdb_element *element);

#endif
