/*
 * string.c - commands on the bits of a string. Bit 0 is the highest of the first byte, and missing bytes are 0.
 *
 * Encoding: a string is the value of its item, or has pages (serve/redis/pages/string.h). The other commands on strings
 *   are operations, which all protocols share (proto/resp/string.c).
 */
#include "serve/redis/pages/string.h"
#include "serve/redis/run/reply.h"

/* Redis refuses offsets from here on. Below it, reads work beyond the longest value. */
#define BIT_OFFSET_LIMIT (8 * (int64_t)RESP_BULK_MAX)

static ON_WORKER struct string
find_string(struct call *call, uint32_t arg)
{
	const struct found found = call_find_typed(call, arg, TYPE_STRING);

	return call_string(call, &found);
}

static ON_WORKER uint8_t
byte_at(const struct string *string, uint64_t index)
{
	uint8_t byte;

	string_read(string, index, 1, &byte);
	return byte;
}

static bool
bit_at(const uint8_t *bytes, uint64_t offset)
{
	return bytes[offset / 8] & 0x80 >> offset % 8;
}

static void
change_bit(uint8_t *byte, uint64_t offset, bool bit)
{
	*byte = (uint8_t)((*byte & ~(0x80 >> offset % 8)) | bit << (7 - offset % 8));
}

/* With a `width`, "#3" is the offset of field 3. */
static uint64_t
parse_offset(struct call *call, uint32_t arg, uint32_t width)
{
	struct view text = call->args[arg];
	const bool counts_fields = width > 0 && view_begins_with(text, view_text("#"));
	int64_t offset;

	if (resp_number(view_of(text.data + counts_fields, text.len - counts_fields), &offset) &&
	    !__builtin_mul_overflow(offset, counts_fields ? width : 1, &offset) && offset >= 0 &&
	    offset < BIT_OFFSET_LIMIT)
		return (uint64_t)offset;
	call_fail(call, "-ERR bit offset is not an integer or out of range");
	return 0;
}

static void
check_writable(struct call *call, uint64_t last_offset)
{
	if (last_offset / 8 >= STRING_LEN_MAX)
		call_refuse(call, RESP_REPLY_BIT_TOO_FAR);
	else if (last_offset / 8 >= VALUE_LEN_MAX)
		storage_admits_string(&call->space, 0);
}

static bool
parse_bit(struct call *call, uint32_t arg, const char *error)
{
	int64_t bit = call_at_least(call, arg, 0, error);

	if (bit > 1)
		call_fail(call, error);
	return bit;
}

void
handle_getbit(struct call *call)
{
	const uint64_t offset = parse_offset(call, 2, 0);
	const struct string string = find_string(call, 1);
	const uint8_t byte = byte_at(&string, offset / 8);

	reply_integer(call, bit_at(&byte, offset % 8));
}

void
handle_setbit(struct call *call)
{
	const uint64_t offset = parse_offset(call, 2, 0);
	const bool bit = parse_bit(call, 3, "-ERR bit is not an integer or out of range");
	const struct string string = find_string(call, 1);
	uint8_t byte = byte_at(&string, offset / 8);
	const bool old = bit_at(&byte, offset % 8);

	check_writable(call, offset);
	change_bit(&byte, offset, bit);
	if (bit != old || offset / 8 >= string.len)
		call_write(call, 1, (struct request){ .op = OP_SETRANGE, .offset = (uint32_t)(offset / 8),
		    .value = view_of(&byte, 1) });
	reply_integer(call, old);
}

/* --- BITCOUNT, BITPOS ------------------------------------------------------------------------- */

/* From `from` up to, but without, `to`. */
struct bit_range {
	uint64_t from, to;
};

/* The bits of the unit that an argument names. */
static int64_t
parse_unit(struct call *call, uint32_t arg)
{
	if (arg < call->count && !call_is(call, arg, "bit") && !call_is(call, arg, "byte"))
		call_refuse(call, RESP_REPLY_SYNTAX);
	return call_is(call, arg, "bit") ? 1 : 8;
}

