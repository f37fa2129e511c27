#include "serve/once.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/eight.h"
#include "base/prefetch.h"
#include "proto/request.h"

struct client {
	uint64_t id;
	uint64_t floor;
	uint64_t seen_ms;    /* monotonic, plus 1; 0: never used */
	uint16_t generation; /* counts the clients this entry has held; 0 only when never used */
	bool has_history;    /* writes below its floor may have been executed in this table's slots */
	uint8_t pad[5];
};

/* What tells results apart, eight to a cache line: most writes touch no more than this. */
struct tag {
	uint32_t sequence; /* its low half */
	uint16_t client;   /* index */
	uint16_t generation; /* of the client's entry; 0: never used */
};

struct result {
	uint64_t sequence;
	uint64_t version, number;
	uint64_t stamp; /* order of remembering; in the lowest STATUS_BITS the status */
};

enum { STATUS_BITS = 8 };

_Static_assert(sizeof(struct client) == 32 && sizeof(struct result) == 32, "the header's figures");
_Static_assert(ONCE_WAYS * sizeof(struct tag) == 64, "a set's tags are a cache line");

struct once {
	void *memory;
	uint64_t seed;
	uint64_t stamp;
	uint32_t asked; /* client's index of the last once_ask */
	uint32_t set;   /* its set */
	uint32_t found; /* the result that it replayed last */
	uint32_t told;  /* the result that was remembered last */
	struct client clients[ONCE_CLIENTS];
	_Alignas(64) struct tag tags[ONCE_RESULTS];
	struct result results[ONCE_RESULTS];
	uint16_t slots[ONCE_RESULTS]; /* of results; only with copies */
};

struct once *
once_create(uint64_t seed)
{
	uint8_t *memory = calloc(1, sizeof(struct once) + 63); /* pages come with their first use */
	struct once *once;

	if (!memory)
		return NULL;
	once = (struct once *)(memory + (-(uintptr_t)memory & 63));
	once->memory = memory;
	once->seed = seed;
	return once;
}

void
once_destroy(struct once *once)
{
	free(once->memory);
}

static inline uint64_t
mix(uint64_t v)
{
	v = (v ^ v >> 32) * 0xc4ceb9fe1a85ec53ull;
	return v ^ v >> 32;
}

/*
 * Where the eight ways of a write's set begin, in tags and in results. A client's consecutive writes have consecutive
 * sets, so they share pages and do not compete for a set.
 */
static uint32_t
set_of(uint64_t client_hash, uint64_t sequence)
{
	return (uint32_t)(((client_hash >> 32) + sequence) % (ONCE_RESULTS / ONCE_WAYS) * ONCE_WAYS);
}

void
once_prefetch(const struct once *once, uint64_t client, uint64_t sequence)
{
	uint64_t hash = mix(client ^ once->seed);
	uint32_t set = set_of(hash, sequence);

	prefetch_write(&once->clients[hash & (ONCE_CLIENTS - 1)]);
	prefetch_write(&once->tags[set]);
	/* Most results are settled soon, so the first way is usually the one that is written. */
	prefetch_write(&once->results[set]);
	prefetch_write(&once->slots[set]);
}

/* Gives an entry to a client that has none. */
static void
settle_in(struct client *entry, uint64_t id, uint64_t now_ms)
{
	uint16_t generation = (uint16_t)(entry->generation + 1);

	*entry = (struct client){ .id = id, .seen_ms = now_ms, .generation = generation ? generation : 1 };
}

/* The client's entry, made when it has none; NULL when all neighbours are in use. */
static struct client *
client_of(struct once *once, uint64_t id, uint64_t first, uint64_t now_ms)
{
	struct client *idle = NULL;

	for (uint32_t i = 0; i < ONCE_PROBES; i++) {
		struct client *entry = &once->clients[(first + i) & (ONCE_CLIENTS - 1)];

		if (entry->seen_ms != 0 && entry->id == id) {
			entry->seen_ms = now_ms;
			entry->has_history = true;
			return entry;
		}
		if (!idle && (entry->seen_ms == 0 || entry->seen_ms + ONCE_IDLE_MS < now_ms))
			idle = entry;
		if (entry->seen_ms == 0)
			break;
	}
	if (idle)
		settle_in(idle, id, now_ms);
	return idle;
}

static inline uint64_t
tag_word(struct tag tag)
{
	return tag.sequence | (uint64_t)tag.client << 32 | (uint64_t)tag.generation << 48;
}

