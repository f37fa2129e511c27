#include "collection/probe.h"

#include "collection/paged_keys.h"

void
probe_member(struct probe *probe, uint64_t id, struct view member)
{
	probe->front_len = digest_key(probe->front, digest_in(id, member), member).front.len;
	probe->member = member;
}

void
probe_score(struct probe *probe, double score, struct view member)
{
	probe->front_len = score_key(probe->front, order_number_of(score), member).front.len;
	probe->member = member;
}

static struct entry_key
key_of(const struct probe *probe)
{
	return (struct entry_key){ .front = view_of(probe->front, probe->front_len), .rest = probe->member };
}

uint32_t
probe_level(struct view page)
{
	return entries_level(page);
}

uint32_t
probe_child(const struct probe *probe, struct view page, struct tree_hints *hints)
{
	const struct entry_key key = key_of(probe);
	const uint32_t index = entries_search_child(page, &key);
	struct tree_hint *hint = &hints->by_front[tree_hint_place(entry_key_front(&key))];

	hint->front = entry_key_front(&key);
	hint->indexes[(entries_level(page) - 1) % sizeof hint->indexes] = (uint8_t)index;
	return entries_child(page, index);
}

bool
probe_find_score(const struct probe *probe, struct view leaf, double *score)
{
	const struct entry_key key = key_of(probe);
	bool is_equal;
	const uint32_t index = entries_search(leaf, &key, &is_equal);

	if (!is_equal || entries_at(leaf, index).value.len != SCORE_LEN)
		return false;
	memcpy(score, entries_at(leaf, index).value.data, SCORE_LEN);
	return true;
}
