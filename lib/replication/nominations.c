/* Passes the large values that a replica nominates for eviction (store/nominees.h) to the workers of their leaders. */
#include "replication/state.h"

#include "store/nominees.h"

static struct nominees *
nominees_of(const struct replication *repl, uint32_t worker)
{
	return shard_nominees(store_shard(repl->config.store, worker));
}

/* Returns false if the name must wait for the next message to its leader. */
static bool
hand_on(struct replication *repl, const struct tree_name *name)
{
	struct repl_peer *peer = repl_peer_at(repl, repl_leader(repl, slot_of_tag(name->tag)));
	struct writer out;

	if (!peer)
		return true;
	if (peer->nominees_len == sizeof peer->nominees)
		return false;
	out = writer_of(peer->nominees + peer->nominees_len, REPL_NOMINEE_LEN);
	repl_nominee_compose(&out, name);
	peer->nominees_len += REPL_NOMINEE_LEN;
	return true;
}

void
nominations_tick(struct replication *repl)
{
	for (uint32_t worker = 0; worker < repl->config.worker_count && nominees_of(repl, worker); worker++) {
		struct nominee_ring *ring = &nominees_of(repl, worker)->out;

		while (nominee_peek(ring) && hand_on(repl, nominee_peek(ring)))
			nominee_drop(ring);
	}
}

bool
nominations_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post)
{
	if (peer->nominees_len == 0)
		return false;
	post_record(repl, peer, &(struct repl_record){ .kind = REPL_NOMINEES, .epoch = repl->epoch,
	    .body = view_of(peer->nominees, peer->nominees_len) }, post);
	peer->nominees_len = 0;
	return true;
}

/* Only an owner that gets the slot's changes gains anything, or one whose resync has just lacked room. */
void
nominations_on_record(struct replication *repl, const struct repl_peer *peer, const struct repl_record *record)
{
	struct reader in = reader_of(record->body.data, record->body.len);
	struct tree_name name;

	while (nominees_of(repl, 0) && repl_nominee_next(&in, &name)) {
		const uint16_t slot = slot_of_tag(name.tag);
		const uint32_t worker = slot_worker(slot, repl->config.worker_count);

		if ((slot_set_has(&peer->wanted, slot) || (peer->has_no_room && slot_set_has(&peer->missing, slot))) &&
		    nominee_put(&nominees_of(repl, worker)->in, &name))
			repl->wake |= 1u << worker;
	}
}
