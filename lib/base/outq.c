#include "base/outq.h"

#include <string.h>

#include "base/check.h"

/* A run's block: small at first, so that many short replies waiting cost little; larger behind much. */
enum { RUN_MIN = 256, RUN_MAX = 16384 };

bool
outq_pin(uint16_t *pins)
{
	uint16_t now = __atomic_load_n(pins, __ATOMIC_RELAXED);

	do
		if (now == UINT16_MAX)
			return false;
	while (!__atomic_compare_exchange_n(pins, &now, (uint16_t)(now + 1), true, __ATOMIC_ACQ_REL, __ATOMIC_RELAXED));
	return true;
}

void
outq_unpin(uint16_t *pins)
{
	__atomic_fetch_sub(pins, 1, __ATOMIC_RELEASE);
}

/* Behind the copied bytes. */
static uint8_t *
end_of(struct outq_run *run)
{
	return run->bytes + (run->data - run->bytes) + run->len;
}

static uint32_t
room(struct outq_run *run)
{
	return run && !run->pins ? run->block_size - (uint32_t)(end_of(run) - (uint8_t *)run) : 0;
}

static struct outq_run *
last_of(const struct outq *q)
{
	return q->first && q->first->next ? q->last : q->first;
}

static struct outq_run *
take_run(struct blocks *blocks, uint32_t bytes)
{
	uint32_t size = blocks_rounded(bytes);
	struct outq_run *run = blocks_take(blocks, size);

	if (run)
		*run = (struct outq_run){ .data = run->bytes, .block_size = size };
	return run;
}

static void
give_run(struct blocks *blocks, struct outq_run *run)
{
	if (run->pins)
		outq_unpin(run->pins);
	blocks_give(blocks, run, run->block_size);
}

static void
append(struct outq *q, struct outq_run *run)
{
	if (!q->first) {
		q->first = run;
	} else {
		if (!q->first->next)
			q->at = NULL;
		last_of(q)->next = run;
		q->last = run;
	}
	q->len += run->len;
	q->held += run->block_size;
}

/* Runs with room for `len` more bytes behind so many, linked; NULL and *failed when blocks are used up. */
static struct outq_run *
take_runs(struct blocks *blocks, uint32_t behind, uint32_t len, bool *failed)
{
	struct outq_run *first = NULL, **end = &first;

	while (len > 0) {
		uint32_t want = (len > behind ? len : behind) + (uint32_t)sizeof **end;
		struct outq_run *run = take_run(blocks, want < RUN_MIN ? RUN_MIN : want > RUN_MAX ? RUN_MAX : want);
		uint32_t fits;

		if (!run) {
			*failed = true;
			break;
		}
		*end = run;
		end = &run->next;
		fits = room(run);
		len -= fits < len ? fits : len;
		behind = RUN_MAX;
	}
	return first;
}

static void
give_runs(struct blocks *blocks, struct outq_run *run)
{
	while (run) {
		struct outq_run *next = run->next;

		give_run(blocks, run);
		run = next;
	}
}

/* The usual case: a short reply in an empty queue. */
static bool
put_first(struct blocks *blocks, struct outq *q, const void *data, uint32_t len)
{
	struct outq_run *run = blocks_take(blocks, RUN_MIN);

	if (!run)
		return false;
	*run = (struct outq_run){ .data = run->bytes, .len = len, .block_size = RUN_MIN };
	q->first = run;
	q->len = len;
	q->held = RUN_MIN;
	memcpy(run->bytes, data, len);
	return true;
}

static bool
put_behind(struct blocks *blocks, struct outq *q, const void *data, uint32_t len)
{
	struct outq_run *last = last_of(q);
	uint32_t part = room(last) < len ? room(last) : len;
	const uint8_t *from = data;
	struct outq_run *runs = NULL;
	bool failed = false;

	if (part < len)
		runs = take_runs(blocks, q->len, len - part, &failed);
	if (failed) {
		give_runs(blocks, runs);
		return false;
	}
	if (part > 0) {
		memcpy(end_of(last), from, part);
		last->len += part;
		q->len += part;
	}
	while (runs) {
		struct outq_run *run = runs;

		runs = run->next;
		run->next = NULL;
		from += part;
		len -= part;
		part = room(run) < len ? room(run) : len;
		memcpy(run->bytes, from, part);
		run->len = part;
		append(q, run);
	}
	return true;
}

bool
outq_put(struct blocks *blocks, struct outq *q, const void *data, uint32_t len)
{
	if (!q->first && len > 0 && len <= RUN_MIN - sizeof(struct outq_run))
		return put_first(blocks, q, data, len);
	return put_behind(blocks, q, data, len);
}

/* A pinned run has no bytes of its own, so the first one says what it refers to. A card may read only items. */
enum referred : uint8_t { REFERRED_SHARED, REFERRED_ITEM, REFERRED_LASTING };

static bool
is_in_item(const struct outq_run *run)
{
	return run->pins && run->bytes[0] == REFERRED_ITEM;
}

static bool
put_pinned(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins, enum referred referred)
{
	struct outq_run *run = take_run(blocks, sizeof *run + 1);

	if (!run)
		return false;
	run->data = bytes.data;
	run->len = bytes.len;
	run->pins = pins;
	run->bytes[0] = referred;
	append(q, run);
	return true;
}

bool
outq_put_pinned(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins)
{
	return put_pinned(blocks, q, bytes, pins, REFERRED_ITEM);
}

bool
outq_put_shared(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins)
{
	return put_pinned(blocks, q, bytes, pins, REFERRED_SHARED);
}

bool
outq_put_lasting(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins)
{
	return put_pinned(blocks, q, bytes, pins, REFERRED_LASTING);
}

