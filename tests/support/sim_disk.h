/*
 * sim_disk.h - a struct log_disk in memory, which does all that log/disk.h allows a disk to do.
 *
 * A power loss keeps, loses or garbles each page that was written since its last sync, and keeps or undoes each change
 * of a name since sync_names(). A failed sync forgets which pages it has not written, as Linux does.
 */
#ifndef TESTS_SUPPORT_SIM_DISK_H
#define TESTS_SUPPORT_SIM_DISK_H

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/prng.h"
#include "log/disk.h"
#include "log/format.h"

enum { DISK_FILES = 512, DISK_NONE = -1 };
enum disk_page { PAGE_CLEAN, PAGE_DIRTY, PAGE_SYNCING };

struct disk_file {
	uint8_t *cached, *stored; /* what a process reads, and what survives for certain; NULL: the entry is free */
	uint64_t size, stored_size, syncing_size, room;
	uint8_t *pages;           /* enum disk_page, for all of the room */
};

struct disk_name {
	char name[LOG_NAME_SIZE];
	int file, stored_file;
};

struct sim_disk {
	struct log_disk ops;
	struct prng prng;
	struct disk_file files[DISK_FILES];
	struct disk_name names[DISK_FILES];
	uint32_t name_count;
	struct log_file syncing;  /* in the background */
	struct log_sequel sequel;
	uint32_t polls_left;      /* until the background sync is done */
	uint32_t operations_left; /* until the process or the machine dies; 0: never */
	uint32_t error_percent;   /* of the operations that fail */
	uint32_t reads_left;      /* until one operation that changes nothing fails; 0: never */
	bool keeps_failed_pages;  /* after a failed sync they stay readable, until the power fails */
	bool is_nearly_full;
	bool dead;                /* no operation has an effect any more */
	bool keeps_nothing;       /* a power loss loses every unsynced page */
	bool is_slow;             /* the background sync does not end by itself */
};

static inline struct sim_disk *
disk_of(struct log_disk *ops)
{
	return (struct sim_disk *)ops;
}

static inline bool
disk_refuses(struct sim_disk *disk, struct error *error)
{
	disk->dead |= disk->operations_left != 0 && --disk->operations_left == 0;
	if (!disk->dead && prng_below(&disk->prng, 100) >= disk->error_percent)
		return false;
	error_set(error, STATUS_IO, "simulated error");
	return true;
}

static inline bool
disk_refuses_read(struct sim_disk *disk, struct error *error)
{
	if (disk->reads_left == 0 || --disk->reads_left != 0)
		return false;
	error_set(error, STATUS_IO, "simulated error");
	return true;
}

static inline struct disk_name *
disk_name_of(struct sim_disk *disk, const char *name)
{
	struct disk_name *unused = NULL;

	for (uint32_t i = 0; i < disk->name_count; i++) {
		if (strcmp(disk->names[i].name, name) == 0)
			return &disk->names[i];
		if (disk->names[i].file == DISK_NONE && disk->names[i].stored_file == DISK_NONE)
			unused = &disk->names[i];
	}
	CHECK(unused || disk->name_count < DISK_FILES);
	unused = unused ? unused : &disk->names[disk->name_count++];
	*unused = (struct disk_name){ .file = DISK_NONE, .stored_file = DISK_NONE };
	snprintf(unused->name, sizeof unused->name, "%s", name);
	return unused;
}

static inline void
disk_resize(struct disk_file *file, uint64_t size)
{
	uint64_t room = log_page_up(size + 1);

	if (room > file->room) {
		uint8_t *cached = realloc(file->cached, 2 * room), *stored = realloc(file->stored, 2 * room);
		uint8_t *pages = realloc(file->pages, 2 * room / LOG_PAGE_LEN);

		CHECK(cached && stored && pages);
		memset(pages + file->room / LOG_PAGE_LEN, PAGE_CLEAN, (2 * room - file->room) / LOG_PAGE_LEN);
		file->pages = pages;
		memset(cached + file->room, 0, 2 * room - file->room);
		memset(stored + file->room, 0, 2 * room - file->room);
		file->cached = cached;
		file->stored = stored;
		file->room = 2 * room;
	}
	CHECK(file->cached);
	if (size < file->size)
		memset(file->cached + size, 0, file->size - size);
	file->size = size;
}

static inline void
disk_free_unnamed(struct sim_disk *disk)
{
	bool named[DISK_FILES + 1] = { false };

	for (uint32_t i = 0; i < disk->name_count; i++)
		named[disk->names[i].file + 1] = named[disk->names[i].stored_file + 1] = true;
	for (int i = 0; i < DISK_FILES; i++)
		if (!named[i + 1] && disk->files[i].cached) {
			free(disk->files[i].cached);
			free(disk->files[i].stored);
			free(disk->files[i].pages);
			memset(&disk->files[i], 0, sizeof disk->files[i]);
		}
}

/* --- the operations --------------------------------------------------------------------------- */

