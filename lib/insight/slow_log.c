#include "insight/slow_log.h"

#include "base/check.h"

enum { LENGTH_LEN = sizeof(uint16_t) };

_Static_assert(RECORD_SIZE <= UINT16_MAX, "a length has two bytes");

static uint32_t
len_before_wrap(uint64_t position, uint32_t len)
{
	const uint32_t left = SLOW_LOG_SIZE - (uint32_t)(position % SLOW_LOG_SIZE);

	return len < left ? len : left;
}

static void
append(struct slow_log *log, const void *bytes, uint32_t len)
{
	const uint32_t first = len_before_wrap(log->end, len);

	memcpy(log->bytes + log->end % SLOW_LOG_SIZE, bytes, first);
	memcpy(log->bytes, (const uint8_t *)bytes + first, len - first);
	log->end += len;
}

static void
copy_out(const struct slow_log *log, uint64_t position, void *room, uint32_t len)
{
	const uint32_t first = len_before_wrap(position, len);

	CHECK(position >= log->begin && position + len <= log->end);
	memcpy(room, log->bytes + position % SLOW_LOG_SIZE, first);
	memcpy((uint8_t *)room + first, log->bytes, len - first);
}

static void
drop_oldest(struct slow_log *log, uint64_t count_max, uint32_t bytes_wanted)
{
	while (log->count > count_max || log->end - log->begin + bytes_wanted > SLOW_LOG_SIZE) {
		uint16_t len;

		copy_out(log, log->begin, &len, LENGTH_LEN);
		log->begin += len + 2u * LENGTH_LEN;
		log->count--;
	}
}

void
slow_log_add(struct slow_log *log, struct command_record *record, uint64_t count_max)
{
	uint8_t bytes[RECORD_SIZE];
	uint16_t len;

	spin_lock(&log->lock);
	record->id = log->next_id++;
	len = (uint16_t)record_encode(record, bytes).len;
	drop_oldest(log, count_max, len + 2u * LENGTH_LEN);
	append(log, &len, LENGTH_LEN);
	append(log, bytes, len);
	append(log, &len, LENGTH_LEN);
	log->count++;
	drop_oldest(log, count_max, 0);
	spin_unlock(&log->lock);
}

uint64_t
slow_log_trim(struct slow_log *log, uint64_t count_max)
{
	uint64_t count;

	spin_lock(&log->lock);
	drop_oldest(log, count_max, 0);
	count = log->count;
	spin_unlock(&log->lock);
	return count;
}

bool
slow_log_previous(struct slow_log *log, uint64_t *position, struct command_record *record)
{
	uint8_t bytes[RECORD_SIZE];
	struct reader in;
	uint16_t len = 0;

	spin_lock(&log->lock);
	if (*position == SLOW_LOG_NEWEST)
		*position = log->end;
	if (*position > log->begin) {
		copy_out(log, *position - LENGTH_LEN, &len, LENGTH_LEN);
		*position -= len + 2u * LENGTH_LEN;
		CHECK(len <= sizeof bytes);
		copy_out(log, *position + LENGTH_LEN, bytes, len);
	}
	spin_unlock(&log->lock);
	in = reader_of(bytes, len);
	return record_read(&in, record);
}
