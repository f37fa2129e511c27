/* convert.c - replies of commands as Lua values, and Lua values as replies, by Redis 7.4's rules. */
#include "script/vm.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/shortest.h"

enum { WORK_PER_VALUE = 32, WORK_PER_DOUBLE = 256, BYTES_PER_WORK = 8 };

/* --- from RESP -------------------------------------------------------------------------------- */

static void
push_view(lua_State *lua, struct view text)
{
	lua_pushlstring(lua, (const char *)text.data, text.len);
}

/* Replaces the value on top of the stack by { name = value }. */
static void
wrap_in_table(lua_State *lua, const char *name)
{
	lua_createtable(lua, 0, 1);
	lua_insert(lua, -2);
	lua_setfield(lua, -2, name);
}

static bool
is_line_end(uint8_t c)
{
	return c == '\r' || c == '\n';
}

static struct view
trim_line_ends(struct view text)
{
	while (text.len > 0 && is_line_end(text.data[text.len - 1]))
		text.len--;
	while (text.len > 0 && is_line_end(text.data[0]))
		text = view_of(text.data + 1, text.len - 1);
	return text;
}

void
convert_push_error(lua_State *lua, struct view text)
{
	const uint8_t *blank = text.data ? memchr(text.data, ' ', text.len) : NULL;
	uint32_t code_len = blank ? (uint32_t)(blank - text.data) + 1 : 0;

	push_view(lua, blank ? view_of(text.data, code_len) : view_text("ERR "));
	push_view(lua, trim_line_ends(view_of(text.data + code_len, text.len - code_len)));
	lua_concat(lua, 2);
	wrap_in_table(lua, "err");
}

static void push_value(lua_State *lua, struct reader *in);

static void
push_aggregate(lua_State *lua, struct reader *in, uint8_t type, int count)
{
	meter_charge(lua, (int64_t)count * WORK_PER_VALUE);
	luaL_checkstack(lua, 4, "nested replies");
	lua_createtable(lua, type == '*' ? count : 0, type == '*' ? 0 : count);
	for (int i = 1; i <= count; i++) {
		push_value(lua, in);
		if (type == '*') {
			lua_rawseti(lua, -2, i);
			continue;
		}
		if (type == '%')
			push_value(lua, in);
		else
			lua_pushboolean(lua, true);
		lua_rawset(lua, -3);
	}
	if (type != '*')
		wrap_in_table(lua, type == '%' ? "map" : "set");
}

/* Returns the line without its first byte, the type. The reply is this node's own, so it is well-formed. */
static struct view
take_line(struct reader *in)
{
	const uint8_t *start = in->at, *end;

	CHECK(start);
	end = memchr(start, '\r', reader_left(in));
	CHECK(end && end > start);
	reader_take(in, (size_t)(end - start) + 2);
	return view_of(start + 1, (uint32_t)(end - start) - 1);
}

static void
push_value(lua_State *lua, struct reader *in)
{
	struct view line = take_line(in);
	uint8_t type = line.data[-1];
	int64_t number;

	if (type == '+') {
		push_view(lua, line);
		wrap_in_table(lua, "ok");
	} else if (type == '-') {
		convert_push_error(lua, line);
	} else if (type == '_') {
		lua_pushnil(lua);
	} else if (type == ',') {
		lua_pushnumber(lua, strtod((const char *)line.data, NULL));
		wrap_in_table(lua, "double");
	} else if (!resp_number(line, &number)) {
		CHECK(!"a type of reply that scripts cannot convert");
	} else if (type == ':') {
		lua_pushnumber(lua, (double)number);
	} else if (number < 0) {
		lua_pushboolean(lua, false);
	} else if (type == '$') {
		push_view(lua, reader_view(in, (uint32_t)number));
		reader_take(in, 2);
	} else {
		CHECK(type == '*' || type == '%' || type == '~');
		push_aggregate(lua, in, type, (int)number);
	}
}

void
convert_from_reply(lua_State *lua, struct view reply)
{
	struct reader in = reader_of(reply.data, reply.len);

	meter_charge(lua, WORK_PER_VALUE);
	push_value(lua, &in);
	CHECK(!in.failed && reader_left(&in) == 0);
}

/* --- to RESP ---------------------------------------------------------------------------------- */

static void
put_without_line_ends(struct writer *out, struct view text)
{
	uint8_t *to = writer_take(out, text.len);

	for (uint32_t i = 0; to && i < text.len; i++)
		to[i] = is_line_end(text.data[i]) ? ' ' : text.data[i];
	writer_text(out, "\r\n");
}

void
convert_put_line(struct writer *out, char type, const char *text)
{
	struct view line = view_text(text);

	while (type == '-' && line.len > 0 && is_line_end(line.data[line.len - 1]))
		line.len--;
	writer_u8(out, (uint8_t)type);
	put_without_line_ends(out, line);
}

struct conversion {
	lua_State *lua;
	struct writer *out;
	bool resp3;
	uint32_t depth;
};

static void put_value(struct conversion *c);

/* Pushes a field of the table on top of the stack, if it has this type. */
static bool
push_field(lua_State *lua, const char *name, int type)
{
	lua_pushstring(lua, name);
	lua_rawget(lua, -2);
	if (lua_type(lua, -1) == type)
		return true;
	lua_pop(lua, 1);
	return false;
}

