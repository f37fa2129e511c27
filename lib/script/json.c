/*
 * json.c - meters lua-cjson, and keeps its settings within one run.
 *
 * That library takes its buffers from malloc(), exits if that fails, and leaks them if Lua has no memory. So the size
 * of a text is bounded before it is encoded, and no allocation is refused while the library runs.
 * Each instance's functions are replaced as by sandbox_replace(). Upvalue 3 is the instance's struct settings.
 */
#include "script/vm.h"

#include <math.h>

#include "base/check.h"

enum {
	ESCAPE_LEN = 6,  /* the encoder reserves this much for each byte of a string */
	VALUE_LEN = 32,  /* more than a number with its punctuation */
	HOLE_LEN = 5,    /* null, and a comma */
	TEXT_LEN_MAX = 1 << 29, /* its buffer doubles, and has an int as its size */
	WORK_PER_VALUE = 64,
	WORK_PER_NUMBER = 256,
	WORK_PER_BYTE = 2,
	WORK_PER_INSTANCE = 4096,
};

/* What the size of a text depends on. */
struct settings {
	int sparse_ratio, sparse_safe;
	int depth_max;
	bool keeps_buffer; /* only reported: the meter could not count that buffer */
};

static const struct settings defaults = { .sparse_ratio = 2, .sparse_safe = 10, .depth_max = NESTING_MAX,
	.keeps_buffer = true };

static struct settings *
settings_of(lua_State *lua)
{
	return lua_touserdata(lua, lua_upvalueindex(3));
}

/* --- encode and decode ------------------------------------------------------------------------ */

static void
add_len(lua_State *lua, uint64_t *len, uint64_t more, int64_t work)
{
	*len += more;
	meter_require(lua, *len <= TEXT_LEN_MAX ? *len : UINT64_MAX);
	meter_charge(lua, work);
}

/* Of a table with `count` keys, which is an array if they are all positive integers. */
static uint64_t
count_holes(const struct settings *settings, double highest, uint64_t count)
{
	const double most = settings->sparse_ratio == 0 ? INT32_MAX :
	    fmax((double)count * settings->sparse_ratio, settings->sparse_safe);

	/* A key beyond its integers makes the library forget the highest one, so any length may result. */
	if (highest > INT32_MAX)
		return (uint64_t)fmin(most, INT32_MAX);
	return highest > most ? 0 : (uint64_t)highest - count;
}

/* Adds the value on top of the stack to *len. A table that occurs twice is encoded twice. */
static void
measure(lua_State *lua, int depth, uint64_t *len)
{
	const int type = lua_type(lua, -1);
	const int64_t bytes = type == LUA_TSTRING ? (int64_t)lua_objlen(lua, -1) : 0;
	uint64_t count = 0, holes;
	bool is_array = true;
	double highest = 0;

	add_len(lua, len, VALUE_LEN + ESCAPE_LEN * (uint64_t)bytes,
	    type == LUA_TNUMBER ? WORK_PER_NUMBER : WORK_PER_VALUE + bytes * WORK_PER_BYTE);
	if (type != LUA_TTABLE)
		return;
	if (depth == settings_of(lua)->depth_max || !lua_checkstack(lua, 4))
		luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth + 1);
	for (lua_pushnil(lua); lua_next(lua, -2); count++) {
		const double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

		measure(lua, depth + 1, len);
		lua_pop(lua, 1);
		if (lua_type(lua, -1) == LUA_TSTRING)
			measure(lua, depth + 1, len);
		is_array &= key >= 1 && key == floor(key);
		highest = fmax(highest, key);
	}
	holes = is_array ? count_holes(settings_of(lua), highest, count) : 0;
	add_len(lua, len, holes * HOLE_LEN, (int64_t)holes * HOLE_LEN * WORK_PER_BYTE);
}

/* The call is protected, so that the meter's exception ends with it. */
static int
call_library(lua_State *lua, struct view input)
{
	struct meter *meter = &vm_of(lua)->meter;
	int status;

	lua_pushvalue(lua, lua_upvalueindex(2));
	lua_pushvalue(lua, 1);
	meter->must_not_refuse = true;
	meter->json_input = input;
	status = lua_pcall(lua, 1, 1, 0);
	meter->must_not_refuse = false;
	meter->json_input = view_of(NULL, 0);
	meter_judge_status(lua, status);
	if (status == 0)
		return 1;
	return luaL_error(lua, "%s", lua_tostring(lua, -1)); /* this adds the script's line */
}

static int
json_encode(lua_State *lua)
{
	uint64_t len = 0;

	luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
	measure(lua, 0, &len);
	return call_library(lua, view_of(NULL, 0));
}

static int
json_decode(lua_State *lua)
{
	luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
	luaL_checkstring(lua, 1);
	meter_charge(lua, (int64_t)lua_objlen(lua, 1) * 2 * WORK_PER_BYTE);
	return call_library(lua, vm_string(lua, 1));
}

/* --- settings; each of these functions returns the values that hold afterwards ----------------- */

