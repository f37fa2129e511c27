#include "serve/redis/run/key_count.h"

#include <stdio.h>

enum { LINE_LEN = 16 };

struct mark {
	uint32_t previous; /* as attempt.last_count */
	int32_t growth;    /* of the database, by the commands before this one */
	uint8_t database;
};
_Static_assert(sizeof(struct mark) <= LINE_LEN, "a mark stands in the place of its line");

enum op_status
key_count_mark(struct attempt *attempt, uint8_t database)
{
	const struct mark mark = { attempt->last_count,
		(int32_t)write_set_growth(attempt->writes, attempt->now, database), database };
	uint8_t *line = writer_take(&attempt->out, LINE_LEN);

	if (!line) {
		attempt->limit = STEP_LIMIT_REPLY;
		return OP_STATUS_OVER_LIMIT;
	}
	memcpy(line, &mark, sizeof mark);
	attempt->last_count = attempt_reply(attempt).len;
	attempt->allowance.left -= WORK_PER_REQUEST + (int64_t)write_set_count(attempt->writes) * WORK_PER_WALKED;
	return allowance_holds(&attempt->allowance) ? OP_STATUS_OK : OP_STATUS_OVER_LIMIT;
}

void
key_count_finish(struct attempt *attempt)
{
	int32_t growth[DATABASE_COUNT] = { 0 };
	bool is_known[DATABASE_COUNT] = { false };
	char text[LINE_LEN + 1];
	struct mark mark;

	for (uint32_t end = attempt->last_count; end != 0; end = mark.previous) {
		uint8_t *line = attempt->out_start + end - LINE_LEN;

		memcpy(&mark, line, sizeof mark);
		if (!is_known[mark.database])
			growth[mark.database] = (int32_t)write_set_growth(attempt->writes, attempt->now, mark.database);
		is_known[mark.database] = true;
		snprintf(text, sizeof text, ":%0*d\r\n", LINE_LEN - 3, mark.growth - growth[mark.database]);
		memcpy(line, text, LINE_LEN);
	}
}
