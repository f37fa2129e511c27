"""Scripts whose replies must equal Redis', one on each line. KEYS are {t}a and {t}b, and ARGV is "one", "2", ""."""

TO_REPLIES = r"""
return
return nil
return true
return false
return 3.99, 7
return -3.99
return {2^53 + 2, 2^63, -2^63, 1e300, 1/0, -1/0, 0/0, -0.0}
return "a\0\r\n\255"
return {1, "two", {3, {}}, true, false, nil, 7}
return {[2] = 1, a = 2}
return {KEYS, ARGV, #KEYS, #ARGV}
return {type, cjson.null, function() end}
return {ok = "fine"}
return {ok = "two\r\nlines\n"}
return {ok = "cut\0here"}
return {ok = ""}
return {ok = 1, 5}
return {err = "MY error"}
return {err = "word"}
return {err = ""}
return {err = "\r\ntwo\r\nlines\r\n"}
return {err = "both", ok = "both"}
return {{err = "E inner"}, {ok = "inner"}}
return {{double = 1.5}, {double = 1/0}, {double = -1/0}, {double = 0.1}, {double = 1e100}, {double = "3"}}
return {{big_number = "123456789012345678901234567890"}, {big_number = "1\r\n2"}, {big_number = 5}}
return {{verbatim_string = {format = "md", string = "a\0b"}}, {verbatim_string = {format = "long", string = ""}}}
return {{verbatim_string = {format = "txt"}}, {verbatim_string = {string = "s"}, 1}, {verbatim_string = 1}}
return {{map = {a = 1}}, {map = {}}, {map = {[1] = {2}, [2] = false}}, {map = 1}}
return {{set = {a = true}}, {set = {}}, {set = {10, 20}}}
return setmetatable({1}, {__index = function(_, k) return k == "err" and "no" or 2 end})
redis.setresp(3) return {true, false}
redis.setresp(3) return nil
local t = {} for i = 1, 100 do t = {t} end return t
"""

FROM_REPLIES = r"""
return {redis.call("set", KEYS[1], "v").ok, redis.call("get", KEYS[1]), redis.call("get", KEYS[2]) == false}
redis.call("mset", KEYS[1], 1, "{t}c", 3) return redis.call("mget", KEYS[1], KEYS[2], "{t}c")
redis.call("hset", KEYS[1], "f", 1, "g", 2) return redis.call("hgetall", KEYS[1])
redis.call("hset", KEYS[1], "f", 1) redis.setresp(3) return redis.call("hgetall", KEYS[1])
redis.setresp(3) return {redis.call("get", KEYS[1]) == nil, #redis.call("mget", KEYS[1], KEYS[2])}
redis.setresp(3) redis.setresp(2) return redis.call("get", KEYS[1]) == false
redis.call("set", KEYS[1], "9007199254740992") return redis.call("incr", KEYS[1])
local n = redis.call("decrby", KEYS[1], 5) return {type(n), n, type(redis.call("incrbyfloat", KEYS[1], 0.5))}
local r = {} for i, n in ipairs{0.1, 1e15, 1e17, -0, 2^53, 1/3, 1/0, -5} do r[i] = redis.call("echo", n) end return r
local nan = 0/0 return {redis.call("echo", nan), redis.call("echo", -nan), {double = nan}, {double = -nan}}
return redis.call("echo", tonumber("-0"))
return {redis.call("PiNg"), redis.call("ping", "x"), redis.call("select", 0), #redis.call("time")}
redis.call("set", KEYS[1], "v") redis.call("rename", KEYS[1], KEYS[2]) return redis.call("mget", KEYS[1], KEYS[2])
return {redis.call("msetnx", KEYS[1], 1, KEYS[2], 2), redis.call("msetnx", KEYS[1], 3, "{t}c", 4)}
local t = {} for i = 1, 400 do t[i] = "{t}" .. i end redis.call("mset", unpack(t)) return redis.call("mget", unpack(t))
local t = {} for i = 1, 400 do t[i] = "{t}" .. i end redis.call("mset", unpack(t)) return redis.call("del", unpack(t))
for i = 1, 500 do redis.call("append", KEYS[1], i) end return redis.call("strlen", KEYS[1])
redis.call("set", KEYS[1], ("x"):rep(2^20)) return #redis.call("get", KEYS[1])
redis.call("set", KEYS[1], "v", "px", 5000) redis.call("pexpire", KEYS[1], -1) return redis.call("exists", KEYS[1])
redis.call("set", KEYS[1], "v") return {redis.call("type", KEYS[1]), redis.call("object", "encoding", KEYS[1])}
"""

