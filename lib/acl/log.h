/*
 * log.h - the newest requests and logins that a node has denied, for ACL LOG.
 *
 * How: as in Redis, a denial that repeats a recent one only raises that entry's count, and makes it the newest.
 * Threads: any; a spin lock, which a reader holds for one entry. Memory: by value; all zero is empty.
 */
#ifndef ACL_LOG_H
#define ACL_LOG_H

#include "acl/user.h"
#include "base/spin.h"

enum { ACL_LOG_MAX = 128, ACL_OBJECT_KEPT = 256, ACL_CLIENT_KEPT = 1024 };

enum acl_reason { ACL_ALLOWED, ACL_LOGIN, ACL_COMMAND, ACL_KEY, ACL_CHANNEL, ACL_DATABASE, ACL_REASON_COUNT };
enum acl_context { ACL_TOP_LEVEL, ACL_IN_MULTI, ACL_IN_SCRIPT };

/* Why something is not allowed; all zero if it is. */
struct acl_denial {
	enum acl_reason reason;
	struct view object; /* the command, key, channel or database. "*" if all keys are needed */
};

struct acl_log_entry {
	uint64_t id, count;
	uint64_t created_ms, updated_ms; /* dates */
	uint8_t reason, context;
	uint16_t object_len, user_len, client_len;
	uint8_t object[ACL_OBJECT_KEPT], user[ACL_NAME_MAX], client[ACL_CLIENT_KEPT];
};

struct acl_log {
	struct spin lock;
	uint32_t count;
	uint64_t next_id;
	_Atomic uint64_t totals[ACL_REASON_COUNT];
	uint8_t order[ACL_LOG_MAX]; /* indexes of `entries`, the newest first */
	struct acl_log_entry entries[ACL_LOG_MAX];
};

const char *acl_reason_name(enum acl_reason reason);

/* `client` describes who has asked, as in CLIENT LIST. */
void acl_log_add(struct acl_log *log, uint64_t date_ms, struct acl_denial denial, enum acl_context context,
    struct view user, struct view client);
/* Position 0 is the newest. Returns false behind the oldest. */
bool acl_log_read(struct acl_log *log, uint32_t position, struct acl_log_entry *entry);
void acl_log_clear(struct acl_log *log);

#endif