/* The floor rises; it stays within ONCE_WINDOW_MAX of the newest, so that half a number orders. */
static void
raise_floor(struct client *entry, uint64_t sequence, uint64_t floor)
{
	if (floor > sequence)
		floor = sequence;
	if (sequence - floor > ONCE_WINDOW_MAX)
		floor = sequence - ONCE_WINDOW_MAX;
	if (floor > entry->floor)
		entry->floor = floor;
}

/* The result of a client's write, among the eight of its set; NULL: it is not known. */
static inline const struct result *
find_result(const struct once *once, const struct client *entry, uint32_t set, uint64_t sequence)
{
	uint64_t wanted = tag_word((struct tag){ (uint32_t)sequence, (uint16_t)(entry - once->clients), entry->generation });

	for (uint32_t ways = eight_equal((const uint64_t *)(const void *)&once->tags[set], 0, wanted); ways; ways &= ways - 1) {
		const struct result *known = &once->results[set + (uint32_t)__builtin_ctz(ways)];

		if (known->sequence == sequence)
			return known;
	}
	return NULL;
}

enum once_verdict
once_ask(struct once *once, const struct now *now, uint64_t client, uint64_t sequence, uint64_t floor,
    struct once_result *result)
{
	uint64_t hash = mix(client ^ once->seed);
	struct client *entry = client_of(once, client, hash, now->mono_ns / NS_PER_MS + 1);
	const struct result *known;

	if (!entry)
		return ONCE_FULL;
	once->asked = (uint32_t)(entry - once->clients);
	once->set = set_of(hash, sequence);
	raise_floor(entry, sequence, floor);
	if (sequence < entry->floor)
		return ONCE_UNKNOWN;
	known = find_result(once, entry, once->set, sequence);
	if (!known)
		return ONCE_RUN;
	once->found = (uint32_t)(known - once->results);
	*result = (struct once_result){ known->version, known->number, (uint8_t)known->stamp };
	return ONCE_REPLAY;
}

bool
once_has_passed(const struct once *once, uint64_t sequence, uint64_t *stamp)
{
	const struct client *entry = &once->clients[once->asked];
	const struct result *known = find_result(once, entry, set_of(mix(entry->id ^ once->seed), sequence), sequence);

	*stamp = known && sequence >= entry->floor ? known->stamp : UINT64_MAX;
	return known || sequence < entry->floor;
}

uint64_t
once_stamp(const struct once *once)
{
	return once->stamp | ((1 << STATUS_BITS) - 1);
}

uint64_t
once_replayed(const struct once *once)
{
	return once->results[once->found].stamp;
}

/* Whether nobody will ask for a result: never used, its client forgotten, or below the floor. */
static bool
is_settled(const struct once *once, const struct tag *tag)
{
	const struct client *entry = &once->clients[tag->client];

	return tag->generation == 0 || tag->generation != entry->generation ||
	    (int32_t)(tag->sequence - (uint32_t)entry->floor) < 0;
}

/* Room for a result: a settled one's, else the oldest's, whose client's floor rises above it. */
static uint32_t
make_room(struct once *once, uint32_t set)
{
	uint32_t oldest = set;
	struct client *entry;

	for (uint32_t i = set; i < set + ONCE_WAYS; i++)
		if (is_settled(once, &once->tags[i]))
			return i;
	for (uint32_t i = set + 1; i < set + ONCE_WAYS; i++)
		if (once->stamp - once->results[i].stamp > once->stamp - once->results[oldest].stamp)
			oldest = i;
	entry = &once->clients[once->tags[oldest].client];
	if (once->results[oldest].sequence >= entry->floor)
		entry->floor = once->results[oldest].sequence + 1;
	entry->has_history = true;
	return oldest;
}

void
once_tell(struct once *once, uint64_t client, uint64_t sequence, const struct once_result *result)
{
	const struct client *entry = &once->clients[once->asked];
	uint32_t room = make_room(once, once->set);

	CHECK(entry->id == client);
	once->told = room;
	once->stamp += 1 << STATUS_BITS;
	once->tags[room] = (struct tag){ (uint32_t)sequence, (uint16_t)once->asked, entry->generation };
	once->results[room] = (struct result){ .sequence = sequence, .version = result->version,
		.number = result->number, .stamp = once->stamp | result->status };
}

/* --- with copies ------------------------------------------------------------------------------- */

