#include "insight/hot.h"

#include <xxhash.h>

#include "base/check.h"
#include "base/prng.h"

enum { FREQUENCY_MAX = 252 }; /* the caller adds an item's own count, and Redis' greatest is 255 */

uint64_t
hot_score(enum hot_list list, struct traffic traffic)
{
	if (list == HOT_KEYS)
		return traffic.requests;
	return list == HOT_BIG_KEYS ? traffic.bytes : traffic.requests + traffic.bytes / HOT_BYTES_LIKE_A_REQUEST;
}

static void __attribute__((noinline))
decay(struct hot *hot, uint64_t period)
{
	const uint32_t halvings = period - hot->period < 63 ? (uint32_t)(period - hot->period) : 63;

	hot->period = period;
	for (uint32_t list = 0; list < HOT_LISTS; list++) {
		if (hot_score(list, hot->totals[list]) == 0)
			continue;
		hot->totals[list].requests >>= halvings;
		hot->totals[list].bytes >>= halvings;
		sketch_decay(&hot->sketches[list], halvings);
	}
}

/* Readers decay as well, because a worker without requests does not. Their clocks may be slightly behind. */
static void
lock_at(struct hot *hot, uint64_t now_ns)
{
	spin_lock(&hot->lock);
	if (now_ns / HOT_HALF_LIFE_NS > hot->period)
		decay(hot, now_ns / HOT_HALF_LIFE_NS);
}

static struct traffic
rate_of(struct traffic traffic, uint64_t now_ns)
{
	const double seconds = (double)(HOT_HALF_LIFE_NS + now_ns % HOT_HALF_LIFE_NS) / NS_PER_SEC;

	return (struct traffic){ (uint64_t)((double)traffic.requests / seconds),
		(uint64_t)((double)traffic.bytes / seconds) };
}

/* --- samples ---------------------------------------------------------------------------------- */

/* Without a secret, because reports of several nodes are merged by this hash. */
static uint64_t
hash_name(struct view name)
{
	return XXH3_64bits(name.data, name.len);
}

static void
add_to_list(struct hot *hot, enum hot_list list, uint64_t hash, struct view name, struct hot_sample sample)
{
	const struct traffic traffic = { sample.traffic.requests * HOT_ONE, sample.traffic.bytes * HOT_ONE };

	traffic_add(&hot->totals[list], traffic);
	sketch_add(&hot->sketches[list], &(struct sketch_sample){ hash, name, traffic, sample.size },
	    hot_score(list, traffic));
}

void
hot_add_key(struct hot *hot, uint64_t now_ns, struct view key, struct hot_sample sample)
{
	const uint64_t hash = hash_name(key);

	lock_at(hot, now_ns);
	add_to_list(hot, HOT_KEYS, hash, key, sample);
	add_to_list(hot, HOT_BIG_KEYS, hash, key, sample);
	spin_unlock(&hot->lock);
}

static void
add_client(struct hot *hot, const struct hot_client *client, struct hot_sample sample)
{
	uint8_t name[SKETCH_NAME_MAX];
	struct writer out = writer_of(name, sizeof name);

	writer_le64(&out, client->id);
	writer_bytes(&out, client->ip, sizeof client->ip);
	writer_le16(&out, client->port);
	writer_u8(&out, client->service);
	writer_bytes(&out, client->name.data,
	    client->name.len < writer_left(&out) ? client->name.len : writer_left(&out));
	add_to_list(hot, HOT_CLIENTS, prng_first(client->id), view_of(name, (uint32_t)(out.at - name)), sample);
}

void
hot_add_source(struct hot *hot, uint64_t now_ns, const uint8_t ip[16], const struct hot_client *client,
    struct hot_sample sample)
{
	lock_at(hot, now_ns);
	add_to_list(hot, HOT_SOURCES, hash_name(view_of(ip, 16)), view_of(ip, 16), sample);
	if (client)
		add_client(hot, client, sample);
	spin_unlock(&hot->lock);
}

/* --- one name --------------------------------------------------------------------------------- */

static struct traffic
find_traffic(struct hot *hot, uint64_t now_ns, enum hot_list list, uint64_t hash)
{
	struct traffic traffic;

	lock_at(hot, now_ns);
	traffic = sketch_find(&hot->sketches[list], hash);
	spin_unlock(&hot->lock);
	return traffic;
}

uint32_t
hot_key_frequency(struct hot *workers, uint32_t count, uint64_t now_ns, struct view key)
{
	const uint64_t hash = hash_name(key);
	uint64_t requests = 0;
	uint32_t frequency = 0;

	for (uint32_t i = 0; i < count; i++)
		requests += find_traffic(&workers[i], now_ns, HOT_KEYS, hash).requests;
	for (uint64_t step = HOT_ONE; step < requests && frequency < FREQUENCY_MAX; step += step / 14)
		frequency++;
	return frequency;
}

struct traffic
hot_client_rate(struct hot *hot, uint64_t now_ns, uint64_t id)
{
	return rate_of(find_traffic(hot, now_ns, HOT_CLIENTS, prng_first(id)), now_ns);
}

