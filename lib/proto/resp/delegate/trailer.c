#include "proto/resp/delegate/trailer.h"

#include "proto/resp/commands/pubsub.h"

enum { ROUND_MESSAGES = 1024 };

void
trailer_begin(struct trailer *trailer, const struct stream_facts *facts, uint32_t len)
{
	*trailer = (struct trailer){ len <= LONG_TEXT_MAX ? long_text_take(facts->texts, len, true) : NULL,
		facts->pubsub, len, .len = len };
}

void
trailer_add(struct trailer *trailer, const struct message *message)
{
	const uint32_t len = trailer->len + message_record_len(message);
	struct writer out;

	if (!trailer->text || len > LONG_TEXT_MAX || !long_text_grow(trailer->text, len, true)) {
		pubsub_lose(trailer->pubsub, LOSS_ANY);
		return;
	}
	out = writer_of(trailer->text->bytes + trailer->len, len - trailer->len);
	message_write(&out, message);
	trailer->len = len;
}

void
trailer_end(struct trailer *trailer)
{
	if (trailer->published < trailer->len)
		pubsub_lose(trailer->pubsub, LOSS_ANY);
	if (trailer->text)
		long_text_give(trailer->text);
}

struct view
trailer_take(struct trailer *trailer, struct view part, uint32_t left)
{
	const uint32_t end = left < trailer->fetched_len ? trailer->fetched_len - left : 0;
	const uint32_t len = end < part.len ? end : part.len;

	if (trailer->text && len > 0)
		memcpy(trailer->text->bytes + end - len, part.data + part.len - len, len);
	return view_of(part.data, part.len - len);
}

bool
trailer_publish(struct trailer *trailer, const struct stream_facts *facts, bool can_wait)
{
	struct audience audience;
	struct message message;

	for (uint32_t count = 0; trailer->text && trailer->published < trailer->len; count++) {
		struct reader in = reader_of(trailer->text->bytes + trailer->published,
		    trailer->len - trailer->published);

		if (can_wait && count == ROUND_MESSAGES)
			return false;
		if (message_read_any(&in, &message) != PAYLOAD_INLINE)
			return true;
		if (!resp_publish_message(facts, &message, trailer->text, can_wait, &audience))
			return !can_wait;
		trailer->published += message_record_len(&message);
	}
	return true;
}
