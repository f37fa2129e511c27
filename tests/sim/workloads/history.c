#include "tests/sim/workloads/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "proto/level.h"
#include "ring/slot.h"
#include "tests/sim/stack.h"

/* Written values are so far apart that increments never reach the next one, so each value identifies its write. */
enum { VALUE_STEP = 1000, UNKNOWN_MAX = 8 };

static uint32_t
below(struct rivals *rivals, uint32_t n)
{
	return (uint32_t)prng_below(&rivals->prng, n);
}

void
rivals_open(struct sim *sim, struct rivals *rivals)
{
	static const uint8_t services[] = { SERVICE_NATIVE, SERVICE_RESP, SERVICE_MEMCACHED_STREAM };

	rivals->prng.state = sim->seed ^ 0x41a1;
	rivals->observer_prng.state = sim->seed ^ 0x100c;
	for (uint32_t i = 0; i < RIVALS; i++)
		rivals->at[i].service = services[i % 3];
}

/* --- histories ---------------------------------------------------------------------------------------- */

static void
print_history(const struct history *history)
{
	static const char *const names[LINEAR_KINDS] = { "read", "set", "add", "compare", "delete", "increment" };

	printf("race-%u:\n", history->number);
	for (uint32_t i = 0; i < history->count; i++) {
		const struct linear_op *op = &history->ops[i];

		printf("  %6" PRIu64 " to ", op->called);
		if (op->answered == LINEAR_PENDING)
			printf("     ?");
		else
			printf("%6" PRIu64, op->answered);
		printf(" %s", names[op->kind]);
		if (op->kind == LINEAR_CAS)
			printf(" %" PRIu64 ",", op->expected);
		if (op->value)
			printf(" %" PRIu64, op->value);
		if (op->answered != LINEAR_PENDING)
			printf(": %" PRIu64, op->result);
		printf("\n");
	}
}

/* Checks that a history is linearizable, then frees its entry. */
static void
end_history(struct sim *sim, struct history *history)
{
	struct rivals *rivals = stack_rivals(sim);
	enum linear_verdict verdict = linear_check(history->ops, history->count);

	rivals->judged++;
	rivals->operations += history->count;
	rivals->undecided += verdict == LINEAR_UNDECIDED;
	if (verdict == LINEAR_WRONG) {
		if (sim->verbose)
			print_history(history);
		sim_fail(sim, "a history of %u operations on key race-%u is not linearizable", history->count,
		    history->number);
	}
	history->number = 0;
}

static void
begin_history(struct sim *sim, struct history *history)
{
	struct rivals *rivals = stack_rivals(sim);
	char key[16];

	snprintf(key, sizeof key, "race-%u", ++rivals->key_count);
	if (!judge_is_sure(sim, slot_of_key(view_text(key))))
		return;
	history->number = rivals->key_count;
	history->bump = stack_clients(sim)->bump;
	history->count = history->out = history->unknown = 0;
}

static void
renew_histories(struct sim *sim)
{
	struct rivals *rivals = stack_rivals(sim);

	for (uint32_t i = 0; i < HISTORIES; i++) {
		struct history *history = &rivals->histories[i];
		bool full = history->count == LINEAR_OPS_MAX || history->unknown > UNKNOWN_MAX;

		if (history->number && (history->bump != stack_clients(sim)->bump || (full && history->out == 0)))
			end_history(sim, history);
		if (!history->number)
			begin_history(sim, history);
	}
}

/* --- requests --------------------------------------------------------------------------------------------- */

static void
draw_op(struct rivals *rivals, const struct rival *rival, struct linear_op *op)
{
	static const uint8_t kinds[] = { LINEAR_READ, LINEAR_READ, LINEAR_READ, LINEAR_SET, LINEAR_SET, LINEAR_ADD,
		LINEAR_DELETE, LINEAR_INCR, LINEAR_INCR, LINEAR_CAS, LINEAR_CAS, LINEAR_CAS };

	*op = (struct linear_op){ .answered = LINEAR_PENDING,
		.kind = rivals->counts ? LINEAR_INCR : kinds[below(rivals, sizeof kinds)] };
	if (op->kind == LINEAR_CAS &&
	    (rival->read_number != rival->number || rival->read < VALUE_STEP || rival->service == SERVICE_RESP))
		op->kind = LINEAR_READ;
	op->expected = op->kind == LINEAR_CAS ? rival->read : 0;
	if (op->kind != LINEAR_READ && op->kind != LINEAR_DELETE)
		op->value = rivals->value += VALUE_STEP;
	if (op->kind == LINEAR_INCR && (rival->service != SERVICE_NATIVE || rivals->counts))
		/* a missing key: Redis creates it, memcached does not */
		op->value = rival->service != SERVICE_MEMCACHED_STREAM;
}

