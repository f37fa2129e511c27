#include "cluster/authority.h"

#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "base/now.h"
#include "cluster/authority_state.h"
#include "cluster/factor.h"
#include "cluster/history.h"
#include "cluster/recovery.h"
#include "cluster/sync.h"

#define URGENT_TICK_NS (5 * NS_PER_MS) /* requests wait for the next table */
/* A replica without the current table acknowledges nothing, and leaves the in-sync set after a quarter of a second. */
#define URGENT_ASK_NS (20 * NS_PER_MS)

enum { ROUNDS_APART = 64 }; /* the number of consecutive processes of a disk whose rounds differ */
enum { TIMEOUTS_MAX = 5 };

static int
ballot_compare(struct authority_ballot a, struct authority_ballot b)
{
	if (a.round != b.round)
		return a.round < b.round ? -1 : 1;
	return a.proposer < b.proposer ? -1 : a.proposer > b.proposer;
}

/* The same for every order in which the list was written. */
static uint64_t
founders_digest(const struct authority_config *config)
{
	uint64_t sum = 0;

	for (uint8_t i = 0; i < config->founder_count; i++)
		sum += ring_member_id((const char *)config->founders[i].ip, 16) * (2u * config->founders[i].port + 1);
	return sum;
}

void
authority_init(struct authority *authority, const struct authority_config *config, uint64_t now_ns, uint64_t seed)
{
	memset(authority, 0, sizeof *authority);
	CHECK(config->founder_count > 0 && config->founder_count <= AUTHORITY_FOUNDERS_MAX);
	CHECK(config->replication >= 1 && config->replication <= RING_OWNERS_MAX);
	authority->config = *config;
	authority->prng.state = seed;
	authority->start_ns = now_ns;
	authority->floor = config->epoch_floor;
	authority->known = config->epoch_known;
	authority->trace = config->trace;
	authority->founding_digest = founders_digest(config);
	authority->committed.ring.replication = config->replication;
	authority->next_ns = now_ns + AUTHORITY_TICK_NS;
	authority->history = (struct peer_history){ .is_known = config->sync != nullptr,
		.flags = (config->disk != 0 ? PEER_HAS_DISK : 0) | (config->epoch_floor == 0 ? PEER_NO_FLOOR : 0) };
	if (config->sync) {
		authority->committed.marks = &config->sync->marks[0];
		authority->accepted.marks = &config->sync->marks[1];
		authority->proposal.marks = &config->sync->marks[2];
		authority->coming.marks = &config->sync->marks[3];
	}
}

void
authority_founders(struct authority *authority, const struct peer_address *founders, uint8_t count)
{
	struct authority_config *config = &authority->config;

	CHECK(count > 0 && count <= AUTHORITY_FOUNDERS_MAX);
	/*
	 * A promise does not bind this node to its list. A proposer makes one to itself, so nodes that learn the
	 * addresses of their seeds at different times would each stay with another list.
	 */
	if (authority->committed.ring.epoch > 0 || authority->accepted_first != 0)
		return;
	memcpy(config->founders, founders, count * sizeof *founders);
	config->founder_count = count;
	authority->founding_digest = founders_digest(config);
	authority->phase = AUTHORITY_IDLE; /* a ballot in progress was the former list's */
}

uint64_t
authority_deadline(const struct authority *authority)
{
	return authority->next_ns;
}

void
authority_hurry(struct authority *authority, uint64_t now_ns)
{
	if (authority->next_ns > now_ns)
		authority->next_ns = now_ns;
}

/* --- messages ------------------------------------------------------------------------ */

/* What a ballot is about: the table in force, or without one the seeds. */
static uint64_t
base_digest(const struct authority *authority)
{
	return authority->committed.ring.epoch ? authority->committed.digest : authority->founding_digest;
}

static struct peer_ballot *
out_add(struct authority_out *out, uint64_t to, enum authority_out_kind kind)
{
	if (out->count == AUTHORITY_OUT_MAX)
		return NULL;
	memset(&out->list[out->count], 0, sizeof out->list[0]);
	out->list[out->count].to = to;
	out->list[out->count].kind = (uint8_t)kind;
	return &out->list[out->count++].ballot;
}

