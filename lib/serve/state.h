/*
 * state.h - what the files of lib/serve share: one worker's struct serve.
 *
 * Threads: the worker's lcore. Memory: taken by serve_create.
 */
#ifndef SERVE_STATE_H
#define SERVE_STATE_H

#include "base/prng.h"
#include "base/seen.h"
#include "collection/gaps.h"
#include "collection/type.h"
#include "pubsub/waiters.h"
#include "seal/seal.h"
#include "serve/admit.h"
#include "serve/ask.h"
#include "serve/budget.h"
#include "serve/commit_wait.h"
#include "serve/datagram_pass.h"
#include "serve/doubt.h"
#include "serve/facts.h"
#include "serve/hot_keys.h"
#include "serve/insight/monitor.h"
#include "serve/insight/sample.h"
#include "serve/job_queue.h"
#include "serve/mails.h"
#include "serve/notify/keyspace.h"
#include "serve/notify/holds.h"
#include "serve/notify/messages.h"
#include "serve/notify/notices.h"
#include "serve/notify/sentinel.h"
#include "serve/notify/track.h"
#include "serve/number.h"
#include "serve/once.h"
#include "serve/previous.h"
#include "serve/redis/pages/flat_cache.h"
#include "serve/redis/run/replies.h"
#include "serve/redis/run/step_queue.h"
#include "serve/serve.h"
#include "serve/stream.h"
#include "serve/timing.h"
#include "serve/transfer.h"
#include "serve/upload.h"
#include "serve/versions.h"
#include "store/calendar.h"

/* Text of one burst's STATS: several pages of everything, or one of 16 workers' counters. */
enum { SCRATCH_SIZE = 64 * 1024 };

/* When this worker last made sure that no slot of the node is overdue for a flush (flush.h). */
struct flush_checked {
	uint64_t expirations; /* deadline_expirations() */
	uint64_t epoch;       /* of the table; the node gets slots with a new epoch, or when its takeover finishes */
	bool unfinished;
};

/* See redis/pages/long_reply.h. */
struct long_replies {
	struct long_reply *first;
	uint32_t count;
	uint64_t bytes;   /* of the whole ones */
	uint64_t next_ns; /* when the tick looks at them again */
	bool is_room_wanted; /* since the last tick, a command has lacked the room that they take */
};

struct serve {
	/* set once */
	struct serve_config config;
	struct shard *shard; /* this worker's */
	const struct calendar *calendar; /* of that shard */
	struct insight *insight; /* that of config.relays; without those, this worker's own */
	uint32_t writer_count, first_slot; /* store_writer_count(), and store_first_slot() of this worker */
	bool reads_others;   /* other workers own keys too */
	const struct serve_secrets *_Atomic secrets; /* never NULL */
	uint64_t report_due_ns; /* mono_ns from which another native frame without a valid tag is reported */
	uint64_t first_tick_ns; /* mono_ns at which this worker began to serve; 0: not yet */
	/* owner lcore */
	struct admit admit;
	struct mail_pool mails;
	struct once *once;
	struct sessions *sessions; /* NULL: the node has no keys */
	struct uploads uploads;
	struct streams streams;
	struct facts facts;
	struct asks asks;
	struct transfers transfers;
	struct datagram_passes datagram_passes;
	struct budget budget;
	struct numbers numbers;
	struct timing timing;
	struct sampler sampler;
	struct commit_wait *commit_wait;             /* NULL: answers do not wait */
	struct commit_wait *commit_wait_spare;       /* ... under this table: it is here until there are copies */
	bool notifies;                 /* some connection waits for what others do (notify/notify.h) */
	bool copied;                   /* other nodes hold copies of what this one stores, by the table in this burst */
	const struct serve_ring *ring; /* in this burst; NULL: single node, or no topology yet */
	uint64_t ring_serial;          /* of the last table that this worker has seen */
	uint32_t epoch;                /* what frames of this burst carry */
	uint8_t refusal;               /* enum op_status of data commands in this burst (condition.h); OK: none */
	bool repairs;                  /* reads that find nothing ask the replicas (repair.h) */
	bool strict;                   /* by this table some writes are refused that name no level (level.h) */
	bool refuses_writes;           /* log_failed, or the disk has room only for flushes */
	bool log_failed;               /* in this burst, writes are refused because the log cannot be written */
	bool ran_durable;              /* this burst has run a durable request (durable.h) */
	bool awaits_log;               /* a request of this burst waits for its ticket (log_wait.h) */
	uint64_t core_calls;           /* how often it has left a ticket or nominees in its shard for the core */
	uint64_t log_tickets;          /* that this worker has ever taken, and its jobs in the journal */
	uint64_t announced;            /* the last write that serve_news() has counted */
	struct now now;                /* in a cluster: of this burst */
	struct flush_checked flush_checked;
	uint64_t room_kept;    /* bytes for writes of this burst that were told that there is room (room.h) */
	uint64_t offered_bytes; /* of the values in this worker's offers (offer.h) */
	uint64_t timed_ns;     /* of this burst's requests that were timed one by one */
	bool meets_foreign_pages; /* a handler could not read a key, because another worker has its pages */
	struct flat_reads *flat_reads;
	uint32_t scratch_used, flat_reads_used; /* in this burst */
	uint32_t list_left;    /* positions of the shard that KEYS and the like may still look at in this burst */
	uint32_t lent_replies; /* items in attempt->lent */
	struct attempt *attempt; /* redis/run/attempt.h */
	struct replies *replies;
	struct step_queue steps;
	struct job_queue jobs;
	struct prng tree_ids;    /* of new large collections, and of long replies */
	uint32_t nominated;      /* how many of its nominees are counted in core_calls */
	uint64_t recall_ns;      /* when the sweep next looks at what it has set aside (redis/pages/sweep.h) */
	uint64_t purge_credit;   /* fields that have got dates lately (redis/pages/purge.h) */
	struct gap_walk gaps;    /* of the collection whose pages are being fetched (redis/pages/fetch.h) */
	struct tree_hints tree_hints; /* redis/pages/ahead.h */
	struct long_replies long_replies;
	struct flat_cache flat_cache;
	struct versions versions;
	struct keyspace keyspace;
	struct pubsub pubsub;
	struct waiters waiters;
	struct notices notices;
	struct messages messages;
	struct holds holds;
	struct monitors monitors;
	struct sentinel sentinel;
	struct tracks tracks;          /* large: what every burst looks at stands before it */
	uint8_t scratch[SCRATCH_SIZE];
	struct previous_cache previous;
	struct hot_reads hot_reads;
	struct seen restaged; /* keys and outcomes that the current takeover has staged again */
	struct doubts doubts;
};

