/*
 * write.h - operations that change one key, run by the owner of its shard.
 *
 * Purpose: SET, DELETE, TOUCH, GAT, INCR, DECR, APPEND, PREPEND. Items are
 *   immutable once published, so every change makes a new item, but for a TOUCH
 *   that leaves the expiry as it is.
 * Semantics where memcached has the command: memcached 1.6.18's. A failed write
 *   leaves the old value, but for a SET without room: nobody is to read what it was to replace.
 * Threads: the owner's lcore. Memory: shard_take; views into items, until the burst ends.
 */
#ifndef SERVE_WRITE_H
#define SERVE_WRITE_H

#include "serve/state.h"

/* Executes one write; fills the response. */
void write_execute(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;
/* Every write of one key passes through here while writes are staged, whatever its protocol and operation. */
void write_execute_staged(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

/* What ADD, REPLACE and CAS of a request say about the present item (NULL: none); counts. */
enum op_status write_allowed(struct serve *serve, const struct request *request, const struct item *present);

/* Whether the present item (NULL: none) is no string, for a Redis client that wants one. The response says so. */
bool write_meets_collection(const struct item *present, struct response *response);

/* Takes an item, or says in the response why not. */
struct item *write_take(struct serve *serve, const struct now *now, struct view key, uint32_t value_len,
    struct response *response) ON_WORKER;

/*
 * The item for a request's value: the one that it was received into, or else a new one with a copy. The caller sets the
 * request's client flags and `expiry_ms`.
 */
struct item *write_take_value(struct serve *serve, const struct now *now, const struct request *request,
    uint64_t expiry_ms, struct response *response) ON_WORKER;

/* Stores a SET's value; without room the key is gone. */
void write_value(struct serve *serve, const struct now *now, const struct request *request, uint64_t expiry_ms,
    struct response *response) ON_WORKER;
/* Whether a refused SET deletes this item, which may be NULL, so that no client reads the old value. */
bool write_refusal_deletes(const struct serve *serve, const struct item *old);
/* Removes what a SET that was refused was to replace. */
void write_forget(struct serve *serve, const struct now *now, struct view key, uint64_t digest) ON_WORKER;
/*
 * Completes a write to a key; `written` is shard_written() from before that write. If the write staged nothing and the
 * key is missing here, replicas may still have it, because nodes evict independently. This stages the key's removal,
 * so that its old value cannot return after a failover. Without room for that the response becomes BUSY: the write
 * has changed nothing and may be sent again.
 */
void write_replicate_miss(struct serve *serve, const struct now *now, struct view key, uint64_t digest,
    uint64_t written, struct response *response) ON_WORKER;

/* Takes a new item like `old`, with room for value_len bytes, which the caller fills. */
struct item *write_take_like(struct serve *serve, const struct now *now, const struct item *old, uint32_t value_len,
    struct response *response) ON_WORKER;

/* Gives a present item another expiry; answers with it, for GAT with the value. */
void write_touch(struct serve *serve, const struct now *now, const struct request *request, struct item *old,
    uint64_t expiry_ms, struct response *response) ON_WORKER;

/* Publishes an item whose value and fields are set; answers with it. */
void write_publish(struct serve *serve, const struct now *now, struct item *item, uint64_t digest,
    struct response *response) ON_WORKER;
/* The same under a CAS value of a client's choice, unless that is 0. Returns the item that was published, which may be another one; NULL: none was. */
struct item *write_publish_as(struct serve *serve, const struct now *now, struct item *item, uint64_t digest, uint64_t cas,
    struct response *response) ON_WORKER;

#endif
