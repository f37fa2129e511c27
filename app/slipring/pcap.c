#include "pcap.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "wire/checksum.h"
#include "wire/wire.h"

enum { HEADERS_LEN = ETHERNET_HEADER_LEN + IPV4_HEADER_LEN + UDP_HEADER_LEN, CLIENT_PORT = 40000,
	FLOW_PORT_FIRST = UINT16_MAX + 1 - FLOWS_MAX };

/* A generator that replays a file may know only the older format, whose times are microseconds (Pktgen 23.06). */
enum { MAGIC_NS = 0xa1b23c4d, MAGIC_US = 0xa1b2c3d4 };

/* The file's header: its magic number, version 2.4, link type 1 (Ethernet). */
static void
write_file_header(FILE *file, uint32_t magic)
{
	uint8_t header[24] = { 0 };

	store_le32(header, magic);
	store_le16(header + 4, 2);
	store_le16(header + 6, 4);
	store_le32(header + 16, FRAME_LEN_MAX);
	store_le32(header + 20, 1);
	fwrite(header, 1, sizeof header, file);
}

/* Frames stand a microsecond apart. */
static void
write_frame(FILE *file, const uint8_t *frame, uint32_t len, uint32_t index, uint32_t magic)
{
	uint8_t record[16];

	store_le32(record, index / 1000000);
	store_le32(record + 4, index % 1000000 * (magic == MAGIC_NS ? 1000 : 1));
	store_le32(record + 8, len);
	store_le32(record + 12, len);
	fwrite(record, 1, sizeof record, file);
	fwrite(frame, 1, len, file);
}

/* Who speaks to whom in the frames. Flows are numbered; each has a port of its own. */
struct route {
	uint8_t node_ip[4], node_mac[6], source_mac[6];
	uint32_t source_first, source_count; /* addresses */
	uint32_t source_skipped;             /* the node's own among them; 0xffffffff: it is not */
	uint32_t flow_count;
	uint16_t port, port_first;
	bool replayed;                       /* by a generator: no client id, or the node would answer sets from memory */
};

static bool
parse_mac(const char *text, uint8_t mac[6])
{
	int end = 0;

	return sscanf(text, "%2hhx:%2hhx:%2hhx:%2hhx:%2hhx:%2hhx%n", &mac[0], &mac[1], &mac[2], &mac[3], &mac[4], &mac[5], &end) == 6 &&
	    text[end] == '\0' && !(mac[0] & 1);
}

/* ADDRESS[/BITS][,MAC]; *bits is 32 where none are given. */
static bool
parse_place(const char *text, bool network, uint8_t ip[4], uint32_t *bits, uint8_t mac[6])
{
	const char *comma = strchrnul(text, ',');
	char address[32], *slash;
	uint64_t number = 32;

	if (comma - text >= (ptrdiff_t)sizeof address || (*comma && !parse_mac(comma + 1, mac)))
		return false;
	memcpy(address, text, (size_t)(comma - text));
	address[comma - text] = '\0';
	slash = network ? strchr(address, '/') : NULL;
	if (slash) {
		*slash = '\0';
		if (!number_parse(slash + 1, 32, &number) || number < 8)
			return false;
	}
	*bits = (uint32_t)number;
	return inet_pton(AF_INET, address, ip) == 1;
}

static bool
find_route(const struct cli *cli, struct route *route)
{
	uint32_t network, bits, node;
	uint8_t ip[4];

	*route = (struct route){ .node_ip = { 192, 0, 2, 1 }, .node_mac = { 2, 0, 0, 0, 0, 1 }, .source_mac = { 2, 0, 0, 0, 0, 2 },
		.source_first = 0xc0000202, .source_count = 1, .source_skipped = UINT32_MAX, .flow_count = 1, .port = cli->port ? cli->port : SLIPRING_PORT,
		.port_first = CLIENT_PORT, .replayed = cli->sources != NULL };
	if (cli->to && !parse_place(cli->to, false, route->node_ip, &bits, route->node_mac))
		return cli_fail(cli, EXIT_USAGE, "--to %s: not ADDRESS[,MAC], as 10.9.0.1,02:00:00:00:09:01", cli->to) == EXIT_OK;
	if (!cli->sources)
		return true;
	if (!parse_place(cli->sources, true, ip, &bits, route->source_mac))
		return cli_fail(cli, EXIT_USAGE, "--sources %s: not NETWORK[,MAC], as 198.18.0.0/16 or 10.9.0.128/25,02:00:00:00:09:fe "
		    "(8 to 32 bits)", cli->sources) == EXIT_OK;
	network = load_be32(ip) & (uint32_t)(~0ull << (32 - bits));
	node = load_be32(route->node_ip);
	route->source_count = bits >= 31 ? 1u << (32 - bits) : (1u << (32 - bits)) - 2;
	route->source_first = network + (bits < 31);
	route->flow_count = cli->flows;
	route->port_first = FLOW_PORT_FIRST;
	if (node - route->source_first < route->source_count) {
		route->source_skipped = node;
		route->source_count--;
	}
	return route->source_count > 0 ||
	    cli_fail(cli, EXIT_USAGE, "--sources %s: that is the node's own address", cli->sources) == EXIT_OK;
}

static uint32_t
source_of(const struct route *route, uint32_t flow)
{
	uint32_t address = route->source_first + flow % route->source_count;

	return address >= route->source_skipped ? address + 1 : address;
}

