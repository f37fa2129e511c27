/* The options of all commands in one table; each command says which it takes. */
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "cli.h"
#include "proto/level.h"

static const struct option_spec specs[] = {
	{ 'H', 'H', "host", "HOST[:PORT]", "node to talk to; default $SLIPRING_HOST, 127.0.0.1, or n1 in the lab" },
	{ 'p', 'p', "port", "PORT", "its UDP port; default 7411" },
	{ 't', 't', "timeout", "TIME", "timeout for an answer; default 2s, or 5s for a control plane" },
	{ 'K', 'K', "key-file", "FILE", "encrypt frames with this shared or user's key (64 hex digits)" },
	{ 's', 's', "spin", NULL, "busy-poll for answers: lowest latency, but uses a whole CPU" },
	{ 'j', 'j', "json", NULL, "print the result as one JSON object" },
	{ 'h', 'h', "help", NULL, "print this help" },
	{ 'V', 'V', "version", NULL, "print the version" },
	{ 'x', 'x', "hex", NULL, "keys are given, and keys and values shown, as hexadecimal digits" },
	{ 'u', 'l', "local", NULL, "read the node's own copy, even if another node leads the key" },
	{ 'r', 'r', "raw", NULL, "print the value's bytes unchanged, even to a terminal" },
	{ 'T', 'T', "ttl", "TIME", "expires after TIME: 90, 90s, 15m, 12h, 7d, 500ms; default: never" },
	{ 'F', 'F', "flags", "N", "32-bit number kept with the value for the application" },
	{ 'c', 'c', "cas", "VERSION", "only when the item's version is still VERSION" },
	{ 'a', 'a', "add", NULL, "only when the key is missing" },
	{ 'R', 'R', "replace", NULL, "only when the key is present" },
	{ 'Q', 'Q', "consistency", "LEVEL", "consistency level: one, quorum or all; default: the cluster's setting" },
	{ '9', 'D', "durable", NULL, "return only when the write is synced to disk; needs mode batch or always" },
	{ 'C', 'C', "create", "N", "create a missing key with the value N (and --ttl)" },
	{ 'q', 'q', "quick", NULL, "two seconds per measurement (the default)" },
	{ 'd', 'd', "duration", "TIME", "length of each measurement, 100ms to 1h" },
	{ 'n', 'n', "keys", "N", "keys used; default 10000" },
	{ 'v', 'v', "value-size", "BYTES", "bytes per value; default 64" },
	{ 'b', 'b', "batch", "N", "operations in flight in the batched measurement; default 64" },
	{ 'g', 'g', "reads", "PERCENT", "share of gets, the rest are sets; default 90" },
	{ 'o', 'o', "rate", "N", "open loop: N operations per second; default: the rate measured one at a time" },
	{ 'P', 'P', "pcap", "FILE", "write request frames for packet generators instead of measuring" },
	{ 'N', 'N', "frames", "N", "frames in the pcap; default 10000" },
	{ 'D', 'D', "to", "ADDRESS[,MAC]",
	  "the node's address in the pcap; default 192.0.2.1, for the generator to replace" },
	{ 'I', 'I', "sources", "NETWORK[,MAC]",
	  "source addresses in the pcap, so that a generator can replay it unchanged" },
	{ 'l', 'l', "flows", "N", "with --sources: number of distinct addresses and ports; default 1024" },
	{ 'e', 'e', "part", "all|fill|mix",
	  "pcap content: a set of every key (fill), the get/set mix, or both; default all" },
	{ 'z', 'z', "zipf", "SKEW", "skew of the key distribution, 0.01 to 0.99; default: uniform" },
	{ 'S', 'S', "seed", "N", "random seed; default 1" },
	{ 'J', 'n', "seeds", "N", "most runs, with consecutive seeds; default 1000" },
	{ 'X', 'v', "verbose", NULL, "calculate only the run of --seed, and print each step" },
	{ '1', 'c', "cluster", "FILE",
	  "read the cluster's state from FILE; if FILE is missing, save the live state in it" },
	{ 'f', 'f', "from", "LINE", "start at this line of the file" },
	{ 'w', 'w', "window", "N", "operations in flight, 1 to 4096; default 256" },
	{ 'i', 'i', "interval", "TIME", "refresh interval, 100ms to 1h; default 1s" },
	{ 'U', 'U', "control", "SOCKET|URL", "the node's control plane; default $SLIPRING_CONTROL, else HOST.sock in $SLIPRING_RUN_DIR" },
	{ 'k', 'k', "token-file", "FILE", "bearer token for a control plane over TCP; default $SLIPRING_TOKEN" },
	{ 'A', 'A', "ca", "FILE", "CA certificate that verifies the control plane, PEM" },
	{ 'E', 'E', "cert", "FILE", "client certificate for a control plane that requires one, PEM" },
	{ 'Y', 'Y', "key", "FILE", "private key of --cert, PEM; default: in the same file" },
	{ '2', 'w', "wait", NULL, "first wait until the node is ready and all copies are complete" },
	{ '<', 'R', "rolling", NULL, "like --wait, but accept that the nodes' settings differ" },
	{ 'L', 'f', "follow", NULL, "keep printing new events until Ctrl-C" },
	{ '7', 'n', "database", "N", "the database of Redis clients, 0 to 15; default 0" },
	{ 'm', 'm', "limit", "N", "list at most N entries" },
	{ 'O', 'O', "once", NULL, "print one table and exit" },
	{ '5', 'O', "overwrite", NULL, "store into a target that has keys, and replace their values" },
	{ '@', 'N', "node", "URL", "the node's Redis port, as redis://USER:PASSWORD@HOST:PORT; default: by --host" },
	{ '%', 'R', "rdb", NULL, "the file is an RDB file, as Redis and Valkey save and load it" },
	{ '8', 'V', "rdb-version", "N", "10, 11, 12, 14 for Redis 7.0, 7.2, 7.4, 8.8; 80 for Valkey 9; default: the oldest" },
	{ '0', 'n', "dry-run", NULL, "store nothing; list what cannot be stored, and the memory needed" },
	{ '!', 'S', "skip-unsupported", NULL, "leave out what cannot be stored, instead of stopping" },
	{ '*', 'W', "own-keys", NULL, "accept that a node shows a restricted user only a part of its keys" },
	{ '=', 'M', "mirror", NULL, "like --overwrite, and delete the keys that the source lacks" },
	{ '.', 'F', "finish", NULL, "exit as soon as it is safe to switch" },
	{ '?', 'v', "verify", NULL, "change nothing, and compare all keys of both sides" },
	{ '#', 'd', "database", "N", "keep to this database on both sides, 0 to 15; default: all" },
	{ '&', 'm', "sentinel-master", "NAME", "the primary to copy, if the source is a Sentinel that watches several" },
	{ '^', 'T', "sni", "NAME", "the source's name for TLS, which its certificate may have instead of the host" },
	{ '~', 'I', "insecure", NULL, "do not verify the source's certificate" },
	{ 'B', 'p', "profile", "NAME", "driver profile; default: the one that `slipring nic` shows" },
	{ 'W', 'w', "workers", "N", "workers of the node; default: as many as CPUs and device allow" },
	{ 'Z', 'm', "memory", "SIZE", "the node's memory for items, used to reserve huge pages; default 256M" },
	{ '$', 'S', "spare", "DEV", "a second port in the same network, for when the first loses its link" },
	{ 'M', 'T', "take-nic", NULL, "take a device even if this machine uses it; that traffic is cut off" },
	{ 'y', 'y', "yes", NULL, "make the changes instead of only showing them" },
	{ '3', 'R', "rollback", NULL, "keep what precedes the damage, although old values then return" },
	{ '4', 'L', "accept-loss", NULL, "stop waiting for missing disks: roll dormant slots back, or empty them" },
	{ '+', 'F', "force", NULL, "stop even if the data cannot be saved" },
	{ '6', 'P', "keep", "HISTORY", "keep this history of the cluster; other nodes set their data aside" },
	{ 'G', 'c', "config", "FILE", "the node's configuration; default: the running node's, else the installed one" },
};

