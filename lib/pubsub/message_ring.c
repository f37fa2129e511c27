#include "pubsub/message_ring.h"

#include <stdlib.h>

#include "base/check.h"

struct message_ring *
message_ring_create(void)
{
	struct message_ring *ring = malloc(sizeof *ring);

	if (ring)
		memset(ring, 0, offsetof(struct message_ring, bytes));
	return ring;
}

/* Under the lock. Looks at the readers only if the last look does not suffice. */
static bool
has_room(struct message_ring *ring, uint32_t backlog_max)
{
	const uint64_t end = message_ring_end(ring);

	CHECK(backlog_max <= MESSAGE_BACKLOG_MAX);
	if (end - ring->oldest <= backlog_max)
		return true;
	ring->oldest = end;
	for (uint32_t left = ring->readers; left != 0; left &= left - 1) {
		uint64_t at = atomic_load_explicit(&ring->reader[__builtin_ctz(left)].at, memory_order_acquire);

		ring->oldest = at < ring->oldest ? at : ring->oldest;
	}
	return end - ring->oldest <= backlog_max;
}

static void
append(struct message_ring *ring, const struct message *message)
{
	const uint64_t end = message_ring_end(ring);
	struct writer out = writer_of(ring->bytes + end % MESSAGE_RING_SIZE, MESSAGE_RECORD_MAX);

	message_write(&out, message);
	CHECK(!out.failed);
	atomic_store_explicit(&ring->end, end + message_record_len(message), memory_order_release);
}

bool
message_ring_append(struct message_ring *ring, const struct message *message, uint32_t backlog_max)
{
	bool fits;

	spin_lock(&ring->lock);
	fits = has_room(ring, backlog_max);
	if (fits)
		append(ring, message);
	spin_unlock(&ring->lock);
	return fits;
}

bool
message_ring_append_all(struct message_ring *ring, struct view records, uint32_t backlog_max)
{
	struct reader in = reader_of(records.data, records.len);
	struct message message;
	bool fits;

	CHECK(records.len <= MESSAGE_RECORD_MAX);
	spin_lock(&ring->lock);
	fits = has_room(ring, backlog_max);
	while (fits && message_read(&in, &message))
		append(ring, &message);
	spin_unlock(&ring->lock);
	CHECK(!in.failed);
	return fits;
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

		if (len > 0 && len + more > len_max)
			break;
		len += more;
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
