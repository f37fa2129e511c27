#include "log/aside.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/now.h"
#include "log/directory.h"
#include "log/manifest.h"
#include "log/startup.h"
#include "log/votes.h"

static const char *const prefixes[] = { [LOG_ASIDE_OUTDATED] = "outdated-", [LOG_ASIDE_DAMAGED] = "damaged-",
	[LOG_ASIDE_UNREADABLE] = "damaged-" };

bool
log_aside_is_folder(const char *name)
{
	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return strstr(name, ".data") == NULL; /* a node id may begin with the same word */
	return false;
}

static void
name_folder(const struct log_disk *disk, enum log_aside_kind kind, const struct log_manifest *manifest,
    char folder[PATH_MAX])
{
	const time_t date = (time_t)((manifest->stamp.wall_ms + (uint64_t)manifest->stamp.stepped_ms) / MS_PER_SEC);
	char text[32] = "";
	struct tm parts;

	if (gmtime_r(&date, &parts))
		strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", &parts);
	snprintf(folder, PATH_MAX, "%s/%s%s-%08x", disk->path, prefixes[kind], text,
	    (uint32_t)(manifest->disk_id + manifest->stamp.wall_ms));
}

/* --- moving ----------------------------------------------------------------------------------- */

static bool
sync_both(struct log_disk *from, struct log_disk *to, struct error *error)
{
	return to->sync_names(to, error) == STATUS_OK && from->sync_names(from, error) == STATUS_OK;
}

static bool
move_file(struct log_disk *from, struct log_disk *to, const char *name, struct error *error)
{
	return log_files_move(from, to, name, error) == STATUS_OK && sync_both(from, to, error);
}

static bool
remove_file(struct log_disk *disk, const char *name, struct error *error)
{
	return log_file_is_missing(disk, name) || disk->remove(disk, name, error) == STATUS_OK;
}

/* Without `to` they are removed. */
static bool
move_segments(struct log_disk *from, struct log_disk *to, struct error *error)
{
	char name[LOG_NAME_SIZE];

	for (uint64_t segment = 0; from->next_segment(from, segment, &segment, error) == STATUS_OK;) {
		if (segment == 0)
			return !to || sync_both(from, to, error);
		log_segment_name(segment, name);
		if ((to ? log_files_move(from, to, name, error) : from->remove(from, name, error)) != STATUS_OK)
			break;
	}
	return false;
}

enum status
log_aside_move(struct log_disk *disk, enum log_aside_kind kind, char folder[PATH_MAX], struct error *error)
{
	struct log_manifest manifest;
	struct log_disk *aside;
	bool moved;

	if (kind == LOG_ASIDE_UNREADABLE)
		manifest = (struct log_manifest){ .stamp.wall_ms = (uint64_t)time(NULL) * MS_PER_SEC };
	else if (log_manifest_read(disk, &manifest, error) != STATUS_OK)
		return error->status;
	name_folder(disk, kind, &manifest, folder);
	aside = log_files_open(folder, LOG_FILES_CREATE, error);
	if (!aside)
		return error->status;
	if (kind == LOG_ASIDE_DAMAGED)
		moved = log_manifest_write(aside, &manifest, error) == STATUS_OK && move_segments(disk, aside, error);
	else if (kind == LOG_ASIDE_UNREADABLE) /* after a crash, the votes show that the rest is a cluster's */
		moved = move_segments(disk, aside, error) && move_file(disk, aside, LOG_MANIFEST_NAME, error) &&
		    move_file(disk, aside, LOG_VOTES_NAME, error);
	else
		moved = move_segments(disk, aside, error) && move_file(disk, aside, LOG_VOTES_NAME, error) &&
		    move_file(disk, aside, LOG_MANIFEST_NAME, error);
	moved = moved && remove_file(aside, LOG_LOCK_NAME, error); /* no node runs there */
	log_files_close(aside);
	return moved ? STATUS_OK : error->status;
}

enum status
log_aside_move_outdated(struct log_disk *disk, char folder[PATH_MAX], struct error *error)
{
	struct log_manifest manifest;
	enum status status = log_manifest_read(disk, &manifest, error);

	folder[0] = '\0';
	if (status != STATUS_OK)
		return status == STATUS_UNAVAILABLE ? STATUS_OK : status;
	return manifest.flags & LOG_OUTDATED ? log_aside_move(disk, LOG_ASIDE_OUTDATED, folder, error) : STATUS_OK;
}

/* --- bringing back ---------------------------------------------------------------------------- */

static enum status
unmark(struct log_disk *disk, struct error *error)
{
	struct log_manifest manifest;

	if (log_manifest_read(disk, &manifest, error) != STATUS_OK)
		return error->status;
	manifest.flags &= (uint16_t)~LOG_OUTDATED;
	return log_manifest_write(disk, &manifest, error);
}

/* The manifest moves first and is unmarked last. After a crash in between, a start sets all files aside again. */
static bool
exchange(struct log_disk *aside, struct log_disk *home, char displaced[PATH_MAX], struct error *error)
{
	bool marked;

	return log_mark_outdated(home, &marked, error) == STATUS_OK &&
	    log_aside_move_outdated(home, displaced, error) == STATUS_OK &&
	    move_file(aside, home, LOG_MANIFEST_NAME, error) && move_file(aside, home, LOG_VOTES_NAME, error) &&
	    move_segments(aside, home, error) && unmark(home, error) == STATUS_OK;
}

enum status
log_aside_bring_back(struct log_disk *outdated, char displaced[PATH_MAX], struct error *error)
{
	char path[PATH_MAX], *slash;
	struct log_disk *home;
	bool done;

	displaced[0] = '\0';
	if (!realpath(outdated->path, path))
		return error_set(error, STATUS_IO, "cannot resolve %s: %s", outdated->path, strerror(errno));
	slash = strrchr(path, '/');
	if (!log_aside_is_folder(slash + 1))
		return unmark(outdated, error);
	*slash = '\0';
	home = log_files_open(path, LOG_FILES_WRITE, error);
	done = home && exchange(outdated, home, displaced, error);
	log_files_close(home);
	*slash = '/';
	if (done)
		rmdir(path); /* it stays if the operator has put other files there */
	return done ? STATUS_OK : error->status;
}

enum status
log_aside_remove(const char *folder, struct error *error)
{
	struct log_disk *aside = log_files_open(folder, LOG_FILES_WRITE, error);
	bool is_empty = aside && move_segments(aside, NULL, error) && remove_file(aside, LOG_MANIFEST_NAME, error);

	log_files_close(aside);
	if (!is_empty)
		return error->status;
	if (rmdir(folder) != 0)
		return error_set(error, STATUS_IO, "cannot remove %s: %s", folder, strerror(errno));
	return STATUS_OK;
}
