/* inquiry_hot.c - GET /v1/hot. Until the end, each list is an object by the hashes of its names. */
#include "slipringd/api/inquiry.h"

#include <stdio.h>

#include "base/database.h"
#include "proto/stream_text.h"
#include "slipringd/api/json.h"
#include "slipringd/api/upload.h"

static const char *const list_names[HOT_LISTS] = { "keys", "big_keys", "sources", "clients" };

static bool
begin_hot(struct findings *findings, const struct api_view *view, const struct http_request *request,
    struct http_reply *reply)
{
	(void)view;
	(void)request;
	(void)reply;
	inquiry_add_traffic(findings->object, (struct traffic){ 0, 0 });
	for (uint32_t list = 0; list < HOT_LISTS; list++)
		json_object_set_new(findings->object, list_names[list], json_object());
	return true;
}

static json_t *
describe_key(const struct sketch_entry *entry)
{
	const struct view key = sketch_name(entry);
	struct view name = key_name(key);
	json_t *object = json_object();
	const uint32_t len = entry->name_len - (key.len - name.len);

	if (name.len > SKETCH_NAME_MAX - DATABASE_PREFIX_LEN) { /* the cut is not to fall into a character of UTF-8 */
		name.len = SKETCH_NAME_MAX - DATABASE_PREFIX_LEN;
		for (uint32_t back = 0; back < 3 && (name.data[name.len] & 0xc0) == 0x80; back++)
			name.len--;
	}
	api_set_bytes(object, "key", "key_encoding", name);
	json_object_update_new(object, json_pack("{s:i, s:i, s:i, s:[]}", "key_length", (int)len, "database",
	    key_database(key), "largest_bytes", 0, "nodes"));
	return object;
}

/* Returns NULL for a malformed name. */
static json_t *
describe_name(enum hot_list list, const char *node, const struct sketch_entry *entry)
{
	char address[RESP_ADDRESS_SIZE];
	struct hot_client client;

	if (list == HOT_KEYS || list == HOT_BIG_KEYS)
		return describe_key(entry);
	if (list == HOT_SOURCES && entry->name_len == 16) {
		resp_host(entry->name, address);
		return json_pack("{s:s, s:[]}", "host", address, "nodes");
	}
	if (list != HOT_CLIENTS || !hot_read_client(entry, &client))
		return NULL;
	return json_pack("{s:s, s:I, s:s, s:o, s:s}", "node_id", node, "id", (json_int_t)client.id, "addr",
	    resp_address(client.ip, client.port, address), "name", inquiry_text(client.name), "protocol",
	    client.service == SERVICE_RESP ? "resp" : "memcached");
}

static bool
add_entry(json_t *entries, enum hot_list list, const char *node, const struct sketch_entry *entry)
{
	char id[PEER_ID_MAX + 20];
	json_t *known, *largest;

	if ((list == HOT_KEYS || list == HOT_BIG_KEYS) && upload_is_temporary(key_name(sketch_name(entry))))
		return true;
	/* Two nodes may have connections with the same id. */
	snprintf(id, sizeof id, "%llx %s", (unsigned long long)entry->hash, list == HOT_CLIENTS ? node : "");
	if (!json_object_get(entries, id) && json_object_set_new(entries, id, describe_name(list, node, entry)) != 0)
		return false;
	known = json_object_get(entries, id);
	inquiry_add_traffic(known, entry->traffic);
	json_array_append_new(json_object_get(known, "nodes"), json_string(node));
	largest = json_object_get(known, "largest_bytes");
	if (largest && entry->largest > json_integer_value(largest))
		json_integer_set(largest, entry->largest);
	return true;
}

static bool
take_report(struct findings *findings, const char *node, uint32_t list, struct view page)
{
	struct reader in = reader_of(page.data, page.len);
	const struct traffic total = hot_read_total(&in);
	struct sketch_entry entry;

	if (list == HOT_KEYS)
		inquiry_add_traffic(findings->object, total);
	while (hot_read_entry(&in, &entry))
		if (!add_entry(json_object_get(findings->object, list_names[list]), list, node, &entry))
			return false;
	return !in.failed;
}

static double
requests_of(const json_t *entry)
{
	return json_number_value(json_object_get(entry, "requests_per_second"));
}

static double
bytes_of(const json_t *entry)
{
	return json_number_value(json_object_get(entry, "bytes_per_second"));
}

static void
end_hot(struct findings *findings)
{
	for (uint32_t list = 0; list < HOT_LISTS; list++) {
		json_t *entries = json_array(), *entry;
		const char *id;

		json_object_foreach(json_object_get(findings->object, list_names[list]), id, entry)
			json_array_append(entries, entry);
		json_object_set_new(findings->object, list_names[list], entries);
		inquiry_rank(findings, list_names[list],
		    list == HOT_KEYS ? requests_of : list == HOT_BIG_KEYS ? bytes_of : inquiry_load);
	}
}

const struct inquiry_kind inquiry_hot = {
	OP_INSIGHT, 0, HOT_LISTS, 10, HOT_REPORT_NAMES, begin_hot, take_report, end_hot
};
