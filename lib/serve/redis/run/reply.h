/*
 * reply.h - the reply of a handler (call.h), in the client's version of RESP.
 *
 * Threads: the owner. Memory: the step's reply. One that exceeds it fails the call.
 */
#ifndef SERVE_REDIS_RUN_REPLY_H
#define SERVE_REDIS_RUN_REPLY_H

#include "collection/xstream.h"
#include "serve/redis/run/call.h"

struct long_range;

void reply_ok(struct call *call);
void reply_status(struct call *call, const char *text);
void reply_integer(struct call *call, int64_t number);
void reply_bulk(struct call *call, struct view bytes);
/* A range within a string, as a bulk. */
void reply_string(struct call *call, const struct string *string, uint32_t from, uint32_t len) ON_WORKER;
/* A list's element or a field's value, which may have overflow pages. */
void reply_content(struct call *call, const struct element *content);
void reply_score(struct call *call, double score);
/* A score as a string in both versions. */
void reply_score_text(struct call *call, double score);
/* With up to 17 digits behind the point, and no exponent. */
void reply_decimal(struct call *call, double number);
void reply_null(struct call *call);
void reply_null_array(struct call *call);

/* Heads, which so many elements must follow. */
void reply_array(struct call *call, int64_t count);
void reply_set(struct call *call, int64_t count);
void reply_map(struct call *call, int64_t count);
/* For a head whose count was not known: puts its bytes at an earlier place of call->out. */
void reply_insert(struct call *call, uint8_t *at, struct view bytes);

/* How the elements of a collection are written. */
enum reply_form {
	FORM_MEMBERS,
	FORM_FLAT,  /* each member is followed by its score or value */
	FORM_PAIRS, /* each is an array of both */
	FORM_VALUES, /* of a hash, without the names */
};

/* The form of WITHSCORES and WITHVALUES. */
static inline enum reply_form
reply_paired_form(const struct call *call)
{
	return call->resp3 ? FORM_PAIRS : FORM_FLAT;
}

/* The head of an array of so many elements. */
void reply_elements_head(struct call *call, int64_t count, enum reply_form form);
void reply_element(struct call *call, const struct element *element, enum reply_form form);
/* The same without a call, for a part of a long reply. Both return their work. */
uint32_t reply_write_element(struct writer *out, const struct element *element, enum reply_form form, bool resp3);
uint32_t reply_write_score(struct writer *out, double score, bool as_double);

void reply_id(struct call *call, struct xid id);
void reply_entry(struct call *call, struct xstream *stream, struct xstream_entry entry);
/* An array of a stream's entries. */
void reply_entries(struct call *call, struct xstream *stream, struct ranks ranks);
/* An entry without a call, as above. Of a large one it leaves out the text. */
uint32_t reply_write_entry(struct writer *out, struct xstream *stream, struct xstream_entry entry);

/* These must end the reply, because it may go on in parts (serve/redis/pages/long_reply.h). */

/* Of a stored value that the command does not change. Returns false if the caller must write the reply itself. */
bool reply_leave_to_parts(struct call *call, const struct long_range *range) ON_WORKER;
/* An array of all that the iterator has left. */
void reply_elements(struct call *call, struct collection_iterator iterator, enum reply_form form) ON_WORKER;
/* The same without the head of an array. */
void reply_range(struct call *call, struct collection_iterator range, enum reply_form form) ON_WORKER;
/* The fields of a hash with these names, without the head of an array. A missing one is a null. */
void reply_fields(struct call *call, struct collection *hash, const struct view *names, uint32_t count,
    enum reply_form form) ON_WORKER;
/* All fields of a hash that has not changed, as an array or, with FORM_FLAT, as a map. */
void reply_all_fields(struct call *call, const struct collection *collection, enum reply_form form) ON_WORKER;
/* All members, as a set. */
void reply_members(struct call *call, struct collection *set) ON_WORKER;
void reply_last_entries(struct call *call, struct xstream *stream, struct ranks ranks, bool backwards) ON_WORKER;

#endif
