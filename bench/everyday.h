/*
 * everyday.h - Redis commands on collections, transactions and scripts, as loads for bench_tcp.
 *
 * Purpose: they are counted by `bench/run callgrind`, and train the tuned build (scripts/train).
 * How: a load repeats its steps in random order. A step is a template of commands that end with ';'. In it, '#' stands
 *   for the number of a key, '@' for that of a member, and '?' for any number. Every eighth key has 100 members, and
 *   the others 10; or there is one key with all members. Each key exists as a hash, set, sorted set, list and string,
 *   or else as a stream with a group.
 * Threads: one. Memory: the caller's.
 * Bounds: EVERYDAY_PIPELINE_MAX steps, or one fill, fit into a segment.
 */
#ifndef BENCH_EVERYDAY_H
#define BENCH_EVERYDAY_H

#include <stdio.h>

#include "base/check.h"
#include "base/prng.h"
#include "proto/resp/delegate/eval.h"
#include "proto/resp/writing.h"

enum { EVERYDAY_KEYS = 256, EVERYDAY_FILLS = 100 * EVERYDAY_KEYS, EVERYDAY_PIPELINE_MAX = 4, EVERYDAY_STEP_LEN = 350 };

/* '~' is a blank within a word, and '^' is a tilde. */
#define EVERYDAY_XADD "XADD stream:# MAXLEN ^ 100 * event done job member:@;"
#define EVERYDAY_MULTI "MULTI;INCR count:#;HSET hash:# member:@ ?;EXPIRE count:# 1000;EXEC;"
#define EVERYDAY_LOCK \
	"if~redis.call('get',KEYS[1])==ARGV[1]~then~return~redis.call('del',KEYS[1])~end~" \
	"return~redis.call('set',KEYS[1],ARGV[1],'NX','PX',ARGV[2])"

struct everyday_load {
	const char *name;
	enum { EVERYDAY_SMALL_KEYS, EVERYDAY_ALL_KEYS, EVERYDAY_ONE_KEY } keys;
	const char *steps[32];
};

static inline const struct everyday_load *
everyday_find(const char *name)
{
	static const struct everyday_load loads[] = {
		{ "hset", EVERYDAY_SMALL_KEYS, { "HSET hash:# member:@ ?;" } },
		{ "sadd", EVERYDAY_SMALL_KEYS, { "SREM set:# member:@;SADD set:# member:@;" } },
		{ "hget", EVERYDAY_SMALL_KEYS, { "HGET hash:# member:@;" } },
		{ "large-reads", EVERYDAY_ONE_KEY, { "HGET hash:# member:@;SISMEMBER set:# member:@;" } },
		{ "incr", EVERYDAY_SMALL_KEYS, { "INCR count:#;" } },
		{ "lock", EVERYDAY_SMALL_KEYS, { "EVALSHA $ 1 lock:# owner 30000;" } },
		{ "multi", EVERYDAY_SMALL_KEYS, { EVERYDAY_MULTI } },
		{ "everyday", EVERYDAY_ALL_KEYS, { "HSET hash:# member:@ ?;",
		    "HSET hash:# member:@ ? member:000001 value;",
		    "HGET hash:# member:@;", "HGET hash:# member:@;", "HGETALL hash:#;",
		    "HDEL hash:# member:@;HINCRBY hash:# member:@ 1;", "SISMEMBER set:# member:@;",
		    "SISMEMBER set:# absent;", "SREM set:# member:@;SADD set:# member:@;",
		    "LPUSH list:# member:@;RPOP list:#;", "RPUSH list:# member:@;LPOP list:#;", "LRANGE list:# 0 4;",
		    "RPUSH queue:# member:@;LPOP queue:#;", "ZSCORE zset:# member:@;", "ZADD zset:# ? member:@;",
		    "ZINCRBY zset:# 7 member:@;", "ZRANGE zset:# 0 4 WITHSCORES;", "INCR count:#;", "INCR count:#;",
		    "GET count:#;SET text:# value:? EX 1000;", "EVALSHA $ 1 lock:# owner 30000;",
		    EVERYDAY_MULTI } },
		{ "large", EVERYDAY_ONE_KEY, { "HSET hash:# member:@ ?;", "HGET hash:# member:@;",
		    "HDEL hash:# member:@;HINCRBY hash:# member:@ 1;", "SISMEMBER set:# member:@;",
		    "SREM set:# member:@;SADD set:# member:@;", "LPUSH list:# member:@;RPOP list:#;",
		    "RPUSH list:# member:@;LPOP list:#;", "LRANGE list:# 0 4;", "ZSCORE zset:# member:@;",
		    "ZADD zset:# @ member:@;", "ZINCRBY zset:# ? member:@;", "ZREVRANK zset:# member:@;",
		    "ZRANGE zset:# 0 4 WITHSCORES;", "ZPOPMIN zset:#;ZADD zset:# ? member:@;",
		    "MULTI;ZADD zset:# ? member:@;HSET hash:# member:@ ?;EXEC;" } },
		{ "streams", EVERYDAY_SMALL_KEYS, { EVERYDAY_XADD, EVERYDAY_XADD, EVERYDAY_XADD,
		    "XADD stream:# MAXLEN 200 * event done job member:@;", "XRANGE stream:# - + COUNT 5;",
		    "XREAD COUNT 3 STREAMS stream:# 0;", "XREADGROUP GROUP g c COUNT 3 STREAMS stream:# >;",
		    "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS stream:# >;",
		    "XACK stream:# g ?-0;XAUTOCLAIM stream:# g c 0 0 COUNT 4 JUSTID;" } },
	};

	for (size_t i = 0; i < sizeof loads / sizeof *loads; i++)
		if (strcmp(loads[i].name, name) == 0)
			return &loads[i];
	return NULL;
}

