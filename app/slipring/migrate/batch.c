#include "slipring/migrate/batch.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "proto/resp/resp.h"
#include "ring/slot.h"

enum { QUICK_ROUNDS = 4 /* that only redirections may cause */, SHOWN_KEY_LEN = 120 };

static const char asking[] = "*1\r\n$6\r\nASKING\r\n";

struct job {
	size_t key_at, at, second_at, end; /* in the text; second_at is `end` without a second command */
	uint32_t key_len;
	struct server_node *node;  /* of this round */
	struct server_node *asked; /* that ASK has named */
	bool is_done, was_in_doubt;
};

struct round {
	struct batch *batch;
	batch_handler *handle;
	void *context;
	uint32_t left;
	const struct server_node *troubled; /* NULL: no job has had to wait */
	char problem[CONN_PROBLEM_SIZE];
};

static struct job *
jobs_of(const struct batch *batch)
{
	return (struct job *)(void *)batch->jobs.bytes;
}

static struct view
key_of(const struct batch *batch, const struct job *job)
{
	return view_of(batch->text.bytes + job->key_at, job->key_len);
}

void
batch_add(struct batch *batch, const struct view *args, uint32_t count)
{
	struct job job = { .key_at = batch->text.len, .key_len = args[1].len };

	buffer_add(&batch->text, args[1].data, args[1].len);
	job.at = batch->text.len;
	buffer_add_command(&batch->text, args, count);
	job.second_at = job.end = batch->text.len;
	buffer_add(&batch->jobs, &job, sizeof job);
	batch->count++;
}

void
batch_extend(struct batch *batch, const struct view *args, uint32_t count)
{
	CHECK(batch->count > 0 && !batch->is_sent);
	buffer_add_command(&batch->text, args, count);
	jobs_of(batch)[batch->count - 1].end = batch->text.len;
}

void
batch_free(struct batch *batch)
{
	buffer_free(&batch->jobs);
	buffer_free(&batch->text);
}

const char *
key_shown(uint64_t database, struct view key)
{
	static char text[4 * SHOWN_KEY_LEN + 64];
	char *name = text_shown(key.data, key.len < SHOWN_KEY_LEN ? key.len : SHOWN_KEY_LEN, "");
	const int len = snprintf(text, sizeof text, "key \"%s%s\"", name, key.len > SHOWN_KEY_LEN ? "..." : "");

	free(name);
	if (database != 0)
		snprintf(text + len, sizeof text - (size_t)len, " of database %llu", (unsigned long long)database);
	return text;
}

int
batch_fail(const struct batch *batch, const struct outcome_of_job *outcome)
{
	if (batch->server->may_deny && token_is_denial(&outcome->reply)) {
		cli_warn("%s says: %.*s", batch->server->role, TOKEN_TEXT(&outcome->reply));
		return BATCH_DENIED;
	}
	return cli_fail(batch->server->cli, EXIT_REFUSED, "%s: %s says: %.*s", key_shown(batch->database, outcome->key),
	    batch->server->role, TOKEN_TEXT(&outcome->reply));
}

/* --- one round -------------------------------------------------------------------------------- */

static void
note_trouble(struct round *round, const struct server_node *node, const struct token *reply)
{
	round->troubled = node;
	if (reply)
		snprintf(round->problem, sizeof round->problem, "%.*s", TOKEN_TEXT(reply));
	else
		memcpy(round->problem, node->conn.problem, sizeof round->problem);
}

static bool
has_jobs(const struct batch *batch, const struct server_node *node)
{
	for (uint32_t i = 0; i < batch->count; i++)
		if (jobs_of(batch)[i].node == node)
			return true;
	return false;
}

static void
queue_command(struct conn *conn, const struct job *job, const uint8_t *text, size_t from, size_t to)
{
	if (job->asked && from < to)
		buffer_add(&conn->out, asking, sizeof asking - 1);
	buffer_add(&conn->out, text + from, to - from);
}

/* SELECT is answered first, because commands behind a refused one would change another database. */
static int
send_jobs(const struct batch *batch, struct server_node *node)
{
	struct token reply;

	if (!server_select(batch->server, node, batch->database, &reply))
		return EXIT_OK;
	if (server_asks_to_wait(&reply)) {
		conn_fail(&node->conn, "%.*s", TOKEN_TEXT(&reply));
		return EXIT_OK;
	}
	if (reply.kind == '-')
		return cli_fail(batch->server->cli, EXIT_REFUSED, "%s refuses database %llu: %.*s", batch->server->role,
		    (unsigned long long)batch->database, TOKEN_TEXT(&reply));
	for (const struct job *job = jobs_of(batch); job < jobs_of(batch) + batch->count; job++) {
		if (job->node != node)
			continue;
		queue_command(&node->conn, job, batch->text.bytes, job->at, job->second_at);
		queue_command(&node->conn, job, batch->text.bytes, job->second_at, job->end);
	}
	conn_flush(&node->conn);
	return EXIT_OK;
}

