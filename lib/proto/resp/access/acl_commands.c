/* acl_commands.c - the subcommands of ACL. They show this node's users, which only its users file defines. */
#include <stdio.h>

#include "proto/resp/access/categories.h"
#include "proto/resp/access/permit.h"

enum { WORK_PER_USER = 64, LOG_ENTRIES_BY_DEFAULT = 10, PASSWORD_BITS_BY_DEFAULT = 256, PASSWORD_BITS_MAX = 4096 };

#define LOAD_PATIENCE_NS (10 * NS_PER_SEC)

/* --- users ------------------------------------------------------------------------------------ */

void
resp_compose_acl_whoami(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_bulk(&c->out, stream_user(c->reply->facts)->name);
}

/* ACL LIST and USERS. */
void
resp_compose_acl_list(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	const struct acl_users *users = facts->acl ? acl_users(facts->acl) : NULL;
	const bool has_rules = run->command->verb == RESP_ACL_LIST;

	resp_array(&c->out, users ? users->count : 1);
	if (!users)
		resp_bulk_text(&c->out, !has_rules ? "default" : facts->password ?
		    "user default on sanitize-payload ~* &* +@all" :
		    "user default on nopass sanitize-payload ~* &* +@all");
	for (uint32_t i = 0; users && i < users->count; i++) {
		resp_bulk(&c->out, has_rules ? users->list[i].line : users->list[i].name);
		c->reply->work += WORK_PER_USER + users->list[i].line.len;
	}
}

static void
put_field(struct resp_compose *c, const char *name, struct view value)
{
	resp_bulk_text(&c->out, name);
	resp_bulk(&c->out, value);
}

static void
put_login(struct resp_compose *c, const struct acl_user *user)
{
	const bool needs_none = c->reply->facts->acl ? user->needs_no_password : !c->reply->facts->password;
	char hash[2 * SEAL_SHA256_LEN + 1];

	resp_bulk_text(&c->out, "flags");
	resp_set(c, 2 + (uint64_t)needs_none);
	resp_bulk_text(&c->out, user->is_on ? "on" : "off");
	if (needs_none)
		resp_bulk_text(&c->out, "nopass");
	resp_bulk_text(&c->out, user->skips_sanitizing ? "skip-sanitize-payload" : "sanitize-payload");
	resp_bulk_text(&c->out, "passwords");
	resp_array(&c->out, user->password_count);
	for (uint32_t i = 0; i < user->password_count; i++) {
		seal_hex(user->passwords[i].sha256, SEAL_SHA256_LEN, hash);
		resp_bulk_text(&c->out, hash);
	}
}

/* The field "databases" is Valkey's. Clients of Redis do not expect it, so only a user who needs it has it. */
void
resp_compose_acl_getuser(struct resp_compose *c, const struct resp_run *run)
{
	const struct acl_user *user;
	struct resp_args args;

	resp_args_of(c, run, &args);
	user = stream_find_user(c->reply->facts, args.at[2]);
	if (!user) {
		resp_null(c);
		return;
	}
	resp_map(c, 6 + (uint64_t)(user->databases_text.len > 0));
	put_login(c, user);
	put_field(c, "commands", user->commands_text);
	put_field(c, "keys", user->keys_text);
	put_field(c, "channels", user->channels_text);
	if (user->databases_text.len > 0)
		put_field(c, "databases",
		    resp_is(user->databases_text, "resetdbs") ? view_text("") : user->databases_text);
	resp_bulk_text(&c->out, "selectors");
	resp_array(&c->out, 0);
}

void
resp_parse_acl_refused(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_ACL_READ_ONLY);
}

/* --- CAT, GENPASS, DRYRUN --------------------------------------------------------------------- */

/* CAT, GENPASS and LOG have one optional argument. */
void
resp_parse_acl_optional(struct resp_parse *p)
{
	resp_refuse(p, p->args.count > 3 ? RESP_REPLY_SUB_ARITY : RESP_REPLY_COMPOSED);
}

static void
refuse_name(struct resp_compose *c, const char *before, struct view name, const char *behind)
{
	resp_format(&c->out, "-ERR %s '", before);
	resp_sent(&c->out, name, 128);
	resp_format(&c->out, "'%s\r\n", behind);
}

