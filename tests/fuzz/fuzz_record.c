/*
 * Fuzzes the parser of export files, one line at a time. No input may crash it, a refused line gets a one-line error,
 * and a parsed record survives writing and parsing again.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/slipring/transfer.h"
#include "base/check.h"

static void
read_back(const struct record *record)
{
	struct record again;
	char problem[PROBLEM_SIZE], *line = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&line, &len);

	CHECK(out && record_write(out, record));
	CHECK(fclose(out) == 0 && len > 0 && line[len - 1] == '\n');
	CHECK(record_parse(line, len - 1, &again, problem));
	CHECK(again.key_len == record->key_len && memcmp(again.key, record->key, record->key_len) == 0);
	CHECK(again.value_len == record->value_len && memcmp(again.value, record->value, record->value_len) == 0);
	CHECK(again.flags == record->flags && again.ttl_ms == record->ttl_ms);
	CHECK(again.expires_at_ms == record->expires_at_ms);
	free(again.value);
	free(line);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct record record;
	char problem[PROBLEM_SIZE] = "";

	if (memchr(data, '\n', size))
		return 0; /* that is more than a line */
	if (record_parse((const char *)data, size, &record, problem)) {
		read_back(&record);
		free(record.value);
	} else {
		CHECK(problem[0] && !strchr(problem, '\n'));
	}
	return 0;
}
