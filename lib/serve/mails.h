/*
 * mails.h - a worker's mails (base/mail.h): copies of datagrams that other workers or nodes execute.
 *
 * Threads: the home worker. Memory: its pool of MAILS_MAX mails.
 */
#ifndef SERVE_MAILS_H
#define SERVE_MAILS_H

#include "base/mail.h"
#include "base/pkt.h"

/* Takes a mail and copies the datagram into it. It is `proven` and marks no operations. NULL: all are in use. */
struct mail *mail_take(struct mail_pool *table, const struct datagram *datagram);

/* Frees a mail that has returned. */
void mail_give(struct mail_pool *table, struct mail *mail);

#endif