enum { SPEC_COUNT = sizeof specs / sizeof specs[0], UNKNOWN = -1, LONG = 256 /* and its place: what getopt gives for a long option */ };

void
options_help(const char *letters)
{
	for (int i = 0; i < SPEC_COUNT; i++) {
		char left[40];

		if (!strchr(letters, specs[i].letter))
			continue;
		snprintf(left, sizeof left, "-%c, --%s%s%s", specs[i].flag, specs[i].name,
		    specs[i].argument ? " " : "", specs[i].argument ? specs[i].argument : "");
		printf("  %-26s %s\n", left, specs[i].text);
	}
}

void
options_each(const char *letters, void (*each)(const struct option_spec *spec))
{
	for (int i = 0; i < SPEC_COUNT; i++)
		if (strchr(letters, specs[i].letter))
			each(&specs[i]);
}

static bool
complain(const struct cli *cli, const char *name, const char *value, const char *want)
{
	cli_fail(cli, EXIT_USAGE, "--%s %s: %s", name, value, want);
	return false;
}

static bool
take_number(const struct cli *cli, const char *name, const char *text, uint64_t min, uint64_t max, uint64_t *number)
{
	char want[96];

	if (number_parse(text, max, number) && *number >= min)
		return true;
	snprintf(want, sizeof want, "not a whole number from %llu to %llu", (unsigned long long)min,
	    (unsigned long long)max);
	return complain(cli, name, text, want);
}

