/*
 * import_input.h - the bytes of the RDB file that slipring import reads, from a file or a pipe, with or without gzip.
 *
 * Threads: one. Memory: about 1 MiB, and what the reader has not used yet.
 */
#ifndef SLIPRING_MIGRATE_IMPORT_INPUT_H
#define SLIPRING_MIGRATE_IMPORT_INPUT_H

#include <zlib.h>

#include "rdb/input.h"
#include "slipring/cli.h"
#include "slipring/migrate/buffer.h"

#define APPEND_ONLY_ADVICE "To get all keys, start Redis on these files with --appendonly yes. Then use slipring " \
	"migrate, or SAVE and import the dump.rdb"

struct import_input {
	struct rdb_input rdb; /* first, for its function `refill` */
	uint64_t size;        /* of a regular file; 0: the input can be read only once */
	uint64_t read_len;    /* of the file, as it is stored */
	const char *problem;  /* why reading has ended early, or NULL */
	/* private */
	const struct cli_input *file;
	uint64_t start, plain_len;
	struct buffer plain, packed;
	bool is_gzip, is_within_member;
	z_stream gzip;
};

/* Returns why this is no RDB file, or NULL if it begins like one. Then the input is ready to be read. */
const char *import_input_open(struct import_input *input, const struct cli_input *file);
/* Only for a regular file. */
void import_input_rewind(struct import_input *input);
/* The reader's position in the uncompressed bytes. */
uint64_t import_input_position(const struct import_input *input);
void import_input_close(struct import_input *input);

#endif