static void
put_commands_of(struct resp_compose *c, enum acl_category category)
{
	uint32_t count = 0;

	for (enum resp_verb verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++)
		count += resp_categories(resp_command(verb)) >> category & 1;
	resp_array(&c->out, count);
	for (enum resp_verb verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++)
		if (resp_categories(resp_command(verb)) >> category & 1)
			resp_bulk_text(&c->out, resp_command(verb)->name);
}

void
resp_compose_acl_cat(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (args.count == 2) {
		resp_array(&c->out, ACL_CATEGORY_COUNT);
		for (enum acl_category category = 0; category < ACL_CATEGORY_COUNT; category++)
			resp_bulk_text(&c->out, acl_category_name(category));
	} else if (acl_category_find(args.at[2]) == ACL_CATEGORY_COUNT) {
		refuse_name(c, "Unknown category", args.at[2], "");
	} else {
		put_commands_of(c, acl_category_find(args.at[2]));
	}
}

void
resp_compose_acl_genpass(struct resp_compose *c, const struct resp_run *run)
{
	int64_t bits = PASSWORD_BITS_BY_DEFAULT;
	uint8_t bytes[PASSWORD_BITS_MAX / 8];
	char digits[2 * sizeof bytes + 1];
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (args.count == 3 && !resp_number(args.at[2], &bits)) {
		resp_reply(c, RESP_REPLY_NOT_INTEGER);
	} else if (bits < 1 || bits > PASSWORD_BITS_MAX) {
		resp_reply(c, RESP_REPLY_GENPASS_BITS);
	} else {
		seal_random(bytes, (size_t)(bits + 7) / 8);
		seal_hex(bytes, (size_t)(bits + 7) / 8, digits);
		resp_bulk(&c->out, view_of(digits, (uint32_t)(bits + 3) / 4));
	}
}

/* The arguments from number `first` on, as a command of their own. Walking needs only their places in the text. */
static void
shift_args(const struct resp_args *args, uint32_t first, struct resp_args *rest)
{
	struct resp_walk walk = resp_walk_from(args, first);

	*rest = (struct resp_args){ .text = args->text, .count = args->count - first, .is_inline = args->is_inline };
	while (rest->held < RESP_ARGS_HELD && resp_walk_next(&walk, &rest->at[rest->held]))
		rest->held++;
}

static void
put_verdict(struct resp_compose *c, const struct acl_user *user, struct acl_denial denial)
{
	static const char *const words[ACL_REASON_COUNT][2] = { [ACL_COMMAND] = { "run the '", "' command" },
		[ACL_KEY] = { "access the '", "' key" }, [ACL_CHANNEL] = { "access the '", "' channel" },
		[ACL_DATABASE] = { "access database ", "" } };
	char head[ACL_NAME_MAX + 64];
	int len;

	if (denial.reason == ACL_ALLOWED) {
		resp_reply(c, RESP_REPLY_OK);
		return;
	}
	len = snprintf(head, sizeof head, "User %.*s has no permissions to %s", (int)user->name.len,
	    (const char *)user->name.data, words[denial.reason][0]);
	resp_format(&c->out, "$%zu\r\n%s", (size_t)len + denial.object.len + strlen(words[denial.reason][1]), head);
	resp_put(&c->out, denial.object.data, denial.object.len);
	resp_format(&c->out, "%s\r\n", words[denial.reason][1]);
}

void
resp_compose_acl_dryrun(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_question question = { .rules = &c->reply->facts->databases, .database = c->state->database };
	const struct resp_command *container;
	struct resp_args args, asked;

	resp_args_of(c, run, &args);
	shift_args(&args, 3, &asked);
	question.user = stream_find_user(c->reply->facts, args.at[2]);
	question.command = resp_command_find(asked.at, asked.held, &container);
	question.args = &asked;
	if (!question.user)
		refuse_name(c, "User", args.at[2], " not found");
	else if (!question.command)
		refuse_name(c, "Command", args.at[3], " not found");
	else if (!resp_command_arity(question.command, asked.count))
		refuse_name(c, "wrong number of arguments for", view_text(question.command->name), " command");
	else
		put_verdict(c, question.user, resp_judge(&question));
}

/* --- LOG -------------------------------------------------------------------------------------- */

static void
put_number(struct resp_compose *c, const char *name, uint64_t number)
{
	resp_bulk_text(&c->out, name);
	resp_integer(&c->out, (int64_t)number);
}

