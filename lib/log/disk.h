/*
 * disk.h - the directory in which a log lives: real files (files.h), or a simulated disk in tests.
 *
 * Contract: after a power loss, a file has the bytes that were synced, and any part of those written later. A name that
 *   was created, renamed or removed is certain only after sync_names(). A failed sync may have dropped written bytes,
 *   although a later one succeeds.
 * Errors: the text names the file. STATUS_UNAVAILABLE from open() means that the file does not exist. No other
 *   error says anything about the files, so it must not be taken for damage.
 * Threads: one at a time for each open file. Others may work on names and on files of their own meanwhile.
 */
#ifndef LOG_DISK_H
#define LOG_DISK_H

#include <stdint.h>

#include "base/status.h"
#include "base/view.h"

enum log_open_mode { LOG_OPEN_READ, LOG_OPEN_WRITE, LOG_OPEN_EMPTY /* creates or truncates */ };

struct log_file {
	int handle;    /* -1: closed */
	uint64_t size; /* when it was opened */
	char name[32];
};

/* Work that follows a background sync which has succeeded, on the same thread. It may use the disk. */
struct log_sequel {
	enum status (*run)(const void *context, struct error *error);
	const void *context;
};

struct log_disk {
	const char *path; /* for messages */
	enum status (*open)(struct log_disk *disk, const char *name, enum log_open_mode mode, struct log_file *file,
	    struct error *error);
	/* Also of a closed file. No background sync of it may be running. */
	void (*close)(struct log_disk *disk, struct log_file *file);
	/* These transfer all bytes, or fail. */
	enum status (*read)(struct log_disk *disk, const struct log_file *file, uint64_t offset, uint8_t *bytes,
	    uint32_t len, struct error *error);
	enum status (*write)(struct log_disk *disk, const struct log_file *file, uint64_t offset, struct view bytes,
	    struct error *error);
	enum status (*truncate)(struct log_disk *disk, const struct log_file *file, uint64_t size, struct error *error);
	enum status (*sync)(struct log_disk *disk, const struct log_file *file, struct error *error);
	/* One sync at a time runs in the background. sync_end() waits for it and its sequel, unless sync_is_done(). */
	void (*sync_begin)(struct log_disk *disk, const struct log_file *file, struct log_sequel sequel);
	bool (*sync_is_done)(struct log_disk *disk);
	enum status (*sync_end)(struct log_disk *disk, struct error *error);
	enum status (*rename)(struct log_disk *disk, const char *from, const char *to, struct error *error);
	enum status (*remove)(struct log_disk *disk, const char *name, struct error *error);
	enum status (*sync_names)(struct log_disk *disk, struct error *error);
	uint64_t (*free_bytes)(struct log_disk *disk); /* with the reserve; UINT64_MAX: not known */
	/* Sets space aside for the writes that find the disk full. False: it lacks some. Cheap while it has all. */
	bool (*keep_reserve)(struct log_disk *disk);
	/* Sets *next to the lowest number above `segment` that a segment file has; 0: there is none. */
	enum status (*next_segment)(struct log_disk *disk, uint64_t segment, uint64_t *next, struct error *error);
	/* Adds up the sizes of the segment files from `first` to `last`. */
	enum status (*measure)(struct log_disk *disk, uint64_t first, uint64_t last, uint64_t *bytes,
	    struct error *error);
};

#endif
