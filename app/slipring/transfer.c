#include "transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clock.h"

enum { REDRAW_NS = 100000000, BAR_MAX = 40 };

bool
lines_open(struct cli *cli, struct lines *lines, const char *name)
{
	bool standard = strcmp(name, "-") == 0;
	struct stat facts;

	*lines = (struct lines){ .name = standard ? "standard input" : name, .cache = cli->cache,
		.fd = cli->input.is_open ? cli->input.fd : standard ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC),
		.unread_len = cli->input.first_len };
	if (lines->fd < 0)
		return cli_fail(cli, EXIT_USAGE, "%s: %s", name, strerror(errno)) == EXIT_OK;
	if (fstat(lines->fd, &facts) == 0 && S_ISREG(facts.st_mode))
		lines->size = (uint64_t)facts.st_size;
	lines->bytes = cli_alloc(cli, INPUT_SIZE);
	memcpy(lines->bytes, cli->input.first, lines->unread_len);
	lines->input = cli_alloc(cli, TEXTFILE_ROOM(INPUT_SIZE));
	lines->text = cli_alloc(cli, LINE_SIZE_MAX + 1);
	return true;
}

void
lines_close(struct lines *lines)
{
	if (lines->fd != STDIN_FILENO)
		close(lines->fd);
}

/*
 * Reads on. What has been submitted would lie unsent while a pipe keeps us waiting, so
 * it ends first. 0 at the end, and when a signal ends the wait; -1: errno says why.
 */
static ssize_t
read_bytes(struct lines *lines)
{
	struct pollfd input = { lines->fd, POLLIN, 0 };
	const size_t ahead = lines->unread_len;
	ssize_t count;

	lines->unread_len = 0;
	if (poll(&input, 1, 0) == 0) {
		if (ahead > 0)
			return (ssize_t)ahead;
		if (lines->cache)
			slipring_flush(lines->cache);
		if (lines->before_wait)
			lines->before_wait(lines->context);
	}
	do
		count = interrupted() ? 0 : read(lines->fd, lines->bytes + ahead, INPUT_SIZE - ahead);
	while (count < 0 && errno == EINTR);
	return count < 0 ? count : count + (ssize_t)ahead;
}

/* More text. LINE_END: there is none; LINE_BAD tells the problem. */
static enum line
refill(struct lines *lines, char problem[PROBLEM_SIZE])
{
	const char *wrong = NULL;

	lines->begin = lines->end = 0;
	while (lines->end == 0 && !lines->ended && !wrong) {
		ssize_t count = read_bytes(lines);

		if (count < 0) {
			wrong = strerror(errno);
			break;
		}
		if (lines->at == 0)
			wrong = textfile_foreign(lines->bytes, (size_t)count);
		lines->at += (size_t)count;
		lines->ended = count == 0;
		lines->end = textfile_decode(&lines->file, lines->bytes, (size_t)count, lines->ended, lines->input);
		wrong = wrong ? wrong : lines->file.problem;
	}
	if (!wrong)
		return lines->end ? LINE_READ : LINE_END;
	snprintf(problem, PROBLEM_SIZE, "%s", wrong);
	return LINE_BAD;
}

/* The rest of the input up to a newline joins the line. LINE_END: there was no newline. */
static enum line
join(struct lines *lines, char problem[PROBLEM_SIZE])
{
	const char *from = lines->input + lines->begin, *newline = memchr(from, '\n', lines->end - lines->begin);
	size_t count = newline ? (size_t)(newline - from) : lines->end - lines->begin;

	if (count > LINE_SIZE_MAX - lines->len) {
		snprintf(problem, PROBLEM_SIZE, "a line over %d bytes", LINE_SIZE_MAX);
		return LINE_BAD;
	}
	memcpy(lines->text + lines->len, from, count);
	lines->len += count;
	lines->begin += count + (newline != NULL);
	lines->text[lines->len] = '\0';
	return newline ? LINE_READ : LINE_END;
}

enum line
lines_next(struct lines *lines, char problem[PROBLEM_SIZE])
{
	enum line line;

	lines->len = 0;
	lines->number++;
	while ((line = join(lines, problem)) == LINE_END) {
		line = refill(lines, problem);
		if (line == LINE_BAD)
			return LINE_BAD;
		if (line == LINE_END)
			return interrupted() || lines->len == 0 ? LINE_END : LINE_READ;
	}
	return interrupted() ? LINE_END : line;
}

void
progress_start(struct progress *progress, const char *done, bool wanted)
{
	*progress = (struct progress){ .shown = wanted && isatty(STDERR_FILENO), .done = done, .begin_ns = clock_ns() };
}

double
progress_seconds(const struct progress *progress)
{
	return (double)(clock_ns() - progress->begin_ns) / 1e9;
}

static int
columns(void)
{
	struct winsize size;

	return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

double
progress_fraction(uint64_t done, uint64_t total)
{
	return total == 0 ? 0 : done < total ? (double)done / (double)total : 1;
}

static void
draw(const struct progress *progress, uint64_t done, uint64_t total, uint64_t count)
{
	double seconds = progress_seconds(progress);
	int width = columns() - 45 < BAR_MAX ? columns() - 45 : BAR_MAX;
	char figures[80];

	snprintf(figures, sizeof figures, "%llu %s, %.0f/s", (unsigned long long)count, progress->done,
	    seconds > 0 ? (double)count / seconds : 0);
	if (total == 0 || width < 8) {
		fprintf(stderr, "\r%.*s\033[K", columns() - 1, figures);
		return;
	}
	double share = progress_fraction(done, total);
	int full = (int)(share * width);

	fprintf(stderr, "\r[%.*s%*s] %3.0f %%  %s\033[K", full, "########################################", width - full, "",
	    share * 100, figures);
}

void
progress_show(struct progress *progress, uint64_t done, uint64_t total, uint64_t count)
{
	uint64_t now;

	if (!progress->shown)
		return;
	now = clock_ns();
	if (progress->drawn_ns != 0 && now - progress->drawn_ns < REDRAW_NS)
		return;
	progress->drawn_ns = now;
	draw(progress, done, total, count);
}

void
progress_clear(struct progress *progress)
{
	if (progress->shown)
		fprintf(stderr, "\r\033[K");
	progress->drawn_ns = 0;
}

void
progress_end(struct progress *progress)
{
	progress_clear(progress);
	progress->shown = false;
}
