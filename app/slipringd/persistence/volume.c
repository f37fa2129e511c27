#include "slipringd/persistence/volume.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "slipringd/persistence/persistence.h"

/* UINT64_MAX: the directory cannot be listed, as by another user. */
static uint64_t
measure_files(const char *path)
{
	DIR *listing = opendir(path);
	const struct dirent *entry;
	struct stat status;
	uint64_t bytes = 0;

	if (!listing)
		return errno == ENOENT ? 0 : UINT64_MAX;
	while ((entry = readdir(listing)) != NULL)
		if (fstatat(dirfd(listing), entry->d_name, &status, 0) == 0 && S_ISREG(status.st_mode))
			bytes += (uint64_t)status.st_size;
	closedir(listing);
	return bytes;
}

void
volume_warn(const struct config *config, uint64_t memory_bytes, struct problems *problems)
{
	const uint64_t needed = memory_bytes * 5 / 2;
	char path[CONFIG_DATA_PATH_SIZE];
	struct statvfs volume;
	uint64_t room;

	if (config->persistence_mode == PERSISTENCE_OFF)
		return;
	config_data_path(config, path);
	room = measure_files(path);
	if (room >= needed)
		return;
	for (char *folder = path; statvfs(folder, &volume) != 0; folder = dirname(folder))
		if (errno != ENOENT || !folder[1])
			return;
	room += (uint64_t)volume.f_bavail * volume.f_frsize;
	if (volume.f_blocks > 0 && room < needed)
		problems_add(problems, true, "state_dir: %s has room for %.0f MB, but persistence needs at least "
		    "%.0f MB when the cache is full. Enlarge the volume, or lower `memory`", config->state_dir,
		    (double)room / 1e6, (double)needed / 1e6);
}
