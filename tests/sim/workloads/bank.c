#include "tests/sim/workloads/bank.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum {
	BANKS = 3, ACCOUNTS = 4, TELLERS = 8, TRANSFERS_MAX = 9999, ENTRY_LEN = 5, TEXT_SIZE = 8192,
	MANY_MOVES = 40,      /* more than a pass holds */
	PADDING_LEN = 140000, /* more than a message of changes holds */
	DRAIN_STEPS = 500,
};

/* It replies as EXEC would to the commands in its argument. */
#define RUN_EACH "local r = {} for command in ARGV[1]:gmatch('[^;]+') do local w = {} " \
	"for word in command:gmatch('%S+') do w[#w + 1] = word end r[#r + 1] = redis.call(unpack(w)) end return r"

enum task { TASK_IDLE, TASK_WATCH, TASK_AUDIT, TASK_TRANSFER, TASK_OVERSIZED };

struct teller {
	struct client_socket socket;
	uint64_t boot; /* of its node; 0: it is not connected */
	enum task task;
	uint32_t bank, transfer, len;
	bool watches;
	bool names_no_key; /* in its script */
	bool in_script; /* its commands are being written as the argument of a script */
	char text[TEXT_SIZE]; /* the commands, and then the replies */
};

static struct {
	struct prng prng;
	struct teller tellers[TELLERS];
	struct transfer {
		enum fate fate;
		long told, found; /* the journal's length after it: by its reply, and in the end */
	} transfers[TRANSFERS_MAX];
	uint32_t count;
	bool has_keyless_write; /* that was acknowledged */
} state;

void
bank_open(const struct sim *sim)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed;
}

/* --- commands --------------------------------------------------------------------------------- */

/* Keys have their bank as a hash tag. If all keys have one slot, they need none. */
static void
remove_tags(char *text)
{
	while (mapping_has_one_slot() && (text = strstr(text, "{@}")) != NULL) {
		text[0] = '<';
		text[2] = '>';
	}
}

static const struct item *
find_copy(struct sim *sim, uint16_t node, uint32_t bank, const char *name)
{
	char key[32];

	snprintf(key, sizeof key, "{@}%.16s", name);
	remove_tags(key);
	key[1] = (char)('0' + bank);
	return stack_copy(sim, node, key);
}

/* Appends a line, in which @ stands for the teller's bank. */
static void __attribute__((format(printf, 2, 3)))
say(struct teller *teller, const char *format, ...)
{
	char *line = teller->text + teller->len;
	va_list args;

	va_start(args, format);
	teller->len += (uint32_t)vsnprintf(line, TEXT_SIZE - teller->len, format, args);
	va_end(args);
	CHECK(teller->len < TEXT_SIZE);
	remove_tags(line);
	while ((line = strchr(line, '@')) != NULL)
		*line = (char)('0' + teller->bank);
	teller->text[teller->len++] = teller->in_script ? ';' : '\n';
}

static void
compose_transfer(struct teller *teller)
{
	uint32_t moves = teller->task == TASK_OVERSIZED || draw(2) ? MANY_MOVES : 1, amount = 1 + draw(99);

	teller->transfer = state.count++;
	CHECK(state.count <= TRANSFERS_MAX);
	say(teller, "APPEND {@}journal %0*u,", ENTRY_LEN - 1, teller->transfer);
	for (uint32_t i = 0; i < moves; i++)
		say(teller, "DECRBY {@}%u %u", draw(ACCOUNTS), amount);
	if (!teller->in_script && teller->transfer % 3 == 0) /* the step's replies are spliced around this one */
		say(teller, "CLIENT SETNAME teller");
	if (teller->task == TASK_OVERSIZED || draw(16) == 0)
		say(teller, "SETRANGE {@}padding %u x", PADDING_LEN);
	/* A long reply may take a quarter of a shard, which is less than this here. */
	for (uint32_t i = 0; teller->task == TASK_OVERSIZED && i <= 4 * VALUE_LEN_MAX / PADDING_LEN; i++)
		say(teller, "GET {@}padding");
	for (uint32_t i = 0; i < moves; i++)
		say(teller, "INCRBY {@}%u %u", draw(ACCOUNTS), amount);
}

