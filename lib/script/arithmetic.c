/* arithmetic.c - the functions of the libraries math and bit that the sandbox replaces. */
#include "script/vm.h"

#include <math.h>

enum { WORK_PER_CONVERTED_BYTE = 2 };

/* Converting a string reads all of it, and thousands of arguments may be the same long string. */
int
arithmetic_convert_all(lua_State *lua)
{
	int64_t len = 0;

	for (int i = lua_gettop(lua); i > 0; i--)
		len += lua_type(lua, i) == LUA_TSTRING ? (int64_t)lua_objlen(lua, i) : 0;
	meter_charge(lua, len * WORK_PER_CONVERTED_BYTE);
	return sandbox_original(lua);
}

/* --- math.random ------------------------------------------------------------------------------ */

/* The original shares libc's state with all threads. This is POSIX's lrand48(), so a seed gives Redis' numbers. */
void
arithmetic_seed(struct script_vm *vm, uint64_t seed)
{
	vm->random = (uint64_t)(uint32_t)seed << 16 | 0x330e;
}

static double
next_fraction(struct script_vm *vm)
{
	vm->random = (vm->random * 0x5deece66d + 11) & ((1ull << 48) - 1);
	return (double)((vm->random >> 17) % INT32_MAX) / INT32_MAX;
}

static int
math_random(lua_State *lua)
{
	double fraction = next_fraction(vm_of(lua)), low, high;
	int count = lua_gettop(lua);

	if (count > 2)
		return luaL_error(lua, "wrong number of arguments");
	if (count == 0) {
		lua_pushnumber(lua, fraction);
		return 1;
	}
	low = count == 2 ? luaL_checkint(lua, 1) : 1;
	high = luaL_checkint(lua, count);
	luaL_argcheck(lua, low <= high, count, "interval is empty");
	lua_pushnumber(lua, low + floor(fraction * (high - low + 1)));
	return 1;
}

static int
math_randomseed(lua_State *lua)
{
	arithmetic_seed(vm_of(lua), (uint64_t)luaL_checkinteger(lua, 1));
	return 0;
}

void
arithmetic_guard_math(lua_State *lua)
{
	static const luaL_Reg replacements[] = {
		{ "max", arithmetic_convert_all }, { "min", arithmetic_convert_all }, { "random", math_random },
		{ "randomseed", math_randomseed }, { 0 },
	};

	sandbox_replace(lua, replacements);
}

/* --- bit.tohex -------------------------------------------------------------------------------- */

/* The original overflows its buffer for the width INT32_MIN (CVE-2024-31449). */
static int
bit_tohex(lua_State *lua)
{
	if (lua_isnumber(lua, 2)) {
		double shifted = lua_tonumber(lua, 2) + 0x1.8p52; /* as the library reduces a number to 32 bits */
		int32_t width;

		memcpy(&width, &shifted, sizeof width);
		lua_pushinteger(lua, width < -8 ? -8 : width);
		lua_replace(lua, 2);
	}
	return sandbox_original(lua);
}

void
arithmetic_guard_bit(lua_State *lua)
{
	static const luaL_Reg replacements[] = {
		{ "band", arithmetic_convert_all }, { "bor", arithmetic_convert_all },
		{ "bxor", arithmetic_convert_all }, { "tohex", bit_tohex }, { 0 },
	};

	sandbox_replace(lua, replacements);
}
