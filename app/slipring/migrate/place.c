/* The host and the port of a server, as its peers report them. */
#include <stdio.h>
#include <string.h>

#include "proto/resp/resp.h"
#include "slipring/migrate/address.h"

bool
place_set(struct place *place, struct view host, struct view port)
{
	int64_t number;

	if (host.len == 0 || host.len >= HOST_SIZE || !resp_number(port, &number) || number < 1 || number > UINT16_MAX)
		return false;
	snprintf(place->host, HOST_SIZE, "%.*s", (int)host.len, (const char *)host.data);
	place->port = (uint16_t)number;
	return true;
}

bool
place_equal(const struct place *a, const struct place *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}
