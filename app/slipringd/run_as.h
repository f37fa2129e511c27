/*
 * run_as.h - the setting `user`: a node without a card that was started as root becomes that user.
 *
 * Purpose: one systemd unit serves both kinds of node, and only a card needs root.
 * How: the node first tries its files with the user's rights. If one is out of reach, as after an upgrade, the node
 *   stays root and names the file. Only the directories that systemd has made for the service change their owner.
 * Threads: the main thread, before any other exists.
 */
#ifndef SLIPRINGD_RUN_AS_H
#define SLIPRINGD_RUN_AS_H

#include "slipringd/config/config.h"

void run_as_user(const struct config *config);

#endif
