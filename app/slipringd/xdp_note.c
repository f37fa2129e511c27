#include "xdp_note.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "log.h"

enum { PATH_SIZE = VALUE_TEXT_SIZE + VALUE_NAME_SIZE + 8 };

/* libxdp's program for AF_XDP sockets when there is no dispatcher for several programs. */
static const char socket_program[] = "xsk_def_prog";

static void
note_path(const struct config *config, char path[PATH_SIZE])
{
	snprintf(path, PATH_SIZE, "%s/%s.xdp", config->run_dir, config->node_id);
}

static bool
is_noted(const struct config *config, const char *interface, uint32_t program)
{
	char path[PATH_SIZE], line[128], name[VALUE_ITEM_SIZE];
	bool found = false;
	unsigned id;

	note_path(config, path);
	FILE *file = fopen(path, "r");
	while (file && !found && fgets(line, sizeof line, file))
		found = sscanf(line, "%63s %u", name, &id) == 2 && id == program && strcmp(name, interface) == 0;
	if (file)
		fclose(file);
	return found;
}

bool
xdp_note_is_ours(const struct config *config, const char *interface, const struct nic *nic)
{
	return strcmp(nic->xdp_name, socket_program) == 0 || is_noted(config, interface, nic->xdp_program);
}

void
xdp_note_write(const struct config *config, const char *const *interfaces, uint32_t count)
{
	char path[PATH_SIZE];
	struct error error;
	struct nic nic;

	note_path(config, path);
	FILE *file = fopen(path, "w");
	if (!file) {
		log_warn(
		    "%s: %s; a start after a crash may not recognize this node's XDP program", path, strerror(errno));
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		if (nic_read(interfaces[i], &nic, &error) == STATUS_OK && nic.xdp_program)
			fprintf(file, "%s %u\n", interfaces[i], nic.xdp_program);
	fclose(file);
}

void
xdp_note_remove(const struct config *config)
{
	char path[PATH_SIZE];

	note_path(config, path);
	unlink(path);
}