/* Whether to ask for a table now. With copies requests wait for it, so some may be asked for right after each other. */
static bool
asks_for(struct authority *authority, uint64_t now_ns, uint64_t digest)
{
	uint32_t places = authority->config.sync ? AUTHORITY_ASKED_MAX : 1, oldest = 0;

	for (uint32_t i = 0; i < places; i++) {
		const uint64_t asked_ns = authority->asked_for[i].ns;

		if (authority->asked_for[i].digest == digest && asked_ns + AUTHORITY_ASK_NS > now_ns) {
			if (!authority->config.sync || asked_ns + URGENT_ASK_NS > now_ns)
				return false;
			authority->asked_for[i].ns = now_ns;
			return true;
		}
		if (authority->asked_for[i].ns < authority->asked_for[oldest].ns)
			oldest = i;
	}
	if (authority->asked_for[oldest].ns && authority->asked_for[oldest].ns + AUTHORITY_ASK_NS > now_ns)
		return false;
	authority->asked_for[oldest].digest = digest;
	authority->asked_for[oldest].ns = now_ns;
	return true;
}

static void
ask(struct authority *authority, uint64_t now_ns, uint64_t from, uint64_t epoch, uint64_t digest,
    struct authority_out *out)
{
	struct peer_ballot *wanted;

	if (out->count == AUTHORITY_OUT_MAX || !asks_for(authority, now_ns, digest))
		return;
	wanted = out_add(out, from, AUTHORITY_ASK);
	wanted->epoch = epoch;
	wanted->digest = digest;
}

/* A ballot of ours or an answer to one. */
static struct peer_ballot
ballot_make(const struct authority *authority, enum peer_ballot_kind kind, uint64_t epoch, struct authority_ballot number)
{
	return (struct peer_ballot){
		.kind = (uint8_t)kind, .base = authority->committed.ring.epoch, .base_digest = base_digest(authority),
		.epoch = epoch, .round = number.round, .proposer = number.proposer, .floor = authority->floor,
		.known = authority->config.sync ? authority->known : 0 };
}

/* Positions of voters are below this. */
static uint16_t
position_count(const struct authority *authority)
{
	return authority->committed.ring.epoch ? authority->committed.ring.count : authority->config.founder_count;
}

/* --- the table in force -------------------------------------------------------------- */

/*
 * Whether nothing was decided without us since the table in force, and only this one with us: in a table of two all need both
 * votes. Who founds anew needs nobody's, but knows of that epoch.
 */
static bool
had_our_vote(const struct authority *authority, const struct authority_table *table)
{
	const struct authority_table *now = &authority->committed;
	uint16_t own = ring_find_id(&now->ring, authority->config.id);

	return own != RING_NOBODY && authority_votes(now, own) && now->boots[own] == authority->config.boot && authority_voter_count(authority) <= 2 &&
	    authority->accepted_first == table->digest && !authority->accepted_others;
}

/*
 * Whether no table that this node has missed can have taken its process for lost. The voters of a recovery may have said
 * so. And it takes dead_delay, in which the node would have had no lease.
 */
static bool
keeps_tenure(const struct authority *authority, const struct authority_table *table)
{
	if (authority->follows != 0)
		return true;
	if (MUTATED(&authority->config, TRACE_IGNORED))
		return false;
	if (authority->accepted_ballot.round != 0 && authority->accepted.digest == table->digest &&
	    authority->accepted_intact)
		return true;
	return authority->leased_ns != 0 &&
	    authority->now_ns < authority->leased_ns + authority->config.dead_delay_ns / 2;
}

