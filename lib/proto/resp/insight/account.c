#include "proto/resp/insight/account.h"

#include "base/check.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/delegate/step_text.h"
#include "proto/resp/insight/script_calls.h"
#include "proto/resp/keys.h"

/* An error that fits into this room is still in the output's buffer when its composer returns. */
enum { ERROR_ROOM = 1024 };

_Static_assert((int)RESP_VERB_COUNT <= (int)COMMAND_VERBS_MAX, "each command has its figures");

/* --- records ---------------------------------------------------------------------------------- */

static void
begin_record(const struct resp_compose *c, struct command_record *record)
{
	const struct stream_facts *facts = c->reply->facts;

	record_begin(record, now_date_of(c->reply->now, c->reply->now->wall_ms), facts->client->peer.ip,
	    facts->client->peer.port, resp_client_name(c->reply->state));
	record->database = (uint16_t)database_number(&facts->databases, c->state->database);
}

static bool
mentions(struct view name, const char *word)
{
	const uint32_t len = (uint32_t)strlen(word);

	for (uint32_t at = 0; at + len <= name.len && at < RECORD_ARG_KEPT; at++)
		if (resp_is(view_of(name.data + at, len), word))
			return true;
	return false;
}

/* The command may be malformed, so nothing here relies on an argument's place. */
static bool
is_secret(const struct resp_command *command, const struct resp_args *args, uint32_t i)
{
	if (command->verb == RESP_HELLO)
		return (i >= 2 && resp_is(args->at[i - 1], "auth")) || (i >= 3 && resp_is(args->at[i - 2], "auth"));
	if (command->verb == RESP_ACL_SETUSER)
		return i >= 2;
	if (command->verb == RESP_CONFIG_SET)
		return i >= 3 && (mentions(args->at[i - 1], "pass") || mentions(args->at[i - 1], "auth"));
	return command->verb == RESP_AUTH && i > 0;
}

static void
add_arguments(struct command_record *record, const struct resp_command *command, const struct resp_args *args)
{
	_Static_assert((int)RECORD_ARGS_MAX <= (int)RESP_ARGS_HELD, "a record needs no other arguments");

	for (uint32_t i = 0; i < args->held; i++)
		if (!record_add(record, is_secret(command, args, i) ? view_text("(redacted)") : args->at[i],
		    args->count - i))
			return;
}

/* A large value and a very long command are never whole in the input. Their last requests have keys and values. */
static void
add_requests(struct command_record *record, const struct resp_run *run)
{
	uint32_t left = 0;
	bool has_room = record_add(record, view_text(run->command->name), 1);

	for (uint32_t i = 0; i < run->count; i++)
		left += run->requests[i].op == OP_SET ? 2 : op_has_key(run->requests[i].op);
	for (const struct request *request = run->requests; left > 0 && has_room; request++) {
		if (!op_has_key(request->op))
			continue;
		has_room = record_add(record, key_name(request->key), left--);
		if (!has_room || request->op != OP_SET)
			continue;
		/* A large value may have been received into an item, which the store can have freed by now. */
		has_room = record_add(record,
		    request->value.len < STREAM_BODY_MIN ? request->value : view_of(NULL, request->value.len), left--);
	}
}

static void
make_record(struct resp_compose *c, const struct resp_run *run, struct command_record *record)
{
	const struct resp_command *container;
	struct resp_args args;

	begin_record(c, record);
	resp_args_of(c, run, &args);
	if (resp_command_find(args.at, args.held, &container) == run->command)
		add_arguments(record, run->command, &args);
	else
		add_requests(record, run);
}

/* --- transactions ----------------------------------------------------------------------------- */

static bool
is_executed_transaction(const struct resp_run *run)
{
	return run->command->verb == RESP_EXEC && op_is_delegated(run->requests->op) &&
	    run->responses->status == OP_STATUS_OK;
}

/* As the client has sent them. */
static struct view
queued_commands(const struct resp_memory *memory, const struct resp_run *run)
{
	return run->requests->local == RESP_REPLY_SINGLE ? delegation_of(run->requests).commands :
	    view_of(memory->text.bytes, memory->text.len);
}

