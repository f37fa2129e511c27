#include "proto/resp/delegate/eval.h"

#include "base/check.h"
#include "proto/peer/feature.h"
#include "proto/resp/delegate/shebang.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/keys.h"
#include "proto/resp/length.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/script_cache.h"
#include "proto/resp/script_text.h"
#include "proto/resp/commands/share.h"
#include "proto/resp/writing.h"

enum { KEYS_ARG = 3 };

/* --- finding a script ------------------------------------------------------------------------- */

struct source {
	struct cached_script script;
	const uint8_t *text; /* NULL: it is in the cache */
};

void
resp_digest_text(const uint8_t sha1[RESP_SHA1_LEN], char digest[RESP_DIGEST_LEN])
{
	static const char digits[] = "0123456789abcdef";

	for (uint32_t i = 0; i < RESP_SHA1_LEN; i++) {
		digest[2 * i] = digits[sha1[i] >> 4];
		digest[2 * i + 1] = digits[sha1[i] & 15];
	}
}

static bool
find_by_digest(const struct stream_facts *facts, struct view digest, struct source *source)
{
	uint8_t *restrict sha1 = source->script.sha1;
	int all = 0;

	if (digest.len != RESP_DIGEST_LEN)
		return false;
	for (uint32_t i = 0; i < RESP_SHA1_LEN; i++) {
		const int high = resp_hex_digit(digest.data[2 * i]), low = resp_hex_digit(digest.data[2 * i + 1]);

		all |= high | low; /* no branch, so that the loop is vectorized */
		sha1[i] = (uint8_t)((unsigned)high << 4 | (unsigned)low);
	}
	source->text = NULL;
	return all >= 0 && script_cache_find(facts->scripts, &source->script);
}

static void
describe_text(const struct stream_facts *facts, struct view text, struct source *source)
{
	source->text = text.data;
	seal_sha1(text, source->script.sha1);
	if (!script_cache_find(facts->scripts, &source->script))
		source->script.is_known = facts->scripts_off && script_own_text(text, (char[SCRIPT_OWN_SIZE]){ 0 }) > 0;
	source->script.len = text.len;
}

static bool
is_by_digest(const struct resp_command *command)
{
	return command->verb == RESP_EVALSHA || command->verb == RESP_EVALSHA_RO;
}

static uint32_t
script_argument(const struct resp_command *command)
{
	return command->verb == RESP_SCRIPT_LOAD ? 2 : 1;
}

static bool
find_source(const struct stream_facts *facts, const struct resp_command *command, const struct resp_args *args,
    struct source *source)
{
	if (is_by_digest(command))
		return find_by_digest(facts, args->at[1], source);
	describe_text(facts, args->at[script_argument(command)], source);
	return true;
}

static bool
may_run(const struct stream_facts *facts, const struct source *source)
{
	return !facts->scripts_off || source->script.is_known;
}

static void
remember(const struct stream_facts *facts, const struct source *source)
{
	if (source->text && source->script.len <= VALUE_LEN_MAX && may_run(facts, source))
		script_cache_put(facts->scripts, &source->script, source->text);
}

bool
resp_declares_no_writes(const struct stream_pass *pass, const struct resp_command *command, struct view script)
{
	struct resp_piece text = { 0 };
	struct source source;
	bool declares;

	if (!is_by_digest(command))
		return shebang_parse(script).no_writes;
	declares = find_by_digest(pass->facts, script, &source) &&
	    resp_piece_reserve(&text, pass->blocks, source.script.len + 1) &&
	    script_cache_read(pass->facts->scripts, &source.script, text.bytes) &&
	    shebang_parse(view_of(text.bytes, source.script.len)).no_writes;
	resp_piece_give(&text, pass->blocks);
	return declares;
}

/* --- expanding -------------------------------------------------------------------------------- */

/* At least the length of the expanded command. */
static uint64_t
expanded_len(const struct resp_command *command, const struct resp_args *args, const struct source *source)
{
	return resp_single_len(args) + RESP_DIGEST_LEN + (source && is_by_digest(command) ? source->script.len : 0);
}