/* --- reports ---------------------------------------------------------------------------------- */

/* A name is in the same set at every worker. */
struct merged_set {
	uint32_t count;
	struct sketch_entry entries[WORKER_MAX * SKETCH_WAYS];
};

struct ranking {
	enum hot_list list;
	uint32_t count;
	struct sketch_entry entries[HOT_REPORT_NAMES]; /* the heaviest first */
};

static void
merge_entry(struct merged_set *merged, const struct sketch_entry *entry)
{
	struct sketch_entry *known = merged->entries;

	while (known < merged->entries + merged->count && known->hash != entry->hash)
		known++;
	if (known == merged->entries + merged->count) {
		merged->entries[merged->count++] = *entry;
		return;
	}
	traffic_add(&known->traffic, entry->traffic);
	known->largest = entry->largest > known->largest ? entry->largest : known->largest;
}

/* The lock is held for one set at a time, so that the worker never waits long. */
static void
merge_set(struct merged_set *merged, struct hot *hot, uint64_t now_ns, enum hot_list list, uint32_t set)
{
	lock_at(hot, now_ns);
	for (uint32_t way = 0; way < SKETCH_WAYS; way++)
		if (hot->sketches[list].sets[set].scores[way] != 0)
			merge_entry(merged, &hot->sketches[list].entries[set][way]);
	spin_unlock(&hot->lock);
}

static void
rank_entry(struct ranking *ranking, const struct sketch_entry *entry)
{
	const uint64_t score = hot_score(ranking->list, entry->traffic);
	uint32_t place = ranking->count;

	while (place > 0 && hot_score(ranking->list, ranking->entries[place - 1].traffic) < score)
		place--;
	if (place == HOT_REPORT_NAMES || score == 0)
		return;
	ranking->count += ranking->count < HOT_REPORT_NAMES;
	memmove(&ranking->entries[place + 1], &ranking->entries[place], (ranking->count - 1 - place) * sizeof *entry);
	ranking->entries[place] = *entry;
}

static void
write_traffic(struct writer *out, struct traffic traffic)
{
	writer_le64(out, traffic.requests);
	writer_le64(out, traffic.bytes);
}

static struct traffic
sum_totals(struct hot *workers, uint32_t count, uint64_t now_ns, enum hot_list list)
{
	struct traffic total = { 0, 0 };

	for (struct hot *hot = workers; hot < workers + count; hot++) {
		lock_at(hot, now_ns);
		traffic_add(&total, hot->totals[list]);
		spin_unlock(&hot->lock);
	}
	return total;
}

void
hot_report(struct hot *workers, uint32_t count, uint64_t now_ns, enum hot_list list, hot_filter *filter,
    const void *context, struct writer *out)
{
	struct ranking ranking = { .list = list };
	struct merged_set merged;

	CHECK(count <= WORKER_MAX && list < HOT_LISTS);
	for (uint32_t set = 0; set < SKETCH_SETS; set++) {
		merged.count = 0;
		for (uint32_t i = 0; i < count; i++)
			merge_set(&merged, &workers[i], now_ns, list, set);
		for (struct sketch_entry *entry = merged.entries; entry < merged.entries + merged.count; entry++) {
			entry->traffic = rate_of(entry->traffic, now_ns);
			if (!filter || filter(context, entry))
				rank_entry(&ranking, entry);
		}
	}
	write_traffic(out, rate_of(sum_totals(workers, count, now_ns, list), now_ns));
	for (const struct sketch_entry *entry = ranking.entries; entry < ranking.entries + ranking.count; entry++) {
		writer_le64(out, entry->hash);
		write_traffic(out, entry->traffic);
		writer_le32(out, entry->largest);
		writer_le32(out, entry->name_len);
		writer_bytes(out, entry->name, sketch_name(entry).len);
	}
}

struct traffic
hot_read_total(struct reader *in)
{
	const uint64_t requests = reader_le64(in);

	return (struct traffic){ requests, reader_le64(in) };
}

bool
hot_read_entry(struct reader *in, struct sketch_entry *entry)
{
	struct view name;

	if (in->failed || reader_left(in) == 0)
		return false;
	entry->hash = reader_le64(in);
	entry->traffic = hot_read_total(in);
	entry->largest = reader_le32(in);
	entry->name_len = reader_le32(in);
	name = reader_view(in, sketch_name(entry).len);
	in->failed |= name.len == 0;
	if (!in->failed)
		memcpy(entry->name, name.data, name.len);
	return !in->failed;
}

bool
hot_read_client(const struct sketch_entry *entry, struct hot_client *client)
{
	struct reader in = reader_of(entry->name, sketch_name(entry).len);
	const uint8_t *ip;

	client->id = reader_le64(&in);
	ip = reader_take(&in, sizeof client->ip);
	client->port = reader_le16(&in);
	client->service = reader_u8(&in);
	if (in.failed)
		return false;
	memcpy(client->ip, ip, sizeof client->ip);
	client->name = reader_view(&in, (uint32_t)reader_left(&in));
	return true;
}
