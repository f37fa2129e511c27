/* Settings of the control core that change at run time. Another thread stores them, and the next round applies them. */
#include <stdlib.h>
#include <string.h>

#include "slipringd/core/state.h"

static void
settings_free(struct core_settings *settings)
{
	if (!settings)
		return;
	explicit_bzero(settings, sizeof *settings);
	free(settings);
}

bool
core_set(struct core *core, const struct core_settings *settings)
{
	struct core_settings *next = malloc(sizeof *next);

	if (!next)
		return false;
	*next = *settings;
	if (core->threads && settings->key_count > 0)
		replication_threads_rekey(core->threads, settings->keys, settings->key_count);
	settings_free(atomic_exchange(&core->settings, next)); /* frees earlier settings that were never applied */
	mailbox_kick(peer_io_bell(core->io));
	return true;
}

void
core_settings_take(struct core *core)
{
	struct core_settings *next;

	if (__builtin_expect(!atomic_load_explicit(&core->settings, memory_order_relaxed), 1))
		return;
	next = atomic_exchange(&core->settings, NULL);
	if (next->key_count > 0)
		envelope_rekey(&core->cluster.envelope, next->keys, next->key_count);
	node_logic_set_write_level(&core->logic, next->write_level);
	core->cluster.config.memory_mib = next->memory_mib;
	core->cluster.config.min_feature_level = next->min_feature_level;
	core->cluster.config.settings = next->compared;
	settings_free(next);
}

void
core_settings_deinit(struct core *core)
{
	settings_free(atomic_exchange(&core->settings, NULL));
}
