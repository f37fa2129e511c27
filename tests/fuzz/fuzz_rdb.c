/*
 * Any bytes as an RDB file. It must read the same however its bytes arrive, and the pieces of each collection must be
 * payloads that have its elements.
 */
#include <xxhash.h>

#include "base/check.h"
#include "rdb/file.h"
#include "slipring/migrate/pieces.h"

struct feed {
	struct rdb_input input; /* first */
	const uint8_t *end;
	size_t stride;
};

static struct pieces pieces;

static bool
feed_more(struct rdb_input *input)
{
	const struct feed *feed = (struct feed *)(void *)input;
	const size_t left = (size_t)(feed->end - input->end);

	input->end += left < feed->stride ? left : feed->stride;
	return left > 0;
}

/* Pieces repeat a stream's state, groups and consumers. */
static uint64_t
digest_of(uint64_t digest, const struct rdb_element *element)
{
	const struct paged_element *field = &element->field;

	if (element->part == RDB_PENDING)
		return XXH3_64bits_withSeed(&element->pending, sizeof element->pending, digest);
	for (uint32_t i = 0; element->part == RDB_ENTRY && i < 2 * element->field_count; i++)
		digest = XXH3_64bits_withSeed(element->fields[i].data, element->fields[i].len, digest + element->id.ms);
	if (element->part != RDB_MEMBER)
		return digest;
	digest = XXH3_64bits_withSeed(field->element.member.data, field->element.member.len, digest + element->date_ms);
	digest = XXH3_64bits_withSeed(field->value.data, field->value.len, digest);
	return XXH3_64bits_withSeed(&field->element.score, sizeof field->element.score, digest);
}

static uint64_t
read_piece(uint64_t digest)
{
	const struct view piece = pieces_take(&pieces);
	struct rdb_input input = { .at = piece.data + 1, .end = piece.data + piece.len - RDB_FOOTER_LEN };
	struct rdb_value value = { 0 };
	struct rdb_element element;

	rdb_value_open(&value, &input, piece.data[0], load_le16(input.end));
	while (rdb_value_next(&value, &element))
		digest = digest_of(digest, &element);
	CHECK(rdb_is_sound(&input) && input.at == input.end);
	rdb_value_deinit(&value);
	return digest;
}

static uint64_t
read_value(struct rdb_value *value, uint64_t digest)
{
	bool cuts = value->type != TYPE_STRING && value->type != TYPE_ANY;
	uint64_t of_pieces = digest;
	struct rdb_element element;

	if (cuts)
		pieces_begin(&pieces, value);
	while (rdb_value_next(value, &element)) {
		digest = digest_of(digest, &element);
		cuts &= element.len <= PAGED_ELEMENT_MAX;
		if (cuts && (pieces_are_due(&pieces, &element) || pieces.elements % 5 == 4))
			of_pieces = read_piece(of_pieces);
		if (cuts)
			pieces_add(&pieces, &element);
	}
	CHECK(!cuts || read_piece(of_pieces) == digest);
	return digest;
}

static uint64_t
read_file(const uint8_t *data, size_t size, size_t stride)
{
	struct feed feed = { { data, data, .refill = feed_more }, data + size, stride };
	struct rdb_value value = { .input = &feed.input };
	uint64_t digest = 0;
	struct rdb_file file;

	rdb_file_open(&file, &feed.input);
	for (enum rdb_record record; (record = rdb_file_next(&file)) != RDB_END;) {
		digest = XXH3_64bits_withSeed(file.name.data, file.name.len, digest + file.database);
		if (record == RDB_KEY && rdb_value_open(&value, &feed.input, file.form, file.version))
			digest = read_value(&value, digest);
	}
	CHECK(feed.input.compressed.size <= 2 * size && value.buffers[0].size <= 2 * 88 * size + 2 * RDB_DECIMAL_SIZE);
	rdb_value_deinit(&value);
	rdb_file_close(&file);
	return digest + feed.input.fault;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CHECK(size == 0 || read_file(data, size, size) == read_file(data, size, 3));
	return 0;
}
