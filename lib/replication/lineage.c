/* Keeps track of the processes whose write outcomes this node remembers (ring/lineage.h). */
#include "replication/state.h"

/* The boot ids that one update adds, with their entries. */
struct update {
	struct replication *repl;
	const uint16_t *boots;             /* by position */
	uint8_t entries[RING_MEMBERS_MAX]; /* by position: the entry plus one; 0: not looked up yet */
	bool may_displace;                 /* a boot id may replace one that the same table has added */
};

/* Returns the entry that has gone unused for longest, and of those the one with the fewest slots. */
static uint32_t
find_spare_entry(const struct replication *repl)
{
	const struct lineage *lineage = &repl->lineage;
	uint32_t spare = 0;

	for (uint32_t i = 1; i < LINEAGE_MAX; i++)
		if (repl->lineage_epochs[i] < repl->lineage_epochs[spare] ||
		    (repl->lineage_epochs[i] == repl->lineage_epochs[spare] &&
		    slot_set_count(&lineage->slots[i]) < slot_set_count(&lineage->slots[spare])))
			spare = i;
	return spare;
}

/* Returns the entry of a boot id, which is made if need be, or LINEAGE_MAX if there is no room. */
static uint32_t
take_entry(struct replication *repl, uint16_t boot, bool may_displace)
{
	struct lineage *lineage = &repl->lineage;
	uint32_t entry = 0;

	while (entry < LINEAGE_MAX && lineage->boots[entry] != boot)
		entry++;
	if (entry == LINEAGE_MAX) {
		entry = find_spare_entry(repl);
		if (!may_displace && repl->lineage_epochs[entry] == repl->epoch)
			return LINEAGE_MAX;
		lineage->boots[entry] = boot;
		lineage->slots[entry] = (struct slot_set){ { 0 } };
	}
	repl->lineage_epochs[entry] = repl->epoch;
	return entry;
}

static void
add_slot(struct update *update, uint16_t position, uint16_t slot)
{
	struct lineage *lineage = &update->repl->lineage;
	uint32_t entry;

	if (position == RING_NOBODY || update->boots[position] == 0)
		return;
	if (update->entries[position] == 0)
		update->entries[position] =
		    (uint8_t)(1 + take_entry(update->repl, update->boots[position], update->may_displace));
	entry = update->entries[position] - 1u;
	if (entry < LINEAGE_MAX && lineage->boots[entry] == update->boots[position]) /* else it was displaced */
		slot_set_add(&lineage->slots[entry], slot);
}

enum kind_of_owner { FORMER_LEADERS, LEADERS, REPLICAS };

/* Adds each of `slots` to the entries of its owners of this kind. */
static void
add_kind(struct replication *repl, const struct slot_set *slots, enum kind_of_owner kind)
{
	const struct ring_table *table = &repl->ring->table;
	struct update update = { .repl = repl, .boots = repl->former_boots, .may_displace = kind != REPLICAS };

	for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
		for (uint64_t left = slots->bits[word]; left != 0; left &= left - 1) {
			uint16_t slot = (uint16_t)(word * 64 + (uint32_t)__builtin_ctzll(left));

			if (kind == FORMER_LEADERS)
				add_slot(&update, repl->former_leaders[slot], slot);
			if (kind == LEADERS)
				add_slot(&update, repl_leader(repl, slot), slot);
			for (unsigned rank = 0; kind == REPLICAS && rank < ring_places(table, slot); rank++)
				if (table->synced[slot] >> rank & 1)
					add_slot(&update, ring_owner(table, slot, rank), slot);
		}
}

/* This node has the outcomes of all writes in the slots in which it is complete, from the stream or from a resync. */
static const struct slot_set *
known_slots(const struct replication *repl)
{
	static const struct slot_set none;

	return repl->replicated && repl->named ? &repl->complete : &none;
}

static void
add_owners(struct replication *repl)
{
	add_kind(repl, known_slots(repl), LEADERS);
	add_kind(repl, known_slots(repl), REPLICAS);
	repl->lineage_slot_count = slot_set_count(known_slots(repl));
}

void
lineage_on_table(struct replication *repl, const uint16_t *boots)
{
	const struct slot_set *known = known_slots(repl);

	for (uint32_t i = 0; i < LINEAGE_MAX; i++)
		slot_set_keep_all(&repl->lineage.slots[i], known);
	if (repl->former_count > 0)
		add_kind(repl, known, FORMER_LEADERS);
	for (uint32_t i = 0; i < RING_MEMBERS_MAX; i++)
		repl->former_boots[i] = boots && i < repl->ring->topology.count ? boots[i] : 0;
	add_owners(repl);
}

static bool
was_running(const struct replication *repl, uint16_t boot, uint32_t position)
{
	bool found = position < repl->running_count && repl->running_boots[position] == boot;

	for (uint32_t i = 0; i < repl->running_count && !found; i++)
		found = repl->running_boots[i] == boot;
	return found;
}

void
replication_on_processes(struct replication *repl, const uint16_t *boots)
{
	const uint32_t count = repl->ring->topology.count;
	/* A process that this node merely had not heard of may be older than the outcomes that the node has. */
	const bool knew_all = repl->running_count > 0 && !was_running(repl, 0, 0);

	/* Slots also become complete under a table, as those of a new cluster do. */
	if (slot_set_count(known_slots(repl)) != repl->lineage_slot_count)
		add_owners(repl);
	for (uint32_t i = 0; i < count && knew_all; i++) {
		uint32_t entry;

		if (boots[i] == 0 || was_running(repl, boots[i], i) || !slot_set_any(known_slots(repl)))
			continue;
		entry = take_entry(repl, boots[i], false);
		if (entry < LINEAGE_MAX)
			repl->lineage.slots[entry] = *known_slots(repl);
	}
	memcpy(repl->running_boots, boots, count * sizeof *boots);
	repl->running_count = count;
}

uint64_t
lineage_bequeath(const struct replication *repl, const struct slot_set *slots)
{
	const struct lineage *lineage = &repl->lineage;
	uint32_t candidates = 0;
	uint64_t boots = 0;

	for (uint32_t i = 0; i < LINEAGE_MAX; i++)
		if (lineage->boots[i] != 0 && !was_running(repl, lineage->boots[i], 0) &&
		    slot_set_covers(&lineage->slots[i], slots))
			candidates |= 1u << i;
	for (unsigned shift = 0; shift < 64 && candidates != 0; shift += 16) {
		uint32_t latest = (uint32_t)__builtin_ctz(candidates);

		for (uint32_t i = latest + 1; i < LINEAGE_MAX; i++)
			if ((candidates >> i & 1) && repl->lineage_epochs[i] > repl->lineage_epochs[latest])
				latest = i;
		boots |= (uint64_t)lineage->boots[latest] << shift;
		candidates &= ~(1u << latest);
	}
	return boots;
}

void
lineage_inherit(struct replication *repl, const struct slot_set *slots, uint64_t boots)
{
	for (; boots != 0; boots >>= 16) {
		uint32_t entry = (uint16_t)boots != 0 ? take_entry(repl, (uint16_t)boots, false) : LINEAGE_MAX;

		if (entry < LINEAGE_MAX)
			slot_set_add_all(&repl->lineage.slots[entry], slots);
	}
}
