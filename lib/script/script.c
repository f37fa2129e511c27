/* script.c - the life of an interpreter, and of one run: compile, call, reply. */
#include "script/vm.h"

#include <stdlib.h>

#include "base/check.h"
#include "proto/resp/delegate/shebang.h"

#define CHUNK_NAME "@user_script"

enum {
	PIECE_LEN = 256,
	WORK_PER_RUN = 512,
	WORK_PER_ARGUMENT = 32,
	WORK_PER_COMPILED_BYTE = 8,
};

/* --- compiling -------------------------------------------------------------------------------- */

/* Small pieces let the meter interrupt the compiler, which needs quadratic time for a long chain of `and`. */
static const char *
read_piece(lua_State *lua, void *context, size_t *len)
{
	struct reader *in = context;

	*len = reader_left(in) < PIECE_LEN ? reader_left(in) : PIECE_LEN;
	vm_of(lua)->meter.clock_at = INT64_MAX;
	meter_charge(lua, (int64_t)*len * WORK_PER_COMPILED_BYTE);
	return (const char *)reader_take(in, *len);
}

/* Pushes the function, or else returns false and pushes a message. */
static bool
compile(lua_State *lua, struct view text)
{
	struct reader in = reader_of(text.data, text.len);
	int status;

	/* Lua does not verify bytecode well enough to run a client's. */
	if (text.len > 0 && text.data[0] == (uint8_t)LUA_SIGNATURE[0]) {
		lua_pushliteral(lua, "user_script:1: unexpected symbol near 'char(27)'");
		return false;
	}
	/* The collector could free the chunk's name under the parser (CVE-2025-49844). */
	lua_gc(lua, LUA_GCSTOP, 0);
	status = lua_load(lua, read_piece, &in, CHUNK_NAME);
	lua_gc(lua, LUA_GCRESTART, 0);
	meter_judge_status(lua, status);
	return status == 0;
}

static void
reply_error(lua_State *lua, const char *error, struct view detail)
{
	lua_pushstring(lua, error);
	lua_pushlstring(lua, (const char *)detail.data, detail.len);
	lua_concat(lua, 2);
	convert_put_line(vm_of(lua)->run->reply, '-', lua_tostring(lua, -1));
}

/* Pushes the script's function. Otherwise returns false, and has replied. */
static bool
push_function(lua_State *lua, const struct script_run *run, const struct shebang *shebang)
{
	const struct resp_eval *eval = &run->eval;
	struct view text = view_after(eval->text, shebang->len);
	enum resp_reply_code refusal;

	lua_pushlstring(lua, (const char *)eval->digest.data, eval->digest.len);
	lua_pushvalue(lua, -1);
	lua_rawget(lua, LUA_REGISTRYINDEX);
	if (lua_isfunction(lua, -1))
		return true;
	lua_pop(lua, 1);
	if (eval->lacks_text && (refusal = run->fetch_text(run->context, eval->digest, &text)) != RESP_REPLY_COMPOSED) {
		convert_put_line(run->reply, '-', resp_reply_text(refusal) + 1);
		return false;
	}
	if (!compile(lua, text)) {
		reply_error(lua, "ERR Error compiling script (new function): ", vm_string(lua, -1));
		return false;
	}
	lua_pushvalue(lua, -2);
	lua_pushvalue(lua, -2);
	lua_rawset(lua, LUA_REGISTRYINDEX);
	return true;
}

/* --- calling ---------------------------------------------------------------------------------- */

/* The message handler of a run. It returns the text of the reply, with the place of the error. */
static int
describe_error(lua_State *lua)
{
	struct view digest = vm_of(lua)->run->eval.digest;
	lua_Debug frame;

	if (meter_judge_error(lua))
		return 1;
	if (lua_istable(lua, 1)) {
		lua_getfield(lua, 1, "err");
		lua_pushstring(lua, lua_isstring(lua, -1) ? lua_tostring(lua, -1) : "ERR unknown error");
	} else {
		builtins_to_text(lua);
		lua_pushfstring(lua, "ERR %s", lua_tostring(lua, 1));
	}
	for (int level = 1; lua_getstack(lua, level, &frame); level++) {
		lua_getinfo(lua, "Sl", &frame);
		if (strcmp(frame.what, "C") == 0)
			continue;
		lua_pushliteral(lua, " script: ");
		lua_pushlstring(lua, (const char *)digest.data, digest.len);
		lua_pushfstring(lua, ", on %s:%d.", frame.source, frame.currentline);
		lua_concat(lua, 4);
		break;
	}
	return 1;
}