ERRORS = r"""
return +
return "unfinished
local t = nil; return t.x
return 1 + {}
return #5
return {} < {}
error("plain")
error("no position", 0)
error("cut\0here")
error(42)
error(true)
error()
error({err = "MY table"})
error(redis.error_reply("MY reply"))
local function f() error("deep", 2) end f()
assert(false)
assert(nil, "message")
return nosuch
nosuch = 1
function nosuch() end
redis = nil
redis.call = nil
string.new = 1
KEYS = {}
_G.x = 1
getmetatable("").__index = nil
getmetatable("").__index.len = nil
rawset(_G, "x", 1)
rawset(redis, "call", 1)
setmetatable(_G, {})
table.insert(math, 1)
return {pcall(function() x = 1 end)}
return {rawget(_G, "nosuch") == nil, rawget(redis, "LOG_WARNING"), _G._G == _G, type(redis), _VERSION}
local n = 0 for name in pairs(bit) do n = n + 1 end return {n, next(math) ~= nil}
return io
return package
return debug
return dofile
return loadfile
return print
return require
return setfenv
return newproxy
redis.call("set", KEYS[1], "kept") error("after a write")
redis.call("set", KEYS[1], "word") redis.call("incr", KEYS[1]) redis.call("set", KEYS[2], "never")
redis.call("hset", KEYS[1], "f", 1) return redis.call("get", KEYS[1])
redis.call("hset", KEYS[1], "f", 1) return redis.pcall("get", KEYS[1])
redis.call("hset", KEYS[1], "f", 1) return redis.pcall("get", KEYS[1]).err
redis.call("hset", KEYS[1], "f", 1) return {pcall(redis.call, "get", KEYS[1])}
return {xpcall(function() redis.call("nosuch") end, function(e) return type(e) .. e.err end)}
return {xpcall(function() return 1, 2 end, error)}
return {pcall(error, "x")}
return {pcall(pcall, error, {err = "E"})}
return {pcall(function(...) return select("#", ...), ... end, 1, 2)}
return {pcall(5)}
return redis.call()
return redis.pcall()
return redis.call("nosuch")
return redis.call("object", "nosuch")
return redis.call("get")
return redis.pcall("get", "{t}a", "{t}b")
return redis.call("get", {})
return redis.call("get", nil)
return redis.pcall("set", KEYS[1], true)
return redis.call("set", KEYS[1], "v", "px", 0)
return redis.call("set", KEYS[1], "v", "nosuch")
return redis.call("multi")
return redis.call("watch", KEYS[1])
return redis.call("unwatch")
return redis.call("eval", "return 1", 0)
return redis.call("script", "load", "return 1")
return redis.call("client", "id")
return redis.pcall("auth", "x")
return {redis.error_reply("word"), redis.error_reply("-MY two"), redis.error_reply(""), redis.error_reply("A b\r\n")}
return {redis.error_reply(), redis.error_reply(1), redis.status_reply("a", "b"), redis.status_reply("fine")}
return {redis.sha1hex(""), redis.sha1hex("a\0b"), redis.sha1hex(12), redis.sha1hex({})}
return redis.sha1hex()
return redis.setresp(4)
return redis.setresp()
return {redis.log(redis.LOG_DEBUG, "a", 1), redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE}
return redis.log(1)
return redis.log("x", "y")
return redis.log(9, "y")
redis.set_repl(redis.REPL_ALL) return {redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA}
return redis.set_repl(9)
return redis.set_repl()
return {redis.replicate_commands(), redis.breakpoint(), redis.debug("x")}
return {redis.acl_check_cmd("get", "k"), redis.acl_check_cmd("client", "id")}
return redis.acl_check_cmd("nosuch")
return redis.acl_check_cmd()
"""

