#include "serve/redis/run/correction.h"

#include <stdio.h>

#include "proto/resp/delegate/changed_keys.h"

enum { LINE_LEN = 16, WORK_PER_WRITTEN = 128 };

struct mark {
	uint32_t previous; /* as attempt.last_mark */
	int32_t growth;    /* for a count: of the database, by the commands before this one */
	uint32_t written;  /* for keys: how many those commands have written; the type of each follows the mark */
	uint8_t database;
	bool is_count;
};
_Static_assert(sizeof(struct mark) <= LINE_LEN, "a mark stands in the place of its line");

static bool
charge(struct attempt *attempt, int64_t work)
{
	attempt->allowance.left -= work;
	return allowance_holds(&attempt->allowance);
}

static enum op_status
exceed_reply(struct attempt *attempt)
{
	attempt->limit = STEP_LIMIT_REPLY;
	return OP_STATUS_OVER_LIMIT;
}

static uint8_t
type_or_none(const struct item *item)
{
	return item ? (uint8_t)serve_type_of(item) : (uint8_t)CHANGED_KEY_MISSING;
}

/* --- marking ---------------------------------------------------------------------------------- */

static void
put_mark(struct attempt *attempt, struct mark mark)
{
	uint8_t *line = writer_take(&attempt->out, LINE_LEN);

	mark.previous = attempt->last_mark;
	if (line)
		memcpy(line, &mark, sizeof mark);
	attempt->last_mark = attempt_reply(attempt).len;
}

static enum op_status
end_mark(struct attempt *attempt, int64_t work)
{
	if (attempt->out.failed)
		return exceed_reply(attempt);
	return charge(attempt, WORK_PER_REQUEST + work) ? OP_STATUS_OK : OP_STATUS_OVER_LIMIT;
}

enum op_status
correction_mark_count(struct attempt *attempt, uint8_t database)
{
	put_mark(attempt, (struct mark){ .growth = (int32_t)write_set_growth(attempt->writes, database),
	    .database = database, .is_count = true });
	return end_mark(attempt, (int64_t)write_set_count(attempt->writes) * WORK_PER_WALKED);
}

enum op_status
correction_mark_keys(struct attempt *attempt, uint8_t database)
{
	const uint32_t written = write_set_count(attempt->writes);

	put_mark(attempt, (struct mark){ .written = written, .database = database });
	for (uint32_t i = 0; i < written; i++) {
		writer_u8(&attempt->out, type_or_none(write_set_written(attempt->writes, attempt->now, i).after));
		if (!charge(attempt, WORK_PER_WRITTEN))
			return OP_STATUS_OVER_LIMIT;
	}
	writer_bytes(&attempt->out, "\r\n", 2);
	return end_mark(attempt, 0);
}

/* --- finishing -------------------------------------------------------------------------------- */

static void
fill_line(uint8_t *line, char type, int32_t number)
{
	char text[LINE_LEN + 1];

	snprintf(text, sizeof text, "%c%0*d\r\n", type, LINE_LEN - 3, number);
	memcpy(line, text, LINE_LEN);
}

/* Appends the keys that have changed since the mark to the reply. Returns false if the attempt's work is used up. */
static ON_WORKER bool
append_changes(struct attempt *attempt, const struct mark *mark, const uint8_t *types)
{
	for (uint32_t i = 0; i < write_set_count(attempt->writes); i++) {
		const struct written_key written = write_set_written(attempt->writes, attempt->now, i);
		const uint8_t before = i < mark->written ? types[i] : type_or_none(written.before);
		const uint8_t after = type_or_none(written.after);

		if (before != after && key_database(written.key) == mark->database)
			changed_key_put(&attempt->out, (struct changed_key){ key_name(written.key), before, after });
		if (!charge(attempt, WORK_PER_WRITTEN))
			return false;
	}
	return true;
}

/* The changes are composed behind the reply, and then take the place of the types. Earlier marks do not move. */
static ON_WORKER enum op_status
fill_keys(struct attempt *attempt, const struct mark *mark, uint8_t *line)
{
	uint8_t *const types = line + LINE_LEN, *const rest = types + mark->written, *const end = attempt->out.at;
	const size_t rest_len = (size_t)(end - rest);
	size_t len;

	if (!append_changes(attempt, mark, types))
		return OP_STATUS_OVER_LIMIT;
	len = (size_t)(attempt->out.at - end);
	if (attempt->out.failed || len > CHANGED_KEYS_LEN_MAX || !writer_take(&attempt->out, len))
		return exceed_reply(attempt);
	memmove(types + len, rest, rest_len + len);
	attempt->out.at = types + len + rest_len;
	memcpy(types, attempt->out.at, len);
	fill_line(line, '$', (int32_t)len);
	return charge(attempt, (int64_t)(rest_len + len)) ? OP_STATUS_OK : OP_STATUS_OVER_LIMIT;
}

enum op_status
correction_finish(struct attempt *attempt)
{
	int32_t growth[DATABASE_COUNT] = { 0 };
	bool is_known[DATABASE_COUNT] = { false };
	enum op_status status = OP_STATUS_OK;
	struct mark mark;

	for (uint32_t end = attempt->last_mark; end != 0 && status == OP_STATUS_OK; end = mark.previous) {
		uint8_t *line = attempt->out_start + end - LINE_LEN;

		memcpy(&mark, line, sizeof mark);
		if (!mark.is_count) {
			status = fill_keys(attempt, &mark, line);
			continue;
		}
		if (!is_known[mark.database])
			growth[mark.database] = (int32_t)write_set_growth(attempt->writes, mark.database);
		is_known[mark.database] = true;
		fill_line(line, ':', mark.growth - growth[mark.database]);
	}
	return status;
}