static void
count_queued(struct resp_compose *c, const struct resp_memory *memory, const struct resp_run *run, uint64_t ns)
{
	const struct stream_facts *facts = c->reply->facts;
	const uint32_t count = delegation_of(run->requests).command_count;
	const uint64_t share_ns = count > 0 ? ns / count : 0;
	struct view text = queued_commands(memory, run), calls = resp_calls_of(run->responses);
	struct command_record record;
	struct resp_args args;
	uint32_t scripts = 0;

	/* Commands that were delegated from the input are the preceding requests, so only monitors need their text. */
	if (run->requests->local == RESP_REPLY_SINGLE && !meter_has_monitors(&facts->meter)) {
		CHECK(run->requests - c->reply->requests >= count);
		for (const struct request *queued = run->requests - count; queued < run->requests; queued++)
			resp_count_call(c, queued->verb, share_ns);
		return;
	}
	for (const struct resp_command *command; (command = resp_next_queued(&text, &args)) != NULL;) {
		if (memory->splice && !resp_is_in_step(&memory->survey, facts, command)) /* it counts when it runs */
			continue;
		resp_count_call(c, command->verb, share_ns);
		if (!meter_has_monitors(&facts->meter))
			continue;
		begin_record(c, &record);
		add_arguments(&record, command, &args);
		insight_show(facts->meter.node, facts->worker, &record);
		if (command->flags & RESP_FLAG_SCRIPT)
			script_calls_show(c->reply, &calls, ++scripts);
	}
}

/* "EXEC" alone would not say what was slow, so each command follows with its first key. */
static void
add_queued(struct command_record *record, const struct resp_memory *memory, const struct resp_run *run)
{
	struct view text = queued_commands(memory, run);
	uint32_t left = delegation_of(run->requests).command_count;
	struct resp_args args;

	for (const struct resp_command *command; (command = resp_next_queued(&text, &args)) != NULL; left--) {
		const struct view key = resp_any_key(command, &args);
		uint8_t room[RESP_VERB_NAME_SIZE + RESP_KEY_LEN_MAX];
		struct writer out = writer_of(room, sizeof room);

		writer_text(&out, command->name);
		if (key.len > 0) {
			writer_u8(&out, ' ');
			writer_bytes(&out, key.data, key.len);
		}
		if (!record_add(record, view_of(room, (uint32_t)(out.at - room)), left))
			return;
	}
}

/* --- the end of a command --------------------------------------------------------------------- */

static void
note_record(struct resp_compose *c, const struct resp_command *command, struct command_record *record, uint64_t ns)
{
	const struct stream_facts *facts = c->reply->facts;

	record->duration_us = ns / NS_PER_US;
	insight_note_slow(facts->meter.node, record);
	insight_note_spike(facts->meter.node, c->reply->now,
	    command->flags & RESP_FLAG_FAST ? SPIKE_FAST_COMMAND : SPIKE_COMMAND, ns);
}

static void __attribute__((noinline))
show_command(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	const uint32_t flags = run->command->flags;
	struct command_record record;

	CHECK(!(run->requests->text_at & RESP_IN_TEXT) || c->state->memory);
	/* A blocking command is shown when it arrives. Its further tries come from the connection's text. */
	if ((flags & RESP_FLAG_ADMIN) || ((flags & RESP_FLAG_BLOCKING) && (run->requests->text_at & RESP_IN_TEXT) &&
	    !c->state->memory->text_is_queue))
		return;
	make_record(c, run, &record);
	insight_show(facts->meter.node, facts->worker, &record);
	if ((flags & RESP_FLAG_SCRIPT) && run->requests->local == RESP_REPLY_SINGLE) {
		struct view calls = resp_calls_of(run->responses);

		script_calls_show(c->reply, &calls, 1);
	}
}

static void __attribute__((noinline))
record_command(struct resp_compose *c, const struct resp_run *run, uint64_t ns, struct resp_open_account *open)
{
	struct command_record record;
	uint8_t room[RECORD_SIZE];
	struct view bytes;

	make_record(c, run, &record);
	if (is_executed_transaction(run))
		add_queued(&record, c->state->memory, run);
	if (!open) {
		note_record(c, run->command, &record, ns);
		return;
	}
	*open = (struct resp_open_account){ .ns = ns, .verb = run->command->verb };
	bytes = record_encode(&record, room);
	resp_piece_add(&open->record, c->reply->blocks, bytes.data, bytes.len);
}