/* Returns the consistency level for an operation. Only native operations have one. */
static enum level
level_of(const struct rivals *rivals, const struct rival *rival, const struct linear_op *op)
{
	static const enum level reads[8] = { LEVEL_ONE, LEVEL_ALL, LEVEL_ONE, LEVEL_QUORUM },
				writes[8] = { LEVEL_QUORUM, LEVEL_ALL, LEVEL_ONE };

	if (rival->service != SERVICE_NATIVE || rivals->counts)
		return LEVEL_DEFAULT;
	return (op->kind == LINEAR_READ ? reads : writes)[op->called % 8];
}

static bool
ask_native(struct sim *sim, struct rival *rival, const struct linear_op *op, const char *key)
{
	static const uint8_t ops[LINEAR_KINDS] = { OP_GET, OP_SET, OP_SET, OP_SET, OP_DELETE, OP_INCR };
	struct request request = {
		.op = ops[op->kind], .key = view_text(key), .initial = op->value, .delta = 1, .version = rival->version
	};
	struct rivals *rivals = stack_rivals(sim);
	struct call *call;
	char value[24];

	snprintf(value, sizeof value, "%" PRIu64, op->value);
	if (request.op == OP_SET)
		request.value = view_text(value);
	request.flags = op->kind == LINEAR_ADD    ? REQUEST_ADD
			: op->kind == LINEAR_CAS  ? REQUEST_CAS
			: op->kind == LINEAR_INCR ? REQUEST_CREATE
						  : 0;
	request.flags |= level_flags(level_of(rivals, rival, op));
	call = calls_send(stack_calls(sim, rival->node), sim_now(sim, rival->node), &request,
	    /* sequence numbers are per node */
	    1000 + 64 * (uint64_t)(rival - rivals->at) + rival->node, prng_next(&rivals->prng));
	if (call)
		call->asker = rival;
	return call != NULL;
}

static uint32_t
compose_text(const struct rival *rival, const struct linear_op *op, const char *key, char *text, size_t size)
{
	static const char *const resp[LINEAR_KINDS] = { "GET %s\r\n", "SET %s %s\r\n", "SET %s %s NX\r\n", "",
		"DEL %s\r\n", "INCR %s\r\n" };
	static const char *const memcached[LINEAR_KINDS] = { "gets %s\r\n", "set %s 0 0 %d\r\n%s\r\n",
		"add %s 0 0 %d\r\n%s\r\n", "cas %s 0 0 %d %s\r\n%s\r\n", "delete %s\r\n", "incr %s 1\r\n" };
	char value[24], version[24];
	int len = snprintf(value, sizeof value, "%" PRIu64, op->value);

	snprintf(version, sizeof version, "%" PRIu64, rival->version);
	if (rival->service == SERVICE_RESP)
		return (uint32_t)snprintf(text, size, resp[op->kind], key, value);
	return (uint32_t)snprintf(text, size, memcached[op->kind], key, len, op->kind == LINEAR_CAS ? version : value,
	    value);
}

static bool
ask_text(struct sim *sim, struct rival *rival, const struct linear_op *op, const char *key)
{
	struct rivals *rivals = stack_rivals(sim);
	char text[128];
	uint32_t len;

	if (!rival->connected)
		rival->connected = stack_connect(sim, rival->node, rival->service,
		    (uint16_t)(1024 + below(rivals, 60000)), &rival->socket);
	if (!rival->connected)
		return false;
	if (rivals->counts && rival->service == SERVICE_RESP &&
	    (rivals->transactions || rival->watches || below(rivals, 2)))
		return guarded_ask(sim, rival);
	len = compose_text(rival, op, key, text, sizeof text);
	rival->in_len = 0;
	CHECK(pipe_write(stack_pipe(sim, &rival->socket), (const uint8_t *)text, len) == len);
	return true;
}

