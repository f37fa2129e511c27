#include "serve/serve.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/mutation.h"
#include "proto/native/native.h"
#include "seal/digest.h"
#include "serve/hoards.h"
#include "serve/notify/blocked.h"
#include "serve/notify/notify.h"
#include "serve/redis/pages/long_reply.h"
#include "serve/redis/pages/purge.h"
#include "serve/redis/pages/sweep.h"
#include "serve/redis/run/command.h"
#include "serve/redis/run/long_step.h"
#include "serve/sessions.h"
#include "store/absences.h"
#include "store/evicted.h"
#include "store/reap.h"

static void
check_config(const struct serve_config *config)
{
	CHECK(config->worker_count >= 1 && config->worker_count <= WORKER_MAX);
	CHECK(config->worker < config->worker_count);
	CHECK(store_shard_count(config->store) == config->worker_count);
	/* Replication and forwarding map slots to workers by worker_count. Slot 0 is worker 0's for any count. */
	CHECK(!config->ring ||
	    store_writer_count(config->store) == (mapping_has_one_slot() ? 1 : config->worker_count));
	CHECK(config->boot != 0 && config->boot != NATIVE_BOOT_NOBODY);
	CHECK(config->memcached_allow_count <= SERVE_PREFIXES_MAX);
	for (uint32_t i = 0; i < config->memcached_allow_count; i++)
		CHECK(config->memcached_allow[i].bits <= 128);
	CHECK(config->test_network_count <= SERVE_PREFIXES_MAX);
	CHECK(config->require_auth || !config->require_sealed);
	CHECK(!config->commit || ((config->ring || config->persistence) && config->commit_delay == 0));
	for (uint32_t i = 0; i < config->test_network_count; i++)
		CHECK(config->test_networks[i].bits <= 128);
}

/* A 64-bit secret of this worker's life, for `use`; cookies and seeds must not tell about each other. */
static uint64_t
seed_of(const struct serve_config *config, uint8_t use)
{
	uint8_t text[4] = { use, (uint8_t)config->worker, (uint8_t)config->boot, (uint8_t)(config->boot >> 8) };

	return digest_siphash13(config->cookie_secret, text, sizeof text);
}

/* The same for all workers. */
static uint64_t
seed_of_channels(const struct serve_config *config)
{
	return digest_siphash13(config->cookie_secret, (const uint8_t *)"channels", 8);
}

/* Returns false if memory is short. */
static bool
create_sessions(struct serve *serve, const struct serve_config *config)
{
	const struct view name = view_text(config->node_name ? config->node_name : "");
	const struct sessions_config made = { .boot = config->boot,
		.seeds = { seed_of(config, 6), seed_of(config, 7), seed_of(config, 8), seed_of(config, 9),
		    seed_of(config, 10) },
		.node = digest_siphash13((const uint8_t[16]){ 0 }, name.data, name.len) };

	return !config->secrets || !config->secrets->keyring || (serve->sessions = sessions_create(&made)) != NULL;
}

/* Main is the shard's owner until the worker starts. */
static void
stage(struct serve *serve)
{
	role_worker_begin();
	shard_stage(serve->shard, true);
}

