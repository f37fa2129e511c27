/*
 * client_tracking.c - client-side caching: CLIENT TRACKING, CACHING, TRACKINGINFO and GETREDIR, and the invalidation
 * messages (proto/tracking.h).
 */
#include <stdlib.h>

#include "base/relief.h"
#include "proto/resp/resp.h"
#include "proto/resp/delegate/splice.h"
#include "proto/tracking.h"

#define CHANNEL "__redis__:invalidate"

/* --- CLIENT TRACKING ---------------------------------------------------------------- */

struct options {
	uint16_t mode;
	uint64_t redirect;
	uint32_t prefix_count;
	struct view *prefixes; /* NULL in the first reading, which only counts them */
};

static const struct {
	const char *word;
	enum tracking_mode mode;
} modes[] = {
	{ "bcast", TRACKING_BCAST },
	{ "optin", TRACKING_OPTIN },
	{ "optout", TRACKING_OPTOUT },
	{ "noloop", TRACKING_NOLOOP },
};

static enum resp_reply_code
read_redirect(const struct resp_compose *c, struct view arg, struct options *options)
{
	int64_t id;

	if (options->redirect != 0)
		return RESP_REPLY_REDIRECT_TWICE;
	if (!resp_number(arg, &id))
		return RESP_REPLY_NOT_INTEGER;
	if (id <= 0 || !stream_client_lives(c->reply->facts, (uint64_t)id))
		return RESP_REPLY_REDIRECT_NOBODY;
	options->redirect = (uint64_t)id;
	return RESP_REPLY_COMPOSED;
}

static enum resp_reply_code
read_option(const struct resp_compose *c, struct resp_walk *walk, struct view name, struct options *options)
{
	struct view arg;

	for (uint32_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
		if (resp_is(name, modes[i].word)) {
			options->mode |= modes[i].mode;
			return RESP_REPLY_COMPOSED;
		}
	}
	if (resp_is(name, "redirect") && resp_walk_next(walk, &arg))
		return options->prefixes ? RESP_REPLY_COMPOSED : read_redirect(c, arg, options);
	if (!resp_is(name, "prefix") || !resp_walk_next(walk, &arg))
		return RESP_REPLY_SYNTAX;
	if (options->prefixes)
		options->prefixes[options->prefix_count] = arg;
	options->prefix_count++;
	return RESP_REPLY_COMPOSED;
}

static enum resp_reply_code
read_options(const struct resp_compose *c, const struct resp_args *args, struct options *options)
{
	enum resp_reply_code code = RESP_REPLY_COMPOSED;
	struct view name;

	for (struct resp_walk walk = resp_walk_from(args, 3); code == RESP_REPLY_COMPOSED &&
	    resp_walk_next(&walk, &name);)
		code = read_option(c, &walk, name, options);
	return code;
}

/* Returns the error if the options conflict with each other or with the current tracking mode. */
static enum resp_reply_code
check_mode(const struct tracking *tracking, const struct options *options)
{
	uint16_t now = tracking->mode, next = options->mode;

	if (!(next & TRACKING_BCAST) && options->prefix_count > 0)
		return RESP_REPLY_PREFIX_ALONE;
	if ((now & TRACKING_ON) && ((now ^ next) & TRACKING_BCAST))
		return RESP_REPLY_BCAST_SWITCH;
	if ((next & TRACKING_BCAST) && (next & (TRACKING_OPTIN | TRACKING_OPTOUT)))
		return RESP_REPLY_BCAST_OPT;
	if ((next & TRACKING_OPTIN) && (next & TRACKING_OPTOUT))
		return RESP_REPLY_OPT_BOTH;
	if (((next & TRACKING_OPTIN) && (now & TRACKING_OPTOUT)) ||
	    ((next & TRACKING_OPTOUT) && (now & TRACKING_OPTIN)))
		return RESP_REPLY_OPT_SWITCH;
	return RESP_REPLY_COMPOSED;
}

static bool
overlap(struct view a, struct view b)
{
	return view_begins_with(a, b) || view_begins_with(b, a);
}

static void
refuse_overlap(struct resp_compose *c, struct view prefix, const char *with, struct view other)
{
	resp_text(&c->out, "-ERR Prefix '");
	resp_sent(&c->out, prefix, 128);
	resp_text(&c->out, "' overlaps with ");
	resp_text(&c->out, with);
	resp_text(&c->out, " prefix '");
	resp_sent(&c->out, other, 128);
	resp_text(&c->out, "'. Prefixes for a single client must not overlap.\r\n");
}

