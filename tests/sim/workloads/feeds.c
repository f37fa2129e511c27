#include "tests/sim/workloads/feeds.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "collection/xstream_id.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum {
	FEEDS = 3, TRIMMED = FEEDS - 1, PRODUCERS = 3, READERS = 6, CONSUMERS = 4, ENTRIES_MAX = 4096, BATCH = 3,
	STEP_MS = 20, CATCH_UP_STEPS = 200, WAKE_STEPS = 3, PATIENCE_STEPS = 1500,
};

struct feed_entry {
	enum fate fate, ack_fate; /* REFUSED also if there was no XACK */
	struct xid id;            /* XID_MIN: not known yet */
	struct xid floor;         /* the highest acknowledged one when it was sent */
	uint8_t feed, seen_by;    /* a bit for each reader */
	bool is_delivered, is_stored, is_pending;
};

struct consumer {
	struct caller caller;
	uint32_t taken[BATCH], taken_count; /* entries that it is about to acknowledge */
	bool is_acknowledging;
};

static struct {
	struct prng prng;
	struct caller producers[PRODUCERS], readers[READERS], auditor;
	struct consumer consumers[CONSUMERS];
	struct xid read_up_to[READERS], highest[FEEDS];
	struct feed_entry entries[ENTRIES_MAX];
	uint32_t count, doubts;
} state;

void
feeds_open(const struct sim *sim)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed;
}

