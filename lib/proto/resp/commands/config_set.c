/*
 * config_set.c - CONFIG SET, REWRITE and RESETSTAT.
 *
 * A live setting (insight/insight.h) changes on this node, until its configuration is reloaded. notify-keyspace-events
 * changes for the whole cluster. Its letters are added to those of the node's own setting, on which other programs may
 * rely. Either all settings of a command change, or none.
 */
#include "proto/resp/commands/config.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/commands/share.h"
#include "pubsub/keyspace.h"

enum { MEMORY_MIN = 16 << 20 }; /* that of the setting memory */

/* Why a setting was refused: `client_flags` of the request, whose `offset` is the argument with the name. */
enum objection {
	OBJECTION_NONE, OBJECTION_UNKNOWN, OBJECTION_TWICE, OBJECTION_FIXED, OBJECTION_NO_NUMBER, OBJECTION_RANGE,
	OBJECTION_NO_SIZE, OBJECTION_MEMORY, OBJECTION_LOG_LEVEL,
};

struct changes {
	uint32_t live; /* a bit for each enum live_setting */
	int64_t values[LIVE_SETTINGS];
	uint32_t memory_at, events_at; /* the arguments with these names, or 0 */
};

uint32_t
resp_keyspace_events(const struct stream_facts *facts)
{
	return facts->keyspace_events | (facts->pubsub ? broker_client_events(facts->pubsub->broker) : 0);
}

/* Returns COMPOSED if the flags are to be set, and else the reply. */
static enum resp_reply_code
judge_letters(const struct stream_facts *facts, struct view letters, uint32_t *flags)
{
	if (!keyspace_flags_parse(letters, flags))
		return RESP_REPLY_KEYSPACE_LETTERS;
	if (*flags == 0 && facts->keyspace_events != 0)
		return RESP_REPLY_KEYSPACE_CONFIGURED;
	if (facts->pubsub && (!facts->clustered || facts->condition == NODE_SERVING))
		return RESP_REPLY_COMPOSED;
	if (!(*flags & ~facts->keyspace_events) && resp_keyspace_events(facts) == facts->keyspace_events)
		return RESP_REPLY_OK;
	if (facts->condition != NODE_SERVING)
		return resp_condition_error(facts);
	return RESP_REPLY_NO_PUBSUB;
}

/* --- values ----------------------------------------------------------------------------------- */

/* As in Redis, "1k" is 1000 bytes, and "1kb" is 1024. */
static bool
read_size(struct view text, int64_t *bytes)
{
	static const struct {
		const char *name;
		int64_t bytes;
	} units[] = { { "", 1 }, { "b", 1 }, { "k", 1000 }, { "kb", 1 << 10 }, { "m", 1000000 }, { "mb", 1 << 20 },
		{ "g", 1000000000 }, { "gb", 1 << 30 } };
	uint32_t digits = 0;

	while (digits < text.len && text.data[digits] >= '0' && text.data[digits] <= '9')
		digits++;
	for (uint32_t i = 0; i < sizeof units / sizeof *units; i++)
		if (resp_is(view_after(text, digits), units[i].name))
			return resp_number(view_of(text.data, digits), bytes) &&
			    !__builtin_mul_overflow(*bytes, units[i].bytes, bytes);
	return false;
}

/* Errors are always logged. */
static bool
read_log_level(struct view text, int64_t *level)
{
	static const char *const names[] = { "nothing", "warning", "notice", "debug" };

	for (*level = 0; *level < 4; ++*level)
		if (resp_is(resp_is(text, "verbose") ? view_text("debug") : text, names[*level]))
			return true;
	return false;
}

static enum objection
read_value(const struct resp_setting *setting, struct view text, int64_t *value)
{
	if (setting->kind == SETTING_LOG_LEVEL)
		return read_log_level(text, value) ? OBJECTION_NONE : OBJECTION_LOG_LEVEL;
	if (setting->kind == SETTING_MEMORY)
		return !read_size(text, value) ? OBJECTION_NO_SIZE : *value < MEMORY_MIN ? OBJECTION_MEMORY :
		    OBJECTION_NONE;
	return !resp_number(text, value) ? OBJECTION_NO_NUMBER : *value < setting->least ? OBJECTION_RANGE :
	    OBJECTION_NONE;
}

static enum objection
read_change(const struct resp_parse *p, uint32_t at, struct changes *changes)
{
	const struct resp_setting *setting = resp_setting_find(p->args.at[at]);
	char room[RESP_SETTING_SIZE];
	const char *present;

	if (!setting)
		return OBJECTION_UNKNOWN;
	for (uint32_t before = 2; before < at; before += 2)
		if (resp_is(p->args.at[before], setting->name))
			return OBJECTION_TWICE;
	if (setting->kind == SETTING_FIXED) {
		present = resp_setting_value(setting, p->pass->facts, room);
		return present && resp_is(p->args.at[at + 1], present) ? OBJECTION_NONE : OBJECTION_FIXED;
	}
	if (setting->kind == SETTING_EVENTS) {
		changes->events_at = at;
		return OBJECTION_NONE;
	}
	changes->live |= 1u << setting->live;
	changes->memory_at = setting->kind == SETTING_MEMORY ? at : changes->memory_at;
	return read_value(setting, p->args.at[at + 1], &changes->values[setting->live]);
}

