#include "slipringd/config/changes.h"

#include <fnmatch.h>
#include <string.h>

enum applied { APPLIED_AT_RESTART, APPLIED_AT_RELOAD };

static const enum applied applied_at[CONFIG_KEY_COUNT] = {
#define KEY(field, path, kind, preset, min, max, more, applied, help) APPLIED_AT_##applied,
#include "slipringd/config/config.def"
#undef KEY
};

bool
config_is_reloadable(enum config_key key)
{
	return applied_at[key] == APPLIED_AT_RELOAD;
}

bool
config_restricts_access(enum config_key key)
{
	const struct schema schema = config_schema(0);

	return fnmatch("@(user|auth.*|sockets.*|native.!(port)|*.password_file|*.insecure|memcached.@(tcp|udp|allow)|"
	    "resp.@(enabled|scripts)|tls.@(cert|client_ca|only)|control.@(listen|tls_cert|tls_client_ca|host_names))",
	    schema.keys[key].path, FNM_EXTMATCH) == 0;
}

/* Compares the printed values, so that unused bytes of a text or a list do not matter. */
static bool
is_same(const struct key *key, const struct config *a, const struct config *b)
{
	char text_a[CONFIG_VALUE_SIZE], text_b[CONFIG_VALUE_SIZE];

	schema_print_value(key, a, text_a, sizeof text_a);
	schema_print_value(key, b, text_b, sizeof text_b);
	return strcmp(text_a, text_b) == 0;
}

void
config_compare(const struct config *before, const struct config *after, struct config_changes *changes)
{
	const struct schema schema = config_schema(0);

	changes->live.count = changes->restart.count = 0;
	for (uint32_t i = 0; i < schema.count; i++) {
		struct config_list *list = config_is_reloadable(i) ? &changes->live : &changes->restart;

		if (!is_same(&schema.keys[i], before, after))
			list->keys[list->count++] = (uint16_t)i;
	}
}

void
config_take(struct config *config, const struct config *from, enum config_key key)
{
	const struct schema schema = config_schema(0);
	const struct key *field = &schema.keys[key];

	memcpy((char *)config + field->offset, (const char *)from + field->offset, field->size);
	config->origins[key] = from->origins[key];
}

void
config_defer(struct config_changes *changes, enum config_key key)
{
	struct config_list *live = &changes->live, *restart = &changes->restart;
	uint32_t from = 0, to = restart->count;

	while (from < live->count && live->keys[from] != key)
		from++;
	if (from == live->count)
		return;
	live->count--;
	memmove(live->keys + from, live->keys + from + 1, (live->count - from) * sizeof *live->keys);
	for (; to > 0 && restart->keys[to - 1] > key; to--)
		restart->keys[to] = restart->keys[to - 1];
	restart->keys[to] = (uint16_t)key;
	restart->count++;
}

void
config_list_print(const struct config_list *list, char *text, size_t size)
{
	const struct schema schema = config_schema(0);
	size_t at = (size_t)snprintf(text, size, "%s", list->count ? "" : "none");

	for (uint32_t i = 0; i < list->count && at < size; i++)
		at += (size_t)snprintf(text + at, size - at, "%s%s", i ? ", " : "", schema.keys[list->keys[i]].path);
}