static void
adopt(struct authority *authority, const struct authority_table *table, bool is_decided_here, struct authority_out *out)
{
	const struct ring_topology *now = &authority->committed.ring;

	if (table->ring.epoch == now->epoch && table->digest != authority->committed.digest)
		authority->conflicts++;
	if (table->ring.epoch < now->epoch || (table->ring.epoch == now->epoch && table->digest <= authority->committed.digest))
		if (!MUTATED(&authority->config, EPOCH_GOES_BACK) || table->digest == authority->committed.digest)
			return;
	if (!history_on_table(authority, table, is_decided_here))
		return;
	if (is_decided_here)
		authority->levels = authority_levels_after(authority);
	authority->doubt = (struct authority_doubt){ 0 };
	authority->follows = table->ring.epoch <= now->epoch + 1 || had_our_vote(authority, table) ? now->epoch : 0;
	if (!keeps_tenure(authority, table))
		authority->tenure_from = table->ring.epoch;
	authority->has_founded = now->epoch == 0 && authority->accepted_first == table->digest;
	trace_on_table(authority, table);
	authority->accepted_first = 0;
	authority->accepted_others = false;
	authority->slots_emptied += authority_count_lost(authority, table);
	authority->slots_restored += sync_restored(&authority->committed, table);
	authority->has_seen_loss |= authority->slots_emptied > 0 ||
	    (now->epoch == 0 ? table->ring.epoch == 1 : table->rollbacks > authority->committed.rollbacks);
	authority_table_copy(&authority->committed, table);
	if (table->ring.epoch > authority->floor)
		authority->floor = table->ring.epoch;
	if (authority->config.sync)
		sync_begin(authority);
	authority->phase = AUTHORITY_IDLE;
	authority->wanted_digest = 0;
	authority->differs_ns = authority->voted_ns = 0;
	authority->timeouts -= authority->timeouts > 0;
	authority->adopted_ns = authority->now_ns;
	authority->changes += authority->config.disk != 0;
	out->committed = true;
}

void
authority_heard(struct authority *authority, uint64_t now_ns, uint64_t from, uint64_t epoch, uint64_t digest,
    struct authority_out *out)
{
	const struct ring_topology *now = &authority->committed.ring;
	const struct authority_table *table;
	bool older = epoch < now->epoch || (epoch == now->epoch && digest <= authority->committed.digest);

	if (epoch == 0 || (older && (!MUTATED(&authority->config, EPOCH_GOES_BACK) || digest == authority->committed.digest)))
		return;
	authority->now_ns = now_ns;
	table = authority_content(authority, epoch, digest);
	if (table)
		adopt(authority, table, false, out);
	else
		ask(authority, now_ns, from, epoch, digest, out);
}

/* --- acceptor ------------------------------------------------------------------------ */

static void
instance_set(struct authority *authority, uint64_t epoch)
{
	authority->instance = epoch;
	authority->promised = authority->accepted_ballot = (struct authority_ballot){ 0 };
	authority->accepted.ring.epoch = 0;
}

/* What this node answers to a PREPARE or ACCEPT; kind 0: nothing. */
static struct peer_ballot
acceptor_answer(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t from,
    const struct peer_ballot *asked, struct authority_out *out)
{
	const struct authority_config *config = &authority->config;
	struct authority_ballot number = { asked->round, asked->proposer };
	struct peer_ballot answer = ballot_make(authority, PEER_REJECT, asked->epoch, number);
	const struct authority_table *table;

	if (asked->base != authority->committed.ring.epoch || asked->base_digest != base_digest(authority) ||
	    authority_voter(authority, members, config->id, config->boot, asked->epoch) == RING_NOBODY)
		return (struct peer_ballot){ 0 };
	if (authority_is_early(authority, members, now_ns))
		return (struct peer_ballot){ 0 };
	if (!authority_fits(authority, asked->epoch)) {
		answer.digest = authority->instance; /* so that the proposer comes up to it */
		return asked->floor < authority->floor || asked->epoch < authority->instance ? answer : (struct peer_ballot){ 0 };
	}
	if (asked->epoch > authority->instance)
		instance_set(authority, asked->epoch);
	if (ballot_compare(number, authority->promised) < 0 && !MUTATED(config, PROMISE_FORGOTTEN)) {
		answer.round = authority->promised.round;
		return answer;
	}
	authority->changes += config->disk != 0 &&
	    ballot_compare(number,
	    asked->kind == PEER_PREPARE ? authority->promised : authority->accepted_ballot) != 0 &&
	    (asked->kind == PEER_PREPARE || authority_content(authority, asked->epoch, asked->digest));
	if (asked->kind == PEER_PREPARE) {
		authority->promised = number;
		/* Without a disk no later process votes on the very next epoch, so that promise need not be stored. */
		if (asked->epoch != asked->base + 1 || asked->base == 0 || config->disk != 0)
			authority->voted = asked->epoch;
		answer.kind = PEER_PROMISE;
		if (authority->known > authority->committed.ring.epoch)
			answer.trace = trace_for_promise(authority);
		answer.accepted_round = authority->accepted_ballot.round;
		answer.accepted_proposer = authority->accepted_ballot.proposer;
		answer.accepted_digest = authority->accepted_ballot.round ? authority->accepted.digest : 0;
		return answer;
	}
	table = authority_content(authority, asked->epoch, asked->digest);
	if (!table) {
		ask(authority, now_ns, from, asked->epoch, asked->digest, out);
		authority->waiting = *asked; /* authority_part() answers it */
		authority->waiting_from = from;
		return (struct peer_ballot){ 0 };
	}
	if (authority->accepted_ballot.round == 0 || authority->accepted.digest != table->digest)
		trace_on_vote(authority, table);
	authority->promised = authority->accepted_ballot = number;
	authority->voted = asked->epoch;
	authority->accepted_intact = trace_lists(&asked->trace, ring_find_id(&authority->committed.ring, config->id));
	if (authority->accepted_first == 0)
		authority->accepted_first = table->digest;
	authority->accepted_others |= authority->accepted_first != table->digest || asked->floor > authority->committed.ring.epoch;
	authority_table_copy(&authority->accepted, table);
	authority->accepted_ns = now_ns;
	answer.kind = PEER_ACCEPTED;
	answer.digest = asked->digest;
	return answer;
}

