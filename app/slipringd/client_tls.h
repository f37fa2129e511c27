/*
 * client_tls.h - the daemon's part of TLS for Redis and memcached clients: its files, and what operators are told.
 *
 * Purpose: the start, --check-config and a reload read the files here, so all three name a mistake in the same words.
 *   An expired certificate is a warning, because a node that refuses to start would also lose its other clients.
 * Threads: the main thread, or under the mutex of a reload; but see each function.
 * Memory: the texts of the files are wiped and freed before a function returns.
 */
#ifndef SLIPRINGD_CLIENT_TLS_H
#define SLIPRINGD_CLIENT_TLS_H

#include "slipringd/config/config.h"
#include "tls/filter.h"

enum { CLIENT_TLS_TEXT_SIZE = 160 };

/* Tickets are valid on all nodes that have this cluster key. NULL: only in this process. */
struct tls_credentials *client_tls_load(const struct config *config, const uint8_t *cluster_key, struct error *error)
    MUST_USE;

/* A number that changes when one of the files is written or replaced. */
uint64_t client_tls_stamp(const struct config *config);

enum certificate_state { CERTIFICATE_VALID, CERTIFICATE_EXPIRING, CERTIFICATE_MISISSUED, CERTIFICATE_INVALID };

/* Any thread. Also writes a sentence about that state, for operators. */
enum certificate_state client_tls_judge(struct tls_validity validity, int64_t now_s, char text[CLIENT_TLS_TEXT_SIZE]);
/* Logs that sentence. */
void client_tls_log(struct tls_validity validity);
/* For tls_filter_config; on a worker. Logs each kind of trouble at most once a second. */
void client_tls_report(enum tls_trouble trouble, const struct endpoint *peer, const char *cause);

#endif