static bool
take_u32(const struct cli *cli, const char *name, const char *text, uint32_t min, uint32_t max, uint32_t *to)
{
	uint64_t number;

	if (!take_number(cli, name, text, min, max, &number))
		return false;
	*to = (uint32_t)number;
	return true;
}

static bool
take_ttl(struct cli *cli, const char *text)
{
	if (duration_parse(text, &cli->ttl_ms) && cli->ttl_ms > 0)
		return true;
	return complain(cli, "ttl", text, "not a time from 1ms to 36500d, as 90, 90s, 15m, 12h, 7d or 500ms "
	    "(without --ttl an item never expires)");
}

static bool
take_time(const struct cli *cli, const char *name, const char *text, uint64_t min_ms, uint64_t max_ms, uint32_t *to_ms)
{
	uint64_t ms;

	if (!duration_parse(text, &ms) || ms < min_ms || ms > max_ms)
		return complain(cli, name, text, min_ms == 1 ? "not a time from 1ms to 60s" : "not a time from 100ms to 1h");
	*to_ms = (uint32_t)ms;
	return true;
}

static bool
take_rate(struct cli *cli, const char *text)
{
	char *end;

	cli->rate = strtod(text, &end);
	return (*end == '\0' && end != text && cli->rate >= 1 && cli->rate <= 1e8) ||
	    complain(cli, "rate", text, "not a number from 1 to 100000000");
}

/* "256M", "1G": at least what a node needs. */
static bool
take_memory(struct cli *cli, const char *text)
{
	static const char units[] = "MG";
	char number[20];
	size_t len = strlen(text);
	const char *unit = len ? strchr(units, text[len - 1] & ~0x20) : NULL;

	snprintf(number, sizeof number, "%.*s", (int)(len ? len - 1 : 0), text);
	if (!unit || !*unit || len > sizeof number || !number_parse(number, 1 << 20, &cli->memory))
		return complain(cli, "memory", text, "not a size such as 512M or 4G");
	cli->memory <<= unit == units ? 20 : 30;
	return cli->memory >= 16 << 20 || complain(cli, "memory", text, "a node needs at least 16M");
}

