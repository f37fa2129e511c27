#include "machine/reservation.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "machine/sysfs.h"

enum {
	BOOT_ID_SIZE = 40,
	USUAL_KB = 2048,
	/* A worker's largest table and its buffers take 8 GiB, and all tables less than a fifth of `memory`. */
	WORKER_KB_MAX = 8 << 20,
	TABLES_PART = 5,
};

static uint64_t
excess(uint64_t value, uint64_t base)
{
	return value > base ? value - base : 0;
}

struct reservation
reservation_create(const struct pages *pages, int node, uint64_t bytes)
{
	const struct pages_count all = pages_bytes(pages, node);

	return (struct reservation){ .needed_bytes = bytes, .foreign_bytes = excess(all.total, all.free) };
}

struct pages_demand
reservation_demand(const struct reservation *reservation, const struct pages *pages, int node)
{
	const uint64_t bytes = reservation->is_applied ? 0 : reservation->needed_bytes;
	const uint64_t own_bytes =
	    excess(pages_bytes(pages, node).total, reservation->foreign_bytes + reservation->later_bytes);
	/* All pages of one boot go to one pool, so that one count can undo them. */
	struct pages_demand demand = reservation->added > 0 ?
	    pages_demand_of_size(pages, reservation->size_kb, node, bytes) : pages_demand(pages, node, bytes);

	if (demand.size_kb > 0 && own_bytes / 1024 / demand.size_kb < demand.now.free)
		demand.missing = excess(demand.needed, own_bytes / 1024 / demand.size_kb);
	CHECK(demand.missing <= demand.needed);
	return demand;
}

/* The kernel allocates as many pages as it finds memory for, and reports no error. So *total is read back. */
static enum status
resize_pool(const char *root, const struct pages_demand *pool, uint64_t *total, struct error *error)
{
	char path[PAGES_TEXT_SIZE], value[24];
	int failed;

	pages_file(pool, path);
	snprintf(value, sizeof value, "%" PRIu64, *total);
	failed = sysfs_write(value, "%s%s", root, path);
	*total = (uint64_t)sysfs_number(0, "%s%s", root, path);
	return failed ? error_set(error, STATUS_IO, "%s: %s", path, strerror(failed)) : STATUS_OK;
}

enum status
reservation_apply(const char *root, int node, struct reservation *reservation, struct error *error)
{
	struct pages pages;

	huge_pages_read(root, &pages);
	const struct pages_demand demand = reservation_demand(reservation, &pages, node);
	const uint64_t wanted = demand.now.total + demand.missing;
	uint64_t total = wanted;

	reservation->is_applied = true;
	if (demand.missing == 0)
		return STATUS_OK;
	if (!pages_are_affordable(&pages, reservation->needed_bytes))
		return error_set(error, STATUS_NO_MEMORY, "no huge pages were reserved, because %" PRIu64 " MiB are "
		    "more than half of this machine's memory: run `slipring nic use` with a smaller --memory",
		    reservation->needed_bytes >> 20);
	if (resize_pool(root, &demand, &total, error) != STATUS_OK)
		return error->status;
	reservation->size_kb = demand.size_kb;
	reservation->added += excess(total, demand.now.total);
	if (total < wanted)
		return error_set(error, STATUS_NO_MEMORY, "only %" PRIu64 " of %" PRIu64 " huge pages could be "
		    "allocated, because memory is full or fragmented; more are available soon after a reboot", total,
		    wanted);
	return STATUS_OK;
}

enum status
reservation_undo(const char *root, int node, struct reservation *reservation, struct error *error)
{
	struct pages pages;

	huge_pages_read(root, &pages);
	const struct pages_demand pool = pages_demand_of_size(&pages, reservation->size_kb, node, 0);
	const uint64_t removed = reservation->added < pool.now.free ? reservation->added : pool.now.free;
	uint64_t total = excess(pool.now.total, removed);

	reservation->added = 0;
	reservation->is_applied = false;
	return removed > 0 ? resize_pool(root, &pool, &total, error) : STATUS_OK;
}

/* --- the line in a plan's file ---------------------------------------------------------------- */

static void
read_boot_id(const char *root, char boot[BOOT_ID_SIZE])
{
	sysfs_text(boot, BOOT_ID_SIZE, "%s/proc/sys/kernel/random/boot_id", root);
	if (!*boot)
		snprintf(boot, BOOT_ID_SIZE, "unknown");
}

void
reservation_write(const char *root, const struct reservation *reservation, FILE *file)
{
	char boot[BOOT_ID_SIZE] = "-";

	if (reservation->is_applied || reservation->added > 0)
		read_boot_id(root, boot);
	fprintf(file, "# boot, 0, pages added in that boot, their size in KiB, bytes needed, bytes that others use\n"
	    RESERVATION_PREFIX "%s 0 %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", boot, reservation->added,
	    reservation->size_kb, reservation->needed_bytes, reservation->foreign_bytes);
}

/*
 * An earlier release has counted pages of the size that was the default then. They were of 2 MiB, unless a node on
 * this machine could need so many of today's default size.
 */
static void
add_unsized_count(const struct pages *pages, int node, uint32_t workers, uint64_t count,
    struct reservation *reservation)
{
	const uint64_t as_default_kb = count * pages->default_kb;
	const uint64_t usual_total = pages_demand_of_size(pages, USUAL_KB, node, 0).now.total;
	const bool is_default = as_default_kb <= (uint64_t)workers * WORKER_KB_MAX &&
	    as_default_kb <= pages->machine_bytes / 1024 / TABLES_PART;

	reservation->size_kb = pages->default_kb;
	reservation->needed_bytes += (is_default ? as_default_kb : count * USUAL_KB) << 10;
	/* The count came on top of the pages that the machine had. Larger pages are taken to replace them all. */
	if (pages->default_kb == USUAL_KB)
		reservation->foreign_bytes = excess(usual_total, reservation->added) * USUAL_KB << 10;
}

bool
reservation_parse(const char *root, int node, uint32_t workers, const char *line, struct reservation *reservation)
{
	enum { UNSIZED_FIELDS = 2, ALL_FIELDS = 5 };
	char boot[BOOT_ID_SIZE], boot_now[BOOT_ID_SIZE];
	struct pages pages;
	uint64_t count;
	const int fields = sscanf(line, RESERVATION_PREFIX "%39s 0 %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64, boot,
	    &count, &reservation->size_kb, &reservation->needed_bytes, &reservation->foreign_bytes);

	if ((fields != UNSIZED_FIELDS && fields != ALL_FIELDS) || count > UINT32_MAX)
		return false;
	read_boot_id(root, boot_now);
	reservation->is_applied = strcmp(boot, boot_now) == 0;
	reservation->added += reservation->is_applied ? count : 0;
	if (fields == UNSIZED_FIELDS) {
		huge_pages_read(root, &pages);
		add_unsized_count(&pages, node, workers, count, reservation);
	}
	return true;
}
