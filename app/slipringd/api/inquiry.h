/*
 * inquiry.h - asks every node about its counters, hot keys, slow commands, clients or last save, and merges the
 *   answers; private to the control plane.
 *
 * How: in rounds of one page from each node and topic. A node that is dead, silent or of an older release is listed in
 *   `absent`, and the reply has what the others know. This node answers even without a majority.
 * Threads: inquiry_start() and `begin` on the HTTP thread; all else on the cache's. Memory: belongs to one request.
 * Bounds: INQUIRY_MS; a list has at most twice its limit of entries, plus a page.
 */
#ifndef SLIPRINGD_API_INQUIRY_H
#define SLIPRINGD_API_INQUIRY_H

#include "control/http.h"
#include "insight/client_line.h"
#include "insight/sketch.h"
#include "slipringd/api/cache.h"
#include "slipringd/api/view.h"

enum { INQUIRY_MS = 10000 };

/* What a kind of inquiry works on. */
struct findings {
	json_t *object;             /* becomes the reply */
	uint64_t limit;
	char node[PEER_ID_MAX + 1]; /* the only one to ask; empty: all */
	uint32_t filter_len;
	uint8_t filter[CLIENT_FILTER_SIZE]; /* the value of the requests */
};

struct inquiry_kind {
	enum op op;
	uint32_t first_topic, topic_count; /* `client_flags` of the requests */
	uint32_t limit_default, limit_max;
	/* Adds the object's members. Returns false after refusing the request. */
	bool (*begin)(struct findings *findings, const struct api_view *view, const struct http_request *request,
	    struct http_reply *reply);
	/* Returns false if the page is malformed. */
	bool (*take)(struct findings *findings, const char *node, uint32_t topic, struct view page);
	void (*end)(struct findings *findings); /* may be NULL */
};

extern const struct inquiry_kind inquiry_hot, inquiry_slow, inquiry_clients, inquiry_kill, inquiry_stats, inquiry_save;

void inquiry_start(const struct inquiry_kind *kind, struct api_view *view, struct cache *cache,
    const struct http_request *request, struct http_reply *reply);

/* Sorts one of the object's arrays, the entry with the highest weight first, and cuts it to the limit. */
void inquiry_rank(struct findings *findings, const char *list, double (*weight)(const json_t *entry));
/* Adds traffic in the unit of insight/hot.h to an object's requests_per_second and bytes_per_second. */
void inquiry_add_traffic(json_t *object, struct traffic traffic);
/* Weighs an entry by those two. */
double inquiry_load(const json_t *entry);
/* Another node's text, with a question mark for each byte that is not printable ASCII. */
json_t *inquiry_text(struct view text);

#endif
