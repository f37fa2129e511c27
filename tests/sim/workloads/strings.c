#include "tests/sim/workloads/strings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/workloads/collections.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum { WRITERS = 3, READERS = 2, KEYS = 4 * WRITERS, VERSIONS_MAX = 1024 };
enum {
	SET_LEN_MIN = VALUE_LEN_MAX - (40 << 10),
	SET_LEN_SPAN = 300 << 10,
	PATCH_LEN_MAX = 50 << 10,
	LEN_MAX = 3 << 19,
	TAIL_ROOM = 64,                 /* for what follows a value in its request */
	BYTES_PER_SEC_MAX = 1000 << 20, /* with retries, copies and resyncs */
};

/* The empty string stands for a missing key. */
struct version {
	uint32_t len;
	uint64_t digest;
};

struct key {
	char name[8];
	uint8_t bytes[LEN_MAX]; /* of the last acknowledged version */
	struct version versions[VERSIONS_MAX];
	uint32_t last;
	struct version next, next_if_evicted; /* what the write in flight or in doubt gives */
	bool has_next;
};

enum action { SETS, SETS_BY_SCRIPT, SETS_IN_MULTI, APPENDS, PATCHES, DELETES, READS };

struct user {
	struct caller caller;
	enum action action;
	struct key *key;
	uint32_t first_version; /* of a read */
	uint32_t offset;        /* of a patch */
	uint32_t pace;          /* bytes in a step */
	uint32_t quits_at;      /* the user hangs up after so many bytes */
	bool is_sending, has_succeeded;
	/* the value that is sent or received */
	uint32_t len, done;
	uint8_t bytes[LEN_MAX];
};

static struct {
	struct prng prng;
	struct key keys[KEYS];
	struct user users[WRITERS + READERS];
	uint8_t scratch[LEN_MAX];
	bool is_open, may_evict;
	uint32_t writes, reads, cuts, doubts, evictions;
} state;

/* Two slots have all keys, so that they fill a small shard. */
void
strings_open(const struct sim *sim, bool may_evict)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0x57a1;
	state.is_open = true;
	state.may_evict = may_evict;
	for (uint32_t i = 0; i < KEYS; i++)
		snprintf(state.keys[i].name, sizeof state.keys[i].name, "{%u}%u", i % 4 == 0, i);
}

uint64_t
strings_packets_per_s(void)
{
	return state.is_open ? BYTES_PER_SEC_MAX / UDP_PAYLOAD_MAX : 0;
}

/* --- the model -------------------------------------------------------------------------------- */

static struct version
version_of(const uint8_t *bytes, uint32_t len)
{
	struct version version = { len, 0 };

	for (uint32_t at = 0; at < len; at += sizeof(uint64_t)) {
		uint64_t word = 0;

		memcpy(&word, bytes + at, len - at < sizeof word ? len - at : sizeof word);
		version.digest = prng_first(version.digest ^ word);
	}
	return version;
}

static bool
is_same(struct version a, struct version b)
{
	return a.len == b.len && a.digest == b.digest;
}

/* Applies the user's write to a string of `len` bytes, and returns its new length. */
static uint32_t
apply(const struct user *user, uint8_t *bytes, uint32_t len)
{
	const uint32_t offset = user->action == APPENDS ? len : user->action == PATCHES ? user->offset : 0;

	if (offset > len)
		memset(bytes + len, 0, offset - len);
	memcpy(bytes + offset, user->bytes, user->len);
	return user->action == PATCHES && len > offset + user->len ? len : offset + user->len;
}

static void
expect_write(const struct user *user)
{
	struct key *key = user->key;
	const uint32_t len = key->versions[key->last].len;

	memcpy(state.scratch, key->bytes, len);
	key->next = key->next_if_evicted = version_of(state.scratch, apply(user, state.scratch, len));
	if (state.may_evict && (user->action == APPENDS || user->action == PATCHES))
		key->next_if_evicted = version_of(state.scratch, apply(user, state.scratch, 0));
	key->has_next = true;
}

