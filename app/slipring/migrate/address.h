/*
 * address.h - where a server for Redis clients is, and how to log in.
 *
 * Syntax: redis://[[USER]:PASSWORD@]HOST[:PORT][,HOST[:PORT]]..., or rediss:// for TLS. A lone word before the @ is
 *   the user if the environment has the password, and otherwise the password, as in redis-cli.
 * Threads: one. Memory: cli_alloc().
 */
#ifndef SLIPRING_MIGRATE_ADDRESS_H
#define SLIPRING_MIGRATE_ADDRESS_H

#include "base/bytes.h"
#include "slipring/cli.h"

enum { HOST_SIZE = 256, PLACE_TEXT_SIZE = HOST_SIZE + 16, SEEDS_MAX = 16 };

struct place {
	char host[HOST_SIZE];
	uint16_t port;
};

struct address {
	const char *variable; /* of the environment, that may have the password */
	struct place seeds[SEEDS_MAX];
	uint32_t seed_count;
	bool uses_tls;
	const char *user, *password; /* NULL: none */
	const char *ca_file, *cert_file, *key_file;
	const char *tls_name; /* that is sent instead of the host's, and that the certificate may have; or NULL */
	bool is_source, trusts_anyone;
};

/* Returns false if the host is too long, or the port is none. */
bool place_set(struct place *place, struct view host, struct view port);
bool place_equal(const struct place *a, const struct place *b);
/* As HOST:PORT. Valid until the next call. */
const char *place_shown(const struct place *place);

/* What precedes the @ in an argument that may be an address, for machine/arguments.h. */
struct view address_login(const char *previous, const char *argument);

/* These return false after complaining. No complaint shows a password. */

bool address_parse(struct cli *cli, const char *url, const char *variable, struct address *address);
/* Of our own node: --node, or else the Redis port of the node that the other options name. */
bool address_of_node(struct cli *cli, struct address *address);

#endif
