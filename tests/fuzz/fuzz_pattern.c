/*
 * The sandbox's find, match, gmatch and gsub give the results and errors of Lua's own.
 *
 * The input is a start offset, a pattern, a line end, a replacement, a line end and a subject.
 */
#include <lua5.1/lauxlib.h>
#include <lua5.1/lualib.h>

#include "base/bytes.h"
#include "tests/support/resp_eval.h"

static const char searches[] =
    "local out = {} local function add(...) for i = 1, select('#', ...) do "
    "  out[#out + 1] = tostring((select(i, ...))):gsub('^.-:1: ', '') end end "
    "add(pcall(string.find, s, p, start)) add(pcall(string.find, s, p, start, true)) "
    "add(pcall(string.match, s, p, start)) add(pcall(string.gsub, s, p, r)) "
    "add(pcall(string.gsub, s, p, function(_, second) return second end, start)) "
    "add(pcall(function() for x, y in s:gmatch(p) do add(x, y) end end)) "
    "return (table.concat(out, ' '):gsub('%z', '0'))";

/* Writes the input up to the next line end as a Lua string. */
static void
put_literal(struct writer *out, struct reader *in)
{
	char escape[8];

	writer_text(out, ", '");
	for (uint8_t c; reader_left(in) > 0 && (c = reader_u8(in)) != '\n';) {
		snprintf(escape, sizeof escape, "\\%03u", c);
		writer_text(out, escape);
	}
	writer_text(out, "'");
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct resp_node *node;
	static lua_State *original;
	struct reader in = reader_of(data, size < 200 ? size : 200);
	char text[2048] = { 0 }, *reply;
	struct writer out = writer_of(text, sizeof text - 1);

	if (!node) {
		resp_end_start();
		node = resp_node_create(NULL);
		node->serve->config.resp_work_limit_ns = 2 * NS_PER_MS;
		original = luaL_newstate();
		luaL_openlibs(original);
	}
	out.at += snprintf(text, sizeof text, "local start, p, r, s = %d", reader_u8(&in) % 16 - 6);
	for (uint32_t i = 0; i < 3; i++)
		put_literal(&out, &in);
	writer_text(&out, searches);
	CHECK(!out.failed);
	reply = resp_eval(node, view_text(text));
	if (reply[0] == '$') { /* otherwise the original may never end */
		const char *ours = strchr(reply, '\n') + 1, *theirs;

		CHECK(luaL_loadbuffer(original, text, strlen(text), "@user_script") == 0);
		CHECK(lua_pcall(original, 0, 1, 0) == 0);
		theirs = lua_tostring(original, -1);
		CHECK(strlen(ours) == strlen(theirs) + 2 && memcmp(ours, theirs, strlen(theirs)) == 0);
		lua_settop(original, 0);
	} else {
		CHECK(strstr(reply, "nothing was changed"));
	}
	free(reply);
	return 0;
}
