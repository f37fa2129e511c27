#include "slipringd/clock_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/now.h"
#include "base/version.h"
#include "machine/replace.h"
#include "slipringd/clock.h"

enum { TEXT_SIZE = 96 };

/* Versions have 51 bits of microseconds. A time near the end of that range cannot come from a real clock. */
#define LATEST_MS (VERSION_EPOCH_MS + (1ull << 51) / 1000 * 9 / 10)

uint64_t
clock_file_boot_ms(void)
{
	return clock_now_ms(CLOCK_BOOTTIME);
}

/* Reads a file into a NUL-terminated string. On failure returns false and sets errno. */
static bool
read_text(const char *path, char *text, size_t size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t len = fd < 0 ? -1 : read(fd, text, size - 1);

	if (fd >= 0)
		close(fd);
	text[len > 0 ? len : 0] = '\0';
	return len >= 0;
}

void
clock_file_boot_id(char boot[CLOCK_FILE_BOOT_SIZE])
{
	read_text("/proc/sys/kernel/random/boot_id", boot, CLOCK_FILE_BOOT_SIZE);
	boot[strcspn(boot, "\n")] = '\0';
}

enum status
clock_file_read(const char *path, uint64_t *least_ms, struct error *error)
{
	char text[TEXT_SIZE], boot[CLOCK_FILE_BOOT_SIZE], then[CLOCK_FILE_BOOT_SIZE] = "";
	uint64_t wall_ms, since_ms, now_ms = clock_file_boot_ms();

	*least_ms = 0;
	if (!read_text(path, text, sizeof text))
		return errno == ENOENT ? STATUS_OK
				       : error_set(error, STATUS_IO, "state_dir: %s: %s", path, strerror(errno));
	if (sscanf(text, "%" SCNu64 " %" SCNu64 " %39s", &wall_ms, &since_ms, then) < 2 || wall_ms > LATEST_MS)
		return error_set(error, STATUS_INVALID, "state_dir: %s does not hold a valid time", path);
	clock_file_boot_id(boot);
	if (*boot && strcmp(boot, then) == 0 && now_ms >= since_ms)
		*least_ms = wall_ms + (now_ms - since_ms);
	else
		*least_ms = clock_now_ms(CLOCK_REALTIME) < wall_ms ? wall_ms + CLOCK_FILE_PERIOD_MS : 0;
	return STATUS_OK;
}

enum status
clock_file_write(const char *path, uint64_t boot_ms, uint64_t wall_ms, struct error *error)
{
	char text[TEXT_SIZE], boot[CLOCK_FILE_BOOT_SIZE];

	clock_file_boot_id(boot);
	snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %s\n", wall_ms, boot_ms, boot);
	if (!replace_with_text(path, text, 0))
		return error_set(error, STATUS_IO, "state_dir: %s: %s", path, strerror(errno));
	return STATUS_OK;
}
