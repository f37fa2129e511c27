/* The sandbox of Lua scripts: limits, what a script can reach, and what it leaves behind (lib/script). */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "tests/support/resp_eval.h"

#define WORK "resp.work_limit"
#define MEMORY "memory limit"
#define DEPTH "depth limit"
#define LONG_NUMBERS "local t, s = {}, ('0'):rep(1e6) for i = 1, 7000 do t[i] = s end "

static struct resp_node *node;

static int
start_node(void **state)
{
	(void)state;
	resp_end_start();
	node = resp_node_create(NULL);
	node->serve->config.resp_work_limit_ns = 20 * NS_PER_MS;
	return 0;
}

static int
stop_node(void **state)
{
	(void)state;
	resp_node_destroy(node);
	resp_end_stop();
	return 0;
}

static void
expect(const char *script, const char *part)
{
	char *reply = resp_eval(node, view_text(script));

	if (!strstr(reply, part))
		fail_msg("%.300s\nwas answered %.300s\nwithout %s", script, reply, part);
	free(reply);
}

static const struct {
	const char *script, *limit;
} excesses[] = {
	{ "while true do end", WORK },
	{ "local function f() return f() end f()", WORK },
	{ "while true do redis.call('incr', 'n') end", WORK },
	{ "while true do redis.pcall('nosuch') end", WORK },
	{ "while true do pcall(function() while true do end end) end", WORK },
	{ "xpcall(function() while true do end end, function() while true do end end)", WORK },
	{ "error(setmetatable({}, { __index = function() while true do end end }))", WORK },
	{ "('a'):rep(40):find(('a*'):rep(40) .. 'b')", WORK },
	{ "('a'):rep(1e5):match('.-.-.-b')", WORK },
	{ "('('):rep(1e5):gsub('%b()', '')", WORK },
	{ "for _ in ('a'):rep(1e5):gmatch('[' .. ('b'):rep(1e5) .. ']') do end", WORK },
	{ "('a'):rep(1e5):gsub('()', ('%1'):rep(1e5))", WORK },
	{ "table.insert({}, -2^31, 1)", WORK },
	{ "local t = {} for i = 1, 1e5 do table.insert(t, 1, i) end", WORK },
	{ "local t = {} for i = 1, 1e5 do t[i] = i end while true do table.remove(t, 1) t[#t + 1] = 1 end", WORK },
	{ "local t = {} for i = 1, 1e5 do t[i] = i * 7919 % 1e5 end table.sort(t)", WORK },
	{ "local t = {} for i = 1, 1e5 do t[i] = i end table.sort(t, rawequal)", WORK },
	{ "local t = {} for i = 1, 1e5 do t[i] = 0.1 end return #table.concat(t)", WORK },
	{ "local s = ('x'):rep(1e6) while true do redis.sha1hex(s) end", WORK },
	{ "local t = { 1 } for i = 1, 60 do t = { t, t } end cjson.encode(t)", WORK },
	{ LONG_NUMBERS "math.max(unpack(t))", WORK },
	{ LONG_NUMBERS "bit.bor(unpack(t))", WORK },
	{ LONG_NUMBERS "string.char(unpack(t))", WORK },
	{ LONG_NUMBERS "('%d'):rep(7000):format(unpack(t))", WORK },
	{ "return #('x'):rep(2^31)", MEMORY },
	{ "return #('xy'):rep(2^53)", MEMORY },
	{ "local s = 'x' while true do s = s .. s end", MEMORY },
	{ "local t = {} while true do pcall(function() t[#t + 1] = ('x'):rep(1e3):rep(1e3) .. #t end) end", NULL },
	{ "local t = {} for i = 1, 1e9 do t[i] = {} end", NULL },
	{ "local t, s = {}, ('x'):rep(1e5) for i = 1, 1e4 do t[i] = s end table.concat(t)", MEMORY },
	{ "local t, s = {}, ('x'):rep(1e5) for i = 1, 1e4 do t[i] = s end cjson.encode(t)", MEMORY },
	{ "cjson.encode_sparse_array(false, 0) cjson.encode({ [1e9] = 1 })", MEMORY },
	{ "local json = cjson.new() json.encode_sparse_array(true, 2, 1e9) json.encode({ [1e9] = 1 })", MEMORY },
	{ "cjson.encode_sparse_array(true, 5e8) cjson.encode({ [1e18] = 1, [9e8] = 1 })", MEMORY },
	{ "pcall(cjson.encode_sparse_array, true, 0, -1) pcall(cjson.encode, { [1e9] = 1 }) while true do end", WORK },
	{ "while true do cjson.new() end", WORK },
	{ "pcall(cjson.decode, '[' .. ('{},'):rep(4e5) .. '1]')", NULL },
	{ "local function f() return 1 + f() end f()", DEPTH },
	{ "local function f() return 1 + f() end pcall(f)", DEPTH },
	{ "local function f() pcall(f) end f()", DEPTH },
	{ "local function f() ('x'):gsub('x', f) end f()", DEPTH },
	{ "local t = setmetatable({}, { __index = function(t, k) return t[k + 1] + 1 end }) return t[1]", DEPTH },
	{ "local function f() error('x') end xpcall(f, f)", DEPTH },
	{ "local t = {} t[1] = t return t", DEPTH },
	{ "local s, t = ('x'):rep(2^20), {} for i = 1, 64 do t[i] = s end return t", NULL },
	{ "local t = { ('x'):rep(1e3) } for i = 1, 60 do t = { t, t } end return t", NULL },
	{ "redis.call('setrange', 'v', 1e6, 'x') redis.pcall('mget', 'v', 'v', 'v', 'v', 'v')", MEMORY },
	{ "for i = 1, 9 do redis.pcall('setrange', i, 1e6, 'x') end", "write limit" },
};

