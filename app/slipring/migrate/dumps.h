/*
 * dumps.h - reads many keys of a server (server.h) by DUMP, with their expiries.
 *
 * Threads: one. Memory: the largest payload, and others of about 8 MiB. The server needs as much for its replies.
 */
#ifndef SLIPRING_MIGRATE_DUMPS_H
#define SLIPRING_MIGRATE_DUMPS_H

#include "rdb/input.h"
#include "slipring/migrate/batch.h"

enum { DUMPS_MAX = 1024 };

struct dumped {
	uint32_t index; /* in the order of dumps_add() */
	uint64_t database;
	struct view key;
	bool exists;
	uint64_t expiry_ms; /* a date; 0: never */
	/* of a payload whose CRC is right */
	uint32_t form, version;
	const uint8_t *value;
	size_t value_len;
};

/* Returns EXIT_OK, or what ends the reading. It must not use the same server. */
typedef int dump_handler(void *context, const struct dumped *dumped);

struct dumps {
	struct batch batch;
	const char *version; /* for a Slipring node: the RDB version of its payloads */
	/* private */
	bool knows_dates; /* the server has PEXPIRETIME */
	uint32_t wanted;
	uint64_t bytes;
	dump_handler *handle;
	void *context;
};

void dumps_init(struct dumps *dumps, struct server *server);
void dumps_free(struct dumps *dumps);
/* Whether a key may join those that are waiting. Their number depends on how large the last values were. */
bool dumps_have_room(const struct dumps *dumps, uint64_t database);
void dumps_add(struct dumps *dumps, uint64_t database, struct view key);
/* Returns EXIT_OK, or what to exit with after complaining. */
int dumps_run(struct dumps *dumps, dump_handler *handle, void *context);

/* Of a key that exists. */
static inline struct rdb_input
dumped_input(const struct dumped *dumped)
{
	return (struct rdb_input){ .at = dumped->value, .end = dumped->value + dumped->value_len };
}

#endif
