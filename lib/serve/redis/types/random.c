/* random.c - commands that choose members or fields at random. */
#include "collection/paged_bulk.h"
#include "serve/redis/run/reply.h"

/* What a command asks for. */
struct wish {
	bool has_count;
	int64_t count; /* negative: so many, which may repeat */
	enum reply_form form;
};

/* Draws ranks below `total`. */
struct sample {
	struct call *call;
	uint32_t total;
	int64_t count, drawn;
	bool is_whole;      /* all ranks, in order */
	uint32_t *shuffled; /* for distinct ranks; those from `drawn` on are still to be had */
};

/* `paired` is the option that adds scores or values, or NULL. */
static struct wish
parse_wish(struct call *call, const char *paired)
{
	struct wish wish = { .has_count = call->count > 2, .count = 1 };

	if (!paired && call->count > 3)
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (wish.has_count)
		wish.count = call->verb == RESP_SPOP ? call_count(call, 2) : call_integer(call, 2);
	if (wish.count == INT64_MIN)
		call_fail(call, "-ERR value is out of range, value must between -9223372036854775807 and "
		    "9223372036854775807");
	if (paired && call->count > 3) {
		wish.form = reply_paired_form(call);
		if (call->count > 4 || !call_is(call, 3, paired))
			call_refuse(call, RESP_REPLY_SYNTAX);
		if (wish.count < -INT64_MAX / 2 || wish.count > INT64_MAX / 2)
			call_fail(call, "-ERR value is out of range");
	}
	wish.count = call_has_failed(call) ? 0 : wish.count;
	return wish;
}

/* Also writes the head of the reply, or the null of a missing key. */
static struct sample
begin_sample(struct call *call, const struct wish *wish, uint32_t total, bool has_ranks)
{
	struct sample sample = { .call = call, .total = total, .is_whole = total == 0 || wish->count >= total };

	sample.count = sample.is_whole ? total : wish->count < 0 ? -wish->count : wish->count;
	if (has_ranks && !sample.is_whole && wish->count > 1 && workspace_charge(&call->space, total))
		sample.shuffled = workspace_take(&call->space, total, sizeof *sample.shuffled);
	for (uint32_t i = 0; sample.shuffled && i < total; i++)
		sample.shuffled[i] = i;
	if (wish->has_count && call->verb == RESP_SPOP)
		reply_set(call, sample.count);
	else if (wish->has_count)
		reply_elements_head(call, sample.count, wish->form);
	else if (total == 0)
		reply_null(call);
	return sample;
}

static bool
draw(struct sample *sample, uint32_t *rank)
{
	struct prng *random = call_random(sample->call);
	uint32_t drawn = (uint32_t)sample->drawn;

	if (sample->drawn++ == sample->count || call_has_failed(sample->call))
		return false;
	if (sample->shuffled) {
		uint32_t *chosen = sample->shuffled + drawn + prng_below(random, sample->total - drawn);

		*rank = *chosen;
		*chosen = sample->shuffled[drawn];
	} else {
		*rank = sample->is_whole ? drawn : (uint32_t)prng_below(random, sample->total);
	}
	return true;
}

static void
take_drawn(struct call *call, const struct wish *wish, struct collection *collection, struct paged_element *drawn)
{
	if (type_has(call->type, TRAIT_VALUES) && wish->form != FORM_MEMBERS) {
		const struct element value = paged_content(TYPE_HASH, drawn);

		if (wish->form == FORM_PAIRS)
			reply_array(call, 2);
		reply_bulk(call, drawn->element.member);
		reply_content(call, &value);
	} else {
		reply_element(call, &drawn->element, wish->form);
	}
	if (call->verb == RESP_SPOP)
		collection_remove(collection, drawn->element.member);
}

/* A walk takes each member with the chance that is left. */
struct selection {
	struct call *call;
	int64_t wanted;
	uint32_t left;
};

static bool
is_selected(struct selection *selection)
{
	if (selection->wanted == 0 || selection->left == 0 ||
	    (int64_t)prng_below(call_random(selection->call), selection->left--) >= selection->wanted)
		return false;
	selection->wanted--;
	return true;
}

static bool
is_not_popped(void *context, const struct paged_element *member)
{
	const struct element whole = paged_member(member);
	struct selection *selection = context;

	if (!is_selected(selection))
		return true;
	reply_content(selection->call, &whole);
	return false;
}

/* A few members are drawn until they are distinct, and many in a walk. */
static void
draw_from_pages(struct call *call, const struct wish *wish, struct collection *collection)
{
	struct paged *paged = collection->paged;
	const struct sample sample = begin_sample(call, wish, paged_count(paged), false);
	struct collection *seen = wish->count > 1 ? call_temporary(call, TYPE_SET) : NULL;
	struct selection selection = { call, sample.count, sample.total };
	struct paged_element drawn;
	struct paged_walk walk;

	if (call->verb == RESP_SPOP && paged_prefers_filter(paged, (uint32_t)sample.count)) {
		collection_filter(collection, is_not_popped, &selection);
	} else if (seen && sample.count > sample.total / 4) {
		for (paged_walk(&walk, paged, 0); selection.wanted > 0 && paged_next(&walk, false, &drawn);)
			if (is_selected(&selection) && paged_load_member(paged, &drawn))
				take_drawn(call, wish, collection, &drawn);
	} else {
		while (selection.wanted > 0 && paged_sample(paged, prng_next(call_random(call)), &drawn) &&
		    paged_load_member(paged, &drawn))
			if ((!seen || collection_put(seen, drawn.element.member, 0)) && selection.wanted-- > 0)
				take_drawn(call, wish, collection, &drawn);
	}
	if (selection.wanted > 0)
		workspace_fail(&call->space, FAULT_DAMAGED); /* unless there is another fault */
}

/* HRANDFIELD, SRANDMEMBER, ZRANDMEMBER, SPOP. */
void
handle_random_members(struct call *call)
{
	const bool has_values = type_has(call->type, TRAIT_VALUES);
	const struct wish wish =
	    parse_wish(call, has_values ? "withvalues" : type_has(call->type, TRAIT_SCORES) ? "withscores" : NULL);
	struct collection *collection = call_open(call, 1, call->type);
	struct paged_element drawn = { 0 };
	struct sample sample;
	uint32_t rank;

	if (collection->paged) {
		draw_from_pages(call, &wish, collection);
		return;
	}
	sample = begin_sample(call, &wish, collection->count, true);
	while (draw(&sample, &rank)) {
		const struct ranks ranks = { rank, rank + 1 };
		struct collection_iterator one = collection_iterate(collection, ranks, false);
		struct element value = { 0 };

		if (!collection_next(&one, &drawn.element) ||
		    (has_values && !collection_find_field(collection, drawn.element.member, &value)))
			return;
		drawn.value = value.member;
		take_drawn(call, &wish, collection, &drawn);
	}
}
