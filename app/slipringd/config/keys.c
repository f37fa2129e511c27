/* The table of slipringd's configuration keys, and their names as environment variables and flags. */
#include "slipringd/config/config.h"

#include <ctype.h>

#include "proto/peer/feature.h"

static const struct key keys[] = {
#define KEY(field, path, kind, preset, min, max, more, applied, help) \
	{ path, KIND_##kind, offsetof(struct config, field), sizeof(((struct config *)0)->field), \
	  min, max, more, preset, help },
#include "slipringd/config/config.def"
#undef KEY
};

_Static_assert((int)CONFIG_KEY_COUNT <= (int)SCHEMA_KEYS_MAX, "raise SCHEMA_KEYS_MAX");

struct schema
config_schema(uint64_t ram_bytes)
{
	return (struct schema){ "configuration", keys, CONFIG_KEY_COUNT, ram_bytes };
}

void
config_environment_name(const char *path, char *text, size_t size)
{
	size_t at = (size_t)snprintf(text, size, "SLIPRING_");

	for (; *path && at + 3 < size; path++) {
		if (*path == '.')
			text[at++] = '_';
		text[at++] = *path == '.' ? '_' : (char)toupper((unsigned char)*path);
	}
	text[at] = '\0';
}

void
config_flag_name(const char *path, char *text, size_t size)
{
	size_t at = (size_t)snprintf(text, size, "--");

	for (; *path && at + 2 < size; path++)
		text[at++] = *path == '_' ? '-' : *path;
	text[at] = '\0';
}

void
config_place(const struct config *config, const struct schema *schema, uint32_t index, char *text, size_t size)
{
	const struct origin *origin = &config->origins[index];
	const char *path = schema->keys[index].path;

	switch (origin->source) {
	case SOURCE_FILE:
		snprintf(text, size, "%s:%u:%u", config->file, origin->line, origin->column);
		return;
	case SOURCE_ENVIRONMENT:
		config_environment_name(path, text, size);
		return;
	case SOURCE_FLAG:
		config_flag_name(path, text, size);
		return;
	case SOURCE_CLIENT:
		snprintf(text, size, "CONFIG SET");
		return;
	case SOURCE_DEFAULT:
		snprintf(text, size, "default");
		return;
	}
}
