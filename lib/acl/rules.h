/*
 * rules.h - builds a user from the words of its line, in Redis' syntax with Valkey's rules for databases.
 *
 * Purpose: a rule is either enforced or refused. A command that this node lacks cannot be run, so any rule about one is
 *   enforced already. A denial of a name that no server knows is a typo (typos.h).
 * Threads: any. Memory: malloc; a user also refers to the words, except to passwords.
 * Bounds: ACL_RULES_MAX rules for a user.
 */
#ifndef ACL_RULES_H
#define ACL_RULES_H

#include "acl/user.h"

enum { ACL_RULES_MAX = 2048 };

/* What rules refer to. */
struct acl_catalogue {
	struct acl_command {
		const char *name;    /* in lower case, "container|name" for a subcommand; NULL: the number is unused */
		uint32_t categories; /* a bit for each enum acl_category */
		bool is_container;
	} commands[ACL_COMMANDS_MAX];
	uint32_t database_alias;     /* clients know database 0 by this number too */
	bool (*is_missing)(struct view name); /* whether other servers have a command of this name; may be NULL */
};

/* A user while its rules are applied. */
struct acl_draft {
	const struct acl_catalogue *catalogue;
	struct acl_user user;
	bool has_all_keys, has_all_channels; /* by a rule after which Redis accepts no further pattern */
	bool begins_with_all;                /* the rules about commands follow +@all, and not -@all */
	struct view *command_rules;
	uint32_t command_rule_count, rule_count;
	struct view database_rule;           /* empty: all databases */
};

void acl_draft_begin(struct acl_draft *draft, const struct acl_catalogue *catalogue, struct view name);
/* Returns NULL, or why the rule is refused. */
const char *acl_draft_apply(struct acl_draft *draft, struct view rule);
/* Completes draft->user, which the caller must release either way. Returns false if memory is short. */
bool acl_draft_end(struct acl_draft *draft);
void acl_user_release(struct acl_user *user);

/* Equal on all nodes, and has its highest bit set. */
uint64_t acl_id_of(struct view name);

#endif
