#include "proto/rights.h"

#include "proto/resp/resp.h"

/* --- operations ------------------------------------------------------------------------------- */

/* Operations that are missing here are denied, unless is_free() has them. */
static const struct need {
	uint16_t verb;
	uint8_t access;
} needs[OP_NUMBERS] = {
	[OP_GET] = { RESP_GET, ACL_READ },
	[OP_META] = { RESP_GET, ACL_READ },
	[OP_GAT] = { RESP_GETEX, ACL_READ_WRITE },
	[OP_SET] = { RESP_SET, ACL_WRITE },
	[OP_UPLOAD_BEGIN] = { RESP_SET, ACL_WRITE },
	[OP_DELETE] = { RESP_DEL, ACL_WRITE },
	[OP_TOUCH] = { RESP_EXPIRE, ACL_WRITE },
	[OP_INCR] = { RESP_INCRBY, ACL_READ_WRITE },
	[OP_DECR] = { RESP_DECRBY, ACL_READ_WRITE },
	[OP_APPEND] = { RESP_APPEND, ACL_WRITE },
	[OP_PREPEND] = { RESP_APPEND, ACL_WRITE },
	[OP_STATS] = { RESP_INFO, ACL_ANY },
	[OP_KEYS] = { RESP_SCAN, ACL_READ },
	[OP_FLUSH] = { RESP_FLUSHALL, ACL_WRITE },
	[OP_EVICT] = { RESP_FLUSHALL, ACL_WRITE },
	[OP_EXPIRE] = { RESP_FLUSHALL, ACL_WRITE },
	[OP_CLIENTS] = { RESP_CLIENT_LIST, ACL_ANY },
	[OP_INSIGHT] = { RESP_SLOWLOG_GET, ACL_READ },
};

/* The rest of an upload needs the handle that its beginning has returned. */
static bool
is_free(enum op op)
{
	return op == OP_TOPOLOGY || (op_is_upload(op) && op != OP_UPLOAD_BEGIN);
}

static struct acl_denial
deny(enum acl_reason reason, const char *object)
{
	return (struct acl_denial){ reason, view_text(object) };
}

struct acl_denial
rights_of_request(const struct acl_user *user, const struct request *request, uint8_t database)
{
	const enum op op = request->op;
	const struct need need = op == OP_CLIENTS && request->client_flags == CLIENTS_KILL ?
	    (struct need){ RESP_CLIENT_KILL, ACL_ANY } : needs[op % OP_NUMBERS];
	const bool has_one_database = op_has_key(op) || op == OP_KEYS;

	if (op == OP_NONE || op == OP_PING || user->is_unrestricted)
		return (struct acl_denial){ 0 };
	if (!user->is_on)
		return deny(ACL_LOGIN, op_name(op));
	if (is_free(op))
		return (struct acl_denial){ 0 };
	if (need.verb == RESP_NONE || !acl_allows_command(user, need.verb))
		return deny(ACL_COMMAND, need.verb == RESP_NONE ? op_name(op) : resp_command(need.verb)->name);
	if (op == OP_STATS || op == OP_CLIENTS)
		return (struct acl_denial){ 0 };
	if (has_one_database ? !acl_allows_database(user, database) : user->databases != ACL_ALL_DATABASES)
		return deny(ACL_DATABASE, resp_command(need.verb)->name);
	if (op_has_key(op) ? acl_allows_key(user, request->key, need.access) :
	    op == OP_KEYS ? acl_allows_prefix(user, request->key) : acl_allows_all_keys(user, need.access))
		return (struct acl_denial){ 0 };
	return op_has_key(op) ? (struct acl_denial){ ACL_KEY, request->key } : deny(ACL_KEY, "*");
}

/* --- logins ----------------------------------------------------------------------------------- */

const struct acl_user *
stream_find_user(const struct stream_facts *facts, struct view name)
{
	if (facts->acl)
		return acl_users_named(acl_users(facts->acl), name);
	return view_equal(name, acl_everybody.name) ? &acl_everybody : NULL;
}

struct view
stream_user_name(const struct stream_facts *facts, const struct stream_client *client)
{
	return (facts->acl ? login_user(facts->acl, client->login) : &acl_everybody)->name;
}

bool
stream_needs_password(const struct stream_facts *facts)
{
	return facts->acl ? !acl_users_stranger(acl_users(facts->acl))->is_on : facts->password != NULL;
}

/* The password settings. Without a password, any is right for the default user, as in Redis. */
static bool
passes_setting(const struct stream_facts *facts, enum login_protocol protocol, struct view name, struct view password)
{
	if (protocol == LOGIN_MEMCACHED)
		return facts->password && login_has_user(facts->password, name, password);
	return view_equal(name, acl_everybody.name) &&
	    (facts->password ? login_has_password(facts->password, password) : !facts->acl);
}

/* A name in memcached.password_file stands for the default user, unless the users file has it too. */
static const struct acl_user *
find_user(const struct acl_users *users, struct view name, struct view password, bool has_passed_setting)
{
	const struct acl_user *user = acl_users_named(users, name);

	if (has_passed_setting)
		return user ? user : users->fallback;
	/* An unknown name takes the time of a hash too. */
	return acl_has_password(user ? user : &acl_nobody, password) ? user : &acl_nobody;
}

static void
become(const struct stream_facts *facts, uint64_t id)
{
	struct stream_login *login = facts->client->login;

	login->user = id;
	login->rights_digest = login_user(facts->acl, login)->rights_digest;
}

const struct acl_user *
stream_user_of_login(const struct stream_facts *facts, enum login_protocol protocol, struct view name,
    struct view password)
{
	const bool has_passed = passes_setting(facts, protocol, name, password);

	if (facts->acl)
		return find_user(acl_users(facts->acl), name, password, has_passed);
	return has_passed ? &acl_everybody : &acl_nobody;
}

bool
stream_log_in(const struct stream_facts *facts, enum login_protocol protocol, struct view name, struct view password)
{
	const struct acl_user *user = stream_user_of_login(facts, protocol, name, password);

	if (!user->is_on)
		stream_login_failed(facts, protocol);
	else if (facts->acl)
		become(facts, user->id);
	return user->is_on;
}

bool
stream_log_out(const struct stream_facts *facts)
{
	if (!facts->acl)
		return !facts->password;
	become(facts, facts->client->login->certified);
	return stream_user(facts)->is_on;
}

void
stream_note_denial(const struct stream_facts *facts, const struct now *now, struct acl_denial denial,
    enum acl_context context, struct view user, struct view client)
{
	if (denial.reason != ACL_LOGIN) /* which has counters of its own */
		stream_count(facts, COUNTER_ACCESS_DENIED);
	if (facts->acl)
		acl_log_add(&facts->acl->log, now_date_of(now, now->wall_ms), denial, context, user, client);
}
