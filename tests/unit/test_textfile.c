/* Unit tests of lib/base/textfile: one text, saved in all the ways that editors have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/textfile.h"

#define BYTES(text) (text), sizeof(text) - 1

struct saved {
	const char *bytes;
	size_t len;
	const char *text;
	size_t text_len;
};

/* Decodes the bytes at once, and one by one as from a slow pipe. */
static void
expect(const struct saved *saved, bool raw)
{
	struct textfile whole = { .raw = raw }, parts = { .raw = raw };
	char text[128];
	size_t len = textfile_decode(&whole, saved->bytes, saved->len, true, text);

	assert_int_equal(len, saved->text_len);
	assert_memory_equal(text, saved->text, len);
	len = 0;
	for (size_t i = 0; i < saved->len; i++)
		len += textfile_decode(&parts, saved->bytes + i, 1, false, text + len);
	len += textfile_decode(&parts, "", 0, true, text + len);
	assert_int_equal(len, saved->text_len);
	assert_memory_equal(text, saved->text, len);
	assert_ptr_equal(whole.problem, parts.problem);
}

static void
a_text_is_the_same_however_it_was_saved(void **state)
{
	static const struct saved all[] = {
		{ BYTES(""), BYTES("") }, { BYTES("a"), BYTES("a") }, { BYTES("a\nb\n"), BYTES("a\nb\n") },
		{ BYTES("\xef\xbb\xbf"), BYTES("") }, { BYTES("\xef\xbb"), BYTES("\xef\xbb") },
		{ BYTES("\xef\xbb\xbf" "a\r\nb\r\n"), BYTES("a\nb\n") }, { BYTES("a\rb\r"), BYTES("a\nb\n") },
		{ BYTES("\r\r\n\n"), BYTES("\n\n\n") }, { BYTES("\xff\xfe" "a\0\r\0\n\0b\0"), BYTES("a\nb") },
		{ BYTES("\xfe\xff\0a\0\r\0\n\0b"), BYTES("a\nb") },
		{ BYTES("\xff\xfe\xfc\0\xac\x20\x3d\xd8\0\xde"), BYTES("\u00fc\u20ac\U0001f600") },
		{ BYTES("gr\xfc\xdf"), BYTES("gr\xfc\xdf") }, { BYTES("\xff\xfe"), BYTES("") },
	};

	(void)state;
	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
		expect(&all[i], false);
}

static void
raw_mode_keeps_nul_and_lone_cr(void **state)
{
	static const struct saved all[] = {
		{ BYTES("a\rb\r\nc\r"), BYTES("a\rb\nc\r") }, { BYTES("a\0b\n"), BYTES("a\0b\n") },
		{ BYTES("\xff\xfe" "a\0\n\0"), BYTES("a\n") }, { BYTES("\xef\xbb\xbf" "a"), BYTES("a") },
	};

	(void)state;
	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
		expect(&all[i], true);
}

static void
a_truncated_character_is_reported(void **state)
{
	static const struct saved all[] = {
		{ BYTES("\xff\xfe" "a\0b"), BYTES("a") },
		{ BYTES("\xff\xfe\x3d\xd8"), BYTES("") },
		{ BYTES("\xff\xfe\x3d\xd8" "a\0"), BYTES("") },
		{ BYTES("\xff\xfe\0\xde"), BYTES("") },
	};
	char text[64];
	size_t len;

	(void)state;
	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
		expect(&all[i], false);
		assert_non_null(strstr(textfile_whole(all[i].bytes, all[i].len, text, &len), "damaged"));
	}
}

static void
unsupported_formats_are_named(void **state)
{
	char text[64];
	size_t len;

	(void)state;
	assert_non_null(strstr(textfile_whole(BYTES("\x1f\x8b\x08\0abc"), text, &len), "gzip"));
	assert_int_equal(len, 0);
	assert_non_null(strstr(textfile_whole(BYTES("PK\3\4...."), text, &len), ".xlsx"));
	assert_non_null(strstr(textfile_whole(BYTES("\xff\xfe\0\0a\0\0\0"), text, &len), "UTF-32"));
	assert_non_null(strstr(textfile_whole(BYTES("a\0b\0"), text, &len), "UTF-16"));
	assert_null(textfile_whole(BYTES("PK"), text, &len));
	assert_string_equal(text, "PK");
}

static void
a_key_file_has_only_hex_digits(void **state)
{
	uint8_t key[2];

	(void)state;
	assert_true(textfile_key(" \n00fF\r\n\t", key, 2));
	assert_int_equal(key[0], 0);
	assert_int_equal(key[1], 255);
	assert_false(textfile_key("00f", key, 2));
	assert_false(textfile_key("00ff0", key, 2));
	assert_false(textfile_key("00ff 00", key, 2));
	assert_false(textfile_key("", key, 2));
	assert_false(textfile_key("00 ff", key, 2));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_text_is_the_same_however_it_was_saved),
		cmocka_unit_test(raw_mode_keeps_nul_and_lone_cr),
		cmocka_unit_test(a_truncated_character_is_reported),
		cmocka_unit_test(unsupported_formats_are_named),
		cmocka_unit_test(a_key_file_has_only_hex_digits),
	};

	return cmocka_run_group_tests_name("textfile", tests, NULL, NULL);
}
