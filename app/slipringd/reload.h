/*
 * reload.h - reloads the configuration while the node runs.
 *
 * Purpose: implements SIGHUP and POST /config/reload. Reads the same file, environment and flags as the start did.
 *   Settings that can change at run time take effect (config/changes.c lists them). Other differences are reported, and
 *   need a rolling restart.
 * How: all steps that can fail come first, so an error in any file changes nothing.
 * Threads: any. A mutex that no worker takes allows one reload at a time.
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
	struct tls_handshakers *handshakers; /* NULL without tls.cert */
	void (*rekey)(void *context, const struct core_settings *settings); /* witness only: applies new keys */
	void *context;
	/* of the thread that calls reload_watch() */
	uint64_t watch_due_ms;
	uint64_t read_stamp, seen_stamp; /* client_tls_stamp() when it last read the files, and last looked */
	/* under the mutex */
	pthread_mutex_t mutex;
	struct config config;      /* the current configuration */
	struct core_settings core; /* what the last reload has given the core; ACL LOAD repeats its keys */
};

/* Set argc, argv, handshakers and read_stamp first. */
void reload_init(struct reload *reload, const struct config *config, struct node *node, struct security *security);
/*
 * Logs the result. Returns false, with the errors in *problems, if a file has an error and so nothing has changed, or
 * if a setting that restricts access needs a restart.
 */
bool reload_run(struct reload *reload, struct config_changes *changes, struct problems *problems);
/* Implements tls.watch, and follows CONFIG SET (live.h). Call it at least once a second. */
void reload_watch(struct reload *reload, uint64_t now_ms);
/* Implements ACL LOAD. The client waits for the next call. */
void reload_answer_loads(struct reload *reload);
/* Copies the current configuration. */
void reload_config(struct reload *reload, struct config *config);

#endif
