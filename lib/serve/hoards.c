#include "serve/hoards.h"

#include "serve/insight/clients.h"
#include "serve/state.h"

enum { TICK_MS = 100 };

static bool
is_hoarding(const struct serve *serve, const struct now *now, uint32_t connection)
{
	const struct facts_client *entry = &serve->facts.table[connection];
	const struct stream_protocol *protocol = serve->config.protocols[entry->client.service];

	return protocol->awaits_rest_of_text && protocol->awaits_rest_of_text(entry->client.state) && !entry->is_held &&
	    now->mono_ns > entry->client.heard_ns + HOARD_IDLE_MS * NS_PER_MS;
}

void
hoards_tick(struct serve *serve, const struct now *now)
{
	struct facts *facts = &serve->facts;

	if (now->mono_ns < facts->hoards_ns || !serve->config.relays)
		return;
	facts->hoards_ns = now->mono_ns + TICK_MS * NS_PER_MS;
	facts->text_refusals = facts->texts.pool->refusals;
	for (uint32_t i = 0; i < facts->index_end; i++) {
		if (!clients_is_open(serve, i) || !is_hoarding(serve, now, i))
			continue;
		refusal_note(&facts->facts.refusals, "the rest of a long command or transaction",
		    &facts->table[i].client.peer,
		    "it has not come for 5 s, while others wait for its memory; the connection is closed",
		    REMEDY_STEP_MEMORY);
		clients_kill(serve, i);
	}
}
