/*
 * msgpack.c - the library `cmsgpack` of Redis' scripts.
 *
 * As there, a table is an array if its keys are 1 to n, and the binary and extension types are not decoded.
 * Source: the MessagePack specification.
 */
#include "script/vm.h"

#include "base/check.h"

enum {
	PACKED_DEPTH_MAX = 16, /* a table below so many others is encoded as nil, which also ends a cycle */
	WORK_PER_VALUE = 32,
	BYTES_PER_WORK = 4,
};

/* First bytes. Where a type has several widths, the codes of the wider ones follow. */
enum {
	CODE_FIXMAP = 0x80, CODE_FIXARRAY = 0x90, CODE_FIXSTR = 0xa0, CODE_NIL = 0xc0, CODE_FALSE = 0xc2,
	CODE_TRUE = 0xc3, CODE_FLOAT32 = 0xca, CODE_FLOAT64 = 0xcb, CODE_UINT8 = 0xcc, CODE_INT8 = 0xd0,
	CODE_STR8 = 0xd9, CODE_ARRAY16 = 0xdc, CODE_MAP16 = 0xde, CODE_NEGATIVE = 0xe0,
};

/* --- encoding --------------------------------------------------------------------------------- */

/* The bytes are a userdata, so that an error leaks nothing. luaL_Buffer would not leave the stack to the tables. */
struct encoder {
	lua_State *lua;
	int index; /* of the userdata */
	uint8_t *bytes;
	size_t len, size;
};

static uint8_t *
extend(struct encoder *out, size_t len)
{
	if (out->len + len > out->size) {
		uint8_t *bytes;

		out->size += out->size > len ? out->size : len;
		bytes = lua_newuserdata(out->lua, out->size);
		out->bytes = memcpy(bytes, out->bytes, out->len);
		lua_replace(out->lua, out->index);
	}
	out->len += len;
	return out->bytes + out->len - len;
}

/* A code, and a big-endian number of `width` bytes. */
static void
put_code(struct encoder *out, uint32_t code, uint64_t number, uint32_t width)
{
	uint8_t *at = extend(out, 1 + width);

	*at = (uint8_t)code;
	for (; width > 0; number >>= 8)
		at[width--] = (uint8_t)number;
}

/* Chooses the first code from `code` on whose width holds `significant`. That of `code` is `width`. */
static void
put_narrowest(struct encoder *out, uint32_t code, uint32_t width, uint64_t number, uint64_t significant)
{
	for (; width < 8 && significant >> 8 * width != 0; width *= 2)
		code++;
	put_code(out, code, number, width);
}

static void
put_integer(struct encoder *out, int64_t number)
{
	if (number >= -32 && number < CODE_FIXMAP)
		put_code(out, (uint8_t)number, 0, 0);
	else if (number > 0)
		put_narrowest(out, CODE_UINT8, 1, (uint64_t)number, (uint64_t)number);
	else
		put_narrowest(out, CODE_INT8, 1, (uint64_t)number, ~(uint64_t)number << 1);
}

static void
put_number(struct encoder *out, double number)
{
	const float single = (float)number;

	if (number >= -0x1p63 && number < 0x1p63 && (double)(int64_t)number == number)
		put_integer(out, (int64_t)number);
	else if (single == number)
		put_code(out, CODE_FLOAT32, load_le32(&single), sizeof single);
	else
		put_code(out, CODE_FLOAT64, load_le64(&number), sizeof number);
}

static void
put_string(struct encoder *out, struct view text)
{
	meter_charge(out->lua, text.len / BYTES_PER_WORK);
	if (text.len < CODE_NIL - CODE_FIXSTR)
		put_code(out, CODE_FIXSTR + text.len, 0, 0);
	else
		put_narrowest(out, CODE_STR8, 1, text.len, text.len);
	memcpy(extend(out, text.len), text.data, text.len);
}

/* Counts the keys of the table on top of the stack. Returns whether they are 1 to that count. */
static bool
survey_table(lua_State *lua, uint32_t *count)
{
	double highest = 0;
	bool is_array = true;

	for (lua_pushnil(lua), *count = 0; lua_next(lua, -2); lua_pop(lua, 1), ++*count) {
		const double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

		meter_charge(lua, WORK_PER_VALUE);
		is_array = is_array && key >= 1 && key <= INT32_MAX && key == (int32_t)key;
		highest = key > highest ? key : highest;
	}
	return is_array && highest == *count;
}

