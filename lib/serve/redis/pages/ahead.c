#include "serve/redis/pages/ahead.h"

#include "collection/probe.h"
#include "collection/tree.h"
#include "proto/resp/delegate/single.h"
#include "serve/floats.h"
#include "store/page_items.h"

enum {
	CACHED_PAGES = 256,      /* a collection with fewer stays in the CPU's cache if a batch uses it repeatedly */
	COMMAND_LEN_MAX = 4096,  /* the work on longer ones has no budget here */
	SCORE_TEXT_MAX = 24,
};
_Static_assert(2 * AHEAD_MEMBERS_MAX <= (int)PAGE_WISHES_MAX, "a member may have two searches at once");

/* What a command on a sorted set looks for in the tree of ranks. */
enum ranks_wanted { RANKS_NONE, RANKS_OLD, RANKS_OLD_AND_NEW, RANKS_OLD_AND_SUM };

struct search {
	struct probe probe;
	uint32_t rank_root;
	bool is_at_end; /* its next page is a leaf, and only the command needs to read it */
	enum ranks_wanted ranks;
	double score;
};

struct searches {
	uint32_t count;
	uint64_t seen; /* a bit for each collection */
	struct search all[PAGE_WISHES_MAX];
	struct page_wish next[PAGE_WISHES_MAX]; /* the page of each one */
};

/* --- which members ---------------------------------------------------------------------------- */

static void
add_member(struct searches *searches, const struct tree_head *head, struct view member, enum ranks_wanted ranks,
    double score)
{
	struct search *search = &searches->all[searches->count];
	struct page_wish *next = &searches->next[searches->count];

	if (searches->count == AHEAD_MEMBERS_MAX)
		return;
	/* Programs often read a member, and then write it. */
	if (searches->count > 0 && ranks == RANKS_NONE && next[-1].name.id == head->name.id &&
	    view_equal(search[-1].probe.member, member))
		return;
	searches->count++;
	probe_member(&search->probe, head->name.id, member);
	*next = (struct page_wish){ .name = head->name, .number = head->roots[0] };
	search->rank_root = head->roots[1];
	search->ranks = ranks;
	search->is_at_end = false;
	search->score = score;
}

/* The pairs are taken from the end, because options may stand in front of them. */
static void
add_scored(struct searches *searches, const struct tree_head *head, const struct resp_args *args,
    enum ranks_wanted ranks)
{
	double score;

	for (uint32_t end = args->held; end >= 4 && args->at[end - 2].len <= SCORE_TEXT_MAX &&
	    searches->count < AHEAD_MEMBERS_MAX && score_parse(args->at[end - 2], &score); end -= 2)
		add_member(searches, head, args->at[end - 1], ranks, score);
}

/* How far apart a command's members are, from argument 2 on. 0: it has none there. */
static uint32_t
member_step(enum resp_verb verb)
{
	switch (verb) {
	case RESP_HDEL: case RESP_SADD: case RESP_SREM: case RESP_SISMEMBER: case RESP_SMISMEMBER:
	case RESP_ZREM: case RESP_ZSCORE: case RESP_ZMSCORE:
	case RESP_HGET: case RESP_HMGET: case RESP_HEXISTS: case RESP_HSTRLEN:
		return 1;
	case RESP_HSET: case RESP_HMSET: case RESP_HSETNX: case RESP_HINCRBY: case RESP_HINCRBYFLOAT:
	case RESP_ZRANK: case RESP_ZREVRANK:
		return 2;
	default:
		return 0;
	}
}

static void
add_command(struct searches *searches, const struct tree_head *head, const struct request *request)
{
	struct resp_args args;
	const struct resp_command *command = resp_read_single(&args, request);
	enum resp_verb verb;
	uint32_t step;

	if (!command)
		return;
	verb = command->verb;
	if (verb == RESP_ZADD || verb == RESP_ZINCRBY)
		add_scored(searches, head, &args, verb == RESP_ZADD ? RANKS_OLD_AND_NEW : RANKS_OLD_AND_SUM);
	step = member_step(verb);
	for (uint32_t i = 2; step > 0 && i < args.held; i += step)
		add_member(searches, head, args.at[i],
		    verb == RESP_ZREM || verb == RESP_ZRANK || verb == RESP_ZREVRANK ? RANKS_OLD : RANKS_NONE, 0);
}

static void
add_request(struct searches *searches, const struct tree_head *head, const struct request *request)
{
	const uint64_t bit = 1ull << head->name.id % 64;

	if (head->roots[0] == 0 || (head->pages < CACHED_PAGES && (searches->seen & bit)) ||
	    !op_is_delegated(request->op) || request->value.len > COMMAND_LEN_MAX)
		return;
	searches->seen |= bit;
	add_command(searches, head, request);
}

/* --- going down ------------------------------------------------------------------------------- */

static void
begin_rank(struct searches *searches, uint32_t i, double score)
{
	struct search *search = &searches->all[i];

	probe_score(&search->probe, score, search->probe.member);
	search->ranks = RANKS_NONE;
	searches->next[i].number = search->rank_root;
}

/* A search by member has come to its leaf, and goes on as one or two in the tree of ranks. */
static void
turn_to_ranks(struct searches *searches, uint32_t i, struct view leaf)
{
	const struct search *search = &searches->all[i];
	double old = 0;
	const bool is_member = probe_find_score(&search->probe, leaf, &old);

	if (search->ranks != RANKS_OLD) {
		const uint32_t second = searches->count++;

		CHECK(second < PAGE_WISHES_MAX);
		searches->all[second] = *search;
		searches->next[second] = searches->next[i];
		begin_rank(searches, second, search->score + (search->ranks == RANKS_OLD_AND_SUM ? old : 0));
	}
	if (is_member)
		begin_rank(searches, i, old);
}

/* Returns false if all searches have ended. No page is read before all have been asked for. */
static ON_WORKER bool
go_down(const struct shard *shard, struct searches *searches, struct tree_hints *hints)
{
	const uint32_t count = searches->count;
	bool has_page = false;

	shard_load_pages(shard, searches->next, count);
	for (uint32_t i = 0; i < count; i++) {
		struct search *search = &searches->all[i];
		struct page_wish *next = &searches->next[i];
		struct view page;

		next->number = 0;
		if (!next->page || search->is_at_end || !(next->page->page_notes & PAGE_NOTE_SOUND))
			continue;
		page = page_value(next->page);
		if (probe_level(page) > 0)
			next->number = probe_child(&search->probe, page, hints);
		else if (search->ranks != RANKS_NONE)
			turn_to_ranks(searches, i, page);
		search->is_at_end = probe_level(page) == 1 && search->ranks == RANKS_NONE;
		has_page = true;
	}
	return has_page;
}

void
ahead_load(struct serve *serve, const struct request *requests, const struct lookup *lookups,
    const uint8_t *places, const struct item *const *items, uint32_t count)
{
	struct searches searches;

	searches.count = 0;
	searches.seen = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct tree_head head;

		if (!items[i] || !item_is_head(items[i]) || lookups[i].shard != serve->config.worker ||
		    item_client_flags(items[i]) == type_head_flags(TYPE_STREAM)) /* it has no members */
			continue;
		head = item_head(items[i]);
		add_request(&searches, &head, &requests[places[i]]);
	}
	/* A single search has nothing to overlap with. Damaged pages may lead in a circle. */
	for (uint32_t level = 0; searches.count > 1 && level < 2 * TREE_LEVELS_MAX; level++)
		if (!go_down(serve->shard, &searches, &serve->tree_hints))
			break;
}