uint64_t
once_place(struct once *once, uint16_t slot)
{
	once->slots[once->told] = slot;
	return once->clients[once->asked].floor;
}

/* An entry that is there already. */
static const struct client *
look_for_client(const struct once *once, uint64_t id, uint64_t first)
{
	for (uint32_t i = 0; i < ONCE_PROBES; i++) {
		const struct client *entry = &once->clients[(first + i) & (ONCE_CLIENTS - 1)];

		if (entry->seen_ms == 0)
			break;
		if (entry->id == id)
			return entry;
	}
	return NULL;
}

static void
forget(struct once *once, const struct result *known)
{
	once->tags[known - once->results].generation = 0;
}

void
once_learn(struct once *once, const struct now *now, uint16_t slot, const struct outcome *outcome)
{
	uint64_t hash = mix(outcome->client ^ once->seed);
	struct client *entry = client_of(once, outcome->client, hash, now->mono_ns / NS_PER_MS + 1);
	uint32_t set = set_of(hash, outcome->sequence);
	const struct result *known = entry ? find_result(once, entry, set, outcome->sequence) : NULL;
	const bool is_floor = outcome->floor > outcome->sequence;

	if (!entry)
		return; /* more clients than there is room for: once.h */
	if (known)
		forget(once, known);
	entry->has_history |= is_floor;
	raise_floor(entry, is_floor ? outcome->floor : outcome->sequence, outcome->floor);
	if (outcome->kind == OUTCOME_VOID || outcome->sequence < entry->floor)
		return;
	once->asked = (uint32_t)(entry - once->clients);
	once->set = set;
	once_tell(once, outcome->client, outcome->sequence, &(struct once_result){ outcome->version, outcome->number, outcome->status });
	once_place(once, slot);
}

static void
fill_outcome(const struct client *entry, const struct result *known, struct outcome *outcome)
{
	*outcome = (struct outcome){ .client = entry->id, .sequence = known->sequence, .floor = entry->floor, .version = known->version,
		.number = known->number, .status = (uint8_t)known->stamp, .kind = OUTCOME_DONE };
}

/* Says of a write below the floor that nobody may run it. */
static void
fill_forgotten(const struct client *entry, uint64_t sequence, struct outcome *outcome)
{
	*outcome = (struct outcome){ .client = entry->id, .sequence = sequence, .floor = entry->floor,
		.status = OP_STATUS_OUTCOME_UNKNOWN, .kind = OUTCOME_DONE };
}

void
once_recall(const struct once *once, uint64_t client, uint64_t sequence, struct outcome *outcome)
{
	uint64_t hash = mix(client ^ once->seed);
	const struct client *entry = look_for_client(once, client, hash);
	const struct result *known = entry ? find_result(once, entry, set_of(hash, sequence), sequence) : NULL;

	*outcome = (struct outcome){ .client = client, .sequence = sequence, .kind = OUTCOME_VOID };
	if (known)
		fill_outcome(entry, known, outcome);
	else if (entry && sequence < entry->floor)
		fill_forgotten(entry, sequence, outcome);
}

void
once_clear(struct once *once, const struct slot_set *slots)
{
	for (uint32_t i = 0; i < ONCE_RESULTS; i++)
		if (once->tags[i].generation != 0 && slot_set_has(slots, once->slots[i]))
			once->tags[i].generation = 0;
}

bool
once_next(const struct once *once, const struct slot_set *slots, uint32_t *at, uint32_t end, uint16_t *slot, struct outcome *outcome)
{
	while (*at < end) {
		uint32_t i = (*at)++;
		const struct client *entry = &once->clients[once->tags[i].client];

		if (is_settled(once, &once->tags[i]) || !slot_set_has(slots, once->slots[i]))
			continue;
		*slot = once->slots[i];
		fill_outcome(entry, &once->results[i], outcome);
		return true;
	}
	return false;
}

bool
once_next_floor(const struct once *once, const struct now *now, uint32_t *at, struct outcome *outcome)
{
	while (*at < ONCE_CLIENTS) {
		const struct client *entry = &once->clients[(*at)++];

		if (!entry->has_history || entry->floor == 0 ||
		    entry->seen_ms + ONCE_IDLE_MS <= now->mono_ns / NS_PER_MS)
			continue;
		fill_forgotten(entry, entry->floor - 1, outcome);
		return true;
	}
	return false;
}