/* Returns false, and writes nothing, if the cache has just lost the script. */
static bool
put_source(struct writer *out, const struct stream_facts *facts, const struct source *source)
{
	struct writer to = *out;
	uint8_t *digest;

	resp_write_head(&to, '$', RESP_DIGEST_LEN + source->script.len);
	digest = writer_take(&to, RESP_DIGEST_LEN + source->script.len);
	CHECK(digest);
	resp_digest_text(source->script.sha1, (char *)digest);
	if (source->text)
		memcpy(digest + RESP_DIGEST_LEN, source->text, source->script.len);
	else if (!script_cache_read(facts->scripts, &source->script, digest + RESP_DIGEST_LEN))
		return false;
	writer_text(&to, "\r\n");
	*out = to;
	return true;
}

/* The piece has room for expanded_len(). `source` is NULL for an unknown script. */
static void
expand(struct resp_piece *piece, const struct stream_facts *facts, const struct resp_command *command,
    const struct resp_args *args, const struct source *source)
{
	struct writer out = writer_of(piece->bytes + piece->len, piece->size - piece->len);
	struct resp_walk walk = resp_walk_from(args, 0);
	struct view argument;

	resp_write_head(&out, '*', args->count);
	for (uint32_t i = 0; i < script_argument(command) && resp_walk_next(&walk, &argument); i++)
		resp_write_bulk(&out, argument);
	resp_walk_next(&walk, &argument);
	if (source && !may_run(facts, source))
		resp_write_bulk(&out, view_text("!"));
	else if (!source || !put_source(&out, facts, source))
		resp_write_bulk(&out, view_text(argument.len == RESP_DIGEST_LEN ? "?" : ""));
	if (!args->is_inline)
		writer_bytes(&out, args->text.data + walk.at, args->text.len - walk.at);
	while (args->is_inline && resp_walk_next(&walk, &argument))
		resp_write_bulk(&out, argument);
	CHECK(!out.failed);
	piece->len = (uint32_t)(out.at - piece->bytes);
}

/* --- in a transaction ------------------------------------------------------------------------- */

/* Further scripts enter the cache now, although the transaction may not run. */
static void
note_loaded(const struct stream_facts *facts, struct resp_queued_scripts *scripts, struct view text)
{
	struct source source;

	describe_text(facts, text, &source);
	if (scripts->count == QUEUED_SCRIPTS_MAX) {
		remember(facts, &source);
		scripts->is_flushed = false;
		return;
	}
	resp_digest_text(source.script.sha1, scripts->loaded[scripts->count].digest);
	scripts->loaded[scripts->count++].text = text;
}

void
resp_anticipate_scripts(const struct stream_facts *facts, struct resp_queued_scripts *scripts,
    const struct resp_command *command, const struct resp_args *args)
{
	if (command->verb == RESP_SCRIPT_LOAD && args->at[2].len <= VALUE_LEN_MAX)
		note_loaded(facts, scripts, args->at[2]);
	else if (command->verb == RESP_SCRIPT_FLUSH && resp_has_flush_options(args, 2))
		*scripts = (struct resp_queued_scripts){ .is_flushed = true };
}

static bool
find_queued_source(const struct stream_facts *facts, struct resp_queued_scripts *scripts,
    const struct resp_command *command, struct view script, struct source *source)
{
	if (!is_by_digest(command)) {
		describe_text(facts, script, source);
		remember(facts, source);
		if (scripts->is_flushed)
			note_loaded(facts, scripts, script);
		return true;
	}
	for (uint32_t i = 0; i < scripts->count; i++) {
		if (resp_is(script, scripts->loaded[i].digest)) {
			describe_text(facts, scripts->loaded[i].text, source);
			return true;
		}
	}
	return !scripts->is_flushed && find_by_digest(facts, script, source);
}

