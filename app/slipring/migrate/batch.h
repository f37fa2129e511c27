/*
 * batch.h - sends many commands with keys to a server (server.h), each to the node of its slot, until all are answered.
 *
 * How: a *job* is one or two commands on one key. It follows MOVED and ASK, and is repeated after a failure, so it must
 *   be safe to repeat. Jobs may run in any order. All have the same database.
 * Threads: one. Memory: the commands of one batch.
 */
#ifndef SLIPRING_MIGRATE_BATCH_H
#define SLIPRING_MIGRATE_BATCH_H

#include "slipring/migrate/server.h"

/* All zero but for the server: empty. */
struct batch {
	struct server *server;
	uint64_t database;
	uint32_t count; /* of jobs */
	bool is_sent;
	struct buffer jobs, text;
};

struct outcome_of_job {
	uint32_t index;      /* among the batch's jobs */
	struct view key;
	int64_t number;      /* the reply to the first of two commands */
	struct token reply;  /* to the last one, or an error of either */
	bool was_in_doubt;   /* an earlier try may have been executed */
};

enum { BATCH_AGAIN = -1, BATCH_DENIED = -2 };

/* Returns EXIT_OK, BATCH_AGAIN to repeat the job, or what ends the batch. It must not use the batch's server. */
typedef int batch_handler(void *context, const struct outcome_of_job *outcome);

/* Begins a job. The key is its command's first argument. */
void batch_add(struct batch *batch, const struct view *args, uint32_t count);
/* Gives the last job its second command. */
void batch_extend(struct batch *batch, const struct view *args, uint32_t count);
/* Lets the server begin. Nothing else may use the server until batch_run(). It returns what that does. */
int batch_send(struct batch *batch);
/* Leaves the batch empty. Returns EXIT_OK, or what to exit with after complaining. */
int batch_run(struct batch *batch, batch_handler *handle, void *context);
void batch_free(struct batch *batch);

/* Complains of an error that a job has got. Returns BATCH_DENIED for a denial by a server that may deny. */
int batch_fail(const struct batch *batch, const struct outcome_of_job *outcome);

/* A key for people, as in: key "name" of database 3. Valid until the next call. */
const char *key_shown(uint64_t database, struct view key);

#endif
