#include "serve/notify/key_events.h"

static enum keyspace_event
event_of_touch(const struct key_write *write)
{
	if (!write->before) /* memcached's vivify */
		return KEY_EVENT_SET;
	if (write->request->options & REQUEST_KEEP_TTL)
		return KEY_EVENT_NONE;
	if (item_expiry_ms(write->after) != 0)
		return KEY_EVENT_EXPIRE;
	return item_expiry_ms(write->before) != 0 ? KEY_EVENT_PERSIST : KEY_EVENT_NONE;
}

/* Of a write that has succeeded, and after which the key exists. */
static enum keyspace_event
event_of_change(const struct key_write *write)
{
	const struct request *request = write->request;

	if (request->op == OP_TOUCH || request->op == OP_GAT)
		return event_of_touch(write);
	if (write->after == write->before)
		return KEY_EVENT_NONE;
	if (write->named != KEY_EVENT_NONE)
		return write->named;
	switch (request->op) {
	case OP_INCR:
	case OP_DECR:
		return request->options & REQUEST_FLOAT ? KEY_EVENT_INCRBYFLOAT : KEY_EVENT_INCRBY;
	case OP_APPEND:
	case OP_PREPEND:
		return KEY_EVENT_APPEND;
	case OP_SETRANGE:
		return KEY_EVENT_SETRANGE;
	default:
		return KEY_EVENT_SET;
	}
}

uint32_t
key_events_of(const struct key_write *write, enum keyspace_event events[KEY_EVENTS_MAX])
{
	const struct request *request = write->request;
	const bool is_done = write->status == OP_STATUS_OK;
	/* Its expiry may have passed already. The key is there all the same, and will be reported as expired. */
	const bool is_set = is_done && request->op == OP_SET && write->named == KEY_EVENT_NONE;
	/* Redis deletes the destination first. */
	const bool is_anew = is_done && (write->named == KEY_EVENT_RENAME_TO || write->named == KEY_EVENT_COPY_TO ||
	    write->named == KEY_EVENT_RESTORE);
	uint32_t count = 0;

	if (is_anew || (!write->before && (write->after || is_set)))
		events[count++] = KEY_EVENT_NEW;
	if (is_set) {
		events[count++] = KEY_EVENT_SET;
		if (request->expiry_ms != 0 && !(request->options & REQUEST_KEEP_TTL))
			events[count++] = KEY_EVENT_EXPIRE;
	} else if (write->before && !write->after) {
		events[count++] = write->named;
		if (!key_event_leaves(write->named))
			events[count++] = KEY_EVENT_DEL;
	} else if (is_done && write->after) {
		events[count++] = event_of_change(write);
	}
	return count;
}