static bool
take_nic(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case 'B': cli->profile = text; return true;
	case '$': cli->spare = text; return true;
	case 'W': return take_u32(cli, "workers", text, 1, WORKER_MAX, &cli->workers);
	case 'Z': return take_memory(cli, text);
	case 'M': return cli->take_nic = true;
	case 'y': return cli->yes = true;
	default: return true;
	}
}

static bool
take_level(struct cli *cli, const char *text)
{
	enum level level;

	if (level_parse(text, &level)) {
		cli->level = (enum slipring_level)level; /* the numbers are the same */
		return true;
	}
	return complain(cli, "consistency", text,
	    "not one, quorum or all (or their aliases eventual, lease and linearizable)");
}

static bool
take_data(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case 'Q': return take_level(cli, text);
	case '9': return cli->durable = true;
	case 'T': return take_ttl(cli, text);
	case 'F': return take_u32(cli, "flags", text, 0, UINT32_MAX, &cli->flags);
	case 'c': return take_number(cli, "cas", text, 1, UINT64_MAX, &cli->cas);
	case 'a': return cli->add = true;
	case 'R': return cli->replace = true;
	case 'C': return cli->create = take_number(cli, "create", text, 0, UINT64_MAX, &cli->initial);
	default: return take_nic(cli, letter, text);
	}
}

static bool
take_zipf(struct cli *cli, const char *text)
{
	char *end;

	cli->zipf = strtod(text, &end);
	return (*end == '\0' && end != text && cli->zipf >= 0.01 && cli->zipf <= 0.99) ||
	    complain(cli, "zipf", text, "not a number from 0.01 to 0.99");
}

static bool
take_part(struct cli *cli, const char *text)
{
	static const char *const names[] = { [PART_ALL] = "all", [PART_FILL] = "fill", [PART_MIX] = "mix" };

	for (int i = 0; i < 3; i++)
		if (strcmp(text, names[i]) == 0) {
			cli->part = (enum pcap_part)i;
			return true;
		}
	return complain(cli, "part", text, "not all, fill or mix");
}

static bool
take_pcap(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case 'P': cli->pcap = text; return true;
	case 'N': return take_u32(cli, "frames", text, 1, 10000000, &cli->frames);
	case 'D': cli->to = text; return true;
	case 'I': cli->sources = text; return true;
	case 'l': return take_u32(cli, "flows", text, 1, FLOWS_MAX, &cli->flows);
	case 'e': return take_part(cli, text);
	default: return take_data(cli, letter, text);
	}
}

static bool
take_bench(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case 'q': return cli->quick = true;
	case 'd': return take_time(cli, "duration", text, 100, 3600000, &cli->duration_ms);
	case 'n': return take_u32(cli, "keys", text, 1, 100000000, &cli->keys);
	case 'v': return take_u32(cli, "value-size", text, 0, SLIPRING_VALUE_MAX, &cli->value_len);
	case 'b': return take_u32(cli, "batch", text, 1, SLIPRING_WINDOW_MAX, &cli->batch);
	case 'g': return take_u32(cli, "reads", text, 0, 100, &cli->reads);
	case 'o': return take_rate(cli, text);
	case 'z': return take_zipf(cli, text);
	case 'S': return take_number(cli, "seed", text, 0, UINT64_MAX, &cli->seed);
	default: return take_pcap(cli, letter, text);
	}
}

static bool
take_redis(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case '@': cli->node_url = text; return true;
	case '%': return cli->rdb = true;
	case '0': return cli->dry_run = true;
	case '!': return cli->skip_unsupported = true;
	case '*': return cli->own_keys = true;
	case '=': return cli->mirror = true;
	case '.': return cli->finish = true;
	case '?': return cli->verify = true;
	case '#': return cli->has_one_database = take_u32(cli, "database", text, 0, DATABASE_COUNT - 1, &cli->database);
	case '&': cli->sentinel_master = text; return true;
	case '^': cli->sni = text; return true;
	case '~': return cli->insecure = true;
	case '8':
		cli->rdb_version = (uint32_t)atoi(text);
		return (strlen(text) == 2 && ((cli->rdb_version >= 10 && cli->rdb_version <= 14) || cli->rdb_version == 80)) ||
		    complain(cli, "rdb-version", text, "not 10 to 14, or 80");
	default: return take_bench(cli, letter, text);
	}
}

