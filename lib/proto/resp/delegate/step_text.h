/*
 * step_text.h - decides which commands of a transaction run in its step, and makes the text for their owner.
 *
 * In the step: commands with keys, scripts, and those that need nothing of the connection. Also listings if the scope
 *   is all keys, and on a single node one flush behind the last key.
 * At the connection: all other commands, such as INFO and CLIENT. They run after the step (splice.h). If such a command
 *   changes what later ones do, the text anticipates that: the version of HELLO, SCRIPT LOAD and SCRIPT FLUSH.
 * No step: a transaction `must_stay` in passes (proto/resp/transaction.c) if a step would give a wrong result. It has
 *   - any other flush;
 *   - a listing of keys beyond the scope, and a write behind that listing;
 *   - or a login as another restricted user, whose rights may deny a later command of the step.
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

/* Whether the connection runs this command, and the step has a correction for it (serve/redis/run/key_count.h). */
static inline bool
resp_is_corrected(const struct resp_survey *survey, const struct resp_command *command)
{
	return survey->corrects_counts && command->verb == RESP_DBSIZE;
}

/* Whether the step's text differs from the queue. */
static inline bool
resp_needs_step_text(const struct resp_survey *survey)
{
	return survey->has_scripts || survey->splices;
}

/* Makes that text, with room for `more_len` bytes behind it. False: there is no memory, or the text is too long. */
bool resp_make_step_text(struct resp_parse *p, struct view queue, uint32_t more_len);

#endif
