#include "slipringd/connection_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "machine/replace.h"
#include "slipringd/log.h"

enum { ORPHANS_MAX = WORKER_MAX << 20 }; /* the most connections that a node can have */

[[gnu::nonstring]] static const char magic[16] = "slipring conn 1\n";

struct header {
	char magic[16];
	uint8_t addresses[1 + NET_IPV6_MAX][16]; /* the node's own, by endpoint.local; unused ones are zero */
};

_Static_assert(sizeof(struct tcp_peer) == 40 && sizeof(struct header) == 32 + 16 * NET_IPV6_MAX, "the file's layout");

struct orphans {
	struct tcp_peer *peers;
	uint32_t count, size;
};

static struct header
header_of(const struct node_config *config)
{
	struct header header = { 0 };

	memcpy(header.magic, magic, sizeof magic);
	endpoint_map_ipv4(header.addresses[ENDPOINT_IPV4], config->ipv4);
	for (uint32_t i = 0; i < config->ipv6_count; i++)
		memcpy(header.addresses[1 + i], config->ipv6[i], 16);
	return header;
}

static struct tcp_peer *
records_of(const struct connection_file *file)
{
	return (struct tcp_peer *)(void *)((struct header *)file->map + 1);
}

/* Records of all workers. The orphans follow them. */
static size_t
worker_record_count(const struct node_config *config)
{
	return (size_t)config->io.worker_count * config->tcp.connections_max;
}

/* Maps the endpoint's local address to its new index. Returns false if the node no longer has that address. */
static bool
find_local_address(const struct node_config *config, const struct header *former, struct endpoint *endpoint)
{
	struct header present = header_of(config);

	if (endpoint->local > NET_IPV6_MAX)
		return false;
	for (uint8_t local = 0; local <= config->ipv6_count; local++) {
		if (memcmp(present.addresses[local], former->addresses[endpoint->local], 16) == 0) {
			endpoint->local = local;
			return endpoint_is_mapped(endpoint->ip) == (local == ENDPOINT_IPV4);
		}
	}
	return false;
}

static bool
add_orphan(struct orphans *orphans, const struct tcp_peer *peer)
{
	if (orphans->count == orphans->size) {
		uint32_t size = orphans->size ? 2 * orphans->size : 1024;
		struct tcp_peer *peers = size <= ORPHANS_MAX ? realloc(orphans->peers, size * sizeof *peers) : NULL;

		if (!peers)
			return false;
		orphans->peers = peers;
		orphans->size = size;
	}
	orphans->peers[orphans->count++] = *peer;
	return true;
}

/* The open connections in the former process's file, sorted. */
static struct orphans
read_orphans(const struct node_config *config)
{
	FILE *in = fopen(config->connection_file, "re");
	struct orphans orphans = { 0 };
	struct header header;
	struct tcp_peer peer;
	bool good;

	if (!in)
		return orphans;
	good = fread(&header, sizeof header, 1, in) == 1 && memcmp(header.magic, magic, sizeof magic) == 0;
	while (good && fread(&peer, sizeof peer, 1, in) == 1)
		if (peer.open == 1 && find_local_address(config, &header, &peer.endpoint))
			good = add_orphan(&orphans, &peer);
	if (!good || ferror(in))
		log_warn("%s cannot be read; clients of the former process may wait until their timeout",
		    config->connection_file);
	fclose(in);
	if (orphans.count > 0)
		qsort(orphans.peers, orphans.count, sizeof *orphans.peers, tcp_peer_compare);
	return orphans;
}

/* Fills a file with zeros and maps it. On failure returns NULL and sets errno. */
static void *
map_new_file(int fd, size_t size)
{
	void *map = MAP_FAILED;

	errno = posix_fallocate(fd, 0, (off_t)size);
	if (errno == 0)
		map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	return map == MAP_FAILED ? NULL : map;
}

/* On failure returns false and sets errno. */
static bool
replace_file(struct connection_file *file, const struct node_config *config, const struct orphans *orphans,
    struct replacement *fresh)
{
	size_t first_orphan = worker_record_count(config);

	file->size = sizeof(struct header) + (first_orphan + orphans->count) * sizeof(struct tcp_peer);
	if (replacement_open(fresh, config->connection_file, 0))
		file->map = map_new_file(fileno(fresh->stream), file->size);
	if (!file->map)
		return false;
	*(struct header *)file->map = header_of(config);
	file->orphan_count = orphans->count;
	if (orphans->count > 0)
		memcpy(records_of(file) + first_orphan, orphans->peers, orphans->count * sizeof *orphans->peers);
	return replacement_commit(fresh);
}

void
connection_file_open(struct connection_file *file, const struct node_config *config)
{
	struct replacement fresh;
	struct orphans orphans;

	*file = (struct connection_file){ 0 };
	if (!*config->connection_file || config->tcp.listen_count == 0)
		return;
	orphans = read_orphans(config);
	if (!replace_file(file, config, &orphans, &fresh)) {
		log_warn("%s (%zu bytes): %s; after a crash, TCP clients will wait until their timeout. "
		    "Check run_dir, or lower tcp.connections", config->connection_file, file->size, strerror(errno));
		if (file->map)
			munmap(file->map, file->size);
		file->map = NULL;
	} else if (orphans.count > 0) {
		log_info("resetting %u TCP connection%s that the former process left open", orphans.count,
		    orphans.count == 1 ? "" : "s");
	}
	replacement_close(&fresh);
	free(orphans.peers);
}

void
connection_file_assign(const struct connection_file *file, const struct node_config *config, uint32_t worker,
    struct tcp_config *tcp)
{
	uint64_t count = file->orphan_count, first = count * worker / config->io.worker_count;

	if (!file->map)
		return;
	tcp->peers = records_of(file) + (size_t)worker * config->tcp.connections_max;
	tcp->orphans = records_of(file) + worker_record_count(config) + first;
	tcp->orphan_count = (uint32_t)(count * (worker + 1) / config->io.worker_count - first);
}

void
connection_file_close(struct connection_file *file, const struct node_config *config)
{
	size_t count = worker_record_count(config) + file->orphan_count, i = 0;

	if (!file->map)
		return;
	while (i < count && !records_of(file)[i].open)
		i++;
	if (i == count)
		unlink(config->connection_file);
	munmap(file->map, file->size);
	file->map = NULL;
}