/* A vote that is not on the disk yet waits for authority_saved(). Only the latest is kept; proposers ask again. */
static bool
holds_back(struct authority *authority, uint64_t to, const struct peer_ballot *answer)
{
	if (authority->saved == authority->changes || (answer->kind != PEER_PROMISE && answer->kind != PEER_ACCEPTED) ||
	    MUTATED(&authority->config, VOTES_NOT_AWAITED))
		return false;
	if (authority->unsaved.answer.kind == 0)
		authority->unsaved.since_ns = authority->now_ns;
	authority->unsaved.answer = *answer;
	authority->unsaved.to = to;
	authority->unsaved.changes = authority->changes;
	return true;
}

/* --- proposer ------------------------------------------------------------------------ */

static void proposer_hear(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t from,
    uint64_t boot, const struct peer_ballot *answer, struct authority_out *out);

/* Id of voter number i (a founder is known once somebody has its address), or 0. */
static uint64_t
voter_id(const struct authority *authority, const struct members *members, uint16_t i)
{
	if (authority->committed.ring.epoch > 0)
		return authority_votes(&authority->committed, i) ? authority->committed.ring.members[i].id : 0;
	for (uint16_t k = 0; k < members->count; k++)
		if (peer_address_equal(&members_at(members, k)->record.address, &authority->config.founders[i]) &&
		    member_live(members_at(members, k)))
			return members_at(members, k)->id;
	return 0;
}

static struct peer_ballot
ballot_in_progress(const struct authority *authority)
{
	bool accepting = authority->phase == AUTHORITY_ACCEPTING;
	struct peer_ballot ballot = ballot_make(authority, accepting ? PEER_ACCEPT : PEER_PREPARE,
	    authority->proposal.ring.epoch, authority->ballot);

	ballot.digest = accepting ? authority->proposal.digest : 0;
	if (accepting && ballot.epoch != ballot.base + 1)
		ballot.trace = trace_is_refuted(authority) ? trace_of_all() : authority->holders;
	return ballot;
}

/* Sends the ballot in progress to the next `most` voters that have not answered it. */
static void
voters_ask(struct authority *authority, const struct members *members, uint32_t most, struct authority_out *out)
{
	enum authority_out_kind kind = authority->phase == AUTHORITY_ACCEPTING ? AUTHORITY_BALLOT_TABLE : AUTHORITY_BALLOT;
	struct peer_ballot ballot = ballot_in_progress(authority);

	for (; most > 0 && authority->asked < position_count(authority); authority->asked++) {
		uint16_t i = authority->asked;
		uint64_t to = authority->votes[i / 64] >> i % 64 & 1 ? 0 : voter_id(authority, members, i);
		struct peer_ballot *sent;

		if (to == 0 || to == authority->config.id)
			continue;
		sent = out_add(out, to, kind);
		if (!sent)
			return;
		*sent = ballot;
		most--;
	}
}

