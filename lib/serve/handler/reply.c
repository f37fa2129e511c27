#include "serve/handler/reply.h"

#include "proto/resp/writing.h"
#include "serve/floats.h"

/* Whether `len` more bytes may be written. The test of the writer ends loops whose replies have no bound. */
static bool
admit(struct call *call, uint32_t len)
{
	if (call->out.failed)
		workspace_fail(&call->space, FAULT_CALLER);
	return workspace_charge(&call->space, (uint64_t)len + 8);
}

static void
put_head(struct call *call, char type, int64_t number)
{
	if (admit(call, 0))
		resp_write_head(&call->out, type, number);
}

void
reply_ok(struct call *call)
{
	if (admit(call, 0))
		writer_text(&call->out, "+OK\r\n");
}

void
reply_integer(struct call *call, int64_t number)
{
	put_head(call, ':', number);
}

void
reply_array(struct call *call, int64_t count)
{
	put_head(call, '*', count);
}

void
reply_set(struct call *call, int64_t count)
{
	put_head(call, call->resp3 ? '~' : '*', count);
}

void
reply_bulk(struct call *call, struct view bytes)
{
	if (admit(call, bytes.len))
		resp_write_bulk(&call->out, bytes);
}

static void
put_score(struct call *call, double score, bool as_double)
{
	char room[SCORE_LEN_MAX];
	struct view text = view_of(room, score_compose(score, room));

	if (!admit(call, (uint32_t)score_work(text)))
		return;
	if (!as_double) {
		resp_write_bulk(&call->out, text);
		return;
	}
	writer_u8(&call->out, ',');
	writer_bytes(&call->out, text.data, text.len);
	writer_text(&call->out, "\r\n");
}

void
reply_score(struct call *call, double score)
{
	put_score(call, score, call->resp3);
}

void
reply_score_text(struct call *call, double score)
{
	put_score(call, score, false);
}

void
reply_null(struct call *call)
{
	if (admit(call, 0))
		writer_text(&call->out, call->resp3 ? "_\r\n" : "$-1\r\n");
}

void
reply_null_array(struct call *call)
{
	if (admit(call, 0))
		writer_text(&call->out, call->resp3 ? "_\r\n" : "*-1\r\n");
}

void
reply_elements_head(struct call *call, int64_t count, enum reply_form form)
{
	reply_array(call, form == FORM_FLAT ? 2 * count : count);
}

void
reply_element(struct call *call, const struct element *element, enum reply_form form)
{
	if (form == FORM_PAIRS)
		reply_array(call, 2);
	reply_bulk(call, element->member);
	if (form != FORM_MEMBERS)
		reply_score(call, element->score);
}

void
reply_elements(struct call *call, struct collection_iterator iterator, enum reply_form form)
{
	struct element element;

	reply_elements_head(call, iterator.left.to - iterator.left.from, form);
	while (collection_next(&iterator, &element))
		reply_element(call, &element, form);
}

void
reply_members(struct call *call, struct collection *set)
{
	struct collection_iterator all = collection_iterate_all(set);
	struct element element;

	reply_set(call, set->count);
	while (collection_next(&all, &element))
		reply_bulk(call, element.member);
}