static inline enum status
disk_open(struct log_disk *ops, const char *name, enum log_open_mode mode, struct log_file *file, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);
	struct disk_name *entry = disk_name_of(disk, name);

	file->handle = DISK_NONE;
	snprintf(file->name, sizeof file->name, "%s", name);
	if (mode == LOG_OPEN_READ ? disk_refuses_read(disk, error) : disk_refuses(disk, error))
		return error->status;
	if (entry->file == DISK_NONE && mode != LOG_OPEN_EMPTY)
		return error_set(error, STATUS_UNAVAILABLE, "%s does not exist", name);
	for (int i = 0; entry->file == DISK_NONE && i < DISK_FILES; i++)
		entry->file = disk->files[i].cached ? DISK_NONE : i;
	CHECK(entry->file != DISK_NONE);
	if (mode == LOG_OPEN_EMPTY)
		disk_resize(&disk->files[entry->file], 0);
	file->handle = entry->file;
	file->size = disk->files[entry->file].size;
	return STATUS_OK;
}

static inline void
disk_close(struct log_disk *ops, struct log_file *file)
{
	(void)ops;
	file->handle = DISK_NONE;
}

static inline enum status
disk_read(struct log_disk *ops, const struct log_file *file, uint64_t offset, uint8_t *bytes, uint32_t len,
    struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	if (disk_refuses_read(disk, error))
		return error->status;
	CHECK(offset + len <= disk->files[file->handle].size);
	memcpy(bytes, disk->files[file->handle].cached + offset, len);
	return STATUS_OK;
}

/* A write that fails has written some of its bytes. */
static inline enum status
disk_write(struct log_disk *ops, const struct log_file *handle, uint64_t offset, struct view bytes, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);
	struct disk_file *file = &disk->files[handle->handle];
	bool was_dead = disk->dead, fails = disk_refuses(disk, error);
	uint64_t len = was_dead ? 0 : fails ? prng_below(&disk->prng, bytes.len + 1) : bytes.len;

	if (len > 0 && offset + len > file->size)
		disk_resize(file, offset + len);
	if (len > 0)
		memcpy(file->cached + offset, bytes.data, len);
	for (uint64_t page = offset / LOG_PAGE_LEN; len > 0 && page * LOG_PAGE_LEN < offset + len; page++)
		file->pages[page] = PAGE_DIRTY;
	return fails ? error->status : STATUS_OK;
}

static inline enum status
disk_truncate(struct log_disk *ops, const struct log_file *file, uint64_t size, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	if (disk_refuses(disk, error))
		return error->status;
	disk_resize(&disk->files[file->handle], size);
	return STATUS_OK;
}

static inline void
disk_mark_syncing(struct sim_disk *disk, const struct log_file *handle)
{
	struct disk_file *file = &disk->files[handle->handle];

	for (uint64_t page = 0; page * LOG_PAGE_LEN < file->size; page++)
		file->pages[page] = file->pages[page] == PAGE_CLEAN ? PAGE_CLEAN : PAGE_SYNCING;
	file->syncing_size = file->size;
}

static inline void
disk_begin_sync(struct log_disk *ops, const struct log_file *file, struct log_sequel sequel)
{
	struct sim_disk *disk = disk_of(ops);

	disk_mark_syncing(disk, file);
	disk->syncing = *file;
	disk->sequel = sequel;
	disk->polls_left = (uint32_t)prng_below(&disk->prng, 6);
}

static inline bool
disk_is_sync_done(struct log_disk *ops)
{
	struct sim_disk *disk = disk_of(ops);

	return !disk->is_slow && (disk->polls_left == 0 || --disk->polls_left == 0);
}

static inline enum status
disk_store_pages(struct sim_disk *disk, const struct log_file *handle, struct error *error)
{
	struct disk_file *file = &disk->files[handle->handle];
	bool fails = disk_refuses(disk, error);

	for (uint64_t page = 0; !disk->dead && page * LOG_PAGE_LEN < file->size; page++) {
		if (file->pages[page] != PAGE_SYNCING)
			continue;
		file->pages[page] = PAGE_CLEAN;
		if (fails && disk->keeps_failed_pages)
			continue;
		/* After a failure the page is read from the disk again, which never got it. */
		memcpy((fails ? file->cached : file->stored) + page * LOG_PAGE_LEN,
		    (fails ? file->stored : file->cached) + page * LOG_PAGE_LEN, LOG_PAGE_LEN);
	}
	if (fails)
		return error->status;
	if (file->syncing_size < file->stored_size)
		memset(file->stored + file->syncing_size, 0, file->stored_size - file->syncing_size);
	file->stored_size = file->syncing_size;
	return STATUS_OK;
}

static inline enum status
disk_end_sync(struct log_disk *ops, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	if (disk_store_pages(disk, &disk->syncing, error) != STATUS_OK)
		return error->status;
	return disk->sequel.run(disk->sequel.context, error);
}

static inline enum status
disk_sync(struct log_disk *ops, const struct log_file *file, struct error *error)
{
	disk_mark_syncing(disk_of(ops), file);
	return disk_store_pages(disk_of(ops), file, error);
}

