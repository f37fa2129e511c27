#include "tests/sim/workloads/load.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/checkers/ledger.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"

enum {
	RESP_WRITERS = 4, WRITERS = 6, LOADERS = WRITERS + 3, /* the last three use tracking, the last one with BCAST */
	OWN_KEYS = LEDGER_KEYS / WRITERS,
	DEPTH_MAX = 128,
	BUFFER_SIZE = 3 * VALUE_LEN_MAX,
	SHARD_VALUES = 4, /* values of the largest size that fit into a shard */
};

enum load_kind { LOAD_HELLO, LOAD_GET, LOAD_SET, LOAD_REPLACE, LOAD_DELETE, LOAD_TOUCH, LOAD_EXPIRE };

/* A command that has no answer yet. */
struct load_command {
	enum load_kind kind;
	uint16_t key;
	uint32_t number; /* a write's number; for a read, the key's newest acknowledged write when it was sent */
};

struct loader {
	bool open, resp, tracks, bcast;
	struct client_socket socket;
	uint64_t opened_ns;
	uint8_t *out, *in;
	uint32_t out_at, out_len, in_len;
	struct load_command commands[DEPTH_MAX];
	uint32_t first, count;
	uint32_t cached[LEDGER_KEYS]; /* per key: the write whose value a tracking client has cached, or 0 */
};

struct load {
	struct sim *sim;
	struct prng prng;
	uint32_t value_max;
	uint64_t begun_ns, bytes; /* since the first write */
	uint64_t hits, acknowledged, invalidations, resets;
	struct loader at[LOADERS];
	struct ledger ledger;
};

static uint32_t
below(struct load *load, uint32_t n)
{
	return (uint32_t)prng_below(&load->prng, n);
}

struct load *
load_create(struct sim *sim)
{
	static const uint32_t sizes[] = { 8 << 10, 16 << 10, 16 << 10, 32 << 10, 32 << 10, 64 << 10, 256 << 10 };
	struct load *load = calloc(1, sizeof *load);

	CHECK(load);
	load->sim = sim;
	load->prng.state = sim->seed ^ 0x10ad;
	load->value_max = sizes[below(load, sizeof sizes / sizeof *sizes)];
	if (sim->node_count == 3 && below(load, 5) == 0) /* such runs take ten times as long */
		load->value_max = VALUE_LEN_MAX;
	for (uint32_t i = 0; i < LOADERS; i++) {
		load->at[i] = (struct loader){ .resp = i < RESP_WRITERS || i >= WRITERS, .tracks = i >= WRITERS,
			.bcast = i == LOADERS - 1, .out = malloc(BUFFER_SIZE), .in = malloc(BUFFER_SIZE) };
		CHECK(load->at[i].out && load->at[i].in);
	}
	return load;
}

void
load_destroy(struct load *load)
{
	for (uint32_t i = 0; load && i < LOADERS; i++) {
		free(load->at[i].out);
		free(load->at[i].in);
	}
	free(load);
}

void
load_size_node(const struct load *load, struct process_config *config)
{
	if (load->value_max == VALUE_LEN_MAX && config->worker_count > 2)
		config->worker_count = 1;
	config->shard_bytes = (uint64_t)SHARD_VALUES * load->value_max;
}

uint64_t
load_bytes_per_s_max(const struct load *load)
{
	return 200ull * load->value_max;
}

/* --- commands ---------------------------------------------------------------------------------------------- */

static void
add_command(struct load *load, struct loader *loader, enum load_kind kind, uint16_t key, uint32_t len)
{
	static const char *const resp[] = { "%s\r\n", "GET %s\r\n", "*3\r\n$3\r\nSET\r\n$%3$zu\r\n%1$s\r\n$%2$u\r\n",
		"*4\r\n$3\r\nSET\r\n$%3$zu\r\n%1$s\r\n$%2$u\r\n", "DEL %s\r\n", "EXPIRE %s 600\r\n",
		"EXPIRE %s 0\r\n" };
	static const char *const memcached[] = { "", "get %s\r\n", "set %s 0 0 %u\r\n", "replace %s 0 0 %u\r\n",
		"delete %s\r\n", "touch %s 600\r\n", "touch %s -1\r\n" };
	struct load_command *command = &loader->commands[(loader->first + loader->count++) % DEPTH_MAX];
	char *out = (char *)loader->out + loader->out_len, name[LEDGER_NAME_SIZE];

	ledger_name(key, name);
	*command = (struct load_command){ kind, key,
		kind <= LOAD_GET ? load->ledger.newest[key] : ledger_write(&load->ledger, key, len) };
	out += snprintf(out, 128, (loader->resp ? resp : memcached)[kind], name, len, strlen(name));
	if (len > 0) {
		ledger_value(&load->ledger, command->number, (uint8_t *)out);
		out += len;
		out += snprintf(out, 128, loader->resp && kind == LOAD_REPLACE ? "\r\n$2\r\nXX\r\n" : "\r\n");
	}
	loader->out_len = (uint32_t)(out - (char *)loader->out);
	load->bytes += len;
}

