/*
 * transfer.h - takes the native requests of a burst to the worker that executes them, and answers them at home.
 *
 * Purpose: a writer should spend its time on changes. So the worker that has received the frames parses, checks and
 *   hashes their requests, and composes, signs and sends the replies. The writer gets an ask (proto/ask.h), as from a
 *   connection, but with the requests of many frames. Each result carries its request's index, so a frame's other
 *   requests are answered at once, in a frame of their own.
 * How: a *transfer* is that ask, with the bytes of its requests and what the replies need of each frame. It is sent at
 *   the end of the burst. While TRANSFERS_EAGER are at its worker, it stays open for later bursts instead.
 * Order: a frame's requests for one worker are in one transfer.
 * Threads: the worker's lcore; see proto/ask.h. Memory: one transfer for each mail, whose pages come with their first
 *   use. Bounds: without a free mail the answer is BUSY.
 */
#ifndef SERVE_TRANSFER_H
#define SERVE_TRANSFER_H

#include "serve/serve.h"

enum { TRANSFERS_EAGER = 16 };
/* Where answers wait for commits, a silent replica leaves the other mails to connections and to other nodes' keys. */
enum { TRANSFERS_WAITING_MAX = MAILS_MAX / 4 };

struct transfers {
	struct transfer *all;             /* by mail */
	struct transfer *open[WORKER_MAX];
	uint32_t open_workers;            /* bit w: open[w] is set */
	uint32_t count;                   /* that are open, away or home */
	uint32_t away[WORKER_MAX];
	struct mail_line home;
};

static inline bool
mail_is_transfer(const struct mail *mail)
{
	return mail->ask && mail->service == SERVICE_NATIVE;
}

/* False: no memory. */
bool transfers_init(struct transfers *transfers);
void transfers_deinit(struct transfers *transfers);

/* Begins a frame's part for a worker, with room for all its requests. False: no mail is free. */
bool transfer_begin_part(struct serve *serve, struct burst *burst, const struct frame *frame, uint32_t to) ON_WORKER;
/* Copies a request of that frame, which has its digest. */
void transfer_add(struct serve *serve, struct frame *frame, const struct request *request, uint32_t to) ON_WORKER;

/* Its mail is home. */
void transfer_home(struct serve *serve, struct mail *mail) ON_WORKER;
/* Adds the replies of transfers that are home to the burst, as far as it has packets, and sends the open ones. */
void transfers_end_burst(struct serve *serve, struct burst *burst) ON_WORKER;

#endif