/* NULL: which limit comes first does not matter. */
static void
a_script_beyond_a_limit_changes_nothing(void **state)
{
	char script[512];

	(void)state;
	expect("redis.call('set', 'old', 'kept') return 1", ":1");
	for (size_t i = 0; i < sizeof excesses / sizeof *excesses; i++) {
		snprintf(script, sizeof script, "redis.call('set', 'new', 1); redis.call('del', 'old'); %s",
		    excesses[i].script);
		expect(script, excesses[i].limit ? excesses[i].limit : "; nothing was changed");
		expect("return { redis.call('dbsize'), redis.call('get', 'old') }", "*2\r\n:1\r\n$4\r\nkept\r\n");
	}
}

/* The sanitizer's build also shows that the decoder's buffer does not leak. */
static void
without_a_limit_of_work_memory_still_ends_a_script(void **state)
{
	(void)state;
	node->serve->config.resp_work_limit_ns = 2 * NS_PER_SEC;
	expect("local t = {} for i = 1, 1e9 do t[i] = {} end", MEMORY);
	expect("pcall(cjson.decode, '[' .. ('{},'):rep(4e5) .. '1]') return 1", MEMORY);
	expect("for i = 1, 16385 do redis.call('set', i, 1) end", "write limit");
}

/* Half of the strings are garbage, which may be found again while the collector is freeing it. */
static void
equal_long_strings_are_one_key(void **state)
{
	(void)state;
	node->serve->config.resp_work_limit_ns = 20 * NS_PER_SEC;
	expect("local pad, t, n = ('j'):rep(200), {}, 0 "
	    "for round = 1, 40 do for i = 1, 4000 do local s = pad .. ('%05d'):format(i) .. 'x' "
	    "if i % 2 == 0 then t[s] = (t[s] or 0) + 1 end end end "
	    "for s, count in pairs(t) do n = n + (#s == 206 and count == 40 and 1 or 0) end return n", ":2000");
}

/* No estimate sees what these instructions cost. A slow machine only ends them sooner. */
static void
the_clock_ends_slow_instructions(void **state)
{
	static char chain[1000000] = "local a return a";

	(void)state;
	node->serve->config.times_scripts = true;
	expect("local s = ('\\0'):rep(1e6) while true do local less = s < s end", WORK);
	expect("local s = ('1'):rep(1e6) while true do local sum = s + 1 end", WORK);
	expect("local t = {} for i = 1, 1e5 do t[i] = 1 end for i = 1, 1e5 do t[i] = nil end "
	    "while true do next(t) end", WORK);
	for (size_t at = strlen(chain); at + 7 < sizeof chain; at += 6)
		strcpy(chain + at, " and a"); /* NOLINT(clang-analyzer-security.insecureAPI.strcpy) */
	expect(chain, WORK);
}

