/* What was written by clients, and what their answers may say. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "ring/slot.h"
#include "tests/sim/client.h"

/* --- keys and writes ----------------------------------------------------------------------- */

void
judge_open(struct clients *clients)
{
	clients->keys = calloc(KEYS_MAX, sizeof *clients->keys);
	clients->writes = calloc(WRITES_MAX, sizeof *clients->writes);
	CHECK(clients->keys && clients->writes);
	memset(clients->views, 0xff, sizeof clients->views);
	clients->write_count = 1; /* 0: no value */
	for (uint32_t i = 0; i < SHARED; i++)
		judge_key(clients, NOBODY, i >= SHARED_REGISTERS && i < SHARED_REGISTERS + SHARED_COUNTERS);
}

void
judge_close(struct clients *clients)
{
	free(clients->keys);
	free(clients->writes);
}

void
judge_bump(struct clients *clients)
{
	clients->bump++;
}

void
judge_blind(struct clients *clients, uint16_t node)
{
	memset(clients->views[node], 0xff, sizeof clients->views[node]);
	judge_bump(clients);
}

void
judge_view(struct clients *clients, uint16_t node, const struct ring_snapshot *ring)
{
	for (uint32_t slot = 0; slot < 1 << 14; slot++) {
		uint16_t at = ring_owner(&ring->table, (uint16_t)slot, 0);
		/* Ids are kept short; two of one cluster that share these bits only hide a difference. */
		uint16_t owner = at < ring->topology.count ? (uint16_t)(ring->topology.members[at].id & 0x7fff) : 0x7fff;

		clients->views[node][slot] = owner;
	}
	judge_bump(clients);
}

void
judge_key_name(uint16_t key, char name[16])
{
	snprintf(name, 16, "key-%u", key);
}

uint16_t
judge_key(struct clients *clients, uint16_t client, bool counter)
{
	uint16_t key = (uint16_t)clients->key_count;
	char name[16];

	if (clients->key_count == KEYS_MAX)
		return NOBODY;
	clients->key_count++;
	judge_key_name(key, name);
	clients->keys[key] = (struct judged_key){ .slot = slot_of_key(view_text(name)), .client = client, .counter = counter };
	return key;
}

uint32_t
judge_write(struct clients *clients, uint16_t key)
{
	if (clients->write_count == WRITES_MAX)
		return 0;
	clients->writes[clients->write_count] = (struct written){ .key = key };
	return clients->write_count++;
}

uint32_t
judge_value(uint32_t write, uint8_t *value)
{
	uint32_t head = (uint32_t)snprintf((char *)value, VALUE_SIZE, "v%u:", write);
	uint32_t len = write % 41 == 0 ? 40000 : write % 13 == 0 ? 3000 : write % 7 == 0 ? 1200 : head;

	memset(value + head, 'a' + (int)(write % 26), len - head);
	return len;
}

/* Nothing has changed since, and nobody flushes but who asks. */
static bool
is_stable(const struct clients *clients, const struct client *client, uint64_t bump)
{
	return bump == clients->bump && !clients->flush_late && (clients->flush_out == 0 || client == &clients->at[0]);
}

/* All nodes that have a view of a slot's owner have one. */
static bool
is_agreed(const struct clients *clients, uint16_t slot)
{
	uint16_t owner = NOBODY;

	for (uint32_t node = 0; node < 64; node++) {
		uint16_t seen = clients->views[node][slot];

		if (seen == NOBODY)
			continue;
		if (owner != NOBODY && seen != owner)
			return false;
		owner = seen;
	}
	return true;
}

bool
judge_is_sure(const struct sim *sim, uint16_t slot)
{
	const struct clients *clients = stack_clients(sim);
	uint16_t owner = NOBODY;

	for (uint16_t node = 0; node < sim->node_count && owner == NOBODY; node++)
		owner = clients->views[node][slot];
	if (owner == NOBODY || !is_agreed(clients, slot))
		return false;
	for (uint16_t node = 0; node < sim->node_count; node++)
		for (uint16_t about = 0; about < sim->node_count; about++)
			if ((sim_id(sim, about) & 0x7fff) == owner && sim_pair(sim, node, about)->dead_at)
				return false;
	return true;
}