static bool
take_many(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case 'f': return take_number(cli, "from", text, 1, UINT64_MAX, &cli->from);
	case 'w': return take_u32(cli, "window", text, 1, SLIPRING_WINDOW_MAX, &cli->window);
	case 'i': return take_time(cli, "interval", text, 100, 3600000, &cli->interval_ms);
	case 'O': return cli->once = true;
	case '5': return cli->overwrite = true;
	case '7': return take_u32(cli, "database", text, 0, DATABASE_COUNT - 1, &cli->database);
	default: return take_redis(cli, letter, text);
	}
}

static bool
take_control(struct cli *cli, int letter, const char *text)
{
	switch (letter) {
	case 'U': cli->control_at = text; return true;
	case 'k': cli->token_file = text; return true;
	case 'A': cli->ca_file = text; return true;
	case 'E': cli->cert_file = text; return true;
	case 'Y': cli->cert_key_file = text; return true;
	case '2': return cli->wait = true;
	case '<': return cli->is_rolling = cli->wait = true;
	case '3': return cli->rollback = true;
	case '4': return cli->accept_loss = true;
	case '+': return cli->force = true;
	case '6': cli->keep = text; return true;
	case 'L': return cli->follow = true;
	case 'G': cli->config = text; return true;
	case 'm': return take_number(cli, "limit", text, 1, UINT64_MAX, &cli->limit);
	case 'J': return take_u32(cli, "seeds", text, 1, 100000, &cli->seeds);
	case 'X': return cli->verbose = true;
	case '1': cli->saved = text; return true;
	case 'u': return cli->local = true;
	default: return take_many(cli, letter, text);
	}
}

static bool
take(struct cli *cli, int letter, const char *text)
{
	uint32_t port;

	switch (letter) {
	case 'H': cli->host = text; return true;
	case 'p':
		if (!take_u32(cli, "port", text, 1, UINT16_MAX, &port))
			return false;
		cli->port = (uint16_t)port;
		return true;
	case 't': cli->timeout = text; return true; /* its range depends on options that may follow */
	case 'K': cli->key_file = text; return true;
	case 's': return cli->spin = true;
	case 'j': return cli->json = true;
	case 'h': return cli->help = true;
	case 'V': return cli->version = true;
	case 'x': return cli->hex = true;
	case 'r': return cli->raw = true;
	default: return take_control(cli, letter, text);
	}
}

/* The limit of one request, or with --wait that of the whole wait. */
static bool
take_timeout(struct cli *cli)
{
	uint64_t ms;

	if (!cli->wait && cli->command->run != command_stop)
		return take_time(cli, "timeout", cli->timeout, 1, 60000, &cli->timeout_ms);
	if (!duration_parse(cli->timeout, &ms) || ms < 1 || ms > 7 * 24 * 3600000u)
		return complain(cli, "timeout", cli->timeout, "not a time from 1ms to 7d");
	cli->timeout_ms = (uint32_t)ms;
	return true;
}

/* With --local a command that talks to a node over its native protocol asks the control plane instead. */
static bool
is_for_local(const struct command *command, int letter)
{
	return strchr(command->options, 'u') && !strchr(options_of_way(command->way), letter) && strchr(OPTIONS_CONTROL, letter);
}

static bool
accepted(const struct cli *cli, int letter)
{
	const struct command *command = cli->command;

	if (strchr(OPTIONS_GENERAL, letter))
		return true;
	if (!command) /* before the command's name */
		return strchr(OPTIONS_FIRST OPTIONS_NODE OPTIONS_CONTROL, letter) != NULL;
	return strchr(command->options, letter) || strchr(options_of_way(command->way), letter) || is_for_local(command, letter);
}

