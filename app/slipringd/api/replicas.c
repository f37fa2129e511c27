#include "slipringd/api/replicas.h"

#include <stdio.h>
#include <string.h>

#include "ring/slot.h"
#include "slipringd/api/replication.h"

struct api_replicas
api_replicas_of(const struct api_view *view, struct view key)
{
	const struct ring_table *table = &view->snapshot.table;
	struct api_replicas replicas = { .missing = json_array() };
	uint16_t slot = slot_of_key(key);
	char name[PEER_ID_MAX + 1];

	for (unsigned n = 0; view->placed && n < ring_places(table, slot); n++) {
		if (api_replication_is_in_sync(view, slot, n)) {
			replicas.effective++;
		} else if (table->copied) {
			api_view_name(view, ring_owner(table, slot, n), name);
			json_array_append_new(replicas.missing, json_string(name));
		}
	}
	/* If a former owner still covers for a new one that is resyncing, no replica is missing. */
	if (replicas.effective >= view->snapshot.topology.replication)
		json_array_clear(replicas.missing);
	return replicas;
}

void
api_replicas_free(struct api_replicas *replicas)
{
	json_decref(replicas->missing);
	replicas->missing = NULL;
}

void
api_replicas_add_headers(struct http_reply *reply, const struct api_replicas *replicas)
{
	char names[API_OWNERS_SIZE] = "";
	size_t len = 0;

	http_reply_header(reply, "Slipring-Effective-Replicas", "%u", replicas->effective);
	for (size_t i = 0; i < json_array_size(replicas->missing) && len < sizeof names; i++)
		len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", i > 0 ? ", " : "",
		    json_string_value(json_array_get(replicas->missing, i)));
	if (names[0])
		http_reply_header(reply, "Slipring-Dead-Peers", "%s", names);
}

void
api_replicas_add_json(json_t *object, const struct api_replicas *replicas)
{
	json_object_set_new(object, "effective_replicas", json_integer(replicas->effective));
	json_object_set(object, "dead_peers", replicas->missing);
}
