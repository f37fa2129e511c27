/*
 * meter.c - ends a script that uses too much work, memory or depth.
 *
 * Work is estimated from instructions, allocations and the steps of library functions. But one instruction can scan a
 * whole string or table without allocating, as `a < b` does. So the thread's CPU time counts if it is higher, and the
 * hook runs more often while large objects exist, unless the script runs beside the worker.
 * A run ends by an ordinary Lua error, which pcall() and xpcall() raise again. So the interpreter survives, which
 * matters because a heavy script is often stopped only to wait for its turn (serve/redis/run/command.h).
 */
#include "script/vm.h"

#include <stdlib.h>
#include <time.h>

enum {
	WORK_PER_INSTRUCTION = 4,
	WORK_PER_ALLOCATION = 32,
	BYTES_PER_WORK = 4,
	INTERVAL_MAX = 128,
	LARGE_SIZE = 16 << 10,
	SCANNED_MAX = 2 << 20,      /* bytes that the instructions between two hooks may scan */
	CLOCK_WORK = 16 << 10,      /* between two readings of the clock outside the hook */
	CPU_CLOCK_NS = 250000,      /* between two readings of the CPU time, which is a system call */
	OVERDRAFT_WORK = 1 << 20,   /* a library function that goes on for this much longer is refused memory */
	COLLECT_BYTES_MIN = 512 << 10,
	STACK_BYTES_MAX = 512 << 10,
	OVERFLOW_LEVEL = 150,       /* Lua allows 200 nested calls through C, and 16384 others */
};

static void on_instructions(lua_State *lua, lua_Debug *event);

/* --- work ------------------------------------------------------------------------------------- */