/* Negative positions count from the end, and those in front of the string mean its first unit. */
static struct bit_range
resolve_range(uint32_t len, int64_t start, int64_t end, int64_t unit)
{
	const int64_t total = 8 * (int64_t)len / unit;

	start = start >= 0 ? start : start + total > 0 ? start + total : 0;
	end = end >= 0 ? end : end + total > 0 ? end + total : 0;
	end = end < total ? end : total - 1;
	if (start > end)
		return (struct bit_range){ 0, 0 };
	return (struct bit_range){ (uint64_t)(start * unit), (uint64_t)((end + 1) * unit) };
}

/* The first bits of a range that lie together, counted from their first byte. */
struct stretch {
	const uint8_t *bytes;
	struct bit_range range;
};

/* Takes them off the range, and charges for a scan. Returns false at the end, or after a fault. */
static ON_WORKER bool
take_stretch(const struct string *string, struct bit_range *range, struct stretch *stretch)
{
	const uint64_t base = range->from / 8 * 8, left = range->to - base;
	const uint64_t most = string->flat || left < 8 * STRING_PAGE_LEN ? left : 8 * STRING_PAGE_LEN;
	struct view bytes;

	if (range->from >= range->to || !workspace_charge(string->space, most / 32))
		return false;
	bytes = string_at(string, (uint32_t)(base / 8));
	*stretch = (struct stretch){ bytes.data,
		{ range->from - base, left < 8ull * bytes.len ? left : 8ull * bytes.len } };
	range->from = base + stretch->range.to;
	return bytes.len > 0;
}

static bool
has_word_at(struct bit_range range)
{
	return range.from % 8 == 0 && range.to - range.from >= 64;
}

static int64_t
count_in(const uint8_t *bytes, struct bit_range range)
{
	int64_t count = 0;

	while (range.from < range.to) {
		for (; has_word_at(range); range.from += 64)
			count += __builtin_popcountll(load_le64(bytes + range.from / 8));
		if (range.from < range.to)
			count += bit_at(bytes, range.from++);
	}
	return count;
}

static ON_WORKER int64_t
count_bits(struct string string, int64_t start, int64_t end, int64_t unit)
{
	struct bit_range range = resolve_range(string.len, start, end, unit);
	int64_t count = 0;

	for (struct stretch stretch; take_stretch(&string, &range, &stretch);)
		count += count_in(stretch.bytes, stretch.range);
	return count;
}

/* These two return range.to if there is none. */
static uint64_t
find_in(const uint8_t *bytes, struct bit_range range, bool bit)
{
	while (range.from < range.to && bit_at(bytes, range.from) != bit) {
		bool skips = has_word_at(range) && load_le64(bytes + range.from / 8) == (bit ? 0 : UINT64_MAX);

		range.from += skips ? 64 : 1;
	}
	return range.from;
}

static ON_WORKER uint64_t
find_bit(const struct string *string, struct bit_range range, bool bit)
{
	for (struct stretch stretch; take_stretch(string, &range, &stretch);) {
		const uint64_t behind = stretch.range.to - find_in(stretch.bytes, stretch.range, bit);

		if (behind > 0)
			return range.from - behind;
	}
	return range.to;
}

void
handle_bitcount(struct call *call)
{
	int64_t start = 0, end = -1, unit;
	struct found found;

	if (call->count == 3 || call->count > 5)
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (call->count > 3) {
		start = call_integer(call, 2);
		end = call_integer(call, 3);
	}
	unit = parse_unit(call, 4);
	found = call_find_typed(call, 1, TYPE_STRING);
	if (!found.exists || (start < 0 && start > end))
		reply_integer(call, 0);
	else
		reply_integer(call, count_bits(call_string(call, &found), start, end, unit));
}

