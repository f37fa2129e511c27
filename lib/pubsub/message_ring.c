#include "pubsub/message_ring.h"

#include <stdlib.h>

#include "base/check.h"

struct message_ring *
message_ring_create(void)
{
	struct message_ring *ring = malloc(sizeof *ring);

	if (!ring)
		return NULL;
	memset(ring, 0, offsetof(struct message_ring, bytes));
	ring->crates.limit = CRATE_POOL_DEFAULT;
	return ring;
}

void
message_ring_destroy(struct message_ring *ring)
{
	if (ring)
		crates_let_go(ring->first_crate);
	free(ring);
}

/* This and the next two run under the lock. */
static void
find_oldest(struct message_ring *ring)
{
	ring->oldest = message_ring_end(ring);
	for (uint32_t left = ring->readers; left != 0; left &= left - 1) {
		uint64_t at = atomic_load_explicit(&ring->reader[__builtin_ctz(left)].at, memory_order_acquire);

		ring->oldest = at < ring->oldest ? at : ring->oldest;
	}
}

/* Looks at the readers only if the last look does not suffice. */
static bool
has_room(struct message_ring *ring, uint32_t backlog_max)
{
	const uint64_t end = message_ring_end(ring);

	CHECK(backlog_max <= MESSAGE_BACKLOG_MAX);
	if (end - ring->oldest > backlog_max)
		find_oldest(ring);
	return end - ring->oldest <= backlog_max;
}

static void
append(struct message_ring *ring, struct message message, struct crate *crate)
{
	const uint64_t end = message_ring_end(ring);
	struct writer out = writer_of(ring->bytes + end % MESSAGE_RING_SIZE, MESSAGE_RECORD_MAX);
	uint8_t len[4];

	if (crate) {
		store_le32(len, crate->payload.len);
		message.payload = view_of(len, sizeof len);
		crate->position = end;
		crate->next = NULL;
		if (ring->first_crate)
			ring->last_crate->next = crate;
		else
			ring->first_crate = crate;
		ring->last_crate = crate;
	}
	message_write_as(&out, &message, crate ? PAYLOAD_CRATE : PAYLOAD_INLINE);
	CHECK(!out.failed);
	atomic_store_explicit(&ring->end, end + message_record_len(&message), memory_order_release);
}

bool
message_ring_append_crate(struct message_ring *ring, const struct message *message, struct crate *crate,
    uint32_t backlog_max)
{
	bool fits;

	spin_lock(&ring->lock);
	fits = has_room(ring, backlog_max);
	if (fits)
		append(ring, *message, crate);
	spin_unlock(&ring->lock);
	if (crate && ring->readers == 0)
		message_ring_release(ring);
	return fits;
}

bool
message_ring_append(struct message_ring *ring, const struct message *message, uint32_t backlog_max)
{
	return message_ring_append_crate(ring, message, NULL, backlog_max);
}

bool
message_ring_append_all(struct message_ring *ring, struct view records, struct crate *crates, uint32_t backlog_max)
{
	struct reader in = reader_of(records.data, records.len);
	struct message message;
	enum message_form form;
	bool fits;

	CHECK(records.len <= MESSAGE_RECORD_MAX);
	spin_lock(&ring->lock);
	fits = has_room(ring, backlog_max);
	while (fits && (form = message_read_any(&in, &message)) != PAYLOAD_NONE) {
		struct crate *crate = form == PAYLOAD_INLINE ? NULL : crates;

		CHECK(form == PAYLOAD_INLINE || crate);
		crates = crate ? crate->next : crates;
		append(ring, message, crate);
	}
	spin_unlock(&ring->lock);
	CHECK(!in.failed);
	if (ring->readers == 0)
		message_ring_release(ring);
	return fits;
}

struct crate *
message_ring_crate(struct message_ring *ring, uint64_t at)
{
	struct crate *crate;

	spin_lock(&ring->lock);
	crate = ring->found && ring->found->position <= at ? ring->found : ring->first_crate;
	while (crate && crate->position != at)
		crate = crate->next;
	ring->found = crate;
	spin_unlock(&ring->lock);
	CHECK(crate);
	return crate;
}

void
message_ring_release_crates(struct message_ring *ring)
{
	struct crate *passed, **end = &passed;

	spin_lock(&ring->lock);
	find_oldest(ring);
	for (passed = ring->first_crate; *end && (*end)->position < ring->oldest;)
		end = &(*end)->next;
	ring->first_crate = *end;
	*end = NULL;
	if (ring->found && ring->found->position < ring->oldest)
		ring->found = NULL;
	spin_unlock(&ring->lock);
	crates_let_go(passed);
}

bool
message_ring_has_room(struct message_ring *ring, uint32_t backlog_max)
{
	bool fits;

	spin_lock(&ring->lock);
	fits = has_room(ring, backlog_max);
	spin_unlock(&ring->lock);
	return fits;
}

void
message_ring_join(struct message_ring *ring, uint32_t reader)
{
	spin_lock(&ring->lock);
	message_ring_advance(ring, reader, message_ring_end(ring));
	ring->readers |= 1u << reader;
	spin_unlock(&ring->lock);
}

void
message_ring_leave(struct message_ring *ring, uint32_t reader)
{
	spin_lock(&ring->lock);
	ring->readers &= ~(1u << reader);
	spin_unlock(&ring->lock);
	message_ring_release(ring);
}

struct view
message_ring_records(const struct message_ring *ring, uint64_t at, uint64_t end, uint32_t len_max)
{
	const uint32_t first = (uint32_t)(at % MESSAGE_RING_SIZE);
	uint32_t len = 0;

	CHECK(at <= end && end - at <= MESSAGE_RING_SIZE);
	while (at + len < end && first + len < MESSAGE_RING_SIZE) {
		const uint8_t *head = ring->bytes + first + len;
		uint32_t more = MESSAGE_HEAD_LEN + load_le32(head) + load_le16(head + 4);

		if (len > 0 && (len + more > len_max || head[7] != PAYLOAD_INLINE))
			break;
		len += more;
		if (head[7] != PAYLOAD_INLINE)
			break;
	}
	return view_of(ring->bytes + first, len);
}

bool
message_ring_is_read(const struct message_ring *ring, uint64_t at)
{
	for (uint32_t left = ring->readers; left != 0; left &= left - 1)
		if (atomic_load_explicit(&ring->reader[__builtin_ctz(left)].at, memory_order_acquire) < at)
			return false;
	return true;
}
