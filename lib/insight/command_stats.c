#include "insight/command_stats.h"

#include <stdatomic.h>

#include "base/check.h"

static uint64_t
read_figure(const uint64_t *figure)
{
	return __atomic_load_n(figure, __ATOMIC_RELAXED);
}

/* Names become fields of INFO and labels of metrics, so any other character than these is replaced. */
static bool
is_plain(uint8_t byte)
{
	return (byte >= '0' && byte <= '9') || ((byte | 32) >= 'a' && (byte | 32) <= 'z') || byte == '-' || byte == '.';
}

/* As in Redis, an error that does not begin with a short word and a blank counts as ERR. */
static void
name_error(struct view error, char name[ERROR_NAME_SIZE])
{
	uint32_t len = 0;

	memset(name, 0, ERROR_NAME_SIZE);
	while (len < error.len && len < ERROR_NAME_SIZE - 1 && error.data[len] != ' ' && error.data[len] != '\r')
		len++;
	if (len == 0 || len == error.len || error.data[len] != ' ')
		error = view_of("ERR", len = 3);
	for (uint32_t i = 0; i < len; i++)
		name[i] = is_plain(error.data[i]) ? (char)error.data[i] : '_';
}

/* Returns `count` if the name is not among the errors. */
static uint32_t
find_error(const struct error_figure *errors, uint32_t count, const char name[ERROR_NAME_SIZE])
{
	uint32_t at = 0;

	while (at < count && memcmp(errors[at].name, name, ERROR_NAME_SIZE) != 0)
		at++;
	return at;
}

void
command_stats_add_error(struct command_stats *stats, struct view error)
{
	const uint32_t count = atomic_load_explicit(&stats->error_count, memory_order_relaxed);
	char name[ERROR_NAME_SIZE];
	uint32_t at;

	counters_bump(&stats->error_replies, 1);
	name_error(error, name);
	at = find_error(stats->errors, count, name);
	if (at == ERROR_NAMES_MAX)
		return;
	counters_bump(&stats->errors[at].count, 1);
	if (at == count) {
		memcpy(stats->errors[at].name, name, ERROR_NAME_SIZE);
		atomic_store_explicit(&stats->error_count, count + 1, memory_order_release);
	}
}

struct command_figures
command_stats_sum(const struct command_stats *workers, uint32_t count, uint32_t verb)
{
	struct command_figures sum = { 0 };

	CHECK(verb < COMMAND_VERBS_MAX);
	for (const struct command_stats *stats = workers; stats < workers + count; stats++) {
		durations_merge(&sum.durations, &stats->commands[verb].durations);
		sum.rejected += read_figure(&stats->commands[verb].rejected);
		sum.failed += read_figure(&stats->commands[verb].failed);
	}
	return sum;
}

uint64_t
command_stats_watching(const struct command_stats *workers, uint32_t count)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < count; i++)
		sum += read_figure(&workers[i].watching);
	return sum;
}

uint64_t
command_stats_error_replies(const struct command_stats *workers, uint32_t count)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < count; i++)
		sum += read_figure(&workers[i].error_replies);
	return sum;
}

uint32_t
command_stats_errors(const struct command_stats *workers, uint32_t count, struct error_figure sums[ERROR_NAMES_MAX])
{
	uint32_t names = 0;

	for (const struct command_stats *stats = workers; stats < workers + count; stats++) {
		const struct error_figure *end =
		    stats->errors + atomic_load_explicit(&stats->error_count, memory_order_acquire);

		for (const struct error_figure *error = stats->errors; error < end; error++) {
			const uint32_t at = find_error(sums, names, error->name);

			if (at == ERROR_NAMES_MAX)
				continue;
			if (at == names) {
				memcpy(sums[names].name, error->name, ERROR_NAME_SIZE);
				sums[names++].count = 0;
			}
			sums[at].count += read_figure(&error->count);
		}
	}
	return names;
}
