#include "proto/resp/sentinel/events.h"

#include <stdio.h>

#include "base/check.h"
#include "proto/resp/commands/pubsub.h"

/* --- subscriptions ---------------------------------------------------------------------------- */

/* In the connection's piece: u8 1 for a pattern, u8 length, and the text. */
struct name {
	bool is_pattern;
	struct view text;
};
enum { NAME_HEAD_LEN = 2 };

static bool
read_name(struct reader *in, struct name *name)
{
	if (reader_left(in) == 0)
		return false;
	name->is_pattern = reader_u8(in);
	name->text = reader_view(in, reader_u8(in));
	CHECK(!in->failed);
	return true;
}

static uint32_t
count_names(const struct resp_piece *names)
{
	struct reader in = resp_piece_reader(names);
	struct name name;
	uint32_t count = 0;

	while (read_name(&in, &name))
		count++;
	return count;
}

/* Finds the connection's name of a kind with this text, or without a text its oldest one. */
static bool
find_name(const struct resp_piece *names, bool is_pattern, const struct view *text, struct name *found)
{
	for (struct reader in = resp_piece_reader(names); read_name(&in, found);)
		if (found->is_pattern == is_pattern && (!text || view_equal(found->text, *text)))
			return true;
	return false;
}

/* `text` may be NULL. */
static void
confirm(struct resp_compose *c, const struct view *text, uint32_t count)
{
	resp_push(&c->out, c->resp3, 3, c->run->command->name);
	if (text)
		resp_bulk(&c->out, *text);
	else
		resp_null(c);
	resp_integer(&c->out, count);
}

static bool
subscribe(struct resp_compose *c, struct resp_piece *names, bool is_pattern, struct view text)
{
	const uint8_t head[NAME_HEAD_LEN] = { is_pattern, (uint8_t)text.len };
	struct blocks *blocks = c->reply->blocks;
	struct name known;

	if (!find_name(names, is_pattern, &text, &known)) {
		if (text.len > UINT8_MAX || names->len + sizeof head + text.len > SENTINEL_NAMES_SIZE) {
			resp_reply(c, RESP_REPLY_SENTINEL_NAMES_FULL);
			return false;
		}
		if (!resp_piece_reserve(names, blocks, names->len + sizeof head + text.len)) {
			resp_reply(c, RESP_REPLY_NO_BLOCK);
			return false;
		}
		CHECK(resp_piece_add(names, blocks, head, sizeof head));
		CHECK(resp_piece_add(names, blocks, text.data, text.len));
	}
	confirm(c, &text, count_names(names));
	return true;
}

/* Returns false if the connection has no such subscription. `text` is as for find_name(). */
static bool
unsubscribe(struct resp_compose *c, struct resp_piece *names, bool is_pattern, const struct view *text)
{
	struct name name;
	uint32_t at, len;

	if (!find_name(names, is_pattern, text, &name))
		return false;
	confirm(c, &name.text, count_names(names) - 1);
	at = (uint32_t)(name.text.data - names->bytes) - NAME_HEAD_LEN;
	len = NAME_HEAD_LEN + name.text.len;
	names->len -= len;
	memmove(names->bytes + at, names->bytes + at + len, names->len - at);
	return true;
}

static void
unsubscribe_all(struct resp_compose *c, struct resp_piece *names, bool is_pattern)
{
	if (!unsubscribe(c, names, is_pattern, NULL))
		confirm(c, NULL, count_names(names));
	while (unsubscribe(c, names, is_pattern, NULL))
		;
}

void
sentinel_change_subscriptions(struct resp_compose *c, const struct resp_args *args)
{
	const enum resp_verb verb = c->run->command->verb;
	const bool is_pattern = verb == RESP_PSUBSCRIBE || verb == RESP_PUNSUBSCRIBE;
	const bool adds = verb == RESP_SUBSCRIBE || verb == RESP_PSUBSCRIBE;
	struct resp_memory *memory = resp_memory(c->state, c->reply->blocks);
	struct resp_piece *names;
	struct view text;

	if (!memory) {
		resp_reply(c, RESP_REPLY_NO_BLOCK);
		return;
	}
	names = &memory->sentinel_names;
	if (args->count == 1)
		unsubscribe_all(c, names, is_pattern);
	for (struct resp_walk walk = resp_walk_from(args, 1); resp_walk_next(&walk, &text);) {
		if (adds && !subscribe(c, names, is_pattern, text))
			break;
		if (!adds && !unsubscribe(c, names, is_pattern, &text))
			confirm(c, &text, count_names(names));
	}
	resp_note_listening(c->state, names->len > 0);
}

