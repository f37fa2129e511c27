/*
 * Fuzzes the assembly of bundles (link/parts.h). The input is datagrams, each behind a u16: its low 12 bits are the
 * length, and its highest bit lets a part of a genuine bundle arrive first. That bundle must come out unchanged.
 */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "link/parts.h"

enum { GENUINE_LEN = 5000, GENUINE_BOOT = 0x5a, DATAGRAM_LEN = 512, GENUINE_FIRST = 0x8000 };

static struct assemblies assemblies;
static uint8_t genuine[GENUINE_LEN];
static uint32_t next_genuine;
static bool is_forged; /* the input has claimed the genuine sender's boot nonce */

static void
arrive(struct view datagram, bool is_genuine)
{
	struct assembly *assembly;
	struct part part;

	if (!part_parse(datagram, &part)) {
		CHECK(!is_genuine);
		return;
	}
	is_forged |= !is_genuine && part.boot == load_le64(genuine + 8);
	CHECK(part.offset + part.bytes.len <= part.total);
	assembly = assembly_of(&assemblies, &part);
	if (!assembly->bytes)
		assembly->bytes = malloc(BUNDLE_LEN_MAX);
	if (assembly_add(assembly, &part) && is_genuine && !is_forged)
		CHECK(part.total == GENUINE_LEN && memcmp(assembly->bytes, genuine, GENUINE_LEN) == 0);
}

static void
send_genuine(void)
{
	uint8_t datagram[DATAGRAM_LEN];
	const struct view bytes = part_compose(datagram, view_of(genuine, GENUINE_LEN), DATAGRAM_LEN,
	    next_genuine++ % parts_count(GENUINE_LEN, DATAGRAM_LEN));

	memcpy(datagram + PART_HEAD_LEN, bytes.data, bytes.len);
	arrive(view_of(datagram, PART_HEAD_LEN + bytes.len), true);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct reader in = reader_of(data, size);

	for (uint32_t i = 0; i < GENUINE_LEN; i++)
		genuine[i] = (uint8_t)(GENUINE_BOOT + i * 7 + i / 256);
	next_genuine = 0;
	is_forged = false;
	while (reader_left(&in) >= 2) {
		const uint32_t word = reader_le16(&in), len = word % 4096;

		if (word & GENUINE_FIRST)
			send_genuine();
		arrive(reader_view(&in, len < reader_left(&in) ? len : (uint32_t)reader_left(&in)), false);
	}
	for (uint32_t i = 0; i < ASSEMBLIES_MAX; i++)
		assemblies.list[i] = (struct assembly){ .bytes = assemblies.list[i].bytes };
	return 0;
}