static int
compare_prefixes(const void *a, const void *b)
{
	return packed_byte_order(*(const struct view *)a, *(const struct view *)b);
}

/* The first existing prefix that overlaps this one, or TRACKING_NO_PREFIX. */
static uint32_t
find_overlap(const struct tracking *tracking, struct view prefix)
{
	const uint32_t found = tracking_has_empty_prefix(tracking) ? 0 : tracking_find_prefix(tracking, prefix);
	const uint32_t next = tracking_count_up_to(tracking, prefix);

	if (found != TRACKING_NO_PREFIX)
		return found;
	return next < tracking->prefix_count && overlap(tracking_prefix(tracking, next), prefix) ? next :
	    TRACKING_NO_PREFIX;
}

/* Composes the error if any do. Of several pairs, Redis may name another. */
static bool
prefixes_overlap(struct resp_compose *c, const struct tracking *tracking, const struct view *sorted, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const uint32_t existing = find_overlap(tracking, sorted[i]);

		if (existing != TRACKING_NO_PREFIX) {
			refuse_overlap(c, sorted[i], "an existing", tracking_prefix(tracking, existing));
			return true;
		}
		if (i + 1 < count && overlap(sorted[i], sorted[i + 1])) {
			const bool is_earlier = sorted[i].data < sorted[i + 1].data; /* in the command */

			refuse_overlap(c, sorted[i + !is_earlier], "another provided", sorted[i + is_earlier]);
			return true;
		}
	}
	return false;
}

/* These two return false after composing an error. */
static bool
add_sorted(struct resp_compose *c, struct tracking *tracking, const struct view *sorted, uint32_t count)
{
	const uint64_t len = tracking_len_with(tracking, sorted, count);

	if (len > TRACKING_PREFIXES_LEN_MAX)
		resp_reply(c, RESP_REPLY_PREFIXES_MANY);
	else if (!relief_allows_keeping(c->reply->blocks, (uint32_t)len))
		resp_reply(c, RESP_REPLY_KEEPS_TOO_MUCH);
	else if (tracking_add_prefixes(tracking, c->reply->blocks, sorted, count))
		return true;
	else
		resp_reply(c, RESP_REPLY_NO_BLOCK);
	return false;
}

/* BCAST without a prefix adds the empty prefix, which matches all keys. */
static bool
add_prefixes(struct resp_compose *c, struct tracking *tracking, const struct resp_args *args, uint32_t count)
{
	const uint32_t size = count * (uint32_t)sizeof(struct view);
	struct options options = { 0 };
	bool is_added;

	if (count == 0)
		return tracking_has_empty_prefix(tracking) ||
		    add_sorted(c, tracking, &(struct view){ args->text.data, 0 }, 1);
	if (tracking->prefix_count + count > TRACKING_PREFIXES_MAX ||
	    !(options.prefixes = blocks_take(c->reply->blocks, size))) {
		resp_reply(c, tracking->prefix_count + count > TRACKING_PREFIXES_MAX ? RESP_REPLY_PREFIXES_MANY :
		    RESP_REPLY_NO_BLOCK);
		return false;
	}
	read_options(c, args, &options);
	qsort(options.prefixes, count, sizeof(struct view), compare_prefixes);
	is_added = !prefixes_overlap(c, tracking, options.prefixes, count) &&
	    add_sorted(c, tracking, options.prefixes, count);
	blocks_give(c->reply->blocks, options.prefixes, size);
	return is_added;
}

static void
switch_on(struct resp_compose *c, struct tracking *tracking, const struct resp_args *args,
    const struct options *options)
{
	enum resp_reply_code code = check_mode(tracking, options);

	if (code != RESP_REPLY_COMPOSED) {
		resp_reply(c, code);
		return;
	}
	if ((options->mode & TRACKING_BCAST) && !add_prefixes(c, tracking, args, options->prefix_count))
		return;
	c->reply->tracks = true;
	c->state->shown |= RESP_SHOWN_TRACKS;
	tracking->mode =
	    (uint16_t)((tracking->mode & (TRACKING_CACHING | TRACKING_SPENT)) | TRACKING_ON | options->mode);
	tracking->redirect = options->redirect;
	resp_reply(c, RESP_REPLY_OK);
}

static void
switch_off(struct resp_compose *c, struct tracking *tracking)
{
	c->reply->tracks = true;
	c->state->shown &= (uint16_t)~RESP_SHOWN_TRACKS;
	tracking_clear(tracking, c->reply->blocks);
}