static void
garbage_does_not_count_as_memory(void **state)
{
	(void)state;
	node->serve->config.resp_work_limit_ns = 2 * NS_PER_SEC;
	expect("local kept, s = {}, ('x'):rep(1e6) for i = 1, 200 do kept[i % 7] = s .. i end return #kept", ":6\r\n");
	for (uint32_t i = 0; i < 20000; i++) {
		char script[64];

		snprintf(script, sizeof script, "return 'number' .. %u", i);
		expect(script, "number");
	}
}

static void
unusual_arguments_cost_nothing(void **state)
{
	(void)state;
	expect("return #(''):rep(2^31 - 1)", ":0\r\n");
	expect("return table.concat({}, '', -2^31, 2^31 - 1)", "invalid value (nil) at index -2147483648");
	expect("return ('a'):rep(300):find(('a?'):rep(300))", "pattern too complex");
	expect("return ('a'):rep(1e5):find(('a'):rep(5e4) .. 'b', 1, true)", "$-1");
	expect("return redis.pcall('sscan', 'k', 0, 'match', ('x'):rep(2^20 + 1))", "exceeds a size limit");
	expect("return redis.pcall('sscan', 'k', 0, 'match', ('x'):rep(2^21))", "exceeds a size limit");
	expect("cjson.encode_max_depth(1e9) local t = {} t[1] = t return cjson.encode(t)", "excessive nesting");
	expect("cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e5))", "too many nested");
	expect("error({})", "-ERR unknown error script: ");
}

static void
a_script_reaches_only_the_listed_names(void **state)
{
	(void)state;
	expect("local names = {} for name in pairs(_G) do names[#names + 1] = name end table.sort(names)"
	    "return '<' .. table.concat(names, ' ') .. '>'",
	    "<ARGV KEYS _G _VERSION assert bit cjson cmsgpack error getmetatable ipairs math next pairs pcall "
	    "rawequal rawget rawset redis select setmetatable string struct table tonumber tostring type unpack "
	    "xpcall>");
	expect("return type(string.dump) .. type(('').dump)", "nilnil");
	expect("return tostring({}) .. ' ' .. tostring(redis.call)", "table: 0x00000001 function: 0x00000002");
	expect("\033Lua", "unexpected symbol");
	expect("#!lua\n\033Lua", "unexpected symbol");
}

static void
a_script_leaves_nothing_for_the_next(void **state)
{
	static const char vandal[] =
	    "local seen = {} local function visit(t) if type(t) ~= 'table' or seen[t] then return end seen[t] = true "
	    "  visit(getmetatable(t)) for k, v in pairs(t) do visit(v) visit(rawget(t, k)) end end "
	    "visit(_G) visit(getmetatable('')) visit(select(2, pairs(_G))) "
	    "for t in pairs(seen) do local k = next(t) or 1 "
	    "  pcall(function() t.mark = 1 end) pcall(function() t[k] = nil end) pcall(rawset, t, 'mark', 1) "
	    "  pcall(table.insert, t, 1) pcall(table.insert, t, 1, 1) pcall(table.remove, t) pcall(table.sort, t) "
	    "  pcall(setmetatable, t, { __index = { mark = 1 } }) end "
	    "cjson.encode_sparse_array(true, 3, 4) cjson.encode_number_precision(3) cjson.encode_max_depth(1) "
	    "cjson.decode_max_depth(1) cjson.encode_invalid_numbers('null') cjson.decode_invalid_numbers(false) "
	    "cjson.encode_keep_buffer(false) "
	    "redis.setresp(3) math.randomseed(1) return 'done' .. tostring({})";
	char *before = resp_eval(node, view_text(RESP_EVAL_CENSUS)), *first, *second;

	(void)state;
	assert_non_null(strstr(before, "redis.sha1hex=function"));
	expect(vandal, "done");
	expect(RESP_EVAL_CENSUS, before);
	free(before);
	expect("math.randomseed(1) return 1", ":1");
	first = resp_eval(node, view_text("return math.random(1e9)"));
	expect("math.randomseed(1) return 1", ":1");
	second = resp_eval(node, view_text("return math.random(1e9)"));
	assert_string_not_equal(first, second);
	free(first);
	free(second);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, start_node, stop_node)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_script_beyond_a_limit_changes_nothing), TEST(without_a_limit_of_work_memory_still_ends_a_script),
		TEST(the_clock_ends_slow_instructions), TEST(garbage_does_not_count_as_memory),
		TEST(unusual_arguments_cost_nothing), TEST(a_script_reaches_only_the_listed_names),
		TEST(a_script_leaves_nothing_for_the_next), TEST(equal_long_strings_are_one_key),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