struct serve *
serve_create(const struct serve_config *config, struct error *error)
{
	struct serve *serve = calloc(1, sizeof *serve);

	check_config(config);
	if (!serve)
		goto no_serve;
	if (!mail_pool_init(&serve->mails, (uint8_t)config->worker, MAILS_MAX, sizeof(struct mail),
	    config->ring ? MAIL_REPLY_CLUSTER : MAIL_REPLY_MAX))
		goto no_defer;
	serve->once = once_create(seed_of(config, 1));
	if (!serve->once)
		goto no_once;
	if (!transfers_init(&serve->transfers) || !create_sessions(serve, config) ||
	    !datagram_passes_init(&serve->datagram_passes, config) ||
	    !streams_init(&serve->streams, config->connections_max))
		goto no_streams;
	serve->insight = config->relays ? config->relays->insight : insight_create(config->worker_count);
	if (!serve->insight || !facts_init(&serve->facts, config, serve->insight))
		goto no_facts;
	if (!notify_init(serve, config, seed_of_channels(config)) || !command_init(serve))
		goto no_exit;
	if (((config->commit_delay > 0 || config->persistence) &&
	    !(serve->commit_wait = commit_wait_create(config->commit_delay))) ||
	    (config->commit && config->ring && !config->persistence &&
	    !(serve->commit_wait_spare = commit_wait_create(0))))
		goto no_exit;
	serve->config = *config;
	serve->epoch = config->epoch;
	serve->shard = store_shard(config->store, config->worker);
	serve->calendar = shard_calendar(serve->shard);
	serve->writer_count = store_writer_count(config->store);
	serve->first_slot = store_first_slot(config->store, config->worker);
	serve->reads_others = serve->writer_count > 1 || config->worker > 0;
	serve->facts.facts.one_writer = serve_has_all_keys(serve) && !MUTATED(config, KEYLESS_UNNUMBERED);
	serve_reload(serve, config->read_level, config->resp_non_atomic);
	serve_reload_keyspace(serve, config->keyspace_events);
	if (serve->commit_wait)
		stage(serve);
	serve_reload_secrets(serve, config->secrets);
	admit_init(&serve->admit, config->cookie_secret, config->boot);
	uploads_init(&serve->uploads, serve->shard, (uint8_t)config->worker, (uint32_t)seed_of(config, 2));
	numbers_init(&serve->numbers, seed_of(config, 3));
	sweep_see_slots(serve);
	serve->tree_ids.state = seed_of(config, 4);
	serve->sampler.prng.state = seed_of(config, 5);
	return serve;

no_exit:
	role_worker_begin();
	command_deinit(serve);
	notify_deinit(serve);
	facts_deinit(&serve->facts);
no_facts:
	if (!config->relays)
		insight_destroy(serve->insight);
	free(serve->streams.table);
no_streams:
	blocks_deinit(&serve->datagram_passes.blocks);
	transfers_deinit(&serve->transfers);
	sessions_destroy(serve->sessions);
	once_destroy(serve->once);
no_once:
	mail_pool_deinit(&serve->mails);
no_defer:
	free(serve);
no_serve:
	error_set(error, STATUS_NO_MEMORY, "no memory for the requests of worker %u", config->worker);
	return NULL;
}

void
serve_destroy(struct serve *serve)
{
	role_worker_begin(); /* the worker has stopped: main is the owner now */
	long_step_deinit(serve);
	commit_wait_destroy(serve);
	budget_deinit(serve);
	blocked_deinit(serve);
	streams_deinit(serve);
	datagram_passes_deinit(serve);
	long_replies_tick(&serve->long_replies, NULL);
	versions_tick(&serve->versions, NULL);
	command_deinit(serve);
	notify_deinit(serve);
	facts_deinit(&serve->facts);
	if (!serve->config.relays)
		insight_destroy(serve->insight);
	transfers_deinit(&serve->transfers);
	uploads_deinit(&serve->uploads);
	seen_clear(&serve->restaged);
	seen_clear(&serve->doubts.keys);
	sessions_destroy(serve->sessions);
	once_destroy(serve->once);
	mail_pool_deinit(&serve->mails);
	free(serve);
}

void
serve_home(struct serve *serve, struct burst *burst, struct mail *mail)
{
	CHECK(burst->answered_count < BURST_MAX);
	/* A flush is executed here, and the last burst's table may be outdated. */
	if (mail->ask && serve->config.ring)
		serve_see_table(serve, &burst->now);
	if (mail_is_transfer(mail))
		transfer_home(serve, mail);
	else if (mail->ask)
		ask_home(serve, burst, mail);
	else if (mail->answered)
		burst->answered[burst->answered_count++] = mail;
	else
		mail_give(&serve->mails, mail);
}

struct mail *
serve_mail(struct serve *serve, const struct datagram *datagram)
{
	return mail_take(&serve->mails, datagram);
}

void
serve_reload(struct serve *serve, enum level read_level, enum non_atomic non_atomic)
{
	__atomic_store_n(&serve->config.read_level, (uint8_t)read_level, __ATOMIC_RELAXED);
	serve->facts.facts.reads_replicas = read_level == LEVEL_ONE;
	serve->facts.facts.non_atomic = (uint8_t)non_atomic;
}

void
serve_send_clients_away(struct serve *serve)
{
	atomic_store_explicit(&serve->sentinel.is_stopping, true, memory_order_relaxed);
}

void
serve_reload_secrets(struct serve *serve, const struct serve_secrets *secrets)
{
	static const struct serve_secrets none;

	serve->secrets = secrets ? secrets : &none;
}

