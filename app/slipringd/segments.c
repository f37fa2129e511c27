#include "segments.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "log.h"
#include "machine/merging.h"

static void
format_features(uint32_t which, char *text, size_t size)
{
	size_t at = 0;

	text[0] = '\0';
	for (int i = 0; i < MERGING_COUNT && at < size; i++)
		if (which >> i & 1)
			at += (size_t)snprintf(text + at, size - at, "%s%s", at ? " " : "", merging_names[i]);
}

static uint32_t
parse_features(const char *text)
{
	uint32_t which = 0;

	for (int i = 0; i < MERGING_COUNT; i++) {
		size_t len = strlen(merging_names[i]);

		for (const char *at = text; (at = strstr(at, merging_names[i])); at += len)
			if (at[len] == ' ' || at[len] == '\n' || at[len] == '\0')
				which |= 1u << i;
	}
	return which;
}

static uint32_t
find_or_add_entry(struct segments *segments, const char *interface)
{
	uint32_t i = 0;

	while (i < segments->count && strcmp(segments->list[i].interface, interface) != 0)
		i++;
	if (i == segments->count && i < WORKER_MAX) {
		snprintf(segments->list[i].interface, sizeof segments->list[i].interface, "%s", interface);
		segments->list[segments->count++].were_on = 0;
	}
	return i;
}

void
segments_init(struct segments *segments, const struct config *config)
{
	char line[256], name[VALUE_ITEM_SIZE];

	memset(segments, 0, sizeof *segments);
	snprintf(segments->note, sizeof segments->note, "%s/%s.segments", config->run_dir, config->node_id);
	FILE *file = fopen(segments->note, "r");
	while (file && fgets(line, sizeof line, file)) {
		uint32_t i = sscanf(line, "%63s", name) == 1 ? find_or_add_entry(segments, name) : WORKER_MAX;

		if (i < WORKER_MAX)
			segments->list[i].were_on = parse_features(line + strlen(name));
	}
	if (file)
		fclose(file);
}

static bool
write_note(const struct segments *segments)
{
	FILE *file = fopen(segments->note, "w");
	char names[128];

	for (uint32_t i = 0; file && i < segments->count; i++) {
		format_features(segments->list[i].were_on, names, sizeof names);
		fprintf(file, "%s %s\n", segments->list[i].interface, names);
	}
	return file && fclose(file) == 0;
}

void
segments_split(struct segments *segments, const char *interface)
{
	uint32_t on, i = find_or_add_entry(segments, interface);
	char names[128];

	if (i == WORKER_MAX || merging_read(interface, &on) != 0 || !on)
		return;
	segments->list[i].were_on |= on;
	if (!write_note(segments))
		log_warn("%s: %s; after a crash the settings of %s would not be restored", segments->note,
		    strerror(errno), interface);
	int failed = merging_set(interface, on, false);
	format_features(on, names, sizeof names);
	if (failed)
		log_warn("interface %s: cannot turn off %s (%s), so large values may not arrive: ethtool -K %s gro off "
			 "lro off",
		    interface, names, strerror(failed), interface);
	else
		log_info("interface %s: turned off %s until the node stops; merged segments would not fit into a frame",
		    interface, names);
}

void
segments_restore(struct segments *segments)
{
	char names[128];

	for (; segments->count; segments->count--) {
		const char *interface = segments->list[segments->count - 1].interface;
		uint32_t were_on = segments->list[segments->count - 1].were_on;
		int failed = merging_set(interface, were_on, true);

		format_features(were_on, names, sizeof names);
		if (failed && failed != ENODEV)
			log_warn("interface %s: cannot turn on %s again: %s", interface, names, strerror(failed));
	}
	if (*segments->note)
		unlink(segments->note);
}
