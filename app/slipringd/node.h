/*
 * node.h - one node put together: store, ports, workers; started and stopped as a whole.
 *
 * Threads: the main thread creates, launches and stops a node. Any thread may read its figures.
 * Memory: the node owns everything it starts. A failed start leaves nothing behind.
 */
#ifndef SLIPRINGD_NODE_H
#define SLIPRINGD_NODE_H

#include <stdatomic.h>

#include "io/io.h"
#include "tcp/tcp.h"
#include "serve/serve.h"
#include "slipringd/core/node.h"
#include "slipringd/links.h"
#include "slipringd/persistence/persistence.h"
#include "slipringd/worker/local.h"
#include "slipringd/worker/worker.h"
#include "store/arena.h"
#include "store/store.h"

/* TLS for Redis and memcached clients. */
struct node_tls {
	struct tls_credentials *credentials; /* NULL: it is off. node_create() takes them over */
	struct tls_filter_config filter;     /* `handshakers` and each worker's part are filled in */
	cpu_set_t cpus;                      /* of the handshake threads */
	uint32_t thread_count;
	uint64_t stamp;                      /* client_tls_stamp() before the files were read */
};

struct node_config {
	char name[SERVE_NAME_SIZE]; /* node id */
	char sentinel_name[SENTINEL_NAME_MAX + 1]; /* "": the node has no Sentinel */
	char client_host[STREAM_HOST_SIZE];        /* of a single node with Sentinel; "": its address */
	uint64_t started_ms;        /* clock_ms() */
	char clock_file[224];       /* with a cluster or persistence (clock_file.h), else empty */
	char connection_file[224];  /* path (connection_file.h); empty: none is kept */
	enum arena_huge transparent_huge; /* what is placed on transparent huge pages */
	struct io_config io;
	struct store_config store; /* shard_count is set from io.worker_count, secret is drawn */
	struct serve_config serve; /* what operators set: auth, allow-list, native_port; the rest is filled in */
	struct serve_secrets secrets; /* of the start */
	enum worker_idle idle;
	uint32_t idle_polls, idle_sleep_ms; /* as in struct worker_config */
	struct sock_listeners sockets; /* count 0: none */
	uint8_t address[16];       /* at which clients reach a single node: the card's, or the first one bound */
	uint8_t ipv4[4], ipv4_len; /* address, and of its prefix */
	uint8_t ipv6_count;        /* 0: no IPv6; else the first is link-local, filled in once the MAC is known */
	uint8_t ipv6[NET_IPV6_MAX][16];
	uint16_t vlan;             /* 0: none */
	uint32_t echoes_per_s, unreachables_per_s; /* each worker's; 0: net.h's */
	bool has_mac;              /* mac below instead of the first port's own */
	uint8_t mac[6];
	bool native_is_closed;     /* on the card */
	uint16_t memcached_port;   /* 0: off */
	uint16_t echo_port;        /* 0: off */
	struct tcp_config tcp;     /* each worker's; listen_count 0: no TCP on the card. The secret is drawn */
	struct node_tls tls;
	char data_dir[CONFIG_DATA_PATH_SIZE];
	struct persistence *persistence; /* opened by the caller (persistence.h); NULL: it is off */
	bool cluster;              /* core below counts */
	struct core_config core;   /* MAC and boot are filled in */
};

struct node;

/* Starts EAL, and sets up store, ports and workers. */
struct node *node_create(const struct node_config *config, struct error *error) MUST_USE ON_MAIN;
/* Loads the data and starts the threads; when it returns, the node answers. After a failure, call node_stop. */
enum status node_launch(struct node *node, struct error *error) MUST_USE ON_MAIN;
/* Workers finish their round, ports are closed, memory is given back. */
void node_stop(struct node *node) ON_MAIN;
/* When it returns, no login succeeds with a former secret. One call at a time, from any thread but a worker. */
void node_reload_secrets(struct node *node, const struct serve_secrets *secrets);

/* Figures; valid until node_stop. */
const struct node_config *node_config(const struct node *node); /* as it came to be: MAC, secrets drawn */
const struct counters *node_counters(const struct node *node, uint32_t worker);
/* IPv6 addresses (bit i: ipv6[i]) that other hosts were found to have before this one used them. */
uint32_t node_duplicates(const struct node *node);
/* Bit i: the port that worker i uses has no link. */
uint32_t node_unlinked(const struct node *node);
/* The list is empty without a card. */
void node_links(const struct node *node, struct links_report *report);
/* As links_failure(). */
const char *node_port_failure(struct node *node, uint32_t worker, const char **interface) ON_MAIN;
/* Of the port that the worker uses. The losses include those of the other side. */
void node_port_info(const struct node *node, uint32_t worker, struct port_info *info);
struct store *node_store(const struct node *node);
/* Tells the workers what the process has used (usage.h). */
void node_note_usage(struct node *node);
/* The mails by which the process itself asks its workers; valid until node_stop. */
struct local *node_local(const struct node *node);
/* The control core; NULL for a single node. */
struct core *node_core(const struct node *node);
/* What the control core counts, beside the workers'; NULL for a single node. */
const struct counters *node_core_counters(const struct node *node);
/*
 * Before node_stop, in this order; each is bounded, and shorter when `hurry` becomes true. node_hand_over: a node of a cluster has others answer for its keys. Then
 * it goes on serving its clients (graceful_close.h). node_leave: it says goodbye to the cluster.
 */
void node_hand_over(struct node *node, const atomic_bool *hurry) ON_MAIN;
void node_leave(struct node *node, const atomic_bool *hurry) ON_MAIN;
/* worker_close() for all workers: how many connections are left. False: not all have looked yet. */
bool node_close(struct node *node, enum tcp_stopping how, uint32_t *left) ON_MAIN;
/* With Sentinel, makes Redis clients ask for the master again. The workers act when node_close() next wakes them. */
void node_send_clients_away(struct node *node) ON_MAIN;
/* serve_reload() for all workers. Any thread. */
void node_reload(struct node *node, enum level read_level, enum non_atomic non_atomic, uint32_t keyspace_events);
/* Mails a mail that local_take gave to a worker. Any thread. */
void node_mail(const struct node *node, uint32_t worker, struct mail *mail);

#endif
