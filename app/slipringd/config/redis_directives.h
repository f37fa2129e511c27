/*
 * redis_directives.h - what the directives of Redis mean in our settings, as flags and as lines of a redis.conf.
 *
 * How: several directives decide on one setting, so all are taken first, and redis_settings_finish() joins them.
 * Threads: any. Memory: the caller's. It may hold a password.
 */
#ifndef SLIPRINGD_CONFIG_REDIS_DIRECTIVES_H
#define SLIPRINGD_CONFIG_REDIS_DIRECTIVES_H

#include "slipringd/config/config.h"

enum { DIRECTIVE_WORDS_MAX = 32 };

enum directive_fate {
	DIRECTIVE_UNKNOWN,
	DIRECTIVE_TAKEN,
	DIRECTIVE_NEEDLESS, /* it tunes what a node does not have */
	DIRECTIVE_DROPPED,  /* a node works without it, but differently */
	DIRECTIVE_STOCK,    /* refused as a flag, but only dropped from a file: the packaged redis.conf has it */
	DIRECTIVE_REFUSED,  /* ignoring it would be unsafe, or its value is wrong */
};

/* All zero at first. */
struct redis_settings {
	bool is_set[CONFIG_KEY_COUNT];
	char values[CONFIG_KEY_COUNT][VALUE_TEXT_SIZE]; /* as flags would give them */
	char password[LOGIN_PASSWORD_MAX + 1];
	struct redis_files files;
	bool keeps_keys; /* they ask for a limit or a disk, but name no policy, and Redis' default is not to evict */
	bool is_unprotected; /* protected-mode no, which speaks only for the Redis ports */
	bool needs_certificates; /* tls-auth-clients yes */
	/* private */
	bool has_persistence, appends, syncs_always, has_no_port, spares_certificates;
	uint64_t save_s;
};

bool directive_is_known(const char *name);
/* Whether its value must not be shown, even if a node has no use for it. */
bool directive_has_password(const char *name);
/* `why` is for a person, unless the directive is taken or needless. It never has a password. */
enum directive_fate redis_settings_take(struct redis_settings *settings, const char *name, const char *const *words,
    uint32_t count, struct why *why);
void redis_settings_set(struct redis_settings *settings, enum config_key key, const char *text);
/* Returns false if the directives do not fit together. */
bool redis_settings_finish(struct redis_settings *settings, struct why *why);

#endif
