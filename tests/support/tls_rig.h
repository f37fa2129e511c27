/*
 * tls_rig.h - a TLS filter with real handshake threads, above a model of a transport, and a GnuTLS client below that.
 *
 * The transport gives turns only when base/turn.h says that it must, so a filter that forgets to ask for one hangs.
 */
#ifndef TESTS_SUPPORT_TLS_RIG_H
#define TESTS_SUPPORT_TLS_RIG_H

#include <errno.h>
#include <gnutls/x509.h>
#include <stdlib.h>
#include <time.h>

#include "base/pkt.h"
#include "tls/filter.h"

enum { RIG_PORT = 6579, RIG_WIRE_MAX = 16 << 20, RIG_BACKLOG = 40000 };

static struct counters rig_counters;

struct tls_rig {
	struct tls_handshakers *handshakers;
	struct tls_filter *filter;
	struct blocks blocks;
	gnutls_certificate_credentials_t no_certificate;
	gnutls_session_t client;
	/* The client's bytes: those before `read` were consumed, and those before `arrived` have reached the node. */
	uint8_t *wire;
	uint32_t read, arrived, sent;
	struct outq out;
	uint32_t window; /* bytes of `out` that the client may read now */
	struct turn last;
	struct connection id;
	bool opened, fresh, forced, fin, ended;
};

static inline ssize_t
rig_push(gnutls_transport_ptr_t context, const void *data, size_t len)
{
	struct tls_rig *rig = context;

	CHECK(rig->sent + len <= RIG_WIRE_MAX);
	memcpy(rig->wire + rig->sent, data, len);
	rig->sent += (uint32_t)len;
	return (ssize_t)len;
}

static inline ssize_t
rig_pull(gnutls_transport_ptr_t context, void *to, size_t max)
{
	struct tls_rig *rig = context;
	uint32_t len = rig->out.len < rig->window ? rig->out.len : rig->window;

	len = len < max ? len : (uint32_t)max;
	outq_read(&rig->out, 0, to, len);
	if (len > 0)
		outq_drop(&rig->blocks, &rig->out, len);
	rig->window -= len;
	errno = EAGAIN;
	return len > 0 ? (ssize_t)len : -1;
}

static inline void
rig_ignore_wake(void *context)
{
	(void)context;
}

static inline void
rig_ignore_trouble(enum tls_trouble trouble, const struct endpoint *peer, const char *cause)
{
	CHECK(trouble < TLS_TROUBLE_COUNT && peer->local_port == RIG_PORT && *cause);
}

static inline struct tls_credentials *
rig_credentials(void)
{
	char cert_pem[2000], key_pem[2000];
	size_t cert_len = sizeof cert_pem, key_len = sizeof key_pem;
	const struct tls_sources sources = { .cert = { "cert", "", cert_pem }, .key = { "key", "", key_pem } };
	gnutls_x509_privkey_t key;
	gnutls_x509_crt_t cert;
	struct error error;

	CHECK(gnutls_x509_privkey_init(&key) == 0 && gnutls_x509_crt_init(&cert) == 0);
	CHECK(gnutls_x509_privkey_generate(key, GNUTLS_PK_ECDSA, 256, 0) == 0);
	CHECK(gnutls_x509_crt_set_key(cert, key) == 0 && gnutls_x509_crt_set_serial(cert, "\1", 1) == 0);
	CHECK(gnutls_x509_crt_set_dn(cert, "CN=rig", NULL) == 0 && gnutls_x509_crt_set_activation_time(cert, 1) == 0);
	CHECK(gnutls_x509_crt_set_expiration_time(cert, time(NULL) + 3600) == 0);
	CHECK(gnutls_x509_crt_sign2(cert, cert, key, GNUTLS_DIG_SHA256, 0) == 0);
	CHECK(gnutls_x509_crt_export(cert, GNUTLS_X509_FMT_PEM, cert_pem, &cert_len) == 0);
	CHECK(gnutls_x509_privkey_export(key, GNUTLS_X509_FMT_PEM, key_pem, &key_len) == 0);
	gnutls_x509_crt_deinit(cert);
	gnutls_x509_privkey_deinit(key);
	return tls_credentials_load(&sources, &error);
}

