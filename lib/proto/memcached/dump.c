/*
 * dump.c - lru_crawler metadump: prints a line for each item. In a cluster it covers all nodes.
 *
 * Each pass asks one shard for one page of keys. A connection gets no turn while its output is full, so a dump of any
 *   size needs little memory.
 */
#include <ctype.h>
#include <stdio.h>

#include "base/bytes.h"
#include "proto/memcached/composer.h"
#include "proto/memcached/session.h"

void
memcached_dump_begin(struct memcached_parser *p, const struct memcached_tokens *tokens)
{
	if (!p->session || !memcached_text_is(tokens->at[1], "metadump")) {
		memcached_parser_line(p, LINE_ERROR, false);
	} else if (!memcached_text_is(tokens->at[2], "all") && !memcached_text_is(tokens->at[2], "hash")) {
		memcached_parser_line(p, LINE_BAD_CLASS, false);
	} else {
		p->session->step = STEP_DUMP;
		p->session->dump = (struct walk){ 0 };
	}
}

void
memcached_dump_ask(struct memcached_parser *p)
{
	struct request *request = memcached_parser_add(p, OP_KEYS, VERB_DUMP);

	walk_ask(&p->session->dump, p->facts, WALK_CLUSTER, request);
	request->options = REQUEST_WIDE | REQUEST_DETAILS;
	request->length = UINT32_MAX;
}

/* RFC 3986 2.3: all but the unreserved characters are escaped. */
static void
put_escaped(struct memcached_stream *out, struct view key)
{
	char escaped[4];

	for (uint32_t i = 0; i < key.len; i++) {
		uint8_t c = key.data[i];

		if ((c < 128 && isalnum(c)) || c == '-' || c == '.' || c == '_' || c == '~')
			memcached_stream_char(out, (char)c);
		else
			memcached_stream_put(out,
			    view_of(escaped, (uint32_t)snprintf(escaped, sizeof escaped, "%%%02X", c)));
	}
}

/* cls and size are as `me` shows them. */
static void
put_item(struct memcached_composer *c, struct view key, const uint8_t details[KEYS_DETAILS_LEN])
{
	uint64_t date_ms = now_date_of(c->now, c->now->wall_ms), left_ms = load_le64(details + 8);
	char text[160];

	snprintf(text, sizeof text, " exp=%lld la=%llu cas=%llu fetch=%s cls=0 size=%u flags=%u\n",
	    left_ms ? (long long)((date_ms + left_ms) / MS_PER_SEC) : -1,
	    (unsigned long long)(date_ms / MS_PER_SEC - load_le32(details + 16)),
	    (unsigned long long)load_le64(details), details[28] ? "yes" : "no", key.len + load_le32(details + 20),
	    load_le32(details + 24));
	memcached_stream_text(&c->stream, "key=");
	put_escaped(&c->stream, key);
	memcached_stream_text(&c->stream, text);
}

static void
put_page(struct memcached_composer *c, const struct response *response)
{
	struct reader in = reader_of(response->value.data, response->value.len);

	while (reader_left(&in) > 0 && !in.failed) {
		struct view key = reader_view(&in, reader_le16(&in));
		const uint8_t *details = reader_take(&in, KEYS_DETAILS_LEN);

		if (details && key.len > 0 && key.len <= KEY_LEN_MAX) /* other keys are for Redis clients only */
			put_item(c, key, details);
	}
}

/* A dump that lacks some node's keys ends with an error instead of END. */
bool
memcached_dump_compose(struct stream_reply *reply)
{
	struct memcached_session *session = memcached_session_of(reply->state);
	const struct response *response = reply->responses;
	uint8_t gather[MEMCACHED_STREAM_GATHER];
	struct memcached_composer c = { .session = session, .now = reply->now,
		.stream = memcached_stream_of_outq(reply->blocks, reply->out, gather) };
	enum walk_step step = walk_judge(&session->dump, reply->facts, reply->now, response);

	if (step == WALK_PAGE && response->offset == KEYS_DETAILS_LEN) {
		put_page(&c, response);
		if (!walk_advance(&session->dump, reply->facts, WALK_CLUSTER, response)) {
			memcached_stream_text(&c.stream, "END\r\n");
			session->step = STEP_COMMAND;
		}
	} else if (step != WALK_AGAIN && step != WALK_RESTARTED) {
		enum op_status status = step == WALK_FAILED ? response->status : OP_STATUS_PARTIAL;

		memcached_composer_status(&c, reply->requests, status, LINE_NONE);
		session->step = STEP_COMMAND;
	}
	return memcached_stream_flush(&c.stream);
}
