#include "pubsub/keyspace.h"

#include "base/check.h"

static const char letters[] = "g$lshzxetdnKE";

static const struct {
	const char *name;
	uint32_t class;
} events[KEY_EVENTS] = {
#define KEY_EVENT(suffix, name, class) [KEY_EVENT_##suffix] = { name, KEYSPACE_##class },
#include "pubsub/key_event.def"
#undef KEY_EVENT
};

bool
keyspace_flags_parse(struct view text, uint32_t *flags)
{
	*flags = 0;
	for (uint32_t i = 0; i < text.len; i++) {
		const char *letter = memchr(letters, text.data[i], sizeof letters - 1);

		if (!letter && text.data[i] != 'A')
			return false;
		*flags |= letter ? 1u << (letter - letters) : KEYSPACE_ALL;
	}
	return true;
}

void
keyspace_flags_print(uint32_t flags, char text[KEYSPACE_TEXT_SIZE])
{
	if ((flags & KEYSPACE_ALL) == KEYSPACE_ALL) {
		*text++ = 'A';
		flags &= ~(uint32_t)KEYSPACE_ALL;
	}
	for (flags &= (1u << (sizeof letters - 1)) - 1; flags != 0; flags &= flags - 1) /* a newer node may know more */
		*text++ = letters[__builtin_ctz(flags)];
	*text = 0;
}

const char *
keyspace_event_name(enum keyspace_event event)
{
	CHECK(event > KEY_EVENT_NONE && event < KEY_EVENTS);
	return events[event].name;
}

bool
keyspace_event_is_selected(enum keyspace_event event, uint32_t flags)
{
	return (events[event].class & flags) != 0;
}
