/* api.c - the table `redis`. Its errors are tables with a field `err`, in Redis 7.4's wording. */
#include "script/vm.h"

#include <math.h>
#include <stdio.h>

enum { WORK_PER_ARGUMENT = 32, WORK_PER_DOUBLE = 256, WORK_PER_HASHED_BYTE = 4 };
enum { LOG_DEBUG, LOG_VERBOSE, LOG_NOTICE, LOG_WARNING };
enum { REPL_NONE, REPL_AOF, REPL_REPLICA, REPL_ALL };

static int
raise_error(lua_State *lua, const char *text)
{
	convert_push_error(lua, view_text(text));
	return lua_error(lua);
}

/* --- commands --------------------------------------------------------------------------------- */

/* All digits that the number needs, where tostring() gives 14. The sum turns -0 into 0, which is an integer. */
static struct view
number_text(lua_State *lua, double number, char text[SHORTEST_LEN_MAX])
{
	if (fabs(number) >= 1e17 || number != floor(number))
		meter_charge(lua, WORK_PER_DOUBLE);
	if (isnan(number) && signbit(number)) /* Redis shows this sign in arguments, but not in replies */
		return view_text("-nan");
	return view_of(text, shortest_compose(number + 0.0, text));
}

/* Describes the function's arguments in vm->args, which refer to the stack. Returns NULL or an error. */
static const char *
read_arguments(lua_State *lua)
{
	struct script_vm *vm = vm_of(lua);
	const uint32_t count = (uint32_t)lua_gettop(lua);
	struct resp_args *args = &vm->args;
	char (*numbers)[SHORTEST_LEN_MAX] = vm->numbers;
	struct view *all = args->at;

	if (count == 0)
		return "ERR Please specify at least one argument for this redis lib call";
	meter_charge(lua, (int64_t)count * WORK_PER_ARGUMENT);
	if (count > RESP_ARGS_HELD) {
		all = lua_newuserdata(lua, count * (sizeof *all + sizeof *numbers));
		numbers = (void *)(all + count);
	}
	args->longest = 0;
	for (uint32_t i = 0; i < count; i++) {
		const int type = lua_type(lua, (int)i + 1);

		if (type != LUA_TNUMBER && type != LUA_TSTRING)
			return "ERR Lua redis lib command arguments must be strings or integers";
		all[i] = type == LUA_TSTRING ? vm_string(lua, (int)i + 1) :
		    number_text(lua, lua_tonumber(lua, (int)i + 1), numbers[i]);
		args->longest = all[i].len > args->longest ? all[i].len : args->longest;
	}
	if (count > RESP_ARGS_HELD)
		memcpy(args->at, all, sizeof args->at);
	args->count = count;
	args->held = count < RESP_ARGS_HELD ? count : RESP_ARGS_HELD;
	args->all = all;
	args->is_inline = true;
	return NULL;
}

/* Pushes the reply, and returns whether it is an error. */
static bool
execute_command(lua_State *lua)
{
	struct script_vm *vm = vm_of(lua);
	struct script_call call = { .args = &vm->args, .resp3 = vm->resp3, .read_only = vm->read_only };
	const char *error = read_arguments(lua);

	if (!error && !vm->run->execute(vm->run->context, &call))
		meter_stop(lua, STEP_LIMIT_WRITES);
	lua_settop(lua, 0);
	if (error) {
		convert_push_error(lua, view_text(error));
		return true;
	}
	convert_from_reply(lua, call.reply);
	return call.reply.data[0] == '-';
}

static int
api_call(lua_State *lua)
{
	return execute_command(lua) ? lua_error(lua) : 1;
}

static int
api_pcall(lua_State *lua)
{
	execute_command(lua);
	return 1;
}

static int
api_acl_check_cmd(lua_State *lua)
{
	const struct script_vm *vm = vm_of(lua);
	const char *error = read_arguments(lua);
	const struct resp_command *container, *command;

	if (error)
		return raise_error(lua, error);
	command = resp_command_find(vm->args.at, vm->args.held, &container);
	if (!command)
		return raise_error(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
	lua_pushboolean(lua, !vm->run->permits || vm->run->permits(vm->run->context, command, &vm->args));
	return 1;
}

static int
api_setresp(lua_State *lua)
{
	double version = floor(lua_tonumber(lua, 1));

	if (lua_gettop(lua) != 1)
		return raise_error(lua, "ERR redis.setresp() requires one argument.");
	if (version != 2 && version != 3)
		return raise_error(lua, "ERR RESP version must be 2 or 3.");
	vm_of(lua)->resp3 = version == 3;
	return 0;
}

/* --- helpers ---------------------------------------------------------------------------------- */

/* Otherwise it pushes an error, which the caller returns without raising it. */
static bool
has_one_string(lua_State *lua)
{
	if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING)
		return true;
	convert_push_error(lua, view_text("ERR wrong number or type of arguments"));
	return false;
}

