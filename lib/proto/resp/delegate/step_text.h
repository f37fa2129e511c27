/*
 * step_text.h - decides which commands of a transaction run in its step, and makes the text for their owner.
 *
 * In the step: commands with keys, scripts, and those that need nothing of the connection. Also listings if the scope
 *   is all keys, and on a single node flushes.
 * At the connection: all other commands, such as INFO and CLIENT. They run after the step (splice.h). If such a command
 *   changes what later ones do, the text anticipates that: a login, the version of HELLO, SCRIPT LOAD and SCRIPT FLUSH.
 * No step can have a flush in a cluster, or behind a listing that the connection runs.
 * Format: these commands have meanings of their own in the text (serve/redis/run/commands.c).
 *   HELLO version              the version of later replies; no reply
 *   AUTH id                    later commands are judged for this user, as in delegation.h; le64; no reply
 *   DBSIZE                     unless the scope is all keys, the reply is CORRECTION_COUNT
 *   CLUSTER GETKEYSINSLOT 0 0  the reply is CORRECTION_KEYS
 * Threads: the connection's worker. Memory: the connection's piece `expanded`, until the pass is answered.
 */
#ifndef PROTO_RESP_DELEGATE_STEP_TEXT_H
#define PROTO_RESP_DELEGATE_STEP_TEXT_H

#include "proto/resp/delegate/delegate.h"

/* Adds the command at hand, which has been queued, to the survey of its transaction. */
void resp_survey_queued(struct resp_survey *survey, const struct resp_parse *p);
/* Whether the step runs a command of the surveyed transaction, and has its reply. */
bool resp_is_in_step(const struct resp_survey *survey, const struct stream_facts *facts,
    const struct resp_command *command);

enum resp_correction { CORRECTION_NONE, CORRECTION_COUNT, CORRECTION_KEYS };

/* What the step has for a command that the connection runs (serve/redis/run/correction.h). */
enum resp_correction resp_correction_of(const struct resp_survey *survey, const struct resp_command *command);

/* Whether the step's text differs from the queue. */
static inline bool
resp_needs_step_text(const struct resp_survey *survey)
{
	return survey->has_scripts || survey->splices;
}

/* Makes that text, with room for `more_len` bytes behind it. False: there is no memory, or the text is too long. */
bool resp_make_step_text(struct resp_parse *p, struct view queue, uint32_t more_len);

#endif