void
handle_bitpos(struct call *call)
{
	const int64_t bit = call_integer(call, 2);
	const bool has_end = call->count > 4;
	struct bit_range range;
	struct string string;
	struct found found;
	int64_t start, end, unit;
	uint64_t offset;

	if (bit != 0 && bit != 1)
		call_fail(call, "-ERR The bit argument must be 1 or 0.");
	if (call->count > 6)
		call_refuse(call, RESP_REPLY_SYNTAX);
	start = call->count > 3 ? call_integer(call, 3) : 0;
	unit = parse_unit(call, 5);
	end = has_end ? call_integer(call, 4) : -1;
	found = call_find_typed(call, 1, TYPE_STRING);
	if (!found.exists) {
		reply_integer(call, bit ? -1 : 0);
		return;
	}
	string = call_string(call, &found);
	range = resolve_range(string.len, start, end, unit);
	offset = find_bit(&string, range, bit);
	/* Without an end, the zeros behind the string count. */
	reply_integer(call, offset < range.to || (range.to > 0 && !bit && !has_end) ? (int64_t)offset : -1);
}

/* --- BITOP ------------------------------------------------------------------------------------ */

enum bit_operation { AND, OR, XOR, NOT, NO_OPERATION };

static void
combine_bytes(enum bit_operation operation, uint8_t *restrict result, struct view source)
{
	for (size_t i = 0; operation == AND && i < source.len; i++)
		result[i] &= source.data[i];
	for (size_t i = 0; operation == OR && i < source.len; i++)
		result[i] |= source.data[i];
	for (size_t i = 0; operation >= XOR && i < source.len; i++)
		result[i] ^= source.data[i];
}

/* Computes `len` bytes of the result, from `offset` on. */
static ON_WORKER void
combine(enum bit_operation operation, const struct string *sources, uint32_t count, uint32_t offset, uint8_t *result,
    uint32_t len)
{
	memset(result, operation == AND || operation == NOT ? 0xff : 0, len);
	for (uint32_t i = 0; i < count && workspace_charge(sources->space, len / 4); i++) {
		uint32_t at = 0;

		for (struct view part; at < len &&
		    (part = string_at(&sources[i], offset + at)).len > 0; at += part.len) {
			part.len = part.len < len - at ? part.len : len - at;
			combine_bytes(operation, result + at, part);
		}
		if (operation == AND)
			memset(result + at, 0, len - at);
	}
}

static ON_WORKER void
store_large_result(struct call *call, enum bit_operation operation, const struct string *sources, uint32_t len)
{
	struct string result = string_of_value(&call->space, view_of(NULL, 0));
	uint8_t page[STRING_PAGE_LEN];

	call_prepare_string(call, 2, &result, len, len);
	for (uint32_t at = 0, part; at < len && !call_has_failed(call); at += part) {
		part = len - at < STRING_PAGE_LEN ? len - at : STRING_PAGE_LEN;
		combine(operation, sources, call->count - 3, at, page, part);
		string_write(&result, at, view_of(page, part));
	}
	call_write_string(call, call->database, 2, &result, (struct request){ .op = OP_SET });
}

void
handle_bitop(struct call *call)
{
	static const char *const names[] = { [AND] = "and", [OR] = "or", [XOR] = "xor", [NOT] = "not" };
	const uint32_t count = call->count - 3;
	struct string *sources = workspace_take(&call->space, count, sizeof *sources);
	enum bit_operation operation = AND;
	uint32_t len = 0;
	uint8_t *result;

	while (operation < NO_OPERATION && !call_is(call, 1, names[operation]))
		operation++;
	if (operation == NO_OPERATION)
		call_refuse(call, RESP_REPLY_SYNTAX);
	if (operation == NOT && count > 1)
		call_fail(call, "-ERR BITOP NOT must be called with a single source key.");
	for (uint32_t i = 0; sources && i < count; i++) {
		sources[i] = find_string(call, 3 + i);
		len = sources[i].len > len ? sources[i].len : len;
	}
	if (!sources)
		return;
	if (len > VALUE_LEN_MAX) {
		store_large_result(call, operation, sources, len);
	} else if ((result = workspace_take(&call->space, len, 1)) != NULL) {
		combine(operation, sources, count, 0, result, len);
		call_write(call, 2,
		    (struct request){ .op = len > 0 ? OP_SET : OP_DELETE, .value = view_of(result, len) });
	}
	reply_integer(call, len);
}