static int
api_error_reply(lua_State *lua)
{
	if (has_one_string(lua)) {
		const char *text = lua_tostring(lua, 1);

		convert_push_error(lua, view_text(text + (*text == '-')));
	}
	return 1;
}

static int
api_status_reply(lua_State *lua)
{
	if (has_one_string(lua)) {
		lua_createtable(lua, 0, 1);
		lua_pushvalue(lua, 1);
		lua_setfield(lua, -2, "ok");
	}
	return 1;
}

static int
api_sha1hex(lua_State *lua)
{
	char digest[RESP_DIGEST_LEN];
	uint8_t sha1[RESP_SHA1_LEN];
	struct view text;

	if (lua_gettop(lua) != 1)
		return raise_error(lua, "ERR wrong number of arguments");
	text = vm_string(lua, 1);
	meter_charge(lua, (text.len + 64) * (int64_t)WORK_PER_HASHED_BYTE);
	seal_sha1(text, sha1);
	resp_digest_text(sha1, digest);
	lua_pushlstring(lua, digest, sizeof digest);
	return 1;
}

/* --- accepted without effect (doc/reference/LUA.md) ----------------------------------- */

static int
api_log(lua_State *lua)
{
	double level = trunc(lua_tonumber(lua, 1));

	if (lua_gettop(lua) < 2)
		return raise_error(lua, "ERR redis.log() requires two arguments or more.");
	if (!lua_isnumber(lua, 1))
		return raise_error(lua, "ERR First argument must be a number (log level).");
	return level >= LOG_DEBUG && level <= LOG_WARNING ? 0 : raise_error(lua, "ERR Invalid log level.");
}

static int
api_set_repl(lua_State *lua)
{
	double flags = trunc(lua_tonumber(lua, 1));

	if (lua_gettop(lua) != 1)
		return raise_error(lua, "ERR redis.set_repl() requires one argument.");
	if (flags >= REPL_NONE && flags <= REPL_ALL)
		return 0;
	return raise_error(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

static int
api_replicate_commands(lua_State *lua)
{
	lua_pushboolean(lua, true);
	return 1;
}

static int
api_breakpoint(lua_State *lua)
{
	lua_pushboolean(lua, false);
	return 1;
}

static int
api_debug(lua_State *lua)
{
	(void)lua;
	return 0;
}

int
api_open(lua_State *lua)
{
	static const luaL_Reg functions[] = {
		{ "acl_check_cmd", api_acl_check_cmd }, { "breakpoint", api_breakpoint }, { "call", api_call },
		{ "debug", api_debug }, { "error_reply", api_error_reply }, { "log", api_log }, { "pcall", api_pcall },
		{ "replicate_commands", api_replicate_commands }, { "set_repl", api_set_repl },
		{ "setresp", api_setresp }, { "sha1hex", api_sha1hex }, { "status_reply", api_status_reply }, { 0 },
	};
	static const struct {
		const char *name;
		int value;
	} constants[] = {
		{ "LOG_DEBUG", LOG_DEBUG }, { "LOG_VERBOSE", LOG_VERBOSE }, { "LOG_NOTICE", LOG_NOTICE },
		{ "LOG_WARNING", LOG_WARNING }, { "REPL_NONE", REPL_NONE }, { "REPL_AOF", REPL_AOF },
		{ "REPL_REPLICA", REPL_REPLICA }, { "REPL_SLAVE", REPL_REPLICA }, { "REPL_ALL", REPL_ALL },
		{ "REDIS_VERSION_NUM", RESP_REDIS_VERSION_NUMBER },
	};

	lua_newtable(lua);
	luaL_register(lua, NULL, functions);
	for (size_t i = 0; i < sizeof constants / sizeof *constants; i++) {
		lua_pushinteger(lua, constants[i].value);
		lua_setfield(lua, -2, constants[i].name);
	}
	lua_pushliteral(lua, RESP_REDIS_VERSION);
	lua_setfield(lua, -2, "REDIS_VERSION");
	return 1;
}