static void
start_operation(struct sim *sim, struct rival *rival, struct history *history)
{
	struct rivals *rivals = stack_rivals(sim);
	struct linear_op *op = &history->ops[history->count];
	char key[16];

	rival->history = history;
	rival->number = history->number;
	rival->op = history->count;
	draw_op(rivals, rival, op);
	op->called = ++rivals->moment;
	snprintf(key, sizeof key, "race-%u", history->number);
	rival->busy =
	    rival->service == SERVICE_NATIVE ? ask_native(sim, rival, op, key) : ask_text(sim, rival, op, key);
	if (rivals->counts)
		return;
	if (level_of(rivals, rival, op) == LEVEL_ONE && op->kind == LINEAR_READ)
		op->called = 0; /* a stale read is allowed: any value that the key had before the answer */
	history->count += rival->busy;
	history->out += rival->busy;
}

/* Chooses the node for the client's next operation, usually the same as before. */
static void
choose_node(struct sim *sim, struct rival *rival)
{
	struct rivals *rivals = stack_rivals(sim);

	if (stack_ready(sim, rival->node) && (rival->watches || below(rivals, 8)))
		return;
	if (rival->connected && stack_pipe(sim, &rival->socket))
		stack_pipe(sim, &rival->socket)->dead = true;
	rival->connected = rival->watches = false;
	rival->node = (uint16_t)below(rivals, sim->node_count);
}

/* Every idle observer sends another read. */
static void
run_observers(struct sim *sim, const struct history *history)
{
	struct rivals *rivals = stack_rivals(sim);
	char key[16];

	snprintf(key, sizeof key, "race-%u", history->number);
	for (uint32_t i = 0; i < OBSERVERS; i++) {
		struct observer *observer = &rivals->observers[i];
		struct request request = { .op = OP_GET, .flags = level_flags(LEVEL_ONE), .key = view_text(key) };
		struct call *call = NULL;

		if (observer->busy)
			continue;
		*observer = (struct observer){ .node = (uint16_t)prng_below(&rivals->observer_prng, sim->node_count),
			.number = history->number };
		if (stack_ready(sim, observer->node))
			call = calls_send(stack_calls(sim, observer->node), sim_now(sim, observer->node), &request, 0,
			    prng_next(&rivals->observer_prng));
		if (!call)
			continue;
		call->asker = observer;
		observer->busy = true;
		sim_command(sim, observer->node, CLUSTER_TICK);
	}
}

void
rivals_act(struct sim *sim)
{
	struct rivals *rivals = stack_rivals(sim);
	struct history *history = &rivals->histories[rivals->counts ? 0 : below(rivals, HISTORIES)];

	if (stack_clients(sim)->flushes)
		return;
	if (!rivals->counts)
		renew_histories(sim);
	for (uint32_t i = 0; i < RIVALS && history->number; i++) {
		struct rival *rival = &rivals->at[i];

		if (rival->busy || below(rivals, 2) || history->count == LINEAR_OPS_MAX ||
		    history->unknown > UNKNOWN_MAX)
			continue;
		choose_node(sim, rival);
		if (stack_ready(sim, rival->node))
			start_operation(sim, rival, history);
	}
	for (uint16_t i = 0; i < RIVALS && !sim->failure[0]; i++)
		if (rivals->at[i].busy && stack_ready(sim, rivals->at[i].node))
			sim_command(sim, rivals->at[i].node, CLUSTER_TICK);
	if (history->number && !sim->failure[0])
		run_observers(sim, history);
}

/* --- answers ------------------------------------------------------------------------------------------------ */

/* Records an answer. An answer that arrives after its history has ended is ignored. */
static void
note_answer(struct sim *sim, struct rival *rival, enum fate fate, uint64_t result)
{
	struct rivals *rivals = stack_rivals(sim);
	struct history *history = rival->history;
	struct linear_op *op = &history->ops[rival->op];

	rival->busy = false;
	if (rivals->counts) {
		rivals->counted += fate == DONE && result > 0;
		rivals->unknown += fate == UNKNOWN;
		return;
	}
	if (history->number != rival->number)
		return;
	history->out--;
	if (history->bump != stack_clients(sim)->bump)
		return;
	if (fate == REFUSED) {
		op->kind = LINEAR_READ; /* the check ignores an unanswered read */
		op->value = 0;
	} else if (fate == UNKNOWN) {
		history->unknown += op->kind != LINEAR_READ;
	} else {
		op->answered = ++rivals->moment;
		op->result = result;
		if (op->kind == LINEAR_READ) {
			rival->read_number = rival->number;
			rival->read = result;
		}
	}
}

