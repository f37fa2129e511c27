/* builtins.c - the functions of Lua's base library that the sandbox replaces. */
#include "script/vm.h"

#include <stdio.h>

#include "base/check.h"

enum { WORK_PER_PROTECTED_CALL = 64, WORK_PER_UNPACKED = 8 };

/* --- protected calls -------------------------------------------------------------------------- */

/* Upvalue 1 is the script's own message handler, if it has one. */
static int
on_caught_error(lua_State *lua)
{
	/* After an error from the hook, Lua would run that handler without the hook, and so without limits. */
	if (meter_judge_error(lua) || lua_isnone(lua, lua_upvalueindex(1)))
		return 1;
	lua_pushvalue(lua, lua_upvalueindex(1));
	lua_insert(lua, 1);
	lua_call(lua, 1, 1);
	return 1;
}

/* The stack has a message handler, a function and its arguments. Afterwards it has a boolean and the results. */
static bool
call_protected(lua_State *lua)
{
	int status;

	meter_charge(lua, WORK_PER_PROTECTED_CALL);
	status = lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 1);
	luaL_checkstack(lua, 2, "too many results");
	meter_judge_status(lua, status);
	lua_pushboolean(lua, status == 0);
	lua_replace(lua, 1);
	return status == 0;
}

/* As in Redis, the error of redis.call() is returned as its text. */
static int
builtin_pcall(lua_State *lua)
{
	luaL_checkany(lua, 1);
	lua_pushcfunction(lua, on_caught_error);
	lua_insert(lua, 1);
	if (call_protected(lua) || !lua_istable(lua, 2))
		return lua_gettop(lua);
	lua_getfield(lua, 2, "err");
	if (lua_isstring(lua, -1))
		lua_replace(lua, 2);
	lua_settop(lua, 2);
	return 2;
}

static int
builtin_xpcall(lua_State *lua)
{
	luaL_checkany(lua, 2);
	lua_settop(lua, 2);
	lua_pushcclosure(lua, on_caught_error, 1);
	lua_insert(lua, 1);
	call_protected(lua);
	return lua_gettop(lua);
}

/* --- raw access ------------------------------------------------------------------------------- */

/* The original must not return its table. */
static int
read_behind_proxy(lua_State *lua)
{
	if (sandbox_is_read_only(lua, 1)) {
		CHECK(luaL_getmetafield(lua, 1, "__index"));
		lua_replace(lua, 1);
	}
	return sandbox_original(lua);
}

static int
write_unless_proxy(lua_State *lua)
{
	sandbox_check_writable(lua);
	return sandbox_original(lua);
}

/* The original's count of results can overflow (CVE-2025-46817). */
static int
builtin_unpack(lua_State *lua)
{
	int64_t first, count;

	luaL_checktype(lua, 1, LUA_TTABLE);
	first = luaL_optint(lua, 2, 1);
	count = luaL_optint(lua, 3, (int)lua_objlen(lua, 1)) - first + 1;
	if (count <= 0)
		return 0;
	if (count > LUAI_MAXCSTACK || !lua_checkstack(lua, (int)count))
		return luaL_error(lua, "too many results to unpack");
	meter_charge(lua, count * WORK_PER_UNPACKED);
	for (int64_t i = 0; i < count; i++)
		lua_rawgeti(lua, 1, (int)(first + i));
	return (int)count;
}

/* --- tostring --------------------------------------------------------------------------------- */

/* Numbers the value at index 1 within this run. Its address would help to attack the process. */
static uint32_t
identify(lua_State *lua)
{
	struct script_vm *vm = vm_of(lua);
	uint32_t identity;

	if (vm->identities == 0) {
		lua_newtable(lua);
		lua_rawseti(lua, LUA_REGISTRYINDEX, REGISTRY_IDENTITIES);
	}
	lua_rawgeti(lua, LUA_REGISTRYINDEX, REGISTRY_IDENTITIES);
	lua_pushvalue(lua, 1);
	lua_rawget(lua, -2);
	identity = (uint32_t)lua_tointeger(lua, -1);
	if (identity == 0) {
		identity = ++vm->identities;
		lua_pushvalue(lua, 1);
		lua_pushinteger(lua, identity);
		lua_rawset(lua, -4);
	}
	lua_pop(lua, 2);
	return identity;
}

void
builtins_to_text(lua_State *lua)
{
	char text[32];

	if (luaL_callmeta(lua, 1, "__tostring")) {
		lua_replace(lua, 1);
		return;
	}
	if (lua_tostring(lua, 1)) /* this converts a number in place */
		return;
	if (lua_isnil(lua, 1) || lua_isboolean(lua, 1))
		snprintf(text, sizeof text, "%s", lua_isnil(lua, 1) ? "nil" : lua_toboolean(lua, 1) ? "true" : "false");
	else if (lua_islightuserdata(lua, 1)) /* cjson.null */
		snprintf(text, sizeof text, "userdata: (nil)");
	else
		snprintf(text, sizeof text, "%s: 0x%08x", luaL_typename(lua, 1), identify(lua));
	lua_pushstring(lua, text);
	lua_replace(lua, 1);
}

static int
builtin_tostring(lua_State *lua)
{
	luaL_checkany(lua, 1);
	lua_settop(lua, 1);
	builtins_to_text(lua);
	return 1;
}

void
builtins_guard(lua_State *lua)
{
	static const luaL_Reg replacements[] = {
		{ "next", read_behind_proxy }, { "pcall", builtin_pcall }, { "rawget", read_behind_proxy },
		{ "rawset", write_unless_proxy }, { "setmetatable", write_unless_proxy },
		{ "tostring", builtin_tostring }, { "unpack", builtin_unpack }, { "xpcall", builtin_xpcall }, { 0 },
	};

	sandbox_replace(lua, replacements);
	/* pairs() returns its upvalue as the iterator. */
	lua_getfield(lua, -1, "pairs");
	lua_getfield(lua, -2, "next");
	CHECK(lua_setupvalue(lua, -2, 1));
	lua_pop(lua, 1);
}