/* A client that ignored the error would cache without invalidations, so the connection ends too. */
void
resp_parse_client_tracking(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	if (!stream_is_detached(facts->condition, facts->ring) || !resp_is(p->args.at[2], "on")) {
		resp_parse_alone(p);
		return;
	}
	resp_refuse(p, resp_condition_error(facts));
	p->pass->close = !p->replayed;
	p->stop = true;
}

void
resp_compose_client_tracking(struct resp_compose *c, const struct resp_run *run)
{
	struct tracking *tracking = c->reply->facts->tracking;
	struct options options = { 0 };
	enum resp_reply_code code;
	struct resp_args args;

	resp_args_of(c, run, &args);
	code = read_options(c, &args, &options);
	if (code != RESP_REPLY_COMPOSED) {
		resp_reply(c, code);
	} else if (resp_is(args.at[2], "on")) {
		if (tracking)
			switch_on(c, tracking, &args, &options);
		else
			resp_reply(c, RESP_REPLY_NO_TRACKING);
		c->reply->has_untracked_reads |= resp_splice_is_ahead(c->state);
	} else if (resp_is(args.at[2], "off")) {
		if (tracking)
			switch_off(c, tracking);
		resp_reply(c, RESP_REPLY_OK);
	} else {
		resp_reply(c, RESP_REPLY_SYNTAX);
	}
}

void
resp_stop_tracking(struct resp_compose *c)
{
	if (c->state->shown & RESP_SHOWN_TRACKS)
		switch_off(c, c->reply->facts->tracking);
}

/* --- CLIENT CACHING, TRACKINGINFO, GETREDIR ------------------------------------------- */

/* Returns the connection's tracking options, or NULL if tracking is off. */
static struct tracking *
tracking_of(struct resp_compose *c)
{
	struct tracking *tracking = c->state->shown & RESP_SHOWN_TRACKS ? c->reply->facts->tracking : NULL;

	return tracking && (tracking->mode & TRACKING_ON) ? tracking : NULL;
}

static bool
is_run_by_exec(const struct resp_compose *c, const struct resp_run *run)
{
	const struct resp_memory *memory = c->state->memory;

	return (run->requests->text_at & RESP_IN_TEXT) && memory && memory->text_is_queue;
}

/* Inside a transaction it applies to the rest of that transaction, and not to the command after EXEC. */
void
resp_compose_client_caching(struct resp_compose *c, const struct resp_run *run)
{
	struct tracking *tracking = tracking_of(c);
	enum resp_reply_code code = RESP_REPLY_OK;
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (!tracking)
		code = RESP_REPLY_CACHING_OFF;
	else if (resp_is(args.at[2], "yes"))
		code = tracking->mode & TRACKING_OPTIN ? RESP_REPLY_OK : RESP_REPLY_CACHING_YES;
	else if (resp_is(args.at[2], "no"))
		code = tracking->mode & TRACKING_OPTOUT ? RESP_REPLY_OK : RESP_REPLY_CACHING_NO;
	else
		code = RESP_REPLY_SYNTAX;
	if (code == RESP_REPLY_OK) {
		tracking->mode = (uint16_t)((tracking->mode & ~TRACKING_SPENT) | TRACKING_CACHING);
		if (is_run_by_exec(c, run))
			tracking->mode |= TRACKING_SPENT;
	}
	resp_reply(c, code);
}

void
resp_compose_client_getredir(struct resp_compose *c, const struct resp_run *run)
{
	const struct tracking *tracking = tracking_of(c);

	(void)run;
	resp_integer(&c->out, tracking ? (int64_t)tracking->redirect : -1);
}

void
resp_compose_client_trackinginfo(struct resp_compose *c, const struct resp_run *run)
{
	const struct tracking *tracking = tracking_of(c);
	uint16_t mode = tracking ? tracking->mode : 0;
	const char *flags[8];
	uint32_t count = 0;

	(void)run;
	flags[count++] = mode & TRACKING_ON ? "on" : "off";
	if (mode & TRACKING_BCAST)
		flags[count++] = "bcast";
	if (mode & TRACKING_OPTIN)
		flags[count++] = "optin";
	if ((mode & TRACKING_OPTIN) && (mode & TRACKING_CACHING))
		flags[count++] = "caching-yes";
	if (mode & TRACKING_OPTOUT)
		flags[count++] = "optout";
	if ((mode & TRACKING_OPTOUT) && (mode & TRACKING_CACHING))
		flags[count++] = "caching-no";
	if (mode & TRACKING_NOLOOP)
		flags[count++] = "noloop";
	if (mode & TRACKING_BROKEN)
		flags[count++] = "broken_redirect";
	resp_map(c, 3);
	resp_bulk_text(&c->out, "flags");
	resp_set(c, count);
	for (uint32_t i = 0; i < count; i++)
		resp_bulk_text(&c->out, flags[i]);
	resp_bulk_text(&c->out, "redirect");
	resp_integer(&c->out, tracking ? (int64_t)tracking->redirect : -1);
	resp_bulk_text(&c->out, "prefixes");
	resp_array(&c->out, tracking ? tracking->prefix_count : 0);
	for (uint32_t i = 0; tracking && i < tracking->prefix_count; i++)
		resp_bulk(&c->out, tracking_prefix(tracking, i));
}