/* The table of globals is on top of the stack. */
static void
set_arguments(lua_State *lua, const char *name, struct resp_walk *walk, uint32_t count)
{
	struct view argument;

	meter_charge(lua, (int64_t)count * WORK_PER_ARGUMENT);
	lua_createtable(lua, (int)count, 0);
	for (uint32_t i = 1; i <= count && resp_walk_next(walk, &argument); i++) {
		lua_pushlstring(lua, (const char *)argument.data, argument.len);
		lua_rawseti(lua, -2, (int)i);
	}
	lua_setfield(lua, -2, name);
}

/* The function is on top of the stack. */
static void
call_function(lua_State *lua, const struct script_run *run)
{
	struct resp_walk walk = run->eval.arguments;
	int status;

	lua_rawgeti(lua, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
	set_arguments(lua, "KEYS", &walk, run->eval.key_count);
	set_arguments(lua, "ARGV", &walk, run->eval.value_count);
	lua_pop(lua, 1);
	lua_rawgeti(lua, LUA_REGISTRYINDEX, REGISTRY_ON_ERROR);
	lua_insert(lua, -2);
	status = lua_pcall(lua, 0, 1, -2);
	meter_judge_status(lua, status);
	if (status == 0)
		convert_to_reply(lua);
	else
		convert_put_line(run->reply, '-', lua_tostring(lua, -1));
}

static const char *
find_refusal(const struct script_run *run, const struct shebang *shebang)
{
	if (shebang->no_cluster && run->clustered)
		return "ERR Can not run script on cluster, 'no-cluster' flag is set.";
	if (shebang->len > 0 && !shebang->no_writes && run->eval.read_only)
		return "ERR Can not execute a script with write flag using *_ro command.";
	return NULL;
}

static int
run_protected(lua_State *lua)
{
	struct script_vm *vm = vm_of(lua);
	const struct script_run *run = vm->run;
	struct shebang shebang = shebang_parse(run->eval.text);
	const char *refusal = find_refusal(run, &shebang);

	meter_charge(lua, WORK_PER_RUN + (int64_t)shebang.len * WORK_PER_COMPILED_BYTE);
	json_reset(lua);
	vm->read_only = run->eval.read_only || shebang.no_writes;
	if (shebang.error)
		reply_error(lua, shebang.error, shebang.word);
	else if (!push_function(lua, run, &shebang))
		return 0;
	else if (run->eval.only_compiles)
		resp_write_bulk(run->reply, run->eval.digest);
	else if (refusal)
		convert_put_line(run->reply, '-', refusal);
	else
		call_function(lua, run);
	return 0;
}

/* --- the interpreter -------------------------------------------------------------------------- */

static int
open_protected(lua_State *lua)
{
	intern_check(lua);
	sandbox_open(lua);
	lua_pushcfunction(lua, run_protected);
	lua_rawseti(lua, LUA_REGISTRYINDEX, REGISTRY_RUN);
	lua_pushcfunction(lua, describe_error);
	lua_rawseti(lua, LUA_REGISTRYINDEX, REGISTRY_ON_ERROR);
	return 0;
}

static void
close_interpreter(struct script_vm *vm)
{
	if (vm->lua)
		lua_close(vm->lua);
	vm->lua = NULL;
	CHECK(vm->meter.used == 0);
}

static bool
open_interpreter(struct script_vm *vm)
{
	vm->lua = lua_newstate(meter_allocate, vm);
	if (vm->lua && lua_cpcall(vm->lua, open_protected, NULL) != 0)
		close_interpreter(vm);
	return vm->lua != NULL;
}

struct script_vm *
script_create(void)
{
	return calloc(1, sizeof(struct script_vm));
}

void
script_destroy(struct script_vm *vm)
{
	if (!vm)
		return;
	close_interpreter(vm);
	free(vm);
}

enum step_limit
script_run(struct script_vm *vm, const struct script_run *run)
{
	int status;

	if (!vm->lua && !open_interpreter(vm))
		return STEP_LIMIT_MEMORY;
	vm->run = run;
	vm->resp3 = false;
	vm->identities = 0;
	arithmetic_seed(vm, run->seed);
	meter_start(vm);
	lua_rawgeti(vm->lua, LUA_REGISTRYINDEX, REGISTRY_RUN);
	status = lua_pcall(vm->lua, 0, 0, 0);
	lua_settop(vm->lua, 0);
	vm->run = NULL;
	/* Outside the script's own call, only a limit or malloc() raises an error. */
	if (vm->limit == STEP_WITHIN_LIMITS && (status != 0 || run->reply->failed))
		vm->limit = status != 0 ? STEP_LIMIT_MEMORY : STEP_LIMIT_REPLY;
	if (vm->meter.has_refused || vm->meter.used > SCRIPT_KEPT_MAX)
		close_interpreter(vm);
	return vm->limit;
}