const char *
options_of_way(enum command_way way)
{
	static const char *const options[] = { [WAY_NODE] = OPTIONS_NODE, [WAY_NOBODY] = "", [WAY_CONTROL] = OPTIONS_CONTROL,
		[WAY_EITHER] = OPTIONS_NODE OPTIONS_CONTROL, [WAY_BOTH] = OPTIONS_NODE OPTIONS_CONTROL };

	return options[way];
}

/* The option that a flag means here; one that the command takes goes before others. */
static int
spec_of_flag(const struct cli *cli, int flag)
{
	int found = UNKNOWN;

	for (int i = 0; i < SPEC_COUNT; i++)
		if (specs[i].flag == flag && (found == UNKNOWN || accepted(cli, specs[i].letter)))
			found = i;
	return found;
}

/* Likewise for the long name of an option. */
static int
spec_of_name(const struct cli *cli, const char *name)
{
	int found = UNKNOWN;

	for (int i = 0; i < SPEC_COUNT; i++)
		if (strcmp(specs[i].name, name) == 0 && (found == UNKNOWN || accepted(cli, specs[i].letter)))
			found = i;
	return found;
}

/*
 * getopt's tables, made of ours. `+` ends the general options at the command's
 * name; behind it options and arguments may mix. `:` leaves complaints to us.
 */
static void
fill_getopt(const struct cli *cli, struct option *longs, char *shorts)
{
	if (!cli->command)
		*shorts++ = '+';
	*shorts++ = ':';
	for (int i = 0; i < SPEC_COUNT; i++) {
		for (int k = 0; k < i; k++)
			CHECK(specs[k].letter != specs[i].letter); /* or one option would act as the other */
		longs[i] = (struct option){ specs[i].name, specs[i].argument ? required_argument : no_argument, NULL,
			LONG + spec_of_name(cli, specs[i].name) };
		if (spec_of_flag(cli, specs[i].flag) != i)
			continue;
		*shorts++ = specs[i].flag;
		if (specs[i].argument)
			*shorts++ = ':';
	}
	longs[SPEC_COUNT] = (struct option){ 0 };
	*shorts = '\0';
}

static int
refuse(const struct cli *cli, const char *what, const char *why)
{
	const char *name = cli->command ? cli->command->name : "";

	cli_fail(cli, EXIT_USAGE, "%s: %s; see slipring %s%s--help", what, why, name, name[0] ? " " : "");
	return -1;
}

int
options_parse(struct cli *cli, int argc, char **argv)
{
	struct option longs[SPEC_COUNT + 1];
	char shorts[2 * SPEC_COUNT + 3];
	int letter, without = UNKNOWN; /* an option that is only for --local */

	fill_getopt(cli, longs, shorts);
	optind = 0; /* getopt starts afresh: general options come before the command, too */
	opterr = 0;
	while ((letter = getopt_long(argc, argv, shorts, longs, NULL)) != -1) {
		if (letter == '?')
			return refuse(cli, argv[optind - 1],
			    "no such option (put arguments that start with - after --)");
		if (letter == ':')
			return refuse(cli, argv[optind - 1], "needs an argument");
		int place = letter >= LONG ? letter - LONG : spec_of_flag(cli, letter);

		if (!accepted(cli, specs[place].letter))
			return refuse(cli, specs[place].name, "not an option of this command");
		if (cli->command && is_for_local(cli->command, specs[place].letter))
			without = place;
		if (!take(cli, specs[place].letter, optarg))
			return -1;
	}
	if (without != UNKNOWN && !cli->local)
		return refuse(cli, specs[without].name, "not an option of this command without --local");
	return cli->command && cli->timeout && !take_timeout(cli) ? -1 : optind;
}
