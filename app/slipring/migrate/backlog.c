#include "slipring/migrate/backlog.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/now.h"
#include "slipring/migrate/buffer.h"

#define REST_NS NS_PER_SEC

enum { GROUPED_MAX = 1 << 16 };

static void
push(struct backlog_queue *queue, struct backlog_key *key)
{
	key->next = NULL;
	*(queue->first ? &queue->last->next : &queue->first) = key;
	queue->last = key;
	queue->count++;
}

static struct backlog_key *
pop(struct backlog_queue *queue)
{
	struct backlog_key *key = queue->first;

	CHECK(key);
	queue->first = key->next;
	queue->count--;
	return key;
}

static struct backlog_key **
bucket_of(const struct backlog *backlog, uint64_t digest)
{
	return &backlog->buckets[digest & (backlog->bucket_count - 1)];
}

static void
add_to_bucket(struct backlog *backlog, struct backlog_key *key)
{
	key->next_in_bucket = *bucket_of(backlog, key->digest);
	*bucket_of(backlog, key->digest) = key;
}

static void
grow(struct backlog *backlog)
{
	free(backlog->buckets);
	backlog->bucket_count = backlog->bucket_count > 0 ? 2 * backlog->bucket_count : 1024;
	backlog->buckets = must_allocate(backlog->bucket_count, sizeof(struct backlog_key *));
	for (struct backlog_key *key = backlog->ready.first; key; key = key->next)
		add_to_bucket(backlog, key);
	for (struct backlog_key *key = backlog->resting.first; key; key = key->next)
		add_to_bucket(backlog, key);
}

static struct backlog_key *
find(const struct backlog *backlog, uint64_t digest, uint64_t database, struct view name)
{
	for (struct backlog_key *key = *bucket_of(backlog, digest); key; key = key->next_in_bucket)
		if (key->digest == digest && key->database == database &&
		    view_equal(view_of(key->name, key->len), name))
			return key;
	return NULL;
}

bool
backlog_is_changing(const struct backlog *backlog, uint64_t database, struct view name, uint64_t since_ns)
{
	const struct backlog_key *key = backlog->bucket_count == 0 ? NULL :
	    find(backlog, XXH3_64bits_withSeed(name.data, name.len, database), database, name);

	return key && key->last_marked_ns >= since_ns;
}

void
backlog_mark(struct backlog *backlog, uint64_t database, struct view name, uint64_t now_ns)
{
	const uint64_t digest = XXH3_64bits_withSeed(name.data, name.len, database);
	struct backlog_key *key;

	if (backlog->ready.count + backlog->resting.count >= backlog->bucket_count)
		grow(backlog);
	key = find(backlog, digest, database, name);
	if (!key) {
		key = must_allocate(1, sizeof *key + name.len);
		*key = (struct backlog_key){ .digest = digest, .database = database, .len = name.len };
		memcpy(key->name, name.data, name.len);
		add_to_bucket(backlog, key);
		push(&backlog->ready, key);
	}
	key->last_marked_ns = now_ns;
	if (key->marked_ns == 0) {
		key->marked_ns = now_ns;
		backlog->marked++;
	}
}

static void
forget(struct backlog *backlog, struct backlog_key *key)
{
	struct backlog_key **link = bucket_of(backlog, key->digest);

	while (*link != key)
		link = &(*link)->next_in_bucket;
	*link = key->next_in_bucket;
	free(key);
}

/* A longer rest goes round the queue several times, so that the queue stays in order. */
static void
rest(struct backlog *backlog, struct backlog_key *key, uint64_t now_ns)
{
	key->round_ns = now_ns + REST_NS;
	push(&backlog->resting, key);
}

void
backlog_tick(struct backlog *backlog, uint64_t now_ns)
{
	while (backlog->resting.first && backlog->resting.first->round_ns <= now_ns) {
		struct backlog_key *key = pop(&backlog->resting);

		if (key->rests_until_ns > now_ns + REST_NS / 4)
			rest(backlog, key, now_ns);
		else if (key->marked_ns != 0)
			push(&backlog->ready, key);
		else
			forget(backlog, key);
	}
}

void
backlog_wake(struct backlog *backlog)
{
	for (uint64_t left = backlog->resting.count; left > 0; left--) {
		struct backlog_key *key = pop(&backlog->resting);

		push(key->marked_ns != 0 ? &backlog->ready : &backlog->resting, key);
	}
}

void
backlog_group(struct backlog *backlog)
{
	struct backlog_queue groups[DATABASE_COUNT] = { 0 }, *ready = &backlog->ready;

	for (uint32_t i = 0; i < GROUPED_MAX && ready->first; i++) {
		struct backlog_key *key = pop(ready);

		push(&groups[key->database % DATABASE_COUNT], key);
	}
	for (struct backlog_queue *group = groups + DATABASE_COUNT; group-- > groups;) {
		if (!group->first)
			continue;
		group->last->next = ready->first;
		*ready = (struct backlog_queue){ group->first, ready->first ? ready->last : group->last,
			group->count + ready->count };
	}
}

struct backlog_key *
backlog_take(struct backlog *backlog, uint64_t now_ns)
{
	struct backlog_key *key = pop(&backlog->ready);

	CHECK(key->marked_ns != 0);
	key->marked_ns = 0;
	key->reads++;
	backlog->marked--;
	rest(backlog, key, now_ns);
	return key;
}

/* A key that has rested joins the ready ones with an earlier mark than theirs, so those need a search too. */
uint64_t
backlog_oldest_ns(const struct backlog *backlog)
{
	uint64_t oldest_ns = UINT64_MAX;

	for (int i = 0; i < 2 && backlog->marked > 0; i++)
		for (const struct backlog_key *key = (i == 0 ? backlog->ready : backlog->resting).first; key;
		    key = key->next)
			if (key->marked_ns != 0)
				oldest_ns = now_earlier(oldest_ns, key->marked_ns);
	return oldest_ns;
}

void
backlog_free(struct backlog *backlog)
{
	while (backlog->ready.first)
		free(pop(&backlog->ready));
	while (backlog->resting.first)
		free(pop(&backlog->resting));
	free(backlog->buckets);
}
