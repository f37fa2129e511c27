#include "slipringd/run_as.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "slipringd/config/secrets.h"
#include "slipringd/log.h"

enum { OPEN_FOLDERS = 16, GROUPS_MAX = 128, SERVICE_FOLDERS = 3 };

/* The unit sets these, with the meaning that they have in systemd.exec(5). */
static const char *const folder_variables[SERVICE_FOLDERS] = { "STATE_DIRECTORY", "RUNTIME_DIRECTORY",
	"LOGS_DIRECTORY" };

/* nftw() passes no context. */
static uid_t uid;
static gid_t gid;

static bool
is_in_service_folder(const char *path)
{
	for (size_t i = 0; i < SERVICE_FOLDERS; i++) {
		const char *folder = getenv(folder_variables[i]);
		const size_t len = folder ? strlen(folder) : 0;

		if (len > 0 && strncmp(path, folder, len) == 0 && (path[len] == '\0' || path[len] == '/'))
			return true;
	}
	return false;
}

static int
is_foreign(const char *path, const struct stat *file, int type, struct FTW *place)
{
	(void)type;
	return file->st_uid != uid && strcmp(path + place->base, "lost+found") != 0;
}

static void
try_folder(const char *setting, const char *path, struct problems *problems)
{
	if (!is_in_service_folder(path) && nftw(path, is_foreign, OPEN_FOLDERS, FTW_PHYS) != 0)
		problems_add(problems, false, "%s %s is missing, or holds files of another user", setting, path);
}

/* Of a file that the node creates, and that log rotation or a restart may remove. */
static void
try_place(const char *setting, const char *path, struct problems *problems)
{
	const char *slash = strrchr(path, '/');
	char folder[VALUE_TEXT_SIZE];

	if (!*path || is_in_service_folder(path))
		return;
	snprintf(folder, sizeof folder, "%.*s", slash ? (int)(slash - path) + 1 : 1, slash ? path : ".");
	if (euidaccess(folder, W_OK) != 0 || (euidaccess(path, W_OK) != 0 && errno != ENOENT))
		problems_add(problems, false, "%s %s cannot be written", setting, path);
}

/* A reload reads the configuration and the secrets again, so to have read them once is not enough. */
static void
try_files(const struct config *config, struct problems *problems)
{
	if (*config->file && euidaccess(config->file, R_OK) != 0)
		problems_add(problems, false, "%s: %s", config->file, strerror(errno));
	secrets_check(config, problems);
	try_folder("run_dir", config->run_dir, problems);
	if (config_has_state(config))
		try_folder("state_dir", config->state_dir, problems);
	try_place("log_file", config->log_file, problems);
	try_place("control.socket", config->control_socket, problems);
	try_place("resp.socket", config->resp_socket, problems);
	try_place("memcached.socket", config->memcached_socket, problems);
}

/* The groups that the service was given stay, because they may be how it reads its secrets. Root's group does not. */
static bool
join_groups(const char *user)
{
	gid_t groups[2 * GROUPS_MAX];
	const int given = getgroups(GROUPS_MAX, groups);
	int kept = 0, added = GROUPS_MAX;

	for (int i = 0; i < given; i++)
		if (groups[i] != 0)
			groups[kept++] = groups[i];
	return given >= 0 && getgrouplist(user, gid, groups + kept, &added) >= 0 &&
	    setgroups((size_t)kept + (size_t)added, groups) == 0;
}

static void
try_as_user(const struct config *config, struct problems *problems)
{
	const gid_t own_gid = getegid();

	if (join_groups(config->user) && setegid(gid) == 0 && seteuid(uid) == 0)
		try_files(config, problems);
	else
		problems_add(problems, false, "cannot change the user: %s", strerror(errno));
	CHECK(seteuid(0) == 0 && setegid(own_gid) == 0);
}

static int
hand_over(const char *path, const struct stat *file, int type, struct FTW *place)
{
	(void)type;
	(void)place;
	/* A second link may be to a file elsewhere. */
	if (file->st_uid == uid || (!S_ISDIR(file->st_mode) && file->st_nlink > 1))
		return 0;
	return lchown(path, uid, gid);
}

static void
hand_over_folders(struct problems *problems)
{
	for (size_t i = 0; i < SERVICE_FOLDERS; i++) {
		const char *folder = getenv(folder_variables[i]);

		if (folder && nftw(folder, hand_over, OPEN_FOLDERS, FTW_PHYS | FTW_DEPTH) != 0)
			problems_add(problems, false, "cannot change the owner of %s: %s", folder, strerror(errno));
	}
}

enum status
run_as_user(const struct config *config, struct error *error)
{
	static struct problems problems;
	const struct passwd *account;

	if (!*config->user || geteuid() != 0)
		return STATUS_OK;
	account = getpwnam(config->user);
	if (!account)
		return error_set(error, STATUS_INVALID, "user: there is no user %s; correct the name, or create it: "
		    "useradd --system %s", config->user, config->user);
	if (account->pw_uid == 0)
		return STATUS_OK;
	if (config_has_card(config))
		return error_set(error, STATUS_INVALID, "user: a node with a card cannot change its user; remove this "
		    "setting, or start the node as %s, with the capabilities that it then names", config->user);
	if (config->huge_pages != HUGE_PAGES_NO && !config->cluster_witness)
		return error_set(error, STATUS_INVALID, "huge_pages needs root, and the node is to run as %s; set "
		    "huge_pages: no, or user: root", config->user);
	uid = account->pw_uid;
	gid = account->pw_gid;
	if (is_in_service_folder(config->cluster_key_file)) /* a key that the node has generated */
		hand_over_folders(&problems);
	try_as_user(config, &problems);
	if (problems.errors == 0)
		hand_over_folders(&problems);
	for (uint32_t i = 0; i < problems.count; i++)
		if (!problems.list[i].warning)
			log_error("as user %s: %s", config->user, problems.list[i].text);
	if (problems.errors > 0)
		return error_set(error, STATUS_UNAVAILABLE, "the node cannot become user %s; correct the above, as by "
		    "chown -R %s: PATH, or set user: root", config->user, config->user);
	CHECK(setgid(gid) == 0 && setuid(uid) == 0);
	prctl(PR_SET_DUMPABLE, 1); /* the change of user has turned core dumps off */
	log_info("running as user %s", config->user);
	return STATUS_OK;
}
