#include "proto/resp/delegate/collected.h"

#include <stdlib.h>

enum { QUOTE_LEN = 8 };

void
collected_begin(struct collected *collected, uint8_t *buffer, const struct delegation *delegation, uint32_t inline_max)
{
	*collected = (struct collected){ writer_of(buffer, VALUE_LEN_MAX), buffer, delegation->commands,
		delegation->messages, .inline_max = inline_max };
}

void
collected_end(struct collected *collected)
{
	free(collected->trailer);
	collected->trailer = NULL;
}

static struct view
records_of(const struct collected *collected)
{
	return view_of(collected->start, (uint32_t)(collected->out.at - collected->start));
}

/* Only the pages that it touches are mapped. */
static void
become_trailer(struct collected *collected)
{
	const struct view records = records_of(collected);

	if (!(collected->trailer = malloc(LONG_TEXT_MAX)))
		return;
	collected->out = writer_of(collected->start = collected->trailer, LONG_TEXT_MAX);
	writer_bytes(&collected->out, records.data, records.len);
}

/* A trailer has no quotes, because its connection has forgotten the commands when it has come. */
bool
collected_add(struct collected *collected, const struct message *message)
{
	const uintptr_t at = (uintptr_t)message->payload.data - (uintptr_t)collected->commands.data;
	const bool is_long = !collected->trailer &&
	    records_of(collected).len + message_record_len(message) > collected->inline_max;
	uint8_t quote[QUOTE_LEN];

	if (is_long && collected->wish >= MESSAGES_QUOTED && at < collected->commands.len &&
	    (collected->has_quotes || collected->wish < MESSAGES_TRAILED ||
	    message->payload.len > collected->inline_max / 2)) {
		store_le32(quote, (uint32_t)at);
		store_le32(quote + 4, message->payload.len);
		message_write_as(&collected->out,
		    &(struct message){ message->kind, message->channel, view_of(quote, sizeof quote) }, PAYLOAD_QUOTED);
		collected->has_quotes = true;
		return !collected->out.failed;
	}
	if (is_long && collected->wish == MESSAGES_TRAILED && !collected->has_quotes)
		become_trailer(collected);
	message_write(&collected->out, message);
	return !collected->out.failed;
}

struct view
collected_front(struct collected *collected)
{
	struct writer out = writer_of(collected->marker, sizeof collected->marker);
	uint8_t len[4];

	if (!collected->trailer)
		return records_of(collected);
	store_le32(len, records_of(collected).len);
	message_write_as(&out, &(struct message){ MESSAGE_PLAIN, view_text(""), view_of(len, sizeof len) },
	    PAYLOAD_TRAILER);
	return view_of(collected->marker, sizeof collected->marker);
}

struct view
collected_trailer(const struct collected *collected)
{
	return collected->trailer ? records_of(collected) : view_of(NULL, 0);
}

void
collected_prepend(struct writer *out, uint8_t *reply, struct view records)
{
	const size_t reply_len = (size_t)(out->at - reply);

	if (records.len == 0 || !writer_take(out, RESP_MESSAGES_HEAD_LEN + records.len))
		return;
	memmove(out->at - reply_len, reply, reply_len);
	reply[0] = 0;
	store_le32(reply + 1, records.len);
	memcpy(reply + RESP_MESSAGES_HEAD_LEN, records.data, records.len);
}
