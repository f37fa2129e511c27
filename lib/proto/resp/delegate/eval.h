/*
 * eval.h - EVAL, EVALSHA, their _RO forms and SCRIPT: sends scripts to the owner of their keys, which runs them.
 *
 * How: a script is a delegated command (single.h), and so is SCRIPT LOAD, which only compiles. The owner may not have
 *   the script, so the argument that names it is *expanded* to its digest followed by its text. That of an unknown
 *   script becomes "?", or empty if it is no digest. That of a script that resp.scripts forbids becomes "!".
 *   SCRIPT LOAD and FLUSH then tell all other nodes (proto/resp/commands/share.h).
 *   Outside a cluster, an EVALSHA mostly stays as it is, because all workers share one cache of scripts.
 * Threads: the connection's worker; resp_eval_read() at the owner.
 * Memory: the connection's piece `expanded`, until the pass is answered.
 * Bounds: a script has at most VALUE_LEN_MAX bytes, and an expanded command LONG_TEXT_MAX.
 */
#ifndef PROTO_RESP_DELEGATE_EVAL_H
#define PROTO_RESP_DELEGATE_EVAL_H

#include "proto/resp/delegate/delegate.h"

enum { RESP_DIGEST_LEN = 2 * RESP_SHA1_LEN, QUEUED_SCRIPTS_MAX = 16 };

/* What a transaction's SCRIPT LOAD and SCRIPT FLUSH will do. They run after its scripts (step_text.h). */
struct resp_queued_scripts {
	bool is_flushed;
	uint32_t count;
	struct {
		char digest[RESP_DIGEST_LEN + 1];
		struct view text;
	} loaded[QUEUED_SCRIPTS_MAX];
};

/* An expanded command. */
struct resp_eval {
	struct view digest, text;
	bool lacks_text;            /* the command was not expanded; the script has no shebang */
	struct resp_walk arguments; /* the keys, and then the values */
	uint32_t key_count, value_count;
	bool read_only, only_compiles;
};

/* The lower-case hexadecimal digits of a SHA-1, without a NUL. */
void resp_digest_text(const uint8_t sha1[RESP_SHA1_LEN], char digest[RESP_DIGEST_LEN]);

/* Appends a transaction's script, expanded, to the connection's piece. False: no memory, or too long. */
bool resp_expand_queued(struct resp_parse *p, struct resp_queued_scripts *scripts, const struct resp_command *command,
    const struct resp_args *args);
/* Notes any other command of that transaction. */
void resp_anticipate_scripts(const struct stream_facts *facts, struct resp_queued_scripts *scripts,
    const struct resp_command *command, const struct resp_args *args);
/* Whether the script that a command names has the flag no-writes. */
bool resp_declares_no_writes(const struct stream_pass *pass, const struct resp_command *command, struct view script);
void resp_remember_script(const struct stream_facts *facts, struct view text);
void resp_compose_script(struct resp_compose *c, const struct resp_run *run);

/* Describes an expanded command, or returns its error. *eval refers to *args. */
enum resp_reply_code resp_eval_read(const struct stream_facts *facts, const struct resp_command *command,
    const struct resp_args *args, struct resp_eval *eval);
/* Copies a cached script into VALUE_LEN_MAX bytes of room. `data` is NULL if the cache has lost it. */
struct view resp_script_text(const struct stream_facts *facts, struct view digest, uint8_t *room);

#endif
