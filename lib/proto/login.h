/*
 * login.h - compares what a client has sent with the passwords that the node accepts.
 *
 * Purpose: a node accepts several passwords while one replaces another. They are the lines of one text.
 * Threads: any. Memory: the caller's. Pure.
 */
#ifndef PROTO_LOGIN_H
#define PROTO_LOGIN_H

#include <stdbool.h>

#include "base/endpoint.h"
#include "base/view.h"

enum { LOGIN_SECRETS_MAX = 2, LOGIN_PASSWORD_MAX = 1024 };

/* The ways in that count and report failed logins. */
enum login_protocol { LOGIN_RESP, LOGIN_MEMCACHED, LOGIN_NATIVE, LOGIN_HTTP, LOGIN_PROTOCOL_COUNT };

/* May be called on a worker, so the function must bound its own rate. */
typedef void login_report(enum login_protocol protocol, const struct endpoint *peer);

/* The time of these comparisons does not depend on where the texts differ. */
bool login_has_password(const char *lines, struct view password);
/* The lines are USER:PASSWORD. A line without a colon is a password for any user. */
bool login_has_user(const char *lines, struct view user, struct view password);

#endif
