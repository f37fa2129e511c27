#include "base/long_text.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"

enum { GROWTH = 256 << 10, SPARE_MS = 200 };

static bool
charge(const struct long_texts *texts, uint32_t bytes, bool must_grow)
{
	if (atomic_fetch_add(&texts->pool->bytes, bytes) + bytes <= texts->limit || must_grow)
		return true;
	texts->pool->bytes -= bytes;
	return false;
}

static bool
leave_pool(struct long_text *text)
{
	struct long_text_pool *pool = text->owner->pool;

	if (atomic_exchange(&pool->is_exceeded, true))
		return false;
	pool->bytes -= text->size;
	return text->exceeds = true;
}

bool
long_text_grow(struct long_text *text, uint32_t size, bool must_grow)
{
	struct long_texts *texts = text->owner;

	CHECK(size <= LONG_TEXT_MAX);
	if (size <= text->size)
		return true;
	size = (size + GROWTH - 1) / GROWTH * GROWTH;
	if (!text->exceeds && !charge(texts, size - text->size, false)) {
		long_texts_tick(texts, NULL);
		if (!charge(texts, size - text->size, must_grow) && !leave_pool(text)) {
			texts->pool->refusals++;
			return false;
		}
	}
	text->size = size;
	return true;
}

static void
discard(struct long_text *text)
{
	text->owner->pool->bytes -= text->is_lent ? 0 : text->size;
	long_text_let_go(text);
}

/* Returns NULL if all spares still have readers. */
static struct long_text *
take_spare(struct long_texts *texts)
{
	struct long_text **link = &texts->spares, *text;

	while ((text = *link) != NULL && text->holders > 1)
		link = &text->next;
	if (!text)
		return NULL;
	*link = text->next;
	if (text->is_lent && !charge(texts, text->size, false)) {
		discard(text);
		return NULL;
	}
	text->is_lent = false;
	return text;
}

struct long_text *
long_text_take(struct long_texts *texts, uint32_t size, bool must_grow)
{
	struct long_text *text = take_spare(texts);

	_Static_assert(LONG_TEXT_MAX % GROWTH == 0, "rounding stays within the text");
	if (!text && (text = malloc(sizeof *text + LONG_TEXT_MAX)) != NULL)
		*text = (struct long_text){ .owner = texts, .holders = 1 };
	if (!text || long_text_grow(text, size, must_grow))
		return text;
	discard(text);
	return NULL;
}

void
long_text_give(struct long_text *text)
{
	struct long_texts *texts = text->owner;

	if (text->exceeds) {
		texts->pool->bytes += text->size;
		texts->pool->is_exceeded = text->exceeds = false;
	}
	texts->pool->given++;
	if (texts->pool->bytes > texts->limit) {
		discard(text);
		return;
	}
	text->is_lent = text->holders > 1;
	texts->pool->bytes -= text->is_lent ? text->size : 0;
	text->idle_since_ns = 0;
	text->next = texts->spares;
	texts->spares = text;
}

void
long_text_hold(struct long_text *text)
{
	text->holders++;
}

void
long_text_let_go(struct long_text *text)
{
	if (atomic_fetch_sub(&text->holders, 1) == 1)
		free(text);
}

void
long_texts_tick(struct long_texts *texts, const struct now *now)
{
	for (struct long_text **link = &texts->spares, *text; (text = *link) != NULL;) {
		if (now && text->idle_since_ns == 0)
			text->idle_since_ns = now->mono_ns;
		if (now && now->mono_ns < text->idle_since_ns + SPARE_MS * NS_PER_MS) {
			link = &text->next;
			continue;
		}
		*link = text->next;
		discard(text);
	}
}

bool
long_text_may_wait(struct long_text_wait *wait, const struct long_texts *texts, const struct now *now)
{
	const uint32_t given = texts->pool->given;

	if (wait->until_ns == 0 || given != wait->given)
		wait->until_ns = now->mono_ns + LONG_TEXT_WAIT_MS * NS_PER_MS;
	wait->given = given;
	return now->mono_ns < wait->until_ns;
}