void
serve_reload_keyspace(struct serve *serve, uint32_t flags)
{
	serve->facts.facts.keyspace_events = flags;
}

void
serve_set_worker_facts(struct serve *serve, const char *facts)
{
	serve->config.worker_facts = facts;
}

uint32_t
serve_take_wakes(struct serve *serve)
{
	const uint32_t wake = serve->pubsub.wake;

	if (__builtin_expect(wake != 0, 0))
		serve->pubsub.wake = 0;
	return wake;
}

/* Between two snapshots a worker commits by itself, which is no news. */
uint64_t
serve_news(struct serve *serve)
{
	uint64_t written = shard_written(serve->shard);

	if (!serve->config.persistence || written > store_committed(serve->config.store, serve->config.worker))
		serve->announced = written;
	return serve->announced + serve->steps.installed + serve->log_tickets + serve->core_calls +
	    evicted_mark(serve->shard) / EVICTED_BATCH_LEN;
}

bool
serve_waits(const struct serve *serve)
{
	if (serve->budget.writes.first || serve->budget.replies.first || serve->steps.is_running ||
	    serve->jobs.mails.first || serve->datagram_passes.ready.first)
		return true;
	return serve->commit_wait && (serve->commit_wait->waiting.first || serve->commit_wait->ended.first ||
	    shard_written(serve->shard) > store_committed(serve->config.store, serve->config.worker));
}

bool
serve_is_watching(const struct serve *serve)
{
	return (serve->config.worker_count > 1 || serve->config.ring) &&
	    (shard_is_watched(serve->shard) || serve->monitors.first);
}

uint64_t
serve_due_in_ms(const struct serve *serve, const struct now *now)
{
	/* A purge that is overdue waits for a commit, and that wakes the worker. */
	const uint64_t due_ms = purge_is_due(serve, now) || shard_unstaged_absences(serve->shard) ? 1 :
	    serve->calendar->first_ms - now_date(now);

	return sentinel_waits(&serve->sentinel) && due_ms > SENTINEL_POLL_MS ? SENTINEL_POLL_MS : due_ms;
}

bool
serve_tick(struct serve *serve, const struct now *now, uint32_t steps)
{
	bool is_due;

	if (__builtin_expect(serve->first_tick_ns == 0, 0))
		serve->first_tick_ns = now->mono_ns;
	uploads_tick(&serve->uploads, now);
	if (serve->sessions)
		sessions_tick(serve->sessions, now);
	if (__builtin_expect(serve->versions.count > 0, 0))
		versions_tick(&serve->versions, now);
	if (__builtin_expect(serve->lent_replies > 0, 0))
		command_tick(serve);
	if (__builtin_expect(serve->flat_cache.count > 0, 0))
		flat_cache_tick(&serve->flat_cache, serve->shard, now);
	if (__builtin_expect(serve->long_replies.count > 0, 0))
		long_replies_tick(&serve->long_replies, now);
	if (__builtin_expect(serve->facts.texts.spares != NULL, 0))
		long_texts_tick(&serve->facts.texts, now);
	if (__builtin_expect(serve->facts.texts.pool->refusals != serve->facts.text_refusals, 0))
		hoards_tick(serve, now);
	if (__builtin_expect(serve->steps.is_closed, 0) && shard_is_installing(serve->shard))
		return long_step_tick(serve, now); /* nothing else may change the shard */
	is_due = shard_tick(serve->shard, now, steps) || serve->jobs.mails.first || serve->transfers.home.first ||
	    serve->datagram_passes.ready.first;
	if (__builtin_expect(serve->commit_wait != NULL, 0) && shard_evict_for_group(serve->shard, now, steps)) {
		progress_note_own(store_progress(serve->config.store));
		is_due = true;
	}
	if (__builtin_expect(shard_has_trees(serve->shard), 0))
		is_due |= sweep_tick(serve, now) || (purge_is_due(serve, now) && reap_staging_allows(serve->shard, 1) > 0);
	if (__builtin_expect(serve->notifies, 0))
		is_due |= notify_tick(serve, now);
	if (__builtin_expect(serve->budget.active, 0))
		is_due |= (serve->steps.is_running && long_step_tick(serve, now)) || budget_is_due(serve);
	return is_due || commit_wait_is_due(serve);
}
