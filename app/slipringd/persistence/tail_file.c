#include "slipringd/persistence/tail_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "slipringd/clock_file.h"
#include "slipringd/log.h"

struct tail_page {
	char boot[CLOCK_FILE_BOOT_SIZE];
	_Atomic uint64_t log_id, written;
};

static struct tail_page *
map_page(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600), failure;
	void *page = MAP_FAILED;

	if (fd < 0)
		return NULL;
	failure = posix_fallocate(fd, 0, sizeof(struct tail_page));
	if (failure == 0)
		page = mmap(NULL, sizeof(struct tail_page), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	failure = failure ? failure : errno;
	close(fd);
	errno = failure;
	return page == MAP_FAILED ? NULL : page;
}

_Atomic uint64_t *
tail_file_open(struct tail_file *file, const char *run_dir, const char *node_id, uint64_t log_id)
{
	char boot[CLOCK_FILE_BOOT_SIZE] = "";
	struct tail_page *page;

	snprintf(file->path, sizeof file->path, "%.80s/%s.tail", run_dir, node_id);
	file->unsaved = UINT64_MAX;
	file->page = page = map_page(file->path);
	if (!page) {
		log_warn("persistence: %s: %s; a crash of this process will count as a power loss", file->path,
		    strerror(errno));
		return &file->unsaved;
	}
	clock_file_boot_id(boot);
	if (!*boot || strncmp(page->boot, boot, sizeof boot) != 0 || page->log_id != log_id) {
		page->written = UINT64_MAX;
		page->log_id = log_id;
		memcpy(page->boot, boot, sizeof boot);
	}
	return &page->written;
}

void
tail_file_close(struct tail_file *file, bool is_needed)
{
	if (!file->page)
		return;
	munmap(file->page, sizeof *file->page);
	file->page = NULL;
	if (!is_needed)
		unlink(file->path);
}