/* Finds the run that `offset` is in, from where the last read was. */
static struct outq_run *
seek(struct outq *q, uint32_t offset, uint32_t *start)
{
	struct outq_run *run = q->first;
	uint32_t at = 0;

	*start = offset;
	if (!run->next)
		return run;
	if (q->at && offset >= q->at_offset) {
		run = q->at;
		at = q->at_offset;
	}
	while (offset >= at + run->len) {
		at += run->len;
		run = run->next;
	}
	q->at = run;
	q->at_offset = at;
	*start = offset - at;
	return run;
}

void
outq_read(struct outq *q, uint32_t offset, uint8_t *out, uint32_t len)
{
	struct outq_run *run;
	uint32_t start;

	CHECK(offset <= q->len && len <= q->len - offset);
	if (len == 0)
		return;
	if (!q->first->next) {
		memcpy(out, q->first->data + offset, len);
		return;
	}
	for (run = seek(q, offset, &start); len > 0; run = run->next, start = 0) {
		uint32_t part = run->len - start < len ? run->len - start : len;

		memcpy(out, run->data + start, part);
		out += part;
		len -= part;
	}
}

uint16_t
outq_refer(struct outq *q, uint32_t offset, uint16_t len, uint16_t min, struct pkt_tail *tail)
{
	const struct outq_run *run;
	uint32_t start, left = len;

	CHECK(min > 0 && offset <= q->len && len <= q->len - offset);
	if (len < min)
		return 0;
	for (run = seek(q, offset, &start); left > run->len - start; run = run->next, start = 0)
		left -= run->len - start;
	if (!is_in_item(run) || left < min || !outq_pin(run->pins))
		return 0;
	*tail = (struct pkt_tail){ .data = run->data + start, .pins = run->pins, .len = (uint16_t)left };
	return (uint16_t)left;
}

struct pkt_tail
outq_piece(struct outq *q, uint32_t offset, uint16_t len)
{
	const struct outq_run *run;
	uint32_t start;

	CHECK(len > 0 && offset <= q->len && len <= q->len - offset);
	run = seek(q, offset, &start);
	return (struct pkt_tail){ .data = run->data + start, .pins = is_in_item(run) ? run->pins : NULL,
		.len = run->len - start < len ? (uint16_t)(run->len - start) : len };
}

void
outq_drop(struct blocks *blocks, struct outq *q, uint32_t len)
{
	CHECK(len <= q->len);
	if (len == q->len && q->held == RUN_MIN && q->first->block_size == RUN_MIN) { /* what put_first() has made */
		blocks_give(blocks, q->first, RUN_MIN);
		q->first = NULL;
		q->len = q->held = 0;
		return;
	}
	q->len -= len;
	if (q->first && q->first->next && q->at)
		q->at_offset -= len < q->at_offset ? len : q->at_offset;
	while (q->first && len >= q->first->len) {
		struct outq_run *run = q->first;

		len -= run->len;
		if (run->next && q->at == run)
			q->at = NULL;
		q->first = run->next;
		q->held -= run->block_size;
		give_run(blocks, run);
	}
	if (q->first) {
		q->first->data += len;
		q->first->len -= len;
	}
}

/* The run's bytes that are not dropped yet, in runs of usual size: one block for a value of 1 MiB would be 2 MiB. */
static bool
copy_run(struct blocks *blocks, struct outq *q, struct outq_run **link)
{
	struct outq_run *run = *link, *copies, *last = NULL;
	uint32_t left = run->len;
	bool failed = false;

	copies = take_runs(blocks, 0, left, &failed);
	if (failed) {
		give_runs(blocks, copies);
		return false;
	}
	for (struct outq_run *copy = copies; copy; last = copy, copy = copy->next) {
		copy->len = room(copy) < left ? room(copy) : left;
		memcpy(copy->bytes, run->data + run->len - left, copy->len);
		left -= copy->len;
		q->held += copy->block_size;
	}
	last->next = run->next;
	*link = copies;
	if (!run->next)
		q->last = last;
	q->at = NULL;
	q->held -= run->block_size;
	give_run(blocks, run);
	return true;
}

bool
outq_copy_out(struct blocks *blocks, struct outq *q, bool is_overdue)
{
	for (struct outq_run **link = &q->first; *link; link = &(*link)->next) {
		bool must = is_overdue && is_in_item(*link);
		/* Many peers may pause on the same bytes, and a copy for each would use up the blocks. */
		bool may = (*link)->pins && (*link)->bytes[0] != REFERRED_LASTING &&
		    blocks->used + (*link)->len < blocks->region_size / 2;

		if ((must || may) && !copy_run(blocks, q, link) && must)
			return false;
	}
	return true;
}

void
outq_splice(struct outq *to, struct outq *from)
{
	struct outq_run *last = last_of(to), *end = last_of(from);

	if (!from->first)
		return;
	*(last ? &last->next : &to->first) = from->first;
	to->last = end;
	to->at = NULL;
	to->len += from->len;
	to->held += from->held;
	*from = (struct outq){ 0 };
}

void
outq_clear(struct blocks *blocks, struct outq *q)
{
	give_runs(blocks, q->first);
	*q = (struct outq){ 0 };
}

void
outq_check(const struct outq *q)
{
	uint64_t len = 0, held = 0;
	const struct outq_run *last = NULL;

	for (const struct outq_run *run = q->first; run; run = run->next) {
		CHECK(run->pins ? __atomic_load_n(run->pins, __ATOMIC_RELAXED) > 0 : run->data == run->bytes || run == q->first);
		len += run->len;
		held += run->block_size;
		last = run;
	}
	CHECK(last == last_of(q) && len == q->len && held == q->held);
}
