/*
 * sandbox.c - the environment of scripts: which functions it has, and how it stays unchanged.
 *
 * Scripts see only the names that are listed here. Debian's Lua has no read-only tables, so each library, and the table
 * of globals, is hidden behind an empty proxy whose metatable passes reads on and refuses writes. The functions that
 * ignore metatables (rawset, table.insert, next and the like) are replaced by ones that know these proxies.
 */
#include "script/vm.h"

#include <lua5.1/lua-bitop.h>
#include <lua5.1/lua-cjson.h>
#include <lua5.1/lualib.h>

#include "base/check.h"

#define READ_ONLY_ERROR "Attempt to modify a readonly table"

struct library {
	const char *name;
	lua_CFunction open;
	void (*guard)(lua_State *lua);
	const char *allowed; /* names, each followed by a blank */
};

static const struct library libraries[] = {
	{ "string", luaopen_string, strings_guard,
	    "byte char find format gfind gmatch gsub len lower match rep reverse sub upper " },
	{ "table", luaopen_table, tables_guard, "concat foreach foreachi getn insert maxn remove setn sort " },
	{ "math", luaopen_math, arithmetic_guard_math,
	    "abs acos asin atan atan2 ceil cos cosh deg exp floor fmod frexp huge ldexp log log10 max min mod modf pi "
	    "pow rad random randomseed sin sinh sqrt tan tanh " },
	{ "bit", luaopen_bit, arithmetic_guard_bit,
	    "arshift band bnot bor bswap bxor lshift rol ror rshift tobit tohex " },
	{ "cjson", luaopen_cjson, json_guard,
	    "_NAME _VERSION decode decode_invalid_numbers decode_max_depth encode encode_invalid_numbers "
	    "encode_keep_buffer encode_max_depth encode_number_precision encode_sparse_array new null " },
	{ "struct", struct_open, NULL, "pack size unpack " },
	{ "cmsgpack", msgpack_open, NULL, "pack unpack unpack_limit unpack_one " },
};

static const struct library builtins = { "_G", luaopen_base, builtins_guard,
	"_VERSION assert error getmetatable ipairs next pairs pcall rawequal rawget rawset select setmetatable "
	"tonumber tostring type unpack xpcall " };

/* --- replaced functions ----------------------------------------------------------------------- */

/* Upvalue 1 is that of the original, which will look for it there. Upvalue 2 is the original. */
void
sandbox_replace(lua_State *lua, const luaL_Reg *replacements)
{
	for (const luaL_Reg *entry = replacements; entry->name; entry++) {
		lua_getfield(lua, -1, entry->name);
		CHECK(lua_iscfunction(lua, -1) && !lua_getupvalue(lua, -1, 2));
		if (!lua_getupvalue(lua, -1, 1))
			lua_pushnil(lua);
		lua_insert(lua, -2);
		lua_pushcclosure(lua, entry->func, 2);
		lua_setfield(lua, -2, entry->name);
	}
}

int
sandbox_original(lua_State *lua)
{
	return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

/* --- read-only tables ------------------------------------------------------------------------- */

bool
sandbox_is_read_only(lua_State *lua, int index)
{
	const struct script_vm *vm = vm_of(lua);
	const void *table = lua_topointer(lua, index);

	for (uint32_t i = 0; i < vm->read_only_count; i++)
		if (vm->read_only_tables[i] == table)
			return true;
	return false;
}

void
sandbox_check_writable(lua_State *lua)
{
	if (sandbox_is_read_only(lua, 1)) {
		lua_pushliteral(lua, READ_ONLY_ERROR);
		lua_error(lua);
	}
}

static int
refuse_assignment(lua_State *lua)
{
	return luaL_error(lua, READ_ONLY_ERROR);
}

static int
refuse_unknown_global(lua_State *lua)
{
	if (!lua_isstring(lua, 2))
		return luaL_error(lua, "the name of a global variable must be a string or a number");
	return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", lua_tostring(lua, 2));
}

/* Replaces the table on top of the stack by its proxy. */
static void
make_read_only(lua_State *lua)
{
	struct script_vm *vm = vm_of(lua);

	lua_newtable(lua);
	lua_createtable(lua, 0, 3);
	lua_pushvalue(lua, -3);
	lua_setfield(lua, -2, "__index");
	lua_pushcfunction(lua, refuse_assignment);
	lua_setfield(lua, -2, "__newindex");
	lua_pushboolean(lua, false);
	lua_setfield(lua, -2, "__metatable");
	lua_setmetatable(lua, -2);
	lua_replace(lua, -2);
	CHECK(vm->read_only_count < READ_ONLY_TABLES_MAX);
	vm->read_only_tables[vm->read_only_count++] = lua_topointer(lua, -1);
}

/* --- the environment -------------------------------------------------------------------------- */

/* Pushes a new table with the allowed part of a library. */
static void
open_library(lua_State *lua, const struct library *library)
{
	lua_pushcfunction(lua, library->open);
	lua_call(lua, 0, 1);
	if (library->guard)
		library->guard(lua);
	lua_newtable(lua);
	for (const char *name = library->allowed; *name; name = strchr(name, ' ') + 1) {
		lua_pushlstring(lua, name, strcspn(name, " "));
		lua_pushvalue(lua, -1);
		lua_rawget(lua, -4);
		CHECK(!lua_isnil(lua, -1));
		lua_rawset(lua, -3);
	}
	lua_replace(lua, -2);
}

/* All strings share a metatable, which still leads to the whole string library. */
static void
protect_string_methods(lua_State *lua, int globals)
{
	lua_pushliteral(lua, "");
	lua_createtable(lua, 0, 2);
	lua_getfield(lua, globals, "string");
	lua_setfield(lua, -2, "__index");
	lua_createtable(lua, 0, 1);
	lua_getfield(lua, globals, "string");
	lua_setfield(lua, -2, "__index");
	make_read_only(lua);
	lua_setfield(lua, -2, "__metatable");
	lua_setmetatable(lua, -2);
	lua_pop(lua, 1);
}

void
sandbox_open(lua_State *lua)
{
	int globals = lua_gettop(lua) + 1;

	vm_of(lua)->read_only_count = 0;
	open_library(lua, &builtins);
	for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
		open_library(lua, &libraries[i]);
		make_read_only(lua);
		lua_setfield(lua, globals, libraries[i].name);
	}
	api_open(lua);
	make_read_only(lua);
	lua_setfield(lua, globals, "redis");
	protect_string_methods(lua, globals);

	lua_createtable(lua, 0, 1);
	lua_pushcfunction(lua, refuse_unknown_global);
	lua_setfield(lua, -2, "__index");
	lua_setmetatable(lua, globals);
	lua_pushvalue(lua, globals);
	make_read_only(lua);
	lua_pushvalue(lua, -1);
	lua_setfield(lua, globals, "_G");
	lua_replace(lua, LUA_GLOBALSINDEX); /* every compiled script gets this environment */
	lua_rawseti(lua, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
}
