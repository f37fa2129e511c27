#include "slipring/migrate/pieces.h"

#include "base/check.h"
#include "base/limits.h"

/* Beyond PIECE_LEN, a body may get a consumer with its group and pending entries twice, and a new group. */
enum { BODY_SIZE = PIECE_LEN + 6 * VALUE_LEN_MAX };

static void
begin_piece(struct pieces *pieces)
{
	pieces->out = writer_of(buffer_room(&pieces->body, BODY_SIZE), BODY_SIZE);
	pieces->count = pieces->entries = 0;
	pieces->has_news = false;
}

void
pieces_begin(struct pieces *pieces, const struct rdb_value *value)
{
	pieces->form = rdb_form_for(value->type, value->has_dates, RDB_VERSION_REDIS_7_4);
	pieces->elements = pieces->pending_count = 0;
	pieces->has_groups = pieces->has_consumer = false;
	pieces->node = (struct rdb_node){ 0 };
	pieces->state = (struct rdb_stream_state){ 0 };
	begin_piece(pieces);
}

void
pieces_free(struct pieces *pieces)
{
	buffer_free(&pieces->body);
	buffer_free(&pieces->payload);
	buffer_free(&pieces->group_name);
	buffer_free(&pieces->consumer_name);
}

bool
pieces_are_due(const struct pieces *pieces, const struct rdb_element *element)
{
	if (!element || (element->part == RDB_GROUP && !pieces->has_groups))
		return pieces->has_news;
	return pieces->out.at - pieces->body.bytes >= PIECE_LEN ||
	    (element->len > PAGED_ELEMENT_MAX && pieces->has_news);
}

static void
write_consumer(struct pieces *pieces)
{
	if (!pieces->has_consumer)
		return;
	rdb_write_group(&pieces->out, &pieces->group, pieces->pending_count);
	for (uint32_t i = 0; i < pieces->pending_count; i++)
		rdb_write_pending(&pieces->out, &pieces->pending[i]);
	rdb_write_length(&pieces->out, 1);
	rdb_write_consumer(&pieces->out, pieces->form, &pieces->consumer, pieces->pending_count);
	for (uint32_t i = 0; i < pieces->pending_count; i++)
		rdb_write_id(&pieces->out, pieces->pending[i].id);
	pieces->count++;
	pieces->pending_count = 0;
	pieces->has_consumer = false;
}

static struct view
keep_name(struct buffer *buffer, struct view name)
{
	buffer->len = 0;
	buffer_add(buffer, name.data, name.len);
	return buffer_view(buffer);
}

static void
add_entry(struct pieces *pieces, const struct rdb_element *entry)
{
	if (rdb_node_is_full(&pieces->node, &pieces->out, entry->len)) {
		rdb_end_node(&pieces->out, &pieces->node);
		pieces->count++;
	}
	rdb_write_entry(&pieces->out, &pieces->node, entry->id, entry->fields, entry->field_count, false);
	pieces->entries++;
	pieces->state.last_id = entry->id;
}

static void
add_group(struct pieces *pieces, const struct xgroup *group)
{
	write_consumer(pieces);
	pieces->has_groups = true;
	pieces->group = *group;
	pieces->group.name = keep_name(&pieces->group_name, group->name);
	rdb_write_group(&pieces->out, group, 0);
	rdb_write_length(&pieces->out, 0);
	pieces->count++;
}

void
pieces_add(struct pieces *pieces, const struct rdb_element *element)
{
	if (element->len > PAGED_ELEMENT_MAX) { /* it has a piece to itself */
		CHECK(!pieces->has_news);
		pieces->out = writer_of(buffer_room(&pieces->body, element->len + BODY_SIZE), element->len + BODY_SIZE);
	}
	switch (element->part) {
	case RDB_MEMBER:
		rdb_write_member(&pieces->out, pieces->form, &element->field, element->date_ms);
		pieces->count++;
		break;
	case RDB_ENTRY:
		add_entry(pieces, element);
		break;
	case RDB_STATE:
		pieces->state = element->state;
		break;
	case RDB_GROUP:
		add_group(pieces, &element->group);
		break;
	case RDB_CONSUMER:
		write_consumer(pieces);
		pieces->consumer = element->consumer;
		pieces->consumer.name = keep_name(&pieces->consumer_name, element->consumer.name);
		pieces->has_consumer = true;
		break;
	case RDB_PENDING:
		/* The ids of a group must ascend, but released entries come in the order of XNACK. */
		if (pieces->pending_count == PIECE_PENDING_MAX || (pieces->pending_count > 0 &&
		    xid_is_below(element->pending.id, pieces->pending[pieces->pending_count - 1].id)))
			write_consumer(pieces);
		pieces->pending[pieces->pending_count++] = element->pending;
		pieces->has_consumer = true;
		break;
	}
	pieces->has_news = true;
	pieces->elements++;
}

struct view
pieces_take(struct pieces *pieces)
{
	struct writer out;
	size_t len;

	write_consumer(pieces);
	rdb_end_node(&pieces->out, &pieces->node);
	len = (size_t)(pieces->out.at - pieces->body.bytes);
	out = writer_of(buffer_room(&pieces->payload, len + RDB_OVERHEAD_MAX), len + RDB_OVERHEAD_MAX);
	rdb_write_head(&out, pieces->form, pieces->has_groups ? 0 : pieces->count);
	if (pieces->has_groups)
		rdb_write_state(&out, &pieces->state, 0, XID_MIN, pieces->count);
	writer_bytes(&out, pieces->body.bytes, len);
	if (pieces->form == RDB_FORM_STREAM_3 && !pieces->has_groups)
		rdb_write_state(&out, &pieces->state, pieces->entries, XID_MIN, 0);
	rdb_write_footer(&out, pieces->payload.bytes, 0, rdb_version_of(pieces->form));
	CHECK(!out.failed && !pieces->out.failed);
	begin_piece(pieces);
	return view_of(pieces->payload.bytes, (uint32_t)(out.at - pieces->payload.bytes));
}
