/*
 * reload.h - the configuration is read again while the node runs.
 *
 * Purpose: for SIGHUP and POST /config/reload. Reads the same file, environment and flags as the start did. Settings that a running node can take are
 *   in force afterwards (config/changes.h has the list), and the others that differ are named: they need a restart of each node in turn.
 * How: everything that may fail comes first. So a mistake in any file changes nothing.
 * Threads: any; one reload at a time, by a mutex that no worker takes.
 * Memory: by value; keys are wiped.
 */
#ifndef SLIPRINGD_RELOAD_H
#define SLIPRINGD_RELOAD_H

#include <pthread.h>

#include "slipringd/config/changes.h"
#include "slipringd/node.h"

struct security;

struct reload {
	/* set once */
	int argc;
	char *const *argv;
	struct node *node;         /* NULL: a witness */
	struct security *security; /* NULL without control.listen */
	void (*rekey)(void *context, const struct core_settings *settings); /* of a witness: it takes the keys */
	void *context;
	/* under the mutex */
	pthread_mutex_t mutex;
	struct config config;      /* in force */
};

/* argc and argv were set before. */
void reload_init(struct reload *reload, const struct config *config, struct node *node, struct security *security);
/* False: *problems says what is wrong and where, and nothing has changed. Either way the log is told. */
bool reload_run(struct reload *reload, struct config_changes *changes, struct problems *problems);
/* Copies the configuration in force. */
void reload_config(struct reload *reload, struct config *config);

#endif
