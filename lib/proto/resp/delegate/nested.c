#include "proto/resp/delegate/nested.h"

#include "base/check.h"
#include "proto/resp/access/permit.h"
#include "proto/resp/database.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/keys.h"
#include "proto/resp/length.h"
#include "ring/slot.h"

void
resp_nested_init(struct resp_nested *nested, const struct stream_facts *node, struct blocks *blocks)
{
	nested->node = node;
	nested->blocks = blocks;
	nested->facts = (struct stream_facts){ .worker_count = 1, .one_writer = true, .non_atomic = NON_ATOMIC_ALL,
		.scripts_off = node->scripts_off, .pubsub = node->pubsub, .gaps = &nested->gaps };
}

static void
set_user(struct resp_nested *nested, uint64_t id)
{
	nested->facts.acl = id != 0 ? nested->node->acl : NULL;
	nested->facts.script_user = id;
}

void
resp_nested_open(struct resp_nested *nested, const struct now *now, uint8_t database,
    const struct delegation *delegation)
{
	struct resp_state *state = resp_state(&nested->state);
	const struct view text = delegation->commands;

	nested->now = now;
	nested->facts.databases = delegation->rules;
	nested->judges = false;
	set_user(nested, delegation->user);
	*state = (struct resp_state){ .opened = true, .mode = RESP_MODE_KNOWN | RESP_MODE_NESTED,
		.shown = delegation->resp3 ? RESP_SHOWN_3 : 0, .database = database };
	CHECK(resp_memory(state, nested->blocks));
	state->memory->text = (struct resp_piece){ .bytes = (uint8_t *)(uintptr_t)text.data, .len = text.len };
}

void
resp_nested_open_script(struct resp_nested *nested, struct resp_nested *caller)
{
	resp_nested_open(nested, caller->now, resp_state(&caller->state)->database,
	    &(struct delegation){ .rules = caller->facts.databases, .user = caller->facts.script_user });
	resp_state(&nested->state)->mode |= RESP_MODE_SCRIPT;
}

static struct resp_nested *
nested_of(const struct resp_parse *p)
{
	return (void *)((char *)p->pass->state - offsetof(struct resp_nested, state));
}

/* The replies of earlier commands must be composed in the former version. */
static bool
switch_version(struct resp_parse *p)
{
	if (p->args.count == 2 && resp_room(p, FRAME_OPS_MAX))
		p->state->shown = resp_is(p->args.at[1], "3") ? RESP_SHOWN_3 : 0;
	return p->args.count == 2;
}

/* The listings of earlier commands must be composed for the former user. */
static bool
switch_user(struct resp_parse *p)
{
	if (p->args.count != 2 || p->args.at[1].len != sizeof(uint64_t))
		return false;
	if (resp_room(p, FRAME_OPS_MAX)) {
		set_user(nested_of(p), load_le64(p->args.at[1].data));
		nested_of(p)->judges = true;
	}
	return true;
}

/* For the commands that step_text.h gives meanings of their own. Returns false for any other. */
static bool
parse_instruction(struct resp_parse *p)
{
	switch (p->command->verb) {
	case RESP_HELLO:
		return switch_version(p);
	case RESP_AUTH:
		return switch_user(p);
	case RESP_DBSIZE:
	case RESP_CLUSTER_GETKEYSINSLOT:
		resp_parse_nested_single(p);
		return true;
	default:
		return false;
	}
}

static bool
may_run(const struct resp_command *command, const struct stream_facts *node)
{
	if (resp_is_listing(command))
		return node->one_writer;
	return resp_is_flush(command) ? !node->clustered : command->verb == RESP_SCRIPT_LOAD;
}

bool
resp_nested_parse_command(struct resp_parse *p)
{
	if (!resp_may_delegate(p->command) && !may_run(p->command, nested_of(p)->node))
		return parse_instruction(p);
	if (nested_of(p)->judges && !resp_permits(p))
		resp_deny(p);
	else
		p->command->parse(p);
	nested_of(p)->calls->script += (p->command->flags & RESP_FLAG_SCRIPT) && !p->retry;
	return true;
}

