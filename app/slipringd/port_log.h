/*
 * port_log.h - the start message's list of ports: where each listens and what guards it, or why it is closed.
 *
 * Threads: the main thread. Memory: by value.
 */
#ifndef SLIPRINGD_PORT_LOG_H
#define SLIPRINGD_PORT_LOG_H

#include "slipringd/config/ports.h"

/* `listeners` are open. Returns from where clients reach the native port. */
enum reach port_log(const struct config *config, const struct sock_listeners *listeners, bool is_default_user_open);

#endif
