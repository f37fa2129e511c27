#include "slipringd/persistence/unused.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "log/aside.h"
#include "log/format.h"
#include "machine/user_dirs.h"
#include "slipringd/log.h"
#include "slipringd/usocket.h"

/* Nodes may share their directories. Testing the lock instead could make the other one's start fail. */
static bool
is_data_of_stopped_node(const struct config *config, const char *name)
{
	const char *suffix = strrchr(name, '.');
	char manifest[PATH_MAX], socket[PATH_MAX];

	if (!suffix || strcmp(suffix, ".data") != 0)
		return false;
	snprintf(manifest, sizeof manifest, "%s/%s/" LOG_MANIFEST_NAME, config->state_dir, name);
	snprintf(socket, sizeof socket, "%s/%.*s.sock", config->run_dir, (int)(suffix - name), name);
	return access(manifest, F_OK) == 0 && !usocket_is_listening(socket);
}

static void
warn_of_other_ids(const struct config *config, const char *path)
{
	DIR *listing = opendir(config->state_dir);
	const struct dirent *entry;

	if (!listing)
		return;
	while ((entry = readdir(listing)) != NULL)
		if (is_data_of_stopped_node(config, entry->d_name))
			log_warn("persistence: the node starts empty in %s, and does not load %s/%s. If that is its "
			    "data, give it the former node_id", path, config->state_dir, entry->d_name);
	closedir(listing);
}

/* The default depends on whether this user may write to the system's directory. */
static void
warn_of_other_default(const struct config *config, const char *path)
{
	char directory[USER_DIR_SIZE] = SYSTEM_STATE_DIR, other[PATH_MAX];

	if (config->origins[CONFIG_state_dir].source != SOURCE_DEFAULT ||
	    (!config->state_dir_is_users && !user_state_dir(directory)))
		return;
	snprintf(other, sizeof other, "%s/%s.data", directory, config->node_id);
	if (access(other, F_OK) == 0 || (errno == EACCES && config->state_dir_is_users))
		log_warn("persistence: the node starts empty in %s, and does not load %s. If that is its data, set "
		    "state_dir to %s, and let this user write there", path, other, directory);
}

void
unused_warn_of_other_places(const struct config *config, const char *path)
{
	warn_of_other_ids(config, path);
	warn_of_other_default(config, path);
}

void
unused_warn_of_folders(const char *path)
{
	DIR *listing = opendir(path);
	const struct dirent *entry;

	if (!listing)
		return;
	while ((entry = readdir(listing)) != NULL)
		if (log_aside_is_folder(entry->d_name))
			log_warn("persistence: %s/%s has a log that was set aside, which `slipring data` reads. Remove "
			    "it if it is not needed", path, entry->d_name);
	closedir(listing);
}