/* --- BITFIELD --------------------------------------------------------------------------------- */

enum overflow_rule { WRAP, SATURATE, FAIL };

struct field {
	enum { FIELD_GET, FIELD_SET, FIELD_INCRBY } action;
	enum overflow_rule overflow;
	bool is_signed;
	uint32_t width;
	uint64_t offset;
	int64_t operand;
};

static enum overflow_rule
parse_overflow(struct call *call, uint32_t arg)
{
	if (call_is(call, arg, "sat"))
		return SATURATE;
	if (call_is(call, arg, "fail"))
		return FAIL;
	if (!call_is(call, arg, "wrap"))
		call_fail(call, "-ERR Invalid OVERFLOW type specified");
	return WRAP;
}

/* The type is argument `arg`, and the offset and operand follow it. */
static void
parse_field(struct call *call, uint32_t arg, struct field *field)
{
	const struct view type = call->args[arg];
	int64_t width = 0;

	field->is_signed = view_begins_with(type, view_text("i"));
	if ((!field->is_signed && !view_begins_with(type, view_text("u"))) ||
	    !resp_number(view_of(type.data + 1, type.len - 1), &width) || width < 1 || width > 63 + field->is_signed) {
		call_fail(call, "-ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported "
		    "but i64 is.");
		return;
	}
	field->width = (uint32_t)width;
	field->offset = parse_offset(call, arg + 1, field->width);
	if (field->action != FIELD_GET)
		field->operand = call_integer(call, arg + 2);
}

/* Returns how many there are. */
static uint32_t
parse_fields(struct call *call, struct field *fields)
{
	enum overflow_rule overflow = WRAP;
	uint32_t count = 0;

	for (uint32_t i = 2; i < call->count && !call_has_failed(call);) {
		const uint32_t left = call->count - i;
		const bool sets = call_is(call, i, "set"), writes = sets || call_is(call, i, "incrby");

		if (left >= 2 && call_is(call, i, "overflow")) {
			overflow = parse_overflow(call, i + 1);
			i += 2;
		} else if (left >= 3u + writes && (writes || call_is(call, i, "get"))) {
			fields[count] = (struct field){ .action = sets ? FIELD_SET : writes ? FIELD_INCRBY : FIELD_GET,
				.overflow = overflow };
			parse_field(call, i + 1, &fields[count++]);
			i += 3 + writes;
		} else {
			call_refuse(call, RESP_REPLY_SYNTAX);
		}
	}
	return count;
}

/* The field's value that has the low bits of this number. */
static int64_t
wrap(const struct field *field, uint64_t number)
{
	const uint32_t spare = 64 - field->width;

	CHECK(spare < 64);
	return field->is_signed ? (int64_t)(number << spare) >> spare : (int64_t)(number << spare >> spare);
}

/* `bytes` begin with the field's first byte, also in the next function. */
static int64_t
read_field(const uint8_t *bytes, const struct field *field)
{
	uint64_t number = 0;

	for (uint32_t i = 0; i < field->width; i++)
		number = number << 1 | bit_at(bytes, field->offset % 8 + i);
	return wrap(field, number);
}

