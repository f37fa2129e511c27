/*
 * hand_over.h - sends the requests of native frames to the worker or node that executes them.
 *
 * Purpose: carries out the decision of route.h, as ask.h does for passes.
 *   Requests for a worker join its transfer (transfer.h). For other nodes, the frame is copied into a mail to the
 *   control core, which marks their requests and returns with their answers. Each result carries its request's index,
 *   so answers need no merging.
 *   A flush goes to the other nodes and also runs here.
 * Threads: the worker's lcore. Memory: mails (base/mail.h).
 * Bounds: without a free mail the answer is BUSY.
 */
#ifndef SERVE_HAND_OVER_H
#define SERVE_HAND_OVER_H

#include "serve/state.h"

/* In a cluster, before a burst is run: takes out the requests for other nodes, and those that are refused. */
void hand_over_burst(struct serve *serve, struct burst *burst) ON_WORKER;

/* The state of one frame. */
struct hand_over {
	struct burst *burst;
	uint32_t workers; /* bit w: the frame has a part in the transfer to that worker */
};

/*
 * Hands a request over to a worker, which may be this one if the request has to wait for memory. Returns OP_STATUS_OK,
 * or the error for the client.
 */
enum op_status hand_over(struct serve *serve, struct hand_over *over, struct frame *frame, struct request *request,
    uint32_t to) ON_WORKER;

#endif