/* Draws a value length. Large values are limited to a rate that replaces the cache contents about once a second. */
static uint32_t
draw_len(struct load *load)
{
	uint64_t capacity = (uint64_t)SHARD_VALUES * load->value_max * load->sim->node_count * 2 / 3;
	uint64_t allowed = capacity + capacity * (load->sim->now_ns - load->begun_ns) / NS_PER_SEC / 2;

	if (load->bytes > allowed || below(load, 4) == 0)
		return LEDGER_VALUE_MIN + below(load, 100);
	return below(load, 4) == 0 ? load->value_max : LEDGER_VALUE_MIN + below(load, load->value_max / 2);
}

/* A caching client does not read a key again, so a missed invalidation leaves the old value until the end. */
static void
read_unless_cached(struct load *load, struct loader *loader, uint16_t key)
{
	if (loader->cached[key] == 0)
		add_command(load, loader, LOAD_GET, key, 0);
}

/* Adds a pipeline over consecutive keys of the client: either commands of one kind, or a mix. */
static void
add_pipeline(struct load *load, struct loader *loader)
{
	static const enum load_kind kinds[] = { LOAD_GET, LOAD_GET, LOAD_SET, LOAD_SET, LOAD_SET, LOAD_SET,
		LOAD_REPLACE, LOAD_DELETE, LOAD_TOUCH, LOAD_TOUCH, LOAD_EXPIRE };
	enum { KINDS = sizeof kinds / sizeof *kinds };
	uint32_t depth = 1 + below(load, below(load, 8) ? 8 : DEPTH_MAX), at = below(load, OWN_KEYS);
	enum load_kind kind = kinds[below(load, KINDS)];
	bool mixed = kind >= LOAD_REPLACE && kind != LOAD_TOUCH;

	for (; depth > 0 && loader->count < DEPTH_MAX && loader->out_len < VALUE_LEN_MAX; depth--, at++) {
		uint16_t key = (uint16_t)((loader - load->at) * OWN_KEYS + at % OWN_KEYS);

		if (loader->tracks)
			read_unless_cached(load, loader, (uint16_t)below(load, LEDGER_KEYS));
		else
			add_command(load, loader, kind, key,
			    kind == LOAD_SET || kind == LOAD_REPLACE ? draw_len(load) : 0);
		kind = mixed ? kinds[below(load, KINDS)] : kind;
	}
}

static void
connect_loader(struct load *load, struct loader *loader, uint16_t node)
{
	uint8_t service = loader->resp ? SERVICE_RESP : SERVICE_MEMCACHED_STREAM;

	loader->open = stack_ready(load->sim, node) &&
	    stack_connect(load->sim, node, service, (uint16_t)(1024 + below(load, 60000)), &loader->socket);
	loader->out_at = loader->out_len = loader->in_len = 0;
	loader->opened_ns = load->sim->now_ns;
	if (!loader->open || !loader->tracks)
		return;
	loader->out_len = (uint32_t)snprintf((char *)loader->out, 128, "HELLO 3\r\nCLIENT TRACKING ON%s\r\n",
	    loader->bcast ? " BCAST" : "");
	while (loader->count < 2)
		loader->commands[(loader->first + loader->count++) % DEPTH_MAX].kind = LOAD_HELLO;
}

static void
send_more(struct load *load, struct loader *loader)
{
	struct pipe *pipe = stack_pipe(load->sim, &loader->socket);

	loader->out_at += pipe_write(pipe, loader->out + loader->out_at, loader->out_len - loader->out_at);
	if (loader->out_at == loader->out_len)
		loader->out_at = loader->out_len = 0;
}

uint64_t
load_act(struct load *load)
{
	struct sim *sim = load->sim;
	struct loader *loader = &load->at[below(load, LOADERS)];
	const struct serve_ring *ring = stack_ring(sim);

	if (load->begun_ns == 0 && !(ring && ring->copied && ring->snapshot.table.synced[0]))
		return sim->now_ns + 50 * NS_PER_MS;
	if (load->begun_ns == 0)
		load->begun_ns = sim->now_ns;
	if (!loader->open)
		connect_loader(load, loader, (uint16_t)below(load, sim->node_count));
	if (loader->open) {
		add_pipeline(load, loader);
		send_more(load, loader);
		sim_command(sim, loader->socket.node, CLUSTER_TICK);
	}
	return sim->now_ns + 1 + prng_below(&load->prng, 30 * NS_PER_MS);
}

/* --- answers ----------------------------------------------------------------------------------------------- */

