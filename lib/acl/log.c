#include "acl/log.h"

#include "base/check.h"

enum { MERGED_AMONG = 10, MERGED_WITHIN_MS = 60000 };

const char *
acl_reason_name(enum acl_reason reason)
{
	static const char *const names[ACL_REASON_COUNT] = { [ACL_LOGIN] = "auth", [ACL_COMMAND] = "command",
		[ACL_KEY] = "key", [ACL_CHANNEL] = "channel", [ACL_DATABASE] = "database" };

	CHECK(reason != ACL_ALLOWED && reason < ACL_REASON_COUNT);
	return names[reason];
}

static uint16_t
keep(uint8_t *room, uint32_t size, struct view text)
{
	const uint32_t len = text.len < size ? text.len : size;

	if (len > 0)
		memcpy(room, text.data, len);
	return (uint16_t)len;
}

static bool
repeats(const struct acl_log_entry *entry, const struct acl_log_entry *earlier)
{
	return entry->reason == earlier->reason && entry->context == earlier->context &&
	    entry->updated_ms <= earlier->updated_ms + MERGED_WITHIN_MS &&
	    view_equal(view_of(entry->object, entry->object_len), view_of(earlier->object, earlier->object_len)) &&
	    view_equal(view_of(entry->user, entry->user_len), view_of(earlier->user, earlier->user_len));
}

/* The position whose entry is to be replaced. Gives the new entry its id. */
static uint32_t
find_position(struct acl_log *log, struct acl_log_entry *entry)
{
	for (uint32_t position = 0; position < log->count && position < MERGED_AMONG; position++) {
		const struct acl_log_entry *earlier = &log->entries[log->order[position]];

		if (repeats(entry, earlier)) {
			entry->id = earlier->id;
			entry->count += earlier->count;
			entry->created_ms = earlier->created_ms;
			return position;
		}
	}
	entry->id = log->next_id++;
	if (log->count < ACL_LOG_MAX) {
		log->order[log->count] = (uint8_t)log->count;
		log->count++;
	}
	return log->count - 1;
}

void
acl_log_add(struct acl_log *log, uint64_t date_ms, struct acl_denial denial, enum acl_context context,
    struct view user, struct view client)
{
	struct acl_log_entry entry = { .count = 1, .created_ms = date_ms, .updated_ms = date_ms,
		.reason = (uint8_t)denial.reason, .context = (uint8_t)context };
	uint32_t position;
	uint8_t index;

	CHECK(denial.reason != ACL_ALLOWED);
	entry.object_len = keep(entry.object, sizeof entry.object, denial.object);
	entry.user_len = keep(entry.user, sizeof entry.user, user);
	entry.client_len = keep(entry.client, sizeof entry.client, client);
	log->totals[denial.reason]++;
	spin_lock(&log->lock);
	position = find_position(log, &entry);
	index = log->order[position];
	memmove(log->order + 1, log->order, position);
	log->order[0] = index;
	log->entries[index] = entry;
	spin_unlock(&log->lock);
}

bool
acl_log_read(struct acl_log *log, uint32_t position, struct acl_log_entry *entry)
{
	bool exists;

	spin_lock(&log->lock);
	exists = position < log->count;
	if (exists)
		*entry = log->entries[log->order[position]];
	spin_unlock(&log->lock);
	return exists;
}

void
acl_log_clear(struct acl_log *log)
{
	spin_lock(&log->lock);
	log->count = 0;
	spin_unlock(&log->lock);
}
