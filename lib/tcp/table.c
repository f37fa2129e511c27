/* Finds the connection of a 4-tuple: linear probing, keyed with SipHash so that nobody can cause collisions. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tcp/state.h"
#include "seal/digest_four.h"

bool
tcp_table_init(struct tcp_table *table, uint64_t entries)
{
	uint64_t size = 64;

	while (size < 2 * entries) /* load 0.5 at most: 1.5 probes for a hit (Knuth, TAOCP 6.4) */
		size *= 2;
	table->entries = calloc(size, sizeof *table->entries);
	table->mask = (uint32_t)(size - 1);
	return table->entries != NULL;
}

/* An IPv4 address is a mapped one. One word for the tuple saves two rounds. */
static uint64_t
ipv4_word(const struct endpoint *peer)
{
	return (uint64_t)load_le32(peer->ip + 12) << 32 | (uint64_t)peer->port << 16 | peer->local_port;
}

uint32_t
tcp_hash(const struct tcp *tcp, const struct endpoint *peer)
{
	uint64_t words[3];

	if (peer->local == ENDPOINT_IPV4) {
		words[0] = ipv4_word(peer);
		return (uint32_t)digest_siphash13(tcp->config.secret, words, sizeof words[0]);
	}
	memcpy(words, peer->ip, 16);
	words[2] = (uint64_t)peer->port << 32 | (uint64_t)peer->local_port << 16 | peer->local;
	return (uint32_t)digest_siphash13(tcp->config.secret, words, sizeof words);
}

void
tcp_hash_all(const struct tcp *tcp, struct tcp_parsed *parsed, uint32_t count)
{
	for (struct tcp_parsed *p = parsed, *end = parsed + count; p < end;) {
		uint64_t words[4], hashes[4];
		struct view inputs[4];

		if (end - p < 4 || endpoint_is_ipv6(&p[0].peer) || endpoint_is_ipv6(&p[1].peer) ||
		    endpoint_is_ipv6(&p[2].peer) || endpoint_is_ipv6(&p[3].peer)) {
			p->hash = tcp_hash(tcp, &p->peer);
			p++;
			continue;
		}
		for (int i = 0; i < 4; i++) {
			words[i] = ipv4_word(&p[i].peer);
			inputs[i] = view_of(&words[i], sizeof words[i]);
		}
		digest_siphash13_four(tcp->config.secret, inputs, hashes);
		for (int i = 0; i < 4; i++)
			p++->hash = (uint32_t)hashes[i];
	}
}

static const struct endpoint *
peer_of(const struct tcp *tcp, uint32_t ref)
{
	uint32_t index = tcp_ref_index(ref);

	switch (tcp_ref_kind(ref)) {
	case TCP_KIND_CONN:
		return &tcp->conns[index].peer;
	case TCP_KIND_HALF:
		return &tcp->halves[index].peer;
	default:
		return &tcp->waits[index].peer;
	}
}

uint32_t
tcp_table_find(const struct tcp *tcp, const struct endpoint *peer, uint32_t hash)
{
	const struct tcp_table *table = &tcp->table;

	for (uint32_t at = hash & table->mask; table->entries[at].ref; at = (at + 1) & table->mask)
		if (table->entries[at].hash == hash && endpoint_same(peer_of(tcp, table->entries[at].ref), peer))
			return table->entries[at].ref;
	return 0;
}

void
tcp_table_put(struct tcp *tcp, uint32_t hash, uint32_t ref)
{
	struct tcp_table *table = &tcp->table;
	uint32_t at = hash & table->mask;

	while (table->entries[at].ref)
		at = (at + 1) & table->mask;
	table->entries[at] = (struct tcp_entry){ hash, ref };
	table->count++;
	table->changes++;
}

static uint32_t
entry_of(const struct tcp *tcp, const struct endpoint *peer, uint32_t ref)
{
	const struct tcp_table *table = &tcp->table;
	uint32_t at = tcp_hash(tcp, peer) & table->mask;

	for (; table->entries[at].ref != ref; at = (at + 1) & table->mask)
		CHECK(table->entries[at].ref);
	return at;
}

/* Later entries move up, so that no tombstones are needed (Knuth, TAOCP 6.4, algorithm R). */
static void
close_gap(struct tcp_entry *entries, uint32_t mask, uint32_t gap)
{
	for (uint32_t at = (gap + 1) & mask; entries[at].ref; at = (at + 1) & mask)
		if (((at - entries[at].hash) & mask) >= ((at - gap) & mask)) {
			entries[gap] = entries[at];
			gap = at;
		}
	entries[gap] = (struct tcp_entry){ 0 };
}

void
tcp_table_remove(struct tcp *tcp, const struct endpoint *peer, uint32_t ref)
{
	close_gap(tcp->table.entries, tcp->table.mask, entry_of(tcp, peer, ref));
	tcp->table.count--;
	tcp->table.changes++;
}

void
tcp_table_replace(struct tcp *tcp, const struct endpoint *peer, uint32_t from, uint32_t to)
{
	tcp->table.entries[entry_of(tcp, peer, from)].ref = to;
	tcp->table.changes++;
}

/* --- how many connections an address has ---------------------------------------------------- */

bool
tcp_sources_init(struct tcp_sources *sources, const struct tcp_config *config)
{
	struct tcp_table table = { 0 };
	bool done = config->per_source_max == 0 || tcp_table_init(&table, config->connections_max + 1ull);

	*sources = (struct tcp_sources){ config, table.entries, table.mask };
	return done;
}

void
tcp_sources_deinit(struct tcp_sources *sources)
{
	free(sources->entries);
}

static uint32_t
source_entry(const struct tcp_sources *sources, const uint8_t ip[16], uint32_t *hash)
{
	uint32_t at;

	/*
	 * IPv6 addresses count by their /64, because a host has all of one. Addresses with equal hashes share a count,
	 * but the hash is keyed, so the chance is 2^-32.
	 */
	*hash = (uint32_t)digest_siphash13(sources->config->secret, ip, endpoint_is_mapped(ip) ? 16 : 8);
	for (at = *hash & sources->mask; sources->entries[at].ref && sources->entries[at].hash != *hash;)
		at = (at + 1) & sources->mask;
	return at;
}

bool
tcp_sources_take(struct tcp_sources *sources, const uint8_t ip[16])
{
	uint32_t hash, at;

	if (!sources->entries)
		return true;
	at = source_entry(sources, ip, &hash);
	if (sources->entries[at].ref >= sources->config->per_source_max)
		return false;
	sources->entries[at].hash = hash;
	sources->entries[at].ref++;
	return true;
}

void
tcp_sources_give(struct tcp_sources *sources, const uint8_t ip[16])
{
	uint32_t hash, at;

	if (!sources->entries)
		return;
	at = source_entry(sources, ip, &hash);
	CHECK(sources->entries[at].ref > 0);
	if (--sources->entries[at].ref == 0)
		close_gap(sources->entries, sources->mask, at);
}