bool
resp_expand_queued(struct resp_parse *p, struct resp_queued_scripts *scripts, const struct resp_command *command,
    const struct resp_args *args)
{
	struct resp_piece *piece = &p->state->memory->expanded;
	struct source source;
	bool found;

	if (args->at[1].len > VALUE_LEN_MAX)
		return false;
	found = find_queued_source(p->pass->facts, scripts, command, args->at[1], &source);
	if (!resp_piece_demand(piece, p->pass, piece->len + expanded_len(command, args, found ? &source : NULL)))
		return false;
	expand(piece, p->pass->facts, command, args, found ? &source : NULL);
	return true;
}

/* --- delegating ------------------------------------------------------------------------------- */

/* Why the command at hand cannot run, or COMPOSED. */
static enum resp_reply_code
find_obstacle(const struct resp_parse *p, const struct resp_survey *survey, const struct source *source)
{
	if (!may_run(p->pass->facts, source))
		return RESP_REPLY_SCRIPTS_OFF;
	if (survey->crosses_slots)
		return RESP_REPLY_SCRIPT_CROSS_SLOT;
	return expanded_len(p->command, &p->args, source) > LONG_TEXT_MAX ?
	    RESP_REPLY_SCRIPT_TOO_LONG : RESP_REPLY_COMPOSED;
}

/* Interpreters know their compiled scripts by digests in lower case. A replayed SCRIPT FLUSH may share the pass. */
static bool
needs_expansion(const struct resp_parse *p, const struct source *source)
{
	const uint64_t lower_case = UINT64_MAX / 255 * 32;
	uint64_t all = lower_case;

	if (source->text || p->pass->facts->clustered || p->args.is_inline || p->replayed)
		return true;
	for (uint32_t at = 0; at < RESP_DIGEST_LEN; at += 8)
		all &= load_le64(p->args.at[1].data + at);
	return all != lower_case || !script_cache_is_plain_and_young(p->pass->facts->scripts, &source->script);
}

static void
delegate_script(struct resp_parse *p, const struct resp_survey *survey, const struct source *source)
{
	const bool expands = needs_expansion(p, source);
	struct view text = p->args.text;

	if (!resp_single_admit(p, expands ? expanded_len(p->command, &p->args, source) : 0))
		return;
	if (expands) {
		struct resp_piece *piece = &p->state->memory->expanded;
		const uint32_t start = piece->len;

		expand(piece, p->pass->facts, p->command, &p->args, source);
		text = view_of(piece->bytes + start, piece->len - start);
	}
	resp_delegate_single(p, survey, resp_any_key(p->command, &p->args), text);
	/* A loaded script is remembered when its reply is composed. For subscribers, see resp_parse_publish(). */
	p->stop |= p->command->verb == RESP_SCRIPT_LOAD || (p->state->mode & RESP_MODE_SUBSCRIBED);
}

/* `digest_len` is what the expansion has put in front of the script. */
static enum resp_reply_code
check_arguments(const struct resp_command *command, const struct resp_args *args, uint32_t digest_len, int64_t *keys)
{
	const uint32_t len = args->at[1].len;

	if (is_by_digest(command) && (digest_len > 0 ? len == 0 : len != RESP_DIGEST_LEN))
		return RESP_REPLY_NO_SCRIPT;
	if (len > VALUE_LEN_MAX + digest_len)
		return RESP_REPLY_SCRIPT_TOO_LONG;
	if (!resp_number(args->at[KEYS_ARG - 1], keys))
		return RESP_REPLY_NOT_INTEGER;
	if (*keys > (int64_t)args->count - KEYS_ARG)
		return RESP_REPLY_BAD_NUMKEYS;
	return *keys < 0 ? RESP_REPLY_NEGATIVE_NUMKEYS : RESP_REPLY_COMPOSED;
}

/* --- at the owner ----------------------------------------------------------------------------- */

enum resp_reply_code
resp_eval_read(const struct stream_facts *facts, const struct resp_command *command, const struct resp_args *args,
    struct resp_eval *eval)
{
	const struct view script = args->at[script_argument(command)];
	const bool only_compiles = command->verb == RESP_SCRIPT_LOAD;
	int64_t keys = 0;
	const enum resp_reply_code refusal =
	    only_compiles ? RESP_REPLY_COMPOSED : check_arguments(command, args, RESP_DIGEST_LEN, &keys);