/* The first and the last number of every reply are the journal's length, and its strings are the accounts. */
static void
compose_transaction(struct teller *teller, bool as_script)
{
	teller->in_script = as_script;
	teller->names_no_key = as_script && mapping_has_one_slot() && draw(2);
	if (as_script)
		say(teller, "%s \"%s\" %s \"", teller->task == TASK_AUDIT ? "EVAL_RO" : "EVAL", RUN_EACH,
		    teller->names_no_key ? "0" : "1 {@}journal");
	else
		say(teller, "MULTI");
	if (teller->task != TASK_AUDIT)
		compose_transfer(teller);
	for (uint32_t account = 0; account < ACCOUNTS; account++) {
		say(teller, "GET {@}%u", account);
		for (uint32_t i = teller->task == TASK_AUDIT ? draw(MANY_MOVES) : 0; i > 0; i--)
			say(teller, "STRLEN {@}journal");
	}
	say(teller, "STRLEN {@}journal");
	teller->in_script = false;
	say(teller, as_script ? "\"" : "EXEC");
}

static void
begin_task(struct sim *sim, struct teller *teller)
{
	static const enum task tasks[] = { TASK_WATCH, TASK_AUDIT, TASK_TRANSFER, TASK_TRANSFER };
	const bool has_scripts = sim->seed % 4 == 3 || mapping_has_one_slot();
	bool as_script = has_scripts && !teller->watches && draw(4) != 0;

	teller->task = !teller->watches ? tasks[draw(4)] : draw(3) ? TASK_TRANSFER : TASK_OVERSIZED;
	if (as_script && teller->task == TASK_TRANSFER && draw(8) == 0)
		teller->task = TASK_OVERSIZED;
	teller->bank = teller->watches ? teller->bank : draw(BANKS);
	teller->len = 0;
	if (teller->task == TASK_WATCH)
		say(teller, "WATCH {@}%s", draw(2) ? "journal" : "quiet");
	else
		compose_transaction(teller, as_script);
	say(teller, "PING");
	CHECK(pipe_write(stack_pipe(sim, &teller->socket), (uint8_t *)teller->text, teller->len) == teller->len);
	teller->len = 0;
	sim_command(sim, teller->socket.node, CLUSTER_TICK);
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Returns the journal's length. */
static long
check_elements(struct sim *sim, const char *array)
{
	long sum = 0, first = -1, last = -1;

	for (const char *line = array; *line; line = strchr(line, '\n') + 1) {
		if (line[0] == '$' && line[1] != '-') {
			line = strchr(line, '\n') + 1;
			sum += strtol(line, NULL, 10);
		} else if (line[0] == ':') {
			last = strtol(line + 1, NULL, 10);
			first = first < 0 ? last : first;
		} else if (line[0] == '-') {
			sim_fail(sim, "a part of a transaction failed: %.80s", line);
		}
	}
	if (sum != 0 || first != last)
		sim_fail(sim, "a transaction saw the sum %ld, and journals of %ld and %ld bytes", sum, first, last);
	return first;
}

static void
check_reply(struct sim *sim, const struct teller *teller)
{
	struct transfer transfer = { .fate = REFUSED };
	const char *reply = teller->text, *limit = teller->watches ? "more than one step may" : "reply limit";

	while (reply[0] == '+')
		reply = strchr(reply, '\n') + 1;
	if (reply[0] == '*' && reply[1] != '-')
		transfer = (struct transfer){ .fate = DONE, .told = check_elements(sim, reply) };
	else if (reply[0] == '*' ? !teller->watches : teller->task != TASK_OVERSIZED || !strstr(reply, limit))
		transfer.fate = judge_fate(view_text(reply));
	if (transfer.fate == SENT)
		sim_fail(sim, "unexpected reply to a transaction: %.80s", reply);
	if (teller->task == TASK_AUDIT)
		return;
	state.transfers[teller->transfer] = transfer;
	state.has_keyless_write |= teller->names_no_key && transfer.fate == DONE;
}

static void
read_replies(struct sim *sim, struct teller *teller)
{
	const struct sim_node *node = &sim->nodes[teller->socket.node];
	struct pipe *pipe;

	if (!node->up || node->cluster.config.boot != teller->boot) {
		memset(teller, 0, offsetof(struct teller, text)); /* its transfer stays SENT */
		return;
	}
	pipe = stack_pipe(sim, &teller->socket);
	CHECK(pipe);
	teller->len += pipe_read(stack_pipes(sim, &teller->socket), pipe, (uint8_t *)teller->text + teller->len,
	    TEXT_SIZE - 1 - teller->len);
	teller->text[teller->len] = 0;
	if (teller->task == TASK_IDLE || !strstr(teller->text, "+PONG\r\n"))
		return;
	if (teller->task != TASK_WATCH)
		check_reply(sim, teller);
	teller->watches = teller->task == TASK_WATCH && teller->text[0] == '+';
	teller->task = TASK_IDLE;
}

/* --- the owners ------------------------------------------------------------------------------- */

static void
check_copy(struct sim *sim, uint16_t node, uint32_t bank)
{
	long sum = 0;

	for (uint32_t account = 0; account < ACCOUNTS; account++) {
		const struct item *item;
		char text[32];

		snprintf(text, sizeof text, "%u", account);
		item = find_copy(sim, node, bank, text);
		if (!item)
			continue;
		snprintf(text, sizeof text, "%.*s", (int)item->value_len, item_value(item).data);
		sum += strtol(text, NULL, 10);
	}
	if (sum != 0)
		sim_fail(sim, "n%u has a part of a transaction: bank %u has the sum %ld", node + 1u, bank, sum);
}

void
bank_step(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->node_count * BANKS; i++)
		check_copy(sim, (uint16_t)(i / BANKS), i % BANKS);
	for (struct teller *teller = state.tellers; teller < state.tellers + TELLERS; teller++) {
		uint16_t node = (uint16_t)draw(sim->node_count);

		read_replies(sim, teller);
		if (teller->boot == 0 && stack_process(sim, node) &&
		    stack_connect(sim, node, SERVICE_RESP, (uint16_t)(1 + draw(60000)), &teller->socket))
			teller->boot = sim->nodes[node].cluster.config.boot;
		if (teller->boot != 0 && teller->task == TASK_IDLE && draw(2))
			begin_task(sim, teller);
	}
}