bool
sentinel_listens(const struct stream_state *state)
{
	return resp_state_of(state)->shown & RESP_SHOWN_LISTENS;
}

/* --- events ----------------------------------------------------------------------------------- */

static char *
add_event(struct sentinel_events *events, const char *channel)
{
	CHECK(events->count < SENTINEL_EVENTS_MAX);
	events->list[events->count].channel = channel;
	return events->list[events->count++].text;
}

static void
add_node_event(struct sentinel_events *events, const char *channel, const char *role, const char *service,
    const struct sentinel_node *master, const struct sentinel_node *node)
{
	char name[SENTINEL_ADDRESS_SIZE];

	snprintf(add_event(events, channel), SENTINEL_EVENT_SIZE, "%s %s %s %u @ %s %s %u", role,
	    sentinel_address_text(node, name), node->host, node->port, service, master->host, master->port);
}

static const struct sentinel_node *
find_replica(const struct sentinel_view *view, const struct sentinel_node *wanted)
{
	for (uint32_t i = 0; i < view->replica_count; i++)
		if (sentinel_is_same_address(&view->replicas[i], wanted))
			return &view->replicas[i];
	return NULL;
}

void
sentinel_find_events(const char *service, const struct sentinel_view *before, const struct sentinel_view *after,
    struct sentinel_events *events)
{
	const bool has_switched = !sentinel_is_same_address(&before->master, &after->master);

	events->count = 0;
	if (has_switched)
		snprintf(add_event(events, "+switch-master"), SENTINEL_EVENT_SIZE, "%s %s %u %s %u", service,
		    before->master.host, before->master.port, after->master.host, after->master.port);
	for (uint32_t i = 0; i < after->replica_count; i++) {
		const struct sentinel_node *replica = &after->replicas[i], *former = find_replica(before, replica);

		/* node-redis hears a switch only by this event, because it subscribes to `switch-master`. */
		if (has_switched || !former)
			add_node_event(events, "+slave", "slave", service, &after->master, replica);
		/* A client may take a replica for up after +slave, so +sdown follows each one. */
		if (replica->is_down != (former && former->is_down) || (has_switched && replica->is_down))
			add_node_event(events, replica->is_down ? "+sdown" : "-sdown", "slave", service,
			    &after->master, replica);
	}
	/* A replica that is no owner any more leaves the list, and clients that read from it must look again. */
	for (uint32_t i = 0; i < before->replica_count; i++) {
		const struct sentinel_node *former = &before->replicas[i];

		if (!former->is_down && !find_replica(after, former) &&
		    !sentinel_is_same_address(former, &after->master))
			add_node_event(events, "+sdown", "slave", service, &after->master, former);
	}
}

/* *known has a hash of the address, a bit that is always set, and in its lowest bit whether the node is down. */
void
sentinel_find_events_of(const char *service, const struct sentinel_node *master, const struct sentinel_node *other,
    uint32_t *known, struct sentinel_events *events)
{
	const uint32_t address = (uint32_t)(ring_member_id(other->host, strlen(other->host)) + other->port) << 2 | 2;

	events->count = 0;
	if ((*known & ~1u) != address)
		add_node_event(events, "+sentinel", "sentinel", service, master, other);
	if ((*known & 1) != other->is_down)
		add_node_event(events, other->is_down ? "+sdown" : "-sdown", "sentinel", service, master, other);
	*known = address | other->is_down;
}

static bool
hears(const struct name *name, struct view channel, struct glob_effort *effort)
{
	glob_recover(effort); /* a costly pattern must not silence the next one */
	return name->is_pattern ? glob_matches(name->text, channel, false, effort) : view_equal(name->text, channel);
}

bool
sentinel_tell(const struct stream_state *state, const struct sentinel_events *events, struct blocks *blocks,
    struct outq *queue)
{
	const struct resp_state *connection = resp_state_of(state);
	struct glob_effort effort = { 0 };
	struct resp_out out;
	struct name name;

	CHECK(sentinel_listens(state));
	resp_out_begin(&out, blocks, queue);
	for (const struct sentinel_event *event = events->list; event < events->list + events->count; event++) {
		struct reader in = resp_piece_reader(&connection->memory->sentinel_names);

		while (read_name(&in, &name)) {
			if (!hears(&name, view_text(event->channel), &effort))
				continue;
			resp_push(&out, connection->shown & RESP_SHOWN_3, name.is_pattern ? 4 : 3,
			    name.is_pattern ? "pmessage" : "message");
			if (name.is_pattern)
				resp_bulk(&out, name.text);
			resp_bulk_text(&out, event->channel);
			resp_bulk_text(&out, event->text);
		}
	}
	resp_flush(&out);
	return !out.failed;
}