	if (refusal != RESP_REPLY_COMPOSED)
		return refusal;
	if (script.len < RESP_DIGEST_LEN)
		return resp_is(script, "!") ? RESP_REPLY_SCRIPTS_OFF : RESP_REPLY_NO_SCRIPT;
	*eval = (struct resp_eval){ .digest = view_of(script.data, RESP_DIGEST_LEN),
		.text = view_after(script, RESP_DIGEST_LEN),
		.lacks_text = script.len == RESP_DIGEST_LEN && is_by_digest(command) && !facts->clustered,
		.read_only = resp_is_read_only_script(command), .only_compiles = only_compiles };
	if (!only_compiles) {
		eval->arguments = resp_walk_from(args, KEYS_ARG);
		eval->key_count = (uint32_t)keys;
		eval->value_count = args->count - KEYS_ARG - eval->key_count;
	}
	return RESP_REPLY_COMPOSED;
}

struct view
resp_script_text(const struct stream_facts *facts, struct view digest, uint8_t *room)
{
	struct source source;

	if (!find_by_digest(facts, digest, &source) || !script_cache_read(facts->scripts, &source.script, room))
		return view_of(NULL, 0);
	return view_of(room, source.script.len);
}

/* --- EVAL ------------------------------------------------------------------------------------- */

void
resp_parse_eval(struct resp_parse *p)
{
	int64_t keys;
	enum resp_reply_code refusal = check_arguments(p->command, &p->args, 0, &keys);
	struct resp_survey survey = { 0 };
	struct source source;

	if (refusal == RESP_REPLY_COMPOSED && !find_source(p->pass->facts, p->command, &p->args, &source))
		refusal = RESP_REPLY_NO_SCRIPT;
	if (refusal == RESP_REPLY_COMPOSED) {
		resp_survey_command(&survey, p);
		refusal = find_obstacle(p, &survey, &source);
	}
	if (refusal != RESP_REPLY_COMPOSED) {
		resp_refuse(p, refusal);
		return;
	}
	remember(p->pass->facts, &source);
	delegate_script(p, &survey, &source);
}

static enum resp_reply_code
describe_limit(uint64_t limit)
{
	static const uint16_t replies[] = { [STEP_LIMIT_WRITES] = RESP_REPLY_SCRIPT_WRITES,
		[STEP_LIMIT_WORK] = RESP_REPLY_SCRIPT_WORK, [STEP_LIMIT_MEMORY] = RESP_REPLY_SCRIPT_MEMORY,
		[STEP_LIMIT_DEPTH] = RESP_REPLY_SCRIPT_DEPTH, [STEP_LIMIT_REPLY] = RESP_REPLY_SCRIPT_REPLY,
		[STEP_LIMIT_DATA] = RESP_REPLY_SCRIPT_WORK, [STEP_LIMIT_COMMAND] = RESP_REPLY_SCRIPT_COMMAND,
		[STEP_LIMIT_KILLED] = RESP_REPLY_SCRIPT_KILLED };

	if (step_limit_is_bound(limit))
		return resp_bound_reply(limit, false);
	return limit > 0 && limit < sizeof replies / sizeof *replies ? replies[limit] : RESP_REPLY_FAILED;
}

/* --- SCRIPT ----------------------------------------------------------------------------------- */

void
resp_remember_script(const struct stream_facts *facts, struct view text)
{
	struct source source;

	describe_text(facts, text, &source);
	remember(facts, &source);
}

/* In a cluster the command goes on, and its `phase` says how far it is. */
enum { LOAD_COMPILES, LOAD_SHARES };