/* Returns the length of the next answer, or 0 if it is incomplete. Sets *value to its last string. */
static uint32_t
parse_resp(struct view in, struct view *value)
{
	uint32_t at = 0;

	for (long left = 1; left > 0; left--) {
		uint32_t len = line_len(view_of(in.data + at, in.len - at));
		long number = len > 0 ? strtol((const char *)in.data + at + 1, NULL, 10) : 0;
		uint8_t type = len > 0 ? in.data[at] : 0;

		if (len == 0 || (type == '$' && number >= 0 && in.len < at + len + number + 2))
			return 0;
		at += len;
		if (type == '$' && number >= 0) {
			*value = view_of(in.data + at, (uint32_t)number);
			at += (uint32_t)number + 2;
		} else if ((type == '*' || type == '>' || type == '%') && number > 0) {
			left += type == '%' ? 2 * number : number;
		}
	}
	return at;
}

static uint32_t
parse_memcached(struct view in, struct view *value)
{
	uint32_t len = line_len(in), end;
	const char *space = len > 0 ? memrchr(in.data, ' ', len) : NULL;

	if (!space || !begins(in, "VALUE "))
		return len;
	*value = view_of(in.data + len, (uint32_t)strtoul(space, NULL, 10));
	len += value->len + 2;
	end = in.len > len ? line_len(view_of(in.data + len, in.len - len)) : 0;
	return end > 0 ? len + end : 0;
}

static void
check_value(struct load *load, const char *who, uint16_t key, uint32_t number, uint32_t newest)
{
	if (!ledger_allows(&load->ledger, number, newest))
		sim_fail(load->sim, "%s has the value of write %u (fate %u) for key load-%u, although write %u was "
		    "acknowledged", who, number, load->ledger.writes[number].fate, key, newest);
}

static void
check_read(struct load *load, struct loader *loader, const struct load_command *command, struct view value)
{
	uint32_t number = value.data ? ledger_find(&load->ledger, command->key, value) : 0;

	loader->cached[command->key] = loader->tracks ? number : 0;
	if (!value.data)
		return;
	load->hits++;
	check_value(load, "a reply", command->key, number,
	    loader->tracks ? command->number : load->ledger.newest[command->key]);
}

static void
check_write_answer(struct load *load, const struct load_command *command, struct view text)
{
	bool found = begins(text, "+OK") || begins(text, ":1") || begins(text, "STORED") ||
		     begins(text, "DELETED") || begins(text, "TOUCHED");
	bool missed = begins(text, "$-1") || begins(text, ":0") || begins(text, "NOT_STORED") ||
	    begins(text, "NOT_FOUND");
	enum fate fate = judge_fate(text);

	if (found || missed) {
		ledger_settle(&load->ledger, command->number, found ? DONE : REFUSED,
		    missed || command->kind != LOAD_TOUCH);
		load->acknowledged++;
	} else if (fate != SENT) {
		ledger_settle(&load->ledger, command->number, fate, false);
	} else if (begins(text, "-OOM") || begins(text, "SERVER_ERROR out of memory")) {
		ledger_settle(&load->ledger, command->number, REFUSED, false);
	} else {
		sim_fail(load->sim, "a write to load-%u got the unexpected answer %.*s", command->key,
		    (int)line_len(text), text.data);
	}
}

/* An invalidation must name its keys, because these clients never flush. */
static void
handle_invalidation(struct load *load, struct loader *loader, struct view push)
{
	const uint8_t *end = push.data + push.len, *name = memmem(push.data, push.len, "load-", 5);

	if (!name)
		sim_fail(load->sim, "n%u sent a null invalidation without a flush", loader->socket.node + 1u);
	for (; name; name = memmem(name + 5, (size_t)(end - name) - 5, "load-", 5)) {
		loader->cached[strtoul((const char *)name + 5, NULL, 10) % LEDGER_KEYS] = 0;
		load->invalidations++;
	}
}

static void
check_answer(struct load *load, struct loader *loader, struct view text, struct view value)
{
	const struct load_command *command = &loader->commands[loader->first];

	if (load->sim->verbose)
		printf("%10.3f n%u client %td, kind %u, key load-%u, write %u: %.*s %.*s\n",
		    (double)load->sim->now_ns / 1e9, loader->socket.node + 1u, loader - load->at, command->kind,
		    command->key, command->number, (int)line_len(text) - 2, text.data,
		    value.len < 10 ? (int)value.len : 10, value.len ? value.data : text.data);
	if (begins(text, ">")) {
		handle_invalidation(load, loader, text);
		return;
	}
	if (loader->count == 0) {
		sim_fail(load->sim, "an answer arrived with no command pending: %.*s", (int)line_len(text), text.data);
		return;
	}
	if (command->kind == LOAD_GET)
		check_read(load, loader, command, value);
	else if (command->kind != LOAD_HELLO)
		check_write_answer(load, command, text);
	else if (begins(text, "-"))
		sim_fail(load->sim, "a client could not enable tracking: %.*s", (int)line_len(text), text.data);
	loader->first = (loader->first + 1) % DEPTH_MAX;
	loader->count--;
}