static bool
may_read(const struct user *user, struct version found)
{
	const struct key *key = user->key;

	for (uint32_t i = user->first_version; i <= key->last; i++)
		if (is_same(found, key->versions[i]))
			return true;
	return (state.may_evict && found.len == 0) ||
	    (key->has_next && (is_same(found, key->next) || is_same(found, key->next_if_evicted)));
}

/* --- requests --------------------------------------------------------------------------------- */

/* Some values have whole pages of zeros, which are stored without their bytes. */
static void
draw_value(struct user *user, uint32_t len)
{
	const uint32_t zeros_at = draw(len);

	for (uint32_t at = 0; at < len; at += sizeof(uint64_t))
		memcpy(user->bytes + at, &(uint64_t){ prng_next(&state.prng) }, sizeof(uint64_t));
	if (draw(4) == 0)
		memset(user->bytes + zeros_at, 0, draw(len - zeros_at + 1));
	user->len = len;
}

static void
say_argument(struct caller *caller, const char *text)
{
	caller_say(caller, "$%zu\r\n%s\r\n", strlen(text), text);
}

/* Sends the request up to its value. */
static void
send_head(struct sim *sim, struct user *user)
{
	struct caller *caller = &user->caller;
	char offset[16];

	if (user->action == SETS_BY_SCRIPT) {
		caller_say(caller, "*5\r\n$4\r\nEVAL\r\n");
		say_argument(caller, "return redis.pcall('set', KEYS[1], ARGV[1])");
		say_argument(caller, "1");
	} else {
		caller_say(caller, "%s*%u\r\n", user->action == SETS_IN_MULTI ? "MULTI\r\n" : "",
		    user->action == PATCHES ? 4 : 3);
		say_argument(caller, user->action == PATCHES ? "SETRANGE" : user->action == APPENDS ? "APPEND" : "SET");
	}
	say_argument(caller, user->key->name);
	snprintf(offset, sizeof offset, "%u", user->offset);
	if (user->action == PATCHES)
		say_argument(caller, offset);
	caller_say(caller, "$%u\r\n", user->len);
	CHECK(pipe_write(caller_pipe(sim, caller), (const uint8_t *)caller->text, caller->len) == caller->len);
	caller->len = 0;
	caller->is_busy = user->is_sending = true;
}

static void
begin(struct sim *sim, struct user *user, enum action action)
{
	const uint32_t len = user->key->versions[user->key->last].len;

	user->action = action;
	user->len = user->done = 0;
	user->first_version = user->key->last;
	if (action == READS || action == DELETES) {
		if (action == DELETES)
			expect_write(user);
		caller_say(&user->caller, "%s %s\n", action == READS ? "GET" : "DEL", user->key->name);
		caller_send(sim, &user->caller);
		return;
	}
	draw_value(user, action < APPENDS ? SET_LEN_MIN + draw(SET_LEN_SPAN) : 1 + draw(PATCH_LEN_MAX));
	/* A patch ends before the string does or behind it, so that its reply shows whether the key was evicted. */
	user->offset = len > PATCH_LEN_MAX + 1 ? draw(len - user->len) : VALUE_LEN_MAX - draw(PATCH_LEN_MAX);
	send_head(sim, user);
}

