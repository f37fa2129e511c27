#include "cluster/dispute.h"

#include "cluster/cluster_state.h"
#include "cluster/history.h"

enum { SILENT_GREETINGS = 10 };

#define RESTART_NS (60 * NS_PER_SEC)
#define STRANGER_NS (600 * NS_PER_SEC) /* two separate clusters that a `join` has introduced forget each other */

static struct dispute_rival *
find_rival(struct dispute *dispute, uint64_t id)
{
	for (uint32_t i = 0; i < dispute->count; i++)
		if (dispute->rivals[i].id == id)
			return &dispute->rivals[i];
	return NULL;
}

static void
forget_rival(struct dispute *dispute, struct dispute_rival *rival)
{
	*rival = dispute->rivals[--dispute->count];
}

static void
begin_yield(struct cluster *c)
{
	if (c->dispute.yield_ns == 0)
		c->dispute.yield_ns = c->now_ns + patience_ns(c);
	c->dispute.is_chosen = false;
	c->dispute.greet_ns = 0;
}

void
dispute_keep(struct cluster *c, uint32_t history)
{
	c->dispute.is_chosen = history == c->authority.history.id && c->dispute.yield_ns == 0;
	for (uint32_t i = 0; history != c->authority.history.id && i < c->dispute.count; i++)
		if (rival_is_confirmed(&c->dispute.rivals[i]) && c->dispute.rivals[i].history.id == history)
			begin_yield(c);
}

/* --- packets ---------------------------------------------------------------------------------- */

static void
hear_rival(const struct arrival *arrival, const struct peer_section *first)
{
	const struct peer_header *header = &arrival->header;
	struct dispute *dispute = &arrival->c->dispute;
	struct dispute_rival *rival = find_rival(dispute, header->sender);
	struct reader in = reader_of(first->body.data, first->body.len);
	struct peer_record record;

	if (arrival->for_us && (header->history.flags & PEER_CHOSEN) && !dispute->is_chosen)
		begin_yield(arrival->c);
	if (!rival && dispute->count == DISPUTE_RIVALS_MAX)
		return;
	if (!rival || rival->boot != arrival->boot) {
		rival = rival ? rival : &dispute->rivals[dispute->count++];
		*rival = (struct dispute_rival){ .id = header->sender, .boot = arrival->boot, .address = arrival->from,
			.met_ns = arrival->c->now_ns, .heard_ns = arrival->c->now_ns };
		dispute->greet_ns = 0;
	}
	/* Only a packet that names this process cannot be the replay of an old one. */
	if (!arrival->for_us || first->type != PEER_HELLO || !peer_record_parse(&in, &record))
		return;
	rival->heard_ns = arrival->c->now_ns;
	rival->history = header->history;
	rival->epoch = header->epoch;
	memcpy(rival->name, record.id, sizeof rival->name);
}

static void
hear_relative(const struct arrival *arrival)
{
	const struct peer_history *told = &arrival->header.history;
	struct cluster *c = arrival->c;
	struct dispute_rival *former = find_rival(&c->dispute, arrival->header.sender);

	if (former && peer_address_equal(&former->address, &arrival->from))
		forget_rival(&c->dispute, former);
	if (arrival->member) {
		arrival->member->history_flags = told->flags;
		arrival->member->related_boot = arrival->boot;
	}
	if (told->id != c->authority.history.id || cluster_topology(c)->epoch == 0)
		return;
	if (told->flags & PEER_REFUSES)
		c->dispute.told_ns = c->now_ns + patience_ns(c);
	if (told->flags & PEER_YIELDS)
		begin_yield(c);
}

bool
dispute_admit(struct arrival *arrival, struct reader in)
{
	struct authority *authority = &arrival->c->authority;
	struct member *member = arrival->member;
	struct peer_section first = { 0 };
	const bool is_data = peer_section_next(&in, &first) && first.type == PEER_LINK;

	if (!history_on_packet(authority, &arrival->header, is_data)) {
		if (member) /* a node without a table has passed its record on */
			member->related_boot = 0;
		hear_rival(arrival, &first);
		return false;
	}
	if (is_data)
		return !authority->committed.has_disks || !member || member->related_boot == arrival->boot ||
		    arrival->header.epoch_digest == authority->committed.digest;
	if (arrival->for_us)
		hear_relative(arrival);
	if (authority->committed.ring.epoch == 0)
		return !(arrival->header.history.flags & (PEER_REFUSES | PEER_YIELDS));
	return !authority->is_disputed || arrival->header.epoch != 0;
}