static void
read_journal(struct sim *sim, uint32_t bank)
{
	const struct item *journal = NULL;

	for (uint16_t node = 0; node < sim->node_count && !journal; node++)
		journal = find_copy(sim, node, bank, "journal");
	for (uint32_t at = 0; journal && at < journal->value_len; at += ENTRY_LEN) {
		unsigned long number = strtoul((const char *)item_value(journal).data + at, NULL, 10);

		if (state.transfers[number].found != 0)
			sim_fail(sim, "transfer %lu ran twice", number);
		state.transfers[number].found = at + ENTRY_LEN;
	}
}

/* An owner refuses the writes of a query as it would during a failover, so only their absence shows that fault. */
static void
await_keyless_write(struct sim *sim)
{
	for (uint32_t step = 0; !state.has_keyless_write && step < DRAIN_STEPS && !sim->failure[0]; step++) {
		bank_step(sim);
		sim_run(sim, sim->now_ns + 20 * NS_PER_MS);
	}
	if (!state.has_keyless_write)
		sim_fail(sim, "no script without keys could write");
}

void
bank_close(struct sim *sim)
{
	uint32_t fates[UNKNOWN + 1] = { 0 };

	if (mapping_has_one_slot())
		await_keyless_write(sim);
	for (struct teller *teller = state.tellers; teller < state.tellers + TELLERS; teller++) {
		read_replies(sim, teller);
		for (uint32_t step = 0; teller->task != TASK_IDLE && step < DRAIN_STEPS; step++) {
			sim_run(sim, sim->now_ns + 20 * NS_PER_MS);
			read_replies(sim, teller);
		}
		if (teller->task != TASK_IDLE)
			sim_fail(sim, "n%u never answered a transaction", teller->socket.node + 1u);
		if (teller->boot != 0)
			stack_pipe(sim, &teller->socket)->dead = true;
	}
	for (uint32_t bank = 0; bank < BANKS; bank++)
		read_journal(sim, bank);
	for (uint32_t i = 0; i < state.count; i++) {
		const struct transfer *transfer = &state.transfers[i];

		fates[transfer->fate]++;
		if ((transfer->fate == DONE || transfer->fate == REFUSED) && transfer->found != transfer->told)
			sim_fail(sim, "transfer %u ends at %ld in its journal, but at %ld by its reply (0: not run)",
			    i, transfer->found, transfer->told);
	}
	if (sim->verbose)
		printf("%u transfers were acknowledged, %u refused, %u in doubt and %u not answered\n", fates[DONE],
		    fates[REFUSED], fates[UNKNOWN], fates[SENT]);
}
