/*
 * live.h - keeps the configuration and the settings that CONFIG SET changes (insight/insight.h) the same.
 *
 * A client's change takes effect at once. The configuration follows within a second, so that /config shows the change,
 *   and a reload undoes it.
 * Threads: any, under the mutex of reload.h. Memory: the caller's.
 */
#ifndef SLIPRINGD_LIVE_H
#define SLIPRINGD_LIVE_H

#include "slipringd/config/config.h"
#include "slipringd/node.h"

/* All of these do nothing if `node` is NULL, as for a witness. */
void live_publish(const struct node *node, const struct config *config);
/* After a change of the log level that is not the configuration's. */
void live_publish_log_level(const struct node *node);
/* Copies and logs what clients have changed. */
void live_adopt(const struct node *node, struct config *config);

#endif