/* --- time ------------------------------------------------------------------------------------- */

static bool
is_listed(const struct cluster *c, uint64_t id)
{
	return ring_find_id(cluster_topology(c), id) != RING_NOBODY;
}

static bool
overlaps(const struct cluster *c, const struct dispute_rival *rival)
{
	return is_listed(c, rival->id) || (rival->history.flags & PEER_CONTESTS);
}

static uint16_t
count_running(struct cluster *c)
{
	uint16_t count = 1;

	for (uint16_t i = 0; i < c->members.count; i++) {
		const struct member *member = members_at(&c->members, i);

		count += member != c->self && member_live(member) && member->related_boot == member->record.boot &&
		    member->epoch != 0;
	}
	return count;
}

/* Returns the flags that the rivals cause, and applies rule 4. */
static uint8_t
assess(struct cluster *c)
{
	const struct peer_history *own = &c->authority.history;
	struct dispute *dispute = &c->dispute;
	const bool is_blank = own->running == 1 &&
	    (c->config.witness || (dispute->is_unwritten && cluster_topology(c)->count == 1));
	uint8_t flags = is_blank ? PEER_BLANK : 0;
	bool gives_way = false;

	for (uint32_t i = 0; i < dispute->count; i++) {
		const struct dispute_rival *rival = &dispute->rivals[i];

		flags |= is_listed(c, rival->id) ? PEER_CONTESTS : 0;
		if (!rival_is_confirmed(rival) || (rival->history.flags & PEER_YIELDS))
			continue;
		if (is_blank && (!(rival->history.flags & PEER_BLANK) || rival->history.id > own->id))
			gives_way = true;
		if (gives_way || (overlaps(c, rival) && (own->running == 1 || rival->history.running > 1)))
			flags |= PEER_REFUSES;
	}
	if (!gives_way || dispute->blank_ns == 0)
		dispute->blank_ns = gives_way ? c->now_ns : 0;
	/* While its lease lasts, a client may still give it something to lose. */
	if (gives_way && !dispute->is_chosen && c->now_ns > dispute->blank_ns + cluster_lease_wait_ns(c))
		begin_yield(c);
	return flags;
}

/* One that has yielded is greeted until it is back, because it may have no seed on this side. */
static void
forget_silent(struct cluster *c)
{
	struct dispute *dispute = &c->dispute;
	bool hears_any = false;

	for (uint32_t i = dispute->count; i-- > 0;) {
		struct dispute_rival *rival = &dispute->rivals[i];

		if (c->now_ns <= rival->heard_ns + SILENT_GREETINGS * c->config.join_ns)
			hears_any = true;
		else if ((rival->history.flags & PEER_YIELDS) && c->now_ns < rival->heard_ns + RESTART_NS)
			rival->history.running = 0;
		else
			forget_rival(dispute, rival);
	}
	dispute->is_chosen &= hears_any;
}

void
dispute_tick(struct cluster *c)
{
	struct peer_history *own = &c->authority.history;
	struct dispute *dispute = &c->dispute;

	forget_silent(c);
	own->running = dispute->count > 0 ? count_running(c) : 0;
	own->flags = (own->flags & (PEER_HAS_DISK | PEER_NO_FLOOR | PEER_SHARED)) | assess(c);
	own->flags |= (dispute->is_chosen ? PEER_CHOSEN : 0) | (dispute->yield_ns != 0 ? PEER_YIELDS : 0);
	c->authority.is_disputed = (own->flags & (PEER_REFUSES | PEER_YIELDS)) || c->now_ns < dispute->told_ns;
	if (dispute->count == 0 || c->now_ns < dispute->greet_ns)
		return;
	dispute->greet_ns = c->now_ns + c->config.join_ns;
	for (const struct dispute_rival *rival = dispute->rivals; rival < dispute->rivals + dispute->count; rival++)
		if (overlaps(c, rival) || c->now_ns < rival->met_ns + STRANGER_NS)
			join_send(c, &rival->address, rival->boot);
}
