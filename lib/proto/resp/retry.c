/*
 * retry.c - errors whose prefix makes clients try again: CLUSTERDOWN, TRYAGAIN and NOREPLICAS.
 *
 * go-redis sends a whole pipeline again if its first reply has such a prefix. But a node refuses single keys and
 * executes the other commands, which would then run twice. So only a command that is alone gets the prefix.
 */
#include "proto/resp/resp.h"

/* Less than TCP's default segment size. So if the input ends behind such a command, the client has sent no more. */
enum { UNSPLIT_MAX = 500 };

static bool
invites_retry(const char *error)
{
	static const char *const prefixes[] = { "-CLUSTERDOWN ", "-TRYAGAIN ", "-NOREPLICAS " };

	for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
		if (strncmp(error, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

enum busy_cause
resp_busy_cause(enum resp_reply_code code)
{
	switch (code) {
	case RESP_REPLY_KEEPS_CHANGING: return BUSY_RENAME_CONTENDED;
	case RESP_REPLY_SUBSCRIBERS_UNKNOWN: return BUSY_SUBSCRIBERS_UNKNOWN;
	case RESP_REPLY_WALK_TIMEOUT: return BUSY_KEYS_MISSING;
	case RESP_REPLY_BUSY: return BUSY_OTHER_RELEASE;
	case RESP_REPLY_NOT_JOINED: return BUSY_NOT_JOINED;
	case RESP_REPLY_HAS_LEFT: return BUSY_HAS_LEFT;
	case RESP_REPLY_NO_MAJORITY: return BUSY_NO_MAJORITY;
	case RESP_REPLY_DISPUTED: return BUSY_DISPUTED;
	case RESP_REPLY_DORMANT: return BUSY_DORMANT;
	case RESP_REPLY_OWNER_DEAD: return BUSY_OWNER_DEAD;
	case RESP_REPLY_NO_QUORUM: return BUSY_NO_QUORUM;
	case RESP_REPLY_NOT_ALL_IN_SYNC: return BUSY_NOT_ALL_IN_SYNC;
	case RESP_REPLY_STALE: return BUSY_STALE_EPOCH;
#define BUSY(suffix, ...) case RESP_REPLY_BUSY_##suffix: return BUSY_##suffix;
#define UNAVAILABLE(...)
#include "base/busy.def"
	default: return BUSY_CAUSE_COUNT;
	}
}

/* A pass that had to wait has its own copy of its bytes, and the turn has only those that follow. */
static bool
has_other_input(const struct stream_reply *reply)
{
	const struct turn *turn = reply->frame ? reply->frame->turn : NULL;

	if (!turn)
		return false;
	return turn->room_len > 0 || turn->input.len > (turn->input.data == reply->input.data ? reply->input.len : 0);
}

static bool
is_alone(const struct resp_compose *c)
{
	const struct resp_memory *memory = c->state->memory;
	const struct resp_run *run = c->run;

	if (run->count < c->reply->count || run->part || has_other_input(c->reply))
		return false;
	if (memory && memory->text_is_queue && (run->requests->text_at & RESP_IN_TEXT))
		return false; /* it is an element of EXEC's reply */
	if (memory && memory->going != RESP_NONE && memory->going != run->requests->verb)
		return false; /* the pass has taken the next command too */
	/* A large value, or a command of several passes, is not part of this pass's input. */
	return c->reply->input.len <= UNSPLIT_MAX && run->requests->value.len <= UNSPLIT_MAX &&
	    (!memory || memory->text.len <= UNSPLIT_MAX);
}

/* Such a node refuses the other commands too. Cluster-aware clients need CLUSTERDOWN to turn to another one. */
static bool
refuses_all(const struct stream_facts *facts)
{
	return facts->condition == NODE_LEFT || (facts->redirect && facts->condition != NODE_SERVING);
}

void
resp_error(struct resp_compose *c, const char *error)
{
	if (invites_retry(error) && !refuses_all(c->reply->facts) && !is_alone(c)) {
		resp_text(&c->out, "-ERR unavailable:");
		error = strchr(error, ' ');
	}
	resp_text(&c->out, error);
	resp_text(&c->out, "\r\n");
}
