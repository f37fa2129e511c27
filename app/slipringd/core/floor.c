#include "slipringd/core/floor.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "machine/replace.h"
#include "ring/mapping.h"

enum { TEXT_SIZE = 512 };

#define ONE_SLOT_MARK " writers=one"

static enum status
refuse_other_mapping(const char *path, bool had_one_slot, struct error *error)
{
	return error_set(error, STATUS_INVALID, "this node belongs to a cluster %s writers: one; use the former "
	    "setting. To change it, run `slipring backup`, stop all nodes, remove NODE_ID.epoch and NODE_ID.data from "
	    "state_dir on each, start them and run `slipring restore` (here: %s)",
	    had_one_slot ? "with" : "without", path);
}

/* The second line has these numbers in hexadecimal. A later release may append others. */
enum {
	AT_KNOWN, AT_OWNERS, AT_FACTOR, AT_INHERITED, AT_SHAPE, AT_INTACT, AT_HOLDING,
	AT_FILTER = AT_HOLDING + PEER_TRACE_WORDS,
	WORDS = AT_FILTER + OWNER_SET_WORDS,
};

static bool
parse_second_line(char *line, struct cluster_memo *memo)
{
	uint64_t words[WORDS];

	if (*line == '\0') {
		memo->known = memo->floor;
		memo->is_inherited = memo->floor != 0;
		return true;
	}
	for (uint32_t i = 0; i < WORDS; i++) {
		const char *begin = line;

		words[i] = strtoull(begin, &line, 16);
		if (line == begin || (*line != ' ' && *line != '\n'))
			return false;
	}
	memo->known = words[AT_KNOWN];
	memo->owners.count = words[AT_OWNERS];
	memcpy(memo->owners.filter, words + AT_FILTER, sizeof memo->owners.filter);
	memo->factor = (uint8_t)words[AT_FACTOR];
	memo->is_inherited = words[AT_INHERITED] != 0;
	memo->trace = (struct table_trace){ .shape = words[AT_SHAPE], .owners.intact = words[AT_INTACT] };
	memcpy(memo->trace.owners.holding, words + AT_HOLDING, sizeof memo->trace.owners.holding);
	return words[AT_OWNERS] <= RING_MEMBERS_MAX && words[AT_FACTOR] <= RING_OWNERS_MAX;
}

static void
compose_text(const struct cluster_memo *memo, char text[TEXT_SIZE])
{
	uint64_t words[WORDS] = { [AT_KNOWN] = memo->known, [AT_OWNERS] = memo->owners.count,
		[AT_FACTOR] = memo->factor, [AT_INHERITED] = memo->is_inherited, [AT_SHAPE] = memo->trace.shape,
		[AT_INTACT] = memo->trace.owners.intact };
	int len = snprintf(text, TEXT_SIZE, "%" PRIu64 "%s\n", memo->floor, mapping_has_one_slot() ? ONE_SLOT_MARK : "");

	memcpy(words + AT_HOLDING, memo->trace.owners.holding, sizeof memo->trace.owners.holding);
	memcpy(words + AT_FILTER, memo->owners.filter, sizeof memo->owners.filter);
	for (uint32_t i = 0; i < WORDS; i++)
		len += snprintf(text + len, TEXT_SIZE - (size_t)len, "%" PRIx64 "%c", words[i], i + 1 < WORDS ? ' ' : '\n');
}

enum status
floor_read(const char *path, struct cluster_memo *memo, struct error *error)
{
	char text[TEXT_SIZE] = "", *end;
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool had_one_slot;
	ssize_t len;

	*memo = (struct cluster_memo){};
	if (fd < 0)
		return errno == ENOENT ? STATUS_OK : error_set(error, STATUS_IO, "state_dir: %s: %s", path, strerror(errno));
	len = read(fd, text, sizeof text - 1);
	close(fd);
	errno = 0;
	memo->floor = strtoull(text, &end, 10);
	had_one_slot = strncmp(end, ONE_SLOT_MARK, strlen(ONE_SLOT_MARK)) == 0;
	end += had_one_slot ? strlen(ONE_SLOT_MARK) : 0;
	if (len <= 0 || text[0] < '0' || text[0] > '9' || *end != '\n' || errno != 0 ||
	    !parse_second_line(end + 1, memo))
		return error_set(error, STATUS_INVALID,
		    "state_dir: %s does not contain an epoch number; remove it if no other node of the cluster is "
		    "older than this one", path);
	/* A node that knows no epoch has not joined, as when it was started with the wrong setting. */
	if (memo->floor != 0 && had_one_slot != mapping_has_one_slot())
		return refuse_other_mapping(path, had_one_slot, error);
	return STATUS_OK;
}

enum status
floor_write(const char *path, const struct cluster_memo *memo, struct error *error)
{
	char text[TEXT_SIZE];

	compose_text(memo, text);
	if (!replace_with_text(path, text, REPLACE_DURABLY))
		return error_set(error, STATUS_IO, "state_dir: %s: %s", path, strerror(errno));
	return STATUS_OK;
}
