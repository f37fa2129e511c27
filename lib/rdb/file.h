/*
 * file.h - reads the records of an RDB file (format.h), and checks its CRC.
 *
 * Threads: one. Memory: that of the input, which must have a `refill`.
 */
#ifndef RDB_FILE_H
#define RDB_FILE_H

#include "rdb/value.h"

enum rdb_record {
	RDB_END,         /* or a fault */
	RDB_KEY,         /* the caller must read its value (value.h) */
	RDB_FUNCTIONS,   /* a library for FCALL */
	RDB_MODULE_DATA, /* that belongs to no key */
};

struct rdb_file {
	struct rdb_input *input;
	uint32_t version;
	bool is_aof_base;  /* a property has said that an append-only log continues this file */
	/* of the last record */
	uint32_t form;     /* or the opcode that was unknown */
	struct view name;  /* of the key, the library or the module's type */
	uint64_t name_len; /* also if the input has passed over it */
	uint64_t database;
	bool expires;
	int64_t expiry_ms; /* a date */
	/* private */
	struct rdb_buffer buffer;
	char module[RDB_MODULE_NAME_SIZE];
};

/* Reads the header. Returns false after a fault. */
bool rdb_file_open(struct rdb_file *file, struct rdb_input *input);
enum rdb_record rdb_file_next(struct rdb_file *file);
void rdb_file_close(struct rdb_file *file);

#endif