static inline uint32_t
everyday_key_count(const struct everyday_load *load)
{
	return load->keys == EVERYDAY_ONE_KEY ? 1 : EVERYDAY_KEYS;
}

static inline uint32_t
everyday_members_of(const struct everyday_load *load, uint32_t key)
{
	if (load->keys == EVERYDAY_ONE_KEY)
		return EVERYDAY_FILLS;
	return key % 8 == 0 ? 100 : 10;
}

/* '$' stands for the digest of the script. */
static inline const char *
everyday_lock_digest(void)
{
	static char digest[RESP_DIGEST_LEN + 1];
	char text[] = EVERYDAY_LOCK;
	uint8_t sha1[RESP_SHA1_LEN];

	if (digest[0])
		return digest;
	for (char *blank = text; (blank = strchr(blank, '~')) != NULL;)
		*blank = ' ';
	seal_sha1(view_text(text), sha1);
	resp_digest_text(sha1, digest);
	return digest;
}

/* Returns the end of the commands. */
static inline uint8_t *
everyday_expand(uint8_t *room, const char *at, uint32_t key, uint32_t member, uint32_t any)
{
	struct writer out = writer_of(room, 2 * EVERYDAY_STEP_LEN);

	while (*at) {
		const char *end = strchr(at, ';');
		int64_t count = 1;

		for (const char *blank = at; blank < end; blank++)
			count += *blank == ' ';
		for (resp_write_head(&out, '*', count); at <= end; at++) {
			char word[EVERYDAY_STEP_LEN];
			int len = 0;

			for (; *at != ' ' && *at != ';'; at++)
				if (*at == '$')
					len += sprintf(word + len, "%s", everyday_lock_digest());
				else if (*at == '#' || *at == '@')
					len += sprintf(word + len, "%06u", *at == '#' ? key : member);
				else if (*at == '?')
					len += sprintf(word + len, "%u", any);
				else
					word[len++] = *at == '~' ? ' ' : *at == '^' ? '~' : *at;
			resp_write_bulk(&out, view_of(word, (uint32_t)len));
		}
	}
	CHECK(!out.failed);
	return out.at;
}

/* Fill `number` of EVERYDAY_FILLS adds a member to the collections of a key, if they are to have so many. */
static inline uint8_t *
everyday_put_fill(uint8_t *out, const struct everyday_load *load, uint32_t number)
{
	const uint32_t key = number % everyday_key_count(load), member = number / everyday_key_count(load);

	if (number == 0)
		out = everyday_expand(out, "SCRIPT LOAD " EVERYDAY_LOCK ";", 0, 0, 0);
	if (strcmp(load->name, "streams") == 0)
		return everyday_expand(out, member == 0 ? "XGROUP CREATE stream:# g 0 MKSTREAM;" : EVERYDAY_XADD,
		    key, member, 0);
	return everyday_expand(out, member >= everyday_members_of(load, key) ? "PING;" :
	    "HSET hash:# member:@ ?;SADD set:# member:@;ZADD zset:# ? member:@;RPUSH list:# member:@;", key, member,
	    1000000 + number);
}

/* One step, which `number` chooses with its key and member. */
static inline uint8_t *
everyday_put(uint8_t *out, const struct everyday_load *load, uint32_t number)
{
	struct prng prng = { number };
	const uint32_t key = (uint32_t)prng_below(&prng, everyday_key_count(load)) |
	    (load->keys == EVERYDAY_SMALL_KEYS);
	const uint32_t member = (uint32_t)prng_below(&prng, everyday_members_of(load, key));
	uint32_t count = 0;
	const char *step;

	while (load->steps[count])
		count++;
	step = load->steps[prng_below(&prng, count)];
	CHECK(step);
	return everyday_expand(out, step, key, member, 1000000 + number);
}

/* No value of these loads begins with a minus. */
static inline bool
everyday_has_error(struct view replies)
{
	return view_begins_with(replies, view_text("-")) || memmem(replies.data, replies.len, "\n-", 2);
}

#endif