/* The worker that owns a slot; its shard has the same number. */
static inline uint32_t
serve_owner(const struct serve *serve, uint16_t slot)
{
	return slot_worker(slot, serve->writer_count);
}

/* Whether one worker of a single node owns all keys, whatever their slots. */
static inline bool
serve_has_one_writer(const struct serve *serve)
{
	return serve->writer_count == 1 && !serve->config.ring;
}

/* Whether a step may use any key. In a cluster that is so if all keys have one slot. */
static inline bool
serve_has_all_keys(const struct serve *serve)
{
	return serve_has_one_writer(serve) || mapping_has_one_slot();
}

/* Whether another thread reads this worker's staged writes: for replicas, or for a log. */
static inline bool
serve_shares_writes(const struct serve *serve)
{
	return serve->copied || serve->config.persistence;
}

/* Whether the node is in a cluster and has a log. */
static inline bool
serve_has_journal(const struct serve *serve)
{
	return serve->config.persistence && serve->config.persistence->journal;
}

static inline void
serve_count(struct serve *serve, enum counter counter)
{
	counter_add(serve->config.counters, counter, 1);
}

/*
 * Takes the table in force for what follows, and does what a change of it asks for. In a cluster, before each burst and each job of the core; the
 * worker's grace period keeps the table alive for so long.
 */
void serve_see_table(struct serve *serve, const struct now *now) ON_WORKER;

/* The node's condition. NODE_SERVING and NODE_NO_MAJORITY imply that a cluster's node has a table in this burst. */
static inline enum node_condition
serve_condition(const struct serve *serve)
{
	enum node_condition condition = NODE_SERVING;

	if (serve->config.condition)
		condition = (enum node_condition)atomic_load_explicit(serve->config.condition, memory_order_relaxed);
	return serve->config.ring && !serve->ring && condition != NODE_LEFT ? NODE_NOT_JOINED : condition;
}

/* Whether this node needs a lease, and has none at that time. */
static inline bool
serve_lacks_lease(const struct serve *serve, uint64_t mono_ns)
{
	return serve->config.lease_ns && serve_ring_needs_lease(serve->ring) &&
	    mono_ns >= atomic_load_explicit(serve->config.lease_ns, memory_order_acquire);
}

/* A mail that is done goes home, or is free if this is its home. */
void serve_send_home(struct serve *serve, struct burst *burst, struct mail *mail) ON_WORKER;

/* Of reads that name none; it may change at any time. */
static inline enum level
serve_read_level(const struct serve *serve)
{
	return (enum level)__atomic_load_n(&serve->config.read_level, __ATOMIC_RELAXED);
}

static inline bool
serve_is_monitored(const struct serve *serve)
{
	return __builtin_expect(atomic_load_explicit(&serve->insight->monitors, memory_order_relaxed) > 0, 0);
}

/* An answer without an item. */
static inline void
respond(struct response *response, enum op_status status)
{
	*response = (struct response){ .status = (uint8_t)status };
}

static inline enum value_type
serve_type_of(const struct item *item)
{
	return type_of(item_client_flags(item), item_value(item));
}

/* An answer about an item; the value is left out. Views live as long as the burst. */
static inline void
respond_item(struct response *response, const struct item *item)
{
	response->key = item_key(item);
	response->value = view_of(NULL, 0);
	response->version = item->version;
	response->expiry_ms = item_expiry_ms(item);
	response->offset = 0;
	response->total_len = item->value_len;
	response->client_flags = item_client_flags(item);
	response->pins = (uint16_t *)(uintptr_t)&item->pins;
	response->status = OP_STATUS_OK;
	response->has_item = true;
}

#endif