static uint64_t
read_ns(clockid_t clock)
{
	struct timespec time;

	clock_gettime(clock, &time);
	return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

/* Elapsed time alone would blame a script for a preempted worker, and some kernels count CPU time in coarse ticks. */
static void
charge_time(struct meter *meter, int64_t *work_left)
{
	uint64_t now_ns = read_ns(CLOCK_MONOTONIC), cpu_ns;
	int64_t spent;

	if (meter->next_ns == 0 && meter->interval == INTERVAL_MAX)
		meter->next_ns = now_ns + CPU_CLOCK_NS; /* most scripts end before that */
	if (now_ns < meter->next_ns)
		return;
	meter->next_ns = now_ns + CPU_CLOCK_NS;
	cpu_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
	if (meter->start_ns == 0) {
		meter->start_ns = now_ns;
		meter->start_cpu_ns = cpu_ns;
		meter->start_work = *work_left;
	}
	spent = (int64_t)now_earlier(now_ns - meter->start_ns, cpu_ns - meter->start_cpu_ns);
	if (*work_left > meter->start_work - spent)
		*work_left = meter->start_work - spent;
}

static void
set_interval(struct script_vm *vm, int interval)
{
	vm->meter.interval = interval;
	lua_sethook(vm->lua, on_instructions, LUA_MASKCOUNT, interval);
}

/* Raises no error, so the allocator may call it. The next instruction does. */
static void
end_run(struct script_vm *vm, enum step_limit limit)
{
	if (vm->limit == STEP_WITHIN_LIMITS)
		vm->limit = limit;
	set_interval(vm, 1);
}

static void
check_work(struct script_vm *vm)
{
	int64_t *work_left = &vm->run->allowance->left;

	if (vm->run->timed)
		charge_time(&vm->meter, work_left);
	if (!allowance_holds(vm->run->allowance))
		end_run(vm, STEP_LIMIT_WORK);
	vm->meter.clock_at = *work_left > CLOCK_WORK ? *work_left - CLOCK_WORK : 0;
}

static void
spend(struct script_vm *vm, int64_t work)
{
	vm->run->allowance->left -= work;
	if (vm->run->allowance->left < vm->meter.clock_at)
		check_work(vm);
}

bool
meter_spend(struct script_vm *vm, int64_t work)
{
	spend(vm, work);
	return vm->limit == STEP_WITHIN_LIMITS;
}

int
meter_stop(lua_State *lua, enum step_limit limit)
{
	end_run(vm_of(lua), limit);
	lua_pushnil(lua);
	return lua_error(lua);
}

void
meter_charge(lua_State *lua, int64_t work)
{
	struct script_vm *vm = vm_of(lua);

	if (!meter_spend(vm, work))
		meter_stop(lua, vm->limit);
}

/* --- memory ----------------------------------------------------------------------------------- */

static int
interval_for(const struct script_vm *vm)
{
	const struct meter *meter = &vm->meter;

	if (meter->large <= SCANNED_MAX / INTERVAL_MAX || vm->run->allowance->set_apart)
		return INTERVAL_MAX;
	return meter->large < SCANNED_MAX ? (int)(SCANNED_MAX / meter->large) : 1;
}

static size_t
large_part(size_t size)
{
	return size >= LARGE_SIZE ? size : 0;
}

static void
account(struct script_vm *vm, size_t old_size, size_t size)
{
	struct meter *meter = &vm->meter;

	meter->used += size - old_size;
	if (old_size < LARGE_SIZE && size < LARGE_SIZE)
		return;
	meter->large += large_part(size) - large_part(old_size);
	if (vm->run && vm->limit == STEP_WITHIN_LIMITS && interval_for(vm) != meter->interval) {
		set_interval(vm, interval_for(vm));
		check_work(vm);
	}
}

static uint64_t
room_of(const struct script_vm *vm)
{
	const uint64_t most = vm->meter.used_before + vm->run->memory->heap + vm->run->memory->left;

	return most > vm->meter.used ? most - vm->meter.used : 0;
}

static bool
take_room(struct script_vm *vm, size_t bytes)
{
	struct step_memory *memory = vm->run->memory;
	const int64_t growth = (int64_t)(vm->meter.used + bytes - vm->meter.used_before);

	return bytes < INT32_MAX &&
	    (growth <= (int64_t)memory->heap || step_memory_raise(memory, &memory->heap, (uint64_t)growth));
}

static bool
may_grow(struct script_vm *vm, size_t bytes)
{
	struct meter *meter = &vm->meter;
	bool has_room = take_room(vm, bytes);

	if (has_room)
		spend(vm, WORK_PER_ALLOCATION + (int64_t)bytes / BYTES_PER_WORK);
	else
		end_run(vm, STEP_LIMIT_MEMORY);
	if (has_room && vm->run->allowance->left >= -OVERDRAFT_WORK)
		return true;
	meter->has_refused = true;
	/* The decoder then fails at its next token, and frees its buffer. Nothing will use this string again. */
	if (meter->json_input.len > 0)
		memset((void *)(uintptr_t)meter->json_input.data, 0, meter->json_input.len);
	meter->json_input.len = 0;
	return meter->must_not_refuse;
}

void *
meter_allocate(void *context, void *old, size_t old_size, size_t size)
{
	struct script_vm *vm = context;
	void *bytes;

	if (size == 0) {
		free(old);
		account(vm, old_size, 0);
		return NULL;
	}
	if (size > old_size && vm->run && !may_grow(vm, size - old_size))
		return NULL;
	bytes = old ? realloc(old, size) : malloc(size);
	if (!bytes && size > old_size) {
		vm->meter.has_refused = true;
		return NULL;
	}
	account(vm, old_size, size);
	return bytes ? bytes : old; /* Lua relies on shrinking to succeed */
}

void
meter_require(lua_State *lua, uint64_t bytes)
{
	if (bytes > room_of(vm_of(lua)))
		meter_stop(lua, STEP_LIMIT_MEMORY);
}

/* Lua's incremental collector falls behind large allocations, and Lua 5.1 does not collect when one fails. */
static void
collect(struct script_vm *vm)
{
	struct meter *meter = &vm->meter;
	size_t room;

	lua_gc(vm->lua, LUA_GCCOLLECT, 0);
	room = room_of(vm) / 4;
	meter->collect_at = meter->used + (room > COLLECT_BYTES_MIN ? room : COLLECT_BYTES_MIN);
	spend(vm, (int64_t)meter->used / BYTES_PER_WORK);
}

/* --- depth ------------------------------------------------------------------------------------ */

void
meter_check_stack(lua_State *lua)
{
	if (vm_of(lua)->meter.stack_start - (const char *)__builtin_frame_address(0) > STACK_BYTES_MAX)
		meter_stop(lua, STEP_LIMIT_DEPTH);
}

static bool
is_overflow(lua_State *lua)
{
	const struct view suffix = view_text("stack overflow");
	struct view text = lua_type(lua, 1) == LUA_TSTRING ? vm_string(lua, 1) : view_of("", 0);
	lua_Debug frame;

	return text.len >= suffix.len && view_equal(view_of(text.data + text.len - suffix.len, suffix.len), suffix) &&
	    lua_getstack(lua, OVERFLOW_LEVEL, &frame);
}

bool
meter_judge_error(lua_State *lua)
{
	struct script_vm *vm = vm_of(lua);

	if (is_overflow(lua))
		end_run(vm, STEP_LIMIT_DEPTH);
	return vm->limit != STEP_WITHIN_LIMITS;
}

void
meter_judge_status(lua_State *lua, int status)
{
	if (status == LUA_ERRMEM || status == LUA_ERRERR)
		meter_stop(lua, status == LUA_ERRMEM ? STEP_LIMIT_MEMORY : STEP_LIMIT_DEPTH);
	meter_charge(lua, 0);
}

/* --- a run ------------------------------------------------------------------------------------ */

static void
on_instructions(lua_State *lua, lua_Debug *event)
{
	struct script_vm *vm = vm_of(lua);

	(void)event;
	if (vm->meter.used > vm->meter.collect_at && vm->limit == STEP_WITHIN_LIMITS)
		collect(vm);
	vm->meter.clock_at = INT64_MAX;
	meter_charge(lua, vm->meter.interval * WORK_PER_INSTRUCTION);
}

void
meter_start(struct script_vm *vm)
{
	struct meter *meter = &vm->meter;
	int64_t work_left = vm->run->allowance->left;

	vm->limit = STEP_WITHIN_LIMITS;
	*meter = (struct meter){ .used = meter->used, .large = meter->large,
		.used_before = meter->used, .collect_at = meter->used + SCRIPT_KEPT_MAX,
		.clock_at = work_left > CLOCK_WORK ? work_left - CLOCK_WORK : 0,
		.stack_start = __builtin_frame_address(0) };
	set_interval(vm, interval_for(vm));
	if (meter->interval < INTERVAL_MAX)
		check_work(vm);
}