/* --- the command ------------------------------------------------------------------------------ */

static void
refuse_setting(struct resp_parse *p, enum objection objection, uint32_t at)
{
	struct request *request = resp_request(p, OP_NONE);

	request->client_flags = objection;
	request->offset = at;
}

/* The store may refuse its budget, so that comes first. */
static void
apply_changes(struct resp_parse *p, const struct changes *changes)
{
	const struct stream_facts *facts = p->pass->facts;
	enum resp_reply_code events = RESP_REPLY_OK;
	uint32_t flags = 0;

	if (changes->events_at != 0)
		events = judge_letters(facts, p->args.at[changes->events_at + 1], &flags);
	if (events != RESP_REPLY_OK && events != RESP_REPLY_COMPOSED) {
		resp_refuse(p, events);
		return;
	}
	if (changes->memory_at != 0 &&
	    !(facts->resize && facts->resize(facts, (uint64_t)changes->values[LIVE_MEMORY]))) {
		refuse_setting(p, OBJECTION_MEMORY, changes->memory_at);
		return;
	}
	for (uint32_t setting = 0; setting < LIVE_SETTINGS; setting++)
		if (changes->live >> setting & 1)
			insight_set(facts->meter.node, setting, changes->values[setting]);
	facts->meter.node->set_by_client |= changes->live;
	if (events == RESP_REPLY_COMPOSED)
		broker_set_events(facts->pubsub->broker, flags, now_date_of(p->pass->now, p->pass->now->wall_ms));
	if (events == RESP_REPLY_COMPOSED && facts->clustered)
		resp_go_on(p);
	else
		resp_parse_alone(p);
}

void
resp_parse_config_set(struct resp_parse *p)
{
	struct changes changes = { 0 };

	if (resp_goes_on(p)) {
		resp_share(p, SHARED_KEYSPACE_EVENTS, view_of(NULL, 0), p->pass->facts->pubsub->broker->client_events);
		return;
	}
	if (p->args.count % 2 != 0 || p->args.count > p->args.held) {
		resp_refuse(p, RESP_REPLY_SYNTAX);
		return;
	}
	for (uint32_t at = 2; at < p->args.count; at += 2) {
		const enum objection objection = read_change(p, at, &changes);

		if (objection != OBJECTION_NONE) {
			refuse_setting(p, objection, at);
			return;
		}
	}
	/* Workers adopt settings when a round begins. And EXEC parses its first pass before its guards have held. */
	p->retry = p->pass->count > 0 || p->pass->is_ahead;
	p->pass->is_held |= p->pass->is_ahead;
	if (!p->retry)
		apply_changes(p, &changes);
}

static void
put_reason(struct resp_out *out, enum objection objection, const struct resp_setting *setting)
{
	static const char *const reasons[] = {
		[OBJECTION_TWICE] = "duplicate parameter",
		[OBJECTION_FIXED] = "can't set immutable config",
		[OBJECTION_NO_NUMBER] = "argument couldn't be parsed into an integer",
		[OBJECTION_NO_SIZE] = "argument must be a memory value",
		[OBJECTION_LOG_LEVEL] =
		    "argument(s) must be one of the following: debug, verbose, notice, warning, nothing",
		[OBJECTION_MEMORY] = ("it must be at least 16mb, hold the tables and protected keys, and not exceed "
		    "the setting memory that the node was started with"),
	};

	if (objection == OBJECTION_RANGE)
		resp_format(out, "argument must be between %lld and %lld inclusive", (long long)setting->least,
		    (long long)INT64_MAX);
	else if (objection == OBJECTION_FIXED && setting->ours)
		resp_format(out, "change the setting %s in the node's configuration", setting->ours);
	else
		resp_text(out, reasons[objection]);
}

void
resp_compose_config_set(struct resp_compose *c, const struct resp_run *run)
{
	const enum objection objection = run->requests->client_flags;
	struct resp_args args;
	struct view name;

	if (objection == OBJECTION_NONE) {
		resp_compose_shared(c, run);
		return;
	}
	resp_args_of(c, run, &args);
	name = args.at[run->requests->offset];
	resp_text(&c->out, objection == OBJECTION_UNKNOWN ?
	    "-ERR Unknown option or number of arguments for CONFIG SET - '" :
	    "-ERR CONFIG SET failed (possibly related to argument '");
	resp_sent(&c->out, name, 128);
	resp_text(&c->out, objection == OBJECTION_UNKNOWN ? "'" : "') - ");
	if (objection != OBJECTION_UNKNOWN)
		put_reason(&c->out, objection, resp_setting_find(name));
	resp_text(&c->out, "\r\n");
}

void
resp_parse_config_refused(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_REWRITE_REFUSED);
}