static uint64_t
number_of(struct view text)
{
	char digits[24] = "";

	memcpy(digits, text.data, text.len < 23 ? text.len : 23);
	return strtoull(digits, NULL, 10);
}

static void
check_observed_read(struct sim *sim, struct observer *observer, const struct native_result *result)
{
	char key[16];

	observer->busy = false;
	snprintf(key, sizeof key, "race-%u", observer->number);
	if (result->status != OP_STATUS_OK)
		return;
	stack_rivals(sim)->observed++;
	if (stack_is_everywhere(sim, view_text(key), result->version))
		return;
	if (sim->verbose)
		stack_print_key(sim, key);
	sim_fail(sim, "n%u returned uncommitted version %" PRIx64 " of %s", observer->node + 1u, result->version, key);
}

void
rivals_answer(struct sim *sim, void *asker, const struct native_result *result)
{
	struct rivals *rivals = stack_rivals(sim);
	struct rival *rival = asker;

	if ((struct observer *)asker >= rivals->observers && (struct observer *)asker < rivals->observers + OBSERVERS) {
		check_observed_read(sim, asker, result);
		return;
	}
	switch ((enum op_status)result->status) {
	case OP_STATUS_OK:
		if (result->op == OP_GET)
			rival->version = result->version;
		note_answer(sim, rival, DONE,
		    result->op == OP_GET ? number_of(result->value) : result->op == OP_INCR ? result->number : 1);
		break;
	case OP_STATUS_NOT_FOUND: case OP_STATUS_EXISTS: case OP_STATUS_NOT_STORED:
		note_answer(sim, rival, DONE, 0);
		break;
	case OP_STATUS_OWNER_TIMEOUT: case OP_STATUS_OUTCOME_UNKNOWN:
		note_answer(sim, rival, UNKNOWN, 0);
		break;
	case OP_STATUS_NO_QUORUM: case OP_STATUS_NOT_ALL_IN_SYNC:
	case OP_STATUS_BUSY: case OP_STATUS_OWNER_DEAD: case OP_STATUS_STALE_EPOCH: case OP_STATUS_STALE_BOOT:
		note_answer(sim, rival, REFUSED, 0);
		break;
	default:
		sim_fail(sim, "unexpected status for key race-%u: %s", rival->number, op_status_name(result->status));
	}
}

enum { NO_ANSWER = UNKNOWN + 1 };

/* Parses a one-line answer. */
static uint32_t
parse_line(const char *text, uint64_t *result)
{
	static const struct {
		const char *text;
		uint64_t result;
	} answers[] = { { "+OK\r\n", 1 }, { "STORED\r\n", 1 }, { "DELETED\r\n", 1 }, { "$-1\r\n", 0 }, { "END\r\n", 0 },
		{ "NOT_STORED\r\n", 0 }, { "EXISTS\r\n", 0 }, { "NOT_FOUND\r\n", 0 } };

	for (uint32_t i = 0; i < sizeof answers / sizeof *answers; i++)
		if (strcmp(text, answers[i].text) == 0) {
			*result = answers[i].result;
			return DONE;
		}
	text += text[0] == ':';
	*result = strtoull(text, NULL, 10);
	return text[0] >= '0' && text[0] <= '9' ? DONE : NO_ANSWER;
}

/* Parses a text answer. Returns an enum fate (SENT if the answer is incomplete), or NO_ANSWER if it is invalid. */
static uint32_t
parse_text(struct rival *rival, uint64_t *result)
{
	char *text = (char *)rival->in, *line;

	text[rival->in_len] = 0;
	line = strstr(text, "\r\n");
	if (!line)
		return SENT;
	if (text[0] == 'V' || (text[0] == '$' && text[1] != '-')) {
		/* The value is on the next line. memcached adds an END line after it. */
		sscanf(text, "VALUE %*s %*u %*u %" SCNu64, &rival->version);
		*result = strtoull(line, NULL, 10);
		return strstr(line + 2, text[0] == 'V' ? "END\r\n" : "\r\n") ? DONE : SENT;
	}
	if (judge_fate(view_of(rival->in, rival->in_len)) != SENT)
		return judge_fate(view_of(rival->in, rival->in_len));
	return parse_line(text, result);
}