/* A phase begins, or answers are late: asks as many as fit; each vote then asks one more. */
static void
proposer_send(struct authority *authority, const struct members *members, uint64_t now_ns, struct authority_out *out)
{
	struct peer_ballot ballot = ballot_in_progress(authority), own;

	authority->resend_ns = now_ns + AUTHORITY_ASK_NS;
	if (authority->asked == position_count(authority))
		authority->asked = 0;
	voters_ask(authority, members, AUTHORITY_OUT_MAX, out);
	own = acceptor_answer(authority, members, now_ns, authority->config.id, &ballot, out);
	if (own.kind && !holds_back(authority, authority->config.id, &own))
		proposer_hear(authority, members, now_ns, authority->config.id, authority->config.boot, &own, out);
}

static void
votes_clear(struct authority *authority)
{
	memset(authority->votes, 0, sizeof authority->votes);
	authority->vote_count = 0;
	authority->asked = 0;
}

static void
proposer_give_up(struct authority *authority, uint64_t now_ns)
{
	authority->phase = AUTHORITY_IDLE;
	authority->retry_ns = now_ns + 100 * NS_PER_MS + prng_below(&authority->prng, 300 * NS_PER_MS);
}

/* A vote takes several syncs, and each new ballot needs new votes. With a fixed time, none might ever succeed. */
static void
proposer_time_out(struct authority *authority, uint64_t now_ns)
{
	if ((authority->config.disk != 0 || authority->committed.has_disks) && !authority->alone &&
	    authority->timeouts < TIMEOUTS_MAX && !MUTATED(&authority->config, BALLOT_TIME_FIXED))
		authority->timeouts++;
	proposer_give_up(authority, now_ns);
}

static void
proposer_start(struct authority *authority, const struct members *members, uint64_t now_ns, struct authority_out *out)
{
	uint32_t round = authority->round_seen > authority->promised.round ? authority->round_seen : authority->promised.round;

	/* An earlier process may have used a round without saving its own promise. */
	if (authority->config.disk != 0)
		round += (authority->config.starts - round) % ROUNDS_APART;
	authority->ballot = (struct authority_ballot){ round + 1, authority->config.id };
	authority->round_seen = round + 1;
	authority->best = (struct authority_ballot){ 0 };
	authority->phase = AUTHORITY_PREPARING;
	authority->round_ns = now_ns;
	authority->voted_ns = authority->told = 0;
	authority->holders = trace_of_all();
	authority->refuting = 0;
	votes_clear(authority);
	proposer_send(authority, members, now_ns, out);
}

/* A recovery may start from a table that is not the last one. Whoever is in sync by it may have missed writes since. */
static bool
is_outdated(const struct authority *authority)
{
	return authority->proposal.copied && authority->proposal.ring.epoch != authority->committed.ring.epoch + 1 &&
	    authority->told > authority->committed.ring.epoch && !trace_is_refuted(authority) &&
	    !MUTATED(&authority->config, OUTDATED_MARKS);
}

/* A majority promised: propose what one of them may have accepted already, or else what is wanted. */
static void
proposer_promised(struct authority *authority, const struct members *members, uint64_t now_ns, struct authority_out *out)
{
	uint64_t epoch = authority->proposal.ring.epoch;

	if (authority->best.round && !MUTATED(&authority->config, ACCEPTED_IGNORED)) {
		const struct authority_table *table = authority_content(authority, epoch, authority->best_digest);

		if (!table) {
			authority->phase = AUTHORITY_FETCHING;
			ask(authority, now_ns, authority->best_from, epoch, authority->best_digest, out);
			return;
		}
		authority_table_copy(&authority->proposal, table);
	} else if (authority->committed.has_disks && authority->proposal.has_disks &&
	    epoch != authority->committed.ring.epoch + 1) {
		enum recovery_step step = recovery_on_promises(authority, members);

		if (step == RECOVERY_WAIT)
			proposer_give_up(authority, now_ns);
		if (step != RECOVERY_PROPOSE)
			return;
	} else if (trace_awaits_promises(authority, members)) {
		return;
	} else if (is_outdated(authority)) {
		sync_rebuild_table(authority, members, &authority->holders, &authority->proposal);
	}
	authority->phase = AUTHORITY_ACCEPTING;
	votes_clear(authority);
	proposer_send(authority, members, now_ns, out);
}

