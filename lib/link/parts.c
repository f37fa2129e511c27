#include "link/parts.h"

#include <string.h>

#include "base/check.h"
#include "link/envelope.h"

_Static_assert((int)PART_MARK != (int)ENVELOPE_VERSION, "the first byte tells a part from a packet");
_Static_assert(PARTS_MAX <= 64 && BUNDLE_LEN_MAX <= UINT16_MAX, "a word of indexes, and lengths of two bytes");

struct view
part_compose(uint8_t head[PART_HEAD_LEN], struct view bundle, uint32_t datagram_max, uint32_t index)
{
	const uint32_t room = datagram_max - PART_HEAD_LEN, offset = index * room;
	const bool is_last = bundle.len - offset <= room;

	CHECK(offset < bundle.len && bundle.len <= parts_bundle_max(datagram_max));
	head[0] = PART_MARK;
	head[1] = (uint8_t)(index | (is_last ? PART_LAST : 0));
	store_le16(head + 2, (uint16_t)bundle.len);
	store_le32(head + 4, (uint32_t)envelope_counter_claimed(bundle.data));
	store_le64(head + 8, envelope_boot_claimed(bundle.data));
	return view_of(bundle.data + offset, is_last ? bundle.len - offset : room);
}

bool
part_parse(struct view datagram, struct part *part)
{
	const uint8_t *head = datagram.data;
	uint32_t offset;

	if (datagram.len <= PART_HEAD_LEN || !part_is_claimed(datagram))
		return false;
	part->bytes = view_after(datagram, PART_HEAD_LEN);
	part->index = head[1] & (PART_LAST - 1);
	part->total = load_le16(head + 2);
	part->number = load_le32(head + 4);
	part->boot = load_le64(head + 8);
	if (part->boot == 0 || part->index >= PARTS_MAX || part->total > BUNDLE_LEN_MAX ||
	    part->bytes.len > part->total)
		return false;
	offset = head[1] & PART_LAST ? part->total - part->bytes.len : part->index * part->bytes.len;
	part->offset = (uint16_t)offset;
	return offset + part->bytes.len <= part->total;
}

static bool
is_for(const struct assembly *assembly, const struct part *part)
{
	return assembly->boot == part->boot && assembly->number == part->number && assembly->total == part->total;
}

/* The first free entry is preferred, so that few buffers are used and these stay cached. */
static uint32_t
find_entry(const struct assemblies *assemblies, const struct part *part)
{
	uint32_t oldest = 0;

	for (uint32_t i = 0; i < ASSEMBLIES_MAX; i++) {
		if (is_for(&assemblies->list[i], part))
			return i;
		if (assemblies->list[i].used < assemblies->list[oldest].used)
			oldest = i;
	}
	return oldest;
}

struct assembly *
assembly_of(struct assemblies *assemblies, const struct part *part)
{
	struct assembly *assembly = &assemblies->list[assemblies->last];

	if (!is_for(assembly, part)) {
		assemblies->last = find_entry(assemblies, part);
		assembly = &assemblies->list[assemblies->last];
	}
	if (!is_for(assembly, part))
		*assembly = (struct assembly){ .bytes = assembly->bytes, .boot = part->boot, .number = part->number,
			.total = part->total };
	assembly->used = ++assemblies->clock;
	return assembly;
}

bool
assembly_add(struct assembly *assembly, const struct part *part)
{
	CHECK(assembly->bytes && is_for(assembly, part));
	if (assembly->indexes >> part->index & 1)
		return false;
	assembly->indexes |= 1ull << part->index;
	memcpy(assembly->bytes + part->offset, part->bytes.data, part->bytes.len);
	assembly->filled += part->bytes.len;
	/* Forged parts may overlap and leave a hole with older bytes. Such a bundle fails its authentication. */
	if (assembly->filled < assembly->total)
		return false;
	assembly->boot = assembly->used = 0;
	return true;
}
