/*
 * sizes.h - the file that tells a load how large each shard's table was, so that the table need not grow step by step.
 *
 * Format, little-endian: 0 u64 checksum (XXH3) of what follows   8 "SSIZ"   12 u16 version   14 u16 shards
 *   16 u64 disk id   24 u64 the log's first segment   32 for each shard, a u64 for each member of struct shard_size
 * It is only a hint, and so it is not synced. A load ignores a file that is damaged, or is not for its log and shards.
 * Threads: the disk's user. Memory: none. Pure.
 */
#ifndef LOG_SIZES_H
#define LOG_SIZES_H

#include "log/disk.h"
#include "log/format.h"
#include "store/load.h"

#define LOG_SIZES_NAME "sizes"

/* Call after a checkpoint, and when the log is closed. Errors are ignored. */
void log_sizes_write(struct log_disk *disk, const struct log_manifest *manifest, struct store *store);
/* Sets the sizes of the store's writing shards. They are all 0 if the file is of no use. */
void log_sizes_read(struct log_disk *disk, const struct log_manifest *manifest, const struct store *store,
    struct shard_size sizes[WORKER_MAX]);

#endif