static void
compile(struct resp_parse *p)
{
	const struct resp_survey survey = { 0 };
	const bool goes_on = resp_goes_on(p);
	const struct request *last;
	enum resp_reply_code obstacle;
	struct source source;

	describe_text(p->pass->facts, p->args.at[2], &source);
	obstacle = find_obstacle(p, &survey, &source);
	if (obstacle != RESP_REPLY_COMPOSED)
		resp_refuse(p, obstacle);
	else
		delegate_script(p, &survey, &source);
	if (!goes_on || p->retry)
		return;
	last = &p->pass->requests[p->pass->count - 1];
	if (last->op == OP_NONE && last->local != RESP_REPLY_COMPOSED)
		resp_went_on(p);
}

void
resp_parse_script_load(struct resp_parse *p)
{
	if (!resp_goes_on(p) && p->pass->facts->ring)
		resp_go_on(p);
	else if (resp_goes_on(p) && p->state->memory->phase == LOAD_SHARES)
		resp_share(p, SHARED_SCRIPT, p->args.at[2], 0);
	else if (!resp_goes_on(p) || !resp_is_over(p))
		compile(p);
}

static bool
load_goes_on(const struct resp_compose *c, const struct resp_run *run)
{
	return (run->requests->text_at & RESP_IN_TEXT) && c->state->memory->going == RESP_SCRIPT_LOAD &&
	    run->requests->text_at - RESP_IN_TEXT == c->state->memory->text_at;
}

void
resp_compose_script_load(struct resp_compose *c, const struct resp_run *run)
{
	char digest[RESP_DIGEST_LEN];
	struct resp_args args;
	struct source source;

	if (load_goes_on(c, run) && c->state->memory->phase == LOAD_COMPILES) {
		c->state->memory->phase = LOAD_SHARES;
		resp_postpone_reply(c);
		return;
	}
	if (load_goes_on(c, run) && !resp_is_shared(c, run))
		return;
	resp_args_of(c, run, &args);
	describe_text(c->reply->facts, args.at[2], &source);
	remember(c->reply->facts, &source);
	resp_digest_text(source.script.sha1, digest);
	resp_bulk(&c->out, view_of(digest, sizeof digest));
}

static void
compose_outcome(struct resp_compose *c, const struct response *response)
{
	if (response->status == OP_STATUS_OVER_LIMIT)
		resp_reply(c, describe_limit(response->number));
	else if (response->status == OP_STATUS_BAD_REQUEST) /* an older node has just joined */
		resp_reply(c, RESP_REPLY_STALE);
	else if (!resp_failed(c, response))
		resp_put_delegated(c, response);
}

void
resp_compose_script(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;
	/* Clients load scripts when they connect, so a node that cannot serve keeps them unchecked. */
	const bool is_loaded = response->status == OP_STATUS_OK ? view_begins_with(response->value, view_text("$")) :
	    response->status != OP_STATUS_OVER_LIMIT;

	if (run->command->verb == RESP_SCRIPT_LOAD && is_loaded) {
		resp_compose_script_load(c, run);
		return;
	}
	if (load_goes_on(c, run))
		c->state->memory->finished = true;
	compose_outcome(c, response);
}

void
resp_compose_script_exists(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	struct resp_walk walk;
	struct source source;
	struct view digest;

	resp_args_of(c, run, &args);
	resp_array(&c->out, args.count - 2);
	for (walk = resp_walk_from(&args, 2); resp_walk_next(&walk, &digest);)
		resp_integer(&c->out, find_by_digest(c->reply->facts, digest, &source));
}

void
resp_parse_script_flush(struct resp_parse *p)
{
	const bool good = resp_has_flush_options(&p->args, 2);

	if (resp_goes_on(p)) {
		resp_share(p, SHARED_SCRIPT_FLUSH, view_of(NULL, 0), 0);
		return;
	}
	if (!p->replayed && !resp_delegation_has_room(p)) /* an earlier EVALSHA may still need its text */
		return;
	if (good)
		script_cache_clear(p->pass->facts->scripts);
	if (good && p->pass->facts->ring)
		resp_go_on(p);
	else
		resp_refuse(p, good ? RESP_REPLY_OK : RESP_REPLY_BAD_SCRIPT_FLUSH);
}