/* --- what may be cached --------------------------------------------------------------- */

/* CLIENT CACHING applies only to the next command or transaction. */
static void
spend_caching(struct resp_compose *c, const struct resp_run *run, struct tracking *tracking)
{
	if (!(tracking->mode & TRACKING_CACHING) || is_run_by_exec(c, run))
		return;
	if (tracking->mode & TRACKING_SPENT)
		tracking->mode &= (uint16_t)~(TRACKING_CACHING | TRACKING_SPENT);
	else if (!run->command || (run->command->verb != RESP_MULTI && strncmp(run->command->name, "client", 6) != 0 &&
	    run->requests->local != RESP_REPLY_QUEUED))
		tracking->mode |= TRACKING_SPENT;
}

void
resp_note_cached(struct resp_compose *c, const struct resp_run *run)
{
	struct tracking *tracking = tracking_of(c);
	uint32_t first = (uint32_t)(run->requests - c->reply->requests);
	bool caching;

	if (!tracking)
		return;
	spend_caching(c, run, tracking);
	caching = tracking->mode & TRACKING_CACHING;
	/* The transaction's CLIENT CACHING YES runs after its step. Tracking more keys than it asks for is harmless. */
	if (run->requests->verb == RESP_EXEC && run->requests->local == RESP_REPLY_DELEGATED)
		caching |= c->state->memory->survey.caches && (tracking->mode & TRACKING_OPTIN);
	if (op_is_delegated(run->requests->op) && run->responses->status != OP_STATUS_OK)
		return;
	if (!run->command || !((run->command->flags & RESP_FLAG_READ) || op_is_delegated(run->requests->op)) ||
	    ((tracking->mode & TRACKING_OPTIN) && !caching) || ((tracking->mode & TRACKING_OPTOUT) && caching))
		return;
	for (uint32_t i = 0; i < run->count; i++)
		if (op_has_key(run->requests[i].op) || run->requests[i].op == OP_ANSWERED)
			c->reply->cached |= (uint64_t)(run->requests[i].key.len > 0) << (first + i);
}

/* --- notices -------------------------------------------------------------------------- */

static void
put_keys(struct resp_out *out, const struct stream_notice *notice)
{
	uint32_t count = 0;
	struct view key;

	for (uint32_t at = 0; stream_notice_next_key(notice, &at, &key);)
		count++;
	resp_array(out, count);
	for (uint32_t at = 0; stream_notice_next_key(notice, &at, &key);)
		resp_bulk(out, key);
}

bool
resp_notify(const struct stream_state *stream_state, const struct stream_notice *notice, struct blocks *blocks,
    struct outq *queue)
{
	const struct resp_state *state = resp_state_of(stream_state);
	bool resp3 = state->shown & RESP_SHOWN_3;
	struct resp_out out;

	if (!resp3 && (notice->kind == NOTICE_BROKEN || !notice->redirected || !(state->shown & RESP_SHOWN_LISTENS)))
		return true;
	if (notice->kind == NOTICE_LOST)
		return false;
	resp_out_begin(&out, blocks, queue);
	if (notice->kind == NOTICE_BROKEN) {
		resp_push(&out, resp3, 2, "tracking-redir-broken");
		resp_integer(&out, (int64_t)notice->redirect);
	} else {
		resp_push(&out, resp3, resp3 ? 2 : 3, resp3 ? "invalidate" : "message");
		if (!resp3)
			resp_bulk_text(&out, CHANNEL);
		if (notice->kind == NOTICE_FLUSH)
			resp_text(&out, resp3 ? "_\r\n" : "$-1\r\n");
		else
			put_keys(&out, notice);
	}
	resp_flush(&out);
	return !out.failed;
}

bool
resp_is_between(const struct stream_state *stream_state)
{
	const struct resp_memory *memory = resp_state_of(stream_state)->memory;

	if (!memory)
		return true;
	/* RENAME writes in several passes, and only the last one composes a reply. */
	return !memory->unfinished && memory->owed == 0 && !memory->parts &&
	    (memory->going != RESP_RENAME || memory->finished);
}