/* All keys are checked first, so that no command is executed in part. */
static enum resp_reply_code
find_refusal(struct resp_parse *p, const struct resp_call_rules *rules)
{
	const struct resp_command *container, *command = resp_command_find(p->args.at, p->args.held, &container);
	enum resp_reply_code refusal;
	struct resp_keys keys;
	struct view key;

	p->command = command;
	if (!command)
		return RESP_REPLY_CALL_UNKNOWN;
	if (!resp_command_arity(command, p->args.count))
		return RESP_REPLY_CALL_ARITY;
	if (!resp_is_listing(command) &&
	    (!resp_may_delegate(command) || (command->flags & RESP_FLAG_SCRIPT) || command->verb == RESP_UNWATCH))
		return RESP_REPLY_CALL_FORBIDDEN;
	if (resp_is_long(&p->args) && (refusal = resp_length_refusal(command, p->args.longest)) !=
	    RESP_REPLY_COMPOSED)
		return refusal;
	if (p->pass->facts->script_user != 0 && !resp_permits(p))
		return RESP_REPLY_DENIED;
	if (resp_is_listing(command))
		return rules->all_keys ? RESP_REPLY_COMPOSED : RESP_REPLY_CALL_LISTING;
	if (rules->read_only && (command->flags & (RESP_FLAG_WRITE | RESP_FLAG_PUBLISH)))
		return RESP_REPLY_SCRIPT_READONLY;
	if (rules->all_keys)
		return RESP_REPLY_COMPOSED;
	for (keys = resp_keys_of(command, &p->args); resp_keys_next(&keys, &key);)
		if (slot_of_key(key) != rules->slot)
			return RESP_REPLY_CALL_CROSS_SLOT;
	return RESP_REPLY_COMPOSED;
}

void
resp_nested_call(struct resp_nested *nested, struct view text, const struct resp_call_rules *rules)
{
	struct resp_state *state = resp_state(&nested->state);

	state->memory->text = (struct resp_piece){ .bytes = (uint8_t *)(uintptr_t)text.data, .len = text.len };
	state->memory->text_at = 0;
	state->shown = rules->resp3 ? RESP_SHOWN_3 : 0;
	nested->rules = *rules;
}

void
resp_nested_parse_call(struct resp_parse *p)
{
	enum resp_reply_code refusal = find_refusal(p, &nested_of(p)->rules);

	if (refusal == RESP_REPLY_COMPOSED) {
		p->command->parse(p);
		script_calls_add(nested_of(p)->calls, p);
		return;
	}
	if (refusal == RESP_REPLY_DENIED) {
		resp_deny(p);
		return;
	}
	p->command = NULL;
	resp_refuse(p, refusal);
}

bool
resp_nested_permits(struct resp_nested *nested, struct view text)
{
	struct resp_question question = { stream_user(&nested->facts), &nested->facts.databases,
		.database = resp_state(&nested->state)->database };
	const struct resp_command *container;
	struct resp_hole hole;
	struct resp_args args;

	if (resp_read(text, NULL, &args, &hole) != RESP_WHOLE)
		return question.user->is_unrestricted;
	question.command = resp_command_find(args.at, args.held, &container);
	question.args = &args;
	CHECK(question.command);
	if (!resp_command_arity(question.command, args.count))
		return acl_allows_command(question.user, question.command->verb);
	return resp_judge(&question).reason == ACL_ALLOWED;
}

bool
resp_nested_parse(struct resp_nested *nested)
{
	struct stream_pass pass = { .now = nested->now, .state = &nested->state, .blocks = nested->blocks,
		.facts = &nested->facts, .requests = nested->requests };

	resp_parse_begin(&nested->parse, &pass);
	resp_parse_text(&nested->parse);
	nested->parse.pass = NULL;
	resp_prefix_keys(&pass);
	nested->count = pass.count;
	return !pass.close;
}

bool
resp_nested_is_boundary(const struct resp_nested *nested, uint32_t end)
{
	return end == nested->count || nested->requests[end].text_at != nested->requests[end - 1].text_at;
}

bool
resp_nested_compose(struct resp_nested *nested, uint32_t from, uint32_t end, int64_t *work_left)
{
	struct stream_reply reply = { .requests = nested->requests + from, .responses = nested->responses + from,
		.count = end - from, .now = nested->now, .state = &nested->state, .blocks = nested->blocks,
		.out = &nested->out, .facts = &nested->facts,
		.work_max = *work_left < UINT32_MAX ? (uint32_t)*work_left + 1 : UINT32_MAX };
	bool has_memory;

	CHECK(*work_left >= 0);
	nested->gaps.count = 0;
	has_memory = resp_compose_pass(&reply);
	*work_left = reply.unfinished ? -1 : *work_left - (int64_t)reply.work;
	return has_memory && *work_left >= 0;
}

void
resp_nested_close(struct resp_nested *nested)
{
	resp_state(&nested->state)->memory->text = (struct resp_piece){ 0 };
	resp_stream_protocol.release(&nested->state, nested->blocks);
	outq_clear(nested->blocks, &nested->out);
}