/* Writes a field and its reply. Returns whether the field has changed. */
static bool
write_field(struct call *call, uint8_t *bytes, const struct field *field, int64_t old)
{
	const __int128 most = ((__int128)1 << (field->width - field->is_signed)) - 1;
	const __int128 least = field->is_signed ? -most - 1 : 0;
	/* An unsigned SET takes a negative number for a large one. */
	const __int128 wanted = field->action == FIELD_INCRBY ? (__int128)old + field->operand :
	    field->is_signed ? (__int128)field->operand : (__int128)(uint64_t)field->operand;
	int64_t number = wrap(field, (uint64_t)wanted);

	if (number != wanted && field->overflow == FAIL) {
		reply_null(call);
		return false;
	}
	if (number != wanted && field->overflow == SATURATE)
		number = (int64_t)(wanted > most ? most : least);
	for (uint64_t i = 0, offset = field->offset % 8; i < field->width; i++, offset++)
		change_bit(&bytes[offset / 8], offset, (uint64_t)number >> (field->width - 1 - i) & 1);
	reply_integer(call, field->action == FIELD_SET ? old : number);
	return number != old;
}

/* The length that a string needs for the fields that are written; 0 if there are none. */
static uint32_t
written_len(struct call *call, const struct field *fields, uint32_t count)
{
	uint64_t end = 0;

	for (const struct field *field = fields; field < fields + count; field++)
		if (field->action != FIELD_GET && field->offset + field->width > end)
			end = field->offset + field->width;
	if (end > 0 && call->verb == RESP_BITFIELD_RO)
		call_fail(call, "-ERR BITFIELD_RO only supports the GET subcommand");
	return (uint32_t)((end + 7) / 8);
}

/* Executes one field. A flat string that is written stands in `copy`. Returns whether the field has changed. */
static ON_WORKER bool
run_field(struct call *call, struct string *string, uint8_t *copy, const struct field *field)
{
	const uint32_t len = (uint32_t)(field->offset % 8 + field->width + 7) / 8;
	uint8_t bytes[sizeof(uint64_t) + 1];

	string_read(string, field->offset / 8, len, bytes);
	if (field->action == FIELD_GET) {
		reply_integer(call, read_field(bytes, field));
		return false;
	}
	if (!write_field(call, bytes, field, read_field(bytes, field)))
		return false;
	if (copy)
		memcpy(copy + field->offset / 8, bytes, len);
	else
		string_write(string, (uint32_t)(field->offset / 8), view_of(bytes, len));
	return true;
}

/* Makes a string writable, and at least `needed` bytes long. Returns the copy of one that stays flat. */
static ON_WORKER uint8_t *
extend(struct call *call, struct string *string, uint32_t needed)
{
	const uint32_t len = needed > string->len ? needed : string->len;
	uint8_t *copy;

	check_writable(call, 8 * (uint64_t)needed - 1);
	if (call_has_failed(call))
		return NULL;
	if (len > VALUE_LEN_MAX) {
		call_prepare_string(call, 1, string, len, 0);
		string_write(string, len - 1, view_of("", len > string->len));
		return NULL;
	}
	workspace_charge(&call->space, len);
	copy = workspace_take(&call->space, len, 1);
	if (copy) {
		string_read(string, 0, len, copy);
		*string = string_of_value(&call->space, view_of(copy, len));
	}
	return copy;
}

/* BITFIELD, BITFIELD_RO. */
void
handle_bitfield(struct call *call)
{
	struct field *fields = workspace_take(&call->space, call->count / 3, sizeof *fields);
	const uint32_t count = fields ? parse_fields(call, fields) : 0, needed = written_len(call, fields, count);
	struct string string = find_string(call, 1);
	bool has_changed = needed > string.len; /* as in Redis, also if a later field undoes the change */
	uint8_t *copy = needed > 0 ? extend(call, &string, needed) : NULL;

	reply_array(call, count);
	for (uint32_t i = 0; i < count && workspace_charge(&call->space, 4 * (uint64_t)fields[i].width); i++)
		has_changed |= run_field(call, &string, copy, &fields[i]);
	if (has_changed && copy)
		call_write(call, 1, (struct request){ .op = OP_SETRANGE, .value = view_of(copy, needed) });
	else if (has_changed)
		call_write_string(call, call->database, 1, &string,
		    (struct request){ .op = OP_SET, .options = REQUEST_KEEP_TTL });
}