/* Ethernet, IPv4 and UDP headers before a payload of len bytes. */
static void
write_headers(uint8_t *frame, uint16_t len, const struct route *route, uint32_t flow)
{
	uint16_t udp_len = (uint16_t)(UDP_HEADER_LEN + len), checksum;
	struct wire_ethernet *eth = (struct wire_ethernet *)frame;
	struct wire_ipv4 *ip = (struct wire_ipv4 *)(eth + 1);
	struct wire_udp *udp = (struct wire_udp *)(ip + 1);

	memcpy(eth->destination, route->node_mac, 6);
	memcpy(eth->source, route->source_mac, 6);
	eth->type = be16(WIRE_ETHERTYPE_IPV4);
	*ip = (struct wire_ipv4){ .version_ihl = 0x45, .total_len = be16((uint16_t)(IPV4_HEADER_LEN + udp_len)),
		.fragment = be16(WIRE_IPV4_DF), .ttl = 64, .protocol = WIRE_PROTOCOL_UDP };
	store_be32(ip->source, source_of(route, flow));
	memcpy(ip->destination, route->node_ip, 4);
	ip->checksum = checksum_finish(checksum_add(0, ip, sizeof *ip));
	*udp = (struct wire_udp){ be16((uint16_t)(route->port_first + flow)), be16(route->port), be16(udp_len), 0 };
	checksum = checksum_finish(checksum_add(checksum_pseudo_ipv4(ip, udp_len), udp, udp_len));
	udp->checksum = checksum ? checksum : 0xffff;
}

/* What a file holds so far. */
struct tally {
	uint32_t frames;
	uint64_t gets, sets;
};

/* Operations of one frame: key number `first` on as sets, then (unless `fill_only`) drawn from the mix. Returns how many. */
static uint32_t
draw(struct load *load, uint32_t first, bool fill_only, struct slipring_request *requests, char (*keys)[LOAD_KEY_SIZE])
{
	uint32_t count = load->batch < FRAME_OPS_MAX ? load->batch : FRAME_OPS_MAX;

	if (fill_only && count > load->keys - first)
		count = load->keys - first;
	for (uint32_t i = 0; i < count; i++) {
		bool fill = first + i < load->keys;
		bool read = !fill && load_draw_read(load);

		requests[i] = (struct slipring_request){ .op = read ? SLIPRING_OP_GET : SLIPRING_OP_SET, .key = keys[i],
			.value = load->value, .value_len = read ? 0 : load->value_len };
		requests[i].key_len = load_key(fill ? first + i : load_draw_key(load), keys[i]);
	}
	return count;
}

/* One frame of as many operations as fit. Returns the payload's length; 0 when not even one does. */
static uint16_t
compose(struct load *load, uint32_t first, const struct cli *cli, bool replayed, uint8_t *payload, struct tally *tally)
{
	struct slipring_request requests[FRAME_OPS_MAX];
	char keys[FRAME_OPS_MAX][LOAD_KEY_SIZE];
	uint32_t count = draw(load, first, cli->part == PART_FILL, requests, keys);
	size_t len = 0;

	while (count > 0 && (len = slipring_compose_frame(requests, count, replayed ? 0 : prng_next(&load->prng) | 1, 0, payload,
	    UDP_PAYLOAD_MAX)) == 0)
		count--;
	for (uint32_t i = 0; i < count; i++)
		*(requests[i].op == SLIPRING_OP_GET ? &tally->gets : &tally->sets) += 1;
	return (uint16_t)len;
}

/* --part fill ends with the last key, the others after --frames. */
static bool
write_all(struct cli *cli, struct load *load, const struct route *route, FILE *file, struct tally *tally)
{
	uint32_t magic = route->replayed ? MAGIC_US : MAGIC_NS;
	uint8_t frame[FRAME_LEN_MAX];

	write_file_header(file, magic);
	for (;;) {
		uint64_t done = cli->part == PART_MIX ? load->keys : tally->gets + tally->sets;
		uint32_t first = done < load->keys ? (uint32_t)done : load->keys;
		uint16_t len;

		if (cli->part == PART_FILL ? first == load->keys : tally->frames == cli->frames)
			return true;
		len = compose(load, first, cli, route->replayed, frame + HEADERS_LEN, tally);
		if (len == 0)
			return false;
		write_headers(frame, len, route, tally->frames % route->flow_count);
		write_frame(file, frame, HEADERS_LEN + len, tally->frames++, magic);
	}
}

int
pcap_write(struct cli *cli, struct load *load)
{
	struct tally tally = { 0 };
	struct route route;
	FILE *file;
	bool fits;

	if (!find_route(cli, &route))
		return EXIT_USAGE;
	file = fopen(cli->pcap, "wb");
	if (!file)
		return cli_fail(cli, EXIT_USAGE, "--pcap %s: %s", cli->pcap, strerror(errno));
	fits = write_all(cli, load, &route, file, &tally);
	if (!fits)
		cli_fail(cli, EXIT_USAGE, "--value-size %u: a set does not fit in a frame", load->value_len);
	else if (ferror(file))
		fits = cli_fail(cli, EXIT_USAGE, "--pcap %s: %s", cli->pcap, strerror(errno)) == EXIT_OK;
	if (fclose(file) != 0 && fits)
		fits = cli_fail(cli, EXIT_USAGE, "--pcap %s: %s", cli->pcap, strerror(errno)) == EXIT_OK;
	if (!fits)
		return EXIT_USAGE;
	if (!cli->json)
		printf("%u frames with %llu operations in %s\n", tally.frames, (unsigned long long)(tally.gets + tally.sets), cli->pcap);
	return cli->json ? json_print(json_pack("{s:i,s:I,s:I,s:I}", "frames", (int)tally.frames, "operations",
	    (json_int_t)(tally.gets + tally.sets), "gets", (json_int_t)tally.gets, "sets", (json_int_t)tally.sets)) : EXIT_OK;
}