static void encode(struct encoder *out, uint32_t depth);

static void
put_table(struct encoder *out, uint32_t depth)
{
	lua_State *lua = out->lua;
	uint32_t count, written = 0;
	bool is_array;

	luaL_checkstack(lua, 4, "nested tables");
	is_array = survey_table(lua, &count);
	if (count < CODE_FIXARRAY - CODE_FIXMAP)
		put_code(out, (is_array ? CODE_FIXARRAY : CODE_FIXMAP) + count, 0, 0);
	else
		put_narrowest(out, is_array ? CODE_ARRAY16 : CODE_MAP16, 2, count, count);
	if (is_array) {
		while (written < count) {
			lua_rawgeti(lua, -1, (int)++written);
			encode(out, depth + 1);
		}
		return;
	}
	for (lua_pushnil(lua); lua_next(lua, -2); written++) {
		lua_pushvalue(lua, -2);
		encode(out, depth + 1);
		encode(out, depth + 1);
	}
	if (written != count) /* the collector has cleared a weak table */
		luaL_error(lua, "table has changed while it was packed");
}

/* Pops the value on top of the stack. */
static void
encode(struct encoder *out, uint32_t depth)
{
	lua_State *lua = out->lua;
	const int type = lua_type(lua, -1);

	meter_charge(lua, WORK_PER_VALUE);
	if (type == LUA_TNUMBER)
		put_number(out, lua_tonumber(lua, -1));
	else if (type == LUA_TSTRING)
		put_string(out, vm_string(lua, -1));
	else if (type == LUA_TBOOLEAN)
		put_code(out, lua_toboolean(lua, -1) ? CODE_TRUE : CODE_FALSE, 0, 0);
	else if (type == LUA_TTABLE && depth < PACKED_DEPTH_MAX)
		put_table(out, depth);
	else
		put_code(out, CODE_NIL, 0, 0);
	lua_pop(lua, 1);
}

static int
msgpack_pack(lua_State *lua)
{
	uint8_t first[256];
	struct encoder out = { lua, lua_gettop(lua) + 1, first, 0, sizeof first };

	luaL_argcheck(lua, out.index > 1, 0, "MessagePack pack needs input.");
	lua_pushnil(lua);
	for (int arg = 1; arg < out.index; arg++) {
		lua_pushvalue(lua, arg);
		encode(&out, 0);
	}
	meter_charge(lua, (int64_t)out.len / BYTES_PER_WORK);
	lua_pushlstring(lua, (const char *)out.bytes, out.len);
	return 1;
}

/* --- decoding --------------------------------------------------------------------------------- */

static const uint8_t *
take(lua_State *lua, struct reader *in, uint64_t len)
{
	if (len > reader_left(in))
		luaL_error(lua, "Missing bytes in input.");
	return reader_view(in, (uint32_t)len).data;
}

static uint64_t
take_number(lua_State *lua, struct reader *in, uint32_t width)
{
	const uint8_t *bytes = take(lua, in, width);
	uint64_t number = 0;

	for (uint32_t i = 0; i < width; i++)
		number = number << 8 | bytes[i];
	return number;
}

static double
take_float(lua_State *lua, struct reader *in, uint32_t width)
{
	const uint64_t bits = take_number(lua, in, width);
	double number;
	float single;

	memcpy(&single, &bits, sizeof single);
	memcpy(&number, &bits, sizeof number);
	return width == sizeof single ? single : number;
}

static int64_t
take_signed(lua_State *lua, struct reader *in, uint32_t width)
{
	CHECK(width >= 1 && width <= sizeof(int64_t));
	return (int64_t)(take_number(lua, in, width) << (64 - 8 * width)) >> (64 - 8 * width);
}

static void
push_string(lua_State *lua, struct reader *in, uint64_t len)
{
	const uint8_t *text = take(lua, in, len);

	meter_charge(lua, (int64_t)len / BYTES_PER_WORK);
	lua_pushlstring(lua, (const char *)text, len);
}

static void decode(lua_State *lua, struct reader *in, uint32_t depth);

