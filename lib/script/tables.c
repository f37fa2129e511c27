/*
 * tables.c - meters Lua's table library, in whose loops no hook runs.
 *
 * Memory does not bound these loops: a table with the keys 1, 2, 4, 8 and so on has a length of a billion.
 */
#include "script/vm.h"

enum { WORK_PER_MOVE = 16, WORK_PER_CALLBACK = 48, WORK_PER_NUMBER_TEXT = 256 };

static void
charge_moves(lua_State *lua, int64_t position)
{
	int64_t moves = (int64_t)lua_objlen(lua, 1) - position + 1;

	if (moves > 0)
		meter_charge(lua, moves * WORK_PER_MOVE);
}

static int
table_insert(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	sandbox_check_writable(lua);
	if (lua_gettop(lua) == 3)
		charge_moves(lua, luaL_checkint(lua, 2));
	return sandbox_original(lua);
}

/* A proxy is empty, so neither this function nor sort() writes to one. */
static int
table_remove(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	if (luaL_optint(lua, 2, 0) > 0)
		charge_moves(lua, luaL_checkint(lua, 2));
	return sandbox_original(lua);
}

static int
table_concat(lua_State *lua)
{
	size_t separator_len;
	uint64_t len = 0;
	int64_t first, last;

	luaL_optlstring(lua, 2, "", &separator_len);
	luaL_checktype(lua, 1, LUA_TTABLE);
	first = luaL_optint(lua, 3, 1);
	last = luaL_optint(lua, 4, (int)lua_objlen(lua, 1));
	for (int64_t i = first; i <= last; i++) {
		int type;

		lua_rawgeti(lua, 1, (int)i);
		type = lua_type(lua, -1);
		len += type == LUA_TSTRING ? lua_objlen(lua, -1) : 0;
		lua_pop(lua, 1);
		if (type != LUA_TSTRING && type != LUA_TNUMBER)
			break; /* the original reports it */
		len += i < last ? separator_len : 0;
		meter_charge(lua, type == LUA_TNUMBER ? WORK_PER_NUMBER_TEXT : 2 * WORK_PER_MOVE);
	}
	meter_require(lua, len);
	return sandbox_original(lua);
}

/* The hook would not run if the callback is a C function. Without one in upvalue 1, this compares for sort(). */
static int
call_metered(lua_State *lua)
{
	int64_t compared = lua_type(lua, 1) == LUA_TSTRING ? (int64_t)lua_objlen(lua, 1) : 0;

	meter_charge(lua, WORK_PER_CALLBACK + compared / 8);
	if (lua_isnil(lua, lua_upvalueindex(1))) {
		lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
		return 1;
	}
	lua_pushvalue(lua, lua_upvalueindex(1));
	lua_insert(lua, 1);
	lua_call(lua, 2, 1);
	return 1;
}

static int
run_with_callback(lua_State *lua)
{
	if (!lua_isnil(lua, 2) && !lua_iscfunction(lua, 2))
		return sandbox_original(lua);
	lua_pushcclosure(lua, call_metered, 1);
	return sandbox_original(lua);
}

static int
table_sort(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	lua_settop(lua, 2);
	return run_with_callback(lua);
}

static int
table_foreach(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	luaL_checktype(lua, 2, LUA_TFUNCTION);
	lua_settop(lua, 2);
	return run_with_callback(lua);
}

static int
table_maxn(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	meter_charge(lua, (int64_t)lua_objlen(lua, 1) * WORK_PER_MOVE);
	return sandbox_original(lua);
}

void
tables_guard(lua_State *lua)
{
	static const luaL_Reg replacements[] = {
		{ "concat", table_concat }, { "foreach", table_foreach }, { "foreachi", table_foreach },
		{ "insert", table_insert }, { "maxn", table_maxn }, { "remove", table_remove }, { "sort", table_sort },
		{ 0 },
	};

	sandbox_replace(lua, replacements);
}