static void
put_double(struct conversion *c)
{
	char text[SHORTEST_LEN_MAX + 1];

	meter_charge(c->lua, WORK_PER_DOUBLE);
	text[shortest_compose(lua_tonumber(c->lua, -1), text)] = 0;
	if (c->resp3)
		convert_put_line(c->out, ',', text);
	else
		resp_write_bulk(c->out, view_text(text));
}

static void
put_big_number(struct conversion *c)
{
	struct view digits = vm_string(c->lua, -1);

	if (c->resp3)
		writer_u8(c->out, '(');
	else
		resp_write_head(c->out, '$', digits.len);
	put_without_line_ends(c->out, digits);
}

/* Returns false if the table has no field verbatim_string with a format and a string. */
static bool
put_verbatim(struct conversion *c)
{
	lua_State *lua = c->lua;
	int table = lua_gettop(lua);
	struct view text;
	char format[8];

	if (!push_field(lua, "verbatim_string", LUA_TTABLE) || !push_field(lua, "format", LUA_TSTRING)) {
		lua_settop(lua, table);
		return false;
	}
	snprintf(format, sizeof format, "%-3.3s:", lua_tostring(lua, -1));
	lua_pop(lua, 1);
	if (!push_field(lua, "string", LUA_TSTRING)) {
		lua_settop(lua, table);
		return false;
	}
	text = vm_string(lua, -1);
	resp_write_head(c->out, c->resp3 ? '=' : '$', text.len + (c->resp3 ? strlen(format) : 0));
	writer_text(c->out, c->resp3 ? format : "");
	writer_bytes(c->out, text.data, text.len);
	writer_text(c->out, "\r\n");
	return true;
}

static void
put_entries(struct conversion *c, bool with_values)
{
	lua_State *lua = c->lua;
	int64_t count = 0;

	for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1))
		count++;
	if (c->resp3)
		resp_write_head(c->out, with_values ? '%' : '~', count);
	else
		resp_write_head(c->out, '*', with_values ? 2 * count : count);
	for (lua_pushnil(lua); lua_next(lua, -2);) {
		lua_pushvalue(lua, -2);
		put_value(c);
		if (with_values)
			put_value(c);
		else
			lua_pop(lua, 1);
	}
}

/* An array ends at its first nil. */
static void
put_array(struct conversion *c)
{
	lua_State *lua = c->lua;
	int count = 0;

	for (lua_rawgeti(lua, -1, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, -1, ++count + 1))
		lua_pop(lua, 1);
	lua_pop(lua, 1);
	resp_write_head(c->out, '*', count);
	for (int i = 1; i <= count; i++) {
		lua_rawgeti(lua, -1, i);
		put_value(c);
	}
}

/* Leaves values on the stack. */
static void
put_table(struct conversion *c)
{
	lua_State *lua = c->lua;

	if (++c->depth > NESTING_MAX || !lua_checkstack(lua, 6))
		meter_stop(lua, STEP_LIMIT_DEPTH);
	meter_charge(lua, 8 * WORK_PER_VALUE);
	if (push_field(lua, "err", LUA_TSTRING))
		convert_put_line(c->out, '-', lua_tostring(lua, -1));
	else if (push_field(lua, "ok", LUA_TSTRING))
		convert_put_line(c->out, '+', lua_tostring(lua, -1));
	else if (push_field(lua, "double", LUA_TNUMBER))
		put_double(c);
	else if (push_field(lua, "big_number", LUA_TSTRING))
		put_big_number(c);
	else if (put_verbatim(c))
		;
	else if (push_field(lua, "map", LUA_TTABLE))
		put_entries(c, true);
	else if (push_field(lua, "set", LUA_TTABLE))
		put_entries(c, false);
	else
		put_array(c);
	c->depth--;
}

/* What x86 makes of a number that does not fit, and so what Redis replies. */
static int64_t
truncated(double number)
{
	return number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN;
}

/* Pops the value. No Lua code runs meanwhile, so tables do not change between counting and writing. */
static void
put_value(struct conversion *c)
{
	lua_State *lua = c->lua;
	int index = lua_gettop(lua), type = lua_type(lua, index);
	bool truth = lua_toboolean(lua, index);

	if (type == LUA_TSTRING)
		resp_write_bulk(c->out, vm_string(lua, index));
	else if (type == LUA_TNUMBER)
		resp_write_head(c->out, ':', truncated(lua_tonumber(lua, index)));
	else if (type == LUA_TTABLE)
		put_table(c);
	else if (type == LUA_TBOOLEAN && vm_of(lua)->resp3 && c->resp3)
		writer_text(c->out, truth ? "#t\r\n" : "#f\r\n");
	else if (type == LUA_TBOOLEAN && (truth || vm_of(lua)->resp3))
		resp_write_head(c->out, ':', truth);
	else
		writer_text(c->out, c->resp3 ? "_\r\n" : "$-1\r\n");
	lua_settop(lua, index - 1);
	if (c->out->failed)
		meter_stop(lua, STEP_LIMIT_REPLY);
	meter_charge(lua, WORK_PER_VALUE);
}

void
convert_to_reply(lua_State *lua)
{
	const struct script_run *run = vm_of(lua)->run;
	const uint8_t *start = run->reply->at;

	put_value(&(struct conversion){ .lua = lua, .out = run->reply, .resp3 = run->resp3 });
	meter_charge(lua, (run->reply->at - start) / BYTES_PER_WORK);
}
