/* Redis' RDB format (lib/rdb): payloads that Valkey 9.1 has dumped, our own payloads, and files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rdb/crc64.h"
#include "rdb/file.h"
#include "rdb/write.h"

#define TEXT(view) (int)(view).len, (const char *)(view).data
#define ID(id) (unsigned)(id).ms, (unsigned)(id).sequence

static const char *const dumps[][2] = {
	{ "00c1d4fe500009ee4fb260ecb9da", "-300;" },
	{ "00c30a2802616261e01a010161625000380d25a59960a442", "abababababababababababababababababababab;" },
	{ "0b10040000000200000090eefeff0100000050005b8bcc78c7bd8bf1", "-70000;1;" },
	{ "140c0c00000002008161020701ff5000027b42880d8b2c8b", "a;7;" },
	{ "12010222220000000600816102dffb02f1881303f2a0860104f40000000000010000098001ff500084a0920b8fbf9e74",
		"a;-5;5000;100000;1099511627776;;" },
	{ "1118180000000400816202842d696e660581610283312e3504ff5000ada975f3e59b2075", "b -inf;a 1.5;" },
	{ "1012120000000400816602817602816e020c01ff5000ce1c5d104d09ee80", "fv;n12;" },
	{ "16010166017600d8c32cbb0300005000567f9c2f2a89e8b2", "fv until 4102444800000;" },
	{ "150110000000000000000100000000000000013e3e0000001800020101010101816602000102010001000181610204010301000101"
	  "01816202040100010401dfff02020181670281630281680204010801ff0205000101010203010167010181ffffffffffffffff0100"
	  "00000000000001000000000000000151857fd5a20100000101016351857fd5a201000051857fd5a201000001000000000000000100"
	  "000000000000015000563af903bf846098",
		"1-1 f a;5-0 g c h 4;last 5-0 deleted 1-2 added 3;group g 1-1;consumer c;pending 1-1;" },
};

static uint8_t bytes[1 << 17];
static char shown[1 << 17];

static void
show_element(FILE *out, enum value_type type, const struct rdb_element *e)
{
	if (e->part == RDB_MEMBER) {
		fprintf(out, "%.*s", TEXT(e->field.element.member));
		if (type == TYPE_HASH)
			fprintf(out, "%.*s", TEXT(e->field.value));
		if (type == TYPE_SORTED_SET)
			fprintf(out, " %g", e->field.element.score);
		if (e->date_ms != 0)
			fprintf(out, " until %llu", (unsigned long long)e->date_ms);
	} else if (e->part == RDB_ENTRY) {
		fprintf(out, "%u-%u", ID(e->id));
		for (uint32_t i = 0; i < 2 * e->field_count; i++)
			fprintf(out, " %.*s", TEXT(e->fields[i]));
	} else if (e->part == RDB_STATE) {
		fprintf(out, "last %u-%u deleted %u-%u added %u", ID(e->state.last_id), ID(e->state.max_deleted),
		    (unsigned)e->state.added);
	} else if (e->part == RDB_GROUP) {
		fprintf(out, "group %.*s %u-%u", TEXT(e->group.name), ID(e->group.last_id));
	} else if (e->part == RDB_CONSUMER) {
		fprintf(out, "consumer %.*s", TEXT(e->consumer.name));
	} else {
		fprintf(out, "pending %u-%u", ID(e->pending.id));
	}
	fputc(';', out);
}

/* Reads a value, and leaves its elements in `shown`. */
static enum rdb_fault
show(struct rdb_input *input, uint32_t form, uint32_t version)
{
	FILE *out = fmemopen(shown, sizeof shown, "w");
	struct rdb_value value = { 0 };
	struct rdb_element element;

	if (rdb_value_open(&value, input, form, version))
		while (rdb_value_next(&value, &element))
			show_element(out, value.type, &element);
	rdb_value_deinit(&value);
	fclose(out);
	return input->fault;
}

/* The same for the payload in `bytes`, whose value is cut short by `cut` bytes. */
static enum rdb_fault
show_payload(size_t len, size_t cut)
{
	struct rdb_input input = { .at = bytes + 1, .end = bytes + len - RDB_FOOTER_LEN - cut };

	assert_true(rdb_crc64(0, bytes, len - RDB_CRC_LEN) == load_le64(bytes + len - RDB_CRC_LEN));
	assert_true(show(&input, bytes[0], load_le16(bytes + len - RDB_FOOTER_LEN)) || input.at == input.end);
	return input.fault;
}

static const char *
finish_and_show(struct writer *out)
{
	rdb_write_footer(out, bytes, 0, rdb_version_of(bytes[0]));
	assert_false(out->failed);
	assert_int_equal(show_payload((size_t)(out->at - bytes), 0), RDB_SOUND);
	return shown;
}

static void
the_dumps_of_valkey_are_read_and_no_part_of_them_is(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof dumps / sizeof *dumps; i++) {
		size_t len = 0;

		for (const char *hex = dumps[i][0]; *hex; hex += 2)
			bytes[len++] = (uint8_t)strtoul((char[]){ hex[0], hex[1], 0 }, NULL, 16);
		assert_int_equal(show_payload(len, 0), RDB_SOUND);
		assert_string_equal(shown, dumps[i][1]);
		for (size_t cut = 1; cut < len - RDB_FOOTER_LEN; cut++)
			assert_int_equal(show_payload(len, cut), RDB_TRUNCATED);
	}
}

