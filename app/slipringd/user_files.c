#include "slipringd/user_files.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "machine/user_dirs.h"
#include "slipringd/config/keyfile.h"
#include "slipringd/log.h"

static bool
write_key(int fd)
{
	uint8_t key[KEYFILE_KEY_LEN];
	bool written = getrandom(key, sizeof key, 0) == (ssize_t)sizeof key;

	for (size_t i = 0; written && i < sizeof key; i++)
		written = dprintf(fd, i + 1 < sizeof key ? "%02x" : "%02x\n", key[i]) > 0;
	explicit_bzero(key, sizeof key);
	return written && fsync(fd) == 0;
}

/* Nodes may start at the same time. link() lets one of them win, and nobody sees half a file. */
static enum status
generate_key(const char *path, struct error *error)
{
	char temporary[VALUE_TEXT_SIZE + 8];
	int fd, failure = 0;

	snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
	fd = mkstemp(temporary);
	if (fd >= 0 && write_key(fd) && link(temporary, path) == 0)
		log_info("created the cluster key %s", path);
	else if (errno != EEXIST)
		failure = errno;
	if (fd >= 0) {
		close(fd);
		unlink(temporary);
	}
	if (failure != 0)
		return error_set(error, STATUS_IO, "cannot create the cluster key %s: %s; set state_dir to a directory "
		    "that this process may write to", path, strerror(failure));
	return STATUS_OK;
}

static enum status
make_directory(const char *key, const char *path, struct error *error)
{
	if (user_make_dirs(path))
		return STATUS_OK;
	return error_set(error, STATUS_IO, "%s: cannot create %s: %s; set %s to a directory that this process may "
	    "write to", key, path, strerror(errno), key);
}

enum status
user_files_prepare(const struct config *config, struct error *error)
{
	if (config->run_dir_is_users && make_directory("run_dir", config->run_dir, error) != STATUS_OK)
		return error->status;
	if (config->run_dir_is_users && !user_owns_dir(config->run_dir))
		return error_set(error, STATUS_UNAVAILABLE, "run_dir: %s is not a directory of this user's; remove it, "
		    "or set run_dir", config->run_dir);
	if (config_has_state(config) &&
	    (config->state_dir_is_users || config->generates_key || config->persistence_mode != PERSISTENCE_OFF) &&
	    make_directory("state_dir", config->state_dir, error) != STATUS_OK)
		return error->status;
	if (config->generates_key && access(config->cluster_key_file, F_OK) != 0)
		return generate_key(config->cluster_key_file, error);
	return STATUS_OK;
}