void
resp_account_close(struct resp_compose *c, const struct resp_open_account *open)
{
	struct reader in = resp_piece_reader(&open->record);
	struct command_record record;

	resp_count_call(c, open->verb, open->ns);
	if (open->ns >= c->reply->facts->meter.notable_ns && record_read(&in, &record))
		note_record(c, resp_command(open->verb), &record, open->ns);
}

/* --- one run ---------------------------------------------------------------------------------- */

struct resp_account
resp_account_begin(struct resp_compose *c)
{
	if (RESP_OUT_SIZE - c->out.used < ERROR_ROOM)
		resp_flush(&c->out);
	return (struct resp_account){ meter_clock(&c->reply->facts->meter), c->out.queue->len, c->out.used };
}

/* The beginning of the run's reply; empty if it has none, or a long one that is not an owner's. */
static struct view
find_reply(const struct resp_compose *c, const struct resp_run *run, const struct resp_account *account)
{
	if (c->out.queue->len == account->queued && c->out.used >= account->used)
		return view_of(c->out.bytes + account->used, c->out.used - account->used);
	return run->requests->local == RESP_REPLY_SINGLE && run->command->verb != RESP_EXEC ? run->responses->value :
	    view_of(NULL, 0);
}

static bool
is_rejected(const struct resp_run *run)
{
	const enum resp_reply_code code = run->requests->local;

	return code == RESP_REPLY_ARITY || code == RESP_REPLY_NO_AUTH || code == RESP_REPLY_MOVED ||
	    code == RESP_REPLY_SILENT || code == RESP_REPLY_DENIED;
}

/* Whether no later pass has more of this command. */
static bool
is_complete(const struct resp_compose *c, const struct resp_run *run, const struct resp_account *account)
{
	const struct resp_memory *memory = c->state->memory;

	if (run->part)
		return run->last;
	if (!memory || c->out.queue->len != account->queued || c->out.used != account->used)
		return true;
	if (run->requests->local == RESP_REPLY_DELEGATED)
		return memory->splice || !resp_text_left(memory); /* otherwise it has fallen back */
	return memory->going != run->command->verb || memory->finished;
}

static uint64_t
measure_run(const struct resp_compose *c, const struct resp_run *run, const struct resp_account *account)
{
	const struct insight_meter *meter = &c->reply->facts->meter;
	const uint64_t ns = meter_since(meter, account->began_ns) + run->count * meter->share_ns;

	if (op_is_delegated(run->requests->op))
		return ns + run->responses->version;
	return run->requests->op == OP_KEYS ? ns + c->reply->waited_ns : ns;
}

void
resp_account_end(struct resp_compose *c, const struct resp_run *run, const struct resp_account *account,
    struct resp_open_account *open)
{
	const struct insight_meter *meter = &c->reply->facts->meter;
	const struct view reply = open ? view_of(NULL, 0) : find_reply(c, run, account);
	const bool has_failed = reply.len > 0 && reply.data[0] == '-';
	struct resp_memory *memory = c->state->memory;
	uint64_t ns;

	if (has_failed)
		command_stats_add_error(meter->stats, view_after(reply, 1));
	if (!run->command || run->requests->local == RESP_REPLY_QUEUED ||
	    run->requests->local == RESP_REPLY_UNKNOWN_SUB)
		return;
	if (is_rejected(run)) {
		counters_bump(&meter->stats->commands[run->command->verb].rejected, 1);
		return;
	}
	ns = measure_run(c, run, account) + (memory ? memory->spent_ns : 0);
	if (!open && !is_complete(c, run, account)) {
		if (memory && !(run->command->flags & RESP_FLAG_BLOCKING)) /* hours of polls would add up */
			memory->spent_ns = ns;
		if ((run->command->flags & RESP_FLAG_BLOCKING) && meter_has_monitors(meter))
			show_command(c, run);
		return;
	}
	if (memory)
		memory->spent_ns = 0;
	if (has_failed)
		counters_bump(&meter->stats->commands[run->command->verb].failed, 1);
	if (is_executed_transaction(run)) {
		CHECK(memory); /* it has had the queue */
		count_queued(c, memory, run, ns);
	}
	if (meter_has_monitors(meter))
		show_command(c, run);
	if (!open)
		resp_count_call(c, run->command->verb, ns);
	if (open || ns >= meter->notable_ns)
		record_command(c, run, ns, open);
}
