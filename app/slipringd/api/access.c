#include "slipringd/api/access.h"

#include <stdio.h>

#include "proto/rights.h"
#include "slipringd/clock.h"
#include "slipringd/users.h"

static const struct acl_user *
user_of(const struct acl_users *users, const struct identity *who)
{
	const struct acl_user *user = acl_users_named(users, view_text(who->name));

	if (strcmp(who->by, "unix") == 0 || (!user && who->scope == SCOPE_ADMIN))
		return &acl_everybody;
	return !user ? acl_users_stranger(users) : user->is_on ? user : &acl_nobody;
}

static void
refuse(struct acl *acl, const struct http_request *request, const struct acl_user *user, struct acl_denial denial,
    struct http_reply *reply)
{
	char text[TOKEN_NAME_SIZE + ACL_NAME_MAX + 160];

	snprintf(text, sizeof text, "protocol=http name=%s", request->who.name);
	acl_log_add(&acl->log, clock_now_ms(CLOCK_REALTIME), denial, ACL_TOP_LEVEL,
	    user->is_on ? user->name : view_text(request->who.name), view_text(text));
	if (denial.reason == ACL_LOGIN)
		snprintf(text, sizeof text,
		    "auth.users_file has no user %s who is on; add one, or give this caller scope admin",
		    request->who.name);
	else if (denial.reason == ACL_COMMAND)
		snprintf(text, sizeof text, "user %.*s may not run %.*s", (int)user->name.len,
		    (const char *)user->name.data, (int)denial.object.len, (const char *)denial.object.data);
	else
		snprintf(text, sizeof text, "user %.*s may not use %s that this request needs", (int)user->name.len,
		    (const char *)user->name.data, denial.reason == ACL_KEY ? "all keys" : "all databases");
	http_refuse(reply, REFUSAL_DENIED, text);
}

bool
api_allows_op(const struct api_view *view, const struct http_request *request, const struct cache_op *op,
    struct http_reply *reply)
{
	struct acl *acl = node_config(view->config->node)->serve.acl;
	const struct acl_user *user;
	struct acl_denial denial;

	if (!acl)
		return true;
	user = user_of(users_lock(acl), &request->who);
	denial = rights_of_request(user,
	    &(struct request){ .op = (uint8_t)op->op, .key = op->key, .client_flags = op->client_flags }, op->database);
	if (denial.reason != ACL_ALLOWED)
		refuse(acl, request, user, denial, reply);
	users_unlock();
	return denial.reason == ACL_ALLOWED;
}

bool
api_allows_route(const struct api_view *view, const struct http_request *request, struct http_reply *reply)
{
	static const struct cache_op ops[ROUTE_COUNT] = {
		[ROUTE_EVICT] = { .op = OP_EVICT }, [ROUTE_EXPIRE] = { .op = OP_EXPIRE },
		[ROUTE_CLEAR] = { .op = OP_FLUSH },
		[ROUTE_HOT] = { .op = OP_INSIGHT }, [ROUTE_SLOW] = { .op = OP_INSIGHT },
		[ROUTE_CLIENTS] = { .op = OP_CLIENTS, .client_flags = CLIENTS_LIST },
		[ROUTE_CLIENTS_KILL] = { .op = OP_CLIENTS, .client_flags = CLIENTS_KILL },
	};

	return ops[request->route].op == OP_NONE || api_allows_op(view, request, &ops[request->route], reply);
}
