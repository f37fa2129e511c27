/*
 * struct.c - the library `struct` of Redis' scripts, which converts between values and binary records.
 *
 * A format is a sequence of fields. doc/reference/LUA.md lists their letters.
 */
#include "script/vm.h"

#include <ctype.h>
#include <limits.h>

enum { INTEGER_LEN_MAX = 32, ALIGNMENT_DEFAULT = 8, WORK_PER_FIELD = 32, BYTES_PER_WORK = 4 };

enum field_kind { FIELD_INTEGER, FIELD_FLOAT, FIELD_PADDING, FIELD_CHARACTERS, FIELD_STRING, FIELD_OTHER };

/* A format, and the field of it that was read last. */
struct format {
	lua_State *lua;
	const char *rest;
	bool is_big_endian;
	uint32_t alignment;
	char letter;
	enum field_kind kind;
	uint32_t len; /* 0: it depends on the value */
};

static struct format
begin_format(lua_State *lua)
{
	return (struct format){ .lua = lua, .rest = luaL_checkstring(lua, 1), .alignment = 1 };
}

static uint32_t
read_count(struct format *format, uint32_t otherwise)
{
	const char *start = format->rest;
	uint64_t count = 0;

	for (; isdigit((uint8_t)*format->rest); format->rest++)
		if ((count = count * 10 + (uint64_t)(*format->rest - '0')) > INT_MAX)
			luaL_error(format->lua, "integral size overflow");
	meter_charge(format->lua, format->rest - start);
	return format->rest > start ? (uint32_t)count : otherwise;
}

/* Returns false at the end of the format. */
static bool
next_field(struct format *format)
{
	static const struct {
		char letter;
		uint8_t kind, len;
	} fields[] = {
		{ 'b', FIELD_INTEGER, 1 }, { 'B', FIELD_INTEGER, 1 }, { 'h', FIELD_INTEGER, 2 },
		{ 'H', FIELD_INTEGER, 2 }, { 'i', FIELD_INTEGER, 4 }, { 'I', FIELD_INTEGER, 4 },
		{ 'l', FIELD_INTEGER, 8 }, { 'L', FIELD_INTEGER, 8 }, { 'T', FIELD_INTEGER, 8 },
		{ 'f', FIELD_FLOAT, 4 }, { 'd', FIELD_FLOAT, 8 }, { 'x', FIELD_PADDING, 1 },
		{ 'c', FIELD_CHARACTERS, 1 }, { 's', FIELD_STRING, 0 }, { 0, FIELD_OTHER, 0 },
	};
	uint32_t i = 0;

	if (*format->rest == 0)
		return false;
	meter_charge(format->lua, WORK_PER_FIELD);
	format->letter = *format->rest++;
	while (fields[i].letter != 0 && fields[i].letter != format->letter)
		i++;
	format->kind = fields[i].kind;
	format->len = strchr("iIc", format->letter) ? read_count(format, fields[i].len) : fields[i].len;
	if (format->kind == FIELD_INTEGER && format->len > INTEGER_LEN_MAX)
		luaL_error(format->lua, "integral size %d is larger than limit of %d", (int)format->len,
		    INTEGER_LEN_MAX);
	return true;
}

/* For a FIELD_OTHER. */
static void
apply_option(struct format *format)
{
	lua_State *lua = format->lua;

	if (format->letter == '<' || format->letter == '>')
		format->is_big_endian = format->letter == '>';
	else if (format->letter == '!')
		format->alignment = read_count(format, ALIGNMENT_DEFAULT);
	else if (format->letter != ' ')
		luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", format->letter));
	if (__builtin_popcount(format->alignment) != 1)
		luaL_error(lua, "alignment %d is not a power of 2", (int)format->alignment);
}

/* The bytes in front of the field, if it would begin at this offset. */
static uint32_t
gap_at(const struct format *format, uint64_t offset)
{
	const uint32_t unit = format->len < format->alignment ? format->len : format->alignment;

	if (unit == 0 || format->kind == FIELD_CHARACTERS)
		return 0;
	return (unit - (uint32_t)(offset & (unit - 1))) & (unit - 1);
}

/* The shift of a number's byte within the field. */
static uint32_t
shift_of(const struct format *format, uint32_t byte)
{
	return 8 * (format->is_big_endian ? format->len - 1 - byte : byte);
}

/* --- struct.pack ------------------------------------------------------------------------------ */

/* C does not define the conversion of other numbers. These are the results of x86-64. */
static uint64_t
bits_of_integer(double number)
{
	if (number >= 0x1p63)
		return number < 0x1p64 ? (uint64_t)number : 0;
	return number >= -0x1p63 ? (uint64_t)(int64_t)number : 1ull << 63;
}

static uint64_t
bits_of(const struct format *format, double number)
{
	const float single = (float)number;
	uint64_t bits = 0;

	if (format->kind == FIELD_INTEGER)
		return bits_of_integer(number);
	memcpy(&bits, format->len == sizeof single ? (const void *)&single : &number, format->len);
	return bits;
}

static void
put_number(const struct format *format, luaL_Buffer *out, uint64_t bits)
{
	for (uint32_t i = 0; i < format->len; i++)
		luaL_addchar(out, shift_of(format, i) < 64 ? bits >> shift_of(format, i) : 0);
}

