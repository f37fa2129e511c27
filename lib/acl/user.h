/*
 * user.h - one user: the passwords, and the commands, keys, channels and databases that the rules allow.
 *
 * Purpose: the rules have the meaning that Redis gives them. Commands are only numbers here; proto/resp/access knows
 *   what each one needs.
 * Threads: any; a user never changes. Memory: that of its set (users.h).
 */
#ifndef ACL_USER_H
#define ACL_USER_H

#include "base/limits.h"
#include "base/view.h"
#include "seal/seal.h"

enum { ACL_COMMANDS_MAX = 512, ACL_NAME_MAX = 128, ACL_ALL_DATABASES = (1 << DATABASE_COUNT) - 1 };

enum acl_category {
#define ACL_CATEGORY(suffix, name) ACL_CATEGORY_##suffix,
#include "acl/category.def"
#undef ACL_CATEGORY
	ACL_CATEGORY_COUNT
};

const char *acl_category_name(enum acl_category category);
/* By its name in any case. Returns ACL_CATEGORY_COUNT if there is none. */
enum acl_category acl_category_find(struct view name);

/* What a command needs of a key. With ACL_ANY, such as for EXISTS, either right will do. */
enum acl_access { ACL_ANY = 0, ACL_READ = 1, ACL_WRITE = 2, ACL_READ_WRITE = 3 };

struct acl_pattern {
	struct view text;
	uint8_t access; /* enum acl_access; ACL_READ_WRITE for a channel */
	bool is_prefix; /* its only special character is a star at its end */
};

struct acl_patterns {
	struct acl_pattern *list;
	uint32_t count;
	uint8_t access_to_all; /* of the pattern "*"; 0: there is no such pattern */
};

/* A rule such as +select|1: the command is allowed with this first argument. */
struct acl_exception {
	uint16_t command;
	struct view argument;
};

struct acl_password {
	uint8_t sha256[SEAL_SHA256_LEN];
};

struct acl_user {
	uint64_t id; /* acl_id_of() its name */
	uint64_t commands[ACL_COMMANDS_MAX / 64];
	struct acl_patterns keys, channels;
	uint32_t databases; /* a bit for each */
	bool is_on, needs_no_password;
	bool is_unrestricted;
	bool skips_sanitizing; /* has no effect, and is only shown */
	struct acl_exception *exceptions;
	struct acl_password *passwords;
	uint32_t exception_count, password_count;
	uint64_t rights_digest; /* changes with the rights, and not with the passwords. 0 only for acl_nobody */
	/* The user as ACL LIST shows it, and parts of that line. `databases_text` is empty if all are allowed. */
	struct view line, name, keys_text, channels_text, databases_text, commands_text;
};

/* The default user of a node without a users file, and a user without any right. */
extern const struct acl_user acl_everybody, acl_nobody;

/* The time does not depend on which password matches, or on where they differ. */
bool acl_has_password(const struct acl_user *user, struct view password);

static inline bool
acl_allows_command(const struct acl_user *user, uint16_t command)
{
	return user->commands[command / 64] >> (command % 64) & 1;
}

bool acl_has_exception(const struct acl_user *user, uint16_t command, struct view argument);

static inline bool
acl_allows_database(const struct acl_user *user, uint8_t database)
{
	return user->databases >> database & 1;
}

static inline bool
acl_allows_all_keys(const struct acl_user *user, enum acl_access access)
{
	return user->keys.access_to_all != 0 && (user->keys.access_to_all & access) == access;
}

/* As in Redis, one pattern must give all of the access. A match that takes too long (base/glob.h) is none. */
bool acl_allows_key(const struct acl_user *user, struct view key, enum acl_access access);
/* Whether the user may read every key that begins with the prefix. */
bool acl_allows_prefix(const struct acl_user *user, struct view prefix);
/* The pattern of a PSUBSCRIBE must be one of the user's, letter for letter. */
bool acl_allows_channel(const struct acl_user *user, struct view name, bool is_pattern);

/* Compares without regard to case. */
bool acl_is_word(struct view text, struct view word);

#endif
