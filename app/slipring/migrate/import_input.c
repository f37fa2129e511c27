#include "slipring/migrate/import_input.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "rdb/file.h"
#include "slipring/migrate/migrate.h"

enum { READ_LEN = 1 << 20, PACKED_LEN = 64 << 10, GZIP_WINDOW_BITS = 16 + MAX_WBITS };

enum kind { KIND_RDB, KIND_GZIP, KIND_APPEND_ONLY, KIND_OTHER, KIND_UNDECIDED };

/* --- what a file is --------------------------------------------------------------------------- */

/* A log begins with SELECT or a time stamp, and the manifest of an appendonlydir with a file's name. */
static enum kind
kind_of(struct view first)
{
	static const struct {
		const char *text;
		enum kind kind;
	} beginnings[] = { { "REDIS", KIND_RDB }, { "VALKEY", KIND_RDB }, { "\x1f\x8b", KIND_GZIP },
		{ "*2\r\n", KIND_APPEND_ONLY }, { "#TS:", KIND_APPEND_ONLY }, { "file ", KIND_APPEND_ONLY } };

	for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++) {
		if (view_begins_with(first, view_text(beginnings[i].text)))
			return beginnings[i].kind;
		if (view_begins_with(view_text(beginnings[i].text), first))
			return KIND_UNDECIDED;
	}
	return KIND_OTHER;
}

static bool
is_folder(int fd)
{
	struct stat facts;

	return fstat(fd, &facts) == 0 && S_ISDIR(facts.st_mode);
}

bool
import_is_rdb(struct cli *cli, const char *name)
{
	struct cli_input *file = &cli->input;
	enum kind kind = KIND_UNDECIDED;
	ssize_t got = 0;

	file->fd = strcmp(name, "-") == 0 ? STDIN_FILENO : open(name, O_RDONLY | O_CLOEXEC);
	file->is_open = file->fd >= 0;
	if (!file->is_open)
		return false;
	while (kind == KIND_UNDECIDED && file->first_len < sizeof file->first &&
	    (got = read(file->fd, file->first + file->first_len, 1)) == 1)
		kind = kind_of(view_of(file->first, ++file->first_len));
	if (file->first_len > 0)
		return cli->rdb || kind < KIND_OTHER;
	/* A failed backup leaves an empty file. But an export of no keys does too, and may be imported. */
	if (cli->rdb || cli->node_url || cli->dry_run || cli->skip_unsupported || is_folder(file->fd) ||
	    fnmatch("*.@(rdb|aof|gz)", name, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
		return true;
	if (got == 0)
		cli_warn("the input is empty. If it should be an RDB file, --rdb makes that an error");
	return false;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* `size` is more than the bytes that have told the file's kind. */
static size_t
read_stored(struct import_input *input, uint8_t *room, size_t size)
{
	ssize_t got;

	if (input->read_len < input->file->first_len) {
		memcpy(room, input->file->first, input->file->first_len);
		return input->read_len = input->file->first_len;
	}
	do
		got = interrupted() ? 0 : read(input->file->fd, room, size);
	while (got < 0 && errno == EINTR);
	if (got < 0) {
		input->problem = strerror(errno);
		return 0;
	}
	input->read_len += (size_t)got;
	return (size_t)got;
}

/* A file may have several members, each with its own checksum. Padding with zeros may follow them. */
static size_t
read_gzip(struct import_input *input, uint8_t *room)
{
	z_stream *gzip = &input->gzip;

	gzip->next_out = room;
	gzip->avail_out = READ_LEN;
	while (gzip->avail_out == READ_LEN && !input->problem) {
		int result;

		if (gzip->avail_in == 0) {
			gzip->next_in = buffer_room(&input->packed, PACKED_LEN);
			gzip->avail_in = (uint32_t)read_stored(input, gzip->next_in, PACKED_LEN);
		}
		if (!input->is_within_member && gzip->avail_in == 0)
			break;
		if (!input->is_within_member && *gzip->next_in == 0) {
			gzip->next_in++;
			gzip->avail_in--;
			continue;
		}
		result = inflate(gzip, Z_NO_FLUSH);
		input->is_within_member = result != Z_STREAM_END;
		if (result == Z_STREAM_END)
			inflateReset(gzip);
		else if (result != Z_OK && !input->problem)
			input->problem = result == Z_BUF_ERROR ? "the gzip file is cut off" :
			    result == Z_MEM_ERROR ? strerror(ENOMEM) : "the gzip file is damaged";
	}
	return input->problem ? 0 : READ_LEN - gzip->avail_out;
}

static bool
read_more(struct rdb_input *rdb)
{
	struct import_input *input = (struct import_input *)(void *)rdb;
	struct buffer *plain = &input->plain;
	uint8_t *room;
	size_t got;

	plain->len = (size_t)(rdb->end - rdb->at);
	memmove(plain->bytes, rdb->at, plain->len);
	room = buffer_room(plain, READ_LEN);
	got = input->is_gzip ? read_gzip(input, room) : read_stored(input, room, READ_LEN);
	plain->len += got;
	input->plain_len += got;
	rdb->at = plain->bytes;
	rdb->end = plain->bytes + plain->len;
	return got > 0;
}

static void
begin_reading(struct import_input *input)
{
	input->read_len = input->plain_len = input->plain.len = 0;
	buffer_room(&input->plain, READ_LEN);
	input->rdb = (struct rdb_input){ input->plain.bytes, input->plain.bytes, .refill = read_more };
}

const char *
import_input_open(struct import_input *input, const struct cli_input *file)
{
	struct stat facts;
	enum kind kind;

	*input = (struct import_input){ .file = file,
		.is_gzip = kind_of(view_of(file->first, file->first_len)) == KIND_GZIP };
	if (is_folder(file->fd))
		return "Is a directory. Name a file, but none of an appendonlydir, where each has only a part. "
		    APPEND_ONLY_ADVICE;
	if (fstat(file->fd, &facts) == 0 && S_ISREG(facts.st_mode)) {
		input->start = (uint64_t)lseek(file->fd, 0, SEEK_CUR) - file->first_len;
		input->size = (uint64_t)facts.st_size - input->start;
	}
	if (input->is_gzip && inflateInit2(&input->gzip, GZIP_WINDOW_BITS) != Z_OK)
		return strerror(ENOMEM);
	begin_reading(input);
	while (input->plain.len < RDB_HEADER_LEN && read_more(&input->rdb))
		;
	kind = kind_of(buffer_view(&input->plain));
	if (input->problem || kind == KIND_RDB)
		return input->problem;
	if (input->plain.len == 0)
		return "the input is empty, which no RDB file is. Check the command that has made it";
	if (kind == KIND_APPEND_ONLY)
		return "this is an append-only file of Redis, or the manifest of such files. " APPEND_ONLY_ADVICE;
	return input->is_gzip ? "this is no RDB file, and is compressed with gzip; unpack it first (gunzip)" :
	    "this is no RDB file";
}

/* The first pass has read to the end, so the decompressor is between members. */
void
import_input_rewind(struct import_input *input)
{
	CHECK(input->size > 0 && !input->is_within_member);
	lseek(input->file->fd, (off_t)(input->start + input->file->first_len), SEEK_SET);
	begin_reading(input);
}

uint64_t
import_input_position(const struct import_input *input)
{
	return input->plain_len - (uint64_t)(input->rdb.end - input->rdb.at);
}

void
import_input_close(struct import_input *input)
{
	if (input->is_gzip)
		inflateEnd(&input->gzip);
	buffer_free(&input->plain);
	buffer_free(&input->packed);
}
