/*
 * run_as.h - the setting `user`: a node without a card, or a witness, that was started as root becomes that user.
 *
 * How: the process first tries its files with the user's rights. If one is out of reach, it names the file and does not
 *   start. Only the directories that systemd has made for the service change their owner.
 * Threads: the main thread, before any other exists.
 */
#ifndef SLIPRINGD_RUN_AS_H
#define SLIPRINGD_RUN_AS_H

#include "base/status.h"
#include "slipringd/config/config.h"

enum status run_as_user(const struct config *config, struct error *error) MUST_USE;

#endif
