/*
 * reservation.h - the huge pages that a plan provides for its node, at every boot.
 *
 * Purpose: the next boot may have another default page size, pages from the kernel's command line, or less memory. So
 *   a reservation records bytes, and adds only the pages that are missing then.
 * Example: a database uses 8 GiB of huge pages, and the node needs 30 GiB. Early in the next boot the database's pages
 *   are still free, but they count as foreign, so 30 GiB are added. If that boot begins with 38 GiB, none are added.
 * Threads: one process at a time (plan_lock). Memory: by value.
 * Invariants: 1. A reservation adds no more than its need, rounded up to a page. 2. A reservation removes only as many
 *   pages as it has added since the machine started.
 */
#ifndef MACHINE_RESERVATION_H
#define MACHINE_RESERVATION_H

#include <stdio.h>

#include "base/status.h"
#include "machine/pages.h"

struct reservation {
	uint64_t needed_bytes;
	uint64_t foreign_bytes; /* of huge pages that other programs used when the plan was made */
	uint64_t later_bytes;   /* added in this boot for nodes that were planned beside this one; not saved */
	/* These describe the present boot. */
	bool is_applied;
	uint64_t added, size_kb;
};

/* In all functions, `node` is a NUMA node or -1 for the whole machine, and `root` is a prefix for /sys and /proc. */
struct reservation reservation_create(const struct pages *pages, int node, uint64_t bytes);
/* The pages that reservation_apply() would add. */
struct pages_demand reservation_demand(const struct reservation *reservation, const struct pages *pages, int node);
/* After an error, some of the pages may have been added. */
enum status reservation_apply(const char *root, int node, struct reservation *reservation,
    struct error *error) MUST_USE;
/* Removes only free pages, because another program may have taken some of the added ones. */
enum status reservation_undo(const char *root, int node, struct reservation *reservation, struct error *error) MUST_USE;

/* The line of a plan's file: "set pages BOOT_ID 0 ADDED SIZE_KB NEEDED_BYTES FOREIGN_BYTES". */
#define RESERVATION_PREFIX "set pages "
void reservation_write(const char *root, const struct reservation *reservation, FILE *file);
/* Releases up to 0.3.0 write and read the line only as far as ADDED, and may write several lines, which add up. */
bool reservation_parse(const char *root, int node, uint32_t workers, const char *line, struct reservation *reservation);

#endif