static void
read_rival(struct sim *sim, struct rival *rival)
{
	struct pipe *pipe = stack_pipe(sim, &rival->socket);
	uint64_t result = 0;
	uint32_t part, fate;

	if (!pipe || pipe->aborted || pipe->closing) {
		sim_fail(sim, "n%u closed the connection of a client that uses key race-%u", rival->node + 1u,
		    rival->number);
		return;
	}
	part = pipe_read(stack_pipes(sim, &rival->socket), pipe, rival->in + rival->in_len,
	    RIVAL_INPUT_MAX - 1 - rival->in_len);
	rival->in_len += part;
	if (rival->guarded) {
		guarded_read(sim, rival);
		return;
	}
	fate = part > 0 ? parse_text(rival, &result) : SENT;
	if (fate == NO_ANSWER)
		sim_fail(sim, "unexpected answer for key race-%u: %s", rival->number, (const char *)rival->in);
	else if (fate != SENT)
		note_answer(sim, rival, fate, result);
}

void
rivals_read(struct sim *sim, uint16_t node)
{
	struct rivals *rivals = stack_rivals(sim);

	for (uint32_t i = 0; i < RIVALS && !sim->failure[0]; i++)
		if (rivals->at[i].busy && rivals->at[i].connected && rivals->at[i].node == node)
			read_rival(sim, &rivals->at[i]);
}

/* --- counter mode ------------------------------------------------------------------------------------------------ */

enum { COUNTED_KEY = 1000000 };

void
rivals_count(struct sim *sim, bool transactions)
{
	struct rivals *rivals = stack_rivals(sim);

	rivals->counts = true;
	rivals->transactions = transactions;
	for (uint32_t i = 0; i < RIVALS && transactions; i++)
		rivals->at[i].service = SERVICE_RESP;
	stack_clients(sim)->flushes = false;
	rivals->histories[0] = (struct history){ .number = COUNTED_KEY };
}

void
rivals_sum(struct sim *sim)
{
	const struct rivals *rivals = stack_rivals(sim);
	char key[16];
	uint64_t sum;
	bool whole;

	snprintf(key, sizeof key, "race-%u", COUNTED_KEY);
	sum = stack_number(sim, key, &whole);
	if (sim->verbose)
		printf("%" PRIu64 " increments were acknowledged, %" PRIu64 " may have happened: %" PRIu64 "%s\n",
		    rivals->counted, rivals->unknown, sum, whole ? "" : ", after all owners in sync had died");
	/* With this much packet loss, the node that died may have been the only in-sync owner. */
	if (whole && (sum < rivals->counted || sum > rivals->counted + rivals->unknown))
		sim_fail(sim,
		    "%" PRIu64 " increments were acknowledged and %" PRIu64
		    " more may have happened, but the sum is %" PRIu64,
		    rivals->counted, rivals->unknown, sum);
	guarded_sum(sim);
}

/* --- shutdown --------------------------------------------------------------------------------------------------- */

void
rivals_node_ends(struct sim *sim, uint16_t node)
{
	struct rivals *rivals = stack_rivals(sim);

	for (uint32_t i = 0; i < OBSERVERS; i++)
		rivals->observers[i].busy &= rivals->observers[i].node != node;
	for (uint32_t i = 0; i < RIVALS; i++) {
		struct rival *rival = &rivals->at[i];

		if (rival->node != node)
			continue;
		guarded_node_ends(sim, rival);
		if (rival->busy)
			note_answer(sim, rival, UNKNOWN, 0);
		rival->connected = false;
	}
}

void
rivals_close(struct sim *sim)
{
	struct rivals *rivals = stack_rivals(sim);

	for (uint32_t i = 0; i < HISTORIES && !rivals->counts; i++)
		if (rivals->histories[i].number)
			end_history(sim, &rivals->histories[i]);
	for (uint32_t i = 0; i < RIVALS; i++) {
		struct rival *rival = &rivals->at[i];

		if (rival->busy && stack_ready(sim, rival->node))
			sim_fail(sim, "n%u never answered an operation on key race-%u", rival->node + 1u,
			    rival->number);
		if (rival->connected && stack_pipe(sim, &rival->socket))
			stack_pipe(sim, &rival->socket)->dead = true;
		rival->connected = false;
	}
	if (sim->verbose)
		printf("%" PRIu64 " histories with %" PRIu64 " operations checked, %" PRIu64 " undecided; %" PRIu64
		       " values read at level one\n",
		    rivals->judged, rivals->operations, rivals->undecided, rivals->observed);
}
