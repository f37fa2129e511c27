/*
 * votes.h - the file in which a node of a cluster keeps its votes, and the id by which tables name its disk.
 *
 * Format, little-endian: 0 u64 checksum (XXH3) of what follows   8 "SVOT"   12 u16 version   14 u16 0
 *   16 u64 disk id of the log   24 u64 the member's disk id   32 u64 starts   40 cluster_votes_compose()
 * Identity: a disk without its votes, or with votes that belong to another log, is a new disk to the cluster.
 * Threads: one at a time, which need not be the one that writes the log. Memory: the caller's. Pure.
 */
#ifndef LOG_VOTES_H
#define LOG_VOTES_H

#include "log/disk.h"

#define LOG_VOTES_NAME "votes"

enum { LOG_VOTES_HEADER_LEN = 40 };

struct log_votes {
	uint64_t log_id, disk_id, starts;
	uint8_t *bytes; /* LOG_VOTES_HEADER_LEN for the header, then the body */
	uint32_t size;  /* of `bytes` */
	uint32_t body_len;
};

/*
 * Reads the file if it belongs to votes->log_id, and counts this start. Otherwise `disk_id` stays as the caller has set
 * it, and there is no body. Sets *was_damaged if a file had to be ignored for that reason.
 */
enum status log_votes_read(struct log_disk *disk, struct log_votes *votes, bool *was_damaged,
    struct error *error) MUST_USE;
/* On the disk when it returns STATUS_OK. */
enum status log_votes_write(struct log_disk *disk, const struct log_votes *votes, struct error *error) MUST_USE;

static inline struct view
log_votes_body(const struct log_votes *votes)
{
	return view_of(votes->bytes + LOG_VOTES_HEADER_LEN, votes->body_len);
}

#endif
