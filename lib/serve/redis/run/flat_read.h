/*
 * flat_read.h - runs a handler that reads one flat collection, at whichever worker or replica has found its item.
 *
 * Purpose: such an item never changes, so the read needs neither its owner nor a write set.
 * Threads: any worker. Memory: the replies last until the burst ends.
 * Bounds: WORK_LIGHT for each read. Their replies and their work use up one room for each burst.
 */
#ifndef SERVE_REDIS_RUN_FLAT_READ_H
#define SERVE_REDIS_RUN_FLAT_READ_H

#include "serve/state.h"

/* The longest reply that a mail copies, so that those of a whole pass fit into it. */
enum { MAILED_READ_LEN = MAIL_REPLY_MAX / FRAME_OPS_MAX };

/* Returns NULL if memory is short. */
struct flat_reads *flat_reads_create(void);
void flat_reads_destroy(struct flat_reads *reads);

/*
 * Answers a request with REQUEST_AS_READ, and counts nothing. `item` is its key's and has no pages, or is NULL. Returns
 * false if the owner must run the request instead.
 */
bool flat_read(struct serve *serve, const struct now *now, const struct frame *frame, const struct request *request,
    const struct item *item, struct response *response) ON_WORKER;

#endif
