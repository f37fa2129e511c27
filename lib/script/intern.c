/*
 * intern.c - interns Lua's strings by a hash of all their bytes.
 *
 * Lua 5.1 hashes at most 31 bytes of a string. Long values that differ in few places, such as a queue's jobs, then
 * share a few chains, and reading them takes quadratic time. So Lua is linked statically, and the linker sends its
 * requests for a string here (scripts/build.mk). Its headers hide the structs below; their layout is that of 5.1.5,
 * the last release.
 */
#include "script/vm.h"

#include <limits.h>
#include <string.h>
#include <xxhash.h>

#include "base/check.h"

_Static_assert(LUA_VERSION_NUM == 501, "the layout of Lua's structs");

enum { SAMPLED_FROM_LEN = 32, WHITE_BITS = 3 };

struct interned {
	struct interned *next;
	uint8_t type, marks, reserved_word;
	uint32_t hash;
	size_t len;
	char text[];
};

/* The beginning of what an interpreter's threads share. */
struct shared {
	struct interned **chains;
	uint32_t count;
	int chain_count;
	lua_Alloc allocate;
	void *allocator;
	uint8_t white; /* the mark of new objects. The other white bit marks those that the collector is freeing */
};

/* The beginning of a lua_State. */
struct thread_start {
	void *next;
	uint8_t type, marks, status;
	void *top, *base;
	struct shared *shared;
};

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's names
struct interned *__real_luaS_newlstr(lua_State *lua, const char *text, size_t len);
struct interned *__wrap_luaS_newlstr(lua_State *lua, const char *text, size_t len) __attribute__((used));
void *luaM_realloc_(lua_State *lua, void *block, size_t old_size, size_t size);
void luaS_resize(lua_State *lua, int chain_count);

static struct shared *
shared_of(lua_State *lua)
{
	return ((struct thread_start *)(void *)lua)->shared;
}

static struct interned **
chain_of(const struct shared *shared, uint32_t hash)
{
	return &shared->chains[hash & ((uint32_t)shared->chain_count - 1)];
}

/* Raises an error if memory is short. */
static struct interned *
add_string(lua_State *lua, const char *text, size_t len, uint32_t hash)
{
	struct interned *string = luaM_realloc_(lua, NULL, 0, sizeof *string + len + 1);
	struct shared *shared = shared_of(lua);
	struct interned **chain = chain_of(shared, hash);

	*string = (struct interned){ .next = *chain, .type = LUA_TSTRING, .marks = shared->white & WHITE_BITS,
		.hash = hash, .len = len };
	memcpy(string->text, text, len);
	string->text[len] = 0;
	*chain = string;
	if (++shared->count > (uint32_t)shared->chain_count && shared->chain_count <= INT_MAX / 2)
		luaS_resize(lua, 2 * shared->chain_count);
	return string;
}

struct interned *
__wrap_luaS_newlstr(lua_State *lua, const char *text, size_t len)
{
	const struct shared *shared = shared_of(lua);
	uint32_t hash;

	if (len < SAMPLED_FROM_LEN)
		return __real_luaS_newlstr(lua, text, len);
	hash = (uint32_t)XXH3_64bits(text, len);
	for (struct interned *string = *chain_of(shared, hash); string; string = string->next) {
		if (string->hash != hash || string->len != len || memcmp(string->text, text, len) != 0)
			continue;
		if (string->marks & ~shared->white & WHITE_BITS) /* it was about to be freed, and is in use again */
			string->marks ^= WHITE_BITS;
		return string;
	}
	return add_string(lua, text, len, hash);
}
// NOLINTEND(bugprone-reserved-identifier)

void
intern_check(lua_State *lua)
{
	static const char text[] = "a string that Lua would hash only in part";
	const struct shared *shared = shared_of(lua);
	const struct interned *string;
	void *allocator;

	CHECK(shared->allocate == lua_getallocf(lua, &allocator) && shared->allocator == allocator);
	lua_pushstring(lua, text);
	string = *chain_of(shared, (uint32_t)XXH3_64bits(text, sizeof text - 1));
	while (string && string->text != lua_tostring(lua, -1))
		string = string->next;
	CHECK(string && lua_objlen(lua, -1) == sizeof text - 1);
	lua_pop(lua, 1);
}
