/*
 * connection_file.h - the addresses of open TCP connections, in a file that outlives a crash.
 *
 * Purpose: gives lib/tcp the memory for its records, and the records that the former process has left (tcp/orphans.h).
 * How: the file is run_dir/node_id.connections. It is mapped shared, so workers write to it without a system call, and
 *   the kernel keeps what they wrote. It has a header with the node's own addresses, tcp.connections records for each
 *   worker, and the orphans. The orphans are copied into the new file before that replaces the old one, so they also
 *   survive a second crash. A file that is damaged or has another version is ignored.
 * Threads: the main thread; each worker writes its own records.
 * Memory: 40 bytes a record, allocated at the start, so that a full file system cannot fault a worker.
 */
#ifndef SLIPRINGD_CONNECTION_FILE_H
#define SLIPRINGD_CONNECTION_FILE_H

#include "slipringd/node.h"

struct connection_file {
	void *map; /* NULL: the node runs without the file */
	size_t size;
	uint32_t orphan_count;
};

/* The node's MAC must be known. A failure is logged as a warning, and the node runs without the file. */
void connection_file_open(struct connection_file *file, const struct node_config *config);
/* Sets a worker's records and its share of the orphans in *tcp. */
void connection_file_assign(const struct connection_file *file, const struct node_config *config, uint32_t worker,
    struct tcp_config *tcp);
/* Call it when the workers are gone. The file is removed, unless a client may still be waiting. */
void connection_file_close(struct connection_file *file, const struct node_config *config);

#endif
