/*
 * Any bytes as a script. A limit changes nothing, the reply is one RESP value, and the next script sees no trace.
 *
 * Few random texts compile, so an input that begins with a NUL is a list of library calls with awkward arguments.
 */
#include "base/bytes.h"
#include "proto/resp/resp.h"
#include "tests/support/resp_eval.h"

#define PICK(list, in) (list)[reader_u8(in) % (sizeof(list) / sizeof *(list))]

static const char *const functions[] = {
	"assert", "error", "getmetatable", "next", "pairs", "pcall", "rawget", "rawset", "setmetatable", "tostring",
	"unpack", "xpcall", "select", "string.find", "string.match", "string.gmatch", "string.gsub", "string.rep",
	"string.format", "string.sub", "string.byte", "table.concat", "table.foreach", "table.foreachi", "table.insert",
	"table.maxn", "table.remove", "table.sort", "math.random", "math.randomseed", "bit.tohex", "cjson.encode",
	"cjson.decode", "redis.call", "redis.pcall", "redis.error_reply", "redis.status_reply", "redis.sha1hex",
	"redis.setresp", "redis.log", "redis.set_repl", "redis.acl_check_cmd", "a", "b", "struct.pack",
	"struct.unpack", "cmsgpack.pack", "cmsgpack.unpack", "cjson.encode_sparse_array", "cjson.encode_max_depth",
	"cjson.encode_keep_buffer", "cjson.new().encode",
};

static const char *const values[] = {
	"a", "b", "c", "a", "b", "c", "nil", "true", "0", "1", "-1", "3", "1e5", "2^31-1", "-2^31", "2^63", "0/0", "''",
	"'k'", "'(.)%1'", "'.-'", "'%s%s'", "'[{\"a\":1.5}]'", "'set'", "'get'", "'mget'", "'hset'", "'hgetall'",
	"'scan'", "'keys'", "'rename'", "'randomkey'", "'append'", "{}", "{a,b,c}", "{err=a}", "{map=a}", "{set=b}",
	"{double=c}", "{verbatim_string={format=a,string=b}}",
	"{__index=a,__newindex=b,__tostring=c,__lt=a,__mode='kv'}",
	"_G", "redis", "string", "KEYS", "cjson.null", "function(...) return a(...) end", "function() return b end",
};

static struct view
compose_calls(struct reader in)
{
	static char text[1 << 16];
	struct writer out = writer_of(text, sizeof text);

	writer_text(&out, "local a, b, c, ok = 'abc', {3, 1, 2}, 2\n");
	while (reader_left(&in) > 0 && writer_left(&out) > 1024) {
		uint8_t shape = reader_u8(&in);

		writer_text(&out, shape % 3 == 0 ? "ok, a" : shape % 3 == 1 ? "ok, b" : "ok, c");
		writer_text(&out, " = pcall(");
		writer_text(&out, PICK(functions, &in));
		for (uint32_t i = 0; i < shape / 3u % 5; i++) {
			writer_text(&out, ", ");
			writer_text(&out, shape >= 240 && i == 1 ? PICK(functions, &in) : PICK(values, &in));
		}
		writer_text(&out, ")\n");
	}
	writer_text(&out, "return {a, b, c}");
	return view_of(text, (uint32_t)(out.at - (uint8_t *)text));
}

/* Returns what follows a value. Strings may contain NULs, and the reply ends with one. */
static const char *
skip_value(const char *at)
{
	const char *end = strpbrk(at, "\r\n");
	long count = strtol(at + 1, NULL, 10);

	CHECK(end && end[0] == '\r' && end[1] == '\n' && strchr("+-:$*", *at));
	end += 2;
	if (*at == '$' && count >= 0)
		return end + count + 2;
	for (long i = 0; *at == '*' && i < count; i++)
		end = skip_value(end);
	return end;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct resp_node *node;
	static char *pristine;
	uint64_t limits;
	char *reply;

	if (!node) {
		resp_end_start();
		node = resp_node_create(NULL);
		node->serve->config.resp_work_limit_ns = 2 * NS_PER_MS;
		pristine = resp_eval(node, view_text(RESP_EVAL_CENSUS));
		CHECK(pristine[0] == '$');
	}
	limits = counters_sum(node->facts.counters, 1, COUNTER_DELEGATED_OVER_LIMIT);
	reply = resp_eval(node, size > 0 && data[0] == 0 ? compose_calls(reader_of(data + 1, size - 1)) :
	    view_of(data, (uint32_t)size));
	CHECK(*skip_value(reply) == 0);
	free(reply);
	if (counters_sum(node->facts.counters, 1, COUNTER_DELEGATED_OVER_LIMIT) != limits)
		CHECK(shard_live(node->serve->shard, 0) == 0);
	node->now.wall_ms += 10 * MS_PER_SEC;
	store_flush(node->store, &node->now, 0);
	serve_tick(node->serve, &node->now, 20000);
	reply = resp_eval(node, view_text(RESP_EVAL_CENSUS));
	CHECK(strcmp(reply, pristine) == 0);
	free(reply);
	return 0;
}