/* "MOVED 3999 host:6381". The host may be empty, or an IPv6 address without brackets. */
static struct server_node *
redirected_to(struct server *server, const struct server_node *from, struct view error)
{
	const uint8_t *blank = memrchr(error.data, ' ', error.len), *colon = memrchr(error.data, ':', error.len);
	int64_t port;

	if (!blank || !colon || colon < blank ||
	    !resp_number(view_after(error, (uint32_t)(colon + 1 - error.data)), &port))
		return server->guide;
	return server_node_at(server, colon == blank + 1 ? view_text(from->place.host) :
	    view_of(blank + 1, (uint32_t)(colon - blank - 1)), (uint16_t)port);
}

/* Returns whether the reply makes the job run again. */
static bool
repeats(struct round *round, struct job *job, const struct token *reply)
{
	struct server *server = round->batch->server;

	if (token_is_error(reply, "MOVED ")) {
		server->of_slot[slot_of_key(key_of(round->batch, job))] =
		    redirected_to(server, job->node, token_view(reply));
	} else if (token_is_error(reply, "ASK ")) {
		job->asked = redirected_to(server, job->node, token_view(reply));
	} else if (server_asks_to_wait(reply)) {
		job->was_in_doubt = true;
		note_trouble(round, job->node, reply);
	} else {
		return false;
	}
	return true;
}

static bool
read_reply(struct conn *conn, bool is_asked, struct token *reply)
{
	return (!is_asked || conn_next(conn, reply)) && conn_next(conn, reply) && conn_skip(conn, reply);
}

static int
finish_job(struct round *round, struct job *job, const struct outcome_of_job *outcome)
{
	const int code = round->handle(round->context, outcome);

	job->is_done = code != BATCH_AGAIN;
	round->left -= job->is_done;
	return job->is_done ? code : EXIT_OK;
}

static int
receive_job(struct round *round, struct job *job)
{
	struct outcome_of_job outcome = { (uint32_t)(job - jobs_of(round->batch)), key_of(round->batch, job),
		.was_in_doubt = job->was_in_doubt };
	struct conn *conn = &job->node->conn;
	const bool is_asked = job->asked;
	bool is_open = true; /* no reply has decided on the job yet */
	int code = EXIT_OK;

	job->asked = NULL;
	for (uint32_t left = job->second_at < job->end ? 2 : 1; left > 0; left--) {
		if (!read_reply(conn, is_asked, &outcome.reply)) {
			job->was_in_doubt = true;
			note_trouble(round, job->node, NULL);
			break;
		}
		if (is_open && outcome.reply.kind == '-' && repeats(round, job, &outcome.reply)) {
			is_open = false;
		} else if (is_open && (left == 1 || outcome.reply.kind == '-')) {
			code = finish_job(round, job, &outcome);
			is_open = false;
		}
		outcome.number = outcome.reply.number;
	}
	return code;
}

int
batch_send(struct batch *batch)
{
	struct server *server = batch->server;
	int code = EXIT_OK;

	CHECK(!batch->is_sent);
	for (struct job *job = jobs_of(batch); job < jobs_of(batch) + batch->count; job++)
		job->node = job->is_done ? NULL : job->asked ? job->asked :
		    server->of_slot[slot_of_key(key_of(batch, job))];
	for (uint32_t i = 0; i < server->node_count && code == EXIT_OK; i++)
		if (has_jobs(batch, server->nodes[i]))
			code = send_jobs(batch, server->nodes[i]);
	batch->is_sent = true;
	return code;
}

static int
run_round(struct round *round)
{
	struct batch *batch = round->batch;
	int code = batch->is_sent ? EXIT_OK : batch_send(batch);

	batch->is_sent = false;
	round->troubled = NULL;
	for (struct job *job = jobs_of(batch); job < jobs_of(batch) + batch->count && code == EXIT_OK; job++)
		if (job->node)
			code = receive_job(round, job);
	return code;
}

int
batch_run(struct batch *batch, batch_handler *handle, void *context)
{
	struct round round = { batch, handle, context, .left = batch->count };
	struct server *server = batch->server;
	int code = EXIT_OK;

	for (uint32_t rounds = 1; round.left > 0 && code == EXIT_OK; rounds++) {
		const uint32_t before = round.left;

		code = run_round(&round);
		if (round.left < before && !round.troubled)
			server_works(server);
		if (code == EXIT_OK && round.left > 0 && (round.troubled || rounds >= QUICK_ROUNDS))
			code = server_recover(server, round.troubled ? round.troubled : server->guide,
			    round.troubled ? round.problem : "its nodes do not agree on a key");
	}
	for (uint32_t i = 0; i < server->node_count && code != EXIT_OK; i++)
		conn_close(&server->nodes[i]->conn); /* they may have unread replies */
	batch->count = 0;
	buffer_clear(&batch->jobs);
	buffer_clear(&batch->text);
	return code;
}