LIBRARIES = r"""
return {tostring(nil), tostring(true), tostring(1e15), tostring(0.1), tostring("a\0b"), tostring(cjson.null)}
return tostring(setmetatable({}, {__tostring = function() return "mine" end}))
local a, b = {}, {} return {tostring(a) == tostring(a), tostring(a) == tostring(b), tostring(type):match("^%a+: 0x")}
return tostring()
return {tonumber("0x10"), tonumber(" 5 "), tonumber("z", 36), tonumber("1e2"), tonumber("x")}
return {select("#", unpack({1, 2, 3}, -1, 5)), select("#", unpack({}, 2, 1)), unpack({1, 2, 3}, 2)}
return select("#", unpack({}, 1, 7990))
return unpack({}, 1, 8001)
return unpack({}, -2^31, 2^31 - 1)
return unpack({}, 0, 2^31 - 1)
return {select("#", unpack({}, 2^31 - 1, 2^31 - 1)), select("#", unpack({1}, -2^31, -2^31)), ({1})[-2^31]}
return unpack(1)
return {("ab"):rep(3), ("ab"):rep(0), ("ab"):rep(-1), string.rep(1, 2.9)}
return ("x"):rep()
return {("%5.2f %d %s %q %x"):format(1 / 3, 42, "s", "a\n\0", 255), ("Abc"):upper(), ("abc"):byte(1, -1)}
return {("a.b"):find(".", 1, true), ("abc"):find("b", -2), ("abc"):find("", 10), ("a\0b"):find("\0b")}
return {("key=value"):match("^(%w+)=()(%w+)$"), ("f(a(b))c"):match("%b()"), ("THE (quick)"):find("%f[%a]%l+")}
local t = {} for k, v in ("a=1, b=2"):gmatch("(%w+)=(%w+)") do t[#t + 1] = k .. v end return t
local t = {} for w in string.gfind("^a^b", "^.") do t[#t + 1] = w end return t
return {("hello"):gsub("l", {l = 1}), ("hello"):gsub("", "-"), ("abc"):gsub("%w", "%0%1%%", 2)}
return {("abc"):gsub("^.", string.upper), ("abc"):gsub(".", function(c) return c == "b" and 5 end)}
return ("abc"):gsub(".", function() return {} end)
return ("abc"):gsub(".", "%2")
return ("abc"):gsub(".", true)
return ("abc"):gsub("b", "%")
return ("abc"):find("[a")
return ("abc"):find("a%")
return ("abc"):find("(a")
return ("abc"):match("a)")
return ("abc"):find("%1")
return ("abc"):find("%fa")
return ("abc"):find("%b(")
return ("abc"):find(("()"):rep(33))
return string.find(nil, "a")
return string.gmatch("a")
local t = {1, 2, 3} table.insert(t, 2, 9) table.insert(t, 8) return {table.remove(t, 1), table.remove(t), t}
return table.insert({}, 1, 2, 3)
return table.insert(nil, 1)
return {table.remove({}), table.remove({1}, 5)}
return {table.concat({1, "b", 2.5}, ", "), table.concat({1, 2, 3}, "", 2, 3), table.concat({}, "x")}
return table.concat({1, {}, 3})
local t = {3, 1, 2} table.sort(t) local u = {"b", "c", "a"} table.sort(u, function(a, b) return a > b end) return {t, u}
return table.sort({1, "a", 2})
return table.sort({1, 2, 3, 4, 5}, function() return true end)
return table.sort({1, 2}, 5)
return {table.maxn({[7] = 1}), table.getn({1, 2}), table.foreachi({5}, math.max), table.foreach({a = 1}, tostring)}
math.randomseed(42) return {math.random(1000), math.random(-5, 5), tostring(math.random())}
math.randomseed(-7) math.random() return math.random(2^31 - 1)
return math.random(0)
return math.random(2, 1)
return math.random(1, 2, 3)
return {math.floor(-2.5), math.max(1, 3), math.fmod(7, 3), math.mod(7, 3), tostring(math.huge), math.pow(2, 10)}
return {bit.band(0xff, 0x0f), bit.bxor(1, 3), bit.lshift(1, 31), bit.arshift(-8, 1), bit.tobit(2^32 + 1), bit.bnot(0)}
return {bit.tohex(255), bit.tohex(255, -4), bit.tohex(255, 99), bit.tohex(255, 0), bit.tohex(255, "2")}
return {bit.tohex(65535, -2147483648), bit.tohex(65535, 2147483648)}
return bit.tohex(1, {})
return cjson.encode({1, "a/\"\0\127", true, {}, {a = cjson.null}, 0.1, 1e15, {[3] = 1}})
return cjson.decode('[1, "\\u00e4\\n", {"a": [true, false, null]}, 2.5e1]')[3].a
return {cjson.decode("12"), cjson.decode(12), cjson.decode("null") == cjson.null, cjson._VERSION}
return cjson.decode("{bad")
return cjson.decode("")
return cjson.decode(("["):rep(1001))
return cjson.decode({})
return cjson.decode()
return cjson.encode(0/0)
return cjson.encode(type)
return cjson.encode({[100] = 1})
return cjson.encode({[true] = 1})
return cjson.encode(1, 2)
local t = {} t[1] = t return cjson.encode(t)
local t = {} for i = 1, 999 do t = {t} end return #cjson.encode(t)
return {pcall(cjson.decode, "[1,")}
local j = cjson.new() return {j.encode_sparse_array(true, 3), j.encode({[1001] = "a"}), j.encode({[9] = 1}), j._NAME}
local j = cjson.new() j.encode_number_precision(3) return {j.encode(1/3), cjson.encode(1/3), j.new().encode(1/3)}
local j = cjson.new() j.encode_invalid_numbers("null") return {j.encode({0/0}), j.encode_invalid_numbers()}
local j = cjson.new() j.encode_max_depth(2) return j.encode({{{}}})
local j = cjson.new() j.decode_max_depth(2) return j.decode("[[[1]]]")
local j = cjson.new() j.decode_invalid_numbers(false) return j.decode("0x10")
local j = cjson.new() return {j.encode_keep_buffer(), j.encode_keep_buffer("off"), j.encode_keep_buffer(), j.encode(1)}
return {cjson.encode_max_depth(), cjson.decode_max_depth(), cjson.encode_sparse_array()}
return cjson.encode_max_depth(0)
return cjson.encode_sparse_array(true, 1, -1)
return cjson.encode_keep_buffer("maybe")
"""