static void
proposer_decided(struct authority *authority, struct authority_out *out)
{
	if (!recovery_needs_table(authority)) {
		adopt(authority, &authority->proposal, true, out);
		return;
	}
	authority->phase = AUTHORITY_SAVING;
	authority->decided_at = ++authority->changes;
}

static void
proposer_rejected(struct authority *authority, uint64_t now_ns, const struct peer_ballot *answer)
{
	if (answer->floor > authority->floor)
		authority->floor = answer->floor;
	if (answer->round > authority->round_seen)
		authority->round_seen = answer->round;
	if (answer->digest > authority->instance)
		instance_set(authority, answer->digest);
	proposer_give_up(authority, now_ns);
}

static void
proposer_hear(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t from,
    uint64_t boot, const struct peer_ballot *answer, struct authority_out *out)
{
	enum authority_phase asked = answer->kind == PEER_PROMISE ? AUTHORITY_PREPARING : AUTHORITY_ACCEPTING;
	uint16_t position = authority_voter(authority, members, from, boot, answer->epoch);

	if (authority->phase == AUTHORITY_SAVING)
		return;
	if (authority->phase == AUTHORITY_IDLE || position == RING_NOBODY || answer->epoch != authority->proposal.ring.epoch ||
	    answer->base != authority->committed.ring.epoch || answer->base_digest != base_digest(authority))
		return;
	if (answer->kind == PEER_REJECT) {
		proposer_rejected(authority, now_ns, answer);
		return;
	}
	if (authority->phase != asked || answer->proposer != authority->ballot.proposer ||
	    answer->round != authority->ballot.round ||
	    (asked == AUTHORITY_ACCEPTING && answer->digest != authority->proposal.digest))
		return;
	if (authority->votes[position / 64] >> position % 64 & 1 && !MUTATED(&authority->config, VOTES_COUNTED_TWICE))
		return;
	const uint64_t told = answer->known ? answer->known : answer->floor;

	if (authority->told < told)
		authority->told = told;
	if (asked == AUTHORITY_PREPARING)
		trace_on_promise(authority, members_find(members, from), position, told, &answer->trace);
	authority->votes[position / 64] |= 1ull << position % 64;
	authority->vote_count++;
	authority->round_ns = now_ns;
	struct authority_ballot accepted = { answer->accepted_round, answer->accepted_proposer };

	if (asked == AUTHORITY_PREPARING && ballot_compare(accepted, authority->best) > 0) {
		authority->best = accepted;
		authority->best_digest = answer->accepted_digest;
		authority->best_from = from;
	}
	if (authority->vote_count < authority_majority(authority))
		voters_ask(authority, members, 1, out);
	else if (asked == AUTHORITY_PREPARING)
		proposer_promised(authority, members, now_ns, out);
	else
		proposer_decided(authority, out);
}

static void
acceptor_hear(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t from,
    const struct peer_ballot *asked, struct authority_out *out)
{
	struct peer_ballot answer = acceptor_answer(authority, members, now_ns, from, asked, out);
	struct peer_ballot *sent =
	    answer.kind && !holds_back(authority, from, &answer) ? out_add(out, from, AUTHORITY_BALLOT) : NULL;

	if (answer.kind == PEER_ACCEPTED || (answer.kind == PEER_PROMISE && authority->voted_ns == 0))
		authority->voted_ns = now_ns;
	if (sent)
		*sent = answer;
}

void
authority_ballot(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t from,
    uint64_t boot, const struct peer_ballot *ballot, struct authority_out *out)
{
	authority->now_ns = now_ns;
	if (ballot->kind == PEER_PREPARE || ballot->kind == PEER_ACCEPT)
		acceptor_hear(authority, members, now_ns, from, ballot, out);
	else
		proposer_hear(authority, members, now_ns, from, boot, ballot, out);
}

void
authority_saved(struct authority *authority, const struct members *members, uint64_t now_ns, uint64_t changes,
    struct authority_out *out)
{
	const struct peer_ballot answer = authority->unsaved.answer;
	struct peer_ballot *sent;