static int
json_set(lua_State *lua)
{
	vm_of(lua)->has_set_json |= lua_gettop(lua) > 0;
	return sandbox_original(lua);
}

/* The library would take the ratio before it refuses the last argument, so the numbers are checked first. */
static int
json_set_sparse_array(lua_State *lua)
{
	const int count = lua_gettop(lua);

	luaL_argcheck(lua, count <= 3, 4, "found too many arguments");
	for (int i = 2; i <= count; i++)
		if (!lua_isnil(lua, i) && (int)luaL_checkinteger(lua, i) < 0)
			luaL_argerror(lua, 1, "expected integer between 0 and 2147483647");
	CHECK(json_set(lua) == 3);
	settings_of(lua)->sparse_ratio = (int)lua_tointeger(lua, -2);
	settings_of(lua)->sparse_safe = (int)lua_tointeger(lua, -1);
	return 3;
}

static int
json_set_max_depth(lua_State *lua)
{
	CHECK(json_set(lua) == 1);
	settings_of(lua)->depth_max = (int)lua_tointeger(lua, -1);
	return 1;
}

static int
json_set_keep_buffer(lua_State *lua)
{
	static const char *const words[] = { "off", "on", NULL };
	bool *keeps = &settings_of(lua)->keeps_buffer;

	luaL_argcheck(lua, lua_gettop(lua) <= 1, 2, "found too many arguments");
	vm_of(lua)->has_set_json |= lua_gettop(lua) > 0;
	if (!lua_isnoneornil(lua, 1))
		*keeps = lua_isboolean(lua, 1) ? lua_toboolean(lua, 1) : luaL_checkoption(lua, 1, NULL, words);
	lua_pushboolean(lua, *keeps);
	return 1;
}

/* --- instances -------------------------------------------------------------------------------- */

static int json_new(lua_State *lua);

static const luaL_Reg replacements[] = {
	{ "decode", json_decode }, { "decode_invalid_numbers", json_set }, { "decode_max_depth", json_set },
	{ "encode", json_encode }, { "encode_invalid_numbers", json_set },
	{ "encode_keep_buffer", json_set_keep_buffer }, { "encode_max_depth", json_set_max_depth },
	{ "encode_number_precision", json_set }, { "encode_sparse_array", json_set_sparse_array },
	{ "new", json_new }, { 0 },
};

/* The instance is on top of the stack. */
static void
guard_instance(lua_State *lua)
{
	lua_getfield(lua, -1, "encode_keep_buffer");
	lua_pushboolean(lua, false);
	lua_call(lua, 1, 0);
	*(struct settings *)lua_newuserdata(lua, sizeof defaults) = defaults;
	for (const luaL_Reg *entry = replacements; entry->name; entry++) {
		lua_getfield(lua, -2, entry->name);
		CHECK(lua_getupvalue(lua, -1, 1));
		lua_insert(lua, -2);
		lua_pushvalue(lua, -3);
		lua_pushcclosure(lua, entry->func, 3);
		lua_setfield(lua, -3, entry->name);
	}
	lua_pop(lua, 1);
}

static int
json_new(lua_State *lua)
{
	meter_charge(lua, WORK_PER_INSTANCE);
	sandbox_original(lua);
	guard_instance(lua);
	return 1;
}

void
json_guard(lua_State *lua)
{
	guard_instance(lua);
	lua_pushvalue(lua, -1);
	lua_rawseti(lua, LUA_REGISTRYINDEX, REGISTRY_JSON);
	vm_of(lua)->has_set_json = false;
}

/* Calls a setter of the instance on top of the stack. `first` is a boolean if it is below 2. */
static void
set_again(lua_State *lua, const char *name, int first, int more_count, const int *more)
{
	lua_getfield(lua, -1, name);
	if (first < 2)
		lua_pushboolean(lua, first);
	else
		lua_pushinteger(lua, first);
	for (int i = 0; i < more_count; i++)
		lua_pushinteger(lua, more[i]);
	lua_call(lua, 1 + more_count, 0);
}

void
json_reset(lua_State *lua)
{
	if (__builtin_expect(!vm_of(lua)->has_set_json, 1))
		return;
	lua_rawgeti(lua, LUA_REGISTRYINDEX, REGISTRY_JSON);
	set_again(lua, "decode_invalid_numbers", true, 0, NULL);
	set_again(lua, "decode_max_depth", NESTING_MAX, 0, NULL);
	set_again(lua, "encode_invalid_numbers", false, 0, NULL);
	set_again(lua, "encode_keep_buffer", defaults.keeps_buffer, 0, NULL);
	set_again(lua, "encode_max_depth", defaults.depth_max, 0, NULL);
	set_again(lua, "encode_number_precision", 14, 0, NULL);
	set_again(lua, "encode_sparse_array", false, 2, (const int[]){ defaults.sparse_ratio, defaults.sparse_safe });
	lua_pop(lua, 1);
	vm_of(lua)->has_set_json = false;
}