/* The second field of an entry. With tiny pages, the long ones need overflow pages. */
static const char *
attachment_of(uint32_t entry)
{
	static char text[640];
	const uint32_t len = entry % 16 == 3 ? 520 + entry % 100 : 1;

	for (uint32_t at = 0; at < len; at++)
		text[at] = (char)('A' + (at * at + entry) % 26);
	text[len] = 0;
	return text;
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Of the request's first reply. */
static enum fate
fate_of(struct sim *sim, const struct caller *caller)
{
	/* A disk fails just before its power does. */
	const bool is_refused = strncmp(caller->text, "-NOGROUP", 8) == 0 || strncmp(caller->text, "-MISCONF", 8) == 0;
	const enum fate fate = !strstr(caller->text, "+PONG\r\n") ? UNKNOWN : caller->text[0] != '-' ? DONE :
	    is_refused ? REFUSED : judge_fate(view_text(caller->text));

	if (fate == SENT)
		sim_fail(sim, "unexpected reply to a client of a stream: %.80s", caller->text);
	state.doubts += fate == UNKNOWN;
	return fate;
}

/* Goes behind the next line that is an id. */
static bool
next_id(const char **line, struct xid *id)
{
	for (char *end; **line; *line = caller_next_line(*line)) {
		id->ms = strtoull(*line, &end, 10);
		if (**line < '0' || **line > '9' || *end != '-')
			continue;
		id->sequence = strtoull(end + 1, NULL, 10);
		*line = caller_next_line(*line);
		return true;
	}
	return false;
}

static void
note_id(struct sim *sim, struct feed_entry *entry, struct xid id)
{
	if (entry->fate == REFUSED || (!xid_equal(entry->id, XID_MIN) && !xid_equal(entry->id, id)))
		sim_fail(sim, "entry %td was refused, or has two ids", entry - state.entries);
	if (!xid_is_below(entry->floor, id))
		sim_fail(sim, "the id of entry %td is not above an earlier one", entry - state.entries);
	entry->id = id;
}

/* NULL at the reply's end. */
static struct feed_entry *
next_entry(struct sim *sim, const char **line)
{
	struct feed_entry *entry;
	const char *at;
	struct xid id;

	if (!next_id(line, &id))
		return NULL;
	at = strstr(*line, "\ne") + 1;
	entry = &state.entries[atoi(at + 1)];
	for (uint32_t i = 0; i < 4; i++)
		at = caller_next_line(at);
	if (!view_equal(view_of(at, (uint32_t)strcspn(at, "\r")),
	    view_text(attachment_of((uint32_t)(entry - state.entries)))))
		sim_fail(sim, "entry %td is damaged: %.200s", entry - state.entries, at);
	note_id(sim, entry, id);
	return entry;
}

static void
note_addition(struct sim *sim, const struct caller *caller)
{
	struct feed_entry *entry = &state.entries[caller->first];
	const char *line = caller->text;
	struct xid id;

	entry->fate = fate_of(sim, caller);
	if (entry->fate == DONE && next_id(&line, &id)) {
		note_id(sim, entry, id);
		state.highest[entry->feed] = xid_later(state.highest[entry->feed], id);
	}
}

static void
note_read(struct sim *sim, uint32_t reader)
{
	const char *line = fate_of(sim, &state.readers[reader]) == DONE ? state.readers[reader].text : "";

	for (struct feed_entry *entry; (entry = next_entry(sim, &line)) != NULL;) {
		if (!xid_is_below(state.read_up_to[reader], entry->id))
			sim_fail(sim, "reader %u got entry %td out of order", reader, entry - state.entries);
		state.read_up_to[reader] = entry->id;
		entry->seen_by |= (uint8_t)(1u << reader);
	}
}

static void
note_consumption(struct sim *sim, struct consumer *consumer)
{
	const enum fate fate = fate_of(sim, &consumer->caller);
	const char *line = fate == DONE && !consumer->is_acknowledging ? consumer->caller.text : "";

	if (consumer->is_acknowledging && fate == DONE && atoi(consumer->caller.text + 1) != (int)consumer->taken_count)
		sim_fail(sim, "an XACK of %u delivered entries was answered %.9s", consumer->taken_count,
		    consumer->caller.text);
	while (consumer->taken_count > 0)
		state.entries[consumer->taken[--consumer->taken_count]].ack_fate = fate;
	consumer->is_acknowledging = false;
	for (struct feed_entry *entry; (entry = next_entry(sim, &line)) != NULL; entry->is_delivered = true) {
		if (entry->is_delivered)
			sim_fail(sim, "entry %td was delivered twice", entry - state.entries);
		if (draw(4) > 0)
			consumer->taken[consumer->taken_count++] = (uint32_t)(entry - state.entries);
	}
}

static void
read_replies(struct sim *sim)
{
	for (uint32_t i = 0; i < PRODUCERS; i++)
		if (caller_receive(sim, &state.producers[i]))
			note_addition(sim, &state.producers[i]);
	for (uint32_t i = 0; i < READERS; i++)
		if (caller_receive(sim, &state.readers[i]))
			note_read(sim, i);
	for (uint32_t i = 0; i < CONSUMERS; i++)
		if (caller_receive(sim, &state.consumers[i].caller))
			note_consumption(sim, &state.consumers[i]);
}

/* --- requests --------------------------------------------------------------------------------- */

static void
add(struct sim *sim, struct caller *caller, uint32_t feed)
{
	caller->first = state.count++;
	state.entries[caller->first] =
	    (struct feed_entry){ SENT, REFUSED, .floor = state.highest[feed], .feed = (uint8_t)feed };
	caller_say(caller, "XADD {%u} %s * f e%u g %s\n", feed,
	    feed != TRIMMED ? "" : draw(3) ? "MAXLEN 9" : "MAXLEN 0", caller->first, attachment_of(caller->first));
	caller_send(sim, caller);
}

static void
read_on(struct sim *sim, uint32_t reader, const char *timeout)
{
	const struct xid *id = &state.read_up_to[reader];

	caller_say(&state.readers[reader], "XREAD COUNT 40 BLOCK %s STREAMS {%u} %" PRIu64 "-%" PRIu64 "\n", timeout,
	    reader % TRIMMED, id->ms, id->sequence);
	caller_send(sim, &state.readers[reader]);
}

/* Only a request's first reply is read. The others have no entries. */
static void
consume(struct sim *sim, uint32_t number, const char *timeout)
{
	struct consumer *consumer = &state.consumers[number];
	struct caller *caller = &consumer->caller;
	const uint32_t feed = number % TRIMMED;

	consumer->is_acknowledging = consumer->taken_count > 0;
	if (!consumer->is_acknowledging) {
		caller_say(caller, "XREADGROUP GROUP g c%u COUNT %d BLOCK %s STREAMS {%u} >\n", number, BATCH, timeout,
		    feed);
		caller_say(caller, "XGROUP CREATE {%u} g 0 MKSTREAM\n", feed);
		caller_send(sim, caller);
		return;
	}
	caller_say(caller, "XACK {%u} g", feed);
	for (uint32_t i = 0; i < consumer->taken_count; i++) {
		struct feed_entry *entry = &state.entries[consumer->taken[i]];

		entry->ack_fate = SENT;
		caller_say(caller, " %" PRIu64 "-%" PRIu64, entry->id.ms, entry->id.sequence);
	}
	caller_say(caller, "\nXAUTOCLAIM {%u} g c%u 0 0 COUNT %u JUSTID\n", feed, number, 1 + draw(9));
	caller_send(sim, caller);
}

static void
keep_reading(struct sim *sim, const char *timeout)
{
	for (uint32_t i = 0; i < READERS; i++)
		if (caller_is_ready(sim, &state.prng, &state.readers[i]))
			read_on(sim, i, timeout);
	for (uint32_t i = 0; i < CONSUMERS; i++)
		if (caller_is_ready(sim, &state.prng, &state.consumers[i].caller))
			consume(sim, i, timeout);
}

void
feeds_step(struct sim *sim)
{
	static const char *const timeouts[] = { "0", "0", "30", "700" };

	read_replies(sim);
	keep_reading(sim, timeouts[draw(4)]);
	for (struct caller *caller = state.producers; caller < state.producers + PRODUCERS; caller++)
		if (state.count < ENTRIES_MAX - FEEDS && caller_is_ready(sim, &state.prng, caller) && draw(2) == 0)
			add(sim, caller, draw(FEEDS));
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
pass_time(struct sim *sim, uint32_t steps)
{
	for (; steps > 0 && !sim->failure[0]; steps--) {
		keep_reading(sim, "0");
		sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
		read_replies(sim);
	}
}

/* Whether the readers have all acknowledged entries from `first` on. */
static void
check_readers(struct sim *sim, uint32_t first, const char *complaint)
{
	for (const struct feed_entry *entry = state.entries + first; entry < state.entries + state.count; entry++)
		for (uint32_t i = entry->feed; entry->feed != TRIMMED && i < READERS; i += TRIMMED)
			if (entry->fate == DONE && !(entry->seen_by >> i & 1))
				sim_fail(sim, "reader %u %s entry %td", i, complaint, entry - state.entries);
}

static void
check_wake(struct sim *sim, uint32_t feed)
{
	const uint32_t number = state.count;

	if (!caller_is_ready(sim, &state.prng, &state.producers[feed]))
		return;
	add(sim, &state.producers[feed], feed);
	pass_time(sim, WAKE_STEPS);
	check_readers(sim, number, "was not woken by");
	if (state.entries[number].fate == DONE && !state.entries[number].is_delivered)
		sim_fail(sim, "no consumer was woken by entry %u", number);
	pass_time(sim, WAKE_STEPS);
}

/* Lists entries or pending ones behind an id. Returns the reply, or "" if the run has failed. */
static const char *
ask_page(struct sim *sim, uint32_t feed, bool is_pending, struct xid after)
{
	struct caller *caller = &state.auditor;

	for (uint32_t steps = 0; !sim->failure[0]; steps++) {
		if (steps == PATIENCE_STEPS)
			sim_fail(sim, "without faults, a stream cannot be read");
		if (caller_receive(sim, caller) && fate_of(sim, caller) == DONE)
			return caller->text;
		if (caller_is_ready(sim, &state.prng, caller)) {
			caller_say(caller, "%s {%u} %s (%" PRIu64 "-%" PRIu64 " + %s 100\n",
			    is_pending ? "XPENDING" : "XRANGE", feed, is_pending ? "g" : "", after.ms, after.sequence,
			    is_pending ? "" : "COUNT");
			caller_send(sim, caller);
		}
		sim_run(sim, sim->now_ns + NS_PER_MS);
	}
	return "";
}

static void
audit_entries(struct sim *sim, uint32_t feed)
{
	struct xid last = XID_MIN, before;

	do {
		const char *line = ask_page(sim, feed, false, before = last);

		for (struct feed_entry *entry; (entry = next_entry(sim, &line)) != NULL; last = entry->id) {
			if (entry->is_stored || entry->feed != feed || !xid_is_below(last, entry->id))
				sim_fail(sim, "entry %td is stored twice, or out of place", entry - state.entries);
			entry->is_stored = true;
		}
	} while (xid_is_below(before, last));
}

static void
audit_pending(struct sim *sim, uint32_t feed)
{
	struct xid last = XID_MIN, before;

	do {
		const char *line = ask_page(sim, feed, true, before = last);

		for (struct xid id; next_id(&line, &id); last = id)
			for (struct feed_entry *entry = state.entries; entry < state.entries + state.count; entry++)
				entry->is_pending |= entry->feed == feed && xid_equal(entry->id, id);
	} while (xid_is_below(before, last));
}

static void
judge_entry(struct sim *sim, const struct feed_entry *entry)
{
	if (!entry->is_stored && (entry->fate == DONE || entry->is_delivered))
		sim_fail(sim, "entry %td is lost", entry - state.entries);
	if (entry->is_stored && !entry->is_pending && entry->ack_fate == REFUSED)
		sim_fail(sim, "entry %td is neither pending nor acknowledged", entry - state.entries);
	if (entry->is_pending && entry->ack_fate == DONE)
		sim_fail(sim, "entry %td is pending after its XACK", entry - state.entries);
}

static void
hang_up(struct sim *sim, const struct caller *caller)
{
	if (caller_pipe(sim, caller))
		caller_pipe(sim, caller)->dead = true;
}

void
feeds_close(struct sim *sim)
{
	pass_time(sim, CATCH_UP_STEPS + state.count / BATCH);
	check_readers(sim, 0, "has missed");
	for (uint32_t feed = 0; feed < TRIMMED; feed++)
		check_wake(sim, feed);
	for (uint32_t feed = 0; feed < TRIMMED; feed++) {
		audit_entries(sim, feed);
		audit_pending(sim, feed);
	}
	for (const struct feed_entry *entry = state.entries; entry < state.entries + state.count; entry++)
		if (entry->feed != TRIMMED)
			judge_entry(sim, entry);
	for (uint32_t i = 0; i < READERS; i++) {
		hang_up(sim, &state.readers[i]);
		hang_up(sim, &state.producers[i % PRODUCERS]);
		hang_up(sim, &state.consumers[i % CONSUMERS].caller);
	}
	hang_up(sim, &state.auditor);
	if (sim->verbose)
		printf("%u entries, %u requests in doubt\n", state.count, state.doubts);
}