static bool
is_own(const struct clients *clients, const struct client *client, uint16_t key)
{
	return clients->keys[key].client == (uint16_t)(client - clients->at);
}

/* Numbers of one span; false: this one was among them. */
static bool
note_number(struct clients *clients, struct judged_key *key, uint32_t number)
{
	if (key->span != clients->bump)
		key->number_count = 0;
	key->span = clients->bump;
	for (uint32_t i = 0; i < key->number_count; i++)
		if (key->numbers[i] == number)
			return false;
	if (key->number_count < NUMBERS_MAX)
		key->numbers[key->number_count++] = number;
	return true;
}

/* --- what answers say -------------------------------------------------------------------------- */

static void
write_ends(struct sim *sim, struct client *client, const struct command *command, uint32_t i, enum fate fate)
{
	struct clients *clients = stack_clients(sim);
	struct judged_key *key = &clients->keys[command->keys[i]];
	uint32_t number = command->writes[i];

	if (number)
		clients->writes[number].fate = (uint8_t)fate;
	if (number && fate == DONE && clients->writes[number].known_ns == 0)
		clients->writes[number].known_ns = sim->now_ns;
	if (number && fate == REFUSED && clients->writes[number].seen)
		sim_fail(sim, "write %u was read, and then answered that nothing was executed", number);
	if (fate == UNKNOWN)
		key->loose = true;
	if (fate != DONE || key->counter)
		return;
	if (is_own(clients, client, command->keys[i])) {
		key->known = true;
		key->value = number;
		key->since_bump = command->bump;
	} else if (command->bump == clients->bump) {
		key->set_sent_ns = command->sent_ns;
		key->set_done_ns = sim->now_ns;
	}
}

static void
writes_end(struct sim *sim, struct client *client, const struct command *command, enum fate fate)
{
	for (uint32_t i = 0; i < command->count; i++)
		write_ends(sim, client, command, i, fate);
}

/* A connection knows what it wrote itself. */
static void
check_own(struct sim *sim, struct client *client, uint16_t at, uint32_t number)
{
	struct clients *clients = stack_clients(sim);
	const struct judged_key *key = &clients->keys[at];

	if (!is_own(clients, client, at) || !key->known || key->loose || !is_stable(clients, client, key->since_bump))
		return;
	clients->exact++;
	if (key->value != number)
		sim_fail(sim, "client %ld wrote %u to key %u, and read %u", (long)(client - clients->at), key->value, at, number);
}

/* What stands in a register. */
static void
judge_read(struct sim *sim, struct client *client, uint16_t at, struct view value, bool nil)
{
	static uint8_t expected[VALUE_SIZE];
	struct clients *clients = stack_clients(sim);
	char text[16] = "";
	uint32_t number = 0;

	clients->judged++;
	if (!nil) {
		memcpy(text, value.data, value.len < 15 ? value.len : 15);
		if (sscanf(text, "v%u:", &number) != 1 || number == 0 || number >= clients->write_count ||
		    clients->writes[number].key != at || judge_value(number, expected) != value.len ||
		    memcmp(expected, value.data, value.len) != 0) {
			sim_fail(sim, "key %u holds what nobody wrote there: %s (%u bytes)", at, text, value.len);
			return;
		}
		if (clients->writes[number].fate == REFUSED)
			sim_fail(sim, "key %u holds write %u, which was answered that nothing was executed", at, number);
		clients->writes[number].seen = true;
		if (clients->writes[number].known_ns == 0)
			clients->writes[number].known_ns = sim->now_ns;
	}
	check_own(sim, client, at, number);
	if (client->watched == at && client->watching && !client->read) {
		client->read = true;
		client->from = number;
		client->read_ns = sim->now_ns;
	}
}