/* The count is not trusted, so the table grows with what the input really has. */
static void
push_table(lua_State *lua, struct reader *in, uint32_t depth, bool is_array, uint64_t count)
{
	if (depth == NESTING_MAX)
		luaL_error(lua, "Input has more than %d nested arrays or maps.", NESTING_MAX);
	lua_newtable(lua);
	for (uint64_t i = 1; i <= count; i++) {
		if (is_array)
			lua_pushnumber(lua, (double)i);
		else
			decode(lua, in, depth + 1);
		decode(lua, in, depth + 1);
		lua_rawset(lua, -3);
	}
}

static void
decode(lua_State *lua, struct reader *in, uint32_t depth)
{
	const uint32_t code = *take(lua, in, 1);

	meter_charge(lua, WORK_PER_VALUE);
	luaL_checkstack(lua, 2, "too many return values at once; use unpack_one or unpack_limit instead.");
	if (code < CODE_FIXMAP || code >= CODE_NEGATIVE)
		lua_pushnumber(lua, (int8_t)code);
	else if (code < CODE_FIXSTR)
		push_table(lua, in, depth, code >= CODE_FIXARRAY, code & 15);
	else if (code < CODE_NIL)
		push_string(lua, in, code - CODE_FIXSTR);
	else if (code == CODE_NIL)
		lua_pushnil(lua);
	else if (code == CODE_FALSE || code == CODE_TRUE)
		lua_pushboolean(lua, code == CODE_TRUE);
	else if (code == CODE_FLOAT32 || code == CODE_FLOAT64)
		lua_pushnumber(lua, take_float(lua, in, 4u << (code - CODE_FLOAT32)));
	else if (code - CODE_UINT8 < 4) /* Redis takes the widest one as signed too */
		lua_pushnumber(lua, (double)(int64_t)take_number(lua, in, 1u << (code - CODE_UINT8)));
	else if (code - CODE_INT8 < 4)
		lua_pushnumber(lua, (double)take_signed(lua, in, 1u << (code - CODE_INT8)));
	else if (code - CODE_STR8 < 3)
		push_string(lua, in, take_number(lua, in, 1u << (code - CODE_STR8)));
	else if (code >= CODE_ARRAY16)
		push_table(lua, in, depth, code < CODE_MAP16, take_number(lua, in, 2u << (code & 1)));
	else
		luaL_error(lua, "Bad data format in input.");
}

/* With a limit or an offset, the first result is the next offset, or -1 at the end. */
static int
unpack_from(lua_State *lua, lua_Integer limit, lua_Integer offset)
{
	const bool takes_all = limit == 0 && offset == 0;
	struct view input;
	struct reader in;

	luaL_checkstring(lua, 1);
	lua_settop(lua, 1);
	input = vm_string(lua, 1);
	if (offset < 0 || limit < 0) /* Redis calls the length the limit */
		luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", (int)offset,
		    (int)input.len);
	if (offset > input.len)
		luaL_error(lua, "Start offset %d greater than input length %d.", (int)offset, (int)input.len);
	in = reader_of(input.data + offset, input.len - (uint32_t)offset);
	while (reader_left(&in) > 0 && (takes_all || limit-- > 0))
		decode(lua, &in, 0);
	if (!takes_all) {
		lua_pushnumber(lua, reader_left(&in) == 0 ? -1 : (double)(input.len - reader_left(&in)));
		lua_insert(lua, 2);
	}
	return lua_gettop(lua) - 1;
}

static int
msgpack_unpack(lua_State *lua)
{
	return unpack_from(lua, 0, 0);
}

static int
msgpack_unpack_one(lua_State *lua)
{
	return unpack_from(lua, 1, luaL_optinteger(lua, 2, 0));
}

static int
msgpack_unpack_limit(lua_State *lua)
{
	const lua_Integer limit = luaL_checkinteger(lua, 2);

	return unpack_from(lua, limit, luaL_optinteger(lua, 3, 0));
}

int
msgpack_open(lua_State *lua)
{
	static const luaL_Reg functions[] = { { "pack", msgpack_pack }, { "unpack", msgpack_unpack },
		{ "unpack_limit", msgpack_unpack_limit }, { "unpack_one", msgpack_unpack_one }, { 0 } };

	lua_newtable(lua);
	luaL_register(lua, NULL, functions);
	return 1;
}