static void
check_input(struct load *load, struct loader *loader)
{
	uint32_t at = 0;

	for (;;) {
		struct view text = view_of(loader->in + at, loader->in_len - at), value = { 0 };

		text.len = (loader->resp ? parse_resp : parse_memcached)(text, &value);
		if (text.len == 0)
			break;
		check_answer(load, loader, text, value);
		at += text.len;
	}
	loader->in_len -= at;
	memmove(loader->in, loader->in + at, loader->in_len);
}

/* The outcome of unanswered writes is unknown, and a disconnected client drops its cache. */
static void
disconnect_loader(struct load *load, struct loader *loader)
{
	for (; loader->count > 0; loader->count--, loader->first = (loader->first + 1) % DEPTH_MAX)
		if (loader->commands[loader->first].kind > LOAD_GET)
			ledger_settle(&load->ledger, loader->commands[loader->first].number, UNKNOWN, false);
	memset(loader->cached, 0, sizeof loader->cached);
	loader->open = false;
}

void
load_read(struct load *load, uint16_t node)
{
	for (struct loader *loader = load->at; loader < load->at + LOADERS; loader++) {
		struct pipe *pipe;
		uint32_t part;

		if (!loader->open || loader->socket.node != node)
			continue;
		pipe = stack_pipe(load->sim, &loader->socket);
		if (loader->bcast && (!pipe || pipe->aborted)) { /* the node could not name the keys that changed */
			load->resets++;
			disconnect_loader(load, loader);
			continue;
		}
		if (loader->tracks && (!pipe || pipe->aborted || pipe->closing) &&
		    process_was_detached(stack_process(load->sim, node), loader->opened_ns)) {
			if (pipe)
				pipe->dead = true;
			disconnect_loader(load, loader);
			continue;
		}
		if (!pipe || pipe->aborted || pipe->closing) {
			sim_fail(load->sim, "n%u closed the connection of client %td", node + 1u, loader - load->at);
			return;
		}
		while (pipe->out.len > 0 && (part = pipe_read(stack_pipes(load->sim, &loader->socket), pipe,
		    loader->in + loader->in_len, BUFFER_SIZE - loader->in_len)) > 0) {
			loader->in_len += part;
			check_input(load, loader);
		}
		send_more(load, loader);
	}
}

void
load_node_ends(struct load *load, uint16_t node)
{
	for (struct loader *loader = load->at; loader < load->at + LOADERS; loader++)
		if (loader->open && loader->socket.node == node)
			disconnect_loader(load, loader);
}

/* --- final checks ------------------------------------------------------------------------------------------ */

static uint32_t
count_unanswered(const struct load *load)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < LOADERS; i++)
		count += load->at[i].count;
	return count;
}

static void
verify_key(struct load *load, uint16_t key)
{
	uint32_t newest = load->ledger.newest[key];
	char name[LEDGER_NAME_SIZE], who[8];

	for (uint32_t i = WRITERS; i < LOADERS; i++)
		if (load->at[i].cached[key] != 0)
			check_value(load, "a tracking client", key, load->at[i].cached[key], newest);
	for (uint16_t node = 0; node < load->sim->node_count; node++) {
		const struct item *item = stack_copy(load->sim, node, ledger_name(key, name));

		snprintf(who, sizeof who, "n%u", node + 1u);
		if (item)
			check_value(load, who, key, ledger_find(&load->ledger, key, item_value(item)), newest);
	}
}

void
load_verify(struct load *load)
{
	struct sim *sim = load->sim;
	uint64_t evictions = 0;

	for (uint32_t i = 0; i < 60 && count_unanswered(load) > 0; i++)
		sim_run(sim, sim->now_ns + 500 * NS_PER_MS);
	if (count_unanswered(load) > 0)
		sim_fail(sim, "%u commands have no answer 30 s after healing", count_unanswered(load));
	for (uint32_t key = 0; key < LEDGER_KEYS; key++)
		verify_key(load, (uint16_t)key);
	for (uint16_t node = 0; node < sim->node_count; node++) {
		struct shard_stats stats;

		store_stats(stack_process(sim, node)->workers.store, &stats);
		evictions += stats.evictions;
	}
	if (sim->verbose)
		printf("values up to %u bytes: %" PRIu64 " writes acknowledged, %" PRIu64 " hits, %" PRIu64
		    " evictions, %" PRIu64 " invalidations, %" PRIu64 " resets of the BCAST client\n", load->value_max,
		    load->acknowledged, load->hits, evictions, load->invalidations, load->resets);
}