static void
act(struct sim *sim, struct user *user)
{
	static const enum action actions[] = { SETS, SETS, SETS, SETS_BY_SCRIPT, SETS_IN_MULTI, APPENDS, APPENDS,
		PATCHES, PATCHES, DELETES, READS, READS };
	const uint32_t index = (uint32_t)(user - state.users);
	enum action action = actions[draw(sizeof actions / sizeof *actions)];
	uint32_t len;

	if (index < WRITERS)
		user->key = &state.keys[index + WRITERS * draw(KEYS / WRITERS)];
	else
		user->key = state.users[draw(WRITERS)].key;
	if (!user->key)
		return;
	len = user->key->versions[user->key->last].len;
	if (index >= WRITERS || user->key->has_next || user->key->last + 1 == VERSIONS_MAX)
		action = READS;
	else if ((action == APPENDS && len + PATCH_LEN_MAX + TAIL_ROOM > LEN_MAX) ||
	    (action == PATCHES && len > 0 && len <= PATCH_LEN_MAX + 1))
		action = SETS;
	user->pace = draw(3) ? PIPE_INPUT_MAX : (40 << 10) + draw(100 << 10);
	user->quits_at = draw(10) ? UINT32_MAX : draw(SET_LEN_MIN);
	begin(sim, user, action);
}

/* --- transfers -------------------------------------------------------------------------------- */

static uint32_t
portion(const struct user *user)
{
	return user->len - user->done < user->pace ? user->len - user->done : user->pace;
}

static void
hang_up_if_due(struct user *user, struct pipe *pipe)
{
	if (user->done > user->quits_at) {
		pipe->dead = true;
		state.cuts++;
	}
}

/* The write can take effect only when the line end behind its value is sent. */
static void
send_value(struct sim *sim, struct user *user, struct pipe *pipe)
{
	user->done += pipe_write(pipe, user->bytes + user->done, portion(user));
	hang_up_if_due(user, pipe);
	if (pipe->dead || user->done < user->len || pipe_window(pipe) < TAIL_ROOM)
		return;
	user->is_sending = false;
	expect_write(user);
	caller_say(&user->caller, "\r\n%s", user->action == SETS_IN_MULTI ? "EXEC\n" : "");
	caller_send(sim, &user->caller);
}

/* Takes the reply's first line, and its string. Returns false while the caller must not read what the pipe has. */
static bool
receive_value(struct sim *sim, struct user *user, struct pipe *pipe)
{
	struct pipes *pipes = stack_pipes(sim, &user->caller.socket);
	struct caller *caller = &user->caller;

	while (!memchr(caller->text, '\n', caller->len)) {
		if (pipe_read(pipes, pipe, (uint8_t *)caller->text + caller->len, 1) == 0)
			return pipe->out.len == 0;
		caller->text[++caller->len] = 0;
	}
	if (caller->text[0] != '$' || caller->text[1] == '-')
		return true;
	user->len = (uint32_t)strtoul(caller->text + 1, NULL, 10);
	CHECK(user->len <= LEN_MAX);
	user->done += pipe_read(pipes, pipe, user->bytes + user->done, portion(user));
	hang_up_if_due(user, pipe);
	return user->done == user->len || pipe->out.len == 0;
}

/* --- replies ---------------------------------------------------------------------------------- */

static enum fate
fate_of(const char *line)
{
	if (!strchr(line, '\n'))
		return UNKNOWN;
	/* A disk fails just before its power does. */
	if (strncmp(line, "-MISCONF", 8) == 0 || (state.may_evict && strncmp(line, "-OOM", 4) == 0))
		return REFUSED;
	return line[0] == '-' ? judge_fate(view_text(line)) : DONE;
}

static void
note_write(struct sim *sim, struct user *user, const char *line)
{
	struct key *key = user->key;
	struct version version = key->next;
	uint32_t len = key->versions[key->last].len;
	enum fate fate;

	while (user->action == SETS_IN_MULTI && line[0] != '-' && line[0] != 0 && strncmp(line, "*1\r\n", 4) != 0)
		line = caller_next_line(line);
	fate = fate_of(line[0] == '*' ? caller_next_line(line) : line);
	if (fate == SENT)
		sim_fail(sim, "unexpected reply to a write of %s: %.80s", key->name, line);
	user->has_succeeded = fate == DONE;
	key->has_next = fate == UNKNOWN;
	state.doubts += fate == UNKNOWN;
	if (fate != DONE)
		return;
	if ((user->action == APPENDS || user->action == PATCHES) && strtoul(line + 1, NULL, 10) != version.len) {
		version = key->next_if_evicted;
		len = 0;
		state.evictions++;
		if (strtoul(line + 1, NULL, 10) != version.len)
			sim_fail(sim, "%s should have %u bytes, but has %.12s", key->name, key->next.len, line + 1);
	}
	apply(user, key->bytes, len);
	key->versions[++key->last] = version;
	state.writes++;
}

