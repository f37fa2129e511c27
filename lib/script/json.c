/*
 * json.c - meters lua-cjson.
 *
 * That library takes its buffers from malloc(), exits if that fails, and leaks them if Lua has no memory. So the size
 * of a text is bounded before it is encoded, and no allocation is refused while the library runs.
 */
#include "script/vm.h"

enum {
	ESCAPE_LEN = 6,  /* the encoder reserves this much for each byte of a string */
	VALUE_LEN = 40,  /* more than a number with its punctuation, and the null of a hole beside it */
	TABLE_LEN = 64,  /* an array of up to ten places may have more holes */
	WORK_PER_VALUE = 64,
	WORK_PER_NUMBER = 256,
	WORK_PER_BYTE = 2,
};

/* Adds the value on top of the stack to *len. A table that occurs twice is encoded twice. */
static void
measure(lua_State *lua, uint32_t depth, uint64_t *len)
{
	int type = lua_type(lua, -1);
	int64_t bytes = type == LUA_TSTRING ? (int64_t)lua_objlen(lua, -1) : 0;

	*len += type == LUA_TTABLE ? TABLE_LEN : VALUE_LEN + ESCAPE_LEN * (uint64_t)bytes;
	if (*len > SCRIPT_MEMORY_MAX)
		meter_stop(lua, STEP_LIMIT_MEMORY);
	meter_charge(lua, type == LUA_TNUMBER ? WORK_PER_NUMBER : WORK_PER_VALUE + bytes * WORK_PER_BYTE);
	if (type != LUA_TTABLE)
		return;
	if (depth == NESTING_MAX)
		luaL_error(lua, "Cannot serialise, excessive nesting (%d)", NESTING_MAX + 1);
	luaL_checkstack(lua, 4, "nested tables");
	for (lua_pushnil(lua); lua_next(lua, -2);) {
		measure(lua, depth + 1, len);
		lua_pop(lua, 1);
		if (lua_type(lua, -1) == LUA_TSTRING)
			measure(lua, depth + 1, len);
	}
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

void
json_guard(lua_State *lua)
{
	static const luaL_Reg replacements[] = { { "decode", json_decode }, { "encode", json_encode }, { 0 } };

	lua_getfield(lua, -1, "encode_keep_buffer");
	lua_pushboolean(lua, false);
	lua_call(lua, 1, 0);
	sandbox_replace(lua, replacements);
}