static inline enum status
disk_rename(struct log_disk *ops, const char *from, const char *to, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);
	struct disk_name *source = disk_name_of(disk, from);

	if (disk_refuses(disk, error))
		return error->status;
	disk_name_of(disk, to)->file = source->file;
	source->file = source->stored_file = DISK_NONE;
	return STATUS_OK;
}

static inline enum status
disk_remove(struct log_disk *ops, const char *name, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	if (disk_refuses(disk, error))
		return error->status;
	disk_name_of(disk, name)->file = DISK_NONE;
	return STATUS_OK;
}

static inline enum status
disk_sync_names(struct log_disk *ops, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	if (disk_refuses(disk, error))
		return error->status;
	for (uint32_t i = 0; i < disk->name_count; i++)
		disk->names[i].stored_file = disk->names[i].file;
	disk_free_unnamed(disk);
	return STATUS_OK;
}

static inline uint64_t
disk_free_bytes(struct log_disk *ops)
{
	return disk_of(ops)->is_nearly_full ? 0 : UINT64_MAX;
}

static inline bool
disk_keep_reserve(struct log_disk *ops)
{
	return !disk_of(ops)->is_nearly_full;
}

static inline uint64_t
disk_segment_of(const struct disk_name *entry)
{
	return entry->file == DISK_NONE ? 0 : log_segment_of(entry->name);
}

static inline enum status
disk_next_segment(struct log_disk *ops, uint64_t segment, uint64_t *next, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	*next = 0;
	if (disk_refuses_read(disk, error))
		return error->status;
	for (uint32_t i = 0; i < disk->name_count; i++) {
		uint64_t found = disk_segment_of(&disk->names[i]);

		if (found > segment && (*next == 0 || found < *next))
			*next = found;
	}
	return STATUS_OK;
}

static inline enum status
disk_measure(struct log_disk *ops, uint64_t first, uint64_t last, uint64_t *bytes, struct error *error)
{
	struct sim_disk *disk = disk_of(ops);

	*bytes = 0;
	if (disk_refuses_read(disk, error))
		return error->status;
	for (uint32_t i = 0; i < disk->name_count; i++) {
		uint64_t found = disk_segment_of(&disk->names[i]);

		if (found != 0 && found >= first && found <= last)
			*bytes += disk->files[disk->names[i].file].size;
	}
	return STATUS_OK;
}

/* --- for tests -------------------------------------------------------------------------------- */

static inline void
disk_reset(struct sim_disk *disk, uint64_t seed)
{
	disk->name_count = 0;
	disk_free_unnamed(disk);
	disk->operations_left = disk->error_percent = disk->reads_left = 0;
	disk->dead = disk->is_slow = disk->keeps_nothing = disk->keeps_failed_pages = disk->is_nearly_full = false;
	disk->prng.state = seed;
	disk->ops = (struct log_disk){ .path = "disk", .open = disk_open, .close = disk_close, .read = disk_read,
		.write = disk_write, .truncate = disk_truncate, .sync = disk_sync, .sync_begin = disk_begin_sync,
		.sync_is_done = disk_is_sync_done, .sync_end = disk_end_sync, .rename = disk_rename,
		.remove = disk_remove, .sync_names = disk_sync_names, .next_segment = disk_next_segment,
		.free_bytes = disk_free_bytes, .keep_reserve = disk_keep_reserve, .measure = disk_measure };
}

static inline void
disk_lose_pages(struct sim_disk *disk, struct disk_file *file)
{
	uint64_t longest = file->size > file->stored_size ? file->size : file->stored_size;

	for (uint64_t page = 0; page * LOG_PAGE_LEN < longest; page++) {
		uint8_t *stored = file->stored + page * LOG_PAGE_LEN;
		uint64_t fate = file->pages[page] == PAGE_CLEAN || disk->keeps_nothing ? 0 : prng_below(&disk->prng, 4);

		if (fate > 0)
			memcpy(stored, file->cached + page * LOG_PAGE_LEN, LOG_PAGE_LEN);
		if (fate == 1)
			memset(stored + prng_below(&disk->prng, 8) * 512, 0xa5, 512);
	}
	file->size = file->stored_size = prng_below(&disk->prng, 4) ? file->size : file->stored_size;
	memset(file->stored + file->size, 0, file->room - file->size);
	memcpy(file->cached, file->stored, file->room);
	memset(file->pages, PAGE_CLEAN, file->room / LOG_PAGE_LEN);
}

static inline void
disk_lose_power(struct sim_disk *disk)
{
	for (uint32_t i = 0; i < disk->name_count; i++) {
		struct disk_name *entry = &disk->names[i];

		entry->file = entry->stored_file = prng_below(&disk->prng, 2) ? entry->file : entry->stored_file;
	}
	disk_free_unnamed(disk);
	for (int i = 0; i < DISK_FILES; i++)
		if (disk->files[i].cached)
			disk_lose_pages(disk, &disk->files[i]);
}

#endif
