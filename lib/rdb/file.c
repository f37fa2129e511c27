#include "rdb/file.h"

/* The version that the first RDB_HEADER_LEN bytes name, or 0 if they are no header. */
static uint32_t
header_version(const uint8_t *bytes)
{
	const uint32_t name_len = memcmp(bytes, "REDIS", 5) == 0 ? 5 : memcmp(bytes, "VALKEY", 6) == 0 ? 6 : 0;
	uint32_t version = 0;

	for (uint32_t i = name_len; i < RDB_HEADER_LEN; i++) {
		if (name_len == 0 || bytes[i] < '0' || bytes[i] > '9')
			return 0;
		version = 10 * version + (bytes[i] - '0');
	}
	return version;
}

bool
rdb_file_open(struct rdb_file *file, struct rdb_input *input)
{
	*file = (struct rdb_file){ .input = input, .name = view_text("") };
	rdb_input_crc(input); /* it begins here */
	file->version = header_version(rdb_read_fixed(input, RDB_HEADER_LEN));
	if (file->version == 0)
		rdb_malformed(input, "it does not begin like an RDB file");
	else if (file->version < RDB_VERSION_FIRST)
		rdb_fail(input, RDB_UNKNOWN);
	return rdb_is_sound(input);
}

void
rdb_file_close(struct rdb_file *file)
{
	rdb_release(file->input, &file->buffer);
}

/* A server with `rdbchecksum no` writes 0. */
static void
check_crc(struct rdb_input *input)
{
	const uint64_t crc = rdb_input_crc(input), stored = load_le64(rdb_read_fixed(input, RDB_CRC_LEN));

	if (stored != 0 && stored != crc)
		rdb_malformed(input, "its checksum is wrong");
}

/* A library begins with a line like "#!lua name=mine". */
static struct view
library_name(struct view source)
{
	uint32_t start = 0, end;

	for (end = 0; end < source.len && source.data[end] != '\n'; end++)
		if (source.data[end] == '=')
			start = end + 1;
	return view_of(source.data + start, end - start);
}

static void
read_property(struct rdb_file *file)
{
	const bool is_about_aof = view_equal(rdb_read_string(file->input, &file->buffer), view_text("aof-base"));

	if (view_equal(rdb_read_string(file->input, &file->buffer), view_text("1")) && is_about_aof)
		file->is_aof_base = true;
}

static bool
is_enterprise_opcode(uint32_t opcode)
{
	return opcode == RDB_OPCODE_ENTERPRISE_IDLE || opcode == RDB_OPCODE_ENTERPRISE_SLOT;
}

static void
read_opcode(struct rdb_file *file)
{
	struct rdb_input *input = file->input;
	const uint32_t opcode = file->form;

	if (opcode == RDB_OPCODE_EXPIRY_MS || opcode == RDB_OPCODE_EXPIRY_S) {
		file->expires = true;
		file->expiry_ms = opcode == RDB_OPCODE_EXPIRY_MS ? rdb_signed(rdb_read_fixed(input, 8), 8) :
		    1000 * rdb_signed(rdb_read_fixed(input, 4), 4);
	} else if (opcode == RDB_OPCODE_DATABASE) {
		file->database = rdb_read_length(input);
	} else if (opcode == RDB_OPCODE_FREQUENCY) {
		rdb_read_fixed(input, 1);
	} else if (opcode == RDB_OPCODE_PROPERTY) {
		read_property(file);
	} else if (opcode == RDB_OPCODE_IDLE || is_enterprise_opcode(opcode)) {
		rdb_read_length(input);
	} else if (opcode == RDB_OPCODE_TABLE_SIZES || opcode == RDB_OPCODE_SLOT_INFO) {
		for (uint32_t i = opcode == RDB_OPCODE_TABLE_SIZES ? 2 : 3; i > 0; i--)
			rdb_read_length(input);
	} else {
		rdb_fail(input, RDB_UNKNOWN);
	}
}

static enum rdb_record
read_record(struct rdb_file *file)
{
	struct rdb_input *input = file->input;

	while (rdb_is_sound(input)) {
		file->form = *rdb_read_fixed(input, 1);
		input->passed_len = 0;
		if (file->form < RDB_OPCODE_FIRST && !is_enterprise_opcode(file->form)) {
			file->name = rdb_read_string(input, &file->buffer);
			if (!rdb_is_sound(input) && !rdb_form_is_known(file->form, file->version))
				input->fault = RDB_UNKNOWN; /* the number may be an opcode, which no name follows */
			return RDB_KEY;
		}
		switch (file->form) {
		case RDB_OPCODE_END:
			check_crc(input);
			return RDB_END;
		case RDB_OPCODE_FUNCTIONS:
			file->name = library_name(rdb_read_string(input, &file->buffer));
			return RDB_FUNCTIONS;
		case RDB_OPCODE_MODULE_DATA:
			rdb_pass_module(input, &file->buffer, file->module);
			file->name = view_text(file->module);
			return RDB_MODULE_DATA;
		default:
			read_opcode(file);
		}
	}
	return RDB_END;
}

enum rdb_record
rdb_file_next(struct rdb_file *file)
{
	enum rdb_record record;

	file->expires = false;
	file->name = view_text("");
	record = read_record(file);
	file->name_len = file->name.len + file->input->passed_len;
	return rdb_is_sound(file->input) ? record : RDB_END;
}