static void
put_entry(struct resp_compose *c, const struct acl_log_entry *entry)
{
	static const char *const contexts[] = { [ACL_TOP_LEVEL] = "toplevel", [ACL_IN_MULTI] = "multi",
		[ACL_IN_SCRIPT] = "lua" };
	const uint64_t date_ms = now_date_of(c->reply->now, c->reply->now->wall_ms);
	char age[32];

	snprintf(age, sizeof age, "%.3f",
	    date_ms > entry->updated_ms ? (double)(date_ms - entry->updated_ms) / MS_PER_SEC : 0);
	resp_map(c, 10);
	put_number(c, "count", entry->count);
	put_field(c, "reason", view_text(acl_reason_name(entry->reason)));
	put_field(c, "context", view_text(contexts[entry->context]));
	put_field(c, "object", view_of(entry->object, entry->object_len));
	put_field(c, "username", view_of(entry->user, entry->user_len));
	resp_bulk_text(&c->out, "age-seconds");
	if (c->resp3)
		resp_format(&c->out, ",%s\r\n", age);
	else
		resp_bulk_text(&c->out, age);
	put_field(c, "client-info", view_of(entry->client, entry->client_len));
	put_number(c, "entry-id", entry->id);
	put_number(c, "timestamp-created", entry->created_ms);
	put_number(c, "timestamp-last-updated", entry->updated_ms);
}

/* Other workers change the log meanwhile, so the number of entries is known only afterwards. */
static void
put_entries(struct resp_compose *c, struct acl_log *log, int64_t wanted)
{
	struct resp_compose entries = { .reply = c->reply, .resp3 = c->resp3 };
	struct acl_log_entry entry;
	struct outq queue = { 0 };
	uint32_t count = 0;

	resp_out_begin(&entries.out, c->reply->blocks, &queue);
	for (; log && count < wanted && acl_log_read(log, count, &entry); count++)
		put_entry(&entries, &entry);
	c->reply->work += count * sizeof entry;
	resp_put_gathered(c, &entries.out, count);
}

void
resp_compose_acl_log(struct resp_compose *c, const struct resp_run *run)
{
	struct acl_log *log = c->reply->facts->acl ? &c->reply->facts->acl->log : NULL;
	int64_t wanted = LOG_ENTRIES_BY_DEFAULT;
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (args.count == 3 && resp_is(args.at[2], "reset")) {
		if (log)
			acl_log_clear(log);
		resp_reply(c, RESP_REPLY_OK);
	} else if (args.count == 3 && !resp_number(args.at[2], &wanted)) {
		resp_reply(c, RESP_REPLY_NOT_INTEGER);
	} else {
		put_entries(c, log, wanted);
	}
}

/* --- LOAD ------------------------------------------------------------------------------------- */

/* It goes on, and looks for its answer in each pass. `cursor` is its ticket, and `sum` the time when it gives up. */
void
resp_parse_acl_load(struct resp_parse *p)
{
	struct acl *acl = p->pass->facts->acl;

	if (!acl) {
		resp_refuse(p, RESP_REPLY_NO_USERS_FILE);
	} else if (!resp_goes_on(p)) {
		resp_go_on(p);
	} else if (!resp_is_over(p)) {
		if (p->state->memory->cursor == 0) {
			p->state->memory->cursor = ++acl->loads.asked;
			p->state->memory->sum = p->pass->now->mono_ns + LOAD_PATIENCE_NS;
		}
		resp_parse_alone(p);
	}
}

void
resp_compose_acl_load(struct resp_compose *c, const struct resp_run *run)
{
	struct acl_loads *loads = &c->reply->facts->acl->loads;
	struct resp_memory *memory = c->state->memory;
	struct error error = { STATUS_INVALID, "the node has not read its users file in time" };

	(void)run;
	if (loads->done >= memory->cursor) {
		spin_lock(&loads->lock);
		error = loads->error;
		spin_unlock(&loads->lock);
	} else if (c->reply->now->mono_ns < memory->sum) {
		resp_postpone_reply(c);
		return;
	}
	memory->finished = true;
	if (error.status == STATUS_OK)
		resp_reply(c, RESP_REPLY_OK);
	else
		resp_format(&c->out, "-ERR %s. The former users stay\r\n", error.text);
}
