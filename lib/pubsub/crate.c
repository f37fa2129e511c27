#include "pubsub/crate.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

bool
crate_pool_admits(struct crate_pool *pool, bool can_wait)
{
	if (pool->bytes <= pool->limit + (can_wait ? 0 : LONG_TEXT_MAX))
		return true;
	pool->refusals++;
	return false;
}

static struct crate *
create(struct crate_pool *pool, uint32_t room_len, uint32_t size)
{
	struct crate *crate = malloc(sizeof *crate + room_len);

	if (!crate)
		return NULL;
	*crate = (struct crate){ .payload = view_of(crate->room, room_len), .pool = pool, .size = size, .holders = 1 };
	pool->bytes += size;
	return crate;
}

struct crate *
crate_create(struct crate_pool *pool, uint32_t len)
{
	return create(pool, len, len);
}

/* A crate keeps all of its text, so a small share of one is copied. */
struct crate *
crate_of(struct crate_pool *pool, struct view payload, struct long_text *text)
{
	const bool shares = text && (uintptr_t)payload.data - (uintptr_t)text->bytes < text->size &&
	    payload.len >= text->size / 3;
	struct crate *crate = shares ? create(pool, 0, text->size) : crate_create(pool, payload.len);

	if (crate && shares) {
		long_text_hold(crate->text = text);
		crate->payload = payload;
	} else if (crate) {
		memcpy(crate->room, payload.data, payload.len);
	}
	return crate;
}

void
crate_let_go(struct crate *crate)
{
	if (!crate || atomic_fetch_sub(&crate->holders, 1) > 1)
		return;
	crate->pool->bytes -= crate->size;
	if (crate->text)
		long_text_let_go(crate->text);
	free(crate);
}

void
crates_let_go(struct crate *first)
{
	for (struct crate *next; first; first = next) {
		next = first->next;
		crate_let_go(first);
	}
}