static void
note_read(struct sim *sim, struct user *user, const char *line)
{
	if (line[0] == '-' && fate_of(line) == SENT)
		sim_fail(sim, "unexpected reply to a read of %s: %.80s", user->key->name, line);
	user->has_succeeded = line[0] == '$' && strstr(line, "+PONG");
	if (!user->has_succeeded)
		return;
	if (!may_read(user, version_of(user->bytes, user->len)))
		sim_fail(sim, "a read of %s has %u bytes that are none of its versions %u to %u", user->key->name,
		    user->len, user->first_version, user->key->last);
	state.evictions += user->len == 0 && user->key->versions[user->first_version].len > 0;
	state.reads++;
}

static void
go_on(struct sim *sim, struct user *user)
{
	struct pipe *pipe = caller_pipe(sim, &user->caller);
	bool may_receive = true;

	if (pipe && !pipe->dead && user->caller.is_busy) {
		if (user->is_sending && pipe->closing)
			pipe->dead = true;
		else if (user->is_sending)
			send_value(sim, user, pipe);
		else if (user->action == READS)
			may_receive = receive_value(sim, user, pipe);
		may_receive = pipe->dead || (may_receive && !user->is_sending);
	}
	if (may_receive && caller_receive(sim, &user->caller)) {
		if (!user->is_sending)
			(user->action == READS ? note_read : note_write)(sim, user, user->caller.text);
		user->is_sending = false;
	}
	if (pipe)
		sim_command(sim, user->caller.socket.node, CLUSTER_TICK);
}

void
strings_step(struct sim *sim)
{
	for (struct user *user = state.users; user < state.users + WRITERS + READERS; user++) {
		go_on(sim, user);
		if (caller_is_ready(sim, &state.prng, &user->caller))
			act(sim, user);
	}
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
await_reply(struct sim *sim, struct user *user)
{
	for (uint32_t steps = 0; user->caller.is_busy && caller_wait(sim, steps, "a client gets no answer"); steps++)
		go_on(sim, user);
}

/* A new leader may still refuse requests. */
static void
insist(struct sim *sim, struct user *user, enum action action)
{
	user->has_succeeded = false;
	for (uint32_t steps = 0; !user->has_succeeded && caller_wait(sim, steps, "a request fails"); steps++) {
		if (caller_is_ready(sim, &state.prng, &user->caller))
			begin(sim, user, action);
		await_reply(sim, user);
	}
}

void
strings_close(struct sim *sim)
{
	struct user *user;

	for (user = state.users; user < state.users + WRITERS + READERS; user++)
		await_reply(sim, user);
	if (sim->verbose && !sim->failure[0])
		printf("%u writes, %u in doubt, %u reads, %u transfers cut off, %u keys found missing\n", state.writes,
		    state.doubts, state.reads, state.cuts, state.evictions);
	user = &state.users[0];
	user->pace = user->quits_at = UINT32_MAX;
	for (user->key = state.keys; user->key < state.keys + KEYS; user->key++) {
		insist(sim, user, READS);
		user->key->versions[user->key->last = 0].len = 0;
		insist(sim, user, DELETES);
	}
	for (user = state.users; user < state.users + WRITERS + READERS; user++)
		if (caller_pipe(sim, &user->caller))
			caller_pipe(sim, &user->caller)->dead = true;
	collections_await_no_pages(sim, state.may_evict);
}
