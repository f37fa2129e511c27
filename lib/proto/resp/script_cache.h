/*
 * script_cache.h - the texts of the scripts that clients have sent, by their SHA-1, for EVALSHA on any connection.
 *
 * How: a ring of words in which new scripts overwrite the oldest, and a set-associative index of their positions. A
 *   script that is used in the older half of the ring is stored again, so one-off scripts do not displace it.
 * Threads: any worker. Writers take a spin lock. Readers take none: they copy, and then check that no writer has
 *   reached their part of the ring.
 * Memory: SCRIPT_CACHE_BYTES, mapped on first use. A cache that is NULL keeps nothing.
 * Bounds: SCRIPT_CACHE_SETS * SCRIPT_CACHE_WAYS scripts of up to VALUE_LEN_MAX bytes.
 */
#ifndef PROTO_RESP_SCRIPT_CACHE_H
#define PROTO_RESP_SCRIPT_CACHE_H

#include "base/view.h"

enum { SCRIPT_CACHE_BYTES = 8 << 20, SCRIPT_CACHE_SETS = 2048, SCRIPT_CACHE_WAYS = 8, SCRIPT_SHA1_LEN = 20 };

struct cached_script {
	uint8_t sha1[SCRIPT_SHA1_LEN];
	bool is_known;     /* with resp.scripts off (script_text.h) */
	uint32_t len;
	uint64_t position; /* the cache's own */
};

struct script_cache;

/* Returns NULL if memory is short. */
struct script_cache *script_cache_create(void);
void script_cache_destroy(struct script_cache *cache);

/* Completes *script from its `sha1`. Returns false if it is not kept. */
bool script_cache_find(struct script_cache *cache, struct cached_script *script);
/* Whether a script that was found has no shebang, and is too new to be overwritten soon. */
bool script_cache_is_plain_and_young(struct script_cache *cache, const struct cached_script *script);
/* Copies the text of a script that was found. Returns false if it has been overwritten since. */
bool script_cache_read(struct script_cache *cache, const struct cached_script *script, uint8_t *text);
void script_cache_put(struct script_cache *cache, const struct cached_script *script, const uint8_t *text);
uint32_t script_cache_count(struct script_cache *cache);
void script_cache_clear(struct script_cache *cache);

#endif