BINARY = r"""
return {struct.pack("dLc0", 1.5, 3, "abc"), struct.unpack("dLc0", struct.pack("dLc0", 1.5, 3, "abc"))}
return {struct.pack(">!4 b i h s x f", -1, 2^31, 258, "z", 0.1), struct.size("!b d"), struct.size("!2 b l c3 i3")}
return {struct.pack("L", 2^64), struct.pack("L", 2^63), struct.pack("l", -2^70), struct.pack(">i16", -2)}
return {struct.pack("l", 0/0), struct.pack("I", 1/0), struct.pack("i0", 1), struct.pack("b", "7"), struct.pack("")}
return {struct.unpack("b", "abc", 3)}
return {struct.unpack("", "abc", 9)}
return {struct.unpack("sc0", "2\0abc")}
return struct.unpack("b", "abc", 0)
return struct.unpack("b", "abc", -1)
return struct.unpack("c0", "abc")
return struct.unpack("bc0", "\255abc")
return struct.unpack("s", "abc")
return struct.unpack("b")
return struct.pack("c5", "abc")
return struct.pack("bb", 1)
return struct.pack("i33", 1)
return struct.pack("!3b", 1)
return struct.pack("c99999999999", "")
return struct.pack("q", 1)
return struct.size("s")
return struct.size("c0")
return struct.size("q5")
return struct.pack()
return #struct.pack(("c0"):rep(9), unpack{("x"):rep(9000), 1, 2, 3, 4, 5, 6, 7, 8, 9})
struct.pack = nil
return cmsgpack.pack(nil, true, false, type, "", {}, {1, 2}, {a = {}}, {[2] = 1}, {[1.5] = 1}, {[0] = 1}, 0.5, 0.1)
return cmsgpack.pack(1/0, -1/0, 2^63, -2^63, 2^64, -0.0, 1e300, -32, -33, -128, -129, 127, 128)
local t = {} t[1] = t return cmsgpack.pack(t)
local t = {} t.a = t return cmsgpack.pack(t)
return cmsgpack.pack(setmetatable({}, {__index = function() return 1 end}))
return {cmsgpack.unpack("")}
return {cmsgpack.unpack_one("\1\2\3"), cmsgpack.unpack_one("\1\2\3", 2)}
return {cmsgpack.unpack_one("\1", 1)}
return {cmsgpack.unpack_limit("\1\2\3", 0)}
return {cmsgpack.unpack_limit("\1\2\3", 0, 1)}
return {cmsgpack.unpack_limit("\1\2\3", 2)}
return tostring(cmsgpack.unpack("\207\255\0\0\0\0\0\0\0"))
return cmsgpack.unpack_one("\1", 2)
return cmsgpack.unpack_limit("\1", -1)
return cmsgpack.unpack_limit("\1")
return cmsgpack.unpack("\221\255\255\255\255\1")
return cmsgpack.unpack("\219\255\255\255\255")
return cmsgpack.unpack("\196\1a")
return cmsgpack.unpack("\129\192\1")
return cmsgpack.unpack(("\1"):rep(9000))
return type(cmsgpack.unpack(("\145"):rep(999) .. "\144"))
return cmsgpack.unpack()
return cmsgpack.pack()
"""

SEVERAL_LINES = [
    "", "\n", "\x1bLua\x51\0\1\4\x08\4\x08\0", "local a = 1\n\nreturn a.b",
    "local function f()\n  return redis.call('nosuch')\nend\nf()", "--[==[\nreturn 1\n]==]\r\nreturn 2",
    "#!lua\nreturn nosuch", "#!lua", "#!python\nreturn 1", "#!lua name=x\nreturn 1", "#!lua flags=bad\nreturn 1",
    "#!lua flags=\nreturn 1", "#!lua  flags=allow-oom,allow-stale\r\nreturn redis.call('set', KEYS[1], 1)",
    "#!lua flags=no-writes\nreturn redis.call('set', KEYS[1], 1)",
    "#!lua flags=allow-cross-slot-keys flags=no-writes\nreturn redis.call('get', KEYS[1])",
]

GROUPS = {name: text.strip().splitlines() for name, text in
          {"to_replies": TO_REPLIES, "from_replies": FROM_REPLIES, "errors": ERRORS, "libraries": LIBRARIES,
           "binary": BINARY}.items()}
GROUPS["several_lines"] = SEVERAL_LINES
