/*
 * vm.h - a worker's interpreter, and what the files of this folder share; private to it.
 *
 * Threads: one at a time. Memory: see script.h.
 * Any function that takes a lua_State may raise a Lua error, so none holds memory that Lua does not know.
 */
#ifndef SCRIPT_VM_H
#define SCRIPT_VM_H

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>

#include "base/shortest.h"
#include "proto/resp/writing.h"
#include "script/script.h"

enum {
	READ_ONLY_TABLES_MAX = 10,
	NESTING_MAX = 1000, /* of tables in a reply or in MessagePack, and by default in JSON */
};

/* Numbers in the registry. Its strings are the digests of compiled scripts. */
enum { REGISTRY_GLOBALS = 1, REGISTRY_RUN, REGISTRY_ON_ERROR, REGISTRY_IDENTITIES, REGISTRY_JSON };

struct meter {
	size_t used, used_before; /* now, and when the run began */
	size_t large;           /* the part of `used` in large allocations */
	size_t collect_at;
	int interval;           /* instructions between two calls of the hook */
	int64_t clock_at;       /* the clock is read when less work than this is left */
	bool has_refused;       /* an allocation, so the interpreter is replaced after this run */
	/* Set while cjson runs, whose buffers would leak if an allocation failed; `json_input` is what it decodes. */
	bool must_not_refuse;
	struct view json_input;
	const char *stack_start;
	/* the clocks; 0: not read yet */
	uint64_t next_ns, start_ns, start_cpu_ns;
	int64_t start_work;
};

struct script_vm {
	lua_State *lua;               /* NULL until a script needs it */
	const struct script_run *run; /* NULL between runs, and nothing is metered then */
	enum step_limit limit;        /* that has ended this run */
	struct meter meter;
	bool resp3, read_only;        /* of the script's commands */
	uint32_t identities;          /* that tostring() has given out */
	uint64_t random;
	bool has_set_json;            /* a run has changed a setting of cjson */
	struct resp_args args;        /* of the command that is called */
	char numbers[RESP_ARGS_HELD][SHORTEST_LEN_MAX]; /* the texts of those that are numbers */
	uint32_t read_only_count;
	const void *read_only_tables[READ_ONLY_TABLES_MAX];
};

static inline struct script_vm *
vm_of(lua_State *lua)
{
	void *vm;

	lua_getallocf(lua, &vm);
	return vm;
}

/* The string at an index, or an empty view without data if that is neither a string nor a number. */
static inline struct view
vm_string(lua_State *lua, int index)
{
	size_t len = 0;
	const char *text = lua_tolstring(lua, index, &len);

	return view_of(text, (uint32_t)len);
}

/* meter.c */
void *meter_allocate(void *context, void *old, size_t old_size, size_t size);
void meter_start(struct script_vm *vm);
/* Counts work. Returns false if the run has ended. */
bool meter_spend(struct script_vm *vm, int64_t work);
/* Counts work, and raises an error if the run has ended. */
void meter_charge(lua_State *lua, int64_t work);
/* Ends the run, unless another limit has done so, and raises an error. */
int meter_stop(lua_State *lua, enum step_limit limit);
/* Ends the run unless `bytes` more would fit into memory. */
void meter_require(lua_State *lua, uint64_t bytes);
/* For C functions with large frames that call back into Lua. */
void meter_check_stack(lua_State *lua);
/* For message handlers, with the error at index 1. Returns whether the run has ended, perhaps by this error. */
bool meter_judge_error(lua_State *lua);
/* For the callers of lua_pcall(). Raises an error if the run has ended. */
void meter_judge_status(lua_State *lua, int status);

/* intern.c: asserts that the linked Lua has the expected layout, and takes its strings from that file. */
void intern_check(lua_State *lua);

/* sandbox.c */
void sandbox_open(lua_State *lua);
/*
 * Replaces functions of the table on top of the stack. A replacement may call sandbox_original(), which runs the former
 * function in the same frame, so that its errors keep their text.
 */
void sandbox_replace(lua_State *lua, const luaL_Reg *replacements);
int sandbox_original(lua_State *lua);
/* Raises an error if argument 1 is a table of the environment. */
void sandbox_check_writable(lua_State *lua);
bool sandbox_is_read_only(lua_State *lua, int index);

/* Each of these changes the library on top of the stack. */
void builtins_guard(lua_State *lua);
void strings_guard(lua_State *lua);
void tables_guard(lua_State *lua);
void arithmetic_guard_math(lua_State *lua);
void arithmetic_guard_bit(lua_State *lua);
void json_guard(lua_State *lua);

/* json.c: gives cjson its default settings back. */
void json_reset(lua_State *lua);

/* struct.c, msgpack.c: each pushes its library, which meters itself. */
int struct_open(lua_State *lua);
int msgpack_open(lua_State *lua);

/* builtins.c: replaces the value at index 1 by its text, as tostring() gives it. */
void builtins_to_text(lua_State *lua);
/* arithmetic.c */
/* Replaces a function that converts any number of arguments to numbers. */
int arithmetic_convert_all(lua_State *lua);
void arithmetic_seed(struct script_vm *vm, uint64_t seed);
/* api.c: pushes the table `redis`. */
int api_open(lua_State *lua);

/* convert.c */
void convert_from_reply(lua_State *lua, struct view reply);
/* Writes the value on top of the stack as the run's reply. */
void convert_to_reply(lua_State *lua);
/* Pushes { err = text }, with the code ERR if the text is a single word. */
void convert_push_error(lua_State *lua, struct view text);
/* Writes a status or an error, up to a NUL. Line ends become blanks. */
void convert_put_line(struct writer *out, char type, const char *text);

#endif
