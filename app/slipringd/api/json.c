#include "slipringd/api/json.h"

#include <stdio.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "control/percent.h"

/* A text where the bytes are UTF-8, else base64; *encoding says which. */
static json_t *
bytes_json(struct view bytes, const char **encoding)
{
	json_t *text = json_stringn(bytes.len ? (const char *)bytes.data : "", bytes.len);
	const size_t size = sodium_base64_ENCODED_LEN(bytes.len, sodium_base64_VARIANT_ORIGINAL);
	char *encoded;

	*encoding = "utf-8";
	if (text)
		return text;
	*encoding = "base64";
	encoded = malloc(size);
	if (!encoded)
		return json_null();
	sodium_bin2base64(encoded, size, bytes.data, bytes.len, sodium_base64_VARIANT_ORIGINAL);
	text = json_stringn_nocheck(encoded, size - 1);
	free(encoded);
	return text;
}

void
api_set_bytes(json_t *object, const char *name, const char *encoding_name, struct view bytes)
{
	const char *encoding;

	json_object_set_new(object, name, bytes_json(bytes, &encoding));
	json_object_set_new(object, encoding_name, json_string(encoding));
}

json_t *
api_durations_json(const struct durations *durations)
{
	struct durations now = { 0 };
	uint64_t count;

	durations_merge(&now, durations);
	count = durations_count(&now);
	return json_pack("{s:I, s:f, s:f, s:f, s:f}", "count", (json_int_t)count, "mean_us",
	    count ? (double)now.sum_ns / 1e3 / (double)count : 0, "p50_us", (double)durations_percentile_ns(&now, 50) / 1e3,
	    "p99_us", (double)durations_percentile_ns(&now, 99) / 1e3, "p999_us", (double)durations_percentile_ns(&now, 99.9) / 1e3);
}

bool
api_parse_number(const char *text, uint64_t max, uint64_t *number)
{
	uint64_t value = 0;

	if (!*text || strlen(text) > 20 || text[strspn(text, "0123456789")])
		return false;
	for (; *text; text++) {
		uint64_t digit = (uint64_t)(*text - '0');

		if (value > (UINT64_MAX - digit) / 10)
			return false;
		value = value * 10 + digit;
	}
	*number = value;
	return value <= max;
}

bool
api_path_key(const struct http_request *request, struct http_reply *reply, uint8_t *room, uint32_t len_max,
    struct view *key)
{
	size_t len = percent_decode(request->tail, strlen(request->tail), false, room, len_max + 1);
	char text[64];

	if (len == 0 && len_max == KEY_LEN_MAX) {
		http_refuse(reply, REFUSAL_UNKNOWN_PATH, "the path lacks its key; the empty one needs long_keys=true");
		return false;
	}
	if (len == PERCENT_BAD || len > len_max) {
		snprintf(text, sizeof text, "the key must be 1..%u bytes, percent-encoded", len_max);
		http_refuse(reply, REFUSAL_BAD_KEY, text);
		return false;
	}
	*key = view_of(room, (uint32_t)len);
	return true;
}
