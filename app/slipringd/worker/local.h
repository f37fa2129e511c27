/*
 * local.h - mails that carry the control plane's requests to the node's own workers.
 *
 * Purpose: the control plane may not touch shards. It mails native frames to the worker that owns the key (base/mail.h,
 *   MAIL_HOME_LOCAL), and receives the replies in its own mailbox.
 * Threads: created and destroyed on the main thread; one other thread takes, gives and receives.
 * Memory: LOCAL_MAILS mails. The node owns them, because a worker may hold one until it stops.
 * Bounds: LOCAL_MAILS frames in flight; a mailbox has room for all of them.
 */
#ifndef SLIPRINGD_WORKER_LOCAL_H
#define SLIPRINGD_WORKER_LOCAL_H

#include "base/mail.h"
#include "base/status.h"
#include "io/io.h"

enum { LOCAL_MAILS = 256 };

struct local;

struct local *local_create(struct error *error) MUST_USE;
void local_destroy(struct local *local); /* after the workers have stopped; does nothing for NULL */

/* Returns an empty native mail that covers all operations of a frame, or NULL if all mails are in flight. */
struct mail *local_take(struct local *local);
void local_give(struct local *local, struct mail *mail);
/* 0..LOCAL_MAILS - 1 */
uint32_t local_index(const struct local *local, const struct mail *mail);
struct mailbox *local_mailbox(struct local *local);

#endif
