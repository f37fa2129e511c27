/* strings.c - the functions of Lua's string library whose time is not bounded by the memory that they use. */
#include "script/vm.h"

#include "script/pattern.h"

enum { STEPS_AT_ONCE = 4096, WORK_PER_STEP = 5, WORK_PER_MATCH = 32, WORK_PER_REPETITION = 4 };

static int
string_rep(lua_State *lua)
{
	size_t len;
	int64_t count;

	luaL_checklstring(lua, 1, &len);
	count = luaL_checkinteger(lua, 2);
	if (count <= 0 || len == 0) {
		lua_pushliteral(lua, "");
		return 1;
	}
	meter_require(lua, count > INT32_MAX ? UINT64_MAX : (uint64_t)count * len);
	meter_charge(lua, count * (WORK_PER_REPETITION + (int64_t)len));
	return sandbox_original(lua);
}

/* --- searches --------------------------------------------------------------------------------- */

static void
begin_search(lua_State *lua, struct pattern_search *search, int subject, int pattern, bool has_anchors)
{
	search->subject = vm_string(lua, subject);
	search->pattern = lua_tostring(lua, pattern);
	search->anchored = has_anchors && *search->pattern == '^';
	search->pattern += search->anchored;
}

static bool
add_steps(struct pattern_search *search)
{
	if (!meter_spend(search->context, (STEPS_AT_ONCE - search->steps_left) * WORK_PER_STEP))
		return false;
	search->steps_left = STEPS_AT_ONCE;
	return true;
}

static bool
find_metered(lua_State *lua, struct pattern_search *search, uint32_t from)
{
	bool found;

	search->steps_left = STEPS_AT_ONCE;
	search->add_steps = add_steps;
	search->context = vm_of(lua);
	found = pattern_find(search, from);
	meter_charge(lua, WORK_PER_MATCH + (STEPS_AT_ONCE - search->steps_left) * WORK_PER_STEP);
	if (search->error)
		luaL_error(lua, "%s", search->error);
	return found;
}

static void
push_span(lua_State *lua, const struct pattern_search *search, struct pattern_span span)
{
	if (span.len == PATTERN_POSITION) {
		lua_pushinteger(lua, span.start + 1);
		return;
	}
	meter_charge(lua, span.len / 8); /* a string that exists already is compared, and not allocated */
	lua_pushlstring(lua, (const char *)search->subject.data + span.start, span.len);
}

/* In a pattern without captures, the whole match is the first one. */
static void
push_capture(lua_State *lua, const struct pattern_search *search, uint32_t index)
{
	if (index > 0 && index >= search->capture_count)
		luaL_error(lua, "invalid capture index");
	if (search->unclosed >> index & 1)
		luaL_error(lua, "unfinished capture");
	push_span(lua, search, search->capture_count > 0 ? search->captures[index] : search->match);
}

static int
push_captures(lua_State *lua, const struct pattern_search *search, uint32_t least)
{
	uint32_t count = search->capture_count > least ? search->capture_count : least;

	luaL_checkstack(lua, (int)count + 1, "too many captures");
	for (uint32_t i = 0; i < count; i++)
		push_capture(lua, search, i);
	return (int)count;
}

/* Checks the arguments of find() and match(), and returns the offset at which they begin. */
static uint32_t
check_start(lua_State *lua)
{
	size_t len;
	int64_t start;

	luaL_checklstring(lua, 1, &len);
	luaL_checkstring(lua, 2);
	start = luaL_optinteger(lua, 3, 1);
	start = start < 0 ? start + (int64_t)len : start - 1;
	return start < 0 ? 0 : (uint32_t)(start < (int64_t)len ? start : (int64_t)len);
}

static bool
find_plain(lua_State *lua, struct pattern_search *search, uint32_t from)
{
	struct view subject = vm_string(lua, 1), wanted = vm_string(lua, 2);
	const uint8_t *at = memmem(subject.data + from, subject.len - from, wanted.data, wanted.len);

	search->match = (struct pattern_span){ at ? (uint32_t)(at - subject.data) : subject.len, wanted.len };
	search->capture_count = 0;
	meter_charge(lua, search->match.start - from);
	return at != NULL;
}

static int
string_find(lua_State *lua)
{
	uint32_t from = check_start(lua);
	bool is_plain = lua_toboolean(lua, 4) || !strpbrk(lua_tostring(lua, 2), "$%(*+-.?[^");
	struct pattern_search search;

	meter_charge(lua, (int64_t)lua_objlen(lua, 2));
	begin_search(lua, &search, 1, 2, true);
	if (!(is_plain ? find_plain(lua, &search, from) : find_metered(lua, &search, from))) {
		lua_pushnil(lua);
		return 1;
	}
	lua_pushinteger(lua, search.match.start + 1);
	lua_pushinteger(lua, search.match.start + search.match.len);
	return 2 + push_captures(lua, &search, 0);
}

