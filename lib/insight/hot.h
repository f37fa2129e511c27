/*
 * hot.h - the keys, source addresses and connections with the most traffic of late.
 *
 * Purpose: each worker adds samples (serve/insight/sample.h) to its own sketches, and a reader merges those of all.
 * Time: all figures are halved every HOT_HALF_LIFE_NS. Under a steady load they then hold the traffic of one half-life,
 *   plus that since the last halving. Dividing by this time gives a rate.
 * Reports, little-endian: u64 requests and u64 bytes of all names together, and then for each name:
 *    0 u64 hash   8 u64 requests   16 u64 bytes   24 u32 largest   28 u32 length of the name   32 the name, cut
 *   Traffic is per second there, times HOT_ONE. The name of a key has its database's prefix, that of a source is its
 *   address in 16 bytes, and that of a connection is a struct hot_client.
 * Threads: any, under each worker's lock. Memory: by value; all zero is empty.
 */
#ifndef INSIGHT_HOT_H
#define INSIGHT_HOT_H

#include "base/bytes.h"
#include "base/endpoint.h"
#include "base/now.h"
#include "base/spin.h"
#include "insight/sketch.h"

#define HOT_HALF_LIFE_NS (10 * NS_PER_SEC)

enum {
	HOT_ONE = 256, /* traffic is counted in such fractions, so that a few halvings leave something of one request */
	HOT_REPORT_NAMES = 64,
	HOT_REPORT_SIZE = 16 + HOT_REPORT_NAMES * (32 + SKETCH_NAME_MAX),
};

/* So many bytes cost a worker about as much as one more request. */
enum { HOT_BYTES_LIKE_A_REQUEST = 1024 };

/* These numbers travel between nodes. */
enum hot_list { HOT_KEYS = 0, HOT_BIG_KEYS = 1, HOT_SOURCES = 2, HOT_CLIENTS = 3, HOT_LISTS };

struct hot {
	struct spin lock;
	uint64_t period; /* of the last halving: mono_ns / HOT_HALF_LIFE_NS */
	struct traffic totals[HOT_LISTS];
	struct sketch sketches[HOT_LISTS];
};

/* A connection's name in a sketch: u64 id, the address, u16 port, u8 service, and the beginning of its own name. */
struct hot_client {
	uint64_t id;
	uint8_t ip[16];
	uint16_t port;
	uint8_t service;
	struct view name;
};

struct hot_sample {
	struct traffic traffic; /* that it stands for */
	uint32_t size;          /* bytes of the sampled request and its reply */
};

/* What a list is sorted by. */
uint64_t hot_score(enum hot_list list, struct traffic traffic);

void hot_add_key(struct hot *hot, uint64_t now_ns, struct view key, struct hot_sample sample);
/* `client` is NULL for a datagram. */
void hot_add_source(struct hot *hot, uint64_t now_ns, const uint8_t ip[16], const struct hot_client *client,
    struct hot_sample sample);

/* For OBJECT FREQ: grows by about 10 each time that the key's recent requests at `count` workers double. */
uint32_t hot_key_frequency(struct hot *workers, uint32_t count, uint64_t now_ns, struct view key);
/* A connection's traffic, in the unit of reports. */
struct traffic hot_client_rate(struct hot *hot, uint64_t now_ns, uint64_t id);

/* Whether a report may have this entry. */
typedef bool hot_filter(const void *context, const struct sketch_entry *entry);

/* Writes at most HOT_REPORT_SIZE bytes about `count` workers, the heaviest name first. `filter` may be NULL. */
void hot_report(struct hot *workers, uint32_t count, uint64_t now_ns, enum hot_list list, hot_filter *filter,
    const void *context, struct writer *out);
/* Read a report: first its total, and then entries until the end, or a malformed one (in->failed). */
struct traffic hot_read_total(struct reader *in);
bool hot_read_entry(struct reader *in, struct sketch_entry *entry);
/* Returns false if the entry is no connection's. The name points into the entry. */
bool hot_read_client(const struct sketch_entry *entry, struct hot_client *client);

#endif
