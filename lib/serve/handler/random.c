/* random.c - commands that choose members or fields at random. */
#include "serve/handler/reply.h"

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
begin_sample(struct call *call, const struct wish *wish, uint32_t total)
{
	struct sample sample = { .call = call, .total = total, .is_whole = total == 0 || wish->count >= total };

	sample.count = sample.is_whole ? total : wish->count < 0 ? -wish->count : wish->count;
	if (!sample.is_whole && wish->count > 1 && workspace_charge(&call->space, total))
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
	struct prng *random = &sample->call->random;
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

/* SRANDMEMBER, ZRANDMEMBER, SPOP. */
void
handle_random_members(struct call *call)
{
	const bool has_scores = call->verb == RESP_ZRANDMEMBER;
	const struct wish wish = parse_wish(call, has_scores ? "withscores" : NULL);
	struct collection *collection = call_open(call, 1, has_scores ? TYPE_SORTED_SET : TYPE_SET);
	struct sample sample = begin_sample(call, &wish, collection->count);
	struct element element;
	uint32_t rank;

	while (draw(&sample, &rank)) {
		const struct ranks ranks = { rank, rank + 1 };
		struct collection_iterator one = collection_iterate(collection, ranks, false);

		if (!collection_next(&one, &element))
			return;
		reply_element(call, &element, wish.form);
		if (call->verb == RESP_SPOP)
			collection_remove(collection, element.member);
	}
}

void
handle_hrandfield(struct call *call)
{
	const struct wish wish = parse_wish(call, "withvalues");
	struct view rest = call_find_typed(call, 1, TYPE_HASH).value;
	uint32_t total = workspace_charge(&call->space, 2 * (uint64_t)rest.len) ? hash_count(rest) : 0, rank;
	struct field {
		struct view name, value;
	} *fields = workspace_take(&call->space, total, sizeof *fields);
	struct sample sample = begin_sample(call, &wish, total);

	if (!fields)
		return;
	for (uint32_t i = 0; i < total; i++)
		CHECK(hash_next(&rest, &fields[i].name, &fields[i].value));
	while (draw(&sample, &rank)) {
		if (wish.form == FORM_PAIRS)
			reply_array(call, 2);
		reply_bulk(call, fields[rank].name);
		if (wish.form != FORM_MEMBERS)
			reply_bulk(call, fields[rank].value);
	}
}