static void
judge_count(struct sim *sim, struct client *client, const struct command *command, int64_t number)
{
	struct clients *clients = stack_clients(sim);
	struct judged_key *key = &clients->keys[command->keys[0]];
	bool stable = is_stable(clients, client, command->bump) && clients->flush_out == 0;

	if (number < 1 || (uint64_t)number > key->asked)
		sim_fail(sim, "counter %u counts %" PRId64 " of %" PRIu64 " increments", command->keys[0], number, key->asked);
	if (key->client == NOBODY) {
		if (stable && is_agreed(clients, key->slot) && !note_number(clients, key, (uint32_t)number))
			sim_fail(sim, "counter %u counted %" PRId64 " twice", command->keys[0], number);
		return;
	}
	if (key->known && !key->loose && is_stable(clients, client, key->since_bump)) {
		clients->exact++;
		if (number != (int64_t)key->value + 1)
			sim_fail(sim, "counter %u, of client %ld alone, went from %u to %" PRId64, command->keys[0],
			    (long)(client - clients->at), key->value, number);
	}
	key->known = true;
	key->value = (uint32_t)number;
	key->since_bump = command->bump;
}

enum fate
judge_fate(struct view text)
{
	static const char *const unknown[] = { "-ERR the key's owner", "-ERR some nodes", "-ERR partly executed",
		"SERVER_ERROR owner_timeout", "SERVER_ERROR partial", "SERVER_ERROR outcome_unknown" };
	static const char *const refused[] = { "-TRYAGAIN", "-CLUSTERDOWN", "SERVER_ERROR owner_dead", "SERVER_ERROR stale_epoch",
		"SERVER_ERROR busy", "SERVER_ERROR too many operations", "-NOREPLICAS", "SERVER_ERROR no_quorum",
		"-ERR unavailable:" };

	for (uint32_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
		if (text.len >= strlen(unknown[i]) && memcmp(text.data, unknown[i], strlen(unknown[i])) == 0)
			return UNKNOWN;
	for (uint32_t i = 0; i < sizeof refused / sizeof *refused; i++)
		if (text.len >= strlen(refused[i]) && memcmp(text.data, refused[i], strlen(refused[i])) == 0)
			return REFUSED;
	return SENT;
}

/* --- RESP ---------------------------------------------------------------------------------------- */

struct answer {
	char type;
	int64_t number;
	struct view text; /* the line, or the string */
};

/* One element from the front, an array's head without what is in it; its bytes, 0: not whole. */
static uint32_t
answer_take(struct view in, struct answer *answer)
{
	const uint8_t *end = in.len > 0 ? memchr(in.data, '\n', in.len) : NULL;
	uint32_t len = end ? (uint32_t)(end - in.data) + 1 : 0;
	char digits[24] = "";

	if (len < 3)
		return 0;
	memcpy(digits, in.data + 1, len - 3 < 23 ? len - 3 : 23);
	*answer = (struct answer){ .type = (char)in.data[0], .number = strtoll(digits, NULL, 10), .text = view_of(in.data, len - 2) };
	if (answer->type != '$' || answer->number < 0)
		return len;
	if (in.len < len + (uint64_t)answer->number + 2)
		return 0;
	answer->text = view_of(in.data + len, (uint32_t)answer->number);
	return len + (uint32_t)answer->number + 2;
}

/* Bytes of a whole answer with all that is in it. */
static uint32_t
answer_len(struct view in)
{
	struct answer answer;
	uint64_t left = 1;
	uint32_t at = 0;

	while (left > 0) {
		uint32_t len = answer_take(view_of(in.data + at, in.len - at), &answer);

		if (len == 0)
			return 0;
		at += len;
		left--;
		if (answer.type == '*' && answer.number > 0)
			left += (uint64_t)answer.number;
	}
	return at;
}

static void
wrong(struct sim *sim, const struct client *client, const struct command *command, struct view text)
{
	sim_fail(sim, "client %ld: no answer to a command of kind %u: %.*s", (long)(client - stack_clients(sim)->at), command->kind,
	    (int)(text.len < 80 ? text.len : 80), (const char *)text.data);
}

static void
judge_refusal(struct sim *sim, struct client *client, const struct command *command, struct view text)
{
	enum fate fate = judge_fate(text);

	if (fate == SENT || command->kind == PING || command->kind == UNWATCH || command->kind == MULTI || command->kind == QUEUED)
		wrong(sim, client, command, text);
	if (command->kind == INCR && fate == UNKNOWN)
		stack_clients(sim)->keys[command->keys[0]].loose = true;
	if (command->kind == SET || command->kind == DEL || command->kind == MSET)
		writes_end(sim, client, command, fate);
	if (command->kind == WATCH)
		client->watched = NOBODY;
}

/* Who asked for it knows that nothing is left; of the others' writes nobody knows on which side of it they were. */
static void
judge_flush(struct clients *clients, struct client *client, const struct command *command, bool done)
{
	bool stable = is_stable(clients, client, command->bump);

	clients->flush_out--;
	clients->flush_late |= !done; /* it may come yet */
	judge_bump(clients);
	for (uint32_t i = 0; i < CLIENT_KEYS; i++) {
		struct judged_key *key = &clients->keys[client->keys[i]];

		key->known = stable && done;
		key->value = 0;
		key->since_bump = clients->bump;
	}
}

static bool
judge_elements(struct sim *sim, struct client *client, const struct command *command, struct view in)
{
	struct answer answer;
	uint32_t at = answer_take(in, &answer);

	if (answer.type != '*' || answer.number != command->count)
		return false;
	for (uint32_t i = 0; i < command->count; i++) {
		at += answer_take(view_of(in.data + at, in.len - at), &answer);
		if (answer.type != '$')
			return false;
		judge_read(sim, client, command->keys[i], answer.text, answer.number < 0);
	}
	return true;
}

static void judge_exec(struct sim *sim, struct client *client, const struct command *command, struct view in);

static bool
is_text(struct view text, const char *expected)
{
	return text.len == strlen(expected) && memcmp(text.data, expected, text.len) == 0;
}

static void
judge_deleted(struct sim *sim, struct client *client, const struct command *command, int64_t number)
{
	if (command->count == 1 && is_own(stack_clients(sim), client, command->keys[0]) &&
	    stack_clients(sim)->keys[command->keys[0]].known && number == 0)
		check_own(sim, client, command->keys[0], 0);
	writes_end(sim, client, command, DONE);
}

/* A whole answer to a command, or an element of EXEC's. */
static void
judge_one(struct sim *sim, struct client *client, const struct command *command, struct view in)
{
	struct answer answer;
	bool good = false;

	answer_take(in, &answer);
	if (answer.type == '-' && command->kind == FLUSH)
		judge_flush(stack_clients(sim), client, command, false);
	if (answer.type == '-' && command->kind != EXEC) {
		judge_refusal(sim, client, command, answer.text);
		return;
	}
	switch ((enum kind)command->kind) {
	case PING: good = is_text(answer.text, "+PONG"); break;
	case GET: good = answer.type == '$'; if (good) judge_read(sim, client, command->keys[0], answer.text, answer.number < 0); break;
	case SET: case MSET: good = is_text(answer.text, "+OK"); if (good) writes_end(sim, client, command, DONE); break;
	case DEL: good = answer.type == ':' && answer.number >= 0 && answer.number <= command->count;
		if (good) judge_deleted(sim, client, command, answer.number);
		break;
	case INCR: good = answer.type == ':'; if (good) judge_count(sim, client, command, answer.number); break;
	case MGET: good = judge_elements(sim, client, command, in); break;
	case WATCH: client->watching = true; /* fallthrough */
	case UNWATCH: case MULTI: case DISCARD: good = is_text(answer.text, "+OK"); break;
	case FLUSH: good = is_text(answer.text, "+OK"); if (good) judge_flush(stack_clients(sim), client, command, true); break;
	case QUEUED: good = is_text(answer.text, "+QUEUED"); break;
	case EXEC: judge_exec(sim, client, command, in); good = true; break;
	default: break;
	}
	if (!good)
		wrong(sim, client, command, answer.text);
}

/* What follows one read of a watched key. It must have been there when WATCH came: what is missing has no version (DIFFERENCES.md). */
static void
judge_compared(struct sim *sim, struct client *client, const struct command *queued, const struct command *exec)
{
	struct clients *clients = stack_clients(sim);
	struct judged_key *key = &clients->keys[client->watched];

	if (!client->read || client->from == 0 || clients->writes[client->from].known_ns >= client->watch_ns)
		return;
	if (!is_stable(clients, client, client->watch_bump) || clients->flush_out || !is_agreed(clients, key->slot))
		return;
	clients->good_execs++;
	if (clients->writes[queued->writes[0]].fate != DONE)
		return;
	if (!note_number(clients, key, client->from))
		sim_fail(sim, "two transactions follow one read of key %u: lost update", client->watched);
	if (key->set_sent_ns > client->read_ns && key->set_done_ns < exec->sent_ns)
		sim_fail(sim, "client %ld: EXEC did not notice that key %u was set", (long)(client - clients->at), client->watched);
}

static void
judge_void(struct sim *sim, struct client *client, const struct command *command)
{
	struct clients *clients = stack_clients(sim);

	clients->void_execs++;
	if (!command->watches)
		sim_fail(sim, "client %ld: EXEC without watched keys was answered by nil", (long)(client - clients->at));
	for (uint32_t i = 0; i < command->count; i++) {
		const struct command *queued = &client->queued[command->numbers[0] + i];

		if (queued->kind == SET || queued->kind == DEL || queued->kind == MSET)
			writes_end(sim, client, queued, REFUSED);
	}
	/* Unless a write that it sent before, and that nobody answered in time, came after WATCH. */
	if (client->watched != NOBODY && is_own(clients, client, client->watched) && !clients->keys[client->watched].loose &&
	    is_stable(clients, client, client->watch_bump))
		sim_fail(sim, "client %ld: EXEC found key %u changed, which nobody wrote", (long)(client - clients->at), client->watched);
}

/* Nobody knows what became of what was queued. */
static void
judge_broken(struct sim *sim, struct client *client, const struct command *command, struct view text)
{
	enum fate fate = judge_fate(text);

	if (fate == SENT)
		wrong(sim, client, command, text);
	for (uint32_t i = 0; i < command->count; i++)
		writes_end(sim, client, &client->queued[command->numbers[0] + i], fate);
}

static void
tell(const struct sim *sim, const struct client *client, const struct command *command, struct view in, const char *what)
{
	printf("%10.3f n%u client %ld %s, kind %u sent %.3f:", (double)sim->now_ns / 1e9, client->node + 1u,
	    (long)(client - stack_clients(sim)->at), what, command->kind, (double)command->sent_ns / 1e9);
	for (uint32_t i = 0; i < command->count && command->kind != EXEC; i++)
		printf(" key %u write %u", command->keys[i], command->writes[i]);
	printf(": ");
	for (uint32_t i = 0; i < in.len && i < 60; i++)
		putchar(in.data[i] >= ' ' ? in.data[i] : '/');
	printf("\n");
}

static void
judge_exec(struct sim *sim, struct client *client, const struct command *command, struct view in)
{
	struct answer answer;
	uint32_t at = answer_take(in, &answer);

	if (answer.type == '*' && answer.number < 0) {
		judge_void(sim, client, command);
	} else if (answer.type == '-') {
		judge_broken(sim, client, command, answer.text);
	} else if (answer.type != '*' || answer.number != command->count) {
		wrong(sim, client, command, answer.text);
	} else {
		for (uint32_t i = 0; i < command->count; i++) {
			struct view rest = view_of(in.data + at, in.len - at);

			if (sim->verbose)
				tell(sim, client, &client->queued[command->numbers[0] + i], rest, "by EXEC");
			judge_one(sim, client, &client->queued[command->numbers[0] + i], rest);
			at += answer_len(rest);
		}
		if (command->watches && client->watched != NOBODY && client->queued[command->numbers[0]].kind == SET)
			judge_compared(sim, client, &client->queued[command->numbers[0]], command);
	}
	if (command->watches)
		client->watched = NOBODY;
	client->watching &= !command->watches;
}

/* --- memcached ------------------------------------------------------------------------------------ */

/* A VALUE block: which of the command's keys it is, and its value. Its bytes; 0: not whole. */
static uint32_t
value_take(const struct command *command, struct view in, uint32_t *which, struct view *value)
{
	uint32_t len = line_len(in), value_len = 0, key = 0, flags = 0;
	char line[64] = "";

	memcpy(line, in.data, len < 63 ? len : 63);
	if (len == 0 || sscanf(line, "VALUE key-%u %u %u", &key, &flags, &value_len) != 3 || in.len < len + value_len + 2)
		return 0;
	for (*which = 0; *which < command->count && command->keys[*which] != key; ++*which)
		;
	*value = view_of(in.data + len, value_len);
	return len + value_len + 2;
}

static uint32_t
values_len(const struct command *command, struct view in)
{
	uint32_t at = 0, len, which;
	struct view value;

	while (begins(view_of(in.data + at, in.len - at), "VALUE ")) {
		len = value_take(command, view_of(in.data + at, in.len - at), &which, &value);
		if (len == 0)
			return 0;
		at += len;
	}
	len = line_len(view_of(in.data + at, in.len - at));
	return len ? at + len : 0;
}

static void
judge_values(struct sim *sim, struct client *client, const struct command *command, struct view in)
{
	uint32_t at = 0, next = 0, which;
	struct view value, rest = in;
	bool whole;

	while (begins(rest = view_of(in.data + at, in.len - at), "VALUE ")) {
		at += value_take(command, rest, &which, &value);
		if (which < next || which == command->count) {
			wrong(sim, client, command, rest);
			return;
		}
		judge_read(sim, client, command->keys[which], value, false);
		next = which + 1;
	}
	whole = is_text(rest, "END\r\n");
	if (!whole && judge_fate(rest) == SENT)
		wrong(sim, client, command, rest);
	if (whole && next == 0 && command->count == 1)
		judge_read(sim, client, command->keys[0], rest, true);
}

static void
judge_line(struct sim *sim, struct client *client, const struct command *command, struct view in)
{
	char digits[24] = "";
	bool good = false;

	if (command->kind == MEMCACHED_GET) {
		judge_values(sim, client, command, in);
		return;
	}
	if (judge_fate(in) != SENT) {
		if (command->kind == MEMCACHED_INCR && judge_fate(in) == UNKNOWN)
			stack_clients(sim)->keys[command->keys[0]].loose = true;
		else if (command->kind != MEMCACHED_INCR)
			writes_end(sim, client, command, judge_fate(in));
		return;
	}
	memcpy(digits, in.data, in.len < 23 ? in.len : 23);
	if (command->kind == MEMCACHED_SET)
		good = is_text(in, "STORED\r\n");
	else if (command->kind == MEMCACHED_DELETE)
		good = is_text(in, "DELETED\r\n") || is_text(in, "NOT_FOUND\r\n");
	else if (is_text(in, "NOT_FOUND\r\n"))
		return; /* a counter that nobody made */
	else if ((good = in.data[0] >= '0' && in.data[0] <= '9') == true)
		judge_count(sim, client, command, strtoll(digits, NULL, 10));
	if (!good)
		wrong(sim, client, command, in);
	else if (command->kind != MEMCACHED_INCR)
		writes_end(sim, client, command, DONE);
}

/* --- connections ------------------------------------------------------------------------------------ */

void
judge_abandon(struct clients *clients, struct client *client)
{
	for (; client->count > 0; client->count--, client->first = (client->first + 1) % COMMANDS_MAX)
		if (client->commands[client->first].kind == FLUSH)
			judge_flush(clients, client, &client->commands[client->first], false);
}

bool
judge_answer(struct sim *sim, struct client *client)
{
	struct command command = client->commands[client->first];
	struct view in = view_of(client->in, client->in_len);
	bool resp = client->service == SERVICE_RESP;
	uint32_t len = resp ? answer_len(in) : command.kind == MEMCACHED_GET ? values_len(&command, in) : line_len(in);

	if (in.len > 0 && client->count == 0) {
		sim_fail(sim, "client %ld: an answer to nothing: %.*s", (long)(client - stack_clients(sim)->at), (int)(in.len < 80 ? in.len : 80), (const char *)in.data);
		return false;
	}
	if (len == 0 || client->count == 0)
		return false;
	if (sim->verbose)
		tell(sim, client, &command, view_of(in.data, len), "answered");
	(resp ? judge_one : judge_line)(sim, client, &command, view_of(in.data, len));
	client->first = (client->first + 1) % COMMANDS_MAX;
	client->count--;
	memmove(client->in, client->in + len, client->in_len - len);
	client->in_len -= len;
	stack_clients(sim)->answers++;
	return !sim->failure[0];
}
