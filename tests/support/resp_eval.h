/* resp_eval.h - runs a script on the node of resp_end.h. */
#ifndef TESTS_RESP_EVAL_H
#define TESTS_RESP_EVAL_H

#include <stdio.h>

#include "serve/state.h"
#include "tests/support/resp_end.h"

/* A script that describes all that it can see. It reads fields both ways, because a proxy could have its own. */
#define RESP_EVAL_CENSUS \
	"local lines = { tostring({}), type(redis.call('get', 'never written')), type(('').mark) } " \
	"local function describe(name, t) " \
	"  lines[#lines + 1] = name .. '#' .. #t .. table.maxn(t) .. type(getmetatable(t)) " \
	"  table.foreach(t, function(k) lines[#lines + 1] = name .. ' owns ' .. tostring(k) end) " \
	"  for k, v in pairs(t) do " \
	"    local shown = (type(v) == 'number' or type(v) == 'string') and v or type(v) " \
	"    lines[#lines + 1] = name .. '.' .. k .. '=' .. shown .. tostring(t[k] == v) end end " \
	"for name, t in pairs(_G) do if type(t) == 'table' then describe(name, t) end end " \
	"for name, f in pairs(cjson) do if name:find('code_') then " \
	"  for i, v in ipairs({ f() }) do lines[#lines + 1] = name .. i .. tostring(v) end end end " \
	"describe('strings', getmetatable('')) table.sort(lines) return table.concat(lines, ' ')"

/* Runs it with the key "k" and the argument "v". The caller frees the reply. */
static inline char *
resp_eval(struct resp_node *node, struct view script)
{
	static const char arguments[] = "\r\n$1\r\n1\r\n$1\r\nk\r\n$1\r\nv\r\n";
	struct resp_conn *conn = &node->conns[0];
	char head[64];
	uint32_t len = (uint32_t)snprintf(head, sizeof head, "*5\r\n$4\r\nEVAL\r\n$%u\r\n", script.len);

	resp_conn_feed(node, conn, head, len);
	resp_conn_feed(node, conn, script.data, script.len);
	resp_conn_feed(node, conn, arguments, sizeof arguments - 1);
	return (char *)resp_conn_take(node, conn, &len);
}

#endif
