/*
 * transport.h - where a worker's requests come from and its replies go: a network card, the kernel's sockets, or both.
 *
 * Purpose: the one interface between a worker's round and either transport. The card is lib/io, lib/net and lib/tcp;
 *   sockets are lib/sock. Both deliver datagrams and turns into the same burst, so lib/serve cannot tell them apart.
 *   With both, connections share the card's blocks, and a reply goes the way that its endpoint names.
 *   With TLS, the turns of both pass through lib/tls.
 * Threads: created and destroyed on the main thread; the rest on the worker's lcore.
 */
#ifndef SLIPRINGD_WORKER_TRANSPORT_H
#define SLIPRINGD_WORKER_TRANSPORT_H

#include "slipringd/worker/worker.h"

enum status transport_create(struct worker *w, struct error *error) MUST_USE ON_MAIN;
/* After serve_destroy(), which gives blocks back. */
void transport_destroy(struct worker *w) ON_MAIN;

/* Adds received datagrams to the burst. Returns how many packets were received, TCP segments included. */
uint32_t transport_receive(struct worker *w) ON_WORKER;
/* Adds the turns of connections to the burst, and returns how many. */
uint32_t transport_turns(struct worker *w) ON_WORKER;
/* Ends a round: sends the burst's replies and what its turns have written. Returns how many TCP segments that made. */
uint32_t transport_send(struct worker *w) ON_WORKER;
/* Sends the replies of a burst that consisted of mails only. */
void transport_send_replies(struct worker *w) ON_WORKER;

/* Closes the card's TCP and UDP ports, or opens them again. */
void transport_open_card(struct worker *w, bool is_open) ON_WORKER;
/* A whole round of a closed card. Returns how many packets were received. */
uint32_t transport_refuse(struct worker *w) ON_WORKER;

/* When a connection needs the worker next, even if nothing arrives; UINT64_MAX: never. */
uint64_t transport_deadline(const struct worker *w) ON_WORKER;
/* Sleeps until something arrives, there is mail, or the time is over. */
void transport_wait(struct worker *w, uint32_t timeout_us) ON_WORKER;
/* Takes the spare packets for the replies of the first round. Each round refills them at its end. */
void transport_acquire(struct worker *w) ON_WORKER;
/* Returns the spare packets when the worker ends. */
void transport_release(struct worker *w) ON_WORKER;

#endif