static inline void
rig_create(struct tls_rig *rig)
{
	struct error error;
	cpu_set_t cpus;

	*rig = (struct tls_rig){ .wire = malloc(RIG_WIRE_MAX) };
	memset(&rig_counters, 0, sizeof rig_counters);
	CHECK(rig->wire && blocks_init(&rig->blocks, 32 << 20) && sched_getaffinity(0, sizeof cpus, &cpus) == 0);
	CHECK(gnutls_certificate_allocate_credentials(&rig->no_certificate) == 0);
	rig->handshakers = tls_handshakers_create(rig_credentials(), &cpus, 2, &error);
	rig->filter = tls_filter_create(&(struct tls_filter_config){ .handshakers = rig->handshakers,
	    .ports = { RIG_PORT }, .handshakes_max = 1, .timeout_ns = 1, .report = rig_ignore_trouble,
	    .connections_max = 1, .counters = &rig_counters, .wake = rig_ignore_wake });
	CHECK(rig->handshakers && rig->filter);
}

static inline void
rig_destroy(struct tls_rig *rig)
{
	tls_handshakers_destroy(rig->handshakers);
	tls_filter_destroy(rig->filter);
	gnutls_deinit(rig->client);
	gnutls_certificate_free_credentials(rig->no_certificate);
	outq_clear(&rig->blocks, &rig->out);
	CHECK(rig->blocks.used == 0);
	blocks_deinit(&rig->blocks);
	free(rig->wire);
}

/* The former connection has had its last turn. */
static inline void
rig_connect(struct tls_rig *rig, const char *priorities)
{
	if (rig->client)
		gnutls_deinit(rig->client);
	CHECK(gnutls_init(&rig->client, GNUTLS_CLIENT | GNUTLS_NONBLOCK) == 0);
	CHECK(gnutls_priority_set_direct(rig->client, priorities, NULL) == 0);
	CHECK(gnutls_credentials_set(rig->client, GNUTLS_CRD_CERTIFICATE, rig->no_certificate) == 0);
	gnutls_handshake_set_timeout(rig->client, 0);
	gnutls_transport_set_ptr(rig->client, rig);
	gnutls_transport_set_push_function(rig->client, rig_push);
	gnutls_transport_set_pull_function(rig->client, rig_pull);
	outq_clear(&rig->blocks, &rig->out);
	rig->read = rig->arrived = rig->sent = 0;
	rig->last = (struct turn){ .consumed = 0 };
	rig->id.generation++;
	rig->opened = rig->fresh = rig->fin = rig->ended = false;
	rig->forced = true;
}

static inline void
rig_resume(struct tls_rig *rig)
{
	rig->last.pause = false;
	rig->forced = true;
}

static inline bool
rig_is_due(const struct tls_rig *rig)
{
	if (rig->ended || rig->out.len > RIG_BACKLOG)
		return false;
	if (rig->last.pause)
		return rig->last.listens && rig->fresh && rig->fin;
	return rig->forced || (rig->fresh && (rig->fin || rig->arrived - rig->read >= rig->last.wanted));
}

/* One round of a worker. The input is a copy that dies with the round, as a frame does. Time stands still. */
static inline void
rig_round(struct tls_rig *rig, bool closed, void (*application)(struct turn *turn))
{
	uint32_t len = rig->arrived - rig->read, count = 1;
	struct connection id;
	struct turn wire, *plain;
	uint8_t *input;

	while (tls_filter_next_order(rig->filter, 0, &id) == TLS_ORDER_RESUME)
		rig_resume(rig);
	if (!closed && !rig_is_due(rig))
		return;
	input = memcpy(malloc(len + 1), rig->wire + rig->read, len);
	wire = (struct turn){ .id = rig->id, .service = SERVICE_RESP, .opened = !rig->opened, .finished = rig->fin,
		.has_fin = rig->fin, .closed = closed, .input = view_of(input, len), .out = &rig->out,
		.blocks = &rig->blocks, .peer.local_port = RIG_PORT };
	plain = tls_filter_open(rig->filter, 0, &wire, &count);
	if (count > 0)
		application(plain);
	tls_filter_seal(rig->filter, &wire, 1);
	free(input);
	CHECK(wire.consumed <= len && !wire.room && !wire.abort);
	rig->read += wire.consumed;
	rig->last = wire;
	rig->opened = true;
	rig->fresh = false;
	rig->forced = wire.again;
	rig->ended = wire.close || closed;
}

#endif