static int
string_match(lua_State *lua)
{
	uint32_t from = check_start(lua);
	struct pattern_search search;

	begin_search(lua, &search, 1, 2, true);
	if (find_metered(lua, &search, from))
		return push_captures(lua, &search, 1);
	lua_pushnil(lua);
	return 1;
}

/* Where the search after this match begins. */
static uint32_t
next_start(const struct pattern_search *search)
{
	return search->match.start + (search->match.len > 0 ? search->match.len : 1);
}

/* The upvalues are the subject, the pattern and the next offset. */
static int
next_match(lua_State *lua)
{
	struct pattern_search search;

	begin_search(lua, &search, lua_upvalueindex(1), lua_upvalueindex(2), false);
	if (!find_metered(lua, &search, (uint32_t)lua_tointeger(lua, lua_upvalueindex(3))))
		return 0;
	lua_pushinteger(lua, next_start(&search));
	lua_replace(lua, lua_upvalueindex(3));
	return push_captures(lua, &search, 1);
}

static int
string_gmatch(lua_State *lua)
{
	luaL_checkstring(lua, 1);
	luaL_checkstring(lua, 2);
	lua_settop(lua, 2);
	lua_pushinteger(lua, 0);
	lua_pushcclosure(lua, next_match, 3);
	return 1;
}

/* --- gsub ------------------------------------------------------------------------------------- */

enum { REPLACEMENT = 3 };

/* As in Lua, a percent sign at the end stands for the NUL behind it. */
static void
add_template(lua_State *lua, luaL_Buffer *out, const struct pattern_search *search)
{
	struct view text = vm_string(lua, REPLACEMENT);

	meter_charge(lua, 2 * (int64_t)text.len);
	for (uint32_t i = 0; i < text.len; i++) {
		bool escaped = text.data[i] == '%';
		uint8_t c = text.data[i += escaped];

		if (!escaped || c < '0' || c > '9') {
			luaL_addchar(out, c);
			continue;
		}
		meter_charge(lua, WORK_PER_MATCH);
		if (c == '0')
			push_span(lua, search, search->match);
		else
			push_capture(lua, search, c - '1');
		luaL_addvalue(out);
	}
}

static void
add_replacement(lua_State *lua, luaL_Buffer *out, const struct pattern_search *search)
{
	if (lua_isstring(lua, REPLACEMENT)) {
		add_template(lua, out, search);
		return;
	}
	if (lua_istable(lua, REPLACEMENT)) {
		push_capture(lua, search, 0);
		lua_gettable(lua, REPLACEMENT);
	} else {
		lua_pushvalue(lua, REPLACEMENT);
		lua_call(lua, push_captures(lua, search, 1), 1);
	}
	if (lua_toboolean(lua, -1) && !lua_isstring(lua, -1))
		luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
	if (!lua_isstring(lua, -1)) {
		lua_pop(lua, 1);
		push_span(lua, search, search->match);
	}
	meter_charge(lua, 2 * WORK_PER_MATCH);
	luaL_addvalue(out);
}

static void
add_unchanged(lua_State *lua, luaL_Buffer *out, struct view subject, uint32_t from, uint32_t end)
{
	meter_charge(lua, end - from);
	luaL_addlstring(out, (const char *)subject.data + from, end - from);
}

static int
string_gsub(lua_State *lua)
{
	struct pattern_search search;
	uint32_t from = 0, copied = 0;
	int count = 0, most;
	luaL_Buffer out;

	luaL_checkstring(lua, 1);
	luaL_checkstring(lua, 2);
	most = luaL_optint(lua, 4, INT32_MAX);
	if (!lua_isstring(lua, REPLACEMENT) && !lua_istable(lua, REPLACEMENT) && !lua_isfunction(lua, REPLACEMENT))
		return luaL_argerror(lua, REPLACEMENT, "string/function/table expected");
	meter_check_stack(lua);
	begin_search(lua, &search, 1, 2, true);
	luaL_buffinit(lua, &out);
	for (; count < most && !(search.anchored && count > 0) && find_metered(lua, &search, from); count++) {
		add_unchanged(lua, &out, search.subject, copied, search.match.start);
		add_replacement(lua, &out, &search);
		copied = search.match.start + search.match.len;
		from = next_start(&search);
	}
	add_unchanged(lua, &out, search.subject, copied, search.subject.len);
	luaL_pushresult(&out);
	lua_pushinteger(lua, count);
	return 2;
}

void
strings_guard(lua_State *lua)
{
	static const luaL_Reg replacements[] = {
		{ "char", arithmetic_convert_all }, { "format", arithmetic_convert_all },
		{ "find", string_find }, { "gfind", string_gmatch }, { "gmatch", string_gmatch },
		{ "gsub", string_gsub }, { "match", string_match }, { "rep", string_rep }, { 0 },
	};

	sandbox_replace(lua, replacements);
}