static void
a_length_takes_its_shortest_form(void **state)
{
	static const uint64_t cases[][2] = { { 63, 1 }, { 64, 2 }, { 16383, 2 }, { 16384, 5 }, { UINT32_MAX, 5 },
		{ 1ull << 32, 9 } };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct writer out = writer_of(bytes, sizeof bytes);

		rdb_write_length(&out, cases[i][0]);
		assert_int_equal(out.at - bytes, cases[i][1]);
		assert_int_equal(rdb_read_length(&(struct rdb_input){ .at = bytes, .end = out.at }), cases[i][0]);
	}
}

static void
written_collections_are_read_back(void **state)
{
	static const struct { uint32_t type, version, date_ms; const char *text; } cases[] = {
		{ TYPE_LIST, 9, 0, "m;" }, { TYPE_SET, 9, 0, "m;" }, { TYPE_SORTED_SET, 9, 0, "m -0.25;" },
		{ TYPE_HASH, 9, 0, "mv;" }, { TYPE_HASH, RDB_VERSION_REDIS_7_4, 77, "mv until 77;" },
		{ TYPE_HASH, RDB_VERSION_VALKEY_9, 77, "mv until 77;" } };
	const struct paged_element field = { { .member = view_text("m"), .score = -0.25 }, view_text("v"), NULL };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct writer out = writer_of(bytes, sizeof bytes);
		const enum rdb_form form = rdb_form_for(cases[i].type, cases[i].date_ms != 0, cases[i].version);

		assert_true(rdb_version_of(form) <= cases[i].version);
		rdb_write_head(&out, form, 1);
		rdb_write_member(&out, form, &field, cases[i].date_ms);
		assert_string_equal(finish_and_show(&out), cases[i].text);
	}
}

static void
a_streams_values_are_read_back_at_each_boundary_of_a_listpack(void **state)
{
	static const uint32_t lens[] = { 0, 63, 64, 125, 126, 4095, 4096, RDB_PADDED_TEXT_LEN, 16379 };
	static char value[16379], expected[sizeof shown];
	const struct xid first = { 1, 9 }, last = { 70000, 0 };

	(void)state;
	memset(value, 'v', sizeof value);
	for (size_t i = 0; i < 2 * (sizeof lens / sizeof *lens); i++) {
		const struct view fields[] = { view_text("f"), view_of(value, lens[i / 2]), view_text("g") };
		struct writer out = writer_of(bytes, sizeof bytes);
		struct rdb_node node = { 0 };

		rdb_write_head(&out, RDB_FORM_STREAM_3, 1);
		rdb_write_entry(&out, &node, first, fields, 1, i % 2);
		rdb_write_entry(&out, &node, last, fields + 1, 1, i % 2);
		rdb_end_node(&out, &node);
		rdb_write_state(&out, &(struct rdb_stream_state){ last, XID_MIN, 2 }, 2, first, 0);
		snprintf(expected, sizeof expected, "1-9 f %.*s;70000-0 %.*s g;last 70000-0 deleted 0-0 added 2;",
		    TEXT(fields[1]), TEXT(fields[1]));
		assert_string_equal(finish_and_show(&out), expected);
	}
}

/* A property, database 3, a key that expires at 258 ms, and a ziplist with "a" and 4. */
static const char file_text[] = "REDIS0009\xfa\1p\1q\xfe\3\xfc\2\1\0\0\0\0\0\0\0\1k\1v"
    "\x0a\1l\x10\x10\0\0\0\x0d\0\0\0\2\0\0\1a\3\xf5\xff" "\xff";
enum { FILE_LEN = sizeof file_text - 1 + RDB_CRC_LEN };

static bool
add_one_byte(struct rdb_input *input)
{
	return input->end < bytes + FILE_LEN && ++input->end;
}

static struct rdb_input
fresh_file(void)
{
	memcpy(bytes, file_text, sizeof file_text);
	store_le64(bytes + FILE_LEN - RDB_CRC_LEN, rdb_crc64(0, bytes, FILE_LEN - RDB_CRC_LEN));
	return (struct rdb_input){ .at = bytes, .end = bytes, .refill = add_one_byte };
}

static void
a_file_may_arrive_byte_by_byte(void **state)
{
	struct rdb_input input = fresh_file();
	struct rdb_file file;

	(void)state;
	assert_true(rdb_file_open(&file, &input) && rdb_file_next(&file) == RDB_KEY);
	assert_true(view_equal(file.name, view_text("k")) && file.expires && file.expiry_ms == 258);
	show(&input, file.form, file.version);
	assert_string_equal(shown, "v;");
	assert_true(rdb_file_next(&file) == RDB_KEY && !file.expires && file.database == 3);
	show(&input, file.form, file.version);
	assert_string_equal(shown, "a;4;");
	assert_true(rdb_file_next(&file) == RDB_END && rdb_is_sound(&input));
	rdb_file_close(&file);
}

static void
each_flipped_bit_of_a_file_is_noticed(void **state)
{
	(void)state;
	for (uint32_t bit = 0; bit < 8 * FILE_LEN; bit++) {
		struct rdb_input input = fresh_file();
		struct rdb_file file;

		bytes[bit / 8] ^= 1 << bit % 8;
		rdb_file_open(&file, &input);
		for (enum rdb_record record; (record = rdb_file_next(&file)) != RDB_END;)
			if (record == RDB_KEY)
				show(&input, file.form, file.version);
		rdb_file_close(&file);
		assert_false(rdb_is_sound(&input));
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_dumps_of_valkey_are_read_and_no_part_of_them_is),
		cmocka_unit_test(a_length_takes_its_shortest_form),
		cmocka_unit_test(written_collections_are_read_back),
		cmocka_unit_test(a_streams_values_are_read_back_at_each_boundary_of_a_listpack),
		cmocka_unit_test(a_file_may_arrive_byte_by_byte),
		cmocka_unit_test(each_flipped_bit_of_a_file_is_noticed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
