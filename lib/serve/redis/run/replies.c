#include "serve/redis/run/replies.h"

#include <stdlib.h>
#include <xxhash.h>

enum { WAYS = 4, SETS = REPLIES_BYTES / 512 };

/* Precedes a reply in the ring. */
struct head {
	uint64_t client, sequence, checksum, len;
};

/* Positions count all bytes that were ever written. */
struct replies {
	uint64_t end;
	uint64_t index[SETS][WAYS]; /* the position behind a head; 0: none */
	uint8_t ring[REPLIES_BYTES];
};

struct replies *
replies_create(void)
{
	return calloc(1, sizeof(struct replies));
}

void
replies_destroy(struct replies *replies)
{
	free(replies);
}

uint64_t
replies_checksum(struct view reply)
{
	return XXH3_64bits(reply.data, reply.len);
}

/* Clients are random numbers. */
static uint32_t
set_of(uint64_t client, uint64_t sequence)
{
	return (uint32_t)((client + sequence) % SETS);
}

void
replies_put(struct replies *replies, uint64_t client, uint64_t sequence, uint64_t checksum, struct view reply)
{
	const struct head head = { client, sequence, checksum, reply.len };
	uint64_t *set = replies->index[set_of(client, sequence)], room = REPLIES_BYTES - replies->end % REPLIES_BYTES;
	uint8_t *at;

	if (reply.len > REPLY_LEN_MAX)
		return;
	if (room < sizeof head + reply.len)
		replies->end += room;
	at = replies->ring + replies->end % REPLIES_BYTES;
	memcpy(at, &head, sizeof head);
	memcpy(at + sizeof head, reply.data, reply.len);
	memmove(set + 1, set, (WAYS - 1) * sizeof *set);
	set[0] = replies->end + sizeof head;
	replies->end += sizeof head + reply.len;
}

struct view
replies_find(const struct replies *replies, uint64_t client, uint64_t sequence, uint64_t checksum)
{
	const uint64_t *set = replies->index[set_of(client, sequence)];
	struct head head;

	for (uint32_t way = 0; way < WAYS && set[way] != 0; way++) {
		uint64_t position = set[way] - sizeof head;
		const uint8_t *at = replies->ring + position % REPLIES_BYTES;

		if (replies->end - position > REPLIES_BYTES)
			break; /* it was overwritten, like all older ones */
		memcpy(&head, at, sizeof head);
		if (head.client == client && head.sequence == sequence && head.checksum == checksum)
			return view_of(at + sizeof head, (uint32_t)head.len);
	}
	return view_of(NULL, 0);
}