	authority->now_ns = now_ns;
	authority->saved = changes;
	if (authority->phase == AUTHORITY_SAVING && changes >= authority->decided_at)
		adopt(authority, &authority->proposal, true, out);
	if (answer.kind == 0 || changes < authority->unsaved.changes)
		return;
	authority->unsaved.answer.kind = 0;
	if (authority->voted_ns != 0 && now_ns >= authority->unsaved.since_ns + AUTHORITY_ROUND_NS / 2)
		authority->voted_ns = now_ns; /* this disk has used up the other proposer's time */
	if (authority->unsaved.to == authority->config.id)
		proposer_hear(authority, members, now_ns, authority->config.id, authority->config.boot, &answer, out);
	else if ((sent = out_add(out, authority->unsaved.to, AUTHORITY_BALLOT)) != NULL)
		*sent = answer;
}

uint64_t
authority_recovery_deadline(const struct authority *authority)
{
	uint64_t since_ns = authority->config.sync->dormant.since_ns;

	return (since_ns > authority->alone_ns ? since_ns : authority->alone_ns) + authority->config.recovery_wait_ns;
}

/* A table has come in parts, and is whole. */
static void
table_came(struct authority *authority, const struct members *members, uint64_t now_ns, bool committed, struct authority_out *out)
{
	const struct authority_table *coming = &authority->coming;

	if (committed)
		adopt(authority, coming, false, out);
	else if (authority->phase == AUTHORITY_FETCHING && coming->digest == authority->best_digest)
		proposer_promised(authority, members, now_ns, out);
	else if (authority->waiting.digest == coming->digest) { /* an ACCEPT came before its table */
		acceptor_hear(authority, members, now_ns, authority->waiting_from, &authority->waiting, out);
		authority->waiting.digest = 0;
	}
}

void
authority_part(struct authority *authority, const struct members *members, uint64_t now_ns,
    const struct peer_part *part, struct reader *voters, bool committed, struct authority_out *out)
{
	authority->now_ns = now_ns;
	if (authority_take_part(authority, part, voters, committed))
		table_came(authority, members, now_ns, committed, out);
}

void
authority_marks(struct authority *authority, const struct members *members, uint64_t now_ns, const struct peer_in_sync *part,
    bool committed, struct authority_out *out)
{
	authority->now_ns = now_ns;
	if (authority_take_marks(authority, part, committed))
		table_came(authority, members, now_ns, committed, out);
}

void
authority_tick(struct authority *authority, const struct members *members, uint64_t now_ns, struct authority_out *out)
{
	authority->now_ns = now_ns;
	if (now_ns < authority->next_ns)
		return;
	authority->next_ns = now_ns + AUTHORITY_TICK_NS;
	if (authority->committed.ring.epoch == 0)
		authority->founds_inherited = factor_is_inherited(members);
	authority->alone = !authority_sees_majority(authority, members);
	if (authority->alone || authority->is_disputed) /* it proposes nothing then, and its waits begin again */
		authority->alone_ns = now_ns;
	if (authority->phase == AUTHORITY_SAVING) {
		if (now_ns > authority->round_ns + AUTHORITY_ROUND_NS) /* a stalled disk must not stop a failover */
			adopt(authority, &authority->proposal, true, out);
		return;
	}
	if (authority->phase != AUTHORITY_IDLE && now_ns > authority->round_ns + authority_round_ns(authority))
		proposer_time_out(authority, now_ns);
	if (authority->phase == AUTHORITY_IDLE) {
		if (authority_due(authority, members, now_ns))
			proposer_start(authority, members, now_ns, out);
		else if (authority->differs_ns && authority->config.sync && authority->config.sync->urgent)
			authority->next_ns = now_ns + URGENT_TICK_NS;
	} else if (authority->phase == AUTHORITY_FETCHING) {
		ask(authority, now_ns, authority->best_from, authority->proposal.ring.epoch, authority->best_digest, out);
	} else if (now_ns >= authority->resend_ns) {
		proposer_send(authority, members, now_ns, out);
	}
}

void
authority_check(const struct authority *authority)
{
	CHECK(authority->committed.ring.epoch <= authority->floor);
	CHECK(ring_topology_check(&authority->committed.ring) == RING_OK);
	CHECK(ballot_compare(authority->accepted_ballot, authority->promised) <= 0 ||
	    MUTATED(&authority->config, PROMISE_FORGOTTEN));
	if (authority->accepted_ballot.round)
		CHECK(authority->accepted.ring.epoch == authority->instance);
	CHECK(authority->here_count <= RING_MEMBERS_MAX);
}