/* Returns the length. */
static size_t
put_text(const struct format *format, luaL_Buffer *out, int arg)
{
	size_t len;
	const char *text = luaL_checklstring(format->lua, arg, &len);

	luaL_argcheck(format->lua, len >= format->len, arg + 1, "string too short"); /* Redis names the next one */
	if (format->len > 0)
		len = format->len;
	len += format->kind == FIELD_STRING; /* a Lua string ends with a NUL */
	meter_charge(format->lua, (int64_t)len);
	luaL_addlstring(out, text, len);
	return len;
}

static int
struct_pack(lua_State *lua)
{
	struct format format = begin_format(lua);
	uint64_t offset = 0;
	luaL_Buffer out;

	lua_pushnil(lua); /* a missing argument must not be taken from the buffer's part of the stack */
	luaL_buffinit(lua, &out);
	for (int arg = 2; next_field(&format); offset += format.len) {
		for (uint32_t gap = gap_at(&format, offset); gap > 0; gap--, offset++)
			luaL_addchar(&out, 0);
		if (format.kind == FIELD_OTHER)
			apply_option(&format);
		else if (format.kind == FIELD_PADDING)
			luaL_addchar(&out, 0);
		else if (format.kind == FIELD_INTEGER || format.kind == FIELD_FLOAT)
			put_number(&format, &out, bits_of(&format, luaL_checknumber(lua, arg++)));
		else
			format.len = (uint32_t)put_text(&format, &out, arg++);
	}
	luaL_pushresult(&out);
	return 1;
}

/* --- struct.unpack ---------------------------------------------------------------------------- */

static double
number_at(const struct format *format, const uint8_t *bytes)
{
	const uint32_t unused = format->len > 0 && format->len < 8 ? 64 - 8 * format->len : 0;
	uint64_t bits = 0;
	double number;
	float single;

	for (uint32_t i = 0; i < format->len; i++)
		bits |= shift_of(format, i) < 64 ? (uint64_t)bytes[i] << shift_of(format, i) : 0;
	if (format->kind == FIELD_INTEGER)
		return islower(format->letter) ? (double)((int64_t)(bits << unused) >> unused) : (double)bits;
	memcpy(&single, &bits, sizeof single);
	memcpy(&number, &bits, sizeof number);
	return format->len == sizeof single ? single : number;
}

static void
check_left(lua_State *lua, bool is_enough)
{
	luaL_argcheck(lua, is_enough, 2, "data string too short");
}

/* Pushes a text, and sets the field's length. `c0` takes that from the result before it, which it replaces. */
static void
push_text(struct format *format, struct view rest, bool has_result)
{
	lua_State *lua = format->lua;

	if (format->kind == FIELD_STRING) {
		const uint8_t *end = memchr(rest.data, 0, rest.len);

		if (!end)
			luaL_error(lua, "unfinished string in data");
		format->len = (uint32_t)(end - rest.data) + 1;
	} else if (format->len == 0) {
		if (!has_result || !lua_isnumber(lua, -1))
			luaL_error(lua, "format 'c0' needs a previous size");
		check_left(lua, lua_tonumber(lua, -1) > -1 && lua_tonumber(lua, -1) < rest.len + 1.0);
		format->len = (uint32_t)lua_tonumber(lua, -1);
		lua_pop(lua, 1);
	}
	meter_charge(lua, format->len / BYTES_PER_WORK);
	lua_pushlstring(lua, (const char *)rest.data, format->len - (format->kind == FIELD_STRING));
}

static int
struct_unpack(lua_State *lua)
{
	struct format format = begin_format(lua);
	const int arguments = lua_gettop(lua);
	struct view data;
	uint64_t offset;

	luaL_checkstring(lua, 2);
	data = vm_string(lua, 2);
	offset = (uint64_t)luaL_optinteger(lua, 3, 1);
	luaL_argcheck(lua, offset != 0, 3, "offset must be 1 or greater");
	for (offset--; next_field(&format); offset += format.len) {
		check_left(lua, offset <= data.len);
		offset += gap_at(&format, offset);
		check_left(lua, offset + format.len <= data.len);
		luaL_checkstack(lua, 2, "too many results");
		if (format.kind == FIELD_OTHER)
			apply_option(&format);
		else if (format.kind == FIELD_INTEGER || format.kind == FIELD_FLOAT)
			lua_pushnumber(lua, number_at(&format, data.data + offset));
		else if (format.kind != FIELD_PADDING)
			push_text(&format, view_of(data.data + offset, data.len - (uint32_t)offset),
			    lua_gettop(lua) > arguments);
	}
	lua_pushnumber(lua, (double)(int64_t)(offset + 1));
	return lua_gettop(lua) - arguments;
}

/* --- struct.size ------------------------------------------------------------------------------ */

static int
struct_size(lua_State *lua)
{
	struct format format = begin_format(lua);
	uint64_t offset = 0;

	for (; next_field(&format); offset += format.len) {
		offset += gap_at(&format, offset);
		luaL_argcheck(lua, format.kind != FIELD_STRING, 1, "option 's' has no fixed size");
		luaL_argcheck(lua, format.kind != FIELD_CHARACTERS || format.len > 0, 1,
		    "option 'c0' has no fixed size");
		if (!isalnum((uint8_t)format.letter)) /* Redis skips other letters here */
			apply_option(&format);
	}
	lua_pushnumber(lua, (double)offset);
	return 1;
}

int
struct_open(lua_State *lua)
{
	static const luaL_Reg functions[] = { { "pack", struct_pack }, { "size", struct_size },
		{ "unpack", struct_unpack }, { 0 } };

	lua_newtable(lua);
	luaL_register(lua, NULL, functions);
	return 1;
}
